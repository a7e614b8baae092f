//! The index: everything that the ledger derives from the block log and keeps on the disk.
//!
//! - The accounts, as of the last checkpoint, are in sled ([`crate::state::stored`]).
//! - Receipts, look-up tables and earlier values are in two sets of [`sorted_tables`], with the entries of [`keys`].
//!   [`queries`] reads them.
//!
//! **A checkpoint** adds the blocks that have left the window ([`writer`]): first to the tables, which are synced, then
//! to sled, which is not. So the accounts are never ahead of the tables. If sled's files are lost, a snapshot and the
//! blocks above it give the accounts again, and the tables stay.
//!
//! **The log may go back**: in a deep reorganisation, or while another release had the folder. [`reconcile`] then takes the
//! accounts back with the earlier values.
//!
//! **A damaged table** fails only the reads that need it, until [`crate::rebuild`] has made it again. [`check`] reads a whole index.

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
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use synod_types::{B256, Height};

use self::home::Home;
use self::keys::Batch;
pub(crate) use self::reconcile::SharedPrefix;
use self::sorted_tables::{Compaction, Part, STEP, SortedTables};
use crate::recent::Executed;
use crate::state::item::changed_by;
use crate::state::stored::{Version, Versions};
use crate::store::{Alarm, FirstFailure, StoreError};

/// For each new entry, merges may copy this many before the next checkpoint. So they keep up under any load.
const MERGE_PACE: usize = 8;
/// Background work leaves this many bytes free: two segments of the block log.
const RESERVE: u64 = 32 << 20;
/// After a merge has found no room, none begins for so many steps. A quota does not show in the free space.
const BACKOFF_STEPS: u64 = 20;

pub(crate) struct Index {
    accounts: Versions,
    receipts: SortedTables,
    state: SortedTables,
    /// The first failure of writing the tables.
    first_failure: FirstFailure,
    folder: Option<PathBuf>,
    /// How many bytes the merge needs that waits for room; 0 if none does.
    wanted_room: AtomicU64,
    /// For how many more steps no merge begins.
    backoff: AtomicU64,
    /// Receipts and earlier values below these heights are to be removed.
    floors: [AtomicU64; 2],
    /// Held while the tables are changed.
    pub(crate) changing: Mutex<()>,
}

/// The part of an index that cannot be used.
#[derive(Debug)]
pub(crate) enum Broken {
    Accounts(StoreError),
    Tables(StoreError),
}

impl Index {
    /// Opens the index and removes leftovers of a crash. `cache_bytes` are for pages of accounts.
    pub(crate) fn open(home: &dyn Home, genesis: B256, cache_bytes: usize) -> Result<Self, Broken> {
        let (files, first_failure) = home.tables().map_err(Broken::Tables)?;
        let set = |name| SortedTables::open(name, Arc::clone(&files), genesis).map_err(Broken::Tables);
        let receipts = set("receipts")?;
        let state = set("state")?;
        let accounts = home.accounts(genesis, cache_bytes).map_err(Broken::Accounts)?;
        let folder = home.folder();
        let (wanted_room, backoff, floors, changing) = Default::default();
        Ok(Self { accounts, receipts, state, first_failure, folder, wanted_room, backoff, floors, changing })
    }

    /// Sounds the alarm at the first failure (STO-5).
    pub(crate) fn arm(&self, alarm: &Alarm) {
        self.first_failure.arm(alarm.clone());
        self.accounts.pages().first_failure().arm(alarm.clone());
    }

    pub(crate) fn failure(&self) -> Option<&StoreError> {
        self.first_failure.failure().or_else(|| self.accounts.pages().first_failure().failure())
    }

    /// Whether the tables have failed, so that they must be made again, too.
    pub(crate) fn lost_its_tables(&self) -> bool {
        self.first_failure.failure().is_some()
    }

    /// The accounts at the last checkpoint.
    ///
    /// # Panics
    /// Before the index was fitted to a log.
    pub(crate) fn version(&self) -> Arc<Version> {
        self.accounts.newest().expect("a ledger writes its first state when it opens")
    }

    /// The tables have the receipts above this height.
    pub(crate) fn base(&self) -> Height {
        Height(self.receipts.span().map_or(0, |(first, _)| first))
    }

