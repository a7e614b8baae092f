//! Adapts the size of payloads to the measured throughput of the links (GEN-15).
//!
//! Votes and heartbeats queue behind payloads. A proposer therefore keeps only as many bytes in flight as
//! were recently decided within a target time, which is shorter than the timeout. One payload may use a
//! quarter of this budget, or all of it if the protocol allows only one payload at a time.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::mutant;

use super::{Limits, Payload};
use crate::time::Time;

/// The number of transaction batches among which a proposer divides its limit on undecided bytes. With
/// several batches, the link can carry the next one while members vote on earlier ones.
const PIECES: usize = 4;

/// A payload that this member has proposed and that is not yet decided.
#[derive(Debug, Clone, Copy)]
struct Sent {
    at: Time,
    bytes: usize,
    /// The size of this payload plus the payloads that were already in flight when it was sent, in bytes.
    queued: usize,
}

/// Flow control for proposals: tracks this member's undecided transaction batches, and limits their total
/// size to what the links can carry.
#[derive(Debug, Clone)]
pub(crate) struct InFlightWindow {
    sent: BTreeMap<B256, Sent>,
    budget: usize,
    /// Whether this member may have only one payload in flight now.
    pub(crate) is_one_at_a_time: bool,
}

impl InFlightWindow {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self { sent: BTreeMap::new(), budget: 2 * limits.least_batch_bytes, is_one_at_a_time: false }
    }

    fn bytes(&self) -> usize {
        self.sent.values().map(|sent| sent.bytes).sum()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes() >= self.budget && !mutant!("gen-15-whole-batches")
    }

    /// Returns the maximum size of the next payload, in bytes.
    pub(crate) fn payload_bytes(&self, limits: &Limits) -> usize {
        let pieces = if self.is_one_at_a_time { 1 } else { PIECES };
        let piece = if mutant!("gen-15-whole-batches") { usize::MAX } else { self.budget / pieces };
        piece.max(limits.least_batch_bytes).min(limits.batch_bytes)
    }

    pub(crate) fn add(&mut self, payload: &Payload, now: Time) {
        let bytes = payload.bytes().len();
        self.sent.insert(payload.digest(), Sent { at: now, bytes, queued: self.bytes() + bytes });
    }

    /// Returns when this member proposed the payload, if the payload is still undecided.
    pub(crate) fn since(&self, digest: B256) -> Option<Time> {
        self.sent.get(&digest).map(|sent| sent.at)
    }

    /// Returns when this member proposed its newest undecided payload.
    pub(crate) fn last_sent(&self) -> Option<Time> {
        self.sent.values().map(|sent| sent.at).max()
    }

    /// Adjusts the limit on this member's undecided bytes when one of its proposals is decided. A decision
    /// within `target_ms` may raise the limit, and a slower one lowers it by at most half.
    pub(crate) fn decided(&mut self, digest: B256, target_ms: u64, limits: &Limits, now: Time) {
        let Some(sent) = self.sent.remove(&digest) else { return };
        let took_ms = now.ms_since(sent.at).max(target_ms / 8).max(1);
        let carried = (sent.queued as u64).saturating_mul(target_ms) / took_ms;
        let carried = usize::try_from(carried).unwrap_or(usize::MAX);
        let (least, most) = match took_ms <= target_ms {
            true => (self.budget, limits.batch_bytes.saturating_mul(limits.in_flight as usize)),
            false => (self.budget / 2, self.budget),
        };
        self.budget = carried.min(most).max(least).max(limits.least_batch_bytes);
    }

    pub(crate) fn given_up(&mut self, digest: B256) {
        self.sent.remove(&digest);
    }

    /// Forgets all tracked transaction batches. Called when this member has no undecided proposal left.
    pub(crate) fn clear(&mut self) {
        self.sent.clear();
    }
}
