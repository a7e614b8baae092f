//! Models one member: the production replica and state machine, a disk, and the history that the checked
//! properties need.
//!
//! If a member may still lose power, its journal frames and blocks become durable in separate steps, and a
//! power failure destroys whatever is unsynced. All other members sync immediately.

use std::collections::{BTreeSet, VecDeque};
use std::fmt::{self, Write};
use std::sync::Arc;

use alloy_primitives::{B256, Bytes};
use sha2::{Digest, Sha256};
use synod_consensus_core::committee::{
    Committee, Config, Event, History, InvalidPayload, Job, Limits, MemberIndex, Outcome, Payload, Signer,
    Validity,
};
use synod_consensus_core::{
    Durable, Effect, Frame, FrameNumber, Input, Journal, Peer, Replica, Time, Verified,
};
use synod_sim::committee::ordering::Judge;
use synod_types::hash::sha256;
use synod_types::{BlockHash, Epoch, Position, Slot, UnixMillis};

use super::explored::Explored;
use super::system::Bounds;
use super::verdict::Record;

pub(crate) const WALL: UnixMillis = UnixMillis(1_000_000);

/// The messages that a member sends, each to one member or to all.
pub(crate) type Outbox<P> = Vec<(Option<Peer>, P)>;

/// An event at a member.
#[derive(Debug, Clone)]
pub(crate) enum MemberEvent<M> {
    /// It receives a message.
    Hear { from: Peer, message: Verified<M> },
    /// It receives a message that fails its check.
    Refuse { from: Peer, fault: String },
    /// A whole timeout passes, so all its timers are due.
    Timeout,
    /// Its journal has synced the frame that was written.
    JournalSynced,
    /// Its block log has synced the block that was written first.
    BlockSynced,
    /// Its power is cut, and it starts from what is durable.
    PowerCut,
}

/// Accepts every payload.
#[derive(Debug)]
pub(crate) struct AnyBytes;

impl Validity for AnyBytes {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }
}

/// The parts of a member that never change.
pub(crate) struct MemberSetup<P: Explored> {
    pub(crate) committee: Committee,
    pub(crate) config: P::Config,
    me: MemberIndex,
    slots: u64,
    has_payloads: bool,
}

impl<P: Explored> MemberSetup<P> {
    pub(crate) fn new(committee: Committee, signer: Signer, bounds: Bounds) -> Self {
        let me = signer.index();
        let slots = bounds.slots;
        // All times are 1 ms and without jitter, so random numbers decide nothing, and each wake-up is one
        // timeout. The next slot may begin while another one is open. A promise for two slots has two parts.
        let limits = Limits {
            base_timeout_ms: 1,
            timeout_cap_ms: 1,
            heartbeat_ms: 1,
            in_flight: slots,
            eager_bytes: 1,
            promise_part: 1,
            ..Limits::default()
        };
        let committee_of = committee.clone();
        let validity = Arc::new(AnyBytes);
        let config = P::configure(Config {
            committee: committee_of,
            signer: Some(signer),
            validity,
            limits,
            horizon: Arc::default(),
        });
        Self { committee, config, me, slots, has_payloads: me.0 < bounds.proposers }
    }

    /// A payload that only this member proposes.
    pub(crate) fn payload(&self, number: u64) -> Payload {
        let text = format!("payload {number} of member {}", self.me);
        let bytes = [&WALL.0.to_be_bytes()[..], text.as_bytes()].concat();
        Payload::new(bytes.into()).expect("a short payload is one")
    }
}

/// How far the journal is durable.
#[derive(Clone)]
pub(crate) struct Synced(pub(crate) FrameNumber);

impl Journal for Synced {
    fn durable_through(&self) -> FrameNumber {
        self.0
    }
}

/// One member's whole state.
pub(crate) struct Member<P: Explored> {
    fixed: Arc<MemberSetup<P>>,
    replica: Replica<P>,
    /// Its own clock in milliseconds, which counts its timeouts.
    clock_ms: u64,
    /// How many power cuts it may still have.
    power_cuts: u8,
    journal: Synced,
    records: Vec<P::Record>,
    writing: Option<Frame<P::Record>>,
    /// Payloads of the durable blocks.
    blocks: Vec<Bytes>,
    /// Payloads of written blocks that are not durable yet.
    written: VecDeque<Bytes>,
    /// The number of its pool's next payload.
    offered: u64,
    /// The number of the pool's first payload since the last start.
    offered_before: u64,
    /// The promises in its messages, which it must remember.
    sent: P::Sent,
    /// Its record for the verdict.
    pub(crate) record: Record,
}

