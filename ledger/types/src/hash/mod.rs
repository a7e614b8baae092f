//! Provides SHA-256 for single messages and batches, the Merkle root of a list, and SHA-512 for signatures.

mod lanes;
pub mod words;

use alloy_primitives::B256;
use serde::Serialize;
use sha2::block_api::compress256;
use sha2::{Digest, Sha256};

use self::lanes::LANES;
pub use self::lanes::compress_each;
use self::words::INITIAL_STATE;
use crate::codec;

/// Returns the SHA-256 hash of the concatenated `parts`.
pub fn sha256(parts: &[&[u8]]) -> B256 {
    // Without SHA-NI, `sha2` falls back to portable code. The assembly in `ring` is about 50% faster.
    #[cfg(target_arch = "x86_64")]
    if !is_x86_feature_detected!("sha") {
        let mut hasher = ring::digest::Context::new(&ring::digest::SHA256);
        for part in parts {
            hasher.update(part);
        }
        return B256::from_slice(hasher.finish().as_ref());
    }
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part);
    }
    B256::new(hasher.finalize().into())
}

/// Returns the SHA-512 hash of the concatenated `parts`, with the assembly in `ring`, which is faster than
/// `sha2` on this architecture.
#[cfg(target_arch = "x86_64")]
pub(crate) fn sha512(parts: &[&[u8]]) -> [u8; 64] {
    let mut hasher = ring::digest::Context::new(&ring::digest::SHA512);
    for part in parts {
        hasher.update(part);
    }
    hasher.finish().as_ref().try_into().expect("a SHA-512 hash has 64 bytes")
}

/// Returns the SHA-512 hash of the concatenated `parts`.
#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn sha512(parts: &[&[u8]]) -> [u8; 64] {
    let mut hasher = sha2::Sha512::new();
    for part in parts {
        hasher.update(part);
    }
    hasher.finalize().into()
}

/// Returns one SHA-256 hash per item, of the bytes that `write` produces for the item. Short messages of
/// similar length are hashed in parallel if the CPU supports it.
pub fn sha256_each<T>(items: impl IntoIterator<Item = T>, write: impl Fn(T, &mut Vec<u8>)) -> Vec<B256> {
    if lanes::are_faster() {
        return hash_in_lanes(items, write);
    }
    let mut message = Vec::with_capacity(codec::USUAL_LENGTH);
    let digest = |item| {
        message.clear();
        write(item, &mut message);
        sha256(&[&message])
    };
    items.into_iter().map(digest).collect()
}

fn hash_in_lanes<T>(items: impl IntoIterator<Item = T>, write: impl Fn(T, &mut Vec<u8>)) -> Vec<B256> {
    let items = items.into_iter();
    let mut message = Vec::with_capacity(codec::USUAL_LENGTH);
    let mut digests = Vec::with_capacity(items.size_hint().0);
    let mut blocks = Vec::new();
    let mut starts = Vec::with_capacity(LANES + 1);
    starts.push(0);
    for item in items {
        message.clear();
        write(item, &mut message);
        pad_into(&mut blocks, &message);
        starts.push(blocks.len());
        if starts.len() > LANES {
            hash_group(&blocks, &starts, &mut digests);
            blocks.clear();
            starts.truncate(1);
        }
    }
    hash_group(&blocks, &starts, &mut digests);
    digests
}

/// Appends a message with SHA-256's padding.
fn pad_into(blocks: &mut Vec<[u8; 64]>, message: &[u8]) {
    let start = blocks.len();
    blocks.reserve(LANES);
    blocks.resize(start + (message.len() + 9).div_ceil(64), [0; 64]);
    let (bytes, length) = blocks[start..].as_flattened_mut().split_last_chunk_mut().expect("a block");
    bytes[..message.len()].copy_from_slice(message);
    bytes[message.len()] = 0x80;
    *length = (8 * message.len() as u64).to_be_bytes();
}

/// Hashes up to [`LANES`] padded messages, whose boundaries in `blocks` are given by `starts`, and appends
/// the digests. The messages are processed in parallel until the shortest ends, and then individually.
fn hash_group(blocks: &[[u8; 64]], starts: &[usize], digests: &mut Vec<B256>) {
    let messages = starts.array_windows().map(|&[start, end]| &blocks[start..end]);
    let Some(shortest) = messages.clone().map(<[_]>::len).min() else { return };
    let mut states = [INITIAL_STATE; LANES];
    let mut row = [[0; 64]; LANES];
    for at in 0..shortest {
        for (block, message) in row.iter_mut().zip(messages.clone()) {
            *block = message[at];
        }
        compress_each(&mut states[..messages.len()], &row[..messages.len()]);
    }
    for (state, message) in states.iter_mut().zip(messages) {
        if message.len() > shortest {
            compress256(state, &message[shortest..]);
        }
        digests.push(digest_of(*state));
    }
}

/// Converts SHA-256's internal state words to digest bytes.
#[inline]
pub fn digest_of(state: [u32; 8]) -> B256 {
    B256::from_slice(state.map(u32::to_be_bytes).as_flattened())
}

