//! Computes independent SHA-256 compressions in parallel, in the lanes of SIMD registers.
//!
//! The rounds are plain Rust over arrays, which the compiler vectorises. On CPUs with SHA-NI, two
//! compressions are interleaved instead. `synod bench root` measures the speed.
//!
//! # Safety
//!
//! A function with `target_feature` is unsafe to call only because the CPU must support that feature. Every
//! call is preceded by a runtime check for the feature, and no raw pointer is dereferenced.
#![allow(unsafe_code)]

use sha2::block_api::compress256;

/// The number of SHA-256 compressions that are computed in parallel.
pub(super) const LANES: usize = 16;

/// Returns true if parallel hashing is faster on this CPU than hashing one message at a time.
pub(super) fn are_faster() -> bool {
    #[cfg(target_arch = "x86_64")]
    return is_x86_feature_detected!("avx2");
    #[cfg(not(target_arch = "x86_64"))]
    false
}

/// Applies the SHA-256 compression function to each state and the block at the same index.
///
/// # Panics
/// Panics if the slices differ in length.
pub fn compress_each(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) {
    assert_eq!(states.len(), blocks.len(), "each state has one block");
    for (states, blocks) in states.chunks_mut(LANES).zip(blocks.chunks(LANES)) {
        #[cfg(target_arch = "x86_64")]
        if x86::compress(states, blocks) {
            continue;
        }
        compress_sequentially(states, blocks);
    }
}

