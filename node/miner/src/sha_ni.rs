//! The SHA-NI kernel: the CPU's own SHA-256 instructions, with two nonces interleaved.
//!
//! `sha256rnds2` does two rounds, but its result takes a while. A second, independent hash uses that time.
//! Each function below works on a [`Pair`], so the two hashes alternate instruction by instruction.
//!
//! The instructions keep the state in two vectors, from the low word up: F E B A ("abef") and H G D C
//! ("cdgh"). Two rounds turn (abef, cdgh) into (new, abef). After rounds 60 and 61 of the second hash, the
//! low word is F, which was E after round 60. This is the digest's last word, except for the initial state's,
//! so rounds 62 and 63 are not needed.
//!
//! # Safety
//!
//! The functions of `core::arch` used here are unsafe only because the CPU must support their instructions. A
//! [`Pair`] is made and used only inside [`scan_with_target_features`], and everything in this file is
//! inlined there. Only [`scan`] calls it, after [`available`] has checked the CPU. No pointer is
//! dereferenced.
#![allow(unsafe_code)]

use core::arch::x86_64::*;
use core::ops::{ControlFlow, Range};

use super::puzzle::{Candidates, Puzzle};
use synod_types::hash::words::{INITIAL_STATE, PADDING, ROUND_CONSTANTS, small_sigma0};

/// Returns true if the CPU supports SHA-NI and the SSE versions that the kernel needs.
pub(super) fn available() -> bool {
    is_x86_feature_detected!("sha") && is_x86_feature_detected!("sse4.1") && is_x86_feature_detected!("ssse3")
}

/// Searches a range of nonces, and reports the solutions in ascending order. Returns the number of nonces
/// tried, which is the whole range unless `found` stopped the search.
///
/// # Panics
///
/// Panics if the kernel is not [`available`].
pub(super) fn scan(
    puzzle: &Puzzle,
    nonces: Range<u64>,
    found: &mut dyn FnMut(u32) -> ControlFlow<()>,
) -> u64 {
    assert!(available(), "the SHA-NI kernel needs a CPU with SHA-NI");
    // SAFETY: the CPU has all three features, as the line above has checked.
    unsafe { scan_with_target_features(puzzle, nonces, found) }
}

#[target_feature(enable = "sha,sse4.1,ssse3")]
fn scan_with_target_features(
    puzzle: &Puzzle,
    nonces: Range<u64>,
    found: &mut dyn FnMut(u32) -> ControlFlow<()>,
) -> u64 {
    let start = Start::new(puzzle);
    let mut first = nonces.start;
    while first < nonces.end {
        let nonce = first as u32;
        let [one, two] = last_words(puzzle, &start, [nonce, nonce.wrapping_add(1)]);
        let at_most = |word: u32| u64::from(word.swap_bytes() <= puzzle.target_top);
        let mask = at_most(one) | at_most(two) << 1;
        if mask != 0 && puzzle.report_solutions(Candidates::within(first, mask, &nonces), found).is_break() {
            return (first + 2).min(nonces.end) - nonces.start;
        }
        first += 2;
    }
    nonces.end.saturating_sub(nonces.start)
}

/// The inputs of the first SHA-256 hash that do not depend on the nonce, packed into vectors.
struct Start {
    abef: Pair,
    cdgh: Pair,
    midstate_abef: Pair,
    midstate_cdgh: Pair,
    /// The precomputed part of words 20 to 23 of the SHA-256 message schedule: everything except their σ1
    /// terms, which depend on the nonce.
    before_20: Pair,
    /// The precomputed part of words 28 to 31 of the SHA-256 message schedule: the terms that come from words
    /// 12 to 16, which do not depend on the nonce.
    before_28: Pair,
}

