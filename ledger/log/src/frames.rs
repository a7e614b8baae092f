//! The frame log is an append-only sequence of hash-chained frames, stored in preallocated segment files.
//!
//! The hot path has two operations: [`FrameLog::append`] writes one frame into preallocated space, and
//! [`FrameLog::commit`] syncs it. Nothing else in the log changes in between, and a second append is rejected
//! until the commit (STO-1).

use std::collections::VecDeque;
use std::sync::Arc;

use synod_types::B256;

use super::error::LogError;
use super::frame_index::{Found, FrameIndex, FrameLocation};
use super::layout::{FRAME_HEADER, FRAMES_START, FrameHeader, frame_space};
use super::marker::Marker;
use super::sealed::{Boundary, SealedSegments};
use super::segment::{Preparation, Segment, new_segment_bytes, open_segment, segment_name};
use super::{Durable, FrameNumber, LogOptions};
use crate::disk::{Disk, DiskError, DiskFile, PendingSync};

/// An open, undamaged log of hash-chained frames, obtained from [`super::open()`] or [`super::create()`].
#[derive(Debug)]
pub struct FrameLog<D: Disk> {
    pub(super) disk: D,
    pub(super) options: LogOptions,
    pub(super) marker: Marker,
    pub(super) index: FrameIndex,
    pub(super) current: Segment<D::File>,
    /// The byte offset in the current segment at which the next frame is written, if it fits.
    pub(super) offset: usize,
    pub(super) previous: B256,
    pub(super) spare: Spare<D::File>,
    /// The numbers of the most recently pruned segments, in ascending order. Their files will be recycled as
    /// new segments.
    trimmed: VecDeque<u32>,
    pending: Option<Pending>,
    stopped: bool,
    buffer: Vec<u8>,
}

/// The preallocation state of the segment that will follow the current segment.
#[derive(Debug)]
pub(super) enum Spare<F> {
    None,
    Preparing(Preparation<F>),
    Ready(Segment<F>),
}

/// A frame that is written and not yet synced.
#[derive(Debug)]
struct Pending {
    hash: B256,
    space: usize,
}

impl<D: Disk> FrameLog<D> {
    pub(super) fn assemble(
        disk: D,
        options: LogOptions,
        marker: Marker,
        index: FrameIndex,
        end: (Segment<D::File>, usize),
        previous: B256,
    ) -> Self {
        FrameLog {
            disk,
            options,
            marker,
            index,
            current: end.0,
            offset: end.1,
            previous,
            spare: Spare::None,
            trimmed: VecDeque::new(),
            pending: None,
            stopped: false,
            buffer: Vec::new(),
        }
    }

    /// Writes `payload` as the next frame, and returns the frame's number. The frame is durable after
    /// [`FrameLog::commit`].
    ///
    /// # Errors
    /// After [`LogError::Uncommitted`], [`LogError::TooLarge`] or a full disk, the log is unchanged and
    /// remains usable. Any other error stops the log permanently.
    pub fn append(&mut self, payload: &[u8]) -> Result<FrameNumber, LogError> {
        self.check_running()?;
        if self.pending.is_some() {
            return Err(LogError::Uncommitted);
        }
        if payload.len() > self.largest_payload() {
            return Err(LogError::TooLarge { length: payload.len(), limit: self.largest_payload() });
        }
        self.preallocate_next_segment()?;
        let space = frame_space(payload.len());
        if self.offset + space > self.current.size_bytes() {
            self.start_next_segment()?;
        }
        let header = FrameHeader::new(self.next_frame(), self.current.header.salt, self.previous, payload);
        fill_frame(&mut self.buffer, &header, payload);
        let written = self.current.file.write_at(self.offset as u64, &self.buffer);
        self.fatal_unless_full(written)?;
        self.pending = Some(Pending { hash: header.hash, space });
        Ok(header.number)
    }

    /// Syncs the last frame, and returns a token that proves that all appended frames are durable.
    ///
    /// # Errors
    /// Any error stops the log permanently, because a failed sync is never retried (GEN-4).
    pub fn commit(&mut self) -> Result<Durable, LogError> {
        let synced = self.pending_sync().map_or(Ok(()), |sync| sync());
        self.finish_commit(synced)
    }

    /// Returns a closure that syncs the last appended frame to disk, or `None` if no sync is needed. The
    /// closure does not borrow the log. Pass its result to [`FrameLog::finish_commit`].
    pub fn pending_sync(&self) -> Option<PendingSync> {
        let is_needed = self.pending.is_some() && !self.stopped;
        if !is_needed || synod_types::mutant!("sto-1-ack-before-sync") {
            return None;
        }
        let file = Arc::clone(&self.current.file);
        Some(Box::new(move || file.sync_data()))
    }