fn compress_sequentially(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) {
    for (state, block) in states.iter_mut().zip(blocks) {
        compress256(state, std::slice::from_ref(block));
    }
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use std::arch::x86_64::*;

    use super::super::words::{ROUND_CONSTANTS, round, small_sigma0, small_sigma1};
    use super::LANES;

    /// The minimum number of compressions for which the SIMD kernels beat sequential hashing.
    const FEWEST: usize = 4;

    /// Runs the compressions with SHA-NI or SIMD, and returns true. Returns false, without doing anything, if
    /// neither is available or worthwhile.
    pub(super) fn compress(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) -> bool {
        let pays = states.len() >= FEWEST && super::are_faster();
        by_sha_ni(states, blocks) || (pays && (by_avx512(states, blocks) || by_avx2(states, blocks)))
    }

    pub(super) fn by_sha_ni(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) -> bool {
        let is_here = is_x86_feature_detected!("sha") && is_x86_feature_detected!("sse4.1");
        if is_here {
            let (states, odd_state) = states.as_chunks_mut();
            let (blocks, odd_block) = blocks.as_chunks();
            for (states, blocks) in states.iter_mut().zip(blocks) {
                // SAFETY: the CPU has both features.
                unsafe { compress_pair_interleaved(states, blocks) };
            }
            super::compress_sequentially(odd_state, odd_block);
        }
        is_here
    }

    /// Computes two SHA-256 compressions with SHA-NI, interleaving them to hide the latency of the round
    /// instructions.
    #[target_feature(enable = "sha,sse4.1")]
    fn compress_pair_interleaved(states: &mut [[u32; 8]; 2], blocks: &[[u8; 64]; 2]) {
        let vector = |[a, b, c, d]: [u32; 4]| _mm_setr_epi32(a as i32, b as i32, c as i32, d as i32);
        let zero = _mm_setzero_si128();
        let mut abef = [zero; 2];
        let mut cdgh = [zero; 2];
        let mut words = [[zero; 4]; 2];
        for lane in 0..2 {
            let [a, b, c, d, e, f, g, h] = states[lane];
            abef[lane] = vector([f, e, b, a]);
            cdgh[lane] = vector([h, g, d, c]);
            for (four, bytes) in words[lane].iter_mut().zip(blocks[lane].as_chunks().0.as_chunks().0) {
                *four = vector(bytes.map(u32::from_be_bytes));
            }
        }
        for (step, constants) in ROUND_CONSTANTS.as_chunks().0.iter().enumerate() {
            for lane in 0..2 {
                let [w0, w4, w8, w12] = words[lane];
                let input = _mm_add_epi32(w0, vector(*constants));
                cdgh[lane] = _mm_sha256rnds2_epu32(cdgh[lane], abef[lane], input);
                abef[lane] = _mm_sha256rnds2_epu32(abef[lane], cdgh[lane], _mm_shuffle_epi32::<0x0e>(input));
                let sum = _mm_add_epi32(_mm_sha256msg1_epu32(w0, w4), _mm_alignr_epi8::<4>(w12, w8));
                words[lane] = [w4, w8, w12, if step < 12 { _mm_sha256msg2_epu32(sum, w12) } else { zero }];
            }
        }
        let parts = |x| {
            [
                _mm_extract_epi32::<0>(x),
                _mm_extract_epi32::<1>(x),
                _mm_extract_epi32::<2>(x),
                _mm_extract_epi32::<3>(x),
            ]
        };
        for lane in 0..2 {
            let [f, e, b, a] = parts(abef[lane]);
            let [h, g, d, c] = parts(cdgh[lane]);
            for (word, more) in states[lane].iter_mut().zip([a, b, c, d, e, f, g, h]) {
                *word = word.wrapping_add_signed(more);
            }
        }
    }

    pub(super) fn by_avx512(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) -> bool {
        #[target_feature(enable = "avx512f,avx512bw,avx512vl")]
        fn kernel(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) {
            compress_vectorised(states, blocks);
        }
        let is_here = is_x86_feature_detected!("avx512f")
            && is_x86_feature_detected!("avx512bw")
            && is_x86_feature_detected!("avx512vl");
        if is_here {
            // SAFETY: the CPU has all three features.
            unsafe { kernel(states, blocks) };
        }
        is_here
    }

    pub(super) fn by_avx2(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) -> bool {
        #[target_feature(enable = "avx2")]
        fn kernel(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) {
            compress_vectorised(states, blocks);
        }
        let is_here = is_x86_feature_detected!("avx2");
        if is_here {
            // SAFETY: the CPU has the feature.
            unsafe { kernel(states, blocks) };
        }
        is_here
    }

    /// Computes up to [`LANES`] compressions at once. The data is transposed so that each row holds the same
    /// word of all lanes, which lets the compiler vectorise the loops.
    #[inline(always)]
    #[allow(clippy::needless_range_loop)]
    fn compress_vectorised(states: &mut [[u32; 8]], blocks: &[[u8; 64]]) {
        let mut rows = [[0_u32; LANES]; 8];
        let mut schedule = [[0_u32; LANES]; 64];
        for (lane, (state, block)) in (0..LANES).zip(states.iter().zip(blocks)) {
            for (row, word) in rows.iter_mut().zip(state) {
                row[lane] = *word;
            }
            for (row, bytes) in schedule.iter_mut().zip(block.as_chunks().0) {
                row[lane] = u32::from_be_bytes(*bytes);
            }
        }
        // The loops over the lanes use no iterator and no closure. The development profile would not inline
        // them, and the loops would not be vectorised.
        for at in 16..64 {
            let mut lane = 0;
            while lane < LANES {
                schedule[at][lane] = small_sigma1(schedule[at - 2][lane])
                    .wrapping_add(schedule[at - 7][lane])
                    .wrapping_add(small_sigma0(schedule[at - 15][lane]))
                    .wrapping_add(schedule[at - 16][lane]);
                lane += 1;
            }
        }
        let [a, b, c, d, e, f, g, h] = &mut rows;
        for at in 0..64 {
            let mut lane = 0;
            while lane < LANES {
                let state = [a[lane], b[lane], c[lane], d[lane], e[lane], f[lane], g[lane], h[lane]];
                [a[lane], b[lane], c[lane], d[lane], e[lane], f[lane], g[lane], h[lane]] =
                    round(state, schedule[at][lane].wrapping_add(ROUND_CONSTANTS[at]));
                lane += 1;
            }
        }
        for (lane, state) in (0..LANES).zip(states) {
            for (word, row) in state.iter_mut().zip(&rows) {
                *word = word.wrapping_add(row[lane]);
            }
        }
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use std::array::from_fn;

    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng, SeedableRng};

    use super::*;

    #[test]
    fn each_kernel_of_this_cpu_agrees_with_the_library() {
        let mut random = ChaCha20Rng::from_seed([1; 32]);
        for count in 0..=LANES {
            let states: Vec<[u32; 8]> = (0..count).map(|_| from_fn(|_| random.next_u32())).collect();
            let blocks: Vec<[u8; 64]> = (0..count).map(|_| from_fn(|_| random.next_u32() as u8)).collect();
            let mut expected = states.clone();
            compress_sequentially(&mut expected, &blocks);
            for kernel in [x86::by_sha_ni, x86::by_avx512, x86::by_avx2] {
                let mut after = states.clone();
                let has_run = kernel(&mut after, &blocks);
                assert_eq!(after, *if has_run { &expected } else { &states }, "{count} lanes");
            }
        }
    }
}
