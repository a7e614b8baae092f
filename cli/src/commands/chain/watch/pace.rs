//! Decides whether there is time to report a block's transactions one by one.
//!
//! A report costs the node several requests, and its reader some attention. Reports are therefore limited by a leaky
//! bucket, and by the time that one poll may spend on them.

use std::time::{Duration, Instant};

/// The number of transactions that can be reported at once after a quiet period.
pub(super) const MAX_BURST: usize = 500;
/// The share of one report in the long-term rate, which is 50 a second.
const REPORT_INTERVAL: Duration = Duration::from_millis(20);
/// The time that one poll may spend on reports. On a slow machine, the output would otherwise fall ever further
/// behind.
const MAX_POLL_TIME: Duration = Duration::from_secs(20);

/// How likely a transaction is to be printed once it has been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relevance {
    Certain,
    /// Only the transaction's receipt or trace shows whether it passes the filter. Such transactions get at most
    /// half of each allowance, so that they cannot displace the others.
    Possible,
}

pub(super) struct Pace {
    /// The time at which the bucket is empty again.
    drained_at: Instant,
    poll_time: Duration,
}

impl Relevance {
    fn allowance_divisor(self) -> u32 {
        match self {
            Self::Certain => 1,
            Self::Possible => 2,
        }
    }
}

impl Pace {
    pub(super) fn new(now: Instant) -> Self {
        Self { drained_at: now, poll_time: Duration::ZERO }
    }

    pub(super) fn begin_poll(&mut self) {
        self.poll_time = Duration::ZERO;
    }

    /// Takes the allowance for `count` reports, and returns false if it is not available.
    pub(super) fn try_take_allowance(&mut self, count: usize, relevance: Relevance, now: Instant) -> bool {
        let cost = |count: usize| REPORT_INTERVAL.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX));
        let level = self.drained_at.saturating_duration_since(now) + cost(count);
        if level > cost(MAX_BURST) / relevance.allowance_divisor() {
            return false;
        }
        self.drained_at = now + level;
        true
    }

    pub(super) fn has_time_for(&self, relevance: Relevance) -> bool {
        self.poll_time < MAX_POLL_TIME / relevance.allowance_divisor()
    }

    pub(super) fn spend(&mut self, time: Duration) {
        self.poll_time += time;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_of_reports_is_admitted_and_later_reports_are_rate_limited() {
        let start = Instant::now();
        let mut pace = Pace::new(start);
        assert!(!pace.try_take_allowance(MAX_BURST + 1, Relevance::Certain, start));
        assert!(pace.try_take_allowance(MAX_BURST, Relevance::Certain, start));
        let later = start + Duration::from_secs(1);
        assert!(!pace.try_take_allowance(51, Relevance::Certain, later));
        assert!(pace.try_take_allowance(50, Relevance::Certain, later));
    }

    #[test]
    fn possible_matches_may_use_only_half_of_the_report_and_time_budgets() {
        let now = Instant::now();
        let mut pace = Pace::new(now);
        while pace.try_take_allowance(1, Relevance::Possible, now) {}
        assert!(pace.try_take_allowance(MAX_BURST / 2, Relevance::Certain, now));
        pace.spend(MAX_POLL_TIME / 2);
        assert!(pace.has_time_for(Relevance::Certain) && !pace.has_time_for(Relevance::Possible));
    }
}
