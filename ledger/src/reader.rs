//! Gives other threads read access to the ledger: blocks, receipts, and the state at every retained height.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, RwLock};

use synod_types::{Address, Block, BlockHash, Genesis, Header, Height, Receipt, TransactionId};

use crate::account_history::{Movement, MovementPlace, Movements};
use crate::block_cache::{self, BlockCache, SharedReceipts};
use crate::block_log::BlockHistory;
use crate::execution::{Beginning, Rules, receipts_root};
use crate::index::Index;
use crate::options::Options;
use crate::prefetch::Prefetcher;
pub use crate::recent::Located;
use crate::recent::{Executed, Recent};
use crate::state::View;
use crate::store::StoreError;
use crate::vm_pool::VmPool;

pub(crate) const UNPOISONED: &str = "a panic under the ledger's lock stops the process";
/// Receipts are looked up one by one if fewer than one in this many of a block's receipts are needed.
const SPARSE_RECEIPTS: usize = 16;

/// A handle for reading the ledger from any thread. The handle is cheap to clone, and always sees the current
/// chain.
pub struct Reader<H> {
    pub(crate) beginning: Arc<Beginning>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) history: Arc<Mutex<H>>,
    pub(crate) recent: Arc<RwLock<Recent>>,
    pub(crate) index: Option<Arc<Index>>,
    pub(crate) options: Arc<Options>,
    pub(crate) prefetcher: Prefetcher,
    pub(crate) vms: VmPool,
    pub(crate) block_cache: BlockCache,
}

impl<H> Clone for Reader<H> {
    fn clone(&self) -> Self {
        Self {
            beginning: self.beginning.clone(),
            rules: self.rules.clone(),
            history: self.history.clone(),
            recent: self.recent.clone(),
            index: self.index.clone(),
            options: self.options.clone(),
            prefetcher: self.prefetcher.clone(),
            vms: self.vms.clone(),
            block_cache: self.block_cache.clone(),
        }
    }
}

/// The reason why the state at a requested height is not available.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoState {
    /// A disk read failed, or the chain was reorganised during the request.
    #[error("the state at height {asked} cannot be read now: {reason}")]
    Unreadable {
        /// The requested height.
        asked: Height,
        /// The reason why the state could not be read.
        reason: String,
    },
    /// The state at the requested height has been pruned.
    #[error("the state at height {asked} is pruned: this node keeps heights {oldest} to {head}")]
    Pruned {
        /// The requested height.
        asked: Height,
        /// The oldest height whose state is retained.
        oldest: Height,
        /// The head's height.
        head: Height,
    },
    /// The code that the account had at the given height is no longer stored. This happens if the code was
    /// replaced later and the index was written by release 0.3.0, which did not keep replaced code.
    #[error("the code that this account had at height {0} is pruned")]
    Code(Height),
    /// The requested height is above the head.
    #[error("there is no block at height {asked} yet: the head is at {head}")]
    Future {
        /// The requested height.
        asked: Height,
        /// The head's height.
        head: Height,
    },
}

/// The position of a transaction that appears in an account's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryEntry {
    /// The block's height.
    pub height: Height,
    /// The transaction's index in the block.
    pub index: u32,
}

/// The size of the state's cache, and the work of the account database since the ledger was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CacheStatus {
    /// The configured size of the cache, in bytes.
    pub bytes: u64,
    /// The size of a cache that would hold the whole state, in bytes.
    pub needed_bytes: u64,
    /// The number of entries in the state tree at the last checkpoint.
    pub state_entries: u64,
    /// True while the cache is being filled after a start.
    pub is_preloading: bool,
    /// The number of checkpoints written.
    pub checkpoints: u64,
    /// The number of buckets (leaf pages) written, including those that garbage collection has moved.
    pub buckets_written: u64,
    /// The number of pages that were read from disk because they were not cached.
    pub pages_missed: u64,
}

impl<H: BlockHistory> Reader<H> {
    /// Returns the chain rules as defined in the genesis. Use [`Self::next_rules`] for the current rules.
    pub fn rules(&self) -> &Arc<Rules> {
        &self.rules
    }

