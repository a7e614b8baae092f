//! `synod testnet fault`: breaks links and nodes of a test network on purpose, for a time or until it is healed.
//!
//! The process that keeps the faults (`synod_testnet::proxy`) also ends them. So they end in time even if this command
//! was killed.
//!
//! - [`kinds`]: the arguments of each fault.
//! - [`place`]: which links and nodes a fault is for.
//! - [`show`]: the list of faults.

mod kinds;
mod place;
mod show;
#[cfg(test)]
mod tests;
mod units;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Subcommand;
use synod_testnet::error::TestnetError;
use synod_testnet::folder::{Endpoint, Folder, read_endpoints};
use synod_testnet::network::Testnet;
use synod_testnet::process::{PATIENCE, State, running_pid, state};
use synod_testnet::proxy::{self, Answer, Effect, Nodes, Order};

use self::kinds::{
    Bandwidth, Clock, Corrupt, Crash, Cut, Delay, Disk, Duplicate, Heal, Lasting, Loss, Partition, Pause,
    Reorder, Show, Where,
};
use self::place::Places;
use self::show::Shown;
use super::failure;
use crate::context::Context;
use crate::failure::{Failure, Outcome};

/// Break links and nodes on purpose, for a time or until healed
///
/// Faults of links need a network that was made with `synod testnet up --faults`. WHERE is a node (2: all its links), a
/// link (0-1), or one direction of it (0:1, from node0 to node1). Without WHERE, all links have the fault.
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod testnet fault partition 0,1 2,3 --for 30s\n  synod testnet fault delay 200\n  synod testnet fault loss 10 2\n  synod testnet fault pause 3 --for 1m\n  synod testnet fault show\n  synod testnet fault heal"
)]
pub(crate) enum Fault {
    Partition(Partition),
    Cut(Cut),
    Delay(Delay),
    Loss(Loss),
    Corrupt(Corrupt),
    Bandwidth(Bandwidth),
    Duplicate(Duplicate),
    Reorder(Reorder),
    Pause(Pause),
    Crash(Crash),
    Clock(Clock),
    Disk(Disk),
    Heal(Heal),
    Show(Show),
}

impl Fault {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let root = testnet.root();
        let endpoints = read_endpoints(root).map_err(failure)?.nodes;
        let network = Folder::read_network(root).map_err(failure)?;
        let places = Places::new(endpoints.len(), &network.links);
        let replaced = self.replaced();
        let order = self.order(&places, &endpoints, network.options.ordering.has_committee())?;
        let control = testnet.fault_control().map_err(failure)?;
        let ask = |order: &Order| proxy::command(control, order).map_err(failure);
        let before = match order {
            Order::Heal { .. } => resting(&ask(&Order::Show)?, &endpoints),
            _ => Vec::new(),
        };
        let mut answer = ask(&order)?;
        if !replaced.is_empty() {
            answer = ask(&Order::Heal { names: replaced.iter().map(|name| (*name).to_owned()).collect() })?;
        }
        let still = resting(&answer, &endpoints);
        let healed = before.iter().filter(|node| !still.contains(node));
        wait_for(&healed.filter_map(|node| endpoints.get(*node)).collect::<Vec<_>>());
        context.output.result(&Shown::new(answer, &places));
        Ok(())
    }

    /// The kinds of faults that this one ends. A partition, and a delay of all links, say how every link behaves from now
    /// on. If they are for a time only, the others come back after it.
    fn replaced(&self) -> &'static [&'static str] {
        match self {
            Self::Partition(Partition { lasting: Lasting { time: None }, .. }) => &["cut", "delay"],
            Self::Delay(Delay { places, lasting: Lasting { time: None }, .. })
                if places.places.is_empty() =>
            {
                &["partition", "cut"]
            }
            _ => &[],
        }
    }

    /// The command to the process that keeps the faults.
    fn order(self, places: &Places, endpoints: &[Endpoint], has_committee: bool) -> Outcome<Order> {
        let links = |name, effect, wanted: Where, lasting| -> Outcome<Order> {
            Ok(begin(name, effect, places.links(&wanted.places)?, Vec::new(), lasting))
        };
        let nodes = |name, effect, nodes, lasting| Ok(begin(name, effect, Vec::new(), nodes, lasting));
        match self {
            Self::Heal(Heal { names }) => Ok(Order::Heal { names }),
            Self::Show(_) => Ok(Order::Show),
            Self::Partition(Partition { groups, hold, lasting }) => {
                let effect = if hold { Effect::Hold } else { Effect::Cut };
                Ok(begin("partition", effect, places.between(&groups)?, Vec::new(), lasting))
            }
            Self::Cut(Cut { places: wanted, hold, lasting }) => {
                let wanted = places.links(&wanted)?;
                // TCP needs both directions. If only one is cut, the connection is not closed: its data vanishes.
                let is_one_way = wanted.iter().any(|(from, to)| !wanted.contains(&(*to, *from)));
                let effect = if hold || is_one_way { Effect::Hold } else { Effect::Cut };
                Ok(begin("cut", effect, wanted, Vec::new(), lasting))
            }
            Self::Delay(Delay { milliseconds, places, lasting }) => {
                links("delay", Effect::Delay(milliseconds), places, lasting)
            }
            Self::Loss(Loss { percent, places, lasting }) => {
                links("loss", Effect::Loss(percent), places, lasting)
            }
            Self::Corrupt(Corrupt { percent, places, lasting }) => {
                links("corrupt", Effect::Corrupt(percent), places, lasting)
            }
            Self::Bandwidth(Bandwidth { kilobits, places, lasting }) => {
                links("bandwidth", Effect::Bandwidth(kilobits), places, lasting)
            }
            Self::Duplicate(_) | Self::Reorder(_) if !has_committee => Err(Failure::usage(
                "no_committee",
                "only the members of a committee can get messages twice or out of order",
            )
            .hint("make a network with a committee, or try `synod testnet fault loss` and `delay`")),
            Self::Duplicate(Duplicate { percent, nodes: wanted, lasting }) => {
                nodes("duplicate", Effect::Duplicate(percent), places.nodes_or_all(&wanted)?, lasting)
            }
            Self::Reorder(Reorder { percent, nodes: wanted, lasting }) => {
                nodes("reorder", Effect::Reorder(percent), places.nodes_or_all(&wanted)?, lasting)
            }
            Self::Pause(Pause { nodes: wanted, lasting }) => {
                nodes("pause", Effect::Pause, running(places.nodes(&wanted)?, endpoints)?, lasting)
            }
            Self::Crash(Crash { nodes: wanted, lasting }) => {
                nodes("crash", Effect::Crash, running(places.nodes(&wanted)?, endpoints)?, lasting)
            }
            Self::Clock(Clock { offset, nodes: wanted, lasting }) => {
                nodes("clock", Effect::Clock(offset), places.nodes(&wanted)?, lasting)
            }
            Self::Disk(Disk { nodes: wanted, lasting }) => {
                nodes("disk", Effect::Disk, places.nodes(&wanted)?, lasting)
            }
        }
    }
}

