//! Defines BPCon's messages and vote journal records.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use crate::committee::{Attestation, Certificate, Payload, Signatures, committee_message};
use crate::views::messages::{self, Carried};
pub use crate::views::messages::{Choice, Decision, View as Ballot, ViewStatus};

/// The maximum size of an encoded message, in bytes. The largest messages are a proposal with its payload and
/// a NEW-BALLOT.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// The protocol phase that a signed vote belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The primary proposes a value (phase 1c).
    PrePrepare,
    /// The member confirms the first proposal that it received for this ballot and slot, and has stored the
    /// payload durably (phase 2av).
    Echo,
    /// The member accepts a proposal after seeing proof that a quorum echoed it (phase 2b).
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
/// PROMISE (phase 1b): the sender stops voting in lower ballots, and reports its earlier votes.
pub type Promise = messages::ViewChange<CarriedOver>;
/// NEW-BALLOT: the message with which a new primary starts its ballot. It holds a quorum's PROMISE messages,
/// and proposes again the values that they report as accepted (BPX-4).
pub type NewBallot = messages::NewView<Phase, CarriedOver>;

/// Proof that a quorum echoed a proposal, so that no other proposal can be accepted in the same ballot and
/// slot (BPX-2). The proof includes the primary's signature, which lets a member that received a different
/// proposal prove equivocation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The primary's proposal.
    pub pre_prepare: Vote,
    /// The signatures of the members that echoed the proposal.
    pub echoes: Signatures,
}

impl Proof {
    /// Returns the ballot, slot and digest of the proven proposal.
    pub fn choice(&self) -> Choice {
        self.pre_prepare.choice
    }
}

/// The content of a PROMISE message: the sender's earlier votes, which the primary of the new ballot must
/// respect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedOver {
    /// The ballot that the sender moves to.
    pub view: Ballot,
    /// The highest block certificate that the sender knows, or `None` at the start of the epoch.
    pub stable: Option<Certificate>,
    /// For each slot above `stable`, the proof of the proposal that the sender accepted in the highest
    /// ballot. Sorted by slot.
    pub accepted: Vec<Proof>,
    /// The latest proposals that got the sender's first-round vote (ECHO) but not its second (ACCEPTED),
    /// sorted by slot. They do not affect decisions, and serve only as evidence against a primary that
    /// equivocated.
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
    /// Returns all proposals in the promise, each signed by the primary of its ballot.
    pub fn pre_prepares(&self) -> impl Iterator<Item = &Vote> {
        self.accepted.iter().map(|proof| &proof.pre_prepare).chain(&self.echoed)
    }

    /// Returns the promise's proposals for `slot`.
    pub(super) fn proposed_for(&self, slot: Slot) -> impl Iterator<Item = &Vote> {
        let accepted = self.accepted.binary_search_by_key(&slot, |proof| proof.choice().slot).ok();
        let echoed = self.echoed.binary_search_by_key(&slot, |vote| vote.choice.slot).ok();
        let accepted = accepted.map(|at| &self.accepted[at].pre_prepare);
        accepted.into_iter().chain(echoed.map(|at| &self.echoed[at]))
    }
}

/// A BPCon message between committee members.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-PREPARE: the primary broadcasts a proposal. A new proposal carries its payload.
    PrePrepare {
        /// The primary's signed proposal.
        vote: Vote,
        /// The proposed payload, if it is attached.
        body: Option<Payload>,
    },
    /// ECHO: a member confirms a proposal to the primary.
    Echo(Vote),
    /// PREPARE: the primary broadcasts proof that a quorum echoed the proposal.
    Prepare(Proof),
    /// ACCEPTED: a member's final vote. It is sent to the primary, and broadcast if the primary does not
    /// respond with the commit certificate.
    Accepted(Vote),
    /// The commit certificate of a slot, which the primary broadcasts.
    Committed(Decision),
    /// The sender's signed statement that it has stored a block durably.
    Attestation(Attestation),
    /// PROMISE: a member broadcasts that it is moving to a higher ballot.
    Promise(Promise),
    /// NEW-BALLOT: the primary announces the start of its ballot. Any member may forward this message.
    NewBallot(NewBallot),
    /// Requests a missing payload.
    AskBody {
        /// The digest of the requested payload.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload, sent in response to `AskBody`.
    Body(Payload),
    /// A certificate that makes a block final.
    Certified(Certificate),
    /// The sender's ballot and progress, so that peers can help it catch up.
    Standing(ViewStatus),
    /// The sender requests a ballot change, but keeps voting in this ballot until a quorum complains
    /// (PBFT-25).
    Complaint(Ballot),
}

/// A vote journal record. Each record is durable before any message that depends on it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// A payload that this member has voted for.
    Body {
        /// The slot for which the payload was proposed.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// A proposal for which this member cast its first-round vote (ECHO). A primary also votes for its own
    /// proposals.
    Echoed(Vote),
    /// A proposal for which this member cast its second-round vote (ACCEPTED), with the quorum of ECHO
    /// signatures that justified the vote.
    Accepted(Proof),
    /// This member left its ballot for a higher one.
    Promised(Promise),
    /// This member entered a new ballot.
    NewBallot(NewBallot),
    /// The newest finality certificate that this member knew when it wrote the record, for example during
    /// journal compaction.
    Stable(Certificate),
}

committee_message!(Message, proposes by PrePrepare);
