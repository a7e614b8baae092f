//! Builds the in-memory state tree after a replay, from the last checkpoint and the changes since.

use std::sync::Arc;

use synod_types::B256;

use crate::parallel::run_both;
use crate::prefetch::Workers;
use crate::recent::Recent;
use crate::state::item::{leaves_of, merge_diffs};
use crate::state::stored::{Version, unwrap_or_unwind};
use crate::state::{Diff, State, leaves};
use crate::tree::{SharedTree, Tree};
use crate::trie::cold::ColdPart;
use crate::trie::{BYTES_PER_LEAF, Change, Leaf, Trie, trie_sort_key};

/// Loading and rehashing the path of one change costs about as much as building this many leaves of a whole tree.
const LEAVES_PER_PATH: u64 = 8;
/// The number of buckets whose entries are hashed together.
const BUCKETS_PER_BATCH: usize = 16;

/// Replaces the content of `tree` with the tree of `state`. The result has at least the paths that changed since
/// the last checkpoint.
pub(crate) fn rebuild_tree(
    tree: &SharedTree,
    state: &State,
    recent: &Recent,
    workers: &Workers,
    threads: usize,
) {
    let install = |trie| *tree.lock() = Tree::new(trie, state, recent.head().height());
    let cache = state.cache();
    let stored = if cache.is_complete() { None } else { cache.stored() };
    let Some(stored) = stored else {
        return install(leaves::tree(&state.view()));
    };
    let diffs = recent.diffs_above(stored.height());
    if is_whole_tree_faster(&stored, &diffs) {
        let (changes, leaves) = run_both(threads > 1, || tree_changes(&diffs), || stored_leaves(&stored));
        return install(Trie::from_leaves(apply_changes_to_leaves(leaves, &changes)));
    }
    install(Trie::cold(stored.commitment().state_root));
    let changes = tree_changes(&diffs);
    let keys: Vec<_> = changes.iter().map(|change| change.key).collect();
    workers.load_paths(&keys, tree);
    tree.lock().trie.try_apply(&changes, threads).expect("the paths were just loaded");
}

/// Returns true if the whole tree fits into the cache, and takes less time to build than the changed paths.
fn is_whole_tree_faster(stored: &Version, diffs: &[Arc<Diff>]) -> bool {
    let changes: usize = diffs.iter().map(|diff| diff.accounts.len() + diff.records.len()).sum();
    let fitting_leaves = (stored.shares().tree / BYTES_PER_LEAF) as u64;
    stored.leaf_count() <= fitting_leaves.min(changes as u64 * LEAVES_PER_PATH)
}

/// Returns the sorted changes of `diffs`, which are given newest first.
fn tree_changes(diffs: &[Arc<Diff>]) -> Vec<Change> {
    let changes = merge_diffs(diffs.iter().map(Arc::as_ref)).into_iter();
    changes.map(|(key, item)| Change { key, value: item.and_then(|item| item.value_hash()) }).collect()
}

/// Reads all leaves of a checkpoint through the page cache, in key order.
fn stored_leaves(stored: &Version) -> Vec<Leaf> {
    let mut leaves = Vec::with_capacity(stored.leaf_count() as usize);
    let mut next_key = Some(B256::ZERO);
    while let Some(key) = next_key {
        let (items, key_after) = unwrap_or_unwind(stored.items_from(key, BUCKETS_PER_BATCH));
        leaves.extend(leaves_of(&items).unwrap_or_else(|| stored.differs()));
        next_key = key_after;
    }
    leaves
}

/// Applies sorted `changes` to sorted `leaves`.
fn apply_changes_to_leaves(mut leaves: Vec<Leaf>, changes: &[Change]) -> Vec<Leaf> {
    let mut added = Vec::new();
    let mut changes = changes.iter().peekable();
    leaves.retain_mut(|leaf| {
        while let Some(change) =
            changes.next_if(|change| trie_sort_key(&change.key) < trie_sort_key(&leaf.key))
        {
            added.push(change);
        }
        let Some(change) = changes.next_if(|change| change.key == leaf.key) else { return true };
        leaf.value = change.value.unwrap_or_default();
        change.value.is_some()
    });
    added.extend(changes);
    leaves
        .extend(added.into_iter().filter_map(|change| Some(Leaf { key: change.key, value: change.value? })));
    // A stable sort merges the two sorted runs in one pass.
    leaves.sort_by_key(|leaf| trie_sort_key(&leaf.key));
    leaves
}
