//! Supervises the node's essential threads and tasks, and stops the node when one of them dies.
//!
//! A panic in a thread or task would otherwise go unnoticed: a node without its consensus thread would report
//! "ready" for ever but produce no blocks. Panics that are caught on purpose (in sled, or in a read for the
//! RPC) do not end a thread, and are not affected.
//!
//! The supervisor also looks for [stalled](super::stall) threads. A stall only makes the node not ready, because
//! the disk may recover, and a restart would hang on the same disk.

use std::thread::JoinHandle;
use std::time::Duration;

use tokio::task::AbortHandle;

use super::error::panic_message;
use super::stall::StallDetector;
use super::stop::StopHandle;

/// The interval between liveness checks of the supervised threads.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A supervisor for the threads and tasks that the node cannot run without.
#[derive(Default)]
pub(super) struct Supervisor {
    threads: Vec<JoinHandle<()>>,
    components: Vec<SupervisedComponent>,
    stalls: StallDetector,
}

/// A supervised task or thread pool that is owned elsewhere, with a function that checks whether it is
/// running.
struct SupervisedComponent {
    name: &'static str,
    is_running: Box<dyn Fn() -> bool + Send>,
}

impl Supervisor {
    /// Creates a supervisor that reports stalled threads through `stalls`.
    pub(super) fn new(stalls: StallDetector) -> Self {
        Self { stalls, ..Self::default() }
    }

    /// Supervises threads that must run until the node stops.
    pub(super) fn add_threads(&mut self, threads: impl IntoIterator<Item = JoinHandle<()>>) {
        self.threads.extend(threads);
    }

    /// Supervises a tokio task that must run until the node stops.
    pub(super) fn add_task(&mut self, name: &'static str, task: AbortHandle) {
        self.add_component(name, move || !task.is_finished());
    }

    /// Supervises a component through `is_running`, which returns whether the component is still running.
    pub(super) fn add_component(&mut self, name: &'static str, runs: impl Fn() -> bool + Send + 'static) {
        self.components.push(SupervisedComponent { name, is_running: Box::new(runs) });
    }

    /// Starts the supervisor thread. It exits after all supervised threads, and returns a message for each
    /// thread that panicked or exited early.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn start(self, stop: StopHandle) -> std::io::Result<JoinHandle<Vec<String>>> {
        std::thread::Builder::new().name("guard".to_owned()).spawn(move || self.run(&stop))
    }

    fn run(mut self, stop: &StopHandle) -> Vec<String> {
        let mut panicked = Vec::new();
        while stop.sleep(synod_network::ticks::until_next(CHECK_INTERVAL)) {
            let threads: Vec<_> = self.threads.iter().map(JoinHandle::thread).collect();
            self.stalls.sample(&threads, CHECK_INTERVAL);
            let Some(exit) = self.first_exited() else { continue };
            // It is normal for a thread to end because the node stops, or after it reported a failure itself.
            if exit.panicked || !stop.is_stopping() {
                stop.fail(exit.sentence.clone());
                panicked.push(exit.sentence);
            }
        }
        // Drop these first, because a thread may be waiting for a resource that they hold.
        drop(self.components);
        let exit = self.threads.into_iter().map(ExitReport::join);
        panicked.extend(exit.filter(|exit| exit.panicked).map(|exit| exit.sentence));
        panicked
    }

    fn first_exited(&mut self) -> Option<ExitReport> {
        if let Some(at) = self.threads.iter().position(JoinHandle::is_finished) {
            return Some(ExitReport::join(self.threads.swap_remove(at)));
        }
        let exit = self.components.iter().find(|component| !(component.is_running)())?;
        Some(ExitReport { sentence: format!("{} ended unexpectedly", exit.name), panicked: false })
    }
}

/// A report on a thread or task that has exited.
struct ExitReport {
    sentence: String,
    panicked: bool,
}

impl ExitReport {
    fn join(thread: JoinHandle<()>) -> Self {
        let name = thread.thread().name().unwrap_or_default().to_owned();
        match thread.join() {
            Ok(()) => {
                let sentence = format!("the thread {name:?} ended unexpectedly");
                Self { sentence, panicked: false }
            }
            Err(panic) => {
                let sentence = format!("the thread {name:?} panicked: {}", panic_message(&*panic));
                Self { sentence, panicked: true }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::driver::stop::Reason;

    fn thread(name: &str, run: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
        std::thread::Builder::new().name(name.to_owned()).spawn(run).unwrap()
    }

    fn wait_until_stopped(stop: &StopHandle) -> impl FnOnce() + Send + 'static {
        let stop = stop.clone();
        move || assert!(stop.signal().recv().is_err())
    }

    #[tokio::test]
    async fn a_thread_that_panics_ends_the_node_with_its_name_and_reason() {
        let stop = StopHandle::new();
        let mut supervisor = Supervisor::default();
        supervisor.add_threads([
            thread("whole", wait_until_stopped(&stop)),
            thread("ordering", || panic!("a slot without a payload")),
        ]);
        let supervisor = supervisor.start(stop.clone()).unwrap();
        let Reason::Failed(reason) = stop.stopped().await else { panic!("not a failure") };
        assert!(reason.contains("ordering") && reason.contains("a slot without a payload"), "{reason}");
        assert_eq!(supervisor.join().unwrap(), [reason], "the other thread ended with the node");
    }

    #[tokio::test]
    async fn a_thread_or_task_that_exits_unexpectedly_stops_the_node() {
        let stop = StopHandle::new();
        let mut supervisor = Supervisor::default();
        supervisor.add_threads([thread("wire", || ())]);
        supervisor.start(stop.clone()).unwrap();
        assert_matches!(stop.stopped().await, Reason::Failed(reason) if reason.contains("wire"));

        let stop = StopHandle::new();
        let mut supervisor = Supervisor::default();
        supervisor.add_task("the RPC server", tokio::spawn(async { panic!("on purpose") }).abort_handle());
        supervisor.start(stop.clone()).unwrap();
        assert_matches!(stop.stopped().await, Reason::Failed(reason) if reason.contains("the RPC server"));
    }

    #[tokio::test]
    async fn a_panic_during_shutdown_is_reported() {
        let stop = StopHandle::new();
        let mut supervisor = Supervisor::default();
        let waiting = wait_until_stopped(&stop);
        let panics = move || {
            waiting();
            panic!("the last group is not written");
        };
        supervisor.add_threads([thread("whole", wait_until_stopped(&stop)), thread("execution", panics)]);
        let supervisor = supervisor.start(stop.clone()).unwrap();
        stop.request();
        let panicked = supervisor.join().unwrap();
        assert!(panicked.len() == 1 && panicked[0].contains("the last group"), "{panicked:?}");
        assert_eq!(stop.stopped().await, Reason::Asked);
    }
}
