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
use crate::trie::{Change, Trie};

/// A state fits into the cache if that has this many bytes for each leaf.
const LEAF_BYTES: usize = 400;

/// If it does not fit, a start reads each changed entry from the disk. That takes as long as executing so much weight.
const COLD_READ_WEIGHT: usize = 2_400;

/// Applies changes to the tree, after loading their paths. Returns the inverse.
pub(crate) fn apply_to_tree(trie: &mut Trie, state: &State, changes: &[Change]) -> Vec<Change> {
    if let Some(stored) = state.stored() {
        trie.warm(changes.iter().map(|change| &change.key), &*stored);
    }
    trie.apply(changes)
}

/// Puts a replayed block on top, and passes those that leave the window to the writer.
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

/// Puts a block on top of the window, and releases those below the checkpoint. Returns the new floors with their weights.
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

/// Lets the state read from the last checkpoint, and returns its height.
pub(crate) fn follow(index: &Index, state: &State, recent: &Recent, options: &Options) -> Height {
    let version = index.version();
    let height = version.height();
    state.follow(version, options.cache().state, || recent.diffs_above(height));
    height
}
