//! Messages between members, and records of the journal.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use super::vector::{Vector, Vertex};
pub use crate::ballots::Ballot;
use crate::committee::{Attestation, Certificate, Payload, Standing, committee_message};

/// The largest encoding of a message: a proposal with its body.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// The kind of an instance. Instances depend only on instances of the same kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A payload.
    Payload,
    /// A cut.
    Seal,
}

/// The id of an instance. Its member is the coordinator, and uses no id twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id {
    /// The kind of the instance.
    pub kind: Kind,
    /// Its position among the instances of its kind.
    pub at: Vertex,
}

impl fmt::Display for Id {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.kind == Kind::Payload { "payload" } else { "seal" };
        write!(formatter, "{kind} {} of member {}", self.at.number, self.at.member)
    }
}

/// The command that an instance decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// No command: the instance was given up.
    Nop,
    /// The payload with this digest.
    Payload(#[serde(with = "fixed")] B256),
    /// A cut: all payloads up to it are committed, and none depends on a payload above it.
    Seal(Vector),
}

/// A command with its dependencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Value {
    /// The command.
    pub command: Command,
    /// The dependencies: all instances of its kind up to these numbers (EPX-2).
    pub deps: Vector,
}

impl Value {
    /// The value of an instance that is given up.
    pub fn nop(members: usize) -> Self {
        Self { command: Command::Nop, deps: Vector::none(members) }
    }
}

/// The phase of an instance at one member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// Its command is not known.
    #[default]
    Unknown,
    /// The coordinator's command is known, with this member's dependencies.
    PreAccepted,
    /// A value was accepted in a ballot.
    Accepted,
    /// The value is final.
    Committed,
}

/// The durable state of an instance. A member reports it to the member that recovers the instance (EPX-5).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The promised ballot; lower ones are refused. The coordinator's own ballot is the lowest.
    pub promised: Ballot,
    /// The ballot in which `value` was accepted.
    pub accepted: Ballot,
    /// The phase.
    pub phase: Phase,
    /// The value at this member.
    pub value: Option<Value>,
    /// The value that the coordinator proposed.
    pub initial: Option<Value>,
}

/// A cut that a seal decided, with the payloads that it releases. Each payload gets the next slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    /// The slot of the first payload.
    pub first: Slot,
    /// The released payloads, in the order of their slots.
    #[serde(with = "fixed::list")]
    pub payloads: Vec<B256>,
    /// The payloads that this cut and earlier ones cover.
    pub covered: Vector,
    /// The seals that were executed up to this cut.
    pub seals: Vector,
}

impl Cut {
    /// The cut before all others, which covers nothing.
    pub(super) fn start(members: usize) -> Self {
        let none = Vector::none(members);
        Self { first: Slot(1), payloads: Vec::new(), covered: none.clone(), seals: none }
    }

    /// The slot of its last payload. If it has none, the last slot before it.
    pub fn last(&self) -> Slot {
        Slot(self.first.0.saturating_add(self.payloads.len() as u64).saturating_sub(1))
    }

    /// Its payloads with their slots.
    pub fn slots(&self) -> impl Iterator<Item = (Slot, B256)> + '_ {
        (self.first.0..).map(Slot).zip(self.payloads.iter().copied())
    }
}

/// Messages between members. Only attestations are signed, because links are authenticated and members do not
/// lie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-ACCEPT: a coordinator proposes a value.
    PreAccept {
        /// The instance.
        id: Id,
        /// The value, with the dependencies that the coordinator knows.
        initial: Value,
        /// The payload, only in the first message.
        body: Option<Payload>,
    },
    /// The answer, with the dependencies that the sender added.
    PreAccepted {
        /// The instance.
        id: Id,
        /// The sender's dependencies.
        deps: Vector,
    },
    /// ACCEPT: a value for an instance, in a ballot.
    Accept {
        /// The instance.
        id: Id,
        /// The sender's ballot.
        ballot: Ballot,
        /// The value.
        value: Value,
    },
    /// The sender accepted the value.
    Accepted {
        /// The instance.
        id: Id,
        /// The ballot.
        ballot: Ballot,
    },
    /// The value is decided.
    Commit {
        /// The instance.
        id: Id,
        /// The value.
        value: Value,
    },
    /// The sender takes over an instance.
    Recover {
        /// The instance.
        id: Id,
        /// The sender's ballot.
        ballot: Ballot,
    },
    /// The answer to a recovery.
    Report {
        /// The instance.
        id: Id,
        /// The ballot of the recovery.
        ballot: Ballot,
        /// The sender's state of the instance.
        state: State,
    },
    /// The sender has promised a higher ballot.
    Refused {
        /// The instance.
        id: Id,
        /// The promised ballot.
        promised: Ballot,
    },
    /// Asks whether these instances are committed.
    Ask(Vec<Id>),
    /// Asks for the cut that ends at this slot, and those after it.
    AskCut {
        /// The slot.
        last: Slot,
    },
    /// A cut, for a member that missed its seal or its payloads.
    Cut(Cut),
    /// Asks for a payload.
    AskBody {
        /// Its digest.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload.
    Body(Payload),
    /// A cut's last block is durable at the sender.
    Attestation(Attestation),
    /// A certificate, for a member that lags behind it.
    Certified(Certificate),
    /// How far the sender is.
    Standing(Standing),
}

/// Records of the journal. Each is durable before any message that depends on it leaves.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The payload that a vote is for.
    Body {
        /// Its slot, or the highest number while it has none.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// The new state of an instance.
    Instance {
        /// The instance.
        id: Id,
        /// The state.
        state: State,
    },
    /// A cut. It is durable before its first block is made.
    Cut(Cut),
    /// The newest certificate when the journal was last rewritten.
    Stable(Certificate),
}

committee_message!(Message, proposes by PreAccept);
