//! Implements the secp256k1 keys and signatures of Ethereum accounts.

use std::fmt;

use alloy_primitives::{Address, B256, U256, keccak256};
use secp256k1::constants::CURVE_ORDER;
use secp256k1::ecdsa::{RecoverableSignature, RecoveryId};
use secp256k1::{Message, PublicKey, Scalar, SecretKey};
use zeroize::Zeroizing;

/// A secp256k1 secret key. It is wiped when dropped and never printed.
#[derive(Clone)]
pub struct EthereumKey {
    secret: SecretKey,
    public: PublicKey,
}

impl EthereumKey {
    /// Creates a secret key from 32 bytes. Returns `None` if the value is 0, or is not below the curve order.
    pub fn from_bytes(bytes: &[u8; 32]) -> Option<Self> {
        SecretKey::from_secret_bytes(*bytes).ok().map(Self::new)
    }

    fn new(secret: SecretKey) -> Self {
        Self { public: PublicKey::from_secret_key(&secret), secret }
    }

    /// Returns the secret key's bytes. Use this only to write key files.
    pub fn to_bytes(&self) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(self.secret.to_secret_bytes())
    }

    /// Returns the address of the account that this key controls.
    pub fn address(&self) -> Address {
        address_of(&self.public)
    }

    /// Returns the public key in its 33-byte compressed form.
    pub fn public_bytes(&self) -> [u8; 33] {
        self.public.serialize()
    }

    /// Adds the scalar `number` to this key, as BIP-32 child key derivation requires. Returns `None` if the
    /// scalar or the result is invalid.
    pub fn plus(&self, number: &[u8; 32]) -> Option<Self> {
        self.secret.add_tweak(&Scalar::from_be_bytes(*number).ok()?).ok().map(Self::new)
    }

    /// Signs a hash, producing a signature with a low `s` value (EIP-2).
    pub fn sign(&self, hash: &B256) -> EthereumSignature {
        let signed = RecoverableSignature::sign_ecdsa_recoverable(Message::from_digest(hash.0), &self.secret);
        let (recovery, bytes) = signed.serialize_compact();
        let r = B256::from_slice(&bytes[..32]);
        let s = B256::from_slice(&bytes[32..]);
        EthereumSignature { r, s, is_odd: recovery == RecoveryId::One }
    }
}

impl Drop for EthereumKey {
    fn drop(&mut self) {
        self.secret.non_secure_erase();
    }
}

impl fmt::Debug for EthereumKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "EthereumKey(of {})", self.address())
    }
}

/// A secp256k1 signature from which its key can be recovered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EthereumSignature {
    /// The `r` value of the ECDSA signature.
    pub r: B256,
    /// The `s` value of the ECDSA signature, in the lower half of the curve order (EIP-2).
    pub s: B256,
    /// True if the curve point for `r` has an odd y coordinate (the recovery id).
    pub is_odd: bool,
}

impl EthereumSignature {
    /// Creates a signature. Returns `None` unless `r` and `s` are valid scalars and `s` is low (EIP-2).
    pub(super) fn new(r: B256, s: B256, is_odd: bool) -> Option<Self> {
        let order = U256::from_be_bytes(CURVE_ORDER);
        let is_within =
            |number: B256, highest: U256| (U256::ONE..=highest).contains(&U256::from_be_bytes(number.0));
        (is_within(r, order - U256::ONE) && is_within(s, order >> 1)).then_some(Self { r, s, is_odd })
    }

    /// Recovers the address of the account that signed `hash`.
    pub(super) fn recover(&self, hash: &B256) -> Option<Address> {
        let recovery = if self.is_odd { RecoveryId::One } else { RecoveryId::Zero };
        let signature =
            RecoverableSignature::from_compact([self.r.0, self.s.0].as_flattened(), recovery).ok()?;
        signature.recover(Message::from_digest(hash.0)).ok().as_ref().map(address_of)
    }
}

fn address_of(key: &PublicKey) -> Address {
    Address::from_slice(&keccak256(&key.serialize_uncompressed()[1..])[12..])
}
