//! `synod testnet fault`: injects faults into the links and nodes of a test network, for a fixed time or
//! until they are healed.
//!
//! The fault proxy (`synod_testnet::proxy`) is a separate process that applies the faults and also ends them.
//! Faults therefore end on time even if this command is killed.
//!
//! - [`kinds`] defines the arguments of each fault.
//! - [`topology`] parses the links and nodes that a fault affects.
//! - [`show`] formats the list of active faults.

mod kinds;
mod show;
#[cfg(test)]
mod tests;
mod topology;
mod units;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Subcommand;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::error::TestnetError;
use synod_testnet::folder::{Endpoint, Folder, read_endpoints};
use synod_testnet::network::Testnet;
use synod_testnet::process::{State, TIMEOUT, running_pid, state};
use synod_testnet::proxy::{self, Answer, Effect, Nodes, Order};

use self::kinds::{
    Bandwidth, Clock, Corrupt, Crash, Cut, Delay, Disk, Duplicate, Heal, Lasting, Loss, Partition, Pause,
    Reorder, Show, Where,
};
use self::show::FaultsReport;
use self::topology::Topology;
use super::leader::{LEADER, leader_number};
use super::to_failure;
use crate::context::Context;

/// Inject faults into links and nodes, for a fixed time or until healed
///
/// Link faults require a network created with `synod testnet up --faults`. WHERE selects all links of a node
/// (2), one link (0-1), or one direction of a link (0:1, from node0 to node1). Without WHERE, the fault
/// affects all links.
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
        let endpoints = read_endpoints(root).map_err(to_failure)?.nodes;
        let network = Folder::read_network(root).map_err(to_failure)?;
        let mut topology = Topology::new(endpoints.len(), &network.links);
        if self.node_arguments().iter().any(|argument| argument.contains(LEADER)) {
            topology.leader = Some(leader_number(testnet, context)?);
        }
        let replaced = self.superseded_kinds();
        let order = self.into_proxy_order(&topology, &endpoints, network.options.ordering.has_committee())?;
        let control = testnet.fault_control().map_err(to_failure)?;
        let ask = |order: &Order| proxy::command(control, order).map_err(to_failure);
        // Note which nodes are down, so that `heal` can wait until they are ready again.
        let before = match order {
            Order::Heal { .. } => nodes_out_of_service(&ask(&Order::Show)?, &endpoints),
            _ => Vec::new(),
        };
        let mut answer = ask(&order)?;
        if !replaced.is_empty() {
            answer = ask(&Order::Heal { names: replaced.iter().map(|name| (*name).to_owned()).collect() })?;
        }
        let still = nodes_out_of_service(&answer, &endpoints);
        let healed = before.iter().filter(|node| !still.contains(node));
        wait_for_nodes(&healed.filter_map(|node| endpoints.get(*node)).collect::<Vec<_>>());
        context.output.result(&FaultsReport::new(answer, &topology));
        Ok(())
    }

    /// Returns the arguments that name nodes, links or groups of nodes.
    fn node_arguments(&self) -> &[String] {
        match self {
            Self::Partition(Partition { groups, .. }) => groups,
            Self::Cut(Cut { places, .. }) => places,
            Self::Delay(Delay { places, .. })
            | Self::Loss(Loss { places, .. })
            | Self::Corrupt(Corrupt { places, .. })
            | Self::Bandwidth(Bandwidth { places, .. }) => &places.places,
            Self::Duplicate(Duplicate { nodes, .. })
            | Self::Reorder(Reorder { nodes, .. })
            | Self::Pause(Pause { nodes, .. })
            | Self::Crash(Crash { nodes, .. })
            | Self::Clock(Clock { nodes, .. })
            | Self::Disk(Disk { nodes, .. }) => nodes,
            Self::Heal(_) | Self::Show(_) => &[],
        }
    }

    /// Returns the kinds of active network fault that end when this fault is injected. A partition without a
    /// time limit ends cuts and delays, and a delay of all links without a time limit ends partitions and
    /// cuts. A fault with a time limit ends nothing, so earlier faults still apply after it expires.
    fn superseded_kinds(&self) -> &'static [&'static str] {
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

    /// Converts the command-line arguments into a request to the proxy process that injects the faults.
    fn into_proxy_order(
        self,
        topology: &Topology,
        endpoints: &[Endpoint],
        has_committee: bool,
    ) -> Outcome<Order> {
        let links = |name, effect, wanted: Where, lasting| -> Outcome<Order> {
            Ok(start_fault_order(name, effect, topology.parse_links(&wanted.places)?, Vec::new(), lasting))
        };
        let nodes =
            |name, effect, nodes, lasting| Ok(start_fault_order(name, effect, Vec::new(), nodes, lasting));
        match self {
            Self::Heal(Heal { names }) => Ok(Order::Heal { names }),
            Self::Show(_) => Ok(Order::Show),
            Self::Partition(Partition { groups, hold, lasting }) => {
                let effect = if hold { Effect::Hold } else { Effect::Cut };
                Ok(start_fault_order(
                    "partition",
                    effect,
                    topology.links_between_groups(&groups)?,
                    Vec::new(),
                    lasting,
                ))
            }
            Self::Cut(Cut { places: wanted, hold, lasting }) => {
                let wanted = topology.parse_links(&wanted)?;
                // A TCP connection cannot be closed in only one direction, so a one-way cut holds the data
                // back instead.
                let is_one_way = wanted.iter().any(|(from, to)| !wanted.contains(&(*to, *from)));
                let effect = if hold || is_one_way { Effect::Hold } else { Effect::Cut };
                Ok(start_fault_order("cut", effect, wanted, Vec::new(), lasting))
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
                codes::NO_COMMITTEE,
                "only the members of a committee can get messages twice or out of order",
            )
            .hint("create a network with a committee, or try `synod testnet fault loss` and `delay`")),
            Self::Duplicate(Duplicate { percent, nodes: wanted, lasting }) => {
                nodes("duplicate", Effect::Duplicate(percent), topology.parse_nodes_or_all(&wanted)?, lasting)
            }
            Self::Reorder(Reorder { percent, nodes: wanted, lasting }) => {
                nodes("reorder", Effect::Reorder(percent), topology.parse_nodes_or_all(&wanted)?, lasting)
            }
            Self::Pause(Pause { nodes: wanted, lasting }) => nodes(
                "pause",
                Effect::Pause,
                require_running(topology.parse_nodes(&wanted)?, endpoints)?,
                lasting,
            ),
            Self::Crash(Crash { nodes: wanted, lasting }) => nodes(
                "crash",
                Effect::Crash,
                require_running(topology.parse_nodes(&wanted)?, endpoints)?,
                lasting,
            ),
            Self::Clock(Clock { offset, nodes: wanted, lasting }) => {
                nodes("clock", Effect::Clock(offset), topology.parse_nodes(&wanted)?, lasting)
            }
            Self::Disk(Disk { nodes: wanted, lasting }) => {
                nodes("disk", Effect::Disk, topology.parse_nodes(&wanted)?, lasting)
            }
        }
    }
}

