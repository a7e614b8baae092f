//! The kinds of faults, as arguments of `synod testnet fault`.

use std::time::Duration;

use clap::Args;

use super::topology::parse_clock_offset_ms;
use super::units::{parse_kilobits, parse_milliseconds, parse_percent};
use crate::choice::word_of;

/// The fault names that `synod testnet fault heal` accepts.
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

/// The `--for` flag, which limits the duration of a fault.
#[derive(Debug, Args)]
pub(crate) struct Lasting {
    /// End the fault after this time, such as 500ms, 30s, 2m or 1h
    #[arg(long = "for", value_name = "TIME", value_parser = crate::duration::parse_positive)]
    pub(super) time: Option<Duration>,
}

/// The argument that selects the network links affected by a fault.
#[derive(Debug, Args)]
pub(crate) struct Where {
    /// All links of a node (2 or `leader`), one link (0-1), or one direction of a link (0:1) [default: all links]
    #[arg(value_name = "WHERE")]
    pub(super) places: Vec<String>,
}

/// Partition the network into groups
///
/// Two nodes can reach each other if they share a group. A node in two groups is therefore a bridge, and
/// pairs can form a ring. Nodes that are not listed form one additional group. Without --for, the partition
/// replaces earlier cuts and delays.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault partition 0,1 2,3\n  synod testnet fault partition 0 1,2,3 --hold\n  With node2 as a bridge:\n    synod testnet fault partition 0,1,2 2,3\n  A ring:\n    synod testnet fault partition 0,1 1,2 2,3 3,0"
)]
pub(crate) struct Partition {
    /// Groups of node numbers, such as 0,1 2,3
    #[arg(required = true, num_args = 2..)]
    pub(super) groups: Vec<String>,
    /// Hold all data back instead of closing the connections
    #[arg(long)]
    pub(super) hold: bool,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Cut individual links, in one or both directions
///
/// Connections over the link are closed, and new ones are refused. With --hold, or in a single direction,
/// data is held back instead, as if a firewall dropped the packets. TCP delivers the data when the fault
/// ends.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault cut 0-1 2-3\n  synod testnet fault cut 0:1 --for 30s"
)]
pub(crate) struct Cut {
    /// A link (0-1), one direction of it (0:1, from node0 to node1), or all links of a node (2 or `leader`)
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
    /// Delay in milliseconds, or with a unit such as 0.5s; at most one minute
    #[arg(value_parser = parse_milliseconds)]
    pub(super) milliseconds: u64,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Simulate packet loss
///
/// TCP retransmits a lost packet after 0.2 s, then after 0.4 s, and so on. All later data waits for the lost
/// packet.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault loss 10 2")]
pub(crate) struct Loss {
    /// Percentage of packets to lose
    #[arg(value_parser = parse_percent::<99>)]
    pub(super) percent: u8,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Flip bits in the data between nodes
///
/// The connections are encrypted, so the receiver detects the damage and closes the connection. The nodes
/// then reconnect. Above about 10%, most connection attempts fail.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault corrupt 1 0-1")]
pub(crate) struct Corrupt {
    /// Percentage of data chunks to corrupt
    #[arg(value_parser = parse_percent::<100>)]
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
    /// Bandwidth in kbit/s, or with a unit such as 2Mbit/s
    #[arg(value_parser = parse_kilobits)]
    pub(super) kilobits: u64,
    #[command(flatten)]
    pub(super) places: Where,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Deliver short messages twice
///
/// TCP never duplicates data, so the receiving node injects this fault itself. The fault is not available
/// under proof of work.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault duplicate 20")]
pub(crate) struct Duplicate {
    /// Percentage of messages to deliver twice
    #[arg(value_parser = parse_percent::<100>)]
    pub(super) percent: u8,
    /// The receiving nodes [default: all]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Deliver short messages out of order
///
/// An affected message is delivered after the next message. TCP never reorders data, so the receiving node
/// injects this fault itself. The fault is not available under proof of work.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault reorder 20")]
pub(crate) struct Reorder {
    /// Percentage of messages to deliver late
    #[arg(value_parser = parse_percent::<100>)]
    pub(super) percent: u8,
    /// The receiving nodes [default: all]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Suspend node processes (SIGSTOP), and resume them when the fault ends
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault pause 2 --for 30s")]
pub(crate) struct Pause {
    /// Nodes to suspend, such as node2, 2 or `leader`
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Kill nodes (SIGKILL), and restart them when the fault ends
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault crash 2 --for 30s")]
pub(crate) struct Crash {
    /// Nodes to kill, such as node2, 2 or `leader`
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Skew the clocks of nodes
///
/// To pass a contract's deadline, move the whole network's time with `synod testnet time +7d` instead.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet fault clock +1h 2\n  synod testnet fault clock -90s 0 1 --for 5m"
)]
pub(crate) struct Clock {
    /// How far the clock is ahead (+1h) or behind (-90s)
    #[arg(allow_hyphen_values = true, value_parser = parse_clock_offset_ms)]
    pub(super) offset: i64,
    /// Nodes whose clocks to skew, such as node2, 2 or `leader`
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// Simulate a full disk, so that the nodes' files cannot grow
///
/// This machine's disk is not really filled. A node that needs space waits, and continues when the fault
/// ends.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault disk 2 --for 30s")]
pub(crate) struct Disk {
    /// Nodes whose disks appear full, such as node2, 2 or `leader`
    #[arg(required = true)]
    pub(super) nodes: Vec<String>,
    #[command(flatten)]
    pub(super) lasting: Lasting,
}

/// End all faults, or only faults of the given kinds
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod testnet fault heal\n  synod testnet fault heal loss delay")]
pub(crate) struct Heal {
    /// Kinds of fault to end [default: all]
    #[arg(value_parser = word_of(NAMES))]
    pub(super) names: Vec<String>,
}

/// List the active faults and when they end
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet fault show")]
pub(crate) struct Show {}