    /// Completes a commit, given the result of its sync.
    ///
    /// # Errors
    /// Any error stops the log permanently, because a failed sync is never retried (GEN-4).
    pub fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Durable, LogError> {
        self.check_running()?;
        let Some(pending) = self.pending.take() else { return Ok(self.durable()) };
        self.stop_on_error(synced)?;
        self.index.push(FrameLocation { segment: self.current.number(), offset: self.offset });
        self.offset += pending.space;
        self.previous = pending.hash;
        Ok(self.durable())
    }

    /// Returns whether a frame is written but not yet committed.
    pub(super) fn has_pending(&self) -> bool {
        self.pending.is_some()
    }

    /// Returns a token that proves that all committed frames are on disk. It also covers the frames that were
    /// found and synced when the log was opened.
    pub fn durable(&self) -> Durable {
        Durable { through: FrameNumber(self.next_frame().0 - 1) }
    }

    /// Returns the number of the next frame to be appended.
    pub fn next_frame(&self) -> FrameNumber {
        self.index.next()
    }

    /// Returns the number of the oldest frame that has not been pruned.
    pub fn floor(&self) -> FrameNumber {
        self.index.floor()
    }

    /// Returns true if the log has a full segment that [`FrameLog::trim_below`] could remove.
    pub fn has_full_segments(&self) -> bool {
        self.index.segment_of(self.next_frame()).is_some_and(|(_, first)| first > self.floor())
    }

    /// Returns the incarnation (generation number) that was passed when the log was created.
    pub fn incarnation(&self) -> u64 {
        self.marker.incarnation
    }

    /// Returns the maximum payload size, in bytes, for a frame that fits both the current and the next
    /// segment.
    pub fn largest_payload(&self) -> usize {
        let segment = self.current.size_bytes().min(new_segment_bytes(&self.options) as usize);
        segment - FRAMES_START - FRAME_HEADER
    }

    /// Reads the payload of a durable frame, and verifies its hash.
    ///
    /// # Errors
    /// Fails with [`LogError::Trimmed`] if the frame was pruned, [`LogError::Unknown`] if it is not yet
    /// durable, and [`LogError::Damaged`] if it is corrupt on disk.
    pub fn read(&self, number: FrameNumber) -> Result<Vec<u8>, LogError> {
        self.check_running()?;
        let place = find(&self.index, number, self.durable())?;
        if place.segment == self.current.number() {
            read_frame(&*self.current.file, number, place)
        } else {
            read_frame(&self.disk.open(&segment_name(place.segment))?, number, place)
        }
    }

    /// Repairs a frame that was damaged after the log was opened, by rewriting it with `payload`.
    ///
    /// # Errors
    /// Fails with [`LogError::WrongRepair`], and writes nothing, if `payload` does not match the hash chain.
    pub fn repair(&mut self, number: FrameNumber, payload: &[u8]) -> Result<(), LogError> {
        self.check_running()?;
        let place = find(&self.index, number, self.durable())?;
        let previous = if number == self.floor() {
            self.marker.floor_previous
        } else {
            self.header_of(FrameNumber(number.0 - 1))?.hash
        };
        let expected = if number == self.durable().through {
            self.previous
        } else {
            self.header_of(number.next())?.previous
        };
        let segment = open_segment(&self.disk, place.segment)?;
        let header = FrameHeader::new(number, segment.header.salt, previous, payload);
        if header.hash != expected {
            return Err(LogError::WrongRepair { why: "the frames around it name another hash" });
        }
        let mut bytes = Vec::new();
        fill_frame(&mut bytes, &header, payload);
        let written = segment.file.write_at(place.offset as u64, &bytes);
        self.stop_on_error(written.and_then(|()| segment.file.sync_data()))
    }

    /// Performs one step of preallocating the next segment, and returns true if more steps remain. Call this
    /// method while the node is idle, to take the work off the append path.
    pub fn prepare_ahead(&mut self) -> Result<bool, LogError> {
        self.check_running()?;
        let stepped = self.prepare_step();
        self.fatal_unless_full(stepped)
    }

