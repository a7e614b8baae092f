//! The sizes of quorums (FPX-1).

use synod_types::mutant;

use super::messages::Round;
use crate::committee::Committee;

/// The sizes of a committee's quorums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    /// N.
    pub members: usize,
    /// N − F: for phase 1, and for classic rounds.
    pub classic: usize,
    /// N − E: for fast rounds.
    pub fast: usize,
}

impl Quorums {
    /// The quorums of N members that tolerate F crashes. E is as large as FPX-1 allows.
    ///
    /// # Panics
    /// If two quorums might share no member.
    pub fn new(members: usize, faults: usize) -> Self {
        assert!(members > 2 * faults, "any two classic quorums share a member");
        let silent = (members - faults - 1) / 2;
        assert!(members > 2 * silent + faults, "two fast quorums and a classic one share a member");
        assert!(silent <= faults, "a fast quorum is a classic one");
        let fast = if mutant!("fpx-1-majority") { members / 2 + 1 } else { members - silent };
        Self { members, classic: members - faults, fast }
    }

    /// The quorums of a committee.
    pub fn of(committee: &Committee) -> Self {
        Self::new(committee.len(), committee.faults())
    }

    /// The number of equal votes that decide in a round.
    pub fn of_round(&self, round: Round) -> usize {
        if round.is_classic { self.classic } else { self.fast }
    }
}
