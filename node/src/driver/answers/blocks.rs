//! Resolves block references, and reads blocks, headers and receipts.

use std::ops::RangeInclusive;
use std::sync::Arc;

use alloy_primitives::U256;
use synod_api::types::{ActiveBlocks, ApiError, BlockReference, BlockView};
use synod_ledger::{Executed, SharedReceipts};
use synod_types::block::HEADER_LENGTH;
use synod_types::{Block, BlockHash, Height};
use tokio::sync::watch;

use super::backend::NodeBackend;
use super::errors;
use crate::driver::views;
use crate::rpc::backend::{BlockApi, Tips, lowest_stored_height, pruned_block_error};
use crate::rpc::changes::chain_changed_error;

/// A page of `synod_active_blocks` ends once its blocks hold this many transactions, because each block is read
/// whole.
const PAGE_TRANSACTIONS: usize = 1_000;

impl BlockApi for NodeBackend {
    fn tips(&self) -> watch::Receiver<Tips> {
        self.chain.tips()
    }

    fn heights(&self) -> (Height, Height) {
        (lowest_stored_height(self.chain.history_base()), self.chain.reader().head().height())
    }

    fn blocks_in_memory(&self, heights: RangeInclusive<u64>) -> Option<Vec<Arc<Executed>>> {
        self.chain.reader().recent_blocks_with_receipts(heights)
    }

    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, ApiError> {
        let (height, hash) = self.resolve_block(reference)?;
        let block = self.block_of(height, hash)?;
        let is_best = self.chain.is_on_best_chain(height, hash);
        let tip = self.chain.reader().head().height();
        let depth = if is_best { tip.0.saturating_sub(height.0) + 1 } else { 0 };
        let settled = is_best && height <= self.chain.settled_height();
        let work = if is_best { self.chain.work_at(height).unwrap_or_default() } else { U256::ZERO };
        let rules = self.chain.reader().rules();
        let reward = if rules.ordering.has_committee() { U256::ZERO } else { rules.pow.reward_at(height.0) };
        Ok(BlockView { depth, settled, work, reward, ..BlockView::new(&block, full, self.genesis_hash()) })
    }

    fn whole_block(&self, reference: BlockReference) -> Result<Arc<Block>, ApiError> {
        let (height, hash) = self.resolve_block(reference)?;
        self.block_of(height, hash)
    }

    fn block_head(&self, reference: BlockReference) -> Result<Block, ApiError> {
        let (height, hash) = self.resolve_block(reference)?;
        match self.chain.reader().recent_block(&hash) {
            Some(block) if height > self.chain.history_base() => Ok(block.without_transactions()),
            _ => Ok(self.block_of(height, hash)?.without_transactions()),
        }
    }

    fn block_receipts(&self, block: &Block) -> Result<SharedReceipts, ApiError> {
        let height = block.height();
        let hash = block.hash();
        let receipts = self.chain.reader().cached_receipts(block).map_err(errors::internal)?;
        // Checked after the read: the receipts belong to this block only if it is still on the best chain.
        if self.chain.is_on_best_chain(height, hash) {
            Ok(receipts.unwrap_or_else(|| Vec::new().into()))
        } else {
            Err(errors::not_on_best_chain(hash))
        }
    }

    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, ApiError> {
        let tip = self.chain.reader().head().height();
        let end = from.0.saturating_add(u64::from(count)).min(tip.0.saturating_add(1));
        let mut headers = Vec::new();
        if let Some(kept) = self.oldest_kept_height().filter(|kept| from < *kept && end > from.0.max(1)) {
            return Err(pruned_block_error(kept));
        }
        for height in from.0..end {
            let header = self.chain.reader().header_at(Height(height)).map_err(errors::internal)?;
            let Some(header) = header else { break };
            headers.push(header.to_bytes());
        }
        Ok(headers)
    }

