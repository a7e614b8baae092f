//! Describes parts of a trie as sorted lists of leaves and subtree hashes, the form in which they are stored.

use serde::{Deserialize, Serialize};
use synod_types::codec::fixed;
use synod_types::{B256, U256};

use super::{Leaf, bit, first_difference};

/// The first `length` bits of a trie key, padded with zeros.
///
/// No two hashed keys share their first 248 bits, so a prefix never uses its last byte. The trie stores the
/// length in that byte when it needs to fit a prefix into a key field.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Prefix {
    #[serde(with = "fixed")]
    pub(crate) bits: B256,
    pub(crate) length: u8,
}

impl Prefix {
    pub(crate) fn of(key: &B256, length: u8) -> Self {
        let mut bits = B256::ZERO;
        let whole = usize::from(length / 8);
        bits[..whole].copy_from_slice(&key[..whole]);
        bits[whole] = key[whole] & !(0xff >> (length % 8));
        Self { bits, length }
    }

    pub(crate) fn covers(&self, key: &B256) -> bool {
        let whole = usize::from(self.length / 8);
        key[whole] & !(0xff >> (self.length % 8)) == self.bits[whole]
            && (0..whole).all(|at| key[at] == self.bits[at])
    }

    /// Returns the lowest key above all keys with this prefix, or `None` if there is none.
    pub(crate) fn first_key_after(&self) -> Option<B256> {
        let last_key = U256::from_be_bytes(self.bits.0) | (U256::MAX >> usize::from(self.length));
        last_key.checked_add(U256::ONE).map(B256::from)
    }

    /// Returns the leading bytes that contain the prefix's bits.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bits[..usize::from(self.length.div_ceil(8))]
    }

    /// Returns the two prefixes that extend this prefix by a 0 bit and by a 1 bit.
    pub(crate) fn halves(self) -> [Self; 2] {
        let left = Self { length: self.length + 1, ..self };
        let mut right = left;
        right.bits[usize::from(self.length / 8)] |= 0x80 >> (self.length % 8);
        [left, right]
    }
}

/// A part of the trie: either a single leaf, or a subtree that is known only by its key prefix and hash. In a
/// list, these parts are sorted by key and do not overlap.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Piece {
    Leaf(Leaf),
    /// A non-empty, unloaded subtree, given by its key prefix and root hash.
    Cold(Prefix, B256),
}

impl Piece {
    /// Returns the element that represents this piece in the trie's array of leaves.
    pub(super) fn to_leaf(self) -> Leaf {
        match self {
            Self::Leaf(leaf) => leaf,
            Self::Cold(Prefix { mut bits, length }, hash) => {
                bits[31] = length;
                Leaf { key: bits, value: hash }
            }
        }
    }

    pub(crate) fn key(&self) -> &B256 {
        match self {
            Self::Leaf(leaf) => &leaf.key,
            Self::Cold(prefix, _) => &prefix.bits,
        }
    }

    pub(super) fn hash(&self) -> B256 {
        match self {
            Self::Leaf(leaf) => leaf.hash(),
            Self::Cold(_, hash) => *hash,
        }
    }
}

/// Splits a sorted list of leaves and subtrees in two, at the first bit in which their keys differ. Returns
/// the bit's index and both sides, or `None` if the list has fewer than two elements.
pub(super) fn split(pieces: &[Piece]) -> Option<(u8, &[Piece], &[Piece])> {
    let [first, .., last] = pieces else { return None };
    let depth = first_difference(first.key(), last.key());
    let (left, right) = pieces.split_at(pieces.partition_point(|piece| bit(piece.key(), depth) == 0));
    Some((depth, left, right))
}
