//! Defines block attestations and certificates.
//!
//! An attestation is a member's signed statement that a block is durable on its disk. A certificate consists
//! of attestations from a quorum. Anyone who knows the committee can use a certificate to verify that a block
//! is final.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::codec::{self, DecodeError};
use synod_types::{BlockHash, Height, Position, Signature, Slot, mutant};

use super::members::{Committee, MemberIndex, Signer};

/// The domain tag of an attestation.
pub const ATTESTATION_TAG: &[u8] = b"synod/attestation/v1";

/// The statement that an attestation signs: a given block is at a given position in the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attested {
    /// The block's epoch and slot.
    pub position: Position,
    /// The block's height.
    pub height: Height,
    /// The block's hash. It covers all earlier blocks, and the state after this one.
    pub block_hash: BlockHash,
}

/// A member's signed statement that it has stored a block durably. Under PBFT, this is the CHECKPOINT
/// message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attestation {
    /// The attested block's position, height and hash.
    pub statement: Attested,
    /// The member that signed the attestation.
    pub member: MemberIndex,
    /// The signature of [`ATTESTATION_TAG`] and the statement.
    pub signature: Signature,
}

impl Attestation {
    /// Signs the statement that this member has stored a block durably.
    pub fn new(committee: &Committee, signer: &Signer, statement: Attested) -> Self {
        let signature = signer.sign(committee, ATTESTATION_TAG, &codec::encode(&statement));
        Self { statement, member: signer.index(), signature }
    }

    /// True if the signature is valid and the statement belongs to the committee's epoch.
    pub fn is_valid(&self, committee: &Committee) -> bool {
        let content = codec::encode(&self.statement);
        self.statement.is_of(committee)
            && committee.verify(self.member, ATTESTATION_TAG, &content, &self.signature)
    }
}

impl Attested {
    /// Whether the position and the height belong to the committee's epoch.
    pub fn is_of(&self, committee: &Committee) -> bool {
        let record = committee.record();
        self.position.epoch == record.epoch
            && self.position.slot.0 > 0
            && record.base.0.checked_add(self.position.slot.0) == Some(self.height.0)
    }
}

/// The signatures of several members over one statement. The encoding is canonical: signatures are sorted by
/// member index, and no member can appear twice. Counts are checked before any signature is verified
/// (PBFT-17).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signatures {
    /// The bitmap of signers. Bit i is set if member i signed.
    signers: u64,
    /// The signatures, sorted by member index.
    signatures: Vec<Signature>,
}

impl Signatures {
    /// Creates a signature set from each member's signature.
    pub fn new(by_member: &BTreeMap<MemberIndex, Signature>) -> Self {
        let signers = by_member.keys().fold(0, |bits, member| bits | 1 << member.0);
        Self { signers, signatures: by_member.values().copied().collect() }
    }

    /// Builds a signature set from unchecked parts, so that tests and simulated Byzantine members can create
    /// invalid sets.
    pub fn from_parts(signers: u64, signatures: Vec<Signature>) -> Self {
        Self { signers, signatures }
    }

    /// Returns the bitmap of signers and the signatures.
    pub fn parts(&self) -> (u64, &[Signature]) {
        (self.signers, &self.signatures)
    }

    /// Returns the members that signed.
    pub fn members(&self) -> impl Iterator<Item = MemberIndex> + use<> {
        let signers = self.signers;
        (0..64).filter(move |bit| signers >> bit & 1 == 1).map(MemberIndex)
    }

    /// Returns each signer with its signature.
    pub fn iter(&self) -> impl Iterator<Item = (MemberIndex, &Signature)> {
        self.members().zip(&self.signatures)
    }

    /// Whether the member signed.
    pub fn has(&self, member: MemberIndex) -> bool {
        member.0 < 64 && self.signers >> member.0 & 1 == 1
    }

    /// Returns the number of signers.
    pub fn count(&self) -> usize {
        self.signers.count_ones() as usize
    }

