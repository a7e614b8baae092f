//! Runs the replicas as the real driver does: gives them inputs, writes their frames, and carries out their
//! effects in order.

use std::cell::OnceCell;
use std::rc::Rc;

use synod_types::{Height, UnixMillis, mutant};

use super::application::{Chain, Node, Waiting, Wanted};
use super::limits::backlog_limit;
use super::ordering::{Lies, Simulated};
use super::{BASE_TIMEOUT_MS, EPOCH_MS, Envelope, Event, FaultOf, MessageOf, Packet, World};
use crate::ledger::Complaint;
use crate::swarm::Fault;
use crate::trace::TraceKind;
use crate::words::{DescribedMessage as _, Words, committee_event, short};
use synod_consensus_core::committee::{
    CommitteeMessage as _, CommitteeProtocol as _, Event as ProtocolEvent, Job, MemberIndex, Outcome,
};
use synod_consensus_core::effects::Effect;
use synod_consensus_core::protocol::{Input, Peer, Protocol};
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;

impl<C: Chain> World<C> {
    /// Starts a simulated node from its disk, and connects it to the other running nodes.
    pub(super) fn start(&mut self, at: usize) {
        let seed = self.random.next_u64();
        let now = self.scheduler.now();
        let wall = self.wall_clock(at);
        let has_ended = self.load_epoch_from_disk(at);
        let config = self.config(at);
        self.processes[at].start(config, has_ended, seed, now, wall);
        self.start_clock_reader(at);
        self.check_votes_survived_restart(at);
        for transaction in self.submitted.keys() {
            self.processes[at].node.hear(transaction, now);
        }
        self.collect_node_reports(at);
        self.perform_effects(at);
        self.pool_changed(at);
        self.feed_queued_inputs();
        for other in 0..self.processes.len() {
            if self.processes[other].replica.is_some() {
                self.connect(at, other);
                self.connect(other, at);
            }
        }
    }

    /// Connects a process to another one, if both are in the same epoch.
    pub(super) fn connect(&mut self, at: usize, other: usize) {
        let here = &self.processes[at];
        let there = &self.processes[other];
        if here.member != there.member
            && there.is_member()
            && here.committee.epoch() == there.committee.epoch()
        {
            self.feed(at, Input::Connected(there.member.peer()));
        }
    }

    pub(super) fn restart(&mut self, at: usize) {
        self.trace.event(self.scheduler.now(), 6, at, 0);
        let is_left_broken = self.healed_at.is_some() && !self.core.contains(&at);
        if self.processes[at].replica.is_none() && (!is_left_broken || !self.processes[at].is_honest()) {
            self.trace.record_action(self.scheduler.now(), at, TraceKind::Restart, |_| {
                "starts again from its disk".to_owned()
            });
            self.start(at);
        }
    }

    pub(super) fn deliver(&mut self, from: u8, to: u8, envelope: &Rc<Envelope<C::Ordering>>) {
        let now = self.scheduler.now();
        let at = usize::from(to);
        let paused = self.processes[at].paused_until;
        if paused > now {
            let envelope = Rc::clone(envelope);
            return self.scheduler.schedule(paused, Event::Deliver { from, to, envelope });
        }
        let arrived = self.network.arrive(from.into(), at);
        self.trace.event(now, 1, at, u64::from(from) << 8 | u64::from(arrived));
        if !arrived || self.processes[at].replica.is_none() {
            return;
        }
        if let Some(delayed) = &mut self.delayed {
            delayed.steps += 1;
        }
        self.trace.record_delivery(now, from.into(), at, |names| match &envelope.packet {
            Packet::Protocol(message) => message.words(names),
            Packet::AskBlocks { from } => Words::new("ASK-BLOCKS", format!("from {from} on")),
            Packet::Blocks { from, bodies } => {
                Words::new("BLOCKS", format!("{} from {from} on", bodies.len()))
            }
            Packet::Where => Words::new("EPOCH", envelope.epoch.to_string()),
        });
        match &envelope.packet {
            Packet::AskBlocks { from } => self.serve_blocks(at, envelope.from, *from),
            Packet::Blocks { from, bodies } => self.receive_fetched_blocks(at, *from, bodies),
            Packet::Where if envelope.epoch > self.processes[at].committee.epoch() => {
                self.notify_of_later_epoch(at, envelope.from);
                self.handle_message_from_other_epoch(at, envelope.from, envelope.epoch);
            }
            _ if envelope.epoch != self.processes[at].committee.epoch() => {
                self.handle_message_from_other_epoch(at, envelope.from, envelope.epoch);
            }
            Packet::Protocol(message) => self.deliver_message(at, envelope, message),
            Packet::Where => self.send_certificate_to_follower(at, envelope.from),
        }
    }

