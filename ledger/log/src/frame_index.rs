//! An in-memory index of frame locations, which uses four bytes per frame.

use std::collections::VecDeque;

use super::FrameNumber;
use super::layout::SECTOR;

/// The location of a frame on disk: its segment number and byte offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FrameLocation {
    pub(super) segment: u32,
    pub(super) offset: usize,
}

/// The result of looking up a frame number in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    Here(FrameLocation),
    Damaged,
    Trimmed,
    Unknown,
}

/// The locations of all frames from the oldest retained frame to the last durable frame. Frame numbers have
/// no gaps.
#[derive(Debug)]
pub(super) struct FrameIndex {
    segments: VecDeque<SegmentFrames>,
    next: FrameNumber,
}

#[derive(Debug)]
struct SegmentFrames {
    segment: u32,
    first: FrameNumber,
    /// The offset of each frame, in sectors. No frame can start at offset 0, so 0 marks a damaged frame.
    sectors: Vec<u32>,
}

impl FrameIndex {
    /// Creates an empty index whose first frame will have the number `floor`.
    pub(super) fn new(floor: FrameNumber) -> Self {
        FrameIndex { segments: VecDeque::new(), next: floor }
    }

    pub(super) fn push(&mut self, place: FrameLocation) {
        self.push_sector(place.segment, (place.offset / SECTOR) as u32);
    }

    pub(super) fn push_damaged(&mut self, segment: u32) {
        self.push_sector(segment, 0);
    }

    /// Returns the number of the oldest indexed frame.
    pub(super) fn floor(&self) -> FrameNumber {
        self.segments.front().map_or(self.next, |segment| segment.first)
    }

    /// Returns the number of the next frame to be added.
    pub(super) fn next(&self) -> FrameNumber {
        self.next
    }

    /// Returns the location of the last frame, unless that frame is damaged or the index is empty.
    pub(super) fn last(&self) -> Option<FrameLocation> {
        match self.find(FrameNumber(self.next.0.checked_sub(1)?)) {
            Found::Here(place) => Some(place),
            _ => None,
        }
    }

    pub(super) fn find(&self, number: FrameNumber) -> Found {
        if number >= self.next {
            return Found::Unknown;
        }
        let after = self.segments.partition_point(|segment| segment.first <= number);
        let Some(segment) = after.checked_sub(1).and_then(|at| self.segments.get(at)) else {
            return Found::Trimmed;
        };
        match segment.sectors.get((number.0 - segment.first.0) as usize) {
            Some(0) | None => Found::Damaged,
            Some(sector) => {
                Found::Here(FrameLocation { segment: segment.segment, offset: *sector as usize * SECTOR })
            }
        }
    }

    /// Returns the segment that contains frame `number`, together with that segment's first frame.
    pub(super) fn segment_of(&self, number: FrameNumber) -> Option<(u32, FrameNumber)> {
        let after = self.segments.partition_point(|segment| segment.first <= number);
        let kept = self.segments.get(after.saturating_sub(1))?;
        Some((kept.segment, kept.first))
    }

    /// Removes all segments before `segment` from the index, and returns their numbers.
    pub(super) fn drop_below(&mut self, segment: u32) -> Vec<u32> {
        let kept = self.segments.partition_point(|frames| frames.segment < segment);
        self.segments.drain(..kept).map(|frames| frames.segment).collect()
    }

    fn push_sector(&mut self, segment: u32, sector: u32) {
        if self.segments.back().is_none_or(|frames| frames.segment != segment) {
            self.segments.push_back(SegmentFrames { segment, first: self.next, sectors: Vec::new() });
        }
        if let Some(frames) = self.segments.back_mut() {
            frames.sectors.push(sector);
        }
        self.next = self.next.next();
    }
}
