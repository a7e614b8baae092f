//! Defines zxids, Zab's transaction IDs, which consist of a leader's epoch and a counter (ZAB-1).

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_types::Slot;

use super::messages::Entry;

/// A Zab epoch, which has at most one leader. Epoch 0 precedes all leaders. One committee epoch can span many
/// Zab epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ZabEpoch(pub u64);

impl fmt::Display for ZabEpoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A Zab transaction ID, totally ordered by (epoch, counter).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Zxid {
    /// The epoch of the leader that proposed the transaction.
    pub epoch: ZabEpoch,
    /// The transaction's number within its epoch, starting at 1. The epoch ends when the counter is
    /// exhausted.
    pub counter: u32,
}

impl Zxid {
    /// Returns the next zxid for the leader of `epoch`, or `None` if the counter is exhausted.
    pub fn next_in(self, epoch: ZabEpoch, limit: u32) -> Option<Self> {
        if self.epoch != epoch {
            return Some(Self { epoch, counter: 1 });
        }
        let counter = self.counter.checked_add(1).filter(|counter| *counter <= limit)?;
        Some(Self { epoch, counter })
    }

    /// True if `next` may directly follow this zxid in a log (ZAB-7): it has the next counter in the same
    /// epoch, or the first counter of a later epoch.
    pub fn is_followed_by(self, next: Self) -> bool {
        let is_same = next.epoch == self.epoch && Some(next.counter) == self.counter.checked_add(1);
        is_same || (next.epoch > self.epoch && next.counter == 1)
    }
}

impl fmt::Display for Zxid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.epoch, self.counter)
    }
}

/// A position in the Zab log: a transaction's slot and zxid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Point {
    /// The transaction's index in the log.
    pub slot: Slot,
    /// The transaction's ID.
    pub zxid: Zxid,
}

impl Point {
    /// True if `next` may directly follow this log position (ZAB-7).
    pub fn is_followed_by(self, next: &Entry) -> bool {
        Some(next.slot.0) == self.slot.0.checked_add(1) && self.zxid.is_followed_by(next.zxid)
    }
}

impl fmt::Display for Point {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at slot {}", self.zxid, self.slot)
    }
}
