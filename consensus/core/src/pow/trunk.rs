//! Stores the old part of the executed chain as bare headers of about 110 bytes each, so that a node can keep
//! millions of headers in memory. Blocks move back into the tree if a reorganisation reaches them.

use std::collections::BTreeMap;

use synod_types::{BlockHash, Header};

use super::compact::Work;
use super::config::forgiven_seconds;
use super::header::{HashedHeader, MEDIAN_SPAN, work_of};

/// The distance in blocks between stored sums of work. Sums in between are computed.
const WORK_STRIDE: usize = 256;

/// Headers of the executed chain from the genesis block up.
#[derive(Debug, Default)]
pub(super) struct OldHeaders {
    headers: Vec<Header>,
    /// Cumulative work up to and with the block at every [`WORK_STRIDE`]th height.
    work: Vec<Work>,
    /// Maps eight bytes from the middle of each block hash to the block's height. If two hashes share those
    /// bytes, only the later block is found, and the earlier block appears unknown.
    heights: BTreeMap<u64, u32>,
    top: Option<HashedHeader>,
    top_work: Work,
    /// See [`super::Rules::counted_gap_seconds`].
    counted_gap_seconds: Option<u32>,
    /// The height of each block that ends a pause, with the total of the forgiven seconds up to that block.
    pauses: Vec<(u32, u32)>,
}

impl OldHeaders {
    pub(super) fn new(counted_gap_seconds: Option<u32>) -> Self {
        Self { counted_gap_seconds, ..Self::default() }
    }

    /// Returns the number of stored headers, which is one more than the highest stored height.
    pub(super) fn len(&self) -> u64 {
        self.headers.len() as u64
    }

    /// Adds the next block of the executed chain.
    pub(super) fn push(&mut self, header: &HashedHeader) {
        let height = u32::try_from(self.headers.len()).expect("a chain takes centuries to reach 2^32 blocks");
        // The genesis block counts no work: all chains share it.
        let work = if height == 0 { Work::default() } else { self.top_work.plus(work_of(header.header())) };
        if self.headers.len().is_multiple_of(WORK_STRIDE) {
            self.work.push(work);
        }
        let forgiven =
            self.top.map_or(0, |top| self.forgiven_seconds_between(top.header().time, header.header().time));
        if forgiven > 0 {
            self.pauses.push((height, self.forgiven_seconds_at(height.into()).saturating_add(forgiven)));
        }
        self.headers.push(*header.header());
        self.heights.insert(key(header.hash()), height);
        self.top = Some(*header);
        self.top_work = work;
    }

    /// Removes and returns the highest header.
    pub(super) fn pop(&mut self) -> Option<HashedHeader> {
        let popped = self.top?;
        self.headers.pop();
        self.pauses.pop_if(|(height, _)| *height as usize == self.headers.len());
        self.heights.remove(&key(popped.hash()));
        self.work.truncate(self.headers.len().div_ceil(WORK_STRIDE));
        self.top = self.headers.last().map(|header| HashedHeader::new(*header));
        self.top_work =
            self.headers.len().checked_sub(1).map_or(Work::default(), |top| self.work_at(top as u64));
        Some(popped)
    }

    /// Returns the header at `height`.
    pub(super) fn header(&self, height: u64) -> Option<&Header> {
        self.headers.get(usize::try_from(height).ok()?)
    }

    /// Returns the hash of the block at `height`, which is read from its child's header.
    pub(super) fn hash(&self, height: u64) -> Option<BlockHash> {
        match self.header(height + 1) {
            Some(child) => Some(child.parent),
            None if height + 1 == self.len() => self.top.map(|top| top.hash()),
            None => None,
        }
    }

    /// Returns the height of a stored block.
    pub(super) fn height_of(&self, hash: BlockHash) -> Option<u64> {
        let height = u64::from(*self.heights.get(&key(hash))?);
        (self.hash(height) == Some(hash)).then_some(height)
    }

    /// Returns the cumulative work up to and including the block at `height`.
    pub(super) fn work_at(&self, height: u64) -> Work {
        let height = height as usize;
        let start = height / WORK_STRIDE;
        let above = &self.headers[start * WORK_STRIDE + 1..=height];
        above.iter().fold(self.work[start], |sum, header| sum.plus(work_of(header)))
    }

    /// Returns the seconds that are forgiven between a parent's timestamp and its child's.
    pub(super) fn forgiven_seconds_between(&self, parent_time: u32, time: u32) -> u32 {
        forgiven_seconds(self.counted_gap_seconds, parent_time, time)
    }

    /// Returns the total of the forgiven seconds up to and including the block at `height`.
    pub(super) fn forgiven_seconds_at(&self, height: u64) -> u32 {
        let count = self.pauses.partition_point(|(end, _)| u64::from(*end) <= height);
        self.pauses[..count].last().map_or(0, |(_, total)| *total)
    }

    /// Returns the timestamps of the block at `height` and its ancestors, newest first.
    pub(super) fn times_at(&self, height: u64) -> [u32; MEDIAN_SPAN] {
        let mut times = [0; MEDIAN_SPAN];
        for (slot, at) in times.iter_mut().zip((0..=height as usize).rev()) {
            *slot = self.headers[at].time;
        }
        times
    }
}

fn key(hash: BlockHash) -> u64 {
    u64::from_le_bytes(hash.0.0[8..16].try_into().expect("eight bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::{B256, U256};

    #[test]
    fn stored_headers_are_read_back_with_the_same_height_and_cumulative_work() {
        let mut trunk = OldHeaders::default();
        let mut parent = BlockHash::default();
        let headers: Vec<HashedHeader> = (0..600_u32)
            .map(|height| {
                let bits = if height % 2 == 0 { 0x207f_ffff } else { 0x2000_ffff };
                let header =
                    Header { version: 1, parent, commitment: B256::ZERO, time: height, bits, nonce: 0 };
                parent = header.hash();
                HashedHeader::new(header)
            })
            .collect();
        let mut sums = vec![U256::ZERO];
        for header in &headers[1..] {
            sums.push(sums[sums.len() - 1] + work_of(header.header()).0);
        }
        headers.iter().for_each(|header| trunk.push(header));
        for (height, header) in headers.iter().enumerate() {
            assert_eq!(trunk.hash(height as u64), Some(header.hash()));
            assert_eq!(trunk.height_of(header.hash()), Some(height as u64));
            assert_eq!(trunk.work_at(height as u64).0, sums[height]);
        }
        assert_eq!(trunk.times_at(20)[..3], [20, 19, 18]);
        for header in headers[500..].iter().rev() {
            assert_eq!(trunk.pop().as_ref(), Some(header));
            assert_eq!(trunk.height_of(header.hash()), None);
        }
        assert_eq!(trunk.top_work.0, sums[499]);
        trunk.push(&headers[500]);
        assert_eq!(trunk.top_work.0, sums[500]);
    }
}
