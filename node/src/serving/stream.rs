//! Prevents a client that does not read its responses from exhausting the node's memory.
//!
//! Three rules apply to every HTTP and WebSocket connection:
//!
//! - Response bytes that have not been written to the socket are counted per connection, per caller and in
//!   total ([`Outbox`]). Above the shared limits, a connection gets only small responses.
//! - While writes to the socket are blocked, nothing is read from it.
//! - A socket whose writes stay blocked for too long is closed.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

use super::budget::{Budget, Claim};
use super::client::Client;

/// The size up to which an RPC response is exempt from the shared memory limit for unread responses. A client
/// that keeps reading always gets such responses, even if other clients have exhausted that limit.
pub(crate) const SMALL_RESPONSE_BYTES: usize = 64 * 1024;

/// Counts the bytes of responses that a connection's client has not read yet.
#[derive(Debug)]
pub(crate) struct Outbox {
    claim: Mutex<Claim>,
    /// A copy of the connection's unread byte count that can be read without the lock.
    own: Arc<AtomicUsize>,
    own_limit: usize,
    all_limit: usize,
}

impl Outbox {
    pub(crate) fn new(all: &Budget, client: &Client, own_limit: usize) -> Self {
        Self {
            claim: Mutex::new(all.empty_claim(client)),
            own: Arc::default(),
            own_limit,
            all_limit: all.limit(),
        }
    }

    /// Attributes the connection's unread bytes to `client`, once the caller has been authenticated.
    pub(crate) fn attribute_to_client(&self, client: &Client) {
        self.lock_claim().transfer(client);
    }

    /// Returns true if a response of any size may be queued. That requires the unread response bytes of both
    /// this connection and its caller to be below their limits.
    pub(crate) fn can_queue_response(&self) -> bool {
        self.own.load(Ordering::Relaxed) < self.own_limit && self.is_below_share()
    }

    /// Returns true if the unread responses on all of the caller's connections take less than the caller's
    /// fair share of the server's response memory.
    pub(crate) fn is_below_share(&self) -> bool {
        self.lock_claim().is_below_share(self.all_limit)
    }

    /// Returns true if the caller has enough response memory left to run another call of a batch. Batches may
    /// use only three quarters of the server's response memory, which leaves the rest for single calls. The
    /// per-connection limit does not apply, because a batch has its own size limit.
    pub(crate) fn can_run_batch_call(&self) -> bool {
        self.lock_claim().is_below_share(self.all_limit - self.all_limit / 4)
    }

    /// Returns true if this connection has few enough unread bytes to queue a small response. The result does
    /// not depend on other connections, so they cannot block small responses.
    pub(crate) fn can_queue_small_response(&self) -> bool {
        self.own.load(Ordering::Relaxed) < SMALL_RESPONSE_BYTES.min(self.own_limit)
    }

    /// Returns the counter of this connection's unread response bytes.
    pub(crate) fn unread_counter(&self) -> Arc<AtomicUsize> {
        Arc::clone(&self.own)
    }

    /// Adds a queued response to the count of unread bytes.
    pub(crate) fn add_unread(&self, bytes: usize) {
        self.update(|unread| unread + bytes);
    }

    /// Subtracts the bytes that were written to the socket from the count of unread response bytes. The count
    /// stops at zero, because the written bytes include HTTP headers and WebSocket framing that were never
    /// added.
    pub(crate) fn subtract_written(&self, bytes: usize) {
        self.update(|unread| unread.saturating_sub(bytes));
    }

    fn update(&self, change: impl FnOnce(usize) -> usize) {
        let mut claim = self.lock_claim();
        let unread = change(claim.amount());
        claim.resize(unread);
        self.own.store(unread, Ordering::Relaxed);
    }

