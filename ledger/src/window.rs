//! Advances the window of recent blocks that can be rewound in memory, and hands older blocks to the index.
//!
//! Appending a block, replaying the block log and rebuilding a table all use these steps.

use std::sync::Arc;

use synod_types::Height;

use crate::index::Index;
use crate::index::writer::Writer;
use crate::recent::{Executed, Recent};
use crate::state::State;
use crate::state::cache_shares::CacheShares;
use crate::state::stored::Version;

/// The estimated cost of reading the page of one changed state entry from disk.
const COLD_READ_WEIGHT: usize = 2_400;

/// A replay begins with an empty cache, and may read every page once, even if all pages fit. The pages of this
/// many state entries take about two seconds to read.
const QUICKLY_READ_LEAVES: u64 = 1_250_000;
/// The lowest weight of a changed entry in the part of the state beyond [`QUICKLY_READ_LEAVES`]. It limits a replay
/// to about as many page reads as a state of that size needs.
const LARGE_STATE_WEIGHT: u64 = 1_400;

/// Adds a replayed block to the recent blocks in memory. If that exceeds their limit, the oldest blocks are
/// queued to be written to the on-disk index.
pub(crate) fn push(
    block: Arc<Executed>,
    recent: &mut Recent,
    state: &State,
    index: Option<(&Arc<Index>, &mut Writer)>,
) {
    let floors = push_and_take_blocks_to_index(block, recent, index.as_ref().map(|(index, _)| &***index));
    if let Some((index, writer)) = index {
        floors.into_iter().for_each(|(floor, weight)| writer.push(floor, weight));
        switch_to_newest_checkpoint(index, state, recent);
    }
}

/// Adds a block to the recent blocks in memory, and frees older blocks that the on-disk index already holds.
/// Returns the blocks that should be written to the index next, each with its weight (estimated replay cost).
pub(crate) fn push_and_take_blocks_to_index(
    block: Arc<Executed>,
    recent: &mut Recent,
    index: Option<&Index>,
) -> Vec<(Arc<Executed>, usize)> {
    let stored = index.map(Index::checkpoint_state);
    let weight = block.weight(stored.as_deref().map_or(0, weight_of_a_change));
    recent.push(block, weight);
    let floors = std::iter::from_fn(|| recent.raise_floor()).collect();
    recent.evict_below(stored.map_or(Height(u64::MAX), |stored| stored.height()));
    floors
}

/// Makes cache misses in `state` read from the newest on-disk checkpoint, and returns the checkpoint's
/// height.
pub(crate) fn switch_to_newest_checkpoint(index: &Index, state: &State, recent: &Recent) -> Height {
    let version = index.checkpoint_state();
    let height = version.height();
    let block = recent.at(height).expect("a block is released only once a later one is written");
    state.switch_to_checkpoint(version, &block.view, || recent.diffs_above(height));
    height
}

/// Returns the weight that a block gains for each state entry that it changes, on top of the checkpoint `stored`.
pub(crate) fn weight_of_a_change(stored: &Version) -> usize {
    weight_of_a_read(stored.leaf_count(), &stored.shares())
}

/// Only the pages that do not fit into the cache, or that a restart cannot read quickly, are charged. A higher charge
/// would make checkpoints more frequent, and each of them rewrites the page of every changed entry.
fn weight_of_a_read(leaves: u64, shares: &CacheShares) -> usize {
    let missing_pages = CacheShares::ALL_PAGES - shares.fitting_pages;
    let for_missing_pages = COLD_READ_WEIGHT * missing_pages / CacheShares::ALL_PAGES;
    let further_leaves = leaves.saturating_sub(QUICKLY_READ_LEAVES);
    let for_the_replay = LARGE_STATE_WEIGHT.saturating_mul(further_leaves) / leaves.max(1);
    for_missing_pages.max(for_the_replay as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn weight(cache_bytes: usize, accounts: u64) -> usize {
        weight_of_a_read(accounts, &CacheShares::new(cache_bytes, accounts, 35 * accounts))
    }

    #[test]
    fn a_change_is_charged_for_the_pages_that_do_not_fit() {
        assert_eq!(weight(256 << 20, 1_000_000), 0);
        assert_eq!(weight(40_400_000, 1_000_000), COLD_READ_WEIGHT / 2);
        assert_eq!(weight(0, 1_000_000), COLD_READ_WEIGHT);
    }

    #[test]
    fn a_state_that_a_restart_cannot_read_quickly_is_charged_although_it_fits() {
        assert_eq!(weight(1 << 40, 2 * QUICKLY_READ_LEAVES) as u64, LARGE_STATE_WEIGHT / 2);
    }
}
