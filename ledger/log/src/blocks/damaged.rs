//! Identifies and restores the blocks that are lost when frames in the middle of a block log are damaged.
//!
//! The frame before a damaged range gives the chain's tip at that point, and the frame after the range names
//! the parent of its first block. The blocks in all intact frames are indexed by hash, so the chain can be
//! followed from the last intact tip down to the first lost block ([`super::lost`]). Repairs are verified by
//! hashes alone, so the peer that supplies a block need not be trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_types::{BlockHash, Height};

use super::record::{Record, Tip, encode_all};
use super::{BlockLog, BlockLogError, OpenedBlocks, StoredBlock};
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
    held: BTreeMap<BlockHash, Held>,
    /// The hashes of the blocks that the stored chain builds on, but that the log does not contain. Such a
    /// block exists where the log was pruned, or where it restarts from a snapshot.
    bases: BTreeSet<BlockHash>,
    tip: Option<Tip>,
}

/// The parent hash and location of a block that is stored in an intact frame.
#[derive(Debug, Clone, Copy)]
struct Held {
    parent: BlockHash,
    frame: FrameNumber,
    /// The byte offset of the block's record in the frame's payload.
    at: usize,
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
        let mut damaged =
            DamagedBlockLog { log, lost, held: BTreeMap::new(), bases: BTreeSet::new(), tip: None };
        damaged.index_intact_blocks()?;
        Ok(damaged)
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
        self.write_back(first, &payloads)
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

    /// Returns the parent of block `tip`, or `None` if `tip` is not stored in an intact frame.
    pub(super) fn intact_parent(&self, tip: Tip) -> Option<Tip> {
        let height = Height(tip.height.0.checked_sub(1)?);
        self.held.get(&tip.hash).map(|held| Tip { height, hash: held.parent })
    }

    /// Returns true if `tip` is the block that the stored chain builds on: the genesis or a snapshot's block.
    pub(super) fn is_base(&self, tip: Tip) -> bool {
        tip.height == Height(0) || self.is_snapshot(tip)
    }

    pub(super) fn is_snapshot(&self, tip: Tip) -> bool {
        self.bases.contains(&tip.hash)
    }

    /// Reads the block with this hash, or returns `None` if no intact frame contains it.
    pub(super) fn intact_block(&self, hash: BlockHash) -> Result<Option<StoredBlock>, BlockLogError> {
        let Some(held) = self.held.get(&hash) else { return Ok(None) };
        let payload = self.log.read(held.frame)?;
        match payload.get(held.at..).and_then(Record::decode) {
            Some((Record::Appended { block, parent, bytes }, _)) if block.hash == hash => {
                Ok(Some(StoredBlock { block, parent, bytes: bytes.to_vec() }))
            }
            _ => Err(BlockLogError::Undecodable { frame: held.frame }),
        }
    }

    /// Indexes the blocks in all intact frames by hash.
    fn index_intact_blocks(&mut self) -> Result<(), BlockLogError> {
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
