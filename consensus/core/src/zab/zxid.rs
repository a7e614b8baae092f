//! The names of transactions: a leader's epoch, and a counter in it (ZAB-1).

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_types::Slot;

use super::messages::Entry;

/// An epoch of Zab, which has at most one leader. 0 is before all of them. Many of these epochs fit into one
/// epoch of the committee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ZabEpoch(pub u64);

impl fmt::Display for ZabEpoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A transaction's name, in the total order of (epoch, counter).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Zxid {
    /// The epoch of the leader that proposed it.
    pub epoch: ZabEpoch,
    /// The number in the epoch, from 1. When it is used up, the epoch ends.
    pub counter: u32,
}

impl Zxid {
    /// The next name for a leader of `epoch`; `None` if the counter is used up.
    pub fn next_in(self, epoch: ZabEpoch, limit: u32) -> Option<Self> {
        if self.epoch != epoch {
            return Some(Self { epoch, counter: 1 });
        }
        let counter = self.counter.checked_add(1).filter(|counter| *counter <= limit)?;
        Some(Self { epoch, counter })
    }

    /// Whether `next` may follow directly (ZAB-7): it is the next in the same epoch, or the first of a later
    /// one.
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

/// A point of a log: a transaction's name and its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Point {
    /// Its slot.
    pub slot: Slot,
    /// Its name.
    pub zxid: Zxid,
}

impl Point {
    /// Whether a transaction may follow directly (ZAB-7).
    pub fn is_followed_by(self, next: &Entry) -> bool {
        Some(next.slot.0) == self.slot.0.checked_add(1) && self.zxid.is_followed_by(next.zxid)
    }
}

impl fmt::Display for Point {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at slot {}", self.zxid, self.slot)
    }
}
