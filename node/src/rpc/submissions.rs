//! Passes clients' transactions to the backend in order, and recovers Ethereum senders on a bounded thread pool.
//!
//! Recovering a sender is too slow for the async workers, which also handle consensus votes. Each HTTP request
//! and each WebSocket therefore has a queue, from which one pool thread at a time takes a chunk:
//!
//! ```text
//!   handler ──► the connection's queue ──► pool thread: recover, start the submission ──► handler awaits it
//! ```
//!
//! The pool thread starts the submissions itself. If the handlers did, they would race with each other, and a
//! batch, which awaits its calls one by one, would need a disk sync for each transaction.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use synod_api::types::{ApiError, ErrorCode, SubmitView};
use tokio::sync::oneshot;

use super::backend::ResponseFuture;
use super::readers::Readers;
use crate::serving::budget::{Budget, Claim};
use crate::serving::client::Client;

/// The number of transactions that a thread takes from one queue before other queues get their turn. Smaller
/// chunks interleave the clients' batches, which then all finish together and leave the threads idle.
const CHUNK: usize = 128;
/// The memory that a queued transaction uses in addition to its encoding, in bytes.
const ENTRY_OVERHEAD_BYTES: usize = 512;

type Response = Result<SubmitView, ApiError>;

/// A call of `TransactionApi::submit`. Its first poll fixes the transaction's place in the mempool's queue.
pub(super) type Submission = ResponseFuture<'static, SubmitView>;
/// The work that a pool thread does before a transaction is submitted, such as recovering its sender.
pub(super) type Preparation = Box<dyn FnOnce() -> Result<Submission, ApiError> + Send>;

/// The threads and the memory that the submission queues of all connections share.
#[derive(Debug)]
pub(super) struct RecoveryPool {
    threads: Arc<Readers>,
    /// The limits on requests are not enough, because a transaction stays queued if its client disconnects.
    queued_bytes: Budget,
}

/// The transactions of one HTTP request or WebSocket that have not reached the backend yet.
#[derive(Default)]
pub(super) struct SubmissionQueue(Mutex<QueueState>);

#[derive(Default)]
struct QueueState {
    entries: VecDeque<Entry>,
    /// True while a task runs [`drain`] on this queue.
    is_draining: bool,
}

struct Entry {
    prepare: Preparation,
    reply: oneshot::Sender<Result<Submission, ApiError>>,
    _memory: Claim,
}

impl RecoveryPool {
    pub(super) fn new(threads: usize, queued_bytes: usize) -> Self {
        Self { threads: Arc::new(Readers::new(threads, 0)), queued_bytes: Budget::new(queued_bytes) }
    }

    /// Prepares and submits a transaction of `bytes` bytes, after the earlier transactions in `queue`. The
    /// transaction joins the queue at the first poll.
    pub(super) async fn submit(
        &self,
        client: &Client,
        queue: &Arc<SubmissionQueue>,
        bytes: usize,
        prepare: Preparation,
    ) -> Response {
        let mut memory = self.queued_bytes.empty_claim(client);
        if !memory.try_grow(bytes + ENTRY_OVERHEAD_BYTES) {
            let sentence = "too many transactions are waiting for their signatures to be checked";
            return Err(ApiError::new(ErrorCode::Busy, sentence).hint("submit the transaction again later"));
        }
        let (reply, started) = oneshot::channel();
        let was_idle = queue.push(Entry { prepare, reply, _memory: memory });
        if was_idle {
            crate::tasks::spawn(drain(Arc::clone(&self.threads), client.clone(), Arc::clone(queue)));
        }
        let submission = started.await.map_err(|_| ApiError::internal())??;
        submission.await
    }
}

impl SubmissionQueue {
    /// Returns true if all transactions of this queue have reached the backend or have been rejected.
    pub(super) fn is_idle(&self) -> bool {
        !self.state().is_draining
    }

    /// Appends an entry. Returns true if the queue was idle, in which case the caller must start [`drain`].
    fn push(&self, entry: Entry) -> bool {
        let mut state = self.state();
        state.entries.push_back(entry);
        !std::mem::replace(&mut state.is_draining, true)
    }

    /// Removes the oldest entries. If there are none, the queue becomes idle and frees its buffer.
    fn next_chunk(&self) -> Option<Vec<Entry>> {
        let mut state = self.state();
        if state.entries.is_empty() {
            *state = QueueState::default();
            return None;
        }
        let count = state.entries.len().min(CHUNK);
        Some(state.entries.drain(..count).collect())
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for SubmissionQueue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SubmissionQueue").finish_non_exhaustive()
    }
}

/// Submits the transactions in `queue`, one chunk at a time, until the queue is empty.
async fn drain(threads: Arc<Readers>, client: Client, queue: Arc<SubmissionQueue>) {
    while let Some(chunk) = queue.next_chunk() {
        // The memory budget bounds the waiting queues, so the pool's limit on waiting calls need not apply.
        match threads.acquire_thread(&client, true).await {
            Ok(seat) => {
                let submitted = seat.run(move || {
                    submit_chunk(chunk);
                    Ok(())
                });
                // A panic drops the chunk's reply channels, which fails its calls with an internal error.
                let _ = submitted.await;
            }
            Err(busy) => {
                for entry in chunk {
                    let _ = entry.reply.send(Err(busy.clone()));
                }
            }
        }
    }
}

fn submit_chunk(chunk: Vec<Entry>) {
    // Prepare all transactions first, so that they reach the mempool together and share a disk sync.
    let mut prepared = Vec::with_capacity(chunk.len());
    for entry in chunk {
        prepared.push(((entry.prepare)(), entry.reply));
    }
    for (submission, reply) in prepared {
        // The client may have disconnected.
        let _ = reply.send(submission.map(poll_once));
    }
}

/// Polls a submission once. No wake-up is lost, because the handler polls it again with its own waker.
fn poll_once(mut submission: Submission) -> Submission {
    match submission.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(response) => Box::pin(std::future::ready(response)),
        Poll::Pending => submission,
    }
}
