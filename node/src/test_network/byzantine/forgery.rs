//! Falsifies the messages of each consensus protocol.
//!
//! The messages are signed with the Byzantine member's own key, so the other members must detect the fault
//! from their content.

use alloy_primitives::B256;
use synod_consensus_core::committee::{
    Attestation, Certificate, Committee, CommitteeMessage, FaultModel, Payload, Signatures, Signer,
};
use synod_consensus_core::views::messages::{Choice, Phase, View, ViewChange, Vote};
use synod_consensus_core::{bpcon, epaxos, fast_paxos, paxos, pbft, zab};
use synod_types::Signature;

/// Evaluates an expression on the protocol-specific content of a `Message`, and wraps the result in the same
/// variant.
macro_rules! falsify {
    ($message:expr, $own:ident => $answer:expr) => {
        match $message {
            Message::Pbft($own) => $answer.map(Message::Pbft),
            Message::Paxos($own) => $answer.map(Message::Paxos),
            Message::Zab($own) => $answer.map(Message::Zab),
            Message::FastPaxos($own) => $answer.map(Message::FastPaxos),
            Message::Bpcon($own) => $answer.map(Message::Bpcon),
            Message::EPaxos($own) => $answer.map(Message::EPaxos),
        }
    };
}

pub(super) use falsify;

/// The Byzantine member's signing key, and the committee that verifies its signatures.
pub(super) struct Forger<'a> {
    pub(super) committee: &'a Committee,
    pub(super) signer: &'a Signer,
}

impl Forger<'_> {
    /// Returns true if the protocol signs its votes, so that two conflicting votes prove misbehaviour.
    pub(super) fn protocol_signs_votes(&self) -> bool {
        self.committee.record().model == FaultModel::Byzantine
    }

    fn conflicting_attestation(&self, known: &Attestation) -> Attestation {
        let mut statement = known.statement;
        statement.block_hash.0 = another_digest(Some(statement.block_hash.0));
        Attestation::new(self.committee, self.signer, statement)
    }

    fn vote_for<P: Phase>(&self, known: &Vote<P>, digest: B256) -> Vote<P> {
        let choice = Choice { digest: Some(digest), ..known.choice };
        Vote::new(self.committee, self.signer, known.phase, choice)
    }

    /// Returns a vote that conflicts with `known` by naming a different digest.
    fn conflicting_vote<P: Phase>(&self, known: &Vote<P>) -> Vote<P> {
        self.vote_for(known, another_digest(known.choice.digest))
    }

    /// Returns a proposal that conflicts with `known` for the same sequence number. If the original carries a
    /// transaction batch (`body`), the result carries a different but valid one.
    fn conflicting_proposal<P: Phase>(
        &self,
        known: &Vote<P>,
        body: Option<&Payload>,
    ) -> (Vote<P>, Option<Payload>) {
        match body.and_then(another_payload) {
            Some(other) => (self.vote_for(known, other.digest()), Some(other)),
            None => (self.conflicting_vote(known), None),
        }
    }
}

/// Falsifies the messages of one consensus protocol. The default methods use only the message types that all
/// protocols share.
pub(super) trait Falsifiable: CommitteeMessage + Clone {
    /// Returns a message that conflicts with this message, or `None` if there is no statement to contradict.
    fn conflicting_message(&self, forger: &Forger<'_>) -> Option<Self> {
        self.as_attestation().map(|known| Self::attestation(forger.conflicting_attestation(known)))
    }

    /// Returns the message without its transaction batch (payload), for the withholding attack. Returns
    /// `None` if the message consists only of the payload.
    fn without_payload(&self) -> Option<Self> {
        self.payload().is_none().then(|| self.clone())
    }

    /// Returns a copy of the message with an invalid signature.
    fn with_invalid_signature(&self) -> Self {
        if let Some(known) = self.as_attestation() {
            return Self::attestation(Attestation {
                signature: corrupt_signature(known.signature),
                ..*known
            });
        }
        match self.as_certified() {
            Some(known) => {
                let signatures = corrupt_signatures(&known.signatures);
                Self::certified(Certificate { signatures, ..known.clone() })
            }
            None => self.clone(),
        }
    }

    /// Returns a request to change to `view`, if the protocol lets any member make such a request.
    fn view_change_request(&self, _forger: &Forger<'_>, _view: u64) -> Option<Self> {
        None
    }
}

impl Falsifiable for pbft::Message {
    fn conflicting_message(&self, forger: &Forger<'_>) -> Option<Self> {
        Some(match self {
            Self::PrePrepare { vote, body } => {
                let (vote, body) = forger.conflicting_proposal(vote, body.as_ref());
                Self::PrePrepare { vote, body }
            }
            Self::Prepare(vote) => Self::Prepare(forger.conflicting_vote(vote)),
            Self::Commit(vote) => Self::Commit(forger.conflicting_vote(vote)),
            _ => Self::attestation(forger.conflicting_attestation(self.as_attestation()?)),
        })
    }

    fn without_payload(&self) -> Option<Self> {
        match self {
            Self::PrePrepare { vote, .. } => Some(Self::PrePrepare { vote: *vote, body: None }),
            Self::Body(_) => None,
            other => Some(other.clone()),
        }
    }

