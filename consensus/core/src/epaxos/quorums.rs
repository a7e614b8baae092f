//! The sizes of quorums (EPX-1).

use std::ops::RangeInclusive;

use synod_types::mutant;

use crate::committee::Committee;

/// The sizes of committees that the commands make. All members but one must agree to decide after one exchange,
/// so the slowest members set the pace, and a larger committee is better led by one.
pub const SIZES: RangeInclusive<usize> = 3..=7;

/// The sizes of a committee's quorums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    /// n.
    pub members: usize,
    /// n − f: the quorum for every step but the fast one.
    pub classic: usize,
    /// n − e: the members that must have the coordinator's dependencies for a commit after one exchange.
    pub fast: usize,
}

impl Quorums {
    /// The quorums of `members` that tolerate `faults` crashes. An instance can be committed after one
    /// exchange even if one member is silent.
    ///
    /// With e = 1, a recovery that may propose again finds n − f − 1 members with exactly the coordinator's
    /// dependencies. Together with the coordinator, they form a classic quorum, which shares a member with
    /// the quorum of every other instance. So of two instances that interfere, at least one depends on the
    /// other, and the recovery needs no further questions.
    ///
    /// # Panics
    /// If two quorums might share no member.
    pub fn new(members: usize, faults: usize) -> Self {
        assert!(members > 2 * faults, "any two quorums share a member");
        let silent = faults.min(1);
        let classic = members - faults;
        let fast = if mutant!("epx-6-classic-quorum") { classic } else { members - silent };
        Self { members, classic, fast }
    }

    /// The quorums of a committee.
    pub fn of(committee: &Committee) -> Self {
        Self::new(committee.len(), committee.faults())
    }

    /// How many members of a quorum must report the coordinator's dependencies, if the instance may have been
    /// committed after one exchange.
    pub fn recovering(&self) -> usize {
        (self.classic + self.fast).saturating_sub(self.members).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epx_1_the_quorums_of_three_to_seven_members() {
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
