//! Caches what RPC requests derive from whole blocks: decoded blocks, their receipts, the progress of traces, and
//! drafts of the next block. A request for one transaction then does not repeat the work for its whole block.
//!
//! Nothing is ever invalidated, because an entry is used only for content that its key or a fresh check identifies:
//!
//! - A block is returned only if the block log still has its hash at its height.
//! - Receipts are stored under the Merkle root that they hash to.
//! - The progress of a trace is stored under the block's hash, which also determines the parent state.
//! - A draft is stored with [the steps that led to it](crate::pending_work).
//!
//! Scans of the chain, such as exports and the blocks for peers, use [`crate::Reader::block_at`], which bypasses the
//! cache. The scrubber reads the files themselves.

use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hashlink::LruCache;
use synod_types::{B256, Block, BlockHash, Height, Receipt};

use crate::execution::TraceProgress;
use crate::memory_use::{block_bytes, receipt_bytes};
use crate::pending_work::{PendingWork, SavedDraft};
use crate::recent::Executed;

/// The cache gets this fraction of the ledger's cache, up to [`LARGEST_BYTES`].
const SHARE_DIVISOR: usize = 16;
const LARGEST_BYTES: usize = 128 << 20;
/// The memory that an entry needs in addition to its content.
const ENTRY_OVERHEAD_BYTES: usize = 256;
/// The number of clients that can trace the transactions of one block without disturbing each other.
const TRACES_PER_BLOCK: usize = 4;
/// The number of clients that can use drafts of the next block without disturbing each other.
const DRAFTS: usize = 8;

/// The receipts of a block, shared with the ledger's memory instead of copied from it.
#[derive(Debug, Clone)]
pub struct SharedReceipts(ReceiptsOwner);

#[derive(Debug, Clone)]
enum ReceiptsOwner {
    RecentBlock(Arc<Executed>),
    List(Arc<[Receipt]>),
}

/// The cache that all readers of one ledger share. The least recently used entry is evicted first.
#[derive(Clone)]
pub(crate) struct BlockCache(Arc<Mutex<Entries>>);

struct Entries {
    /// Each entry with its size in bytes.
    entries: LruCache<Key, (Entry, usize)>,
    bytes: usize,
    limit_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Key {
    Block(Height),
    Receipts { root: B256 },
    Traces(BlockHash),
    Drafts,
}

enum Entry {
    Block(BlockHash, Arc<Block>),
    Receipts(SharedReceipts),
    /// The most recently saved progress comes last.
    Traces(Vec<TraceProgress>),
    /// The most recently saved draft comes last.
    Drafts(Vec<SavedDraft>),
}

/// Returns the part of the ledger's cache that is reserved for blocks. The state gets the rest.
pub(crate) fn share_of(cache_bytes: usize) -> usize {
    (cache_bytes / SHARE_DIVISOR).min(LARGEST_BYTES)
}

/// Returns the size of a cache that leaves `state_bytes` to the state.
pub(crate) fn cache_bytes_for_state(state_bytes: u64) -> u64 {
    state_bytes + (state_bytes / (SHARE_DIVISOR as u64 - 1)).min(LARGEST_BYTES as u64)
}

impl BlockCache {
    pub(crate) fn new(limit_bytes: usize) -> Self {
        Self(Arc::new(Mutex::new(Entries { entries: LruCache::new_unbounded(), bytes: 0, limit_bytes })))
    }

    /// Returns the block that was last read at `height`, with its hash. It may have left the chain since.
    pub(crate) fn block(&self, height: Height) -> Option<(BlockHash, Arc<Block>)> {
        match self.lock().entries.get(&Key::Block(height))? {
            (Entry::Block(hash, block), _) => Some((*hash, Arc::clone(block))),
            _ => None,
        }
    }

    pub(crate) fn insert_block(&self, block: &Arc<Block>) {
        let entry = Entry::Block(block.hash(), Arc::clone(block));
        self.insert(Key::Block(block.height()), entry, block_bytes(block));
    }

    /// Returns the receipts whose Merkle root is `root`.
    pub(crate) fn receipts(&self, root: B256) -> Option<SharedReceipts> {
        match self.lock().entries.get(&Key::Receipts { root })? {
            (Entry::Receipts(receipts), _) => Some(receipts.clone()),
            _ => None,
        }
    }

    /// Stores receipts, which the caller has checked against `root`.
    pub(crate) fn insert_receipts(&self, root: B256, receipts: &SharedReceipts) {
        let bytes = receipts.iter().map(receipt_bytes).sum();
        self.insert(Key::Receipts { root }, Entry::Receipts(receipts.clone()), bytes);
    }

    /// Removes and returns the progress that is closest to the transaction at `index`, without being past it.
    pub(crate) fn take_trace_progress(&self, block: BlockHash, index: u32) -> Option<TraceProgress> {
        let mut entries = self.lock();
        let mut traces = entries.take_traces(block);
        let usable = (0..traces.len()).filter(|at| traces[*at].next_index() <= index);
        let closest = usable.max_by_key(|at| traces[*at].next_index()).map(|at| traces.remove(at));
        entries.put_traces(block, traces);
        closest
    }

    pub(crate) fn insert_trace_progress(&self, block: BlockHash, progress: TraceProgress) {
        let mut entries = self.lock();
        let mut traces = entries.take_traces(block);
        if traces.len() == TRACES_PER_BLOCK {
            traces.remove(0);
        }
        traces.push(progress);
        entries.put_traces(block, traces);
    }

