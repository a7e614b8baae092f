//! Creates and opens frame logs. Opening scans the log, clears unacknowledged data, and makes the rest
//! durable.
//!
//! A frame that is visible at startup is not necessarily durable. The process may have died between the write
//! and the sync, or a failed sync may have marked the page clean without writing it (S-D3), in which case
//! another sync proves nothing. Opening therefore takes three steps before it issues a [`super::Durable`]:
//!
//! - It rewrites and syncs the last frame. All earlier frames were synced before that frame was written.
//! - It rewrites the marker file.
//! - It removes any preallocated segment without frames, because the file's name may not be durable.

use super::error::LogError;
use super::frame_index::FrameLocation;
use super::frames::{FrameLog, fill_frame, read_frame, remove_segments};
use super::layout::{FRAMES_START, FrameHeader, SegmentHeader};
use super::marker::Marker;
use super::repair::DamagedLog;
use super::scan::{Report, Scan, SegmentRepair, TornTail, scan};
use super::sealed::Boundary;
use super::segment::{Listing, make_segment, open_segment, segment_name, write_headers};
use super::{FrameNumber, LogKind, LogOptions};
use crate::disk::{Disk, DiskError, DiskFile};

/// The result of opening a frame log, which is either intact or damaged.
#[derive(Debug)]
pub enum Opened<D: Disk> {
    /// Every frame of the log is intact.
    Whole(FrameLog<D>, Report),
    /// Frames in the middle of the log are damaged. The intact frames can be read, but appending requires a
    /// repair.
    Damaged(DamagedLog<D>),
}

/// Creates an empty log. For a vote journal, `incarnation` is the member's rejoin counter; it is stored in
/// the log's metadata file (the marker).
///
/// Leftovers of an interrupted creation are removed. The creation of a vote journal is complete only after
/// its first [`FrameLog::note_end`].
///
/// # Errors
/// Fails with [`LogError::Exists`] if the directory contains a marker or any frame.
pub fn create<D: Disk>(disk: D, options: LogOptions, incarnation: u64) -> Result<FrameLog<D>, LogError> {
    let listing = Listing::read(&disk)?;
    let leftover_frames = match Marker::read(&disk, options.kind) {
        Ok(None) => 0,
        Ok(Some(marker)) if is_interrupted_journal_creation(&marker, options.kind) => 1,
        Err(LogError::Unreadable { .. }) if options.kind == LogKind::Blocks => 0,
        _ => return Err(LogError::Exists { kind: options.kind }),
    };
    if count_frames(&disk, &options, &listing)? > leftover_frames {
        return Err(LogError::Exists { kind: options.kind });
    }
    remove_segments(&disk, &listing.segments)?;
    let first = make_segment(&disk, 0, &options)?;
    let marker = Marker::new(incarnation);
    marker.write(&disk, options.kind)?;
    let index = super::frame_index::FrameIndex::new(marker.floor);
    Ok(FrameLog::assemble(disk, options, marker, index, (first, FRAMES_START), marker.floor_previous))
}

/// Returns true if no block log was ever created in the directory, or if its creation was interrupted.
pub(super) fn is_missing<D: Disk>(disk: &D, options: &LogOptions) -> Result<bool, LogError> {
    match Marker::read(disk, options.kind) {
        Ok(None) | Err(LogError::Unreadable { .. }) => {
            Ok(count_frames(disk, options, &Listing::read(disk)?)? == 0)
        }
        read => read.map(|_| false),
    }
}

/// Opens a log, and reads and verifies all of its frames. A block log's lost marker file is rebuilt from the
/// segments.
///
/// # Errors
/// Fails with [`LogError::Missing`] if the directory has no log. A vote journal without a marker also counts
/// as missing, even if it has frames (GEN-3).
pub fn open<D: Disk>(disk: D, options: LogOptions) -> Result<Opened<D>, LogError> {
    open_with(disk, options, &mut |_, _| {})
}

/// Opens a log, and calls `visit` for every intact frame, in order. If the log is damaged, `visit` does not
/// see all frames.
pub fn open_with<D: Disk>(
    disk: D,
    options: LogOptions,
    visit: &mut dyn FnMut(FrameNumber, &[u8]),
) -> Result<Opened<D>, LogError> {
    open_from(disk, options, None, visit)
}

