//! Implements the precompiled contracts. Cancun has addresses 1 to 10, and Osaka adds 11 to 17 and 256
//! (EVM-14).
//!
//! Each precompile is a function of its input and gas, and charges gas before it computes. If it rejects its
//! input, all forwarded gas is consumed. The curves and hashes come from established crates.
//!
//! KZG, BLS12-381 and P-256 all use arkworks, which the pairing precompile needs anyway. `kzg-rs` would add a
//! fork of another pairing library. blst and AWS-LC are faster, but add a large C build, and blst's curve
//! functions need `unsafe`.

mod blake2;
mod bls12_381;
mod bn254;
mod hashes;
mod modexp;
mod point_evaluation;
mod recover;
mod secp256r1;

use crate::halt::Halt;
use alloy_primitives::{Address, address};

/// A precompiled contract. It takes the input, the gas and an empty buffer for the output, and returns the
/// gas left.
pub type Precompile = fn(&[u8], u64, &mut Vec<u8>) -> Result<u64, Halt>;

/// The precompiles of Cancun. The entry at index `i` has the address `i + 1`.
pub const CANCUN: [Precompile; 10] = [
    recover::ecrecover,
    hashes::sha256,
    hashes::ripemd160,
    hashes::identity,
    modexp::modexp,
    bn254::add,
    bn254::multiply,
    bn254::pairing,
    blake2::compress,
    point_evaluation::verify,
];

/// The precompiles of Osaka at addresses 1 to 17. [`P256_VERIFY`] is listed separately.
pub const OSAKA: [Precompile; 17] = [
    recover::ecrecover,
    hashes::sha256,
    hashes::ripemd160,
    hashes::identity,
    modexp::modexp_osaka,
    bn254::add,
    bn254::multiply,
    bn254::pairing,
    blake2::compress,
    point_evaluation::verify,
    bls12_381::add_g1,
    bls12_381::sum_of_multiples_g1,
    bls12_381::add_g2,
    bls12_381::sum_of_multiples_g2,
    bls12_381::pairing,
    bls12_381::map_g1,
    bls12_381::map_g2,
];

/// The address and implementation of Osaka's P-256 signature verification precompile.
pub const P256_VERIFY: (Address, Precompile) =
    (address!("0000000000000000000000000000000000000100"), secp256r1::verify);

/// Returns the precompile at `address` in a list with consecutive addresses from 1. Use
/// [`crate::fork::Fork::precompile`] to search all precompiles of a fork.
#[inline]
pub fn at(set: &[Precompile], address: &Address) -> Option<Precompile> {
    let (zeros, last) = address.as_slice().split_at(19);
    if zeros != [0; 19] {
        return None;
    }
    set.get((last[0] as usize).checked_sub(1)?).copied()
}

/// Returns the `N` bytes of `input` at `offset`, padded with zeros past the end of the input.
fn padded<const N: usize>(input: &[u8], offset: usize) -> [u8; N] {
    let mut bytes = [0; N];
    let rest = input.get(offset..).unwrap_or_default();
    let copied = rest.len().min(N);
    bytes[..copied].copy_from_slice(&rest[..copied]);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that Cancun has exactly ten precompiles, and that the neighbouring addresses are plain accounts
    /// (EVM-14).
    #[test]
    fn evm_14_cancun_has_exactly_ten_precompiles() {
        for n in 0..=255 {
            let found = at(&CANCUN, &Address::with_last_byte(n)).is_some();
            assert_eq!(found, (1..=10).contains(&n), "{n}");
        }
        let mut far = Address::with_last_byte(1);
        far.0[0] = 1;
        assert!(at(&CANCUN, &far).is_none());
    }
}
