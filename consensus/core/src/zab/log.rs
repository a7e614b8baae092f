//! The log: transactions without gaps, above a base that is settled.

use std::collections::BTreeMap;

use synod_types::{Slot, mutant};

use super::messages::Entry;
use super::zxid::{Point, Zxid};

/// A member's log, as its journal keeps it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Log {
    base: Point,
    entries: BTreeMap<Slot, Entry>,
}

impl Log {
    /// The end of the settled part, which is kept only as blocks.
    pub(super) fn base(&self) -> Point {
        self.base
    }

    /// The last transaction.
    pub(super) fn last(&self) -> Point {
        self.entries.last_key_value().map_or(self.base, |(_, entry)| entry.point())
    }

    pub(super) fn get(&self, slot: Slot) -> Option<Entry> {
        self.entries.get(&slot).copied()
    }

    /// The point at a slot that the log still knows.
    pub(super) fn point(&self, slot: Slot) -> Option<Point> {
        if slot == self.base.slot { Some(self.base) } else { self.get(slot).map(|entry| entry.point()) }
    }

    /// Whether the point is one of this log's.
    pub(super) fn has(&self, point: Point) -> bool {
        self.point(point.slot) == Some(point)
    }

    /// The last point that is not above a zxid; `None` if all known ones are above it.
    pub(super) fn last_up_to(&self, zxid: Zxid) -> Option<Point> {
        let entries = self.entries.values().rev().map(Entry::point);
        entries.chain([self.base]).find(|point| point.zxid <= zxid)
    }

    /// All transactions above a slot, in order.
    pub(super) fn above(&self, slot: Slot) -> impl Iterator<Item = Entry> {
        self.entries.range(Slot(slot.0.saturating_add(1))..).map(|(_, entry)| *entry)
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the transaction is the very next one (ZAB-7).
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

    /// Clears the log. It continues above a point.
    pub(super) fn reset(&mut self, base: Point) {
        *self = Self { base, entries: BTreeMap::new() };
    }

    /// Trims the log up to a settled slot.
    pub(super) fn trim(&mut self, to: Slot) {
        if let Some(base) = self.point(to).filter(|point| point.slot > self.base.slot) {
            self.entries = self.entries.split_off(&Slot(to.0 + 1));
            self.base = base;
        }
    }
}