    fn active_blocks(&self, count: u32, below: Option<Height>) -> Result<ActiveBlocks, ApiError> {
        let reader = self.chain.reader();
        let head = reader.head();
        let last_below = |below: Height| {
            let highest = Height(below.0.saturating_sub(1)).min(head.height());
            reader.last_active_block(highest).map_err(errors::internal)
        };
        let mut blocks = Vec::new();
        let mut transactions = 0;
        let mut next = last_below(below.unwrap_or(Height(u64::MAX)))?;
        while let Some(height) = next
            && blocks.len() < count as usize
            && transactions < PAGE_TRANSACTIONS
        {
            let block =
                reader.cached_block_at(height).map_err(errors::internal)?.ok_or_else(chain_changed_error)?;
            transactions += block.transactions.len();
            blocks.push(views::summary(&block));
            next = last_below(height)?;
        }
        // Blocks are read by height, so a reorganisation could have mixed two branches.
        if !self.chain.is_on_best_chain(head.height(), head.hash) {
            return Err(chain_changed_error());
        }
        Ok(ActiveBlocks {
            next_below: next.and(blocks.last()).map(|block| block.height),
            blocks,
            height: head.height(),
            oldest_height: self.oldest_kept_height().unwrap_or_default(),
        })
    }
}

impl NodeBackend {
    /// Resolves a block reference to a height and a hash.
    pub(super) fn resolve_block(&self, reference: BlockReference) -> Result<(Height, BlockHash), ApiError> {
        let height = match reference {
            BlockReference::Latest => {
                let head = self.chain.reader().head();
                return Ok((head.height(), head.hash));
            }
            BlockReference::Safe => self.chain.safe_height(),
            BlockReference::Settled => self.chain.settled_height(),
            BlockReference::Genesis => Height(0),
            BlockReference::Height(height) => height,
            BlockReference::Hash(hash) => {
                // Ethereum tools show block hashes in reverse byte order, so accept both orders.
                for hash in [hash, hash.reversed()] {
                    if let Some(block) = self.chain.cached_block(hash).map_err(errors::internal)? {
                        return Ok((block.height(), hash));
                    }
                }
                let damage = self.chain.reader().damaged_table();
                return Err(damage.map_or_else(|| self.missing_block_error(&reference), errors::internal));
            }
        };
        let is_kept = || height == Height(0) || height >= self.chain.history_base();
        let header = self.chain.reader().header_at(height).map_err(errors::internal)?;
        match header {
            Some(header) if is_kept() => Ok((height, header.hash())),
            _ => Err(self.missing_block_error(&BlockReference::Height(height))),
        }
    }

    /// Returns the height of the oldest stored block, or `None` if this node has the whole chain (GEN-13).
    pub(super) fn oldest_kept_height(&self) -> Option<Height> {
        Some(lowest_stored_height(self.chain.history_base())).filter(|lowest| *lowest > Height(0))
    }

    /// Returns the RPC error for a block that is pruned or unknown.
    fn missing_block_error(&self, reference: &BlockReference) -> ApiError {
        match (self.oldest_kept_height(), reference) {
            (Some(kept), BlockReference::Height(height)) if *height < kept => pruned_block_error(kept),
            (Some(kept), BlockReference::Hash(_)) => {
                let refusal = errors::no_block(reference);
                let message = format!("{} from height {kept} on; earlier blocks are pruned", refusal.message);
                ApiError { message, ..refusal }.hint("query a node that has the whole chain")
            }
            _ => errors::no_block(reference),
        }
    }

    /// Reads the block with this height and hash. Tries the faster lookup by height first, since most
    /// requested blocks are on the best chain.
    fn block_of(&self, height: Height, hash: BlockHash) -> Result<Arc<Block>, ApiError> {
        let reader = self.chain.reader();
        if (Height(1)..=reader.base()).contains(&height) {
            return Err(self.missing_block_error(&BlockReference::Height(height)));
        }
        match reader.cached_block_at(height).map_err(errors::internal)? {
            Some(block) if block.hash() == hash => Ok(block),
            _ => self.read_block(hash),
        }
    }

    pub(super) fn read_block(&self, hash: BlockHash) -> Result<Arc<Block>, ApiError> {
        let block = self.chain.cached_block(hash).map_err(errors::internal)?;
        block.ok_or_else(|| {
            // For the block of the snapshot that the node started from, only the header is stored.
            let height = self.chain.reader().recent_block(&hash).map(|block| block.height());
            self.missing_block_error(&height.map_or(BlockReference::Hash(hash), BlockReference::Height))
        })
    }
}
