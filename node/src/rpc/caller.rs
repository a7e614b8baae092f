//! The client of a call, and its share of the node.
//!
//! Over HTTP a connection has one call in progress. A WebSocket may have hundreds, and a thousand subscriptions. They
//! take turns, so that a socket keeps other clients waiting no longer than two connections would.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jsonrpsee::server::{BoundedSubscriptions, ConnectionId, MethodSink};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::limits::RpcLimits;
use super::stream::Outbox;
use super::tokens::Pass;
use super::types::{ErrorCode, Refusal};

/// How many of a socket's calls in one lane may run, or wait for a thread.
const TURNS: usize = 2;
/// The pause before a call or a subscription checks again for room.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

/// The client of a call; each call carries it.
#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) pass: Pass,
    pub(super) outbox: Arc<Outbox>,
    /// `None` over HTTP.
    pub(super) socket: Option<Arc<Socket>>,
    pub(super) is_in_batch: bool,
    /// Whether the call needs capacity for a response of any size before it runs.
    pub(super) expects_large: bool,
}

/// Kinds of work that do not wait behind each other.
#[derive(Debug, Clone, Copy)]
pub(super) enum Lane {
    LookUps,
    Reads,
    Executions,
    Subscriptions,
}

/// The state of one WebSocket.
#[derive(Debug)]
pub(super) struct Socket {
    pub(super) id: ConnectionId,
    /// Takes the messages of subscriptions.
    pub(super) sink: MethodSink,
    pub(super) subscriptions: BoundedSubscriptions,
    /// The bytes that the filters of further subscriptions may have.
    pub(super) filter_bytes: Arc<Semaphore>,
    /// One batch runs at a time, since its answers stay in memory until its end.
    pub(super) batch: Semaphore,
    /// The turns of calls with many parameters.
    pub(super) complex: Semaphore,
    turns: [Semaphore; 4],
    /// How long a call waits for room. Clients that read nothing are closed by then.
    patience: Duration,
}

impl Socket {
    pub(super) fn new(sink: MethodSink, limits: &RpcLimits) -> Self {
        static OPENED: AtomicUsize = AtomicUsize::new(0);
        Self {
            id: ConnectionId(OPENED.fetch_add(1, Ordering::Relaxed)),
            sink,
            subscriptions: BoundedSubscriptions::new(limits.subscriptions),
            filter_bytes: Arc::new(Semaphore::new(limits.filter_bytes_of_one)),
            batch: Semaphore::new(1),
            complex: Semaphore::new(TURNS),
            turns: std::array::from_fn(|_| Semaphore::new(TURNS)),
            patience: limits.stall_timeout,
        }
    }
}

impl Caller {
    /// Waits for a turn in this lane. A call over HTTP needs none.
    pub(super) async fn turn(&self, lane: Lane) -> Option<SemaphorePermit<'_>> {
        self.socket.as_ref()?.turns[lane as usize].acquire().await.ok()
    }

    /// Whether there is room for another answer.
    pub(super) fn has_room(&self) -> bool {
        if !self.expects_large && self.outbox.has_room_for_small() {
            return true;
        }
        if self.is_in_batch { self.outbox.has_room_for_batch() } else { self.outbox.has_room() }
    }

    /// Returns when there is room for another answer. A WebSocket's call waits for it, since the client may be reading.
    /// A call in a batch does not: the batch's own answers may be what takes the room.
    pub(super) async fn room(&self) -> Result<(), Refusal> {
        let patience = self.socket.as_ref().filter(|_| !self.is_in_batch).map(|socket| socket.patience);
        let begun = Instant::now();
        while !self.has_room() {
            if patience.is_none_or(|patience| begun.elapsed() >= patience) {
                return Err(share_used());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// The error for a large response that does not fit into its caller's share.
pub(super) fn share_used() -> Refusal {
    Refusal::new(ErrorCode::Busy, "unread responses have used up this caller's share of the node's memory")
        .hint("read earlier responses, then call again")
}
