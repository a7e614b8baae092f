//! Defines a member's configuration: the committee, the member's signer, the payload validity check, and the
//! limits.

use std::sync::Arc;

use synod_types::mutant;

use super::{Committee, MemberIndex, Signer, Validity};
use crate::views::horizon::Horizon;

/// The consensus configuration of one node.
#[derive(Debug, Clone)]
pub struct Config {
    /// The committee (validator set) of the epoch, which is identical on all members.
    pub committee: Committee,
    /// This member's signer; `None` for a learner, which follows and never votes (GEN-3).
    pub signer: Option<Signer>,
    /// The check that a payload must pass before members vote for it.
    pub validity: Arc<dyn Validity>,
    /// This node's size limits and timeouts.
    pub limits: Limits,
    /// State that PBFT and BPCon share with the threads that verify incoming messages: which slots are of
    /// interest, and what has already been verified. It is created afresh at each startup.
    pub horizon: Arc<Horizon>,
}

impl Config {
    /// Returns this member's index in the committee, or `None` for a non-voting learner.
    pub fn me(&self) -> Option<MemberIndex> {
        self.signer.as_ref().map(Signer::index)
    }
}

/// A node's local limits and timeouts. They bound every queue and map of the state machine (A7).
#[derive(Debug, Clone)]
pub struct Limits {
    /// The timeout before any back-off, in milliseconds, after which members replace a leader that is silent
    /// or makes no progress. The configured value is a minimum: the state machine raises its own copy on a
    /// slow network (GEN-14).
    pub base_timeout_ms: u64,
    /// The lowest base timeout that any member has configured, in milliseconds. The state machine keeps its
    /// own copy up to date.
    pub shortest_timeout_ms: u64,
    /// The maximum time in milliseconds that a transaction may wait under one primary, however busy the
    /// primary is (PBFT-26).
    pub turn_ms: u64,
    /// The idle time in milliseconds after which this member, if it is the proposer, proposes an empty block.
    pub idle_block_ms: Option<u64>,
    /// The minimum time in milliseconds between two proposals of this member. It is capped at half of the
    /// shortest timeout.
    pub block_interval_ms: u64,
    /// The highest timeout in milliseconds. The timeout doubles after each failed attempt (PBFT-20).
    /// `u64::MAX` if no bound on delays is known.
    pub timeout_cap_ms: u64,
    /// The maximum number of undecided consensus instances that a leader has in flight.
    pub in_flight: u64,
    /// The maximum number of log slots by which voting may run ahead of the last final block (PBFT-5).
    pub window: u64,
    /// The maximum size of a payload, in bytes.
    pub batch_bytes: usize,
    /// The lower bound, in bytes, of the batch size limit, which shrinks on slow links. It must be large
    /// enough for the largest transaction (GEN-15).
    pub least_batch_bytes: usize,
    /// The maximum number of transactions in a payload.
    pub batch_transactions: usize,
    /// The bytes of pending transactions that justify a new proposal while earlier proposals are still
    /// undecided. Below this threshold, the proposer waits for the batch to fill up.
    pub eager_bytes: u64,
    /// After proposing a transaction batch of at least this many bytes, the leader waits briefly so that its
    /// next batch can fill up.
    pub linger_after_bytes: usize,
    /// The number of executed slots that are retained for lagging members. Older slots must be fetched as
    /// blocks.
    pub retained_slots: u64,
    /// The maximum total size in bytes of the executed payloads that are retained for lagging members.
    pub retained_bytes: usize,
    /// The size in bytes of the largest payload that is sent to a lagging member after its block has been
    /// certified. The member must fetch a larger payload as a block (GEN-15).
    pub final_payload_bytes: usize,
    /// The number of bytes written to the vote journal that triggers a compaction.
    pub journal_bytes: usize,
    /// The interval in milliseconds between a member's progress reports while it is idle.
    pub heartbeat_ms: u64,
    /// The maximum number of accepted values in one part of a Multi-Paxos promise (MPX-3).
    pub promise_part: usize,
    /// The highest zxid counter within one Zab epoch (ZAB-1).
    pub counter_limit: u32,
}

impl Limits {
    /// The default leader timeout, before any back-off. It is also assumed while no member has reported its
    /// own timeout.
    pub const USUAL_TIMEOUT_MS: u64 = 400;
    /// The lowest base timeout that a member may configure.
    pub const LEAST_TIMEOUT_MS: u64 = 100;

    /// Returns the base interval for heartbeats and retransmissions. It is short enough for the member with
    /// the shortest timeout.
    pub(crate) fn base_interval_ms(&self) -> u64 {
        self.shortest_timeout_ms.min(Self::USUAL_TIMEOUT_MS)
    }
    /// Returns the timeout after `failed` consecutive failed attempts (PBFT-20).
    pub(crate) fn timeout_ms(&self, failed: u32) -> u64 {
        let doubled = self.base_timeout_ms.saturating_mul(1 << failed.min(40));
        if mutant!("pbft-20-unlimited") { doubled } else { doubled.min(self.timeout_cap_ms) }
    }
}

impl Limits {
    /// The number of records that triggers a journal compaction regardless of their size. Every record adds
    /// to the startup time, however short it is.
    pub const JOURNAL_RECORDS: usize = 65_536;

    /// Returns the size with which a record counts towards the vote journal's compaction threshold,
    /// `journal_bytes`. Short records count with a minimum size.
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
            final_payload_bytes: 16 * 1024,
            journal_bytes: 64 * 1024 * 1024,
            heartbeat_ms: 1_000,
            promise_part: 512,
            counter_limit: u32::MAX,
        }
    }
}
