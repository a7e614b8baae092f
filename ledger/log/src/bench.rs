//! Benchmarks commits to the block log on this machine, and compares them with plain disk syncs.
//!
//! The benchmark returns its measurements for the caller to print. It is a separate module because it reads
//! the clock.

use std::time::{Duration, Instant};

use super::blocks::{BlockLogError, Tip};
use super::{LogOptions, Salt};
use crate::blocks::BlockLog;
use crate::disk::{Disk, DiskError, DiskFile};
use synod_types::{B256, BlockHash, Height};

/// A fixed checksum salt. A benchmark does not need an unpredictable salt.
const SALT: Salt = Salt([0x5a; 16]);

/// The workload of a block log benchmark.
#[derive(Debug, Clone, Copy)]
pub struct LogLoad {
    /// The size of each block, in bytes.
    pub block_bytes: usize,
    /// The number of commits to make, with one block each.
    pub commits: u32,
    /// The number of plain disk syncs to measure as a baseline.
    pub raw_syncs: u32,
}

/// The results of a block log benchmark.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LogFigures {
    /// The size of each block, in bytes.
    pub block_bytes: usize,
    /// The number of commits that were made.
    pub commits: u32,
    /// The total time of all commits, including the time to preallocate the log's segment files.
    pub elapsed: Duration,
    /// The latency distribution of a single commit.
    pub commit: Percentiles,
    /// The time to reopen the log, which reads and verifies all of its content.
    pub boot: Duration,
    /// The latency of writing one block's bytes over preallocated zeros and calling `fdatasync`. This is the
    /// lower bound for a commit.
    pub raw_in_place: Percentiles,
    /// The latency of appending one block's bytes to a growing file and calling `fdatasync`. This shows the
    /// cost that preallocation avoids.
    pub raw_growing: Percentiles,
}

impl LogFigures {
    /// Returns the number of commits per second.
    pub fn commits_per_second(&self) -> f64 {
        f64::from(self.commits) / self.elapsed.as_secs_f64()
    }

    /// Returns the rate at which opening the log reads and verifies block data, in megabytes per second.
    pub fn boot_megabytes_per_second(&self) -> f64 {
        f64::from(self.commits) * self.block_bytes as f64 / 1e6 / self.boot.as_secs_f64()
    }

    /// Returns the commit throughput, in megabytes of block data per second.
    pub fn megabytes_per_second(&self) -> f64 {
        self.commits_per_second() * self.block_bytes as f64 / 1e6
    }
}

/// Percentiles of measured durations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Percentiles {
    /// The median duration.
    pub p50: Duration,
    /// The 90th percentile.
    pub p90: Duration,
    /// The 95th percentile.
    pub p95: Duration,
    /// The 99th percentile.
    pub p99: Duration,
    /// The longest duration.
    pub max: Duration,
}

/// Benchmarks a new block log in the directory `log_disk`, and plain writes in the directory `raw_disk`.
///
/// # Errors
/// Fails on a log or disk error, or with [`super::LogError::Exists`] if `log_disk` already contains a log.
pub fn measure<D: Disk>(log_disk: D, raw_disk: &D, load: LogLoad) -> Result<LogFigures, BlockLogError> {
    let block = vec![0xa5; load.block_bytes];
    let (log, elapsed, commits) = measure_log(log_disk, &block, load.commits)?;
    let disk = log.into_disk();
    let begun = Instant::now();
    drop(BlockLog::open_existing(disk, LogOptions::blocks(SALT))?);
    let boot = begun.elapsed();
    let raw_in_place = measure_raw(raw_disk, "in-place", &block, load.raw_syncs, true);
    let raw_growing = measure_raw(raw_disk, "growing", &block, load.raw_syncs, false);
    Ok(LogFigures {
        block_bytes: load.block_bytes,
        commits: load.commits,
        elapsed,
        commit: Percentiles::of(commits),
        boot,
        raw_in_place: Percentiles::of(raw_in_place.map_err(super::LogError::from)?),
        raw_growing: Percentiles::of(raw_growing.map_err(super::LogError::from)?),
    })
}

fn measure_log<D: Disk>(
    disk: D,
    block: &[u8],
    commits: u32,
) -> Result<(BlockLog<D>, Duration, Vec<Duration>), BlockLogError> {
    let mut log = BlockLog::create(disk, LogOptions::blocks(SALT))?;
    let mut parent = BlockHash(B256::ZERO);
    let mut times = Vec::with_capacity(commits as usize);
    let start = Instant::now();
    for height in 1..=u64::from(commits) {
        let hash = BlockHash(B256::left_padding_from(&height.to_be_bytes()));
        let begun = Instant::now();
        log.append(Tip { height: Height(height), hash }, parent, block)?;
        log.commit()?;
        times.push(begun.elapsed());
        parent = hash;
        // Preallocate part of the next segment between commits, as an idle node does.
        log.prepare_ahead()?;
    }
    Ok((log, start.elapsed(), times))
}

fn measure_raw<D: Disk>(
    disk: &D,
    name: &str,
    bytes: &[u8],
    syncs: u32,
    in_place: bool,
) -> Result<Vec<Duration>, DiskError> {
    let file = disk.create(name)?;
    disk.sync_folder()?;
    let space = bytes.len().next_multiple_of(512) as u64;
    if in_place {
        let zeros = vec![0; space as usize];
        (0..u64::from(syncs)).try_for_each(|at| file.write_at(at * space, &zeros))?;
        file.sync_data()?;
    }
    (0..u64::from(syncs))
        .map(|at| {
            let begun = Instant::now();
            file.write_at(at * space, bytes)?;
            file.sync_data()?;
            Ok(begun.elapsed())
        })
        .collect()
}

impl Percentiles {
    /// Computes the percentiles of `times`.
    pub fn of(mut times: Vec<Duration>) -> Self {
        times.sort_unstable();
        let at = |percent: usize| times.get((times.len() * percent / 100).min(times.len().saturating_sub(1)));
        let at = |percent| at(percent).copied().unwrap_or_default();
        Self { p50: at(50), p90: at(90), p95: at(95), p99: at(99), max: at(100) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimDisk;

    #[test]
    fn every_figure_is_measured() {
        let machine = SimDisk::new(0);
        let load = LogLoad { block_bytes: 1000, commits: 20, raw_syncs: 10 };
        let figures = measure(machine.folder("log"), &machine.folder("raw"), load).unwrap();
        assert!(figures.commits_per_second() > 0.0 && figures.megabytes_per_second() > 0.0);
        assert!(figures.commit.p50 <= figures.commit.p99 && figures.commit.p99 <= figures.commit.max);
        assert!(figures.boot_megabytes_per_second() > 0.0);
        assert!(figures.raw_in_place.max > Duration::ZERO && figures.raw_growing.max > Duration::ZERO);
    }

    #[test]
    fn percentiles_are_taken_by_rank_from_the_sorted_times() {
        let times = (1..=200).rev().map(Duration::from_millis).collect();
        let found = Percentiles::of(times);
        assert_eq!(
            [found.p50, found.p90, found.p99, found.max],
            [101, 181, 199, 200].map(Duration::from_millis)
        );
    }
}
