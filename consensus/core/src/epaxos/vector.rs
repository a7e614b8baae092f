//! Represents sets of instances compactly as vectors, with one number for each member's row (sequence) of
//! instances.

use serde::{Deserialize, Serialize};

use crate::committee::MemberIndex;

/// A vertex of the dependency graph: an instance, identified by its coordinator and sequence number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Vertex {
    /// The sequence number among the coordinator's instances, starting at 1.
    pub number: u64,
    /// The member that coordinates the instance.
    pub member: MemberIndex,
}

/// A set of instances, stored like a version vector: for each member, all instances up to a given number.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Vector(Vec<u64>);

impl Vector {
    /// Returns the empty set of instances for a committee of the given size.
    pub fn none(members: usize) -> Self {
        Self(vec![0; members])
    }

    /// Returns the number of entries, one per member.
    pub fn rows(&self) -> usize {
        self.0.len()
    }

    /// Returns the number of the last instance of `member` in this set, or 0 if the set has none.
    pub fn of(&self, member: MemberIndex) -> u64 {
        self.0.get(usize::from(member.0)).copied().unwrap_or(0)
    }

    /// Returns each member with the number of its last instance in this set.
    pub fn iter(&self) -> impl Iterator<Item = (MemberIndex, u64)> + '_ {
        (0..).map(MemberIndex).zip(self.0.iter().copied())
    }

    /// True if the vector includes the given instance.
    pub fn covers(&self, at: Vertex) -> bool {
        at.number <= self.of(at.member)
    }

    /// Whether `other` covers all instances that this vector covers.
    pub fn is_within(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(ours, theirs)| ours <= theirs)
    }

    /// Makes this set contain exactly the instances 1 to `number` of `member`.
    pub(super) fn set(&mut self, member: MemberIndex, number: u64) {
        if let Some(row) = self.0.get_mut(usize::from(member.0)) {
            *row = number;
        }
    }

    /// Adds an instance to this set, together with all earlier instances of the same member.
    pub(super) fn include_up_to(&mut self, at: Vertex) {
        self.set(at.member, at.number.max(self.of(at.member)));
    }

    /// Extends the vector to cover all instances that `other` covers.
    pub(super) fn join(&mut self, other: &Self) {
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours = (*ours).max(*theirs);
        }
    }
}

#[cfg(test)]
impl From<Vec<u64>> for Vector {
    fn from(rows: Vec<u64>) -> Self {
        Self(rows)
    }
}
