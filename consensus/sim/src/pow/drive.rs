//! Runs the honest nodes as the real driver does: gives them inputs, writes their frames, and carries out
//! their effects in order.

use std::rc::Rc;

use synod_types::{BlockHash, UnixMillis, mutant};

use super::node::NodeInput;
use super::{EPOCH_MS, Event, World, grind, recipient, short};
use crate::ledger::{Ledger, Template};
use crate::trace::TraceKind;
use crate::words::{DescribedMessage as _, mining_event};
use synod_consensus_core::effects::Effect;
use synod_consensus_core::pow::{Body, Event as ProtocolEvent, Fault, Job, Message, Outcome, ProofOfWork};
use synod_consensus_core::protocol::{Input, Peer, Protocol};
use synod_consensus_core::time::Time;

/// The number of hashes that a simulated miner tries per scheduler event. Larger batches would distort the
/// timing: miners that start on a new tip together would finish together, and a lower difficulty would not
/// speed up blocks.
const HASHES: u64 = 1;
/// The minimum and maximum time between two client actions, in milliseconds.
const CLIENT_MS: (u64, u64) = (50, 1_500);

impl<L: Ledger> World<'_, L> {
    /// Starts a node and connects it to all its peers.
    pub(super) fn start(&mut self, node: usize) {
        let seed = self.random.next_u64();
        let now = self.scheduler.now();
        let wall = self.wall_clock(node);
        if self.nodes[node].run > 0 {
            self.trace
                .record_action(now, node, TraceKind::Restart, |_| "starts again from its disk".to_owned());
        }
        let config = self.config.clone();
        self.nodes[node].start(config, seed, now, wall);
        self.check_announced_block_survived(node);
        self.check_invalid_mark_survived(node);
        self.collect_ledger_reports(node);
        self.perform_effects(node);
        self.feed_queued_inputs(node);
        for peer in self.nodes[node].peers.clone() {
            self.feed(node, Input::Connected(peer));
            let other = peer.0 as usize;
            if other < self.nodes.len() && self.nodes[other].replica.is_some() {
                self.feed(other, Input::Connected(Peer(node as u64)));
            }
        }
    }

    pub(super) fn deliver(&mut self, from: u8, to: u8, run: u32, message: &Rc<Message>) {
        let now = self.scheduler.now();
        let index = usize::from(to);
        let paused = self.nodes.get(index).map_or(Time(0), |node| node.paused_until);
        if paused > now {
            let message = Rc::clone(message);
            return self.scheduler.schedule(paused, Event::Deliver { from, to, run, message });
        }
        let arrived = self.network.arrive(from.into(), index);
        self.trace.event(now, 1, index, u64::from(from) << 8 | u64::from(arrived));
        // Messages that a process sent before its restart were lost with its connections.
        let sender = self.nodes.get(usize::from(from));
        let is_of_another_life = sender.is_some_and(|node| node.run != run && node.replica.is_some());
        if !arrived || is_of_another_life {
            return;
        }
        self.trace.record_delivery(now, from.into(), index, |names| message.words(names));
        if index >= self.nodes.len() {
            return self.attacker_answers_request(from, message);
        }
        if self.nodes[index].replica.is_none() {
            return;
        }
        let peer = Peer(from.into());
        match ProofOfWork::check(&self.config, peer, Message::clone(message)) {
            Ok(message) => self.feed(index, Input::Message { from: peer, message }),
            Err(fault) => self.record_accusation(index, peer, &fault),
        }
    }

    pub(super) fn wake(&mut self, node: u8, run: u32) {
        let now = self.scheduler.now();
        let index = usize::from(node);
        let state = &mut self.nodes[index];
        if state.run != run || state.wake != Some(now) {
            return;
        }
        if state.paused_until > now {
            state.wake = Some(state.paused_until);
            return self.scheduler.schedule(state.paused_until, Event::Wake { node, run });
        }
        state.wake = None;
        self.trace.event(now, 2, index, 0);
        self.feed(index, Input::Wake);
    }

    /// Tries a few nonces, and schedules the next ones according to the miner's hash power.
    pub(super) fn mine(&mut self, node: u8, number: u64) {
        let now = self.scheduler.now();
        let index = usize::from(node);
        let is_over = self.is_mining_over();
        let state = &mut self.nodes[index];
        if state.search_number != number || is_over {
            return;
        }
        self.trace.event(now, 3, index, number);
        let Some(search) = &mut state.search else { return };
        let solved = grind(&mut search.block, search.nonce, HASHES as u32);
        search.nonce = search.nonce.wrapping_add(HASHES as u32);
        if let Some(body) = solved {
            state.search = None;
            self.facts.add(&body, true);
            self.trace.record_action(now, index, TraceKind::Other, |names| {
                format!("finds block {}", names.block_at(body.hash(), body.height()))
            });
            self.attacker_sends_wrong_body(&body);
            self.block_was_found();
            return self.feed(index, Input::Done(Outcome::Solved(body)));
        }
        self.schedule_mining(node);
    }

    /// Schedules the miner's next hash. Each miner hashes at fixed times, which are staggered among the miners. If a
    /// new template restarted the wait, a miner that is slower than its templates would never finish a hash.
    fn schedule_mining(&mut self, node: u8) {
        let state = &self.nodes[usize::from(node)];
        let now = self.scheduler.now();
        let period_us = HASHES * 1_000_000_000 / state.power.max(1);
        let phase_us = period_us * u64::from(node) / self.nodes.len() as u64;
        let at = now.plus_us(period_us - (now.0 + phase_us) % period_us);
        self.scheduler
            .schedule(at.max(state.paused_until), Event::Mine { node, search: state.search_number });
    }

    /// Handles the completion of a block log sync, and reports the synced blocks to the protocol.
    pub(super) fn synced(&mut self, node: u8, run: u32) {
        let now = self.scheduler.now();
        let index = usize::from(node);
        let state = &mut self.nodes[index];
        if state.run != run {
            return;
        }
        if state.paused_until > now {
            return self.scheduler.schedule(state.paused_until, Event::Synced { node, run });
        }
        self.trace.event(now, 4, index, 0);
        if !self.sync(index) {
            return;
        }
        let state = &mut self.nodes[index];
        let covered = state.syncing.take().unwrap_or(0);
        let durable: Vec<_> = state.written.drain(..covered).collect();
        self.begin_sync(index);
        for (position, block_hash) in durable {
            self.feed(index, Input::Executed { position, block_hash });
        }
    }

    pub(super) fn journal_synced(&mut self, node: u8, run: u32) {
        let index = usize::from(node);
        self.trace.event(self.scheduler.now(), 5, index, 0);
        let state = &mut self.nodes[index];
        if state.run != run {
            return;
        }
        let Some(replica) = &mut state.replica else { return };
        if state.is_full {
            let later = self.scheduler.now().plus_us(state.sync_us.max(100_000));
            return self.scheduler.schedule(later, Event::JournalSynced { node, run });
        }
        replica.durable(&state.journal.sync());
        self.perform_effects(index);
        self.feed_queued_inputs(index);
    }

    /// Gives a node one input, then handles all inputs that follow from it.
    pub(super) fn feed(&mut self, node: usize, input: NodeInput) {
        self.inputs.push_back(input);
        self.feed_queued_inputs(node);
    }

    /// Feeds a node its queued inputs, such as block templates that it has requested, until the queue is
    /// empty.
    fn feed_queued_inputs(&mut self, node: usize) {
        while let Some(input) = self.inputs.pop_front() {
            let now = self.scheduler.now();
            let wall = self.wall_clock(node);
            let Some(replica) = self.nodes[node].replica.as_mut() else { return self.inputs.clear() };
            replica.step(input, now, wall);
            self.perform_effects(node);
        }
    }

    fn perform_effects(&mut self, node: usize) {
        let now = self.scheduler.now();
        let state = &mut self.nodes[node];
        let Some(replica) = state.replica.as_mut() else { return };
        if let Some(frame) = replica.take_frame() {
            state.journal.write(frame);
            let event = Event::JournalSynced { node: node as u8, run: state.run };
            let sync_us = state.sync_us;
            self.scheduler.schedule(now.plus_us(sync_us), event);
            self.maybe_crash_during_sync(node, sync_us);
        }
        while let Some(effect) =
            self.nodes[node].replica.as_mut().and_then(synod_consensus_core::replica::Replica::next_effect)
        {
            self.perform_effect(node, effect);
        }
        if std::mem::take(&mut self.nodes[node].owes_event) {
            self.report_violation("A1", format!("node {node} reversed settled blocks without saying so"));
        }
        self.set_wake(node);
    }

    fn set_wake(&mut self, node: usize) {
        let state = &mut self.nodes[node];
        let Some(at) = state.replica.as_ref().and_then(synod_consensus_core::replica::Replica::wake_at)
        else {
            return;
        };
        let at = at.max(self.scheduler.now());
        if state.wake.is_none_or(|wake| wake > at) {
            state.wake = Some(at);
            self.scheduler.schedule(at, Event::Wake { node: node as u8, run: state.run });
        }
    }

    fn perform_effect(&mut self, node: usize, effect: Effect<ProofOfWork>) {
        match effect {
            Effect::Send { to, message } => {
                self.record_announcement(node, &message);
                self.transmit(node, to, &Rc::new(message));
            }
            Effect::Broadcast(message) => {
                self.record_announcement(node, &message);
                let message = Rc::new(message);
                for at in 0..self.nodes[node].peers.len() {
                    self.transmit(node, self.nodes[node].peers[at], &message);
                }
            }
            Effect::Append { position, block_hash, body, .. } => {
                let hash = block_hash.expect("proof of work knows its blocks before execution");
                self.append(node, position, hash, &body);
            }
            Effect::Rewind { block_hash, .. } => self.rewind(node, block_hash),
            Effect::Load { block_hash } => {
                let body = self.nodes[node].ledger.load(block_hash);
                self.inputs.push_back(Input::Loaded { block_hash, body });
            }
            Effect::Start(job) => self.start_job(node, job),
            Effect::Cancel => {
                self.nodes[node].search = None;
                self.nodes[node].search_number += 1;
            }
            Effect::Accuse { peer, fault } => self.record_accusation(node, peer, &fault),
            Effect::Tell(event) => self.handle_protocol_event(node, &event),
        }
    }

    pub(super) fn transmit(&mut self, from: usize, to: Peer, message: &Rc<Message>) {
        let now = self.scheduler.now();
        let to = to.0 as usize;
        for at in self.network.send(from, to, now, &mut self.random).into_iter().flatten() {
            let at = self.table_cell.as_ref().map_or(at, |cell| cell.arrival(from, to, at));
            self.schedule_delivery(from, to, at, Rc::clone(message));
        }
    }

    fn append(
        &mut self,
        node: usize,
        position: synod_types::Position,
        hash: BlockHash,
        body: &alloy_primitives::Bytes,
    ) {
        self.trace.event(self.scheduler.now(), 7, node, short(hash));
        self.trace.record_action(self.scheduler.now(), node, TraceKind::Decision, |names| {
            format!("makes {} its tip", names.block(hash))
        });
        let parent = self.facts.parent(hash);
        if parent != self.nodes[node].ledger.tip() {
            if self.facts.get(parent).is_none_or(|fact| fact.valid) {
                self.report_violation(
                    "A1",
                    format!("node {node} appends {hash}, whose parent is not the tip"),
                );
            }
            return;
        }
        match self.nodes[node].ledger.execute(hash, body) {
            Ok(()) => {
                self.check_executed(node, hash);
                self.note_settled(node, hash);
                self.collect_ledger_reports(node);
                if mutant!("sto-1-ack-before-sync") {
                    return self.inputs.push_back(Input::Executed { position, block_hash: hash });
                }
                self.nodes[node].written.push_back((position, hash));
                self.begin_sync(node);
            }
            Err(reason) => {
                self.check_rejected_block_is_invalid(node, hash);
                self.inputs.push_back(Input::Refused { block_hash: hash, reason: reason.to_string() });
            }
        }
    }

    /// Starts a sync of all blocks written so far, unless one is already running.
    fn begin_sync(&mut self, node: usize) {
        let state = &mut self.nodes[node];
        if state.syncing.is_none() && !state.written.is_empty() {
            state.syncing = Some(state.written.len());
            let event = Event::Synced { node: node as u8, run: state.run };
            let sync_us = state.sync_us;
            self.scheduler.schedule(self.scheduler.now().plus_us(sync_us), event);
            self.maybe_crash_during_sync(node, sync_us);
        }
    }

    fn rewind(&mut self, node: usize, to: BlockHash) {
        self.trace.event(self.scheduler.now(), 8, node, short(to));
        let before = self.nodes[node].ledger.tip();
        if let Err(reason) = self.nodes[node].ledger.rewind(to) {
            return self.report_violation("A1", format!("node {node} cannot rewind: {reason}"));
        }
        self.check_rewound(node, before, to);
        self.collect_ledger_reports(node);
    }

    /// Lets a simulated client submit a transaction to a random node, and schedules the next submission.
    pub(super) fn submit_client_transaction(&mut self) {
        let now = self.scheduler.now();
        let node = self.random.below(self.nodes.len() as u64) as usize;
        self.trace.event(now, 17, node, 0);
        let wall = self.wall_clock(node);
        if self.nodes[node].replica.is_some() && self.nodes[node].paused_until <= now {
            self.nodes[node].ledger.client(now, wall, &mut self.random);
            self.feed(node, Input::Demand { oldest_since: Some(now), turn_since: Some(now), bytes: 1 });
        }
        let wait = self.random.between(CLIENT_MS.0, CLIENT_MS.1);
        self.scheduler.schedule(now.plus_ms(wait), Event::Client);
    }

    fn start_job(&mut self, node: usize, job: Job) {
        match job {
            Job::Assemble { parent, height, bits, earliest } => {
                let time = UnixMillis(self.wall_clock(node).0.max(u64::from(earliest) * 1000));
                let template = Template { parent, height, bits, time, recipient: recipient(node) };
                let Some(block) = self.nodes[node].ledger.assemble(&template) else { return };
                let body = Body::from_block(&block);
                self.nodes[node].template = Some(block);
                self.inputs.push_back(Input::Done(Outcome::Assembled(body)));
            }
            Job::Search { .. } => {
                let Some(block) = self.nodes[node].template.take() else { return };
                let nonce = self.random.next_u64() as u32 >> 1;
                let state = &mut self.nodes[node];
                state.search = Some(super::node::Search { block, nonce });
                state.search_number += 1;
                self.schedule_mining(node as u8);
            }
        }
    }

    fn handle_protocol_event(&mut self, node: usize, event: &ProtocolEvent) {
        self.trace.record_action(self.scheduler.now(), node, TraceKind::Objection, |names| {
            mining_event(event, names)
        });
        match event {
            ProtocolEvent::Reorganised { depth, .. } => {
                self.count_coverage("reorg");
                if *depth >= 3 {
                    self.count_coverage("deep reorg");
                }
            }
            ProtocolEvent::SettledReversed { .. } => {
                self.nodes[node].owes_event = false;
                self.count_coverage("settled reversed");
            }
            ProtocolEvent::InvalidBlock { block_hash, .. } => {
                self.nodes[node].invalid_block = Some(*block_hash);
                self.count_coverage("block condemned");
            }
        }
    }

    pub(super) fn record_accusation(&mut self, node: usize, peer: Peer, fault: &Fault) {
        self.trace.record_action(self.scheduler.now(), node, TraceKind::Objection, |_| {
            format!("accuses {peer}: it {fault}")
        });
        let is_soft = matches!(fault, Fault::TimedOut(_) | Fault::EmptyPromise);
        if (peer.0 as usize) < self.nodes.len() && !is_soft {
            self.report_violation("A9", format!("node {node} accuses the honest node {peer}: {fault}"));
        }
        if *fault == Fault::Flood {
            self.count_coverage("flood found out");
        }
        self.count_coverage(if is_soft { "peer slow" } else { "attacker accused" });
    }

    /// Returns the true Unix time in milliseconds, without any node's clock error.
    pub(super) fn true_ms(&self) -> u64 {
        EPOCH_MS + self.scheduler.now().0 / 1000
    }
}
