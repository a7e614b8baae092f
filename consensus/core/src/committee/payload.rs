//! Defines the payload, the value on which a committee agrees: opaque bytes that begin with a timestamp and
//! are identified by their hash.
//!
//! Only the ledger interprets the bytes ([`super::Validity`]). They are the canonical encoding of
//! [`synod_types::Payload`], whose first field is the block's timestamp.

use std::fmt;

use alloy_primitives::{B256, Bytes};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_types::UnixMillis;
use synod_types::codec::{BLOCK_LIMIT, DecodeError};
use synod_types::hash::sha256;
use synod_types::transaction::TransactionError;

/// The domain tag of a payload's digest.
const PAYLOAD_TAG: &[u8] = b"synod/payload/v1";

/// An encoded batch of transactions with its digest. Clones share the bytes.
#[derive(Clone, PartialEq, Eq)]
pub struct Payload {
    bytes: Bytes,
    digest: B256,
    time: UnixMillis,
}

/// The reason why a byte string is not a valid payload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PayloadError {
    /// The payload is too short to contain a timestamp.
    #[error("a payload of {0} bytes is too short to contain a timestamp")]
    TooShort(usize),
    /// The payload exceeds the maximum block size.
    #[error("a payload of {0} bytes exceeds the maximum block size")]
    TooLong(usize),
}

/// The reason why a payload's content is invalid ([`super::Validity`]).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPayload {
    #[error("{0} bytes exceed the block size limit")]
    TooLong(usize),
    #[error("{0} transactions exceed the limit for one block")]
    TooManyTransactions(usize),
    /// A proposed payload does not decode.
    #[error("it does not decode: {0}")]
    Malformed(DecodeError),
    /// A decided payload does not decode.
    #[error(transparent)]
    Unreadable(DecodeError),
    #[error("transaction {index}: {error}")]
    Transaction { index: usize, error: TransactionError },
    /// A payload of the consensus benchmark is empty, or ends within an item.
    #[error("{0} bytes are not a multiple of the payload length")]
    PartialItem(usize),
    /// A transfer of the simulator's model ledger has no valid signature.
    #[error("a transfer is not signed")]
    UnsignedTransfer,
}

impl Payload {
    /// Checks the length of the bytes, and wraps them as a payload.
    pub fn new(bytes: Bytes) -> Result<Self, PayloadError> {
        if bytes.len() > BLOCK_LIMIT {
            return Err(PayloadError::TooLong(bytes.len()));
        }
        let Some(time) = bytes.first_chunk::<8>() else { return Err(PayloadError::TooShort(bytes.len())) };
        let time = UnixMillis(u64::from_be_bytes(*time));
        Ok(Self { digest: sha256(&[PAYLOAD_TAG, &bytes]), time, bytes })
    }

    /// Returns the encoded payload.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the payload's digest, which is the value that members vote on.
    pub fn digest(&self) -> B256 {
        self.digest
    }

    /// Returns the payload's timestamp. The block uses this timestamp unless its parent's timestamp is later.
    pub fn time(&self) -> UnixMillis {
        self.time
    }
}

impl fmt::Debug for Payload {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "payload {} ({} bytes)", self.digest, self.bytes.len())
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.bytes.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::new(Bytes::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}
