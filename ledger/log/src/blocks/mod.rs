//! The block log is the ordered record of everything that was delivered to the ledger. All other chain data
//! is derived from it.
//!
//! A record appends a block, rewinds the chain, or restarts the chain from a snapshot. Each group commit
//! writes one frame of records, and replaying all records yields the current chain. The in-memory view always
//! equals that of a reopened log, because [`BlockLog::commit`] updates it only after the sync, using the same
//! function as replay (A14). Blocks that a rewind removed from the chain can be read by hash until they are
//! pruned.
//!
//! Each read from disk verifies the frame's hash, and compares the block's hash with the requested hash. The
//! log treats the encoded blocks as opaque bytes.

mod damaged;
mod error;
mod index;
mod older;
mod record;
mod replace;
mod sealed;
mod view;

pub use damaged::{DamagedBlockLog, LostBlocks};
pub use error::BlockLogError;
pub use older::{Fetched, Head, open_sealed, repair_segment};
pub use record::{Record, Tip};
pub use replace::{begin_copy, finish_replacement, forget_replaced, replace_by_copy, replaced_log};
pub use sealed::ReadOnlyBlocks;

use std::sync::{Mutex, PoisonError};

use synod_types::{BlockHash, Height};

use super::open::is_missing;
use super::{Durable, FrameLog, FrameNumber, LogError, LogOptions, Opened, Report, create, open_with};
use crate::disk::{Disk, DiskError, PendingSync};
use index::BlockPlace;
use older::Older;
use view::{Staged, View};

/// A block that was read from the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBlock {
    /// The block's height and hash.
    pub block: Tip,
    /// The hash of the parent block.
    pub parent: BlockHash,
    /// The encoded block.
    pub bytes: Vec<u8>,
}

/// The result of opening a block log, which is either intact or damaged.
// Only one value is created per startup and it is destructured at once, so boxing would gain nothing.
#[allow(clippy::large_enum_variant)]
#[derive(Debug)]
pub enum OpenedBlocks<D: Disk> {
    /// Every frame of the log is intact.
    Whole(BlockLog<D>, Report),
    /// Frames in the middle of the log are damaged. No blocks are served until they are repaired.
    Damaged(DamagedBlockLog<D>),
}

/// The durable, append-only log of blocks, chain rewinds and restarts from snapshots.
#[derive(Debug)]
pub struct BlockLog<D: Disk> {
    frames: FrameLog<D>,
    view: View,
    staged: Staged,
    older: Option<Older<D>>,
    /// The location and frame payload of the block that was read last. With this cache, sequential reads
    /// verify each frame only once.
    last_read: Mutex<Option<(BlockPlace, Vec<u8>)>>,
}

impl<D: Disk> BlockLog<D> {
    /// Opens the block log in the directory `disk`, or creates the log if it has never existed.
    pub fn open(disk: D, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        Self::open_and_show(disk, options, &mut |_| {})
    }

