//! Implements the 256-bit EVM operations that differ from plain wrapping arithmetic (EVM-13).
//!
//! Division by zero yields zero, and signed words use two's complement. Most real operands fit in one 64-bit
//! limb, so the divisions have a fast path for that case.

use alloy_primitives::U256;
use std::cmp::Ordering;

/// Returns the word as a `u64`, if it fits.
#[inline(always)]
fn one_limb(value: &U256) -> Option<u64> {
    match value.as_limbs() {
        [low, 0, 0, 0] => Some(*low),
        _ => None,
    }
}

#[inline(always)]
fn from_limb(value: u64) -> U256 {
    U256::from_limbs([value, 0, 0, 0])
}

/// Converts a boolean to the word 1 or 0.
#[inline(always)]
pub(super) fn from_bool(value: bool) -> U256 {
    from_limb(u64::from(value))
}

/// Implements `DIV`: unsigned division, which yields zero for a zero divisor.
#[inline(always)]
pub(super) fn div(a: &U256, b: &U256) -> U256 {
    match (one_limb(a), one_limb(b)) {
        (_, Some(0)) => U256::ZERO,
        (Some(a), Some(b)) => from_limb(a / b),
        _ => wide_div(a, b),
    }
}

#[inline(never)]
fn wide_div(a: &U256, b: &U256) -> U256 {
    match exact_log2(b) {
        Some(exponent) => shr(&from_limb(exponent), a),
        None => a.wrapping_div(*b),
    }
}

/// Returns the base-2 logarithm of a non-zero `value` if it is a power of two. Contracts often divide by
/// powers of two, and such a division can be done as a faster shift.
#[inline(always)]
fn exact_log2(value: &U256) -> Option<u64> {
    let is_power = (*value & value.wrapping_sub(U256::ONE)).is_zero();
    is_power.then(|| value.trailing_zeros() as u64)
}

/// Implements `MOD`: the unsigned remainder, which is zero for a zero divisor.
#[inline(always)]
pub(super) fn rem(a: &U256, b: &U256) -> U256 {
    match (one_limb(a), one_limb(b)) {
        (_, Some(0)) => U256::ZERO,
        (Some(a), Some(b)) => from_limb(a % b),
        _ => wide_rem(a, b),
    }
}

#[inline(never)]
fn wide_rem(a: &U256, b: &U256) -> U256 {
    match exact_log2(b) {
        Some(_) => *a & b.wrapping_sub(U256::ONE),
        None => a.wrapping_rem(*b),
    }
}

#[inline(always)]
fn is_negative(value: &U256) -> bool {
    value.as_limbs()[3] >> 63 == 1
}

#[inline(always)]
fn magnitude(value: &U256) -> U256 {
    if is_negative(value) { value.wrapping_neg() } else { *value }
}

#[inline(always)]
fn with_sign(magnitude: U256, negative: bool) -> U256 {
    if negative { magnitude.wrapping_neg() } else { magnitude }
}

/// Implements `SDIV`: signed division, rounding towards zero. The minimum value divided by −1 wraps to
/// itself.
#[inline(always)]
pub(super) fn sdiv(a: &U256, b: &U256) -> U256 {
    let quotient = div(&magnitude(a), &magnitude(b));
    with_sign(quotient, is_negative(a) != is_negative(b))
}

/// Implements `SMOD`: the signed remainder, which has the dividend's sign.
#[inline(always)]
pub(super) fn smod(a: &U256, b: &U256) -> U256 {
    with_sign(rem(&magnitude(a), &magnitude(b)), is_negative(a))
}

/// Implements `ADDMOD`: modular addition, without truncating the intermediate sum.
#[inline]
pub(super) fn addmod(a: &U256, b: &U256, modulus: &U256) -> U256 {
    if modulus.is_zero() {
        return U256::ZERO;
    }
    let a = reduced(a, modulus);
    let b = reduced(b, modulus);
    let (sum, carried) = a.overflowing_add(b);
    if carried || sum >= *modulus { sum.wrapping_sub(*modulus) } else { sum }
}

#[inline(always)]
fn reduced(value: &U256, modulus: &U256) -> U256 {
    if value < modulus { *value } else { rem(value, modulus) }
}

/// Implements `MULMOD`: modular multiplication with a 512-bit intermediate product.
#[inline]
pub(super) fn mulmod(a: &U256, b: &U256, modulus: &U256) -> U256 {
    a.mul_mod(*b, *modulus)
}