    /// Removes and returns the draft that has done the most work, among those whose work `is_usable`.
    pub(crate) fn take_draft(&self, is_usable: impl Fn(&PendingWork) -> bool) -> Option<SavedDraft> {
        let mut entries = self.lock();
        let mut drafts = entries.take_drafts();
        let usable = (0..drafts.len()).filter(|at| is_usable(&drafts[*at].work));
        let longest = usable.max_by_key(|at| drafts[*at].work.len()).map(|at| drafts.remove(at));
        entries.put_drafts(drafts);
        longest
    }

    /// Saves a draft unless it is empty, and drops the drafts on other parents.
    pub(crate) fn insert_draft(&self, saved: SavedDraft) {
        if saved.work.len() == 0 {
            return;
        }
        let mut entries = self.lock();
        let mut drafts = entries.take_drafts();
        drafts.retain(|other| other.work.parent() == saved.work.parent());
        drafts.push(saved);
        entries.put_drafts(drafts);
    }

    fn insert(&self, key: Key, entry: Entry, content_bytes: usize) {
        self.lock().insert(key, entry, content_bytes);
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    /// Replaces the entry under `key`. An entry that is larger than the whole cache is not kept.
    fn insert(&mut self, key: Key, entry: Entry, content_bytes: usize) {
        self.remove(key);
        let bytes = content_bytes + ENTRY_OVERHEAD_BYTES;
        if bytes > self.limit_bytes {
            return;
        }
        self.entries.insert(key, (entry, bytes));
        self.bytes += bytes;
        while self.bytes > self.limit_bytes
            && let Some((_, (_, evicted_bytes))) = self.entries.remove_lru()
        {
            self.bytes -= evicted_bytes;
        }
    }

    fn remove(&mut self, key: Key) -> Option<Entry> {
        let (entry, bytes) = self.entries.remove(&key)?;
        self.bytes -= bytes;
        Some(entry)
    }

    fn take_traces(&mut self, block: BlockHash) -> Vec<TraceProgress> {
        match self.remove(Key::Traces(block)) {
            Some(Entry::Traces(traces)) => traces,
            _ => Vec::new(),
        }
    }

    fn put_traces(&mut self, block: BlockHash, traces: Vec<TraceProgress>) {
        if !traces.is_empty() {
            let bytes = size_of::<TraceProgress>() * traces.capacity()
                + traces.iter().map(TraceProgress::heap_bytes).sum::<usize>();
            self.insert(Key::Traces(block), Entry::Traces(traces), bytes);
        }
    }

    fn take_drafts(&mut self) -> Vec<SavedDraft> {
        match self.remove(Key::Drafts) {
            Some(Entry::Drafts(drafts)) => drafts,
            _ => Vec::new(),
        }
    }

    /// Stores as many of the newest `drafts` as fit.
    fn put_drafts(&mut self, mut drafts: Vec<SavedDraft>) {
        while !drafts.is_empty() {
            let bytes = drafts.iter().map(SavedDraft::heap_bytes).sum::<usize>();
            if drafts.len() <= DRAFTS && bytes + ENTRY_OVERHEAD_BYTES <= self.limit_bytes {
                return self.insert(Key::Drafts, Entry::Drafts(drafts), bytes);
            }
            drafts.remove(0);
        }
    }
}

impl SharedReceipts {
    pub(crate) fn of_recent_block(block: Arc<Executed>) -> Self {
        Self(ReceiptsOwner::RecentBlock(block))
    }
}

impl From<Vec<Receipt>> for SharedReceipts {
    fn from(receipts: Vec<Receipt>) -> Self {
        Self(ReceiptsOwner::List(receipts.into()))
    }
}

impl Deref for SharedReceipts {
    type Target = [Receipt];

    fn deref(&self) -> &[Receipt] {
        match &self.0 {
            ReceiptsOwner::RecentBlock(block) => &block.receipts,
            ReceiptsOwner::List(receipts) => receipts,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::execution::genesis_block;
    use crate::testing::genesis;

    fn empty_block(height: u64) -> Arc<Block> {
        let mut block = genesis_block(&genesis());
        block.commitment.height = Height(height);
        Arc::new(block)
    }

    #[test]
    fn a_full_cache_evicts_the_least_recently_used_block() {
        let entry_bytes = block_bytes(&empty_block(1)) + ENTRY_OVERHEAD_BYTES;
        let cache = BlockCache::new(2 * entry_bytes);
        for height in [1, 2, 2] {
            cache.insert_block(&empty_block(height));
        }
        assert!(cache.block(Height(1)).is_some());
        cache.insert_block(&empty_block(3));
        assert_eq!([1, 2, 3].map(|height| cache.block(Height(height)).is_some()), [true, false, true]);
        assert_eq!(cache.lock().bytes, 2 * entry_bytes);
    }

    #[test]
    fn a_block_that_is_larger_than_the_cache_is_not_kept() {
        let cache = BlockCache::new(ENTRY_OVERHEAD_BYTES);
        cache.insert_block(&empty_block(1));
        assert!(cache.block(Height(1)).is_none());
    }

    #[test]
    fn the_advised_cache_size_leaves_the_state_what_it_needs() {
        for state_bytes in [0, 14, 15, 1_000, 330_000_000, 10 << 30] {
            let cache_bytes = cache_bytes_for_state(state_bytes) as usize;
            assert_eq!((cache_bytes - share_of(cache_bytes)) as u64, state_bytes);
        }
    }
}