/// Runs a step that may stop the process that keeps the faults, and names those that ended with it. Returns their names, too.
pub(super) fn name_ended<T>(
    testnet: &Testnet,
    context: &Context,
    step: impl FnOnce() -> Outcome<T>,
) -> Outcome<(T, Vec<String>)> {
    let active = || -> Option<BTreeSet<String>> {
        let control = Folder::read_network(testnet.root()).ok()?.proxy(testnet.root())?;
        Some(proxy::command(control, &Order::Show).ok()?.faults.into_iter().map(|fault| fault.name).collect())
    };
    let before = active().unwrap_or_default();
    let outcome = step();
    let ended: Vec<String> = before.difference(&active().unwrap_or_default()).cloned().collect();
    for name in &ended {
        let advice = if name == "clock" { "; `synod testnet time +1h` moves the time for good" } else { "" };
        context.output.warning(format_args!("the fault `{name}` has ended{advice}"));
    }
    Ok((outcome?, ended))
}

/// The command that begins a fault of links, or of nodes.
fn begin(
    name: &str,
    effect: Effect,
    links: Vec<(usize, usize)>,
    nodes: Vec<usize>,
    lasting: Lasting,
) -> Order {
    let ends_in_ms = lasting.time.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    Order::Begin(proxy::Fault { name: name.to_owned(), effect, links, nodes, ends_in_ms })
}

/// Refuses nodes that do not run: they can be neither paused nor killed.
fn running(nodes: Vec<usize>, endpoints: &[Endpoint]) -> Outcome<Vec<usize>> {
    match nodes.iter().find(|node| running_pid(&endpoints[**node]).is_none()) {
        None => Ok(nodes),
        Some(node) => Err(Failure::failed("not_running", format!("node{node} is not running"))
            .hint(format!("start it with `synod testnet start {node}`"))),
    }
}

/// The nodes that do not work because of a fault: they were killed, or may wait for room on their disks.
fn resting(answer: &Answer, endpoints: &[Endpoint]) -> Vec<usize> {
    let runs = |node: &usize| endpoints.get(*node).is_some_and(|node| running_pid(node).is_some());
    let of = |fault: &proxy::Fault| -> Vec<usize> {
        match fault.effect {
            Effect::Crash => fault.nodes.clone(),
            Effect::Disk => fault.nodes.iter().copied().filter(runs).collect(),
            _ => Vec::new(),
        }
    };
    answer.faults.iter().flat_map(of).collect()
}

/// Waits until these nodes work again.
fn wait_for(nodes: &[&Endpoint]) {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE && !nodes.iter().all(|node| matches!(state(node), State::Ready(_))) {
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Runs the process that keeps the faults, until it is told to stop.
///
/// # Errors
/// When there is no network, or a port is taken.
pub(super) fn run_proxy(root: &Path) -> Outcome<()> {
    let network = Folder::read_network(root).map_err(failure)?;
    let system = |error: std::io::Error| Failure::failed("system", error.to_string());
    let nodes = Nodes::new(&std::env::current_exe().map_err(system)?, root);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(system)?;
    let served = runtime.block_on(proxy::serve(network.links, Some(nodes), |control| {
        let mut stdout = std::io::stdout();
        // The starting process reads this line. If it has gone, an error here does not matter.
        let _ = writeln!(stdout, "{control}").and_then(|()| stdout.flush());
    }));
    served.map_err(|error| Failure::failed("proxy", error.to_string()))
}

/// The error for a fault of links on a network that has no proxy.
fn no_proxy() -> Failure {
    failure(TestnetError::NoProxy)
}
