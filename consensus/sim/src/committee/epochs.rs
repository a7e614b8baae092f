//! Begins and ends epochs as the node's driver does. A member that lost its disk returns with its next
//! incarnation (S-C4), all members continue under the new committee, and lagging members get the certificates
//! that they lack.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use synod_types::{Epoch, Height, Position, Slot};

use super::application::{Chain, Node};
use super::ordering::{Lies, Simulated};
use super::{Envelope, MessageOf, Packet, World};
use synod_consensus_core::committee::{
    Certificate, Committee, CommitteeMessage as _, CommitteeProtocol as _, EpochRecord, MemberIndex, Outcome,
};
use synod_consensus_core::protocol::{Input, Peer};
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;

/// The minimum time between two catch-up responses to a member that is in a different committee epoch, in
/// milliseconds.
const SHOWING_MS: u64 = 100;
/// The time between two rounds in which every process announces its epoch, in milliseconds.
const ANNOUNCE_EPOCH_MS: u64 = 1_000;

/// The incarnation (rejoin count) and epoch that a member's vote journal belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Memory {
    pub(super) incarnation: u32,
    /// The epoch of the journal's votes, or `None` if the member has not entered an epoch since it rejoined.
    pub(super) epoch: Option<Epoch>,
}

impl<C: Chain> World<C> {
    /// Reads from a node's disk which epoch it is in. Returns that epoch's committee, and whether the node
    /// already has the epoch's last block.
    pub(super) fn current_committee(
        &self,
        node: &C::Node,
        ends: &BTreeMap<Epoch, Certificate>,
    ) -> (Committee, bool) {
        let mut committee = self.committee.clone();
        for end in ends.values() {
            let height = end.statement.height;
            // A certificate is stored only after its block.
            let Some(incarnations) = node.epoch_end(height.0) else { break };
            committee = self.next_committee(&committee, height, &incarnations);
        }
        let tip = node.length();
        let has_ended = tip > committee.record().base.0 && node.epoch_end(tip).is_some();
        (committee, has_ended)
    }

    fn next_committee(&self, committee: &Committee, base: Height, incarnations: &[u32]) -> Committee {
        let epoch = Epoch(committee.epoch().0 + 1);
        let (ordering, model) = C::Ordering::in_epoch(self.seed, epoch);
        let ordering = ordering.to_owned();
        let mut record = EpochRecord { epoch, base, ordering, model, ..self.committee.record().clone() };
        record.members.truncate(C::Ordering::members_in(self.seed, epoch, self.committee.len()));
        for (member, incarnation) in record.members.iter_mut().zip(incarnations) {
            member.incarnation = *incarnation;
        }
        let mut known = self.committees.borrow_mut();
        if let Some(committee) = known.iter().find(|known| *known.record() == record) {
            return committee.clone();
        }
        let next = Committee::new(committee.genesis(), record).expect("enough of the first members");
        known.push(next.clone());
        next
    }

    /// Determines from a simulated node's disk which epoch it is in, and whether it may vote. Returns true if
    /// the node already has that epoch's last block.
    pub(super) fn load_epoch_from_disk(&mut self, at: usize) -> bool {
        let process = &self.processes[at];
        let (committee, has_ended) = self.current_committee(&process.node, &process.ends);
        let process = &mut self.processes[at];
        let epoch = committee.epoch();
        let incarnation =
            committee.record().members.get(usize::from(process.member.0)).map(|it| it.incarnation);
        let is_elsewhere = process.committee.epoch() != epoch;
        if is_elsewhere {
            process.sent = <C::Ordering as Simulated>::Sent::default();
            if let Some(liar) = &mut process.liar {
                liar.enter(committee.clone());
            }
        }
        process.committee = committee;
        let is_counted_on = |memory: &Memory| {
            Some(memory.incarnation) == incarnation && memory.epoch.is_none_or(|known| known <= epoch)
        };
        let Some(memory) = process.memory.as_mut().filter(|memory| is_counted_on(memory)) else {
            process.signer = None;
            // A member without a vote also starts each epoch with an empty journal, because the same ordering
            // may return later.
            if is_elsewhere
                && (incarnation.is_none() || process.memory.is_none_or(|memory| memory.epoch.is_none()))
            {
                process.node.forget_votes();
            }
            return has_ended;
        };
        process.signer = Some(process.voice.clone());
        if memory.epoch != Some(epoch) {
            let is_back = memory.epoch.is_none();
            memory.epoch = Some(epoch);
            process.node.forget_votes();
            if is_back {
                self.wiped = self.wiped.filter(|wiped| *wiped != at);
                self.count_coverage("member taken back");
            }
        }
        has_ended
    }

    /// Returns the position of the process's next block, or `None` if its epoch has ended.
    pub(super) fn next_position(&self, at: usize) -> Option<Position> {
        let process = &self.processes[at];
        let base = process.committee.record().base.0;
        let tip = process.node.length();
        let has_ended = tip > base && process.node.epoch_end(tip).is_some();
        let position = Position { epoch: process.committee.epoch(), slot: Slot(tip + 1 - base) };
        (!has_ended).then_some(position)
    }

    /// Notifies the protocol if the process's tip is the last block of the epoch.
    pub(super) fn notify_if_epoch_ended(&mut self, at: usize, position: Position) {
        let process = &self.processes[at];
        let Some(incarnations) = process.node.epoch_end(process.node.length()) else { return };
        let next = Epoch(position.epoch.0 + 1);
        if process.is_honest() && next > self.newest.0 {
            self.newest = (next, incarnations);
        }
        self.inputs.push_back((at, Input::Done(Outcome::Ended { position })));
    }

