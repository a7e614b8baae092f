//! Implements `synod_subscribe`, which streams events over WebSocket. Each event has a cursor from which the
//! client can resume on another connection or another node. [`super::subscriber`] sends the events.

use std::collections::BTreeSet;
use std::sync::Arc;

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::{PendingSubscriptionSink, RpcModule};
use jsonrpsee::types::{Extensions, Params};
use synod_api::types::{ApiError, Cursor, Event, EventKind, LogsFilter, SubscribeOptions, Topic};
use synod_types::Address;

use super::arguments::Arguments;
use super::backend::{Backend, Boundary, ChangesQuery};
use super::caller::{Caller, Lane};
use super::context::Context;
use super::contracts::{check_filter_limits, filter_bytes, too_many_values_error};
use super::methods::{SUBSCRIBE, UNSUBSCRIBE};
use super::subscriber::{Steps, Subscriber};

/// The number of block events that a subscription reads from the backend per query.
const STEPS: usize = 64;
/// The number of blocks that a subscription to transactions or logs reads per backend query. It is low
/// because one block can have up to 10,000 transactions.
const STEPS_WITH_TRANSACTIONS: usize = 1;

pub(super) fn register(module: &mut RpcModule<Context>) -> Result<(), RegisterMethodError> {
    module.register_subscription(SUBSCRIBE.name, "synod_subscription", UNSUBSCRIBE.name, serve)?;
    Ok(())
}

async fn serve(
    params: Params<'static>,
    pending: PendingSubscriptionSink,
    context: Arc<Context>,
    extensions: Extensions,
) {
    let opened = Subscription::open(params, &context, extensions.get()).await;
    let bytes = opened.as_ref().map(|(subscription, _)| subscription.memory_bytes()).map_err(ApiError::clone);
    let accepted = Subscriber::accept(pending, context, &extensions, bytes).await;
    let (Some(subscriber), Ok((subscription, cursor))) = (accepted, opened) else { return };
    let boundary = subscription.boundary();
    let followed = subscriber
        .stream_chain_changes(boundary, cursor, move |backend, after| {
            subscription.events_after(backend, after)
        })
        .await;
    if let Err(refusal) = followed {
        let end = serde_json::json!({ "kind": "ended", "code": refusal.code, "message": refusal.message });
        subscriber.send(&end).await;
    }
}

struct Subscription {
    topic: Topic,
    accounts: BTreeSet<Address>,
    /// The log filter, which is set only for the topic `logs`.
    filter: Option<LogsFilter>,
}

impl Subscription {
    /// Parses the parameters of `synod_subscribe`, and checks that the node still has the block from which
    /// the client wants to resume.
    async fn open(
        params: Params<'static>,
        context: &Context,
        caller: Option<&Arc<Caller>>,
    ) -> Result<(Self, Cursor), ApiError> {
        let mut arguments = Arguments::parse(&params, SUBSCRIBE.parameters)?;
        let topic = arguments.required()?;
        let options: SubscribeOptions = arguments.optional()?.unwrap_or_default();
        arguments.ensure_no_more()?;
        let most = context.limits.filter_values;
        if options.accounts.len() > most {
            return Err(too_many_values_error(format!("a subscription names at most {most} accounts")));
        }
        let filter = (topic == Topic::Logs).then(|| options.filter.unwrap_or_default());
        filter.as_ref().map_or(Ok(()), |filter| check_filter_limits(filter, most))?;
        let subscription = Self { topic, accounts: options.accounts.into_iter().collect(), filter };
        let tips = *context.backend.tips().borrow();
        let boundary = subscription.boundary();
        let after =
            options.cursor.unwrap_or(if boundary == Boundary::Settled { tips.settled } else { tips.head });
        let query = ChangesQuery { boundary, after, limit: 1, transactions: false, logs: None };
        let caller = caller.ok_or_else(ApiError::internal)?;
        let _turn = caller.acquire_call_permit(Lane::Reads).await;
        let backend = Arc::clone(&context.backend);
        context
            .thread_pool(Lane::Reads)
            .acquire_thread(&caller.pass.client, true)
            .await?
            .run(move || backend.changes(query))
            .await?;
        Ok((subscription, after))
    }

    fn boundary(&self) -> Boundary {
        if self.topic == Topic::Settled { Boundary::Settled } else { Boundary::Head }
    }

    fn memory_bytes(&self) -> usize {
        self.accounts.len() * size_of::<Address>() + self.filter.as_ref().map_or(0, filter_bytes)
    }

    fn events_after(&self, backend: &dyn Backend, after: Cursor) -> Steps<Event> {
        let limit = match self.topic {
            Topic::Transactions | Topic::Logs => STEPS_WITH_TRANSACTIONS,
            Topic::Blocks | Topic::Settled => STEPS,
        };
        let boundary = self.boundary();
        let transactions = self.topic == Topic::Transactions;
        let events = backend.changes(ChangesQuery {
            boundary,
            after,
            limit,
            transactions,
            logs: self.filter.clone(),
        })?;
        let next = events.last().map(|last| last.cursor);
        Ok(next.map(|next| (next, events.into_iter().filter_map(|event| self.filter_event(event)).collect())))
    }

    /// Adapts an event to the subscription's topic and filter. Returns `None` if nothing in the event
    /// matches.
    fn filter_event(&self, mut event: Event) -> Option<Event> {
        match self.topic {
            Topic::Blocks => event.transactions = None,
            Topic::Settled => {
                event.transactions = None;
                event.kind = match event.kind {
                    EventKind::Block | EventKind::Settled => EventKind::Settled,
                    EventKind::Reverted | EventKind::SettledReversed => EventKind::SettledReversed,
                };
            }
            Topic::Logs => {
                event.logs.as_ref()?;
            }
            Topic::Transactions if self.accounts.is_empty() => {}
            Topic::Transactions => {
                let asked = |address: &Address| self.accounts.contains(address);
                let transactions = event.transactions.as_mut()?;
                transactions
                    .retain(|outcome| asked(&outcome.sender) || outcome.to.as_ref().is_some_and(asked));
                if transactions.is_empty() {
                    return None;
                }
            }
        }
        Some(event)
    }
}
