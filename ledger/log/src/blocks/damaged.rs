//! A block log with damage in its middle: which blocks are lost, and how they are restored.
//!
//! The frame before a damaged run tells the chain's tip there, and the frame after it names its first block's
//! parent. The blocks of all good frames are known by hash, so the chain can be followed down from the last
//! good tip to the first lost block ([`super::lost`]). Hashes alone check the repair, so a peer cannot lie.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_types::{BlockHash, Height};

use super::record::{Record, Tip, encode_all};
use super::{BlockLog, BlockLogError, OpenedBlocks, StoredBlock};
use crate::disk::Disk;
use crate::{DamagedLog, FrameNumber, LogOptions, Opened, Report};

/// A run of damaged frames, described by its blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostBlocks {
    /// The first damaged frame.
    pub first: FrameNumber,
    /// How many frames are damaged.
    pub frames: u64,
    /// The segment and the byte at which the damage starts.
    pub at: (u32, u64),
    /// The chain's tip before the run; `None` at the start of the log.
    pub after: Option<Tip>,
    /// The block on which the log continues after the run, if the next frame starts with a block.
    pub up_to: Option<Tip>,
}

impl LostBlocks {
    /// The heights of the lost blocks, if each lost frame held one block.
    pub fn heights(&self) -> Option<Range<Height>> {
        let end = self.up_to?.height.next()?;
        let start = self.after.map_or(end.0.checked_sub(self.frames)?, |tip| tip.height.0.saturating_add(1));
        (end.0.checked_sub(start)? == self.frames).then_some(Height(start)..end)
    }
}

/// A block log that waits for repair. It neither serves nor accepts blocks.
#[derive(Debug)]
pub struct DamagedBlockLog<D: Disk> {
    log: DamagedLog<D>,
    lost: Vec<LostBlocks>,
    held: BTreeMap<BlockHash, Held>,
    /// Blocks that the log never held: a snapshot or a trim made the log begin after them.
    bases: BTreeSet<BlockHash>,
    tip: Option<Tip>,
}

/// A block in a good frame.
#[derive(Debug, Clone, Copy)]
struct Held {
    parent: BlockHash,
    frame: FrameNumber,
    /// The record's first byte in the payload.
    at: usize,
}