impl<P: Explored> Clone for Member<P> {
    fn clone(&self) -> Self {
        Self {
            fixed: Arc::clone(&self.fixed),
            replica: self.replica.clone(),
            clock_ms: self.clock_ms,
            power_cuts: self.power_cuts,
            journal: self.journal.clone(),
            records: self.records.clone(),
            writing: self.writing.clone(),
            blocks: self.blocks.clone(),
            written: self.written.clone(),
            offered: self.offered,
            offered_before: self.offered_before,
            sent: self.sent.clone(),
            record: self.record.clone(),
        }
    }
}

impl<P: Explored> Member<P> {
    /// Starts it for the first time.
    pub(crate) fn new(fixed: Arc<MemberSetup<P>>, power_cuts: u8, outbox: &mut Outbox<P::Message>) -> Self {
        let journal = Synced(FrameNumber(0));
        let replica = Self::recover(&fixed, &[], &[], &journal, 0);
        let mut member = Self {
            fixed,
            replica,
            clock_ms: 0,
            power_cuts,
            journal,
            records: Vec::new(),
            writing: None,
            blocks: Vec::new(),
            written: VecDeque::new(),
            offered: 0,
            offered_before: 0,
            sent: P::Sent::default(),
            record: Record::default(),
        };
        member.announce_pending_transactions(outbox);
        member
    }

    fn recover(
        fixed: &MemberSetup<P>,
        records: &[P::Record],
        blocks: &[Bytes],
        journal: &Synced,
        clock_ms: u64,
    ) -> Replica<P> {
        let hashes = hashes(blocks);
        // Certificates are written late, so a power cut may destroy all of them.
        let history = History {
            executed: Slot(blocks.len() as u64),
            block_hash: hashes.last().copied().unwrap_or_default(),
            certificate: None,
            uncertified: hashes,
            has_ended: false,
        };
        let proof = Durable::proven_by(journal);
        let now = Time(0).plus_ms(clock_ms);
        Replica::recover(fixed.config.clone(), records.to_vec(), history, &proof, 0, now, WALL)
    }

    /// After every start, transactions wait in its pool.
    fn announce_pending_transactions(&mut self, outbox: &mut Outbox<P::Message>) {
        let bytes = (0..self.fixed.slots).map(|number| self.fixed.payload(number).bytes().len() as u64).sum();
        self.perform_effects([Input::Demand { oldest_since: None, turn_since: None, bytes }].into(), outbox);
        self.check_promises_are_remembered();
    }

    /// The member after an event, and the messages that it sent.
    pub(crate) fn after(&self, event: MemberEvent<P::Message>) -> (Self, Outbox<P::Message>) {
        let mut next = self.clone();
        let mut outbox = Vec::new();
        match event {
            MemberEvent::Hear { from, message } => {
                next.perform_effects([Input::Message { from, message }].into(), &mut outbox);
            }
            MemberEvent::Refuse { from, fault } => next.accuse(from, &fault),
            MemberEvent::Timeout => {
                next.clock_ms += 1;
                next.perform_effects([Input::Wake].into(), &mut outbox);
            }
            MemberEvent::JournalSynced => {
                next.sync_journal();
                next.perform_effects(VecDeque::new(), &mut outbox);
            }
            MemberEvent::BlockSynced => {
                let executed = next.sync_block();
                next.perform_effects(executed.into_iter().collect(), &mut outbox);
            }
            MemberEvent::PowerCut => next.lose_power(&mut outbox),
        }
        next.check_promises_are_remembered();
        (next, outbox)
    }

    /// Whether it has a timer that is running.
    pub(crate) fn has_running_timer(&self) -> bool {
        self.replica.wake_at().is_some()
    }

