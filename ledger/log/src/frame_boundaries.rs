//! Determines how recovered records were divided among a range of damaged frames.
//!
//! Peers can supply the lost blocks, but do not know how this node's group commits divided them into frames.
//! Only the original division matches the hash chain, and any surviving frame header gives the length and
//! hash of its payload. A bounded backtracking search therefore tries divisions, using the surviving headers
//! to rule out candidates.

use std::collections::BTreeMap;

use synod_types::B256;

use super::error::LogError;
use super::layout::{FRAME_HEADER, FRAMES_START, FrameHeader, SECTOR, frame_hash};
use super::repair::{Damage, DamagedLog};
use super::segment::open_segment;
use super::{FrameNumber, LogOptions};
use crate::disk::{Disk, DiskError, DiskFile};

/// The maximum number of frame hashes to compute while searching for the original grouping of recovered
/// records into a range of damaged frames.
const TRIES: u32 = 10_000;
/// The maximum number of consecutive damaged frames for which a repair searches for the original grouping of
/// records into frames. The limit does not apply if each frame held one record, because no search is needed.
const FRAMES: u64 = 512;

impl<D: Disk> DamagedLog<D> {
    /// Divides `records` among the damaged frames that start at `first`, and returns the payload of each
    /// frame. Returns `None` if no division that matches the hash chain is found.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn divide(&self, first: FrameNumber, records: &[Vec<u8>]) -> Result<Option<Vec<Vec<u8>>>, LogError> {
        let Some(damage) = self.damage().iter().find(|damage| damage.first == first) else {
            return Ok(None);
        };
        if damage.frames == records.len() as u64 {
            return Ok(Some(records.to_vec()));
        }
        if damage.frames > FRAMES || damage.frames > records.len() as u64 {
            return Ok(None);
        }
        let headers = surviving_headers(self.disk(), self.options(), damage)?;
        let mut division = Division { damage, records, headers, cuts: Vec::new(), tries: TRIES };
        if !division.search(0, first, damage.previous) {
            return Ok(None);
        }
        let mut start = 0;
        let payload = |end: usize| records[std::mem::replace(&mut start, end)..end].concat();
        Ok(Some(division.cuts.into_iter().map(payload).collect()))
    }
}

struct Division<'a> {
    damage: &'a Damage,
    records: &'a [Vec<u8>],
    headers: BTreeMap<FrameNumber, FrameHeader>,
    /// The frame boundaries that the search has chosen so far. Each is the index in `records` just past a
    /// frame's last record.
    cuts: Vec<usize>,
    tries: u32,
}

impl Division<'_> {
    /// Recursively assigns `records[start..]` to the frames starting at `number`. Returns true if an
    /// assignment matches the hash chain.
    fn search(&mut self, start: usize, number: FrameNumber, previous: B256) -> bool {
        let frames_left = (self.damage.first.0 + self.damage.frames - number.0) as usize;
        if frames_left == 0 {
            return start == self.records.len() && previous == self.damage.successor.previous;
        }
        let header = self.headers.get(&number).copied();
        if header.is_some_and(|header| header.previous != previous) {
            return false;
        }
        let last = self.records.len() + 1 - frames_left;
        let first = if frames_left == 1 { last } else { start + 1 };
        let mut payload = self.records[start..first.max(start + 1) - 1].concat();
        for end in first..=last {
            payload.extend_from_slice(&self.records[end - 1]);
            let Some(hash) = self.candidate_hash(header, number, previous, &payload) else { continue };
            self.cuts.push(end);
            if self.search(end, number.next(), hash) {
                return true;
            }
            self.cuts.pop();
        }
        false
    }

    /// Returns the hash that the damaged frame `number` would have with the candidate `payload`. Returns
    /// `None` if `header`, the frame's intact header, rules the candidate out, or if the limit on hash
    /// computations is reached.
    fn candidate_hash(
        &mut self,
        header: Option<FrameHeader>,
        number: FrameNumber,
        previous: B256,
        payload: &[u8],
    ) -> Option<B256> {
        if header.is_some_and(|header| header.length as usize != payload.len()) {
            return None;
        }
        self.tries = self.tries.checked_sub(1)?;
        let hash = frame_hash(number, previous, payload);
        header.is_none_or(|header| header.hash == hash).then_some(hash)
    }
}

/// Scans a damaged range for frame headers that are still valid.
fn surviving_headers<D: Disk>(
    disk: &D,
    options: &LogOptions,
    damage: &Damage,
) -> Result<BTreeMap<FrameNumber, FrameHeader>, LogError> {
    let mut found = BTreeMap::new();
    for number in damage.segment..=damage.successor_place.segment {
        let segment = match open_segment(disk, number) {
            Err(LogError::Disk(DiskError::NotFound { .. }) | LogError::Unreadable { .. }) => continue,
            segment => segment?,
        };
        let from = if number == damage.segment { damage.offset as usize } else { FRAMES_START };
        let is_last = number == damage.successor_place.segment;
        let to = if is_last { damage.successor_place.offset } else { segment.file.length()? as usize };
        let mut bytes = vec![0; options.step_bytes.max(SECTOR as u32) as usize / SECTOR * SECTOR];
        for start in (from..to).step_by(bytes.len()) {
            let length = bytes.len().min(to - start);
            segment.file.read_at(start as u64, &mut bytes[..length])?;
            let sectors = bytes[..length].chunks(SECTOR).filter(|sector| sector.len() >= FRAME_HEADER);
            let headers = sectors.filter_map(FrameHeader::decode);
            let ours =
                headers.filter(|header| header.salt == segment.header.salt && damage.holds(header.number));
            found.extend(ours.map(|header| (header.number, header)));
        }
    }
    Ok(found)
}
