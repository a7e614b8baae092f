//! Provides access to the blocks in sealed (full and indexed) segments.
//!
//! A segment's table has one row for each block that was on the chain at the end of the segment. The row
//! includes the first bytes of the block, which are its header.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use synod_types::block::HEADER_LENGTH;
use synod_types::{BlockHash, Bytes, Height};

use super::index::fingerprint;
use super::record::{Record, Tip};
use super::{BlockLogError, StoredBlock};
use crate::disk::Disk;
use crate::sealed::{Boundary, Contents, Frame, Row, SealedSegments, Summary, Tables};
use crate::{LogError, LogOptions};

/// Limits how many old blocks remain readable by hash after a reorganisation removes them from the chain. The
/// limit applies only to blocks in sealed (full and indexed) log segments.
const TAKEN: usize = 4_096;

/// The first bytes of an encoded block, which contain its header.
pub type Head = [u8; HEADER_LENGTH];

/// Opens the sealed segments of a block log. If `keeps_headers` is true, a segment's table of block headers
/// is retained when the segment is pruned.
///
/// # Errors
/// Fails on a disk error.
pub fn open_sealed<D: Disk>(
    disk: D,
    options: LogOptions,
    keeps_headers: bool,
) -> Result<Arc<SealedSegments<D>>, LogError> {
    let tables = Tables {
        extra_bytes: 8 + HEADER_LENGTH,
        contents: summarise_frames,
        outlive_segments: keeps_headers,
    };
    SealedSegments::open(disk, options, tables).map(Arc::new)
}

pub(super) fn head_of(bytes: &[u8]) -> Head {
    let mut head = [0; HEADER_LENGTH];
    let length = bytes.len().min(HEADER_LENGTH);
    head[..length].copy_from_slice(&bytes[..length]);
    head
}

fn summarise_frames(frames: &[Frame<'_>]) -> Option<Contents> {
    let mut contents = Contents { low: u64::MAX, ..Contents::default() };
    for frame in frames {
        for (at, record) in Record::decode_all(frame.payload)? {
            let tip = record.tip();
            let (low, below) = match record {
                Record::Appended { parent, .. } => (tip.height.0, parent),
                Record::Rewound(_) | Record::Restarted(_) => (tip.height.next()?.0, tip.hash),
            };
            let restarts = matches!(record, Record::Restarted(_));
            if low < contents.low || restarts {
                contents.low = low;
                contents.below = below.0;
            }
            contents.rows.truncate((low - contents.low) as usize);
            contents.next = tip.height.next()?.0;
            contents.top = tip.hash.0;
            contents.restarts |= restarts;
            if let Record::Appended { bytes, .. } = record {
                let extra = [&fingerprint(tip.hash).to_be_bytes()[..], &head_of(bytes)].concat();
                contents.rows.push(Row {
                    height: low,
                    frame: frame.number,
                    sector: frame.sector,
                    at: at as u32,
                    extra,
                });
            }
        }
    }
    (contents.next.checked_sub(contents.low)? == contents.rows.len() as u64).then_some(contents)
}

/// A peer's copy of a block that was lost to corruption of the log. The caller has checked that its bytes
/// match its hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    /// The block's height and hash.
    pub block: Tip,
    /// The hash of the parent block.
    pub parent: BlockHash,
    /// The encoded block.
    pub bytes: Bytes,
}

/// Repairs a damaged segment, calling `fetch` with the height and header of each lost block. Returns false if
/// `fetch` cannot supply a block.
///
/// # Errors
/// Fails in the same cases as [`SealedSegments::repair`]. A frame cannot be rebuilt if it held a block that is
/// no longer on the chain.
pub fn repair_segment<D: Disk>(
    sealed: &SealedSegments<D>,
    summary: &Summary,
    fetch: &mut dyn FnMut(Height, &Head) -> Option<Fetched>,
) -> Result<bool, LogError> {
    sealed.repair(summary, |frame, rows| {
        let mut payload = Vec::new();
        if summary.restarts && frame == summary.begin.frame {
            let base = Tip { height: Height(summary.low.checked_sub(1)?), hash: BlockHash(summary.below) };
            Record::Restarted(base).encode(&mut payload);
        }
        for row in rows {
            let Fetched { block, parent, bytes } = fetch(Height(row.height), &head_of(&row.extra[8..]))?;
            Record::Appended { block, parent, bytes: &bytes }.encode(&mut payload);
        }
        Some(payload)
    })
}

/// The older part of the chain, which is stored in sealed segments and is not indexed in memory.
#[derive(Debug)]
pub(super) struct Older<D> {
    pub(super) sealed: Arc<SealedSegments<D>>,
    /// The log position at which the sealed segments end and the in-memory index begins.
    pub(super) boundary: Boundary,
    /// A pair of lowest block height and segment number for each log segment that holds blocks of the chain,
    /// sorted by height.
    spans: Vec<(u64, u32)>,
    pub(super) tip: Option<Tip>,
    /// The locations of the blocks that a reorganisation removed from the chain. Each is a log segment's
    /// number and the block's row in that segment's index table.
    taken: VecDeque<(u32, Row)>,
}

