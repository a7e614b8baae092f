//! Builds the events that take a subscriber from its cursor to the head or to the last settled block.

use std::sync::Arc;

use synod_api::types::{ApiError, ErrorCode, Event, EventKind, RecentView};
use synod_ledger::SharedReceipts;
use synod_ledger::logs::FoundLog;
use synod_types::{Block, BlockHash};

use super::backend::NodeBackend;
use crate::driver::views;
use crate::rpc::backend::{BlockApi, Boundary, ChangesQuery, EventApi};
use crate::rpc::changes;

impl EventApi for NodeBackend {
    fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, ApiError> {
        let tips = *self.chain.tips().borrow();
        let end = match query.boundary {
            Boundary::Head => tips.head.height,
            Boundary::Settled => tips.settled.height,
        };
        let steps = changes::steps(&*self.chain, query.after, end, query.limit)?;
        let mut events = Vec::with_capacity(steps.len());
        for step in steps {
            let kind = match (query.boundary, step.joins) {
                (Boundary::Head, true) => EventKind::Block,
                (Boundary::Head, false) => EventKind::Reverted,
                (Boundary::Settled, true) => EventKind::Settled,
                (Boundary::Settled, false) => EventKind::SettledReversed,
            };
            // Avoid a disk read if the subscriber needs only a summary and the block is still in memory.
            let needs_body = query.transactions || query.logs.is_some();
            let kept = self.chain.reader().recent_block(&step.block).filter(|kept| kept.has_receipts());
            if let Some(kept) = kept
                && !needs_body
            {
                let cursor = step.cursor;
                let block = views::executed_summary(&kept);
                events.push(Event { kind, cursor, block, transactions: None, logs: None, truncated: false });
                continue;
            }
            let block = self.read_block(step.block)?;
            let receipts = if step.joins && query.transactions {
                Some(self.receipts_of_new_block(&block)?)
            } else {
                None
            };
            let transactions = query.transactions.then(|| {
                views::outcomes(&block, self.genesis_hash(), receipts.as_deref().unwrap_or_default())
            });
            let logs = query.logs.as_ref().map(|filter| self.matching_logs(&block, step.joins, filter));
            let (logs, truncated) =
                logs.transpose()?.flatten().map_or((None, false), |(logs, more)| (Some(logs), more));
            let cursor = step.cursor;
            let block = views::summary(&block);
            events.push(Event { kind, cursor, block, transactions, logs, truncated });
        }
        Ok(events)
    }

    fn changes_via_abandoned(
        &self,
        query: ChangesQuery,
        visited_branches: &mut u64,
    ) -> Result<Vec<Event>, ApiError> {
        let steps = self.chain.abandoned.steps_to_next_abandoned_tip(
            &*self.chain,
            query.after,
            query.limit,
            visited_branches,
        )?;
        if steps.is_empty() {
            return self.changes(query);
        }
        let filter = query.logs.unwrap_or_default();
        let mut events = Vec::new();
        for step in steps {
            let block = self.read_block(step.block)?;
            events.push(Event {
                kind: if step.joins { EventKind::Block } else { EventKind::Reverted },
                cursor: step.cursor,
                block: views::summary(&block),
                transactions: None,
                logs: self.matching_logs(&block, false, &filter)?.map(|(logs, _)| logs),
                truncated: false,
            });
        }
        Ok(events)
    }

    fn abandoned_branches(&self) -> u64 {
        self.chain.abandoned.count()
    }

    fn reverted_logs(&self, block: BlockHash) -> Option<Arc<[FoundLog]>> {
        self.chain.abandoned.logs(block)
    }

    fn recent(&self) -> RecentView {
        let mut recent = self.chain.recent.view();
        // Omit reverted blocks that a later reorganisation put back on the best chain.
        recent.lost.retain(|lost| {
            self.chain.cursor_at(lost.block.height).is_none_or(|it| it.hash != lost.block.hash)
        });
        recent
    }
}

impl NodeBackend {
    /// Returns the receipts of a block that a subscriber is about to see. Fails with `busy` if the block has just
    /// left the chain, so that the subscription computes its path again.
    pub(super) fn receipts_of_new_block(&self, block: &Block) -> Result<SharedReceipts, ApiError> {
        self.block_receipts(block).map_err(|refusal| match refusal.code {
            ErrorCode::NotFound => changes::chain_changed_error(),
            _ => refusal,
        })
    }
}
