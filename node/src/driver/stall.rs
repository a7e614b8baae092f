//! Notices a thread that is alive, but has stopped making progress.
//!
//! A stalled thread cannot report itself, and the status that it published last looks healthy. The threads on
//! which payments depend therefore mark their current [`Activity`], and the `guard` thread samples the marks with a
//! [`StallDetector`]. The start and the end of every activity count as progress, so a long job that keeps finishing
//! disk operations or blocks is never a stall. Background jobs, such as snapshots, mark nothing.
//!
//! Time is counted in samples, so that a suspended process finds no stall when it resumes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

/// The name of the thread that runs consensus.
pub(super) const ORDERING_THREAD: &str = "ordering";
/// The name of the thread that owns the ledger.
pub(super) const EXECUTION_THREAD: &str = "execution";

/// What a thread is doing, which decides how long it may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Activity {
    /// The thread waits for work, or is not watched.
    #[default]
    Idle,
    /// One read, write or sync.
    Disk,
    /// Work that normally takes milliseconds, such as a consensus step.
    Step,
    /// Work on the ledger. The worst block takes seconds, or minutes with high gas limits on a slow machine.
    Execution,
}

impl Activity {
    fn time_limit(self) -> Duration {
        match self {
            Self::Idle => Duration::MAX,
            Self::Disk => Duration::from_secs(15),
            Self::Step => Duration::from_secs(30),
            Self::Execution => Duration::from_secs(600),
        }
    }
}

/// Runs `work` as the calling thread's `activity`, and then returns to the previous activity.
pub(super) fn run_as_activity<T>(activity: Activity, work: impl FnOnce() -> T) -> T {
    let previous = OWN_MARK.with(|mark| mark.switch_to(activity));
    let result = work();
    OWN_MARK.with(|mark| mark.switch_to(previous));
    result
}

/// Runs one disk operation. The operation is watched only if it is part of a watched activity.
pub(super) fn watch_disk_operation<T>(operation: impl FnOnce() -> T) -> T {
    match OWN_MARK.with(|mark| mark.state().activity) {
        Activity::Idle => operation(),
        _ => run_as_activity(Activity::Disk, operation),
    }
}

/// Records that the calling thread has finished one part of its activity, such as a block.
pub(super) fn note_progress() {
    OWN_MARK.with(|mark| mark.state().stuck_for = Duration::ZERO);
}

/// A thread that has exceeded the time limit of its activity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Stall {
    /// The thread's name.
    pub(super) thread: String,
    /// True if the thread is known to wait for the disk.
    pub(super) is_on_disk: bool,
    pub(super) lasted: Duration,
}

/// Finds the stalled threads of one node. Clones share their result.
#[derive(Debug, Clone, Default)]
pub(super) struct StallDetector(Arc<Mutex<Vec<Stall>>>);

impl StallDetector {
    /// Returns the worst stall that the last sample found.
    pub(super) fn current(&self) -> Option<Stall> {
        // Other threads may only be waiting for the thread that waits for the disk.
        lock(&self.0).iter().max_by_key(|stall| (stall.is_on_disk, stall.lasted)).cloned()
    }

    /// Returns true if a thread is stalled without which a member cannot vote or attest blocks.
    pub(super) fn blocks_consensus(&self) -> bool {
        lock(&self.0).iter().any(|stall| [ORDERING_THREAD, EXECUTION_THREAD].contains(&stall.thread.as_str()))
    }

    /// Examines `threads`. The caller must have slept for at least `interval` since the last sample.
    pub(super) fn sample(&self, threads: &[&Thread], interval: Duration) {
        let mut marks: Vec<_> = lock(&MARKS).iter().filter_map(Weak::upgrade).collect();
        marks.retain(|mark| threads.iter().any(|thread| thread.id() == mark.thread.id()));
        let stalls = marks.iter().filter_map(|mark| mark.sample(interval)).collect();
        let previous = self.current();
        *lock(&self.0) = stalls;
        match (previous, self.current()) {
            (None, Some(Stall { thread, is_on_disk: true, .. })) => {
                tracing::error!(%thread, "the data directory's disk does not respond, so the node is not ready");
            }
            (None, Some(Stall { thread, .. })) => {
                tracing::error!(%thread, "a thread makes no progress, so the node is not ready");
            }
            (Some(_), None) => tracing::info!("the stalled threads make progress again"),
            _ => {}
        }
    }
}

/// The marks of the process's threads. A mark ends with its thread.
static MARKS: Mutex<Vec<Weak<ThreadMark>>> = Mutex::new(Vec::new());

thread_local! {
    static OWN_MARK: Arc<ThreadMark> = ThreadMark::register();
}

struct ThreadMark {
    thread: Thread,
    state: Mutex<MarkState>,
}

#[derive(Default)]
struct MarkState {
    activity: Activity,
    /// The sum of the sampling intervals since the thread's last progress.
    stuck_for: Duration,
}

