//! Scans a log at startup to find its intact frames, its damaged ranges and its end.
//!
//! The scan follows the hash chain. When the expected frame is invalid, the scan searches ahead for the valid
//! header with the *lowest later number*. If such a header exists, the frames in between had been synced
//! before it was written, so they are damaged, and the scan resumes at that header. Otherwise the log ends
//! here, and any further bytes were never acknowledged.
//!
//! The search takes the lowest number instead of the first header, so that a misdirected sector is not
//! mistaken for the successor. Empty space is treated like an invalid frame, so that a zeroed sector is not
//! mistaken for the end of the log.

use synod_types::B256;

use super::error::LogError;
use super::frame_index::{FrameIndex, FrameLocation};
use super::layout::{
    FRAME_HEADER, FRAMES_START, FrameHeader, SECTOR, SEGMENT_BYTES, SEGMENT_HEADER, SEGMENT_HEADERS,
    SegmentHeader, VERSION, frame_space, segment_salt,
};
use super::marker::Marker;
use super::repair::Damage;
use super::segment::segment_name;
use super::{FrameNumber, LogOptions};
use crate::disk::{Disk, DiskError, DiskFile};

/// A report of the problems that were found and fixed while opening a log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// The number of frames that were read and verified.
    pub frames: u64,
    /// The location of the incomplete write that was erased from the end of the log, if any.
    pub torn: Option<TornTail>,
    /// The last frame that the log had at an earlier startup, if the log has since been truncated or rolled
    /// back.
    pub rolled_back_from: Option<FrameNumber>,
    /// The segments whose header, file length or unused space was repaired.
    pub mended: Vec<u32>,
    /// True if the marker file was missing or unreadable, and was rebuilt from the segments.
    pub marker_rebuilt: bool,
}

/// The location of an incomplete, unacknowledged write after the log's last intact frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TornTail {
    /// The number of the segment in which the incomplete write starts.
    pub segment: u32,
    /// The byte offset in the segment at which the incomplete write starts.
    pub offset: u64,
}

/// The result of scanning a log at startup.
#[derive(Debug)]
pub(super) struct Scan {
    pub(super) index: FrameIndex,
    pub(super) damage: Vec<Damage>,
    /// The position after the last frame, where the next frame is written if it fits.
    pub(super) end: FrameLocation,
    /// The hash of the last frame.
    pub(super) previous: B256,
    pub(super) repairs: Vec<SegmentRepair>,
    pub(super) frames: u64,
    pub(super) torn: bool,
}

impl Scan {
    /// Returns true if the log's last segment file was truncated. A crash cannot cause this, so acknowledged
    /// frames may have been lost.
    pub(super) fn is_last_segment_truncated(&self) -> bool {
        self.repairs
            .iter()
            .any(|repair| matches!(repair, SegmentRepair::Lengthen { segment, .. } if *segment >= self.end.segment))
    }
}

/// A fix to a segment file, which is applied only if the scan finds no damaged frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SegmentRepair {
    /// Write zeros over bytes that were never acknowledged.
    Blank { segment: u32, from: usize, to: usize },
    /// Pad a truncated file with zeros to its full size.
    Lengthen { segment: u32, from: usize, to: usize },
    /// Rewrite both copies of the segment header.
    Headers(SegmentHeader),
}

/// A callback that receives each intact frame in order, which saves the caller a second pass over the log.
pub(super) type Visit<'a> = &'a mut dyn FnMut(FrameNumber, &[u8]);

/// Reads and verifies the log's frames, from the oldest retained frame (recorded in `marker`) to the end.
pub(super) fn scan<D: Disk>(
    disk: &D,
    options: &LogOptions,
    marker: &Marker,
    segments: &[u32],
    visit: Visit<'_>,
) -> Result<Scan, LogError> {
    let last = segments.last().copied().unwrap_or(marker.floor_segment);
    let mut walk = Walk {
        disk,
        options,
        visit,
        last_segment: last,
        previous: marker.floor_previous,
        scan: Scan {
            index: FrameIndex::new(marker.floor),
            damage: Vec::new(),
            end: FrameLocation { segment: marker.floor_segment, offset: FRAMES_START },
            previous: marker.floor_previous,
            repairs: Vec::new(),
            frames: 0,
            torn: false,
        },
    };
    walk.run(marker.floor_segment)?;
    Ok(walk.scan)
}

