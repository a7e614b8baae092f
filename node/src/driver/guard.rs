//! Stops the node when a thread or task that it needs has died.
//!
//! When a thread or task panics, nothing else notices: a node without ordering would answer "ready" for ever
//! and make no block. So one thread watches all of them, and stops the node when one ends too early. Panics
//! that are caught on purpose (those of sled, or of a read for the RPC) end no thread and do not matter here.

use std::thread::JoinHandle;
use std::time::Duration;

use tokio::task::AbortHandle;

use super::error::panic_message;
use super::stop::Stop;

/// How often the threads are checked.
const PAUSE: Duration = Duration::from_millis(250);

/// The threads and tasks that the node needs.
#[derive(Default)]
pub(super) struct Guard {
    threads: Vec<JoinHandle<()>>,
    others: Vec<Other>,
}

/// A task, or a pool of threads that something else owns.
struct Other {
    name: &'static str,
    runs: Box<dyn Fn() -> bool + Send>,
}

impl Guard {
    /// Watches threads, which must run until the node stops.
    pub(super) fn threads(&mut self, threads: impl IntoIterator<Item = JoinHandle<()>>) {
        self.threads.extend(threads);
    }

    /// Watches a task.
    pub(super) fn task(&mut self, name: &'static str, task: AbortHandle) {
        self.other(name, move || !task.is_finished());
    }

    /// Watches anything that can say whether it runs.
    pub(super) fn other(&mut self, name: &'static str, runs: impl Fn() -> bool + Send + 'static) {
        self.others.push(Other { name, runs: Box::new(runs) });
    }

    /// Starts the watching thread. It ends after all others, and returns what became of those that panicked.
    ///
    /// # Errors
    /// The system has no thread left.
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
        // Threads may wait for what the tasks hold.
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
        Some(Gone { sentence: format!("{} ended while the node needs it", gone.name), panicked: false })
    }
}

/// A thread or task that no longer runs.
struct Gone {
    sentence: String,
    panicked: bool,
}

impl Gone {
    fn join(thread: JoinHandle<()>) -> Self {
        let name = thread.thread().name().unwrap_or_default().to_owned();
        match thread.join() {
            Ok(()) => {
                let sentence = format!("the thread {name:?} ended while the node needs it");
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
