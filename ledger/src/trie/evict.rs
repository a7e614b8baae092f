//! Evicts the subtrees that have not been used recently, and replaces them with cold links.
//!
//! Every inner node records the trie's clock at the last time that a change or a load passed through it. The
//! clock wraps around, which can make an old node look recent, but never a recent node look old.

use super::piece::{Piece, Prefix};
use super::{BYTES_PER_LEAF, Link, Node, Slot, Trie};

impl Trie {
    /// Advances the clock that measures the age of nodes.
    pub(crate) fn tick(&mut self) {
        self.clock = self.clock.wrapping_add(1);
    }

    /// Evicts the least recently used subtrees, until about `goal_bytes` remain. Subtrees that were used within
    /// the last `unwritten_age` ticks stay, and all older changes must be on disk. Returns the size of the
    /// subtrees that had to stay. The trie keeps its allocations, because it is about to grow again.
    pub(crate) fn evict(&mut self, unwritten_age: u64, goal_bytes: usize) -> usize {
        let Some(root) = self.root else { return 0 };
        let (oldest_age, mut oldest_count) = self.eviction_age_cutoff(goal_bytes / BYTES_PER_LEAF);
        let mut is_node_kept = vec![false; self.nodes.len()];
        let mut is_leaf_kept = vec![false; self.leaves.len()];
        let mut unwritten_nodes = 0;
        self.cold_links = 0;
        // The search is depth-first, so that nodes of one age are kept as whole subtrees. Keeping only the upper
        // levels would leave every path incomplete.
        let mut ahead = vec![(Slot::Root, root)];
        while let Some((slot, link)) = ahead.pop() {
            let index = link.index();
            if link.is_leaf() {
                is_leaf_kept[index] = true;
                self.cold_links += usize::from(link.is_cold());
                continue;
            }
            let age = self.age(&self.nodes[index]);
            if u64::from(age) <= unwritten_age {
                unwritten_nodes += 1;
            } else if age == oldest_age && oldest_count > 0 {
                oldest_count -= 1;
            } else if age >= oldest_age {
                is_leaf_kept[self.make_cold(slot, link).index()] = true;
                self.cold_links += 1;
                continue;
            }
            is_node_kept[index] = true;
            for (side, child) in self.nodes[index].children.into_iter().enumerate() {
                ahead.push((Slot::Child { node: index, side }, child));
            }
        }
        self.compact(&is_node_kept, &is_leaf_kept);
        unwritten_nodes * BYTES_PER_LEAF
    }

    fn age(&self, node: &Node) -> u16 {
        self.clock.wrapping_sub(node.used_at)
    }

    /// Returns the age at which the youngest `count` nodes end, and how many of them have that age.
    fn eviction_age_cutoff(&self, count: usize) -> (u16, usize) {
        if count >= self.nodes.len() {
            return (u16::MAX, usize::MAX);
        }
        let mut ages: Vec<u16> = self.nodes.iter().map(|node| self.age(node)).collect();
        let (younger, oldest, _) = ages.select_nth_unstable(count);
        (*oldest, younger.iter().filter(|age| **age == *oldest).count())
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
