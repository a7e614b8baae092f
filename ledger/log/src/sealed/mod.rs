//! Indexes the old segments of an append-only log on disk, so that startup need not read them and their
//! frames use no memory.
//!
//! A segment is *sealed* once the following segment is also full. Sealing verifies the segment again, writes
//! a table with the location of each height (`N.table`), and adds a summary to the manifest file (`shelf`).
//! Both files are derived data: if they are missing, startup reads the segments instead. Releases that do not
//! know these files ignore them.
//!
//! **A stale manifest is harmless.** Each summary names the frame that follows its segment and the hash that
//! precedes that frame, which covers all earlier data. Startup uses summaries only up to the last one that
//! matches the log on disk.
//!
//! Because startup never reads sealed segments, the log's owner must verify them periodically with
//! [`SealedSegments::check`].

mod rewrite;
mod summary;

use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};

pub use self::summary::{Boundary, Contents, Row, Summary};
use self::summary::{ROW_BYTES, SUMMARY_BYTES};
use crate::disk::{Disk, DiskError, DiskFile};
use crate::frame_index::FrameLocation;
use crate::frames::read_frame;
use crate::layout::{FRAME_HEADER, FRAMES_START, FrameHeader, SECTOR, frame_space};
use crate::marker::Marker;
use crate::open::rebuilt_marker;
use crate::scan::read_segment_file;
use crate::segment::{Listing, open_segment, segment_name};
use crate::{FrameNumber, LogError, LogOptions};

const MANIFEST: &str = "shelf";
const DRAFT: &str = "table.draft";

/// One frame of a full log segment, as passed to the function that builds the segment's index table.
#[derive(Debug, Clone, Copy)]
pub struct Frame<'a> {
    /// The frame's sequence number.
    pub number: FrameNumber,
    /// The frame's offset in the segment, in sectors.
    pub sector: u32,
    /// The frame's payload.
    pub payload: &'a [u8],
}