    fn deliver_message(&mut self, at: usize, envelope: &Envelope<C::Ordering>, message: &MessageOf<C>) {
        let from = envelope.from;
        let process = &self.processes[at];
        // As between real nodes, only certificates reach a follower, or count when they come from one.
        let are_members = process.is_member() && process.committee.member(from).is_some();
        if !are_members && message.as_certified().is_none() {
            return;
        }
        // A real node drops a known certificate, so the protocol cannot take it for a sign of life.
        if let Some(received) = message.as_certified()
            && let Some(replica) = &process.replica
            && let Some(newest) = replica.protocol().common().newest_certificate()
            && received.slot() <= newest.slot()
        {
            return;
        }
        let Some(config) =
            self.processes[at].config.clone().filter(|config| C::Ordering::awaits(config, message))
        else {
            return;
        };
        let verdict = envelope.verdict.get_or_init(|| C::Ordering::check(&config, from, message.clone()));
        match verdict.clone() {
            Ok(verified) => {
                self.check_received(at, message);
                self.feed(at, Input::Message { from, message: verified });
            }
            Err(fault) => self.record_accusation(at, from, &fault),
        }
        if let Some(liar) = &mut self.processes[at].liar {
            let sender = if liar.conspires() { self.committee.member(from) } else { None };
            for echo in liar.echo(message) {
                for member in self.committee.indexes().filter(|member| sender.is_none_or(|it| it == *member))
                {
                    self.send_as_is(at, member, &echo);
                }
            }
        }
    }

    pub(super) fn wake(&mut self, process: u8, run: u32) {
        let now = self.scheduler.now();
        let at = usize::from(process);
        let state = &mut self.processes[at];
        if state.run != run || state.wake != Some(now) {
            return;
        }
        if state.paused_until > now {
            state.wake = Some(state.paused_until);
            return self.scheduler.schedule(state.paused_until, Event::Wake { process, run });
        }
        state.wake = None;
        self.trace.event(now, 2, at, 0);
        self.feed(at, Input::Wake);
    }

    pub(super) fn journal_synced(&mut self, process: u8, run: u32) {
        let at = usize::from(process);
        if self.processes[at].run != run {
            return;
        }
        self.trace.event(self.scheduler.now(), 5, at, 0);
        if self.maybe_inject_sync_failure(at) {
            return;
        }
        let state = &mut self.processes[at];
        let proof = state.node.sync_votes();
        if let Some(replica) = &mut state.replica {
            replica.durable(&proof);
        }
        self.perform_effects(at);
        // A vote that a failed sync has lost is usually obsolete before the next periodic check.
        if std::mem::take(&mut self.processes[at].has_failed_sync) {
            self.check_sent_votes_are_durable(at);
        }
        self.feed_queued_inputs();
    }

