//! The records of the manifest and the rows of the tables. Each has a fixed length, and ends with its CRC-32.
//!
//! ```text
//! summary  two boundaries (segment u32, frame u64, hash [32]), size of the segment u32, rows u32, low u64, next u64,
//!          restarts u8, below [32], top [32]
//! row      height u64, frame u64, sector u32, place in the payload u32, the owner's bytes
//! ```

use synod_types::B256;

use crate::FrameNumber;
use crate::layout::{array, number32};

pub(super) const SUMMARY_BYTES: usize = 2 * 44 + 25 + 64 + 4;
/// Without the owner's bytes.
pub(super) const ROW_BYTES: usize = 24 + 4;

/// The beginning of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Boundary {
    /// The segment.
    pub segment: u32,
    /// Its first frame.
    pub frame: FrameNumber,
    /// The hash of the frame before.
    pub previous: B256,
}

/// The place of something that has a height.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The height.
    pub height: u64,
    /// The frame.
    pub frame: FrameNumber,
    /// Where the frame starts in the segment, in sectors.
    pub sector: u32,
    /// The place in the payload.
    pub at: u32,
    /// The owner's bytes.
    pub extra: Vec<u8>,
}

/// The heights in a segment, and how they join the chain. A log that is no chain leaves the last three fields empty.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    /// Sorted by height.
    pub rows: Vec<Row>,
    /// The lowest height that the segment has or removes.
    pub low: u64,
    /// One past its last height.
    pub next: u64,
    /// Whether the chain begins anew in it.
    pub restarts: bool,
    /// The hash of the block below `low`.
    pub below: B256,
    /// The hash of the block below `next`.
    pub top: B256,
}

/// A sealed segment. The fields from `low` on are those of its [`Contents`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "see Contents")]
pub struct Summary {
    /// Its beginning.
    pub begin: Boundary,
    /// The next one's beginning.
    pub end: Boundary,
    /// Its size in bytes.
    pub bytes: u32,
    /// The number of rows in its table.
    pub rows: u32,
    pub low: u64,
    pub next: u64,
    pub restarts: bool,
    pub below: B256,
    pub top: B256,
}

impl Summary {
    pub(super) fn of(begin: Boundary, end: Boundary, bytes: u32, contents: &Contents) -> Self {
        let Contents { low, next, restarts, below, top, .. } = *contents;
        Self { begin, end, bytes, rows: contents.rows.len() as u32, low, next, restarts, below, top }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let boundary = |boundary: Boundary| {
            [&boundary.segment.to_be_bytes()[..], &boundary.frame.0.to_be_bytes(), &boundary.previous.0]
                .concat()
        };
        let sizes = [self.bytes, self.rows].map(u32::to_be_bytes).concat();
        let heights = [self.low, self.next].map(u64::to_be_bytes).concat();
        let chain = [&[u8::from(self.restarts)][..], &self.below.0, &self.top.0].concat();
        checked([boundary(self.begin), boundary(self.end), sizes, heights, chain].concat(), &[])
    }

    pub(super) fn decode(bytes: &[u8; SUMMARY_BYTES]) -> Option<Self> {
        let bytes = unchecked(bytes, &[])?;
        let number = |at| u64::from_be_bytes(array(&bytes[at..]));
        let hash = |at| B256::new(array(&bytes[at..]));
        let boundary = |at| Boundary {
            segment: number32(&bytes[at..]),
            frame: FrameNumber(number(at + 4)),
            previous: hash(at + 12),
        };
        Some(Self {
            begin: boundary(0),
            end: boundary(44),
            bytes: number32(&bytes[88..]),
            rows: number32(&bytes[92..]),
            low: number(96),
            next: number(104),
            restarts: bytes[112] == 1,
            below: hash(113),
            top: hash(145),
        })
    }
}

/// A row's checksum also covers its number and its segment's last hash, so a table of another segment does not pass.
fn row_context(summary: &Summary, at: u32) -> Vec<u8> {
    [&summary.end.previous.0[..], &at.to_be_bytes()].concat()
}

impl Row {
    pub(super) fn encode(&self, summary: &Summary, at: u32) -> Vec<u8> {
        let wide = [self.height, self.frame.0].map(u64::to_be_bytes).concat();
        let narrow = [self.sector, self.at].map(u32::to_be_bytes).concat();
        checked([&wide[..], &narrow, &self.extra].concat(), &row_context(summary, at))
    }

    pub(super) fn decode(bytes: &[u8], summary: &Summary, at: u32) -> Option<Self> {
        let (place, extra) = unchecked(bytes, &row_context(summary, at))?.split_at_checked(24)?;
        Some(Self {
            height: u64::from_be_bytes(array(place)),
            frame: FrameNumber(u64::from_be_bytes(array(&place[8..]))),
            sector: number32(&place[16..]),
            at: number32(&place[20..]),
            extra: extra.to_vec(),
        })
    }
}

fn checksum(bytes: &[u8], context: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(context);
    hasher.update(bytes);
    hasher.finalize().to_be_bytes()
}

fn checked(mut bytes: Vec<u8>, context: &[u8]) -> Vec<u8> {
    bytes.extend(checksum(&bytes, context));
    bytes
}

fn unchecked<'a>(bytes: &'a [u8], context: &[u8]) -> Option<&'a [u8]> {
    let (bytes, sum) = bytes.split_last_chunk()?;
    (*sum == checksum(bytes, context)).then_some(bytes)
}
