//! The interface of every ordering protocol: a deterministic state machine. Equal configuration, seed, stored
//! records and inputs give equal effects, on every machine and in every build.
//!
//! A protocol does no I/O itself. The driver passes each event to it ([`Input`]). Through its
//! [`Context`](crate::effects::Context), it asks the driver to write, send, execute or compute something
//! ([`Effect`](crate::effects::Effect)). It keeps its own timers: the driver asks [`Protocol::wake_at`] for
//! the next deadline, and then gives [`Input::Wake`].
//!
//! There are three kinds of failure. A peer's fault is data (`Accuse`). A fault of this node's disk stops the
//! replica ([`crate::replica`]). A bug panics. So [`Protocol::step`] returns no `Result`.
//!
//! A protocol's folder has `mod.rs` (its rules and its state), `messages.rs` (messages and records), and one
//! file for each role or phase.

use std::fmt::{Debug, Display};

use alloy_primitives::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::{BlockHash, Height, Position};

use crate::effects::Context;
use crate::time::Time;

/// Another node, by a number that the driver gave it: a connection under proof of work, a member's index
/// under a committee. Only the driver knows which node it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct Peer(pub u64);

impl Display for Peer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        Display::fmt(&self.0, formatter)
    }
}

/// An ordering protocol.
pub trait Protocol: Sized + Debug {
    /// The name in `--ordering NAME` and `synod sim --protocol NAME`.
    const NAME: &'static str;

    /// Parameters and limits. Those that the protocol depends on are equal at all nodes.
    type Config: Clone;
    /// Messages between nodes.
    type Message: Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    /// Records of the journal.
    type Record: Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    /// The durable chain, as the block log describes it at a start.
    type History;
    /// Work that takes too long for a step, or needs the ledger.
    type Job: Clone + Debug;
    /// The result of a job.
    type Outcome: Debug;
    /// Events for operators and subscribers.
    type Event: Clone + Debug;
    /// Misbehaviour of a peer.
    type Fault: Clone + Debug + Display;

    /// Checks everything about a message that needs no state: bounds, signatures, work. It runs outside the
    /// ordering thread. Each sender's messages keep their order.
    ///
    /// # Errors
    /// The sender's fault; the message must be dropped.
    fn check(
        config: &Self::Config,
        from: Peer,
        message: Self::Message,
    ) -> Result<Verified<Self::Message>, Self::Fault>;

    /// Whether the message may be useful to this node. The driver calls this before [`Protocol::check`], so
    /// that useless messages cost nothing (PBFT-17). Sending one is no fault.
    fn awaits(_config: &Self::Config, _message: &Self::Message) -> bool {
        true
    }

    /// Whether sending `message` promises nothing that a crash could break. Such a message may leave before
    /// the records of its step are durable.
    fn is_promise_free(message: &Self::Message) -> bool;

    /// The state after a start: a new one, or the one that the journal and the block log describe.
    fn recover(
        config: Self::Config,
        records: Vec<Self::Record>,
        history: Self::History,
        context: &mut Context<'_, Self>,
    ) -> Self;

    /// Takes one input. Its effects go to `context`.
    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>);

    /// The next deadline, at which the driver gives [`Input::Wake`].
    fn wake_at(&self) -> Option<Time>;

    /// The replica's status.
    fn status(&self) -> Status;
}

/// A message that passed [`Protocol::check`]. Only this crate's protocols can make one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified<M>(M);

impl<M> Verified<M> {
    /// Only for implementations of [`Protocol::check`].
    pub(crate) fn new(message: M) -> Self {
        Self(message)
    }

    /// The message.
    pub fn into_inner(self) -> M {
        self.0
    }
}

/// An input to a replica.
#[derive(Debug)]
pub enum Input<P: Protocol> {
    /// A message from a peer.
    Message {
        /// The sender.
        from: Peer,
        /// The message, checked.
        message: Verified<P::Message>,
    },
    /// A peer is connected.
    Connected(Peer),
    /// A peer is no longer connected.
    Disconnected(Peer),
    /// The transactions that wait in the pool have changed.
    Demand {
        /// The time since which the oldest one waits; `None` if there is none.
        oldest_since: Option<Time>,
        /// The time since which the first sender in line waits for its turn. It moves on when a block executes a
        /// transaction of that sender.
        turn_since: Option<Time>,
        /// Their size in bytes.
        bytes: u64,
    },
    /// The block was executed and is durable in the block log.
    Executed {
        /// Its position.
        position: Position,
        /// Its hash.
        block_hash: BlockHash,
    },
    /// The ledger refused the block. It is invalid at every node.
    Refused {
        /// Its hash.
        block_hash: BlockHash,
        /// The reason, for operators.
        reason: String,
    },
    /// The block log's answer to `Load`.
    Loaded {
        /// The block asked for.
        block_hash: BlockHash,
        /// Its canonical bytes; `None` if the log does not have it.
        body: Option<Bytes>,
    },
    /// A job ended, or an outside worker brought its result.
    Done(P::Outcome),
    /// The deadline of [`Protocol::wake_at`] has come.
    Wake,
}

/// A replica's status, for the RPC, the metrics and `synod doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The protocol's name.
    pub protocol: &'static str,
    /// The last position executed and durable here.
    pub position: Position,
    /// Its block.
    pub block_hash: BlockHash,
    /// The highest settled position.
    pub settled: Position,
    /// The highest block that is known to exist. It is above the executed one while the replica catches up.
    pub best_height: Height,
    /// The cause of its current wait, as the end of a sentence: `a leader`.
    pub waits_for: String,
    /// The protocol's own figures (view, leader, quorum seen; work, branches, peers), in a fixed order.
    pub facts: Vec<(&'static str, String)>,
}
