//! Moves file system calls from tokio's workers to its blocking threads.
//!
//! On a hung volume, any such call can block for ever, even `stat`. A few blocked workers would silence `/health`, the
//! RPC and all peer connections. A task therefore never uses a file system itself, and takes no lock that another thread
//! holds while it does. Linux's `/proc` and `/sys` are exempt, because no device is behind them.
//!
//! A blocked call cannot be cancelled, so the number of threads needs a bound:
//!
//! - A background task awaits one [`run`] or [`repeat`] at a time.
//! - Requests share a [`ThreadLimit`], because a client can give up and send another.
//! - Code that must not wait at all reads a [`Polled`] value.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use synod_network::ticks;
use tokio::sync::{Semaphore, watch};

/// The pause between two measurements of a [`Polled`] value.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Runs `job` on a blocking thread. A panic of the job continues in the caller.
pub(crate) async fn run<T: Send + 'static>(job: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(job).await {
        Ok(value) => value,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and is about to drop the calling task.
        Err(_) => std::future::pending().await,
    }
}

/// Runs `job` now and at each tick of `period`, until it breaks or the future is dropped. The job keeps its blocking
/// thread, because waking a worker before and after each run would cost an idle node more than the job itself.
pub(crate) async fn repeat(period: Duration, mut job: impl FnMut() -> ControlFlow<()> + Send + 'static) {
    // A crossbeam channel would spin before each wait.
    let (_is_wanted, dropped) = sync_channel::<()>(1);
    run(move || {
        while job().is_continue() {
            if dropped.recv_timeout(ticks::until_next(period)) != Err(RecvTimeoutError::Timeout) {
                return;
            }
        }
    })
    .await;
}

/// Limits how many blocking threads one kind of request can occupy. Clones share the limit.
#[derive(Debug, Clone)]
pub(crate) struct ThreadLimit(Arc<Semaphore>);

impl ThreadLimit {
    pub(crate) fn new(threads: usize) -> Self {
        Self(Arc::new(Semaphore::new(threads)))
    }

    /// Runs `job` once a thread is free. The job counts until it ends, even if its caller stops waiting.
    pub(crate) async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let permit = Arc::clone(&self.0).acquire_owned().await.expect("the semaphore is never closed");
        run(move || {
            let value = job();
            drop(permit);
            value
        })
        .await
    }
}

/// A value that a background task keeps measuring. While a measurement hangs, the previous value holds.
#[derive(Debug)]
pub(crate) struct Polled<T>(watch::Receiver<T>);

impl<T: Copy + Send + Sync + 'static> Polled<T> {
    /// Takes the first measurement on the calling thread, so only startup may call this. The task ends when the value
    /// is dropped.
    pub(crate) fn start(measure: impl Fn() -> T + Send + 'static) -> Self {
        let (sender, receiver) = watch::channel(measure());
        crate::tasks::spawn(async move {
            ticks::sleep(POLL_INTERVAL).await;
            let publish = move || match sender.send(measure()) {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            };
            repeat(POLL_INTERVAL, publish).await;
        });
        Self(receiver)
    }

    /// Returns the result of the last measurement that has ended.
    pub(crate) fn latest(&self) -> T {
        *self.0.borrow()
    }
}

#[cfg(test)]
mod tests {
    use crossbeam_channel::bounded;
    use synod_test_features::async_wait::until;

    use super::*;

    #[tokio::test]
    async fn an_abandoned_job_counts_against_the_limit_until_it_ends() {
        let limit = ThreadLimit::new(1);
        let (release, held) = bounded::<()>(0);
        let abandoned = tokio::time::timeout(Duration::ZERO, limit.run(move || held.recv())).await;
        assert!(abandoned.is_err());
        assert_eq!(limit.0.available_permits(), 0);
        drop(release);
        assert_eq!(limit.run(|| 7).await, 7);
    }

    #[tokio::test]
    async fn a_repeated_job_ends_when_its_future_is_dropped() {
        let (runs, ran) = bounded(1);
        let repeating = tokio::spawn(repeat(Duration::from_hours(1), move || {
            runs.send(()).unwrap();
            ControlFlow::Continue(())
        }));
        until("the first run", async || ran.try_recv().is_ok()).await;
        repeating.abort();
        until("the job's end", async || ran.try_recv().is_err_and(|error| error.is_disconnected())).await;
    }

    #[tokio::test]
    async fn a_poller_keeps_its_last_value_while_a_measurement_hangs() {
        let (results, next_result) = bounded(1);
        let (begin, begun) = bounded(2);
        results.send(1).unwrap();
        let polled = Polled::start(move || {
            let _ = begin.try_send(());
            next_result.recv().ok()
        });
        until("the second measurement", async || begun.is_full()).await;
        assert_eq!(polled.latest(), Some(1));
        results.send(2).unwrap();
        until("the new value", async || polled.latest() == Some(2)).await;
    }
}
