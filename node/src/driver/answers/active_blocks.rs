//! Implements `synod_active_blocks`, which finds the newest blocks with transactions, however old they are.

use synod_api::types::{ActiveBlocks, Refusal};
use synod_types::Height;

use super::backend::NodeBackend;
use super::refusals;
use crate::driver::views;
use crate::rpc::changes::chain_changed_error;

/// A page ends once its blocks hold this many transactions, because each block is read whole.
const PAGE_TRANSACTIONS: usize = 1_000;

impl NodeBackend {
    pub(super) fn find_active_blocks(
        &self,
        count: u32,
        below: Option<Height>,
    ) -> Result<ActiveBlocks, Refusal> {
        let reader = self.chain.reader();
        let head = reader.head();
        let last_below = |below: Height| {
            let highest = Height(below.0.saturating_sub(1)).min(head.height());
            reader.last_active_block(highest).map_err(refusals::internal)
        };
        let mut blocks = Vec::new();
        let mut transactions = 0;
        let mut next = last_below(below.unwrap_or(Height(u64::MAX)))?;
        while let Some(height) = next
            && blocks.len() < count as usize
            && transactions < PAGE_TRANSACTIONS
        {
            let block = reader
                .cached_block_at(height)
                .map_err(refusals::internal)?
                .ok_or_else(chain_changed_error)?;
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