/// Describes how the index tables of a log's sealed segments are built and retained.
#[derive(Debug, Clone, Copy)]
pub struct Tables {
    /// The length of [`Row::extra`] in every row, in bytes.
    pub extra_bytes: usize,
    /// The function that builds a log segment's index table from its frames. It returns `None` if a frame
    /// cannot be decoded.
    pub contents: fn(&[Frame<'_>]) -> Option<Contents>,
    /// True if a log segment's index table stays on disk after the segment itself is pruned.
    pub outlive_segments: bool,
}

/// The sealed (full and indexed) segments of one log. Supports one writing thread and any number of readers.
#[derive(Debug)]
pub struct SealedSegments<D> {
    disk: D,
    options: LogOptions,
    tables: Tables,
    known: RwLock<Known>,
    /// A cache of the most recently read frame, which may contain hundreds of blocks that are read in
    /// sequence.
    last: Mutex<Option<(FrameNumber, Arc<Vec<u8>>)>>,
    /// The segment of the most recent failed read, which should be checked for damage.
    suspect: Mutex<Option<u32>>,
}

#[derive(Debug)]
struct Known {
    /// The start of the oldest segment that has not been pruned.
    floor: Boundary,
    /// The metadata of each sealed (full and indexed) segment, oldest first and without gaps. Entries before
    /// the position `floor` describe segments that have been pruned.
    summaries: Vec<Summary>,
}

impl<D: Disk> SealedSegments<D> {
    /// Loads the sealed segments' summaries from the manifest. Nothing is written, so this is safe while a
    /// node is using the log.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn open(disk: D, options: LogOptions, tables: Tables) -> Result<Self, LogError> {
        let marker = match Marker::read(&disk, options.kind) {
            Ok(Some(marker)) => marker,
            Err(error @ LogError::Disk(_)) => return Err(error),
            _ => rebuilt_marker(&disk, &options, &Listing::read(&disk)?).unwrap_or(Marker::new(0)),
        };
        let floor =
            Boundary { segment: marker.floor_segment, frame: marker.floor, previous: marker.floor_previous };
        let lowest = if tables.outlive_segments { 0 } else { floor.segment };
        let bytes = read_from(&disk, MANIFEST, u64::from(lowest) * SUMMARY_BYTES as u64)?;
        let mut all: Vec<_> = bytes.as_chunks().0.iter().map(Summary::decode).collect();
        let kept = all.split_off(all.len().min((floor.segment - lowest) as usize));
        // Work outwards from the start of the log in both directions, and accept a summary only if it
        // connects to its neighbour.
        let mut summaries = Vec::new();
        let mut below = floor;
        let mut above = floor;
        for removed in all.into_iter().rev() {
            let Some(summary) = removed.filter(|summary| summary.end == below) else { break };
            below = summary.begin;
            summaries.push(summary);
        }
        summaries.reverse();
        for kept in kept {
            let Some(summary) = kept.filter(|summary| summary.begin == above) else { break };
            above = summary.end;
            summaries.push(summary);
        }
        // The log may have been truncated or rewritten after it was sealed, so drop trailing summaries
        // that no longer match it.
        while let Some(last) = summaries.last().filter(|last| last.begin.segment >= floor.segment) {
            if first_frame(&disk, last.end.segment)? == Some(last.end) {
                break;
            }
            summaries.pop();
        }
        Ok(Self {
            disk,
            options,
            tables,
            known: RwLock::new(Known { floor, summaries }),
            last: Mutex::default(),
            suspect: Mutex::default(),
        })
    }

    fn known(&self) -> RwLockReadGuard<'_, Known> {
        self.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the start of the oldest segment that has not been pruned.
    pub fn floor(&self) -> Boundary {
        self.known().floor
    }

    /// Returns the start of the first unsealed segment.
    pub fn boundary(&self) -> Boundary {
        let known = self.known();
        known.summaries.last().map_or(known.floor, |last| last.end)
    }

    /// Calls `look` with the summaries of all sealed segments, oldest first.
    pub fn summaries<T>(&self, look: impl FnOnce(&[Summary]) -> T) -> T {
        look(&self.known().summaries)
    }

    /// Returns the summary of a segment, or `None` if the segment is not sealed.
    pub fn summary(&self, segment: u32) -> Option<Summary> {
        self.summaries(|all| all.get(segment.checked_sub(all.first()?.begin.segment)? as usize).copied())
    }

    /// Returns and clears the number of the segment in which a read most recently failed.
    pub fn take_suspect(&self) -> Option<u32> {
        self.suspect.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn mark_suspect(&self, segment: u32) {
        *self.suspect.lock().unwrap_or_else(PoisonError::into_inner) = Some(segment);
    }

    /// Returns true if `segment` has been pruned, even if that happened after this value was opened. Rereads
    /// the log's start position from `disk`, which must be this log's directory.
    pub fn is_removed_on(&self, disk: &D, segment: u32) -> bool {
        Marker::read(disk, self.options.kind)
            .ok()
            .flatten()
            .is_some_and(|marker| segment < marker.floor_segment)
    }

    /// Returns true if the oldest unsealed segment can be sealed (indexed on disk), which requires the
    /// segment after it to be full too.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn is_due(&self) -> Result<bool, LogError> {
        Ok(first_frame(&self.disk, self.boundary().segment.saturating_add(2))?.is_some())
    }

    /// Seals the oldest unsealed segment by verifying it and writing its index table. Returns false, and does
    /// nothing, if the segment after it is not yet full.
    ///
    /// # Errors
    /// Fails with [`LogError::Damaged`] if the segment is corrupt, or on a disk error.
    pub fn seal_next(&self) -> Result<bool, LogError> {
        if !self.is_due()? {
            return Ok(false);
        }
        let begin = self.boundary();
        let (summary, table) = self.summarise(begin, first_frame(&self.disk, begin.segment + 1)?)?;
        self.write_file(DRAFT, &table_name(begin.segment), &table)?;
        self.write_summary(begin.segment, &summary.encode())?;
        self.known.write().unwrap_or_else(PoisonError::into_inner).summaries.push(summary);
        Ok(true)
    }

    /// Removes a segment from the manifest of sealed (indexed) segments, so that the next startup scans this
    /// segment and all later segments.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn unseal(&self, segment: u32) -> Result<(), LogError> {
        self.write_summary(segment, &[0; SUMMARY_BYTES])
    }

