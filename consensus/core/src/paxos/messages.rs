//! Messages between members, and records of the journal.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

pub use crate::ballots::Ballot;
pub use crate::ballots::ROUND_LIMIT;
use crate::ballots::promises::{self, Accepted};
pub use crate::ballots::promises::{PART_LIMIT, PARTS_LIMIT, SPAN};
pub use crate::committee::Standing;
use crate::committee::{Attestation, Certificate, Payload, committee_message};
#[allow(deprecated)]
pub use crate::deprecated::protocol::Fault;

/// The largest encoding of a message: a proposal with its body.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// A value for a slot in a ballot: proposed, accepted, or reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    /// The ballot.
    pub ballot: Ballot,
    /// The slot.
    pub slot: Slot,
    /// The payload's digest; `None` for an empty payload.
    #[serde(with = "fixed::option")]
    pub digest: Option<B256>,
}

impl Accepted for Vote {
    fn slot(&self) -> Slot {
        self.slot
    }

    fn ballot(&self) -> Ballot {
        self.ballot
    }
}

/// An acceptor's promise.
pub type Promise = promises::Promise<Vote>;

/// Messages between members. Only attestations are signed, because links are authenticated and members do not
/// lie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Asks whether the receiver has lost the leader, too (MPX-12). Promises nothing.
    Probe {
        /// The ballot that the sender would start.
        ballot: Ballot,
    },
    /// The sender has lost the leader, too.
    Willing {
        /// The ballot asked about.
        ballot: Ballot,
    },
    /// Phase 1a, for all slots from `from` on.
    Prepare {
        /// The ballot.
        ballot: Ballot,
        /// The first slot.
        from: Slot,
    },
    /// Phase 1b.
    Promise(Promise),
    /// The sender has promised a higher ballot.
    Refused {
        /// The refused ballot.
        ballot: Ballot,
        /// The promised ballot.
        promised: Ballot,
    },
    /// Phase 2a. A new proposal carries its payload.
    Accept {
        /// The proposal.
        vote: Vote,
        /// Its payload.
        body: Option<Payload>,
    },
    /// Phase 2b, to the leader.
    Accepted(Vote),
    /// The leader is alive.
    Heartbeat {
        /// Its ballot.
        ballot: Ballot,
    },
    /// The sender follows the leader.
    Following {
        /// The ballot.
        ballot: Ballot,
    },
    /// All slots up to `through` are chosen.
    Commit {
        /// The leader's ballot. The index counts only where the receiver knows that ballot's proposals
        /// (MPX-7).
        ballot: Ballot,
        /// The last of them.
        through: Slot,
    },
    /// A chosen value, for a member that missed it.
    Chosen {
        /// Its slot.
        slot: Slot,
        /// The payload's digest.
        #[serde(with = "fixed::option")]
        digest: Option<B256>,
    },
    /// Asks for a payload.
    AskBody {
        /// Its digest.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload.
    Body(Payload),
    /// A block is durable at the sender.
    Attestation(Attestation),
    /// A certificate, for a member that lags behind it.
    Certified(Certificate),
    /// How far the sender is.
    Standing(Standing),
}

/// Records of the journal. Each is durable before the messages that depend on it leave.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The highest promised ballot. A member promises its own ballots, too, before it uses them. So this is
    /// also the highest ballot that it has used (MPX-1).
    Promised(Ballot),
    /// The payload of an accepted value.
    Body {
        /// The slot that it was proposed for.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// An accepted value. It also promises its ballot.
    Accepted(Vote),
    /// The certificate at which the journal was compacted. Accepted values up to its slot are trimmed.
    Stable(Certificate),
}

committee_message!(Message, proposes by Accept);
