//! Defines the interface of every ordering (consensus protocol): a deterministic state machine. The same
//! configuration, seed, stored records and inputs give the same effects, on every machine and in every build.
//!
//! A protocol performs no I/O. The *driver* passes each event to it as an [`Input`]. Through its
//! [`Context`](crate::effects::Context), the protocol asks the driver to write, send, execute or compute
//! something ([`Effect`](crate::effects::Effect)). The protocol keeps its own timers: the driver reads the
//! next deadline from [`Protocol::wake_at`], and delivers [`Input::Wake`] at that time.
//!
//! [`Protocol::step`] returns no `Result`, because each kind of failure has its own handling. A peer's fault
//! is reported as data (`Accuse`), a local disk failure stops the replica ([`crate::replica`]), and a bug
//! panics.
//!
//! Each protocol's directory has `mod.rs` (its rules and state), `messages.rs` (messages and records), and
//! one file for each role or phase.

use std::fmt::{Debug, Display};

use alloy_primitives::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::{BlockHash, Height, Position};

use crate::effects::Context;
use crate::time::Time;

/// The number by which the consensus protocol refers to another node: a connection number under proof of
/// work, or a member index under a committee. The networking code maps it to a network identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct Peer(pub u64);

impl Display for Peer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        Display::fmt(&self.0, formatter)
    }
}

/// A consensus protocol, implemented as a deterministic state machine without I/O.
pub trait Protocol: Sized + Debug {
    /// The name in `--ordering NAME` and `synod sim --protocol NAME`.
    const NAME: &'static str;

    /// The protocol's parameters and limits. Consensus-critical parameters must be identical on all nodes.
    type Config: Clone;
    /// The type of the messages that nodes exchange.
    type Message: Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    /// The type of the records that the protocol writes to its journal.
    type Record: Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    /// The durable chain, as read from the block log at startup.
    type History;
    /// A background task that the protocol can ask the node to run. Used for work that needs the ledger, or
    /// that would block the consensus state machine for too long.
    type Job: Clone + Debug;
    /// The result of an asynchronous job.
    type Outcome: Debug;
    /// An event that the protocol reports to operators and subscribers.
    type Event: Clone + Debug;
    /// Misbehaviour of a peer.
    type Fault: Clone + Debug + Display;

    /// Performs all stateless checks of a message: bounds, signatures and proof of work. The node runs these
    /// checks outside the consensus thread, without reordering any sender's messages.
    ///
    /// # Errors
    /// Returns the sender's fault if the message is invalid. The caller must then drop the message.
    fn check(
        config: &Self::Config,
        from: Peer,
        message: Self::Message,
    ) -> Result<Verified<Self::Message>, Self::Fault>;

    /// True if the message may be useful to this node. The driver calls this filter before
    /// [`Protocol::check`], so that useless messages are never verified (PBFT-17). Sending a useless message
    /// is not a fault.
    fn awaits(_config: &Self::Config, _message: &Self::Message) -> bool {
        true
    }

    /// True if `message` does not depend on state that a crash could lose. Such a message may be sent at
    /// once, without waiting for the journal to be synced.
    fn is_promise_free(message: &Self::Message) -> bool;

    /// Creates the state at startup from the journal records and the block log, both of which may be empty.
    fn recover(
        config: Self::Config,
        records: Vec<Self::Record>,
        history: Self::History,
        context: &mut Context<'_, Self>,
    ) -> Self;

    /// Processes one input, and writes the resulting effects to `context`.
    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>);

    /// Returns the next deadline, at which the driver must deliver [`Input::Wake`].
    fn wake_at(&self) -> Option<Time>;

    /// Returns the replica's status report.
    fn status(&self) -> Status;
}

/// A message that passed [`Protocol::check`]. Only this crate's protocols can make one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified<M>(M);

impl<M> Verified<M> {
    /// Marks a message as verified. Only implementations of [`Protocol::check`] may call this function.
    pub(crate) fn new(message: M) -> Self {
        Self(message)
    }

    /// Unwraps the verified message.
    pub fn into_inner(self) -> M {
        self.0
    }
}

/// An event that the node passes to its consensus state machine.
#[derive(Debug)]
pub enum Input<P: Protocol> {
    /// A message from a peer.
    Message {
        /// The peer that sent the message.
        from: Peer,
        /// The message, which has passed the stateless checks.
        message: Verified<P::Message>,
    },
    /// A peer is connected.
    Connected(Peer),
    /// A peer is no longer connected.
    Disconnected(Peer),
    /// The pending transactions in the mempool have changed.
    Demand {
        /// The time since which the oldest transaction has been pending, or `None` if no transaction is
        /// pending.
        oldest_since: Option<Time>,
        /// When the sender at the head of the mempool's round-robin queue began to wait. A sender leaves the
        /// head of the queue when a block executes one of its transactions.
        turn_since: Option<Time>,
        /// The total size of the pending transactions, in bytes.
        bytes: u64,
    },
    /// The block was executed and is durable in the block log.
    Executed {
        /// The position of the executed block.
        position: Position,
        /// The hash of the executed block.
        block_hash: BlockHash,
    },
    /// The ledger rejected a block. The block is invalid on every node.
    Refused {
        /// The hash of the invalid block.
        block_hash: BlockHash,
        /// The human-readable reason why the ledger rejected the block.
        reason: String,
    },
    /// The block log's response to a `Load` effect.
    Loaded {
        /// The hash of the requested block.
        block_hash: BlockHash,
        /// The encoded block, or `None` if the log does not have it.
        body: Option<Bytes>,
    },
    /// A background job has finished, or a result has arrived from outside the node, such as an external
    /// miner's solution.
    Done(P::Outcome),
    /// The deadline of [`Protocol::wake_at`] has come.
    Wake,
}

/// A replica's status, for the RPC, the metrics and `synod doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The protocol's name.
    pub protocol: &'static str,
    /// The position of the last block that is executed and locally durable.
    pub position: Position,
    /// The hash of the last executed block.
    pub block_hash: BlockHash,
    /// The position of the last block that is not expected to be reverted: the last executed block under a
    /// committee, or a sufficiently deep block under proof of work.
    pub settled: Position,
    /// The highest block that is known to exist. It is above the executed one while the replica catches up.
    pub best_height: Height,
    /// What the replica is waiting for, as a phrase that completes "waits for", such as `a leader`.
    pub waits_for: String,
    /// Protocol-specific name-value pairs in a fixed order, such as the view and leader, or the work and peer
    /// count.
    pub facts: Vec<(&'static str, String)>,
}
