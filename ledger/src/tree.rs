//! Shares the in-memory state tree between the ledger's thread and the prefetch workers.
//!
//! Only the ledger changes the tree's content or evicts from it. Workers only replace cold links with the
//! subtrees that have the same hashes, which changes neither the root nor any proof. Paths are read and
//! hashed without the lock.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_types::{B256, Height};

use crate::state::cache_shares::size_after_eviction;
use crate::state::item::{Item, leaves_of};
use crate::state::{State, StateCache};
use crate::trie::cold::Subtrees;
use crate::trie::{Proof, Trie};

/// The number of paths that are loaded together. A batch fills the hashing lanes, fits into the CPU's cache,
/// and holds the lock for a fraction of a millisecond.
pub(crate) const PATHS_PER_BATCH: usize = if cfg!(test) { 4 } else { 128 };

/// The most that the tree grows beyond the paths that cannot be evicted, if these exceed its share.
const LARGEST_HEADROOM_BYTES: usize = 64 << 20;

/// The state tree, with the state that it commits to.
pub(crate) struct Tree {
    pub(crate) trie: Trie,
    pub(crate) cache: StateCache,
    /// The greatest height that the chain has had. The trie's clock ticks whenever this height grows.
    highest: Height,
    /// The size of the paths that the last eviction had to keep, in bytes.
    unwritten_bytes: usize,
}

impl Tree {
    /// Pairs `trie` with `state`. Both must be at the block `height`.
    pub(crate) fn new(trie: Trie, state: &State, height: Height) -> Self {
        Self { trie, cache: state.cache(), highest: height, unwritten_bytes: 0 }
    }

    /// Returns true if some paths or values are only on disk.
    pub(crate) fn is_partial(&self) -> bool {
        self.trie.is_partial() || !self.cache.is_complete()
    }

    /// Returns true if the tree may grow by paths that no block needs yet.
    pub(crate) fn has_space_for_hints(&self) -> bool {
        let shares = self.cache.stored().map(|stored| stored.shares());
        shares.is_some_and(|shares| self.trie.filled_bytes() < shares.tree + shares.hinted_paths)
    }

    /// Returns true if paths are missing, and loading more of them will not cause an eviction soon.
    fn wants_preload(&self) -> bool {
        self.trie.is_partial() && self.trie.filled_bytes() < self.share_bytes() / 16 * 15
    }

    /// Returns the tree's share of the cache.
    fn share_bytes(&self) -> usize {
        self.cache.stored().map_or(usize::MAX, |stored| stored.shares().tree)
    }

    /// Returns the size at which the next eviction runs. It leaves headroom above the paths that cannot be
    /// evicted, so that an eviction does not run after every block.
    fn evict_at_bytes(&self) -> usize {
        self.share_bytes().max(self.unwritten_bytes + self.unwritten_bytes.min(LARGEST_HEADROOM_BYTES))
    }

    /// Records that the block `head` was appended. If the tree is full, evicts the excess from the paths
    /// that were not used after the block `checkpoint`, which the state must already read from.
    pub(crate) fn advance(&mut self, head: Height, checkpoint: Height) {
        if head > self.highest {
            self.highest = head;
            self.trie.tick();
        }
        if self.trie.filled_bytes() > self.evict_at_bytes() {
            let goal_bytes = size_after_eviction(self.share_bytes());
            self.unwritten_bytes = self.trie.evict(self.highest.0 - checkpoint.0, goal_bytes);
        }
    }

    /// Returns a Merkle proof of the value of `key`, or of its absence.
    pub(crate) fn prove(&self, key: &B256) -> Proof {
        match self.cache.stored() {
            Some(stored) => self.trie.prove_with_stored_nodes(key, &*stored),
            None => self.trie.prove(key),
        }
    }
}

/// A handle to the state tree. Clones share the tree.
#[derive(Clone)]
pub(crate) struct SharedTree(Arc<Mutex<Tree>>);

impl SharedTree {
    pub(crate) fn new(tree: Tree) -> Self {
        Self(Arc::new(Mutex::new(tree)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Tree> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Loads the paths to `keys`. Unwinds if the account database is damaged.
    pub(crate) fn load_paths(&self, keys: &[B256]) {
        for batch in keys.chunks(PATHS_PER_BATCH) {
            self.load_batch(batch);
        }
    }

    /// Loads the paths to `items`, a run of consecutive entries of some checkpoint, if the tree has space. This
    /// hashes each node once, and is therefore faster than [`Self::load_paths`].
    pub(crate) fn preload(&self, items: &[Item]) {
        if !self.lock().wants_preload() {
            return;
        }
        let Some(leaves) = leaves_of(items) else { return };
        let keys: Vec<B256> = leaves.iter().map(|leaf| leaf.key).collect();
        let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return };
        // Afterwards, no cold link reaches beyond either end of the run.
        self.load_batch(&[*first, *last]);
        let gaps = self.lock().trie.gaps(&keys);
        let subtrees = Subtrees::of_leaves(gaps, &leaves);
        self.lock().trie.graft(&subtrees);
    }

    fn load_batch(&self, keys: &[B256]) {
        let mut tree = self.lock();
        let mut gaps = tree.trie.gaps(keys);
        // Each round lengthens every unfinished path by at least one key bit. Only a worker whose paths are
        // evicted again and again can run out of rounds.
        for _ in 0..=B256::len_bytes() * 8 {
            if gaps.is_empty() {
                return;
            }
            // The checkpoint is taken under the same lock as the gaps, so it contains their subtrees. Holding
            // it also keeps its packs from being deleted.
            let stored = tree.cache.stored().expect("only a stored state has cold links");
            drop(tree);
            let subtrees = Subtrees::load(gaps, &*stored);
            tree = self.lock();
            gaps = tree.trie.graft(&subtrees);
        }
    }
}