    /// Handles the completion of a block log sync.
    pub(super) fn blocks_synced(&mut self, process: u8, run: u32) {
        let now = self.scheduler.now();
        let at = usize::from(process);
        let state = &mut self.processes[at];
        if state.run != run {
            return;
        }
        if state.paused_until > now {
            return self.scheduler.schedule(state.paused_until, Event::BlocksSynced { process, run });
        }
        if state.hangs_until > now {
            return self.scheduler.schedule(now.plus_ms(10), Event::BlocksSynced { process, run });
        }
        self.trace.event(now, 4, at, 0);
        if self.maybe_inject_sync_failure(at) {
            return;
        }
        let state = &mut self.processes[at];
        let covered = state.syncing.take().unwrap_or(0);
        state.node.sync_blocks();
        let durable: Vec<_> = state.written.drain(..covered).collect();
        self.begin_sync(at);
        for (position, block_hash) in durable {
            self.feed(at, Input::Executed { position, block_hash });
        }
    }

    /// Gives a process one input, then handles all inputs that follow from it at any process.
    pub(super) fn feed(&mut self, at: usize, input: Input<C::Ordering>) {
        self.inputs.push_back((at, input));
        self.feed_queued_inputs();
    }

    pub(super) fn feed_queued_inputs(&mut self) {
        while let Some((at, input)) = self.inputs.pop_front() {
            let now = self.scheduler.now();
            let wall = self.wall_clock(at);
            let Some(replica) = self.processes[at].replica.as_mut() else { continue };
            replica.step(input, now, wall);
            self.processes[at].has_stepped = true;
            self.perform_effects(at);
        }
    }

    fn perform_effects(&mut self, at: usize) {
        let now = self.scheduler.now();
        let state = &mut self.processes[at];
        let Some(replica) = state.replica.as_mut() else { return };
        if let Some(frame) = replica.take_frame() {
            let before = state.journal_bytes;
            state.write_journal_frame(frame);
            // The start's own records are written before the first step can trim the journal.
            let is_too_long =
                before.min(state.journal_bytes) > self.limits.journal_bytes && state.has_stepped;
            let event = Event::JournalSynced { process: at as u8, run: state.run };
            self.scheduler.schedule(now.plus_us(state.sync_us), event);
            if is_too_long {
                self.report_violation(
                    "A7",
                    format!("process {at} adds to a journal of {before} bytes without trimming it"),
                );
            }
        }
        while let Some(effect) = self.processes[at].replica.as_mut().and_then(Replica::next_effect) {
            self.perform_effect(at, effect);
        }
        self.set_wake(at);
        self.start_next_epoch(at);
    }

    fn set_wake(&mut self, at: usize) {
        let state = &mut self.processes[at];
        let Some(due) = state.replica.as_ref().and_then(Replica::wake_at) else { return };
        let due = due.max(self.scheduler.now());
        if state.wake.is_none_or(|wake| wake > due) {
            state.wake = Some(due);
            self.scheduler.schedule(due, Event::Wake { process: at as u8, run: state.run });
        }
    }

    fn perform_effect(&mut self, at: usize, effect: Effect<C::Ordering>) {
        match effect {
            Effect::Send { to, message } => {
                self.note_sent(at, Some(to), &message);
                self.transmit(at, to, Packet::Protocol(message));
            }
            Effect::Broadcast(message) => {
                self.note_sent(at, None, &message);
                self.broadcast(at, message);
            }
            Effect::Append { position, body, .. } => self.append(at, position, &body),
            Effect::Start(Job::Assemble { height, max_bytes, max_transactions }) => {
                self.assemble_payload(at, height, max_bytes, max_transactions);
            }
            Effect::Start(Job::Heartbeat) => {
                self.count_coverage("heartbeat block");
                self.assemble_payload(at, Height(0), 0, 0);
            }
            Effect::Start(Job::Fetch { certificate }) => self.begin_fetch(at, certificate),
            Effect::Accuse { peer, fault } => self.record_accusation(at, peer, &fault),
            Effect::Tell(event) => self.handle_protocol_event(at, event),
            // A committee's chain has no branches, and its bodies are not read back.
            Effect::Rewind { .. } | Effect::Load { .. } | Effect::Cancel => {}
        }
    }