impl Start {
    #[inline(always)]
    fn new(puzzle: &Puzzle) -> Self {
        let known = &puzzle.schedule;
        let (abef, cdgh) = packed(puzzle.after_round_1);
        let (midstate_abef, midstate_cdgh) = packed(puzzle.midstate);
        let before_20 = Pair::from_same_words([PADDING, 0, 640, known.w16]);
        let before_28 = Pair::from_same_words([0, 0, small_sigma0(640), known.w31_rest]);
        Self { abef, cdgh, midstate_abef, midstate_cdgh, before_20, before_28 }
    }
}

/// Computes the last word of the header's double SHA-256 for two nonces.
#[inline(always)]
fn last_words(puzzle: &Puzzle, start: &Start, nonces: [u32; 2]) -> [u32; 2] {
    let [one, two] = nonces;
    let [first, second] = first_hash(puzzle, start, [one.swap_bytes(), two.swap_bytes()]);
    last_words_of_second_hash(first, second)
}

/// Computes the header's first SHA-256 digest for two nonce words. Returns digest words 0 to 3 and 4 to 7.
#[inline(always)]
fn first_hash(puzzle: &Puzzle, start: &Start, w3: [u32; 2]) -> [Pair; 2] {
    let known = &puzzle.schedule;
    let mut s = State { abef: start.abef, cdgh: start.cdgh };
    let w2_plus_constant = puzzle.tail[2].wrapping_add(ROUND_CONSTANTS[2]);
    s.two_rounds(Pair::from_inputs(w3, |w3| [w2_plus_constant, w3.wrapping_add(ROUND_CONSTANTS[3]), 0, 0]));
    s.four_rounds(plus_constants::<4>([PADDING, 0, 0, 0]));
    s.four_rounds(plus_constants::<8>([0; 4]));
    s.four_rounds(plus_constants::<12>([0, 0, 0, 640]));

    let w16 = Pair::from_inputs(w3, |w3| {
        let w18 = known.w18_rest.wrapping_add(small_sigma0(w3));
        [known.w16, known.w17, w18, known.w19_rest.wrapping_add(w3)]
    });
    let w20 = start.before_20.message_2(w16);
    let w24 = w20.words_after_first(w16).message_2(w20);
    let w28 = start.before_28.add(w24.words_after_first(w20)).message_2(w24);
    s.four_scheduled_rounds::<16>(w16);
    s.four_scheduled_rounds::<20>(w20);
    s.four_scheduled_rounds::<24>(w24);
    s.four_scheduled_rounds::<28>(w28);
    let mut w = [w16, w20, w24, w28];
    s.four_more_rounds::<32>(&mut w);
    s.four_more_rounds::<36>(&mut w);
    s.four_more_rounds::<40>(&mut w);
    s.four_more_rounds::<44>(&mut w);
    s.four_more_rounds::<48>(&mut w);
    s.four_more_rounds::<52>(&mut w);
    s.four_more_rounds::<56>(&mut w);
    s.four_more_rounds::<60>(&mut w);
    unpacked(s.abef.add(start.midstate_abef), s.cdgh.add(start.midstate_cdgh))
}

