//! Defines Fast Paxos's messages and vote journal records.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

pub use crate::ballots::Ballot;
use crate::ballots::promises::{self, Accepted};
use crate::committee::{Attestation, Certificate, Payload, SyncStatus, committee_message};

/// The maximum size of an encoded message, in bytes. The largest message is a proposal with its payload.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// A Fast Paxos round. Each ballot has a fast round followed by a classic round (FPX-2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round {
    /// The ballot that the round belongs to.
    pub ballot: Ballot,
    /// True for the classic round, in which only one value is proposed per slot.
    pub is_classic: bool,
}

impl Round {
    /// Returns the fast round of a ballot.
    pub fn fast(ballot: Ballot) -> Self {
        Self { ballot, is_classic: false }
    }

    /// Returns the classic round of a ballot.
    pub fn classic(ballot: Ballot) -> Self {
        Self { ballot, is_classic: true }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} round {}", if self.is_classic { "classic" } else { "fast" }, self.ballot)
    }
}

/// A round, a log slot and a value. Used for the leader's proposals, for members' votes, and for earlier
/// votes reported in phase 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    /// The round in which the vote is cast.
    pub round: Round,
    /// The log slot that the vote is for.
    pub slot: Slot,
    /// The payload's digest; `None` is the no-op.
    #[serde(with = "fixed::option")]
    pub digest: Option<B256>,
}

impl Accepted for Vote {
    fn slot(&self) -> Slot {
        self.slot
    }

    fn ballot(&self) -> Ballot {
        self.round.ballot
    }
}

/// A member's Paxos phase 1b response, which lists the votes that it cast in earlier rounds.
pub type Promise = promises::Promise<Vote>;

/// A Fast Paxos message between committee members. Only attestations are signed, because links are
/// authenticated and the protocol assumes only crash faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// A pre-vote request: asks whether the receiver has also lost the leader. The response is not a promise.
    Probe {
        /// The ballot with which the sender would run phase 1.
        ballot: Ballot,
    },
    /// The sender has lost its leader, and would promise this ballot.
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
    /// Phase 2a of the fast round: members may vote for any value, in all slots from `from` on.
    Any {
        /// The ballot whose fast round is opened.
        ballot: Ballot,
        /// The first slot in which any member may propose.
        from: Slot,
    },
    /// A fast-round proposal, which any member may send.
    Propose {
        /// The slot for which the value is proposed.
        slot: Slot,
        /// The payload; `None` is the no-op.
        body: Option<Payload>,
    },
    /// Phase 2a of the classic round. A new proposal carries its payload.
    Accept {
        /// The proposed round, slot and digest.
        vote: Vote,
        /// The proposed payload, if it is attached.
        body: Option<Payload>,
    },
    /// Phase 2b: a member's vote, which is broadcast to all members.
    Voted(Vote),
    /// The leader is alive.
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
    },
    /// The sender follows the leader of this ballot.
    Following {
        /// The ballot of the leader that the sender follows.
        ballot: Ballot,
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
    /// A payload that the receiver is missing.
    Body(Payload),
    /// The sender's signed statement that it has stored a block durably.
    Attestation(Attestation),
    /// A block certificate, sent to a lagging member.
    Certified(Certificate),
    /// The sender's progress report, so that peers can help it catch up.
    Standing(SyncStatus),
    /// Like [`Self::Any`], but the members resolve collisions by uncoordinated recovery, without the leader
    /// (FPX-8).
    AnyUncoordinated {
        /// The ballot whose fast round is opened.
        ballot: Ballot,
        /// The first slot in which any member may propose.
        from: Slot,
    },
}

/// A vote journal record. Each record is durable before any message that depends on it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The highest promised ballot. A member promises its own ballots before it uses them.
    Promised(Ballot),
    /// A payload that this member has voted for.
    Body {
        /// The slot for which the payload was proposed.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// A vote, which also promises its ballot.
    Voted(Vote),
    /// The newest finality certificate when the vote journal was last compacted. Votes for slots up to the
    /// certified block were dropped from the journal.
    Stable(Certificate),
}

committee_message!(Message, proposes by Propose, Accept);
