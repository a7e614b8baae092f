//! The index holds all on-disk data that the ledger derives from the block log.
//!
//! - The accounts as of the last checkpoint are stored in sled ([`crate::state::stored`]).
//! - Receipts, lookup entries and historical state values are stored in two sets of [`sorted_tables`].
//!   [`keys`] defines their entries, and [`queries`] reads them.
//!
//! **A checkpoint** adds the blocks that have left the in-memory window ([`writer`]). The last checkpoint before a
//! shutdown may add the window too. A checkpoint writes and syncs the tables before it writes to sled, so the
//! accounts are never ahead of the tables. If sled's files are lost, the accounts are rebuilt from a snapshot and
//! the later blocks, and the tables are kept.
//!
//! **The log may be rewound below the checkpoint**, by a deep reorganisation or while another release used
//! the data directory. [`reconcile`] then rolls the accounts back using the historical values.
//!
//! **A damaged table** fails only the reads that need it, until [`crate::rebuild`] has regenerated it. [`check`]
//! verifies a whole index.

pub(crate) mod check;
mod files;
pub(crate) mod home;
mod keys;
mod queries;
mod reconcile;
pub(crate) mod sorted_tables;
mod table;
#[cfg(test)]
mod tests;
pub(crate) mod writer;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use synod_types::{B256, Height};

use self::home::Home;
use self::keys::Batch;
pub(crate) use self::reconcile::SharedPrefix;
use self::sorted_tables::{Compaction, Part, STEP, SortedTables};
use crate::recent::Executed;
use crate::state::item::merge_diffs;
use crate::state::stored::{Version, Versions};
use crate::store::{Alarm, FirstFailure, StoreError};

/// The amount of compaction that each checkpoint performs: for every new index entry, up to this many entries
/// are copied by merges of index tables. Tying compaction to the write rate lets it keep up under any load.
const MERGE_PACE: usize = 8;
/// The disk space, in bytes, that background work must leave free. It equals two segments of the block log.
const RESERVE: u64 = 32 << 20;
/// The number of compaction attempts to skip after a merge of index tables ran out of disk space. The
/// reported free space ignores disk quotas, so it cannot show whether a retry would succeed.
const BACKOFF_STEPS: u64 = 20;

pub(crate) struct Index {
    accounts: Versions,
    receipts: SortedTables,
    state: SortedTables,
    /// Records the first error that occurred while writing the tables.
    first_failure: FirstFailure,
    folder: Option<PathBuf>,
    /// The free disk space, in bytes, that a postponed table merge needs, or 0 if no merge is postponed.
    wanted_room: AtomicU64,
    /// The number of compaction attempts still to skip, after a merge of index tables ran out of disk space.
    backoff: AtomicU64,
    /// The heights below which receipts (first) and historical state (second) are to be pruned.
    floors: [AtomicU64; 2],
    /// True once the ledger is closing, so that checkpoints leave their merges to the next start.
    is_closing: AtomicBool,
    /// The lock that a thread must hold to add, merge, prune or replace the index's table files.
    pub(crate) changing: Mutex<()>,
}

/// An error from opening the index. The variant says which part is unusable: the account database, or the
/// tables of receipts and historical state.
#[derive(Debug)]
pub(crate) enum Broken {
    Accounts(StoreError),
    Tables(StoreError),
}

impl Index {
    /// Opens the index, and removes files left over by a crash. `cache_bytes` is the size of the whole
    /// cache, of which the account pages get a share.
    pub(crate) fn open(home: &dyn Home, genesis: B256, cache_bytes: usize) -> Result<Self, Broken> {
        let (files, first_failure) = home.tables().map_err(Broken::Tables)?;
        let set = |name| SortedTables::open(name, Arc::clone(&files), genesis).map_err(Broken::Tables);
        let receipts = set("receipts")?;
        let state = set("state")?;
        let accounts = home.accounts(genesis, cache_bytes).map_err(Broken::Accounts)?;
        Ok(Self {
            accounts,
            receipts,
            state,
            first_failure,
            folder: home.folder(),
            wanted_room: AtomicU64::default(),
            backoff: AtomicU64::default(),
            floors: Default::default(),
            is_closing: AtomicBool::default(),
            changing: Mutex::default(),
        })
    }

