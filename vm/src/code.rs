//! Analyses contract code to find its valid jump destinations.
//!
//! A valid destination is a `JUMPDEST` byte that is not part of push data (EVM-12). The analysis is one
//! linear pass over the code, and [`CodeCache`] caches the results by code hash.

use crate::opcode;
use alloy_primitives::{B256, Bytes, KECCAK256_EMPTY, U256, keccak256};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Contract bytecode with its jump destinations analysed, ready for execution.
#[derive(Debug, Default)]
pub struct Code {
    /// The code, followed by [`PADDING_BYTES`] zeros.
    padded: Bytes,
    /// The code without padding, which shares its memory with `padded`.
    bytes: Bytes,
    jump_destinations: Box<[u64]>,
    /// The total length of all code that the [`CodeCache`] analysed before this code, or `None` if this code
    /// is not cached. Adding an instruction's offset gives a number that identifies the instruction across
    /// all contracts.
    pub(crate) cache_position: Option<u64>,
}

/// The number of zero bytes appended to the code, so that it always ends with `STOP` and truncated push data
/// reads as zeros.
const PADDING_BYTES: usize = 33;

impl Code {
    /// Analyses and pads bytecode. Any byte sequence is accepted.
    pub fn new(bytes: &[u8]) -> Self {
        let jump_destinations = jumpdest_bitmap(bytes);
        let mut padded = Vec::with_capacity(bytes.len() + PADDING_BYTES);
        padded.extend_from_slice(bytes);
        padded.resize(bytes.len() + PADDING_BYTES, 0);
        let padded = Bytes::from(padded);
        Self { bytes: padded.slice(..bytes.len()), padded, jump_destinations, cache_position: None }
    }

    /// Returns the original bytecode, without padding.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the bytecode with its zero padding, for the interpreter. The slice is empty for an account
    /// without code.
    #[inline(always)]
    pub(crate) fn padded(&self) -> &[u8] {
        &self.padded
    }

    /// Converts a jump target from the stack to a code offset, or returns `None` if it is not a valid
    /// destination.
    #[inline(always)]
    pub(crate) fn jump_destination(&self, target: &U256) -> Option<usize> {
        crate::memory::checked_usize(target).filter(|&offset| self.is_jump_destination(offset))
    }

    /// Returns whether a jump may land on `offset`.
    #[inline(always)]
    pub fn is_jump_destination(&self, offset: usize) -> bool {
        self.jump_destinations.get(offset / 64).is_some_and(|word| word >> (offset % 64) & 1 == 1)
    }
}

/// Returns a bitmap with one bit per code byte, set for each `JUMPDEST` that is not push data.
fn jumpdest_bitmap(code: &[u8]) -> Box<[u64]> {
    let mut bits = vec![0u64; code.len().div_ceil(64)];
    let mut at = 0;
    let skips = !synod_types::mutant!("evm-jump-into-push-data");
    while let Some(&byte) = code.get(at) {
        if byte == opcode::JUMPDEST {
            bits[at / 64] |= 1 << (at % 64);
        }
        at += 1 + if skips { opcode::immediate_length(byte) as usize } else { 0 };
    }
    bits.into()
}

/// A bounded cache of analysed code, keyed by code hash.
///
/// Entries are kept in two generations, and a hit promotes an entry to the young generation. When the young
/// generation is full, it replaces the old generation.
#[derive(Debug, Default)]
pub struct CodeCache {
    young: BTreeMap<B256, Arc<Code>>,
    young_bytes: usize,
    old: BTreeMap<B256, Arc<Code>>,
    old_bytes: usize,
    next_position: u64,
}

impl CodeCache {
    /// The memory limit, in bytes, for each of the code cache's two halves: the recently used (young) entries
    /// and the older entries.
    const GENERATION_BYTES: usize = 16 << 20;
    /// The memory overhead of a cache entry beyond its buffers: the map slot, the [`Code`] struct, and four
    /// allocation headers.
    const ENTRY_OVERHEAD_BYTES: usize = 288;
    /// The memory limit, in bytes, for the entries that [`Self::shrink_for_reuse`] keeps.
    const RECYCLED_BYTES: usize = 4 << 20;

