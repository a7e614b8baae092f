//! Serves polling filters and subscriptions. A node forgets its own at a revert, so the gateway keeps a cursor for
//! each, and reads the blocks after it.
//!
//! As on Hardhat Network, a revert moves the cursors back, and does not report the reverted logs as removed.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use alloy_primitives::B256;
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use tokio::sync::mpsc::Sender;

use crate::members::Members;
use crate::request::{Outcome, RpcError, decode_number, quantity};

/// The maximum number of filters and subscriptions.
const MAX_COUNT: usize = 1_024;
/// The maximum size of a log filter's JSON, in bytes.
const MAX_CRITERIA_BYTES: usize = 64 << 10;
/// The maximum number of blocks that are read at a time, and of unreported pending transactions.
const STEP: usize = 1_000;
/// The lifetime of a filter that is not polled.
const LIFETIME: Duration = Duration::from_mins(5);

/// What a filter or a subscription reports.
pub(crate) enum Topic {
    /// The logs that match these criteria.
    Logs(Value),
    Blocks,
    /// The hashes of sent transactions, or with `full` the transactions.
    PendingTransactions {
        full: bool,
    },
}

/// All filters and subscriptions, by id.
#[derive(Default)]
pub(crate) struct Filters {
    entries: BTreeMap<u64, Filter>,
    last_id: u64,
}

struct Filter {
    topic: Topic,
    /// The first block that has not been read.
    next_height: u64,
    unreported: VecDeque<Value>,
    /// The connection of a subscription, or `None` for a polling filter.
    subscriber: Option<Sender<String>>,
    polled_at: Instant,
}

impl Filters {
    /// Adds a filter or a subscription that reports what follows the latest block, and returns its id.
    pub(crate) fn add(
        &mut self,
        members: &mut Members,
        topic: Topic,
        subscriber: Option<Sender<String>>,
    ) -> Outcome {
        self.remove_abandoned();
        let is_large =
            matches!(&topic, Topic::Logs(criteria) if criteria.to_string().len() > MAX_CRITERIA_BYTES);
        if self.entries.len() >= MAX_COUNT || is_large {
            let kib = MAX_CRITERIA_BYTES >> 10;
            let message =
                format!("the gateway keeps at most {MAX_COUNT} filters and subscriptions of {kib} KiB each");
            return Err(RpcError::new(ErrorCode::LimitExceeded, message));
        }
        let head = latest_height(members)?;
        if let Topic::Logs(criteria) = &topic {
            // The node rejects malformed criteria.
            read_logs(members, criteria, head, head)?;
        }
        self.last_id += 1;
        let unreported = VecDeque::new();
        let filter =
            Filter { topic, next_height: head + 1, unreported, subscriber, polled_at: Instant::now() };
        self.entries.insert(self.last_id, filter);
        Ok(quantity(self.last_id))
    }

    pub(crate) fn remove(&mut self, id: u64) -> bool {
        self.entries.remove(&id).is_some()
    }

    /// Returns what a filter has not reported yet.
    pub(crate) fn changes(&mut self, members: &mut Members, id: u64) -> Outcome {
        let filter = self.polled(id)?;
        let head = latest_height(members)?;
        filter.read_blocks(members, head)?;
        Ok(filter.unreported.drain(..).collect())
    }

    /// Returns all logs that match a filter.
    pub(crate) fn logs(&mut self, members: &mut Members, id: u64) -> Outcome {
        match &self.polled(id)?.topic {
            Topic::Logs(criteria) => members.call("eth_getLogs", json!([criteria])),
            _ => Err(RpcError::new(ErrorCode::FilterNotFound, "filter not found: it is not a log filter")),
        }
    }

    fn polled(&mut self, id: u64) -> Outcome<&mut Filter> {
        let filter = self.entries.get_mut(&id).filter(|filter| filter.subscriber.is_none());
        let filter = filter.ok_or_else(|| RpcError::new(ErrorCode::FilterNotFound, "filter not found"))?;
        filter.polled_at = Instant::now();
        Ok(filter)
    }

