//! RPC types for a node's recent leader changes and reorganisations.

use serde::{Deserialize, Serialize};
use synod_types::UnixMillis;

use super::BlockSummary;

/// The result of `synod_recent`: recent leader changes and reverted blocks. Both lists are ordered newest
/// first, and are empty after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentView {
    /// The most recent leader changes. Empty under proof of work and EPaxos, which have no leader.
    pub leaders: Vec<LeaderChange>,
    /// The most recent blocks that reorganisations removed from the chain.
    pub lost: Vec<LostBlock>,
}

/// A change of the consensus leader, as observed by this node: the start of a PBFT view, a Paxos ballot or a
/// Zab epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderChange {
    /// The time of the leader change, by the node's clock.
    pub at: UnixMillis,
    /// The committee's epoch.
    pub epoch: u64,
    /// The name of the epoch's consensus protocol.
    pub ordering: String,
    /// The number of the view, ballot or Zab epoch.
    pub round: u64,
    /// The new leader's index in the committee.
    pub leader: u8,
    /// The new leader's name.
    pub name: String,
    /// The name of the previous leader in the same epoch.
    pub before: Option<String>,
    /// The reason why the previous leader was replaced.
    pub reason: LeaderReason,
    /// The number of views or ballots that this node skipped between the previous leader and the new leader.
    pub skipped: u64,
}

/// The reason for a leader change, inferred from what this node knew about the previous leader. Other nodes
/// may infer a different reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaderReason {
    /// This node knows no earlier leader.
    First,
    /// The committee changed.
    NewEpoch,
    /// The same member leads again.
    Renewed,
    /// The previous leader signed conflicting statements.
    Lied,
    /// The previous leader was not connected.
    Disconnected,
    /// The previous leader was connected, but made no progress before the timeout.
    NoProgress,
}

/// A block that a reorganisation undid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostBlock {
    /// A summary of the reverted block.
    #[serde(flatten)]
    pub block: BlockSummary,
    /// The time when the block was reverted, by the node's clock.
    pub at: UnixMillis,
}
