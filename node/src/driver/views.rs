//! Converts blocks, transactions and receipts into their RPC representations.

use synod_api::types::{BlockSummary, HistoryItem, PoolEntry, TransactionOutcome, TransactionView};
use synod_ledger::Executed;
use synod_pool::{Listed, Origin};
use synod_types::{Block, BlockHash, Height, Receipt, Transaction, TransactionId, U256, UnixMillis};

/// Returns the RPC summary of a block.
pub(super) fn summary(block: &Block) -> BlockSummary {
    BlockSummary {
        hash: block.hash(),
        height: block.height(),
        parent: block.header.parent,
        time: block.time(),
        transactions: saturating_u32(block.transactions.len()),
        gas_used: block.commitment.gas_used,
        fee_recipient: block.commitment.fee_recipient,
    }
}

/// Returns the RPC summary of an executed block.
pub(super) fn executed_summary(block: &Executed) -> BlockSummary {
    BlockSummary {
        hash: block.hash,
        height: block.height(),
        parent: block.header.parent,
        time: block.time(),
        transactions: saturating_u32(block.transaction_count()),
        gas_used: block.commitment.gas_used,
        fee_recipient: block.commitment.fee_recipient,
    }
}

/// Returns the RPC view of an included or pending transaction.
pub(super) fn transaction(transaction: &Transaction, id: TransactionId) -> TransactionView {
    TransactionView::new(transaction, id, transaction.sender())
}

/// Returns the IDs of a block's transactions.
pub(super) fn ids(block: &Block, genesis: synod_types::B256) -> Vec<TransactionId> {
    block.transactions.iter().map(|transaction| transaction.id(genesis)).collect()
}

/// Returns the outcome of each of a block's transactions. A reverted block has no receipts, so its
/// transactions are reported as not successful.
pub(super) fn outcomes(
    block: &Block,
    genesis: synod_types::B256,
    receipts: &[Receipt],
) -> Vec<TransactionOutcome> {
    let outcome = |(index, (transaction, id)): (usize, (&Transaction, TransactionId))| TransactionOutcome {
        id,
        index: saturating_u32(index),
        sender: transaction.sender(),
        to: transaction.body().to,
        value: transaction.body().value,
        succeeded: receipts.get(index).is_some_and(|receipt| receipt.succeeded),
    };
    block.transactions.iter().zip(ids(block, genesis)).enumerate().map(outcome).collect()
}

/// Returns the account history item for the transaction at `index` in a block.
pub(super) fn history_item(
    transaction: &Transaction,
    height: Height,
    block_hash: BlockHash,
    time: UnixMillis,
    index: u32,
    receipt: &Receipt,
    tip: Height,
) -> HistoryItem {
    let body = transaction.body();
    HistoryItem {
        kind: synod_api::types::HistoryKind::Transaction,
        token: None,
        id: Some(receipt.transaction),
        height,
        block_hash,
        time,
        index,
        sender: Some(transaction.sender()),
        to: body.to,
        value: body.value,
        fee: U256::from(receipt.gas_used.0).saturating_mul(U256::from(receipt.effective_fee)),
        succeeded: receipt.succeeded,
        depth: tip.0.saturating_sub(height.0) + 1,
    }
}

/// Returns the RPC view of a pending transaction, leaving its `reason` field empty.
pub(super) fn pool_entry(listed: &Listed<'_>, now: UnixMillis) -> PoolEntry {
    let body = listed.transaction.body();
    PoolEntry {
        id: listed.transaction.id(),
        sender: listed.transaction.sender(),
        nonce: body.nonce,
        to: body.to,
        value: body.value,
        max_fee: body.max_fee,
        max_tip: body.max_tip,
        gas_limit: body.gas_limit.0,
        size: saturating_u32(listed.bytes),
        waiting_ms: now.0.saturating_sub(listed.received.0),
        local: listed.origin == Origin::Local,
        reason: None,
    }
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
