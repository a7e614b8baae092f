//! Builds blocks for this crate's tests.

use synod_ledger::execution::genesis_block;
use synod_types::{Block, BlockHash, Height};

/// A block without transactions at the lowest difficulty. It was not executed and has no proof of work.
pub(crate) fn empty_block(parent: BlockHash, height: u64) -> Block {
    let mut block = genesis_block(&synod_ledger::testing::genesis());
    block.commitment.height = Height(height);
    block.header.parent = parent;
    block.header.commitment = block.commitment.digest();
    block.header.time += u32::try_from(height).unwrap();
    block
}

/// Returns an empty block at height 1 that has no proof of work.
pub(crate) fn unmined_block() -> Block {
    empty_block(BlockHash::default(), 1)
}
