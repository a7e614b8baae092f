//! Avoids needless signature checks in the Byzantine-fault-tolerant protocols (PBFT-5, PBFT-17).
//!
//! A signature check takes about fifty microseconds, while a comparison is almost free. After each step, the
//! state machine therefore publishes its *horizon*: the range of slots for which it keeps statements. The
//! checks outside the ordering thread drop messages for other slots before verifying them. They also cache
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

/// The capacity of each of the two generations of the verified-statement cache. The cache covers a few
/// hundred slots of the largest committees.
const REMEMBERED: usize = 8_192;

/// The accepted slot range and the signature cache, which a member's state machine shares with its message
/// checks. The value is created afresh at each startup.
#[derive(Debug)]
pub struct Horizon {
    /// The exclusive lower bound of the slots for which the state machine keeps statements.
    above: AtomicU64,
    /// The highest slot for which the state machine keeps statements.
    up_to: AtomicU64,
    checked: AtomicU64,
    held: Mutex<Held>,
}

/// A two-generation cache of the hashes of verified statements.
#[derive(Debug, Default)]
struct Held {
    newer: BTreeSet<B256>,
    older: BTreeSet<B256>,
}

impl Default for Horizon {
    /// Accepts all slots until the state machine publishes its range.
    fn default() -> Self {
        Self {
            above: AtomicU64::new(0),
            up_to: AtomicU64::new(u64::MAX),
            checked: AtomicU64::new(0),
            held: Mutex::default(),
        }
    }
}

impl Horizon {
    /// Whether the machine keeps statements for the slot.
    pub(crate) fn has(&self, slot: Slot) -> bool {
        let is_kept =
            slot.0 > self.above.load(Ordering::Relaxed) && slot.0 <= self.up_to.load(Ordering::Relaxed);
        is_kept || mutant!("pbft-17-window-last")
    }

    /// Checks the signatures of a statement, unless the same bytes were valid before as a statement of the same kind.
    pub(crate) fn check_once<T: Serialize, E>(
        &self,
        kind: &str,
        statement: &T,
        check: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let name = sha256(&[&codec::encode(&(kind, statement))]);
        if self.held().contains(&name) && !mutant!("pbft-17-duplicates-last") {
            return Ok(());
        }
        self.checked.fetch_add(1, Ordering::Relaxed);
        check()?;
        self.held().remember(name);
        Ok(())
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of statements whose signatures have been checked, excluding cache hits.
    pub fn checked(&self) -> u64 {
        self.checked.load(Ordering::Relaxed)
    }
}

impl Held {
    fn contains(&self, name: &B256) -> bool {
        self.newer.contains(name) || self.older.contains(name)
    }

    fn remember(&mut self, name: B256) {
        if self.newer.len() >= REMEMBERED {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(name);
    }
}

impl Config {
    /// Limits the window to `fits` slots, the most that a view change message can carry. Members with equal
    /// limits get equal windows.
    pub(crate) fn with_window_up_to(mut self, fits: u64) -> Self {
        self.limits.window = self.limits.window.min(fits);
        self
    }
}

impl Common {
    /// Publishes this member's accepted slot range to the message checks. Called at startup and after each
    /// step.
    pub(crate) fn show_horizon(&self) {
        let horizon = &self.config.horizon;
        horizon.above.store(self.floor().0, Ordering::Relaxed);
        horizon.up_to.store(self.ceiling().0, Ordering::Relaxed);
    }

    /// True if the slot is between the watermarks, so that this member may vote on it.
    pub(crate) fn is_in_window(&self, slot: Slot) -> bool {
        let low = self.certified().0;
        slot.0 > low && slot.0 <= low.saturating_add(self.config.limits.window)
    }

    /// True if messages for the slot are kept. The range extends above the high watermark, because members
    /// that have seen a newer checkpoint already vote there.
    pub(crate) fn is_buffered(&self, slot: Slot) -> bool {
        slot > self.floor() && slot <= self.ceiling()
    }

    /// Returns the highest slot for which messages are kept.
    fn ceiling(&self) -> Slot {
        let window = self.config.limits.window;
        let above = if mutant!("pbft-5-drop-above-window") { window } else { window.saturating_mul(2) };
        Slot(self.certified().0.saturating_add(above))
    }
}
