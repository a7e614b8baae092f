//! Version 1 of the key file format, which stores one secret key encrypted with a password.
//!
//! Argon2id (64 MiB, 3 passes, 1 lane) derives a key from the password, and XChaCha20-Poly1305 encrypts the
//! 32-byte secret with that key. All other fields of the file are associated data, so decryption fails if any
//! of them is changed. Wallet keys use this format, and so do node keys on production networks. The secret is
//! either an ed25519 seed or the secp256k1 key of an Ethereum account.
//!
//! ```json
//! {"version": 1, "kind": "ed25519", "address": "0x…",
//!  "kdf": {"name": "argon2id", "memory_kib": 65536, "passes": 3, "lanes": 1, "salt": "0x…"},
//!  "aead": "xchacha20-poly1305", "nonce": "0x…", "ciphertext": "0x…"}
//! ```

use argon2::{Algorithm, Argon2, Params};
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use serde::{Deserialize, Serialize};
use synod_types::address::{address_of, format_address, parse_address};
use synod_types::codec::{self, fixed};
use synod_types::ethereum::EthereumKey;
use synod_types::{Address, Bytes, SecretKey};
use zeroize::Zeroizing;

use crate::password::Password;
use crate::read;

const VERSION: u32 = 1;
const NATIVE: &str = "ed25519";
const ETHEREUM: &str = "secp256k1";
const KDF: &str = "argon2id";
const AEAD: &str = "xchacha20-poly1305";
/// The length of the encrypted secret plus its authentication tag, in bytes.
const CIPHERTEXT_LENGTH: usize = 32 + 16;
/// The maximum size of a key file, in bytes. A typical file has about 500 bytes.
const LENGTH_LIMIT: usize = 4096;

/// The Argon2id cost parameters. Non-default values are accepted within limits, so that a key file cannot
/// exhaust memory or take hours to decrypt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

impl Cost {
    const DEFAULT: Self = Self { memory_kib: 64 * 1024, passes: 3, lanes: 1 };

    fn is_within_bounds(self) -> bool {
        (8 * 1024..=1024 * 1024).contains(&self.memory_kib)
            && (1..=16).contains(&self.passes)
            && (1..=16).contains(&self.lanes)
    }
}

/// The secret key of an account.
#[derive(Debug, Clone)]
pub enum AccountKey {
    /// An ed25519 key, which signs native transactions.
    Native(SecretKey),
    /// A secp256k1 key, which signs Ethereum transactions.
    Ethereum(EthereumKey),
}

impl AccountKey {
    /// Returns the address of the account that this key controls.
    pub fn address(&self) -> Address {
        match self {
            Self::Native(key) => address_of(&key.public()),
            Self::Ethereum(key) => key.address(),
        }
    }

    /// Returns the 32 secret bytes that a key file encrypts.
    pub fn secret(&self) -> Zeroizing<[u8; 32]> {
        match self {
            Self::Native(key) => key.seed(),
            Self::Ethereum(key) => key.to_bytes(),
        }
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Native(_) => NATIVE,
            Self::Ethereum(_) => ETHEREUM,
        }
    }

    fn from_secret(kind: &str, secret: &[u8; 32]) -> Option<Self> {
        match kind {
            NATIVE => Some(Self::Native(SecretKey::from_seed(secret))),
            _ => EthereumKey::from_bytes(secret).map(Self::Ethereum),
        }
    }
}

/// The random salt and nonce for encrypting one key. They must never be reused.
#[derive(Debug, Clone, Copy)]
pub struct Freshness {
    /// The salt for deriving the key from the password.
    pub salt: [u8; 16],
    /// The nonce of the cipher.
    pub nonce: [u8; 24],
}

/// A key file's contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyFile {
    version: u32,
    kind: String,
    address: String,
    kdf: Kdf,
    aead: String,
    nonce: Bytes,
    ciphertext: Bytes,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Kdf {
    name: String,
    memory_kib: u32,
    passes: u32,
    lanes: u32,
    salt: Bytes,
}

/// All fields of a key file except the ciphertext. Their canonical encoding is the cipher's associated data.
#[derive(Serialize)]
struct Header<'a> {
    version: u32,
    kind: &'a str,
    #[serde(with = "fixed")]
    address: Address,
    kdf: &'a str,
    cost: Cost,
    salt: &'a [u8],
    aead: &'a str,
    nonce: &'a [u8],
}

