//! Computes a trie's root from a stream of leaves in key order, so that each chunk of a large state can be
//! verified on arrival.
//!
//! The path from the root to a leaf divides the tree into a left part, the leaf, and a right part. A verifier
//! that has all leaves up to this leaf can compute the left siblings along the path. The few right siblings
//! are sent as a proof ([`Sibling`]). If together they produce the root, the received leaves are exactly the
//! first leaves of the tree. This holds because a node's hash covers its depth and both children, and a
//! leaf's hash covers its whole key and value.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use synod_types::B256;
use synod_types::codec::fixed;

use super::{Leaf, first_difference, hash};

/// The sibling subtree at one node of a Merkle path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The index of the key bit at which the node splits.
    pub depth: u8,
    /// The root hash of the sibling subtree.
    #[serde(with = "fixed")]
    pub hash: B256,
}

/// A streaming Merkle root calculator for leaves in ascending key order. It keeps only the latest leaf and
/// the left siblings on its path.
#[derive(Debug, Clone, Default)]
pub struct Spine {
    /// The left siblings on the path to the latest leaf, ordered from the root downwards.
    left: Vec<Sibling>,
    last: Option<Leaf>,
}

impl Spine {
    /// Adds the next leaf. Returns false, and ignores the leaf, if its key is not greater than the previous
    /// key.
    pub fn push(&mut self, leaf: Leaf) -> bool {
        let Some(last) = &self.last else {
            self.last = Some(leaf);
            return true;
        };
        if leaf.key <= last.key {
            return false;
        }
        let depth = first_difference(&last.key, &leaf.key);
        let mut hash = last.hash();
        while let Some(side) = self.left.pop_if(|side| side.depth > depth) {
            hash = hash::inner_hash(side.depth, &side.hash, &hash);
        }
        self.left.push(Sibling { depth, hash });
        self.last = Some(leaf);
        true
    }

    /// Computes the tree's root, or returns `None` if no leaf has been added. `right` holds the right
    /// siblings on the latest leaf's path, from the root downwards, and is empty for the tree's last leaf.
    pub fn root(&self, right: &[Sibling]) -> Option<B256> {
        let mut hash = self.last.as_ref()?.hash();
        let mut left = self.left.iter().rev().peekable();
        let mut right = right.iter().rev().peekable();
        loop {
            let is_left_deeper = match (left.peek(), right.peek()) {
                (None, None) => return Some(hash),
                (Some(left), Some(right)) => left.depth > right.depth,
                (left, _) => left.is_some(),
            };
            if is_left_deeper {
                hash = left.next().map_or(hash, |side| hash::inner_hash(side.depth, &side.hash, &hash));
            } else {
                hash = right.next().map_or(hash, |side| hash::inner_hash(side.depth, &hash, &side.hash));
            }
        }
    }
}

/// Computes the right siblings on each leaf's Merkle path, from a stream of leaves in descending key order.
#[derive(Debug, Clone, Default)]
pub struct Backward {
    right: Vec<Sibling>,
    last: Option<Leaf>,
}

impl Backward {
    /// Adds the next leaf in descending key order.
    ///
    /// # Panics
    /// Panics if the key is not less than the previous key.
    pub fn push(&mut self, leaf: Leaf) {
        if let Some(last) = &self.last {
            assert!(leaf.key < last.key, "leaves arrive in order");
            let depth = first_difference(&last.key, &leaf.key);
            let mut hash = last.hash();
            while let Some(side) = self.right.pop_if(|side| side.depth > depth) {
                hash = hash::inner_hash(side.depth, &hash, &side.hash);
            }
            self.right.push(Sibling { depth, hash });
        }
        self.last = Some(leaf);
    }

