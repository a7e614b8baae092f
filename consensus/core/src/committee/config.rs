//! One member's configuration: the committee, the member's signer, the check for payloads, and the limits.

use std::sync::Arc;

use synod_types::mutant;

use super::{Committee, MemberIndex, Signer, Validity};
use crate::views::horizon::Horizon;

/// The configuration of one node.
#[derive(Debug, Clone)]
pub struct Config {
    /// Equal at all members.
    pub committee: Committee,
    /// This member's signer; `None` for a learner, which follows and never votes (GEN-3).
    pub signer: Option<Signer>,
    /// The check that a payload must pass before members vote for it.
    pub validity: Arc<dyn Validity>,
    /// This node's bounds and times.
    pub limits: Limits,
    /// The part of the machine's state that the checks outside the ordering thread need, if members may lie.
    /// Each start creates a new one.
    pub horizon: Arc<Horizon>,
}

impl Config {
    /// This member's index.
    pub fn me(&self) -> Option<MemberIndex> {
        self.signer.as_ref().map(Signer::index)
    }
}

/// A node's own bounds. Every queue and map of a machine has its cap here (A7).
#[derive(Debug, Clone)]
pub struct Limits {
    /// Milliseconds after which members give up a leader that is silent or makes no progress, before any
    /// back-off. The configured value is a floor: a machine raises its own copy on a slow network (GEN-14).
    pub base_timeout_ms: u64,
    /// The lowest such floor among the members. A machine keeps its own copy current.
    pub shortest_timeout_ms: u64,
    /// Milliseconds that a transaction may wait under one primary, however busy that is (PBFT-26).
    pub turn_ms: u64,
    /// Milliseconds without a block after which this member, as the proposer, makes an empty one.
    pub idle_block_ms: Option<u64>,
    /// The least milliseconds between two proposals of this member. Half of the shortest timeout caps it.
    pub block_interval_ms: u64,
    /// The highest timeout in milliseconds. The timeout doubles after each failed attempt (PBFT-20).
    /// `u64::MAX` if no bound on delays is known.
    pub timeout_cap_ms: u64,
    /// The most instances that a leader has in flight.
    pub in_flight: u64,
    /// How far above the newest certificate a slot may lie (PBFT-5).
    pub window: u64,
    /// A payload's bytes.
    pub batch_bytes: usize,
    /// A payload may have this many bytes however narrow the links are. The largest transaction must fit (GEN-15).
    pub least_batch_bytes: usize,
    /// A payload's transactions.
    pub batch_transactions: usize,
    /// While instances are in flight, another one begins only if this many bytes wait, so that batches fill
    /// up.
    pub eager_bytes: u64,
    /// After a payload of this many bytes, a leader lingers for the next one to fill up.
    pub linger_after_bytes: usize,
    /// Executed slots that are kept for lagging members. Older ones are fetched as blocks.
    pub retained_slots: u64,
    /// Bytes of executed payloads that are kept for lagging members.
    pub retained_bytes: usize,
    /// Bytes after which the journal is compacted.
    pub journal_bytes: usize,
    /// Milliseconds between two standings when nothing is pending.
    pub heartbeat_ms: u64,
    /// Accepted values in one part of a promise, under Multi-Paxos (MPX-3).
    pub promise_part: usize,
    /// An epoch's last counter, under Zab (ZAB-1).
    pub counter_limit: u32,
}

impl Limits {
    /// The floor of the timeout unless a setting changes it, and in releases without that setting.
    pub const USUAL_TIMEOUT_MS: u64 = 400;
    /// The lowest floor that a member may have.
    pub const LEAST_TIMEOUT_MS: u64 = 100;

    /// Heartbeats and repetitions are timed by this, so that they suit the least patient member.
    pub(crate) fn pulse_ms(&self) -> u64 {
        self.shortest_timeout_ms.min(Self::USUAL_TIMEOUT_MS)
    }
    /// The timeout of an attempt after `failed` failed ones in a row (PBFT-20).
    pub(crate) fn timeout_ms(&self, failed: u32) -> u64 {
        let doubled = self.base_timeout_ms.saturating_mul(1 << failed.min(40));
        if mutant!("pbft-20-unlimited") { doubled } else { doubled.min(self.timeout_cap_ms) }
    }
}

impl Limits {
    /// The most records after which the journal is compacted. A start pays for each, however short it is.
    pub const JOURNAL_RECORDS: usize = 65_536;

    /// The bytes that a record counts towards `journal_bytes`.
    pub(crate) fn journal_weight(&self, record: &impl serde::Serialize) -> usize {
        synod_types::codec::encoded_length(record).max(self.journal_bytes / Self::JOURNAL_RECORDS)
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            base_timeout_ms: Self::USUAL_TIMEOUT_MS,
            shortest_timeout_ms: Self::USUAL_TIMEOUT_MS,
            turn_ms: 30_000,
            idle_block_ms: None,
            block_interval_ms: 0,
            timeout_cap_ms: 25_600,
            in_flight: 16,
            window: 256,
            batch_bytes: 2 * 1024 * 1024,
            least_batch_bytes: 132 * 1024,
            batch_transactions: 4_000,
            eager_bytes: 256 * 1024,
            linger_after_bytes: 16 * 1024,
            retained_slots: 32,
            retained_bytes: 64 * 1024 * 1024,
            journal_bytes: 64 * 1024 * 1024,
            heartbeat_ms: 1_000,
            promise_part: 512,
            counter_limit: u32::MAX,
        }
    }
}