/// Implements `EXP`: exponentiation modulo 2^256.
#[inline]
pub(super) fn exp(base: &U256, exponent: &U256) -> U256 {
    if let (true, Some(exponent)) = (*base == from_limb(2), one_limb(exponent)) {
        return shl(&from_limb(exponent), &from_limb(1));
    }
    base.wrapping_pow(*exponent)
}

/// Implements `SIGNEXTEND`. `at` is the index of the byte with the sign bit, counted from the least
/// significant byte.
#[inline]
pub(super) fn signextend(at: &U256, value: &U256) -> U256 {
    let Some(at @ 0..31) = one_limb(at) else { return *value };
    let sign = at as usize * 8 + 7;
    let mask = (U256::from(1) << sign).wrapping_sub(U256::from(1));
    if value.bit(sign) { *value | !mask } else { *value & mask }
}

/// Compares two words as signed integers, for `SLT` and `SGT`.
#[inline(always)]
pub(super) fn signed_cmp(a: &U256, b: &U256) -> Ordering {
    match (is_negative(a), is_negative(b)) {
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
        _ => a.cmp(b),
    }
}

/// Implements `BYTE`: returns byte `at` of `value`, counted from the most significant byte.
#[inline(always)]
pub(super) fn byte(at: &U256, value: &U256) -> U256 {
    let Some(at @ 0..32) = one_limb(at) else { return U256::ZERO };
    let from_low = 31 - at;
    let limb = value.as_limbs()[(from_low / 8) as usize & 3];
    from_limb(limb >> (from_low % 8 * 8) & 0xff)
}

/// Implements `SHL`: a left shift, which yields zero for a shift of 256 or more.
#[inline(always)]
pub(super) fn shl(shift: &U256, value: &U256) -> U256 {
    let Some(shift @ 0..256) = one_limb(shift) else { return U256::ZERO };
    let [a, b, c, d] = *value.as_limbs();
    let [a, b, c, d] = match shift / 64 {
        0 => [a, b, c, d],
        1 => [0, a, b, c],
        2 => [0, 0, a, b],
        _ => [0, 0, 0, a],
    };
    let up = shift % 64;
    let down = 63 - shift % 64;
    // Two shifts replace one by 64 − up, which would overflow if up is 0.
    U256::from_limbs([a << up, b << up | a >> 1 >> down, c << up | b >> 1 >> down, d << up | c >> 1 >> down])
}

/// Implements `SHR`: a logical right shift, which yields zero for a shift of 256 or more.
#[inline(always)]
pub(super) fn shr(shift: &U256, value: &U256) -> U256 {
    let Some(shift @ 0..256) = one_limb(shift) else { return U256::ZERO };
    let [a, b, c, d] = *value.as_limbs();
    let [a, b, c, d] = match shift / 64 {
        0 => [a, b, c, d],
        1 => [b, c, d, 0],
        2 => [c, d, 0, 0],
        _ => [d, 0, 0, 0],
    };
    let down = shift % 64;
    let up = 63 - shift % 64;
    U256::from_limbs([
        a >> down | b << 1 << up,
        b >> down | c << 1 << up,
        c >> down | d << 1 << up,
        d >> down,
    ])
}