    /// Broadcasts a message in one shared envelope, so that it is verified only once. A Byzantine member
    /// sends separately, because its messages differ for each receiver.
    fn broadcast(&mut self, at: usize, message: MessageOf<C>) {
        if self.processes[at].liar.is_some() {
            for member in self.committee.indexes() {
                self.transmit(at, member.peer(), Packet::Protocol(message.clone()));
            }
            return;
        }
        let from = self.processes[at].member;
        let envelope = self.envelope(at, Packet::Protocol(message));
        for to in 0..self.processes.len() {
            if self.processes[to].member != from {
                self.post_envelope(at, to, &envelope);
            }
        }
    }

    /// Sends a packet to a member. A Byzantine sender may alter, delay or drop the packet.
    pub(super) fn transmit(&mut self, at: usize, to: Peer, packet: Packet<C::Ordering>) {
        let Some(member) = self.committee.member(to) else { return };
        let (Packet::Protocol(message), true) = (&packet, self.processes[at].liar.is_some()) else {
            return self.send_packet(at, member, packet);
        };
        if self.processes[at].liar.as_ref().is_some_and(|liar| liar.holds_back(message)) {
            let held = Event::Held { from: at as u8, to: member.0, message: Rc::new(message.clone()) };
            let late = BASE_TIMEOUT_MS * 7 / 10;
            return self.scheduler.schedule(self.scheduler.now().plus_ms(late), held);
        }
        let Some(liar) = &mut self.processes[at].liar else { return };
        for altered in liar.alter(member, message, &mut self.random) {
            self.send_as_is(at, member, &altered);
        }
    }

    pub(super) fn send_as_is(&mut self, at: usize, to: MemberIndex, message: &MessageOf<C>) {
        self.send_packet(at, to, Packet::Protocol(message.clone()));
    }

    fn send_packet(&mut self, at: usize, to: MemberIndex, packet: Packet<C::Ordering>) {
        if self.processes[at].member == to {
            return;
        }
        let envelope = self.envelope(at, packet);
        self.post_to_member(at, to, &envelope);
    }

    fn envelope(&self, at: usize, packet: Packet<C::Ordering>) -> Rc<Envelope<C::Ordering>> {
        let process = &self.processes[at];
        let from = process.member.peer();
        let epoch = process.committee.epoch();
        Rc::new(Envelope { from, epoch, packet, verdict: OnceCell::new() })
    }

    /// Sends a message to every simulated node that has the identity of member `to`. There can be two such
    /// nodes, which together simulate a Byzantine member.
    pub(super) fn post_to_member(
        &mut self,
        at: usize,
        to: MemberIndex,
        envelope: &Rc<Envelope<C::Ordering>>,
    ) {
        for process in 0..self.processes.len() {
            if self.processes[process].member == to {
                self.post_envelope(at, process, envelope);
            }
        }
    }

    pub(super) fn post(&mut self, at: usize, to: usize, packet: Packet<C::Ordering>) {
        let envelope = self.envelope(at, packet);
        self.post_envelope(at, to, &envelope);
    }

    fn post_envelope(&mut self, at: usize, to: usize, envelope: &Rc<Envelope<C::Ordering>>) {
        let is_apart = !self.twin_split_allows_link(at, to) || !self.twin_split_allows_link(to, at);
        if is_apart || self.keeps_back(at, to, envelope) {
            return;
        }
        if let Some(meter) = &mut self.meter {
            meter.record_sent(to, &envelope.packet);
        }
        self.dispatch(at, to, envelope);
    }

    /// Passes a message to the simulated network, and schedules its delivery unless the network drops it.
    pub(super) fn dispatch(&mut self, at: usize, to: usize, envelope: &Rc<Envelope<C::Ordering>>) {
        let now = self.scheduler.now();
        if let Packet::Protocol(message) = &envelope.packet
            && let Some(payload) = message.payload()
        {
            if self.network.overflows(at, to, payload.bytes().len(), now) {
                return self.count_coverage("send queue overflowed");
            }
            self.network.load(at, to, payload.bytes().len(), now);
        }
        for arrival in self.network.send(at, to, now, &mut self.random).into_iter().flatten() {
            let event = Event::Deliver { from: at as u8, to: to as u8, envelope: Rc::clone(envelope) };
            self.scheduler.schedule(arrival, event);
        }
    }