    /// Whether a frame is on its way to the disk.
    pub(crate) fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    /// Whether a block is on its way to the disk.
    pub(crate) fn has_unsynced_block(&self) -> bool {
        !self.written.is_empty()
    }

    /// Whether its power may still be cut.
    pub(crate) fn may_lose_power(&self) -> bool {
        self.power_cuts > 0
    }

    /// Whether the message can have no effect on it any more, even after a loss of all state that is not
    /// durable.
    pub(crate) fn has_no_effect(&self, message: &P::Message) -> bool {
        self.machine().has_no_effect(message)
            && (self.is_synced_at_once() || self.recovered().protocol().has_no_effect(message))
    }

    fn is_synced_at_once(&self) -> bool {
        self.power_cuts == 0
    }

    fn lose_power(&mut self, outbox: &mut Outbox<P::Message>) {
        self.power_cuts -= 1;
        self.writing = None;
        self.written.clear();
        self.offered_before += self.fixed.slots;
        self.offered = self.offered_before;
        self.replica = self.recovered();
        self.announce_pending_transactions(outbox);
    }

    fn recovered(&self) -> Replica<P> {
        Self::recover(&self.fixed, &self.records, &self.blocks, &self.journal, self.clock_ms)
    }

    /// Does the work of a driver: writes frames, carries out effects, and passes the resulting inputs to the
    /// replica.
    fn perform_effects(&mut self, mut inputs: VecDeque<Input<P>>, outbox: &mut Outbox<P::Message>) {
        loop {
            self.write_frames();
            while let Some(effect) = self.replica.next_effect() {
                self.perform_effect(effect, &mut inputs, outbox);
            }
            let Some(input) = inputs.pop_front() else { return };
            self.replica.step(input, Time(0).plus_ms(self.clock_ms), WALL);
        }
    }

    fn write_frames(&mut self) {
        while self.writing.is_none() {
            self.writing = self.replica.take_frame();
            if self.writing.is_none() || !self.is_synced_at_once() {
                return;
            }
            self.sync_journal();
        }
    }

    fn sync_journal(&mut self) {
        let Some(frame) = self.writing.take() else { return };
        if frame.restates {
            self.records.clear();
        }
        self.records.extend(frame.records);
        self.record.votes.extend(P::votes(&self.records));
        self.journal = Synced(frame.number);
        self.replica.durable(&Durable::proven_by(&self.journal));
    }

    fn sync_block(&mut self) -> Option<Input<P>> {
        self.blocks.push(self.written.pop_front()?);
        let position = Position { epoch: Epoch(0), slot: Slot(self.blocks.len() as u64) };
        let block_hash = hashes(&self.blocks).last().copied().unwrap_or_default();
        Some(Input::Executed { position, block_hash })
    }

    fn perform_effect(
        &mut self,
        effect: Effect<P>,
        inputs: &mut VecDeque<Input<P>>,
        outbox: &mut Outbox<P::Message>,
    ) {
        match effect {
            Effect::Send { to, message } => self.check_and_send(Some(to), message, outbox),
            Effect::Broadcast(message) => self.check_and_send(None, message, outbox),
            Effect::Append { position, body, .. } => {
                self.append(position.slot.0, body);
                if self.is_synced_at_once() {
                    inputs.extend(self.sync_block());
                }
            }
            Effect::Start(Job::Assemble { .. } | Job::Heartbeat) => {
                let payload = self.assemble();
                inputs.push_back(Input::Done(Outcome::Assembled(payload)));
            }
            // A fetch never ends here, as if it were very slow.
            Effect::Start(Job::Fetch { .. }) => {}
            Effect::Accuse { peer, fault } => self.accuse(peer, &fault.to_string()),
            Effect::Tell(Event::Diverged { position, ours, theirs, .. }) => {
                self.record
                    .reversed
                    .get_or_insert(format!("{position} holds {ours} here and {theirs} elsewhere"));
            }
            Effect::Tell(_) => {}
            Effect::Rewind { .. } | Effect::Load { .. } | Effect::Cancel => {
                unreachable!("a committee's chain has no branches")
            }
        }
    }

    /// Records an accusation. No member lies here, so it means that a member broke a promise.
    fn accuse(&mut self, peer: Peer, fault: &str) {
        self.record.broken.get_or_insert(format!("member {peer} is accused: it {fault}"));
    }

