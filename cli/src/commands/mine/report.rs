//! The miner's messages: a stream of objects with --json, else lines of text and one live line.

use std::fmt::{self, Display, Formatter};

use serde::Serialize;

use super::earnings::Earnings;
use crate::commands::chain::hash_rate;
use crate::context::Context;
use crate::output::{count, shown};
use crate::progress::Progress;
use crate::wallet::draft::Wei;

/// Prints an event: as a JSON object on its own line, or as text above the live line.
pub(super) fn tell<T: Serialize + Display>(context: &Context, progress: Option<&Progress>, event: &T) {
    if context.output.is_json() {
        return context.output.line(event);
    }
    let write = || context.output.note(event);
    match progress {
        Some(progress) => progress.aside(write),
        None => write(),
    }
}

/// The search begins.
#[derive(Debug, Serialize)]
pub(super) struct Started {
    pub(super) event: &'static str,
    pub(super) reward_to: String,
    pub(super) threads: u16,
    pub(super) kernel: &'static str,
    /// The nodes in order of preference.
    pub(super) nodes: Vec<String>,
}

/// The miner changed to another node, or has none.
#[derive(Debug, Serialize)]
pub(super) struct NodeChanged {
    pub(super) event: &'static str,
    /// The node that gives the templates; `null` while there is none.
    pub(super) node: Option<String>,
    /// Why the node before it was given up.
    pub(super) reason: Option<String>,
}

/// A block was found.
#[derive(Debug, Serialize)]
pub(super) struct Found {
    pub(super) event: &'static str,
    pub(super) height: u64,
    pub(super) block_hash: String,
    pub(super) pays: Wei,
    pub(super) seconds: u64,
    pub(super) node: String,
}

/// A solution was not accepted.
#[derive(Debug, Serialize)]
pub(super) struct Stale {
    pub(super) event: &'static str,
    pub(super) reason: String,
}

/// The progress so far.
#[derive(Debug, Serialize)]
pub(super) struct Going {
    pub(super) event: &'static str,
    /// Hashes per second.
    pub(super) hash_rate: u64,
    /// The same for each thread.
    pub(super) hash_rates: Vec<u64>,
    pub(super) accepted: u64,
    pub(super) stale: u64,
    /// The average time to the next block.
    pub(super) expected_seconds: Option<u64>,
    /// The hash rate of all miners, estimated from the last blocks.
    pub(super) network_hash_rate: Option<u64>,
    /// This miner's share of it, in percent.
    pub(super) network_share: Option<f64>,
    pub(super) earnings: Option<Earnings>,
    pub(super) node: Option<String>,
}

/// The summary of the whole run.
#[derive(Debug, Serialize)]
pub(super) struct Mined {
    pub(super) event: &'static str,
    pub(super) blocks: u64,
    pub(super) stale: u64,
    pub(super) hashes: u64,
    pub(super) hash_rate: u64,
    pub(super) seconds: u64,
    pub(super) reward_to: String,
    pub(super) earnings: Option<Earnings>,
}

impl Display for Started {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let Self { reward_to, threads, kernel, nodes, .. } = self;
        write!(
            formatter,
            "mining to {reward_to} with {} ({kernel}) on {}",
            count(*threads, "thread"),
            nodes.join(", then ")
        )
    }
}

impl Display for NodeChanged {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        if let Some(reason) = &self.reason {
            write!(formatter, "{}; ", shown(reason))?;
        }
        match &self.node {
            Some(node) => write!(formatter, "mining for {node}"),
            None => write!(formatter, "waiting for a template"),
        }
    }
}

impl Display for Found {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ block {}, {} once it is settled  {}", self.height, self.pays, self.block_hash)
    }
}

impl Display for Stale {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "✗ a solution was not accepted: {}", shown(&self.reason))
    }
}

impl Display for Going {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, {} accepted, {} stale", hash_rate(self.hash_rate), self.accepted, self.stale)?;
        if let Some(seconds) = self.expected_seconds {
            write!(formatter, ", next expected in {seconds} s")?;
        }
        if let Some(share) = self.network_share {
            write!(formatter, ", {share:.0} % of the network")?;
        }
        match &self.node {
            Some(node) => write!(formatter, ", {node}"),
            None => write!(formatter, ", waiting for a template"),
        }
    }
}

impl Display for Mined {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let rate = hash_rate(self.hash_rate);
        let Self { blocks, stale, seconds, .. } = self;
        write!(formatter, "{} accepted, {stale} stale, in {seconds} s at {rate}; ", count(*blocks, "block"))?;
        match &self.earnings {
            Some(earnings) => earnings.fmt(formatter),
            None => formatter.write_str("rewards can be spent once their blocks are settled"),
        }
    }
}