struct Walk<'a, D> {
    disk: &'a D,
    options: &'a LogOptions,
    visit: Visit<'a>,
    last_segment: u32,
    previous: B256,
    scan: Scan,
}

/// The point at which the scan resumes after it fails to find the expected frame.
enum Next {
    /// The next frame in sequence was found at the start of this later segment, so no frame is missing.
    Boundary(SegmentImage),
    /// The next frame in sequence is damaged. Holds the segment, offset and header of the first valid frame
    /// after the damage.
    Later(SegmentImage, usize, FrameHeader),
    End,
}

impl<D: Disk> Walk<'_, D> {
    fn run(&mut self, first: u32) -> Result<(), LogError> {
        let mut image = self.load(first)?;
        let mut offset = FRAMES_START;
        loop {
            if let Some(header) = image.good_frame(offset, self.next(), self.previous) {
                (self.visit)(header.number, image.payload(offset, &header).unwrap_or_default());
                self.scan.index.push(FrameLocation { segment: image.segment, offset });
                self.scan.frames += 1;
                self.previous = header.hash;
                offset += frame_space(header.length as usize);
                continue;
            }
            let place = FrameLocation { segment: image.segment, offset };
            match self.search_past_invalid_frame(image, offset)? {
                Next::Boundary(boundary) => (image, offset) = (boundary, FRAMES_START),
                Next::Later(later, at, header) => {
                    self.note_damage(place, &later, at, &header)?;
                    image = later;
                    offset = at;
                }
                Next::End => {
                    self.scan.end = place;
                    self.scan.previous = self.previous;
                    return Ok(());
                }
            }
        }
    }

    fn next(&self) -> FrameNumber {
        self.scan.index.next()
    }

    fn search_past_invalid_frame(
        &mut self,
        mut image: SegmentImage,
        offset: usize,
    ) -> Result<Next, LogError> {
        let later = self.next().next();
        if let Some((at, header)) = image.lowest_header_from(offset + SECTOR, later) {
            return Ok(Next::Later(image, at, header));
        }
        let mut rest = Vec::new();
        let mut free_from = offset;
        loop {
            rest.extend(image.zeroing_repairs(free_from));
            if image.segment >= self.last_segment {
                // The bytes beyond the last frame were never acknowledged.
                self.scan.torn = rest.iter().any(|repair| matches!(repair, SegmentRepair::Blank { .. }));
                self.scan.repairs.append(&mut rest);
                return Ok(Next::End);
            }
            image = self.load(image.segment + 1)?;
            free_from = FRAMES_START;
            if image.good_frame(FRAMES_START, self.next(), self.previous).is_some() {
                // No frame is missing, so the rest of the previous segment was unused, and damage there is
                // harmless.
                self.scan.repairs.append(&mut rest);
                return Ok(Next::Boundary(image));
            }
            if let Some((at, header)) = image.lowest_header_from(FRAMES_START, later) {
                return Ok(Next::Later(image, at, header));
            }
        }
    }

    fn note_damage(
        &mut self,
        place: FrameLocation,
        later: &SegmentImage,
        at: usize,
        header: &FrameHeader,
    ) -> Result<(), LogError> {
        let first = self.next();
        let frames = header.number.0 - first.0;
        let room = u64::from(self.last_segment - place.segment + 1)
            * (u64::from(*SEGMENT_BYTES.end()) / SECTOR as u64);
        if frames > room {
            let file = segment_name(later.segment);
            return Err(LogError::Unreadable { file, what: "its frame numbers have an impossible gap" });
        }
        self.scan.damage.push(Damage {
            segment: place.segment,
            offset: place.offset as u64,
            first,
            frames,
            previous: self.previous,
            successor: *header,
            successor_place: FrameLocation { segment: later.segment, offset: at },
        });
        (0..frames).for_each(|_| self.scan.index.push_damaged(place.segment));
        self.previous = header.previous;
        Ok(())
    }

    fn load(&mut self, segment: u32) -> Result<SegmentImage, LogError> {
        let file = read_up_to_zeros(self.disk, segment)?;
        let missing = file.is_none();
        let (bytes, zeros_from) = file.unwrap_or_default();
        let header = match self.header(segment, &bytes)? {
            Some(header) => header,
            None => self.reconstruct_header(segment, &bytes)?,
        };
        let intact = |offset: &usize| bytes.get(*offset..*offset + SEGMENT_HEADER) == Some(&header.encode());
        if !missing && !SEGMENT_HEADERS.iter().all(intact) {
            self.scan.repairs.push(SegmentRepair::Headers(header));
        }
        Ok(SegmentImage { segment, header, bytes, zeros_from, missing })
    }

    /// Reads the segment's header from the first copy that is valid.
    fn header(&self, segment: u32, bytes: &[u8]) -> Result<Option<SegmentHeader>, LogError> {
        let copies = SEGMENT_HEADERS.iter().filter_map(|offset| SegmentHeader::decode(bytes.get(*offset..)?));
        let Some(header) = copies.into_iter().find(|header| header.segment == segment) else {
            return Ok(None);
        };
        let file = segment_name(segment);
        if header.version != VERSION {
            return Err(LogError::Version { file, found: header.version, known: VERSION });
        }
        if header.kind != self.options.kind.code() {
            return Err(LogError::Kind { file, kind: self.options.kind });
        }
        if !SEGMENT_BYTES.contains(&header.bytes) || !(header.bytes as usize).is_multiple_of(SECTOR) {
            return Err(LogError::Unreadable { file, what: "its size is out of bounds" });
        }
        Ok(Some(header))
    }

    /// Reconstructs a segment file's header when both stored copies are damaged. Every frame repeats the
    /// header's random salt, so the salt is recovered from the first frame, provided that the frame continues
    /// the hash chain. An empty segment gets a new salt.
    fn reconstruct_header(&self, segment: u32, bytes: &[u8]) -> Result<SegmentHeader, LogError> {
        let frames = bytes.get(FRAMES_START..).unwrap_or_default();
        let first = FrameHeader::decode(frames)
            .filter(|frame| frame.number == self.next() && frame.previous == self.previous);
        let salt = match first {
            Some(frame) => frame.salt,
            None if frames.iter().all(|byte| *byte == 0) => segment_salt(self.options.salt, segment),
            None => {
                let file = segment_name(segment);
                return Err(LogError::Unreadable { file, what: "both its headers are bad" });
            }
        };
        let known = (bytes.len() as u32).max(self.options.segment_bytes);
        let size = known.clamp(*SEGMENT_BYTES.start(), *SEGMENT_BYTES.end()).next_multiple_of(SECTOR as u32);
        Ok(SegmentHeader::new(self.options.kind, segment, size, salt))
    }
}

