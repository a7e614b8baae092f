//! Provides read-only access to a log, which may be damaged or in use by a running node.
//!
//! Only complete, valid frames are visible. A frame that is still being written is treated as a torn write,
//! and damaged frames are skipped.

use super::error::LogError;
use super::frame_index::FrameIndex;
use super::frames::{find, read_frame};
use super::marker::Marker;
use super::open::rebuilt_marker;
use super::scan::scan;
use super::sealed::Boundary;
use super::segment::{Listing, segment_name};
use super::{Durable, FrameNumber, LogOptions};
use crate::disk::Disk;

/// A read-only view of the frames that were intact when the log was opened.
#[derive(Debug)]
pub struct ReadOnlyLog<D: Disk> {
    disk: D,
    index: FrameIndex,
    damaged: u64,
    ends_early: bool,
}

impl<D: Disk> ReadOnlyLog<D> {
    /// Opens a log read-only, and calls `visit` for every intact frame, in order.
    ///
    /// # Errors
    /// Fails with [`LogError::Missing`] if the directory has no log.
    pub fn open(
        disk: D,
        options: LogOptions,
        visit: &mut dyn FnMut(FrameNumber, &[u8]),
    ) -> Result<Self, LogError> {
        Self::open_from(disk, options, None, visit)
    }

    /// Opens a log like [`ReadOnlyLog::open`], but reads and indexes only the frames from `boundary` onwards,
    /// if it is given. Use it to skip the sealed segments, which have their own index on disk.
    ///
    /// # Errors
    /// Fails with [`LogError::Missing`] if the directory has no log.
    pub fn open_from(
        disk: D,
        options: LogOptions,
        boundary: Option<Boundary>,
        visit: &mut dyn FnMut(FrameNumber, &[u8]),
    ) -> Result<Self, LogError> {
        let listing = Listing::read(&disk)?;
        let stored = Marker::read(&disk, options.kind);
        let has_marker = matches!(stored, Ok(Some(_)));
        let marker = match stored {
            Ok(Some(marker)) => marker,
            Ok(None) | Err(LogError::Unreadable { .. }) => rebuilt_marker(&disk, &options, &listing)?,
            Err(error) => return Err(error),
        };
        let marker = boundary.map_or(marker, |boundary| marker.with_start(boundary));
        let kept: Vec<u32> =
            listing.segments.into_iter().filter(|segment| *segment >= marker.floor_segment).collect();
        let found = scan(&disk, &options, &marker, &kept, visit)?;
        let damaged = found.damage.iter().map(|damage| damage.frames).sum();
        let may_lack_votes =
            options.kind == crate::LogKind::Votes && (!has_marker || found.is_last_segment_truncated());
        let ends_early = found.index.next() <= marker.at_least || may_lack_votes;
        Ok(Self { disk, index: found.index, damaged, ends_early })
    }

    /// Returns true if frames may be missing from the end of the log.
    ///
    /// That is the case if the log is shorter than the length recorded in its marker file. For a vote
    /// journal, it is also the case if the marker file is missing or the last segment file was truncated.
    pub fn ends_early(&self) -> bool {
        self.ends_early
    }

    /// Returns the number of damaged frames that were skipped.
    pub fn damaged(&self) -> u64 {
        self.damaged
    }

    /// Reads and verifies the payload of a frame.
    ///
    /// # Errors
    /// Fails with [`LogError::Damaged`] if the frame is corrupt, or has been overwritten since the log was
    /// opened.
    pub fn read(&self, number: FrameNumber) -> Result<Vec<u8>, LogError> {
        let last = FrameNumber(self.index.next().0.saturating_sub(1));
        let place = find(&self.index, number, Durable { through: last })?;
        read_frame(&self.disk.open(&segment_name(place.segment))?, number, place)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;
    use std::path::Path;

    use super::*;
    use crate::disk::RealDisk;
    use crate::{Salt, create};

    fn frames(folder: &Path) -> Vec<(u64, Vec<u8>)> {
        let mut found = Vec::new();
        let options = LogOptions::votes(Salt([9; 16]));
        let disk = RealDisk::open_to_read(folder).unwrap();
        let log = ReadOnlyLog::open(disk, options, &mut |number, payload| {
            found.push((number.0, payload.to_vec()));
        });
        let log = log.unwrap();
        found
            .iter()
            .for_each(|(number, payload)| assert_eq!(log.read(FrameNumber(*number)).unwrap(), *payload));
        found
    }

    fn bytes(folder: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
        let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        let mut files: Vec<_> = files.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect();
        files.sort();
        files
    }

    #[test]
    fn a_log_is_read_while_its_owner_writes_it_and_when_it_is_damaged() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path();
        let options =
            LogOptions { segment_bytes: 64 << 10, step_bytes: 64 << 10, ..LogOptions::votes(Salt([1; 16])) };
        let mut log = create(RealDisk::open(folder).unwrap(), options, 0).unwrap();
        let payloads: Vec<(u64, Vec<u8>)> =
            (1..=4).map(|number: u64| (number, vec![number as u8; 700])).collect();
        for (_, payload) in &payloads {
            log.append(payload).unwrap();
            log.commit().unwrap();
        }
        let before = bytes(folder);
        assert_eq!(frames(folder), payloads);

        // Corrupt one byte of the second frame's payload.
        let segment = before.iter().find(|(path, _)| path.extension().is_some_and(|it| it == "seg")).unwrap();
        let at = segment.1.windows(8).position(|window| window == [2; 8]).unwrap();
        let file = std::fs::OpenOptions::new().write(true).open(&segment.0).unwrap();
        file.write_all_at(&[0], at as u64).unwrap();
        let damaged = bytes(folder);
        assert_eq!(frames(folder), [&payloads[..1], &payloads[2..]].concat());
        std::fs::remove_file(folder.join("marker")).unwrap();
        assert_eq!(frames(folder).len(), 3, "the marker is not needed");
        assert!(bytes(folder).iter().all(|file| damaged.contains(file)), "nothing was written");

        let disk = RealDisk::open_to_read(folder).unwrap();
        assert!(disk.create("new").is_err() && disk.remove("marker").is_err());
        assert!(RealDisk::open_to_read(&folder.join("none")).is_err());
    }
}
