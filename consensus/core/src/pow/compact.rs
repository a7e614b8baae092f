//! Compact targets and work (POW-1, POW-2).
//!
//! A header has its target in Bitcoin's compact form: one byte for the length and three for the mantissa,
//! whose highest bit is a sign. This form can express negative numbers, zero and numbers that are too large,
//! and some numbers in several ways. [`Target::from_compact`] accepts only what [`Target::to_compact`]
//! writes, up to the network's limit. A block's work is ⌊2^256 / (target + 1)⌋. A chain's work is the sum, in
//! 256 bits.

use alloy_primitives::U256;
use serde::{Deserialize, Serialize};
use synod_types::{BlockHash, codec::fixed, mutant};

/// The proof-of-work target, which a block's hash must not exceed. It is never zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target(U256);

/// The reason why a compact `bits` value is not a valid target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CompactError {
    /// The sign bit is set.
    #[error("bits {0:#010x}: negative")]
    Negative(u32),
    /// The target is zero, which no hash reaches.
    #[error("bits {0:#010x}: zero")]
    Zero(u32),
    /// The target does not fit into 256 bits.
    #[error("bits {0:#010x}: beyond 256 bits")]
    Overflow(u32),
    /// The encoding is not the canonical encoding of its target.
    #[error("bits {0:#010x}: not the canonical encoding of its target")]
    NotCanonical(u32),
    /// The target is easier than the network allows.
    #[error("bits {0:#010x}: easier than the network's limit")]
    AboveLimit(u32),
}

impl Target {
    /// Decodes a compact target without checking it against the network's limit.
    pub fn from_compact(bits: u32) -> Result<Self, CompactError> {
        let length = bits >> 24;
        let mantissa = bits & 0x007f_ffff;
        if bits & 0x0080_0000 != 0 {
            return Err(CompactError::Negative(bits));
        }
        let target = if length <= 3 {
            U256::from(mantissa >> (8 * (3 - length)))
        } else {
            let shift = 8 * (length as usize - 3);
            let mantissa = U256::from(mantissa);
            if mantissa.bit_len() + shift > 256 && !mantissa.is_zero() {
                return Err(CompactError::Overflow(bits));
            }
            mantissa.checked_shl(shift).unwrap_or_default()
        };
        if target.is_zero() {
            return Err(CompactError::Zero(bits));
        }
        let target = Self(target);
        if target.to_compact() != bits {
            return Err(CompactError::NotCanonical(bits));
        }
        Ok(target)
    }

    /// Decodes a compact target, and checks that it is not easier than `limit`.
    pub fn from_compact_within(bits: u32, limit: Self) -> Result<Self, CompactError> {
        let target = Self::from_compact(bits)?;
        if target > limit { Err(CompactError::AboveLimit(bits)) } else { Ok(target) }
    }

    /// Returns the canonical compact encoding, which keeps only the target's three most significant bytes.
    pub fn to_compact(self) -> u32 {
        let mut length = self.0.bit_len().div_ceil(8) as u32;
        let mut mantissa = if length <= 3 {
            self.0.to::<u32>() << (8 * (3 - length))
        } else {
            (self.0 >> (8 * (length as usize - 3))).to::<u32>()
        };
        if mantissa & 0x0080_0000 != 0 {
            mantissa >>= 8;
            length += 1;
        }
        (length << 24) | mantissa
    }

    /// Creates a target from `number`, replacing zero with 1.
    pub fn at_least_one(number: U256) -> Self {
        Self(number.max(U256::ONE))
    }

    /// Returns the target as a 256-bit number.
    pub fn to_number(self) -> U256 {
        self.0
    }

    /// Whether the hash is low enough. Only this function compares a hash with a target.
    pub fn is_met_by(self, hash: BlockHash) -> bool {
        hash.to_number() <= self.0
    }

    /// How many hashes a block of this target takes on average: ⌊2^256 / (target + 1)⌋, computed within
    /// 256 bits as ⌊(2^256 - 1 - target) / (target + 1)⌋ + 1.
    pub fn work(self) -> Work {
        match self.0.checked_add(U256::ONE) {
            Some(divisor) => Work(!self.0 / divisor + U256::ONE),
            None => Work(U256::ONE),
        }
    }
}

/// An amount of proof of work: the expected number of hashes for a block, or the sum over a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Work(#[serde(with = "fixed")] pub U256);

