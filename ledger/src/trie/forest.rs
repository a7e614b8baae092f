//! Builds and hashes many small subtrees together.
//!
//! Nodes of the same height do not depend on each other, so each level of all subtrees is hashed as one
//! batch, which fills the CPU's SIMD lanes.

use synod_types::B256;
use synod_types::hash::{compress_each, digest_of};

use super::hash;
use super::piece::{Piece, split};

/// The number of nodes that are hashed in one call, which is the number of SIMD lanes.
const BATCH: usize = 16;

/// Subtrees whose nodes are identified by their indexes.
#[derive(Default)]
pub(crate) struct Forest {
    nodes: Vec<ForestNode>,
    /// The nodes that need hashing, grouped by their distance from the furthest leaf below them.
    levels: Vec<Vec<usize>>,
}

pub(super) enum ForestNode {
    Piece(Piece),
    Inner { depth: u8, children: [usize; 2] },
}

/// A [`Forest`] with the hash of every node.
pub(crate) struct HashedForest {
    nodes: Vec<ForestNode>,
    hashes: Vec<B256>,
}

impl Forest {
    /// Creates a forest with space for subtrees that have `pieces` pieces in total.
    pub(crate) fn with_capacity(pieces: usize) -> Self {
        Self { nodes: Vec::with_capacity(2 * pieces), levels: Vec::new() }
    }

    /// Adds the subtree that consists of `pieces`. Returns its root node, or `None` if `pieces` is empty.
    pub(crate) fn add(&mut self, pieces: &[Piece]) -> Option<usize> {
        if pieces.is_empty() {
            return None;
        }
        self.nodes.reserve(2 * pieces.len());
        let (root, _) = self.build(pieces);
        Some(root)
    }

    /// Computes the hashes of all nodes.
    pub(crate) fn hashed(self) -> HashedForest {
        let known_hash = |node: &ForestNode| match node {
            ForestNode::Piece(Piece::Cold(_, hash)) => *hash,
            _ => B256::ZERO,
        };
        let mut hashes: Vec<B256> = self.nodes.iter().map(known_hash).collect();
        let mut states = Vec::with_capacity(BATCH);
        let mut contents = Vec::with_capacity(BATCH);
        for batch in self.levels.iter().flat_map(|level| level.chunks(BATCH)) {
            for &node in batch {
                match &self.nodes[node] {
                    ForestNode::Piece(Piece::Leaf(leaf)) => {
                        states.push(hash::leaf_midstate());
                        contents.push(hash::joined(&leaf.key, &leaf.value));
                    }
                    ForestNode::Inner { depth, children: [left, right] } => {
                        states.push(hash::inner_midstates()[usize::from(*depth)]);
                        contents.push(hash::joined(&hashes[*left], &hashes[*right]));
                    }
                    ForestNode::Piece(Piece::Cold(..)) => unreachable!("a cold piece is in no level"),
                }
            }
            compress_each(&mut states, &contents);
            contents.clear();
            for (&node, state) in batch.iter().zip(states.drain(..)) {
                hashes[node] = digest_of(state);
            }
        }
        HashedForest { nodes: self.nodes, hashes }
    }

    /// Adds the nodes of a non-empty subtree, and returns its root node and that node's level.
    fn build(&mut self, pieces: &[Piece]) -> (usize, usize) {
        let Some((depth, left, right)) = split(pieces) else {
            return (self.push(ForestNode::Piece(pieces[0]), 0), 0);
        };
        let (left, left_level) = self.build(left);
        let (right, right_level) = self.build(right);
        let level = left_level.max(right_level) + 1;
        (self.push(ForestNode::Inner { depth, children: [left, right] }, level), level)
    }

    fn push(&mut self, node: ForestNode, level: usize) -> usize {
        let index = self.nodes.len();
        if self.levels.len() == level {
            self.levels.push(Vec::with_capacity(32));
        }
        if !matches!(node, ForestNode::Piece(Piece::Cold(..))) {
            self.levels[level].push(index);
        }
        self.nodes.push(node);
        index
    }
}

impl HashedForest {
    pub(crate) fn hash(&self, node: usize) -> B256 {
        self.hashes[node]
    }

    pub(super) fn node(&self, node: usize) -> &ForestNode {
        &self.nodes[node]
    }

    /// Returns the key of the leftmost piece below `node`.
    pub(super) fn first_key(&self, mut node: usize) -> &B256 {
        loop {
            match &self.nodes[node] {
                ForestNode::Piece(piece) => return piece.key(),
                ForestNode::Inner { children, .. } => node = children[0],
            }
        }
    }
}

/// Returns the Merkle root of sorted leaves and subtrees, or `None` if `pieces` is empty.
pub(crate) fn root_of(pieces: &[Piece]) -> Option<B256> {
    /// The number of pieces from which hashing by levels is faster than hashing one node at a time.
    const WORTH_A_FOREST: usize = 16;
    if pieces.len() >= WORTH_A_FOREST {
        let mut forest = Forest::default();
        let root = forest.add(pieces)?;
        return Some(forest.hashed().hash(root));
    }
    let Some((depth, left, right)) = split(pieces) else { return pieces.first().map(Piece::hash) };
    Some(hash::inner_hash(depth, &root_of(left)?, &root_of(right)?))
}
