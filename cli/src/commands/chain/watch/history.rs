//! Remembers the latest blocks that were read, to notice when they leave the chain.

use std::collections::VecDeque;

use serde::Serialize;
use synod_api::codes;
use synod_api::types::{Cursor, ErrorCode, StatusView, TransactionView, text};
use synod_client::failure::Failure;
use synod_types::{Address, BlockHash, Height, TransactionId, U256};

use super::pace::MAX_BURST;
use crate::client::{CallError, Node};

const MAX_BLOCKS: usize = 10_000;
const MAX_TRANSACTIONS: usize = 200 * MAX_BURST;
/// The number of blocks from before the command's start that are remembered. One request returns their headers.
const EARLIER_BLOCKS: u32 = 2_000;

/// Consecutive blocks, oldest first. There is always at least one.
pub(super) struct History {
    blocks: VecDeque<BlockRecord>,
    /// The total length of the blocks' `shown` lists.
    transactions: usize,
}

pub(super) struct BlockRecord {
    pub(super) block: Cursor,
    pub(super) shown: Vec<TransactionRecord>,
    /// True if `shown` has all of the block's transactions that pass the filter.
    pub(super) is_complete: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct TransactionRecord {
    #[serde(with = "text")]
    pub(super) id: TransactionId,
    #[serde(with = "text::checksummed")]
    pub(super) sender: Address,
    #[serde(with = "text::checksummed::option")]
    pub(super) to: Option<Address>,
    #[serde(with = "text")]
    pub(super) value: U256,
}

/// The block of the node's chain after which reading continues.
pub(super) struct Fork {
    pub(super) block: Cursor,
    /// False if all remembered blocks have left the chain, so that the real fork point may be lower.
    pub(super) is_exact: bool,
}

impl From<&TransactionView> for TransactionRecord {
    fn from(transaction: &TransactionView) -> Self {
        Self { id: transaction.id, sender: transaction.sender, to: transaction.to, value: transaction.value }
    }
}

impl BlockRecord {
    fn unread(block: Cursor) -> Self {
        Self { block, shown: Vec::new(), is_complete: false }
    }
}

impl History {
    /// Creates a history that knows only `block`.
    pub(super) fn with_single_block(block: Cursor) -> Self {
        Self { blocks: [BlockRecord::unread(block)].into(), transactions: 0 }
    }

    /// Creates a history of the node's blocks up to `tip`.
    pub(super) fn ending_at(node: &Node, status: &StatusView, tip: Height) -> Result<Self, CallError> {
        let oldest = if status.base_height == Height(0) { 0 } else { status.base_height.0.saturating_add(1) };
        let heights = oldest.max(tip.0.saturating_sub(u64::from(EARLIER_BLOCKS) - 1))..=tip.0;
        let headers = match u32::try_from(heights.clone().count()) {
            Ok(count @ 1..) => node.headers(Height(*heights.start()), count)?,
            _ => Vec::new(),
        };
        let blocks = heights
            .zip(headers)
            .map(|(height, header)| Cursor { height: Height(height), hash: header.hash() });
        let blocks: VecDeque<_> = blocks.map(BlockRecord::unread).collect();
        // A node that has just started from a snapshot stores no block yet.
        if blocks.is_empty() {
            return Ok(Self::with_single_block(Cursor {
                height: status.head.height,
                hash: status.head.hash,
            }));
        }
        Ok(Self { blocks, transactions: 0 })
    }

    pub(super) fn last(&self) -> Cursor {
        self.blocks.back().expect("the history is never empty").block
    }

    pub(super) fn hash_at(&self, height: Height) -> Option<BlockHash> {
        let index = self.blocks.binary_search_by_key(&height, |record| record.block.height).ok()?;
        Some(self.blocks[index].block.hash)
    }

    pub(super) fn push(&mut self, record: BlockRecord) {
        self.transactions += record.shown.len();
        self.blocks.push_back(record);
        while (self.blocks.len() > MAX_BLOCKS || self.transactions > MAX_TRANSACTIONS)
            && let Some(oldest) = self.blocks.pop_front()
        {
            self.transactions -= oldest.shown.len();
        }
    }

    /// Finds the highest remembered block at or below `height` that is in the node's chain.
    pub(super) fn find_fork(&self, node: &Node, height: Height) -> Result<Fork, CallError> {
        let mut below_oldest = None;
        for BlockRecord { block, .. } in
            self.blocks.iter().rev().skip_while(|record| record.block.height > height)
        {
            let header = match node.headers(block.height, 1) {
                // A node prunes only settled blocks.
                Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Pruned => {
                    return Ok(Fork { block: *block, is_exact: true });
                }
                headers => headers?.pop(),
            };
            let Some(header) = header else { continue };
            if header.hash() == block.hash {
                return Ok(Fork { block: *block, is_exact: true });
            }
            below_oldest = block
                .height
                .0
                .checked_sub(1)
                .map(|height| Cursor { height: Height(height), hash: header.parent });
        }
        let block = below_oldest.ok_or_else(chain_changed_error)?;
        Ok(Fork { block, is_exact: false })
    }

    /// Removes the blocks above the fork point, and returns them, oldest first.
    pub(super) fn rewind(&mut self, fork: &Fork) -> Vec<BlockRecord> {
        let kept = self.blocks.partition_point(|record| record.block.height <= fork.block.height);
        let dropped = Vec::from(self.blocks.split_off(kept));
        self.transactions -= dropped.iter().map(|record| record.shown.len()).sum::<usize>();
        if !fork.is_exact {
            *self = Self::with_single_block(fork.block);
        }
        dropped
    }
}

/// Returns the error for responses that belong to different branches. The next poll reads them again.
pub(super) fn chain_changed_error() -> CallError {
    CallError::Silent(Failure::failed(codes::BUSY, "the node's chain changed while it was read"))
}
