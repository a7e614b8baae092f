//! The block log: everything that was delivered to the ledger, in order. All other data derive from it.
//!
//! It holds deliveries (appended, rewound, restarted from a snapshot); each group commit is one frame.
//! Replaying them gives one tip and its chain. The view in memory always equals that of a reopened log: it
//! changes in [`BlockLog::commit`], after the sync, by the same function that replays (A14). Blocks that a
//! rewind took off the chain can be read by hash until they are trimmed.
//!
//! Each read from the disk checks the frame's hash, and a block's hash is compared with the requested one. The bytes of a
//! block are opaque here.

mod damaged;
mod error;
mod index;
mod lost;
mod older;
mod record;
mod replace;
mod sealed;
mod view;

#[allow(deprecated)]
pub use crate::deprecated::open_shelf;
pub use damaged::{DamagedBlockLog, LostBlocks};
pub use error::BlockLogError;
pub use lost::{Fetched, FetchedBlocks};
pub use older::{Head, mend_segment, open_sealed};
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

/// A block in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBlock {
    /// Its height and hash.
    pub block: Tip,
    /// The hash of the block below it.
    pub parent: BlockHash,
    /// Its encoding.
    pub bytes: Vec<u8>,
}

/// An opened block log.
// There is one value per boot and it is taken apart at once, so a box would gain nothing.
#[allow(clippy::large_enum_variant)]
#[derive(Debug)]
pub enum OpenedBlocks<D: Disk> {
    /// Every frame is good.
    Whole(BlockLog<D>, Report),
    /// Some frames in the middle are damaged: nothing is served until they are repaired.
    Damaged(DamagedBlockLog<D>),
}

/// The log of deliveries.
#[derive(Debug)]
pub struct BlockLog<D: Disk> {
    frames: FrameLog<D>,
    view: View,
    staged: Staged,
    older: Option<Older<D>>,
    /// The last block that was read, with its frame's payload. So a run of blocks checks each frame once.
    last_read: Mutex<Option<(BlockPlace, Vec<u8>)>>,
}

impl<D: Disk> BlockLog<D> {
    /// Opens the folder's block log, or creates it if there never was one.
    pub fn open(disk: D, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        Self::open_and_show(disk, options, &mut |_| {})
    }

