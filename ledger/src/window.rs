//! Advances the window of recent blocks that can be rewound in memory, and hands older blocks to the index.
//!
//! Appending a block, replaying the block log and rebuilding a table all use these steps.

use std::sync::Arc;

use synod_types::Height;

use crate::index::Index;
use crate::index::writer::Writer;
use crate::options::Options;
use crate::recent::{Executed, Recent};
use crate::state::State;

/// The estimated cache size per leaf of the state tree, in bytes. It is used to decide whether the whole
/// state fits in memory.
const LEAF_BYTES: usize = 400;

/// The extra replay cost that is estimated for each state entry that a block changes, if the state is too
/// large for the cache. Replaying the block after a restart must then read each such entry from disk.
const COLD_READ_WEIGHT: usize = 2_400;

/// Adds a replayed block to the recent blocks in memory. If that exceeds their limit, the oldest blocks are
/// queued to be written to the on-disk index.
pub(crate) fn push(
    block: Arc<Executed>,
    recent: &mut Recent,
    state: &State,
    index: Option<(&Arc<Index>, &mut Writer)>,
    options: &Options,
) {
    let floors = raise(block, recent, index.as_ref().map(|(index, _)| &***index), options);
    if let Some((index, writer)) = index {
        floors.into_iter().for_each(|(floor, weight)| writer.push(floor, weight));
        follow(index, state, recent, options);
    }
}

/// Adds a block to the recent blocks in memory, and frees older blocks that the on-disk index already holds.
/// Returns the blocks that should be written to the index next, each with its weight (estimated replay cost).
pub(crate) fn raise(
    block: Arc<Executed>,
    recent: &mut Recent,
    index: Option<&Index>,
    options: &Options,
) -> Vec<(Arc<Executed>, usize)> {
    let stored = index.map(Index::version);
    let is_cold =
        stored.as_ref().is_some_and(|stored| stored.leaves() > (options.cache_bytes / LEAF_BYTES) as u64);
    let weight = block.weight(if is_cold { COLD_READ_WEIGHT } else { 0 });
    recent.push(block, weight);
    let floors = std::iter::from_fn(|| recent.raise_floor()).collect();
    recent.release(stored.map_or(Height(u64::MAX), |stored| stored.height()));
    floors
}

/// Makes cache misses in `state` read from the newest on-disk checkpoint, and returns the checkpoint's
/// height.
pub(crate) fn follow(index: &Index, state: &State, recent: &Recent, options: &Options) -> Height {
    let version = index.version();
    let height = version.height();
    state.follow(version, options.cache().state, || recent.diffs_above(height));
    height
}