    fn check_and_send(&mut self, to: Option<Peer>, message: P::Message, outbox: &mut Outbox<P::Message>) {
        // The votes show contradictions between members. This check looks only for contradictions of one
        // member.
        let mut judge = P::Judge::default();
        let broken =
            judge.check_sent(self.replica.protocol(), &mut self.sent, to, &message, &self.fixed.committee);
        self.record.broken = self.record.broken.take().or(broken.into_iter().next().map(|(_, how)| how));
        if !P::is_left_out(&message) {
            outbox.push((to, message));
        }
    }

    fn append(&mut self, slot: u64, body: Bytes) {
        let next = (self.blocks.len() + self.written.len()) as u64 + 1;
        let before = self.record.applied.entry(slot).or_insert_with(|| body.clone());
        if slot != next || *before != body {
            self.record
                .reversed
                .get_or_insert(format!("it applies slot {slot} where {next} is next, or again"));
        }
        self.written.push_back(body);
    }

    /// Takes a payload from the pool. After each start, the pool has new payloads, as many as there are
    /// slots.
    fn assemble(&mut self) -> Option<Payload> {
        let taken = (self.offered - self.offered_before).max(self.record.applied.len() as u64);
        if taken >= self.fixed.slots || !self.fixed.has_payloads {
            return None;
        }
        let payload = self.fixed.payload(self.offered);
        self.offered += 1;
        Some(payload)
    }

    /// Checks that it remembers the promises in its messages.
    fn check_promises_are_remembered(&mut self) {
        if self.record.broken.is_none() {
            let lost = self.replica.protocol().lost_promise(&self.sent);
            self.record.broken = lost.map(|what| format!("it has forgotten {what}"));
        }
    }

    /// Its machine, for checks.
    pub(crate) fn machine(&self) -> &P {
        self.replica.protocol()
    }

    /// The hash of all state that affects the member's future: machine, clock, disk, effects that wait for
    /// the journal, and its record. The random generator is left out, because its numbers decide nothing. So
    /// are the numbers of frames, and the journal if no power cut can follow.
    pub(crate) fn deduplication_key(&self) -> B256 {
        let mut text = HashWriter(Sha256::new());
        let Self { clock_ms, power_cuts, blocks, written, offered, sent, record, .. } = self;
        let known = (clock_ms, power_cuts, blocks, written, offered, sent, record);
        write!(text, "{:?} {known:?}", self.machine()).expect("a hash takes all");
        if !self.is_synced_at_once() {
            let frame = self.writing.as_ref().map(|frame| (&frame.records, frame.restates));
            write!(text, "{:?} {frame:?} {:?}", self.records, self.effects_awaiting_journal())
                .expect("a hash takes all");
        }
        B256::from_slice(&text.0.finalize())
    }

    /// The effects that wait for the journal, by frame, if nothing else happens. In this model, a repeated
    /// message adds nothing, so each frame's effects are a set.
    fn effects_awaiting_journal(&self) -> Vec<(Vec<P::Record>, BTreeSet<String>)> {
        let mut replica = self.replica.clone();
        let mut held = Vec::new();
        let mut through = self.writing.as_ref().map(|frame| frame.number);
        let mut records = Vec::new();
        while let Some(number) = through {
            replica.durable(&Durable::proven_by(&Synced(number)));
            let effects = std::iter::from_fn(|| replica.next_effect());
            held.push((records, effects.map(|effect| format!("{effect:?}")).collect()));
            let frame = replica.take_frame();
            through = frame.as_ref().map(|frame| frame.number);
            records = frame.map_or_default(|frame| frame.records);
        }
        held
    }
}

/// The hashes of these blocks. Each includes its parent's hash.
fn hashes(blocks: &[Bytes]) -> Vec<BlockHash> {
    let mut parent = B256::ZERO;
    let link = |body: &Bytes| {
        parent = sha256(&[b"explored block", parent.as_slice(), body]);
        BlockHash(parent)
    };
    blocks.iter().map(link).collect()
}

/// Text, hashed as it is written.
struct HashWriter(Sha256);

impl Write for HashWriter {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.update(text.as_bytes());
        Ok(())
    }
}