    /// Prunes the segments whose frames are all below `number`, and returns the oldest remaining frame. Some
    /// of the files may be kept for reuse.
    ///
    /// The caller must have a durable snapshot that covers the pruned frames (GEN-13).
    pub fn trim_below(&mut self, number: FrameNumber) -> Result<FrameNumber, LogError> {
        self.check_running()?;
        let Some((segment, floor)) = self.index.segment_of(number) else { return Ok(self.floor()) };
        if floor <= self.floor() {
            return Ok(self.floor());
        }
        // Update the marker before deleting any file, so that the missing segments are not mistaken for
        // damage after a crash.
        let floor_previous = self.header_of(floor)?.previous;
        self.marker = Marker {
            floor_segment: segment,
            floor,
            floor_previous,
            at_least: self.durable().through,
            ..self.marker
        };
        let marked = self.marker.write(&self.disk, self.options.kind);
        self.stop_on_error(marked)?;
        self.trimmed.extend(self.index.drop_below(segment));
        // Delete the oldest files first, because the segments kept for reuse must be contiguous with the live
        // segments.
        let surplus = self.trimmed.len().saturating_sub(self.options.keeps);
        let gone: Vec<u32> = self.trimmed.drain(..surplus).collect();
        let removed = remove_segments(&self.disk, &gone);
        self.stop_on_error(removed)?;
        Ok(floor)
    }

    /// Drops the frames of all segments before `segment` from the in-memory index. Call this method only
    /// after those segments are sealed, which gives them an index on disk.
    pub fn forget_below(&mut self, segment: u32) {
        self.index.drop_below(segment);
    }

    /// Prunes the log by deleting the sealed (full and indexed) segment files before the position `floor`.
    ///
    /// # Errors
    /// Fails on a disk error. If the disk is full, the log is unchanged.
    pub fn remove_below(&mut self, floor: Boundary, sealed: &SealedSegments<D>) -> Result<(), LogError> {
        self.check_running()?;
        if floor.segment <= self.marker.floor_segment {
            return Ok(());
        }
        let marker = Marker { at_least: self.durable().through, ..self.marker.with_start(floor) };
        let marked = marker.write(&self.disk, self.options.kind);
        self.fatal_unless_full(marked)?;
        self.marker = marker;
        sealed.remove_below(floor)
    }

    /// Records the last durable frame in the marker file, so that a later startup can detect that the log was
    /// rolled back.
    pub fn note_end(&mut self) -> Result<(), LogError> {
        self.check_running()?;
        self.marker.at_least = self.durable().through;
        let marked = self.marker.write(&self.disk, self.options.kind);
        self.stop_on_error(marked)
    }

    /// Returns the disk that the log writes to.
    pub fn disk(&self) -> &D {
        &self.disk
    }

    pub(super) fn into_disk(self) -> D {
        self.disk
    }

    fn header_of(&self, number: FrameNumber) -> Result<FrameHeader, LogError> {
        let place = find(&self.index, number, self.durable())?;
        let file = self.disk.open(&segment_name(place.segment))?;
        read_header(&file, number, place)
    }

    /// Preallocates the next segment at least as fast as the current segment fills, so that no single append
    /// has to preallocate a whole segment.
    fn preallocate_next_segment(&mut self) -> Result<(), LogError> {
        loop {
            let written = match &self.spare {
                Spare::None => 0,
                Spare::Preparing(preparation) => preparation.written() as usize,
                Spare::Ready(_) => return Ok(()),
            };
            let used = self.offset - FRAMES_START;
            if written > used {
                return Ok(());
            }
            let stepped = self.prepare_step();
            match self.fatal_unless_full(stepped) {
                // A full disk is not an error yet, because the current segment may have plenty of free space.
                Err(LogError::Disk(error)) if error.is_no_space() => return Ok(()),
                done => done.map(drop)?,
            }
        }
    }

    fn prepare_step(&mut self) -> Result<bool, DiskError> {
        if matches!(self.spare, Spare::None) {
            let next = self.current.number() + 1;
            let reused = match self.trimmed.pop_front() {
                Some(trimmed) => Preparation::reuse(&self.disk, trimmed, next, &self.options)?,
                None => None,
            };
            self.spare = Spare::Preparing(match reused {
                Some(reused) => reused,
                None => Preparation::begin(&self.disk, next, &self.options)?,
            });
        }
        let Spare::Preparing(preparation) = &mut self.spare else { return Ok(false) };
        if !preparation.step(self.options.step_bytes)? {
            return Ok(true);
        }
        preparation.finish(&self.disk)?;
        if let Spare::Preparing(preparation) = std::mem::replace(&mut self.spare, Spare::None) {
            self.spare = Spare::Ready(preparation.into_segment());
        }
        Ok(false)
    }

