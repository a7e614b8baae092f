//! Implements the ASERT difficulty adjustment, as in Bitcoin Cash's aserti3-2d (POW-4).
//!
//! The next target is the anchor's target times 2^((time since the anchor − intended time for the blocks
//! since then) / half-life). It depends only on the parent's time and height, not on a window of blocks.
//! There is therefore no window boundary to exploit, and a false timestamp has no effect beyond its own
//! block. All arithmetic uses integers: the exponent has 16 fractional bits, and a cubic approximates 2^x
//! between 0 and 1 with an error below 0.013 %. Only the result is clamped, to `[1, limit]`.
//!
//! The anchor is the genesis block, treated as if it had a parent one block interval earlier. The first block
//! therefore has the genesis block's target.
//!
//! On a real network the half-life is an hour (120 blocks of 30 s), so a miner that leaves for a few minutes
//! has little effect. The minimum difficulty is 1/1,024 of the initial one there, and 1/32 on a test network.
//!
//! A pause is forgiven by subtracting time from the input (POW-15), because a window of recent blocks would
//! bring back the attacks on its boundaries. Forgiven time only raises the difficulty, so false timestamps
//! gain nothing. The rule needs `monotonic_time`, or a miner could have the same hours forgiven repeatedly.

use alloy_primitives::{U256, aliases::U512};
use synod_types::mutant;

use super::compact::Target;

/// The number of fractional bits in the fixed-point exponent.
const RADIX: u32 = 16;
/// The maximum number of bits by which the target is shifted. Any larger shift would be clamped to the same
/// result.
const SHIFT_BOUND: i64 = 300;

/// The parameters of the ASERT difficulty adjustment, including its anchor block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Asert {
    /// The height of the anchor block, the fixed reference from which ASERT computes every later difficulty
    /// target.
    pub anchor_height: u64,
    /// The timestamp, in seconds, of the parent of the anchor (ASERT's fixed reference block).
    pub anchor_parent_time: i64,
    /// The difficulty target of the anchor (ASERT's fixed reference block).
    pub anchor_target: Target,
    /// Intended seconds between blocks.
    pub spacing: u32,
    /// ASERT's half-life: the difficulty halves each time that the chain falls this many seconds further
    /// behind its ideal block schedule.
    pub half_life: u32,
    /// The highest (easiest) target that the network allows.
    pub limit: Target,
}

impl Asert {
    /// Returns the target for the child of the block with the given height and timestamp (in seconds).
    pub fn next_target(&self, parent_height: u64, parent_time: u32) -> Target {
        let heights = i128::from(parent_height) - i128::from(self.anchor_height) + 1;
        let elapsed = i128::from(parent_time) - i128::from(self.anchor_parent_time);
        let late = elapsed - i128::from(self.spacing) * heights;
        // Truncated towards zero, as the specification's own code does.
        let exponent = (late << RADIX) / i128::from(self.half_life);
        let octaves = i64::try_from(exponent >> RADIX).unwrap_or(if late < 0 { i64::MIN } else { i64::MAX });
        let fraction = (exponent & 0xffff) as u64;
        let scaled = self.anchor_target.to_number().widening_mul(U256::from(fixed_point_exp2(fraction)));
        self.clamp(scale_by_power_of_two(scaled, octaves.clamp(-SHIFT_BOUND, SHIFT_BOUND)))
    }

    fn clamp(&self, number: U512) -> Target {
        if mutant!("pow-4-no-clamp") {
            return Target::at_least_one(number.wrapping_to::<U256>());
        }
        let limit = self.limit.to_number();
        let within = if number > U512::from(limit) { limit } else { number.to::<U256>() };
        Target::at_least_one(within)
    }
}

/// Approximates 2^(fraction / 2^16) as a fixed-point number with 16 fractional bits.
fn fixed_point_exp2(fraction: u64) -> u64 {
    let x = u128::from(fraction);
    let cubic = 195_766_423_245_049 * x + 971_821_376 * x * x + 5_127 * x * x * x + (1 << 47);
    65_536 + (cubic >> 48) as u64
}

/// Returns `scaled` · 2^octaves with the 16 fractional bits removed. Saturates at 512 bits.
fn scale_by_power_of_two(scaled: U512, octaves: i64) -> U512 {
    let shift = octaves - i64::from(RADIX);
    if shift <= 0 {
        return scaled >> (shift.unsigned_abs() as usize);
    }
    let shift = shift as usize;
    if scaled.bit_len() + shift > 512 { U512::MAX } else { scaled << shift }
}

#[cfg(test)]
#[path = "asert_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "asert_statistics.rs"]
mod statistics;
