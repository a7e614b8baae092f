//! Blocks for the tests of this crate.

#![allow(clippy::unwrap_used)]

use synod_consensus_core::pow::Target;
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

/// A first block without proof of work.
pub(crate) fn unsolved() -> Block {
    empty_block(BlockHash::default(), 1)
}

/// Mines the block: its header gets the right commitment and a nonce that meets the target.
pub(crate) fn mined(mut block: Block) -> Block {
    let target = Target::from_compact(block.header.bits).unwrap();
    block.header.commitment = block.commitment.digest();
    while !target.is_met_by(block.hash()) {
        block.header.nonce += 1;
    }
    block
}
