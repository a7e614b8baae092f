//! Builds Merkle proofs that a key has a given value or is absent.

use synod_types::B256;
pub use synod_types::proof::path::{End, PROOF_LIMIT, Proof, ProofError, Step};

use super::{Trie, bit};

impl Trie {
    /// Returns a Merkle proof of the value of `key`, or of its absence, against [`Trie::root`].
    pub fn prove(&self, key: &B256) -> Proof {
        let mut steps = Vec::new();
        let Some(mut link) = self.root else {
            return Proof { steps, end: None };
        };
        while !link.is_leaf() {
            let node = &self.nodes[link.index()];
            let hashes = &self.hashes[link.index()];
            let side = bit(key, node.depth);
            steps.push(Step { depth: node.depth, sibling: hashes[1 - side] });
            link = node.children[side];
        }
        let leaf = self.leaves[link.index()];
        Proof { steps, end: Some(End { key: leaf.key, value_hash: leaf.value }) }
    }
}
