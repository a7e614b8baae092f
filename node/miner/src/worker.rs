//! The mining threads, and the state that they share with the miner's owner.
//!
//! Every command increments a *generation* counter, which each thread checks after each chunk of nonces. If
//! the counter has changed, the thread stops its search and reads the new command. Throttled and idle threads
//! wait on one condition variable, which every command notifies.

use core::ops::ControlFlow;
use core::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};
use core::time::Duration;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Instant;

use super::job::{Active, Work};
use super::pace::{Pace, Share};
use super::priority;
use super::rate::{Counter, HashRate, Snapshot};
use super::search::{Report, Settings};

/// The state that the threads and the miner's owner share.
pub(super) struct Shared {
    settings: Settings,
    share: AtomicU32,
    generation: AtomicU64,
    control: Mutex<Control>,
    /// Notified when the miner's owner issues a command, such as a new job or a pause.
    changed: Condvar,
    /// Notified when a thread becomes idle or exits.
    idle: Condvar,
    counters: Vec<Counter>,
    /// The number of threads that wait for a job. Unlike `Control::waiting`, it can be read without the lock, which
    /// a starved thread may hold for long.
    jobless: AtomicUsize,
    report: Box<dyn Fn(Report) + Send + Sync>,
}

#[derive(Default)]
pub(super) struct Control {
    pub(super) job: Option<Arc<Active>>,
    pub(super) paused: bool,
    pub(super) closing: bool,
    /// The number of running threads.
    pub(super) live: usize,
    /// The number of threads that have become idle since the last command.
    waiting: usize,
}

