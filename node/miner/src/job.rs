//! Mining jobs. A job consists of a header template, a target, and a search space.
//!
//! The search space is divided into *work units*. A unit is a range of nonces for one header, that is, for
//! one extra nonce and one time. Threads claim units from a shared counter, so each unit is searched exactly
//! once. When all units have been searched, the miner reports the job as exhausted (POW-11).
//!
//! The nonce varies first, then the extra nonce, and then the time if the job allows it. The time varies last
//! because the chain's rules limit it.

use core::ops::Range;
use core::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::Arc;

use synod_types::U256;

use super::puzzle::{NONCES, Puzzle};

/// The maximum number of nonces that a mining thread claims at a time (one work unit). Hashing them takes a
/// fraction of a second.
const UNIT_NONCES: u64 = 1 << 22;

/// The byte range of the header's timestamp, a 32-bit little-endian number.
const TIME: Range<usize> = 68..72;

/// A job's id, chosen by the caller. Every report carries the id, so that late reports for replaced jobs can
/// be recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobId(pub u64);

/// Produces a block header for each extra nonce. The miner fills in the nonce.
///
/// The mining threads call the template once every few million hashes. Different extra nonces must produce
/// different headers; otherwise work is duplicated.
pub trait Template: Send + Sync {
    /// Returns the 80-byte block header for `extra_nonce`. The extra nonce changes the header's commitment
    /// hash, which takes the place of Bitcoin's Merkle root.
    fn header(&self, extra_nonce: u64) -> [u8; 80];
}

impl<F: Fn(u64) -> [u8; 80] + Send + Sync> Template for F {
    fn header(&self, extra_nonce: u64) -> [u8; 80] {
        self(extra_nonce)
    }
}

/// A mining job: the headers to search and the target to meet.
#[derive(Clone)]
pub struct Job {
    /// The id of this mining job. The miner includes it when it reports a solution or an exhausted search.
    pub id: JobId,
    /// The template that produces the header for each extra nonce.
    pub template: Arc<dyn Template>,
    /// The largest digest that is a solution.
    pub target: U256,
    /// The nonces to try in each header: `0..NONCES`, or fewer if miners share one template.
    pub nonces: Range<u64>,
    /// The extra nonces to try. Use `0..1` if the header has no extra nonce.
    pub extra_nonces: Range<u64>,
    /// By how many seconds the header's time may be moved forward, once all extra nonces were tried.
    pub time_roll_s: u32,
    /// True to keep searching after a solution is found. A node needs only one solution, while a mining
    /// pool's client reports all of them.
    pub search_on: bool,
}

/// A header that meets its job's target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Solution {
    /// The id of the solved job.
    pub job: JobId,
    /// The whole header, with the nonce and the time that were found.
    pub header: [u8; 80],
    /// The extra nonce of the header.
    pub extra_nonce: u64,
}

/// The current job, shared by the threads.
pub(super) struct Active {
    pub(super) job: Job,
    units_a_header: u64,
    units: u64,
    next: AtomicU64,
    finished: AtomicU64,
    over: AtomicBool,
}

/// The remaining part of the work unit (nonce range) that a thread is searching.
pub(super) struct Work {
    pub(super) puzzle: Puzzle,
    pub(super) extra_nonce: u64,
    pub(super) nonces: Range<u64>,
}

impl Active {
    pub(super) fn new(mut job: Job) -> Self {
        job.nonces.end = job.nonces.end.min(NONCES);
        let units_a_header = job.nonces.end.saturating_sub(job.nonces.start).div_ceil(UNIT_NONCES);
        let extra_nonces = job.extra_nonces.end.saturating_sub(job.extra_nonces.start);
        let times = u64::from(job.time_roll_s) + 1;
        // With saturating arithmetic and this limit the counter cannot overflow, and no machine gets to 2^63
        // units.
        let units = extra_nonces.saturating_mul(times).saturating_mul(units_a_header).min(1 << 63);
        Self { job, units_a_header, units, next: 0.into(), finished: 0.into(), over: false.into() }
    }

    /// Claims the next range of nonces (work unit) for the calling mining thread. Returns `None` once all of
    /// the job's ranges are claimed.
    pub(super) fn take(&self) -> Option<Work> {
        let index = self.has_unclaimed_work().then(|| self.next.fetch_add(1, Ordering::Relaxed))?;
        (index < self.units).then(|| self.work(index))
    }

    /// Returns true if [`take`](Self::take) may still return a work unit.
    pub(super) fn has_unclaimed_work(&self) -> bool {
        self.next.load(Ordering::Relaxed) < self.units
    }