/// Runs the operation `step`, and warns about each injected fault that ended during it. Faults end if the
/// operation stops the proxy process that applies them. Returns the operation's result and the names of those
/// faults.
pub(super) fn run_and_report_ended_faults<T>(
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
        let advice =
            if name == "clock" { "; `synod testnet time +1h` moves the time permanently" } else { "" };
        context.output.warning(format_args!("the fault `{name}` has ended{advice}"));
    }
    Ok((outcome?, ended))
}

/// Builds the proxy command that starts a fault on the given links or nodes.
fn start_fault_order(
    name: &str,
    effect: Effect,
    links: Vec<(usize, usize)>,
    nodes: Vec<usize>,
    lasting: Lasting,
) -> Order {
    let ends_in_ms = lasting.time.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    Order::Begin(proxy::Fault { name: name.to_owned(), effect, links, nodes, ends_in_ms })
}

/// Fails if any of `nodes` is not running, because such a node can be neither paused nor killed.
fn require_running(nodes: Vec<usize>, endpoints: &[Endpoint]) -> Outcome<Vec<usize>> {
    match nodes.iter().find(|node| running_pid(&endpoints[**node]).is_none()) {
        None => Ok(nodes),
        Some(node) => Err(Failure::failed(codes::NOT_RUNNING, format!("node{node} is not running"))
            .hint(format!("start it with `synod testnet start {node}`"))),
    }
}

/// Returns the nodes that a fault has put out of service: killed nodes, and nodes that may be waiting for
/// disk space.
fn nodes_out_of_service(answer: &Answer, endpoints: &[Endpoint]) -> Vec<usize> {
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

/// Waits until all of `nodes` are ready, or until the timeout.
fn wait_for_nodes(nodes: &[&Endpoint]) {
    let begun = Instant::now();
    while begun.elapsed() < TIMEOUT && !nodes.iter().all(|node| matches!(state(node), State::Ready(_))) {
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Runs the fault proxy until it is told to stop.
///
/// # Errors
/// Fails if there is no test network, or if a port is in use.
pub(super) fn run_proxy(root: &Path) -> Outcome<()> {
    let network = Folder::read_network(root).map_err(to_failure)?;
    let system = |error: std::io::Error| Failure::failed(codes::SYSTEM, error.to_string());
    let nodes = Nodes::new(&std::env::current_exe().map_err(system)?, root);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(system)?;
    let served = runtime.block_on(proxy::serve(network.links, Some(nodes), |control| {
        let mut stdout = std::io::stdout();
        // The parent process reads the control address from this line. If the parent has exited, a write
        // error does not matter.
        let _ = writeln!(stdout, "{control}").and_then(|()| stdout.flush());
    }));
    served.map_err(|error| Failure::failed(codes::PROXY, error.to_string()))
}

/// Returns the error for a link fault on a network that was created without `--faults`.
fn no_proxy_failure() -> Failure {
    to_failure(TestnetError::NoProxy)
}
