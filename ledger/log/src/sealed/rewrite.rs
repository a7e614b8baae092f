//! Repairs a damaged sealed segment by rewriting it.
//!
//! The segment's table lists the content of each frame, and its summary holds a hash that covers all frames.
//! The source of the replacement data therefore need not be trusted.

use super::{Row, SealedSegments, Summary, frame_at};
use crate::disk::Disk;
use crate::frames::fill_frame;
use crate::layout::{
    FRAMES_START, FrameHeader, SEGMENT_HEADER, SEGMENT_HEADERS, SegmentHeader, segment_salt,
};
use crate::scan::read_segment_file;
use crate::segment::{segment_name, temporary_segment_name};
use crate::{FrameNumber, LogError};

impl<D: Disk> SealedSegments<D> {
    /// Atomically replaces a damaged segment with a repaired copy.
    ///
    /// `rebuild` receives the number and table rows of each damaged frame, and returns the frame's payload.
    /// If it returns `None`, this method changes nothing and returns false.
    ///
    /// # Errors
    /// Fails with [`LogError::WrongRepair`] if the payloads do not match the hash chain, with
    /// [`LogError::Unreadable`] if the table is also damaged, or on a disk error.
    pub fn repair(
        &self,
        summary: &Summary,
        mut rebuild: impl FnMut(FrameNumber, &[Row]) -> Option<Vec<u8>>,
    ) -> Result<bool, LogError> {
        let segment = summary.begin.segment;
        let mut at = summary.begin;
        let old = read_segment_file(&self.disk, segment).ok().flatten().unwrap_or_default();
        let rows = self.rows(summary, 0..summary.rows)?;
        let header = SegmentHeader::new(
            self.options.kind,
            segment,
            summary.bytes,
            segment_salt(self.options.salt, segment),
        );
        let mut new = vec![0; FRAMES_START];
        let mut encoded = Vec::new();
        SEGMENT_HEADERS
            .iter()
            .for_each(|at| new[*at..*at + SEGMENT_HEADER].copy_from_slice(&header.encode()));
        while at.frame < summary.end.frame && new.len() <= summary.bytes as usize {
            let own = &rows[rows.partition_point(|row| row.frame < at.frame)
                ..rows.partition_point(|row| row.frame <= at.frame)];
            let good = frame_at(&old, new.len(), at).map(|(_, payload)| payload.to_vec());
            let Some(payload) = good.or_else(|| rebuild(at.frame, own)) else { return Ok(false) };
            let frame = FrameHeader::new(at.frame, header.salt, at.previous, &payload);
            fill_frame(&mut encoded, &frame, &payload);
            new.extend_from_slice(&encoded);
            at.frame = at.frame.next();
            at.previous = frame.hash;
        }
        if at.previous != summary.end.previous {
            return Err(LogError::WrongRepair { why: "their hashes do not lead to the next segment" });
        }
        new.resize(summary.bytes as usize, 0);
        self.write_file(&temporary_segment_name(segment), &segment_name(segment), &new).map(|()| true)
    }
}
