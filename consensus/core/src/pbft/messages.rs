//! Messages between members, and records of the journal.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use crate::committee::{Attestation, Certificate, Payload, Signatures, committee_message};
#[allow(deprecated)]
pub use crate::deprecated::protocol::Fault;
use crate::views::messages::{self, Carried};
pub use crate::views::messages::{Choice, Decision, Standing, View};

/// The largest encoding of a message: a proposal with its body, or a new view.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// The three phases of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The primary's proposal.
    PrePrepare,
    /// A backup has accepted it, and has the payload.
    Prepare,
    /// The member knows that nothing else can be prepared in this view.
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
/// NEW-VIEW: q VIEW-CHANGEs, and the proposals that follow from them.
pub type NewView = messages::NewView<Phase, CarriedOver>;

/// Proof that nothing else can be prepared for the slot in this view: the primary's pre-prepare without its
/// payload, and q − 1 prepares of backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepared {
    /// The primary's pre-prepare.
    pub pre_prepare: Vote,
    /// The backups' prepares.
    pub prepares: Signatures,
}

impl Prepared {
    /// The prepared proposal.
    pub fn choice(&self) -> Choice {
        self.pre_prepare.choice
    }
}

/// The content of a VIEW-CHANGE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedOver {
    /// The view that it moves to.
    pub view: View,
    /// The highest stable checkpoint that it knows; `None` for the epoch's start.
    pub stable: Option<Certificate>,
    /// For each slot above it, the certificate with the highest view, in the order of slots.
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

/// Messages between members.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-PREPARE. A new proposal carries its payload.
    PrePrepare {
        /// The proposal.
        vote: Vote,
        /// Its payload.
        body: Option<Payload>,
    },
    /// PREPARE.
    Prepare(Vote),
    /// COMMIT.
    Commit(Vote),
    /// CHECKPOINT: a block is durable at the sender.
    Attestation(Attestation),
    /// VIEW-CHANGE.
    ViewChange(ViewChange),
    /// NEW-VIEW. Any member may pass it on.
    NewView(NewView),
    /// Asks for a payload.
    AskBody {
        /// Its digest.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload.
    Body(Payload),
    /// A decision of any view, for a member that missed it (PBFT-14).
    Decided(Decision),
    /// A stable checkpoint, for a member that lags behind it.
    Certified(Certificate),
    /// How far the sender is.
    Standing(Standing),
    /// The sender would like to leave this view, and goes on voting in it (PBFT-25).
    Complaint(View),
}

/// Records of the journal. Each is durable before the messages that depend on it leave.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The payload of a proposal that this member accepted.
    Body {
        /// The slot that it was proposed for.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// The proposal that this member accepted (and, unless it is the primary, prepared).
    Accepted(Vote),
    /// A prepared certificate, which justifies this member's commit.
    Prepared(Prepared),
    /// The member has left its view for a later one.
    ViewChange(ViewChange),
    /// A view has begun.
    NewView(NewView),
    /// The stable checkpoint at which the journal was compacted.
    Stable(Certificate),
}

committee_message!(Message, proposes by PrePrepare);
