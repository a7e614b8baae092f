//! The fault proxy: a process that injects faults into a test network. It does not need root privileges.
//!
//! If the network was created with `--faults`, all links between nodes pass through the proxy, which can cut,
//! hold, delay and corrupt them ([`forward`]). The proxy also suspends, kills and restarts nodes, and writes
//! the fault settings that a node reads from its data directory ([`nodes`]). [`table`] tracks the active
//! faults. A timed fault ends on time even if the command that began it has exited, and all faults end when
//! the proxy exits.
//!
//! The proxy accepts commands as JSON lines on a loopback port ([`controller`]).

mod controller;
mod forward;
mod nodes;
mod table;
#[cfg(test)]
mod tests;

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::controller::serve;
pub use self::nodes::{Nodes, forget};
use crate::error::TestnetError;
use crate::process;

/// The effect of a fault. Links carry encrypted TCP connections, so link faults are modelled as an
/// application sees them through TCP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// Connections are closed, and new ones refused, as by a firewall that resets them.
    Cut,
    /// Data is held back until the fault ends and no new connection succeeds, as if all packets were dropped.
    Hold,
    /// Data is delayed by this many milliseconds.
    Delay(u64),
    /// This percentage of packets is lost. TCP retransmits them, which delays all later data by at least 0.2
    /// s.
    Loss(u8),
    /// One bit is flipped in this percentage of data chunks. The nodes detect the corruption, and the
    /// connection closes.
    Corrupt(u8),
    /// The link's bandwidth is limited to this many kilobits per second.
    Bandwidth(u64),
    /// The node's process is suspended (SIGSTOP), and resumed (SIGCONT) when the fault ends.
    Pause,
    /// The node's process is killed (SIGKILL), and restarted when the fault ends.
    Crash,
    /// The node's clock is ahead by this many milliseconds, or behind if the value is negative.
    Clock(i64),
    /// The node's disk appears full, so its files cannot grow.
    Disk,
    /// This percentage of short messages is delivered to the node twice.
    Duplicate(u8),
    /// This percentage of short messages is delivered to the node out of order, after the following message.
    Reorder(u8),
}

/// An injected fault, with the links or nodes that it affects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The name of the subcommand that injected the fault, such as `delay`. `synod testnet fault heal` uses
    /// this name to select the faults to end.
    pub name: String,
    /// The fault's effect on its links or nodes.
    pub effect: Effect,
    /// The affected directed links, as `(from, to)` node numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<(usize, usize)>,
    /// The numbers of the affected nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<usize>,
    /// The fault's remaining duration in milliseconds, or `None` if it lasts until it is healed.
    pub ends_in_ms: Option<u64>,
}

/// The state of one direction of a link under the `cut`, `partition` and `delay` faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Data is delayed by this many milliseconds.
    Delay(u64),
    /// Data is held back until the fault ends.
    Hold,
    /// Connections are closed, and new ones refused.
    Cut,
}

/// A command to the fault proxy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "command")]
pub enum Order {
    /// Check that the proxy is running.
    Ping,
    /// Inject a fault.
    Begin(Fault),
    /// End the faults with the given names, or all faults if no names are given.
    Heal {
        /// The names of the faults to end.
        #[serde(default)]
        names: Vec<String>,
    },
    /// List the active faults.
    Show,
    /// Shut down the proxy.
    Stop,
}

/// The fault proxy's response to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The directed network links that are cut, stalled or delayed, as `(from node, to node, effect)`.
    pub rules: Vec<(usize, usize, Rule)>,
    /// All active faults.
    pub faults: Vec<Fault>,
    /// The error message, if the command failed or took only partial effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
}

/// The timeout for the proxy's response. The proxy may first have to wait for a killed node to exit.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Starts the fault proxy for the network in `root`, and returns its control address.
///
/// # Errors
/// Fails if the process cannot be started, or exits before it listens.
pub fn start(synod: &Path, root: &Path) -> Result<SocketAddr, TestnetError> {
    process::start_helper(synod, root, "proxy", "the fault proxy", TestnetError::Proxy)
}

/// Returns true if a fault proxy responds at `control`.
pub fn answers(control: SocketAddr) -> bool {
    command(control, &Order::Ping).is_ok()
}

/// Shuts down the fault proxy at `control`, if it is running.
pub fn stop(control: SocketAddr) {
    // A proxy that does not respond has already exited.
    let _ = command(control, &Order::Stop);
}

/// Sends one command to the fault proxy, and returns its response.
///
/// # Errors
/// Fails with [`TestnetError::Proxy`] if the proxy does not respond or rejects the command.
pub fn command(control: SocketAddr, command: &Order) -> Result<Answer, TestnetError> {
    let failed = |error: std::io::Error| TestnetError::Proxy(error.to_string());
    let mut stream = TcpStream::connect_timeout(&control, Duration::from_secs(2)).map_err(failed)?;
    stream.set_read_timeout(Some(TIMEOUT)).map_err(failed)?;
    let mut line = serde_json::to_string(command).expect("commands serialize");
    line.push('\n');
    stream.write_all(line.as_bytes()).map_err(failed)?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer).map_err(failed)?;
    if answer.is_empty() {
        let problem =
            "it does not know this command; restart it with `synod testnet down` and `synod testnet up`";
        return Err(TestnetError::Proxy(problem.to_owned()));
    }
    let answer: Answer =
        serde_json::from_str(&answer).map_err(|error| TestnetError::Proxy(error.to_string()))?;
    match answer.refused {
        Some(reason) => Err(TestnetError::Proxy(reason)),
        None => Ok(answer),
    }
}