    /// Checks that at least `needed` members signed `content`, and that every signature is valid.
    ///
    /// # Errors
    /// Fails if the bitmap does not match the signatures, a signer is not a member, there are too few
    /// signatures, or a signature is invalid.
    pub fn verify(
        &self,
        committee: &Committee,
        tag: &'static [u8],
        content: &[u8],
        needed: usize,
    ) -> Result<(), CertificateError> {
        // Only signatures with a bit in the bitmap are verified. Surplus ones would count towards the quorum
        // unchecked.
        if self.signatures.len() != self.count() && !mutant!("gen-7-duplicate-signer") {
            return Err(CertificateError::Miscounted {
                signers: self.count(),
                signatures: self.signatures.len(),
            });
        }
        if committee.len() < 64 && self.signers >> committee.len() != 0 {
            return Err(CertificateError::NotAMember);
        }
        let needed = if mutant!("gen-7-one-signature") { 1 } else { needed };
        // Two smaller sets of signers need not share an honest member, so they could certify conflicting
        // statements.
        if self.signatures.len() < needed {
            return Err(CertificateError::TooFew { signatures: self.count(), needed });
        }
        for (member, signature) in self.iter() {
            if !committee.verify(member, tag, content, signature) {
                return Err(CertificateError::BadSignature(member));
            }
        }
        Ok(())
    }
}

/// The maximum size of an encoded certificate, in bytes. It allows for the statement, 64 signatures and the
/// bitmap of signers.
pub const CERTIFICATE_LIMIT: usize = 8 * 1024;

/// A quorum's attestations of one block, which make the block and its ancestors final.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The certified block's position, height and hash.
    pub statement: Attested,
    /// The members' signatures.
    pub signatures: Signatures,
}

/// The reason why a certificate is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// The number of signers in the bitmap differs from the number of signatures.
    #[error("{signers} signers are named and {signatures} signatures given")]
    Miscounted {
        /// The number of signers in the bitmap.
        signers: usize,
        /// The number of signatures.
        signatures: usize,
    },
    /// The bitmap names a signer that is not a committee member.
    #[error("names a signer that is not a committee member")]
    NotAMember,
    /// There are fewer signatures than a quorum.
    #[error("{signatures} signatures, where {needed} are needed")]
    TooFew {
        /// The number of signatures.
        signatures: usize,
        /// The number of signatures required.
        needed: usize,
    },
    /// The signature of the given member is invalid.
    #[error("the signature of member {0} is wrong")]
    BadSignature(MemberIndex),
    /// The statement is about another epoch, or its height does not match its slot.
    #[error("position {position} is not one of epoch {epoch}, or its height is wrong")]
    Foreign {
        /// The certificate's position.
        position: Position,
        /// The committee's epoch.
        epoch: u64,
    },
    /// The bytes cannot be decoded as a certificate.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl Certificate {
    /// Returns the slot of the certified block.
    pub fn slot(&self) -> Slot {
        self.statement.position.slot
    }

    /// True if the certificate contains a valid signature by `key` for the network with this genesis. The
    /// check needs no committee, and says nothing about the other signatures.
    pub fn is_signed_by(&self, key: &synod_types::PublicKey, genesis: alloy_primitives::B256) -> bool {
        let epoch = self.statement.position.epoch;
        let content = codec::encode(&self.statement);
        let signed = synod_types::committee::statement_bytes(ATTESTATION_TAG, genesis, epoch, &content);
        self.signatures.iter().any(|(_, signature)| synod_types::signature::verify(key, &signed, signature))
    }

    /// Verifies that a quorum of `committee` signed the certificate. This proves that the block is final,
    /// provided that `committee` itself is authentic: it must come from the genesis or from an earlier final
    /// block.
    ///
    /// # Errors
    /// Fails if the statement does not belong to the committee's epoch, or if the signatures are invalid or
    /// too few.
    pub fn verify(&self, committee: &Committee) -> Result<(), CertificateError> {
        // Without this check, a replaced committee could sign for a position in a later epoch.
        if !self.statement.is_of(committee) {
            let position = self.statement.position;
            let epoch = committee.epoch().0;
            return Err(CertificateError::Foreign { position, epoch });
        }
        let content = codec::encode(&self.statement);
        self.signatures.verify(committee, ATTESTATION_TAG, &content, committee.quorum())
    }

    /// Returns the certificate's canonical encoding.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a certificate from at most [`CERTIFICATE_LIMIT`] bytes.
    ///
    /// # Errors
    /// Returns [`CertificateError::Decode`] if the bytes are not a canonical encoding.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CertificateError> {
        Ok(codec::decode::<Self, CERTIFICATE_LIMIT>(bytes)?)
    }
}
