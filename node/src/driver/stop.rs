//! Coordinates a node's shutdown, whether it was requested or caused by a fatal error.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crossbeam_channel::{Receiver, Sender};
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// The reason why the node is stopping.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// A shutdown was requested by a signal or through [`super::Node::stopper`].
    Asked,
    /// A fatal error occurred, such as a disk failure or a bug.
    Failed(String),
    /// The node must restart within the same process, for example after downloading a snapshot or to reopen
    /// the block log.
    Again,
    /// This node's chain differs from the chain that its committee has certified. A restart does not help.
    Forked(String),
}

/// A cloneable handle with which any thread or task can trigger or observe the node's shutdown.
#[derive(Debug, Clone)]
pub(crate) struct StopHandle {
    reason: watch::Sender<Option<Reason>>,
    /// The sender that is dropped to signal shutdown, so that non-async threads can `select!` on its channel.
    sender: Arc<Mutex<Option<Sender<()>>>>,
    receiver: Receiver<()>,
    /// True once anything but a request has stopped the node, even if a request came first.
    is_unclean: Arc<AtomicBool>,
}

impl StopHandle {
    /// Creates a shutdown handle in the running state.
    pub(crate) fn new() -> Self {
        let (sender, receiver) = crossbeam_channel::bounded(0);
        let (reason, _) = watch::channel(None);
        Self { reason, sender: Arc::new(Mutex::new(Some(sender))), receiver, is_unclean: Arc::default() }
    }

    /// Stops the node gracefully.
    pub(crate) fn request(&self) {
        self.end(Reason::Asked);
    }

    /// Stops the components of a node whose startup has failed. The caller reports the error.
    pub(super) fn abandon_startup(&self) {
        self.is_unclean.store(true, Ordering::SeqCst);
        self.request();
    }

    /// Stops the node because of a fatal error, such as a failed sync, a damaged log or a dead thread.
    pub(crate) fn fail(&self, reason: String) {
        tracing::error!(%reason, "the node stops");
        self.end(Reason::Failed(reason));
    }

    /// Stops the node because its chain differs from the committee's.
    pub(super) fn fail_on_fork(&self, reason: String) {
        tracing::error!(%reason, "the node stops");
        self.end(Reason::Forked(reason));
    }

    /// Restarts the node within this process. The restarted node uses only what is on disk, and nothing from
    /// memory (GEN-12).
    pub(super) fn restart(&self) {
        self.end(Reason::Again);
    }

    fn end(&self, reason: Reason) {
        if reason != Reason::Asked {
            self.is_unclean.store(true, Ordering::SeqCst);
        }
        self.reason.send_if_modified(|current| {
            let first = current.is_none();
            if first {
                *current = Some(reason);
            }
            first
        });
        drop(self.sender.lock().unwrap_or_else(PoisonError::into_inner).take());
    }

    /// Returns true if the node is stopping.
    pub(super) fn is_stopping(&self) -> bool {
        self.reason.borrow().is_some()
    }

    /// Returns true if the node is stopping on request, and has met no failure, fork or reason to restart.
    pub(super) fn is_stopping_cleanly(&self) -> bool {
        self.is_stopping() && !self.is_unclean.load(Ordering::SeqCst)
    }

    /// Sleeps for `time` and returns true, or returns false as soon as the node is stopping.
    pub(super) fn sleep(&self, time: std::time::Duration) -> bool {
        self.receiver.recv_timeout(time).is_err_and(|error| error.is_timeout())
    }

    /// Returns a channel that disconnects when the node is stopping, for use in `select!`.
    pub(crate) fn signal(&self) -> &Receiver<()> {
        &self.receiver
    }

    /// Waits until the node stops, and returns the reason.
    pub(crate) async fn stopped(&self) -> Reason {
        let mut watched = self.reason.subscribe();
        match watched.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or(Reason::Asked),
            Err(_) => Reason::Asked,
        }
    }
}

impl Default for StopHandle {
    fn default() -> Self {
        Self::new()
    }
}

pub(super) fn spawn_until_stop(
    stop: StopHandle,
    task: impl Future<Output = ()> + Send + 'static,
) -> AbortHandle {
    crate::tasks::spawn(async move {
        tokio::select! {
            () = task => {}
            _ = stop.stopped() => {}
        }
    })
    .abort_handle()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_first_stop_reason_is_kept() {
        let stop = StopHandle::new();
        assert!(!stop.is_stopping());
        stop.fail("the disk".to_owned());
        stop.request();
        assert_eq!(stop.stopped().await, Reason::Failed("the disk".to_owned()));
        assert!(stop.signal().recv().is_err());
    }

    #[test]
    fn a_stop_is_clean_only_if_nothing_but_a_request_caused_it() {
        let other_causes: [fn(&StopHandle); 4] = [
            |stop| stop.fail("the disk".to_owned()),
            |stop| stop.fail_on_fork("another block".to_owned()),
            StopHandle::restart,
            StopHandle::abandon_startup,
        ];
        for cause in other_causes {
            let requested_first = StopHandle::new();
            assert!(!requested_first.is_stopping_cleanly());
            requested_first.request();
            assert!(requested_first.is_stopping_cleanly());
            cause(&requested_first);
            assert!(!requested_first.is_stopping_cleanly());

            let requested_later = StopHandle::new();
            cause(&requested_later);
            requested_later.request();
            assert!(!requested_later.is_stopping_cleanly());
        }
    }
}
