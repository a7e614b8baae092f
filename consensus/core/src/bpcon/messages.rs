//! Messages between members, and records of the journal.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use crate::committee::{Attestation, Certificate, Payload, Signatures, committee_message};
use crate::views::messages::{self, Carried};
pub use crate::views::messages::{Choice, Decision, Standing, View as Ballot};

/// The largest encoding of a message: a proposal with its body, or a NEW-BALLOT.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// The phase in which a member signs a choice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The primary proposes it (1c).
    PrePrepare,
    /// It is the first proposal for this ballot and slot that the member got, and the body is durable there (2av).
    Echo,
    /// The member accepted it, with the proof that a quorum echoed it (2b).
    Accept,
}

impl messages::Phase for Phase {
    const ALL: [Self; 3] = [Self::PrePrepare, Self::Echo, Self::Accept];

    fn tag(self) -> &'static [u8] {
        match self {
            Self::PrePrepare => b"synod/bpcon/pre-prepare/v1",
            Self::Echo => b"synod/bpcon/echo/v1",
            Self::Accept => b"synod/bpcon/accept/v1",
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::PrePrepare => "PRE-PREPARE",
            Self::Echo => "ECHO",
            Self::Accept => "ACCEPTED",
        })
    }
}

/// A signed vote of any phase.
pub type Vote = messages::Vote<Phase>;
/// PROMISE (1b): its member votes in no lower ballot any more, and reports its earlier votes.
pub type Promise = messages::ViewChange<CarriedOver>;
/// NEW-BALLOT: a quorum's promises, and the proposals that follow from them (BPX-4).
pub type NewBallot = messages::NewView<Phase, CarriedOver>;

/// Proof that a quorum echoed a proposal, so no other can be accepted in its ballot and slot (BPX-2). It
/// includes the primary's signature. With it, a member that received another proposal can prove that the
/// primary lied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The primary's proposal.
    pub pre_prepare: Vote,
    /// The signatures of the members that echoed it.
    pub echoes: Signatures,
}

impl Proof {
    /// The proven choice.
    pub fn choice(&self) -> Choice {
        self.pre_prepare.choice
    }
}

/// The content of a promise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedOver {
    /// The ballot that it moves to.
    pub view: Ballot,
    /// The highest certificate that it knows; `None` for the epoch's start.
    pub stable: Option<Certificate>,
    /// For each slot above that, the proposal that it accepted in the highest ballot, with its proof. Sorted
    /// by slot.
    pub accepted: Vec<Proof>,
    /// The proposals that it echoed last and has no such proof for, sorted by slot. They do not affect
    /// decisions. They are evidence against a primary that sent different proposals to different members.
    pub echoed: Vec<Vote>,
}

impl Carried for CarriedOver {
    const VIEW_CHANGE_TAG: &'static [u8] = b"synod/bpcon/promise/v1";
    const NEW_VIEW_TAG: &'static [u8] = b"synod/bpcon/new-ballot/v1";

    fn view(&self) -> Ballot {
        self.view
    }

    fn stable(&self) -> Option<&Certificate> {
        self.stable.as_ref()
    }

    fn proven(&self) -> impl Iterator<Item = Choice> {
        self.accepted.iter().map(Proof::choice)
    }
}

impl CarriedOver {
    /// All proposals in it, each signed by the primary of its ballot.
    pub fn pre_prepares(&self) -> impl Iterator<Item = &Vote> {
        self.accepted.iter().map(|proof| &proof.pre_prepare).chain(&self.echoed)
    }

    /// The proposals in it for one slot.
    pub(super) fn proposed_for(&self, slot: Slot) -> impl Iterator<Item = &Vote> {
        let accepted = self.accepted.binary_search_by_key(&slot, |proof| proof.choice().slot).ok();
        let echoed = self.echoed.binary_search_by_key(&slot, |vote| vote.choice.slot).ok();
        let accepted = accepted.map(|at| &self.accepted[at].pre_prepare);
        accepted.into_iter().chain(echoed.map(|at| &self.echoed[at]))
    }
}

/// Messages between members.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-PREPARE, to all. A new proposal carries its payload.
    PrePrepare {
        /// The proposal.
        vote: Vote,
        /// Its payload.
        body: Option<Payload>,
    },
    /// ECHO, to the primary.
    Echo(Vote),
    /// PREPARE, to all: a quorum echoed the proposal.
    Prepare(Proof),
    /// ACCEPTED, to the primary; to all when the primary does not answer with the commit certificate.
    Accepted(Vote),
    /// The commit certificate, to all.
    Committed(Decision),
    /// A block is durable at the sender.
    Attestation(Attestation),
    /// PROMISE, to all.
    Promise(Promise),
    /// NEW-BALLOT, to all. Any member may forward it.
    NewBallot(NewBallot),
    /// Asks for a payload.
    AskBody {
        /// Its digest.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload.
    Body(Payload),
    /// A block's certificate.
    Certified(Certificate),
    /// How far the sender is.
    Standing(Standing),
    /// The sender would like to leave this ballot, and goes on voting in it (PBFT-25).
    Complaint(Ballot),
}

/// Records of the journal. Each is durable before any message that depends on it leaves.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The payload that a vote of this member is for.
    Body {
        /// The slot that it was proposed for.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// A proposal that this member echoed. A primary echoes its own.
    Echoed(Vote),
    /// A proposal that this member accepted, with its proof.
    Accepted(Proof),
    /// This member left its ballot for a higher one.
    Promised(Promise),
    /// A ballot began.
    NewBallot(NewBallot),
    /// The newest certificate when the journal was last rewritten.
    Stable(Certificate),
}

committee_message!(Message, proposes by PrePrepare);
