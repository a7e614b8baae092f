//! Implements `eth_subscribe` for new heads, contract logs and pending transactions over WebSocket.
//!
//! After a reorganisation, subscribers receive the heads of the new branch, and receive the logs of the old
//! branch again with `removed` set.

use std::sync::{Arc, Mutex, PoisonError};

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::{PendingSubscriptionSink, RpcModule};
use jsonrpsee::types::{Extensions, Params};
use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, BlockReference, Cursor, ErrorCode, Event, EventKind, LogsFilter};
use synod_types::TransactionId;
use tokio::sync::broadcast::{self, error::RecvError};

use super::Followers;
use super::block::BlockAnswer;
use super::blocks::find_transaction;
use super::receipt::LogAnswer;
use super::request::Filter;
use super::table::{SUBSCRIBE, UNSUBSCRIBE};
use super::transaction::TransactionAnswer;
use crate::rpc::arguments::Arguments;
use crate::rpc::backend::{Backend, Boundary, ChangesQuery};
use crate::rpc::context::Context;
use crate::rpc::contracts::filter_bytes;
use crate::rpc::subscriber::{Steps, Subscriber};

/// The maximum number of one block's logs that are buffered for a subscriber at a time.
const PART: usize = 4_000;

/// The part of a subscription's position that its cursor does not cover.
struct LogProgress {
    /// The block whose logs are being sent, and the number of logs sent so far.
    unfinished: Option<(Event, usize)>,
    /// The number of abandoned branches that the subscription has passed, or that are older than it.
    visited_branches: u64,
}

/// The topic of a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Topic {
    NewHeads,
    Logs,
    NewPendingTransactions,
}

/// The second parameter of `eth_subscribe`: a log filter, or a flag that requests full pending transactions.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Detail {
    Whole(bool),
    Events(Box<Filter>),
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Notification {
    Head(Box<BlockAnswer>),
    Event(LogAnswer),
    Id(TransactionId),
    Transaction(Box<TransactionAnswer>),
}

enum Subscription {
    /// Follows the chain from a cursor, sending the matching logs if there is a filter, and otherwise new
    /// heads.
    Chain(Cursor, Option<LogsFilter>),
    /// Follows the transactions that enter the mempool. The flag selects full transactions instead of ids.
    Arrivals(broadcast::Receiver<TransactionId>, bool),
}

pub(super) fn register(module: &mut RpcModule<Context>) -> Result<(), RegisterMethodError> {
    module.register_subscription(SUBSCRIBE.name, "eth_subscription", UNSUBSCRIBE.name, serve)?;
    Ok(())
}

async fn serve(
    params: Params<'static>,
    pending: PendingSubscriptionSink,
    context: Arc<Context>,
    extensions: Extensions,
) {
    let opened = parse_subscription(params, &context);
    let visited_branches = context.backend.abandoned_branches();
    let followers = Arc::clone(&context.followers);
    let bytes = match &opened {
        Ok(Subscription::Chain(_, Some(filter))) => Ok(filter_bytes(filter)),
        Ok(_) => Ok(0),
        Err(refusal) => Err(refusal.clone()),
    };
    let accepted = Subscriber::accept(pending, context, &extensions, bytes).await;
    let (Some(subscriber), Ok(subscription)) = (accepted, opened) else { return };
    let ended = match subscription {
        Subscription::Chain(cursor, filter) => {
            let progress = Mutex::new(LogProgress { unfinished: None, visited_branches });
            let steps = move |backend: &dyn Backend, after| {
                let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
                next_block_notifications(backend, &followers, after, filter.as_ref(), &mut progress)
            };
            subscriber.stream_chain_changes(Boundary::Head, cursor, steps).await
        }
        Subscription::Arrivals(arrivals, whole) => {
            stream_pending_transactions(&subscriber, arrivals, whole).await
        }
    };
    if let Err(refusal) = ended {
        subscriber.send_error(refusal).await;
    }
}

