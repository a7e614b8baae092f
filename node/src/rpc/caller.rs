//! The per-connection state of an RPC caller, which limits the caller's share of the node's resources.
//!
//! An HTTP connection has one call in progress at a time. A WebSocket may have hundreds of calls and a
//! thousand subscriptions. These take turns, so that a WebSocket delays other clients no more than two HTTP
//! connections would.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jsonrpsee::server::{BoundedSubscriptions, ConnectionId, MethodSink};
use synod_api::types::{ApiError, ErrorCode};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::limits::RpcLimits;
use super::submissions::SubmissionQueue;
use super::tokens::Pass;
use crate::serving::stream::Outbox;

/// The maximum number of RPC calls from one WebSocket that may be running or waiting for a worker thread. It
/// applies separately to each kind of work, such as reads or contract execution.
const TURNS: usize = 2;
/// The interval at which a blocked call or subscription rechecks whether there is memory for its response.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

/// The client and connection from which an RPC call came. It is attached to every call.
#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) pass: Pass,
    pub(super) outbox: Arc<Outbox>,
    /// The state of the caller's WebSocket connection, or `None` over HTTP.
    pub(super) socket: Option<Arc<Socket>>,
    pub(super) submissions: Arc<SubmissionQueue>,
    pub(super) is_in_batch: bool,
    /// True if the call's response is expected to be large. The call then runs only when the caller's memory
    /// budget has capacity for such a response.
    pub(super) expects_large: bool,
}

/// The kinds of RPC work. Each kind is queued separately, so that slow calls do not delay fast calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    /// The sink to which subscriptions send their notifications.
    pub(super) sink: MethodSink,
    pub(super) subscriptions: BoundedSubscriptions,
    /// The remaining memory budget, in bytes, for the log filters of this connection's subscriptions.
    pub(super) filter_bytes: Arc<Semaphore>,
    /// Allows one batch request at a time, because a batch's responses stay in memory until it finishes.
    pub(super) batch: Semaphore,
    /// Limits the connection's concurrent calls that have very many parameter values.
    pub(super) complex: Semaphore,
    turns: [Semaphore; 4],
    /// How long an RPC call waits for the client to read earlier responses, which frees memory for the new
    /// response. A client that reads nothing is disconnected within this time.
    time_limit: Duration,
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
            time_limit: limits.stall_timeout,
        }
    }
}

impl Caller {
    /// Waits until this WebSocket is below its limit of concurrent calls for the kind of work `lane`, and
    /// returns a permit. Returns `None` over HTTP, where a connection has only one call at a time.
    pub(super) async fn acquire_call_permit(&self, lane: Lane) -> Option<SemaphorePermit<'_>> {
        self.socket.as_ref()?.turns[lane as usize].acquire().await.ok()
    }

    /// Returns true if the caller's memory budget has capacity for another response.
    pub(super) fn has_response_capacity(&self) -> bool {
        if !self.expects_large && self.outbox.can_queue_small_response() {
            return true;
        }
        if self.is_in_batch { self.outbox.can_run_batch_call() } else { self.outbox.can_queue_response() }
    }

    /// Ensures that the caller's memory budget for unread responses has capacity for another response.
    ///
    /// If the budget is full, a single call on a WebSocket waits for the client to read earlier responses. A
    /// call in a batch fails immediately, because the budget may be held by the batch's own responses, which
    /// are not sent until the batch ends.
    pub(super) async fn ensure_response_capacity(&self) -> Result<(), ApiError> {
        let time_limit =
            if self.is_in_batch { None } else { self.socket.as_ref().map(|socket| socket.time_limit) };
        let begun = Instant::now();
        while !self.has_response_capacity() {
            if time_limit.is_none_or(|time_limit| begun.elapsed() >= time_limit) {
                return Err(response_budget_error());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// Returns the error for a response that does not fit in the caller's memory budget.
pub(super) fn response_budget_error() -> ApiError {
    ApiError::new(ErrorCode::Busy, "unread responses have used up this caller's share of the node's memory")
        .hint("read earlier responses, then call again")
}
