//! Adapts the size of payloads to the measured throughput of the links (GEN-15).
//!
//! Votes and heartbeats queue behind payloads. A proposer therefore keeps only as many bytes in flight as
//! were recently decided within a target time, which is shorter than the timeout. One payload may use a
//! quarter of this budget, or all of it if the protocol allows only one payload at a time.
//!
//! The target time is three quarters of the measured timeout. A payload of up to 132 KiB is always allowed.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::mutant;

use super::{Limits, Payload};
use crate::time::Time;

/// The number of transaction batches among which a proposer divides its limit on undecided bytes. With
/// several batches, the link can carry the next one while members vote on earlier ones.
const PAYLOADS_PER_BUDGET: usize = 4;

/// A payload that this member has proposed and that is not yet decided.
#[derive(Debug, Clone, Copy)]
struct UndecidedProposal {
    proposed_at: Time,
    bytes: usize,
    /// The size of this payload plus the payloads that were already in flight when it was sent, in bytes.
    queued_bytes: usize,
}

/// Flow control for proposals: tracks this member's undecided transaction batches, and limits their total
/// size to what the links can carry.
#[derive(Debug, Clone)]
pub(crate) struct InFlightWindow {
    undecided: BTreeMap<B256, UndecidedProposal>,
    budget_bytes: usize,
    /// Whether this member may have only one payload in flight now.
    pub(crate) is_one_at_a_time: bool,
}

impl InFlightWindow {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            undecided: BTreeMap::new(),
            budget_bytes: 2 * limits.least_batch_bytes,
            is_one_at_a_time: false,
        }
    }

    fn bytes(&self) -> usize {
        self.undecided.values().map(|sent| sent.bytes).sum()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes() >= self.budget_bytes && !mutant!("gen-15-whole-batches")
    }

    /// Returns the maximum size of the next payload, in bytes.
    pub(crate) fn max_payload_bytes(&self, limits: &Limits) -> usize {
        let pieces = if self.is_one_at_a_time { 1 } else { PAYLOADS_PER_BUDGET };
        let piece = if mutant!("gen-15-whole-batches") { usize::MAX } else { self.budget_bytes / pieces };
        piece.max(limits.least_batch_bytes).min(limits.batch_bytes)
    }

    pub(crate) fn add(&mut self, payload: &Payload, now: Time) {
        let bytes = payload.bytes().len();
        self.undecided.insert(
            payload.digest(),
            UndecidedProposal { proposed_at: now, bytes, queued_bytes: self.bytes() + bytes },
        );
    }

    /// Returns when this member proposed the payload, if the payload is still undecided.
    pub(crate) fn proposed_at(&self, digest: B256) -> Option<Time> {
        self.undecided.get(&digest).map(|sent| sent.proposed_at)
    }

    /// Returns when this member proposed its newest undecided payload.
    pub(crate) fn last_sent(&self) -> Option<Time> {
        self.undecided.values().map(|sent| sent.proposed_at).max()
    }

    /// Adjusts the limit on this member's undecided bytes when one of its proposals is decided. A decision
    /// within `target_ms` may raise the limit, and a slower one lowers it by at most half.
    pub(crate) fn on_decided(&mut self, digest: B256, target_ms: u64, limits: &Limits, now: Time) {
        let Some(sent) = self.undecided.remove(&digest) else { return };
        let took_ms = now.ms_since(sent.proposed_at).max(target_ms / 8).max(1);
        let carried = (sent.queued_bytes as u64).saturating_mul(target_ms) / took_ms;
        let carried = usize::try_from(carried).unwrap_or(usize::MAX);
        let (least, most) = if took_ms <= target_ms {
            (self.budget_bytes, limits.batch_bytes.saturating_mul(limits.in_flight as usize))
        } else {
            (self.budget_bytes / 2, self.budget_bytes)
        };
        self.budget_bytes = carried.min(most).max(least).max(limits.least_batch_bytes);
    }

    pub(crate) fn on_abandoned(&mut self, digest: B256) {
        self.undecided.remove(&digest);
    }

    /// Forgets all tracked transaction batches. Called when this member has no undecided proposal left.
    pub(crate) fn clear(&mut self) {
        self.undecided.clear();
    }
}
