//! Lets slow transfers continue, and keeps them from starving other peers.
//!
//! The deadline of a transfer measures lack of progress (`frame`), so a large transfer on a slow link can take
//! minutes. Meanwhile it holds a part of a capacity that all peers share, such as memory or request slots. A
//! few peers could trickle data to hold all of it. A slow transfer therefore continues only while some of that
//! capacity is free.

use super::kind::Subject;
use super::lock::lock;
use libp2p::futures::AsyncRead;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a download counts as long.
const LONG_DOWNLOAD: Duration = Duration::from_secs(1);
/// The longest time that a node spends on one piece of a series before it requests the next.
const PAUSE_BETWEEN_DOWNLOADS: Duration = Duration::from_secs(10);

/// How many request timeouts a download may go without progress.
///
/// On a slow link, a healthy stream stands still for a long time. The sender may continue only after the receiver
/// has read 128 KiB, and the data can wait behind 256 KiB of another stream. At 128 kbit/s, that is 24 seconds
/// even if no other connection shares the link.
const DOWNLOAD_STALL_FACTOR: u32 = 6;

/// Returns true if responses of this kind can be large, so that only a lack of progress ends their transfer.
pub(super) fn is_download(subject: Subject) -> bool {
    matches!(subject, Subject::Sync | Subject::Pool | Subject::Genesis)
}

/// Returns how long a request of this kind may make no progress.
pub(super) fn stall_limit(subject: Subject, request_timeout: Duration) -> Duration {
    if is_download(subject) { request_timeout.saturating_mul(DOWNLOAD_STALL_FACTOR) } else { request_timeout }
}

/// The downloads from one peer that have been running for a while, and therefore probably fill the link.
#[derive(Default)]
pub(super) struct LongDownloads {
    running: AtomicUsize,
    last_ended: Mutex<Option<Instant>>,
}

/// One of the [`LongDownloads`], until it is dropped.
struct LongDownload<'a>(&'a LongDownloads);

impl LongDownloads {
    pub(super) fn is_any_running(&self) -> bool {
        self.running.load(Ordering::Relaxed) > 0
    }

    /// Returns true if a long download is running, or has ended so recently that the next one may be about to begin.
    pub(super) fn is_any_recent(&self, now: Instant) -> bool {
        self.is_any_running()
            || lock(&self.last_ended).is_some_and(|ended| now < ended + PAUSE_BETWEEN_DOWNLOADS)
    }

    /// Runs `download`, and counts it once it has taken [`LONG_DOWNLOAD`].
    pub(super) async fn track<T>(&self, download: impl Future<Output = T>) -> T {
        let mut download = pin!(download);
        if let Ok(done) = timeout(LONG_DOWNLOAD, &mut download).await {
            return done;
        }
        self.running.fetch_add(1, Ordering::Relaxed);
        let _counted = LongDownload(self);
        download.await
    }

    /// Waits for `message` from the same peer. Returns `None` after `time_limit`, unless a long download is running,
    /// behind whose data the message may be queued.
    pub(super) async fn wait_with_extended_timeout<T>(
        &self,
        time_limit: Duration,
        message: impl Future<Output = T>,
    ) -> Option<T> {
        let mut message = pin!(message);
        loop {
            match timeout(time_limit, &mut message).await {
                Ok(done) => return Some(done),
                Err(_) if self.is_any_running() => {}
                Err(_) => return None,
            }
        }
    }
}

impl Drop for LongDownload<'_> {
    fn drop(&mut self) {
        *lock(&self.0.last_ended) = Some(Instant::now());
        self.0.running.fetch_sub(1, Ordering::Relaxed);
    }
}

/// How much of a response has arrived, for another task to read.
#[derive(Default)]
pub(super) struct Progress {
    length: AtomicUsize,
    received: AtomicUsize,
}

/// A stream that adds the bytes read to a [`Progress`].
pub(super) struct Counted<'a, S> {
    stream: S,
    progress: &'a Progress,
}

impl Progress {
    /// Returns the length of the response, or 0 until the peer has announced it.
    pub(super) fn length(&self) -> usize {
        self.length.load(Ordering::Relaxed)
    }

    pub(super) fn received(&self) -> usize {
        self.received.load(Ordering::Relaxed)
    }

    /// Starts counting a response of `length` bytes, which is read from the returned stream.
    pub(super) fn start_counting<S>(&self, stream: S, length: usize) -> Counted<'_, S> {
        self.length.store(length, Ordering::Relaxed);
        Counted { stream, progress: self }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Counted<'_, S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let bytes = ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.progress.received.fetch_add(bytes, Ordering::Relaxed);
        Poll::Ready(Ok(bytes))
    }
}

/// Runs `transfer`. Abandons it and returns `None` if `capacity` is exhausted after the `guaranteed` time.
pub(super) async fn run_unless_contended<T>(
    capacity: &Semaphore,
    guaranteed: Duration,
    transfer: impl Future<Output = T>,
) -> Option<T> {
    let contended = async {
        sleep(guaranteed).await;
        // A waiting task takes all free permits, even if it needs more.
        while capacity.available_permits() > 0 {
            sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        done = transfer => Some(done),
        () = contended => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;
    use synod_test_features::wait::DEADLINE;

    #[tokio::test]
    async fn a_message_may_be_late_only_while_a_long_download_runs() {
        let downloads = LongDownloads::default();
        let limit = Duration::from_millis(5);
        let late_message = async {
            while !downloads.is_any_running() {
                sleep(limit).await;
            }
            downloads.wait_with_extended_timeout(limit, sleep(4 * limit)).await
        };
        let begun = Instant::now();
        assert!(!downloads.is_any_recent(begun));
        assert_eq!(downloads.track(late_message).await, Some(()));
        assert!(downloads.is_any_recent(begun));
        assert!(!downloads.is_any_recent(Instant::now() + PAUSE_BETWEEN_DOWNLOADS));
        assert_eq!(downloads.wait_with_extended_timeout(limit, pending::<()>()).await, None);
    }

    #[tokio::test]
    async fn a_slow_transfer_continues_until_another_one_waits_for_its_capacity() {
        let capacity = Semaphore::new(10);
        let held = capacity.acquire_many(7).await.unwrap();
        let slow = sleep(Duration::from_millis(50));
        assert_eq!(run_unless_contended(&capacity, Duration::ZERO, slow).await, Some(()));

        let endless = async {
            assert_eq!(run_unless_contended(&capacity, Duration::ZERO, pending::<()>()).await, None);
            drop(held);
        };
        let both = async { tokio::join!(endless, capacity.acquire_many(7)) };
        assert!(timeout(DEADLINE, both).await.is_ok());
    }
}
