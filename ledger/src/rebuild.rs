//! Detects and rebuilds damaged index tables while the ledger is running.
//!
//! The table's blocks are re-executed into a scratch index, starting from the newest earlier snapshot or from
//! the genesis. Each block must reproduce its receipts root, and each checkpoint of the scratch index must
//! match its block's state root. The resulting entries then replace the damaged table.

use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, PoisonError};

use synod_types::{Block, Height};
use synod_vm::Vm;

use crate::block_log::BlockHistory;
use crate::execution::{BLOCK_HASHES, genesis_entries};
use crate::index::home::Home;
use crate::index::sorted_tables::Part;
use crate::index::writer::Writer;
use crate::index::{Broken, Index};
use crate::reader::Reader;
use crate::recent::{Executed, Extent, Recent};
use crate::replay::replay_block;
use crate::snapshot::SnapshotError;
use crate::state::State;
use crate::store::StoreError;
use crate::window::push;

/// Sets how often the rebuild of a damaged index table writes its progress to disk: after this many blocks,
/// or after this much estimated replay cost (weight).
const CHECKPOINT: Extent = Extent { blocks: 1_024, weight: 16 << 20 };

type Failed = Box<dyn Error + Send + Sync>;

impl<H: BlockHistory> Reader<H> {
    /// Returns an error that describes the first index table known to be damaged or lost, if any.
    pub fn damaged_table(&self) -> Option<StoreError> {
        self.index()?.tables().find(|(_, part)| part.is_damaged()).map(|(_, part)| part.mark_damaged())
    }

    /// Reads every index table in full, and marks those that are damaged. The scan starts at table number
    /// `first` and wraps around. It stops early if `keep_running` returns false.
    pub fn scrub_tables(&self, first: usize, keep_running: &dyn Fn() -> bool) {
        let Some(index) = self.index() else { return };
        let count = index.tables().count();
        for (kind, part) in (0..count).filter_map(|step| index.tables().nth((first % count + step) % count)) {
            if part.verify(keep_running).is_ok() {
                let _changing = index.changing.lock().unwrap_or_else(PoisonError::into_inner);
                index.table_sets()[kind].check_file(&part);
            }
        }
    }

    /// Rebuilds one damaged index table by re-executing its blocks on the calling thread. Stops early if
    /// `keep_running` returns false.
    ///
    /// Re-execution must start from an earlier snapshot or the genesis. If neither is usable, the
    /// unrecoverable heights are pruned from the index instead.
    ///
    /// # Errors
    /// Fails if a block cannot be read, or if the disk is full or fails. The call can be retried.
    pub fn rebuild_table(&self, keep_running: &dyn Fn() -> bool) -> Result<(), Box<dyn Error + Send + Sync>> {
        let (Some(index), Some(home)) = (self.index(), self.options.index_location()) else { return Ok(()) };
        let Some((kind, part)) = index.tables().find(|(_, part)| part.is_damaged()) else { return Ok(()) };
        if index.available_disk_bytes() < 2 * (index.checkpoint_state().live_bytes() + part.bytes()) {
            return Err(StoreError::Full.into());
        }
        // A failed account read unwinds, so catch it here to clean up the scratch index.
        let rebuilt = catch_unwind(AssertUnwindSafe(|| {
            self.rebuild(index, kind, &part, &*home.scratch(), keep_running)
        }));
        home.clear_scratch()?;
        index.table_sets()[kind].remove_draft()?;
        rebuilt.unwrap_or_else(|_| Err("the scratch index cannot be read".into()))
    }