    /// Registers `alarm` to be called when the index first fails, in either its history tables or its account
    /// database (STO-5).
    pub(crate) fn set_failure_alarm(&self, alarm: &Alarm) {
        self.first_failure.set_failure_callback(alarm.clone());
        self.accounts.pages().first_failure().set_failure_callback(alarm.clone());
    }

    pub(crate) fn failure(&self) -> Option<&StoreError> {
        self.first_failure.failure().or_else(|| self.accounts.pages().first_failure().failure())
    }

    /// Returns true if a write to the tables of receipts and historical state has failed. Recovery must then
    /// rebuild the whole index, not only the account database.
    pub(crate) fn has_table_failure(&self) -> bool {
        self.first_failure.failure().is_some()
    }

    /// Returns the stored state as of the last checkpoint.
    ///
    /// # Panics
    /// Panics if the index has no checkpoint, which is possible only before it is reconciled with the block
    /// log.
    pub(crate) fn checkpoint_state(&self) -> Arc<Version> {
        self.accounts.newest().expect("a ledger writes its first state when it opens")
    }

    /// Returns the lower bound of the indexed history. Receipts are available only for blocks above this
    /// height.
    pub(crate) fn receipts_base(&self) -> Height {
        Height(self.receipts.span().map_or(0, |(first, _)| first))
    }

    /// Returns the height of the last block whose receipts are in the on-disk index.
    pub(crate) fn height(&self) -> Height {
        Height(self.receipts.span().map_or(0, |(_, last)| last))
    }

    /// Returns the lowest height whose historical state is retained.
    pub(crate) fn state_base(&self) -> Height {
        Height(self.state.span().map_or(0, |(first, _)| first)).max(self.receipts_base())
    }

    /// Sets the heights below which [`Index::compact`] prunes receipts and historical state.
    pub(crate) fn set_prune_heights(&self, receipts: Height, state: Height) {
        self.floors[0].store(receipts.0, Ordering::Relaxed);
        self.floors[1].store(state.max(receipts).0, Ordering::Relaxed);
    }

    /// Writes the receipts and state changes of `blocks` to the on-disk index, as one checkpoint. The first
    /// block must directly follow the previous checkpoint's block.
    pub(crate) fn write(&self, blocks: &[Arc<Executed>]) -> Result<(), StoreError> {
        let Some(last) = blocks.last() else { return Ok(()) };
        let changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        // Write the tables first. Rolling the accounts back needs the tables, so the accounts must never be
        // ahead of them.
        let receipts = self
            .first_failure
            .run(|| add_table_for_blocks(&self.receipts, blocks, Batch::add_receipt_entries))?;
        let state =
            self.first_failure.run(|| add_table_for_blocks(&self.state, blocks, Batch::add_state_entries))?;
        let diffs = blocks.iter().filter_map(|block| block.diff.as_deref());
        let mut update = self.accounts.begin_update();
        update.apply(&merge_diffs(diffs.clone().rev()))?;
        diffs.flat_map(|diff| &diff.code).try_for_each(|(hash, code)| update.add_code(hash, code))?;
        update.publish(last.header, last.commitment.clone())?;
        drop(changing);
        // Merge in proportion to the new entries, so that tables do not pile up on a node that is never idle.
        for _ in 0..=(receipts + state) * MERGE_PACE / STEP {
            if self.is_closing.load(Ordering::Relaxed) || !self.compact()? {
                break;
            }
        }
        Ok(())
    }

    /// Makes the running checkpoint and all later ones skip their merges, which would delay a shutdown.
    fn begin_closing(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
    }