impl<D: Disk> DamagedBlockLog<D> {
    pub(super) fn new(log: DamagedLog<D>) -> Result<Self, BlockLogError> {
        let mut lost = Vec::new();
        for damage in log.damage() {
            let before = FrameNumber(damage.first.0 - 1);
            let behind = FrameNumber(damage.first.0 + damage.frames);
            let after = records(&log, before)?.and_then(|tips| tips.last().map(|(_, tip)| *tip));
            let next = records(&log, behind)?.and_then(|tips| tips.first().copied());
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
        let mut damaged =
            DamagedBlockLog { log, lost, held: BTreeMap::new(), bases: BTreeSet::new(), tip: None };
        damaged.take_stock()?;
        Ok(damaged)
    }

    /// The runs that are still lost, in the order of the log.
    pub fn lost(&self) -> &[LostBlocks] {
        &self.lost
    }

    /// The other findings from opening the log.
    pub fn report(&self) -> &Report {
        self.log.report()
    }

    /// The chain's tip after the last good frame; `None` when no frame is good.
    pub fn tip(&self) -> Option<Tip> {
        self.tip
    }

    /// Restores the records of a lost run, one slice of records for each frame.
    ///
    /// # Errors
    /// [`crate::LogError::WrongRepair`] unless the chain of hashes confirms every byte; nothing is written then.
    pub fn repair(&mut self, first: FrameNumber, frames: &[&[Record<'_>]]) -> Result<(), BlockLogError> {
        let payloads: Vec<Vec<u8>> = frames.iter().map(|records| encode_all(records)).collect();
        self.write_back(first, &payloads)
    }

    /// Reads the log again. It is whole if everything was repaired.
    pub fn reopen(self, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        BlockLog::open_existing(self.log.into_disk(), options)
    }

    /// Removes the first damaged frame and everything after it, when no peer can rebuild it. Blocks
    /// acknowledged since then come back by sync, or not at all. So the operator must decide this, never the
    /// node.
    pub fn discard_from_damage(self, options: LogOptions) -> Result<OpenedBlocks<D>, BlockLogError> {
        match self.log.discard_from_damage()? {
            Opened::Whole(frames, _) => BlockLog::open_existing(frames.into_disk(), options),
            Opened::Damaged(log) => BlockLog::open_existing(log.into_disk(), options),
        }
    }

    /// As [`DamagedBlockLog::discard_from_damage`], and closes the log.
    pub fn cut_at_damage(self) -> Result<(), BlockLogError> {
        Ok(self.log.cut()?)
    }

    pub(super) fn frames(&self) -> &DamagedLog<D> {
        &self.log
    }

    pub(super) fn write_back(
        &mut self,
        first: FrameNumber,
        payloads: &[Vec<u8>],
    ) -> Result<(), BlockLogError> {
        let slices: Vec<&[u8]> = payloads.iter().map(Vec::as_slice).collect();
        self.log.repair(first, &slices)?;
        self.lost.retain(|lost| lost.first != first);
        Ok(())
    }

    /// The block below one that a good frame holds.
    pub(super) fn held_below(&self, tip: Tip) -> Option<Tip> {
        let height = Height(tip.height.0.checked_sub(1)?);
        self.held.get(&tip.hash).map(|held| Tip { height, hash: held.parent })
    }

    /// Returns whether the chain in the log begins on this block: genesis, or a snapshot's block.
    pub(super) fn is_base(&self, tip: Tip) -> bool {
        tip.height == Height(0) || self.is_snapshot(tip)
    }

    pub(super) fn is_snapshot(&self, tip: Tip) -> bool {
        self.bases.contains(&tip.hash)
    }

    /// Reads a block from a good frame.
    pub(super) fn held(&self, hash: BlockHash) -> Result<Option<StoredBlock>, BlockLogError> {
        let Some(held) = self.held.get(&hash) else { return Ok(None) };
        let payload = self.log.read(held.frame)?;
        match payload.get(held.at..).and_then(Record::decode) {
            Some((Record::Appended { block, parent, bytes }, _)) if block.hash == hash => {
                Ok(Some(StoredBlock { block, parent, bytes: bytes.to_vec() }))
            }
            _ => Err(BlockLogError::Undecodable { frame: held.frame }),
        }
    }

    /// Indexes the blocks of the good frames.
    fn take_stock(&mut self) -> Result<(), BlockLogError> {
        let span = self.log.span();
        for number in span.start.0..span.end.0 {
            let frame = FrameNumber(number);
            if self.log.damage().iter().any(|damage| damage.holds(frame)) {
                continue;
            }
            let payload = self.log.read(frame)?;
            let records = Record::decode_all(&payload).ok_or(BlockLogError::Undecodable { frame })?;
            for (at, record) in records {
                match record {
                    Record::Appended { block, parent, .. } => {
                        self.held.insert(block.hash, Held { parent, frame, at });
                        if frame == span.start && at == 0 && frame > FrameNumber(1) {
                            self.bases.insert(parent);
                        }
                    }
                    Record::Restarted(base) => drop(self.bases.insert(base.hash)),
                    Record::Rewound(_) => {}
                }
                self.tip = Some(record.tip());
            }
        }
        Ok(())
    }
}

/// The tips after each record of a good frame, with the parents of appended blocks; `None` if the frame is
/// not good.
type Tips = Vec<(Option<BlockHash>, Tip)>;

fn records<D: Disk>(log: &DamagedLog<D>, frame: FrameNumber) -> Result<Option<Tips>, BlockLogError> {
    let Ok(payload) = log.read(frame) else { return Ok(None) };
    let records = Record::decode_all(&payload).ok_or(BlockLogError::Undecodable { frame })?;
    let parent = |record: &Record<'_>| match record {
        Record::Appended { parent, .. } => Some(*parent),
        _ => None,
    };
    Ok(Some(records.iter().map(|(_, record)| (parent(record), record.tip())).collect()))
}
