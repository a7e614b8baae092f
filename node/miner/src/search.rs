//! The miner: threads that search a job until it is solved, exhausted or replaced.
//!
//! The caller gives commands ([`Miner::search`], [`Miner::pause`] and so on) and receives [`Report`]s.
//! Commands do not wait for the threads. Each thread notices a command after its current chunk, which takes
//! about a millisecond.

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use thiserror::Error;

use super::job::{Active, Job, JobId, Solution};
use super::kernel::Kernel;
use super::pace::Share;
use super::rate::Snapshot;
use super::starvation::Activity;
use super::worker::{Shared, Worker};

/// The maximum number of mining threads.
pub const MOST_THREADS: usize = 1024;

/// The configuration of a miner.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The hashing implementation to use.
    pub kernel: Kernel,
    /// The number of mining threads, from 1 to [`MOST_THREADS`].
    pub threads: usize,
    /// Whether the threads run at the lowest priority.
    pub polite: bool,
    /// The fraction of time for which each thread hashes.
    pub share: Share,
}

/// An event that the miner passes to its callback. The callback blocks a mining thread, so it should only
/// forward the report to a bounded channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A header that meets the target. It may arrive just after its job was replaced, so check its job's id.
    Solved(Solution),
    /// Every nonce of every header of the job was tried. This is reported once for each job. A new job is
    /// needed.
    Exhausted(JobId),
}

/// The reason why a miner failed to start.
#[derive(Debug, Error)]
pub enum MinerError {
    /// The number of threads is out of range.
    #[error("{0} mining threads are not possible; use 1 to {MOST_THREADS}")]
    Threads(usize),
    /// The operating system could not create a thread.
    #[error("cannot start a mining thread: {0}; use fewer")]
    Spawn(#[from] io::Error),
}

/// A running miner; stops and joins its threads when dropped.
pub struct Miner {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
    cores: usize,
}

impl Miner {
    /// Starts the mining threads, which then wait for a job.
    ///
    /// # Errors
    ///
    /// Fails if the number of threads is out of range, or if a thread cannot be created.
    pub fn start(
        settings: Settings,
        report: impl Fn(Report) + Send + Sync + 'static,
    ) -> Result<Self, MinerError> {
        if !(1..=MOST_THREADS).contains(&settings.threads) {
            return Err(MinerError::Threads(settings.threads));
        }
        let shared = Arc::new(Shared::new(settings, Box::new(report)));
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let mut miner = Self { shared, threads: Vec::with_capacity(settings.threads), cores };
        for index in 0..settings.threads {
            let worker = Worker::new(miner.shared.clone(), index);
            let builder = thread::Builder::new().name(format!("mine-{index}"));
            miner.threads.push(builder.spawn(move || worker.run())?);
        }
        Ok(miner)
    }

    /// Replaces the current job. A job with an empty search space is immediately reported as exhausted.
    pub fn search(&self, job: Job) {
        let active = Arc::new(Active::new(job));
        self.shared.update_control_and_wake(|control| control.job = Some(active.clone()));
        if active.is_empty() {
            self.shared.report(Report::Exhausted(active.job.id));
        }
    }

    /// Drops the current job.
    pub fn clear(&self) {
        self.shared.update_control_and_wake(|control| control.job = None);
    }

    /// Stops hashing. The search continues from the same nonce after the pause.
    pub fn pause(&self) {
        self.shared.update_control_and_wake(|control| control.paused = true);
    }

    /// Continues after a pause.
    pub fn resume(&self) {
        self.shared.update_control_and_wake(|control| control.paused = false);
    }

    /// Returns true if the miner is paused.
    pub fn is_paused(&self) -> bool {
        self.shared.lock().paused
    }

    /// Returns the id of the current job, even if that job is already solved or exhausted.
    pub fn job(&self) -> Option<JobId> {
        self.shared.lock().job.as_ref().map(|active| active.job.id)
    }

    /// Sets the fraction of time for which each thread hashes.
    pub fn set_share(&self, share: Share) {
        self.shared.set_share(share);
    }

    /// Returns the fraction of time for which each thread hashes.
    pub fn share(&self) -> Share {
        self.shared.share()
    }

    /// Returns the settings with which the miner was started.
    pub fn settings(&self) -> Settings {
        self.shared.settings()
    }

    /// Returns the current hash count of each thread. Compare two snapshots to get a hash rate.
    pub fn snapshot(&self) -> Snapshot {
        self.shared.snapshot()
    }

    /// Returns what a [`crate::StarvationMeter`] needs to know about the threads now. Never blocks.
    pub fn activity(&self) -> Activity {
        let Settings { threads, polite, .. } = self.settings();
        let share = u64::from(self.share().as_per_mille());
        // More threads than cores only share the same time.
        let busy_per_mille = (threads as u64 * share).min(self.cores as u64 * 1_000);
        let snapshot = self.snapshot();
        Activity {
            at: snapshot.at,
            hashes: snapshot.total(),
            wants_idle_time: polite && self.shared.has_work(),
            possible_rate: self.shared.best_rate().saturating_mul(busy_per_mille) / 1_000,
        }
    }

