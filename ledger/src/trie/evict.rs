//! Evicts the subtrees that have not been used recently, and replaces them with cold links.
//!
//! Every inner node records the trie's clock at the last time that a change or a load passed through it. The
//! clock wraps around, which can make an old node look recent, but never a recent node look old.

use super::piece::{Piece, Prefix};
use super::{Link, Slot, Trie};

impl Trie {
    /// Advances the clock that measures the age of nodes.
    pub(crate) fn tick(&mut self) {
        self.clock = self.clock.wrapping_add(1);
    }

    /// Evicts the subtrees that were last used more than `max_age` ticks ago. All changes of that age must
    /// be on disk. The trie keeps its allocations, because it is about to grow again.
    pub(crate) fn evict(&mut self, max_age: u64) {
        let Some(root) = self.root else { return };
        self.is_partial = true;
        let mut is_node_kept = vec![false; self.nodes.len()];
        let mut is_leaf_kept = vec![false; self.leaves.len()];
        // The nodes are visited one level at a time, so that their CPU cache misses overlap.
        let mut level = vec![(Slot::Root, root)];
        let mut below = Vec::new();
        while !level.is_empty() {
            for (slot, link) in level.drain(..) {
                let index = link.index();
                if link.is_leaf() {
                    is_leaf_kept[index] = true;
                } else if u64::from(self.clock.wrapping_sub(self.nodes[index].used_at)) > max_age {
                    is_leaf_kept[self.make_cold(slot, link).index()] = true;
                } else {
                    is_node_kept[index] = true;
                    for (side, child) in self.nodes[index].children.into_iter().enumerate() {
                        below.push((Slot::Child { node: index, side }, child));
                    }
                }
            }
            std::mem::swap(&mut level, &mut below);
        }
        self.compact(&is_node_kept, &is_leaf_kept);
    }

    /// Replaces the inner node in `slot` with a cold link, which reuses the subtree's leftmost leaf.
    fn make_cold(&mut self, slot: Slot, inner: Link) -> Link {
        let mut leftmost = inner;
        while !leftmost.is_leaf() {
            leftmost = self.nodes[leftmost.index()].children[0];
        }
        let prefix = Prefix::of(&self.leaves[leftmost.index()].key, self.nodes[inner.index()].depth);
        self.leaves[leftmost.index()] = Piece::Cold(prefix, self.hash_in(slot)).to_leaf();
        self.set_link(slot, leftmost.cold());
        leftmost.cold()
    }

    /// Moves the kept nodes and leaves to the front of their arrays, and updates all links.
    fn compact(&mut self, is_node_kept: &[bool], is_leaf_kept: &[bool]) {
        retain(&mut self.nodes, is_node_kept);
        retain(&mut self.hashes, is_node_kept);
        retain(&mut self.leaves, is_leaf_kept);
        self.free_nodes.clear();
        self.free_leaves.clear();
        let node_indexes = new_indexes(is_node_kept);
        let leaf_indexes = new_indexes(is_leaf_kept);
        let moved = |link: Link| {
            let indexes = if link.is_leaf() { &leaf_indexes } else { &node_indexes };
            link.with_index(indexes[link.index()])
        };
        self.root = self.root.map(moved);
        for node in &mut self.nodes {
            node.children = node.children.map(moved);
        }
    }
}

fn retain<T>(items: &mut Vec<T>, is_kept: &[bool]) {
    let mut flags = is_kept.iter();
    items.retain(|_| flags.next() == Some(&true));
    // Release the capacity that is left over from an earlier peak.
    items.shrink_to(2 * is_kept.len());
}

/// Returns the index that each kept element has once the other elements are removed.
fn new_indexes(is_kept: &[bool]) -> Vec<u32> {
    let mut indexes = Vec::with_capacity(is_kept.len());
    let mut next = 0;
    for &is_kept in is_kept {
        indexes.push(next);
        next += u32::from(is_kept);
    }
    indexes
}
