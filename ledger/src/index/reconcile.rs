//! Reconciles the index with the block log (STO-4), at startup and after a rewind below the in-memory window.

use std::collections::HashMap;
use std::sync::PoisonError;

use synod_types::{Block, BlockHash, Genesis, Height, mutant};

use super::Index;
use super::keys::Batch;
use crate::account_history::Movement;
use crate::state::HistoricalValues;
use crate::state::item::{Item, sort_by_tree_key};
use crate::state::stored::Update;
use crate::state::{Entries, System};
use crate::store::StoreError;

/// The extent to which the indexed blocks match the chain in the block log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SharedPrefix {
    /// The index has no blocks yet.
    Empty,
    /// No indexed block is on the log's chain. The value is the highest indexed height.
    Nothing(Height),
    /// The indexed blocks match the log's chain up to and including this height.
    UpTo(Height),
}

impl Index {
    /// Finds, by binary search, the last indexed block that is also on a given chain. `hash_at` returns that
    /// chain's hashes for the heights `from..=to`.
    pub(crate) fn last_common_block<E: From<StoreError>>(
        &self,
        from: Height,
        to: Height,
        hash_at: impl Fn(Height) -> Result<BlockHash, E>,
    ) -> Result<SharedPrefix, E> {
        let (Some((first, last)), Some((_, last_state))) = (self.receipts.span(), self.state.span()) else {
            return Ok(SharedPrefix::Empty);
        };
        let mut low = first.max(from.0);
        let mut high = last.min(last_state).min(to.0);
        // Each table names its genesis, so block 0 needs no check.
        let is_shared = |height| {
            let is_known = height == 0 || mutant!("sto-4-branch");
            Ok::<_, E>(is_known || self.has_block(Height(height), &hash_at(Height(height))?)?)
        };
        if low <= high && is_shared(high)? {
            return Ok(SharedPrefix::UpTo(Height(high)));
        }
        if low >= high || !is_shared(low)? {
            return Ok(SharedPrefix::Nothing(Height(last)));
        }
        while high - low > 1 {
            let middle = low.midpoint(high);
            if is_shared(middle)? {
                low = middle;
            } else {
                high = middle;
            }
        }
        Ok(SharedPrefix::UpTo(Height(low)))
    }

    /// Returns the height and hash of the block at the last checkpoint, if there is a checkpoint.
    pub(crate) fn checkpoint(&self) -> Option<(Height, BlockHash)> {
        self.accounts.newest().map(|version| (version.height(), version.header().hash()))
    }

    /// Rolls the account database back to the state after `block`, using the overwritten values that the
    /// index retains. Returns false if those values do not reach back to `block`.
    pub(crate) fn roll_back(&self, block: &Block) -> Result<bool, StoreError> {
        let Some(earlier) = self.historical_state_reader(block.height(), self.checkpoint_state().height())?
        else {
            return Ok(false);
        };
        let mut first = HashMap::from([Item::system(earlier.system())]);
        // Changes arrive oldest first, so the first value seen for an entry is its value at `block`.
        earlier.each(&mut |(name, item)| _ = first.entry(name).or_insert(item))?;
        let mut update = self.accounts.begin_update();
        update.apply(&sort_by_tree_key(first))?;
        earlier.all_code()?.iter().try_for_each(|(hash, code)| update.add_code(hash, code))?;
        update.publish(block.header, block.commitment.clone()).map(|()| true)
    }

    /// Removes the data of the blocks above `height` from the index tables, or all data if `height` is
    /// `None`. Also turns pruning off until `forget_below` is called again.
    pub(crate) fn cut_above(&self, height: Option<Height>) -> Result<(), StoreError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        self.set_prune_heights(Height(0), Height(0));
        let height = height.map(|height| height.0);
        let state_base = self.state.span().map(|(first, _)| first);
        self.first_failure.run(|| {
            self.receipts.cut_above(height)?;
            self.state.cut_above(height.filter(|height| state_base <= Some(*height)))
        })
    }

    /// Begins an update that replaces the whole on-disk state, starting from an empty state. The caller must
    /// add the entries in key order.
    pub(crate) fn begin_state_replacement(&self) -> Update<'_> {
        self.accounts.begin_update_from_empty()
    }

    /// Writes the genesis `entries` into a new stored state.
    pub(crate) fn write_genesis_entries(update: &mut Update<'_>, entries: Entries) -> Result<(), StoreError> {
        let accounts =
            entries.accounts.into_iter().map(|(address, account)| Item::account(address, &account));
        let records = entries.records.into_iter().map(|(key, record)| Item::record(key, Some(record)));
        let changes = sort_by_tree_key(accounts.chain(records).chain([Item::system(entries.system)]));
        changes.chunks(64 * 1024).try_for_each(|some| update.apply(some))?;
        entries.code.iter().try_for_each(|(hash, code)| update.add_code(hash, code))
    }

    /// Commits `update`, which holds the complete state after `block`, as the index's checkpoint. If the
    /// index has no receipt history or no state history yet, that history starts at `block`.
    pub(crate) fn commit_full_state_at(
        &self,
        update: Update<'_>,
        block: &Block,
        system: System,
        genesis: &Genesis,
    ) -> Result<(), StoreError> {
        let height = block.height();
        if self.state.span().is_none() {
            let mut batch = Batch::default();
            batch.add_system_state(height, system);
            self.first_failure.run(|| self.state.add(height.0, height.0, batch.sorted()))?;
        }
        if self.receipts.span().is_none() {
            let mut batch = Batch::default();
            batch.add_block_hash(height, &block.hash());
            let whole = (height.0 == 0).then(|| genesis.with_initial_state());
            for (account, balance) in
                whole.iter().flat_map(|whole| &whole.alloc).filter(|(_, balance)| !balance.is_zero())
            {
                batch.add_movement(account, &Movement::genesis(*account, *balance));
            }
            self.first_failure.run(|| self.receipts.add(height.0, height.0, batch.sorted()))?;
        }
        update.publish(block.header, block.commitment.clone())
    }
}
