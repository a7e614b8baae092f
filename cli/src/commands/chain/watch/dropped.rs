//! Describes the blocks and transactions that a reorganisation removed from the chain.

use std::fmt;

use serde::Serialize;
use synod_api::types::{BlockReference, BlockTransactions, TransactionStatus, text};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{BlockHash, Height, TransactionId};

use super::filter::Filter;
use super::history::{BlockRecord, Fork, TransactionRecord};
use super::lines::format_block_range;
use super::pace::{MAX_BURST, Relevance};
use crate::client::Node;
use crate::output::count;

/// The maximum number of dropped blocks that are fetched, because not all of their transactions were printed.
const MAX_FETCHED_BLOCKS: usize = 100;

#[derive(Debug, Serialize)]
pub(super) struct Reorganisation {
    /// The last block that stayed in the chain, or `null` if that block is older than all remembered blocks.
    fork_height: Option<Height>,
    /// The dropped blocks, oldest first.
    dropped_blocks: Vec<DroppedBlock>,
    /// Every dropped transaction that was printed, and as many of the others as the node still has.
    dropped_transactions: Vec<DroppedTransaction>,
    /// False if `dropped_transactions` may lack transactions that were never printed.
    complete: bool,
    /// Always false, because no proof shows that a block has left the chain.
    verified: bool,
}

#[derive(Debug, Serialize)]
struct DroppedBlock {
    height: Height,
    #[serde(with = "text")]
    hash: BlockHash,
}

#[derive(Debug, Serialize)]
struct DroppedTransaction {
    #[serde(flatten)]
    transaction: TransactionRecord,
    /// The height of the dropped block.
    height: Height,
    /// The transaction's status on the new branch, or `null` if it was not queried.
    status: Option<TransactionStatus>,
}

impl Reorganisation {
    pub(super) fn describe(fork: &Fork, records: Vec<BlockRecord>, node: &Node, filter: &Filter) -> Self {
        let mut reorganisation = Self {
            fork_height: fork.is_exact.then_some(fork.block.height),
            dropped_blocks: Vec::new(),
            dropped_transactions: Vec::new(),
            complete: fork.is_exact,
            verified: false,
        };
        for mut record in records {
            let may_fetch = reorganisation.dropped_blocks.len() < MAX_FETCHED_BLOCKS
                && reorganisation.dropped_transactions.len() < MAX_BURST;
            if !record.is_complete && may_fetch {
                add_unprinted(&mut record, node, filter);
            }
            let height = record.block.height;
            reorganisation.complete &= record.is_complete;
            reorganisation.dropped_blocks.push(DroppedBlock { height, hash: record.block.hash });
            let dropped = |transaction| DroppedTransaction { transaction, height, status: None };
            reorganisation.dropped_transactions.extend(record.shown.into_iter().map(dropped));
        }
        let dropped = &mut reorganisation.dropped_transactions;
        let ids: Vec<TransactionId> =
            dropped.iter().take(MAX_BURST).map(|entry| entry.transaction.id).collect();
        for (entry, view) in dropped.iter_mut().zip(node.transactions(&ids).unwrap_or_default()) {
            entry.status = Some(view.status);
        }
        reorganisation
    }
}

/// Adds the transactions of a block that was summarised, or that is older than the command.
fn add_unprinted(record: &mut BlockRecord, node: &Node, filter: &Filter) {
    let transactions =
        match node.block(BlockReference::Hash(record.block.hash), true).map(|block| block.transactions) {
            Ok(BlockTransactions::Full(transactions)) => transactions,
            Ok(BlockTransactions::Ids(ids)) if ids.is_empty() => Vec::new(),
            _ => return,
        };
    record.is_complete = true;
    for transaction in &transactions {
        if record.shown.iter().any(|shown| shown.id == transaction.id) {
            continue;
        }
        match filter.relevance(transaction) {
            Some(Relevance::Certain) if record.shown.len() < MAX_BURST => {
                record.shown.push(transaction.into());
            }
            Some(_) => record.is_complete = false,
            None => {}
        }
    }
}

impl fmt::Display for Reorganisation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let height = |block: Option<&DroppedBlock>| block.map_or(Height(0), |block| block.height);
        let blocks =
            format_block_range(height(self.dropped_blocks.first()), height(self.dropped_blocks.last()));
        let transactions = count(self.dropped_transactions.len() as u64, "transaction");
        let at_least = if self.complete { "" } else { "at least " };
        write!(
            formatter,
            "! reorganisation (unverified): {blocks} left the chain, with {at_least}{transactions}"
        )?;
        if self.fork_height.is_none() {
            write!(
                formatter,
                "\n  earlier blocks may have been replaced too; their replacements are not shown"
            )?;
        }
        for DroppedTransaction { transaction, height, status } in &self.dropped_transactions {
            let to = transaction.to.as_ref().map_or("a new contract".to_owned(), format_address);
            let now = match status {
                Some(TransactionStatus::Pending) => "; it is pending again",
                Some(TransactionStatus::Included) => "; the new branch includes it",
                Some(TransactionStatus::Unknown) => "; the node no longer has it",
                None => "",
            };
            write!(formatter, "\n  dropped  {}", transaction.id)?;
            write!(formatter, "\n           {} SYN in block {height}{now}", format_syn(transaction.value))?;
            write!(formatter, "\n           from {} to {to}", format_address(&transaction.sender))?;
        }
        Ok(())
    }
}
