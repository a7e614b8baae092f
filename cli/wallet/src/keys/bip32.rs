//! Implements BIP-32 key derivation for secp256k1, which yields the same accounts as MetaMask and Ledger for
//! a recovery phrase.
//!
//! Ethereum accounts use the derivation path `m/44'/60'/0'/0/i`.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha512;
use synod_types::ethereum::EthereumKey;
use zeroize::Zeroizing;

const HARDENED: u32 = 1 << 31;

/// Derives the key of Ethereum account `index` from a BIP-39 `seed`.
///
/// # Panics
/// Panics if a derived scalar is not a valid key, which has a probability of about 2^-127.
pub(crate) fn account_key(seed: &[u8], index: u32) -> EthereumKey {
    derive(seed, &[44 | HARDENED, 60 | HARDENED, HARDENED, 0, index])
}

fn derive(seed: &[u8], path: &[u32]) -> EthereumKey {
    let (secret, mut chain_code) = hmac_halves(b"Bitcoin seed", &[seed]);
    let mut key = EthereumKey::from_bytes(&secret).expect(A_KEY);
    for step in path {
        let public = key.public_bytes();
        let secret = key.to_bytes();
        let parent: [&[u8]; 2] = if *step < HARDENED { [&[], &public] } else { [&[0], secret.as_slice()] };
        let (tweak, below) = hmac_halves(chain_code.as_slice(), &[parent[0], parent[1], &step.to_be_bytes()]);
        key = key.plus(&tweak).expect(A_KEY);
        chain_code = below;
    }
    key
}

const A_KEY: &str = "all numbers but one in 2^127 are keys";

/// Computes HMAC-SHA512 over `parts`, and splits the result into the key tweak and the next chain code.
fn hmac_halves(mac_key: &[u8], parts: &[&[u8]]) -> (Zeroizing<[u8; 32]>, Zeroizing<[u8; 32]>) {
    let mut mac = Hmac::<Sha512>::new_from_slice(mac_key).expect("HMAC takes keys of any length");
    parts.iter().for_each(|part| mac.update(part));
    let digest = Zeroizing::new(<[u8; 64]>::from(mac.finalize().into_bytes()));
    let mut number = Zeroizing::new([0; 32]);
    let mut chain_code = Zeroizing::new([0; 32]);
    number.copy_from_slice(&digest[..32]);
    chain_code.copy_from_slice(&digest[32..]);
    (number, chain_code)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::hex;

    /// Checks the start of BIP-32's test vector 1: the master key, a hardened child, and a non-hardened
    /// grandchild.
    #[test]
    fn derived_keys_match_the_bip32_test_vector() {
        let seed = hex!("000102030405060708090a0b0c0d0e0f");
        for (path, expected) in [
            (&[][..], "e8f32e723decf4051aefac8e2c93c9c5b214313817cdb01a1494b917c8436b35"),
            (&[HARDENED][..], "edb2e14f9ee77d26dd93b4ecede8d16ed408ce149b6cd80b0715a2d911a0afea"),
            (&[HARDENED, 1][..], "3c6cb8d0f6a264c91ea8b5030fadaa8e538b020f0a387421a12de9319dc93368"),
        ] {
            assert_eq!(hex::encode(derive(&seed, path).to_bytes().as_slice()), expected);
        }
    }
}
