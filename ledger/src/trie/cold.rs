//! Supports tries that are only partly loaded into memory.
//!
//! A *cold* link takes the place of a leaf, and represents an unloaded subtree by its key prefix and hash.
//! The cold links on a batch's paths are loaded before the batch is applied. A subtree behind a cold link is
//! therefore always unchanged since it was stored.
//!
//! Loading has three steps: [`Trie::gaps`] finds the cold links, [`Subtrees::load`] reads and hashes their
//! subtrees, and [`Trie::graft`] attaches them. The trie may change in any way between these steps, because a
//! subtree only ever replaces a cold link that has the subtree's own hash.

use synod_types::{B256, mutant};

use super::forest::{Forest, ForestNode, HashedForest};
use super::piece::{Piece, Prefix};
use super::proof::{End, Proof, Step};
use super::{Leaf, Link, Slot, Trie, bit, trie_sort_key};

/// Decides how much of a subtree stays in memory when it is loaded from disk. If it has at most this many
/// leaves and child subtrees, only the path to the requested key is kept. Loading and hashing such a small
/// subtree again is cheaper than keeping it.
const FEW_PIECES: usize = 32;

/// The on-disk source of a trie's unloaded subtrees. Its methods unwind on failure instead of returning
/// errors.
pub(crate) trait ColdPart {
    /// Loads the subtree of each gap from disk, and passes it to `each` as a list of leaves and of hashes of
    /// smaller subtrees. Parts that are not on the path to the gap's key may be given only as hashes.
    fn below(&self, gaps: &[Gap], each: &mut dyn FnMut(Gap, &[Piece]));

    /// Reports that loaded data does not match its expected hash, and unwinds.
    fn differs(&self) -> !;
}

/// A cold link on the path to `key`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gap {
    pub(crate) key: B256,
    pub(crate) prefix: Prefix,
    hash: B256,
}

/// Subtrees that were read from disk and hashed, but are not part of a trie yet.
pub(crate) struct Subtrees {
    forest: HashedForest,
    loaded: Vec<Subtree>,
    /// The keys of all gaps, including those that share a subtree with another key.
    keys: Vec<B256>,
}

struct Subtree {
    gap: Gap,
    /// The subtree's root node in the forest.
    root: usize,
    /// True if only the path to the gap's key is worth keeping in memory.
    is_small: bool,
}

impl Subtrees {
    /// Reads the subtrees of `gaps` from `stored`, and verifies them against the gaps' hashes.
    pub(crate) fn load(mut gaps: Vec<Gap>, stored: &dyn ColdPart) -> Self {
        let keys = gaps.iter().map(|gap| gap.key).collect();
        gaps.dedup_by_key(|gap| gap.prefix);
        let mut forest = Forest::with_capacity(gaps.len() * FEW_PIECES / 2);
        let mut loaded = Vec::with_capacity(gaps.len());
        stored.below(&gaps, &mut |gap, pieces| {
            let Some(root) = forest.add(pieces) else { stored.differs() };
            loaded.push(Subtree { gap, root, is_small: pieces.len() <= FEW_PIECES });
        });
        let forest = forest.hashed();
        if loaded.iter().any(|subtree| forest.hash(subtree.root) != subtree.gap.hash) {
            stored.differs();
        }
        Self { forest, loaded, keys }
    }

    /// Builds the whole subtrees of the sorted `gaps` from sorted `leaves`. The leaves may be outdated or
    /// incomplete, because [`Trie::graft`] skips a subtree that does not have its cold link's hash.
    pub(crate) fn of_leaves(mut gaps: Vec<Gap>, leaves: &[Leaf]) -> Self {
        gaps.dedup_by_key(|gap| gap.prefix);
        let pieces: Vec<_> = leaves.iter().copied().map(Piece::Leaf).collect();
        let mut forest = Forest::with_capacity(pieces.len());
        let mut loaded = Vec::with_capacity(gaps.len());
        for gap in gaps {
            let first =
                leaves.partition_point(|leaf| trie_sort_key(&leaf.key) < trie_sort_key(&gap.prefix.bits));
            let count = leaves[first..].partition_point(|leaf| gap.prefix.covers(&leaf.key));
            if let Some(root) = forest.add(&pieces[first..first + count]) {
                loaded.push(Subtree { gap, root, is_small: false });
            }
        }
        Self { forest: forest.hashed(), loaded, keys: Vec::new() }
    }
}

impl Trie {
    /// Creates a trie with the given root hash and no loaded nodes.
    pub(crate) fn cold(root: B256) -> Self {
        let mut trie = Self { root_hash: root, ..Self::default() };
        trie.root = Some(trie.add(&Piece::Cold(Prefix::default(), root)));
        trie
    }

