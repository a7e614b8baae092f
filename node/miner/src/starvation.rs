//! Detects that mining threads at idle priority get almost no CPU time, because other programs use it all.
//!
//! A chunk of nonces fits into one time slice, so even a starved thread hashes some chunks at full speed. The
//! meter compares the hashes of several seconds with that speed.

use core::time::Duration;
use std::time::Instant;

/// The time over which the hash rate is averaged.
const WINDOW: Duration = Duration::from_secs(6);
/// After a longer gap between two samples, the process was probably suspended, and the window begins again.
const LONGEST_GAP: Duration = Duration::from_secs(4);
/// A miner is starved below this share of its possible hash rate.
const STARVED_PERCENT: u64 = 10;

/// The state of a miner's threads at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Activity {
    pub(super) at: Instant,
    pub(super) hashes: u64,
    /// True if the threads run at idle priority, and have a job.
    pub(super) wants_idle_time: bool,
    /// The hashes per second that the threads would reach on an idle machine.
    pub(super) possible_rate: u64,
}

/// Compares successive samples of a miner's [`Activity`].
#[derive(Debug, Default)]
pub struct StarvationMeter {
    window_start: Option<Activity>,
    sampled_at: Option<Instant>,
    starved_percent: Option<u64>,
}

impl StarvationMeter {
    /// Adds a sample. While the miner is starved, returns the percentage of its possible hash rate that it reaches.
    /// The caller must add a sample about once a second, or more often.
    pub fn sample(&mut self, activity: Activity) -> Option<u64> {
        if !activity.wants_idle_time {
            *self = Self::default();
            return None;
        }
        let previous = self.sampled_at.replace(activity.at);
        if previous.is_some_and(|previous| activity.at.saturating_duration_since(previous) > LONGEST_GAP) {
            self.window_start = None;
        }
        let start = *self.window_start.get_or_insert(activity);
        let elapsed = activity.at.saturating_duration_since(start.at);
        if elapsed >= WINDOW {
            let possible_hashes = activity.possible_rate.saturating_mul(elapsed.as_secs());
            let hashes = activity.hashes.saturating_sub(start.hashes);
            // Threads that have never run have no possible rate yet.
            let percent = hashes.saturating_mul(100).checked_div(possible_hashes).unwrap_or_default();
            self.starved_percent = (percent < STARVED_PERCENT).then_some(percent);
            self.window_start = Some(activity);
        }
        self.starved_percent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POSSIBLE_RATE: u64 = 9_000_000;

    struct Observed {
        meter: StarvationMeter,
        activity: Activity,
    }

    impl Observed {
        fn new() -> Self {
            let activity = Activity {
                at: Instant::now(),
                hashes: 0,
                wants_idle_time: true,
                possible_rate: POSSIBLE_RATE,
            };
            Self { meter: StarvationMeter::default(), activity }
        }

        /// Mines at `rate` for some seconds, and returns the last verdict.
        fn mine(&mut self, seconds: u32, rate: u64) -> Option<u64> {
            let mut verdict = None;
            for _ in 0..seconds {
                self.activity.at += Duration::from_secs(1);
                self.activity.hashes += rate;
                verdict = self.meter.sample(self.activity);
            }
            verdict
        }
    }

    #[test]
    fn a_miner_is_starved_only_while_it_gets_a_small_share() {
        let mut miner = Observed::new();
        assert_eq!(miner.mine(13, POSSIBLE_RATE / 4), None);
        assert_eq!(miner.mine(12, POSSIBLE_RATE / 50), Some(2));
        assert_eq!(miner.mine(12, 0), Some(0));
        assert_eq!(miner.mine(12, POSSIBLE_RATE), None);
    }

    #[test]
    fn neither_a_lack_of_work_nor_a_suspension_is_starvation() {
        let mut miner = Observed::new();
        miner.activity.wants_idle_time = false;
        assert_eq!(miner.mine(20, 0), None);
        miner.activity.wants_idle_time = true;
        assert_eq!(miner.mine(2, POSSIBLE_RATE), None);
        miner.activity.at += Duration::from_mins(10);
        assert_eq!(miner.mine(1, POSSIBLE_RATE), None);
    }
}