/// Parses the subscription's parameters and frees their text, which may be large and would otherwise live as
/// long as the subscription.
fn parse_subscription(params: Params<'static>, context: &Context) -> Result<Subscription, ApiError> {
    let mut arguments = Arguments::parse(&params, SUBSCRIBE.parameters)?;
    let topic: Topic = arguments.required()?;
    let detail: Option<Detail> = arguments.optional()?;
    arguments.ensure_no_more()?;
    let backend = &context.backend;
    let head = backend.tips().borrow().head;
    match (topic, detail) {
        (Topic::NewHeads, None | Some(Detail::Events(_))) => Ok(Subscription::Chain(head, None)),
        (Topic::Logs, None) => Ok(Subscription::Chain(head, Some(LogsFilter::default()))),
        (Topic::Logs, Some(Detail::Events(filter))) => {
            Ok(Subscription::Chain(head, Some(filter.into_search(context.limits.filter_values)?.events)))
        }
        (Topic::NewPendingTransactions, None) => Ok(Subscription::Arrivals(backend.arrivals(), false)),
        (Topic::NewPendingTransactions, Some(Detail::Whole(whole))) => {
            Ok(Subscription::Arrivals(backend.arrivals(), whole))
        }
        _ => Err(ApiError::new(ErrorCode::Malformed, "the second parameter does not fit this topic")),
    }
}

/// Returns the notifications for the next block that joins or leaves the chain, together with the new cursor.
fn next_block_notifications(
    backend: &dyn Backend,
    followers: &Followers,
    after: Cursor,
    filter: Option<&LogsFilter>,
    progress: &mut LogProgress,
) -> Steps<Notification> {
    let LogProgress { unfinished, visited_branches } = progress;
    let query = ChangesQuery {
        boundary: Boundary::Head,
        after,
        limit: 1,
        transactions: false,
        logs: filter.cloned(),
    };
    if unfinished.is_none() {
        let mut steps = match filter {
            Some(_) => backend.changes_via_abandoned(query, visited_branches)?,
            None => backend.changes(query)?,
        };
        *unfinished = steps.pop().map(|step| (step, 0));
    }
    let Some((step, sent)) = unfinished else { return Ok(None) };
    let news: Vec<Notification> = match filter {
        Some(filter) => followers
            .events
            .logs_for_step(backend, step, filter, *sent)?
            .take(PART)
            .map(Notification::Event)
            .collect(),
        None if step.kind == EventKind::Block => {
            let block = backend.whole_block(BlockReference::Hash(step.block.hash))?;
            vec![Notification::Head(Box::new(BlockAnswer::header_only(&block)))]
        }
        None => Vec::new(),
    };
    *sent += news.len();
    let finished = unfinished.take_if(|_| news.len() < PART);
    Ok(Some((finished.map_or(after, |(step, _)| step.cursor), news)))
}

/// Sends transactions as they enter the mempool, until the subscriber disconnects or an error occurs.
async fn stream_pending_transactions(
    subscriber: &Subscriber,
    mut arrivals: broadcast::Receiver<TransactionId>,
    whole: bool,
) -> Result<(), ApiError> {
    loop {
        let id = tokio::select! {
            () = subscriber.sink.closed() => return Ok(()),
            arrived = arrivals.recv() => match arrived {
                Ok(id) => id,
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return Ok(()),
            },
        };
        if !whole {
            subscriber.send(&Notification::Id(id)).await;
            continue;
        }
        // Skip a transaction that has already left the mempool, or that the node is too busy to look up.
        let news = |transaction| ((), vec![Notification::Transaction(Box::new(transaction))]);
        match subscriber.query_and_notify(move |backend| Ok(find_transaction(backend, id)?.map(news))).await {
            Err(refusal) if refusal.code != ErrorCode::Busy => return Err(refusal),
            _ => {}
        }
    }
}
