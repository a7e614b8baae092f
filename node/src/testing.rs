//! Helpers for this crate's tests: waits with a deadline, and blocks.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use synod_ledger::execution::genesis_block;
use synod_types::{Block, BlockHash, Height};

/// The longest wait for one event. A busy or stalled machine must not reach it.
pub(crate) const DEADLINE: Duration = Duration::from_secs(120);

/// Waits for a future. `what` names the awaited event in the failure's message.
pub(crate) async fn with_deadline<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(DEADLINE, future).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

/// Waits until a condition that no event announces holds.
pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let polling = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    with_deadline(what, polling).await;
}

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
