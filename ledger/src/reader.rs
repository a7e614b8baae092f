//! The ledger as other threads read it: blocks, receipts, and the state at every kept height.

use std::sync::{Arc, Mutex, RwLock};

use synod_types::{Address, Block, BlockHash, Genesis, Header, Height, Receipt, TransactionId};

use crate::execution::{Beginning, Rules};
use crate::history::BlockHistory;
use crate::index::Index;
use crate::movements::{Movement, MovementPlace, Movements};
use crate::options::Options;
pub use crate::recent::Located;
use crate::recent::{Executed, Recent};
use crate::state::View;
use crate::store::StoreError;

pub(crate) const UNPOISONED: &str = "a panic under the ledger's lock stops the process";

/// Reads the ledger from any thread. It is cheap to clone and always up to date.
pub struct Reader<H> {
    pub(crate) beginning: Arc<Beginning>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) history: Arc<Mutex<H>>,
    pub(crate) recent: Arc<RwLock<Recent>>,
    pub(crate) index: Option<Arc<Index>>,
    pub(crate) options: Arc<Options>,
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
        }
    }
}

/// The state at this height is not available.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoState {
    /// The disk failed, or the chain was reorganised meanwhile.
    #[error("the state at height {asked} cannot be read now: {reason}")]
    Unreadable {
        /// The requested height.
        asked: Height,
        /// Why.
        reason: String,
    },
    /// It was removed.
    #[error("the state at height {asked} is pruned: this node keeps heights {oldest} to {head}")]
    Pruned {
        /// The requested height.
        asked: Height,
        /// The oldest height that is kept.
        oldest: Height,
        /// The head's height.
        head: Height,
    },
    /// An account had code then that is not kept. The tables of release 0.3.0 have no old code.
    #[error("the code that this account had at height {0} is pruned")]
    Code(Height),
    /// There is no such block yet.
    #[error("there is no block at height {asked} yet: the head is at {head}")]
    Future {
        /// The requested height.
        asked: Height,
        /// The head's height.
        head: Height,
    },
}

/// One entry of an account's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryEntry {
    /// The block's height.
    pub height: Height,
    /// The transaction's index in it.
    pub index: u32,
}

impl<H: BlockHistory> Reader<H> {
    /// The rules of the genesis. [`Self::next_rules`] are the present ones.
    pub fn rules(&self) -> &Arc<Rules> {
        &self.rules
    }

