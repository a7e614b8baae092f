//! A small seeded random number generator (SplitMix64) that makes the simulated disk's behaviour
//! reproducible.

/// A deterministic random number generator (SplitMix64) for simulations.
#[derive(Debug, Clone)]
pub struct Choices(u64);

impl Choices {
    /// Creates a generator from `seed`.
    pub fn new(seed: u64) -> Self {
        Choices(seed)
    }

    /// Returns the next 64 random bits.
    pub fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = self.0;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }

    /// Returns a random number in `0..end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: u64) -> u64 {
        // The high half of the product avoids a division, and is unbiased enough for choosing faults.
        ((u128::from(self.bits()) * u128::from(end)) >> 64) as u64
    }

    /// Returns true with a probability of 1 in `n`.
    pub fn once_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// Shuffles the items.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u64 + 1) as usize);
        }
    }
}
