//! Notices a thread that is alive, but has stopped making progress.
//!
//! A stalled thread cannot report itself, and the status that it published last looks healthy. The threads on
//! which payments depend therefore mark their current [`Activity`], and the `guard` thread samples the marks with a
//! [`StallDetector`]. The start and the end of every activity count as progress, so a long job that keeps finishing
//! disk operations or blocks is never a stall. Background jobs, such as snapshots, mark nothing.
//!
//! A slow disk finishes a sync now and then, although the member cannot keep up. A stall on the disk therefore lasts
//! until the thread has completed a quick sync, or until no slow operation has been pending for [`QUIET_TIME`].
//!
//! Time is counted in samples, so that a suspended process finds no stall when it resumes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

/// The name of the thread that runs consensus.
pub(super) const ORDERING_THREAD: &str = "ordering";
/// The name of the thread that owns the ledger.
pub(super) const EXECUTION_THREAD: &str = "execution";
/// The name of the thread that reads peers' messages.
pub(super) const WIRE_THREAD: &str = "wire";

/// The longest disk operation that counts as quick.
const QUICK_OPERATION: Duration = Duration::from_secs(2);
/// The time after which a stall on the disk ends without a quick sync, because an idle node may never sync again.
const QUIET_TIME: Duration = Duration::from_secs(15);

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
            Self::Execution => Duration::from_mins(10),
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

/// Runs one disk operation that ends with a sync. A quick sync ends the calling thread's stall on the disk.
pub(super) fn watch_sync<T>(sync: impl FnOnce() -> T) -> T {
    watch_disk_operation(|| {
        let result = sync();
        OWN_MARK.with(|mark| mark.state().note_sync());
        result
    })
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
        let essential = [ORDERING_THREAD, EXECUTION_THREAD, WIRE_THREAD];
        lock(&self.0).iter().any(|stall| essential.contains(&stall.thread.as_str()))
    }

    /// Examines `threads`. The caller must have slept for at least `interval` since the last sample.
    pub(super) fn sample(&self, threads: &[&Thread], interval: Duration) {
        let mut marks: Vec<_> = lock(&MARKS).iter().filter_map(Weak::upgrade).collect();
        marks.retain(|mark| threads.iter().any(|thread| thread.id() == mark.thread.id()));
        // The threads take turns at a slow disk, so one thread's pause does not show that the disk has recovered.
        let is_disk_slow = marks.iter().any(|mark| mark.state().has_slow_operation());
        let stalls = marks.iter().filter_map(|mark| mark.sample(interval, is_disk_slow)).collect();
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
    /// The thread's stall on the disk, which outlasts the operation that caused it.
    disk_stall: Option<DiskStall>,
}

struct DiskStall {
    /// The duration of the last operation that exceeded its time limit.
    lasted: Duration,
    /// The time since a slow operation was last pending.
    quiet_for: Duration,
}

impl MarkState {
    fn has_slow_operation(&self) -> bool {
        self.activity == Activity::Disk && self.stuck_for > QUICK_OPERATION
    }

    fn note_sync(&mut self) {
        if !self.has_slow_operation() {
            self.disk_stall = None;
        }
    }

    /// Begins, continues or ends the stall on the disk.
    fn sample_disk_stall(&mut self, interval: Duration, is_disk_slow: bool) {
        let is_on_disk = self.activity == Activity::Disk;
        if is_on_disk && self.stuck_for > Activity::Disk.time_limit() {
            self.disk_stall = Some(DiskStall { lasted: self.stuck_for, quiet_for: Duration::ZERO });
            return;
        }
        let Some(stall) = &mut self.disk_stall else { return };
        stall.quiet_for = if is_disk_slow { Duration::ZERO } else { stall.quiet_for + interval };
        if stall.quiet_for >= QUIET_TIME && !is_on_disk {
            self.disk_stall = None;
        }
    }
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
        let mut state = self.state();
        state.stuck_for = Duration::ZERO;
        std::mem::replace(&mut state.activity, activity)
    }

    fn sample(&self, interval: Duration, is_disk_slow: bool) -> Option<Stall> {
        let mut state = self.state();
        state.stuck_for = state.stuck_for.saturating_add(interval);
        state.sample_disk_stall(interval, is_disk_slow);
        let lasted = match &state.disk_stall {
            Some(stall) => stall.lasted,
            None if state.stuck_for > state.activity.time_limit() => state.stuck_for,
            None => return None,
        };
        let thread = self.thread.name().unwrap_or_default().to_owned();
        Some(Stall { thread, is_on_disk: state.disk_stall.is_some(), lasted })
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

    fn sync_for_20_seconds() {
        watch_sync(|| assert_eq!([10, 10].map(stall_after)[1], Some(true)));
    }

    #[test]
    fn a_stall_on_the_disk_outlasts_slow_syncs_and_quick_reads_and_ends_with_a_quick_sync() {
        run_as_activity(Activity::Execution, || {
            sync_for_20_seconds();
            watch_disk_operation(|| ());
            assert_eq!(stall_after(1), Some(true));
            for _ in 0..10 {
                watch_sync(|| assert_eq!([5, 5].map(stall_after), [Some(true); 2]));
                assert_eq!(stall_after(1), Some(true));
            }
            watch_sync(|| assert_eq!(stall_after(1), Some(true)));
            assert_eq!(stall_after(1), None);
        });
    }

    #[test]
    fn a_stall_on_the_disk_ends_after_15_seconds_without_a_pending_sync() {
        run_as_activity(Activity::Step, sync_for_20_seconds);
        assert_eq!([14, 1].map(stall_after), [Some(true), None]);
    }

    #[test]
    fn a_stall_on_the_disk_continues_while_another_thread_waits_for_the_disk() {
        run_as_activity(Activity::Step, sync_for_20_seconds);
        with_stuck_thread(EXECUTION_THREAD, Activity::Disk, |other| {
            let detector = StallDetector::default();
            for _ in 0..3 {
                detector.sample(&[&thread::current(), other], Duration::from_secs(5));
            }
            assert!(detector.current().is_some());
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
        for name in [ORDERING_THREAD, EXECUTION_THREAD, WIRE_THREAD] {
            let detector = StallDetector::default();
            with_stuck_thread("submissions", Activity::Disk, |first| {
                detector.sample(&[first], Duration::from_mins(1));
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
        run_as_activity(Activity::Disk, || detector.sample(&[], Duration::from_hours(1)));
        assert_eq!(detector.current(), None);
    }
}
