//! Sizes payloads by what the links have carried (GEN-15).
//!
//! Votes and heartbeats queue behind payloads. So a proposer keeps only as many bytes in flight as were recently
//! decided within a target time, which is below the timeout. A payload has a quarter of them, or all if the ordering
//! allows one at a time.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::mutant;

use super::{Limits, Payload};
use crate::time::Time;

/// The budget is split into this many payloads, so that the link is busy while the first ones are voted on.
const PIECES: usize = 4;

/// An undecided payload of this member.
#[derive(Debug, Clone, Copy)]
struct Sent {
    at: Time,
    bytes: usize,
    /// Its own bytes, and those of the payloads that were in flight before it.
    queued: usize,
}

/// This member's undecided payloads, and how many bytes they may have.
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

    /// The most bytes of the next payload.
    pub(crate) fn payload_bytes(&self, limits: &Limits) -> usize {
        let pieces = if self.is_one_at_a_time { 1 } else { PIECES };
        let piece = if mutant!("gen-15-whole-batches") { usize::MAX } else { self.budget / pieces };
        piece.max(limits.least_batch_bytes).min(limits.batch_bytes)
    }

    pub(crate) fn add(&mut self, payload: &Payload, now: Time) {
        let bytes = payload.bytes().len();
        self.sent.insert(payload.digest(), Sent { at: now, bytes, queued: self.bytes() + bytes });
    }

    /// When this member proposed the payload, if that is still undecided.
    pub(crate) fn since(&self, digest: B256) -> Option<Time> {
        self.sent.get(&digest).map(|sent| sent.at)
    }

    /// When this member proposed its newest undecided payload.
    pub(crate) fn last_sent(&self) -> Option<Time> {
        self.sent.values().map(|sent| sent.at).max()
    }

    /// Notes a decision. A quick one raises the budget, and a slow one lowers it, by half at most.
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

    /// Notes that no instance of this member is open.
    pub(crate) fn clear(&mut self) {
        self.sent.clear();
    }
}
