//! The state tree: a batched binary Merkle trie on SHA-256 over hashed keys, in memory. A large one has
//! only some paths there (`cold.rs`).
//!
//! **Shape.** Path-compressed (crit-bit): n leaves and n − 1 inner nodes, each of which splits its keys at
//! the first bit in which they differ. So the shape and the root depend only on the set of leaves, not on the
//! order of updates.
//!
//! **Hashes.** An inner node's hash is one SHA-256 compression of `left ‖ right`, starting from a state that
//! includes the node's split depth. A leaf's hash covers its whole key and its value's hash (`hash.rs`).
//! Because the depths are included, a path of hashes proves presence and absence ([`proof`]).
//!
//! **Cost.** A batch hashes each node that it touches once (`batch.rs`), and a large batch uses two threads.
//! A node stores the hashes of its two children side by side, so hashing it reads one cache line and never a
//! sibling. Links are in an array of their own, so a search reads twelve bytes per node. A leaf takes 64
//! bytes, an inner node 76.
//!
//! **Undo.** [`Trie::apply`] returns the batch that undoes the changes. Blocks are often applied only to
//! build a template or to check them, and then undone.

mod batch;
mod bulk;
pub(crate) mod cold;
#[cfg(test)]
mod naive;
pub mod proof;
mod shape;
pub mod spine;

#[doc(inline)]
pub use hash::empty_root;
pub use proof::{Proof, ProofError};
use synod_types::B256;
use synod_types::proof::hash;
use synod_types::proof::hash::bit;

/// The change of one key: the hash of its new value, or `None` to remove it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Change {
    /// The hashed key.
    pub key: B256,
    /// The hash of the value.
    pub value: Option<B256>,
}

/// A key and the hash of its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leaf {
    /// The hashed key.
    pub key: B256,
    /// The hash of the value.
    pub value: B256,
}

impl Leaf {
    /// The leaf's hash in the tree.
    fn hash(&self) -> B256 {
        hash::leaf_hash(&self.key, &self.value)
    }
}

/// The trie.
#[derive(Debug, Clone, Default)]
pub struct Trie {
    root: Option<Link>,
    /// The hash of the node or leaf that `root` links to; unused when there is none.
    root_hash: B256,
    nodes: Vec<Node>,
    /// The hashes of each node's children.
    hashes: Vec<[B256; 2]>,
    leaves: Vec<Leaf>,
    free_nodes: Vec<u32>,
    free_leaves: Vec<u32>,
    /// Whether it may have cold links.
    is_partial: bool,
}

/// An inner node's links.
#[derive(Debug, Clone, Copy)]
struct Node {
    children: [Link; 2],
    /// The bit at which the two sides differ.
    depth: u8,
}

/// An index into `nodes`, or into `leaves` with the top bit set. The next bit marks a cold link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Link(u32);

const LEAF_BIT: u32 = 1 << 31;
const COLD_BIT: u32 = 1 << 30;

impl Link {
    fn leaf(index: u32) -> Self {
        Self(index | LEAF_BIT)
    }

    fn is_leaf(self) -> bool {
        self.0 & LEAF_BIT != 0
    }

    fn cold(self) -> Self {
        Self(self.0 | COLD_BIT)
    }

    fn is_cold(self) -> bool {
        self.0 & COLD_BIT != 0
    }

    fn index(self) -> usize {
        (self.0 & !(LEAF_BIT | COLD_BIT)) as usize
    }
}

/// The place that holds a link.
#[derive(Debug, Clone, Copy)]
enum Slot {
    Root,
    Child { node: usize, side: usize },
}

impl Trie {
    /// The number of leaves.
    pub fn len(&self) -> usize {
        self.leaves.len() - self.free_leaves.len()
    }

    /// Returns whether there are no leaves.
    pub fn is_empty(&self) -> bool {
        self.root.is_none()
    }

    /// The root.
    pub fn root(&self) -> B256 {
        if self.root.is_some() { self.root_hash } else { empty_root() }
    }

    /// The hash of the value under `key`.
    pub fn value(&self, key: &B256) -> Option<B256> {
        let mut link = self.root?;
        while !link.is_leaf() {
            let node = &self.nodes[link.index()];
            link = node.children[bit(key, node.depth)];
        }
        let leaf = &self.leaves[link.index()];
        (leaf.key == *key).then_some(leaf.value)
    }

    /// The memory that its nodes and leaves fill, in bytes. Room that was never written is not counted.
    pub(crate) fn filled_bytes(&self) -> usize {
        self.nodes.len() * (size_of::<Node>() + size_of::<[B256; 2]>())
            + self.leaves.len() * size_of::<Leaf>()
    }

    /// The memory used by the trie, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.nodes.capacity() * size_of::<Node>()
            + self.hashes.capacity() * size_of::<[B256; 2]>()
            + self.leaves.capacity() * size_of::<Leaf>()
            + (self.free_nodes.capacity() + self.free_leaves.capacity()) * size_of::<u32>()
    }
}

/// The first bit in which two different keys differ.
fn first_difference(a: &B256, b: &B256) -> u8 {
    let byte = a.iter().zip(b.iter()).position(|(a, b)| a != b).expect("the keys differ");
    let bits = (a.0[byte] ^ b.0[byte]).leading_zeros();
    (byte as u32 * 8 + bits) as u8
}

#[cfg(test)]
mod tests;
