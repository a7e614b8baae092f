//! Aligns the periodic tasks of a process, so that an idle node wakes once for all of them.
//!
//! Every tick falls on a multiple of its period, counted from one instant for the whole process. Periods that divide
//! each other therefore share their wake-ups. A tick is never further away than its period, so no check runs later
//! than it would after a plain sleep.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tokio::time::{Interval, MissedTickBehavior, Sleep};

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Sleeps until the next multiple of `period`.
pub fn sleep(period: Duration) -> Sleep {
    tokio::time::sleep_until(next(period).into())
}

/// Returns an interval that ticks at once, and then at each multiple of `period`. Missed ticks are skipped.
pub fn interval(period: Duration) -> Interval {
    let next = next(period);
    let mut interval = tokio::time::interval_at(next.checked_sub(period).unwrap_or(next).into(), period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Skip);
    interval
}

/// Returns the time until the next multiple of `period`, for a thread that waits outside the runtime.
pub fn until_next(period: Duration) -> Duration {
    next(period).saturating_duration_since(Instant::now())
}

/// Returns the next multiple of `period`.
pub fn next(period: Duration) -> Instant {
    let origin = *ORIGIN;
    next_after(origin, Instant::now(), period)
}

fn next_after(origin: Instant, now: Instant, period: Duration) -> Instant {
    let since_last_tick = now.duration_since(origin).as_nanos() % period.as_nanos();
    now + (period - Duration::from_nanos(since_last_tick as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_fall_on_multiples_of_their_period_and_are_at_most_one_period_away() {
        let origin = Instant::now();
        let at = |millis| origin + Duration::from_millis(millis);
        for (now, period, expected) in [(0, 250, 250), (251, 250, 500), (499, 500, 500), (1_000, 500, 1_500)]
        {
            assert_eq!(next_after(origin, at(now), Duration::from_millis(period)), at(expected));
        }
    }
}
