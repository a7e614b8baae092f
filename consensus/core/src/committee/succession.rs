//! Defines proofs of committee changes, which anyone who knows the genesis can verify offline.
//!
//! The last block of an epoch contains the hash of the next epoch's record, and the outgoing committee
//! certifies that block. The genesis committee thus authenticates the second committee, the second
//! authenticates the third, and so on.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::codec::{self, DecodeError};
use synod_types::committee::{EpochRecord, RecordError};
use synod_types::{Commitment, Epoch, Header};

use super::certificate::{CERTIFICATE_LIMIT, Certificate, CertificateError};
use super::members::Committee;

/// The maximum size of an encoded `Succession`, in bytes: a header, its commitment, an epoch record and a
/// certificate.
pub const SUCCESSION_LIMIT: usize = synod_types::committee::RECORD_LIMIT + CERTIFICATE_LIMIT + 1024;

/// Proof of a committee change: the certified last block of an epoch, and the next epoch's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// The header of the epoch's last block.
    pub header: Header,
    /// The block data that the header includes only by digest. It contains the hash of the next committee's
    /// record, `next`.
    pub commitment: Commitment,
    /// The outgoing committee's certificate for the epoch's last block.
    pub certificate: Certificate,
    /// The record that defines the next epoch's members and consensus protocol.
    pub next: EpochRecord,
}

/// The reason why a proof of a committee change is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SuccessionError {
    /// The bytes do not decode.
    #[error("an epoch's end does not decode: {0}")]
    Decode(#[from] DecodeError),
    /// The certificate is invalid.
    #[error("the certificate of the last block of epoch {epoch}: {error}")]
    Certificate {
        /// The epoch that ends.
        epoch: Epoch,
        /// The reason why the certificate is invalid.
        error: CertificateError,
    },
    /// The certificate is for a different block than the header.
    #[error("the certificate of the last block of epoch {0} is of another block")]
    OtherBlock(Epoch),
    /// The proof's `commitment` field does not hash to the digest in the block header.
    #[error("the header of the last block of epoch {0} binds another commitment")]
    Commitment(Epoch),
    /// The next epoch's record does not match the block's commitment, epoch or height.
    #[error("the last block of epoch {0} names another next committee")]
    Record(Epoch),
    /// The next epoch's record does not describe a valid committee.
    #[error("the committee after epoch {epoch}: {error}")]
    Committee {
        /// The epoch that ends.
        epoch: Epoch,
        /// The reason why the record is invalid.
        error: RecordError,
    },
}

impl Succession {
    /// Verifies the proof against the `current` committee, and returns the next committee.
    pub fn follow(&self, current: &Committee) -> Result<Committee, SuccessionError> {
        let epoch = current.epoch();
        self.certificate.verify(current).map_err(|error| SuccessionError::Certificate { epoch, error })?;
        // The certificate covers the next committee only through the header and the commitment. If any of
        // these three links were unchecked, anyone could attach a committee of their own to a real
        // certificate.
        if self.certificate.statement.block_hash != self.header.hash() {
            return Err(SuccessionError::OtherBlock(epoch));
        }
        if self.commitment.digest() != self.header.commitment {
            return Err(SuccessionError::Commitment(epoch));
        }
        let is_next = self.next.epoch.0 == epoch.0.saturating_add(1)
            && self.next.base == self.certificate.statement.height
            && self.next.hash() == self.commitment.next_committee;
        if !is_next {
            return Err(SuccessionError::Record(epoch));
        }
        Committee::new(current.genesis(), self.next.clone())
            .map_err(|error| SuccessionError::Committee { epoch, error })
    }

    /// Returns the proof's canonical encoding.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a proof from at most [`SUCCESSION_LIMIT`] bytes.
    ///
    /// # Errors
    /// Returns [`SuccessionError::Decode`] if the bytes are not a canonical encoding.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SuccessionError> {
        Ok(codec::decode::<Self, SUCCESSION_LIMIT>(bytes)?)
    }
}

/// Verifies a chain of committee changes starting at the `first` epoch record, and returns the last
/// committee.
///
/// # Errors
/// Returns the [`SuccessionError`] of the first invalid record or proof.
pub fn follow_all(
    genesis: B256,
    first: EpochRecord,
    ends: &[Succession],
) -> Result<Committee, SuccessionError> {
    let first = Committee::new(genesis, first);
    let first = first.map_err(|error| SuccessionError::Committee { epoch: Epoch(0), error })?;
    ends.iter().try_fold(first, |committee, end| end.follow(&committee))
}
