//! Recognises deployed code, which differs from the compiler's output in its immutables and library addresses.

use std::ops::Range;

use alloy_primitives::{B256, keccak256};
use serde::{Deserialize, Serialize};

/// A fingerprint of a contract's runtime code that ignores the bytes which a deployment fills in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodePattern {
    length: usize,
    /// The ranges that may hold any bytes, in ascending order and without overlaps.
    variable: Box<[Range<usize>]>,
    /// The Keccak-256 hash of the other bytes.
    hash: B256,
}

impl CodePattern {
    /// Returns `None` if the ranges overlap, exceed the code, or leave no byte to compare.
    pub fn new(code: &[u8], mut variable: Vec<Range<usize>>) -> Option<Self> {
        variable.sort_by_key(|range| range.start);
        variable.dedup();
        Some(Self {
            length: code.len(),
            hash: hash_of_fixed_bytes(code, &variable)?,
            variable: variable.into(),
        })
    }

    /// Returns true if `code` can be a deployment of this contract. Empty code matches nothing.
    pub fn matches(&self, code: &[u8]) -> bool {
        code.len() == self.length && hash_of_fixed_bytes(code, &self.variable) == Some(self.hash)
    }
}

fn hash_of_fixed_bytes(code: &[u8], variable: &[Range<usize>]) -> Option<B256> {
    let mut fixed = Vec::new();
    let mut position = 0;
    for range in variable {
        if range.is_empty() {
            return None;
        }
        fixed.extend_from_slice(code.get(position..range.start)?);
        position = range.end;
    }
    fixed.extend_from_slice(code.get(position..)?);
    if fixed.is_empty() { None } else { Some(keccak256(fixed)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_variable_bytes_may_differ() {
        let pattern = CodePattern::new(b"a..b.c", vec![4..5, 1..3]).unwrap();
        assert!(pattern.matches(b"aXYbZc"));
        for other in ["X..b.c", "a..X.c", "a..b.X", "a..b.cc", ""] {
            assert!(!pattern.matches(other.as_bytes()), "{other}");
        }
    }

    #[test]
    fn a_pattern_needs_fixed_bytes_and_valid_ranges() {
        assert_eq!(CodePattern::new(b"", Vec::new()), None);
        for variable in [[0..2, 2..4], [0..2, 1..3], [0..1, 3..5]] {
            assert_eq!(CodePattern::new(b"abcd", variable.to_vec()), None);
        }
    }
}
