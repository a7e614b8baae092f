//! Polling filters, for clients that cannot subscribe. Each poll returns the changes since the previous poll.
//!
//! Like a subscription, a filter remembers the block up to which its client has seen the chain. A filter
//! expires after 5 minutes without a poll.
//!
//! Dropped events are reported as removed even if they precede the filter's creation. If a block was added
//! and dropped between two polls, its events appear and are removed again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use alloy_primitives::B256;
use serde::Serialize;
use serde_json::value::RawValue;
use synod_api::types::{ApiError, Cursor, ErrorCode, Event, EventKind};
use synod_types::TransactionId;
use tokio::sync::broadcast::{self, error::TryRecvError};

use super::Followers;
use super::blocks::find_transaction;
use super::logs::{self, ENVELOPE_BYTES, MOST, MOST_BYTES, TIME};
use super::receipt::LogAnswer;
use super::request::{Filter as EventFilter, Search};
use crate::rpc::backend::{Backend, Boundary, ChangesQuery};
use crate::rpc::caller::{Lane, response_budget_error};
use crate::rpc::context::{Answer, Call, json, json_within};
use crate::rpc::contracts::filter_bytes;
use crate::rpc::limits::RpcLimits;
use crate::rpc::server::random_id;
use crate::serving::client::Client;
use crate::serving::stream::SMALL_RESPONSE_BYTES;

/// The time after which a filter that its client has not polled is removed.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_mins(5);
/// The number of blocks that a filter reads from the backend per query.
const STEPS: usize = 64;
/// The bytes of a hash in a JSON list, rounded up.
const HASH_JSON_BYTES: usize = 70;

/// The installed polling filters, keyed by filter id.
#[derive(Debug)]
pub(super) struct Filters {
    table: Mutex<BTreeMap<String, Filter>>,
    /// The maximum number of installed filters. One remote client may use a quarter of this limit, and a
    /// quarter of `most_bytes`, which limits the total size of the filters' addresses and topics.
    most: usize,
    most_bytes: usize,
}

#[derive(Debug)]
struct Filter {
    follows: Follows,
    owner: Client,
    asked_at: Instant,
}

#[derive(Debug)]
enum Follows {
    Blocks(DeliveryCursor),
    Events(Search, DeliveryCursor),
    Arrivals(Arrivals),
}

/// The transactions that have entered the mempool since a filter's previous poll.
#[derive(Debug)]
struct Arrivals {
    receiver: broadcast::Receiver<TransactionId>,
    /// The transactions that did not fit into a response, at most one for each concurrent poll.
    deferred: VecDeque<TransactionId>,
    /// True if the filter returns whole transactions instead of their hashes.
    full: bool,
}

impl Arrivals {
    fn new(receiver: broadcast::Receiver<TransactionId>, full: bool) -> Self {
        Self { receiver, deferred: VecDeque::new(), full }
    }
}

/// The position in the chain up to which a filter has delivered its results.
#[derive(Debug, Clone, PartialEq)]
struct DeliveryCursor {
    cursor: Cursor,
    /// The number of abandoned branches that the filter has passed, or that are older than the filter.
    visited_branches: u64,
    /// The block whose logs did not all fit in the last response, and the number of its logs that were sent.
    unfinished: Option<(Box<Event>, usize)>,
}

impl From<Cursor> for DeliveryCursor {
    fn from(cursor: Cursor) -> Self {
        Self { cursor, visited_branches: 0, unfinished: None }
    }
}

