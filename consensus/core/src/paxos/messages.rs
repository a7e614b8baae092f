//! Defines Multi-Paxos's messages and vote journal records.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

pub use crate::ballots::Ballot;
pub use crate::ballots::ROUND_LIMIT;
use crate::ballots::promises::{self, Accepted};
pub use crate::ballots::promises::{PART_LIMIT, PARTS_LIMIT, SPAN};
pub use crate::committee::SyncStatus;
use crate::committee::{Attestation, Certificate, Payload, committee_message};

/// The maximum size of an encoded message, in bytes. The largest message is a proposal with its payload.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// A ballot, a log slot and a value. Used for the leader's proposals, for acceptors' votes, and for earlier
/// votes reported in phase 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    /// The ballot in which the value is proposed or accepted.
    pub ballot: Ballot,
    /// The log slot that the value is for.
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

/// An acceptor's Paxos phase 1b response, which lists the values that it accepted in earlier ballots.
pub type Promise = promises::Promise<Vote>;

/// A Multi-Paxos message between committee members. Only attestations are signed, because links are
/// authenticated and the protocol assumes only crash faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// A pre-vote request: asks whether the receiver has also lost the leader (MPX-12). The response is not a
    /// promise.
    Probe {
        /// The ballot that the sender would start.
        ballot: Ballot,
    },
    /// A granted pre-vote: the sender has also lost the leader.
    Willing {
        /// The ballot from the pre-vote request.
        ballot: Ballot,
    },
    /// Phase 1a: requests a promise for all slots starting at `from`.
    Prepare {
        /// The ballot that the receiver is asked to promise.
        ballot: Ballot,
        /// The first slot that the promise must cover.
        from: Slot,
    },
    /// Phase 1b: one part of the sender's promise.
    Promise(Promise),
    /// The sender has promised a higher ballot.
    Refused {
        /// The rejected ballot.
        ballot: Ballot,
        /// The higher ballot that the sender has promised.
        promised: Ballot,
    },
    /// Phase 2a: the leader proposes a value. A new proposal carries its payload.
    Accept {
        /// The proposed ballot, slot and digest.
        vote: Vote,
        /// The proposed payload, if it is attached.
        body: Option<Payload>,
    },
    /// Phase 2b: an acceptor's vote, sent to the leader.
    Accepted(Vote),
    /// The leader is alive.
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
    },
    /// The response to a heartbeat: the sender follows the leader.
    Following {
        /// The ballot of the leader that the sender follows.
        ballot: Ballot,
    },
    /// All slots up to `through` are chosen.
    Commit {
        /// The leader's ballot. The message carries no values, so the receiver may commit only proposals that
        /// it received in this ballot (MPX-7).
        ballot: Ballot,
        /// The commit index: the slot up to which all slots are chosen.
        through: Slot,
    },
    /// A chosen value, for a member that missed it.
    Chosen {
        /// The slot in which the value was chosen.
        slot: Slot,
        /// The digest of the chosen payload, or `None` for the no-op.
        #[serde(with = "fixed::option")]
        digest: Option<B256>,
    },
    /// Requests a missing payload.
    AskBody {
        /// The digest of the requested payload.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload, sent in response to `AskBody`.
    Body(Payload),
    /// The sender's signed statement that it has stored a block durably.
    Attestation(Attestation),
    /// A block certificate, sent to a lagging member.
    Certified(Certificate),
    /// The sender's progress report, so that peers can help it catch up.
    Standing(SyncStatus),
}

/// A vote journal record. Each record is durable before any message that depends on it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The highest promised ballot. A member promises its own ballots, too, before it uses them. So this is
    /// also the highest ballot that it has used (MPX-1).
    Promised(Ballot),
    /// The payload of an accepted value.
    Body {
        /// The slot for which the payload was proposed.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// An accepted value, which also implies a promise for its ballot.
    Accepted(Vote),
    /// The newest finality certificate when the vote journal was last compacted. Accepted values up to the
    /// certified block were dropped from the journal.
    Stable(Certificate),
}

committee_message!(Message, proposes by Accept);
