//! Measures how long decided blocks have waited for this node's ledger.
//!
//! While they wait, transactions stay in the mempool although the committee may have ordered them. Backpressure
//! ([`super::backlog`]) and direct sending ([`super::direct`]) use this time to tell slow execution from a stalled
//! or censoring leader.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A stopwatch that runs from the start of a decided block's execution until the block is committed.
#[derive(Debug, Default)]
pub(in crate::driver) struct ExecutionTimer(Mutex<Periods>);

#[derive(Debug, Default)]
struct Periods {
    finished: Duration,
    running_since: Option<Instant>,
}

impl ExecutionTimer {
    /// Starts the timer, unless it is running.
    pub(in crate::driver) fn start(&self, now: Instant) {
        self.periods().running_since.get_or_insert(now);
    }

    /// Stops the timer, if it is running.
    pub(in crate::driver) fn stop(&self, now: Instant) {
        let mut periods = self.periods();
        if let Some(since) = periods.running_since.take() {
            periods.finished += now.saturating_duration_since(since);
        }
    }

    pub(in crate::driver) fn is_running(&self) -> bool {
        self.periods().running_since.is_some()
    }

    /// Returns the total time for which the timer has run.
    pub(super) fn total(&self, now: Instant) -> Duration {
        let periods = self.periods();
        let running = periods.running_since.map(|since| now.saturating_duration_since(since));
        periods.finished + running.unwrap_or_default()
    }

    fn periods(&self) -> MutexGuard<'_, Periods> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_that_share_a_commit_count_once_and_idle_time_does_not_count() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let timer = ExecutionTimer::default();
        timer.stop(at(1));
        timer.start(at(2));
        timer.start(at(3));
        timer.stop(at(4));
        assert_eq!(timer.total(at(9)), Duration::from_secs(2));
        timer.start(at(10));
        assert_eq!(timer.total(at(11)), Duration::from_secs(3));
    }
}
