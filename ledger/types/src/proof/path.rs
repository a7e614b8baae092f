//! Proofs that a key has a value or is absent, checked offline against a root.
//!
//! A proof is the path towards the key: for each inner node its split depth and the hash of the other side,
//! then the leaf at the end. The checker hashes its way up from that leaf, and takes the sides from the bits
//! of the *requested* key. If the leaf has the requested key, its value is proved. If it has another key, the
//! requested one is proved absent: a key that is present is always the leaf at the end of its own path. The
//! hashes include the depths, so a false proof cannot use other bits.

use crate::B256;
use crate::codec::{self, DecodeError, fixed};
use serde::{Deserialize, Serialize};

use super::hash::{self, bit, empty_root};

/// The largest encoded proof, in bytes: 256 steps, a leaf, and counts.
pub const PROOF_LIMIT: usize = 256 * 33 + 128;

/// The path towards a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// From the root downwards.
    pub steps: Vec<Step>,
    /// The leaf at the end of the path; `None` in an empty trie.
    pub end: Option<End>,
}

/// One inner node on the path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The bit at which the node splits.
    pub depth: u8,
    /// The hash of the side that the path does not take.
    #[serde(with = "fixed")]
    pub sibling: B256,
}

/// The leaf at the end of a path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// Its key.
    #[serde(with = "fixed")]
    pub key: B256,
    /// The hash of its value.
    #[serde(with = "fixed")]
    pub value_hash: B256,
}

/// Why a proof is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// The hashes do not match the root.
    #[error("the proof does not match this state root: it belongs to another block, or it was changed")]
    WrongRoot,
    /// The depths of the steps do not increase.
    #[error("the proof's depths do not increase, which is impossible in a state tree")]
    Depths,
    /// The key's path would not end at the leaf in the proof.
    #[error("the proof's leaf is not on the key's path")]
    Astray,
    /// There are steps, but an empty tree has none.
    #[error("the proof has steps but no leaf")]
    NoLeaf,
}

impl Proof {
    /// Returns what `root` proves about `key`: the hash of its value, or `None` when it is absent.
    ///
    /// # Errors
    /// [`ProofError`] when the proof shows neither.
    pub fn verify(&self, root: &B256, key: &B256) -> Result<Option<B256>, ProofError> {
        let Some(end) = &self.end else {
            return self.verify_empty(root);
        };
        if !self.steps.windows(2).all(|pair| pair[0].depth < pair[1].depth) {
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

    /// The canonical bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Reads canonical bytes, at most [`PROOF_LIMIT`] of them.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, PROOF_LIMIT>(bytes)
    }
}
