//! Implements precompile 256, which verifies signatures on the P-256 curve that passkeys use (EIP-7951).
//!
//! The `p256` crate validates the scalars and the key. The multiplication uses arkworks, because it need not
//! run in constant time.

use crate::gas::charge;
use crate::halt::Halt;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, BigInteger, Field, PrimeField};
use ark_secp256r1::{Affine, Fq, Fr, Projective};
use p256::Sec1Point;
use p256::ecdsa::{Signature, VerifyingKey};

const GAS: u64 = 6_900;

/// Runs the P-256 verification precompile on the hash, r, s, and the key's x and y. A valid signature yields
/// the word 1, and any other input yields an empty output instead of a failure.
pub(super) fn verify(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, GAS)?;
    if check(input).is_some() {
        output.resize(31, 0);
        output.push(1);
    }
    Ok(left)
}

/// Verifies the ECDSA signature in `input` (SEC 1, section 4.1.4), and returns `Some` if it is valid.
fn check(input: &[u8]) -> Option<()> {
    parse(input)?;
    let [hash, r, s] = [0, 32, 64].map(|at| Fr::from_be_bytes_mod_order(&input[at..at + 32]));
    let [x, y] = [96, 128].map(|at| Fq::from_be_bytes_mod_order(&input[at..at + 32]));
    let inverse = s.inverse()?;
    let sum = sum_of_multiples(hash * inverse, r * inverse, Affine::new_unchecked(x, y));
    (Fr::from_be_bytes_mod_order(&sum.x()?.into_bigint().to_bytes_be()) == r).then_some(())
}

/// Parses the key and signature. Returns `None` if the input is not 160 bytes long, a number is out of range,
/// or the key is not on the curve.
fn parse(input: &[u8]) -> Option<(VerifyingKey, Signature)> {
    let (signature, key) = input.get(32..)?.split_first_chunk::<64>()?;
    // The SEC 1 tag 4 marks an uncompressed point. This also rejects a key of the wrong length.
    let point = Sec1Point::from_bytes([&[4], key].concat()).ok()?;
    Some((VerifyingKey::from_sec1_point(&point).ok()?, Signature::from_slice(signature).ok()?))
}

/// Computes a·G + b·key with a single chain of doublings, two bits at a time (Shamir's trick).
fn sum_of_multiples(a: Fr, b: Fr, key: Affine) -> Affine {
    let mut table = [Projective::ZERO; 16];
    for at in 1..16 {
        table[at] = if at < 4 { table[at - 1] + Affine::generator() } else { table[at - 4] + key };
    }
    let table = Projective::normalize_batch(&table);
    let a = a.into_bigint().0;
    let b = b.into_bigint().0;
    let mut sum = Projective::ZERO;
    for bit in (0..256).step_by(2).rev() {
        let digit = |limbs: &[u64; 4]| (limbs[bit / 64] >> (bit % 64)) as usize % 4;
        sum.double_in_place().double_in_place();
        sum += table[digit(&a) + 4 * digit(&b)];
    }
    sum.into_affine()
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::keccak256;
    use p256::ecdsa::SigningKey;
    use p256::ecdsa::signature::hazmat::{PrehashSigner, PrehashVerifier};

    /// Compares results with the `p256` crate. The secret keys ±1 to ±3 are edge cases that put equal points
    /// or infinity into the lookup table.
    #[test]
    fn verification_agrees_with_the_p256_crate() {
        let small = [1i8, 2, 3, -1, -2, -3].map(Fr::from);
        let random = (0..14).map(|seed| Fr::from_be_bytes_mod_order(&keccak256([seed])[..]));
        for secret in small.into_iter().chain(random) {
            let key = SigningKey::from_slice(&secret.into_bigint().to_bytes_be()).unwrap();
            let point = key.verifying_key().to_sec1_point(false);
            for hash in [[0; 32], [0xff; 32], keccak256(point).0] {
                let signature: Signature = key.sign_prehash(&hash).unwrap();
                let valid = [&hash[..], &signature.to_bytes(), &point.as_bytes()[1..]].concat();
                assert!(check(&valid).is_some());
                let cancelling =
                    (-Fr::from_be_bytes_mod_order(&valid[32..64]) * secret).into_bigint().to_bytes_be();
                for at in (0..160).step_by(32) {
                    for word in [&[0; 32][..], &[0xff; 32], &cancelling, &[1; 31]] {
                        let input = [&valid[..at], word, &valid[at + 32..]].concat();
                        let theirs =
                            parse(&input).and_then(|(key, it)| key.verify_prehash(&input[..32], &it).ok());
                        assert_eq!(check(&input), theirs, "{input:02x?}");
                    }
                }
            }
        }
    }
}
