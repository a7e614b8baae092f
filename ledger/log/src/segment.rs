//! Manages segments: fixed-size files that are filled with zeros and synced before the log uses them.
//!
//! The zeros are physically written. An extent from `fallocate` is marked "unwritten", and the first write
//! into it would make `fdatasync` wait for the file system's journal (STO-1). Preallocation proceeds in
//! synced steps, so that no commit waits for a whole segment. A file is renamed from `.new` to `.seg` only
//! when it is complete, and startup deletes leftover `.new` files.
//!
//! A pruned segment can be recycled under a new name and salt, which only requires rewriting its headers. Its
//! old frames become invalid, because each frame must contain its segment's salt.
//!
//! The vote journal recycles up to four segments. It grows quickly because it holds the proposed
//! transactions, and zeroing new files would double the writes of a busy member.
//!
//! The block log's completed segments are evicted from the page cache. In a virtual machine, a fresh page
//! costs several times as much as writing to it. The drawback is that the first read of an older block goes
//! to the disk.

use std::sync::Arc;

use super::LogOptions;
use super::error::LogError;
use super::layout::{SECTOR, SEGMENT_BYTES, SEGMENT_HEADER, SEGMENT_HEADERS, SegmentHeader, segment_salt};
use crate::disk::{Disk, DiskError, DiskFile};

const SUFFIX: &str = ".seg";
const NEW_SUFFIX: &str = ".new";

/// An open segment.
#[derive(Debug)]
pub(super) struct Segment<F> {
    pub(super) header: SegmentHeader,
    /// The open segment file, shared with any sync in progress.
    pub(super) file: Arc<F>,
}

impl<F> Segment<F> {
    pub(super) fn number(&self) -> u32 {
        self.header.segment
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.header.bytes as usize
    }
}

/// A segment file that is being preallocated.
#[derive(Debug)]
pub(super) struct Preparation<F> {
    header: SegmentHeader,
    file: F,
    written: u32,
}

impl<F: DiskFile> Preparation<F> {
    pub(super) fn begin<D: Disk<File = F>>(
        disk: &D,
        number: u32,
        options: &LogOptions,
    ) -> Result<Self, DiskError> {
        let name = temporary_segment_name(number);
        match disk.remove(&name) {
            Err(DiskError::NotFound { .. }) => {}
            removed => removed?,
        }
        let file = disk.create(&name)?;
        Ok(Preparation { header: new_header(number, options), file, written: 0 })
    }

    /// Recycles the file of the pruned segment `trimmed` as segment `number`. If the file has the wrong size,
    /// deletes it and returns `None`.
    pub(super) fn reuse<D: Disk<File = F>>(
        disk: &D,
        trimmed: u32,
        number: u32,
        options: &LogOptions,
    ) -> Result<Option<Self>, DiskError> {
        let name = temporary_segment_name(number);
        let header = new_header(number, options);
        disk.rename(&segment_name(trimmed), &name)?;
        let file = disk.open(&name)?;
        if file.length()? != u64::from(header.bytes) {
            disk.remove(&name)?;
            return Ok(None);
        }
        let header = SegmentHeader { is_reused: true, ..header };
        Ok(Some(Preparation { header, file, written: header.bytes }))
    }

    /// Returns the number of bytes that have been preallocated and synced.
    pub(super) fn written(&self) -> u32 {
        self.written
    }

    /// Writes and syncs the next `step_bytes` of zeros. Returns true once the segment has its full size.
    pub(super) fn step(&mut self, step_bytes: u32) -> Result<bool, DiskError> {
        let length = self.write_zeros(step_bytes)?;
        if length > 0 {
            self.file.sync_data()?;
            self.written += length;
        }
        Ok(self.written == self.header.bytes)
    }

    /// Writes up to `step_bytes` of zeros after the preallocated part, without a sync. Returns their number.
    fn write_zeros(&self, step_bytes: u32) -> Result<u32, DiskError> {
        let length = step_bytes.max(SECTOR as u32).min(self.header.bytes - self.written);
        if length > 0 {
            self.file.grow_by_zeros(u64::from(self.written), length as usize)?;
        }
        Ok(length)
    }

