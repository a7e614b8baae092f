//! Writes a damaged segment again. Its table says what each frame held, and its summary has the hash that confirms every
//! byte. So the source of the lost content need not be trusted.

use super::{Row, SealedSegments, Summary, frame_at};
use crate::disk::Disk;
use crate::frames::fill_frame;
use crate::layout::{
    FRAMES_START, FrameHeader, SEGMENT_HEADER, SEGMENT_HEADERS, SegmentHeader, segment_salt,
};
use crate::scan::read_whole;
use crate::segment::{new_name, segment_name};
use crate::{FrameNumber, LogError};

impl<D: Disk> SealedSegments<D> {
    /// Replaces a segment, in one step. `rebuild` gets each damaged frame with its rows, and returns its payload. Returns
    /// false, and changes nothing, if it has none.
    ///
    /// # Errors
    /// [`LogError::WrongRepair`] if the payloads are not the lost ones. [`LogError::Unreadable`] if the table is damaged,
    /// too. The disk's.
    pub fn mend(
        &self,
        summary: &Summary,
        mut rebuild: impl FnMut(FrameNumber, &[Row]) -> Option<Vec<u8>>,
    ) -> Result<bool, LogError> {
        let segment = summary.begin.segment;
        let mut at = summary.begin;
        let old = read_whole(&self.disk, segment).ok().flatten().unwrap_or_default();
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
        self.write_file(&new_name(segment), &segment_name(segment), &new).map(|()| true)
    }
}