    /// Performs a bounded amount of compaction, which prunes old history and merges small index tables into
    /// larger ones. Returns true if more work remains.
    pub(crate) fn compact(&self) -> Result<bool, StoreError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let checkpoint = self.checkpoint_state().height().0;
        let mut has_more = false;
        let backoff = self.backoff.load(Ordering::Relaxed);
        let mut wanted = 0;
        for (set, floor) in [&self.receipts, &self.state].into_iter().zip(&self.floors) {
            let step = self.first_failure.run(|| {
                set.cut_below(floor.load(Ordering::Relaxed).min(checkpoint.saturating_sub(1)))?;
                set.merge_step(&|| if backoff > 0 { 0 } else { self.available_disk_bytes() })
            })?;
            match step {
                Compaction::Idle => {}
                Compaction::Working => has_more = true,
                Compaction::NoRoom(bytes) => wanted = wanted.max(bytes + RESERVE),
            }
        }
        let backoff = if wanted > 0 { backoff.checked_sub(1).unwrap_or(BACKOFF_STEPS) } else { 0 };
        self.backoff.store(backoff, Ordering::Relaxed);
        self.wanted_room.store(wanted, Ordering::Relaxed);
        self.accounts.free_superseded_checkpoints()?;
        Ok(has_more)
    }

    /// Returns the disk space that background work may use, in bytes.
    pub(crate) fn available_disk_bytes(&self) -> u64 {
        let disk = self.folder.as_ref().and_then(|folder| rustix::fs::statvfs(folder).ok());
        disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(RESERVE))
    }

    /// Returns the free disk space, in bytes, that the next merge of index tables needs. Returns `None`
    /// unless a merge has been postponed for lack of space.
    pub(crate) fn postponed_merge_bytes(&self) -> Option<u64> {
        Some(self.wanted_room.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Marks the index as failed after a panic in the checkpoint writer.
    fn mark_failed(&self) -> StoreError {
        self.first_failure.fail(StoreError::Failed("writing a checkpoint panicked".to_owned()))
    }

    pub(crate) fn table_sets(&self) -> [&SortedTables; 2] {
        [&self.receipts, &self.state]
    }

    /// Iterates over all index tables, each with a number for its kind: 0 for receipts, and 1 for historical
    /// state.
    pub(crate) fn tables(&self) -> impl Iterator<Item = (usize, Part)> {
        let each = self.table_sets().into_iter().enumerate();
        each.flat_map(|(kind, set)| set.parts().to_vec().into_iter().map(move |part| (kind, part)))
    }

    pub(crate) fn add_placeholders_down_to(&self, floor: Floor) -> Result<(), StoreError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        self.receipts.add_placeholder_down_to(floor.blocks.0)?;
        self.state.add_placeholder_down_to(floor.state.0)
    }

    /// Deletes the files of the index tables that are marked as damaged. Returns true if there were any.
    pub(crate) fn remove_damaged(&self) -> Result<bool, StoreError> {
        Ok(self.receipts.remove_damaged()? | self.state.remove_damaged()?)
    }
}

/// Writes a new table for those `blocks` that `set` does not cover yet. Returns the number of entries
/// written.
fn add_table_for_blocks(
    set: &SortedTables,
    blocks: &[Arc<Executed>],
    entries: fn(&mut Batch, &Executed),
) -> Result<usize, StoreError> {
    let had = set.span().map_or(0, |(_, last)| last);
    let blocks = &blocks[blocks.partition_point(|block| block.height().0 <= had)..];
    let Some(last) = blocks.last() else { return Ok(0) };
    let mut batch = Batch::default();
    blocks.iter().for_each(|block| entries(&mut batch, block));
    set.add(had + 1, last.height().0, batch.sorted())?;
    Ok(batch.len())
}

/// The heights up to which history has been deliberately pruned. Any data missing above these heights counts
/// as damage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Floor {
    /// Blocks and receipts are kept above this height.
    pub blocks: Height,
    /// The lowest height whose historical state is retained.
    pub state: Height,
}

impl Floor {
    /// Returns a copy in which both pruning heights are at least `height`. In the copy, historical state is
    /// also pruned at least as far as blocks are.
    #[must_use]
    pub fn at_least(self, height: Height) -> Self {
        let blocks = self.blocks.max(height);
        Self { blocks, state: self.state.max(blocks) }
    }
}