impl Shared {
    pub(super) fn new(settings: Settings, report: Box<dyn Fn(Report) + Send + Sync>) -> Self {
        Self {
            settings,
            share: AtomicU32::new(settings.share.as_per_mille()),
            generation: AtomicU64::new(0),
            control: Mutex::new(Control { live: settings.threads, ..Control::default() }),
            changed: Condvar::new(),
            idle: Condvar::new(),
            counters: (0..settings.threads).map(|_| Counter::default()).collect(),
            jobless: AtomicUsize::new(0),
            report,
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Control> {
        // No code that can panic runs under this lock.
        self.control.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies `change` to the control state, and wakes all idle and sleeping threads.
    pub(super) fn update_control_and_wake(&self, change: impl FnOnce(&mut Control)) {
        let mut control = self.lock();
        change(&mut control);
        control.waiting = 0;
        self.generation.fetch_add(1, Ordering::Release);
        self.changed.notify_all();
    }

    pub(super) fn set_share(&self, share: Share) {
        self.share.store(share.as_per_mille(), Ordering::Relaxed);
        self.update_control_and_wake(|_| ());
    }

    pub(super) fn share(&self) -> Share {
        Share::per_mille(self.share.load(Ordering::Relaxed))
    }

    pub(super) fn settings(&self) -> Settings {
        self.settings
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        Snapshot::of(&self.counters)
    }

    /// Returns true unless all threads wait for a job.
    pub(super) fn has_work(&self) -> bool {
        self.jobless.load(Ordering::Relaxed) < self.settings.threads
    }

    /// Returns the highest rate that one thread has reached, in hashes per second.
    pub(super) fn best_rate(&self) -> u64 {
        self.counters.iter().map(Counter::best_rate).max().unwrap_or_default()
    }

    pub(super) fn report(&self, report: Report) {
        (self.report)(report);
    }

    /// Waits until all running threads have nothing to do.
    pub(super) fn wait_until_idle(&self) {
        drop(self.idle.wait_while(self.lock(), |control| control.waiting < control.live));
    }

    fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Sleeps for `duration` or until a command arrives. Returns the time actually slept.
    fn sleep_unless_interrupted(&self, duration: Duration, generation: u64) -> Duration {
        let begun = Instant::now();
        let unchanged = |_: &mut Control| self.generation() == generation;
        drop(self.changed.wait_timeout_while(self.lock(), duration, unchanged));
        begun.elapsed()
    }
}

/// One mining thread.
pub(super) struct Worker {
    shared: Arc<Shared>,
    index: usize,
    pace: Pace,
    /// The unfinished range of nonces that this thread was searching when a pause or another command
    /// interrupted it, together with the range's mining job.
    held: Option<(Arc<Active>, Work)>,
}

impl Worker {
    pub(super) fn new(shared: Arc<Shared>, index: usize) -> Self {
        Self { shared, index, pace: Pace::new(), held: None }
    }

    /// Searches jobs until the miner closes.
    pub(super) fn run(mut self) {
        if self.shared.settings.polite
            && let Err(error) = priority::set_lowest_priority()
        {
            tracing::warn!(%error, thread = self.index, "the mining thread could not lower its priority, and \
                                                         runs at the ordinary one");
        }
        while let Some((generation, active)) = self.next_job() {
            let mut unit = self.take_unfinished_work(&active).or_else(|| active.take());
            while let Some(mut work) = unit {
                self.search_nonces(&active, &mut work, generation);
                if !work.nonces.is_empty() {
                    self.held = Some((active.clone(), work));
                    break;
                }
                if active.finish_unit() && !active.is_solved() {
                    self.shared.report(Report::Exhausted(active.job.id));
                }
                unit = active.take();
            }
        }
    }

    /// Blocks until there is a job with work left. Returns `None` when the miner shuts down.
    fn next_job(&self) -> Option<(u64, Arc<Active>)> {
        let mut control = self.shared.lock();
        loop {
            if control.closing {
                return None;
            }
            if let Some(active) =
                control.job.as_ref().filter(|active| !control.paused && self.has_work_in(active))
            {
                return Some((self.shared.generation(), active.clone()));
            }
            control.waiting += 1;
            self.shared.idle.notify_all();
            let generation = self.shared.generation();
            let unchanged = |_: &mut Control| self.shared.generation() == generation;
            self.shared.jobless.fetch_add(1, Ordering::Relaxed);
            control =
                self.shared.changed.wait_while(control, unchanged).unwrap_or_else(PoisonError::into_inner);
            self.shared.jobless.fetch_sub(1, Ordering::Relaxed);
        }
    }

    fn has_work_in(&self, active: &Arc<Active>) -> bool {
        !active.is_solved() && (active.has_unclaimed_work() || self.has_unfinished_work_in(active))
    }

    fn has_unfinished_work_in(&self, active: &Arc<Active>) -> bool {
        self.held.as_ref().is_some_and(|(of, _)| Arc::ptr_eq(of, active))
    }

    /// Returns the range of nonces that this thread left unfinished at a pause, if the range belongs to the
    /// mining job `active`. A range from an earlier job is discarded.
    fn take_unfinished_work(&mut self, active: &Arc<Active>) -> Option<Work> {
        let (of, work) = self.held.take()?;
        Arc::ptr_eq(&of, active).then_some(work)
    }

    /// Searches a range of nonces in short batches, until the range is finished, the job is solved, or the
    /// miner receives a command such as a pause or a new job.
    fn search_nonces(&mut self, active: &Active, work: &mut Work, generation: u64) {
        let shared = self.shared.clone();
        while !work.nonces.is_empty() && shared.generation() == generation && !active.is_solved() {
            let chunk = self.pace.take_chunk(&mut work.nonces);
            let begun = Instant::now();
            let hashes = shared.settings.kernel.scan(&work.puzzle, chunk, &mut |nonce| {
                if active.accept_solution() {
                    shared.report(Report::Solved(work.solution(active.job.id, nonce)));
                }
                if active.job.search_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });
            let time = begun.elapsed();
            shared.counters[self.index].add(hashes);
            shared.counters[self.index].update_best_rate(HashRate { hashes, time });
            self.pace.record_chunk(hashes, time, shared.share());
            if shared.settings.polite {
                thread::yield_now();
            }
            if let Some(rest) = self.pace.sleep_due() {
                self.pace.record_sleep(shared.sleep_unless_interrupted(rest, generation));
            }
        }
    }
}

impl Drop for Worker {
    /// Marks the thread as exited, even after a panic, so that `wait_until_idle` does not wait for it.
    fn drop(&mut self) {
        self.shared.lock().live -= 1;
        self.shared.idle.notify_all();
    }
}
