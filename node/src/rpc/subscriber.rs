//! Sends the notifications of a subscription, for both `synod_subscribe` and `eth_subscribe`.
//!
//! A subscription stores only a cursor: the block up to which the subscriber has seen the chain. When the
//! chain advances, or the subscriber has read its notifications, the subscription queries the backend for the
//! steps from that cursor. A slow subscriber therefore loses nothing and needs no queue, and a reorganisation
//! arrives as reverted blocks followed by added blocks.
//!
//! A subscription holds one of its connection's permits from reading until its notifications are sent. A
//! connection's memory for notifications therefore does not grow with its number of subscriptions.

use std::sync::Arc;

use jsonrpsee::server::{PendingSubscriptionSink, SubscriptionSink};
use jsonrpsee::types::{ErrorObjectOwned, Extensions};
use serde::Serialize;
use serde_json::value::to_raw_value;
use synod_api::types::{ApiError, Cursor, ErrorCode};
use tokio::sync::OwnedSemaphorePermit;

use super::backend::{Backend, Boundary};
use super::caller::{Caller, Lane, PAUSE};
use super::context::{Context, json};
use crate::serving::stream::SMALL_RESPONSE_BYTES;

/// The sending side of one accepted subscription.
pub(super) struct Subscriber {
    context: Arc<Context>,
    pub(super) sink: SubscriptionSink,
    caller: Arc<Caller>,
    _filter_bytes: OwnedSemaphorePermit,
}

/// The result of advancing a subscription: the subscriber's new position in the chain and the notifications
/// to send, or `None` if the subscriber is up to date.
pub(super) type Steps<T> = Result<Option<(Cursor, Vec<T>)>, ApiError>;

impl Subscriber {
    /// Accepts a subscription if its filter fits in the connection's memory budget, and rejects it otherwise.
    /// Returns `None` if the subscription does not start.
    pub(super) async fn accept(
        pending: PendingSubscriptionSink,
        context: Arc<Context>,
        extensions: &Extensions,
        filter_bytes: Result<usize, ApiError>,
    ) -> Option<Self> {
        let admitted = filter_bytes.and_then(|bytes| {
            let caller: &Arc<Caller> = extensions.get().ok_or_else(ApiError::internal)?;
            let room = Arc::clone(&caller.socket.as_ref().ok_or_else(ApiError::internal)?.filter_bytes);
            let taken = room.try_acquire_many_owned(u32::try_from(bytes).unwrap_or(u32::MAX));
            Ok((Arc::clone(caller), taken.map_err(|_| too_many_values())?))
        });
        match admitted {
            // If the connection has closed, no response is needed.
            Ok((caller, taken)) => {
                Some(Self { context, sink: pending.accept().await.ok()?, caller, _filter_bytes: taken })
            }
            Err(refusal) => {
                pending.reject(refusal).await;
                None
            }
        }
    }

    /// Sends notifications for each chain change after `cursor`, until the subscriber disconnects or an error
    /// occurs.
    pub(super) async fn stream_chain_changes<T: Serialize + Send + Sync + 'static>(
        &self,
        boundary: Boundary,
        mut cursor: Cursor,
        steps: impl Fn(&dyn Backend, Cursor) -> Steps<T> + Send + Sync + 'static,
    ) -> Result<(), ApiError> {
        let mut tips = self.context.backend.tips();
        let steps = Arc::new(steps);
        while !self.sink.is_closed() {
            // Marked as seen before the request, so that a change in between is not missed.
            let ends = *tips.borrow_and_update();
            if cursor != if boundary == Boundary::Settled { ends.settled } else { ends.head } {
                let steps = Arc::clone(&steps);
                match self.query_and_notify(move |backend| steps(backend, cursor)).await {
                    Ok(None) => {}
                    Ok(Some(next)) => {
                        cursor = next;
                        continue;
                    }
                    Err(refusal) if refusal.code == ErrorCode::Busy => {
                        tokio::time::sleep(PAUSE).await;
                        continue;
                    }
                    Err(refusal) => return Err(refusal),
                }
            }
            tokio::select! {
                () = self.sink.closed() => {}
                changed = tips.changed() => if changed.is_err() { break },
            }
        }
        Ok(())
    }

    /// Runs the query `read` on a reader thread. The query yields notifications, which are sent to the
    /// subscriber, and a value such as the subscriber's new cursor, which is returned.
    pub(super) async fn query_and_notify<V: Send + 'static, T: Serialize + Send + Sync + 'static>(
        &self,
        read: impl FnOnce(&dyn Backend) -> Result<Option<(V, Vec<T>)>, ApiError> + Send + 'static,
    ) -> Result<Option<V>, ApiError> {
        let _turn = self.caller.acquire_call_permit(Lane::Subscriptions).await;
        if self.sink.is_closed() {
            return Ok(None);
        }
        let backend = Arc::clone(&self.context.backend);
        let seat = self
            .context
            .thread_pool(Lane::Subscriptions)
            .acquire_thread(&self.caller.pass.client, true)
            .await?;
        let Some((value, messages)) = seat.run(move || read(&*backend)).await? else { return Ok(None) };
        for message in &messages {
            self.send(message).await;
        }
        Ok(Some(value))
    }

    /// Tells an Ethereum client why its subscription has ended. No standard covers this, so the error is both
    /// where viem looks for it and, inside `params`, where jsonrpsee's clients do.
    pub(super) async fn send_error(&self, refusal: ApiError) {
        let Some(socket) = &self.caller.socket else { return };
        let error = ErrorObjectOwned::from(refusal);
        let notification = serde_json::json!({
            "jsonrpc": "2.0",
            "method": self.sink.method_name(),
            "params": { "subscription": self.sink.subscription_id(), "error": error },
            "error": error,
        });
        // The client may have left.
        let _ = socket.sink.send(json(&notification)).await;
    }

    /// Sends a notification once the connection's memory budget allows it, unless the subscriber has
    /// disconnected.
    pub(super) async fn send<T: Serialize>(&self, message: &T) {
        let Ok(message) = to_raw_value(message) else { return };
        let outbox = &self.caller.outbox;
        let bytes = message.get().len();
        let fits = || {
            (bytes <= SMALL_RESPONSE_BYTES && outbox.can_queue_small_response())
                || outbox.can_queue_response()
        };
        while !self.sink.is_closed() && !fits() {
            tokio::time::sleep(PAUSE).await;
        }
        outbox.add_unread(bytes);
        if self.sink.send(message).await.is_err() {
            outbox.subtract_written(bytes);
        }
    }
}

fn too_many_values() -> ApiError {
    ApiError::new(
        ErrorCode::LimitExceeded,
        "the subscriptions of this connection name too many values together",
    )
    .hint("end some, or open another connection")
}
