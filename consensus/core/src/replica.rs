//! Runs a protocol for a driver (the node or the simulator), and holds its effects back until they may leave.
//!
//! The rule is "persist before send" (GEN-1). A step's effects are sealed with the number of the journal
//! frame that holds the step's records. [`Replica::next_effect`] returns them only after a [`Durable`] has
//! proved that frame. A step without records waits only for the steps before it. Messages that promise
//! nothing leave at once.
//!
//! The protocol keeps stepping while a frame is being written. The next frame then holds the records of all
//! these steps. A failed write stops the replica for good (GEN-4).
//!
//! A driver calls `step` for each input. Whenever `take_frame` returns a frame, it writes the frame, and
//! calls `durable` once the journal has synced it. Then it carries out every `next_effect`, in order.

use std::collections::VecDeque;

use synod_types::{UnixMillis, mutant};

use crate::effects::{Context, Effect};
use crate::journal::{Durable, Frame, FrameNumber};
use crate::protocol::{Input, Protocol, Status};
use crate::random::Random;
use crate::time::Time;

/// Effects that wait for their frame.
#[derive(Clone)]
struct Sealed<P: Protocol> {
    frame: FrameNumber,
    effects: Vec<Effect<P>>,
}

/// A protocol, its random generator, and the effects that may not leave yet. Copies are independent of each
/// other, so a test can explore several continuations.
#[derive(Clone)]
pub struct Replica<P: Protocol> {
    protocol: P,
    random: Random,
    /// The records of all steps since the last frame was handed out.
    records: Vec<P::Record>,
    /// Whether those records replace all earlier frames.
    restates: bool,
    /// The number of the frame that will hold those records.
    next_frame: FrameNumber,
    in_flight: Option<FrameNumber>,
    durable: FrameNumber,
    sealed: VecDeque<Sealed<P>>,
    released: VecDeque<Effect<P>>,
    /// Reused by every step, so that a step without records allocates nothing.
    scratch: Vec<Effect<P>>,
    stopped: Option<String>,
}

impl<P: Protocol> Replica<P> {
    /// The replica after a start. `records` are those of all frames in the journal, in order. `journal`
    /// proves the last frame. `history` describes the block log.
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
        replica.seal();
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
        self.seal();
    }

    /// The next frame to write, if there are records and no other frame is being written (STO-1: at most one
    /// frame is unsynced).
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

    /// Takes the journal's proof, and releases the effects that waited for it, in order.
    ///
    /// # Panics
    /// If the proof covers a frame that was never handed out. Then the journal is another replica's.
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

    /// Stops the replica, because a write or sync failed or the driver has another reason. Effects that are
    /// still sealed never leave.
    pub fn stop(&mut self, reason: String) {
        if mutant!("gen-4-retry-fsync") {
            return;
        }
        self.sealed.clear();
        self.released.clear();
        self.stopped.get_or_insert(reason);
    }

    /// The next effect that may be carried out.
    pub fn next_effect(&mut self) -> Option<Effect<P>> {
        self.released.pop_front()
    }

    /// When [`Input::Wake`] is due.
    pub fn wake_at(&self) -> Option<Time> {
        if self.stopped.is_some() { None } else { self.protocol.wake_at() }
    }

    /// The protocol's status, or the reason why the replica stopped.
    pub fn status(&self) -> Status {
        let mut status = self.protocol.status();
        if let Some(reason) = &self.stopped {
            status.waits_for = format!("stopped: {reason}");
        }
        status
    }

    /// Why the replica stopped, if it did.
    pub fn stopped(&self) -> Option<&str> {
        self.stopped.as_deref()
    }

    /// The number of steps that wait for the journal. Above its own limit, the driver passes no more inputs.
    pub fn sealed_steps(&self) -> usize {
        self.sealed.len()
    }

    /// The protocol, for reading.
    pub fn protocol(&self) -> &P {
        &self.protocol
    }

    /// Divides the last step's effects into those that may leave and those that wait for its frame.
    fn seal(&mut self) {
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