    fn with_invalid_signature(&self) -> Self {
        let mut message = self.clone();
        match &mut message {
            Self::PrePrepare { vote, .. } | Self::Prepare(vote) | Self::Commit(vote) => {
                vote.signature = corrupt_signature(vote.signature);
            }
            Self::Attestation(known) => known.signature = corrupt_signature(known.signature),
            Self::ViewChange(change) => change.signature = corrupt_signature(change.signature),
            Self::NewView(new_view) => new_view.signature = corrupt_signature(new_view.signature),
            Self::Decided(decision) => decision.commits = corrupt_signatures(&decision.commits),
            Self::Certified(known) => known.signatures = corrupt_signatures(&known.signatures),
            Self::AskBody { .. } | Self::Body(_) | Self::Standing(_) | Self::Complaint(_) => {}
        }
        message
    }

    fn view_change_request(&self, forger: &Forger<'_>, view: u64) -> Option<Self> {
        let content = pbft::messages::CarriedOver { view: View(view), stable: None, prepared: Vec::new() };
        Some(Self::ViewChange(ViewChange::new(forger.committee, forger.signer, content)))
    }
}

impl Falsifiable for bpcon::Message {
    fn conflicting_message(&self, forger: &Forger<'_>) -> Option<Self> {
        Some(match self {
            Self::PrePrepare { vote, body } => {
                let (vote, body) = forger.conflicting_proposal(vote, body.as_ref());
                Self::PrePrepare { vote, body }
            }
            Self::Echo(vote) => Self::Echo(forger.conflicting_vote(vote)),
            Self::Accepted(vote) => Self::Accepted(forger.conflicting_vote(vote)),
            _ => Self::attestation(forger.conflicting_attestation(self.as_attestation()?)),
        })
    }

    fn without_payload(&self) -> Option<Self> {
        match self {
            Self::PrePrepare { vote, .. } => Some(Self::PrePrepare { vote: *vote, body: None }),
            Self::Body(_) => None,
            other => Some(other.clone()),
        }
    }

    fn with_invalid_signature(&self) -> Self {
        let mut message = self.clone();
        match &mut message {
            Self::PrePrepare { vote, .. } | Self::Echo(vote) | Self::Accepted(vote) => {
                vote.signature = corrupt_signature(vote.signature);
            }
            Self::Prepare(proof) => proof.echoes = corrupt_signatures(&proof.echoes),
            Self::Committed(decision) => decision.commits = corrupt_signatures(&decision.commits),
            Self::Attestation(known) => known.signature = corrupt_signature(known.signature),
            Self::Promise(promise) => promise.signature = corrupt_signature(promise.signature),
            Self::NewBallot(new_ballot) => new_ballot.signature = corrupt_signature(new_ballot.signature),
            Self::Certified(known) => known.signatures = corrupt_signatures(&known.signatures),
            Self::AskBody { .. } | Self::Body(_) | Self::Standing(_) | Self::Complaint(_) => {}
        }
        message
    }

    fn view_change_request(&self, forger: &Forger<'_>, view: u64) -> Option<Self> {
        let accepted = Vec::new();
        let echoed = Vec::new();
        let content = bpcon::messages::CarriedOver { view: View(view), stable: None, accepted, echoed };
        Some(Self::Promise(ViewChange::new(forger.committee, forger.signer, content)))
    }
}

/// Multi-Paxos does not tolerate Byzantine members, and its proposals and votes are unsigned. A leader can
/// therefore break agreement just by sending different proposals to different members.
impl Falsifiable for paxos::Message {
    fn conflicting_message(&self, forger: &Forger<'_>) -> Option<Self> {
        match self {
            Self::Accept { vote, body: Some(body) } => {
                let other = another_payload(body)?;
                let vote = paxos::messages::Vote { digest: Some(other.digest()), ..*vote };
                Some(Self::Accept { vote, body: Some(other) })
            }
            _ => Some(Self::attestation(forger.conflicting_attestation(self.as_attestation()?))),
        }
    }
}

impl Falsifiable for zab::Message {}
impl Falsifiable for fast_paxos::Message {}
impl Falsifiable for epaxos::Message {}

/// Returns an equally valid payload with the same transactions and a different timestamp.
fn another_payload(payload: &Payload) -> Option<Payload> {
    let mut bytes = payload.bytes().to_vec();
    bytes.first_chunk_mut::<8>()?.copy_from_slice(&(payload.time().0 ^ 1).to_be_bytes());
    Payload::new(bytes.into()).ok()
}

fn another_digest(digest: Option<B256>) -> B256 {
    digest.unwrap_or_default() ^ B256::with_last_byte(1)
}

fn corrupt_signature(signature: Signature) -> Signature {
    let mut bytes = signature.0;
    bytes[0] ^= 1;
    Signature(bytes)
}

fn corrupt_signatures(signatures: &Signatures) -> Signatures {
    let (signers, list) = signatures.parts();
    Signatures::from_parts(signers, list.iter().copied().map(corrupt_signature).collect())
}
