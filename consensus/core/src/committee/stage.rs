//! A test harness that drives a single committee member step by step. Each protocol adds its own helper
//! methods in its `stage` module.

#![allow(clippy::unwrap_used)]
#![cfg_attr(not(test), allow(dead_code))]

use std::sync::Arc;

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Epoch, Height, Position, SecretKey, Slot, UnixMillis};

use super::{
    Attestation, Attested, Certificate, Committee, CommitteeMessage as _, CommitteeProtocol, Config,
    EpochRecord, Event, Fault, History, InvalidPayload, Job, Limits, Member, MemberIndex, Outcome, Payload,
    Signatures, Signer, Validity,
};
use crate::effects::Effect;
use crate::journal::{Durable, FrameNumber, Journal};
use crate::protocol::{Input, Peer};
use crate::replica::Replica;
use crate::time::Time;

pub(crate) const WALL: UnixMillis = UnixMillis(1_000_000);

#[derive(Debug)]
struct AnyBytes;

impl Validity for AnyBytes {
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload> {
        if payload.bytes().ends_with(b"bad") { Err(InvalidPayload::UnsignedTransfer) } else { Ok(()) }
    }
}

/// A vote journal for tests, which reports every write as durable immediately.
pub(crate) struct InstantJournal(FrameNumber);

impl Journal for InstantJournal {
    fn durable_through(&self) -> FrameNumber {
        self.0
    }
}

pub(crate) fn committee<P: CommitteeProtocol>(members: u8) -> (Committee, Vec<Signer>) {
    let keys: Vec<_> = (0..members).map(|index| SecretKey::from_seed(&[index + 1; 32])).collect();
    let record = EpochRecord {
        epoch: Epoch(0),
        ordering: P::NAME.to_owned(),
        model: P::MODEL,
        base: Height(0),
        members: keys
            .iter()
            .zip(0..)
            .map(|(key, index): (_, u8)| Member::new(index.to_string(), key.public()))
            .collect(),
    };
    let committee = Committee::new(B256::ZERO, record).unwrap();
    let signers = keys.into_iter().map(|key| Signer::new(&committee, key).unwrap()).collect();
    (committee, signers)
}

/// A test harness that holds one member and records the effects that the member requests.
pub(crate) struct Stage<P: CommitteeProtocol> {
    pub(crate) committee: Committee,
    pub(crate) signers: Vec<Signer>,
    pub(crate) config: P::Config,
    pub(crate) replica: Replica<P>,
    journal: InstantJournal,
    pub(crate) records: Vec<P::Record>,
    pub(crate) now: Time,
    /// The messages that the member has sent, with their recipients. `None` means a broadcast.
    pub(crate) sent: Vec<(Option<Peer>, P::Message)>,
    pub(crate) appended: Vec<(Position, Bytes)>,
    pub(crate) jobs: Vec<Job>,
    pub(crate) events: Vec<Event>,
    pub(crate) accused: Vec<(Peer, Fault)>,
}

impl<P: CommitteeProtocol> Stage<P> {
    /// Creates a harness for member `me` in a committee of size `members`.
    pub(crate) fn with_members(members: u8, me: usize, limits: Limits) -> Self {
        let (committee, signers) = committee::<P>(members);
        let config = P::configure(Config {
            committee: committee.clone(),
            signer: Some(signers[me].clone()),
            validity: Arc::new(AnyBytes),
            limits,
            horizon: Arc::default(),
        });
        let journal = InstantJournal(FrameNumber(0));
        let replica = Self::replica(&config, Vec::new(), History::default(), &journal, Time(0));
        let mut stage = Self {
            committee,
            signers,
            config,
            replica,
            journal,
            records: Vec::new(),
            now: Time(0),
            sent: Vec::new(),
            appended: Vec::new(),
            jobs: Vec::new(),
            events: Vec::new(),
            accused: Vec::new(),
        };
        stage.perform_effects();
        stage
    }

    fn replica(
        config: &P::Config,
        records: Vec<P::Record>,
        history: History,
        journal: &InstantJournal,
        now: Time,
    ) -> Replica<P> {
        Replica::recover(config.clone(), records, history, &Durable::proven_by(journal), 1, now, WALL)
    }

    /// Restarts the member as a non-voting node.
    pub(crate) fn restart_as_learner(&mut self) {
        self.config = P::configure(Config {
            committee: self.committee.clone(),
            signer: None,
            validity: Arc::new(AnyBytes),
            limits: Limits::default(),
            horizon: Arc::default(),
        });
        self.records.clear();
        self.restart(History::default());
    }

    /// Restarts the member from its journal, as after a power cut.
    pub(crate) fn restart(&mut self, history: History) {
        self.replica = Self::replica(&self.config, self.records.clone(), history, &self.journal, self.now);
        self.perform_effects();
    }

