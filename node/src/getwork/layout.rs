//! The byte formats of `getwork`.
//!
//! `data` is the header with its SHA-256 padding, 128 bytes in all. SHA-256 reads big-endian words, but the
//! first miners ran on little-endian machines. So the bytes of every four-byte word are reversed. `target` is
//! a plain little-endian number, like a digest. `midstate` is the state after the first 64 bytes, and `hash1`
//! is the padding of the second hash. Early miners could not compute these two themselves; today's ignore
//! them.

use sha2::block_api::compress256;
use synod_types::U256;
use synod_types::block::HEADER_LENGTH;

/// The length of getwork's `data` field, which is two SHA-256 chunks.
pub const DATA_LENGTH: usize = 128;

/// The value of getwork's `hash1` field: the second hash's input chunk, with 32 zero bytes in place of the
/// first digest.
pub const HASH1: &str = "0000000000000000000000000000000000000000000000000000000000000000\
                         0000008000000000000000000000000000000000000000000000000000010000";

/// SHA-256's initial state (FIPS 180-4, section 5.3.3).
const INITIAL_STATE: [u32; 8] =
    [0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19];

/// Encodes getwork's `data` field: the padded header in hex, with the bytes of each word reversed.
pub fn data(header: &[u8; HEADER_LENGTH]) -> String {
    let mut bytes = padded(header);
    reverse_words(&mut bytes);
    alloy_primitives::hex::encode(bytes)
}

/// Reads the header from a miner's `data`. `None` if it is malformed.
///
/// Most miners send back all 128 bytes, some only the header's 80. The padding is ignored: it carries no
/// information, and some miners fill it with zeros.
pub fn header(data: &str) -> Option<[u8; HEADER_LENGTH]> {
    if data.len() != 2 * DATA_LENGTH && data.len() != 2 * HEADER_LENGTH {
        return None;
    }
    // The decoder would accept the prefix `0x`, which no miner sends.
    let mut bytes = alloy_primitives::hex::decode(data).ok().filter(|bytes| 2 * bytes.len() == data.len())?;
    reverse_words(&mut bytes);
    bytes.first_chunk().copied()
}

/// Encodes getwork's `target` field as little-endian hex.
pub fn target(target: U256) -> String {
    alloy_primitives::hex::encode(target.to_le_bytes::<32>())
}

/// Encodes getwork's `midstate` field: the SHA-256 state after the header's first 64 bytes, as little-endian
/// words in hex.
pub fn midstate(header: &[u8; HEADER_LENGTH]) -> String {
    let mut chunk = [0; 64];
    chunk.copy_from_slice(&header[..64]);
    let mut state = INITIAL_STATE;
    compress256(&mut state, &[chunk]);
    let bytes: Vec<u8> = state.iter().flat_map(|word| word.to_le_bytes()).collect();
    alloy_primitives::hex::encode(bytes)
}

fn padded(header: &[u8; HEADER_LENGTH]) -> [u8; DATA_LENGTH] {
    let mut bytes = [0; DATA_LENGTH];
    bytes[..HEADER_LENGTH].copy_from_slice(header);
    bytes[HEADER_LENGTH] = 0x80;
    let bits = (HEADER_LENGTH * 8) as u64;
    bytes[DATA_LENGTH - 8..].copy_from_slice(&bits.to_be_bytes());
    bytes
}

fn reverse_words(bytes: &mut [u8]) {
    for word in bytes.as_chunks_mut::<4>().0 {
        word.reverse();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest, Sha256};

    /// The header of Bitcoin's genesis block, in hex.
    const GENESIS: &str = "0100000000000000000000000000000000000000000000000000000000000000000000003ba3edfd7a7b12b27ac72c3e67768f617fc81bc3888a51323a9fb8aa4b1e5e4a29ab5f49ffff001d1dac2b7c";

    fn genesis() -> [u8; HEADER_LENGTH] {
        alloy_primitives::hex::decode(GENESIS).unwrap().try_into().unwrap()
    }

    #[test]
    fn words_are_reversed_and_padded_as_the_first_client_did() {
        let data = data(&genesis());
        assert_eq!(data.len(), 256);
        assert!(data.starts_with("000000010000000000000000"), "the version's word is reversed");
        assert!(data[72..].starts_with("fdeda33bb2127b7a3e2cc77a618f7667c31bc87f32518a88aab89f3a4a5e1e4b"));
        assert_eq!(&data[136..160], "495fab291d00ffff7c2bac1d", "time, bits and nonce");
        let padding = format!("00000080{}80020000", "0".repeat(80));
        assert_eq!(&data[160..], padding);
    }

    #[test]
    fn a_header_is_decoded_with_or_without_padding() {
        let whole = data(&genesis());
        assert_eq!(header(&whole), Some(genesis()));
        assert_eq!(header(&whole[..160]), Some(genesis()));
        assert_eq!(header(&whole.to_uppercase()), Some(genesis()));
        for wrong in ["", "00", &whole[..158], &whole[..254], &format!("{whole}00"), &whole.replace('f', "g")]
        {
            assert_eq!(header(wrong), None, "{wrong}");
        }
        assert_eq!(header(&format!("0x{}", &whole[2..])), None, "a prefix is not allowed");
        assert_eq!(header(&"é".repeat(128)), None, "256 bytes that are not hex");
    }

    #[test]
    fn hashing_the_work_data_like_a_miner_gives_the_headers_sha256() {
        // A miner reads the hex as little-endian words, and hashes them as SHA-256's words.
        let bytes = alloy_primitives::hex::decode(data(&genesis())).unwrap();
        let mut state = INITIAL_STATE;
        for chunk in bytes.as_chunks::<64>().0 {
            let mut words = [0; 64];
            for (word, reversed) in words.as_chunks_mut::<4>().0.iter_mut().zip(chunk.as_chunks::<4>().0) {
                *word = u32::from_le_bytes(*reversed).to_be_bytes();
            }
            compress256(&mut state, &[words]);
        }
        let once: Vec<u8> = state.iter().flat_map(|word| word.to_be_bytes()).collect();
        assert_eq!(once, Sha256::digest(genesis()).to_vec());
    }

    #[test]
    fn a_target_is_little_endian_and_a_midstate_little_endian_words() {
        assert_eq!(target(U256::from(0x1234)), format!("3412{}", "0".repeat(60)));
        let mut state = INITIAL_STATE;
        compress256(&mut state, &[genesis()[..64].try_into().unwrap()]);
        assert_eq!(midstate(&genesis())[..8], alloy_primitives::hex::encode(state[0].to_le_bytes()));
        assert_eq!((midstate(&genesis()).len(), HASH1.len()), (64, 128));
    }
}
