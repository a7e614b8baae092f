//! Defines EPaxos's messages and vote journal records.

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use super::vector::{Vector, Vertex};
pub use crate::ballots::Ballot;
use crate::committee::{Attestation, Certificate, Payload, SyncStatus, committee_message};

/// The maximum size of an encoded message, in bytes. The largest message is a proposal with its payload.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;

/// What an EPaxos instance decides: a transaction batch, or which batches become the next blocks. Instances
/// depend only on instances of the same kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// An instance that decides a payload (a batch of transactions).
    Payload,
    /// An instance that decides a cut: the set of committed payloads that become the next blocks.
    Seal,
}

/// The ID of an EPaxos instance. The member in the ID is the instance's coordinator (command leader), and
/// never reuses an ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id {
    /// Whether the instance decides a transaction batch, or decides which batches become the next blocks.
    pub kind: Kind,
    /// The instance's coordinator and sequence number.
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
    /// The no-op, which recovery commits in place of an abandoned command.
    Nop,
    /// The payload with this digest.
    Payload(#[serde(with = "fixed")] B256),
    /// Selects the transaction batches that become the next blocks, by giving each member's highest included
    /// instance. All included batches are committed, and none depends on a batch that is left out.
    Seal(Vector),
}

/// A command with its dependencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Value {
    /// The proposed command.
    pub command: Command,
    /// The dependencies: for each member, all instances of the same kind up to the given number (EPX-2).
    pub deps: Vector,
}

impl Value {
    /// Returns the no-op value, which has no dependencies.
    pub fn nop(members: usize) -> Self {
        Self { command: Command::Nop, deps: Vector::none(members) }
    }
}

/// The phase of an instance at one member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The instance's command is not known yet.
    #[default]
    Unknown,
    /// This member has pre-accepted the coordinator's command, and added the dependencies that it knows.
    PreAccepted,
    /// A value was accepted in a ballot.
    Accepted,
    /// The value is final.
    Committed,
}

/// The durable state of an instance. A member reports it to the member that recovers the instance (EPX-5).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The highest promised ballot. Lower ballots are rejected. The coordinator starts with the lowest
    /// ballot.
    pub promised: Ballot,
    /// The ballot in which `value` was accepted.
    pub accepted: Ballot,
    /// The phase that the instance has reached at this member.
    pub phase: Phase,
    /// The command and dependencies that this member currently has for the instance.
    pub value: Option<Value>,
    /// The value that the coordinator proposed.
    pub initial: Option<Value>,
}

/// An agreed group of committed transaction batches that become the next blocks, one block per batch. It is a
/// cut through the dependency graph: no batch in it depends on a batch of a later group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    /// The log slot of the first transaction batch in this group.
    pub first: Slot,
    /// The digests of the payloads to execute, in slot order.
    #[serde(with = "fixed::list")]
    pub payloads: Vec<B256>,
    /// For each member, the number of its last transaction batch instance that is ordered once this cut
    /// (group of batches) is applied.
    pub covered: Vector,
    /// For each member, the number of its last executed seal. A seal is an EPaxos instance that decides which
    /// transaction batches become the next blocks.
    pub seals: Vector,
}

impl Cut {
    /// Returns the initial cut, which includes no instances.
    pub(super) fn start(members: usize) -> Self {
        let none = Vector::none(members);
        Self { first: Slot(1), payloads: Vec::new(), covered: none.clone(), seals: none }
    }

    /// Returns the log slot of the last transaction batch in this group, or the slot before `first` if the
    /// group is empty.
    pub fn last(&self) -> Slot {
        Slot(self.first.0.saturating_add(self.payloads.len() as u64).saturating_sub(1))
    }

    /// Returns the log slot and digest of each transaction batch in this group.
    pub fn slots(&self) -> impl Iterator<Item = (Slot, B256)> + '_ {
        (self.first.0..).map(Slot).zip(self.payloads.iter().copied())
    }
}

/// An EPaxos message between committee members. Only attestations are signed, because links are authenticated
/// and the protocol assumes only crash faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// PRE-ACCEPT: a coordinator proposes a value.
    PreAccept {
        /// The instance in which the value is proposed.
        id: Id,
        /// The value, with the dependencies that the coordinator knows.
        initial: Value,
        /// The payload, which is omitted from retransmissions.
        body: Option<Payload>,
    },
    /// PRE-ACCEPT-OK: the response to PRE-ACCEPT, with the dependencies that the sender added.
    PreAccepted {
        /// The pre-accepted instance.
        id: Id,
        /// The proposed dependencies, plus the interfering instances that the sender knows.
        deps: Vector,
    },
    /// ACCEPT: asks members to accept a value for an instance, on the slow path or during recovery.
    Accept {
        /// The instance for which the value is to be accepted.
        id: Id,
        /// The sender's ballot.
        ballot: Ballot,
        /// The command and dependencies to accept.
        value: Value,
    },
    /// The sender accepted the value.
    Accepted {
        /// The instance whose value was accepted.
        id: Id,
        /// The ballot in which the value was accepted.
        ballot: Ballot,
    },
    /// COMMIT: announces the decided value of an instance.
    Commit {
        /// The committed instance.
        id: Id,
        /// The committed command and dependencies.
        value: Value,
    },
    /// Starts the recovery of an instance (the paper's explicit Prepare).
    Recover {
        /// The instance that is being recovered.
        id: Id,
        /// The sender's ballot.
        ballot: Ballot,
    },
    /// The response to `Recover`, with the sender's state of the instance.
    Report {
        /// The instance that is being recovered.
        id: Id,
        /// The ballot of the recovery.
        ballot: Ballot,
        /// The sender's state of the instance.
        state: State,
    },
    /// The sender has promised a higher ballot.
    Refused {
        /// The instance of the rejected request.
        id: Id,
        /// The higher ballot that the sender has promised.
        promised: Ballot,
    },
    /// Requests the commits of the given instances.
    Ask(Vec<Id>),
    /// Requests the cut (batch of executed instances) that ends at the given slot, and the later cuts.
    AskCut {
        /// The last slot that the requester has.
        last: Slot,
    },
    /// A decided cut (batch of instances to execute), sent to a member that missed the commits.
    Cut(Cut),
    /// Requests a missing payload.
    AskBody {
        /// The digest of the requested payload.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload that the receiver is missing.
    Body(Payload),
    /// The sender's signed statement that it has stored a block durably. EPaxos decides blocks in groups, and
    /// members sign only the last block of each group.
    Attestation(Attestation),
    /// A block certificate, sent to a lagging member.
    Certified(Certificate),
    /// The sender's progress report, so that peers can help it catch up.
    Standing(SyncStatus),
}

/// A vote journal record. Each record is durable before any message that depends on it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// A payload that this member has voted for.
    Body {
        /// The payload's slot, or `u64::MAX` if no slot has been assigned yet.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// The new state of an instance.
    Instance {
        /// The instance whose state changed.
        id: Id,
        /// The instance's complete durable state.
        state: State,
    },
    /// A decided cut (batch of instances to execute). The record is durable before the cut's first block is
    /// built.
    Cut(Cut),
    /// The newest certificate when the journal was last rewritten.
    Stable(Certificate),
}

committee_message!(Message, proposes by PreAccept);