    /// Records a sent transaction. `load` is called only if a filter reports whole transactions.
    pub(crate) fn note_transaction(&mut self, hash: B256, load: impl FnOnce() -> Value) {
        let transaction = LazyCell::new(load);
        for filter in self.entries.values_mut().filter(|filter| filter.unreported.len() < STEP) {
            match filter.topic {
                Topic::PendingTransactions { full: true } => {
                    filter.unreported.push_back((*transaction).clone());
                }
                Topic::PendingTransactions { full: false } => filter.unreported.push_back(json!(hash)),
                Topic::Logs(_) | Topic::Blocks => {}
            }
        }
    }

    /// Records that the chain ends at `height` again.
    pub(crate) fn note_revert(&mut self, height: u64) {
        for filter in self.entries.values_mut() {
            filter.next_height = filter.next_height.min(height + 1);
        }
    }

    /// Sends the subscribers as many notifications as their connections take. The rest waits for the next call.
    pub(crate) fn notify_subscribers(&mut self, members: &mut Members) {
        self.remove_abandoned();
        if self.entries.values().all(|filter| filter.subscriber.is_none()) {
            return;
        }
        let Ok(head) = latest_height(members) else { return };
        for (id, filter) in &mut self.entries {
            let Some(subscriber) = filter.subscriber.clone() else { continue };
            while let Ok(permit) = subscriber.try_reserve() {
                // After an error, the cursor is unchanged, and the next call reads the blocks again.
                let _ = filter.read_blocks(members, head);
                let Some(result) = filter.unreported.pop_front() else { break };
                let params = json!({ "subscription": quantity(*id), "result": result });
                permit.send(
                    json!({ "jsonrpc": "2.0", "method": "eth_subscription", "params": params }).to_string(),
                );
            }
        }
    }

    fn remove_abandoned(&mut self) {
        self.entries.retain(|_, filter| match &filter.subscriber {
            Some(subscriber) => !subscriber.is_closed(),
            None => filter.polled_at.elapsed() < LIFETIME,
        });
    }
}

impl Filter {
    /// Reads the next blocks up to `head`, unless earlier results are still unreported.
    fn read_blocks(&mut self, members: &mut Members, head: u64) -> Outcome<()> {
        if !self.unreported.is_empty() || self.next_height > head {
            return Ok(());
        }
        match &self.topic {
            Topic::Logs(criteria) => {
                let bound = |name: &str| decode_number(&criteria[name]).ok();
                let from = self.next_height.max(bound("fromBlock").unwrap_or(0));
                let mut to = head.min(bound("toBlock").unwrap_or(head));
                while from <= to && self.next_height <= to {
                    match read_logs(members, criteria, from, to) {
                        Ok(logs) => {
                            self.unreported = logs.into();
                            self.next_height = to + 1;
                        }
                        Err(error) if error.is(ErrorCode::LimitExceeded) && from < to => {
                            to = from.midpoint(to);
                        }
                        Err(error) => return Err(error),
                    }
                }
            }
            Topic::Blocks => {
                for height in (self.next_height..=head).take(STEP) {
                    let mut block = members.call("eth_getBlockByNumber", json!([quantity(height), false]))?;
                    self.unreported.push_back(if self.subscriber.is_some() {
                        block
                    } else {
                        block["hash"].take()
                    });
                    self.next_height = height + 1;
                }
            }
            Topic::PendingTransactions { .. } => {}
        }
        Ok(())
    }
}

fn latest_height(members: &mut Members) -> Outcome<u64> {
    decode_number(&members.call("eth_blockNumber", json!([]))?)
}

fn read_logs(members: &mut Members, criteria: &Value, from: u64, to: u64) -> Outcome<Vec<Value>> {
    let range = json!({
        "address": criteria["address"],
        "topics": criteria["topics"],
        "fromBlock": quantity(from),
        "toBlock": quantity(to),
    });
    match members.call("eth_getLogs", json!([range]))? {
        Value::Array(logs) => Ok(logs),
        _ => Err(RpcError::new(ErrorCode::Internal, "a node's logs are not a list")),
    }
}
