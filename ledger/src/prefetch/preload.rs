//! Fills the caches from the stored state after a start, in key order, whenever the workers have nothing else
//! to do.
//!
//! Each step reads a few live pages of the newest checkpoint through the verified read path, which caches them.
//! Their entries then enter the maps and the state tree, while these have space. The ledger keeps running, and
//! its unwritten changes exist only in memory. A step therefore only ever adds what is missing:
//!
//! - A value enters the maps only if its key is absent, and nothing was evicted since the step began.
//! - A subtree enters the state tree only in place of a cold link with the same hash.

use std::sync::Arc;

use synod_types::B256;

use crate::state::StateCache;
use crate::state::stored::unwrap_or_unwind;
use crate::tree::SharedTree;

/// The number of buckets that one step reads. A block that needs the worker waits for at most one step, which
/// takes about a millisecond.
const BUCKETS_PER_STEP: usize = if cfg!(test) { 3 } else { 32 };

/// The caches that a pass fills.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PreloadScope {
    Pages,
    /// The pages, the state tree and the maps.
    All,
}

/// The rest of one pass over the stored state.
#[derive(Debug)]
pub(super) struct Preload {
    /// The cache that the pass fills.
    cache: StateCache,
    scope: PreloadScope,
    next_key: B256,
    /// A token whose reference count shows that the pass is running.
    _running: Arc<()>,
}

impl Preload {
    pub(super) fn new(cache: StateCache, scope: PreloadScope, running: Arc<()>) -> Self {
        Self { cache, scope, next_key: B256::ZERO, _running: running }
    }

    /// Loads the next few buckets, and returns the rest of the pass, if any. Unwinds if the account database is
    /// damaged.
    pub(super) fn step(self, tree: &SharedTree) -> Option<Self> {
        // A deep rewind replaces the state, and begins a pass of its own.
        if !tree.lock().cache.is_same(&self.cache) {
            return None;
        }
        // The counter is read before the checkpoint. In the other order, an entry could be changed, written and
        // evicted in between, and its old value would be cached.
        let evictions = self.cache.evictions();
        let stored = self.cache.stored()?;
        // Further pages would only evict the earlier ones.
        if usize::from(self.next_key[0]) >= stored.shares().fitting_pages {
            return None;
        }
        let (items, next_key) = unwrap_or_unwind(stored.items_from(self.next_key, BUCKETS_PER_STEP));
        if self.scope == PreloadScope::All {
            tree.preload(&items);
            self.cache.preload(items, evictions);
        }
        Some(Self { next_key: next_key?, ..self })
    }
}
