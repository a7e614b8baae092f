//! Supervises the node's essential threads and tasks, and stops the node when one of them dies.
//!
//! A panic in a thread or task would otherwise go unnoticed: a node without its consensus thread would report
//! "ready" for ever but produce no blocks. Panics that are caught on purpose (in sled, or in a read for the
//! RPC) do not end a thread, and are not affected.

use std::thread::JoinHandle;
use std::time::Duration;

use tokio::task::AbortHandle;

use super::error::panic_message;
use super::stop::Stop;

/// The interval between liveness checks of the supervised threads.
const PAUSE: Duration = Duration::from_millis(250);

/// A supervisor for the threads and tasks that the node cannot run without.
#[derive(Default)]
pub(super) struct Guard {
    threads: Vec<JoinHandle<()>>,
    others: Vec<Other>,
}

/// A supervised task or thread pool that is owned elsewhere, with a function that checks whether it is
/// running.
struct Other {
    name: &'static str,
    runs: Box<dyn Fn() -> bool + Send>,
}

impl Guard {
    /// Supervises threads that must run until the node stops.
    pub(super) fn threads(&mut self, threads: impl IntoIterator<Item = JoinHandle<()>>) {
        self.threads.extend(threads);
    }

    /// Supervises a tokio task that must run until the node stops.
    pub(super) fn task(&mut self, name: &'static str, task: AbortHandle) {
        self.other(name, move || !task.is_finished());
    }

    /// Supervises a component through `runs`, which returns whether the component is still running.
    pub(super) fn other(&mut self, name: &'static str, runs: impl Fn() -> bool + Send + 'static) {
        self.others.push(Other { name, runs: Box::new(runs) });
    }

    /// Starts the supervisor thread. It exits after all supervised threads, and returns a message for each
    /// thread that panicked or exited early.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn start(self, stop: Stop) -> std::io::Result<JoinHandle<Vec<String>>> {
        std::thread::Builder::new().name("guard".to_owned()).spawn(move || self.run(&stop))
    }

    fn run(mut self, stop: &Stop) -> Vec<String> {
        let mut panicked = Vec::new();
        while stop.signal().recv_timeout(PAUSE).is_err_and(|error| error.is_timeout()) {
            let Some(gone) = self.first_gone() else { continue };
            // It is normal for a thread to end because the node stops, or after it reported a failure itself.
            if gone.panicked || !stop.is_stopping() {
                stop.fail(gone.sentence.clone());
                panicked.push(gone.sentence);
            }
        }
        // Drop these first, because a thread may be waiting for a resource that they hold.
        drop(self.others);
        let gone = self.threads.into_iter().map(Gone::join);
        panicked.extend(gone.filter(|gone| gone.panicked).map(|gone| gone.sentence));
        panicked
    }

    fn first_gone(&mut self) -> Option<Gone> {
        if let Some(at) = self.threads.iter().position(JoinHandle::is_finished) {
            return Some(Gone::join(self.threads.swap_remove(at)));
        }
        let gone = self.others.iter().find(|other| !(other.runs)())?;
        Some(Gone { sentence: format!("{} ended unexpectedly", gone.name), panicked: false })
    }
}

/// A report on a thread or task that has exited.
struct Gone {
    sentence: String,
    panicked: bool,
}

impl Gone {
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::driver::stop::Reason;

    fn thread(name: &str, run: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
        std::thread::Builder::new().name(name.to_owned()).spawn(run).unwrap()
    }

    fn waits(stop: &Stop) -> impl FnOnce() + Send + 'static {
        let stop = stop.clone();
        move || assert!(stop.signal().recv().is_err())
    }

    #[tokio::test]
    async fn a_thread_that_panics_ends_the_node_with_its_name_and_reason() {
        let stop = Stop::new();
        let mut guard = Guard::default();
        guard.threads([
            thread("whole", waits(&stop)),
            thread("ordering", || panic!("a slot without a payload")),
        ]);
        let guard = guard.start(stop.clone()).unwrap();
        let Reason::Failed(reason) = stop.stopped().await else { panic!("not a failure") };
        assert!(reason.contains("ordering") && reason.contains("a slot without a payload"), "{reason}");
        assert_eq!(guard.join().unwrap(), [reason], "the other thread ended with the node");
    }

    #[tokio::test]
    async fn so_does_a_thread_or_task_that_just_ends() {
        let stop = Stop::new();
        let mut guard = Guard::default();
        guard.threads([thread("wire", || ())]);
        guard.start(stop.clone()).unwrap();
        assert!(matches!(stop.stopped().await, Reason::Failed(reason) if reason.contains("wire")));

        let stop = Stop::new();
        let mut guard = Guard::default();
        guard.task("the RPC server", tokio::spawn(async { panic!("on purpose") }).abort_handle());
        guard.start(stop.clone()).unwrap();
        assert!(matches!(stop.stopped().await, Reason::Failed(reason) if reason.contains("the RPC server")));
    }

    #[tokio::test]
    async fn what_panics_while_the_node_ends_is_told() {
        let stop = Stop::new();
        let mut guard = Guard::default();
        let waiting = waits(&stop);
        let panics = move || {
            waiting();
            panic!("the last group is not written");
        };
        guard.threads([thread("whole", waits(&stop)), thread("execution", panics)]);
        let guard = guard.start(stop.clone()).unwrap();
        stop.ask();
        let panicked = guard.join().unwrap();
        assert!(panicked.len() == 1 && panicked[0].contains("the last group"), "{panicked:?}");
        assert_eq!(stop.stopped().await, Reason::Asked);
    }
}
