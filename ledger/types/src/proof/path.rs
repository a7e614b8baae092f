//! Defines Merkle proofs that a key of the state tree has a given value or is absent. They are verified
//! offline against a root.
//!
//! A proof is the lookup path of the key: the split depth and sibling hash of each inner node, and the leaf
//! at the end. The verifier hashes upwards from that leaf, choosing sides by the bits of the *requested* key.
//! If the leaf has the requested key, its value is proven. Otherwise the key is proven absent, because the
//! path of a present key always ends at its own leaf. The hashes cover the depths, so a forged proof cannot
//! substitute other bits.

use crate::B256;
use crate::codec::{self, DecodeError, fixed};
use serde::{Deserialize, Serialize};

use super::hash::{self, bit, empty_root};

/// The maximum encoded size of a proof in bytes, enough for 256 steps, a leaf and the length fields.
pub const PROOF_LIMIT: usize = 256 * 33 + 128;

/// A Merkle proof of a key's value or absence in the state tree.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The inner nodes on the key's path, from the root downwards.
    pub steps: Vec<Step>,
    /// The leaf at the end of the path; `None` in an empty trie.
    pub end: Option<End>,
}

/// One inner node on the path of a Merkle proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The index of the key bit at which the node splits.
    pub depth: u8,
    /// The hash of the node's child that is not on the path.
    #[serde(with = "fixed")]
    pub sibling: B256,
}

/// The leaf at the end of a Merkle proof's path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The leaf's key, which differs from the requested key in a proof of absence.
    #[serde(with = "fixed")]
    pub key: B256,
    /// The hash of the leaf's value.
    #[serde(with = "fixed")]
    pub value_hash: B256,
}

/// The reason why a Merkle proof is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// The hashes do not match the root.
    #[error("the proof does not match this state root: it belongs to another block, or it was changed")]
    WrongRoot,
    /// The inner nodes in the proof do not branch at strictly increasing key bits, which is impossible in a
    /// valid trie.
    #[error("the proof's depths do not increase, which is impossible in a state tree")]
    Depths,
    /// The proof's leaf is not the leaf that a lookup of the requested key would reach.
    #[error("the proof's leaf is not on the key's path")]
    Astray,
    /// The proof has no leaf, which implies an empty tree, but it has inner nodes.
    #[error("the proof has steps but no leaf")]
    NoLeaf,
}

impl Proof {
    /// Verifies the proof against `root`. Returns the hash of the value under `key`, or `None` if the key is
    /// proven absent.
    ///
    /// # Errors
    /// Fails with a [`ProofError`] if the proof is invalid.
    pub fn verify(&self, root: &B256, key: &B256) -> Result<Option<B256>, ProofError> {
        let Some(end) = &self.end else {
            return self.verify_empty(root);
        };
        if !self.steps.array_windows().all(|[previous, next]| previous.depth < next.depth) {
            return Err(ProofError::Depths);
        }
        if self.steps.iter().any(|step| bit(&end.key, step.depth) != bit(key, step.depth)) {
            return Err(ProofError::Astray);
        }
        let mut hash = hash::leaf_hash(&end.key, &end.value_hash);
        for step in self.steps.iter().rev() {
            hash = match bit(key, step.depth) {
                0 => hash::inner_hash(step.depth, &hash, &step.sibling),
                _ => hash::inner_hash(step.depth, &step.sibling, &hash),
            };
        }
        if hash != *root {
            return Err(ProofError::WrongRoot);
        }
        Ok((end.key == *key).then_some(end.value_hash))
    }

    fn verify_empty(&self, root: &B256) -> Result<Option<B256>, ProofError> {
        if !self.steps.is_empty() {
            return Err(ProofError::NoLeaf);
        }
        if *root == empty_root() { Ok(None) } else { Err(ProofError::WrongRoot) }
    }

    /// Returns the proof's canonical encoding.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a proof from its canonical encoding, which is limited to [`PROOF_LIMIT`] bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, PROOF_LIMIT>(bytes)
    }
}
