//! Builds the events that take a subscriber from its cursor to the head or to the last settled block.

use synod_api::types::{ErrorCode, Event, EventKind, Refusal};
use synod_ledger::SharedReceipts;
use synod_types::Block;

use super::backend::NodeBackend;
use crate::driver::views;
use crate::rpc::backend::{Boundary, ChangesQuery};
use crate::rpc::changes;

impl NodeBackend {
    /// Returns the events on the shortest path from the query's cursor.
    pub(super) fn events_after(&self, query: ChangesQuery) -> Result<Vec<Event>, Refusal> {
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

    /// Returns the events of the abandoned branches that the client has not visited, or else the ordinary events.
    pub(super) fn events_via_abandoned(
        &self,
        query: ChangesQuery,
        visited_branches: &mut u64,
    ) -> Result<Vec<Event>, Refusal> {
        let steps = self.chain.abandoned.steps_to_next_abandoned_tip(
            &*self.chain,
            query.after,
            query.limit,
            visited_branches,
        )?;
        if steps.is_empty() {
            return self.events_after(query);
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

    /// Returns the receipts of a block that a subscriber is about to see. Fails with `busy` if the block has just
    /// left the chain, so that the subscription computes its path again.
    pub(super) fn receipts_of_new_block(&self, block: &Block) -> Result<SharedReceipts, Refusal> {
        self.receipts_on_best_chain(block).map_err(|refusal| match refusal.code {
            ErrorCode::NotFound => changes::chain_changed_error(),
            _ => refusal,
        })
    }
}