    /// Opens the log like [`BlockLog::open`], and calls `visit` for every record, which saves the caller a
    /// second pass. If the log is damaged, `visit` does not see all records.
    pub fn open_and_show(
        disk: D,
        options: LogOptions,
        visit: &mut dyn FnMut(&Record<'_>),
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        if is_missing(&disk, &options)? {
            return Ok(OpenedBlocks::Whole(Self::create(disk, options)?, Report::default()));
        }
        Self::open_existing_with_visitor(disk, options, visit)
    }

    /// Creates an empty block log.
    pub fn create(disk: D, options: LogOptions) -> Result<Self, BlockLogError> {
        let frames = create(disk, options, 0)?;
        Ok(BlockLog {
            frames,
            view: View::default(),
            staged: Staged::default(),
            older: None,
            last_read: Mutex::default(),
        })
    }

    /// Opens an existing block log. Fails with [`LogError::Missing`](super::LogError::Missing) if the
    /// directory contains no log.
    pub fn open_existing(disk: D, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        Self::open_existing_with_visitor(disk, options, &mut |_| {})
    }

    fn open_existing_with_visitor(
        disk: D,
        options: LogOptions,
        visit: &mut dyn FnMut(&Record<'_>),
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        let mut view = View::default();
        let mut refused = None;
        let opened = open_with(disk, options, &mut |frame, payload| {
            if refused.is_none() {
                refused = view.replay_with_visitor(frame, payload, visit).err();
            }
        })?;
        match (opened, refused) {
            (Opened::Damaged(log), _) => Ok(OpenedBlocks::Damaged(DamagedBlockLog::new(log)?)),
            (Opened::Whole(..), Some(error)) => Err(error),
            (Opened::Whole(frames, report), None) => Ok(OpenedBlocks::Whole(
                BlockLog {
                    frames,
                    view,
                    staged: Staged::default(),
                    older: None,
                    last_read: Mutex::default(),
                },
                report,
            )),
        }
    }

    /// Returns the tip of the committed chain, or `None` if the log is empty.
    pub fn tip(&self) -> Option<Tip> {
        self.view.tip()
    }

    /// Returns the range of readable heights, from the oldest unpruned block to the tip.
    pub fn heights(&self) -> std::ops::Range<Height> {
        let index = self.view.index();
        let sealed = self.sealed_chain().and_then(Older::first_summary);
        Height(sealed.map_or(u64::MAX, |first| first.low).min(index.first_height()))
            ..Height(index.next_height())
    }

    /// Returns the number of blocks that are indexed by hash, including those no longer on the chain.
    pub fn blocks(&self) -> usize {
        self.view.index().block_count()
    }

    /// Stages a block for the next commit. The first block of an empty log may have any height.
    ///
    /// # Errors
    /// Fails with [`BlockLogError::Disordered`] if the block does not extend the staged tip. Fails with
    /// [`LogError::TooLarge`](super::LogError::TooLarge) if the frame is full; commit, then stage the block
    /// again.
    pub fn append(&mut self, block: Tip, parent: BlockHash, bytes: &[u8]) -> Result<(), BlockLogError> {
        self.stage(&Record::Appended { block, parent, bytes })
    }

    /// Stages the removal of all blocks above `to` for the next commit. `to` must be a block of the chain,
    /// including its staged changes, or the parent of the chain's first stored block.
    pub fn rewind(&mut self, to: Tip) -> Result<(), BlockLogError> {
        self.stage(&Record::Rewound(to))
    }

    /// Stages a restart of the chain on top of block `from`, whose state was loaded from a snapshot.
    pub fn restart(&mut self, from: Tip) -> Result<(), BlockLogError> {
        self.stage(&Record::Restarted(from))
    }

    /// Commits the staged records as one frame, with one write and one sync. Readers see the records only
    /// after the sync.
    ///
    /// # Errors
    /// If the disk is full, the records remain staged. Any other error stops the log permanently.
    pub fn commit(&mut self) -> Result<Durable, BlockLogError> {
        let sync = self.write()?;
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.finish_commit(synced)
    }

    /// Begins a commit by writing the staged records as one frame. Returns a closure that syncs the file,
    /// which the caller must run. The log is read-only until the closure's result is passed to
    /// [`BlockLog::finish_commit`].
    ///
    /// # Errors
    /// Fails in the same cases as [`BlockLog::commit`].
    pub fn write(&mut self) -> Result<Option<PendingSync>, BlockLogError> {
        if self.staged.is_empty() {
            return Ok(None);
        }
        self.frames.append(self.staged.payload())?;
        Ok(self.frames.pending_sync())
    }

    /// Completes a commit with the result of its sync, and makes the now durable records visible to readers.
    ///
    /// # Errors
    /// Any error stops the log permanently (GEN-4).
    pub fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Durable, BlockLogError> {
        if self.staged.is_empty() {
            return Ok(self.frames.durable());
        }
        let frame = self.frames.next_frame();
        let durable = self.frames.finish_commit(synced)?;
        let staged = std::mem::take(&mut self.staged);
        sealed::replay(&mut self.view, self.older.as_mut(), frame, staged.payload())?;
        Ok(durable)
    }

    /// Returns a token that proves that all committed records are durable.
    pub fn durable(&self) -> Durable {
        self.frames.durable()
    }

    /// Reads the current chain's block at `height`.
    ///
    /// # Errors
    /// Fails with [`BlockLogError::Trimmed`] if the block was pruned, [`BlockLogError::AboveTip`] if it does
    /// not exist yet, and [`LogError::Damaged`](super::LogError::Damaged) if it is corrupt on disk.
    pub fn block_at(&self, height: Height) -> Result<StoredBlock, BlockLogError> {
        if height >= self.heights().end {
            return Err(BlockLogError::AboveTip { height, tip: self.tip().map(|tip| tip.height) });
        }
        let block = match (self.view.index().at_height(height.0), self.sealed_chain()) {
            (Some(place), _) => self.read(place)?,
            (None, Some(older)) if height >= self.heights().start => older.read(&older.row(height)?)?,
            (None, _) => return Err(BlockLogError::Trimmed { floor: self.heights().start }),
        };
        if block.block.height == height { Ok(block) } else { Err(BlockLogError::Misplaced { height }) }
    }

    /// Reads the block with this hash, even if it is no longer on the chain. Returns `None` if the block is
    /// not found.
    pub fn block_with(&self, hash: BlockHash) -> Result<Option<StoredBlock>, BlockLogError> {
        let taken = self
            .older
            .iter()
            .flat_map(|older| older.rewound_locations(Some(hash)).map(|taken| older.read(taken)));
        for block in self.view.index().candidates_for_hash(hash).map(|place| self.read(place)).chain(taken) {
            let block = block?;
            if block.block.hash == hash {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    /// Repairs a frame that a read found to be damaged after the log was opened.
    ///
    /// # Errors
    /// Fails with [`LogError::WrongRepair`](super::LogError::WrongRepair) if `records` do not match the hash
    /// chain.
    pub fn repair(&mut self, frame: FrameNumber, records: &[Record<'_>]) -> Result<(), BlockLogError> {
        Ok(self.frames.repair(frame, &record::encode_all(records))?)
    }

    /// Returns up to `limit` of the newest stored blocks that are no longer on the chain, in order of
    /// arrival. A block that was appended twice counts twice.
    ///
    /// # Errors
    /// Fails with [`BlockLogError::Log`] if a block cannot be read from disk.
    pub fn off_chain(&self, limit: usize) -> Result<Vec<StoredBlock>, BlockLogError> {
        let places: Vec<BlockPlace> = self.view.index().off_chain().collect();
        let newer = places[places.len().saturating_sub(limit)..].iter().map(|place| self.read(*place));
        let Some(older) = &self.older else { return newer.collect() };

        let sealed: Vec<_> = older.rewound_locations(None).collect();
        let surplus = (sealed.len() + places.len()).saturating_sub(limit);
        sealed.into_iter().skip(surplus).map(|location| older.read(location)).chain(newer).collect()
    }

    /// Returns whether this block is on the committed chain.
    pub fn is_on_chain(&self, block: Tip) -> bool {
        self.view.is_on_chain(block)
            || self.sealed_chain_for(block.height).is_some_and(|older| older.has(block))
    }

    /// Deletes the segments that contain no chain block at or above `height`, and returns the lowest
    /// remaining height. The caller must have a durable snapshot at or above that height (GEN-13).
    pub fn trim_below(&mut self, height: Height) -> Result<Height, BlockLogError> {
        if let Some(place) = self.view.index().at_height(height.0) {
            let floor = self.frames.trim_below(place.frame)?;
            self.view.trim_below(floor);
        }
        Ok(self.heights().start)
    }

    /// Returns the parent of the first stored block of the chain, such as the genesis or a snapshot's block.
    /// Returns `None` if the log is empty.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn base(&self) -> Result<Option<Tip>, BlockLogError> {
        let Some(tip) = self.tip() else { return Ok(None) };
        let first = self.heights().start;
        if tip.height.next() == Some(first) {
            return Ok(Some(tip));
        }
        let parent =
            match self.sealed_chain().and_then(Older::first_summary).filter(|sealed| sealed.low == first.0) {
                Some(sealed) => BlockHash(sealed.below),
                None => self.block_at(first)?.parent,
            };
        Ok(first.0.checked_sub(1).map(|below| Tip { height: Height(below), hash: parent }))
    }

    /// Performs one step of preallocating the next segment, and returns true if more steps remain. Call this
    /// method while the node is idle.
    pub fn prepare_ahead(&mut self) -> Result<bool, BlockLogError> {
        Ok(self.frames.prepare_ahead()?)
    }

    pub(super) fn into_disk(self) -> D {
        self.frames.into_disk()
    }

    fn stage(&mut self, record: &Record<'_>) -> Result<(), BlockLogError> {
        if self.frames.has_pending() {
            return Err(LogError::Uncommitted.into());
        }
        let is_sealed = match record {
            Record::Rewound(to) if self.sealed_chain_for(to.height).is_some() => {
                self.base()? == Some(*to) || (to.height >= self.heights().start && self.is_on_chain(*to))
            }
            _ => false,
        };
        self.staged.add(&self.view, record, self.frames.largest_payload(), is_sealed)
    }

    fn read(&self, place: BlockPlace) -> Result<StoredBlock, BlockLogError> {
        let mut last_read = self.last_read.lock().unwrap_or_else(PoisonError::into_inner);
        let payload = match last_read.take() {
            Some((last, payload)) if last.frame == place.frame && last.at < place.at => payload,
            _ => self.frames.read(place.frame)?,
        };
        let (_, payload) = last_read.insert((place, payload));
        stored_block(payload, place.frame, place.at)
    }
}

/// Decodes the block whose record starts at offset `at` of a frame's payload.
fn stored_block(payload: &[u8], frame: FrameNumber, at: u32) -> Result<StoredBlock, BlockLogError> {
    match payload.get(at as usize..).and_then(Record::decode) {
        Some((Record::Appended { block, parent, bytes }, _)) => {
            Ok(StoredBlock { block, parent, bytes: bytes.to_vec() })
        }
        _ => Err(BlockLogError::Undecodable { frame }),
    }
}

/// Returns the location of the record at offset `at` in `frame`. The frame size limit keeps the offset below
/// 2^30.
fn place(frame: FrameNumber, at: usize) -> BlockPlace {
    BlockPlace { frame, at: at as u32 }
}
