//! Benchmarks the precompiles on the inputs that take the most time per gas, which bound the execution time
//! of a worst-case block.

use super::measure::{median_seconds_per_run, time_repeated_runs};
use crate::precompile::{CANCUN, OSAKA, P256_VERIFY, Precompile};
use alloy_primitives::{U256, keccak256};
use ark_ec::AffineRepr;
use ark_ff::{BigInteger, PrimeField};
use ark_serialize::CanonicalSerialize;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The gas for the instructions that a contract needs to make one precompile call.
const CALL_GAS: u64 = 117;
const ROUNDS: usize = 3;

/// A precompiled contract with its slowest known inputs.
#[derive(Debug, Clone)]
pub struct SlowCalls {
    /// The precompile's display name.
    pub name: &'static str,
    contract: Precompile,
    inputs: Vec<Vec<u8>>,
}

impl SlowCalls {
    /// Measures the precompile's throughput on its slowest input, in gas per second. Each input is timed
    /// three times, for about the duration `round` each time.
    pub fn gas_per_second(&self, round: Duration, clock: &dyn Fn() -> Duration) -> f64 {
        let speed = |input: &Vec<u8>| {
            let call = || drop(std::hint::black_box(run(self.contract, input)));
            let rounds = [(); ROUNDS].map(|()| time_repeated_runs(round, clock, call));
            (run(self.contract, input).0 + CALL_GAS) as f64 / median_seconds_per_run(&rounds).unwrap()
        };
        self.inputs.iter().map(speed).fold(f64::INFINITY, f64::min)
    }
}

/// Returns the worst-case benchmark of every precompile.
pub fn precompiles() -> Vec<SlowCalls> {
    let scalar = &keccak256("scalar")[..];
    let hashed = vec![vec![], vec![7; 64], vec![7; 8_192]];
    let bn = output(7, &[&word(1)[..], &word(2), scalar].concat());
    let bn_other = output(7, &[&bn, scalar].concat());
    let (x, y) = ark_bn254::G2Affine::generator().xy().unwrap();
    let bn_pair = [&bn[..], &[x.c1, x.c0, y.c1, y.c0].map(bytes).concat()].concat();
    let element = |seed: u8| [&[0; 17][..], &[seed; 47]].concat();
    let [g1, g1_other] = [1, 2].map(|seed| output(16, &element(seed)));
    let [g2, g2_other] = [1, 2].map(|seed| output(17, &element(seed).repeat(2)));
    let terms = |point: &[u8], counts: &[usize]| -> Vec<Vec<u8>> {
        let term = |at: usize| [point, &keccak256(word(at))[..]].concat();
        counts.iter().map(|count| (0..*count).flat_map(term).collect()).collect()
    };
    let repeated = |pair: Vec<u8>| vec![pair.repeat(8), pair];
    let (x, y) = ark_secp256r1::Affine::generator().xy().unwrap();
    let at = |address: usize, name, inputs| SlowCalls { name, contract: OSAKA[address - 1], inputs };
    vec![
        at(1, "ecrecover", vec![[scalar, &word(27), &secp256k1::constants::GENERATOR_X, &[7; 32]].concat()]),
        at(2, "sha256", hashed.clone()),
        at(3, "ripemd160", hashed.clone()),
        at(4, "identity", hashed),
        at(5, "modexp", modexp_inputs()),
        SlowCalls { name: "modexp under Cancun", contract: CANCUN[4], inputs: modexp_inputs() },
        at(6, "bn254 add", vec![[&bn[..], &bn_other].concat()]),
        at(7, "bn254 multiply", terms(&bn, &[1])),
        at(8, "bn254 pairing", repeated(bn_pair)),
        at(9, "blake2", vec![[&10_000u32.to_be_bytes()[..], &[1; 209]].concat()]),
        at(10, "point evaluation", vec![point_evaluation_input()]),
        at(11, "bls12-381 add G1", vec![[&g1[..], &g1_other].concat()]),
        at(12, "bls12-381 multiply G1", terms(&g1, &[1, 2, 32])),
        at(13, "bls12-381 add G2", vec![[&g2[..], &g2_other].concat()]),
        at(14, "bls12-381 multiply G2", terms(&g2, &[1, 2, 32])),
        at(15, "bls12-381 pairing", repeated([g1, g2].concat())),
        at(16, "bls12-381 map G1", (1..4).map(element).collect()),
        at(17, "bls12-381 map G2", (1..4).map(|seed| element(seed).repeat(2)).collect()),
        SlowCalls {
            name: "p256",
            contract: P256_VERIFY.1,
            // An invalid signature takes as long to verify as a valid one.
            inputs: vec![[scalar, &[7; 32], &keccak256(scalar)[..], &bytes(x), &bytes(y)].concat()],
        },
    ]
}

/// Returns worst-case `modexp` inputs: long exponents with short operands and vice versa, each with an odd
/// and an even modulus.
fn modexp_inputs() -> Vec<Vec<u8>> {
    let input = |(number, exponent): (usize, usize), last: u8| {
        let lengths = [number, exponent, number].map(word).concat();
        [lengths, vec![0xe7; number], vec![0xff; exponent], vec![0xfb; number - 1], vec![last]].concat()
    };
    let shapes = [(8, 81), (8, 1_024), (32, 4), (32, 32), (64, 1), (1_024, 1)];
    shapes.into_iter().flat_map(|shape| [input(shape, 0xff), input(shape, 0)]).collect()
}

/// Returns a valid input for the KZG point evaluation precompile, using a constant polynomial. This is not
/// quite the worst case: for other polynomials, the pairing check processes two pairs of points instead of
/// one.
fn point_evaluation_input() -> Vec<u8> {
    let value = ark_bls12_381::Fr::from_be_bytes_mod_order(&keccak256("value")[..]);
    let mut points = Vec::new();
    (ark_bls12_381::G1Affine::generator() * value).serialize_compressed(&mut points).unwrap();
    let hash = Sha256::digest(&points);
    ark_bls12_381::G1Affine::zero().serialize_compressed(&mut points).unwrap();
    [&[1][..], &hash[1..], &bytes(value).repeat(2), &points].concat()
}

/// Runs a precompile, and returns the gas used and the output.
fn run(contract: Precompile, input: &[u8]) -> (u64, Vec<u8>) {
    let mut output = Vec::new();
    (u64::MAX - contract(input, u64::MAX, &mut output).unwrap(), output)
}

fn output(address: usize, input: &[u8]) -> Vec<u8> {
    run(OSAKA[address - 1], input).1
}

fn word(number: usize) -> [u8; 32] {
    U256::from(number).to_be_bytes()
}

fn bytes(element: impl PrimeField) -> Vec<u8> {
    element.into_bigint().to_bytes_be()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_precompile_has_a_benchmark_with_inputs_that_it_accepts() {
        let all = precompiles();
        assert_eq!(all.len(), OSAKA.len() + 2);
        for SlowCalls { name, contract, inputs } in all {
            let outputs = inputs.iter().flat_map(|input| run(contract, input).1);
            assert_eq!(outputs.count() == 0, name == "p256", "{name}");
        }
    }
}
