//! Accepts submitted transactions, reports a transaction's status, and lists the mempool.

use std::sync::Arc;

use synod_api::types::{
    ApiError, PoolEntry, PoolView, SubmitOutcome, SubmitView, TransactionStatus, TransactionStatusView,
};
use synod_pool::{Listed, Waiting};
use synod_types::{Address, Block, Transaction, TransactionId};
use tokio::sync::broadcast;

use super::backend::NodeBackend;
use super::errors;
use crate::driver::intake::{AcceptedSubmission, SubmitError};
use crate::driver::views;
use crate::rpc::backend::{Pending, ResponseFuture, TransactionApi, pruned_block_error};
use crate::rpc::query_limits::POOL_PAGE;

/// A pending transaction younger than this many milliseconds is assumed to be about to enter a block. An
/// older one is not, because its age shows that the validators are busy or have high latency.
const IMMINENT_MS: u64 = 100;

impl TransactionApi for NodeBackend {
    fn submit(self: Arc<Self>, transaction: Transaction) -> ResponseFuture<'static, SubmitView> {
        Box::pin(async move {
            let submitted = self.intake.submit(transaction).await;
            // The mempool learns of a block slightly after readers do, so a transaction that is still in the
            // mempool may already be included.
            if let Ok(AcceptedSubmission { id, is_new: false, .. }) | Err(SubmitError::Pool { id, .. }) =
                &submitted
                && let Some(included) = self.response_if_included(*id).await?
            {
                return Ok(included);
            }
            let submitted = submitted.map_err(|refused| errors::submission_error(&refused))?;
            Ok(SubmitView {
                id: submitted.id,
                outcome: SubmitOutcome::Pending,
                height: None,
                depth: None,
                replaced: submitted.replaced,
                reason: submitted.waiting.map(|waiting| waiting.to_string()),
            })
        })
    }

    fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.intake.pool.arrivals()
    }

    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, ApiError> {
        let tip_height = self.chain.reader().head().height();
        let genesis = self.genesis_hash();
        let mut answer = TransactionStatusView {
            id,
            status: TransactionStatus::Unknown,
            transaction: None,
            receipt: None,
            block_hash: None,
            height: None,
            block_time: None,
            index: None,
            depth: None,
            work_on_top: None,
            settled: false,
            reason: None,
            replaced_by: None,
            tip_height,
        };
        let located = match self.chain.reader().transaction(&id) {
            // A damaged index table does not matter for a transaction that is still in the mempool. Otherwise
            // retry the lookup, because the transaction may have been included just now.
            Err(_) if self.intake.pool.lock().find(id).is_some() => None,
            located => located.or_else(|_| self.chain.reader().transaction(&id)).map_err(errors::internal)?,
        };
        if let Some(located) = located {
            let block = self.chain.reader().cached_block_at(located.height).map_err(errors::internal)?;
            // A reorganisation between the two reads may have put another block at this height.
            let included = |block: &Block| Some(block.transactions.get(located.index as usize)?.id(genesis));
            let block = block.filter(|block| included(block) == Some(id));
            let Some(block) = block else { return Ok(answer) };
            let depth = tip_height.0.saturating_sub(located.height.0) + 1;
            answer.status = TransactionStatus::Included;
            answer.transaction = block
                .transactions
                .get(located.index as usize)
                .map(|transaction| views::transaction(transaction, id));
            answer.receipt = Some((&located.receipt).into());
            answer.block_hash = Some(block.hash());
            answer.height = Some(located.height);
            answer.block_time = Some(block.time());
            answer.index = Some(located.index);
            answer.depth = Some(depth);
            let works = self.chain.work_at(tip_height).zip(self.chain.work_at(located.height));
            answer.work_on_top = works.map(|(tip, block)| tip.saturating_sub(block));
            answer.settled = located.height <= self.chain.settled_height();
            return Ok(answer);
        }
        let pool = self.intake.pool.lock();
        if let Some(listed) = pool.find(id) {
            answer.status = TransactionStatus::Pending;
            answer.transaction = Some(views::transaction(listed.transaction.transaction(), id));
            answer.reason = pool.waiting(id, self.intake.pool.base_fee()).map(|waiting| waiting.to_string());
        } else {
            answer.replaced_by = pool.replaced_by(id);
            if let Some(kept) = self.oldest_kept_height() {
                // The transaction may be in a block that this node does not have.
                answer.reason = Some(pruned_block_error(kept).message);
            }
        }
        Ok(answer)
    }

    fn is_imminent(&self, id: TransactionId) -> bool {
        let pool = self.intake.pool.lock();
        let now = self.clock.wall();
        self.chain.reader().rules().ordering.has_committee()
            && pool.find(id).is_some_and(|listed| now.0.abs_diff(listed.received.0) < IMMINENT_MS)
            && pool.waiting(id, self.intake.pool.base_fee()) == Some(Waiting::Turn)
    }

    fn pool(&self, sender: Option<Address>) -> Result<PoolView, ApiError> {
        let pool = self.intake.pool.lock();
        let now = self.clock.wall();
        let base_fee = self.intake.pool.base_fee();
        let entry = |listed: Listed<'_>| PoolEntry {
            reason: pool.waiting(listed.transaction.id(), base_fee).map(|waiting| waiting.to_string()),
            ..views::pool_entry(&listed, now)
        };
        let total = sender.map_or(pool.len(), |sender| pool.of_sender(sender).count());
        let entries: Vec<PoolEntry> = match sender {
            Some(sender) => pool.of_sender(sender).take(POOL_PAGE).map(entry).collect(),
            None => pool.all().take(POOL_PAGE).map(entry).collect(),
        };
        Ok(PoolView {
            transactions: pool.len() as u64,
            bytes: pool.bytes() as u64,
            bytes_limit: pool.limits().bytes as u64,
            senders: pool.senders() as u64,
            fee_to_enter: pool.fee_to_enter(),
            truncated: entries.len() < total,
            entries,
        })
    }

    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, ApiError> {
        let pool = self.intake.pool.lock();
        let listed = |entry: Listed<'_>| {
            let waiting = pool.waiting(entry.transaction.id(), 0);
            (entry.transaction.clone(), !matches!(waiting, Some(Waiting::Gap { .. })))
        };
        Ok(match sender {
            Some(sender) => {
                let listed: Vec<_> = pool.of_sender(sender).map(listed).collect();
                let unbroken = listed.iter().filter(|(_, follows)| *follows).count();
                Pending { all: listed.len(), unbroken, listed: listed.into_iter().take(limit).collect() }
            }
            None => Pending {
                all: pool.len(),
                unbroken: pool.unbroken(),
                listed: pool.all().take(limit).map(listed).collect(),
            },
        })
    }
}

impl NodeBackend {
    /// Returns the submission response for a transaction that is already in a block, or `None` if it is not.
    async fn response_if_included(&self, id: TransactionId) -> Result<Option<SubmitView>, ApiError> {
        let located = self
            .chain
            .look_up(move |chain| chain.reader().transaction(&id))
            .await
            .map_err(errors::internal)?;
        let tip = self.chain.reader().head().height();
        Ok(located.map(|located| SubmitView {
            id,
            outcome: SubmitOutcome::Included,
            height: Some(located.height),
            depth: Some(tip.0.saturating_sub(located.height.0) + 1),
            replaced: None,
            reason: None,
        }))
    }
}