/// A copy of a filter's kind and position, from which a poll continues.
enum FilterPosition {
    Blocks(DeliveryCursor),
    Events(Search, DeliveryCursor),
    Arrivals { full: bool },
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum FilterChanges {
    Blocks(Vec<B256>),
    Events(Vec<LogAnswer>),
    Arrivals(Vec<TransactionId>),
    Transactions(Vec<Box<RawValue>>),
}

pub(super) async fn new_block_filter(call: Call<'_>) -> Answer {
    install_filter(call, |context| Follows::Blocks(context.tips().borrow().head.into()))
}

pub(super) async fn new_pending_transaction_filter(mut call: Call<'_>) -> Answer {
    let full = call.arguments.optional()?.unwrap_or(false);
    install_filter(call, |backend| Follows::Arrivals(Arrivals::new(backend.arrivals(), full)))
}

pub(super) async fn new_log_filter(mut call: Call<'_>) -> Answer {
    let filter: EventFilter = call.arguments.required()?;
    let search = filter.into_search(call.limits().filter_values)?;
    logs::require_unpruned(call.backend(), search.from)?;
    install_filter(call, |backend| {
        let head = backend.tips().borrow().head;
        Follows::Events(
            search,
            DeliveryCursor { visited_branches: backend.abandoned_branches(), ..head.into() },
        )
    })
}

fn install_filter(call: Call<'_>, follows: impl FnOnce(&dyn Backend) -> Follows) -> Answer {
    let followers = call.followers();
    let owner = call.client().clone();
    let follows = follows(&*call.into_context()?.backend);
    followers.filters.add(Filter { follows, owner, asked_at: Instant::now() }).map(|name| json(&name))
}

pub(super) async fn remove(mut call: Call<'_>) -> Answer {
    let name: String = call.arguments.required()?;
    let followers = call.followers();
    call.into_context()?;
    Ok(json(&followers.filters.table().remove(&name).is_some()))
}

/// Handles `eth_getFilterLogs`, which returns all logs that match a filter, including those returned by
/// earlier polls.
pub(super) async fn filter_logs(mut call: Call<'_>) -> Answer {
    let name: String = call.arguments.required()?;
    let FilterPosition::Events(filter, _) = call.followers().filters.touch_and_get_position(&name)? else {
        return Err(ApiError::new(ErrorCode::Malformed, "this filter is not a log filter"));
    };
    logs::respond(call, filter).await
}

/// Handles `eth_getFilterChanges`, which returns the changes since the previous poll.
pub(super) async fn changes(mut call: Call<'_>) -> Answer {
    let name: String = call.arguments.required()?;
    let followers = call.followers();
    let steps = call.into_steps()?;
    let available_bytes = steps.response_capacity_fn();
    let read = move |backend: &dyn Backend| {
        let most = available_bytes();
        let news = match followers.filters.touch_and_get_position(&name)? {
            FilterPosition::Arrivals { full: true } => followers
                .filters
                .take_pending_transactions(backend, &name, most)
                .map(FilterChanges::Transactions),
            FilterPosition::Arrivals { full: false } => Ok(FilterChanges::Arrivals(
                followers.filters.take_pending_transaction_ids(&name, most / HASH_JSON_BYTES),
            )),
            FilterPosition::Blocks(from) => followers.collect_changes(backend, &name, &from, None, most),
            FilterPosition::Events(filter, from) => {
                followers.collect_changes(backend, &name, &from, Some(&filter), most)
            }
        };
        match news {
            // The filter cannot continue without a gap. Clients recognise its end by this code and prefix.
            Err(refusal) if refusal.code == ErrorCode::CursorTooOld => {
                followers.filters.table().remove(&name);
                Err(ApiError::new(
                    ErrorCode::FilterNotFound,
                    format!("filter not found: {}", refusal.message),
                )
                .hint("create a new filter, and read the past events again with eth_getLogs"))
            }
            news => json_within(&news?, most),
        }
    };
    steps.run_on(Lane::Reads, read).await
}

impl Followers {
    /// Collects the new block hashes or logs for a polling filter, from position `from` up to the chain tip,
    /// and advances the filter. If the results exceed `answer_bytes`, the next poll continues where this one
    /// stopped, even within a block.
    fn collect_changes(
        &self,
        backend: &dyn Backend,
        name: &str,
        from: &DeliveryCursor,
        search: Option<&Search>,
        answer_bytes: usize,
    ) -> Result<FilterChanges, ApiError> {
        // An event's JSON has less than four times its size.
        let begun = Instant::now();
        let mut seen = from.clone();
        let mut room = MOST_BYTES.min(answer_bytes / 4);
        let mut steps = VecDeque::from_iter(seen.unfinished.take().map(|(step, sent)| (*step, sent)));
        let mut blocks = Vec::new();
        let mut events = Vec::new();
        loop {
            if steps.is_empty() {
                steps.extend(steps_after(backend, &mut seen, search)?.into_iter().map(|step| (step, 0)));
            }
            let Some((step, sent)) = steps.pop_front() else { break };
            seen.cursor = step.cursor;
            match search {
                Some(search) if search.covers(step.block.height, step.block.hash) => {
                    for (sent, event) in
                        (sent..).zip(self.events.logs_for_step(backend, &step, &search.events, sent)?)
                    {
                        if events.len() == MOST || (event.memory_bytes() > room && !events.is_empty()) {
                            seen.unfinished =
                                Some((Box::new(Event { logs: Some(Vec::new()), ..step }), sent));
                            break;
                        }
                        if event.memory_bytes() > room && answer_bytes == SMALL_RESPONSE_BYTES {
                            // The filter stays where it is, so that a later poll gets this event.
                            return Err(response_budget_error());
                        }
                        room = room.saturating_sub(event.memory_bytes());
                        events.push(event);
                    }
                }
                None if step.kind == EventKind::Block => blocks.push(step.block.hash.0),
                _ => {}
            }
            if seen.unfinished.is_some()
                || blocks.len() >= MOST.min(answer_bytes / HASH_JSON_BYTES)
                || begun.elapsed() > TIME
            {
                break;
            }
        }
        self.filters.advance(name, from, seen);
        Ok(if search.is_some() { FilterChanges::Events(events) } else { FilterChanges::Blocks(blocks) })
    }
}

fn steps_after(
    backend: &dyn Backend,
    seen: &mut DeliveryCursor,
    search: Option<&Search>,
) -> Result<Vec<Event>, ApiError> {
    // Read fewer blocks at a time for a log filter, because each step carries its block's logs.
    let (logs, limit) = search.map_or((None, STEPS), |search| (Some(search.events.clone()), STEPS / 8));
    let query =
        ChangesQuery { boundary: Boundary::Head, after: seen.cursor, limit, transactions: false, logs };
    match search {
        Some(_) => backend.changes_via_abandoned(query, &mut seen.visited_branches),
        None => backend.changes(query),
    }
}

impl Filter {
    fn memory_bytes(&self) -> usize {
        if let Follows::Events(search, _) = &self.follows { filter_bytes(&search.events) } else { 0 }
    }
}

impl Filters {
    pub(super) fn new(limits: &RpcLimits) -> Self {
        Self { table: Mutex::default(), most: limits.filters, most_bytes: limits.filter_bytes }
    }