    /// As [`BlockLog::open`], and calls `visit` for every record while reading the log, so that the caller
    /// need not read it again. If the log turns out to be damaged, `visit` has not seen all records.
    pub fn open_and_show(
        disk: D,
        options: LogOptions,
        visit: &mut dyn FnMut(&Record<'_>),
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        if is_missing(&disk, &options)? {
            return Ok(OpenedBlocks::Whole(Self::create(disk, options)?, Report::default()));
        }
        Self::open_existing_and_show(disk, options, visit)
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

    /// Opens a block log. Returns [`LogError::Missing`](super::LogError::Missing) when there is none.
    pub fn open_existing(disk: D, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        Self::open_existing_and_show(disk, options, &mut |_| {})
    }

    fn open_existing_and_show(
        disk: D,
        options: LogOptions,
        visit: &mut dyn FnMut(&Record<'_>),
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        let mut view = View::default();
        let mut refused = None;
        let opened = open_with(disk, options, &mut |frame, payload| {
            if refused.is_none() {
                refused = view.replay_and_show(frame, payload, visit).err();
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

    /// The tip of the committed chain; `None` before the first block.
    pub fn tip(&self) -> Option<Tip> {
        self.view.tip()
    }

    /// The heights of the chain that can be read, from the first one that is not trimmed to the tip.
    pub fn heights(&self) -> std::ops::Range<Height> {
        let index = self.view.index();
        let sealed = self.older().and_then(Older::first);
        Height(sealed.map_or(u64::MAX, |first| first.low).min(index.first_height()))
            ..Height(index.next_height())
    }

    /// How many blocks can be read by hash, on the chain or not.
    pub fn blocks(&self) -> usize {
        self.view.index().blocks()
    }

    /// How many bytes of memory the index uses.
    pub fn index_memory(&self) -> usize {
        self.view.index().memory()
    }

    /// Stages a block on top of the staged tip.
    ///
    /// # Errors
    /// [`BlockLogError::Disordered`] unless it builds on the staged tip; the first block of an empty log may
    /// have any height. [`LogError::TooLarge`](super::LogError::TooLarge) when the group is full: commit,
    /// then stage it again.
    pub fn append(&mut self, block: Tip, parent: BlockHash, bytes: &[u8]) -> Result<(), BlockLogError> {
        self.stage(&Record::Appended { block, parent, bytes })
    }

    /// Stages the removal of all blocks above `to`. `to` must be on the staged chain or right below it.
    pub fn rewind(&mut self, to: Tip) -> Result<(), BlockLogError> {
        self.stage(&Record::Rewound(to))
    }

    /// Stages a restart on top of `from`, whose state came as a snapshot.
    pub fn restart(&mut self, from: Tip) -> Result<(), BlockLogError> {
        self.stage(&Record::Restarted(from))
    }

    /// Drops everything staged since the last commit.
    pub fn unstage(&mut self) {
        self.staged = Staged::default();
    }

    /// Commits the staged records as one frame, with one write and one sync. The view changes after the sync.
    ///
    /// # Errors
    /// After a full disk the records are still staged; after any other error the log has stopped.
    pub fn commit(&mut self) -> Result<Durable, BlockLogError> {
        let sync = self.write()?;
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.finish_commit(synced)
    }

    /// The first half of a commit: writes the frame and returns the sync that it needs. Until
    /// [`BlockLog::finish_commit`] gets the sync's result, the log can only be read.
    ///
    /// # Errors
    /// As [`BlockLog::commit`].
    pub fn write(&mut self) -> Result<Option<PendingSync>, BlockLogError> {
        if self.staged.is_empty() {
            return Ok(None);
        }
        self.frames.append(self.staged.payload())?;
        Ok(self.frames.pending_sync())
    }

    /// The second half of a commit: the written frame is durable, and the view changes.
    ///
    /// # Errors
    /// Any error stops the log for good (GEN-4).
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

    /// The proof for everything committed.
    pub fn durable(&self) -> Durable {
        self.frames.durable()
    }

    /// The chain's block at a height.
    ///
    /// # Errors
    /// [`BlockLogError::Trimmed`] below the first height, [`BlockLogError::AboveTip`] above the tip, and
    /// [`LogError::Damaged`](super::LogError::Damaged) when the disk no longer holds it.
    pub fn block_at(&self, height: Height) -> Result<StoredBlock, BlockLogError> {
        if height >= self.heights().end {
            return Err(BlockLogError::AboveTip { height, tip: self.tip().map(|tip| tip.height) });
        }
        let block = match (self.view.index().at_height(height.0), self.older()) {
            (Some(place), _) => self.read(place)?,
            (None, Some(older)) if height >= self.heights().start => older.read(&older.row(height)?)?,
            (None, _) => return Err(BlockLogError::Trimmed { floor: self.heights().start }),
        };
        if block.block.height == height { Ok(block) } else { Err(BlockLogError::Misplaced { height }) }
    }

    /// The block with this hash, whether or not it is still on the chain; `None` when the log does not hold
    /// it.
    pub fn block_with(&self, hash: BlockHash) -> Result<Option<StoredBlock>, BlockLogError> {
        let taken =
            self.older.iter().flat_map(|older| older.taken(Some(hash)).map(|taken| older.read(taken)));
        for block in self.view.index().with_hash(hash).map(|place| self.read(place)).chain(taken) {
            let block = block?;
            if block.block.hash == hash {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    /// Restores the records of a frame that was damaged after the boot, as a read has reported.
    ///
    /// # Errors
    /// [`LogError::WrongRepair`](super::LogError::WrongRepair) unless the chain of hashes confirms every byte.
    pub fn mend(&mut self, frame: FrameNumber, records: &[Record<'_>]) -> Result<(), BlockLogError> {
        Ok(self.frames.mend(frame, &record::encode_all(records))?)
    }

    /// The newest blocks that left the chain and are still in the log, at most `limit`, in the order of their
    /// arrival. A block that was delivered twice counts as two.
    ///
    /// # Errors
    /// [`BlockLogError::Log`] when the disk no longer holds one of them.
    pub fn off_chain(&self, limit: usize) -> Result<Vec<StoredBlock>, BlockLogError> {
        let places: Vec<BlockPlace> = self.view.index().off_chain().collect();
        let newer = places[places.len().saturating_sub(limit)..].iter().map(|place| self.read(*place));
        let taken = self.older.iter().flat_map(|older| older.taken(None).map(|taken| older.read(taken)));
        taken.take(limit.saturating_sub(places.len())).chain(newer).collect()
    }

    /// Returns whether this block is on the committed chain.
    pub fn is_on_chain(&self, block: Tip) -> bool {
        self.view.is_on_chain(block) || self.older_for(block.height).is_some_and(|older| older.has(block))
    }

    /// Trims whole segments that hold nothing of the chain from `height` on, and returns the first height
    /// left. The caller must have a durable snapshot at or above it (GEN-13).
    pub fn trim_below(&mut self, height: Height) -> Result<Height, BlockLogError> {
        if let Some(place) = self.view.index().at_height(height.0) {
            let floor = self.frames.trim_below(place.frame)?;
            self.view.trim_below(floor);
        }
        Ok(self.heights().start)
    }

    /// The block below the first one of the chain in the log: genesis, or a snapshot's block; `None` before
    /// the first block.
    ///
    /// # Errors
    /// The disk's.
    pub fn base(&self) -> Result<Option<Tip>, BlockLogError> {
        let Some(tip) = self.tip() else { return Ok(None) };
        let first = self.heights().start;
        if tip.height.next() == Some(first) {
            return Ok(Some(tip));
        }
        let parent = match self.older().and_then(Older::first).filter(|sealed| sealed.low == first.0) {
            Some(sealed) => BlockHash(sealed.below),
            None => self.block_at(first)?.parent,
        };
        Ok(first.0.checked_sub(1).map(|below| Tip { height: Height(below), hash: parent }))
    }

    /// Trims whole segments from before the snapshot at which the chain restarted. The snapshot must be
    /// durable (GEN-13).
    ///
    /// # Errors
    /// The disk's.
    pub fn trim_to_base(&mut self) -> Result<(), BlockLogError> {
        if let Some(frame) = self.view.restarted() {
            let floor = self.frames.trim_below(frame)?;
            self.view.trim_below(floor);
        }
        Ok(())
    }

    /// Does one step of preparing the next segment. Call it while the node is idle. Returns true while there
    /// is more to do.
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
            Record::Rewound(to) if self.older_for(to.height).is_some() => {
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

/// The block whose record begins at `at` in a frame's payload.
fn stored_block(payload: &[u8], frame: FrameNumber, at: u32) -> Result<StoredBlock, BlockLogError> {
    match payload.get(at as usize..).and_then(Record::decode) {
        Some((Record::Appended { block, parent, bytes }, _)) => {
            Ok(StoredBlock { block, parent, bytes: bytes.to_vec() })
        }
        _ => Err(BlockLogError::Undecodable { frame }),
    }
}

/// A record's place in a payload. A frame's size limit keeps it below 2^30.
fn place(frame: FrameNumber, at: usize) -> BlockPlace {
    BlockPlace { frame, at: at as u32 }
}
