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