impl ThreadMark {
    fn register() -> Arc<Self> {
        let mark = Arc::new(Self { thread: thread::current(), state: Mutex::default() });
        let mut marks = lock(&MARKS);
        marks.retain(|other| other.strong_count() > 0);
        marks.push(Arc::downgrade(&mark));
        mark
    }

    fn state(&self) -> MutexGuard<'_, MarkState> {
        lock(&self.state)
    }

    /// Begins an activity, and returns the previous one.
    fn switch_to(&self, activity: Activity) -> Activity {
        std::mem::replace(&mut *self.state(), MarkState { activity, stuck_for: Duration::ZERO }).activity
    }

    fn sample(&self, interval: Duration) -> Option<Stall> {
        let mut state = self.state();
        state.stuck_for = state.stuck_for.saturating_add(interval);
        (state.stuck_for > state.activity.time_limit()).then(|| Stall {
            thread: self.thread.name().unwrap_or_default().to_owned(),
            is_on_disk: state.activity == Activity::Disk,
            lasted: state.stuck_for,
        })
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pretends that `seconds` have passed. Returns `None` if the calling thread is not stalled, and otherwise
    /// whether it waits for the disk.
    fn stall_after(seconds: u64) -> Option<bool> {
        let detector = StallDetector::default();
        detector.sample(&[&thread::current()], Duration::from_secs(seconds));
        detector.current().map(|stall| stall.is_on_disk)
    }

    #[test]
    fn one_long_disk_operation_is_a_stall_until_it_ends() {
        run_as_activity(Activity::Execution, || {
            watch_disk_operation(|| assert_eq!([10, 10].map(stall_after), [None, Some(true)]));
            assert_eq!(stall_after(10), None);
        });
    }

    #[test]
    fn a_long_step_is_a_stall_without_any_disk_operation() {
        run_as_activity(Activity::Step, || assert_eq!([20, 20].map(stall_after), [None, Some(false)]));
    }

    #[test]
    fn any_number_of_slow_syncs_is_no_stall() {
        run_as_activity(Activity::Step, || {
            for _ in 0..100 {
                watch_disk_operation(|| assert_eq!(stall_after(10), None));
            }
        });
    }

    #[test]
    fn any_number_of_slow_blocks_is_no_stall_but_an_endless_one_is() {
        run_as_activity(Activity::Execution, || {
            for _ in 0..100 {
                assert_eq!(stall_after(300), None);
                note_progress();
            }
            assert_eq!(stall_after(3_600), Some(false));
        });
    }

    #[test]
    fn neither_waiting_for_work_nor_a_background_job_is_a_stall() {
        run_as_activity(Activity::Step, || {
            run_as_activity(Activity::Idle, || assert_eq!(stall_after(3_600), None));
        });
        watch_disk_operation(|| assert_eq!(stall_after(3_600), None));
    }

    /// Runs `check` while a thread with this name is stuck in `activity`.
    fn with_stuck_thread(name: &str, activity: Activity, check: impl FnOnce(&Thread)) {
        let (sender, receiver) = crossbeam_channel::bounded::<()>(0);
        let wait = move || run_as_activity(activity, || receiver.iter().count());
        let stuck = thread::Builder::new().name(name.to_owned()).spawn(wait).expect("a thread");
        sender.send(()).expect("the thread has begun its activity");
        check(stuck.thread());
    }

    #[test]
    fn a_longer_stall_of_another_thread_neither_blocks_consensus_nor_hides_a_stall_that_does() {
        for name in [ORDERING_THREAD, EXECUTION_THREAD] {
            let detector = StallDetector::default();
            with_stuck_thread("submissions", Activity::Disk, |first| {
                detector.sample(&[first], Duration::from_secs(60));
                assert!(!detector.blocks_consensus());
                with_stuck_thread(name, Activity::Disk, |second| {
                    detector.sample(&[first, second], Duration::from_secs(16));
                });
            });
            assert!(detector.current().is_some_and(|stall| stall.thread == "submissions"));
            assert!(detector.blocks_consensus());
        }
    }

    #[test]
    fn a_slow_block_is_not_reported_as_blocking_consensus_but_an_endless_one_is() {
        let detector = StallDetector::default();
        with_stuck_thread(EXECUTION_THREAD, Activity::Execution, |thread| {
            detector.sample(&[thread], Duration::from_secs(590));
            assert!(!detector.blocks_consensus());
            detector.sample(&[thread], Duration::from_secs(20));
            assert!(detector.blocks_consensus());
        });
    }

    #[test]
    fn the_threads_of_another_node_in_the_process_are_ignored() {
        let detector = StallDetector::default();
        run_as_activity(Activity::Disk, || detector.sample(&[], Duration::from_secs(3_600)));
        assert_eq!(detector.current(), None);
    }
}