    /// True if two processes are connected. Each of two twins (processes that share one member's key) is
    /// connected to only some of the other processes.
    fn twin_split_allows_link(&self, at: usize, to: usize) -> bool {
        let Some((original, sides)) = self.twins else { return true };
        let copy = self.committee.len();
        match at {
            _ if at == original => sides[0] >> to & 1 == 1,
            _ if at == copy => sides[1] >> to & 1 == 1,
            _ => true,
        }
    }

    fn append(&mut self, at: usize, position: synod_types::Position, body: &alloy_primitives::Bytes) {
        let now = self.scheduler.now();
        let Some(expected) = self.next_position(at) else {
            return self.count_coverage("void after an epoch's end");
        };
        if position != expected {
            return self
                .report_violation("A1", format!("process {at} appends {position}, expected {expected}"));
        }
        if let Some(meter) = &mut self.meter {
            meter.record_decided(body, self.processes[at].node.length() + 1);
        }
        let hash = match self.processes[at].node.append(body) {
            Ok(hash) => hash,
            Err(reason) => {
                return self
                    .report_violation("A2", format!("process {at} cannot append {position}: {reason}"));
            }
        };
        self.collect_node_reports(at);
        self.trace.event(now, 7, at, position.slot.0);
        self.trace.record_action(now, at, TraceKind::Decision, |names| {
            format!("decides {} for slot {}: block {}", names.body_name(body), position.slot, short(hash))
        });
        if body.is_empty() {
            self.count_coverage("null slot");
        }
        let height = self.processes[at].node.length();
        self.check_block(at, height);
        self.note_block_time(at, body.first_chunk().map(|time| UnixMillis(u64::from_be_bytes(*time))));
        // The real driver also reports an epoch's end before the block is durable.
        self.notify_if_epoch_ended(at, position);
        if mutant!("sto-1-ack-before-sync") {
            self.inputs.push_back((at, Input::Executed { position, block_hash: hash }));
        } else {
            self.processes[at].written.push_back((position, hash));
            self.begin_sync(at);
        }
        self.pool_changed(at);
    }

    fn begin_sync(&mut self, at: usize) {
        let state = &mut self.processes[at];
        if state.syncing.is_none() && !state.written.is_empty() {
            state.syncing = Some(state.written.len());
            let due =
                self.scheduler.now().plus_us(state.sync_us + self.execution_us * state.written.len() as u64);
            self.scheduler.schedule(due, Event::BlocksSynced { process: at as u8, run: state.run });
        }
    }

    /// Responds to the protocol's request for a payload. A `max_bytes` of 0 requests an empty heartbeat
    /// payload.
    pub(super) fn assemble_payload(
        &mut self,
        at: usize,
        height: Height,
        max_bytes: usize,
        max_transactions: usize,
    ) {
        // In a real node, the thread that executes blocks also makes payloads.
        let is_executing = self.execution_us > 0 && self.processes[at].syncing.is_some();
        let is_busy = is_executing || self.processes[at].hangs_until > self.scheduler.now();
        if !is_busy && self.assemble_given_block(at, height) {
            return;
        }
        let stamp = if is_busy { None } else { self.choose_timestamp(at) };
        let Some(wall) = stamp else {
            let again = Event::Assemble {
                process: at as u8,
                run: self.processes[at].run,
                height,
                max_bytes,
                max_transactions,
            };
            return self.scheduler.schedule(self.scheduler.now().plus_us(10_000), again);
        };
        let salt = self.random.next_u64();
        let process = &mut self.processes[at];
        let lie = process.liar.as_ref().and_then(Lies::lie);
        let is_slow = lie == Some(Fault::SlowPrimary);
        let is_empty = lie == Some(Fault::Stuffing) || max_bytes == 0;
        let max_transactions = if is_slow { 1 } else { max_transactions };
        let wanted = Wanted { wall, salt, max_bytes, max_transactions, censors: is_slow };
        let offer = if is_empty { process.node.empty_payload(wanted) } else { process.node.assemble(wanted) };
        if let (Some(meter), Some(offer)) = (&mut self.meter, &offer) {
            meter.record_proposed(offer, self.scheduler.now());
        }
        if offer.is_some() {
            self.note_payload_time(at, wall);
        }
        self.inputs.push_back((at, Input::Done(Outcome::Assembled(offer))));
    }

