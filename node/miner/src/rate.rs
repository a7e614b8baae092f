//! Measures hash rates, both of running mining threads and of a kernel in a benchmark.

use core::ops::ControlFlow;
use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;
use std::sync::Barrier;
use std::thread;
use std::time::Instant;

use synod_types::U256;

use super::kernel::Kernel;
use super::puzzle::{NONCES, Puzzle};

/// A number of hashes and the time that they took.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashRate {
    /// The number of hashes.
    pub hashes: u64,
    /// The time that the hashes took.
    pub time: Duration,
}

impl HashRate {
    /// Returns the hashes per second, or 0 if no time has passed.
    pub fn per_second(self) -> f64 {
        if self.time.is_zero() { 0.0 } else { self.hashes as f64 / self.time.as_secs_f64() }
    }
}

/// The hash counters of all mining threads at one point in time.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The time at which the counters were read.
    pub at: Instant,
    /// The number of hashes that each thread has computed since it started.
    pub hashes: Vec<u64>,
}

impl Snapshot {
    pub(super) fn of(counters: &[Counter]) -> Self {
        Self { at: Instant::now(), hashes: counters.iter().map(Counter::hashes).collect() }
    }

    /// Returns each thread's hash rate since an earlier snapshot of the same miner.
    pub fn since(&self, earlier: &Self) -> Vec<HashRate> {
        let time = self.at.saturating_duration_since(earlier.at);
        let counts = self.hashes.iter().zip(&earlier.hashes);
        counts.map(|(now, then)| HashRate { hashes: now.saturating_sub(*then), time }).collect()
    }

    /// Returns the combined hash rate of all threads since an earlier snapshot of the same miner.
    pub fn total_since(&self, earlier: &Self) -> HashRate {
        let rates = self.since(earlier);
        let time = self.at.saturating_duration_since(earlier.at);
        HashRate { hashes: rates.iter().map(|rate| rate.hashes).sum(), time }
    }

    /// Returns the total number of hashes of all threads.
    pub fn total(&self) -> u64 {
        self.hashes.iter().sum()
    }
}

/// A thread's hash counter. It is aligned to its own cache lines to avoid false sharing.
#[derive(Debug, Default)]
#[repr(align(128))]
pub(super) struct Counter {
    hashes: AtomicU64,
    /// The highest rate of any chunk, in hashes per second.
    best_rate: AtomicU64,
}

impl Counter {
    pub(super) fn add(&self, hashes: u64) {
        self.hashes.fetch_add(hashes, Ordering::Relaxed);
    }

    pub(super) fn hashes(&self) -> u64 {
        self.hashes.load(Ordering::Relaxed)
    }

    pub(super) fn update_best_rate(&self, chunk: HashRate) {
        self.best_rate.fetch_max(chunk.per_second() as u64, Ordering::Relaxed);
    }

    pub(super) fn best_rate(&self) -> u64 {
        self.best_rate.load(Ordering::Relaxed)
    }
}

/// Benchmarks a kernel by hashing for about `duration` on `threads` threads (at least one) at normal
/// priority.
pub fn measure(kernel: Kernel, threads: usize, duration: Duration) -> HashRate {
    let threads = threads.max(1);
    let start = Barrier::new(threads + 1);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads)
            .map(|i| {
                scope.spawn({
                    let start = &start;
                    move || {
                        start.wait();
                        hash_for(kernel, i, duration)
                    }
                })
            })
            .collect();
        start.wait();
        let begun = Instant::now();
        let hashes = workers.into_iter().map(|worker| worker.join().expect("the scan does not panic")).sum();
        HashRate { hashes, time: begun.elapsed() }
    })
}

/// Hashes a per-thread header against an unreachable target for `duration`, and returns the number of hashes.
fn hash_for(kernel: Kernel, thread: usize, duration: Duration) -> u64 {
    const CHUNK: u64 = 1 << 14;
    let puzzle = Puzzle::new(&[thread as u8; 80], U256::ZERO);
    let begun = Instant::now();
    let mut hashes = 0;
    while hashes == 0 || begun.elapsed() < duration {
        let first = hashes % NONCES;
        hashes += kernel.scan(&puzzle, first..first + CHUNK, &mut |_| ControlFlow::Continue(()));
    }
    hashes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measurement_counts_every_thread() {
        let rate = measure(Kernel::best(), 2, Duration::from_millis(1));
        // Each thread does at least one chunk before it reads the clock.
        assert!(rate.hashes >= 2 << 14, "{rate:?}");
        assert!(rate.per_second() > 0.0);
    }

    #[test]
    fn two_snapshots_make_a_rate_for_each_thread_and_for_all() {
        let counters = [Counter::default(), Counter::default()];
        counters[0].add(5);
        let earlier = Snapshot::of(&counters);
        counters[0].add(300);
        counters[1].add(100);
        let later = Snapshot { at: earlier.at + Duration::from_secs(2), ..Snapshot::of(&counters) };
        let by_thread: Vec<f64> = later.since(&earlier).into_iter().map(HashRate::per_second).collect();
        assert_eq!(by_thread, [150.0, 50.0]);
        assert_eq!(later.total_since(&earlier).per_second(), 200.0);
        assert_eq!(later.total(), 405);
        let none = earlier.total_since(&later);
        assert_eq!((none.hashes, none.per_second()), (0, 0.0));
    }
}