/// Returns the double SHA-256 hash of `bytes`, which Bitcoin uses for headers.
pub fn sha256d(bytes: &[u8]) -> B256 {
    sha256(&[sha256(&[bytes]).as_slice()])
}

/// Returns the Merkle root of a list of byte strings, such as transactions or receipts.
///
/// Leaves, inner nodes and the root use different domain tags, and the root also covers the list's length. An
/// inner node therefore cannot pass as a leaf, and different lists cannot share a root (CVE-2012-2459;
/// POW-6). An unpaired last node is promoted to the next level unchanged.
pub fn list_root<T: AsRef<[u8]>>(items: impl IntoIterator<Item = T>) -> B256 {
    root_from_leaf_hashes(leaves_of(items, |item, bytes| bytes.extend_from_slice(item.as_ref())))
}

/// Returns the [`list_root`] of the values' canonical encodings.
pub fn encoded_root<T: Serialize>(values: &[T]) -> B256 {
    root_from_leaf_hashes(leaves_of(values, |value, bytes| codec::encode_into(bytes, value)))
}

/// Returns the Merkle leaf hash of each item, as encoded by `write`.
pub(crate) fn leaves_of<T>(items: impl IntoIterator<Item = T>, write: impl Fn(T, &mut Vec<u8>)) -> Vec<B256> {
    sha256_each(items, |item, bytes| {
        bytes.extend_from_slice(LEAF_TAG);
        write(item, bytes);
    })
}

pub(crate) const LEAF_TAG: &[u8] = b"synod/list/leaf/v1";

/// Returns the Merkle root of a list, given its leaf hashes.
pub(crate) fn root_from_leaf_hashes(mut level: Vec<B256>) -> B256 {
    let length = level.len() as u64;
    while level.len() > 1 {
        level = level_above(&level);
    }
    root_with_length(level.first().copied().unwrap_or(B256::ZERO), length)
}

/// Computes the next level of a Merkle tree by hashing adjacent pairs of nodes.
pub(crate) fn level_above(level: &[B256]) -> Vec<B256> {
    let (pairs, odd) = level.as_chunks();
    let mut above = sha256_each(pairs, |[left, right], bytes| {
        bytes.extend_from_slice(b"synod/list/node/v1");
        bytes.extend_from_slice(left.as_slice());
        bytes.extend_from_slice(right.as_slice());
    });
    above.extend_from_slice(odd);
    above
}

pub(crate) fn root_with_length(top: B256, length: u64) -> B256 {
    sha256(&[b"synod/list/root/v1", &length.to_be_bytes(), top.as_slice()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pow_6_a_list_and_its_doubled_tail_have_different_roots() {
        let three = list_root([b"a", b"b", b"c"]);
        let four = list_root([b"a", b"b", b"c", b"c"]);
        assert_ne!(three, four);
    }

    #[test]
    fn pow_6_an_inner_merkle_node_cannot_pass_as_a_leaf() {
        let a = sha256(&[b"synod/list/leaf/v1", b"a"]);
        let b = sha256(&[b"synod/list/leaf/v1", b"b"]);
        let forged = [a.as_slice(), b.as_slice()].concat();
        assert_ne!(list_root([forged.as_slice()]), list_root([b"a", b"b"]));
    }

    #[test]
    fn sha256d_hashes_the_first_bitcoin_header() {
        let header = alloy_primitives::hex!(
            "0100000000000000000000000000000000000000000000000000000000000000000000003ba3edfd7a7b12b27ac72c3e
             67768f617fc81bc3888a51323a9fb8aa4b1e5e4a29ab5f49ffff001d1dac2b7c"
        );
        let mut hash = sha256d(&header);
        hash.0.reverse();
        assert_eq!(
            hash,
            B256::new(alloy_primitives::hex!(
                "000000000019d6689c085ae165831e934ff763ae46a2a6c172b3f1b60a8ce26f"
            ))
        );
    }

    #[test]
    fn many_messages_of_any_length_have_the_digests_of_the_library() {
        for (count, shortest) in (0..36).flat_map(|count| [0, 55, 56, 119, 240].map(|it| (count, it))) {
            let message = |number: usize| (0..shortest + number * 7).map(|at| (at + number) as u8).collect();
            let messages: Vec<Vec<u8>> = (0..count).map(message).collect();
            let expected: Vec<_> =
                messages.iter().map(|message| B256::new(Sha256::digest(message).into())).collect();
            assert_eq!(sha256_each(&messages, |message, bytes| bytes.extend_from_slice(message)), expected);
            assert_eq!(hash_in_lanes(&messages, |message, bytes| bytes.extend_from_slice(message)), expected);
            assert_eq!(messages.iter().map(|message| sha256(&[message])).collect::<Vec<_>>(), expected);
        }
    }

    /// Checks the list root against a fixed value computed by an independent implementation.
    #[test]
    fn the_root_of_a_long_list_matches_its_golden_value() {
        let root = list_root((0..75_u8).map(|number| vec![number; 3 * usize::from(number)]));
        assert_eq!(root.to_string(), "0x5769e732638b920778a78858de2493cea0e91c30430a456b830fa0f5c0b359fb");
    }
}