    /// Verifies every frame of a sealed segment, and recomputes its index table. Returns the recomputed table
    /// if the stored table differs.
    ///
    /// # Errors
    /// Fails with [`LogError::Damaged`] if the segment is corrupt, or on a disk error.
    pub fn check(&self, summary: &Summary) -> Result<Option<Vec<u8>>, LogError> {
        let (_, table) = self.summarise(summary.begin, Some(summary.end))?;
        Ok((read_from(&self.disk, &table_name(summary.begin.segment), 0)? != table).then_some(table))
    }

    /// Replaces a segment's table file with the table that [`SealedSegments::check`] returned.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn replace_table(&self, summary: &Summary, table: &[u8]) -> Result<(), LogError> {
        self.write_file(DRAFT, &table_name(summary.begin.segment), table)
    }

    /// Reads a range of rows from a segment's table.
    ///
    /// # Errors
    /// Fails with [`LogError::Unreadable`] if the table is damaged, or on a disk error.
    pub fn rows(&self, summary: &Summary, rows: std::ops::Range<u32>) -> Result<Vec<Row>, LogError> {
        let name = table_name(summary.begin.segment);
        let length = ROW_BYTES + self.tables.extra_bytes;
        let damaged = || {
            self.mark_suspect(summary.begin.segment);
            LogError::Unreadable { file: name.clone(), what: "a row is missing or wrong" }
        };
        let mut bytes = vec![0; rows.len() * length];
        match self
            .disk
            .open(&name)
            .and_then(|file| file.read_at(u64::from(rows.start) * length as u64, &mut bytes))
        {
            Err(DiskError::NotFound { .. } | DiskError::ShortRead { .. }) => return Err(damaged()),
            read => read?,
        }
        let decoded = rows.zip(bytes.chunks(length)).map(|(at, bytes)| Row::decode(bytes, summary, at));
        decoded.collect::<Option<_>>().ok_or_else(damaged)
    }

    /// Reads and verifies the payload of a frame in a sealed segment.
    ///
    /// # Errors
    /// Fails with [`LogError::Damaged`] if the frame is corrupt or missing, or on a disk error.
    pub fn read(&self, segment: u32, frame: FrameNumber, sector: u32) -> Result<Arc<Vec<u8>>, LogError> {
        let last = || self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, payload)) = last().as_ref().filter(|(number, _)| *number == frame) {
            return Ok(Arc::clone(payload));
        }
        let offset = sector as usize * SECTOR;
        let read = match self.disk.open(&segment_name(segment)) {
            Err(DiskError::NotFound { .. }) => {
                Err(LogError::Damaged { segment, frame, offset: offset as u64 })
            }
            file => read_frame(&file?, frame, FrameLocation { segment, offset }),
        };
        let payload = Arc::new(read.inspect_err(|_| self.mark_suspect(segment))?);
        *last() = Some((frame, Arc::clone(&payload)));
        Ok(payload)
    }

    /// Moves the start of the log to `floor`, and deletes the earlier segments.
    pub(crate) fn remove_below(&self, floor: Boundary) -> Result<(), LogError> {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        known.floor = floor;
        known
            .summaries
            .retain(|summary| self.tables.outlive_segments || summary.begin.segment >= floor.segment);
        drop(known);
        let kinds: &[&str] = if self.tables.outlive_segments { &["seg"] } else { &["seg", "table"] };
        for name in self.disk.list()? {
            let Some((number, kind)) = name.split_once('.') else { continue };
            if kinds.contains(&kind) && number.parse().is_ok_and(|number: u32| number < floor.segment) {
                self.disk.remove(&name)?;
            }
        }
        Ok(self.disk.sync_folder()?)
    }

    /// Reads a segment, verifies that its hash chain leads from `begin` to `end`, and returns its summary and
    /// encoded table.
    fn summarise(&self, begin: Boundary, end: Option<Boundary>) -> Result<(Summary, Vec<u8>), LogError> {
        let bytes = read_segment_file(&self.disk, begin.segment)?.unwrap_or_default();
        let mut frames = Vec::new();
        let mut offset = FRAMES_START;
        let mut at = begin;
        while let Some((header, payload)) = frame_at(&bytes, offset, at) {
            frames.push(Frame { number: header.number, sector: (offset / SECTOR) as u32, payload });
            at.frame = header.number.next();
            at.previous = header.hash;
            offset += frame_space(payload.len());
        }
        at.segment += 1;
        let damaged = LogError::Damaged { segment: begin.segment, frame: at.frame, offset: offset as u64 };
        let size = match open_segment(&self.disk, begin.segment) {
            Ok(segment) if end == Some(at) => segment.header.bytes,
            Err(LogError::Disk(error @ DiskError::Failed { .. })) => return Err(error.into()),
            _ => return Err(damaged),
        };
        let contents = (self.tables.contents)(&frames).ok_or(damaged)?;
        let summary = Summary::of(begin, at, size, &contents);
        let table = (0..).zip(&contents.rows).flat_map(|(at, row)| row.encode(&summary, at)).collect();
        Ok((summary, table))
    }

    fn write_file(&self, draft: &str, name: &str, bytes: &[u8]) -> Result<(), LogError> {
        match self.disk.remove(draft) {
            Err(DiskError::NotFound { .. }) => {}
            removed => removed?,
        }
        let file = self.disk.create(draft)?;
        file.write_at(0, bytes)?;
        file.sync_data()?;
        self.disk.rename(draft, name)?;
        Ok(self.disk.sync_folder()?)
    }

    fn write_summary(&self, segment: u32, bytes: &[u8]) -> Result<(), LogError> {
        let file = match self.disk.open(MANIFEST) {
            Err(DiskError::NotFound { .. }) => self.disk.create(MANIFEST)?,
            file => file?,
        };
        file.write_at(u64::from(segment) * SUMMARY_BYTES as u64, bytes)?;
        file.sync_data()?;
        Ok(self.disk.sync_folder()?)
    }
}

