//! Supports tries that are only partly loaded into memory.
//!
//! A *cold* link takes the place of a leaf, and represents an unloaded subtree by its key prefix and hash.
//! Before a batch is applied, [`Trie::warm`] loads the cold links on the batch's paths, and verifies the
//! loaded data against their hashes. A subtree behind a cold link is therefore always unchanged since it was
//! stored.

use serde::{Deserialize, Serialize};
use synod_types::B256;
use synod_types::codec::fixed;

use super::proof::{End, Proof, Step};
use super::{Leaf, Link, Node, Slot, Trie, bit, first_difference, hash};

/// Decides how much of a subtree stays in memory when it is loaded from disk. If it has at most this many
/// leaves and child subtrees, only the path to the requested key is kept. Loading and hashing such a small
/// subtree again is cheaper than keeping it.
const FEW_PIECES: usize = 32;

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
    fn key(&self) -> &B256 {
        match self {
            Self::Leaf(leaf) => &leaf.key,
            Self::Cold(prefix, _) => &prefix.bits,
        }
    }

    fn hash(&self) -> B256 {
        match self {
            Self::Leaf(leaf) => leaf.hash(),
            Self::Cold(_, hash) => *hash,
        }
    }
}

/// Returns the Merkle root of sorted leaves and subtrees, or `None` if `pieces` is empty.
pub(crate) fn root_of(pieces: &[Piece]) -> Option<B256> {
    let Some((depth, left, right)) = split(pieces) else { return pieces.first().map(Piece::hash) };
    Some(hash::inner_hash(depth, &root_of(left)?, &root_of(right)?))
}

/// Splits a sorted list of leaves and subtrees in two, at the first bit in which their keys differ. Returns
/// the bit's index and both sides, or `None` if the list has fewer than two elements.
fn split(pieces: &[Piece]) -> Option<(u8, &[Piece], &[Piece])> {
    let [first, .., last] = pieces else { return None };
    let depth = first_difference(first.key(), last.key());
    let (left, right) = pieces.split_at(pieces.partition_point(|piece| bit(piece.key(), depth) == 0));
    Some((depth, left, right))
}

/// The on-disk source of a trie's unloaded subtrees. Its methods unwind on failure instead of returning
/// errors.
pub(crate) trait ColdPart {
    /// Loads the subtree at `prefix` from disk, as a list of leaves and of hashes of smaller subtrees. Parts
    /// that are not on the path to `key` may be returned only as hashes.
    fn below(&self, prefix: Prefix, key: &B256) -> Vec<Piece>;

    /// Reports that loaded data does not match its expected hash, and unwinds.
    fn differs(&self) -> !;
}

impl Trie {
    /// Creates a trie with the given root hash and no loaded nodes.
    pub(crate) fn cold(root: B256) -> Self {
        let mut trie = Self { root_hash: root, is_partial: true, ..Self::default() };
        trie.root = Some(trie.add(&Piece::Cold(Prefix::default(), root)));
        trie
    }

