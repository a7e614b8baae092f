//! Defines the output of `synod mine`: a stream of objects with `--json`, and otherwise text with a progress
//! line.

use std::fmt::{self, Display, Formatter};

use serde::Serialize;
use synod_wallet::payments::draft::Wei;

use crate::context::Context;
use crate::formats::hash_rate;
use crate::mining::earnings::Earnings;
use crate::output::{count, escape_line};
use crate::progress::Progress;

/// Prints an event, either as one line of JSON or as text above the progress line.
pub(super) fn print_event<T: Serialize + Display>(context: &Context, progress: Option<&Progress>, event: &T) {
    if context.output.is_json() {
        return context.output.print_json_line(event);
    }
    let write = || context.output.note(event);
    match progress {
        Some(progress) => progress.suspend(write),
        None => write(),
    }
}

/// The event printed when mining starts.
#[derive(Debug, Serialize)]
pub(super) struct Started {
    pub(super) event: &'static str,
    pub(super) reward_to: String,
    pub(super) threads: u16,
    pub(super) kernel: &'static str,
    /// The URLs of the nodes to mine for, in order of preference.
    pub(super) nodes: Vec<String>,
}

/// The event printed when the miner switches to another node or loses its node.
#[derive(Debug, Serialize)]
pub(super) struct NodeChanged {
    pub(super) event: &'static str,
    /// The URL of the node that now provides block templates, or `null` if there is none.
    pub(super) node: Option<String>,
    /// The reason why the miner stopped using the previous node.
    pub(super) reason: Option<String>,
}

/// The event printed when the node accepts a mined block.
#[derive(Debug, Serialize)]
pub(super) struct Found {
    pub(super) event: &'static str,
    pub(super) height: u64,
    pub(super) block_hash: String,
    pub(super) pays: Wei,
    pub(super) seconds: u64,
    pub(super) node: String,
}

/// The event printed when a mined block is not accepted, because it was found too late or could not be
/// submitted.
#[derive(Debug, Serialize)]
pub(super) struct Stale {
    pub(super) event: &'static str,
    pub(super) reason: String,
}

/// The miner's periodic progress report.
#[derive(Debug, Serialize)]
pub(super) struct MiningProgress {
    pub(super) event: &'static str,
    /// The combined rate of all mining threads, in hashes per second.
    pub(super) hash_rate: u64,
    /// The rate of each mining thread, in hashes per second.
    pub(super) hash_rates: Vec<u64>,
    pub(super) accepted: u64,
    pub(super) stale: u64,
    /// The expected time until this miner finds a block, in seconds.
    pub(super) expected_seconds: Option<u64>,
    /// The hash rate of all miners, estimated from the last blocks.
    pub(super) network_hash_rate: Option<u64>,
    /// This miner's share of the network's hash rate, in percent.
    pub(super) network_share: Option<f64>,
    pub(super) earnings: Option<Earnings>,
    pub(super) node: Option<String>,
}

/// The summary printed when mining stops.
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
            write!(formatter, "{}; ", escape_line(reason))?;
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
        write!(formatter, "✗ a solution was not accepted: {}", escape_line(&self.reason))
    }
}

impl Display for MiningProgress {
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