/// An error from parsing, encrypting or decrypting a key file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    /// The text is not JSON, or does not have the fields of a key file.
    #[error("not a key file: {0}")]
    Form(String),
    /// The file is an Ethereum keystore (of any version).
    #[error("this is an Ethereum keystore, not a key file of synod: `synod wallet import` can read it")]
    Ethereum,
    /// The file uses an unsupported version of the key file format.
    #[error("this key file has version {0}, and this synod reads only version 1: use a newer synod")]
    Version(u32),
    /// A field of the key file has a value that version 1 of the format does not allow.
    #[error("not a key file of version 1: {field} {problem}")]
    Field {
        /// The path of the invalid field, such as `kdf.salt`.
        field: &'static str,
        /// The requirement that the field's value violates.
        problem: &'static str,
    },
    /// Decryption failed because the password is wrong or the file was modified.
    #[error("wrong password, or the key file was changed")]
    Password,
    /// There is not enough memory for Argon2.
    #[error("deriving the key needs {0} KiB of memory, and this machine does not have that much free")]
    Memory(u32),
}

impl KeyFile {
    /// Encrypts the ed25519 key derived from `seed` with `password`.
    ///
    /// # Errors
    /// Returns [`KeyFileError::Memory`] if key derivation runs out of memory.
    pub fn seal(seed: &[u8; 32], password: &[u8], fresh: &Freshness) -> Result<Self, KeyFileError> {
        Self::seal_key(&AccountKey::Native(SecretKey::from_seed(seed)), password, fresh)
    }

    /// Returns true if the file holds an Ethereum (secp256k1) key.
    pub fn is_ethereum(&self) -> bool {
        self.kind == ETHEREUM
    }

    /// Encrypts a native or Ethereum key with `password`.
    ///
    /// # Errors
    /// Returns [`KeyFileError::Memory`] if key derivation runs out of memory.
    pub fn seal_key(key: &AccountKey, password: &[u8], fresh: &Freshness) -> Result<Self, KeyFileError> {
        let cost = Cost::DEFAULT;
        let address = key.address();
        let secret = key.secret();
        let mut file = Self {
            version: VERSION,
            kind: key.kind().to_owned(),
            address: format_address(&address),
            kdf: Kdf {
                name: KDF.to_owned(),
                memory_kib: cost.memory_kib,
                passes: cost.passes,
                lanes: cost.lanes,
                salt: fresh.salt.to_vec().into(),
            },
            aead: AEAD.to_owned(),
            nonce: fresh.nonce.to_vec().into(),
            ciphertext: Bytes::new(),
        };
        let cipher = derive_cipher(password, &fresh.salt, cost)?;
        let sealed = cipher.encrypt(
            &XNonce::from(fresh.nonce),
            Payload { msg: secret.as_slice(), aad: &file.header(address) },
        );
        file.ciphertext = sealed.expect("32 bytes are far below the cipher's limit").into();
        Ok(file)
    }

    /// Parses and validates a key file.
    ///
    /// # Errors
    /// Returns a [`KeyFileError`] if the file is malformed. The error names the invalid field.
    pub fn from_json(text: &str) -> Result<Self, KeyFileError> {
        if text.len() > LENGTH_LIMIT {
            return Err(KeyFileError::Form(format!(
                "it has {} bytes, and a key file has at most {LENGTH_LIMIT}",
                text.len()
            )));
        }
        #[derive(Deserialize)]
        struct Version {
            version: u32,
        }
        let form = |error: serde_json::Error| KeyFileError::Form(error.to_string());
        let text = read::json(text);
        if is_ethereum_keystore(&text) {
            return Err(KeyFileError::Ethereum);
        }
        let Version { version } = serde_json::from_str(&text).map_err(form)?;
        if version != VERSION {
            return Err(KeyFileError::Version(version));
        }
        let file: Self = serde_json::from_str(&text).map_err(form)?;
        file.check()?;
        Ok(file)
    }