    /// Starts the next epoch at a process, once the current epoch's last block is certified and durable at
    /// that process.
    pub(super) fn start_next_epoch(&mut self, at: usize) {
        let process = &mut self.processes[at];
        // The messages of the last step must leave first. They wait for their records to be durable.
        let replica = process.replica.as_ref().filter(|replica| replica.sealed_steps() == 0);
        let machine = replica.map(Replica::protocol);
        let end = machine.and_then(|machine| machine.common().end_certificate());
        let Some(end) = end.cloned() else { return };
        if !process.written.is_empty() || process.fetching.is_some() {
            return self.report_violation("A1", format!("process {at} ends an epoch and still writes in it"));
        }
        process.ends.insert(end.statement.position.epoch, end);
        process.shown.clear();
        process.node.give_up_offers();
        process.replica = None;
        self.entered_at = self.scheduler.now();
        self.count_coverage("epoch begun");
        let was_member = self.processes[at].is_member();
        self.start(at);
        if self.processes[at].is_member() != was_member {
            self.count_coverage(if was_member { "member removed" } else { "member added" });
        }
    }

    /// Notifies the protocol if a peer that has announced a later epoch is a member of this one.
    pub(super) fn notify_of_later_epoch(&mut self, at: usize, from: Peer) {
        if self.processes[at].committee.member(from).is_some() {
            self.feed(at, Input::Done(Outcome::Superseded));
        }
    }

    /// Responds to a message from another epoch. A lagging sender gets the certificate that ended its epoch.
    /// If this process lags instead, it announces its own epoch.
    pub(super) fn handle_message_from_other_epoch(&mut self, at: usize, from: Peer, epoch: Epoch) {
        let now = self.scheduler.now();
        let process = &mut self.processes[at];
        let is_soon = process.shown.get(&from).is_some_and(|at| at.plus_ms(SHOWING_MS) > now);
        if is_soon || process.liar.is_some() {
            return;
        }
        let Some(member) = self.committee.member(from) else {
            return;
        };
        process.shown.insert(from, now);
        let (epoch, packet) = match process.ends.get(&epoch) {
            Some(end) => (epoch, Packet::Protocol(MessageOf::<C>::certified(end.clone()))),
            None => (process.committee.epoch(), Packet::Where),
        };
        let from = process.member.peer();
        let envelope = Rc::new(Envelope { from, epoch, packet, verdict: OnceCell::new() });
        self.post_to_member(at, member, &envelope);
    }

    /// Sends the newest certificate to a node that is not in this epoch's committee.
    pub(super) fn send_certificate_to_follower(&mut self, at: usize, to: Peer) {
        let process = &self.processes[at];
        if process.committee.member(to).is_some() {
            return;
        }
        let replica = process.replica.as_ref();
        let newest = replica.and_then(|replica| replica.protocol().common().newest_certificate().cloned());
        if let Some(certificate) = newest {
            self.transmit(at, to, Packet::Protocol(MessageOf::<C>::certified(certificate)));
        }
    }

    /// Makes every simulated node announce its epoch periodically, so that nodes left behind in an old epoch
    /// are noticed (GEN-8). Does nothing until the first epoch has ended.
    pub(super) fn announce_epochs_periodically(&mut self, now: Time) {
        let is_time = (now.0 / 1_000).is_multiple_of(ANNOUNCE_EPOCH_MS);
        if is_time && self.processes.iter().any(|process| !process.ends.is_empty()) {
            self.announce_epochs();
        }
    }

    /// Makes every running process announce its epoch to all members.
    pub(super) fn announce_epochs(&mut self) {
        for at in 0..self.processes.len() {
            if self.processes[at].replica.is_none() {
                continue;
            }
            for member in self.committee.indexes() {
                self.transmit(at, member.peer(), Packet::Where);
            }
        }
    }

    /// Simulates an operator who occasionally switches the consensus protocol, which requires a new epoch.
    /// The simulated ledger starts a new epoch only when a member rejoins, so the operator submits a rejoin
    /// for member 31, which does not exist.
    pub(super) fn maybe_switch_protocol(&mut self) {
        if !C::Ordering::SWITCHES || !self.is_submitting() || !self.random.chance(40_000) {
            return;
        }
        let epoch = self.newest.0;
        let nobody = MemberIndex(31);
        let before = self.newest.1.get(usize::from(nobody.0)).copied().unwrap_or(0);
        let Some(change) = self.chain.rejoin(nobody, epoch, before + 1) else { return };
        self.count_coverage("switch asked for");
        self.submit_transaction(&change);
    }

    /// Simulates an operator who asks the committee to readmit a member that has lost its vote journal. The
    /// request increments the member's incarnation (rejoin count).
    ///
    /// A real operator must query a quorum for the current incarnation. A single lagging member could report
    /// an old value, and the member would then reuse an incarnation whose votes it has forgotten.
    pub(super) fn request_rejoin(&mut self, at: usize) {
        if !self.is_submitting() || self.wiped != Some(at) {
            return;
        }
        let epoch = self.newest.0;
        let member = self.processes[at].member;
        let incarnation = self.newest.1[usize::from(member.0)] + 1;
        let Some(change) = self.chain.rejoin(member, epoch, incarnation) else { return };
        self.processes[at].memory = Some(Memory { incarnation, epoch: None });
        self.count_coverage("rejoin asked for");
        self.submit_transaction(&change);
    }
}
