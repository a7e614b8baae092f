//! What a node remembers of changes of leader and of branch.

use serde::{Deserialize, Serialize};
use synod_types::UnixMillis;

use super::BlockSummary;

/// `synod_recent`. Both lists have the newest first, and begin anew when the node starts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentView {
    /// The last leaders. Proof of work and EPaxos have none.
    pub leaders: Vec<LeaderChange>,
    /// The last blocks that left the chain.
    pub lost: Vec<LostBlock>,
}

/// A view, ballot or Zab epoch that began at this node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderChange {
    /// When, by the node's clock.
    pub at: UnixMillis,
    /// The committee's epoch.
    pub epoch: u64,
    /// Its ordering.
    pub ordering: String,
    /// The number of the view, ballot or Zab epoch.
    pub round: u64,
    /// The leader's index.
    pub leader: u8,
    /// Its name.
    pub name: String,
    /// The name of the leader before it, in the same epoch.
    pub before: Option<String>,
    /// Why that one was replaced.
    pub reason: LeaderReason,
    /// The rounds between the two, which did not begin at this node.
    pub skipped: u64,
}

/// What this node knew of the old leader when the new one began. Other nodes may have seen it differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaderReason {
    /// This node knows no earlier leader.
    First,
    /// The committee changed.
    NewEpoch,
    /// The same member leads again.
    Renewed,
    /// It had contradicted itself.
    Lied,
    /// It was not connected.
    Disconnected,
    /// It was connected, but the members ran out of patience.
    NoProgress,
}

/// A block that a reorganisation undid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostBlock {
    /// The block.
    #[serde(flatten)]
    pub block: BlockSummary,
    /// When, by the node's clock.
    pub at: UnixMillis,
}