    /// Loads the paths to `keys` from `stored` into memory.
    pub(crate) fn warm<'a>(&mut self, keys: impl Iterator<Item = &'a B256>, stored: &dyn ColdPart) {
        let Some(_) = self.root.filter(|_| self.is_partial) else { return };
        for key in keys {
            let mut slot = Slot::Root;
            let mut link = self.root.expect("loading removes nothing");
            loop {
                if !link.is_leaf() {
                    let node = link.index();
                    let side = bit(key, self.nodes[link.index()].depth);
                    slot = Slot::Child { node, side };
                    link = self.nodes[node].children[side];
                    continue;
                }
                match self.piece(link) {
                    Piece::Cold(prefix, hash) if prefix.covers(key) => {
                        self.free_leaves.push(link.index() as u32);
                        link = self.load(prefix, hash, key, stored);
                        self.set_link(slot, link);
                    }
                    _ => break,
                }
            }
        }
    }

    /// Returns a copy of the trie that keeps only the paths to `keys` in memory, and replaces other subtrees
    /// with their hashes. `keys` must include every key whose change is not yet on disk.
    pub(crate) fn cooled(&self, keys: &[B256]) -> Self {
        let mut copy = Self { root_hash: self.root_hash, is_partial: true, ..Self::default() };
        copy.root = self.root.map(|root| copy.take(self, root, self.root_hash, &mut keys.to_vec()));
        copy
    }

    /// Returns a proof like [`Trie::prove`], temporarily loading any missing parts of the path from `stored`.
    pub(crate) fn prove_through(&self, key: &B256, stored: &dyn ColdPart) -> Proof {
        let (mut steps, Some(mut link)) = (Vec::new(), self.root) else { return self.prove(key) };
        while !link.is_leaf() {
            let node = &self.nodes[link.index()];
            let hashes = &self.hashes[link.index()];
            let side = bit(key, node.depth);
            steps.push(Step { depth: node.depth, sibling: hashes[1 - side] });
            link = node.children[side];
        }
        match self.piece(link) {
            Piece::Leaf(leaf) => Proof { steps, end: Some(End { key: leaf.key, value_hash: leaf.value }) },
            Piece::Cold(prefix, hash) => {
                let mut below = Self::default();
                below.root = Some(below.load(prefix, hash, key, stored));
                let rest = below.prove_through(key, stored);
                Proof { steps: [steps, rest.steps].concat(), end: rest.end }
            }
        }
    }

    fn take(&mut self, from: &Self, link: Link, hash: B256, keys: &mut [B256]) -> Link {
        if link.is_leaf() {
            return self.add(&from.piece(link));
        }
        let Node { children, depth } = from.nodes[link.index()];
        let hashes = from.hashes[link.index()];
        if keys.is_empty() {
            let mut lowest = link;
            while !lowest.is_leaf() {
                lowest = from.nodes[lowest.index()].children[0];
            }
            return self.add(&Piece::Cold(Prefix::of(from.piece(lowest).key(), depth), hash));
        }
        // A removed key may not share this node's prefix, so even sorted keys need not be ordered by this
        // bit.
        keys.sort_unstable_by_key(|key| bit(key, depth));
        let (left, right) = keys.split_at_mut(keys.partition_point(|key| bit(key, depth) == 0));
        let left = self.take(from, children[0], hashes[0], left);
        let right = self.take(from, children[1], hashes[1], right);
        self.new_node(Node { children: [left, right], depth }, hashes)
    }

    fn load(&mut self, prefix: Prefix, hash: B256, key: &B256, stored: &dyn ColdPart) -> Link {
        let pieces = stored.below(prefix, key);
        match self.graft(&pieces, Some(key).filter(|_| pieces.len() <= FEW_PIECES)) {
            Some((link, found)) if found == hash => link,
            _ => stored.differs(),
        }
    }

    /// Builds a subtree from `pieces`, and returns its link and hash. If `key` is given, subtrees off its
    /// path are kept only as hashes.
    fn graft(&mut self, pieces: &[Piece], key: Option<&B256>) -> Option<(Link, B256)> {
        let Some((depth, left, right)) = split(pieces) else {
            return pieces.first().map(|piece| (self.add(piece), piece.hash()));
        };
        let mut graft = |side: usize, pieces: &[Piece]| match key {
            Some(key) if bit(key, depth) != side && pieces.len() > 1 => {
                self.graft(&[Piece::Cold(Prefix::of(pieces[0].key(), depth + 1), root_of(pieces)?)], None)
            }
            _ => self.graft(pieces, key),
        };
        let left = graft(0, left)?;
        let right = graft(1, right)?;
        let link = self.new_node(Node { children: [left.0, right.0], depth }, [left.1, right.1]);
        Some((link, hash::inner_hash(depth, &left.1, &right.1)))
    }

    fn add(&mut self, piece: &Piece) -> Link {
        match *piece {
            Piece::Leaf(leaf) => self.new_leaf(leaf),
            Piece::Cold(Prefix { mut bits, length }, hash) => {
                bits[31] = length;
                self.new_leaf(Leaf { key: bits, value: hash }).cold()
            }
        }
    }

    fn piece(&self, link: Link) -> Piece {
        let leaf = self.leaves[link.index()];
        match link.is_cold() {
            true => Piece::Cold(Prefix::of(&leaf.key, leaf.key[31]), leaf.value),
            false => Piece::Leaf(leaf),
        }
    }
}
