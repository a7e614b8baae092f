//! Avoids needless signature checks in the committee protocols (PBFT-5, PBFT-17).
//!
//! A signature check takes about fifty microseconds, while a comparison is almost free. After each step, the
//! state machine therefore publishes its *horizon*: the range of slots for which it keeps statements. The
//! checks outside the consensus thread drop messages for other slots before verifying them. They also cache
//! the hash of each valid statement, including its signatures, so that duplicates are not verified again.
//!
//! Both mechanisms are only optimisations, and the state machine still decides what counts. If a check uses a
//! stale range, either the state machine ignores the message or the sender retransmits it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use alloy_primitives::B256;
use serde::Serialize;
use synod_types::hash::sha256;
use synod_types::{Slot, codec, mutant};

use crate::committee::{Common, Config};

/// The number of verified signed messages that each half of the signature cache holds. When the newer half is
/// full, the older half is discarded. This is enough for a few hundred blocks in the largest committees.
const CACHE_GENERATION_SIZE: usize = 8_192;

/// Lets the threads that verify incoming messages skip needless signature checks. Holds the range of log
/// slots that the consensus state machine is interested in, and a cache of verified messages. It is created
/// afresh at each startup.
#[derive(Debug)]
pub struct Horizon {
    /// Votes for log slots at or below this number are too old, and are dropped without verification.
    above: AtomicU64,
    /// Votes for log slots above this number are too far ahead, and are dropped without verification.
    up_to: AtomicU64,
    checked: AtomicU64,
    cache: Mutex<VerifiedCache>,
}

/// A two-generation cache of the hashes of verified statements.
#[derive(Debug, Default)]
struct VerifiedCache {
    newer: BTreeSet<B256>,
    older: BTreeSet<B256>,
}

impl Default for Horizon {
    /// Creates a filter that passes messages for every log slot, until the consensus state machine narrows
    /// the range.
    fn default() -> Self {
        Self {
            above: AtomicU64::new(0),
            up_to: AtomicU64::new(u64::MAX),
            checked: AtomicU64::new(0),
            cache: Mutex::default(),
        }
    }
}

impl Horizon {
    /// True if votes for this log slot are worth verifying, because the slot is neither too old nor too far
    /// ahead.
    pub(crate) fn contains_slot(&self, slot: Slot) -> bool {
        let is_kept =
            slot.0 > self.above.load(Ordering::Relaxed) && slot.0 <= self.up_to.load(Ordering::Relaxed);
        is_kept || mutant!("pbft-17-window-last")
    }

    /// Runs `check` to verify a signed message, unless an identical message of the same `kind` has already
    /// passed and is still cached.
    pub(crate) fn check_once<T: Serialize, E>(
        &self,
        kind: &str,
        statement: &T,
        check: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let hash = sha256(&[&codec::encode(&(kind, statement))]);
        if self.cache().contains(&hash) && !mutant!("pbft-17-duplicates-last") {
            return Ok(());
        }
        self.checked.fetch_add(1, Ordering::Relaxed);
        check()?;
        self.cache().remember(hash);
        Ok(())
    }

    fn cache(&self) -> MutexGuard<'_, VerifiedCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of statements whose signatures have been checked, excluding cache hits.
    pub fn checked(&self) -> u64 {
        self.checked.load(Ordering::Relaxed)
    }
}

impl VerifiedCache {
    fn contains(&self, hash: &B256) -> bool {
        self.newer.contains(hash) || self.older.contains(hash)
    }

    fn remember(&mut self, hash: B256) {
        if self.newer.len() >= CACHE_GENERATION_SIZE {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(hash);
    }
}

impl Config {
    /// Limits the number of log slots that are open for voting to `fits`, the most that a view change message
    /// can carry. The result is the same on all members that configure the same limits.
    pub(crate) fn with_window_up_to(mut self, fits: u64) -> Self {
        self.limits.window = self.limits.window.min(fits);
        self
    }
}

impl Common {
    /// Tells the threads that verify incoming messages which log slots this member still needs votes for.
    /// Called at startup and after each input.
    pub(crate) fn publish_horizon(&self) {
        let horizon = &self.config.horizon;
        horizon.above.store(self.prune_floor().0, Ordering::Relaxed);
        horizon.up_to.store(self.highest_buffered_slot().0, Ordering::Relaxed);
    }

    /// True if the slot is between the watermarks, so that this member may vote on it.
    pub(crate) fn is_in_window(&self, slot: Slot) -> bool {
        let low = self.certified_slot().0;
        slot.0 > low && slot.0 <= low.saturating_add(self.config.limits.window)
    }

    /// True if messages for the slot are kept. The range extends above the high watermark, because members
    /// that have seen a newer checkpoint already vote there.
    pub(crate) fn is_in_buffer_range(&self, slot: Slot) -> bool {
        slot > self.prune_floor() && slot <= self.highest_buffered_slot()
    }

    /// Returns the highest slot for which messages are kept.
    fn highest_buffered_slot(&self) -> Slot {
        let window = self.config.limits.window;
        let above = if mutant!("pbft-5-drop-above-window") { window } else { window.saturating_mul(2) };
        Slot(self.certified_slot().0.saturating_add(above))
    }
}
