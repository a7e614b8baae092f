//! Transactions as Ethereum's tools sign them: with secp256k1, in RLP.
//!
//! Four types are read: legacy ones (EIP-155), those with an access list (EIP-2930), those with a base fee and a tip
//! (EIP-1559), and those that set accounts' code (EIP-7702). Their raw bytes are kept unchanged. The id is the Keccak-256
//! of these bytes (CRY-3), so that MetaMask, cast and ethers find what they sent.
//!
//! An Ethereum signature does not name its key. The sender is recovered from it, which costs as much as
//! checking it. So our encoding has the sender in front of the raw bytes. [`EthereumTransaction::recover`] must
//! give the same account. It runs once for each transaction that enters the pool, and readers of a block need not
//! repeat it.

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

/// Why bytes are not an Ethereum transaction that the ledger accepts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EthereumError {
    /// Not the RLP of a transaction.
    #[error("not an Ethereum transaction: {field} {problem}")]
    Malformed {
        /// The part that is wrong.
        field: &'static str,
        /// The problem with it.
        problem: &'static str,
    },
    /// A blob transaction.
    #[error("this network does not accept blob transactions (EIP-4844, type 3)")]
    Blobs,
    /// A transaction that sets an account's code, on a network whose fork lacks them.
    #[error(
        "this network does not accept transactions that set an account's code (EIP-7702, type 4): its fork is Cancun"
    )]
    SetCode,
    /// A transaction of an unknown type.
    #[error("this network does not accept transactions of type {0}: sign one of type 0, 1, 2 or 4")]
    UnknownType(u8),
    /// No key belongs to the signature.
    #[error("the signature is invalid: it belongs to no key")]
    BadSignature,
}

/// A signed transaction of an Ethereum tool.
#[derive(Debug, Clone)]
pub struct EthereumTransaction {
    sender: Address,
    /// Whether the sender was recovered from the signature. If not, a peer or a file named it.
    is_recovered: bool,
    raw: Bytes,
    request: EthereumRequest,
    signature: EthereumSignature,
}

impl EthereumTransaction {
    /// Reads the bytes that a tool sends, and recovers their sender.
    pub fn from_raw(raw: Bytes) -> Result<Self, EthereumError> {
        let (request, signature) = decode::decode(&raw)?;
        let sender = signature.recover(&request.signing_hash()).ok_or(EthereumError::BadSignature)?;
        Ok(Self { sender, is_recovered: true, raw, request, signature })
    }

    /// The sender, recovered from the signature.
    pub fn recover(&self) -> Option<Address> {
        if self.is_recovered {
            return Some(self.sender);
        }
        self.signature.recover(&self.request.signing_hash())
    }

    /// The sender that the encoding names.
    pub fn sender(&self) -> Address {
        self.sender
    }

    /// The bytes as the tool sent them.
    pub fn raw(&self) -> &Bytes {
        &self.raw
    }

    /// The signed content.
    pub fn request(&self) -> &EthereumRequest {
        &self.request
    }

    /// The signature.
    pub fn signature(&self) -> &EthereumSignature {
        &self.signature
    }

    /// The Keccak-256 of the raw bytes.
    pub fn hash(&self) -> B256 {
        keccak256(&self.raw)
    }

    /// The length of its canonical encoding, in bytes.
    pub(crate) fn encoded_length(&self) -> usize {
        size_of::<Address>() + size_of::<u64>() + self.raw.len()
    }
}

/// The raw bytes determine everything else but the sender.
impl PartialEq for EthereumTransaction {
    fn eq(&self, other: &Self) -> bool {
        (self.sender, &self.raw) == (other.sender, &other.raw)
    }
}

impl Eq for EthereumTransaction {}

/// The form in which it is stored and sent.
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
