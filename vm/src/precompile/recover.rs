//! Implements precompile 1 (`ecrecover`), which recovers the address that signed a hash with secp256k1.

use super::padded;
use crate::gas::charge;
use crate::halt::Halt;
use alloy_primitives::keccak256;
use secp256k1::Message;
use secp256k1::ecdsa::{RecoverableSignature, RecoveryId};

const GAS: u64 = 3_000;

/// Runs the `ecrecover` precompile on the hash, v (27 or 28), r and s. An invalid signature yields an empty
/// output instead of a failure.
pub(super) fn ecrecover(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, GAS)?;
    if let Some(address) = recover(&padded(input, 0)) {
        output.extend_from_slice(&[0; 12]);
        output.extend_from_slice(&address);
    }
    Ok(left)
}

fn recover(input: &[u8; 128]) -> Option<[u8; 20]> {
    let (hash, rest) = input.split_at(32);
    let (v, signature) = rest.split_at(32);
    if v[..31] != [0; 31] {
        return None;
    }
    let recovery = match v[31] {
        27 => RecoveryId::Zero,
        28 => RecoveryId::One,
        _ => return None,
    };
    // Unlike a transaction's signature, this one may have a high s.
    let signature = RecoverableSignature::from_compact(signature, recovery).ok()?;
    let key = signature.recover(Message::from_digest(hash.try_into().ok()?)).ok()?;
    let hash = keccak256(&key.serialize_uncompressed()[1..]);
    hash[12..].try_into().ok()
}