    /// Blocks until all threads are idle after a pause, a `clear`, or the end of a job. No further reports
    /// arrive while they stay idle. Does not return while a job is being searched.
    pub fn wait_until_idle(&self) {
        self.shared.wait_until_idle();
    }

    /// Returns the number of running mining threads. A thread ends early only if the caller's code, the
    /// header template or the report callback, panics.
    pub fn live_threads(&self) -> usize {
        self.shared.lock().live
    }
}

impl Drop for Miner {
    fn drop(&mut self) {
        self.shared.update_control_and_wake(|control| control.closing = true);
        for thread in self.threads.drain(..) {
            // The panic hook has printed the reason if the thread panicked. The other threads must still be
            // joined.
            drop(thread.join());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use core::ops::Range;
    use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};

    use synod_test_features::wait::{DEADLINE, until};
    use synod_types::U256;

    use super::super::pace::LARGEST_CHUNK;
    use super::super::puzzle::{NONCES, digest};
    use super::*;

    const IMPOSSIBLE: U256 = U256::ZERO;

    /// Starts a miner at normal priority, because at idle priority it gets almost no CPU time beside a busy process.
    fn miner(threads: usize) -> (Miner, Receiver<Report>) {
        start(threads, false)
    }

    fn start(threads: usize, polite: bool) -> (Miner, Receiver<Report>) {
        let (reports, received) = sync_channel(4096);
        let settings = Settings { kernel: Kernel::best(), threads, polite, share: Share::FULL };
        (Miner::start(settings, move |report| reports.try_send(report).unwrap()).unwrap(), received)
    }

    fn header(extra_nonce: u64) -> [u8; 80] {
        let mut header = [3; 80];
        header[36..44].copy_from_slice(&extra_nonce.to_le_bytes());
        header[68..72].copy_from_slice(&5000u32.to_le_bytes());
        header
    }

    fn job(id: u64, target: U256, nonces: Range<u64>) -> Job {
        let template = Arc::new(header);
        Job { id: JobId(id), template, target, nonces, extra_nonces: 0..2, time_roll_s: 1, search_on: false }
    }

    /// Every solution of [`job`], found with a plain hash: (time, extra nonce, nonce), sorted.
    fn plain_solutions(target: U256, nonces: Range<u64>) -> Vec<(u32, u64, u32)> {
        let mut solutions = Vec::new();
        for (time, extra_nonce) in [(5000u32, 0), (5000, 1), (5001, 0), (5001, 1)] {
            let mut header = header(extra_nonce);
            header[68..72].copy_from_slice(&time.to_le_bytes());
            for nonce in nonces.clone() {
                header[76..].copy_from_slice(&(nonce as u32).to_le_bytes());
                if digest(&header) <= target {
                    solutions.push((time, extra_nonce, nonce as u32));
                }
            }
        }
        solutions
    }

    fn wait_for_hashes(miner: &Miner, beyond: u64) {
        until("more hashes", || miner.snapshot().total() > beyond);
    }

    fn solutions_of(reports: &Receiver<Report>) -> (Vec<(u32, u64, u32)>, Vec<JobId>) {
        let mut solutions = Vec::new();
        let mut exhausted = Vec::new();
        for report in reports.try_iter() {
            match report {
                Report::Solved(s) => solutions.push((s.time_s(), s.extra_nonce, s.nonce())),
                Report::Exhausted(id) => exhausted.push(id),
            }
        }
        solutions.sort_unstable();
        (solutions, exhausted)
    }

    #[test]
    fn a_solved_job_stops_and_is_reported_once() {
        let (miner, reports) = miner(2);
        let target = U256::MAX >> 12;
        miner.search(job(7, target, 0..NONCES));
        let Report::Solved(solution) = reports.recv_timeout(DEADLINE).unwrap() else {
            panic!("not a solution")
        };
        assert_eq!(solution.job, JobId(7));
        assert_eq!(solution.header[36..44], solution.extra_nonce.to_le_bytes());
        assert!(digest(&solution.header) <= target);
        miner.wait_until_idle();
        assert!(reports.try_recv().is_err(), "one report");
    }

    /// The job is so small that a thread at idle priority finishes it in its first time slice.
    #[test]
    fn a_miner_at_idle_priority_finds_a_solution() {
        let (miner, reports) = start(1, true);
        miner.search(job(1, U256::MAX >> 4, 0..NONCES));
        assert_matches!(reports.recv_timeout(DEADLINE), Ok(Report::Solved(_)));
    }

    #[test]
    fn pow_11_an_exhausted_job_is_reported_once_after_all_its_solutions() {
        let (miner, reports) = miner(2);
        let target = U256::MAX >> 9;
        let nonces = 100..20_000;
        miner.search(Job { search_on: true, ..job(1, target, nonces.clone()) });
        miner.wait_until_idle();
        let (solutions, exhausted) = solutions_of(&reports);
        assert_eq!(solutions, plain_solutions(target, nonces.clone()));
        assert_eq!(exhausted, [JobId(1)]);
        assert_eq!(miner.snapshot().total(), 4 * (nonces.end - nonces.start));
    }

    #[test]
    fn pow_11_a_job_without_a_header_is_exhausted_at_once() {
        let (miner, reports) = miner(1);
        miner.search(Job { extra_nonces: 4..4, ..job(2, IMPOSSIBLE, 0..NONCES) });
        assert_eq!(reports.recv_timeout(DEADLINE).unwrap(), Report::Exhausted(JobId(2)));
    }

    #[test]
    fn a_new_job_replaces_the_old_one() {
        let (miner, reports) = miner(2);
        miner.search(job(1, IMPOSSIBLE, 0..NONCES));
        wait_for_hashes(&miner, 0);
        miner.search(job(2, U256::MAX >> 4, 0..NONCES));
        let Report::Solved(solution) = reports.recv_timeout(DEADLINE).unwrap() else {
            panic!("not a solution")
        };
        assert_eq!((solution.job, miner.job()), (JobId(2), Some(JobId(2))));
    }

    #[test]
    fn after_a_stop_command_each_thread_hashes_at_most_its_current_chunk() {
        let (miner, _reports) = miner(2);
        let commands: [fn(&Miner); 3] = [Miner::pause, Miner::clear, |miner| {
            miner.search(Job { extra_nonces: 0..0, ..job(9, IMPOSSIBLE, 0..1) });
        }];
        for stop in commands {
            miner.resume();
            miner.search(job(1, IMPOSSIBLE, 0..NONCES));
            wait_for_hashes(&miner, miner.snapshot().total());
            stop(&miner);
            let at_command = miner.snapshot().total();
            miner.wait_until_idle();
            let after = miner.snapshot().total() - at_command;
            assert!(after <= 2 * LARGEST_CHUNK, "{after} hashes after the command");
        }
    }

    #[test]
    fn nothing_is_lost_or_done_twice_over_many_pauses() {
        let (miner, reports) = miner(2);
        let target = U256::MAX >> 11;
        let nonces = 0..300_000;
        miner.search(Job { search_on: true, ..job(1, target, nonces.clone()) });
        for _ in 0..40 {
            miner.pause();
            miner.wait_until_idle();
            let paused = miner.snapshot().total();
            assert!(miner.is_paused());
            miner.set_share(Share::FULL);
            miner.wait_until_idle();
            assert_eq!(miner.snapshot().total(), paused, "a paused miner does not hash");
            miner.resume();
            thread::yield_now();
        }
        miner.wait_until_idle();
        let (solutions, exhausted) = solutions_of(&reports);
        assert_eq!(solutions, plain_solutions(target, nonces.clone()));
        assert_eq!(exhausted, [JobId(1)]);
        assert_eq!(miner.snapshot().total(), 4 * nonces.end);
    }

    #[test]
    fn a_sleeping_thread_wakes_for_a_command() {
        // With a share of a thousandth, a thread rests for about a second after each millisecond. The test
        // ends in time only if commands end the rests.
        let (miner, reports) = miner(1);
        miner.set_share(Share::per_mille(1));
        for id in 0..20 {
            miner.search(job(id, IMPOSSIBLE, 0..NONCES));
            wait_for_hashes(&miner, miner.snapshot().total());
        }
        miner.set_share(Share::FULL);
        miner.search(job(20, U256::MAX, 0..NONCES));
        assert_matches!(reports.recv_timeout(DEADLINE).unwrap(), Report::Solved(solution) if solution.job == JobId(20));
    }

    #[test]
    fn dropping_a_miner_ends_its_threads() {
        let (miner, reports) = miner(3);
        miner.search(job(1, IMPOSSIBLE, 0..NONCES));
        wait_for_hashes(&miner, 0);
        assert_eq!(miner.live_threads(), 3);
        drop(miner);
        // The callback owned the other end, and was dropped with the last thread.
        assert_eq!(reports.try_recv(), Err(TryRecvError::Disconnected));
    }

    #[test]
    fn a_panic_in_a_template_ends_its_threads_and_nobody_waits_for_them() {
        let (miner, _reports) = miner(2);
        let template = Arc::new(|_: u64| -> [u8; 80] { panic!("a template's bug") });
        miner.search(Job { template, ..job(1, IMPOSSIBLE, 0..NONCES) });
        miner.wait_until_idle();
        assert_eq!(miner.live_threads(), 0);
    }

    #[test]
    fn zero_or_too_many_threads_are_rejected() {
        for threads in [0, MOST_THREADS + 1] {
            let settings = Settings { kernel: Kernel::best(), threads, polite: false, share: Share::FULL };
            assert_matches!(Miner::start(settings, |_| ()).err(), Some(MinerError::Threads(n)) if n == threads);
        }
    }
}
