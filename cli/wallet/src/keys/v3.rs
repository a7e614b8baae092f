//! Decrypts Ethereum version 3 keystores, as written by geth and other tools. Synod only reads this format,
//! and stores an imported key in its own key file format.

use aes::Aes128;
use alloy_primitives::{Bytes, hex, keccak256};
use ctr::cipher::{KeyIvInit, StreamCipher};
use serde::{Deserialize, Deserializer};
use sha2::Sha256;
use synod_files::password::Password;
use synod_types::ethereum::EthereumKey;
use zeroize::Zeroizing;

/// The maximum memory for scrypt, in bytes, so that a malicious keystore cannot exhaust the machine's memory.
const MEMORY: u64 = 1 << 30;
/// The maximum accepted value of scrypt's parallelism parameter `p`.
const LANES: u32 = 16;
/// The maximum accepted number of PBKDF2 iterations.
const ROUNDS: u32 = 10_000_000;

/// A parsed but still encrypted Ethereum version 3 keystore.
#[derive(Debug, Deserialize)]
pub struct Keystore {
    version: u32,
    #[serde(alias = "Crypto")]
    crypto: Crypto,
}

#[derive(Debug, Deserialize)]
struct Crypto {
    cipher: String,
    cipherparams: CipherParameters,
    #[serde(deserialize_with = "deserialize_hex")]
    ciphertext: Bytes,
    #[serde(flatten)]
    kdf: Kdf,
    #[serde(deserialize_with = "deserialize_hex")]
    mac: Bytes,
}

#[derive(Debug, Deserialize)]
struct CipherParameters {
    #[serde(deserialize_with = "deserialize_hex")]
    iv: Bytes,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "kdf", content = "kdfparams", rename_all = "lowercase")]
enum Kdf {
    Scrypt {
        n: u64,
        r: u32,
        p: u32,
        #[serde(deserialize_with = "deserialize_hex")]
        salt: Bytes,
    },
    Pbkdf2 {
        c: u32,
        #[serde(deserialize_with = "deserialize_hex")]
        salt: Bytes,
    },
}

/// The reason why an Ethereum keystore cannot be parsed or decrypted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeystoreError {
    /// The file is not a valid version 3 keystore, or uses unsupported parameters.
    #[error("this Ethereum keystore cannot be read: {0}")]
    Form(String),
    /// The MAC does not match, because the password is wrong or the file was modified.
    #[error("wrong password, or the Ethereum keystore was changed")]
    Password,
}

impl Keystore {
    /// Parses a keystore from JSON.
    ///
    /// # Errors
    /// Returns [`KeystoreError::Form`] if the keystore is malformed or unsupported.
    pub fn from_json(text: &str) -> Result<Self, KeystoreError> {
        let store: Self =
            serde_json::from_str(text).map_err(|error| KeystoreError::Form(error.to_string()))?;
        let wrong = |problem: &str| Err(KeystoreError::Form(problem.to_owned()));
        match &store.crypto {
            _ if store.version != 3 => wrong("its version must be 3"),
            crypto if crypto.cipher != "aes-128-ctr" => wrong("its cipher must be aes-128-ctr"),
            crypto if crypto.cipherparams.iv.len() != 16 => wrong("its iv must have 16 bytes"),
            crypto if crypto.ciphertext.len() != 32 => wrong("its ciphertext must have 32 bytes"),
            _ => Ok(store),
        }
    }

    /// Decrypts the key, trying each Unicode form of `password`, because most tools do not normalise
    /// passwords, and ethers normalises them to NFKC.
    pub fn open_with(&self, password: &Password) -> Result<EthereumKey, KeystoreError> {
        let mut forms = password.forms();
        let compatibility_form = password.compatibility_form();
        if !forms.contains(&compatibility_form) {
            forms.push(compatibility_form);
        }
        for form in forms {
            match self.open(form.as_bytes()) {
                Err(KeystoreError::Password) => {}
                opened => return opened,
            }
        }
        Err(KeystoreError::Password)
    }

    fn open(&self, password: &[u8]) -> Result<EthereumKey, KeystoreError> {
        let crypto = &self.crypto;
        let derived = self.crypto.kdf.derive(password)?;
        if keccak256([&derived[16..], &crypto.ciphertext[..]].concat())[..] != crypto.mac[..] {
            return Err(KeystoreError::Password);
        }
        let cipher = ctr::Ctr128BE::<Aes128>::new_from_slices(&derived[..16], &crypto.cipherparams.iv);
        let mut secret = Zeroizing::new([0; 32]);
        secret.copy_from_slice(&crypto.ciphertext);
        cipher.expect("16 bytes each").apply_keystream(secret.as_mut_slice());
        EthereumKey::from_bytes(&secret)
            .ok_or_else(|| KeystoreError::Form("its secret is not a secp256k1 key".to_owned()))
    }
}

