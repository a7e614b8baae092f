//! Defines the faults of members, and evidence of equivocation: two conflicting statements signed by one
//! member (A9).
//!
//! Anyone who knows the committee can verify evidence. Each protocol defines which of its statements conflict
//! ([`crate::views::evidence`]). This file covers the conflict that all protocols share: attestations of two
//! different blocks for one position.

use alloy_primitives::{B256, Bytes};
use serde::{Deserialize, Serialize};
use synod_types::hash::sha256;
use synod_types::{Signature, codec};

use super::certificate::ATTESTATION_TAG;
use super::{Attestation, Attested, CertificateError, Committee, InvalidPayload, MemberIndex, Payload};

/// A protocol violation by a peer. Under a crash-fault-tolerant protocol, the cause is a bug or a node
/// outside the committee.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The message belongs to a protocol that this epoch does not use.
    #[error("sent a message of a protocol that this epoch does not use")]
    OtherProtocol,
    /// The sender is not a member of the committee.
    #[error("is not a member of this epoch's committee")]
    NotAMember,
    /// The sender made a statement in the name of another member (S-B13).
    #[error("impersonates member {0}")]
    Impersonation(MemberIndex),
    /// The message contains an invalid signature of the given member.
    #[error("sent an invalid signature of member {0}")]
    BadSignature(MemberIndex),
    /// The message contains an invalid certificate.
    #[error("sent an invalid certificate: {0}")]
    BadCertificate(#[from] CertificateError),
    /// The attached payload does not match the proposed digest.
    #[error("sent a payload that does not match the proposed digest")]
    WrongBody,
    /// The proposed payload fails the validity check.
    #[error("proposed an invalid payload: {0}")]
    InvalidPayload(InvalidPayload),
    /// The member signed two conflicting statements.
    #[error("contradicted itself")]
    Contradiction,
    /// The message violates a protocol-specific rule, which the text describes.
    #[error("{0}")]
    AgainstTheRules(String),
}

impl Fault {
    /// Creates the fault for a malformed consensus message, such as one that exceeds a size limit or makes a
    /// claim that its attached proofs do not support.
    pub(crate) fn malformed(message: &'static str, reason: &'static str) -> Self {
        Self::AgainstTheRules(format!("sent a wrong {message}: {reason}"))
    }
}

/// Checks that the sender is the author of the statement. Members retransmit their own statements, so
/// forwarding is never needed (S-B13).
pub(crate) fn check_sender_is_author(from: MemberIndex, member: MemberIndex) -> Result<(), Fault> {
    if from == member { Ok(()) } else { Err(Fault::Impersonation(member)) }
}

/// Checks that a proposal's body has the proposed digest.
pub(crate) fn check_digest(digest: Option<B256>, body: Option<&Payload>) -> Result<(), Fault> {
    if body.is_some_and(|body| Some(body.digest()) != digest) { Err(Fault::WrongBody) } else { Ok(()) }
}

/// A signed protocol statement, in the exact encoding that was signed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedStatement {
    /// The domain tag, which names the kind of statement.
    pub tag: Bytes,
    /// The statement's canonical bytes.
    pub content: Bytes,
    /// The member's signature.
    pub signature: Signature,
}

impl SignedStatement {
    /// True if `member` signed the statement and its domain tag equals `tag`, a constant of the protocol.
    pub fn is_by(&self, member: MemberIndex, tag: &'static [u8], committee: &Committee) -> bool {
        self.tag[..] == *tag && committee.verify(member, tag, &self.content, &self.signature)
    }
}

impl From<&Attestation> for SignedStatement {
    fn from(attestation: &Attestation) -> Self {
        Self {
            tag: Bytes::from_static(ATTESTATION_TAG),
            content: codec::encode(&attestation.statement).into(),
            signature: attestation.signature,
        }
    }
}

/// Evidence of misbehaviour: two conflicting statements signed by one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The member that signed both statements.
    pub member: MemberIndex,
    /// The first of the two conflicting statements.
    pub first: SignedStatement,
    /// The second of the two conflicting statements.
    pub second: SignedStatement,
}

impl Evidence {
    /// Returns the hash that identifies this evidence.
    pub fn id(&self) -> B256 {
        sha256(&[b"synod/evidence/v1", &codec::encode(self)])
    }

    /// Whether the member attested two blocks for one position.
    pub fn is_double_attestation(&self, committee: &Committee) -> bool {
        let read = |statement: &SignedStatement| {
            let is_signed = statement.is_by(self.member, ATTESTATION_TAG, committee);
            let attested = codec::decode::<Attested, 256>(&statement.content).ok()?;
            // Without the signature check, anyone could fabricate evidence against an honest member.
            if is_signed { Some(attested) } else { None }
        };
        match (read(&self.first), read(&self.second)) {
            (Some(first), Some(second)) => first.position == second.position && first != second,
            _ => false,
        }
    }
}