    /// Returns the right siblings on the path to the latest leaf, from the root downwards.
    pub fn right(&self) -> &[Sibling] {
        &self.right
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trie::Trie;
    use synod_types::hash::sha256;

    fn leaves(count: u8) -> Vec<Leaf> {
        let leaf = |number: u8| Leaf { key: sha256(&[&[number]]), value: B256::with_last_byte(number) };
        let mut leaves: Vec<Leaf> = (0..count).map(leaf).collect();
        leaves.sort_unstable_by_key(|leaf| leaf.key);
        leaves
    }

    /// Checks that every prefix of the leaves, together with its right siblings, produces the tree's root.
    #[test]
    fn every_prefix_of_the_leaves_and_its_right_siblings_give_the_root() {
        for count in 1..=40 {
            let leaves = leaves(count);
            let root = Trie::from_leaves(leaves.clone()).root();
            let mut backward = Backward::default();
            let mut rights = Vec::new();
            for leaf in leaves.iter().rev() {
                backward.push(*leaf);
                rights.push(backward.right().to_vec());
            }
            rights.reverse();
            let mut spine = Spine::default();
            assert_eq!(spine.root(&[]), None);
            for (leaf, right) in leaves.iter().zip(&rights) {
                assert!(spine.push(*leaf));
                assert_eq!(spine.root(right), Some(root), "{count} leaves");
            }
            assert_eq!(spine.root(&[]), Some(root));
        }
    }

    /// Checks that verification detects an omitted, changed, repeated or added leaf.
    #[test]
    fn a_tampered_prefix_of_the_leaves_does_not_give_the_root() {
        let leaves = leaves(24);
        let root = Trie::from_leaves(leaves.clone()).root();
        let proven = |shown: &[Leaf], right: &[Sibling]| {
            let mut spine = Spine::default();
            shown.iter().all(|leaf| spine.push(*leaf)) && spine.root(right) == Some(root)
        };
        let mut backward = Backward::default();
        leaves[11..].iter().rev().for_each(|leaf| backward.push(*leaf));
        let right = backward.right().to_vec();
        assert!(proven(&leaves[..12], &right));
        for at in 0..12 {
            let mut shown = leaves[..12].to_vec();
            shown[at].value.0[0] ^= 1;
            assert!(!proven(&shown, &right), "changed at {at}");
            let mut shown = leaves[..12].to_vec();
            shown.remove(at);
            assert!(!proven(&shown, &right), "without {at}");
            let mut shown = leaves[..12].to_vec();
            shown.insert(at, shown[at]);
            assert!(!proven(&shown, &right), "{at} twice");
        }
        assert!(!proven(&leaves[..13], &right) && !proven(&leaves[..12], &right[1..]));
        assert!(!proven(&[], &right));
    }
}

/// Computes the right siblings on the Merkle paths of selected (marked) leaves, in one pass over all leaves
/// in ascending order.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// The left sibling subtrees on the Merkle path of the last leaf added. Each comes with the indexes in
    /// `rights` of its leaves that need a proof.
    left: Vec<(Sibling, Range<usize>)>,
    /// The last leaf added, and the number of earlier leaves that were marked as needing a proof.
    last: Option<(Leaf, usize)>,
    /// The partial Merkle proof of each leaf that needs one: the right siblings found so far on its path,
    /// from the leaf upwards.
    rights: Vec<Vec<Sibling>>,
}

impl Marks {
    pub(crate) fn push(&mut self, leaf: Leaf, is_marked: bool) {
        if let Some((last, _)) = self.last {
            let depth = first_difference(&last.key, &leaf.key);
            let closed = self
                .finish_subtree(Some(depth))
                .map(|(hash, first)| (Sibling { depth, hash }, first..self.rights.len()));
            self.left.extend(closed);
        }
        self.last = Some((leaf, self.rights.len()));
        if is_marked {
            self.rights.push(Vec::new());
        }
    }

    /// Returns the Merkle root, and a proof for each leaf that was pushed with `is_marked`. A proof lists the
    /// right siblings on the leaf's path, from the root downwards.
    pub(crate) fn finish(mut self) -> Option<(B256, Vec<Vec<Sibling>>)> {
        let (root, _) = self.finish_subtree(None)?;
        self.rights.iter_mut().for_each(|right| right.reverse());
        Some((root, self.rights))
    }

    /// Completes the subtree below `depth` that ends with the last leaf added, by hashing its remaining inner
    /// nodes. Returns the subtree's hash, and the number of earlier leaves that need a proof.
    fn finish_subtree(&mut self, depth: Option<u8>) -> Option<(B256, usize)> {
        let (mut hash, mut first) = self.last.map(|(leaf, first)| (leaf.hash(), first))?;
        while let Some((side, marks)) = self.left.pop_if(|(side, _)| Some(side.depth) > depth) {
            first = marks.start;
            self.rights[marks].iter_mut().for_each(|right| right.push(Sibling { depth: side.depth, hash }));
            hash = hash::inner_hash(side.depth, &side.hash, &hash);
        }
        Some((hash, first))
    }
}