    /// The tables have the receipts up to this height.
    pub(crate) fn height(&self) -> Height {
        Height(self.receipts.span().map_or(0, |(_, last)| last))
    }

    /// The lowest height whose state is kept.
    pub(crate) fn state_base(&self) -> Height {
        Height(self.state.span().map_or(0, |(first, _)| first)).max(self.base())
    }

    /// Lets [`Index::compact`] remove the receipts and the states below these heights.
    pub(crate) fn forget_below(&self, receipts: Height, state: Height) {
        self.floors[0].store(receipts.0, Ordering::Relaxed);
        self.floors[1].store(state.max(receipts).0, Ordering::Relaxed);
    }

    /// Adds blocks that follow the last checkpoint. The last of them becomes the new one.
    pub(crate) fn write(&self, blocks: &[Arc<Executed>]) -> Result<(), StoreError> {
        let Some(last) = blocks.last() else { return Ok(()) };
        let changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let receipts = self.first_failure.run(|| add(&self.receipts, blocks, Batch::receipts))?;
        let state = self.first_failure.run(|| add(&self.state, blocks, Batch::state))?;
        let diffs = blocks.iter().filter_map(|block| block.diff.as_deref());
        let mut update = self.accounts.update();
        update.apply(&changed_by(diffs.clone().rev()))?;
        diffs.flat_map(|diff| &diff.code).try_for_each(|(hash, code)| update.add_code(hash, code))?;
        update.publish(last.header, last.commitment.clone())?;
        drop(changing);
        for _ in 0..=(receipts + state) * MERGE_PACE / STEP {
            if !self.compact()? {
                break;
            }
        }
        Ok(())
    }

    /// Does one step of pruning and merging. Returns true while there is more to do.
    pub(crate) fn compact(&self) -> Result<bool, StoreError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let checkpoint = self.version().height().0;
        let mut has_more = false;
        let backoff = self.backoff.load(Ordering::Relaxed);
        let mut wanted = 0;
        for (set, floor) in [&self.receipts, &self.state].into_iter().zip(&self.floors) {
            let step = self.first_failure.run(|| {
                set.cut_below(floor.load(Ordering::Relaxed).min(checkpoint.saturating_sub(1)))?;
                set.merge_step(&|| if backoff > 0 { 0 } else { self.room() })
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
        self.accounts.sweep()?;
        Ok(has_more)
    }

    /// How many bytes background work may write.
    pub(crate) fn room(&self) -> u64 {
        let disk = self.folder.as_ref().and_then(|folder| rustix::fs::statvfs(folder).ok());
        disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(RESERVE))
    }

    /// How many free bytes a merge waits for.
    pub(crate) fn wanted_room(&self) -> Option<u64> {
        Some(self.wanted_room.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Ends the index, because its writer has panicked.
    fn fail(&self) -> StoreError {
        self.first_failure.fail(StoreError::Failed("writing a checkpoint panicked".to_owned()))
    }

    pub(crate) fn set(&self) -> [&SortedTables; 2] {
        [&self.receipts, &self.state]
    }

    /// Every table, with the number of its table set.
    pub(crate) fn tables(&self) -> impl Iterator<Item = (usize, Part)> {
        let each = self.set().into_iter().enumerate();
        each.flat_map(|(kind, set)| set.parts().to_vec().into_iter().map(move |part| (kind, part)))
    }

    pub(crate) fn extend_down(&self, floor: Floor) -> Result<(), StoreError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        self.receipts.extend_down(floor.blocks.0)?;
        self.state.extend_down(floor.state.0)
    }

    /// Removes the files of the damaged tables. Returns whether there were any.
    pub(crate) fn remove_damaged(&self) -> Result<bool, StoreError> {
        Ok(self.receipts.remove_damaged()? | self.state.remove_damaged()?)
    }
}

/// Adds those blocks that the table set lacks. Returns the number of new entries.
fn add(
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

/// The heights up to which the past was given up on purpose. Whatever is missing above them is damage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Floor {
    /// Blocks and receipts are kept above this height.
    pub blocks: Height,
    /// The state is kept from this height on.
    pub state: Height,
}

impl Floor {
    /// The same, with nothing kept below a height. No state is kept below the blocks.
    #[must_use]
    pub fn at_least(self, height: Height) -> Self {
        let blocks = self.blocks.max(height);
        Self { blocks, state: self.state.max(blocks) }
    }
}
