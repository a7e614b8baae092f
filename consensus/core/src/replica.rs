//! Runs a protocol for a driver (the node or the simulator), and holds back its effects until they are safe
//! to perform.
//!
//! The rule is "persist before send" (GEN-1). A step's effects are *sealed* with the number of the journal
//! frame that holds the step's records. [`Replica::next_effect`] returns them only after a [`Durable`] has
//! proved that the frame is on disk. A step without records waits only for earlier steps. Messages that do
//! not depend on durable state are released immediately.
//!
//! The protocol keeps processing inputs while a frame is being written, and the next frame holds the records
//! of all those steps (group commit). A failed write stops the replica permanently (GEN-4).
//!
//! A driver calls `step` for each input. Whenever `take_frame` returns a frame, the driver writes it, and
//! calls `durable` once the journal has synced it. The driver then performs every effect that `next_effect`
//! returns, in order.

use std::collections::VecDeque;

use synod_types::{UnixMillis, mutant};

use crate::effects::{Context, Effect};
use crate::journal::{Durable, Frame, FrameNumber};
use crate::protocol::{Input, Protocol, Status};
use crate::random::Random;
use crate::time::Time;

/// Protocol actions, such as sending votes, that are held back until the journal records that they depend on
/// are durable.
#[derive(Clone)]
struct Sealed<P: Protocol> {
    frame: FrameNumber,
    effects: Vec<Effect<P>>,
}

/// Runs one node's consensus state machine, and holds back its outgoing actions until the journal records
/// that they depend on are durable. Clones are independent, so a test can explore several continuations.
#[derive(Clone)]
pub struct Replica<P: Protocol> {
    protocol: P,
    random: Random,
    /// The journal records that the state machine has produced and that have not yet been handed to the
    /// journal writer.
    records: Vec<P::Record>,
    /// True if the buffered records replace all earlier journal frames (a compaction).
    restates: bool,
    /// The number of the journal frame that will hold the buffered records.
    next_frame: FrameNumber,
    in_flight: Option<FrameNumber>,
    durable: FrameNumber,
    sealed: VecDeque<Sealed<P>>,
    released: VecDeque<Effect<P>>,
    /// A reusable buffer for the effects that one input produces. It avoids an allocation for inputs that
    /// write no journal records.
    scratch: Vec<Effect<P>>,
    stopped: Option<String>,
}

impl<P: Protocol> Replica<P> {
    /// Creates the replica at startup. `records` are the records of all journal frames in order, `journal`
    /// identifies the last durable frame, and `history` describes the block log.
    pub fn recover(
        config: P::Config,
        records: Vec<P::Record>,
        history: P::History,
        journal: &Durable,
        seed: u64,
        now: Time,
        wall: UnixMillis,
    ) -> Self {
        let mut random = Random::new(seed);
        let mut new_records = Vec::new();
        let mut restates = false;
        let mut effects = Vec::new();
        let mut context = Context::new(now, wall, &mut random, &mut new_records, &mut restates, &mut effects);
        let protocol = P::recover(config, records, history, &mut context);
        let mut replica = Self {
            protocol,
            random,
            records: new_records,
            restates,
            next_frame: journal.through().next(),
            in_flight: None,
            durable: journal.through(),
            sealed: VecDeque::new(),
            released: VecDeque::new(),
            scratch: effects,
            stopped: None,
        };
        replica.partition_effects();
        replica
    }

    /// Gives the protocol one input. A stopped replica ignores it.
    pub fn step(&mut self, input: Input<P>, now: Time, wall: UnixMillis) {
        if self.stopped.is_some() {
            return;
        }
        let mut context = Context::new(
            now,
            wall,
            &mut self.random,
            &mut self.records,
            &mut self.restates,
            &mut self.scratch,
        );
        self.protocol.step(input, &mut context);
        self.partition_effects();
    }

    /// Returns the next journal frame to write, if there are buffered records and no other frame is being
    /// written. At most one frame is unsynced at a time (STO-1).
    pub fn take_frame(&mut self) -> Option<Frame<P::Record>> {
        if self.in_flight.is_some() || self.records.is_empty() || self.stopped.is_some() {
            return None;
        }
        let number = self.next_frame;
        self.next_frame = number.next();
        self.in_flight = Some(number);
        let restates = std::mem::take(&mut self.restates);
        Some(Frame { number, records: std::mem::take(&mut self.records), restates })
    }

    /// Records that journal frames are durable, and releases the effects that were waiting for them, in
    /// order.
    ///
    /// # Panics
    /// Panics if the proof covers a frame that was never handed out, which means that the journal belongs to
    /// another replica.
    pub fn durable(&mut self, proof: &Durable) {
        assert!(proof.through() < self.next_frame, "a journal cannot keep a frame that it never got");
        if proof.through() <= self.durable || self.stopped.is_some() {
            return;
        }
        self.durable = proof.through();
        if self.in_flight.is_some_and(|number| number <= self.durable) {
            self.in_flight = None;
        }
        while self.sealed.front().is_some_and(|first| first.frame <= self.durable) {
            let opened = self.sealed.pop_front().expect("looked at just before");
            self.released.extend(opened.effects);
        }
    }

    /// Stops the replica permanently, for example after a failed write or sync. All effects that have not
    /// been performed yet are discarded.
    pub fn stop(&mut self, reason: String) {
        if mutant!("gen-4-retry-fsync") {
            return;
        }
        self.sealed.clear();
        self.released.clear();
        self.stopped.get_or_insert(reason);
    }

    /// Returns the next effect that the driver may perform.
    pub fn next_effect(&mut self) -> Option<Effect<P>> {
        self.released.pop_front()
    }

    /// Returns the time at which the driver must deliver [`Input::Wake`].
    pub fn wake_at(&self) -> Option<Time> {
        if self.stopped.is_some() { None } else { self.protocol.wake_at() }
    }

    /// Returns the protocol's status, which includes the reason if the replica has stopped.
    pub fn status(&self) -> Status {
        let mut status = self.protocol.status();
        if let Some(reason) = &self.stopped {
            status.waits_for = format!("stopped: {reason}");
        }
        status
    }

    /// Returns the reason why the replica stopped, if it has stopped.
    pub fn stopped(&self) -> Option<&str> {
        self.stopped.as_deref()
    }

    /// Returns the number of processed inputs whose effects are still waiting for a journal sync. The node
    /// applies backpressure when this number is too high.
    pub fn sealed_steps(&self) -> usize {
        self.sealed.len()
    }

    /// Returns the protocol's state machine for inspection.
    pub fn protocol(&self) -> &P {
        &self.protocol
    }

    /// Splits the last step's effects into those that can be released now and those that must wait for the
    /// journal.
    fn partition_effects(&mut self) {
        let frame =
            if self.records.is_empty() { self.in_flight.unwrap_or(self.durable) } else { self.next_frame };
        if frame <= self.durable || mutant!("gen-1-send-before-persist") {
            self.released.extend(self.scratch.drain(..));
            return;
        }
        let mut effects = Vec::with_capacity(self.scratch.len());
        for effect in self.scratch.drain(..) {
            if is_promise_free(&effect) { self.released.push_back(effect) } else { effects.push(effect) }
        }
        if !effects.is_empty() {
            self.sealed.push_back(Sealed { frame, effects });
        }
    }
}

fn is_promise_free<P: Protocol>(effect: &Effect<P>) -> bool {
    match effect {
        Effect::Send { message, .. } | Effect::Broadcast(message) => P::is_promise_free(message),
        _ => false,
    }
}

#[cfg(test)]
#[path = "replica_tests.rs"]
mod tests;