    fn lock_claim(&self) -> MutexGuard<'_, Claim> {
        self.claim.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A stream that pauses reading while its writes are blocked, and fails if they stay blocked for too long.
#[derive(Debug)]
pub(crate) struct GuardedStream<S> {
    inner: S,
    outbox: Arc<Outbox>,
    stall_timeout: Duration,
    /// The timer that runs while writes are blocked. Only the writer polls it, so it holds the writer's
    /// waker.
    stalled: Option<Pin<Box<Sleep>>>,
    timed_out: bool,
    /// The waker of the task that is waiting to read.
    reader: Option<Waker>,
}

impl<S> GuardedStream<S> {
    pub(crate) fn new(inner: S, outbox: Arc<Outbox>, stall_timeout: Duration) -> Self {
        Self { inner, outbox, stall_timeout, stalled: None, timed_out: false, reader: None }
    }

    fn note_write_progress(&mut self) {
        self.stalled = None;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }

    /// Starts or polls the timeout for a blocked write.
    fn poll_stall_timeout<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        let deadline = self.stall_timeout;
        let sleep =
            self.stalled.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(Instant::now() + deadline)));
        ready!(sleep.as_mut().poll(context));
        self.timed_out = true;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client does not read its responses")))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for GuardedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.timed_out {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        let read = match self.stalled {
            Some(_) => Poll::Pending,
            None => Pin::new(&mut self.inner).poll_read(context, buffer),
        };
        if read.is_pending() {
            // If the socket stalls while this read waits, the timeout must wake it.
            self.reader = Some(context.waker().clone());
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for GuardedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.timed_out {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        match Pin::new(&mut self.inner).poll_write(context, bytes) {
            Poll::Ready(Ok(taken)) => {
                self.outbox.subtract_written(taken);
                self.note_write_progress();
                Poll::Ready(Ok(taken))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => self.poll_stall_timeout(context),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    fn outbox(all: &Budget) -> Arc<Outbox> {
        Arc::new(Outbox::new(all, &Client::Named("first".into()), 100))
    }

    #[test]
    fn responses_count_for_their_connection_and_caller_until_they_are_read() {
        let all = Budget::new(320);
        let [one, other, foreign] = [(); 3].map(|()| outbox(&all));
        foreign.attribute_to_client(&Client::Named("second".into()));
        one.add_unread(99);
        assert!(one.can_queue_response());
        one.add_unread(1);
        assert!(!one.can_queue_response() && other.can_queue_response() && one.can_run_batch_call());
        other.add_unread(20);
        assert!(
            !one.can_run_batch_call() && other.can_queue_response(),
            "batches leave capacity for single calls"
        );
        other.add_unread(40);
        assert!(!other.can_queue_response() && foreign.can_queue_response(), "a caller gets half");
        one.subtract_written(500);
        assert!(other.can_queue_response());
        one.add_unread(100);
        drop(one);
        assert!(other.can_queue_response());
    }

    #[tokio::test]
    async fn rpc_2_a_client_that_reads_no_responses_is_not_read_from_and_times_out() {
        let all = Budget::new(150);
        let (mut client, server) = duplex(16);
        let stream = GuardedStream::new(server, outbox(&all), Duration::from_millis(20));
        let (mut reading, mut writing) = tokio::io::split(stream);
        let writer = tokio::spawn(async move { writing.write_all(&[7; 64]).await });
        tokio::task::yield_now().await;
        client.write_all(b"hello").await.unwrap();
        let read = reading.read_exact(&mut [0; 5]).await;
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(writer.await.unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn reading_from_a_client_resumes_once_it_reads_its_responses() {
        let all = Budget::new(150);
        let (mut client, server) = duplex(16);
        let stream = GuardedStream::new(server, outbox(&all), Duration::from_hours(1));
        let (mut reading, mut writing) = tokio::io::split(stream);
        let writer = tokio::spawn(async move { writing.write_all(&[7; 64]).await });
        tokio::task::yield_now().await;
        client.write_all(b"hello").await.unwrap();
        let mut heard = [0; 5];
        let mut taken = [0; 64];
        let (read, took) = tokio::join!(reading.read_exact(&mut heard), client.read_exact(&mut taken));
        assert!(read.is_ok() && took.is_ok() && writer.await.unwrap().is_ok());
        assert_eq!((&heard, taken), (b"hello", [7; 64]));
    }
}
