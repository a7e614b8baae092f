//! Rate-limits the log messages about new tips. A quiet chain logs every block, and a busy chain logs one
//! line per minute.

use std::time::{Duration, Instant};

use synod_ledger::Executed;

/// The number of "new tip" messages that may be logged in a burst before rate limiting starts.
const BURST: u32 = 20;
const PACE: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct TipLog {
    /// The state of the log's rate limiter: the time at which its burst allowance will be fully restored.
    /// Each logged line adds `PACE`. A line is suppressed if it would put this time more than `BURST` such
    /// intervals into the future.
    paid_until: Option<Instant>,
    /// The number of new tips since the last logged line.
    skipped: u64,
}

impl TipLog {
    pub(super) fn log_tip(&mut self, head: &Executed) {
        const TARGET: &str = "synod_node::driver::execution";
        let height = head.height();
        let block = head.hash;
        let transactions = head.transactions.len();
        match self.take_permit(Instant::now()) {
            None => tracing::debug!(target: TARGET, %height, %block, transactions, "new tip"),
            Some(0) => tracing::info!(target: TARGET, %height, %block, transactions, "new tip"),
            Some(not_logged) => {
                tracing::info!(target: TARGET, %height, %block, transactions, not_logged, "new tip");
            }
        }
    }

    /// Applies the rate limit to a new tip. If the tip may be logged, returns the number of tips skipped
    /// since the last line.
    fn take_permit(&mut self, now: Instant) -> Option<u64> {
        let until = self.paid_until.map_or(now, |until| until.max(now)) + PACE;
        if until > now + PACE * BURST {
            self.skipped += 1;
            return None;
        }
        self.paid_until = Some(until);
        Some(std::mem::take(&mut self.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tips_are_logged_once_a_minute_on_a_busy_chain_and_each_on_a_quiet_one() {
        let lines = |pause: Duration, tips: u32| {
            let mut log = TipLog::default();
            let start = Instant::now();
            (0..tips).filter_map(|tip| log.take_permit(start + pause * tip)).count()
        };
        assert_eq!(lines(Duration::from_millis(100), 36_000), 20 + 59);
        assert_eq!(lines(PACE, 1_000), 1_000);
    }
}
