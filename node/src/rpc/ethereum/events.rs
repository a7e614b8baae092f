//! Supplies the event logs of blocks to subscriptions and filters.
//!
//! A reverted block's logs must be sent again as `removed`, although its receipts are gone. They come from the
//! backend, which captures them during the reorganisation. Logs that cannot be found are an error and never
//! "no events", because the client would keep events that are no longer in the chain.

use std::sync::Arc;

use synod_api::types::{ApiError, BlockReference, ErrorCode, Event, EventKind, LogsFilter};
use synod_ledger::logs::{FoundLog, LogFilter, matching};
use synod_types::BlockHash;

use super::blocks::block_with_receipts;
use super::receipt::LogAnswer;
use crate::rpc::backend::Backend;
use crate::rpc::log_cache::LogCache;

/// The logs of recent blocks, so that each block's receipts are read only once for all subscribers.
#[derive(Debug, Default)]
pub(super) struct RecentEvents(LogCache);

impl RecentEvents {
    /// Returns the event logs to send to a subscriber when a block joins or leaves the chain. Only logs that
    /// match `filter` are included, and the first `skipped` of them are left out.
    ///
    /// `step` is the chain event for the block. It must have been queried with the same filter.
    ///
    /// # Errors
    /// Fails with `cursor_too_old` if the node no longer has the block's logs.
    pub(super) fn logs_for_step(
        &self,
        backend: &dyn Backend,
        step: &Event,
        filter: &LogsFilter,
        skipped: usize,
    ) -> Result<impl Iterator<Item = LogAnswer> + use<>, ApiError> {
        let hash = step.block.hash;
        let joins = step.kind == EventKind::Block;
        let events = match step.logs {
            None => Arc::default(),
            Some(_) => self.load(backend, hash)?.ok_or_else(|| removed_logs_unavailable_error(step))?,
        };
        let matches =
            LogFilter { addresses: filter.addresses.clone(), topics: filter.topics.clone() }.matcher();
        let mut indexes = Vec::from_iter((0..events.len()).filter(|at| matches(&events[*at].log)));
        if !joins {
            indexes.reverse();
        }
        let answers = indexes.into_iter().skip(skipped).map(move |at| LogAnswer::from(&events[at]));
        Ok(answers.map(move |answer| if joins { answer } else { answer.into_removed() }))
    }

    fn load(&self, backend: &dyn Backend, hash: BlockHash) -> Result<Option<Arc<[FoundLog]>>, ApiError> {
        if let Some(events) = self.0.get(hash) {
            return Ok(Some(events));
        }
        let Some((block, receipts)) = block_with_receipts(backend, BlockReference::Hash(hash))? else {
            return Ok(backend.reverted_logs(hash));
        };
        let found = matching(&LogFilter::default(), block.height(), (hash, block.time()), &receipts);
        drop(receipts);
        let events: Arc<[FoundLog]> = found.into();
        self.0.insert(hash, Arc::clone(&events));
        Ok(Some(events))
    }
}

fn removed_logs_unavailable_error(step: &Event) -> ApiError {
    let message = format!(
        "a reorganisation dropped block {}, and the node no longer has its events to report them as removed",
        step.block.height
    );
    ApiError::new(ErrorCode::CursorTooOld, message)
        .hint("create a new filter or subscription, and read the past events again with eth_getLogs")
}