/// Computes the last word of the SHA-256 of each of two 32-byte digests.
#[inline(always)]
fn last_words_of_second_hash(w0: Pair, w4: Pair) -> [u32; 2] {
    let (abef, cdgh) = packed(INITIAL_STATE);
    let mut s = State { abef, cdgh };
    s.four_scheduled_rounds::<0>(w0);
    s.four_scheduled_rounds::<4>(w4);
    s.four_rounds(plus_constants::<8>([PADDING, 0, 0, 0]));
    s.four_rounds(plus_constants::<12>([0, 0, 0, 256]));

    let w8 = Pair::from_same_words([PADDING, 0, 0, 0]);
    let w12 = Pair::from_same_words([0, 0, 0, 256]);
    let w16 = w0.message_1(w4).message_2(w12);
    s.four_scheduled_rounds::<16>(w16);
    let w20 = w4.message_1(w8).add(w16.words_after_first(w12)).message_2(w16);
    s.four_scheduled_rounds::<20>(w20);
    let w24 = w8.add(w20.words_after_first(w16)).message_2(w20);
    s.four_scheduled_rounds::<24>(w24);
    let w28 = w12.message_1(w16).add(w24.words_after_first(w20)).message_2(w24);
    s.four_scheduled_rounds::<28>(w28);
    let mut w = [w16, w20, w24, w28];
    s.four_more_rounds::<32>(&mut w);
    s.four_more_rounds::<36>(&mut w);
    s.four_more_rounds::<40>(&mut w);
    s.four_more_rounds::<44>(&mut w);
    s.four_more_rounds::<48>(&mut w);
    s.four_more_rounds::<52>(&mut w);
    s.four_more_rounds::<56>(&mut w);
    w[3] = next_words(&w, 3);
    s.two_rounds(w[3].add(plus_constants::<60>([0; 4])));
    let [one, two] = s.abef.low_words();
    [one.wrapping_add(INITIAL_STATE[7]), two.wrapping_add(INITIAL_STATE[7])]
}

/// The working state of two interleaved SHA-256 computations.
struct State {
    abef: Pair,
    cdgh: Pair,
}

impl State {
    #[inline(always)]
    fn two_rounds(&mut self, words_plus_constants: Pair) {
        let next = self.cdgh.rounds(self.abef, words_plus_constants);
        self.cdgh = self.abef;
        self.abef = next;
    }

    #[inline(always)]
    fn four_rounds(&mut self, words_plus_constants: Pair) {
        self.two_rounds(words_plus_constants);
        self.two_rounds(words_plus_constants.high_half());
    }

    /// Runs SHA-256 rounds `I` to `I + 3` with the given message words.
    #[inline(always)]
    fn four_scheduled_rounds<const I: usize>(&mut self, words: Pair) {
        self.four_rounds(words.add(plus_constants::<I>([0; 4])));
    }

    /// Extends the message schedule by four words, and runs rounds `I` to `I + 3`.
    #[inline(always)]
    fn four_more_rounds<const I: usize>(&mut self, w: &mut [Pair; 4]) {
        w[I / 4 % 4] = next_words(w, I / 4 % 4);
        self.four_scheduled_rounds::<I>(w[I / 4 % 4]);
    }
}

/// Computes the next four message schedule words. `w` is a ring buffer of 16 words whose oldest four are at
/// index `i`.
#[inline(always)]
fn next_words(w: &[Pair; 4], i: usize) -> Pair {
    let newest = w[(i + 3) % 4];
    let middle = newest.words_after_first(w[(i + 2) % 4]);
    w[i].message_1(w[(i + 1) % 4]).add(middle).message_2(newest)
}

/// Adds round constants `I` to `I + 3` to four fixed message words.
#[inline(always)]
fn plus_constants<const I: usize>([a, b, c, d]: [u32; 4]) -> Pair {
    let k = &ROUND_CONSTANTS;
    Pair::from_same_words([
        a.wrapping_add(k[I]),
        b.wrapping_add(k[I + 1]),
        c.wrapping_add(k[I + 2]),
        d.wrapping_add(k[I + 3]),
    ])
}

/// Packs the SHA-256 state `a` to `h` into the ABEF and CDGH vectors that the SHA-NI instructions use.
#[inline(always)]
fn packed([a, b, c, d, e, f, g, h]: [u32; 8]) -> (Pair, Pair) {
    (Pair::from_same_words([f, e, b, a]), Pair::from_same_words([h, g, d, c]))
}

/// Unpacks the ABEF and CDGH vectors into the state words `a` to `d` and `e` to `h`.
#[inline(always)]
fn unpacked(abef: Pair, cdgh: Pair) -> [Pair; 2] {
    // SAFETY: see the top of this file.
    let halves = |i: usize| unsafe {
        let abef = _mm_shuffle_epi32::<0b00_01_10_11>(abef.0[i]);
        let ghcd = _mm_shuffle_epi32::<0b10_11_00_01>(cdgh.0[i]);
        (_mm_blend_epi16::<0b1111_0000>(abef, ghcd), _mm_alignr_epi8::<8>(ghcd, abef))
    };
    let (abcd_0, efgh_0) = halves(0);
    let (abcd_1, efgh_1) = halves(1);
    [Pair([abcd_0, abcd_1]), Pair([efgh_0, efgh_1])]
}