    /// Returns the genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        self.beginning.genesis()
    }

    /// Returns the genesis document with its lazily computed block. Unlike a reader, it does not keep the ledger's
    /// files open.
    pub fn beginning(&self) -> Arc<Beginning> {
        Arc::clone(&self.beginning)
    }

    /// Returns a handle for announcing the transactions that the ledger will probably execute soon.
    pub fn prefetcher(&self) -> Prefetcher {
        self.prefetcher.clone()
    }

    /// Returns the head (latest) block of the chain.
    pub fn head(&self) -> Arc<Executed> {
        self.recent.read().expect(UNPOISONED).head().clone()
    }

    /// Returns the state after the head block.
    pub fn view(&self) -> View {
        self.head().view.clone()
    }

    /// Returns the state after the block at `height`.
    ///
    /// # Errors
    /// Fails with [`NoState`] if that state is pruned, unreadable or in the future.
    pub fn view_at(&self, height: Height) -> Result<View, NoState> {
        let (found, lowest, head) = self.with_recent(|recent| {
            (recent.at(height).cloned(), recent.at(recent.oldest()).cloned(), recent.head().height())
        });
        if let Some(block) = found {
            return Ok(block.view.clone());
        }
        let asked = height;
        let oldest = self.state_base();
        let (Some(index), Some(lowest), true) = (&self.index, lowest, (oldest..=head).contains(&asked))
        else {
            return Err(if asked > head {
                NoState::Future { asked, head }
            } else {
                NoState::Pruned { asked, oldest, head }
            });
        };
        match index.historical_state_reader(height, lowest.height()) {
            Ok(Some(earlier)) => Ok(lowest.view.with_historical_values(earlier)),
            Ok(None) => {
                Err(NoState::Unreadable { asked, reason: "the chain has changed; try again".to_owned() })
            }
            Err(error) => Err(NoState::Unreadable { asked, reason: error.to_string() }),
        }
    }

    /// Returns the block at `height` together with the state after it. For blocks that are no longer in
    /// memory, the transactions, receipts and diff are left empty.
    ///
    /// # Errors
    /// Fails with [`NoState`] if the state is pruned, unreadable or in the future.
    pub fn state_at(&self, height: Height) -> Result<Arc<Executed>, NoState> {
        if let Some(block) = self.recent_block_at(height) {
            return Ok(block);
        }
        let view = self.view_at(height)?;
        let unreadable = |reason| NoState::Unreadable { asked: height, reason };
        let block = if height > Height(0) && height == self.log_base() {
            self.options
                .all_snapshots()
                .map(|snapshot| snapshot.block())
                .find(|block| block.height() == height)
                .map(Arc::new)
        } else {
            self.cached_block_at(height).map_err(|error| unreadable(error.to_string()))?
        };
        let block = block.ok_or_else(|| unreadable("its block is gone".to_owned()))?;
        Ok(Arc::new(Executed::from_stored_state(&block, view)))
    }

    /// Returns the lowest height whose state is available.
    pub fn state_base(&self) -> Height {
        self.state_base_with(self.log_base())
    }

    /// Like [`Self::state_base`], for a caller that knows the block log's base and must not wait for the log's lock.
    pub fn state_base_with(&self, log_base: Height) -> Height {
        let oldest = self.with_recent(Recent::oldest);
        self.index.as_ref().map_or(oldest, |index| index.state_base().max(log_base).min(oldest))
    }

    /// Returns the height of the last block whose state has been written to the on-disk index. A restart
    /// replays the blocks above this height.
    pub fn checkpoint(&self) -> Height {
        self.index.as_ref().map_or_else(|| self.log_base(), |index| index.checkpoint_state().height())
    }

    /// Schedules the pruning of receipts and account histories below height `receipts`, and of historical
    /// state below height `state`.
    ///
    /// Pruning runs in the background, and never passes the last checkpoint. [`Self::base`] and
    /// [`Self::state_base`] show its progress.
    pub fn forget_below(&self, receipts: Height, state: Height) {
        self.index.iter().for_each(|index| index.set_prune_heights(receipts, state));
    }

    /// Runs all pending pruning and merging of the index tables on the calling thread.
    ///
    /// # Errors
    /// Fails if the index cannot be read or written.
    pub fn compact(&self) -> Result<(), StoreError> {
        while self.index.as_ref().map_or(Ok(false), |index| index.compact())? {}
        Ok(())
    }

    /// Returns the free disk space, in bytes, that a postponed table compaction is waiting for.
    pub fn space_needed_for_compaction(&self) -> Option<u64> {
        self.index()?.postponed_merge_bytes()
    }

    /// Returns true if the account database still uses storage format 1, because the disk lacked the space to
    /// migrate it at startup.
    pub fn has_old_account_format(&self) -> bool {
        self.index.as_ref().is_some_and(|index| index.checkpoint_state().has_unpacked_pages())
    }

    /// Returns the size of the state at the last checkpoint, in bytes.
    pub fn state_bytes(&self) -> u64 {
        self.index().map_or(0, |index| index.checkpoint_state().live_bytes())
    }

    /// Returns the status of the state's cache. Without an index, all figures are zero.
    pub fn cache_status(&self) -> CacheStatus {
        let Some(stored) = self.index().map(Index::checkpoint_state) else { return CacheStatus::default() };
        let counters = stored.counters();
        CacheStatus {
            bytes: self.options.cache_bytes as u64,
            needed_bytes: block_cache::cache_bytes_for_state(stored.shares().needed),
            state_entries: stored.leaf_count(),
            is_preloading: self.prefetcher.is_preloading(),
            checkpoints: counters.checkpoints.load(Ordering::Relaxed),
            buckets_written: counters.buckets_written.load(Ordering::Relaxed),
            pages_missed: counters.pages_missed.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn index(&self) -> Option<&Index> {
        self.index.as_deref()
    }

    /// Returns true if the block at `height` was pruned, or was skipped because this node started from a
    /// snapshot.
    pub(crate) fn is_pruned(&self, height: Height) -> bool {
        let base = self.base();
        base > Height(0) && height <= base
    }

    pub(crate) fn with_recent<T>(&self, look: impl FnOnce(&Recent) -> T) -> T {
        look(&self.recent.read().expect(UNPOISONED))
    }

    /// Returns the execution results of the block with this hash, if it is among the recent blocks in memory.
    pub fn recent_block(&self, hash: &BlockHash) -> Option<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).by_hash(hash).cloned()
    }

    /// Returns the execution results of the block at `height`, if it is among the recent blocks in memory.
    pub fn recent_block_at(&self, height: Height) -> Option<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).at(height).cloned()
    }

    /// Returns the execution results of consecutive blocks of one chain, if all are in memory with their receipts.
    pub fn recent_blocks_with_receipts(&self, heights: RangeInclusive<u64>) -> Option<Vec<Arc<Executed>>> {
        self.with_recent(|recent| {
            heights
                .map(|height| recent.at(Height(height)).filter(|block| block.has_receipts()).cloned())
                .collect()
        })
    }

    /// Returns the execution results of all recent blocks in memory, newest first.
    pub fn recent_blocks(&self) -> Vec<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).newest_first().cloned().collect()
    }

    /// Returns the height above which this node has all blocks and receipts. This is 0, the height of the
    /// snapshot that the node started from (GEN-13), or the last pruned height.
    pub fn base(&self) -> Height {
        self.base_with(self.log_base())
    }

    /// Like [`Self::base`], for a caller that knows the block log's base and must not wait for the log's lock.
    pub fn base_with(&self, log_base: Height) -> Height {
        log_base.max(self.index.as_ref().map_or(Height(0), |index| index.receipts_base()))
    }

    pub(crate) fn log_base(&self) -> Height {
        self.history.lock().expect(UNPOISONED).base().map_or(Height(0), |base| base.height)
    }

    /// Returns the block with this hash, if it is on the current chain. Old blocks are found through the
    /// on-disk index, so the lookup may miss them while [`Self::damaged_table`] reports damage.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn block(&self, hash: &BlockHash) -> Result<Option<Block>, H::Error> {
        let logged = self.history.lock().expect(UNPOISONED).block_with(hash)?;
        if let Some(block) = logged {
            return Ok(Some(block).filter(|block| !self.is_pruned(block.height())));
        }
        // The log may index only its newest blocks by hash, so look up the height elsewhere.
        // A missing or pruned index has no entry for the genesis block, so try height 0 as well.
        let is_unlisted = self.index.as_ref().is_none_or(|index| index.receipts_base() > Height(0));
        for height in self.candidate_heights_of(hash).into_iter().chain(is_unlisted.then_some(Height(0))) {
            if let Some(block) = self.block_at(height)?.filter(|block| block.hash() == *hash) {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    /// Like [`Self::block`], but keeps the decoded block for later requests.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn cached_block(&self, hash: &BlockHash) -> Result<Option<Arc<Block>>, H::Error> {
        for height in self.candidate_heights_of(hash) {
            if let Some(block) = self.cached_block_at(height)?.filter(|block| block.hash() == *hash) {
                return Ok(Some(block));
            }
        }
        Ok(self.block(hash)?.map(Arc::new))
    }

    /// Returns the unpruned heights at which the recent blocks or the index may have the block with this hash.
    fn candidate_heights_of(&self, hash: &BlockHash) -> Vec<Height> {
        let mut heights = match self.recent_block(hash) {
            Some(block) => vec![block.height()],
            None => self.index().map_or_default(|index| index.candidate_heights_of(hash)),
        };
        heights.retain(|height| !self.is_pruned(*height));
        heights
    }

    /// Returns the current chain's header at `height`. The 256 headers below the oldest retained block are
    /// also available.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn header_at(&self, height: Height) -> Result<Option<Header>, H::Error> {
        match self.recent_block_at(height) {
            Some(block) => Ok(Some(block.header)),
            None if height == Height(0) => Ok(Some(self.beginning.block().header)),
            None if height <= self.log_base() => Ok(self.options.header_in_snapshots(height)),
            None => match self.block_in_cache(height) {
                Some(block) => Ok(Some(block.header)),
                None => self.history.lock().expect(UNPOISONED).header_at(height),
            },
        }
    }

    /// Returns the current chain's block at `height`.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn block_at(&self, height: Height) -> Result<Option<Block>, H::Error> {
        if height == Height(0) {
            return Ok(Some(self.beginning.block().clone()));
        }
        let read = self.history.lock().expect(UNPOISONED).read_at(height)?;
        read.map(|decode| decode()).transpose()
    }

    /// Like [`Self::block_at`], but keeps the decoded block for later requests.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn cached_block_at(&self, height: Height) -> Result<Option<Arc<Block>>, H::Error> {
        if let Some(block) = self.block_in_cache(height) {
            return Ok(Some(block));
        }
        let block = self.block_at(height)?.map(Arc::new);
        Ok(block.inspect(|block| self.block_cache.insert_block(block)))
    }

    /// Returns the cached block at `height`, unless it has since been reverted or removed from the log.
    fn block_in_cache(&self, height: Height) -> Option<Arc<Block>> {
        let (hash, block) = self.block_cache.block(height)?;
        let history = self.history.lock().expect(UNPOISONED);
        // Under proof of work, the log still knows the hashes of the blocks that it has pruned.
        let is_stored = height > history.base().map_or(Height(0), |base| base.height);
        (is_stored && history.is_on_chain(height, &hash)).then_some(block)
    }

    /// Returns the position and receipt of a transaction on the current chain, or `None` if the transaction
    /// is unknown or pruned.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn transaction(&self, id: &TransactionId) -> Result<Option<Located>, StoreError> {
        let recent = self.recent.read().expect(UNPOISONED);
        if let Some((height, index)) = recent.transaction_position(id) {
            let receipt = recent.at(height).and_then(|block| block.receipts.get(index as usize));
            return Ok(receipt.map(|receipt| Located { height, index, receipt: receipt.clone() }));
        }
        drop(recent);
        let located = self.index.as_ref().map_or(Ok(None), |index| index.transaction(id))?;
        Ok(located.filter(|located| !self.is_pruned(located.height)))
    }

    /// Returns the receipts of the block at `height`, or `None` if the block is pruned or not indexed.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn receipts(&self, height: Height) -> Result<Option<Vec<Receipt>>, StoreError> {
        if let Some(block) = self.recent_block_with_receipts(height) {
            return Ok(Some(block.receipts.clone()));
        }
        self.index_at(height).map(|index| index.receipts(height)).transpose()
    }

    /// Like [`Self::receipts`] at the height of `block`, but keeps the receipts for later requests. Only the block's
    /// commitment is used. The result may belong to another block if `block` is not on the current chain.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn cached_receipts(&self, block: &Block) -> Result<Option<SharedReceipts>, StoreError> {
        if let Some(recent) = self.recent_block_with_receipts(block.height()) {
            return Ok(Some(SharedReceipts::of_recent_block(recent)));
        }
        let Some(index) = self.index_at(block.height()) else { return Ok(None) };
        let root = block.commitment.receipts_root;
        if let Some(receipts) = self.block_cache.receipts(root) {
            return Ok(Some(receipts));
        }
        let receipts = SharedReceipts::from(index.receipts(block.height())?);
        // The index is read by height. Without this check, the receipts of another branch would stay in the cache,
        // and would be served if the chain returns to `block`.
        if receipts_root(&receipts) == root {
            self.block_cache.insert_receipts(root, &receipts);
        }
        Ok(Some(receipts))
    }

    /// Returns the receipts at the given transaction `indexes` of a block, with `None` for each unavailable
    /// receipt.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn receipts_of(&self, block: &Block, indexes: &[u32]) -> Result<Vec<Option<Receipt>>, StoreError> {
        let height = block.height();
        if indexes.len() * SPARSE_RECEIPTS < block.transactions.len()
            && self.recent_block_with_receipts(height).is_none()
            && let Some(index) = self.index_at(height)
        {
            return indexes.iter().map(|at| index.receipt(height, *at)).collect();
        }
        let receipts = self.cached_receipts(block)?;
        Ok(indexes.iter().map(|at| receipts.as_ref()?.get(*at as usize).cloned()).collect())
    }

    /// Returns the height of the last unpruned block at or below `to` that has a transaction. The cost grows
    /// only with the logarithm of the chain's height.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn last_active_block(&self, mut to: Height) -> Result<Option<Height>, StoreError> {
        let in_memory = self.with_recent(|recent| {
            to = to.min(recent.head().height());
            while let Some(block) = recent.at(to).filter(|block| block.has_receipts()) {
                if !block.receipts.is_empty() {
                    return Some(to);
                }
                to = Height(to.0.checked_sub(1)?);
            }
            None
        });
        if let Some(height) = in_memory {
            return Ok(Some(height).filter(|height| !self.is_pruned(*height)));
        }
        let indexed = self.index.as_ref().map_or(Ok(None), |index| index.last_block_with_transactions(to))?;
        Ok(indexed.filter(|height| !self.is_pruned(*height)))
    }

    fn recent_block_with_receipts(&self, height: Height) -> Option<Arc<Executed>> {
        self.recent_block_at(height).filter(|block| block.has_receipts())
    }

    /// Returns the index if it covers `height` and the block at that height has not been pruned.
    fn index_at(&self, height: Height) -> Option<&Index> {
        let is_pruned = height > Height(0) && self.is_pruned(height);
        self.index.as_deref().filter(|index| index.height() >= height && !is_pruned)
    }

    /// Returns up to `limit` transactions that an account sent or received, newest first. To get the next
    /// page, pass the last entry of the previous page as `before`.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn history(
        &self,
        address: &Address,
        before: Option<HistoryEntry>,
        limit: usize,
    ) -> Result<Vec<HistoryEntry>, StoreError> {
        let place = |HistoryEntry { height, index }| MovementPlace { height, index, part: 0 }.previous();
        let Some(last) = before.map_or(Some(MovementPlace::end_of(Height(u64::MAX))), place) else {
            return Ok(Vec::new());
        };
        let wanted = Movements { transactions: true, money: false, tokens: false };
        let places = self.movements(address, wanted, last, limit)?.into_iter().map(|movement| movement.place);
        Ok(places.map(|MovementPlace { height, index, .. }| HistoryEntry { height, index }).collect())
    }

    /// Returns up to `limit` entries of an account's history, newest first, starting at position `last`.
    ///
    /// On an unpruned node, the balance changes in the whole history add up to the account's balance plus its
    /// mining rewards that are not yet spendable.
    ///
    /// # Errors
    /// Fails if the index cannot be read.
    pub fn movements(
        &self,
        account: &Address,
        wanted: Movements,
        last: MovementPlace,
        limit: usize,
    ) -> Result<Vec<Movement>, StoreError> {
        let mut found = Vec::new();
        let mut rest = last;
        for block in self.recent_blocks().iter().filter(|block| block.height() <= last.height) {
            if block.diff.is_none() || found.len() >= limit {
                break;
            }
            rest = MovementPlace::end_of(Height(block.height().0 - 1));
            block.for_each_movement(&mut |concerned, movement| {
                if concerned == account && wanted.includes_kind(movement.kind) && movement.place <= last {
                    found.push(*movement);
                }
            });
        }
        found.sort_unstable_by_key(|movement| std::cmp::Reverse(movement.place));
        found.truncate(limit);
        if let Some(index) = self.index() {
            found.extend(index.movements(account, wanted, rest, limit - found.len())?);
        }
        found.retain(|movement| !self.is_pruned(movement.place.height));
        Ok(found)
    }
}
