//! Repairs a log that has damaged frames in the middle. Such a log serves its intact frames and accepts
//! replacement payloads, but cannot be appended to.
//!
//! The frame after the damage contains the hash of the last damaged frame. Each hash covers the frame's
//! number, its payload and the previous hash. Only the original bytes can match, so the source of a
//! replacement need not be trusted.

use super::error::LogError;
use super::frame_index::FrameLocation;
use super::frames::{fill_frame, find, read_frame};
use super::layout::{FRAMES_START, FrameHeader, frame_space};
use super::marker::Marker;
use super::open::{Opened, open};
use super::scan::{Report, Scan};
use super::segment::{Listing, Segment, make_segment, open_segment, segment_name};
use super::{Durable, FrameNumber, LogOptions};
use crate::disk::{Disk, DiskError, DiskFile};
use synod_types::B256;

/// A range of consecutive damaged frames in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Damage {
    /// The segment in which the first damaged frame starts.
    pub segment: u32,
    /// The byte offset in the segment at which the damage starts.
    pub offset: u64,
    /// The first damaged frame.
    pub first: FrameNumber,
    /// The number of consecutive damaged frames.
    pub frames: u64,
    pub(super) previous: B256,
    pub(super) successor: FrameHeader,
    pub(super) successor_place: FrameLocation,
}

/// A frame log with damaged frames, which must be repaired before it can be appended to.
#[derive(Debug)]
pub struct DamagedLog<D: Disk> {
    disk: D,
    options: LogOptions,
    marker: Marker,
    scan: Scan,
    report: Report,
}

impl<D: Disk> DamagedLog<D> {
    pub(super) fn new(disk: D, options: LogOptions, marker: Marker, scan: Scan, report: Report) -> Self {
        DamagedLog { disk, options, marker, scan, report }
    }

    /// Returns the damaged ranges that have not been repaired yet, in log order.
    pub fn damage(&self) -> &[Damage] {
        &self.scan.damage
    }

    /// Returns the findings of the integrity scan that ran when the log was opened.
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// Returns the range of frame numbers in the log, including damaged frames.
    pub fn span(&self) -> std::ops::Range<FrameNumber> {
        self.scan.index.floor()..self.scan.index.next()
    }

    /// Reads the payload of a frame. Fails with [`LogError::Damaged`] if the frame is in a damaged range.
    pub fn read(&self, number: FrameNumber) -> Result<Vec<u8>, LogError> {
        if let Some(damage) = self.scan.damage.iter().find(|damage| damage.holds(number)) {
            return Err(LogError::Damaged { segment: damage.segment, frame: number, offset: damage.offset });
        }
        let last = FrameNumber(self.scan.index.next().0 - 1);
        let place = find(&self.scan.index, number, Durable { through: last })?;
        read_frame(&self.disk.open(&segment_name(place.segment))?, number, place)
    }

    /// Durably rewrites the damaged range that starts at frame `first`, with one payload per frame.
    ///
    /// # Errors
    /// Fails with [`LogError::WrongRepair`], and writes nothing, if the payloads' hash chain does not connect
    /// to the next intact frame.
    pub fn repair(&mut self, first: FrameNumber, payloads: &[&[u8]]) -> Result<(), LogError> {
        let at = self.scan.damage.iter().position(|damage| damage.first == first);
        let at = at.ok_or(LogError::WrongRepair { why: "no damaged run starts at this frame" })?;
        let damage = self.scan.damage[at];
        if payloads.len() as u64 != damage.frames {
            return Err(LogError::WrongRepair { why: "the run has another number of frames" });
        }
        let hashes = build_chained_headers(&damage, payloads)?;
        let mut layout = Layout::start(&self.disk, &self.options, &damage)?;
        // Lay out all frames before writing any. They must fill the gap exactly, or they could overwrite
        // intact frames.
        let mut places = Vec::with_capacity(payloads.len());
        for payload in payloads {
            places.push(layout.allocate_frame(frame_space(payload.len()))?);
        }
        if layout.allocate_frame(frame_space(damage.successor.length as usize))? != damage.successor_place {
            return Err(LogError::WrongRepair { why: "the frame after the run is at another place" });
        }
        for ((place, header), payload) in places.iter().zip(hashes).zip(payloads) {
            layout.write(*place, header, payload)?;
        }
        layout.sync()?;
        self.scan.damage.remove(at);
        Ok(())
    }

    /// Reopens the log, which is intact if all damage has been repaired.
    pub fn reopen(self) -> Result<Opened<D>, LogError> {
        open(self.disk, self.options)
    }

    pub(super) fn into_disk(self) -> D {
        self.disk
    }

