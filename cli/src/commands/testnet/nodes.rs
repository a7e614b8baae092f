//! Shows, stops and starts the nodes of a local network.

use std::fmt;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_node::home::is_locked;
use synod_testnet::folder::{Endpoint, read_endpoints};
use synod_testnet::network::{NodeStatus, Testnet};
use synod_testnet::process::{self, ANSWER};

use super::browser::{AddedChain, FundedKeys};
use super::fault::run_and_report_ended_faults;
use super::leader::{LEADER, find_node};
use super::to_failure;
use crate::client::locate::Located;
use crate::client::{CallError, Node};
use crate::committee::amend::add_local_node_to_allowlist;
use crate::context::Context;
use crate::output::{count, escape_line};

/// How long a `synod testnet` command waits for a node to respond to a status request. The timeout is
/// generous, because it applies where the command cannot continue without the status.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// Show the state of every node, and the settings and keys for MetaMask
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod testnet status\n  synod testnet status --keys")]
pub(crate) struct Status {
    /// Also print the private keys of the funded accounts that work in MetaMask and other Ethereum tools
    #[arg(long)]
    keys: bool,
}

/// Stop one node
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet stop 2\n  synod testnet stop node2 --kill\n  synod testnet stop leader --kill"
)]
pub(crate) struct Stop {
    /// Node to stop: a name such as node2, a number, or `leader`
    node: String,
    /// Kill the node with SIGKILL instead of shutting it down cleanly
    #[arg(long)]
    kill: bool,
}

/// Start one node
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet start 2")]
pub(crate) struct Start {
    /// Node to start, such as node2 or just 2
    node: String,
}

/// Add a node and start it
///
/// The new node follows the chain without voting. Under a committee, `synod validator add NODE` makes it a
/// member.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet join && synod validator add node4")]
pub(crate) struct Join {}

/// Stop all nodes, and keep the chain
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet down")]
pub(crate) struct Down {
    /// Kill the nodes with SIGKILL instead of shutting them down cleanly
    #[arg(long)]
    kill: bool,
}

impl Status {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let endpoints = testnet.endpoints().map_err(to_failure)?;
        let (states, answers) = std::thread::scope(|scope| {
            let states = scope.spawn(|| testnet.status());
            let answers = query_all_statuses(&endpoints.nodes, ANSWER, context);
            (states.join().expect("asking does not panic"), answers)
        });
        let states = states.map_err(to_failure)?;
        let answers = answers?;
        // A committee can switch its ordering, so the genesis may be out of date.
        let newest = answers.iter().flatten().max_by_key(|status| status.head.height);
        let is_ordering_current = newest.is_some() || endpoints.has_miners();
        let ordering = newest.map_or(&endpoints.ordering, |status| &status.ordering).clone();
        let nodes = states.into_iter().zip(answers).map(|(node, answer)| Row::new(node, answer)).collect();
        let ethereum_chain = AddedChain::of(&endpoints);
        let ethereum_accounts = self.keys.then(FundedKeys::all);
        context.output.result(&Rows {
            nodes,
            ordering,
            is_ordering_current,
            gateway: endpoints.gateway,
            ethereum_chain,
            ethereum_accounts,
        });
        Ok(())
    }
}

impl Stop {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let name = find_node(&self.node, testnet, context)?.name;
        let ran = testnet.stop(&name, self.kill).map_err(to_failure)?;
        context.output.result(&Done::new(&[name], if ran { "stopped" } else { "was not running" }));
        Ok(())
    }
}

impl Start {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let name = find_node(&self.node, testnet, context)?.name;
        if self.node == LEADER {
            context
                .output
                .warning("the current leader is already running; start a former leader by its number");
        }
        let progress = context.output.progress("starting");
        let started = testnet.start(&name).map_err(to_failure)?;
        drop(progress);
        context.output.result(&Done::new(&[started.name], "ready"));
        Ok(())
    }
}

impl Join {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("starting");
        let joined = testnet.join().map_err(to_failure)?;
        // A closed network must list the new node. The new node has only the genesis, so use one of the other
        // nodes for that.
        let others = read_endpoints(testnet.root())
            .map_err(to_failure)?
            .nodes
            .into_iter()
            .filter(|node| node.name != joined.name);
        let running = responding_statuses(others, context)?.into_iter();
        // Break ties by peer count: a node that was denied access may have the latest block, but has no
        // peers.
        let best = running.map(|(node, status)| (status.head.height, status.peers, node.rpc)).max();
        let allow = format!("synod validator allow node {}", joined.name);
        if let Some((.., rpc)) = best {
            let again = format!("{} runs, but is not listed yet: {allow}", joined.name);
            add_local_node_to_allowlist(&context.nested_for_node(rpc), &joined.name)
                .map_err(|failure| failure.hint(again))?;
        } else {
            context.output.warning(format_args!(
                "the other nodes are stopped or require a token; if the network is closed, run \
                 `{allow}`"
            ));
        }
        drop(progress);
        context.output.result(&Done::new(&[joined.name], "ready"));
        Ok(())
    }
}

impl Down {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let (stopped, ended_faults) =
            run_and_report_ended_faults(testnet, context, || testnet.down(self.kill).map_err(to_failure))?;
        context.output.result(&Done { ended_faults, ..Done::new(&stopped, "stopped") });
        Ok(())
    }
}

#[derive(Serialize)]
struct Rows {
    nodes: Vec<Row>,
    ordering: String,
    /// False if no node responded, so that `ordering` is that of the genesis.
    #[serde(skip)]
    is_ordering_current: bool,
    /// The URL of the gateway, which the text shows in place of each node's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    gateway: Option<String>,
    ethereum_chain: Option<AddedChain>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ethereum_accounts: Option<FundedKeys>,
}

