//! The portable kernel, which runs on every machine.
//!
//! On x86-64 it uses AVX2 if available and SSE2 otherwise; both variants are generated from
//! [`lanes`](super::lanes). On other architectures it hashes each nonce with the compression function of the
//! `sha2` crate, which uses the CPU's SHA instructions.

use core::ops::{ControlFlow, Range};

use super::puzzle::Puzzle;

/// Searches a range of nonces, and reports the solutions in ascending order. Returns the number of nonces
/// tried, which is the whole range unless `found` stopped the search.
#[cfg(target_arch = "x86_64")]
pub(super) fn scan(
    puzzle: &Puzzle,
    nonces: Range<u64>,
    found: &mut dyn FnMut(u32) -> ControlFlow<()>,
) -> u64 {
    if super::avx2::available() {
        super::avx2::scan(puzzle, nonces, found)
    } else {
        super::sse2::scan(puzzle, nonces, found)
    }
}

#[cfg(not(target_arch = "x86_64"))]
pub(super) use scan_scalar as scan;

/// Searches a range of nonces one at a time without SIMD, starting each hash from the midstate.
#[cfg(any(test, not(target_arch = "x86_64")))]
pub(super) fn scan_scalar(
    puzzle: &Puzzle,
    nonces: Range<u64>,
    found: &mut dyn FnMut(u32) -> ControlFlow<()>,
) -> u64 {
    use sha2::block_api::compress256;
    use synod_types::hash::words::INITIAL_STATE;

    let mut second_chunk = [0; 64];
    second_chunk[..16].copy_from_slice(&puzzle.header(0)[64..]);
    second_chunk[16] = 0x80;
    second_chunk[62..].copy_from_slice(&640u16.to_be_bytes());
    let mut digest_chunk = [0; 64];
    digest_chunk[32] = 0x80;
    digest_chunk[62..].copy_from_slice(&256u16.to_be_bytes());

    for nonce in nonces.clone() {
        second_chunk[12..16].copy_from_slice(&(nonce as u32).to_le_bytes());
        let mut first = puzzle.midstate;
        compress256(&mut first, &[second_chunk]);
        for (bytes, word) in digest_chunk.as_chunks_mut::<4>().0.iter_mut().zip(first) {
            *bytes = word.to_be_bytes();
        }
        let mut second = INITIAL_STATE;
        compress256(&mut second, &[digest_chunk]);
        if second[7].swap_bytes() <= puzzle.target_top
            && puzzle.accepts(nonce as u32)
            && found(nonce as u32).is_break()
        {
            return nonce + 1 - nonces.start;
        }
    }
    nonces.end.saturating_sub(nonces.start)
}