    /// Removes the first damaged frame and everything after it, and reopens the log.
    ///
    /// This is the last resort for a block log, whose blocks can be synced again. A vote journal must never
    /// lose records, so it does not offer this operation.
    pub(super) fn discard_from_damage(self) -> Result<Opened<D>, LogError> {
        self.truncate_at_damage()?;
        self.reopen()
    }

    /// Removes the first damaged frame and everything after it, without reopening the log. Use it only for a
    /// log whose content can be recovered elsewhere.
    pub fn truncate_at_damage(&self) -> Result<(), LogError> {
        let Some(damage) = self.scan.damage.first().copied() else { return Ok(()) };
        let later: Vec<u32> = Listing::read(&self.disk)?
            .segments
            .into_iter()
            .filter(|segment| *segment > damage.segment)
            .rev()
            .collect();
        super::frames::remove_segments(&self.disk, &later)?;
        match open_segment(&self.disk, damage.segment) {
            Err(LogError::Disk(DiskError::NotFound { .. })) => {}
            Err(LogError::Unreadable { .. }) => {
                super::frames::remove_segments(&self.disk, &[damage.segment])?;
            }
            segment => zero_fill_from(&segment?, damage.offset, &self.options)?,
        }
        let marker = Marker { at_least: FrameNumber(damage.first.0 - 1), ..self.marker };
        Ok(marker.write(&self.disk, self.options.kind)?)
    }
}

impl Damage {
    /// Returns true if frame `number` is in this damaged range.
    pub fn holds(&self, number: FrameNumber) -> bool {
        number >= self.first && number.0 - self.first.0 < self.frames
    }
}

/// Builds the frame headers for replacement payloads. Fails unless their hash chain connects to the intact
/// frame after the damage.
fn build_chained_headers(damage: &Damage, payloads: &[&[u8]]) -> Result<Vec<FrameHeader>, LogError> {
    let mut number = damage.first;
    let mut previous = damage.previous;
    let mut headers = Vec::with_capacity(payloads.len());
    for payload in payloads {
        let header = FrameHeader::new(number, damage.successor.salt, previous, payload);
        number = number.next();
        previous = header.hash;
        headers.push(header);
    }
    if previous != damage.successor.previous && !synod_types::mutant!("sto-1-unchecked-repair") {
        return Err(LogError::WrongRepair { why: "their hashes do not lead to the next good frame" });
    }
    Ok(headers)
}

/// Lays out repaired frames at the same disk locations that the original appends used.
struct Layout<'a, D: Disk> {
    disk: &'a D,
    options: &'a LogOptions,
    segments: Vec<Segment<D::File>>,
    offset: usize,
}

impl<'a, D: Disk> Layout<'a, D> {
    fn start(disk: &'a D, options: &'a LogOptions, damage: &Damage) -> Result<Self, LogError> {
        let mut layout = Layout { disk, options, segments: Vec::new(), offset: damage.offset as usize };
        layout.open_or_create_segment(damage.segment)?;
        Ok(layout)
    }

    fn open_or_create_segment(&mut self, number: u32) -> Result<(), LogError> {
        let segment = match open_segment(self.disk, number) {
            Err(LogError::Disk(DiskError::NotFound { .. })) => make_segment(self.disk, number, self.options)?,
            segment => segment?,
        };
        self.segments.push(segment);
        Ok(())
    }

    fn allocate_frame(&mut self, space: usize) -> Result<FrameLocation, LogError> {
        let full = |segment: &Segment<D::File>| self.offset + space > segment.size_bytes();
        let next = self.segments.last().filter(|segment| full(segment)).map(|segment| segment.number() + 1);
        if let Some(next) = next {
            self.open_or_create_segment(next)?;
            self.offset = FRAMES_START;
        }
        let segment = self.segments.last().map_or(0, Segment::number);
        let place = FrameLocation { segment, offset: self.offset };
        self.offset += space;
        Ok(place)
    }

    fn write(&self, place: FrameLocation, mut header: FrameHeader, payload: &[u8]) -> Result<(), LogError> {
        let Some(segment) = self.segments.iter().find(|segment| segment.number() == place.segment) else {
            return Ok(());
        };
        header.salt = segment.header.salt;
        let mut bytes = Vec::new();
        fill_frame(&mut bytes, &header, payload);
        segment.file.write_at(place.offset as u64, &bytes)?;
        Ok(())
    }

    fn sync(&self) -> Result<(), LogError> {
        self.segments.iter().try_for_each(|segment| segment.file.sync_data())?;
        Ok(())
    }
}

fn zero_fill_from<F: DiskFile>(
    segment: &Segment<F>,
    from: u64,
    options: &LogOptions,
) -> Result<(), DiskError> {
    super::open::write_zeros(&*segment.file, from as usize, segment.size_bytes(), options)?;
    segment.file.sync_data()
}