    /// Returns true if the job's search space is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.units == 0
    }

    /// Records that a thread has searched one range of nonces (work unit) completely. Returns true if all of
    /// the job's ranges have now been searched.
    pub(super) fn finish_unit(&self) -> bool {
        self.finished.fetch_add(1, Ordering::AcqRel) + 1 == self.units
    }

    /// Returns true if a solution has ended the search.
    pub(super) fn is_solved(&self) -> bool {
        self.over.load(Ordering::Acquire)
    }

    /// Returns true if a newly found solution should be reported. The first solution ends the search, unless
    /// `search_on` is set.
    pub(super) fn accept_solution(&self) -> bool {
        self.job.search_on || !self.over.swap(true, Ordering::AcqRel)
    }

    fn work(&self, index: u64) -> Work {
        let variation = index / self.units_a_header;
        let part = index % self.units_a_header;
        let extra_nonces = self.job.extra_nonces.end - self.job.extra_nonces.start;
        let extra_nonce = self.job.extra_nonces.start + variation % extra_nonces;
        let mut header = self.job.template.header(extra_nonce);
        roll_time(&mut header, (variation / extra_nonces) as u32);
        let first = self.job.nonces.start + part * UNIT_NONCES;
        let end = self.job.nonces.end.min(first + UNIT_NONCES);
        Work { puzzle: Puzzle::new(&header, self.job.target), extra_nonce, nonces: first..end }
    }
}

impl Work {
    /// Builds the solution for a winning nonce in this work unit.
    pub(super) fn solution(&self, job: JobId, nonce: u32) -> Solution {
        Solution { job, header: self.puzzle.header(nonce), extra_nonce: self.extra_nonce }
    }
}

impl Solution {
    /// Returns the nonce from the header's last four bytes.
    pub fn nonce(&self) -> u32 {
        read_u32_le(&self.header, 76)
    }

    /// Returns the header's timestamp in seconds.
    pub fn time_s(&self) -> u32 {
        read_u32_le(&self.header, TIME.start)
    }
}

fn roll_time(header: &mut [u8; 80], seconds: u32) {
    let time = read_u32_le(header, TIME.start).wrapping_add(seconds);
    header[TIME].copy_from_slice(&time.to_le_bytes());
}

fn read_u32_le(header: &[u8; 80], at: usize) -> u32 {
    u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(nonces: Range<u64>, extra_nonces: Range<u64>, time_roll_s: u32) -> Job {
        let template = |extra_nonce: u64| {
            let mut header = [7; 80];
            header[36..44].copy_from_slice(&extra_nonce.to_le_bytes());
            header[TIME].copy_from_slice(&1000u32.to_le_bytes());
            header
        };
        let template = Arc::new(template);
        Job {
            id: JobId(1),
            template,
            target: U256::ZERO,
            nonces,
            extra_nonces,
            time_roll_s,
            search_on: false,
        }
    }

    #[test]
    fn pow_11_units_cover_every_header_and_nonce_once() {
        // Two whole units and a part of one for each header.
        let nonces = 10..2 * UNIT_NONCES + 500;
        let active = Active::new(job(nonces.clone(), 5..8, 1));
        let mut expected = Vec::new();
        for time in [1000, 1001] {
            for extra_nonce in 5..8 {
                expected.push((time, extra_nonce, nonces.clone()));
            }
        }

        let mut covered: Vec<(u32, u64, Range<u64>)> = Vec::new();
        while let Some(work) = active.take() {
            let header = work.puzzle.header(0);
            assert_eq!(header[36..44], work.extra_nonce.to_le_bytes());
            let time = read_u32_le(&header, TIME.start);
            match covered.last_mut() {
                Some((t, x, range)) if (*t, *x) == (time, work.extra_nonce) => {
                    assert_eq!(range.end, work.nonces.start);
                    range.end = work.nonces.end;
                }
                _ => covered.push((time, work.extra_nonce, work.nonces)),
            }
        }
        assert_eq!(covered, expected);
    }

    #[test]
    fn pow_11_a_job_is_exhausted_only_when_its_last_work_unit_finishes() {
        let active = Active::new(job(0..NONCES, 0..2, 0));
        let mut taken = 0;
        while active.take().is_some() {
            taken += 1;
        }
        assert_eq!(taken, 2 * NONCES / UNIT_NONCES);
        assert!(active.take().is_none() && !active.has_unclaimed_work());
        assert!((1..taken).all(|_| !active.finish_unit()));
        assert!(active.finish_unit());
    }

    #[test]
    fn a_space_without_headers_is_empty_and_an_endless_one_does_not_overflow() {
        for (nonces, extra_nonces) in
            [(0..0, 0..5), (0..NONCES, 5..5), (Range { start: 9, end: 3 }, 0..1), (NONCES..2 * NONCES, 0..1)]
        {
            let active = Active::new(job(nonces, extra_nonces, 3));
            assert!(active.is_empty() && active.take().is_none());
        }
        let endless = Active::new(job(0..u64::MAX, 0..u64::MAX, u32::MAX));
        assert_eq!(endless.units, 1 << 63);
        assert_eq!(endless.take().unwrap().nonces, 0..UNIT_NONCES);
    }

    #[test]
    fn only_the_first_solution_is_accepted_unless_search_on_is_set() {
        let active = Active::new(job(0..NONCES, 0..1, 0));
        assert!(active.accept_solution() && active.is_solved() && !active.accept_solution());
        let active = Active::new(Job { search_on: true, ..job(0..NONCES, 0..1, 0) });
        assert!(active.accept_solution() && active.accept_solution() && !active.is_solved());
    }
}
