//! Defines the private key with which a program signs payments through the wallet library.

use synod_api::codes;
use synod_client::Failure;
use synod_files::keyfile::AccountKey;
use synod_types::ethereum::EthereumKey;
use synod_types::{Address, SecretKey};

use crate::keys::mnemonic::{Kind as KeyKind, Words};

/// An account's decrypted private key, held in memory.
pub struct Key(pub(super) AccountKey);

impl Key {
    /// Creates a key from its secret bytes: an ed25519 seed, or the secp256k1 key of an Ethereum account.
    /// Nothing is written to disk.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(secret: [u8; 32]) -> Result<(), Failure> {
    /// let key = Key::from_bytes(KeyKind::Native, &secret)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn from_bytes(kind: KeyKind, secret: &[u8; 32]) -> Result<Self, Failure> {
        let key = match kind {
            KeyKind::Native => Some(AccountKey::Native(SecretKey::from_seed(secret))),
            KeyKind::Ethereum => EthereumKey::from_bytes(secret).map(AccountKey::Ethereum),
        };
        key.map(Self).ok_or_else(|| Failure::usage(codes::BAD_KEY, "the bytes are not a valid secp256k1 key"))
    }

    /// Derives the key of account `index` from a recovery phrase. The first account has index 0. Nothing is
    /// written to disk.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(phrase: &str) -> Result<(), Failure> {
    /// let key = Key::from_recovery_phrase(KeyKind::Ethereum, phrase, 0)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn from_recovery_phrase(kind: KeyKind, phrase: &str, index: u32) -> Result<Self, Failure> {
        if i32::try_from(index).is_err() {
            return Err(Failure::usage(codes::BAD_KEY, "the account index must be below 2147483648"));
        }
        let words =
            Words::parse(phrase).map_err(|error| Failure::usage(codes::BAD_WORDS, error.to_string()))?;
        Ok(Self(words.account_key(kind, index)))
    }

    /// Returns the address of the key's account.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(key: Key) -> Result<(), Failure> {
    /// println!("pay to {}", key.address());
    /// # Ok(())
    /// # }
    /// ```
    pub fn address(&self) -> Address {
        self.0.address()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The development phrase of Hardhat and anvil.
    const PHRASE: &str = "test test test test test test test test test test test junk";

    #[test]
    fn a_recovery_phrase_gives_the_account_of_the_requested_kind_and_index() {
        let address = |kind, index| Key::from_recovery_phrase(kind, PHRASE, index).unwrap().address();
        assert_eq!(address(KeyKind::Ethereum, 0).to_string(), "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
        assert_eq!(address(KeyKind::Ethereum, 1).to_string(), "0x70997970C51812dc3A010C7d01b50e0d17dc79C8");
        assert_ne!(address(KeyKind::Native, 0), address(KeyKind::Ethereum, 0));
    }

    #[test]
    fn invalid_key_material_is_rejected() {
        let code = |result: Result<Key, Failure>| result.err().unwrap().code().to_owned();
        assert_eq!(code(Key::from_recovery_phrase(KeyKind::Native, "test junk", 0)), codes::BAD_WORDS);
        assert_eq!(code(Key::from_recovery_phrase(KeyKind::Native, PHRASE, 1 << 31)), codes::BAD_KEY);
        assert_eq!(code(Key::from_bytes(KeyKind::Ethereum, &[0; 32])), codes::BAD_KEY);
    }
}
