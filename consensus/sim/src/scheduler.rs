//! Implements the discrete-event scheduler, which provides virtual time.
//!
//! Events run in order of their times, and ties run in the order in which they were scheduled. Nothing else
//! affects the order, so a seed always gives the same run.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use synod_consensus_core::time::Time;

struct Entry<E> {
    at: Time,
    sequence: u64,
    event: E,
}

impl<E> PartialEq for Entry<E> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl<E> Eq for Entry<E> {}

impl<E> PartialOrd for Entry<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Entry<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at, self.sequence).cmp(&(other.at, other.sequence))
    }
}

/// A queue of pending events, ordered by virtual time.
pub struct Scheduler<E> {
    now: Time,
    scheduled: u64,
    heap: BinaryHeap<Reverse<Entry<E>>>,
}

impl<E> Default for Scheduler<E> {
    fn default() -> Self {
        Self { now: Time(0), scheduled: 0, heap: BinaryHeap::new() }
    }
}

impl<E> Scheduler<E> {
    /// Returns the current virtual time, which is the time of the last event taken.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Schedules `event` for the time `at`, or for now if `at` has passed.
    pub fn schedule(&mut self, at: Time, event: E) {
        self.scheduled += 1;
        self.heap.push(Reverse(Entry { at: at.max(self.now), sequence: self.scheduled, event }));
    }

    /// Takes the next event and moves time to it.
    pub fn take(&mut self) -> Option<E> {
        let Reverse(entry) = self.heap.pop()?;
        self.now = entry.at;
        Some(entry.event)
    }

    /// Returns the number of pending events.
    pub fn len(&self) -> usize {
        self.heap.len()
    }

    /// Whether no event is pending.
    pub fn is_empty(&self) -> bool {
        self.heap.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a11_events_are_ordered_by_time_and_then_by_scheduling_order() {
        let mut scheduler = Scheduler::default();
        for (at, name) in [(5, "c"), (1, "a"), (5, "d"), (1, "b")] {
            scheduler.schedule(Time(at), name);
        }
        let order: Vec<_> = std::iter::from_fn(|| scheduler.take()).collect();
        assert_eq!(order, ["a", "b", "c", "d"]);
        scheduler.schedule(Time(0), "late");
        assert_eq!((scheduler.take(), scheduler.now()), (Some("late"), Time(5)));
    }
}
