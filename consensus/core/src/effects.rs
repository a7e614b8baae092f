//! The effects that a step requests from its driver, and the step's context.
//!
//! A step writes its effects into its [`Context`]. The [`Replica`](crate::replica::Replica) passes them on to
//! the driver, but holds back all that depend on the step's records until these are durable (GEN-1).

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Position, UnixMillis};

use crate::protocol::{Peer, Protocol};
use crate::random::Random;
use crate::time::Time;

/// A request to the driver.
#[derive(Debug, Clone)]
pub enum Effect<P: Protocol> {
    /// Send a message to one peer. It may be lost.
    Send {
        /// The receiver.
        to: Peer,
        /// The message.
        message: P::Message,
    },
    /// Send a message to all: by gossip, or to every member. It may be lost.
    Broadcast(P::Message),
    /// Execute the block, append it to the block log, and answer `Executed` once it is durable, or `Refused`.
    /// Appends and rewinds are carried out and answered in order; only a refusal may come early. Appends
    /// behind a refused one have the wrong parent, so they are dropped without an answer.
    Append {
        /// The block's position. Its parent is the block that was applied before it.
        position: Position,
        /// The block's hash, under proof of work. A committee decides payloads, and the ledger then builds
        /// the blocks.
        block_hash: Option<BlockHash>,
        /// The block's canonical bytes under proof of work, else the payload's. They are empty if the
        /// committee decided nothing; the result is an empty block with its parent's time.
        body: Bytes,
        /// The digest of the payload that a committee decided; `None` for an empty block, and under proof of work.
        digest: Option<B256>,
        /// The highest position that is settled once this block is applied.
        settled: Position,
    },
    /// Undo applied blocks until this one is the tip. The block log records it. There is no answer.
    Rewind {
        /// The position of the new tip.
        to: Position,
        /// The new tip.
        block_hash: BlockHash,
    },
    /// Read a block from the block log. The answer is `Loaded`.
    Load {
        /// The block.
        block_hash: BlockHash,
    },
    /// Begin a job. Its end is reported as `Done`.
    Start(P::Job),
    /// Give up all jobs that were begun. Their results no longer matter.
    Cancel,
    /// A peer misbehaved: lower its score, disconnect it, keep evidence.
    Accuse {
        /// The peer.
        peer: Peer,
        /// The fault.
        fault: P::Fault,
    },
    /// An event for operators and subscribers.
    Tell(P::Event),
}

/// The context of a step: the time, the random generator, and the lists for its records and effects.
pub struct Context<'a, P: Protocol> {
    now: Time,
    wall: UnixMillis,
    random: &'a mut Random,
    records: &'a mut Vec<P::Record>,
    restates: &'a mut bool,
    effects: &'a mut Vec<Effect<P>>,
}

impl<'a, P: Protocol> Context<'a, P> {
    /// Only for the replica, which owns the lists.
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

    /// Monotonic time, for timers.
    pub fn now(&self) -> Time {
        self.now
    }

    /// The wall clock, for block times. It may jump.
    pub fn wall(&self) -> UnixMillis {
        self.wall
    }

    /// The seeded random generator.
    pub fn random(&mut self) -> &mut Random {
        self.random
    }

    /// Writes `record` to the journal. It is durable before any promise of this step leaves.
    pub fn persist(&mut self, record: P::Record) {
        self.records.push(record);
    }

    /// Compacts the journal to `records`. They must hold everything that this step and all earlier ones
    /// have to remember: once they are durable, all earlier frames are dropped (GEN-13).
    pub fn restate(&mut self, records: Vec<P::Record>) {
        *self.records = records;
        *self.restates = true;
    }

    /// Asks the driver for `effect`.
    pub fn effect(&mut self, effect: Effect<P>) {
        self.effects.push(effect);
    }

    /// Sends `message` to `to`.
    pub fn send(&mut self, to: Peer, message: P::Message) {
        self.effect(Effect::Send { to, message });
    }

    /// Sends `message` to all.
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