/// Implements `SAR`: an arithmetic right shift, which preserves the sign.
#[inline]
pub(super) fn sar(shift: &U256, value: &U256) -> U256 {
    if !is_negative(value) {
        return shr(shift, value);
    }
    match one_limb(shift) {
        Some(0..=255) => !shr(shift, &!*value),
        _ => U256::MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn word(value: i64) -> U256 {
        with_sign(U256::from(value.unsigned_abs()), value < 0)
    }

    const MIN: U256 = U256::from_limbs([0, 0, 0, 1 << 63]);

    /// Checks the edge cases of signed division that the Yellow Paper defines (EVM-13).
    #[test]
    fn evm_13_signed_division_edge_cases_follow_the_yellow_paper() {
        assert_eq!(sdiv(&MIN, &word(-1)), MIN);
        assert_eq!(sdiv(&word(-7), &word(2)), word(-3));
        assert_eq!(smod(&word(-7), &word(2)), word(-1));
        assert_eq!(smod(&word(7), &word(-2)), word(1));
        for f in [div, rem, sdiv, smod] {
            assert_eq!(f(&word(-5), &U256::ZERO), U256::ZERO);
            assert_eq!(f(&word(5), &U256::ZERO), U256::ZERO);
        }
    }

    /// EVM-13: modular sums and products are not cut to 256 bits first.
    #[test]
    fn evm_13_addmod_and_mulmod_do_not_truncate_intermediate_results() {
        assert_eq!(addmod(&U256::MAX, &U256::MAX, &U256::from(10)), U256::ZERO);
        assert_eq!(addmod(&U256::MAX, &U256::from(2), &U256::MAX), U256::from(2));
        assert_eq!(mulmod(&U256::MAX, &U256::MAX, &U256::from(12)), U256::from(9));
        assert_eq!(addmod(&U256::from(1), &U256::from(1), &U256::ZERO), U256::ZERO);
        assert_eq!(mulmod(&U256::from(1), &U256::from(1), &U256::ZERO), U256::ZERO);
    }

    /// Checks shifts by 256 bits or more (EVM-13).
    #[test]
    fn evm_13_shifts_by_256_bits_or_more_yield_zero_or_the_sign() {
        for shift in [U256::from(256), U256::from(1) << 64usize, U256::MAX] {
            assert_eq!(shl(&shift, &U256::MAX), U256::ZERO);
            assert_eq!(shr(&shift, &U256::MAX), U256::ZERO);
            assert_eq!(sar(&shift, &word(-1)), U256::MAX);
            assert_eq!(sar(&shift, &word(1)), U256::ZERO);
        }
    }

    #[test]
    fn byte_and_signextend_give_the_expected_results_at_their_bounds() {
        assert_eq!(byte(&U256::from(31), &U256::from(0xabcd)), U256::from(0xcd));
        assert_eq!(byte(&U256::from(30), &U256::from(0xabcd)), U256::from(0xab));
        assert_eq!(byte(&U256::from(32), &U256::MAX), U256::ZERO);
        assert_eq!(signextend(&U256::ZERO, &U256::from(0x1ff)), U256::MAX);
        assert_eq!(signextend(&U256::from(1), &U256::from(0x17fff)), U256::from(0x7fff));
        assert_eq!(signextend(&U256::from(31), &MIN), MIN);
        assert_eq!(signextend(&U256::MAX, &MIN), MIN);
        assert_eq!(signed_cmp(&word(-1), &word(0)), Ordering::Less);
        assert_eq!(signed_cmp(&word(-1), &word(-2)), Ordering::Greater);
    }

    fn any_word() -> impl Strategy<Value = U256> {
        let limbs = any::<[u64; 4]>().prop_map(U256::from_limbs);
        prop_oneof![limbs, any::<u64>().prop_map(U256::from), any::<i64>().prop_map(word)]
    }

    proptest! {
        /// Compares the shifts with a bit-by-bit reference, because they are the only operations that do not
        /// rely on the integer library.
        #[test]
        fn shifts_agree_with_a_bit_by_bit_oracle(value in any_word(), shift in 0usize..300) {
            let amount = U256::from(shift);
            let mut left = U256::ZERO;
            let mut right = U256::ZERO;
            let mut signed = U256::ZERO;
            for bit in 0..256usize {
                left.set_bit(bit, bit >= shift && value.bit(bit - shift));
                right.set_bit(bit, value.bit(bit + shift));
                signed.set_bit(bit, value.bit((bit + shift).min(255)));
            }
            prop_assert_eq!(shl(&amount, &value), left);
            prop_assert_eq!(shr(&amount, &value), right);
            prop_assert_eq!(sar(&amount, &value), signed);
        }

        /// Compares the fast path for division by a power of two with the integer library's division.
        #[test]
        fn division_by_a_power_of_two_agrees_with_general_division(a in any_word(), exponent in 0usize..256) {
            let b = U256::from(1) << exponent;
            prop_assert_eq!(div(&a, &b), a.wrapping_div(b));
            prop_assert_eq!(rem(&a, &b), a.wrapping_rem(b));
        }

        /// Checks that a = q·b + r with r below b, and that signs follow the Yellow Paper.
        #[test]
        fn quotient_times_divisor_plus_remainder_equals_the_dividend(a in any_word(), b in any_word(), m in any_word()) {
            if b != U256::ZERO {
                prop_assert_eq!(div(&a, &b).wrapping_mul(b).wrapping_add(rem(&a, &b)), a);
                prop_assert!(rem(&a, &b) < b);
                prop_assert_eq!(sdiv(&a, &b).wrapping_mul(b).wrapping_add(smod(&a, &b)), a);
            }
            prop_assert_eq!(addmod(&a, &b, &m), a.add_mod(b, m));
        }

        #[test]
        fn powers_of_two_agree_with_the_general_power(exponent in 0u64..600) {
            let exponent = U256::from(exponent);
            prop_assert_eq!(exp(&U256::from(2), &exponent), U256::from(2).wrapping_pow(exponent));
        }
    }
}