/// The content of a segment file, loaded into memory.
struct SegmentImage {
    segment: u32,
    header: SegmentHeader,
    bytes: Vec<u8>,
    /// An offset from which `bytes` holds only zeros.
    zeros_from: usize,
    missing: bool,
}

impl SegmentImage {
    /// Returns the header of the frame at `offset`, if the frame is intact and has the expected number and
    /// previous hash.
    fn good_frame(&self, offset: usize, number: FrameNumber, previous: B256) -> Option<FrameHeader> {
        let header = self.plausible_header(offset)?;
        let payload = self.payload(offset, &header)?;
        let expected = header.number == number && header.previous == previous;
        (expected && header.matches_payload(payload)).then_some(header)
    }

    /// Searches from offset `start` for the valid header with the lowest frame number that is at least
    /// `number`. Among duplicates, which misdirected writes can leave, the first with an intact payload wins.
    fn lowest_header_from(&self, start: usize, number: FrameNumber) -> Option<(usize, FrameHeader)> {
        if synod_types::mutant!("sto-1-ignore-middle") {
            return None;
        }
        (start..self.zeros_from)
            .step_by(SECTOR)
            .filter_map(|offset| Some((offset, self.plausible_header(offset)?)))
            .filter(|(_, header)| header.number >= number)
            .min_by_key(|(offset, header)| (header.number, !self.has_intact_payload(*offset, header)))
    }

    fn has_intact_payload(&self, offset: usize, header: &FrameHeader) -> bool {
        self.payload(offset, header).is_some_and(|payload| header.matches_payload(payload))
    }

