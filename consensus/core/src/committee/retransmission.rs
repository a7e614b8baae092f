//! Timers for retransmitting pending messages (GEN-8), and for fetching certified blocks that do not arrive.
//!
//! Pending messages are retransmitted after a short interval, which doubles up to half of the shortest
//! timeout. If nothing is pending, a member periodically sends a progress report.
//!
//! Both become rarer while a block fetch takes long. The other members respond to every report with decisions and
//! a certificate, which on a slow link would leave no bandwidth for the fetch.
//!
//! During a fetch, a member repeats no request for a payload, and slows its other retransmissions down to one in
//! 6.4 s.

use super::{Config, Limits};
use crate::effects::Context;
use crate::protocol::Protocol;
use crate::random::Random;
use crate::time::Time;

/// The deadlines for retransmissions and block fetches.
#[derive(Debug, Clone)]
pub(crate) struct RetransmissionTimers {
    /// The time of the next retransmission or progress report.
    tick_at: Time,
    /// The current retransmission interval in milliseconds, or 0 if no retransmission is scheduled.
    pause_ms: u64,
    /// The time at which this member starts to download missing final blocks, unless they arrive through
    /// consensus first.
    fetch_at: Option<Time>,
    /// The number of consecutive fetches that returned no block.
    failed_fetches: u32,
    /// The start of the running block fetch.
    fetching_since: Option<Time>,
}

impl RetransmissionTimers {
    pub(crate) fn new(now: Time) -> Self {
        Self { tick_at: now, pause_ms: 0, fetch_at: None, failed_fetches: 0, fetching_since: None }
    }

    /// Returns the earlier of the retransmission deadline and the fetch deadline.
    pub(crate) fn next_deadline(&self) -> Time {
        self.fetch_at.map_or(self.tick_at, |at| at.min(self.tick_at))
    }

    /// Returns whether a retransmission is due and whether a block fetch is due. Clears an expired fetch
    /// deadline.
    pub(crate) fn take_due(&mut self, now: Time) -> (bool, bool) {
        (self.tick_at <= now, self.fetch_at.take_if(|at| *at <= now).is_some())
    }

    /// Resets the retransmission back-off, after progress or when different messages become pending.
    pub(crate) fn reset_back_off(&mut self) {
        self.pause_ms = 0;
    }

    /// Makes the next retransmission due immediately.
    pub(crate) fn schedule_now(&mut self, now: Time) {
        self.pause_ms = 0;
        self.tick_at = self.tick_at.min(now);
    }

    /// Schedules the next retransmission no later than `at`.
    pub(crate) fn schedule_by(&mut self, at: Time) {
        self.tick_at = self.tick_at.min(at);
    }

    /// True if no retransmission of pending messages is scheduled.
    pub(crate) fn is_idle(&self) -> bool {
        self.pause_ms == 0
    }

    /// Schedules the first retransmission of newly pending messages.
    pub(crate) fn schedule_first<P: Protocol>(&mut self, config: &Config, cx: &mut Context<'_, P>) {
        self.pause_ms = first_pause_ms(&config.limits, config.committee.len());
        self.tick_at = self.tick_at.min(cx.now().plus_ms(jittered(self.pause_ms, cx.random())));
    }

    /// Schedules the next retransmission with a doubled interval, or the next progress report if nothing is
    /// pending.
    pub(crate) fn schedule_next<P: Protocol>(
        &mut self,
        is_pending: bool,
        limits: &Limits,
        cx: &mut Context<'_, P>,
    ) {
        let cap_ms = (limits.base_interval_ms() / 2).max(1);
        self.pause_ms = if is_pending { self.pause_ms.saturating_mul(2).clamp(1, cap_ms) } else { 0 };
        let wait_ms = if is_pending { self.pause_ms } else { limits.heartbeat_ms };
        let wait_ms = wait_ms.max(self.pause_for_fetch_ms(limits, cx.now()));
        self.tick_at = cx.now().plus_ms(jittered(wait_ms, cx.random()));
    }

    /// Returns the minimum interval between retransmissions, which is half the age of the running fetch.
    fn pause_for_fetch_ms(&self, limits: &Limits, now: Time) -> u64 {
        self.fetching_since.map_or(0, |since| (now.ms_since(since) / 2).min(limits.timeout_cap_ms / 4))
    }

    /// Notes that a block fetch has begun.
    pub(crate) fn begin_fetch(&mut self, now: Time) {
        self.fetching_since = Some(now);
    }

    /// Notes that the block fetch has ended, and returns to the usual intervals.
    pub(crate) fn end_fetch(&mut self, limits: &Limits, now: Time) {
        let usual_ms = limits.base_interval_ms() / 2;
        if self.pause_for_fetch_ms(limits, now) > usual_ms {
            self.schedule_by(now.plus_ms(usual_ms));
        }
        self.fetching_since = None;
    }

    /// Resets the fetch back-off if a block has arrived, from a fetch or through consensus. Otherwise counts
    /// a failed fetch.
    pub(crate) fn update_fetch_back_off(&mut self, has_block: bool) {
        self.failed_fetches = if has_block { 0 } else { self.failed_fetches.saturating_add(1) };
    }

    /// True if the last block fetch returned no block.
    pub(crate) fn has_fetch_failed(&self) -> bool {
        self.failed_fetches > 0
    }

    /// Returns the minimum delay before the next block fetch, which doubles with each failed fetch.
    pub(crate) fn fetch_back_off_ms(&self, limits: &Limits) -> u64 {
        ((limits.base_interval_ms() / 8) << self.failed_fetches.min(7)).min(limits.timeout_cap_ms / 4)
    }

    /// Ends the fetch back-off early, because a member that has just connected may have the missing blocks.
    pub(crate) fn end_fetch_back_off(&mut self, now: Time) {
        if self.failed_fetches > 0 {
            self.fetch_at = self.fetch_at.map(|at| at.min(now));
        }
    }

    /// Sets the deadline for fetching certified blocks that are not yet executed locally, unless a deadline
    /// is already set.
    pub(crate) fn fetch_by(&mut self, at: Time) {
        self.fetch_at.get_or_insert(at);
    }
}

/// Returns the initial retransmission interval. It is longer in a large committee, where decisions take
/// longer and retransmissions by all members would delay them further.
fn first_pause_ms(limits: &Limits, members: usize) -> u64 {
    (limits.base_interval_ms() / 8 * (members as u64 / 4).clamp(1, 4)).max(1)
}

/// Returns a random 75% to 125% of `pause_ms`, so that members do not all retransmit at the same time.
fn jittered(pause_ms: u64, random: &mut Random) -> u64 {
    let quarter = pause_ms / 4;
    pause_ms - quarter + random.below(2 * quarter + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn larger_committees_retransmit_later_but_within_half_a_timeout() {
        let pauses = [1, 4, 7, 8, 16, 64].map(|members| first_pause_ms(&Limits::default(), members));
        assert_eq!(pauses, [50, 50, 50, 100, 200, 200]);
    }

    #[test]
    fn a_long_fetch_makes_retransmissions_rare_until_it_ends() {
        let limits = Limits::default();
        let mut repeats = RetransmissionTimers::new(Time(0).plus_ms(100_000));
        repeats.begin_fetch(Time(0));
        let pauses = [100, 4_000, 60_000].map(|ms| repeats.pause_for_fetch_ms(&limits, Time(0).plus_ms(ms)));
        assert_eq!(pauses, [50, 2_000, 6_400]);
        repeats.end_fetch(&limits, Time(0).plus_ms(60_000));
        assert_eq!(repeats.next_deadline(), Time(0).plus_ms(60_200));
    }
}
