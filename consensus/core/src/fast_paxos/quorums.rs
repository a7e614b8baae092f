//! Computes Fast Paxos's classic and fast quorum sizes (FPX-1).

use synod_types::mutant;

use super::messages::Round;
use crate::committee::Committee;

/// The sizes of a committee's quorums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    /// The number of members, N.
    pub members: usize,
    /// The quorum size for phase 1 and for classic rounds, N − F.
    pub classic: usize,
    /// The quorum size for fast rounds, N − E.
    pub fast: usize,
}

impl Quorums {
    /// Computes the quorum sizes for N members that tolerate F crashes. E, the number of failures that a fast
    /// round tolerates, is the largest value with N > 2E + F (FPX-1).
    ///
    /// # Panics
    /// Panics if two quorums might be disjoint, or if a fast quorum would be smaller than a classic quorum.
    pub fn new(members: usize, faults: usize) -> Self {
        assert!(members > 2 * faults, "any two classic quorums share a member");
        let silent = (members - faults - 1) / 2;
        assert!(members > 2 * silent + faults, "two fast quorums and a classic one share a member");
        assert!(silent <= faults, "a fast quorum is a classic one");
        let fast = if mutant!("fpx-1-majority") { members / 2 + 1 } else { members - silent };
        Self { members, classic: members - faults, fast }
    }

    /// Returns the quorum sizes for a committee.
    pub fn of(committee: &Committee) -> Self {
        Self::new(committee.len(), committee.faults())
    }

    /// Returns the number of matching votes needed to choose a value in `round`.
    pub fn of_round(&self, round: Round) -> usize {
        if round.is_classic { self.classic } else { self.fast }
    }
}
