//! Defines snapshot chunks. A chunk holds either a range of state tree leaves with their values, or contract
//! code.

use serde::{Deserialize, Serialize};
use synod_types::genesis::MAX_CODE_BYTES;
use synod_types::{Bytes, codec};

pub(super) use crate::state::item::Item;
use crate::trie::spine::Sibling;

/// The target size of a snapshot chunk, in bytes. Tests use small chunks, so that small states produce many
/// of them.
pub(super) const CHUNK_BYTES: usize = if cfg!(test) { 1024 } else { 1024 * 1024 };
/// The maximum size of a snapshot chunk, in bytes. The last entry and the Merkle proof may take a chunk past
/// `CHUNK_BYTES`, and the largest entry is a contract.
pub const CHUNK_LIMIT: usize = CHUNK_BYTES + MAX_CODE_BYTES as usize;

/// One piece of a state snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Chunk {
    /// A contiguous range of state tree leaves, with its Merkle proof.
    Leaves {
        /// The hashes of the subtrees to the right of the chunk's last leaf, which prove the chunk against
        /// the state root.
        right: Vec<Sibling>,
        /// The state entries, sorted by tree key.
        items: Vec<Item>,
    },
    /// Contract code, sorted by code hash.
    Code(Vec<Bytes>),
}

impl Chunk {
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, CHUNK_LIMIT>(bytes).ok()
    }
}
