//! The kinds of faults, as arguments of `synod testnet fault`.

use std::time::Duration;

use clap::Args;

use super::place::offset;
use super::units::{kilobits, milliseconds, percent};
use crate::choice::word_of;

/// The names by which faults are healed.
const NAMES: [&str; 12] = [
    "partition",
    "cut",
    "delay",
    "loss",
    "corrupt",
    "bandwidth",
    "duplicate",
    "reorder",
    "pause",
    "crash",
    "clock",
    "disk",
];

/// When a fault ends.
#[derive(Debug, Args)]
pub(crate) struct Lasting {
    /// End the fault after this time: 500ms, 30s, 2m, 1h
    #[arg(long = "for", value_name = "TIME", value_parser = crate::duration::positive)]
    pub(super) time: Option<Duration>,
}

/// The links of a fault.
#[derive(Debug, Args)]
pub(crate) struct Where {
    /// A node's links (2), a link (0-1), or one direction of it (0:1) [default: all links]
    #[arg(value_name = "WHERE")]
    pub(super) places: Vec<String>,
}

/// Cut the network into groups
///
/// Nodes reach each other if a group has both. So a node in two groups is a bridge, and pairs can form a ring. Nodes that
/// are in no group form one more. Without --for, the partition replaces earlier cuts and delays.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault partition 0,1 2,3\n  synod testnet fault partition 0 1,2,3 --hold\n  synod testnet fault partition 0,1,2 2,3          # node2 is a bridge\n  synod testnet fault partition 0,1 1,2 2,3 3,0    # a ring"
)]
pub(crate) struct Partition {
    /// Groups of node numbers: 0,1 2,3
    #[arg(required = true, num_args = 2..)]
    pub(super) groups: Vec<String>,
    /// Hold all data back instead of closing the connections
    #[arg(long)]
    pub(super) hold: bool,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Cut single links, or one direction of them
///
/// Connections over the link are closed, and new ones refused. With --hold, and in a single direction, data vanishes
/// instead, as behind a firewall that drops packets: TCP keeps it and sends it when the fault ends.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault cut 0-1 2-3\n  synod testnet fault cut 0:1 --for 30s"
)]
pub(crate) struct Cut {
    /// A link (0-1), one direction of it (0:1, from node0 to node1), or all links of a node (2)
    #[arg(required = true, value_name = "WHERE")]
    pub(super) places: Vec<String>,
    /// Hold all data back instead of closing the connections
    #[arg(long)]
    pub(super) hold: bool,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Delay all data between the nodes
///
/// Without --for and WHERE, the delay replaces earlier partitions and cuts.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault delay 200\n  synod testnet fault delay 500 0-1 --for 30s"
)]
pub(crate) struct Delay {
    /// The delay in milliseconds, or such as 0.5s; at most a minute
    #[arg(value_parser = milliseconds)]
    pub(super) milliseconds: u64,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Lose packets
///
/// TCP sends a lost packet again after 0.2 s, then after 0.4 s, and so on. All data behind it waits.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault loss 10 2")]
pub(crate) struct Loss {
    /// How many of 100 packets are lost
    #[arg(value_parser = percent::<99>)]
    pub(super) percent: u8,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Flip bits in the data
///
/// The data is encrypted, so the receiver notices it and closes the connection. The nodes connect again. Above about 10 of
/// 100 pieces, most attempts fail.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault corrupt 1 0-1")]
pub(crate) struct Corrupt {
    /// How many of 100 pieces of data are damaged
    #[arg(value_parser = percent::<100>)]
    pub(super) percent: u8,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Limit the bandwidth of links, in each direction
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault bandwidth 256 2")]
pub(crate) struct Bandwidth {
    /// Kilobits a second, or such as 2Mbit/s
    #[arg(value_parser = kilobits)]
    pub(super) kilobits: u64,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Deliver short messages twice
///
/// TCP never does this, so the receiving node does it to itself. Under proof of work there is no such fault.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault duplicate 20")]
pub(crate) struct Duplicate {
    /// How many of 100 messages arrive twice
    #[arg(value_parser = percent::<100>)]
    pub(super) percent: u8,
    /// The receiving nodes [default: all]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Deliver short messages after the next one
///
/// TCP never does this, so the receiving node does it to itself. Under proof of work there is no such fault.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault reorder 20")]
pub(crate) struct Reorder {
    /// How many of 100 messages arrive late
    #[arg(value_parser = percent::<100>)]
    pub(super) percent: u8,
    /// The receiving nodes [default: all]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Stop the processes of nodes (SIGSTOP), and continue them at the end
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault pause 2 --for 30s")]
pub(crate) struct Pause {
    /// The nodes: node2, or just 2
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Kill nodes (SIGKILL), and start them again at the end
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault crash 2 --for 30s")]
pub(crate) struct Crash {
    /// The nodes: node2, or just 2
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Set the clocks of nodes wrong
///
/// To pass a contract's deadline, move the whole network's time with `synod testnet time +7d` instead.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault clock +1h 2\n  synod testnet fault clock -90s 0 1 --for 5m"
)]
pub(crate) struct Clock {
    /// How far the clock is ahead (+1h) or behind (-90s)
    #[arg(allow_hyphen_values = true, value_parser = offset)]
    pub(super) offset: i64,
    /// The nodes: node2, or just 2
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Fill the disks of nodes: their files cannot grow
///
/// The disk of this machine is not filled. A node that needs room waits, and continues when the fault ends.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault disk 2 --for 30s")]
pub(crate) struct Disk {
    /// The nodes: node2, or just 2
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// End faults: all, or those of some kinds
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod testnet fault heal\n  synod testnet fault heal loss delay")]
pub(crate) struct Heal {
    /// The kinds of faults [default: all]
    #[arg(value_parser = word_of(NAMES))]
    pub(super) names: Vec<String>,
}

/// Show the present faults, and when they end
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault show")]
pub(crate) struct Show {}