    fn perform_effects(&mut self) {
        if let Some(frame) = self.replica.take_frame() {
            self.journal.0 = frame.number;
            if frame.restates {
                self.records.clear();
            }
            self.records.extend(frame.records);
            self.replica.durable(&Durable::proven_by(&self.journal));
        }
        while let Some(effect) = self.replica.next_effect() {
            match effect {
                Effect::Send { to, message } => self.sent.push((Some(to), message)),
                Effect::Broadcast(message) => self.sent.push((None, message)),
                Effect::Append { position, body, .. } => self.appended.push((position, body)),
                Effect::Start(job) => self.jobs.push(job),
                Effect::Tell(event) => self.events.push(event),
                Effect::Accuse { peer, fault } => self.accused.push((peer, fault)),
                Effect::Rewind { .. } | Effect::Load { .. } | Effect::Cancel => panic!("never"),
            }
        }
    }

    pub(crate) fn step(&mut self, input: Input<P>) {
        self.replica.step(input, self.now, WALL);
        self.perform_effects();
    }

    /// Checks and delivers a message from a member.
    pub(crate) fn receive(&mut self, from: u8, message: P::Message) {
        let peer = MemberIndex(from).peer();
        let message = P::check(&self.config, peer, message).unwrap();
        self.step(Input::Message { from: peer, message });
    }

    pub(crate) fn expect_rejection(&self, from: u8, message: P::Message) -> Fault {
        P::check(&self.config, MemberIndex(from).peer(), message).unwrap_err()
    }

    pub(crate) fn is_refused(&self, from: u8, message: P::Message) -> bool {
        P::check(&self.config, MemberIndex(from).peer(), message).is_err()
    }

    pub(crate) fn advance_ms(&mut self, ms: u64) {
        let end = self.now.plus_ms(ms);
        while let Some(at) = self.replica.wake_at().filter(|at| *at <= end) {
            self.now = at.max(self.now);
            self.step(Input::Wake);
        }
        self.now = end;
    }

    pub(crate) fn take_sent(&mut self) -> Vec<P::Message> {
        std::mem::take(&mut self.sent).into_iter().map(|(_, message)| message).collect()
    }

    pub(crate) fn has_sent(&self, wanted: impl Fn(&P::Message) -> bool) -> bool {
        self.sent.iter().any(|(_, message)| wanted(message))
    }

    pub(crate) fn status_fact(&self, name: &str) -> String {
        let facts = self.replica.status().facts;
        facts.into_iter().find(|(known, _)| *known == name).unwrap().1
    }

    /// Gives the member a payload to propose, as the mempool would.
    pub(crate) fn offer_payload(&mut self, payload: &Payload) {
        self.step(Input::Demand { oldest_since: Some(self.now), turn_since: Some(self.now), bytes: 10 });
        self.step(Input::Done(Outcome::Assembled(Some(payload.clone()))));
    }

    pub(crate) fn execute(&mut self, slot: u64) {
        let position = Position { epoch: Epoch(0), slot: Slot(slot) };
        self.step(Input::Executed { position, block_hash: hash(slot) });
    }

    /// Simulates ten idle seconds after the first block. If `has_ended`, the block ends the epoch. If
    /// `is_certified`, its certificate arrives after one second.
    pub(crate) fn wait_after_block_one(&mut self, has_ended: bool, is_certified: bool) {
        if has_ended {
            self.step(Input::Done(Outcome::Ended { position: Position { epoch: Epoch(0), slot: Slot(1) } }));
        }
        self.advance_ms(1_000);
        if is_certified {
            self.receive(2, P::Message::certified(self.certificate(1)));
        }
        self.advance_ms(9_000);
    }

    /// Builds a certificate for the block that [`Stage::execute`] produces for `slot`.
    pub(crate) fn certificate(&self, slot: u64) -> Certificate {
        let statement = Attested {
            position: Position { epoch: Epoch(0), slot: Slot(slot) },
            height: Height(slot),
            block_hash: hash(slot),
        };
        let signed = self.signers[..self.committee.quorum()]
            .iter()
            .map(|signer| (signer.index(), Attestation::new(&self.committee, signer, statement).signature))
            .collect();
        Certificate { statement, signatures: Signatures::new(&signed) }
    }
}

pub(crate) fn hash(slot: u64) -> BlockHash {
    BlockHash(B256::with_last_byte(slot as u8))
}

pub(crate) fn body(text: &str) -> Payload {
    let bytes = [&WALL.0.to_be_bytes()[..], text.as_bytes()].concat();
    Payload::new(bytes.into()).unwrap()
}