/// Opens a log like [`open_with`], but reads and indexes only the frames from `boundary` onwards, if it is
/// given. Use it to skip the sealed segments, which have their own index on disk.
pub fn open_from<D: Disk>(
    disk: D,
    options: LogOptions,
    boundary: Option<Boundary>,
    visit: &mut dyn FnMut(FrameNumber, &[u8]),
) -> Result<Opened<D>, LogError> {
    let listing = Listing::read(&disk)?;
    let (mut marker, marker_rebuilt) = match Marker::read(&disk, options.kind) {
        Ok(Some(marker)) => (marker, false),
        Ok(None) | Err(LogError::Unreadable { .. }) if options.kind == LogKind::Blocks => {
            (rebuilt_marker(&disk, &options, &listing)?, true)
        }
        Ok(None) => return Err(LogError::Missing { kind: options.kind }),
        Err(error) => return Err(error),
    };
    if is_interrupted_journal_creation(&marker, options.kind) {
        return Err(LogError::Missing { kind: options.kind });
    }
    let start = boundary.map_or(marker, |boundary| marker.with_start(boundary));
    let kept: Vec<u32> =
        listing.segments.iter().copied().filter(|segment| *segment >= start.floor_segment).collect();
    let scan = scan(&disk, &options, &start, &kept, visit)?;
    if options.kind == LogKind::Votes && scan.is_last_segment_truncated() {
        // Record the possible loss in the marker now, because padding the truncated file destroys the only
        // other evidence (GEN-3).
        marker.at_least = marker.at_least.max(scan.index.next());
        marker.write(&disk, options.kind)?;
    }
    let report = Report {
        frames: scan.frames,
        torn: scan.torn.then_some(TornTail { segment: scan.end.segment, offset: scan.end.offset as u64 }),
        rolled_back_from: (scan.index.next() <= marker.at_least).then_some(marker.at_least),
        mended: repaired_segments(&scan),
        marker_rebuilt,
    };
    if scan.damage.is_empty() {
        Ok(Opened::Whole(finish(disk, options, marker, scan, &listing, &report)?, report))
    } else {
        Ok(Opened::Damaged(DamagedLog::new(disk, options, marker, scan, report)))
    }
}

fn finish<D: Disk>(
    disk: D,
    options: LogOptions,
    mut marker: Marker,
    scan: Scan,
    listing: &Listing,
    report: &Report,
) -> Result<FrameLog<D>, LogError> {
    apply_repairs(&disk, &options, &scan.repairs)?;
    if listing.segments.iter().any(|segment| *segment < marker.floor_segment) {
        // Pruning was interrupted. Its marker may be visible but not durable, so rewrite the marker before
        // deleting segments.
        marker.write(&disk, options.kind)?;
    }
    remove_stray_segments(&disk, &marker, &scan, listing)?;
    let current = match open_segment(&disk, scan.end.segment) {
        Err(LogError::Disk(DiskError::NotFound { .. })) => make_segment(&disk, scan.end.segment, &options)?,
        opened => opened?,
    };
    if let Some(place) = scan.index.last() {
        rewrite_frame(&disk, FrameNumber(scan.index.next().0 - 1), place)?;
    }
    // A rolled-back vote journal keeps its old minimum length, so that every later startup also rejects it.
    if options.kind == LogKind::Blocks || report.rolled_back_from.is_none() {
        marker.at_least = FrameNumber(scan.index.next().0 - 1);
    }
    marker.write(&disk, options.kind)?;
    let end = (current, scan.end.offset);
    Ok(FrameLog::assemble(disk, options, marker, scan.index, end, scan.previous))
}

/// Deletes the segment files outside the log's range, including preallocated and unfinished segments.
fn remove_stray_segments<D: Disk>(
    disk: &D,
    marker: &Marker,
    scan: &Scan,
    listing: &Listing,
) -> Result<(), LogError> {
    for name in &listing.unfinished {
        disk.remove(name)?;
    }
    let kept = marker.floor_segment..=scan.end.segment;
    let strangers: Vec<u32> =
        listing.segments.iter().copied().filter(|segment| !kept.contains(segment)).collect();
    remove_segments(disk, &strangers)?;
    Ok(())
}

/// Applies the fixes found by the startup scan, and syncs each file once. Headers are written last, because
/// zero-filling may overwrite them.
fn apply_repairs<D: Disk>(disk: &D, options: &LogOptions, repairs: &[SegmentRepair]) -> Result<(), LogError> {
    let mut segments: Vec<u32> = repairs.iter().map(repaired_segment).collect();
    segments.sort_unstable();
    segments.dedup();
    for segment in segments {
        let file = disk.open(&segment_name(segment))?;
        let mut header = None;
        for repair in repairs.iter().filter(|repair| repaired_segment(repair) == segment) {
            match *repair {
                SegmentRepair::Blank { from, to, .. } | SegmentRepair::Lengthen { from, to, .. } => {
                    write_zeros(&file, from, to, options)?;
                }
                SegmentRepair::Headers(found) => header = Some(found),
            }
        }
        if let Some(header) = header {
            write_headers(&file, &header)?;
        }
        file.sync_data()?;
    }
    Ok(())
}

pub(super) fn write_zeros<F: DiskFile>(
    file: &F,
    from: usize,
    to: usize,
    options: &LogOptions,
) -> Result<(), DiskError> {
    let step = (options.step_bytes as usize).max(super::layout::SECTOR);
    (from..to).step_by(step).try_for_each(|start| file.write_at(start as u64, &vec![0; step.min(to - start)]))
}