impl Kdf {
    fn derive(&self, password: &[u8]) -> Result<Zeroizing<[u8; 32]>, KeystoreError> {
        let costly = || KeystoreError::Form("the cost of its key derivation is out of range".to_owned());
        let mut derived = Zeroizing::new([0; 32]);
        match self {
            Self::Scrypt { n, r, p, salt } => {
                // scrypt allocates one block per lane, in addition to the `n` blocks that the lanes share.
                let blocks = n.saturating_add(u64::from(*p));
                let memory = blocks.checked_mul(u64::from(*r) * 128).ok_or_else(costly)?;
                if !n.is_power_of_two() || memory > MEMORY || *p > LANES {
                    return Err(costly());
                }
                let log_n = u8::try_from(n.trailing_zeros()).expect("at most 63");
                let parameters = scrypt::Params::new(log_n, *r, *p).map_err(|_| costly())?;
                scrypt::scrypt(password, salt, &parameters, derived.as_mut_slice()).map_err(|_| costly())?;
            }
            Self::Pbkdf2 { c, salt } => {
                if !(1..=ROUNDS).contains(c) {
                    return Err(costly());
                }
                pbkdf2::pbkdf2_hmac::<Sha256>(password, salt, *c, derived.as_mut_slice());
            }
        }
        Ok(derived)
    }
}

/// Deserialises a hex string, with or without a `0x` prefix.
fn deserialize_hex<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    let text = String::deserialize(deserializer)?;
    hex::decode(text).map(Bytes::from).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const SECRET: [u8; 32] = [7; 32];

    fn keystore_encrypted_with(password: &str) -> Keystore {
        let salt = [5; 32];
        let iv = [6; 16];
        let kdf = Kdf::Pbkdf2 { c: 2, salt: Bytes::from(salt) };
        let derived = kdf.derive(password.as_bytes()).unwrap();
        let mut ciphertext = SECRET;
        let cipher = ctr::Ctr128BE::<Aes128>::new_from_slices(&derived[..16], &iv);
        cipher.unwrap().apply_keystream(&mut ciphertext);
        let mac = keccak256([&derived[16..], &ciphertext[..]].concat());
        let store = serde_json::json!({"version": 3, "crypto": {
            "cipher": "aes-128-ctr", "cipherparams": {"iv": hex::encode(iv)}, "ciphertext": hex::encode(ciphertext),
            "kdf": "pbkdf2", "kdfparams": {"c": 2, "salt": hex::encode(salt)}, "mac": mac}});
        Keystore::from_json(&store.to_string()).unwrap()
    }

    /// A keystore must open even if its password had a decomposed "ä", as macOS may produce, or a byte order
    /// mark, or if ethers has replaced its "²".
    #[test]
    fn a_keystore_opens_with_any_unicode_form_of_its_password() {
        for sealed_with in ["B\u{E4}r²", "Ba\u{308}r²", "\u{FEFF}Ba\u{308}r²", "B\u{E4}r2"] {
            let store = keystore_encrypted_with(sealed_with);
            let key = store.open_with(&Password::new("B\u{E4}r²")).unwrap();
            assert_eq!(*key.to_bytes(), SECRET, "{sealed_with:?}");
            assert_eq!(store.open_with(&Password::new("Bar²")).unwrap_err(), KeystoreError::Password);
        }
    }

    /// A small keystore file must not be able to exhaust memory. Some of these parameters would need 8 GiB or
    /// more.
    #[test]
    fn excessive_kdf_parameters_are_rejected_before_derivation() {
        let salt = Bytes::from_static(&[1; 32]);
        for (n, r, p) in [(2, 1 << 22, 16), (1 << 26, 8, 1), (u64::MAX, 8, 1), (1 << 18, 8, 17), (3, 8, 1)] {
            let refused = Kdf::Scrypt { n, r, p, salt: salt.clone() }.derive(b"").unwrap_err();
            assert_matches!(refused, KeystoreError::Form(_), "{n} {r} {p}");
        }
        for c in [0, u32::MAX] {
            assert!(Kdf::Pbkdf2 { c, salt: salt.clone() }.derive(b"").is_err());
        }
        assert!(Kdf::Scrypt { n: 2, r: 8, p: 1, salt }.derive(b"").is_ok());
    }

    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn the_official_keystores_open_with_their_passwords_in_official_vectors() {
        let folder =
            std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
        let path = std::path::Path::new(&folder).join("ethereum/KeyStoreTests/basic_tests.json");
        let cases: serde_json::Value = serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
        let mut opened = 0;
        for (name, case) in cases.as_object().unwrap() {
            let Ok(store) = Keystore::from_json(&case["json"].to_string()) else { continue };
            let password = case["password"].as_str().unwrap();
            let key = store.open(password.as_bytes()).unwrap();
            let expected = case["priv"].as_str().unwrap().trim_start_matches("0x");
            assert_eq!(hex::encode(key.to_bytes().as_slice()), expected, "{name}");
            assert_eq!(store.open(b"another").unwrap_err(), KeystoreError::Password);
            opened += 1;
        }
        assert!(opened >= 3, "{opened}");
    }
}
