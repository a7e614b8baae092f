//! Serves `synod_failed_calls` to `synod chain watch`, so that no `console.log` message is lost at a revert.
//!
//! A fixture reverts long before the next poll. The nodes then forget their failed requests, and the undone transactions
//! cannot be traced any more. While a client polls, the gateway therefore collects both before each revert.

use std::collections::VecDeque;
use std::time::Instant;

use serde_json::json;
use synod_api::types::{ConsoleOutput, FailedCallView, FailedCallsPage, TraceView, TransactionStatusView};
use synod_node::rpc::failed_calls::FailedCalls;
use synod_types::{Bytes, Height, TransactionId};

use crate::members::Members;
use crate::request::Outcome;

/// The maximum number of transactions that are traced at a revert. The client has had time to read earlier ones.
const MAX_TRANSACTIONS: usize = 1_000;

#[derive(Default)]
pub(crate) struct WatchFeed {
    calls: FailedCalls,
    /// The cursor up to which the node's failed requests were collected.
    node_cursor: Option<String>,
    /// The latest included transactions, each with the height of its block.
    included: VecDeque<(Height, TransactionId)>,
}

impl WatchFeed {
    /// Returns the entries after `cursor`.
    pub(crate) fn poll(&mut self, members: &mut Members, cursor: Option<&str>) -> Outcome<FailedCallsPage> {
        let page = self.collect_failed_calls(members)?;
        let (calls, omitted, next_cursor) = self.calls.since(cursor, Instant::now());
        Ok(FailedCallsPage { calls, omitted, next_cursor, ..page })
    }

    pub(crate) fn note_included(&mut self, height: Height, id: TransactionId) {
        if self.included.len() == MAX_TRANSACTIONS {
            self.included.pop_front();
        }
        self.included.push_back((height, id));
    }

    /// Collects what `method` is about to remove, which reverts the chain to `height`. The revert matters more than the
    /// messages, so a failure is ignored.
    pub(crate) fn before_revert(&mut self, members: &mut Members, method: &str, height: Height) {
        let kept = self.included.partition_point(|(included_at, _)| *included_at <= height);
        let undone = self.included.split_off(kept);
        if !self.calls.is_recording() {
            return;
        }
        let _ = self.collect_failed_calls(members);
        let describe = |(_, id)| describe_undone(members, method, id);
        self.calls.append(0, undone.into_iter().filter_map(describe).collect());
    }

    /// Makes the restarted node record its failed requests again.
    pub(crate) fn after_revert(&mut self, members: &mut Members) {
        if self.calls.is_recording() {
            // After a failure, the next poll does the same.
            let _ = self.collect_failed_calls(members);
        }
    }

    /// Moves the node's new failed requests into the feed, and returns the rest of its page.
    fn collect_failed_calls(&mut self, members: &mut Members) -> Outcome<FailedCallsPage> {
        let mut page: FailedCallsPage = members.call_as("synod_failed_calls", json!([self.node_cursor]))?;
        self.node_cursor = Some(page.next_cursor.clone());
        self.calls.append(page.omitted, std::mem::take(&mut page.calls));
        Ok(page)
    }
}

/// Describes an included transaction, if it has logged a message.
fn describe_undone(members: &mut Members, method: &str, id: TransactionId) -> Option<FailedCallView> {
    let trace: TraceView = members.call_as("synod_trace", json!([id.0])).ok()?;
    if trace.effects.console_logs.is_empty() {
        return None;
    }
    let transaction =
        members.call_as::<TransactionStatusView>("synod_transaction", json!([id.0])).ok()?.transaction?;
    Some(FailedCallView {
        method: method.to_owned(),
        undone_transaction: Some(id),
        from: Some(transaction.sender),
        to: transaction.to,
        value: transaction.value,
        data: transaction.data,
        rejection: None,
        output: Bytes::new(),
        reason: None,
        accessed: trace.calls.iter().map(|call| call.address).collect(),
        console: ConsoleOutput {
            console_logs: trace.effects.console_logs,
            console_truncated: trace.omitted > 0 || trace.lacks_data,
        },
    })
}
