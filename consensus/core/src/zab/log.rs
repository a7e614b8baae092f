//! Holds Zab's transaction log: a gap-free sequence of entries above a certified base.

use std::collections::BTreeMap;

use synod_types::{Slot, mutant};

use super::messages::Entry;
use super::zxid::{Point, Zxid};

/// The in-memory copy of a member's Zab log, which the journal stores durably.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TransactionLog {
    base: Point,
    entries: BTreeMap<Slot, Entry>,
}

impl TransactionLog {
    /// Returns the point up to which the log has been trimmed. Earlier transactions are kept only as blocks.
    pub(super) fn trim_point(&self) -> Point {
        self.base
    }

    /// Returns the slot and zxid of the last transaction.
    pub(super) fn last(&self) -> Point {
        self.entries.last_key_value().map_or(self.base, |(_, entry)| entry.point())
    }

    pub(super) fn get(&self, slot: Slot) -> Option<Entry> {
        self.entries.get(&slot).copied()
    }

    /// Returns the slot and zxid at `slot`, if the log covers that slot.
    pub(super) fn point(&self, slot: Slot) -> Option<Point> {
        if slot == self.base.slot { Some(self.base) } else { self.get(slot).map(|entry| entry.point()) }
    }

    /// True if the log has the given zxid at the given slot.
    pub(super) fn has(&self, point: Point) -> bool {
        self.point(point.slot) == Some(point)
    }

    /// Returns the last log position whose zxid is at most `zxid`, or `None` if all known zxids are higher.
    pub(super) fn last_up_to(&self, zxid: Zxid) -> Option<Point> {
        let entries = self.entries.values().rev().map(Entry::point);
        entries.chain([self.base]).find(|point| point.zxid <= zxid)
    }

    /// Returns all transactions above `slot`, in order.
    pub(super) fn entries_above(&self, slot: Slot) -> impl Iterator<Item = Entry> {
        self.entries.range(Slot(slot.0.saturating_add(1))..).map(|(_, entry)| *entry)
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// True if the transaction directly follows the end of the log (ZAB-7).
    pub(super) fn is_next(&self, entry: &Entry) -> bool {
        self.last().is_followed_by(entry)
    }

    /// Appends a transaction. The caller has checked that it is the next one.
    pub(super) fn push(&mut self, entry: Entry) {
        assert!(self.is_next(&entry) || mutant!("zab-7-gap-accepted"), "{entry:?} leaves a hole in the log");
        self.entries.insert(entry.slot, entry);
    }

    /// Removes all transactions above a slot.
    pub(super) fn truncate(&mut self, to: Slot) {
        self.entries.split_off(&Slot(to.0.saturating_add(1)));
    }

    /// Clears the log, which then continues after `base`.
    pub(super) fn reset(&mut self, base: Point) {
        *self = Self { base, entries: BTreeMap::new() };
    }

    /// Removes the transactions up to the certified slot `to`.
    pub(super) fn trim(&mut self, to: Slot) {
        if let Some(base) = self.point(to).filter(|point| point.slot > self.base.slot) {
            self.entries = self.entries.split_off(&Slot(to.0 + 1));
            self.base = base;
        }
    }
}
