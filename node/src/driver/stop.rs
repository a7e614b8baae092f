//! How a node ends: on request, or because of a failure after which it must not continue.

use std::sync::{Arc, Mutex, PoisonError};

use crossbeam_channel::{Receiver, Sender};
use tokio::sync::watch;

/// Why the node ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// A signal, or a call of [`super::Node::stopper`].
    Asked,
    /// A disk failed, or a part of the node has a bug.
    Failed(String),
    /// A snapshot was fetched, or the block log must be opened again: the node restarts in the same process.
    Again,
    /// This node's chain is not the one that its committee has certified. A restart does not help.
    Forked(String),
}

/// A cheap handle to end the node. Every thread and task has one.
#[derive(Debug, Clone)]
pub(super) struct Stop {
    reason: watch::Sender<Option<Reason>>,
    /// Dropping the sender is the signal. Plain threads can `select!` on it.
    sender: Arc<Mutex<Option<Sender<()>>>>,
    receiver: Receiver<()>,
}

impl Stop {
    /// For a node that runs.
    pub(super) fn new() -> Self {
        let (sender, receiver) = crossbeam_channel::bounded(0);
        let (reason, _) = watch::channel(None);
        Self { reason, sender: Arc::new(Mutex::new(Some(sender))), receiver }
    }

    /// Stops the node gracefully.
    pub(super) fn ask(&self) {
        self.end(Reason::Asked);
    }

    /// Stops the node because of a failure: a failed sync, a damaged log, a dead thread.
    pub(super) fn fail(&self, reason: String) {
        tracing::error!(%reason, "the node stops");
        self.end(Reason::Failed(reason));
    }

    /// Stops the node because it disagrees with its committee.
    pub(super) fn forked(&self, reason: String) {
        tracing::error!(%reason, "the node stops");
        self.end(Reason::Forked(reason));
    }

    /// Restarts the node in this process. It then uses only what is on disk, nothing from memory (GEN-12).
    pub(super) fn again(&self) {
        self.end(Reason::Again);
    }

    fn end(&self, reason: Reason) {
        self.reason.send_if_modified(|current| {
            let first = current.is_none();
            if first {
                *current = Some(reason);
            }
            first
        });
        drop(self.sender.lock().unwrap_or_else(PoisonError::into_inner).take());
    }

    /// Whether the node is stopping.
    pub(super) fn is_stopping(&self) -> bool {
        self.reason.borrow().is_some()
    }

    /// Waits for a time. Returns false, and at once, if the node is stopping.
    pub(super) fn sleep(&self, time: std::time::Duration) -> bool {
        self.receiver.recv_timeout(time).is_err_and(|error| error.is_timeout())
    }

    /// Disconnected once the node is stopping, for `select!`.
    pub(super) fn signal(&self) -> &Receiver<()> {
        &self.receiver
    }

    /// Waits until the node stops, and returns the reason.
    pub(super) async fn stopped(&self) -> Reason {
        let mut watched = self.reason.subscribe();
        match watched.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or(Reason::Asked),
            Err(_) => Reason::Asked,
        }
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self::new()
    }
}

pub(super) fn spawn_until_stop(stop: Stop, task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(async move {
        tokio::select! {
            () = task => {}
            _ = stop.stopped() => {}
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_first_reason_stands() {
        let stop = Stop::new();
        assert!(!stop.is_stopping());
        stop.fail("the disk".to_owned());
        stop.ask();
        assert_eq!(stop.stopped().await, Reason::Failed("the disk".to_owned()));
        assert!(stop.signal().recv().is_err());
    }
}