/// Rewrites an intact frame in place and syncs it, to guarantee that it is durable. The bytes are identical,
/// so a torn write is harmless.
fn rewrite_frame<D: Disk>(disk: &D, number: FrameNumber, place: FrameLocation) -> Result<(), LogError> {
    let segment = open_segment(disk, place.segment)?;
    let payload = read_frame(&*segment.file, number, place)?;
    let mut header = vec![0; super::layout::FRAME_HEADER];
    segment.file.read_at(place.offset as u64, &mut header)?;
    let header = FrameHeader::decode(&header).ok_or(LogError::Damaged {
        segment: place.segment,
        frame: number,
        offset: place.offset as u64,
    })?;
    let mut bytes = Vec::new();
    fill_frame(&mut bytes, &header, &payload);
    segment.file.write_at(place.offset as u64, &bytes)?;
    segment.file.sync_data()?;
    Ok(())
}

fn repaired_segment(repair: &SegmentRepair) -> u32 {
    match repair {
        SegmentRepair::Headers(SegmentHeader { segment, .. })
        | SegmentRepair::Blank { segment, .. }
        | SegmentRepair::Lengthen { segment, .. } => *segment,
    }
}

/// Returns the numbers of the segments that need a fix for any reason other than a torn write at the end of
/// the log.
fn repaired_segments(scan: &Scan) -> Vec<u32> {
    let tail = |repair: &&SegmentRepair| {
        scan.torn && matches!(repair, SegmentRepair::Blank { segment, .. } if *segment >= scan.end.segment)
    };
    let mut segments: Vec<u32> =
        scan.repairs.iter().filter(|repair| !tail(repair)).map(repaired_segment).collect();
    segments.sort_unstable();
    segments.dedup();
    segments
}

/// Returns true if `marker`, a log's metadata, belongs to a vote journal whose creation was interrupted. Such
/// a marker records no durable frame, because [`FrameLog::note_end`] was never called.
fn is_interrupted_journal_creation(marker: &Marker, kind: LogKind) -> bool {
    kind == LogKind::Votes && marker.at_least == FrameNumber(0)
}

/// Counts the frames in the segments, damaged ones included. Returns `u64::MAX` when the segments cannot be
/// read, so that the caller does not remove them.
fn count_frames<D: Disk>(disk: &D, options: &LogOptions, listing: &Listing) -> Result<u64, LogError> {
    let Some(first) = listing.segments.first() else { return Ok(0) };
    let marker = Marker { floor_segment: *first, ..Marker::new(0) };
    match scan(disk, options, &marker, &listing.segments, &mut |_, _| {}) {
        Ok(scan) => Ok(scan.index.next().0 - 1),
        Err(LogError::Disk(error)) => Err(error.into()),
        Err(_) => Ok(u64::MAX),
    }
}

/// Rebuilds a lost or damaged marker file, which records the log's start and minimum length, from the segment
/// files.
///
/// The old minimum length is forgotten, so a rollback of the log can go unnoticed. Use this function only for
/// a log whose content can be recovered elsewhere.
pub fn restore_marker<D: Disk>(disk: &D, options: &LogOptions) -> Result<(), LogError> {
    match Marker::read(disk, options.kind) {
        Ok(Some(marker)) if !is_interrupted_journal_creation(&marker, options.kind) => Ok(()),
        Ok(_) | Err(LogError::Unreadable { .. }) => {
            let marker = rebuilt_marker(disk, options, &Listing::read(disk)?)?;
            Ok(Marker { at_least: marker.floor, ..marker }.write(disk, options.kind)?)
        }
        Err(error) => Err(error),
    }
}

/// Reconstructs the content of a lost marker file, which records where the log starts, from the oldest
/// segment file.
pub(super) fn rebuilt_marker<D: Disk>(
    disk: &D,
    options: &LogOptions,
    listing: &Listing,
) -> Result<Marker, LogError> {
    let missing = LogError::Missing { kind: options.kind };
    let first = *listing.segments.first().ok_or(missing)?;
    if first == 0 {
        let found = count_frames(disk, options, listing)?;
        return if found > 0 { Ok(Marker::new(0)) } else { Err(LogError::Missing { kind: options.kind }) };
    }
    let segment = open_segment(disk, first)?;
    let mut bytes = vec![0; super::layout::FRAME_HEADER];
    segment.file.read_at(FRAMES_START as u64, &mut bytes)?;
    let header = FrameHeader::decode(&bytes).filter(|header| header.salt == segment.header.salt).ok_or(
        LogError::Unreadable {
            file: segment_name(first),
            what: "its first frame is bad and the marker is lost",
        },
    )?;
    Ok(Marker {
        floor_segment: first,
        floor: header.number,
        floor_previous: header.previous,
        ..Marker::new(0)
    })
}