    /// Serialises the key file as pretty-printed JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a key file always serializes") + "\n"
    }

    /// Returns the account address of the stored key.
    pub fn address(&self) -> Address {
        parse_address(&self.address).expect("checked when read, formatted when made")
    }

    /// Decrypts a native key, trying each Unicode representation of the password.
    ///
    /// # Errors
    /// Fails in the same cases as [`KeyFile::open`].
    pub fn open_with(&self, password: &Password) -> Result<SecretKey, KeyFileError> {
        self.open_key(password).and_then(require_native)
    }

    /// Decrypts a native or Ethereum key, trying each Unicode representation of the password.
    ///
    /// # Errors
    /// Returns [`KeyFileError::Password`] if the password is wrong or the file was modified.
    pub fn open_key(&self, password: &Password) -> Result<AccountKey, KeyFileError> {
        for form in password.forms() {
            match self.unseal(form.as_bytes()) {
                Err(KeyFileError::Password) => {}
                opened => return opened,
            }
        }
        Err(KeyFileError::Password)
    }

    /// Decrypts a native key.
    ///
    /// # Errors
    /// Returns [`KeyFileError::Password`] if the password is wrong or the file was modified. Also fails if
    /// the file holds an Ethereum key.
    pub fn open(&self, password: &[u8]) -> Result<SecretKey, KeyFileError> {
        self.unseal(password).and_then(require_native)
    }

    fn unseal(&self, password: &[u8]) -> Result<AccountKey, KeyFileError> {
        let cost = Cost { memory_kib: self.kdf.memory_kib, passes: self.kdf.passes, lanes: self.kdf.lanes };
        let cipher = derive_cipher(password, &self.kdf.salt, cost)?;
        let nonce = <[u8; 24]>::try_from(self.nonce.as_ref()).expect("checked when read");
        let sealed = Payload { msg: &self.ciphertext, aad: &self.header(self.address()) };
        let opened = cipher.decrypt(&XNonce::from(nonce), sealed).map_err(|_| KeyFileError::Password)?;
        let opened = Zeroizing::new(opened);
        let secret = <&[u8; 32]>::try_from(opened.as_slice()).map_err(|_| KeyFileError::Password)?;
        let key = AccountKey::from_secret(&self.kind, secret).filter(|key| key.address() == self.address());
        key.ok_or(KeyFileError::Password)
    }

    fn header(&self, address: Address) -> Vec<u8> {
        let Kdf { name, memory_kib, passes, lanes, salt } = &self.kdf;
        let header = Header {
            version: self.version,
            kind: &self.kind,
            address,
            kdf: name,
            cost: Cost { memory_kib: *memory_kib, passes: *passes, lanes: *lanes },
            salt,
            aead: &self.aead,
            nonce: &self.nonce,
        };
        [b"synod/key-file/v1".as_slice(), &codec::encode(&header)].concat()
    }

    fn check(&self) -> Result<(), KeyFileError> {
        let demand = |holds: bool, field: &'static str, problem: &'static str| {
            holds.ok_or(KeyFileError::Field { field, problem })
        };
        let Kdf { memory_kib, passes, lanes, .. } = self.kdf;
        demand([NATIVE, ETHEREUM].contains(&&*self.kind), "kind", "must be \"ed25519\" or \"secp256k1\"")?;
        demand(parse_address(&self.address).is_ok(), "address", "must be an address with its checksum")?;
        demand(self.kdf.name == KDF, "kdf.name", "must be \"argon2id\"")?;
        demand(
            Cost { memory_kib, passes, lanes }.is_within_bounds(),
            "kdf",
            "must cost 8 MiB to 1 GiB, 1 to 16 passes and 1 to 16 lanes",
        )?;
        demand((8..=64).contains(&self.kdf.salt.len()), "kdf.salt", "must have 8 to 64 bytes")?;
        demand(self.aead == AEAD, "aead", "must be \"xchacha20-poly1305\"")?;
        demand(self.nonce.len() == 24, "nonce", "must have 24 bytes")?;
        demand(self.ciphertext.len() == CIPHERTEXT_LENGTH, "ciphertext", "must have 48 bytes")
    }
}

/// Unwraps a native (ed25519) key, and rejects an Ethereum key. Node and validator keys are always native.
fn require_native(key: AccountKey) -> Result<SecretKey, KeyFileError> {
    match key {
        AccountKey::Native(key) => Ok(key),
        AccountKey::Ethereum(_) => {
            Err(KeyFileError::Field { field: "kind", problem: "must be \"ed25519\" here" })
        }
    }
}

/// Returns true if `text` is an Ethereum keystore, which has a `crypto` field (`Crypto` in version 1).
fn is_ethereum_keystore(text: &str) -> bool {
    let document: Option<serde_json::Value> = serde_json::from_str(text).ok();
    document.is_some_and(|document| document.get("crypto").or(document.get("Crypto")).is_some())
}

