//! Tracks the ranges of blocks that this process has attested.
//!
//! A member attests the blocks that it decides through consensus, but not those that it fetches from peers.
//! Each block is recorded before its attestation is signed, so no certificate can contain a signature by this
//! process outside these ranges.

use std::ops::RangeInclusive;

use super::is_mutant;
use super::rule::AttestationPosition;

/// The maximum number of height ranges used to remember which blocks this process has signed (attested). A
/// new range starts with each epoch, and after each stretch of blocks that were fetched from peers instead of
/// signed.
const RANGE_LIMIT: usize = 1_024;

/// The disjoint ranges of blocks that this process has attested, in ascending order.
#[derive(Debug, Default)]
pub(super) struct AttestedRanges(Vec<RangeInclusive<AttestationPosition>>);

impl AttestedRanges {
    /// Records that this process signs the block at the given epoch and height. Blocks must be recorded in
    /// ascending order, and the last one may be repeated.
    pub(super) fn record(&mut self, position: AttestationPosition) {
        let is_full = self.0.len() >= RANGE_LIMIT;
        match self.0.last_mut() {
            // Merging ranges can hide evidence, but cannot cause a false alarm. Keep the oldest gaps, because
            // they reveal a restored backup.
            Some(last) if is_full || is_contiguous(*last.end(), position) => *last = *last.start()..=position,
            _ => self.0.push(position..=position),
        }
    }

    /// Returns true if this process may have signed the block at the given epoch and height.
    pub(super) fn contains(&self, position: AttestationPosition) -> bool {
        let index = self.0.partition_point(|range| *range.end() < position);
        self.0
            .get(index)
            .is_some_and(|range| range.contains(&position) || is_mutant("gen-3-fetched-blocks-count"))
    }
}

fn is_contiguous(
    (last_epoch, last_height): AttestationPosition,
    (epoch, height): AttestationPosition,
) -> bool {
    epoch == last_epoch && height.0 <= last_height.0.saturating_add(1)
}

#[cfg(test)]
mod tests {
    use synod_types::{Epoch, Height};

    use super::*;

    #[test]
    fn a_full_list_keeps_every_attested_block_and_its_oldest_gaps() {
        let mut ranges = AttestedRanges::default();
        let places: Vec<AttestationPosition> =
            (1..3_000).map(|number| (Epoch(number / 700), Height(2 * number))).collect();
        for position in &places {
            ranges.record(*position);
        }
        assert_eq!(ranges.0.len(), RANGE_LIMIT);
        assert!(places.iter().all(|position| ranges.contains(*position)));
        assert!(!ranges.contains((Epoch(0), Height(3))));
    }
}
