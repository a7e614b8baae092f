//! The fault proxy: one process that keeps a network's faults. Nothing here needs root.
//!
//! All links between the nodes go through it, if the network was made with `--faults`. So it can cut, hold, delay and
//! damage them ([`carry`]). It also stops, kills and restarts nodes, and writes the switches that a node reads from its
//! own folder ([`nodes`]). [`table`] lists the active faults. Each ends after its time, whatever became of the command
//! that began it; all end with this process.
//!
//! It takes commands as JSON lines on a loopback port ([`controller`]).

mod carry;
mod controller;
mod nodes;
mod table;
#[cfg(test)]
mod tests;

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::controller::serve;
pub use self::nodes::{Nodes, forget};
use crate::error::TestnetError;

/// The effect of a fault. Links carry encrypted TCP connections, so a link's fault has the effect that TCP's users see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// Connections are closed, and new ones refused, as by a firewall that resets them.
    Cut,
    /// Data waits until the fault ends, and no connection comes up, as when packets vanish.
    Hold,
    /// Data arrives this many milliseconds later.
    Delay(u64),
    /// This many of 100 packets are lost. TCP sends them again, so all data behind them waits 0.2 s or longer.
    Loss(u8),
    /// A bit is flipped in this many of 100 pieces of data. Both sides notice it, and the connection ends.
    Corrupt(u8),
    /// At most this many kilobits a second pass.
    Bandwidth(u64),
    /// The node's process is stopped (SIGSTOP), and continues at the end (SIGCONT).
    Pause,
    /// The node's process is killed (SIGKILL), and started again at the end.
    Crash,
    /// The node's clock is ahead by this many milliseconds.
    Clock(i64),
    /// The node's files cannot grow.
    Disk,
    /// This many of 100 short messages reach the node twice.
    Duplicate(u8),
    /// This many of 100 short messages reach the node after the next one.
    Reorder(u8),
}

/// A fault, and where it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The name by which it is healed: that of the command.
    pub name: String,
    /// What it does.
    pub effect: Effect,
    /// The links, each in one direction: (from, to).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<(usize, usize)>,
    /// The nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<usize>,
    /// When it ends, in milliseconds from now; none if it stays until it is healed.
    pub ends_in_ms: Option<u64>,
}

/// A link's state in one direction, as far as `cut`, `partition` and `delay` change it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Data passes with a delay, in milliseconds.
    Delay(u64),
    /// Data waits until the rule changes.
    Hold,
    /// Connections are closed, and new ones refused.
    Cut,
}

/// A command to the proxy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "command")]
pub enum Order {
    /// Check that the proxy answers.
    Ping,
    /// Begin a fault.
    Begin(Fault),
    /// End the faults with these names; without names, all.
    Heal {
        /// The names.
        #[serde(default)]
        names: Vec<String>,
    },
    /// List the faults.
    Show,
    /// End the proxy.
    Stop,
}

/// The proxy's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The links that are cut, held or delayed: (from, to, rule).
    pub rules: Vec<(usize, usize, Rule)>,
    /// All active faults. The proxy of an older release, which may still run, does not list them.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// Why the command had no effect, or only a part of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
}

/// How long the proxy may take to answer. It may wait for a node that it kills.
const PATIENCE: Duration = Duration::from_secs(20);

/// Starts the proxy process for the network in `root`, and returns its address for commands.
///
/// # Errors
/// When it cannot be started, or ends before it listens.
pub fn start(synod: &Path, root: &Path) -> Result<SocketAddr, TestnetError> {
    let failed = |source| TestnetError::Spawn { name: "the fault proxy".to_owned(), source };
    let mut child = Command::new(synod)
        .args(["testnet", "proxy", "--root"])
        .arg(root)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    let stdout = child.stdout.take().expect("stdout is piped");
    let mut line = String::new();
    BufReader::new(stdout).read_line(&mut line).map_err(failed)?;
    line.trim().parse().map_err(|_| TestnetError::Proxy("it ended before it was ready".to_owned()))
}

/// Whether a proxy answers at `control`.
pub fn answers(control: SocketAddr) -> bool {
    command(control, &Order::Ping).is_ok()
}

/// The commands that end all faults, and then apply `rule` to the links between `groups`.
#[deprecated(since = "0.3.0", note = "send `Order::Begin` with a `Fault`")]
pub fn partition(groups: &[Vec<usize>], rule: Rule) -> Vec<Order> {
    let effect = match rule {
        Rule::Delay(ms) => Effect::Delay(ms),
        Rule::Hold => Effect::Hold,
        Rule::Cut => Effect::Cut,
    };
    let nodes =
        || groups.iter().enumerate().flat_map(|(at, group)| group.iter().map(move |node| (at, *node)));
    let links =
        nodes().flat_map(|(own, from)| nodes().filter(move |to| to.0 != own).map(move |to| (from, to.1)));
    let fault = Fault {
        name: "partition".to_owned(),
        effect,
        links: links.collect(),
        nodes: Vec::new(),
        ends_in_ms: None,
    };
    vec![Order::Heal { names: Vec::new() }, Order::Begin(fault)]
}

/// Ends the proxy at `control`, if it is there.
pub fn stop(control: SocketAddr) {
    // If it does not answer, it has already ended.
    let _ = command(control, &Order::Stop);
}

/// Sends one command.
///
/// # Errors
/// [`TestnetError::Proxy`]: it does not answer, or refuses.
pub fn command(control: SocketAddr, command: &Order) -> Result<Answer, TestnetError> {
    let failed = |error: std::io::Error| TestnetError::Proxy(error.to_string());
    let mut stream = TcpStream::connect_timeout(&control, Duration::from_secs(2)).map_err(failed)?;
    stream.set_read_timeout(Some(PATIENCE)).map_err(failed)?;
    let mut line = serde_json::to_string(command).expect("commands serialize");
    line.push('\n');
    stream.write_all(line.as_bytes()).map_err(failed)?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer).map_err(failed)?;
    if answer.is_empty() {
        let problem = "it does not know this command: `synod testnet down` and `synod testnet up` renew it";
        return Err(TestnetError::Proxy(problem.to_owned()));
    }
    let answer: Answer =
        serde_json::from_str(&answer).map_err(|error| TestnetError::Proxy(error.to_string()))?;
    match answer.refused {
        Some(reason) => Err(TestnetError::Proxy(reason)),
        None => Ok(answer),
    }
}
