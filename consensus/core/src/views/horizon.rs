//! The range of slots for which a member keeps statements, if members may lie. The checks outside the
//! ordering thread share this range (PBFT-5, PBFT-17).
//!
//! A signature check takes about fifty microseconds, a comparison almost nothing. So the machine publishes
//! its range after each step, and a message for another slot is dropped before its signatures are checked. A
//! statement that was valid once is not checked again: the hash of its bytes, with all signatures, is
//! remembered for a while. Both only save work. The machine itself decides what it counts. If a check uses an
//! old range, the machine ignores the message, or its sender repeats it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use alloy_primitives::B256;
use serde::Serialize;
use synod_types::hash::sha256;
use synod_types::{Slot, codec, mutant};

use crate::committee::{Common, Config};

/// The statements remembered in each of two generations. They cover some hundred slots of the largest
/// committees.
const REMEMBERED: usize = 8_192;

/// The state that a member's machine shares with its checks. Each start creates a new one.
#[derive(Debug)]
pub struct Horizon {
    /// The machine keeps statements for slots above this one.
    above: AtomicU64,
    /// The last slot for which it keeps statements.
    up_to: AtomicU64,
    checked: AtomicU64,
    held: Mutex<Held>,
}

/// The hashes of valid statements: the newer generation and the one before it.
#[derive(Debug, Default)]
struct Held {
    newer: BTreeSet<B256>,
    older: BTreeSet<B256>,
}

impl Default for Horizon {
    /// The range has all slots until the machine publishes its own.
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

    /// The number of statements whose signatures were checked.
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
    /// Shortens the window to `fits` slots, the most that a member can carry over at once. Members with equal
    /// limits get equal windows.
    pub(crate) fn with_window_up_to(mut self, fits: u64) -> Self {
        self.limits.window = self.limits.window.min(fits);
        self
    }
}

impl Common {
    /// Publishes this member's range of slots to the checks, after a start and after each step.
    pub(crate) fn show_horizon(&self) {
        let horizon = &self.config.horizon;
        horizon.above.store(self.floor().0, Ordering::Relaxed);
        horizon.up_to.store(self.ceiling().0, Ordering::Relaxed);
    }

    /// Whether this member may vote at the slot.
    pub(crate) fn is_in_window(&self, slot: Slot) -> bool {
        let low = self.certified().0;
        slot.0 > low && slot.0 <= low.saturating_add(self.config.limits.window)
    }

    /// Whether statements for the slot are kept. They may be above the window, because members that have seen
    /// a newer checkpoint already send them.
    pub(crate) fn is_buffered(&self, slot: Slot) -> bool {
        slot > self.floor() && slot <= self.ceiling()
    }

    /// The last slot for which statements are kept.
    fn ceiling(&self) -> Slot {
        let window = self.config.limits.window;
        let above = if mutant!("pbft-5-drop-above-window") { window } else { window.saturating_mul(2) };
        Slot(self.certified().0.saturating_add(above))
    }
}