/// Two vectors of four 32-bit words, one for each of the two interleaved hashes.
#[derive(Clone, Copy)]
struct Pair([__m128i; 2]);

// SAFETY of each block: see the top of this file.
impl Pair {
    /// Creates a pair with the same four words in both vectors.
    #[inline(always)]
    fn from_same_words(words: [u32; 4]) -> Self {
        let [a, b, c, d] = words;
        let quad = unsafe { _mm_set_epi32(d as i32, c as i32, b as i32, a as i32) };
        Self([quad, quad])
    }

    /// Builds one vector for each of the two interleaved SHA-256 computations. The function `words` expands a
    /// computation's 32-bit input into the four elements of its vector.
    #[inline(always)]
    fn from_inputs([one, two]: [u32; 2], words: impl Fn(u32) -> [u32; 4]) -> Self {
        let Self([one, _]) = Self::from_same_words(words(one));
        let Self([two, _]) = Self::from_same_words(words(two));
        Self([one, two])
    }

    #[inline(always)]
    fn add(self, other: Self) -> Self {
        let [a, b] = self.0;
        let [c, d] = other.0;
        Self(unsafe { [_mm_add_epi32(a, c), _mm_add_epi32(b, d)] })
    }

    /// Runs two SHA-256 rounds on the state (`abef`, `self`), using the two low words of
    /// `words_plus_constants`.
    #[inline(always)]
    fn rounds(self, abef: Self, words_plus_constants: Self) -> Self {
        let [a, b] = self.0;
        let [c, d] = abef.0;
        let [e, f] = words_plus_constants.0;
        Self(unsafe { [_mm_sha256rnds2_epu32(a, c, e), _mm_sha256rnds2_epu32(b, d, f)] })
    }

    /// Runs `sha256msg1`, which adds σ0 of schedule words t−15 to t−12 to words t−16 to t−13.
    #[inline(always)]
    fn message_1(self, next: Self) -> Self {
        let [a, b] = self.0;
        let [c, d] = next.0;
        Self(unsafe { [_mm_sha256msg1_epu32(a, c), _mm_sha256msg1_epu32(b, d)] })
    }

    /// Runs `sha256msg2`, which completes schedule words t to t+3. `self` holds all terms except σ1, and
    /// `newest` holds words t−4 to t−1.
    #[inline(always)]
    fn message_2(self, newest: Self) -> Self {
        let [a, b] = self.0;
        let [c, d] = newest.0;
        Self(unsafe { [_mm_sha256msg2_epu32(a, c), _mm_sha256msg2_epu32(b, d)] })
    }

    /// Returns schedule words t−7 to t−4: the last three words of `older` and the first word of `self`.
    #[inline(always)]
    fn words_after_first(self, older: Self) -> Self {
        let [a, b] = self.0;
        let [c, d] = older.0;
        Self(unsafe { [_mm_alignr_epi8::<4>(a, c), _mm_alignr_epi8::<4>(b, d)] })
    }

    /// Moves the two high words of each vector into the low half.
    #[inline(always)]
    fn high_half(self) -> Self {
        let [a, b] = self.0;
        Self(unsafe { [_mm_shuffle_epi32::<0b1110>(a), _mm_shuffle_epi32::<0b1110>(b)] })
    }

    #[inline(always)]
    fn low_words(self) -> [u32; 2] {
        let [a, b] = self.0;
        unsafe { [_mm_cvtsi128_si32(a) as u32, _mm_cvtsi128_si32(b) as u32] }
    }
}
