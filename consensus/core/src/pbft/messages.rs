//! Defines PBFT's messages and vote journal records.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use crate::committee::{Attestation, Certificate, Payload, Signatures, committee_message};
use crate::views::messages::{self, Carried};
pub use crate::views::messages::{Choice, Decision, View, ViewStatus};

/// The maximum size of an encoded message, in bytes. The largest messages are a proposal with its payload and
/// a NEW-VIEW.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// The three phases in which PBFT agrees on one proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The primary's proposal.
    PrePrepare,
    /// A backup has accepted the proposal and stored its payload.
    Prepare,
    /// The member has a prepared certificate, so no other proposal can be prepared for this slot and view.
    Commit,
}

impl messages::Phase for Phase {
    const ALL: [Self; 3] = [Self::PrePrepare, Self::Prepare, Self::Commit];

    fn tag(self) -> &'static [u8] {
        match self {
            Self::PrePrepare => b"synod/pbft/pre-prepare/v1",
            Self::Prepare => b"synod/pbft/prepare/v1",
            Self::Commit => b"synod/pbft/commit/v1",
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::PrePrepare => "PRE-PREPARE",
            Self::Prepare => "PREPARE",
            Self::Commit => "COMMIT",
        })
    }
}

/// A signed vote of any phase.
pub type Vote = messages::Vote<Phase>;
/// VIEW-CHANGE: a member moves to a view, and reports what it has prepared.
pub type ViewChange = messages::ViewChange<CarriedOver>;
/// NEW-VIEW: the message with which a new primary starts its view. It holds a quorum of VIEW-CHANGE messages,
/// and proposes again the values that they report as prepared.
pub type NewView = messages::NewView<Phase, CarriedOver>;

/// A prepared certificate, which proves that no other proposal can be prepared for the slot in this view. It
/// consists of the primary's pre-prepare without the payload, and enough prepares from backups to complete a
/// quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepared {
    /// The primary's pre-prepare.
    pub pre_prepare: Vote,
    /// The PREPARE signatures of the backups.
    pub prepares: Signatures,
}

impl Prepared {
    /// Returns the view, slot and digest of the prepared proposal.
    pub fn choice(&self) -> Choice {
        self.pre_prepare.choice
    }
}

/// The content of a VIEW-CHANGE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedOver {
    /// The view that the sender moves to.
    pub view: View,
    /// The highest stable checkpoint that the sender knows, or `None` at the start of the epoch.
    pub stable: Option<Certificate>,
    /// For each slot above the stable checkpoint, the prepared certificate with the highest view. Sorted by
    /// slot.
    pub prepared: Vec<Prepared>,
}

/// The domain tag of a VIEW-CHANGE.
pub const VIEW_CHANGE_TAG: &[u8] = b"synod/pbft/view-change/v1";
/// The domain tag of a NEW-VIEW.
pub const NEW_VIEW_TAG: &[u8] = b"synod/pbft/new-view/v1";

impl Carried for CarriedOver {
    const VIEW_CHANGE_TAG: &'static [u8] = VIEW_CHANGE_TAG;
    const NEW_VIEW_TAG: &'static [u8] = NEW_VIEW_TAG;

    fn view(&self) -> View {
        self.view
    }

    fn stable(&self) -> Option<&Certificate> {
        self.stable.as_ref()
    }

    fn proven(&self) -> impl Iterator<Item = Choice> {
        self.prepared.iter().map(Prepared::choice)
    }
}

/// A PBFT message between committee members.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-PREPARE: the primary proposes a value for a slot. A new proposal carries its payload.
    PrePrepare {
        /// The primary's signed proposal.
        vote: Vote,
        /// The proposed payload, if it is attached.
        body: Option<Payload>,
    },
    /// PREPARE: a backup has accepted the primary's proposal.
    Prepare(Vote),
    /// COMMIT: the sender has a prepared certificate for the proposal.
    Commit(Vote),
    /// CHECKPOINT: a block is durable at the sender.
    Attestation(Attestation),
    /// VIEW-CHANGE: the sender moves to a higher view, and reports what it has prepared.
    ViewChange(ViewChange),
    /// NEW-VIEW: the primary announces the start of its view. Any member may forward this message.
    NewView(NewView),
    /// Requests a missing payload.
    AskBody {
        /// The digest of the requested payload.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload, sent in response to `AskBody`.
    Body(Payload),
    /// A commit certificate from any view, sent to a member that missed the decision (PBFT-14).
    Decided(Decision),
    /// The certificate of a stable checkpoint, sent to a lagging member.
    Certified(Certificate),
    /// The sender's view and progress, so that peers can help it catch up.
    Standing(ViewStatus),
    /// The sender requests a view change, but keeps voting in this view until a quorum complains (PBFT-25).
    Complaint(View),
}

/// A vote journal record. Each record is durable before any message that depends on it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The payload of a proposal that this member accepted.
    Body {
        /// The slot for which the payload was proposed.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// A PRE-PREPARE that this member accepted. A backup has also sent PREPARE for it.
    Accepted(Vote),
    /// A prepared certificate, which justifies this member's commit.
    Prepared(Prepared),
    /// The member has left its view for a later one.
    ViewChange(ViewChange),
    /// This member entered a new view.
    NewView(NewView),
    /// The stable checkpoint at which the journal was compacted.
    Stable(Certificate),
}

committee_message!(Message, proposes by PrePrepare);
