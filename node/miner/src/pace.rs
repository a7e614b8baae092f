//! Decides how many nonces a mining thread hashes between checks for commands, and how long it sleeps.
//!
//! A *chunk* of nonces is sized to take about a millisecond at the last measured rate, so fast and slow
//! machines both notice a new job within milliseconds. If the CPU share is below 100 %, each chunk adds to
//! the thread's sleep debt. The thread sleeps once the debt reaches a millisecond.

use core::ops::Range;
use core::time::Duration;

/// The target time for which a mining thread hashes before it checks for new commands. The nonces hashed in
/// that time are called a chunk.
const CHUNK_TIME: Duration = Duration::from_millis(1);
/// The minimum number of nonces that a mining thread hashes between two checks for commands. It keeps the
/// overhead of timing and counting negligible.
const SMALLEST_CHUNK: u64 = 1 << 10;
/// The maximum number of nonces that a mining thread hashes between two checks for commands, even if a faulty
/// clock inflates its measured hash rate. Hashing this many takes 2.6 ms at 50 MH/s.
pub(super) const LARGEST_CHUNK: u64 = 1 << 17;
/// The maximum time, in nanoseconds, that a throttled mining thread may have to sleep to make up for its
/// hashing. Without the limit, suspending the machine would count as hashing time and cause a very long
/// sleep.
const LARGEST_DEBT: i64 = 1_000_000_000;

/// The pacing of one mining thread: how many nonces it hashes between checks for commands, and how long it
/// must sleep to stay within its CPU limit.
#[derive(Debug)]
pub(super) struct Pace {
    chunk: u64,
    /// How long the thread must still sleep to stay within its CPU share, in nanoseconds. Negative if it
    /// overslept.
    owed_ns: i64,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self { chunk: 4 * SMALLEST_CHUNK, owed_ns: 0 }
    }

    /// Removes the next chunk from the remaining nonces and returns it.
    pub(super) fn take_chunk(&self, left: &mut Range<u64>) -> Range<u64> {
        let end = left.end.min(left.start.saturating_add(self.chunk));
        let chunk = left.start..end;
        left.start = end;
        chunk
    }

    /// Uses the duration of the last batch of hashes to adjust the next batch's size, and to add the sleep
    /// time that the thread's CPU limit requires. The size at most halves or doubles, because the measured
    /// rate is misleading if the thread was preempted.
    pub(super) fn record_chunk(&mut self, hashes: u64, took: Duration, share: Share) {
        let took_ns = took.as_nanos().clamp(1, LARGEST_DEBT as u128) as u64;
        let wanted = u128::from(hashes) * CHUNK_TIME.as_nanos() / u128::from(took_ns);
        // A chunk that ended early, at a unit's end or with a solution, still measures the rate.
        let wanted = wanted.clamp(u128::from(self.chunk / 2), u128::from(self.chunk * 2)) as u64;
        self.chunk = wanted.clamp(SMALLEST_CHUNK, LARGEST_CHUNK);

        let rest_ns = took_ns as i64 * i64::from(1000 - share.0) / i64::from(share.0);
        self.owed_ns = (self.owed_ns + rest_ns).min(LARGEST_DEBT);
    }

    /// Returns how long the thread should sleep now, or `None` if the time is too short to be worth a sleep.
    pub(super) fn sleep_due(&self) -> Option<Duration> {
        (self.owed_ns >= CHUNK_TIME.as_nanos() as i64).then(|| Duration::from_nanos(self.owed_ns as u64))
    }

    /// Subtracts the actual duration of a sleep from the time that the throttled mining thread must still
    /// sleep.
    pub(super) fn record_sleep(&mut self, took: Duration) {
        let took_ns = took.as_nanos().min(LARGEST_DEBT as u128) as i64;
        self.owed_ns = (self.owed_ns - took_ns).max(-LARGEST_DEBT);
    }
}

/// The fraction of time for which a mining thread may hash, from 1 to 1000 thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share(u32);

impl Share {
    /// A CPU share of 100 %: the mining thread hashes without pausing.
    pub const FULL: Self = Self(1000);

    /// Creates a mining thread's CPU share from a value in thousandths, clamped to the range 1 to 1000.
    pub fn per_mille(thousandths: u32) -> Self {
        Self(thousandths.clamp(1, 1000))
    }

    /// Returns the fraction of time for which a mining thread may hash, in thousandths.
    pub fn as_per_mille(self) -> u32 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a thread that hashes `chunks` chunks at the given rate. Returns the time worked and the time
    /// slept.
    fn run(pace: &mut Pace, hashes_a_second: u64, share: Share, chunks: usize) -> (Duration, Duration) {
        let mut worked = Duration::ZERO;
        let mut rested = Duration::ZERO;
        for _ in 0..chunks {
            let chunk = pace.take_chunk(&mut (0..1 << 32));
            let hashes = chunk.end - chunk.start;
            let took = Duration::from_nanos(hashes * 1_000_000_000 / hashes_a_second);
            pace.record_chunk(hashes, took, share);
            worked += took;
            if let Some(rest) = pace.sleep_due() {
                pace.record_sleep(rest + Duration::from_micros(60));
                rested += rest + Duration::from_micros(60);
            }
        }
        (worked, rested)
    }

    #[test]
    fn a_chunk_takes_about_one_millisecond_at_any_hash_rate() {
        for hashes_a_second in [2_000_000, 10_000_000, 50_000_000, 120_000_000] {
            let mut pace = Pace::new();
            run(&mut pace, hashes_a_second, Share::FULL, 50);
            let chunk = pace.take_chunk(&mut (0..1 << 32));
            let chunk_us = (chunk.end - chunk.start) * 1_000_000 / hashes_a_second;
            assert!((900..=1100).contains(&chunk_us), "{chunk_us} us at {hashes_a_second} hashes a second");
        }
    }

    #[test]
    fn one_interrupted_chunk_changes_the_pace_by_no_more_than_half() {
        let mut pace = Pace::new();
        run(&mut pace, 40_000_000, Share::FULL, 50);
        let before = pace.chunk;
        pace.record_chunk(before, Duration::from_hours(1), Share::FULL);
        assert_eq!(pace.chunk, before / 2);
    }

    #[test]
    fn the_cpu_share_is_met_on_average_although_sleeps_overrun() {
        for per_mille in [10, 250, 500, 900] {
            let (worked, rested) = run(&mut Pace::new(), 40_000_000, Share::per_mille(per_mille), 2000);
            let share = worked.as_micros() * 1000 / (worked + rested).as_micros();
            assert!(
                share.abs_diff(u128::from(per_mille)) <= per_mille as u128 / 50 + 1,
                "{share} of {per_mille}"
            );
        }
        let (_, rested) = run(&mut Pace::new(), 40_000_000, Share::FULL, 2000);
        assert_eq!(rested, Duration::ZERO);
    }

    #[test]
    fn a_chunk_never_exceeds_the_remaining_nonce_range() {
        let pace = Pace::new();
        let mut left = 0..pace.chunk + 7;
        assert_eq!(pace.take_chunk(&mut left), 0..pace.chunk);
        assert_eq!(pace.take_chunk(&mut left), pace.chunk..pace.chunk + 7);
        assert!(left.is_empty());
    }

    #[test]
    fn a_cpu_share_is_clamped_to_its_valid_range() {
        assert_eq!(Share::per_mille(0).as_per_mille(), 1);
        assert_eq!(Share::per_mille(5000), Share::FULL);
    }
}
