//! Computes EPaxos's classic and fast quorum sizes (EPX-1).

use std::ops::RangeInclusive;

use synod_types::mutant;

use crate::committee::Committee;

/// The committee sizes that the CLI allows for EPaxos. The fast path needs all members but one, so slow
/// members set the pace, and a leader-based protocol suits larger committees better.
pub const SIZES: RangeInclusive<usize> = 3..=7;

/// The sizes of a committee's quorums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    /// The number of members, n.
    pub members: usize,
    /// The classic quorum size, n − f, which is used everywhere except on the fast path.
    pub classic: usize,
    /// The fast quorum size, n − e: the number of members that must agree with the coordinator's dependencies
    /// for a fast-path commit.
    pub fast: usize,
}

impl Quorums {
    /// Computes the quorum sizes for `members` members that tolerate `faults` crashes. The fast path works
    /// even if one member is silent.
    ///
    /// With e = 1, a recovery proposes the original value again only if n − f − 1 members report exactly the
    /// coordinator's dependencies. Together with the coordinator, they form a classic quorum, which
    /// intersects the quorum of every other instance. Of two interfering instances, at least one therefore
    /// depends on the other, and recovery needs no further validation round.
    ///
    /// # Panics
    /// Panics if `members <= 2 * faults`, because two quorums might then be disjoint.
    pub fn new(members: usize, faults: usize) -> Self {
        assert!(members > 2 * faults, "any two quorums share a member");
        let silent = faults.min(1);
        let classic = members - faults;
        let fast = if mutant!("epx-6-classic-quorum") { classic } else { members - silent };
        Self { members, classic, fast }
    }

    /// Returns the quorum sizes for a committee.
    pub fn of(committee: &Committee) -> Self {
        Self::new(committee.len(), committee.faults())
    }

    /// Returns how many members of a recovery quorum must report the coordinator's dependencies for a
    /// fast-path commit to have been possible.
    pub fn recovering(&self) -> usize {
        (self.classic + self.fast).saturating_sub(self.members).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epx_1_quorum_sizes_are_as_specified_for_three_to_seven_members() {
        let sizes = |members: usize| {
            let Quorums { classic, fast, .. } = Quorums::new(members, (members - 1) / 2);
            (classic, fast)
        };
        assert_eq!([3, 4, 5, 6, 7].map(sizes), [(2, 2), (3, 3), (3, 4), (4, 5), (4, 6)]);
        for members in 1..=64 {
            let faults = (members - 1) / 2;
            let quorums = Quorums::new(members, faults);
            let silent = members - quorums.fast;
            assert!(members >= (2 * silent + faults).saturating_sub(1).max(2 * faults + 1), "n = {members}");
            assert!(faults == 0 || 2 * (quorums.recovering() + 1) > members, "n = {members}");
        }
    }
}