fn derive_cipher(password: &[u8], salt: &[u8], cost: Cost) -> Result<XChaCha20Poly1305, KeyFileError> {
    let memory = |_| KeyFileError::Memory(cost.memory_kib);
    let params = Params::new(cost.memory_kib, cost.passes, cost.lanes, Some(32)).map_err(memory)?;
    let argon = Argon2::new(Algorithm::Argon2id, argon2::Version::V0x13, params);
    let mut key = Zeroizing::new([0; 32]);
    argon.hash_password_into(password, salt, key.as_mut()).map_err(memory)?;
    Ok(XChaCha20Poly1305::new(&(*key).into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a file of official test vectors.
    fn vectors(file: &str) -> String {
        let folder =
            std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
        let path = std::path::Path::new(&folder).join("wallet").join(file);
        std::fs::read_to_string(path).expect("the vectors are readable")
    }

    const FRESH: Freshness = Freshness { salt: [3; 16], nonce: [4; 24] };

    fn sealed() -> KeyFile {
        KeyFile::seal(&[7; 32], b"correct horse", &FRESH).unwrap()
    }

    #[test]
    fn the_file_has_its_published_form_and_opens_with_the_password_alone() {
        let file = sealed();
        let json: serde_json::Value = serde_json::from_str(&file.to_json()).unwrap();
        assert_eq!(json["version"], 1);
        assert_eq!(json["address"], "0x305498f8e08BC65DBacb4514475E01AFbE03f575");
        let kdf = serde_json::json!({
            "name": "argon2id", "memory_kib": 65536, "passes": 3, "lanes": 1,
            "salt": "0x03030303030303030303030303030303",
        });
        assert_eq!(json["kdf"], kdf);
        let read = KeyFile::from_json(&file.to_json()).unwrap();
        assert_eq!(*read.open(b"correct horse").unwrap().seed(), [7; 32]);
        assert_eq!(read.open(b"Correct horse").unwrap_err(), KeyFileError::Password);
    }

    #[test]
    fn golden_ciphertext() {
        let golden = "0x527a98a82d9e8e4be9560e55bc2b776d97f1df97adf901d1a1c465216a72a7fc\
            526d7dd34ea932069fa72d9c0d5914b1";
        assert_eq!(sealed().ciphertext.to_string(), golden);
    }

    #[test]
    fn tampering_with_any_field_makes_decryption_fail() {
        let other = KeyFile::seal(&[8; 32], b"correct horse", &FRESH).unwrap();
        type Change = fn(&mut KeyFile, &KeyFile);
        let changes: [Change; 5] = [
            |file, other| file.address.clone_from(&other.address),
            |file, _| file.kdf.passes = 2,
            |file, _| file.kdf.salt = vec![9; 16].into(),
            |file, _| file.nonce = vec![9; 24].into(),
            |file, other| file.ciphertext = other.ciphertext.clone(),
        ];
        for (index, change) in changes.iter().enumerate() {
            let mut file = sealed();
            change(&mut file, &other);
            assert_eq!(file.open(b"correct horse").unwrap_err(), KeyFileError::Password, "change {index}");
        }
    }

    /// Release 0.1.0 encrypted these fixtures with the unnormalised bytes of the password "grüne Wiese". One
    /// password file had a byte order mark, and the other stored the "ü" in decomposed form.
    #[test]
    fn key_files_of_an_earlier_version_still_decrypt() {
        let typed = Password::new("gr\u{FC}ne Wiese");
        for text in [
            include_str!("../tests/fixtures/keys/marked.json"),
            include_str!("../tests/fixtures/keys/apart.json"),
        ] {
            let file = KeyFile::from_json(text).unwrap();
            assert_eq!(address_of(&file.open_with(&typed).unwrap().public()), file.address());
        }
        let other = KeyFile::from_json(include_str!("../tests/fixtures/keys/marked.json")).unwrap();
        assert_eq!(other.open_with(&Password::new("grune Wiese")).unwrap_err(), KeyFileError::Password);
    }

    #[test]
    fn an_ethereum_keystore_is_rejected_with_a_specific_error() {
        for text in [
            r#"{"crypto": {"cipher": "aes-128-ctr"}, "id": "3198bc9c", "version": 3}"#,
            r#"{"address": "00", "Crypto": {}, "id": "", "version": "1"}"#,
        ] {
            assert_eq!(KeyFile::from_json(text).unwrap_err(), KeyFileError::Ethereum);
        }
    }

    #[test]
    fn an_invalid_key_file_is_rejected_with_an_error_that_names_the_field() {
        type Spoil = fn(&mut serde_json::Value);
        let cases: [(Spoil, &str); 10] = [
            (|file| file["version"] = 2.into(), "version 2"),
            (|file| file["kind"] = "rsa".into(), "kind"),
            (|file| file["address"] = "0x12".into(), "address"),
            (|file| file["kdf"]["name"] = "scrypt".into(), "kdf.name"),
            (|file| file["kdf"]["memory_kib"] = u32::MAX.into(), "kdf must cost"),
            (|file| file["kdf"]["passes"] = 0.into(), "kdf must cost"),
            (|file| file["nonce"] = "0x00".into(), "nonce"),
            (|file| file["ciphertext"] = "0x00".into(), "ciphertext"),
            (|file| file["aead"] = "none".into(), "aead"),
            (|file| file["comment"] = "hello".into(), "comment"),
        ];
        for (spoil, expected) in cases {
            let mut json = serde_json::to_value(sealed()).unwrap();
            spoil(&mut json);
            let error = KeyFile::from_json(&json.to_string()).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        for text in ["", "{}", "[]", &"x".repeat(5000)] {
            assert!(KeyFile::from_json(text).is_err());
        }
    }

    /// Checks Argon2id against the vectors of RFC 9106 and related sources, with and without a secret and
    /// associated data.
    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn argon2id_passes_the_official_vectors() {
        let text = vectors("argon2id.txt");
        let mut checked = 0;
        for case in text.split("COUNT = ").skip(1) {
            let value = |name: &str| {
                let line = case.lines().find(|line| line.starts_with(&format!("{name} =")));
                line.map(|line| line.split_once('=').unwrap().1.trim().to_owned())
            };
            let number = |name: &str| value(name).unwrap().parse::<u32>().unwrap();
            let bytes = |name: &str| alloy_primitives::hex::decode(value(name).unwrap_or_default()).unwrap();
            let secret = bytes("secret");
            let data = bytes("ad");
            let output = bytes("output");
            let mut builder = argon2::ParamsBuilder::new();
            builder
                .m_cost(number("memcost"))
                .t_cost(number("iter"))
                .p_cost(number("lanes"))
                .output_len(output.len());
            if !data.is_empty() {
                builder.data(argon2::AssociatedData::new(&data).unwrap());
            }
            let params = builder.build().unwrap();
            let version = argon2::Version::V0x13;
            let argon = Argon2::new_with_secret(&secret, Algorithm::Argon2id, version, params).unwrap();
            let mut made = vec![0; output.len()];
            argon.hash_password_into(&bytes("pass"), &bytes("salt"), &mut made).unwrap();
            assert_eq!(made, output);
            checked += 1;
        }
        assert!(checked >= 3, "{checked} cases");
    }

    /// Checks the cipher against the example in draft-irtf-cfrg-xchacha, appendix A.3.1.
    #[test]
    fn xchacha20_poly1305_seals_the_drafts_example() {
        let key: [u8; 32] = std::array::from_fn(|index| 0x80 + index as u8);
        let nonce: [u8; 24] = std::array::from_fn(|index| 0x40 + index as u8);
        let text =
            b"Ladies and Gentlemen of the class of '99: If I could offer you only one tip for the future, \
            sunscreen would be it.";
        let aad = alloy_primitives::hex!("50515253c0c1c2c3c4c5c6c7");
        let cipher = XChaCha20Poly1305::new(&key.into());
        let sealed = cipher.encrypt(&nonce.into(), Payload { msg: text.as_slice(), aad: &aad }).unwrap();
        assert_eq!(sealed[..8], alloy_primitives::hex!("bd6d179d3e83d43b"));
        assert_eq!(sealed[text.len()..], alloy_primitives::hex!("c0875924c1c7987947deafd8780acf49"));
    }

    /// Tests ChaCha20-Poly1305, because the Wycheproof vectors used here do not cover XChaCha20-Poly1305, the
    /// cipher of key files. XChaCha is the same cipher with an extra key derivation step (HChaCha20).
    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn chacha20_poly1305_gives_the_published_verdicts_in_official_vectors() {
        let text = vectors("wycheproof_chacha20_poly1305_test.json");
        let suite: serde_json::Value = serde_json::from_str(&text).unwrap();
        let bytes =
            |value: &serde_json::Value| alloy_primitives::hex::decode(value.as_str().unwrap()).unwrap();
        let mut checked = 0;
        for test in suite["testGroups"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|group| group["tests"].as_array().unwrap())
        {
            let Ok(nonce) = <[u8; 12]>::try_from(bytes(&test["iv"])) else { continue };
            let key = <[u8; 32]>::try_from(bytes(&test["key"])).unwrap();
            let cipher = chacha20poly1305::ChaCha20Poly1305::new(&key.into());
            let sealed = [bytes(&test["ct"]), bytes(&test["tag"])].concat();
            let payload = Payload { msg: &sealed, aad: &bytes(&test["aad"]) };
            let opened = cipher.decrypt(&nonce.into(), payload).ok();
            let expected = (test["result"] == "valid").then(|| bytes(&test["msg"]));
            assert_eq!(opened, expected, "case {}", test["tcId"]);
            checked += 1;
        }
        assert!(checked > 100, "{checked} cases");
    }
}