/// Returns the frame at `offset` of a segment, if it is intact and has the number and previous hash given by
/// `boundary`.
fn frame_at(bytes: &[u8], offset: usize, boundary: Boundary) -> Option<(FrameHeader, &[u8])> {
    let header = FrameHeader::decode(bytes.get(offset..)?)?;
    let payload = bytes.get(offset + FRAME_HEADER..)?.get(..header.length as usize)?;
    let follows = header.number == boundary.frame && header.previous == boundary.previous;
    (follows && header.matches_payload(payload)).then_some((header, payload))
}

/// Returns the number and previous hash of a segment's first frame, or `None` if there is no valid first
/// header.
fn first_frame<D: Disk>(disk: &D, segment: u32) -> Result<Option<Boundary>, LogError> {
    let mut bytes = [0; FRAME_HEADER];
    match disk.open(&segment_name(segment)).and_then(|file| file.read_at(FRAMES_START as u64, &mut bytes)) {
        Err(DiskError::NotFound { .. } | DiskError::ShortRead { .. }) => return Ok(None),
        read => read?,
    }
    Ok(FrameHeader::decode(&bytes).map(|header| Boundary {
        segment,
        frame: header.number,
        previous: header.previous,
    }))
}

/// Reads a manifest or table file from `offset` to its end. A missing or implausibly large file is treated as
/// empty.
fn read_from<D: Disk>(disk: &D, name: &str, offset: u64) -> Result<Vec<u8>, LogError> {
    let file = match disk.open(name) {
        Err(DiskError::NotFound { .. }) => return Ok(Vec::new()),
        file => file?,
    };
    let length = file.length()?.saturating_sub(offset);
    if length == 0 || length >= 1 << 30 {
        return Ok(Vec::new());
    }
    let mut bytes = vec![0; length as usize];
    file.read_at(offset, &mut bytes)?;
    Ok(bytes)
}

fn table_name(segment: u32) -> String {
    format!("{segment:010}.table")
}