    fn table(&self) -> MutexGuard<'_, BTreeMap<String, Filter>> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, filter: Filter) -> Result<String, ApiError> {
        let mut table = self.table();
        table.retain(|_, kept| filter.asked_at.duration_since(kept.asked_at) < IDLE_TIMEOUT);
        let fit = |owner: Option<&Client>, shares: usize| {
            let kept = table.values().filter(|kept| owner.is_none_or(|owner| kept.owner == *owner));
            let (count, bytes) = kept.fold((1, filter.memory_bytes()), |(count, bytes), kept| {
                (count + 1, bytes + kept.memory_bytes())
            });
            count <= self.most / shares && bytes <= self.most_bytes / shares
        };
        if !fit(None, 1) || !(filter.owner.is_local() || fit(Some(&filter.owner), 4)) {
            return Err(ApiError::new(ErrorCode::LimitExceeded, "too many filters")
                .hint("remove some with eth_uninstallFilter, or subscribe over WebSocket"));
        }
        let name = random_id();
        table.insert(name.clone(), filter);
        Ok(name)
    }

    /// Returns the position from which a filter's next poll continues, and resets the filter's expiry timer.
    fn touch_and_get_position(&self, name: &str) -> Result<FilterPosition, ApiError> {
        let mut table = self.table();
        let filter = table
            .get_mut(name)
            .filter(|kept| kept.asked_at.elapsed() < IDLE_TIMEOUT)
            .ok_or_else(not_found)?;
        filter.asked_at = Instant::now();
        Ok(match &filter.follows {
            Follows::Blocks(cursor) => FilterPosition::Blocks(cursor.clone()),
            Follows::Events(filter, cursor) => FilterPosition::Events(filter.clone(), cursor.clone()),
            Follows::Arrivals(arrivals) => FilterPosition::Arrivals { full: arrivals.full },
        })
    }