    /// Responds to a request for a payload if a given block is missing, and returns whether it did. The block's
    /// timestamp names the height for which it was given.
    fn assemble_given_block(&mut self, at: usize, requested: Height) -> bool {
        let process = &self.processes[at];
        let head = Height(process.node.length());
        let Some(given) = process.given.as_ref().filter(|given| !given.is_finished(head)) else {
            return false;
        };
        let offer = given.height_to_propose(head, requested, process.pickup).and_then(|height| {
            let wall = UnixMillis(EPOCH_MS + height.0);
            // Like a real payload, this one names its proposer, and has the same digest if it is built again.
            let salt = at as u64;
            process.node.empty_payload(Wanted {
                wall,
                salt,
                max_bytes: 0,
                max_transactions: 0,
                censors: false,
            })
        });
        let is_built = offer.is_some();
        self.inputs.push_back((at, Input::Done(Outcome::Assembled(offer))));
        if is_built {
            self.pool_changed(at);
        }
        true
    }

    /// Reports the given blocks to the protocol, or else the mempool's pending transactions.
    pub(super) fn pool_changed(&mut self, at: usize) {
        let process = &mut self.processes[at];
        let head = Height(process.node.length());
        if let Some(given) = &mut process.given
            && let Some((since, bytes)) = given.demand(head, process.pickup, self.scheduler.now())
        {
            let demand = Input::Demand { oldest_since: Some(since), turn_since: None, bytes };
            return self.inputs.push_back((at, demand));
        }
        let Waiting { oldest_since, bytes } = self.processes[at].node.waiting();
        let turn_since = self.processes[at].node.turn_since(self.scheduler.now());
        self.inputs.push_back((at, Input::Demand { oldest_since, turn_since, bytes }));
    }

    /// Collects the events and violations that the node itself reports.
    pub(super) fn collect_node_reports(&mut self, at: usize) {
        for name in self.processes[at].node.happened() {
            self.count_coverage(name);
        }
        let complaint = self.processes[at].node.complaint();
        // A Byzantine member's ledger need not be correct.
        if let Some(Complaint { oracle, message }) = complaint
            && self.processes[at].is_honest()
        {
            self.report_violation(oracle, format!("process {at}: {message}"));
        }
    }

    fn handle_protocol_event(&mut self, at: usize, event: ProtocolEvent) {
        self.trace.record_action(self.scheduler.now(), at, TraceKind::of_committee_event(&event), |names| {
            committee_event(&event, names)
        });
        match event {
            ProtocolEvent::Certified(certificate) => {
                self.check_certificate(at, &certificate);
                if let Some(meter) = &mut self.meter {
                    meter.record_certified(certificate.statement.height.0, self.scheduler.now());
                }
                self.processes[at].node.store_certificate(certificate);
            }
            ProtocolEvent::Abandoned { digest } => {
                self.processes[at].node.abandoned(digest);
                self.pool_changed(at);
                self.count_coverage("proposal abandoned");
            }
            ProtocolEvent::LeaderChanged { view, .. } if view <= C::Ordering::FIRST_VIEW => {}
            ProtocolEvent::LeaderChanged { .. } => self.count_coverage("view change"),
            ProtocolEvent::Pickup(pickup) => {
                self.processes[at].pickup = pickup;
                if self.processes[at].given.is_some() {
                    self.pool_changed(at);
                }
            }
            ProtocolEvent::Urge { leader } => self.forward_overdue_transaction(at, leader),
            // The oracles compare the honest members' blocks directly.
            ProtocolEvent::Dissent { .. } => {}
            ProtocolEvent::Caught(evidence) => {
                self.count_coverage("liar caught");
                let is_proof = C::Ordering::is_proof(&evidence, &self.processes[at].committee);
                if !is_proof || self.is_honest(evidence.member) {
                    self.report_violation("A9", format!("process {at} has worthless evidence: {evidence:?}"));
                }
            }
            ProtocolEvent::Diverged { position, ours, theirs, .. } => {
                if self.processes[at].is_honest() {
                    self.report_violation(
                        "A1",
                        format!("process {at} at {position}: {ours} here, {theirs} there"),
                    );
                }
            }
        }
    }

