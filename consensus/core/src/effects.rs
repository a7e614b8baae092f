//! Defines the effects that a protocol step requests from its driver, and the context in which a step runs.
//!
//! A step writes its effects into its [`Context`]. The [`Replica`](crate::replica::Replica) passes them to
//! the driver, but holds back effects that depend on the step's journal records until those records are
//! durable (GEN-1).

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Position, UnixMillis};

use crate::protocol::{Peer, Protocol};
use crate::random::Random;
use crate::time::Time;

/// An action that the protocol's state machine asks its driver to perform.
#[derive(Debug, Clone)]
pub enum Effect<P: Protocol> {
    /// Send a message to one peer. Delivery is not guaranteed.
    Send {
        /// The peer to send the message to.
        to: Peer,
        /// The message to send.
        message: P::Message,
    },
    /// Send a message to all peers, by gossip or directly to every member. Delivery is not guaranteed.
    Broadcast(P::Message),
    /// Execute a block and append it to the block log. The driver responds with `Executed` once the block is
    /// durable, or with `Refused` if the block is invalid.
    ///
    /// Appends and rewinds are processed and acknowledged in order, except that a rejection may arrive early.
    /// Appends that follow a rejected block have the wrong parent, so they are dropped without a response.
    Append {
        /// The block's epoch and slot in the chain. The block is built on the previously appended block.
        position: Position,
        /// The block's hash under proof of work. It is `None` under a committee, which decides payloads from
        /// which the ledger then builds blocks.
        block_hash: Option<BlockHash>,
        /// The encoded block under proof of work, or the encoded payload under a committee. The bytes are
        /// empty if the committee decided a no-op, which produces an empty block with its parent's timestamp.
        body: Bytes,
        /// The digest of the payload that a committee decided; `None` for an empty block, and under proof of work.
        digest: Option<B256>,
        /// The highest position that can no longer be reverted once this block is applied.
        settled: Position,
    },
    /// Revert applied blocks until the given block is the tip, and record the rewind in the block log. The
    /// driver does not respond.
    Rewind {
        /// The position of the new tip.
        to: Position,
        /// The hash of the new tip.
        block_hash: BlockHash,
    },
    /// Read a block from the block log. The driver responds with `Loaded`.
    Load {
        /// The hash of the block to read.
        block_hash: BlockHash,
    },
    /// Start an asynchronous job. The driver reports the result with `Done`.
    Start(P::Job),
    /// Cancel all running jobs, whose results are no longer needed.
    Cancel,
    /// A peer misbehaved: lower its score, disconnect it, keep evidence.
    Accuse {
        /// The misbehaving peer.
        peer: Peer,
        /// The protocol violation that the peer committed.
        fault: P::Fault,
    },
    /// Report an event to operators and subscribers.
    Tell(P::Event),
}

/// The environment in which a consensus state machine handles one input. It supplies the time and randomness,
/// and collects the journal records and effects that result.
pub struct Context<'a, P: Protocol> {
    now: Time,
    wall: UnixMillis,
    random: &'a mut Random,
    records: &'a mut Vec<P::Record>,
    restates: &'a mut bool,
    effects: &'a mut Vec<Effect<P>>,
}

impl<'a, P: Protocol> Context<'a, P> {
    /// Creates a context that writes into the given buffers, which the replica owns.
    pub(crate) fn new(
        now: Time,
        wall: UnixMillis,
        random: &'a mut Random,
        records: &'a mut Vec<P::Record>,
        restates: &'a mut bool,
        effects: &'a mut Vec<Effect<P>>,
    ) -> Self {
        Self { now, wall, random, records, restates, effects }
    }

    /// Returns the current monotonic time, for timers.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the wall-clock time, for block timestamps. The wall clock may jump.
    pub fn wall(&self) -> UnixMillis {
        self.wall
    }

    /// Returns the seeded random number generator.
    pub fn random(&mut self) -> &mut Random {
        self.random
    }

    /// Writes `record` to the journal. The record is durable before any message of this step that depends on
    /// voting state is sent.
    pub fn persist(&mut self, record: P::Record) {
        self.records.push(record);
    }

    /// Compacts the vote journal by replacing its content with `records` (GEN-13). They must describe the
    /// entire durable state, including the changes made for the current input, because all earlier records
    /// are then deleted.
    pub fn restate(&mut self, records: Vec<P::Record>) {
        *self.records = records;
        *self.restates = true;
    }

    /// Requests `effect` from the driver.
    pub fn effect(&mut self, effect: Effect<P>) {
        self.effects.push(effect);
    }

    /// Sends `message` to `to`.
    pub fn send(&mut self, to: Peer, message: P::Message) {
        self.effect(Effect::Send { to, message });
    }

    /// Sends `message` to all peers.
    pub fn broadcast(&mut self, message: P::Message) {
        self.effect(Effect::Broadcast(message));
    }

    /// Reports a peer's misbehaviour.
    pub fn accuse(&mut self, peer: Peer, fault: P::Fault) {
        self.effect(Effect::Accuse { peer, fault });
    }

    /// Reports an event to operators and subscribers.
    pub fn tell(&mut self, event: P::Event) {
        self.effect(Effect::Tell(event));
    }
}
