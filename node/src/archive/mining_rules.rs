//! Checks the headers of an archive against the mining rules.
//!
//! An archive may begin at any height. The seconds that were forgiven before its first block (POW-15) are then
//! unknown, but all its headers must agree on one value. Each header narrows the range of possible values.

use std::collections::VecDeque;

use synod_consensus_core::pow::header::{MEDIAN_SPAN, check_work, median_time};
use synod_consensus_core::pow::{HashedHeader, HeaderError, Parent, Rules, Target};
use synod_types::Header;

/// The mining rules, and the timestamps that they need from the blocks added so far.
pub(super) struct MinedChain {
    rules: Rules,
    /// The timestamps of the latest blocks, newest first. Empty if the last block is unknown.
    times: VecDeque<u32>,
    least_forgiven_seconds: u32,
    most_forgiven_seconds: u32,
}

impl MinedChain {
    pub(super) fn at_genesis(rules: Rules) -> Self {
        let times = [rules.genesis.header().time].into();
        Self { rules, times, least_forgiven_seconds: 0, most_forgiven_seconds: 0 }
    }

    pub(super) fn future_limit_seconds(&self) -> u32 {
        self.rules.future_limit_seconds
    }

    /// Passes over blocks whose headers are unknown.
    pub(super) fn skip_unknown_headers(&mut self) {
        self.times.clear();
        if self.rules.counted_gap_seconds.is_some() {
            self.most_forgiven_seconds = u32::MAX;
        }
    }

    /// Adds the next block, which has the given timestamp.
    pub(super) fn push(&mut self, time: u32) {
        let forgiven = self.times.front().map_or(0, |parent| self.rules.forgiven_seconds(*parent, time));
        self.least_forgiven_seconds = self.least_forgiven_seconds.saturating_add(forgiven);
        self.most_forgiven_seconds = self.most_forgiven_seconds.saturating_add(forgiven);
        self.times.push_front(time);
        self.times.truncate(MEDIAN_SPAN);
    }

    /// Checks the header that follows the last block, which is at `height`.
    pub(super) fn check(&mut self, header: &Header, height: u64) -> Result<(), HeaderError> {
        check_work(&HashedHeader::new(*header), self.rules.limit())?;
        let Some(time) = self.times.front().copied() else { return Ok(()) };
        let has_median = self.times.len() == MEDIAN_SPAN || self.times.len() as u64 > height;
        let median_time = if has_median { median_time(self.times.make_contiguous()) } else { 0 };
        let parent = |forgiven_seconds| Parent { height, time, median_time, forgiven_seconds };

        // The target falls as the forgiven time grows, so the values that give this header's target form a range.
        let found = Target::from_compact(header.bits)?.to_number();
        let target = |seconds| {
            let rounded = Target::from_compact(self.rules.next_target(&parent(seconds)).to_compact());
            rounded.expect("a computed target has a valid compact form").to_number()
        };
        let most = self.most_forgiven_seconds;
        let least =
            binary_search_first(self.least_forgiven_seconds, most, |seconds| target(seconds) <= found);
        self.rules.check_header(header, &parent(least))?;
        self.most_forgiven_seconds = binary_search_first(least, most, |seconds| target(seconds + 1) < found);
        self.least_forgiven_seconds = least;
        Ok(())
    }
}

/// Returns the lowest value below `high` for which `holds` is true, or else `high`. Once `holds` is true, it must
/// be true for all higher values.
fn binary_search_first(mut low: u32, mut high: u32, holds: impl Fn(u32) -> bool) -> u32 {
    while low < high {
        let middle = low.midpoint(high);
        if holds(middle) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    low
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_types::genesis::{Ordering, ProofOfWork};
    use synod_types::{B256, BlockHash};

    use super::*;

    const BITS: u32 = 0x1f7f_ffff;

    fn rules() -> Rules {
        let parameters =
            ProofOfWork { half_life_seconds: 100, ..ProofOfWork::of_new_network(Ordering::Pow, BITS) };
        let parent = BlockHash::default();
        let genesis =
            Header { version: 1, parent, commitment: B256::ZERO, time: 1_000, bits: BITS, nonce: 0 };
        Rules::new(&parameters, &genesis).unwrap()
    }

    /// Mines the block at `height` for a parent whose timestamp counts as `counted_time`.
    fn mine(height: u64, time: u32, counted_time: u32) -> Header {
        let target = rules().asert.next_target(height - 1, counted_time);
        let unsolved = Header { time, bits: target.to_compact(), ..*rules().genesis.header() };
        let mut candidates = (0..).map(|nonce| Header { nonce, ..unsolved });
        candidates.find(|header| check_work(&HashedHeader::new(*header), rules().limit()).is_ok()).unwrap()
    }

    /// Four blocks, with a pause of 10,000 s before the second and before the fourth. 100 s of each count.
    fn blocks() -> Vec<Header> {
        vec![mine(1, 1_002, 1_000), mine(2, 11_002, 1_002), mine(3, 11_004, 1_102), mine(4, 21_004, 1_104)]
    }

    /// Checks the blocks after the first `skipped` ones, and then the fifth block.
    fn check(skipped: usize, fifth: Header) -> Result<(), HeaderError> {
        let mut chain = MinedChain::at_genesis(rules());
        if skipped > 0 {
            chain.skip_unknown_headers();
        }
        for (height, header) in blocks().iter().enumerate().skip(skipped) {
            chain.check(header, height as u64).unwrap();
            chain.push(header.time);
        }
        chain.check(&fifth, 4)
    }

    #[test]
    fn pow_15_difficulty_after_a_pause_is_verified_wherever_the_archive_begins() {
        for skipped in 0..=2 {
            assert_eq!(check(skipped, mine(5, 21_006, 1_204)), Ok(()));
            for counted_time in [1_203, 1_205, 21_004] {
                let result = check(skipped, mine(5, 21_006, counted_time));
                assert_matches!(result, Err(HeaderError::WrongBits { .. }), "{skipped} {counted_time}");
            }
        }
    }
}
