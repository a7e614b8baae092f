//! 256: checks a signature on the curve P-256, which passkeys use (EIP-7951).

use crate::gas::charge;
use crate::halt::Halt;
use p256::EncodedPoint;
use p256::ecdsa::signature::hazmat::PrehashVerifier;
use p256::ecdsa::{Signature, VerifyingKey};

const GAS: u64 = 6_900;

/// The input has the hash, r, s, and the key's x and y. A valid signature gives the word 1. Any other input gives an
/// empty output, not a failure.
pub(super) fn verify(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, GAS)?;
    if check(input).is_some() {
        output.resize(31, 0);
        output.push(1);
    }
    Ok(left)
}

fn check(input: &[u8]) -> Option<()> {
    let (hash, rest) = input.split_first_chunk::<32>()?;
    let (signature, key) = rest.split_first_chunk::<64>()?;
    // 4 marks a point with both coordinates. A key of another length is refused here.
    let point = EncodedPoint::from_bytes([&[4], key].concat()).ok()?;
    let key = VerifyingKey::from_encoded_point(&point).ok()?;
    key.verify_prehash(hash, &Signature::from_slice(signature).ok()?).ok()
}