    fn rebuild(
        &self,
        index: &Index,
        kind: usize,
        part: &Part,
        home: &dyn Home,
        keep_running: &dyn Fn() -> bool,
    ) -> Result<(), Failed> {
        let scratch = Index::open(home, self.rules().genesis, self.options.cache_bytes / 4);
        let scratch = Arc::new(scratch.map_err(|(Broken::Accounts(error) | Broken::Tables(error))| error)?);
        let set = index.table_sets()[kind];
        // Replay starts one block below the table. The lowest table is an exception, because only the hash
        // and state of its first block are stored.
        let is_lowest = set.span().is_some_and(|(first, _)| first == part.first);
        let wanted = Height(part.first.saturating_sub(u64::from(!is_lowest)));
        let start = match self.load_starting_state(&scratch, wanted)? {
            Some(start) if start.height() <= wanted => start,
            above => {
                let _changing = index.changing.lock().unwrap_or_else(PoisonError::into_inner);
                let first = above.map_or(u64::MAX, |start| start.height().0).min(part.last + 1);
                set.cancel_merges()?;
                set.cut_below(first)?;
                return Err(
                    format!("no snapshot below it is left, so the past begins at block {first}").into()
                );
            }
        };
        scratch.set_prune_heights(wanted, wanted);
        self.execute_into(&scratch, start, Height(part.last), keep_running)?;
        scratch.failure().cloned().map_or(Ok(()), Err)?;
        if scratch.checkpoint_state().height().0 == part.last
            && let Some(draft) = set.write_replacement(scratch.table_sets()[kind], part, keep_running)?
        {
            let _changing = index.changing.lock().unwrap_or_else(PoisonError::into_inner);
            set.install(part, draft)?;
        }
        Ok(())
    }

    /// Loads a starting state for re-executing blocks into the temporary index `scratch`, and returns that
    /// state's block. Prefers the newest snapshot at or below height `wanted`, then the genesis, and then the
    /// oldest later snapshot.
    fn load_starting_state(&self, scratch: &Index, wanted: Height) -> Result<Option<Block>, Failed> {
        let base = self.log_base();
        let genesis = self.genesis();
        let mut snapshots: Vec<_> =
            self.options.all_snapshots().map(|snapshot| (snapshot.block(), snapshot)).collect();
        snapshots
            .retain(|(block, _)| block.height() >= base && (block.height() <= wanted || base > Height(0)));
        snapshots.sort_by_key(|(block, _)| (block.height() > wanted, block.height().0.abs_diff(wanted.0)));
        for (block, snapshot) in snapshots {
            if self.header_at(block.height())? != Some(block.header) {
                continue;
            }
            let mut update = scratch.begin_state_replacement();
            match snapshot.write_state_into(&mut update)? {
                Ok(system) => scratch.commit_full_state_at(update, &block, system, genesis)?,
                Err(error @ SnapshotError::Disk(_)) => return Err(error.into()),
                Err(_) => continue,
            }
            return Ok(Some(block));
        }
        let Some(block) = self.block_at(Height(0))? else { return Ok(None) };
        if base != Height(0) {
            return Ok(None);
        }
        let mut update = scratch.begin_state_replacement();
        let entries = genesis_entries(genesis);
        let system = entries.system;
        Index::write_genesis_entries(&mut update, entries)?;
        scratch.commit_full_state_at(update, &block, system, genesis)?;
        Ok(Some(block))
    }

    /// Re-executes the blocks after `start` up to height `last`, and writes their receipts and state to the
    /// temporary index `scratch`.
    fn execute_into(
        &self,
        scratch: &Arc<Index>,
        start: Block,
        last: Height,
        keep_running: &dyn Fn() -> bool,
    ) -> Result<(), Failed> {
        let from = start.height().0;
        let missing = |height| format!("block {height} is missing");
        let mut older = Vec::new();
        for height in from.saturating_sub(BLOCK_HASHES) + 1..=from {
            older.push(self.header_at(Height(height))?.ok_or_else(|| missing(height))?.parent);
        }
        let mut state = State::from_checkpoint(scratch.checkpoint_state())?;
        let no_window = Extent { blocks: 0, weight: 0 };
        let mut recent =
            Recent::new(no_window, Arc::new(Executed::from_stored_state(&start, state.view())), older);
        let mut writer = Writer::start(scratch, CHECKPOINT, false);
        let mut vm = Vm::new();
        for height in (from + 1..=last.0).take_while(|_| keep_running() && scratch.failure().is_none()) {
            let block = self.block_at(Height(height))?.ok_or_else(|| missing(height))?;
            let executed = replay_block::<H::Error>(&mut vm, self.rules(), &mut state, &recent, block)?;
            push(Arc::new(executed), &mut recent, &state, Some((scratch, &mut writer)));
        }
        Ok(())
    }
}
