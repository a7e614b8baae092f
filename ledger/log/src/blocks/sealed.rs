//! Supports block logs whose old segments are [`SealedSegments`]. Opening such a log reads only the unsealed
//! segments.
//!
//! Blocks in sealed segments are looked up by height. Lookups by hash find only the blocks in the in-memory
//! index, and those that a recent rewind removed from the chain.

use std::sync::{Arc, Mutex};

use synod_types::Height;

use super::older::{Head, Older, head_of};
use super::record::Record;
use super::view::{Staged, View};
use super::{BlockLog, BlockLogError, DamagedBlockLog, OpenedBlocks, StoredBlock, stored_block};
use crate::disk::Disk;
use crate::open::{is_missing, open_from};
use crate::sealed::SealedSegments;
use crate::{FrameNumber, LogOptions, Opened, ReadOnlyLog, Report};

/// Applies a frame's records to `view`. If a record rewinds the chain into sealed segments, the removed
/// blocks remain readable by hash.
pub(super) fn replay<D: Disk>(
    view: &mut View,
    older: Option<&mut Older<D>>,
    frame: FrameNumber,
    payload: &[u8],
) -> Result<(), BlockLogError> {
    let first = view.index().first_height();
    let mut lowest = u64::MAX;
    view.replay_with_visitor(frame, payload, &mut |record| {
        if let Record::Rewound(to) = record {
            lowest = lowest.min(to.height.0 + 1);
        }
    })?;
    if let Some(older) = older
        && lowest < first
    {
        older.record_rewound(lowest..first);
    }
    Ok(())
}

impl<D: Disk> BlockLog<D> {
    /// Opens the log like [`BlockLog::open`], but reads only the segments after the sealed segments.
    ///
    /// `sealed` must come from [`super::open_sealed`] on the same directory. If the log is damaged, the
    /// result covers only the blocks after the sealed segments.
    pub fn open_after(
        disk: D,
        options: LogOptions,
        sealed: Arc<SealedSegments<D>>,
    ) -> Result<OpenedBlocks<D>, BlockLogError> {
        let mut older = Older::new(sealed);
        if is_missing(&disk, &options)? {
            let log = Self { older: Some(older), ..Self::create(disk, options)? };
            return Ok(OpenedBlocks::Whole(log, Report::default()));
        }
        let mut view = View::above(older.tip);
        let mut refused = None;
        let opened = open_from(disk, options, Some(older.boundary), &mut |frame, payload| {
            refused = refused.take().or_else(|| replay(&mut view, Some(&mut older), frame, payload).err());
        })?;
        match (opened, refused) {
            (Opened::Damaged(log), _) => Ok(OpenedBlocks::Damaged(DamagedBlockLog::new(log)?)),
            (Opened::Whole(..), Some(error)) => Err(error),
            (Opened::Whole(frames, report), None) => Ok(OpenedBlocks::Whole(
                Self {
                    frames,
                    view,
                    staged: Staged::default(),
                    older: Some(older),
                    last_read: Mutex::default(),
                },
                report,
            )),
        }
    }

    /// Returns the log's sealed segments, or `None` if the log was opened without sealing.
    pub fn sealed(&self) -> Option<&Arc<SealedSegments<D>>> {
        self.older.as_ref().map(|older| &older.sealed)
    }

    /// Frees the in-memory index of the segments that have been sealed since the last call.
    pub fn forget_sealed(&mut self) {
        if let Some(older) = &mut self.older {
            older.catch_up();
            self.view.trim_below(older.boundary.frame);
            self.frames.forget_below(older.boundary.segment);
        }
    }

    /// Deletes the sealed segments that contain no chain block at or above `height`. The caller must have a
    /// durable snapshot at or above that height (GEN-13).
    pub fn remove_below(&mut self, height: Height) -> Result<(), BlockLogError> {
        let Some(older) = self.sealed_chain() else { return Ok(()) };
        let floor =
            older.summary_containing(height.0.min(self.view.index().first_height().saturating_sub(1)));
        let (Some(floor), sealed) = (floor, Arc::clone(&older.sealed)) else { return Ok(()) };
        Ok(self.frames.remove_below(floor.begin, &sealed)?)
    }

    /// Returns the encoded header of the chain's block at `height`. If the log retains headers, this also
    /// works for pruned blocks.
    pub fn head_at(&self, height: Height) -> Result<Head, BlockLogError> {
        match self.sealed_chain_for(height) {
            Some(older) => Ok(head_of(&older.row(height)?.1.extra[8..])),
            None => Ok(head_of(&self.block_at(height)?.bytes)),
        }
    }

