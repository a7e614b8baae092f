//! Supports Ethereum transactions, which are RLP-encoded and signed with secp256k1.
//!
//! Four types are accepted: legacy (EIP-155), access list (EIP-2930), dynamic fee (EIP-1559) and set code
//! (EIP-7702). The raw bytes are kept unchanged, and the transaction id is their Keccak-256 (CRY-3), so that
//! MetaMask, cast and ethers can find the transactions they sent.
//!
//! An Ethereum transaction does not contain its sender, and recovering the sender is as expensive as
//! verifying a signature. The canonical encoding therefore stores the sender in front of the raw bytes.
//! [`EthereumTransaction::recover`] must yield the same account. That check runs once, when a transaction
//! enters the mempool, and readers of a stored block need not repeat it.

mod authorization;
mod decode;
mod keys;
mod request;

pub use authorization::Authorization;
pub use keys::{EthereumKey, EthereumSignature};
pub use request::{EthereumKind, EthereumRequest};

use alloy_primitives::{Address, B256, Bytes, keccak256};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::codec::fixed;

/// The reason why raw bytes were rejected as an Ethereum transaction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EthereumError {
    /// The bytes are not the valid RLP encoding of a transaction.
    #[error("not an Ethereum transaction: {field} {problem}")]
    Malformed {
        /// The name of the malformed field.
        field: &'static str,
        /// A description of what is wrong with the field.
        problem: &'static str,
    },
    /// The transaction is a blob transaction (EIP-4844), which is not supported.
    #[error("this network does not accept blob transactions (EIP-4844, type 3)")]
    Blobs,
    /// The transaction is a set-code transaction (EIP-7702), which the network's fork does not support.
    #[error(
        "this network does not accept transactions that set an account's code (EIP-7702, type 4): its fork is Cancun"
    )]
    SetCode,
    /// The transaction has an unknown type byte.
    #[error("this network does not accept transactions of type {0}: sign one of type 0, 1, 2 or 4")]
    UnknownType(u8),
    /// No public key can be recovered from the signature.
    #[error("the signature is invalid: it belongs to no key")]
    BadSignature,
}

/// A signed transaction in Ethereum's format.
#[derive(Debug, Clone)]
pub struct EthereumTransaction {
    sender: Address,
    /// True if `sender` was recovered from the signature. False if `sender` was only read from the encoded
    /// transaction, as received from a peer or loaded from disk.
    is_recovered: bool,
    raw: Bytes,
    request: EthereumRequest,
    signature: EthereumSignature,
}

impl EthereumTransaction {
    /// Decodes a raw transaction, as sent with `eth_sendRawTransaction`, and recovers its sender.
    pub fn from_raw(raw: Bytes) -> Result<Self, EthereumError> {
        let (request, signature) = decode::decode(&raw)?;
        let sender = signature.recover(&request.signing_hash()).ok_or(EthereumError::BadSignature)?;
        Ok(Self { sender, is_recovered: true, raw, request, signature })
    }

    /// Returns the sender recovered from the signature, or `None` if the signature is invalid.
    pub fn recover(&self) -> Option<Address> {
        if self.is_recovered {
            return Some(self.sender);
        }
        self.signature.recover(&self.request.signing_hash())
    }

    /// Returns the sender stored with the transaction, without checking it against the signature.
    pub fn sender(&self) -> Address {
        self.sender
    }

    /// Returns the raw signed transaction, exactly as it was submitted.
    pub fn raw(&self) -> &Bytes {
        &self.raw
    }

    /// Returns the transaction's fields without the signature.
    pub fn request(&self) -> &EthereumRequest {
        &self.request
    }

    /// Returns the transaction's signature.
    pub fn signature(&self) -> &EthereumSignature {
        &self.signature
    }

    /// Returns the transaction hash, the Keccak-256 of the raw bytes.
    pub fn hash(&self) -> B256 {
        keccak256(&self.raw)
    }

    /// Returns the length of the transaction's canonical encoding, in bytes.
    pub(crate) fn encoded_length(&self) -> usize {
        size_of::<Address>() + size_of::<u64>() + self.raw.len()
    }
}

/// Compares only the sender and the raw bytes, which determine the other fields.
impl PartialEq for EthereumTransaction {
    fn eq(&self, other: &Self) -> bool {
        (self.sender, &self.raw) == (other.sender, &other.raw)
    }
}

impl Eq for EthereumTransaction {}

/// The serialised form of an Ethereum transaction, on disk and between peers.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(with = "fixed")]
    sender: Address,
    raw: Bytes,
}

impl Serialize for EthereumTransaction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Stored { sender: self.sender, raw: self.raw.clone() }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EthereumTransaction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Stored { sender, raw } = Stored::deserialize(deserializer)?;
        let (request, signature) = decode::decode(&raw).map_err(serde::de::Error::custom)?;
        Ok(Self { sender, is_recovered: false, raw, request, signature })
    }
}

#[cfg(test)]
mod tests;