    /// Takes up to `most` new pending transaction ids from a filter. If the filter's buffer overflowed, the
    /// oldest ids are lost.
    fn take_pending_transaction_ids(&self, name: &str, most: usize) -> Vec<TransactionId> {
        let mut ids = Vec::new();
        if let Some(Filter { follows: Follows::Arrivals(arrivals), .. }) = self.table().get_mut(name) {
            while ids.len() < most {
                match arrivals.deferred.pop_front().map_or_else(|| arrivals.receiver.try_recv(), Ok) {
                    Ok(id) => ids.push(id),
                    Err(TryRecvError::Lagged(_)) => {}
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
        }
        ids
    }

    /// Takes as many new pending transactions from a filter as fit into `answer_bytes`. A transaction that the node
    /// has dropped since its arrival is skipped.
    fn take_pending_transactions(
        &self,
        backend: &dyn Backend,
        name: &str,
        answer_bytes: usize,
    ) -> Result<Vec<Box<RawValue>>, ApiError> {
        let begun = Instant::now();
        let mut free_bytes = answer_bytes.saturating_sub(ENVELOPE_BYTES);
        let mut transactions = Vec::new();
        while transactions.len() < MOST && begun.elapsed() < TIME {
            let Some(id) = self.take_pending_transaction_ids(name, 1).pop() else { break };
            let found = find_transaction(backend, id)
                .and_then(|found| found.map(|transaction| json_within(&transaction, free_bytes)).transpose());
            match found {
                Ok(None) => {}
                Ok(Some(transaction)) => {
                    free_bytes = free_bytes.saturating_sub(transaction.get().len() + ",".len());
                    transactions.push(transaction);
                }
                Err(_) if !transactions.is_empty() => {
                    self.defer(name, id);
                    break;
                }
                Err(_) if answer_bytes == SMALL_RESPONSE_BYTES => {
                    self.defer(name, id);
                    return Err(response_budget_error());
                }
                // A transaction that fails on its own is not deferred, because it would block the filter forever.
                Err(refusal) => return Err(refusal),
            }
        }
        Ok(transactions)
    }

    /// Returns a pending transaction to a filter, so that the next poll begins with it.
    fn defer(&self, name: &str, id: TransactionId) {
        if let Some(Filter { follows: Follows::Arrivals(arrivals), .. }) = self.table().get_mut(name) {
            arrivals.deferred.push_front(id);
        }
    }

    /// Advances a filter from `from` to `to`, unless a concurrent poll has already moved it.
    fn advance(&self, name: &str, from: &DeliveryCursor, to: DeliveryCursor) {
        if let Some(Filter { follows: Follows::Blocks(cursor) | Follows::Events(_, cursor), .. }) =
            self.table().get_mut(name)
            && cursor == from
        {
            *cursor = to;
        }
    }
}

fn not_found() -> ApiError {
    ApiError::new(ErrorCode::FilterNotFound, "filter not found").hint("create a new filter")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_values_of_all_filters_are_bounded() {
        let filters = Filters::new(&RpcLimits { filter_bytes: 100, ..RpcLimits::default() });
        let add = |topics| {
            let mut search = Search::default();
            search.events.topics.push(vec![B256::ZERO; topics]);
            let follows = Follows::Events(
                search,
                Cursor { height: Default::default(), hash: Default::default() }.into(),
            );
            filters
                .add(Filter {
                    follows,
                    owner: Client::Address([127, 0, 0, 1].into()),
                    asked_at: Instant::now(),
                })
                .is_ok()
        };
        assert_eq!([2, 2, 1, 1, 0].map(add), [true, false, true, false, true]);
    }

    #[test]
    fn the_number_of_filters_is_bounded_and_unpolled_ones_expire() {
        const FILTERS: usize = 16;
        const FILTERS_OF_ONE: usize = 4;
        let filters = Filters::new(&RpcLimits { filters: FILTERS, ..RpcLimits::default() });
        let add = |owner: [u8; 4], asked_at| {
            let follows = Follows::Arrivals(Arrivals::new(broadcast::Sender::new(1).subscribe(), false));
            filters.add(Filter { follows, owner: Client::Address(owner.into()), asked_at })
        };
        let now = Instant::now();
        let first = add([10, 0, 0, 7], now).unwrap();
        assert!((1..FILTERS_OF_ONE).all(|_| add([10, 0, 0, 7], now).is_ok()));
        assert_eq!(add([10, 0, 0, 7], now).unwrap_err().code, ErrorCode::LimitExceeded);
        assert!((FILTERS_OF_ONE..FILTERS).all(|_| add([127, 0, 0, 1], now).is_ok()));
        assert_eq!(add([127, 0, 0, 1], now).unwrap_err().code, ErrorCode::LimitExceeded);
        assert!(filters.touch_and_get_position(&first).is_ok());
        // Later, only the filter with a recent request and the new one are left.
        filters.table().get_mut(&first).unwrap().asked_at = now + IDLE_TIMEOUT;
        add([127, 0, 0, 1], now + IDLE_TIMEOUT).unwrap();
        assert_eq!(filters.table().len(), 2);
        assert!(filters.touch_and_get_position("0x1").is_err());
    }
}
