//! A bounded pool of threads for reads, so that a slow disk never blocks the async executor.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::limits::THREAD_WAIT;
use super::types::{ErrorCode, Refusal};

/// The pool uses tokio's blocking threads. It bounds how many of them work for the RPC at once, and how many calls
/// wait for one.
#[derive(Debug)]
pub(super) struct Readers {
    seats: Arc<Semaphore>,
    queue: Semaphore,
}

/// A free thread of the pool.
pub(super) struct Seat<'a> {
    seat: OwnedSemaphorePermit,
    _place: Option<SemaphorePermit<'a>>,
}

impl Readers {
    pub(super) fn new(threads: usize, waiting: usize) -> Self {
        Self { seats: Arc::new(Semaphore::new(threads)), queue: Semaphore::new(threads + waiting) }
    }

    /// Waits for a thread. A call that has a WebSocket's turn needs no place in the queue, since turns are bounded, too.
    pub(super) async fn seat(&self, has_turn: bool) -> Result<Seat<'_>, Refusal> {
        let place = (!has_turn).then(|| self.queue.try_acquire()).transpose().map_err(|_| busy())?;
        let seat = tokio::time::timeout(THREAD_WAIT, Arc::clone(&self.seats).acquire_owned()).await;
        Ok(Seat { seat: seat.map_err(|_| busy())?.map_err(|_| Refusal::internal())?, _place: place })
    }
}

impl Seat<'_> {
    /// Runs `read` on this thread. A panic in it is a fault of the node and ends only the call.
    pub(super) async fn run<T, F>(self, read: F) -> Result<T, Refusal>
    where
        T: Send + 'static,
        F: FnOnce() -> Result<T, Refusal> + Send + 'static,
    {
        let Self { seat, _place } = self;
        let reading = tokio::task::spawn_blocking(move || {
            let answer = read();
            drop(seat);
            answer
        });
        match reading.await {
            Ok(answer) => answer,
            Err(error) => {
                tracing::error!(%error, "an RPC read failed");
                Err(Refusal::internal())
            }
        }
    }
}

fn busy() -> Refusal {
    Refusal::new(ErrorCode::Busy, "the node is answering too many reads").hint("try again shortly")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;

    impl Readers {
        async fn run(
            &self,
            read: impl FnOnce() -> Result<u8, Refusal> + Send + 'static,
        ) -> Result<u8, Refusal> {
            self.seat(false).await?.run(read).await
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
        tokio::task::spawn_blocking(move || inside.recv().unwrap()).await.unwrap();
        let second = tokio::spawn({
            let readers = Arc::clone(&readers);
            async move { readers.run(|| Ok(2)).await }
        });
        while readers.queue.available_permits() > 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(readers.run(|| Ok(3)).await.unwrap_err().code, ErrorCode::Busy);
        drop(release);
        assert_eq!((first.await.unwrap(), second.await.unwrap()), (Ok(1), Ok(2)));
        let panicked = readers.run(|| -> Result<u8, Refusal> { panic!("on purpose") }).await;
        assert_eq!(panicked.unwrap_err().code, ErrorCode::Internal);
        assert_eq!(readers.run(|| Ok(4)).await, Ok(4));
    }
}