/// One row of `synod testnet status`: a node's process state and, if the node responds, its chain status.
#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    node: NodeStatus,
    height: Option<u64>,
    block_hash: Option<String>,
    peers: Option<u64>,
    /// The reason why a running node reported no status, or does not accept payments.
    reason: Option<String>,
}

impl Row {
    fn new(node: NodeStatus, answer: Result<StatusView, CallError>) -> Self {
        let (status, reason) = match answer {
            _ if node.state == "stopped" => (None, None),
            Ok(mut status) => {
                let reason = status.reason.take();
                (Some(status), reason)
            }
            Err(CallError::Denied(denied)) => {
                (None, Some(format!("{denied}; {}", denied.next_step().unwrap_or_default())))
            }
            Err(error) => (None, Some(Failure::from(error).to_string())),
        };
        let head = status.as_ref().map(|status| &status.head);
        let (height, block_hash) = head.map(|head| (head.height.0, head.hash.to_string())).unzip();
        Self { node, height, block_hash, peers: status.map(|status| status.peers.into()), reason }
    }
}

/// Returns an RPC client for a node of the test network.
pub(super) fn client(node: &Endpoint) -> Outcome<Node> {
    rpc_location(node).map(Node::new)
}

pub(super) fn rpc_location(node: &Endpoint) -> Outcome<Located> {
    let url = node
        .with_token(&node.rpc)
        .map_err(|problem| Failure::failed(codes::ENDPOINTS_DAMAGED, problem.to_string()))?;
    Ok(Located { url, how_to_start: format!("start it with `synod testnet start {}`", node.name) })
}

/// Queries the status of all running nodes in parallel. Stopped nodes are skipped, because another network
/// may now be using their ports.
///
/// # Errors
/// Fails if the token file is unreadable or invalid.
pub(super) fn query_all_statuses(
    nodes: &[Endpoint],
    within: Duration,
    context: &Context,
) -> Outcome<Vec<Result<StatusView, CallError>>> {
    let ask = |node: &Endpoint| {
        let client = Node::new(rpc_location(node)?.with_access(&context.access)?);
        let problem = match process::running_pid(node) {
            Some(pid) if process::is_paused(pid) => {
                "its process is paused; `synod testnet fault heal pause` ends such a fault"
            }
            None if !is_locked(&node.folder) => "it is stopped",
            _ => return Ok(client.status_within(within)),
        };
        Ok(Err(CallError::Unreachable(Failure::failed(codes::NOT_RUNNING, problem))))
    };
    std::thread::scope(|scope| {
        let asked: Vec<_> = nodes.iter().map(|node| scope.spawn(move || ask(node))).collect();
        asked.into_iter().map(|thread| thread.join().expect("asking does not panic")).collect()
    })
}

/// Returns the nodes that respond, each with its status.
///
/// # Errors
/// Fails if the token file is unreadable or invalid.
pub(super) fn responding_statuses(
    nodes: impl IntoIterator<Item = Endpoint>,
    context: &Context,
) -> Outcome<Vec<(Endpoint, StatusView)>> {
    let nodes: Vec<Endpoint> = nodes.into_iter().collect();
    let answers = query_all_statuses(&nodes, TIMEOUT, context)?;
    Ok(nodes.into_iter().zip(answers).filter_map(|(node, answer)| Some((node, answer.ok()?))).collect())
}

impl fmt::Display for Rows {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let column = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        let width = if self.nodes.iter().any(|row| row.node.state == "unresponsive") { 16 } else { 9 };
        for row in &self.nodes {
            let height = column(row.height.map(|height| height.to_string()));
            let peers = column(row.peers.map(|peers| count(peers, "peer")));
            let pid = column(row.node.pid.map(|pid| pid.to_string()));
            let NodeStatus { endpoint, state, .. } = &row.node;
            let state = if *state == "unresponsive" { "does not answer" } else { state };
            writeln!(
                formatter,
                "{:<7} {state:<width$} block {height:<8} {peers:<9} pid {pid:<8} {}",
                endpoint.name,
                self.gateway.as_ref().unwrap_or(&endpoint.rpc)
            )?;
            if let Some(reason) = &row.reason {
                writeln!(formatter, "        {}", escape_line(reason))?;
            }
        }
        let source = if self.is_ordering_current { "" } else { ", according to the genesis" };
        writeln!(formatter, "ordering (consensus protocol): {}{source}", self.ordering)?;
        if let Some(chain) = &self.ethereum_chain {
            writeln!(formatter, "{chain}")?;
        }
        match &self.ethereum_accounts {
            Some(keys) => write!(formatter, "{keys}"),
            None => write!(formatter, "  for a funded account's private key: synod testnet status --keys"),
        }
    }
}

/// The output of a command that starts or stops nodes, or deletes a snapshot: the names of the nodes or the
/// snapshot, and their new state.
#[derive(Serialize)]
pub(super) struct Done {
    nodes: Vec<String>,
    state: &'static str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ended_faults: Vec<String>,
}

impl Done {
    pub(super) fn new(nodes: &[String], state: &'static str) -> Self {
        Self { nodes: nodes.to_vec(), state, ended_faults: Vec::new() }
    }
}

impl fmt::Display for Done {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.nodes.is_empty() {
            return formatter.write_str("no node was running");
        }
        write!(formatter, "{}: {}", self.nodes.join(", "), self.state)
    }
}