    /// Records an accusation, and checks that an honest member never accuses another honest member (A9).
    fn record_accusation(&mut self, at: usize, peer: Peer, fault: &FaultOf<C>) {
        self.trace.record_action(self.scheduler.now(), at, TraceKind::Objection, |_| {
            format!("accuses {peer}: it {fault}")
        });
        let Some(member) = self.committee.member(peer) else { return };
        // A Byzantine member's accusations need not be true.
        if self.processes[at].is_honest() && self.is_honest(member) {
            self.report_violation("A9", format!("process {at} accuses the honest member {peer}: {fault}"));
        }
        self.count_coverage("liar accused");
    }

    /// Submits a few client transactions, and schedules the next submission.
    pub(super) fn submit_client_transactions(&mut self) {
        let now = self.scheduler.now();
        self.trace.event(now, 8, 0, 0);
        if !self.is_submitting() {
            return;
        }
        let count = if self.pending_transaction_count() < backlog_limit(&self.limits) {
            self.random.between(1, 3)
        } else {
            0
        };
        for _ in 0..count {
            let running = self.processes.iter().filter(|process| process.replica.is_some());
            let nodes: Vec<&C::Node> = running.map(|process| &process.node).collect();
            let Some(transaction) = self.chain.generate_transaction(&nodes, now, &mut self.random) else {
                continue;
            };
            self.submit_transaction(&transaction);
        }
        // Heartbeat blocks appear only while the clients pause.
        let lull_ppm = if self.limits.idle_block_ms.is_some() { 100_000 } else { 30_000 };
        let lull = if self.random.chance(lull_ppm) { 1_500 } else { 0 };
        let wait = self.random.between(20, 150) + lull;
        self.scheduler.schedule(now.plus_ms(wait), Event::Submit);
    }

    /// Submits a transaction, which reaches each process after a delay.
    pub(super) fn submit_transaction(&mut self, transaction: &C::Transaction) {
        let now = self.scheduler.now();
        self.submitted.entry(transaction.clone()).or_insert(now);
        let everybody = C::Ordering::EVERYBODY_PROPOSES;
        let first = if everybody { self.random.below(self.processes.len() as u64) as usize } else { 0 };
        for process in 0..self.processes.len() {
            let mut late = self.random.between(1_000, 30_000);
            if everybody && process != first {
                late += self.random.between(200_000, 600_000);
            }
            let arrival = Event::Arrive { process: process as u8, transaction: transaction.clone() };
            self.scheduler.schedule(now.plus_us(late), arrival);
        }
    }

    /// Returns the number of submitted transactions that the longest honest chain has not executed.
    fn pending_transaction_count(&self) -> usize {
        let honest = self.processes.iter().filter(|process| process.is_honest());
        let Some(longest) = honest.max_by_key(|process| process.node.length()) else { return 0 };
        self.submitted.keys().filter(|transaction| !longest.node.is_over(transaction)).count()
    }

    pub(super) fn receive_transaction(&mut self, at: usize, transaction: &C::Transaction) {
        let now: Time = self.scheduler.now();
        if self.processes[at].replica.is_some() {
            self.processes[at].node.hear(transaction, now);
            self.pool_changed(at);
            self.feed_queued_inputs();
        }
    }
}