    /// Returns true if some subtrees are not loaded.
    pub(crate) fn is_partial(&self) -> bool {
        self.cold_links > 0
    }

    /// Returns the cold links on the paths to `keys`, and marks the paths as used.
    pub(crate) fn gaps(&mut self, keys: &[B256]) -> Vec<Gap> {
        let gap = |key| {
            let (_, link) = self.descend(key)?;
            self.gap_at(link, key)
        };
        keys.iter().filter_map(gap).collect()
    }

    /// Attaches the subtrees whose cold links still exist, and returns the gaps that remain on their paths.
    pub(crate) fn graft(&mut self, subtrees: &Subtrees) -> Vec<Gap> {
        let Subtrees { forest, loaded, keys } = subtrees;
        for Subtree { gap, root, is_small } in loaded {
            let Some((slot, link)) = self.descend(&gap.key) else { continue };
            let Piece::Cold(prefix, hash) = self.piece(link) else { continue };
            let is_current = hash == forest.hash(*root) || mutant!("prefetch-stale-subtree");
            if prefix == gap.prefix && is_current {
                self.free_leaves.push(link.index() as u32);
                self.cold_links -= 1;
                let copy = self.import_subtree(forest, *root, is_small.then_some(&gap.key));
                self.set_link(slot, copy);
            }
        }
        self.gaps(keys)
    }

    /// Returns a proof like [`Trie::prove`], temporarily loading any missing parts of the path from `stored`.
    pub(crate) fn prove_with_stored_nodes(&self, key: &B256, stored: &dyn ColdPart) -> Proof {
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
                let subtrees = Subtrees::load(vec![Gap { key: *key, prefix, hash }], stored);
                let mut below = Self::default();
                below.root = Some(below.import_subtree(&subtrees.forest, subtrees.loaded[0].root, Some(key)));
                let rest = below.prove_with_stored_nodes(key, stored);
                Proof { steps: [steps, rest.steps].concat(), end: rest.end }
            }
        }
    }

    /// Returns the gap at the leaf link `link`, if it is a cold link whose subtree may contain `key`.
    pub(super) fn gap_at(&self, link: Link, key: &B256) -> Option<Gap> {
        if !link.is_cold() {
            return None;
        }
        match self.piece(link) {
            Piece::Cold(prefix, hash) if prefix.covers(key) => Some(Gap { key: *key, prefix, hash }),
            _ => None,
        }
    }

    /// Follows the path to `key` to a leaf or a cold link, and marks its nodes as used.
    fn descend(&mut self, key: &B256) -> Option<(Slot, Link)> {
        let mut slot = Slot::Root;
        let mut link = self.root?;
        while !link.is_leaf() {
            let node = &mut self.nodes[link.index()];
            node.used_at = self.clock;
            let side = bit(key, node.depth);
            slot = Slot::Child { node: link.index(), side };
            link = node.children[side];
        }
        Some((slot, link))
    }

    /// Copies the subtree at `node` from `forest`, and returns its link. If `key` is given, subtrees off its
    /// path are kept only as hashes.
    fn import_subtree(&mut self, forest: &HashedForest, node: usize, key: Option<&B256>) -> Link {
        let (depth, children) = match forest.node(node) {
            ForestNode::Piece(piece) => return self.add(piece),
            ForestNode::Inner { depth, children } => (*depth, *children),
        };
        let links = [0, 1].map(|side| {
            let child = children[side];
            let is_off_path = key.is_some_and(|key| bit(key, depth) != side);
            if is_off_path && matches!(forest.node(child), ForestNode::Inner { .. }) {
                self.add(&Piece::Cold(Prefix::of(forest.first_key(child), depth + 1), forest.hash(child)))
            } else {
                self.import_subtree(forest, child, key)
            }
        });
        let link = self.new_node(links, depth, children.map(|child| forest.hash(child)));
        // The node counts as old until a path passes through it, so that eviction keeps only the used paths.
        self.nodes[link.index()].used_at = self.clock.wrapping_sub(u16::MAX / 2);
        link
    }

    fn add(&mut self, piece: &Piece) -> Link {
        let link = self.new_leaf(piece.to_leaf());
        if let Piece::Leaf(_) = piece {
            return link;
        }
        self.cold_links += 1;
        link.cold()
    }

    fn piece(&self, link: Link) -> Piece {
        let leaf = self.leaves[link.index()];
        if link.is_cold() {
            Piece::Cold(Prefix::of(&leaf.key, leaf.key[31]), leaf.value)
        } else {
            Piece::Leaf(leaf)
        }
    }
}
