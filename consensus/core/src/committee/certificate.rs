//! Attestations and certificates.
//!
//! A member signs that a block is durable on its disk. A certificate is a quorum's attestations. It proves that
//! a block is final to anyone who knows the committee.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::codec::{self, DecodeError};
use synod_types::{BlockHash, Height, Position, Signature, Slot, mutant};

use super::members::{Committee, MemberIndex, Signer};

/// The domain tag of an attestation.
pub const ATTESTATION_TAG: &[u8] = b"synod/attestation/v1";

/// The signed statement: this block is at this position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attested {
    /// The block's position.
    pub position: Position,
    /// The block's height.
    pub height: Height,
    /// The block's hash. It covers all earlier blocks, and the state after this one.
    pub block_hash: BlockHash,
}

/// A member's signed statement. Under PBFT it is the CHECKPOINT message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attestation {
    /// The statement.
    pub statement: Attested,
    /// The member that signed it.
    pub member: MemberIndex,
    /// The signature of [`ATTESTATION_TAG`] and the statement.
    pub signature: Signature,
}

impl Attestation {
    /// Signs a statement.
    pub fn new(committee: &Committee, signer: &Signer, statement: Attested) -> Self {
        let signature = signer.sign(committee, ATTESTATION_TAG, &codec::encode(&statement));
        Self { statement, member: signer.index(), signature }
    }

    /// Whether its member signed it, and the statement belongs to the committee's epoch.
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

/// Signatures of several members for one statement. A member cannot appear twice, the order is that of the
/// indexes, and there is one encoding. Counts are checked before any signature is (PBFT-17).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signatures {
    /// Bit i is member i.
    signers: u64,
    /// In the order of the indexes.
    signatures: Vec<Signature>,
}

impl Signatures {
    /// The signatures of these members.
    pub fn new(by_member: &BTreeMap<MemberIndex, Signature>) -> Self {
        let signers = by_member.keys().fold(0, |bits, member| bits | 1 << member.0);
        Self { signers, signatures: by_member.values().copied().collect() }
    }

    /// Builds the value from raw parts, so that tests and simulated liars can make invalid ones.
    pub fn from_parts(signers: u64, signatures: Vec<Signature>) -> Self {
        Self { signers, signatures }
    }

    /// The word of bits and the signatures.
    pub fn parts(&self) -> (u64, &[Signature]) {
        (self.signers, &self.signatures)
    }

    /// The members that signed.
    pub fn members(&self) -> impl Iterator<Item = MemberIndex> + use<> {
        let signers = self.signers;
        (0..64).filter(move |bit| signers >> bit & 1 == 1).map(MemberIndex)
    }

    /// The members that signed, with their signatures.
    pub fn iter(&self) -> impl Iterator<Item = (MemberIndex, &Signature)> {
        self.members().zip(&self.signatures)
    }

    /// Whether the member signed.
    pub fn has(&self, member: MemberIndex) -> bool {
        member.0 < 64 && self.signers >> member.0 & 1 == 1
    }

    /// The number of members that signed.
    pub fn count(&self) -> usize {
        self.signers.count_ones() as usize
    }

    /// Checks that at least `needed` members signed `content`, and that every signature is valid.
    ///
    /// # Errors
    /// The first error that it finds.
    pub fn verify(
        &self,
        committee: &Committee,
        tag: &'static [u8],
        content: &[u8],
        needed: usize,
    ) -> Result<(), CertificateError> {
        if self.signatures.len() != self.count() && !mutant!("gen-7-duplicate-signer") {
            return Err(CertificateError::Miscounted {
                signers: self.count(),
                signatures: self.signatures.len(),
            });
        }
        if committee.len() < 64 && self.signers >> committee.len() != 0 {
            return Err(CertificateError::NotAMember);
        }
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

/// The largest encoding of a certificate: the statement, 64 signatures, and their signers.
pub const CERTIFICATE_LIMIT: usize = 8 * 1024;

/// A certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The certified statement.
    pub statement: Attested,
    /// The members' signatures.
    pub signatures: Signatures,
}

/// Why a certificate proves nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// The bits and the signatures differ in number.
    #[error("{signers} signers are named and {signatures} signatures given")]
    Miscounted {
        /// The number of bits.
        signers: usize,
        /// The number of signatures.
        signatures: usize,
    },
    /// A bit stands for no member of the committee.
    #[error("names a signer who is no member")]
    NotAMember,
    /// There are fewer signatures than a quorum.
    #[error("{signatures} signatures, where {needed} are needed")]
    TooFew {
        /// The number of signatures.
        signatures: usize,
        /// The quorum.
        needed: usize,
    },
    /// A signature is not its member's.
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
    /// The bytes are no certificate.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl Certificate {
    /// The slot that it certifies.
    pub fn slot(&self) -> Slot {
        self.statement.position.slot
    }

    /// Whether one of its signatures is this key's, in the network of this genesis. It needs no committee, and proves
    /// nothing about the other signatures.
    pub fn is_signed_by(&self, key: &synod_types::PublicKey, genesis: alloy_primitives::B256) -> bool {
        let epoch = self.statement.position.epoch;
        let content = codec::encode(&self.statement);
        let signed = synod_types::committee::statement_bytes(ATTESTATION_TAG, genesis, epoch, &content);
        self.signatures.iter().any(|(_, signature)| synod_types::signature::verify(key, &signed, signature))
    }

    /// Whether a quorum of the committee signed it. This is the whole offline check: the committee comes
    /// from the genesis or from a certified block's record.
    ///
    /// # Errors
    /// The reason why it proves nothing.
    pub fn verify(&self, committee: &Committee) -> Result<(), CertificateError> {
        if !self.statement.is_of(committee) {
            let position = self.statement.position;
            let epoch = committee.epoch().0;
            return Err(CertificateError::Foreign { position, epoch });
        }
        let content = codec::encode(&self.statement);
        self.signatures.verify(committee, ATTESTATION_TAG, &content, committee.quorum())
    }

    /// The canonical bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Reads canonical bytes, at most [`CERTIFICATE_LIMIT`] of them.
    ///
    /// # Errors
    /// [`CertificateError::Decode`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CertificateError> {
        Ok(codec::decode::<Self, CERTIFICATE_LIMIT>(bytes)?)
    }
}
