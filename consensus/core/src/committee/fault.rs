//! The faults of members, and evidence for them: two signed statements of one member that contradict each other
//! (A9).
//!
//! Anyone who knows the committee can check evidence. Each protocol defines which of its statements contradict
//! each other ([`crate::views::evidence`]). This file has the contradiction that all committees share:
//! attestations of two blocks for one position.

use alloy_primitives::{B256, Bytes};
use serde::{Deserialize, Serialize};
use synod_types::hash::sha256;
use synod_types::{Signature, codec};

use super::certificate::ATTESTATION_TAG;
use super::{Attestation, Attested, CertificateError, Committee, MemberIndex, Payload};

/// A member's fault. Under a protocol whose members do not lie, the cause is a bug, or a node outside the
/// committee.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The message is of another protocol than the epoch's.
    #[error("speaks another protocol than this epoch's")]
    OtherProtocol,
    /// Not a member of the committee.
    #[error("is no member of this epoch's committee")]
    NotAMember,
    /// A statement in the name of another member (S-B13).
    #[error("speaks for member {0}")]
    Impersonation(MemberIndex),
    /// A signature that is not the signer's.
    #[error("sent a signature of member {0} that is wrong")]
    BadSignature(MemberIndex),
    /// An invalid certificate.
    #[error("sent a certificate that proves nothing: {0}")]
    BadCertificate(#[from] CertificateError),
    /// A body that is not the one proposed.
    #[error("sent a body that is not the proposed one")]
    WrongBody,
    /// A payload that no member may vote for.
    #[error("proposed an invalid payload: {0}")]
    InvalidPayload(String),
    /// Two statements that contradict each other.
    #[error("contradicted itself")]
    Contradiction,
    /// A violation of the ordering's own rules, as text.
    #[error("{0}")]
    AgainstTheRules(String),
}

impl Fault {
    /// The fault of a message that is out of bounds, or does not follow from its own proofs.
    pub(crate) fn wrong(message: &'static str, reason: &'static str) -> Self {
        Self::AgainstTheRules(format!("sent a wrong {message}: {reason}"))
    }
}

/// Checks that the sender made the statement. Members repeat their own statements, so none has to forward
/// another member's (S-B13).
pub(crate) fn check_speaker(from: MemberIndex, member: MemberIndex) -> Result<(), Fault> {
    if from == member { Ok(()) } else { Err(Fault::Impersonation(member)) }
}

/// Checks that a proposal's body has the proposed digest.
pub(crate) fn check_digest(digest: Option<B256>, body: Option<&Payload>) -> Result<(), Fault> {
    if body.is_some_and(|body| Some(body.digest()) != digest) { Err(Fault::WrongBody) } else { Ok(()) }
}

/// A statement as it was signed.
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
    /// Whether `member` signed it. Its tag must equal `tag`, which is a constant of the protocol.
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

/// Two statements of one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The member that signed both.
    pub member: MemberIndex,
    /// The first statement.
    pub first: SignedStatement,
    /// The second statement.
    pub second: SignedStatement,
}

impl Evidence {
    /// The hash that identifies this evidence.
    pub fn id(&self) -> B256 {
        sha256(&[b"synod/evidence/v1", &codec::encode(self)])
    }

    /// Whether the member attested two blocks for one position.
    pub fn is_double_attestation(&self, committee: &Committee) -> bool {
        let read = |statement: &SignedStatement| {
            let is_signed = statement.is_by(self.member, ATTESTATION_TAG, committee);
            codec::decode::<Attested, 256>(&statement.content).ok().filter(|_| is_signed)
        };
        match (read(&self.first), read(&self.second)) {
            (Some(first), Some(second)) => first.position == second.position && first != second,
            _ => false,
        }
    }
}
