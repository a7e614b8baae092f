//! Builds a whole trie from its leaves, for example at startup. A single pass over the sorted keys places
//! children next to their parents in memory.

use synod_types::B256;

use super::{COLD_BIT, Leaf, Link, Node, Trie, bit, first_difference, hash, trie_sort_key};

impl Trie {
    /// Builds a trie from leaves given in any order.
    ///
    /// # Panics
    /// Panics if two leaves have the same key.
    pub fn from_leaves(mut leaves: Vec<Leaf>) -> Self {
        leaves.sort_unstable_by_key(|leaf| trie_sort_key(&leaf.key));
        assert!(
            leaves.array_windows().all(|[previous, next]| previous.key != next.key),
            "a key is named twice"
        );
        assert!(leaves.len() < COLD_BIT as usize, "2^30 leaves are more than memory holds");
        let mut trie = Self {
            nodes: Vec::with_capacity(leaves.len()),
            hashes: Vec::with_capacity(leaves.len()),
            ..Self::default()
        };
        if !leaves.is_empty() {
            let (root, hash) = trie.build(&leaves, 0);
            trie.root = Some(root);
            trie.root_hash = hash;
        }
        trie.leaves = leaves;
        trie
    }

    /// Builds the subtree for a slice of sorted leaves that starts at index `first`, and returns its link and
    /// hash.
    fn build(&mut self, leaves: &[Leaf], first: u32) -> (Link, B256) {
        if let [leaf] = leaves {
            return (Link::leaf(first), leaf.hash());
        }
        let depth = first_difference(&leaves[0].key, &leaves[leaves.len() - 1].key);
        let middle = leaves.partition_point(|leaf| bit(&leaf.key, depth) == 0);
        let index = self.nodes.len();
        self.nodes.push(Node { children: [Link(0); 2], depth, used_at: self.clock });
        self.hashes.push([B256::ZERO; 2]);
        let (left, left_hash) = self.build(&leaves[..middle], first);
        let (right, right_hash) = self.build(&leaves[middle..], first + middle as u32);
        self.nodes[index].children = [left, right];
        self.hashes[index] = [left_hash, right_hash];
        (Link(index as u32), hash::inner_hash(depth, &left_hash, &right_hash))
    }
}
