//! Implements precompile 5, big-integer modular exponentiation (EIP-198). Cancun uses the gas cost of
//! EIP-2565. Osaka adds the size bounds of EIP-7823, and uses the cost of EIP-7883.

use super::padded;
use crate::gas::charge;
use crate::halt::Halt;
use alloy_primitives::U256;

const HEADER_BYTES: usize = 96;
/// The maximum size of the base, exponent or modulus in Osaka, in bytes (EIP-7823).
const LONGEST_BYTES: usize = 1024;

/// The lengths of base, exponent and modulus, in bytes.
type Lengths = [usize; 3];

/// Runs the `modexp` precompile under Cancun's rules.
///
/// The input holds the lengths of the base, exponent and modulus as words, followed by the three numbers. The
/// result has the length of the modulus, and is zero for a zero modulus.
pub(super) fn modexp(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let (lengths, rest) = split(input);
    let left = charge(gas, gas_cost(rest, lengths))?;
    compute(rest, lengths, output);
    Ok(left)
}

/// Runs the `modexp` precompile under Osaka's rules, with size bounds (EIP-7823) and higher gas costs
/// (EIP-7883).
pub(super) fn modexp_osaka(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let (lengths, rest) = split(input);
    if lengths.iter().any(|length| *length > LONGEST_BYTES) {
        return Err(Halt::PrecompileFailed);
    }
    let left = charge(gas, gas_cost_osaka(rest, lengths))?;
    compute(rest, lengths, output);
    Ok(left)
}

/// Splits a `modexp` input into its three operand lengths and the remaining bytes.
fn split(input: &[u8]) -> (Lengths, &[u8]) {
    let lengths = [0, 32, 64].map(|at| U256::from_be_bytes(padded::<32>(input, at)).saturating_to());
    (lengths, input.get(HEADER_BYTES..).unwrap_or_default())
}

fn compute(rest: &[u8], [base_len, exponent_len, modulus_len]: Lengths, output: &mut Vec<u8>) {
    // Without a base and a modulus, the price does not depend on the exponent's length, so the exponent must
    // not be read.
    if modulus_len == 0 {
        return;
    }
    let base = padded_slice(rest, 0, base_len);
    let exponent = padded_slice(rest, base_len, exponent_len);
    let modulus = padded_slice(rest, base_len.saturating_add(exponent_len), modulus_len);
    let result = aurora_engine_modexp::modexp(&base, &exponent, &modulus);
    output.resize(modulus_len, 0);
    let start = modulus_len.saturating_sub(result.len());
    output[start..].copy_from_slice(&result[result.len() - (modulus_len - start)..]);
}

/// Returns `len` bytes of `input` from `start`, padded with zeros. The allocation is bounded, because the
/// caller has already charged gas that grows with `len`.
fn padded_slice(input: &[u8], start: usize, len: usize) -> Vec<u8> {
    let mut bytes = input.get(start..).unwrap_or_default().to_vec();
    bytes.resize(len, 0);
    bytes
}

/// Returns the gas cost of `modexp` under EIP-2565: words² × iterations / 3, and at least 200.
fn gas_cost(rest: &[u8], [base_len, exponent_len, modulus_len]: Lengths) -> u64 {
    let words = U256::from(base_len.max(modulus_len).div_ceil(8));
    let iterations = U256::from(iterations(rest, base_len, exponent_len, 8));
    let gas = words * words * iterations / U256::from(3);
    gas.saturating_to::<u64>().max(200)
}

/// Returns the gas cost of `modexp` under EIP-7883: 2 × words² × iterations, and at least 500. For operands
/// of up to 32 bytes, the factor 2 × words² is replaced by 16.
fn gas_cost_osaka(rest: &[u8], [base_len, exponent_len, modulus_len]: Lengths) -> u64 {
    let words = base_len.max(modulus_len).div_ceil(8) as u64;
    let complexity = if words <= 4 { 16 } else { 2 * words * words };
    (complexity * iterations(rest, base_len, exponent_len, 16) as u64).max(500)
}

/// Returns the iteration count of the `modexp` gas formula, which is at least 1. It is the bit length of the
/// exponent's first 32 bytes minus one, plus `per_byte` for each further byte.
fn iterations(rest: &[u8], base_len: usize, exponent_len: usize, per_byte: u128) -> u128 {
    let head_len = exponent_len.min(32);
    let mut head = padded::<32>(rest, base_len);
    head[head_len..].fill(0);
    let head = U256::from_be_bytes(head) >> (8 * (32 - head_len));
    let tail_bits = per_byte * (exponent_len - head_len) as u128;
    (tail_bits + (head.bit_len() as u128).saturating_sub(1)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(lengths: [u64; 3], rest: &[u8], gas: u64) -> (Result<u64, Halt>, Vec<u8>) {
        let mut input = Vec::new();
        lengths.iter().for_each(|len| input.extend_from_slice(&U256::from(*len).to_be_bytes::<32>()));
        input.extend_from_slice(rest);
        let mut output = Vec::new();
        (modexp(&input, gas, &mut output), output)
    }

    /// Checks small cases, such as 3^5 mod 100 = 43, at the minimum gas cost (EIP-198, EIP-2565).
    #[test]
    fn small_operands_give_the_right_result_at_the_minimum_gas_cost() {
        assert_eq!(call([1, 1, 1], &[3, 5, 100], 1_000), (Ok(800), vec![43]));
        assert_eq!(call([1, 1, 2], &[3, 5, 0, 100], 1_000), (Ok(800), vec![0, 43]));
        assert_eq!(call([1, 1, 1], &[3, 5, 0], 1_000), (Ok(800), vec![0]));
        assert_eq!(call([1, 1, 1], &[3, 5], 1_000), (Ok(800), vec![0]));
        assert_eq!(call([0, 0, 1], &[7], 1_000), (Ok(800), vec![1]));
        assert_eq!(call([0, 0, 0], &[], 1_000), (Ok(800), vec![]));
    }

    /// EVM-14: a length that nobody can pay for uses up all gas, and no memory.
    #[test]
    fn absurd_lengths_are_out_of_gas() {
        for lengths in [[u64::MAX, 1, 1], [1, u64::MAX, 1], [1, 1, u64::MAX], [u64::MAX; 3]] {
            assert_eq!(call(lengths, &[], 100_000_000).0, Err(Halt::OutOfGas));
        }
        assert_eq!(call([0, u64::MAX, 0], &[], 1_000), (Ok(800), vec![]));
    }
}
