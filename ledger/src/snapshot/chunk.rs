//! A part of the state: leaves with their values, or code.

use serde::{Deserialize, Serialize};
use synod_types::{Bytes, codec};

pub(super) use crate::state::item::Item;
use crate::trie::spine::Side;

/// A chunk is full at this many bytes. (Tests use small chunks, so that small states have many.)
pub(super) const CHUNK_BYTES: usize = if cfg!(test) { 1024 } else { 1024 * 1024 };
/// The largest chunk: its last entry and the hashes that prove it may exceed `CHUNK_BYTES`.
pub const CHUNK_LIMIT: usize = CHUNK_BYTES + 64 * 1024;

/// A chunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Chunk {
    /// Leaves in the order of their keys.
    Leaves {
        /// The hashes to the right of the last leaf in the tree.
        right: Vec<Side>,
        /// The leaves.
        items: Vec<Item>,
    },
    /// Code in the order of its hashes.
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
