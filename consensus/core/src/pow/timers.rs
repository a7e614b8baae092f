//! Keeps the proof-of-work protocol's timers, sorted by deadline.

use std::collections::BTreeSet;

use synod_types::BlockHash;

use crate::time::Time;

/// The action to take when a timer expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TimerKind {
    /// Poll peers for their chain tips.
    Tips,
    /// Check the progress of the open requests.
    Deadlines,
    /// Ask the peers whether they have this node's newest block, or stop waiting for that.
    Sharing,
    /// A body that no peer had may be requested again.
    Retry(BlockHash),
    /// A buffered header with a future timestamp may now be acceptable.
    Early,
    /// The block template must be refreshed.
    Template,
}

/// A set of timers. To cancel a timer, the caller must supply the deadline that it was set for.
#[derive(Debug, Default)]
pub(super) struct TimerQueue(BTreeSet<(Time, TimerKind)>);

impl TimerQueue {
    pub(super) fn set(&mut self, at: Time, timer: TimerKind) {
        self.0.insert((at, timer));
    }

    pub(super) fn clear(&mut self, at: Time, timer: TimerKind) {
        self.0.remove(&(at, timer));
    }

    pub(super) fn next(&self) -> Option<Time> {
        self.0.first().map(|(at, _)| *at)
    }

    /// Removes and returns the earliest expired timer.
    pub(super) fn take_due(&mut self, now: Time) -> Option<TimerKind> {
        let first = *self.0.first()?;
        if first.0 > now {
            return None;
        }
        self.0.remove(&first);
        Some(first.1)
    }
}
