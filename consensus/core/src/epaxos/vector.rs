//! Vectors: one number for each member's row of instances.

use serde::{Deserialize, Serialize};

use crate::committee::MemberIndex;

/// An instance's position among those of its kind: a member's row, and a number in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Vertex {
    /// The number in the row, from 1.
    pub number: u64,
    /// The member whose row it is.
    pub member: MemberIndex,
}

/// All instances up to a number in each member's row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Vector(Vec<u64>);

impl Vector {
    /// Covers no instance.
    pub fn none(members: usize) -> Self {
        Self(vec![0; members])
    }

    /// The number of rows.
    pub fn rows(&self) -> usize {
        self.0.len()
    }

    /// The last number that it covers in a row.
    pub fn of(&self, member: MemberIndex) -> u64 {
        self.0.get(usize::from(member.0)).copied().unwrap_or(0)
    }

    /// All rows, with the last number covered in each.
    pub fn iter(&self) -> impl Iterator<Item = (MemberIndex, u64)> + '_ {
        (0..).map(MemberIndex).zip(self.0.iter().copied())
    }

    /// Whether it covers an instance.
    pub fn covers(&self, at: Vertex) -> bool {
        at.number <= self.of(at.member)
    }

    /// Whether `other` covers all instances that this vector covers.
    pub fn is_within(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(ours, theirs)| ours <= theirs)
    }

    /// Sets one row.
    pub(super) fn set(&mut self, member: MemberIndex, number: u64) {
        if let Some(row) = self.0.get_mut(usize::from(member.0)) {
            *row = number;
        }
    }

    /// Extends the vector to cover an instance.
    pub(super) fn raise(&mut self, at: Vertex) {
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
