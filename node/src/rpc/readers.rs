//! A bounded pool of threads for reads, so that a slow disk never blocks the async executor.

use std::any::Any;

use synod_api::types::ApiError;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::shares::{Permit, Shares, busy};
use crate::serving::client::Client;

/// A pool of reader threads on top of tokio's blocking pool. It limits the number of concurrent RPC reads,
/// and the number of calls queued for a thread.
#[derive(Debug)]
pub(super) struct Readers {
    /// The node's runtime, which waits for the reads when the node stops.
    runtime: Handle,
    seats: Shares,
    queue: Semaphore,
}

/// A permit to run one read on the thread pool.
pub(super) struct Seat<'a> {
    seat: OwnedSeat,
    _place: Option<SemaphorePermit<'a>>,
}

/// A [`Seat`] that has left the queue of waiting calls, and so borrows nothing.
pub(super) struct OwnedSeat {
    runtime: Handle,
    permit: Permit,
}

impl Readers {
    pub(super) fn new(threads: usize, waiting: usize) -> Self {
        Self {
            runtime: Handle::current(),
            seats: Shares::new(threads),
            queue: Semaphore::new(threads + waiting),
        }
    }

    /// Waits for a free reader thread, or fails with `busy` if too many calls are already waiting. `has_turn`
    /// marks a call that already counts against its WebSocket's own concurrency limit. Such a call is exempt
    /// from the limit on waiting calls.
    pub(super) async fn acquire_thread(&self, client: &Client, has_turn: bool) -> Result<Seat<'_>, ApiError> {
        let place = (!has_turn).then(|| self.queue.try_acquire()).transpose().map_err(|_| busy())?;
        let permit = self.seats.acquire(client).await?;
        Ok(Seat { seat: OwnedSeat { runtime: self.runtime.clone(), permit }, _place: place })
    }
}

/// A read whose closure and result types are hidden, so that tokio's task code is compiled only once.
type BoxedRead = Box<dyn FnOnce() -> Result<BoxedValue, ApiError> + Send>;
type BoxedValue = Box<dyn Any + Send>;

impl Seat<'_> {
    /// Runs `read` like [`OwnedSeat::run`].
    pub(super) async fn run<T, F>(self, read: F) -> Result<T, ApiError>
    where
        T: Send + 'static,
        F: FnOnce() -> Result<T, ApiError> + Send + 'static,
    {
        let Self { seat, _place } = self;
        seat.run(read).await
    }

    pub(super) fn into_owned(self) -> OwnedSeat {
        self.seat
    }
}

impl OwnedSeat {
    /// Runs `read` on a blocking thread. A panic fails only this call, with an internal error.
    pub(super) async fn run<T, F>(self, read: F) -> Result<T, ApiError>
    where
        T: Send + 'static,
        F: FnOnce() -> Result<T, ApiError> + Send + 'static,
    {
        let read: BoxedRead = Box::new(move || read().map(|value| Box::new(value) as BoxedValue));
        let value = self.run_boxed(read).await?;
        Ok(*value.downcast::<T>().expect("the read returned a value of this type"))
    }

    async fn run_boxed(self, read: BoxedRead) -> Result<BoxedValue, ApiError> {
        let Self { runtime, permit } = self;
        let reading = runtime.spawn_blocking(move || {
            let answer = read();
            drop(permit);
            answer
        });
        match reading.await {
            Ok(answer) => answer,
            Err(error) => {
                tracing::error!(%error, "an RPC read failed");
                Err(ApiError::internal())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_api::types::ErrorCode;
    use synod_test_features::async_wait::until;
    use synod_test_features::wait::DEADLINE;

    use super::*;
    use std::sync::Arc;
    use std::sync::mpsc::sync_channel;

    impl Readers {
        async fn run(
            &self,
            read: impl FnOnce() -> Result<u8, ApiError> + Send + 'static,
        ) -> Result<u8, ApiError> {
            self.acquire_thread(&Client::Named("one".into()), false).await?.run(read).await
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn reads_are_bounded_and_a_panic_ends_one_call() {
        let readers = Arc::new(Readers::new(1, 1));
        let (entered, inside) = sync_channel::<()>(1);
        let (release, held) = sync_channel::<()>(0);
        let first = tokio::spawn({
            let readers = Arc::clone(&readers);
            async move {
                readers
                    .run(move || {
                        entered.send(()).unwrap();
                        let _ = held.recv();
                        Ok(1)
                    })
                    .await
            }
        });
        tokio::task::spawn_blocking(move || inside.recv_timeout(DEADLINE).unwrap()).await.unwrap();
        let second = tokio::spawn({
            let readers = Arc::clone(&readers);
            async move { readers.run(|| Ok(2)).await }
        });
        until("the second read to queue", async || readers.queue.available_permits() == 0).await;
        assert_eq!(readers.run(|| Ok(3)).await.unwrap_err().code, ErrorCode::Busy);
        drop(release);
        assert_eq!((first.await.unwrap(), second.await.unwrap()), (Ok(1), Ok(2)));
        let panicked = readers.run(|| -> Result<u8, ApiError> { panic!("on purpose") }).await;
        assert_eq!(panicked.unwrap_err().code, ErrorCode::Internal);
        assert_eq!(readers.run(|| Ok(4)).await, Ok(4));
    }
}
