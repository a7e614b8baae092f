//! Implements precompiles 6, 7 and 8, the operations on the alt_bn128 curve (EIP-196, EIP-197), with the gas
//! costs of EIP-1108.
//!
//! Coordinates are 32-byte big-endian numbers below the field modulus, and the point at infinity is all
//! zeros. A point that is not on the curve, or not in the correct subgroup, is rejected.

use super::padded;
use crate::gas::charge;
use crate::halt::Halt;
use ark_bn254::{Bn254, Fq, Fq2, Fr, G1Affine, G1Projective, G2Affine};
use ark_ec::pairing::Pairing;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{BigInt, BigInteger, One, PrimeField, Zero};

const ADD_GAS: u64 = 150;
const MULTIPLY_GAS: u64 = 6_000;
const PAIRING_GAS: u64 = 45_000;
const PAIR_GAS: u64 = 34_000;
/// The size of one pairing input, a G1 point and a G2 point, in bytes.
const PAIR_BYTES: usize = 192;

/// Runs the `ecAdd` precompile, which adds two G1 points.
pub(super) fn add(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, ADD_GAS)?;
    let [a, b] = [g1(&padded(input, 0))?, g1(&padded(input, 64))?];
    encode_point(a + b, output);
    Ok(left)
}

/// Runs the `ecMul` precompile, which multiplies a G1 point by a scalar. The scalar may exceed the group
/// order.
pub(super) fn multiply(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, MULTIPLY_GAS)?;
    let point = g1(&padded(input, 0))?;
    let factor = Fr::from_be_bytes_mod_order(&padded::<32>(input, 64));
    // Only the projective form uses the curve's endomorphism, which halves the doublings.
    encode_point(point.into_group() * factor, output);
    Ok(left)
}

/// Runs the `ecPairing` precompile, which outputs 1 if the product of the pairings is one, and 0 otherwise.
pub(super) fn pairing(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let pairs = input.len() / PAIR_BYTES;
    let left = charge(gas, PAIRING_GAS + PAIR_GAS * pairs as u64)?;
    if !input.len().is_multiple_of(PAIR_BYTES) {
        return Err(Halt::PrecompileFailed);
    }
    let mut left_points = Vec::new();
    let mut right_points = Vec::new();
    for pair in input.as_chunks::<PAIR_BYTES>().0 {
        let a = g1(&padded(pair, 0))?;
        let b = g2(&padded(pair, 64))?;
        // Infinity on either side contributes a factor of one.
        if !a.is_zero() && !b.is_zero() {
            left_points.push(a);
            right_points.push(b);
        }
    }
    let is_one = Bn254::multi_pairing(left_points, right_points).0.is_one();
    output.resize(31, 0);
    output.push(u8::from(is_one));
    Ok(left)
}

/// Decodes a big-endian field element. Fails unless the value is below the modulus.
fn decode_field_element(bytes: &[u8]) -> Result<Fq, Halt> {
    let mut limbs = [0u64; 4];
    for (limb, chunk) in limbs.iter_mut().rev().zip(bytes.as_chunks::<8>().0) {
        *limb = u64::from_be_bytes(*chunk);
    }
    Fq::from_bigint(BigInt(limbs)).ok_or(Halt::PrecompileFailed)
}

fn g1(bytes: &[u8; 64]) -> Result<G1Affine, Halt> {
    let x = decode_field_element(&bytes[..32])?;
    let y = decode_field_element(&bytes[32..])?;
    if x.is_zero() && y.is_zero() {
        return Ok(G1Affine::zero());
    }
    let point = G1Affine::new_unchecked(x, y);
    // All points of the curve are in the group, so no subgroup check is needed.
    if point.is_on_curve() { Ok(point) } else { Err(Halt::PrecompileFailed) }
}

/// Decodes a G2 point, and checks that it is in the subgroup. Each coordinate is encoded with its imaginary
/// part first.
fn g2(bytes: &[u8; 128]) -> Result<G2Affine, Halt> {
    let x = Fq2::new(decode_field_element(&bytes[32..64])?, decode_field_element(&bytes[..32])?);
    let y = Fq2::new(decode_field_element(&bytes[96..])?, decode_field_element(&bytes[64..96])?);
    if x.is_zero() && y.is_zero() {
        return Ok(G2Affine::zero());
    }
    let point = G2Affine::new_unchecked(x, y);
    let good = point.is_on_curve() && point.is_in_correct_subgroup_assuming_on_curve();
    if good { Ok(point) } else { Err(Halt::PrecompileFailed) }
}

fn encode_point(point: G1Projective, output: &mut Vec<u8>) {
    match point.into_affine().xy() {
        Some((x, y)) => {
            output.extend_from_slice(&x.into_bigint().to_bytes_be());
            output.extend_from_slice(&y.into_bigint().to_bytes_be());
        }
        None => output.resize(64, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::{U256, hex};

    fn words(words: &[&str]) -> Vec<u8> {
        words.iter().flat_map(|word| word.parse::<U256>().unwrap().to_be_bytes::<32>()).collect()
    }

    /// Checks that doubling the generator (1, 2) by addition and by multiplication gives the same point.
    #[test]
    fn doubling_the_generator_by_addition_and_by_multiplication_gives_the_same_point() {
        let mut sum = Vec::new();
        let mut product = Vec::new();
        assert_eq!(add(&words(&["1", "2", "1", "2"]), 150, &mut sum), Ok(0));
        assert_eq!(multiply(&words(&["1", "2", "2"]), 6_000, &mut product), Ok(0));
        assert_eq!(sum, product);
        let doubled = "030644e72e131a029b85045b68181585d97816a916871ca8d3c208c16d87cfd3\
                       15ed738c0e0a7c92e7845f96b2ae9c0a68a6a449e3538fc7ff3ebf7a5a18a2c4";
        assert_eq!(hex::encode(sum), doubled);
    }

    /// Checks that an empty pairing input yields one, and that invalid points and lengths are rejected.
    #[test]
    fn an_empty_pairing_yields_one_and_invalid_inputs_are_rejected() {
        let mut output = Vec::new();
        assert_eq!(pairing(&[], 45_000, &mut output), Ok(0));
        assert_eq!(U256::from_be_slice(&output), U256::ONE);
        assert_eq!(pairing(&[0; 191], 200_000, &mut Vec::new()), Err(Halt::PrecompileFailed));
        assert_eq!(pairing(&[1; 192], 200_000, &mut Vec::new()), Err(Halt::PrecompileFailed));
        assert_eq!(add(&words(&["1", "3"]), 150, &mut Vec::new()), Err(Halt::PrecompileFailed));
    }
}