    fn payload(&self, offset: usize, header: &FrameHeader) -> Option<&[u8]> {
        let start = offset + FRAME_HEADER;
        self.bytes.get(start..start.checked_add(header.length as usize)?)
    }

    fn plausible_header(&self, offset: usize) -> Option<FrameHeader> {
        FrameHeader::decode(self.bytes.get(offset..)?).filter(|header| header.salt == self.header.salt)
    }

    /// Returns the writes that erase unacknowledged data from offset `start` onwards, and that pad a
    /// truncated segment file to its full size. If the file was reused from a pruned segment, only a partly
    /// written frame is erased; the pruned segment's data stays.
    fn zeroing_repairs(&self, start: usize) -> impl Iterator<Item = SegmentRepair> + use<> {
        let segment = self.segment;
        let size = self.header.bytes as usize;
        let rest = self.bytes.get(start..self.zeros_from).unwrap_or_default();
        // Compare whole sectors: most of a segment may be blank, and this is fast.
        let is_dirty = |sector: &[u8]| sector != &[0; SECTOR][..sector.len()];
        let sectors = rest.len().div_ceil(SECTOR);
        let dirty = if self.header.is_reused {
            let begun = self.plausible_header(start);
            begun.map(|header| (start, start.saturating_add(frame_space(header.length as usize))))
        } else {
            rest.chunks(SECTOR).position(is_dirty).map(|first| {
                let last = rest.chunks(SECTOR).rposition(is_dirty).unwrap_or(sectors);
                (start + first * SECTOR, start + (last + 1) * SECTOR)
            })
        };
        let end = self.bytes.len();
        let dirty = dirty.map(|(from, to)| SegmentRepair::Blank { segment, from, to: to.min(end) });
        let cut = (!self.missing && self.bytes.len() < size).then_some(SegmentRepair::Lengthen {
            segment,
            from: self.bytes.len(),
            to: size,
        });
        dirty.into_iter().chain(cut)
    }
}

/// Reads a whole segment file, or returns `None` if it is missing. The scan treats a missing file as damage
/// if later frames exist, and otherwise as a lost end of the log.
pub(super) fn read_segment_file<D: Disk>(disk: &D, segment: u32) -> Result<Option<Vec<u8>>, LogError> {
    Ok(read_up_to_zeros(disk, segment)?.map(|(bytes, _)| bytes))
}

/// Reads a segment file like [`read_segment_file`], and also returns [`DiskFile::zeros_from`]. The buffer's pages after
/// that offset stay untouched, which saves a test network's node much of its startup time.
fn read_up_to_zeros<D: Disk>(disk: &D, segment: u32) -> Result<Option<(Vec<u8>, usize)>, LogError> {
    let name = segment_name(segment);
    let file = match disk.open(&name) {
        Ok(file) => file,
        Err(DiskError::NotFound { .. }) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let length = file.length()?;
    if length > u64::from(*SEGMENT_BYTES.end()) {
        return Err(LogError::Unreadable { file: name, what: "it is larger than any segment" });
    }
    let mut bytes = segment_buffer(length as usize);
    let zeros_from = file.zeros_from()?.min(length) as usize;
    file.read_at(0, &mut bytes[..zeros_from])?;
    Ok(Some((bytes, zeros_from)))
}

/// Returns `length` zero bytes, whose memory returns to the operating system when they are dropped.
///
/// When a buffer of up to 32 MiB is freed, glibc begins to keep twice that size at the end of each thread's arena,
/// where `malloc_trim` does not release it. Each restart inside a node's process would then leave a segment's size
/// behind. A larger buffer leaves that limit unchanged. It is usually mapped separately, and its untouched part then
/// takes no memory.
fn segment_buffer(length: usize) -> Vec<u8> {
    const NEGLIGIBLE_BYTES: usize = 1 << 20;
    const SEPARATELY_MAPPED_BYTES: usize = 33 << 20;
    if length <= NEGLIGIBLE_BYTES {
        return vec![0; length];
    }
    let mut bytes = vec![0; length.max(SEPARATELY_MAPPED_BYTES)];
    bytes.truncate(length);
    bytes
}
