//! A block log whose old segments are [`SealedSegments`]: it reads only the others when it opens.
//!
//! Its sealed blocks are found by height. By hash it finds only those in memory, and those that a rewind has lately taken
//! off the chain.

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

/// Replays a frame. Sealed blocks that it takes off the chain can still be read by hash.
pub(super) fn replay<D: Disk>(
    view: &mut View,
    older: Option<&mut Older<D>>,
    frame: FrameNumber,
    payload: &[u8],
) -> Result<(), BlockLogError> {
    let first = view.index().first_height();
    let mut lowest = u64::MAX;
    view.replay_and_show(frame, payload, &mut |record| {
        if let Record::Rewound(to) = record {
            lowest = lowest.min(to.height.0 + 1);
        }
    })?;
    older.into_iter().filter(|_| lowest < first).for_each(|older| older.take(lowest..first));
    Ok(())
}

impl<D: Disk> BlockLog<D> {
    /// As [`BlockLog::open`], from the end of the sealed segments on. `sealed` comes from [`super::open_sealed`] on the same folder. A
    /// damaged log knows only the blocks after the sealed segments.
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

    /// Its sealed segments, if it seals any.
    pub fn sealed(&self) -> Option<&Arc<SealedSegments<D>>> {
        self.older.as_ref().map(|older| &older.sealed)
    }

    /// Drops from memory what it knows of the segments that were sealed since the last call.
    pub fn forget_sealed(&mut self) {
        if let Some(older) = &mut self.older {
            older.catch_up();
            self.view.trim_below(older.boundary.frame);
            self.frames.forget_below(older.boundary.segment);
        }
    }

    /// Removes the sealed segments that hold nothing of the chain from `height` on. The caller must have a durable
    /// snapshot at or above it (GEN-13).
    pub fn remove_below(&mut self, height: Height) -> Result<(), BlockLogError> {
        let Some(older) = self.older() else { return Ok(()) };
        let floor = older.holding(height.0.min(self.view.index().first_height().saturating_sub(1)));
        let (Some(floor), sealed) = (floor, Arc::clone(&older.sealed)) else { return Ok(()) };
        Ok(self.frames.remove_below(floor.begin, &sealed)?)
    }

    /// The first bytes of the chain's block at a height. A log that keeps headers has them for removed blocks, too.
    pub fn head_at(&self, height: Height) -> Result<Head, BlockLogError> {
        match self.older_for(height) {
            Some(older) => Ok(head_of(&older.row(height)?.1.extra[8..])),
            None => Ok(head_of(&self.block_at(height)?.bytes)),
        }
    }

    /// Calls `each` with the first bytes of every block of the chain from height 1 on, in order.
    pub fn heads(&self, each: &mut dyn FnMut(&Head)) -> Result<(), BlockLogError> {
        self.heads_from(Height(1), each)
    }

    /// The same from any height on.
    pub fn heads_from(&self, from: Height, each: &mut dyn FnMut(&Head)) -> Result<(), BlockLogError> {
        let index = self.view.index();
        let first = self.older().map_or(from.0, |_| index.first_height().max(from.0));
        if let Some(older) = self.older() {
            older.rows(from.0..first, &mut |_, row| each(&head_of(&row.extra[8..])))?;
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

    /// The sealed part of the chain, if it has one.
    pub(super) fn older(&self) -> Option<&Older<D>> {
        self.older
            .as_ref()
            .filter(|older| older.tip.is_some() && self.view.restarted() < Some(older.boundary.frame))
    }

    /// The same, if the block at a height would be there.
    pub(super) fn older_for(&self, height: Height) -> Option<&Older<D>> {
        self.older().filter(|_| height.0 < self.view.index().first_height())
    }
}

/// The blocks in a folder as they were when it was opened. Reading changes nothing, so the log's owner may be running.
#[derive(Debug)]
pub struct ReadOnlyBlocks<D: Disk> {
    frames: ReadOnlyLog<D>,
    view: View,
    older: Older<D>,
}

impl<D: Disk> ReadOnlyBlocks<D> {
    /// Reads the segments after the sealed ones. The chain ends before their first damaged frame.
    pub fn open(disk: D, options: LogOptions, sealed: Arc<SealedSegments<D>>) -> Result<Self, BlockLogError> {
        let older = Older::new(sealed);
        let mut view = View::above(older.tip);
        let mut next = older.boundary.frame;
        let frames = ReadOnlyLog::open_from(disk, options, Some(older.boundary), &mut |frame, payload| {
            if frame == next && view.replay(frame, payload).is_ok() {
                next = next.next();
            }
        })?;
        Ok(Self { frames, view, older })
    }

    /// How many frames after the sealed segments are damaged.
    pub fn damaged(&self) -> u64 {
        self.frames.damaged()
    }

    /// See [`ReadOnlyLog::ends_early`].
    pub fn ends_early(&self) -> bool {
        self.frames.ends_early()
    }

    /// The first bytes of a sealed block. A log that keeps headers has them for removed blocks, too.
    pub fn sealed_head(&self, height: Height) -> Result<Head, BlockLogError> {
        Ok(head_of(&self.older.row(height)?.1.extra[8..]))
    }

    /// The heights of the chain.
    pub fn heights(&self) -> std::ops::Range<Height> {
        let index = self.view.index();
        let older = self.older.first().filter(|_| self.view.restarted().is_none());
        Height(older.map_or(u64::MAX, |first| first.low).min(index.first_height()))
            ..Height(index.next_height())
    }

    /// The chain's block at a height.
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