impl Work {
    /// Adds two amounts of work, saturating at the maximum. Saturation cannot affect the fork choice, because
    /// 2^256 hashes are infeasible.
    pub fn plus(self, other: Self) -> Self {
        if mutant!("pow-u64-work") {
            return Self(U256::from(self.0.wrapping_to::<u64>().wrapping_add(other.0.wrapping_to::<u64>())));
        }
        Self(self.0.saturating_add(other.0))
    }

    /// Subtracts `other`, saturating at zero.
    pub fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the invalid encodings in Bitcoin Core's test vectors for compact targets (arith_uint256_tests,
    /// `bignum_SetCompact`).
    #[test]
    fn pow_1_zero_negative_overflowing_and_non_canonical_targets_are_rejected() {
        use CompactError::{Negative, NotCanonical, Overflow, Zero};
        let cases = [
            (0x0000_0000, Zero(0x0000_0000)),
            (0x0012_3456, Zero(0x0012_3456)),
            (0x0100_3456, Zero(0x0100_3456)),
            (0x0200_0056, Zero(0x0200_0056)),
            (0x0300_0000, Zero(0x0300_0000)),
            (0x0400_0000, Zero(0x0400_0000)),
            (0x2000_0000, Zero(0x2000_0000)),
            (0xff00_0000, Zero(0xff00_0000)),
            (0x0092_3456, Negative(0x0092_3456)),
            (0x0492_3456, Negative(0x0492_3456)),
            (0x01fe_dcba, Negative(0x01fe_dcba)),
            (0x0112_3456, NotCanonical(0x0112_3456)),
            (0x0200_1200, NotCanonical(0x0200_1200)),
            (0x0400_1234, NotCanonical(0x0400_1234)),
            (0xff12_3456, Overflow(0xff12_3456)),
            (0x2112_3456, Overflow(0x2112_3456)),
            (0x2200_0100, Overflow(0x2200_0100)),
        ];
        for (bits, error) in cases {
            assert_eq!(Target::from_compact(bits), Err(error), "{bits:#010x}");
        }
    }

    #[test]
    fn pow_1_canonical_forms_are_read_as_bitcoin_reads_them() {
        let cases: [(u32, U256); 6] = [
            (0x0112_0000, U256::from(0x12)),
            (0x0200_8000, U256::from(0x80)),
            (0x0412_3456, U256::from(0x1234_5600_u64)),
            (0x0500_9234, U256::from(0x9234_0000_u64)),
            (0x1d00_ffff, U256::from(0xffff) << 208),
            (0x207f_ffff, U256::from(0x7f_ffff) << 232),
        ];
        for (bits, number) in cases {
            assert_eq!(Target(number).to_compact(), bits, "{bits:#010x}");
            let read = Target::from_compact(bits).expect("canonical");
            assert_eq!(read, Target(number), "{bits:#010x}");
        }
    }

    #[test]
    fn pow_1_every_canonical_form_round_trips_and_nothing_else_does() {
        let mut accepted = 0;
        for length in 0..=255_u32 {
            for mantissa in [0, 1, 0x7f, 0x80, 0xff, 0x7fff, 0x8000, 0xffff, 0x7f_ffff, 0x80_0000, 0xff_ffff]
            {
                let bits = (length << 24) | mantissa;
                let Ok(target) = Target::from_compact(bits) else { continue };
                assert_eq!(target.to_compact(), bits);
                accepted += 1;
            }
        }
        assert!(accepted > 90, "{accepted}");
    }

    #[test]
    fn pow_1_a_target_above_the_limit_is_refused() {
        let limit = Target::from_compact(0x1d00_ffff).expect("canonical");
        assert_eq!(Target::from_compact_within(0x1d00_ffff, limit), Ok(limit));
        assert_eq!(
            Target::from_compact_within(0x1d01_0000, limit),
            Err(CompactError::AboveLimit(0x1d01_0000))
        );
    }

    #[test]
    fn pow_2_work_is_two_to_the_256_over_target_plus_one() {
        let work = |bits| Target::from_compact(bits).expect("canonical").work().0;
        assert_eq!(work(0x1d00_ffff), U256::from(0x1_0001_0001_u64));
        assert_eq!(work(0x207f_ffff), U256::from(2));
        assert_eq!(Target(U256::MAX).work().0, U256::ONE);
        assert_eq!(Target(U256::ONE).work().0, U256::from(1) << 255);
    }

    #[test]
    fn pow_2_work_sums_exceed_64_bits_and_saturate_at_256() {
        let sum = Work(U256::from(u64::MAX)).plus(Work(U256::ONE));
        assert_eq!(sum.0, U256::from(1) << 64);
        assert_eq!(Work(U256::MAX).plus(sum), Work(U256::MAX));
    }
}
