//! Defines the hashes of the state trie, which take one SHA-256 compression per inner node or leaf.
//!
//! A standard SHA-256 of `tag block ‖ content`, each 64 bytes long, would take two compressions plus one for
//! the padding. Here the tag block is a constant that identifies the node's kind (and an inner node's split
//! depth), so the state after it (the midstate) is precomputed. All contents have the same length, so no
//! padding is needed. Finding two contents or kinds with the same hash would require a collision in SHA-256's
//! compression function.

use std::sync::LazyLock;

use crate::B256;
use crate::hash::words::INITIAL_STATE;
use crate::hash::{digest_of, sha256};
use sha2::block_api::compress256;

const INNER_TAG: &[u8] = b"synod/trie/inner/v1";
const LEAF_TAG: &[u8] = b"synod/trie/leaf/v1";

/// The precomputed SHA-256 midstates for hashing inner trie nodes, one for each key bit at which a node can
/// branch.
static INNER: LazyLock<[[u32; 8]; 256]> =
    LazyLock::new(|| std::array::from_fn(|depth| midstate(INNER_TAG, depth as u8)));

/// The precomputed SHA-256 midstate for trie leaves.
static LEAF: LazyLock<[u32; 8]> = LazyLock::new(|| midstate(LEAF_TAG, 0));

/// Returns the SHA-256 midstates for hashing inner trie nodes, indexed by the key bit at which the node
/// branches.
#[inline]
pub fn inner_midstates() -> &'static [[u32; 8]; 256] {
    &INNER
}

/// Returns the SHA-256 midstate for trie leaves.
#[inline]
pub fn leaf_midstate() -> [u32; 8] {
    *LEAF
}

/// Returns the hash of an inner trie node, which covers its split `depth` and both child hashes.
#[inline]
pub fn inner_hash(depth: u8, left: &B256, right: &B256) -> B256 {
    compress(INNER[usize::from(depth)], &joined(left, right))
}

/// Returns the hash of a trie leaf, which covers its whole key and its value hash.
#[inline]
pub fn leaf_hash(key: &B256, value_hash: &B256) -> B256 {
    compress(*LEAF, &joined(key, value_hash))
}

/// Concatenates two hashes into one 64-byte SHA-256 input block.
#[inline]
pub fn joined(first: &B256, second: &B256) -> [u8; 64] {
    let mut content = [0; 64];
    content[..32].copy_from_slice(first.as_slice());
    content[32..].copy_from_slice(second.as_slice());
    content
}

/// Returns the root hash of an empty trie.
pub fn empty_root() -> B256 {
    sha256(&[b"synod/trie/empty/v1"])
}

/// Applies one SHA-256 compression to `content`, starting from `state`.
#[inline]
pub fn compress(mut state: [u32; 8], content: &[u8; 64]) -> B256 {
    compress256(&mut state, std::slice::from_ref(content));
    digest_of(state)
}

/// Returns bit number `depth` of a key, counting from the most significant bit.
#[inline]
pub fn bit(key: &B256, depth: u8) -> usize {
    usize::from(key.0[usize::from(depth / 8)] >> (7 - depth % 8) & 1)
}

fn midstate(tag: &[u8], depth: u8) -> [u32; 8] {
    let mut block = [0; 64];
    block[..tag.len()].copy_from_slice(tag);
    block[63] = depth;
    let mut state = INITIAL_STATE;
    compress256(&mut state, std::slice::from_ref(&block));
    state
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_compression_function_matches_sha_256() {
        // SHA-256 of a message of 64 bytes is two compressions, the second over the padding.
        let message = [0x61; 64];
        let mut state = INITIAL_STATE;
        compress256(&mut state, std::slice::from_ref(&message));
        let mut padding = [0; 64];
        padding[0] = 0x80;
        padding[56..].copy_from_slice(&512_u64.to_be_bytes());
        assert_eq!(compress(state, &padding), sha256(&[&message]));
    }

    #[test]
    fn a_nodes_hash_binds_its_kind_its_depth_and_its_order() {
        let a = B256::repeat_byte(1);
        let b = B256::repeat_byte(2);
        let hashes = [
            inner_hash(0, &a, &b),
            inner_hash(1, &a, &b),
            inner_hash(255, &a, &b),
            inner_hash(0, &b, &a),
            leaf_hash(&a, &b),
        ];
        for (index, hash) in hashes.iter().enumerate() {
            assert!(!hashes[..index].contains(hash));
        }
    }
}