impl<D: Disk> Older<D> {
    pub(super) fn new(sealed: Arc<SealedSegments<D>>) -> Self {
        let boundary =
            sealed.summaries(|all| all.first().map(|first| first.begin)).unwrap_or_else(|| sealed.boundary());
        let mut older = Self { sealed, boundary, spans: Vec::new(), tip: None, taken: VecDeque::new() };
        older.catch_up();
        older
    }

    /// Extends this view of the chain with the log segments that have been sealed (completed and indexed)
    /// since the last call.
    pub(super) fn catch_up(&mut self) {
        while let Some(summary) = self.sealed.summary(self.boundary.segment) {
            let kept = self.spans.partition_point(|(low, _)| *low < summary.low && !summary.restarts);
            self.spans.truncate(kept);
            self.spans.push((summary.low, summary.begin.segment));
            self.tip =
                Some(Tip { height: Height(summary.next.saturating_sub(1)), hash: BlockHash(summary.top) });
            self.boundary = summary.end;
        }
    }

    /// Returns the summary of the chain's oldest segment that has not been pruned.
    pub(super) fn first_summary(&self) -> Option<Summary> {
        let floor = self.sealed.floor().segment;
        self.sealed.summary(self.spans.get(self.spans.partition_point(|(_, segment)| *segment < floor))?.1)
    }

    /// Returns the summary of the segment that contains the chain's block at `height`.
    pub(super) fn summary_containing(&self, height: u64) -> Option<Summary> {
        let (_, segment) =
            self.spans[self.spans.partition_point(|(low, _)| *low <= height).checked_sub(1)?];
        self.sealed.summary(segment).filter(|summary| height < summary.next)
    }

    /// Calls `each` for every block of the chain in `heights`, with the number of its log segment and its row
    /// in that segment's index table.
    pub(super) fn for_each_row(
        &self,
        mut heights: Range<u64>,
        each: &mut dyn FnMut(u32, Row),
    ) -> Result<(), BlockLogError> {
        while !heights.is_empty() {
            let floor = Height(self.first_summary().map_or(heights.end, |first| first.low));
            let summary = self.summary_containing(heights.start).ok_or(BlockLogError::Trimmed { floor })?;
            let next = self.spans.get(self.spans.partition_point(|(low, _)| *low <= heights.start));
            let end = next.map_or(u64::MAX, |(low, _)| *low).min(summary.next).min(heights.end);
            let rows = self
                .sealed
                .rows(&summary, (heights.start - summary.low) as u32..(end - summary.low) as u32)?;
            rows.into_iter().for_each(|row| each(summary.begin.segment, row));
            heights.start = end;
        }
        Ok(())
    }

    pub(super) fn row(&self, height: Height) -> Result<(u32, Row), BlockLogError> {
        let mut found = None;
        self.for_each_row(height.0..height.0.saturating_add(1), &mut |segment, row| {
            found = Some((segment, row));
        })?;
        found.ok_or(BlockLogError::Misplaced { height })
    }

    pub(super) fn read(&self, (segment, row): &(u32, Row)) -> Result<StoredBlock, BlockLogError> {
        super::stored_block(&self.sealed.read(*segment, row.frame, row.sector)?, row.frame, row.at)
    }

    pub(super) fn has(&self, block: Tip) -> bool {
        self.row(block.height).is_ok_and(|(_, row)| has_hash(&row, block.hash))
    }

    /// Records that a rewind removed the blocks at `heights` from the chain, so that they remain readable by
    /// hash.
    pub(super) fn record_rewound(&mut self, heights: Range<u64>) {
        let mut taken = std::mem::take(&mut self.taken);
        // A read error is harmless: the blocks are fetched from peers if they are needed again.
        let _unread = self.for_each_row(
            heights.start..heights.end.min(heights.start + TAKEN as u64),
            &mut |segment, row| {
                taken.push_back((segment, row));
            },
        );
        taken.drain(..taken.len().saturating_sub(TAKEN));
        self.taken = taken;
    }

    /// Returns the locations of the blocks in sealed log segments that reorganisations removed from the
    /// chain, oldest first. If `hash` is given, returns only the blocks that match its 8-byte fingerprint.
    pub(super) fn rewound_locations(&self, hash: Option<BlockHash>) -> impl Iterator<Item = &(u32, Row)> {
        let floor = self.sealed.floor().segment;
        self.taken
            .iter()
            .filter(move |(segment, row)| *segment >= floor && hash.is_none_or(|hash| has_hash(row, hash)))
    }
}

fn has_hash(row: &Row, hash: BlockHash) -> bool {
    row.extra.starts_with(&fingerprint(hash).to_be_bytes())
}
