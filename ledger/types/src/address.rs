//! Derives account addresses from public keys, and parses and formats them.
//!
//! A native account's address is the last 20 bytes of SHA-256("synod/address/v1" ‖ scheme ‖ public key)
//! (CRY-2). Its text form is `0x` and 40 hex digits, in which the case of the letters is a checksum (EIP-55).
//! A mixed-case address with a wrong checksum is rejected, because a typing error could lose funds.

use alloy_primitives::Address;

use crate::hash::{sha256, sha256_each};
use crate::keys::PublicKey;

/// The signature scheme byte for ed25519, which is hashed with the public key to derive an address.
pub const SCHEME_ED25519: u8 = 0;
const TAG: &[u8] = b"synod/address/v1";

/// Returns the address of the native account that `key` controls.
pub fn address_of(key: &PublicKey) -> Address {
    let digest = sha256(&[TAG, &[SCHEME_ED25519], &key.0]);
    Address::from_slice(&digest[12..])
}

/// Computes [`address_of`] for many keys, hashing them as a batch.
pub(crate) fn addresses_of(keys: impl Iterator<Item = PublicKey>) -> Vec<Address> {
    let digests = sha256_each(keys, |key, bytes| {
        bytes.extend_from_slice(TAG);
        bytes.push(SCHEME_ED25519);
        bytes.extend_from_slice(&key.0);
    });
    digests.into_iter().map(Address::from_word).collect()
}

/// An error from parsing an address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The text is not `0x` followed by 40 hex digits.
    #[error("an address is 0x followed by 40 hex digits")]
    Form,
    /// The text is in mixed case, but fails the EIP-55 checksum.
    #[error("the address's checksum is wrong: one of its characters was mistyped; expected {expected}")]
    Checksum {
        /// The address with the correct EIP-55 capitalisation.
        expected: String,
    },
}

/// Parses an address. If all letters are lower case, or all upper case, there is no checksum and the address
/// is accepted.
pub fn parse_address(text: &str) -> Result<Address, AddressError> {
    let digits = text.strip_prefix("0x").ok_or(AddressError::Form)?;
    let address: Address = digits.parse().map_err(|_| AddressError::Form)?;
    if digits.len() != 40 {
        return Err(AddressError::Form);
    }
    let has_upper = digits.bytes().any(|byte| byte.is_ascii_uppercase());
    let has_lower = digits.bytes().any(|byte| byte.is_ascii_lowercase());
    if has_upper && has_lower {
        let expected = format_address(&address);
        if text != expected {
            return Err(AddressError::Checksum { expected });
        }
    }
    Ok(address)
}

/// Formats an address with its EIP-55 checksum.
pub fn format_address(address: &Address) -> String {
    address.to_checksum(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

    #[test]
    fn checksums_of_eip_55_are_accepted_and_mistyped_ones_refused() {
        assert_eq!(format_address(&parse_address(GOOD).expect("the EIP's own example")), GOOD);
        assert!(parse_address(&GOOD.to_lowercase()).is_ok());
        let mistyped = GOOD.replace("aAeb", "AAeb");
        assert_eq!(parse_address(&mistyped), Err(AddressError::Checksum { expected: GOOD.to_owned() }));
    }

    #[test]
    fn malformed_addresses_are_rejected() {
        for text in ["", "0x", "5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "0x5aAeb6053F3E", "0xzz", "0x0x00"]
        {
            assert_eq!(parse_address(text), Err(AddressError::Form), "{text}");
        }
    }

    #[test]
    fn cry_2_golden_address_of_a_key() {
        let key = crate::SecretKey::from_seed(&[7; 32]).public();
        assert_eq!(format_address(&address_of(&key)), "0x305498f8e08BC65DBacb4514475E01AFbE03f575");
    }
}