    /// Calls `each` with the encoded header of every block of the chain, in order, starting at height `from`.
    pub fn heads_from(&self, from: Height, each: &mut dyn FnMut(&Head)) -> Result<(), BlockLogError> {
        let index = self.view.index();
        let first = self.sealed_chain().map_or(from.0, |_| index.first_height().max(from.0));
        if let Some(older) = self.sealed_chain() {
            older.for_each_row(from.0..first, &mut |_, row| each(&head_of(&row.extra[8..])))?;
        }
        let mut frame = FrameNumber(0);
        let mut payload = Vec::new();
        for height in first..index.next_height() {
            let place =
                index.at_height(height).ok_or(BlockLogError::Trimmed { floor: self.heights().start })?;
            if place.frame != frame {
                payload = self.frames.read(place.frame)?;
                frame = place.frame;
            }
            each(&head_of(&stored_block(&payload, frame, place.at)?.bytes));
        }
        Ok(())
    }

    /// Returns the part of the current chain that is stored in sealed segments, if any.
    pub(super) fn sealed_chain(&self) -> Option<&Older<D>> {
        self.older
            .as_ref()
            .filter(|older| older.tip.is_some() && self.view.restart_frame() < Some(older.boundary.frame))
    }

    /// Returns the reader of the sealed log segments if the block at `height` is too old to be in the
    /// in-memory index. Otherwise returns `None`.
    pub(super) fn sealed_chain_for(&self, height: Height) -> Option<&Older<D>> {
        let older = self.sealed_chain()?;
        if height.0 < self.view.index().first_height() { Some(older) } else { None }
    }
}

/// A read-only view of a block log at the time of opening. The view never writes, so it is safe to use while
/// the node is running.
#[derive(Debug)]
pub struct ReadOnlyBlocks<D: Disk> {
    frames: ReadOnlyLog<D>,
    view: View,
    older: Older<D>,
    highest_reverted: Option<Height>,
}

impl<D: Disk> ReadOnlyBlocks<D> {
    /// Opens the log by reading its unsealed segments. The visible chain ends before the first damaged frame
    /// in those segments.
    pub fn open(disk: D, options: LogOptions, sealed: Arc<SealedSegments<D>>) -> Result<Self, BlockLogError> {
        let older = Older::new(sealed);
        let mut view = View::above(older.tip);
        let mut next = older.boundary.frame;
        let mut tip = older.tip;
        let mut highest_reverted = None;
        let mut note_rewind = |record: &Record<'_>| {
            let previous = tip.replace(record.tip());
            if matches!(record, Record::Rewound(_)) {
                highest_reverted = highest_reverted.max(previous.map(|previous| previous.height));
            }
        };
        let frames = ReadOnlyLog::open_from(disk, options, Some(older.boundary), &mut |frame, payload| {
            if frame == next && view.replay_with_visitor(frame, payload, &mut note_rewind).is_ok() {
                next = next.next();
            }
        })?;
        Ok(Self { frames, view, older, highest_reverted })
    }

    /// Returns the height of the highest block that a rewind in the unsealed segments has taken off the chain.
    pub fn highest_reverted(&self) -> Option<Height> {
        self.highest_reverted
    }

    /// Returns the number of damaged frames in the unsealed segments.
    pub fn damaged(&self) -> u64 {
        self.frames.damaged()
    }

    /// Returns true if the end of the log is missing. See [`ReadOnlyLog::ends_early`].
    pub fn ends_early(&self) -> bool {
        self.frames.ends_early()
    }

    /// Returns the encoded header of a block in a sealed segment. If the log retains headers, this also works
    /// for pruned blocks.
    pub fn sealed_head(&self, height: Height) -> Result<Head, BlockLogError> {
        Ok(head_of(&self.older.row(height)?.1.extra[8..]))
    }

    /// Returns the range of heights whose blocks are stored.
    pub fn heights(&self) -> std::ops::Range<Height> {
        let index = self.view.index();
        let older = if self.view.restart_frame().is_none() { self.older.first_summary() } else { None };
        Height(older.map_or(u64::MAX, |first| first.low).min(index.first_height()))
            ..Height(index.next_height())
    }

    /// Reads the chain's block at `height`.
    pub fn block_at(&self, height: Height) -> Result<StoredBlock, BlockLogError> {
        match self.view.index().at_height(height.0) {
            Some(place) => stored_block(&self.frames.read(place.frame)?, place.frame, place.at),
            None if self.heights().contains(&height) => self.older.read(&self.older.row(height)?),
            None if height < self.heights().start => {
                Err(BlockLogError::Trimmed { floor: self.heights().start })
            }
            None => Err(BlockLogError::AboveTip { height, tip: self.view.tip().map(|tip| tip.height) }),
        }
    }
}
