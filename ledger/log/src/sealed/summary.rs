//! Defines the segment summaries in the manifest and the rows of the segment tables. Each record has a fixed
//! length, and ends with its CRC-32:
//!
//! ```text
//! summary  two boundaries (segment u32, frame u64, hash [32]), size of the segment u32, rows u32, low u64, next u64,
//!          restarts u8, below [32], top [32]
//! row      height u64, frame u64, sector u32, offset in the payload u32, extra data
//! ```

use synod_types::B256;

use crate::FrameNumber;
use crate::layout::{array, read_u32_be};

pub(super) const SUMMARY_BYTES: usize = 2 * 44 + 25 + 64 + 4;
/// The encoded size of a table row in bytes, excluding its `extra` data.
pub(super) const ROW_BYTES: usize = 24 + 4;

/// The position in the log's hash chain at which a segment begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Boundary {
    /// The segment's number.
    pub segment: u32,
    /// The number of the segment's first frame.
    pub frame: FrameNumber,
    /// The hash of the frame that precedes the segment.
    pub previous: B256,
}

/// A row of a sealed segment's table, which locates the record (such as a block) for one height.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The block height that the record belongs to.
    pub height: u64,
    /// The number of the frame that contains the record.
    pub frame: FrameNumber,
    /// The frame's offset in the segment, in sectors.
    pub sector: u32,
    /// The byte offset of the record in the frame's payload.
    pub at: u32,
    /// Fixed-length data specific to the kind of log, such as a block's header.
    pub extra: Vec<u8>,
}

/// Describes which block heights a log segment stores, and how its blocks connect to the rest of the chain. A
/// log that does not store blocks leaves `restarts`, `below` and `top` at their defaults.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    /// The rows of the segment's table, sorted by height.
    pub rows: Vec<Row>,
    /// The lowest block height that the segment's records change, either by storing a block or by removing
    /// one in a reorganisation.
    pub low: u64,
    /// One more than the height of the last block in the segment.
    pub next: u64,
    /// True if the chain restarts from a snapshot in this segment.
    pub restarts: bool,
    /// The hash of the block that the segment's blocks build on, at height `low - 1`.
    pub below: B256,
    /// The hash of the chain's tip at the end of the segment, at height `next - 1`.
    pub top: B256,
}

/// The manifest's entry for a sealed segment. `low` and the following fields are copied from the segment's
/// [`Contents`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Summary {
    /// The start of this segment.
    pub begin: Boundary,
    /// The start of the following segment.
    pub end: Boundary,
    /// The size of the segment file, in bytes.
    pub bytes: u32,
    /// The number of rows in the segment's table.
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
        append_checksum([boundary(self.begin), boundary(self.end), sizes, heights, chain].concat(), &[])
    }

    pub(super) fn decode(bytes: &[u8; SUMMARY_BYTES]) -> Option<Self> {
        let bytes = strip_checksum(bytes, &[])?;
        let number = |at| u64::from_be_bytes(array(&bytes[at..]));
        let hash = |at| B256::new(array(&bytes[at..]));
        let boundary = |at| Boundary {
            segment: read_u32_be(&bytes[at..]),
            frame: FrameNumber(number(at + 4)),
            previous: hash(at + 12),
        };
        Some(Self {
            begin: boundary(0),
            end: boundary(44),
            bytes: read_u32_be(&bytes[88..]),
            rows: read_u32_be(&bytes[92..]),
            low: number(96),
            next: number(104),
            restarts: bytes[112] == 1,
            below: hash(113),
            top: hash(145),
        })
    }
}

/// Returns the extra input to a row's checksum: the row number and the segment's last frame hash. A row from
/// another segment's table thus fails the check.
fn row_context(summary: &Summary, at: u32) -> Vec<u8> {
    [&summary.end.previous.0[..], &at.to_be_bytes()].concat()
}

impl Row {
    pub(super) fn encode(&self, summary: &Summary, at: u32) -> Vec<u8> {
        let wide = [self.height, self.frame.0].map(u64::to_be_bytes).concat();
        let narrow = [self.sector, self.at].map(u32::to_be_bytes).concat();
        append_checksum([&wide[..], &narrow, &self.extra].concat(), &row_context(summary, at))
    }

    pub(super) fn decode(bytes: &[u8], summary: &Summary, at: u32) -> Option<Self> {
        let (place, extra) = strip_checksum(bytes, &row_context(summary, at))?.split_at_checked(24)?;
        Some(Self {
            height: u64::from_be_bytes(array(place)),
            frame: FrameNumber(u64::from_be_bytes(array(&place[8..]))),
            sector: read_u32_be(&place[16..]),
            at: read_u32_be(&place[20..]),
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

fn append_checksum(mut bytes: Vec<u8>, context: &[u8]) -> Vec<u8> {
    bytes.extend(checksum(&bytes, context));
    bytes
}

fn strip_checksum<'a>(bytes: &'a [u8], context: &[u8]) -> Option<&'a [u8]> {
    let (bytes, sum) = bytes.split_last_chunk()?;
    (*sum == checksum(bytes, context)).then_some(bytes)
}
