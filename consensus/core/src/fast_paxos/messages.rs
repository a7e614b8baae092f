//! Messages between members, and records of the journal.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

pub use crate::ballots::Ballot;
use crate::ballots::promises::{self, Accepted};
use crate::committee::{Attestation, Certificate, Payload, Standing, committee_message};

/// The largest encoding of a message: a proposal with its body.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// A round: each ballot has a fast one, and then a classic one (FPX-2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round {
    /// The ballot.
    pub ballot: Ballot,
    /// Whether it is the classic round, which has one value for each slot.
    pub is_classic: bool,
}

impl Round {
    /// The fast round of a ballot.
    pub fn fast(ballot: Ballot) -> Self {
        Self { ballot, is_classic: false }
    }

    /// The classic round of a ballot.
    pub fn classic(ballot: Ballot) -> Self {
        Self { ballot, is_classic: true }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} round {}", if self.is_classic { "classic" } else { "fast" }, self.ballot)
    }
}

/// A value for a slot in a round: proposed, voted for, or reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    /// The round.
    pub round: Round,
    /// The slot.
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

/// A member's promise, with the votes that it reports.
pub type Promise = promises::Promise<Vote>;

/// Messages between members. Only attestations are signed, because links are authenticated and members do not
/// lie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Asks whether the receiver has lost its leader, too. Promises nothing.
    Probe {
        /// The ballot that the sender would take.
        ballot: Ballot,
    },
    /// The sender has lost its leader, and would promise this ballot.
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
    /// Phase 2a of the fast round: members may vote for any value, in all slots from `from` on.
    Any {
        /// The ballot.
        ballot: Ballot,
        /// The first slot.
        from: Slot,
    },
    /// A member's value for a slot.
    Propose {
        /// The slot.
        slot: Slot,
        /// The payload; `None` is the no-op.
        body: Option<Payload>,
    },
    /// Phase 2a of the classic round. A new proposal carries its payload.
    Accept {
        /// The proposal.
        vote: Vote,
        /// Its payload.
        body: Option<Payload>,
    },
    /// Phase 2b, to all.
    Voted(Vote),
    /// The leader is alive.
    Heartbeat {
        /// Its ballot.
        ballot: Ballot,
    },
    /// The sender follows the leader of this ballot.
    Following {
        /// The ballot.
        ballot: Ballot,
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
    /// As [`Self::Any`], but the members end collisions without the leader (FPX-8).
    AnyUncoordinated {
        /// The ballot.
        ballot: Ballot,
        /// The first slot.
        from: Slot,
    },
}

/// Records of the journal. Each is durable before any message that depends on it leaves.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The highest promised ballot. A member promises its own ballots before it uses them.
    Promised(Ballot),
    /// The payload that a vote is for.
    Body {
        /// The slot that it was proposed for.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// A vote, which also promises its ballot.
    Voted(Vote),
    /// The newest certificate when the journal was last rewritten. Votes up to it are trimmed.
    Stable(Certificate),
}

committee_message!(Message, proposes by Propose, Accept);
