//! The state tree is an in-memory binary Merkle trie over hashed keys. It uses SHA-256 and is updated in
//! batches. A large trie keeps only some paths in memory (see `cold.rs`).
//!
//! **Shape.** The trie is path-compressed (crit-bit). It has n leaves and n − 1 inner nodes, each of which
//! splits its keys at the first bit in which they differ. The shape and the root thus depend only on the set
//! of leaves, not on the order of updates.
//!
//! **Hashes.** An inner node's hash is one SHA-256 compression of `left ‖ right`, starting from a state that
//! includes the node's split depth. A leaf's hash covers its whole key and its value's hash (`hash.rs`).
//! Because depths are included, a path of hashes can prove both presence and absence ([`proof`]).
//!
//! **Cost.** A batch hashes each affected node once (`batch.rs`), and a large batch uses several threads. A node
//! stores the hashes of both children together, so hashing it reads one cache line and never visits a
//! sibling. Links are kept in a separate array, so a search reads twelve bytes per node. A leaf takes 64
//! bytes, and an inner node 76.
//!
//! **Undo.** [`Trie::apply`] returns the batch that undoes its changes, because blocks are often applied only
//! temporarily, to build a mining template or to validate them.

mod batch;
mod bulk;
pub(crate) mod cold;
mod evict;
pub(crate) mod forest;
#[cfg(test)]
mod naive;
pub(crate) mod piece;
pub mod proof;
mod shape;
pub mod spine;

#[doc(inline)]
pub use hash::empty_root;
pub use proof::{Proof, ProofError};
use synod_types::B256;
use synod_types::proof::hash;
use synod_types::proof::hash::bit;

/// An insertion, update or removal of one key in the trie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Change {
    /// The hashed key.
    pub key: B256,
    /// The hash of the new value, or `None` to remove the key.
    pub value: Option<B256>,
}

/// A leaf of the trie, which maps a hashed key to the hash of its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leaf {
    /// The hashed key.
    pub key: B256,
    /// The hash of the value.
    pub value: B256,
}

impl Leaf {
    /// Returns the leaf's Merkle hash, which covers its key and value hash.
    fn hash(&self) -> B256 {
        hash::leaf_hash(&self.key, &self.value)
    }
}

/// A path-compressed binary Merkle trie that maps hashed keys to value hashes.
#[derive(Debug, Clone, Default)]
pub struct Trie {
    root: Option<Link>,
    /// The Merkle root. The value is meaningless if the trie is empty.
    root_hash: B256,
    nodes: Vec<Node>,
    /// The hashes of each node's children.
    hashes: Vec<[B256; 2]>,
    leaves: Vec<Leaf>,
    free_nodes: Vec<u32>,
    free_leaves: Vec<u32>,
    /// The number of subtrees that are not loaded, and are represented only by their hashes.
    cold_links: usize,
    /// The current time for `Node::used_at`, in ticks (`evict.rs`).
    clock: u16,
}

/// An inner node of the trie. Its children's hashes are stored in a separate array.
#[derive(Debug, Clone, Copy)]
struct Node {
    children: [Link; 2],
    /// The index of the key bit that selects the left or right child.
    depth: u8,
    /// The trie's clock when a change or a load last passed through this node.
    used_at: u16,
}

/// A reference to a trie node: an index into `nodes`, or into `leaves` if the top bit is set. The second bit
/// marks a leaf that stands for an unloaded subtree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Link(u32);

/// The memory that each leaf takes together with its inner node, in bytes.
pub(crate) const BYTES_PER_LEAF: usize = size_of::<Leaf>() + size_of::<Node>() + size_of::<[B256; 2]>();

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

    /// Returns a link of the same kind to another index.
    fn with_index(self, index: u32) -> Self {
        Self(self.0 & (LEAF_BIT | COLD_BIT) | index)
    }

    fn index(self) -> usize {
        (self.0 & !(LEAF_BIT | COLD_BIT)) as usize
    }
}

/// The location of a link in the trie: either the root, or one child of an inner node.
#[derive(Debug, Clone, Copy)]
enum Slot {
    Root,
    Child { node: usize, side: usize },
}

impl Trie {
    /// Returns the number of leaves.
    pub fn len(&self) -> usize {
        self.leaves.len() - self.free_leaves.len()
    }

    /// Returns true if the trie has no leaves.
    pub fn is_empty(&self) -> bool {
        self.root.is_none()
    }

    /// Returns the Merkle root of the trie.
    pub fn root(&self) -> B256 {
        if self.root.is_some() { self.root_hash } else { empty_root() }
    }

    /// Returns the hash of the value under `key`, or `None` if the key is absent.
    pub fn value(&self, key: &B256) -> Option<B256> {
        let mut link = self.root?;
        while !link.is_leaf() {
            let node = &self.nodes[link.index()];
            link = node.children[bit(key, node.depth)];
        }
        let leaf = &self.leaves[link.index()];
        (leaf.key == *key).then_some(leaf.value)
    }

    /// Returns the memory occupied by nodes and leaves in bytes, excluding spare capacity.
    pub(crate) fn filled_bytes(&self) -> usize {
        self.nodes.len() * (size_of::<Node>() + size_of::<[B256; 2]>())
            + self.leaves.len() * size_of::<Leaf>()
    }

    /// Returns the memory allocated by the trie in bytes, including spare capacity.
    pub fn memory_bytes(&self) -> usize {
        self.nodes.capacity() * size_of::<Node>()
            + self.hashes.capacity() * size_of::<[B256; 2]>()
            + self.leaves.capacity() * size_of::<Leaf>()
            + (self.free_nodes.capacity() + self.free_leaves.capacity()) * size_of::<u32>()
    }
}

/// Returns a value that sorts like `key`, but is compared without a call to `memcmp`.
#[inline]
pub(crate) fn trie_sort_key(key: &B256) -> (u128, u128) {
    let (halves, _) = key.0.as_chunks();
    (u128::from_be_bytes(halves[0]), u128::from_be_bytes(halves[1]))
}

/// Returns the index of the first bit in which two keys differ. Panics if the keys are equal.
fn first_difference(a: &B256, b: &B256) -> u8 {
    let byte = a.iter().zip(b.iter()).position(|(a, b)| a != b).expect("the keys differ");
    let bits = (a.0[byte] ^ b.0[byte]).leading_zeros();
    (byte as u32 * 8 + bits) as u8
}

#[cfg(test)]
mod tests;