    /// Moves the write position to the next segment file, after finishing its preallocation.
    fn start_next_segment(&mut self) -> Result<(), LogError> {
        while !matches!(self.spare, Spare::Ready(_)) {
            let stepped = self.prepare_step();
            self.fatal_unless_full(stepped)?;
        }
        if let Spare::Ready(next) = std::mem::replace(&mut self.spare, Spare::None) {
            // A log that only grows would keep allocating new page cache, which costs more than the writes
            // themselves. A log that recycles its segments writes to the same pages again, so those stay
            // cached.
            if self.options.keeps == 0 {
                self.current.file.release_memory();
            }
            self.current = next;
            self.offset = FRAMES_START;
        }
        Ok(())
    }

    fn check_running(&self) -> Result<(), LogError> {
        if self.stopped { Err(LogError::Stopped) } else { Ok(()) }
    }

    /// Returns `result`, and stops the log permanently if it is an error.
    fn stop_on_error<T>(&mut self, result: Result<T, DiskError>) -> Result<T, LogError> {
        self.stopped |= result.is_err() && !synod_types::mutant!("gen-4-continue-after-eio");
        Ok(result?)
    }

    /// Returns `result`, and stops the log permanently on any error except a full disk, which loses no
    /// acknowledged data.
    fn fatal_unless_full<T>(&mut self, result: Result<T, DiskError>) -> Result<T, LogError> {
        match result {
            Err(error) if error.is_no_space() => Err(error.into()),
            result => self.stop_on_error(result),
        }
    }
}

/// Deletes the given segment files and syncs the directory.
pub(super) fn remove_segments<D: Disk>(disk: &D, segments: &[u32]) -> Result<(), DiskError> {
    for segment in segments {
        disk.remove(&segment_name(*segment))?;
    }
    if segments.is_empty() { Ok(()) } else { disk.sync_folder() }
}

/// Encodes a frame, padded to the end of its last sector.
pub(super) fn fill_frame(buffer: &mut Vec<u8>, header: &FrameHeader, payload: &[u8]) {
    buffer.clear();
    buffer.extend_from_slice(&header.encode());
    buffer.extend_from_slice(payload);
    buffer.resize(frame_space(payload.len()), 0);
}

/// Returns the location of a frame, or an error if the frame is damaged, pruned or not yet written.
pub(super) fn find(
    index: &FrameIndex,
    number: FrameNumber,
    durable: Durable,
) -> Result<FrameLocation, LogError> {
    match index.find(number) {
        Found::Here(place) => Ok(place),
        Found::Damaged => Err(LogError::Damaged { segment: 0, frame: number, offset: 0 }),
        Found::Trimmed => Err(LogError::Trimmed { floor: index.floor() }),
        Found::Unknown => Err(LogError::Unknown { frame: number, last: durable.through }),
    }
}

/// Reads a frame's payload and verifies its hash.
pub(super) fn read_frame<F: DiskFile>(
    file: &F,
    number: FrameNumber,
    place: FrameLocation,
) -> Result<Vec<u8>, LogError> {
    let header = read_header(file, number, place)?;
    let start = (place.offset + FRAME_HEADER) as u64;
    // Check the claimed length against the file size before allocating the buffer.
    if start + u64::from(header.length) > file.length()? {
        return Err(damaged(number, place));
    }
    let mut payload = vec![0; header.length as usize];
    map_short_read_to_damage(file.read_at(start, &mut payload), number, place)?;
    if header.matches_payload(&payload) { Ok(payload) } else { Err(damaged(number, place)) }
}

fn read_header<F: DiskFile>(
    file: &F,
    number: FrameNumber,
    place: FrameLocation,
) -> Result<FrameHeader, LogError> {
    let mut bytes = [0; FRAME_HEADER];
    map_short_read_to_damage(file.read_at(place.offset as u64, &mut bytes), number, place)?;
    FrameHeader::decode(&bytes).filter(|header| header.number == number).ok_or_else(|| damaged(number, place))
}

fn map_short_read_to_damage(
    read: Result<(), DiskError>,
    number: FrameNumber,
    place: FrameLocation,
) -> Result<(), LogError> {
    match read {
        Err(DiskError::ShortRead { .. }) => Err(damaged(number, place)),
        read => Ok(read?),
    }
}

fn damaged(number: FrameNumber, place: FrameLocation) -> LogError {
    LogError::Damaged { segment: place.segment, frame: number, offset: place.offset as u64 }
}