    /// Returns the analysed code with this hash, calling `load` for the bytecode on a cache miss.
    pub fn code(&mut self, hash: &B256, load: impl FnOnce() -> Bytes) -> Arc<Code> {
        if let Some(code) = self.young.get(hash) {
            return code.clone();
        }
        let code = match self.old.remove(hash) {
            Some(code) => {
                self.old_bytes -= Self::entry_bytes(&code);
                code
            }
            None => {
                let code = Code { cache_position: Some(self.next_position), ..Code::new(&load()) };
                self.next_position += code.padded.len() as u64;
                Arc::new(code)
            }
        };
        self.insert(*hash, code.clone());
        code
    }

    /// Returns the cached code with this hash, without promoting it.
    pub(crate) fn peek(&self, hash: &B256) -> Option<&Arc<Code>> {
        self.young.get(hash).or_else(|| self.old.get(hash))
    }

    /// Shrinks the cache to [`Self::RECYCLED_BYTES`], preferring the young entries.
    ///
    /// All remaining entries become old. The young generation then fills exactly as in a new cache, so one
    /// request cannot change how many reloads the next request needs.
    pub(crate) fn shrink_for_reuse(&mut self) {
        if self.old_bytes + self.young_bytes > Self::RECYCLED_BYTES {
            self.old.clear();
            self.old_bytes = 0;
        }
        while let Some((hash, code)) = self.young.pop_first() {
            let entry_bytes = Self::entry_bytes(&code);
            if self.old_bytes + entry_bytes <= Self::RECYCLED_BYTES {
                self.old_bytes += entry_bytes;
                self.old.insert(hash, code);
            }
        }
        self.young_bytes = 0;
    }

    fn entry_bytes(code: &Code) -> usize {
        code.padded.len() + size_of_val(&*code.jump_destinations) + Self::ENTRY_OVERHEAD_BYTES
    }

    fn insert(&mut self, hash: B256, code: Arc<Code>) {
        let entry_bytes = Self::entry_bytes(&code);
        if self.young_bytes + entry_bytes > Self::GENERATION_BYTES {
            self.old = std::mem::take(&mut self.young);
            self.old_bytes = std::mem::take(&mut self.young_bytes);
        }
        self.young_bytes += entry_bytes;
        self.young.insert(hash, code);
    }
}

/// Returns the Keccak-256 hash by which an account references `code`.
pub fn code_hash(code: &[u8]) -> B256 {
    if code.is_empty() { KECCAK256_EMPTY } else { keccak256(code) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destinations(code: &[u8]) -> Vec<usize> {
        let code = Code::new(code);
        (0..code.bytes.len() + 70).filter(|&at| code.is_jump_destination(at)).collect()
    }

    /// Checks that a `JUMPDEST` byte inside push data, even truncated push data, is not a jump destination
    /// (EVM-12).
    #[test]
    fn evm_12_push_data_is_no_jump_destination() {
        assert_eq!(destinations(&[0x5b, 0x60, 0x5b, 0x5b]), [0, 3]);
        assert_eq!(destinations(&[0x62, 0x5b, 0x5b, 0x5b, 0x5b]), [4]);
        assert_eq!(destinations(&[0x5b, 0x7f, 0x5b]), [0]);
        assert!(destinations(&[]).is_empty());
        let mut long = vec![0x01; 200];
        long[63] = 0x5b;
        long[64] = 0x5b;
        long[199] = 0x5b;
        assert_eq!(destinations(&long), [63, 64, 199]);
    }

    #[test]
    fn tiny_contracts_count_with_their_overhead() {
        let mut cache = CodeCache::default();
        for number in 0..200_000u64 {
            cache.code(&U256::from(number).into(), || Bytes::from_static(&[0; 4]));
        }
        let measured_entry_bytes = 240;
        assert!(
            (cache.young.len() + cache.old.len()) * measured_entry_bytes <= 2 * CodeCache::GENERATION_BYTES
        );
    }

    /// The cache holds at most two generations and keeps code that is in use.
    #[test]
    fn the_cache_is_bounded_and_keeps_what_is_used() {
        let mut cache = CodeCache::default();
        let used = B256::with_last_byte(1);
        for n in 0..200u64 {
            cache.code(&used, || Bytes::from(vec![1; 1 << 20]));
            let mut hash = B256::with_last_byte(2);
            hash.0[..8].copy_from_slice(&n.to_be_bytes());
            cache.code(&hash, || Bytes::from(vec![0; 1 << 20]));
            assert!(cache.young_bytes <= CodeCache::GENERATION_BYTES);
            assert!(cache.young.len() + cache.old.len() <= 32);
        }
        cache.code(&used, || unreachable!("code in use stays in the cache"));
    }
}
