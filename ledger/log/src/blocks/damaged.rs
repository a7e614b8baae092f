//! Identifies and restores the blocks that are lost when frames in the middle of a block log are damaged.
//!
//! The frame before a damaged range gives the chain's tip at that point, and the frame after the range names
//! the parent of its first block. Repairs are verified by hashes alone, so the peer that supplies a block need
//! not be trusted.

use std::ops::Range;

use synod_types::{BlockHash, Height};

use super::record::{Record, Tip, encode_all};
use super::{BlockLog, BlockLogError, OpenedBlocks};
use crate::disk::Disk;
use crate::{DamagedLog, FrameNumber, LogOptions, Opened, Report};

/// A range of consecutive damaged frames, and the blocks on either side of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostBlocks {
    /// The first damaged frame.
    pub first: FrameNumber,
    /// The number of consecutive damaged frames.
    pub frames: u64,
    /// The segment number and byte offset at which the damage starts.
    pub at: (u32, u64),
    /// The chain's tip before the damaged frames, or `None` if the damage is at the start of the log.
    pub after: Option<Tip>,
    /// The parent of the first block after the damaged frames, or `None` if the next frame does not start
    /// with a block.
    pub up_to: Option<Tip>,
}

impl LostBlocks {
    /// Returns the heights of the blocks that the damaged frames held. Returns `None` if the number of
    /// missing heights is unknown, or differs from the number of damaged frames.
    pub fn heights(&self) -> Option<Range<Height>> {
        let end = self.up_to?.height.next()?;
        let start = self.after.map_or(end.0.checked_sub(self.frames)?, |tip| tip.height.0.saturating_add(1));
        (end.0.checked_sub(start)? == self.frames).then_some(Height(start)..end)
    }
}

/// A block log that must be repaired before it can serve or accept blocks.
#[derive(Debug)]
pub struct DamagedBlockLog<D: Disk> {
    log: DamagedLog<D>,
    lost: Vec<LostBlocks>,
    tip: Option<Tip>,
}

impl<D: Disk> DamagedBlockLog<D> {
    pub(super) fn new(log: DamagedLog<D>) -> Result<Self, BlockLogError> {
        let mut lost = Vec::new();
        for damage in log.damage() {
            let before = FrameNumber(damage.first.0 - 1);
            let behind = FrameNumber(damage.first.0 + damage.frames);
            let after = read_frame_tips(&log, before)?.and_then(|tips| tips.last().map(|(_, tip)| *tip));
            let next = read_frame_tips(&log, behind)?.and_then(|tips| tips.first().copied());
            lost.push(LostBlocks {
                first: damage.first,
                frames: damage.frames,
                at: (damage.segment, damage.offset),
                after,
                up_to: next.and_then(|(parent, tip)| {
                    Some(Tip { height: Height(tip.height.0.checked_sub(1)?), hash: parent? })
                }),
            });
        }
        let tip = last_intact_tip(&log)?;
        Ok(DamagedBlockLog { log, lost, tip })
    }

    /// Returns the damaged ranges that have not been repaired yet, in log order.
    pub fn lost(&self) -> &[LostBlocks] {
        &self.lost
    }

    /// Returns the findings of the integrity scan that ran when the log was opened.
    pub fn report(&self) -> &Report {
        self.log.report()
    }

    /// Returns the chain's tip after the last intact frame, or `None` if no frame is intact.
    pub fn tip(&self) -> Option<Tip> {
        self.tip
    }

    /// Rewrites the damaged range that starts at frame `first`. `frames` has one slice of records for each
    /// frame.
    ///
    /// # Errors
    /// Fails with [`crate::LogError::WrongRepair`], and writes nothing, if the records do not match the hash
    /// chain.
    pub fn repair(&mut self, first: FrameNumber, frames: &[&[Record<'_>]]) -> Result<(), BlockLogError> {
        let payloads: Vec<Vec<u8>> = frames.iter().map(|records| encode_all(records)).collect();
        let slices: Vec<&[u8]> = payloads.iter().map(Vec::as_slice).collect();
        self.log.repair(first, &slices)?;
        self.lost.retain(|lost| lost.first != first);
        Ok(())
    }

    /// Reopens the log, which is intact if all damage has been repaired.
    pub fn reopen(self, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        BlockLog::open_existing(self.log.into_disk(), options)
    }

    /// Removes the first damaged frame and everything after it, for use when no peer can supply the lost
    /// data.
    ///
    /// This discards acknowledged blocks, which are lost for good unless they can be synced from peers. The
    /// decision is therefore for the operator, never for the node.
    pub fn discard_from_damage(self, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        match self.log.discard_from_damage()? {
            Opened::Whole(frames, _) => BlockLog::open_existing(frames.into_disk(), options),
            Opened::Damaged(log) => BlockLog::open_existing(log.into_disk(), options),
        }
    }

    /// Truncates the log like [`DamagedBlockLog::discard_from_damage`], but closes it instead of reopening
    /// it.
    pub fn cut_at_damage(self) -> Result<(), BlockLogError> {
        Ok(self.log.truncate_at_damage()?)
    }
}

/// Returns the chain's tip after the last intact frame. Every intact frame is decoded, so that a log in an unknown
/// format is rejected before anyone truncates it.
fn last_intact_tip<D: Disk>(log: &DamagedLog<D>) -> Result<Option<Tip>, BlockLogError> {
    let span = log.span();
    let mut tip = None;
    for frame in (span.start.0..span.end.0).map(FrameNumber) {
        if log.damage().iter().any(|damage| damage.holds(frame)) {
            continue;
        }
        let payload = log.read(frame)?;
        let records = Record::decode_all(&payload).ok_or(BlockLogError::Undecodable { frame })?;
        if let Some((_, last)) = records.last() {
            tip = Some(last.tip());
        }
    }
    Ok(tip)
}

/// For each record of a frame: the parent hash if the record appends a block, and the chain's tip after the
/// record.
type Tips = Vec<(Option<BlockHash>, Tip)>;

fn read_frame_tips<D: Disk>(log: &DamagedLog<D>, frame: FrameNumber) -> Result<Option<Tips>, BlockLogError> {
    let Ok(payload) = log.read(frame) else { return Ok(None) };
    let records = Record::decode_all(&payload).ok_or(BlockLogError::Undecodable { frame })?;
    let parent = |record: &Record<'_>| match record {
        Record::Appended { parent, .. } => Some(*parent),
        _ => None,
    };
    Ok(Some(records.iter().map(|(_, record)| (parent(record), record.tip())).collect()))
}