    /// The genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        self.beginning.genesis()
    }

    /// The top block.
    pub fn head(&self) -> Arc<Executed> {
        self.recent.read().expect(UNPOISONED).head().clone()
    }

    /// The state after the top block.
    pub fn view(&self) -> View {
        self.head().view.clone()
    }

    /// The state after the block at a height.
    ///
    /// # Errors
    /// [`NoState`] when it is not available.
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
        match index.earlier(height, lowest.height()) {
            Ok(Some(earlier)) => Ok(lowest.view.back_to(earlier)),
            Ok(None) => {
                Err(NoState::Unreadable { asked, reason: "the chain has changed; try again".to_owned() })
            }
            Err(error) => Err(NoState::Unreadable { asked, reason: error.to_string() }),
        }
    }

    /// The block at a height with the state after it. Below the window it has no transactions, receipts or changes.
    ///
    /// # Errors
    /// [`NoState`] when it is not available.
    pub fn state_at(&self, height: Height) -> Result<Arc<Executed>, NoState> {
        if let Some(block) = self.recent_block_at(height) {
            return Ok(block);
        }
        let view = self.view_at(height)?;
        let unreadable = |reason| NoState::Unreadable { asked: height, reason };
        let block = match height > Height(0) && height == self.log_base() {
            true => {
                self.options.all_snapshots().map(|one| one.block()).find(|block| block.height() == height)
            }
            false => self.block_at(height).map_err(|error| unreadable(error.to_string()))?,
        };
        Ok(Arc::new(Executed::loaded(block.ok_or_else(|| unreadable("its block is gone".to_owned()))?, view)))
    }

    /// The lowest height whose state is kept.
    pub fn state_base(&self) -> Height {
        let oldest = self.with_recent(Recent::oldest);
        self.index.as_ref().map_or(oldest, |index| index.state_base().max(self.log_base()).min(oldest))
    }

    /// The height of the last checkpoint. A start replays the blocks above it.
    pub fn checkpoint(&self) -> Height {
        self.index.as_ref().map_or_else(|| self.log_base(), |index| index.version().height())
    }

    /// Has the index remove the receipts and histories below one height, and the states below another. It does so soon,
    /// and never beyond its checkpoint. [`Self::base`] and [`Self::state_base`] show how far it is.
    pub fn forget_below(&self, receipts: Height, state: Height) {
        self.index.iter().for_each(|index| index.forget_below(receipts, state));
    }

    /// Does all pruning and merging that is due, on the caller's thread.
    ///
    /// # Errors
    /// The index failed.
    #[doc(hidden)]
    pub fn compact(&self) -> Result<(), StoreError> {
        while self.index.as_ref().map_or(Ok(false), |index| index.compact())? {}
        Ok(())
    }

    /// How many free bytes the compaction of the tables waits for.
    #[doc(hidden)]
    pub fn wanted_room(&self) -> Option<u64> {
        self.index()?.wanted_room()
    }

    /// Whether the start had no room to copy the accounts into the present format.
    #[doc(hidden)]
    pub fn has_old_account_format(&self) -> bool {
        self.index.as_ref().is_some_and(|index| index.version().has_unpacked_pages())
    }

    /// The size of the state at the last checkpoint.
    #[doc(hidden)]
    pub fn state_bytes(&self) -> u64 {
        self.index().map_or(0, |index| index.version().bytes())
    }

    pub(crate) fn index(&self) -> Option<&Index> {
        self.index.as_deref()
    }

    /// Whether the block at a height is one that this node no longer has, or never had.
    pub(crate) fn is_pruned(&self, height: Height) -> bool {
        let base = self.base();
        base > Height(0) && height <= base
    }

    pub(crate) fn with_recent<T>(&self, look: impl FnOnce(&Recent) -> T) -> T {
        look(&self.recent.read().expect(UNPOISONED))
    }

    /// A block in the window, without its body.
    pub fn recent_block(&self, hash: &BlockHash) -> Option<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).by_hash(hash).cloned()
    }

    /// The block at a height in the window, without its body.
    pub fn recent_block_at(&self, height: Height) -> Option<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).at(height).cloned()
    }

    /// The blocks in the window from the head down to the floor, without their bodies.
    pub fn recent_blocks(&self) -> Vec<Arc<Executed>> {
        self.recent.read().expect(UNPOISONED).newest_first().cloned().collect()
    }

    /// The height below the first block of which this node has everything: 0, that of the snapshot at which it began
    /// (GEN-13), or the last one that was pruned.
    pub fn base(&self) -> Height {
        self.log_base().max(self.index.as_ref().map_or(Height(0), |index| index.base()))
    }

    pub(crate) fn log_base(&self) -> Height {
        self.history.lock().expect(UNPOISONED).base().map_or(Height(0), |base| base.height)
    }

    /// The block with this hash on the current chain. While there is a [`Self::damaged_table`], it may miss an old one.
    ///
    /// # Errors
    /// The log failed.
    pub fn block(&self, hash: &BlockHash) -> Result<Option<Block>, H::Error> {
        let logged = self.history.lock().expect(UNPOISONED).block_with(hash)?;
        if let Some(block) = logged {
            return Ok(Some(block).filter(|block| !self.is_pruned(block.height())));
        }
        // A log may know only its newest blocks by hash.
        let recent = self.recent_block(hash).map(|block| block.height());
        let indexed = self.index.iter().filter(|_| recent.is_none()).flat_map(|index| index.heights_of(hash));
        let is_unlisted = self.index.as_ref().is_none_or(|index| index.base() > Height(0));
        let kept = recent.into_iter().chain(indexed).filter(|height| !self.is_pruned(*height));
        for height in kept.chain(is_unlisted.then_some(Height(0))) {
            if let Some(block) = self.block_at(height)?.filter(|block| block.hash() == *hash) {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    /// The header at a height of the current chain. The 256 headers below the first kept block are there, too.
    ///
    /// # Errors
    /// The log failed.
    pub fn header_at(&self, height: Height) -> Result<Option<Header>, H::Error> {
        match self.recent_block_at(height) {
            Some(block) => Ok(Some(block.header)),
            None if height == Height(0) => Ok(Some(self.beginning.block().header)),
            None if height <= self.log_base() => Ok(self.options.header_in_snapshots(height)),
            None => self.history.lock().expect(UNPOISONED).header_at(height),
        }
    }

    /// The block at a height of the current chain.
    ///
    /// # Errors
    /// The log failed.
    pub fn block_at(&self, height: Height) -> Result<Option<Block>, H::Error> {
        if height == Height(0) {
            return Ok(Some(self.beginning.block().clone()));
        }
        let read = self.history.lock().expect(UNPOISONED).read_at(height)?;
        read.map(|decode| decode()).transpose()
    }

    /// Where a transaction is on the current chain, as far back as the index goes.
    ///
    /// # Errors
    /// The index failed.
    pub fn transaction(&self, id: &TransactionId) -> Result<Option<Located>, StoreError> {
        let recent = self.recent.read().expect(UNPOISONED);
        if let Some((height, index)) = recent.place(id) {
            let receipt = recent.at(height).and_then(|block| block.receipts.get(index as usize));
            return Ok(receipt.map(|receipt| Located { height, index, receipt: receipt.clone() }));
        }
        drop(recent);
        let located = self.index.as_ref().map_or(Ok(None), |index| index.transaction(id))?;
        Ok(located.filter(|located| !self.is_pruned(located.height)))
    }

    /// The receipts of the block at a height. `None` if the index or this node's blocks do not reach that
    /// far.
    ///
    /// # Errors
    /// The index failed.
    pub fn receipts(&self, height: Height) -> Result<Option<Vec<Receipt>>, StoreError> {
        if let Some(block) = self.kept_with_receipts(height) {
            return Ok(Some(block.receipts.clone()));
        }
        self.index_at(height).map(|index| index.receipts(height)).transpose()
    }

    /// The receipts of some of a block's transactions, by their indexes in the block. `None` for unknown
    /// ones.
    ///
    /// # Errors
    /// The index failed.
    pub fn receipts_of(&self, height: Height, indexes: &[u32]) -> Result<Vec<Option<Receipt>>, StoreError> {
        if let Some(block) = self.kept_with_receipts(height) {
            return Ok(indexes.iter().map(|index| block.receipts.get(*index as usize).cloned()).collect());
        }
        match self.index_at(height) {
            Some(index) => indexes.iter().map(|at| index.receipt(height, *at)).collect(),
            None => Ok(vec![None; indexes.len()]),
        }
    }

    fn kept_with_receipts(&self, height: Height) -> Option<Arc<Executed>> {
        self.recent_block_at(height).filter(|block| block.has_receipts())
    }

    /// The index, if it covers `height` and this node has the block.
    fn index_at(&self, height: Height) -> Option<&Index> {
        let is_pruned = height > Height(0) && self.is_pruned(height);
        self.index.as_deref().filter(|index| index.height() >= height && !is_pruned)
    }

    /// The transactions that an account sent or received, newest first, at most `limit`. With `before`, the
    /// last entry of the previous page, only older ones are returned.
    ///
    /// # Errors
    /// The index failed.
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

    /// An account's movements from the place `last` downwards, at most `limit`. Transactions and the other movements of
    /// money together sum to its balance and its immature rewards, if the node has all blocks.
    ///
    /// # Errors
    /// The index failed.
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
            block.movements(&mut |concerned, movement| {
                if concerned == account && wanted.has(movement.kind) && movement.place <= last {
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