    /// Writes the segment headers, and durably renames the file to its final name. The call can be retried if
    /// the disk was full.
    pub(super) fn finish<D: Disk<File = F>>(&self, disk: &D) -> Result<(), DiskError> {
        write_headers(&self.file, &self.header)?;
        self.file.sync_data()?;
        let number = self.header.segment;
        disk.rename(&temporary_segment_name(number), &segment_name(number))?;
        disk.sync_folder()
    }

    pub(super) fn into_segment(self) -> Segment<F> {
        Segment { header: self.header, file: Arc::new(self.file) }
    }
}

pub(super) fn temporary_segment_name(number: u32) -> String {
    format!("{number:010}{NEW_SUFFIX}")
}

fn new_header(number: u32, options: &LogOptions) -> SegmentHeader {
    SegmentHeader::new(options.kind, number, new_segment_bytes(options), segment_salt(options.salt, number))
}

/// Creates and fully preallocates a segment in one call.
pub(super) fn make_segment<D: Disk>(
    disk: &D,
    number: u32,
    options: &LogOptions,
) -> Result<Segment<D::File>, DiskError> {
    let mut preparation = Preparation::begin(disk, number, options)?;
    // The file is not part of the log until `finish` renames it, so the sync in `finish` suffices for all steps.
    while preparation.written < preparation.header.bytes {
        preparation.written += preparation.write_zeros(options.step_bytes)?;
    }
    preparation.finish(disk)?;
    Ok(preparation.into_segment())
}

/// Opens an existing segment file, using the first valid copy of its header.
pub(super) fn open_segment<D: Disk>(disk: &D, number: u32) -> Result<Segment<D::File>, LogError> {
    let name = segment_name(number);
    let file = disk.open(&name)?;
    for offset in SEGMENT_HEADERS {
        let mut bytes = [0; SEGMENT_HEADER];
        match file.read_at(offset as u64, &mut bytes) {
            Err(DiskError::ShortRead { .. }) => continue,
            read => read?,
        }
        if let Some(header) = SegmentHeader::decode(&bytes).filter(|header| header.segment == number) {
            return Ok(Segment { header, file: Arc::new(file) });
        }
    }
    Err(LogError::Unreadable { file: name, what: "both its headers are bad" })
}

/// Writes both copies of a segment's header.
pub(super) fn write_headers<F: DiskFile>(file: &F, header: &SegmentHeader) -> Result<(), DiskError> {
    SEGMENT_HEADERS.iter().try_for_each(|offset| file.write_at(*offset as u64, &header.encode()))
}

pub(super) fn segment_name(number: u32) -> String {
    format!("{number:010}{SUFFIX}")
}

/// The segment files found in a log's directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The numbers of the segments, ascending.
    pub(super) segments: Vec<u32>,
    /// The names of the segment files whose preallocation was never completed.
    pub(super) unfinished: Vec<String>,
}

impl Listing {
    pub(super) fn read<D: Disk>(disk: &D) -> Result<Self, LogError> {
        let mut listing = Listing::default();
        for name in disk.list()? {
            if let Some(number) = parse_segment_number(&name, SUFFIX) {
                listing.segments.push(number);
            } else if parse_segment_number(&name, NEW_SUFFIX).is_some() {
                listing.unfinished.push(name);
            }
        }
        listing.segments.sort_unstable();
        Ok(listing)
    }
}

fn parse_segment_number(name: &str, suffix: &str) -> Option<u32> {
    let digits = name.strip_suffix(suffix)?;
    let plain = digits.len() == 10 && digits.bytes().all(|byte| byte.is_ascii_digit());
    plain.then(|| digits.parse().ok()).flatten()
}

/// Returns the size of new segments: the configured size, clamped to the allowed range and rounded up to
/// whole sectors.
pub(super) fn new_segment_bytes(options: &LogOptions) -> u32 {
    let asked = options.segment_bytes.clamp(*SEGMENT_BYTES.start(), *SEGMENT_BYTES.end());
    asked.next_multiple_of(SECTOR as u32)
}
