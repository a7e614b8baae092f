//! Shows, stops and starts the nodes of a local network.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::StatusView;
use synod_testnet::folder::{Endpoint, read_endpoints};
use synod_testnet::network::{NodeStatus, Testnet};

use super::browser::AddedChain;
use super::failure;
use crate::client::Node;
use crate::client::locate::Located;
use crate::commands::validator::admit_local_node;
use crate::context::Context;
use crate::failure::Outcome;
use crate::output::count;
use synod_api::client::Url;

/// Show the state of every node
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet status")]
pub(crate) struct Status {}

/// Stop one node
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod testnet stop 2\n  synod testnet stop node2 --kill")]
pub(crate) struct Stop {
    /// The node: node2, or just 2
    node: String,
    /// Kill it at once (SIGKILL) instead of stopping it
    #[arg(long)]
    kill: bool,
}

/// Start one node
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet start 2")]
pub(crate) struct Start {
    /// The node: node2, or just 2
    node: String,
}

/// Add a node and start it
///
/// The new node follows the chain. Under a committee, `synod validator add NODE` gives it a vote.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet join && synod validator add node4")]
pub(crate) struct Join {}

/// Stop all nodes, and keep the chain
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet down")]
pub(crate) struct Down {
    /// Kill it at once (SIGKILL) instead of stopping it
    #[arg(long)]
    kill: bool,
}

impl Status {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let nodes = testnet.status().map_err(failure)?.into_iter().map(|node| Row::new(node, context));
        let nodes = nodes.collect::<Outcome<_>>()?;
        let ethereum_chain = AddedChain::of(&read_endpoints(testnet.root()).map_err(failure)?);
        context.output.result(&Rows { nodes, ethereum_chain });
        Ok(())
    }
}

impl Stop {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let ran = testnet.stop(&self.node, self.kill).map_err(failure)?;
        let name = testnet.find(&self.node).map_err(failure)?.name;
        context.output.result(&Done::new(&[name], if ran { "stopped" } else { "was not running" }));
        Ok(())
    }
}

impl Start {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("starting");
        let started = testnet.start(&self.node).map_err(failure)?;
        drop(progress);
        context.output.result(&Done::new(&[started.name], "ready"));
        Ok(())
    }
}

impl Join {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("starting");
        let joined = testnet.join().map_err(failure)?;
        // A new node knows only the genesis, so the others are asked.
        let others = read_endpoints(testnet.root())
            .map_err(failure)?
            .nodes
            .into_iter()
            .filter(|node| node.name != joined.name);
        let running = statuses(others, context)?.into_iter();
        // A node that was denied may have the last block, but it has no peers.
        let best = running.map(|(node, status)| (status.head.height, status.peers, node.rpc)).max();
        let allow = format!("synod validator allow node {}", joined.name);
        if let Some((.., rpc)) = best {
            let again = format!("{} runs, but is not listed yet: {allow}", joined.name);
            admit_local_node(&context.within(rpc), &joined.name).map_err(|failure| failure.hint(again))?;
        } else {
            context.output.warning(format_args!(
                "the other nodes are stopped, or demand a token; if the network is closed, run `{allow}`"
            ));
        }
        drop(progress);
        context.output.result(&Done::new(&[joined.name], "ready"));
        Ok(())
    }
}

impl Down {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let stopped = testnet.down(self.kill).map_err(failure)?;
        context.output.result(&Done::new(&stopped, "stopped"));
        Ok(())
    }
}

#[derive(Serialize)]
struct Rows {
    nodes: Vec<Row>,
    ethereum_chain: Option<AddedChain>,
}

/// A node's process and, if it answers, its status.
#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    node: NodeStatus,
    height: Option<u64>,
    block_hash: Option<String>,
    peers: Option<u64>,
}

impl Row {
    fn new(node: NodeStatus, context: &Context) -> Outcome<Self> {
        let told = if node.pid.is_some() { status_of(&node.endpoint, context)? } else { None };
        let (height, block_hash, peers) = match told {
            Some(told) => {
                (Some(told.head.height.0), Some(told.head.hash.to_string()), Some(told.peers as u64))
            }
            None => (None, None, None),
        };
        Ok(Self { node, height, block_hash, peers })
    }
}

/// A node's status, if it answers.
fn status_of(node: &Endpoint, context: &Context) -> Outcome<Option<StatusView>> {
    let Ok(url) = Url::parse(&node.rpc) else { return Ok(None) };
    let located = Located { url, how_to_start: String::new() }.with(&context.access)?;
    Ok(Node::new(located).status().ok())
}

/// The nodes that answer, each with its status.
///
/// # Errors
/// When the file of tokens cannot be used.
pub(super) fn statuses(
    nodes: impl IntoIterator<Item = Endpoint>,
    context: &Context,
) -> Outcome<Vec<(Endpoint, StatusView)>> {
    let ask = |node: Endpoint| Ok(status_of(&node, context)?.map(|status| (node, status)));
    nodes.into_iter().map(ask).filter_map(Result::transpose).collect()
}

impl fmt::Display for Rows {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let column = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        for row in &self.nodes {
            let height = column(row.height.map(|height| height.to_string()));
            let peers = column(row.peers.map(|peers| count(peers, "peer")));
            let pid = column(row.node.pid.map(|pid| pid.to_string()));
            let NodeStatus { endpoint, state, .. } = &row.node;
            writeln!(
                formatter,
                "{:<7} {state:<9} block {height:<8} {peers:<9} pid {pid:<8} {}",
                endpoint.name, endpoint.rpc
            )?;
        }
        self.ethereum_chain.as_ref().map_or(Ok(()), |chain| write!(formatter, "{chain}"))
    }
}

/// The result of an action on nodes.
#[derive(Serialize)]
pub(super) struct Done {
    nodes: Vec<String>,
    state: &'static str,
}

impl Done {
    pub(super) fn new(nodes: &[String], state: &'static str) -> Self {
        Self { nodes: nodes.to_vec(), state }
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
