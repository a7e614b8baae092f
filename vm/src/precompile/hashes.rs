//! Implements precompiles 2, 3 and 4: SHA-256, RIPEMD-160 and the identity function.

use crate::gas::{charge, per_word};
use crate::halt::Halt;
use ripemd::Ripemd160;
use sha2::{Digest, Sha256};

/// Runs the SHA-256 precompile, which costs 60 gas plus 12 per input word.
pub(super) fn sha256(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, 60 + per_word(input.len(), 12))?;
    output.extend_from_slice(&Sha256::digest(input));
    Ok(left)
}

/// Runs the RIPEMD-160 precompile, which costs 600 gas plus 120 per input word. The hash is left-padded to 32
/// bytes.
pub(super) fn ripemd160(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, 600 + per_word(input.len(), 120))?;
    output.extend_from_slice(&[0; 12]);
    output.extend_from_slice(&Ripemd160::digest(input));
    Ok(left)
}

/// Runs the identity precompile, which returns its input and costs 15 gas plus 3 per word.
pub(super) fn identity(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, 15 + per_word(input.len(), 3))?;
    output.extend_from_slice(input);
    Ok(left)
}
