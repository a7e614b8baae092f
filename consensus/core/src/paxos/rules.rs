//! Connects Multi-Paxos to [`crate::committee`]: handles inputs, retransmits unacknowledged messages (GEN-8),
//! and writes and replays the vote journal (GEN-13).
//!
//! A leader restarts as a follower, because its ballot must not be used again (MPX-1).

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::Slot;

use super::messages::{Ballot, Message, Record, Vote};
use super::{Common, Config, Cx, Paxos, SlotState};
use crate::ballots::leadership::LeaderElection;
use crate::ballots::{BallotProtocol as _, ElectionMessage};
use crate::committee::fault::check_digest;
use crate::committee::rules::Rules;
use crate::committee::{Fault, FaultModel, History, MemberIndex, Payload};
use crate::protocol::{Peer, Status};
use crate::time::Time;

impl Rules for Paxos {
    const NAME: &'static str = "paxos";
    const MODEL: FaultModel = FaultModel::Crash;
    type Message = Message;
    type Record = Record;

    fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
        let committee = &config.committee;
        match message {
            Message::Probe { ballot }
            | Message::Prepare { ballot, .. }
            | Message::Heartbeat { ballot }
            | Message::Commit { ballot, .. } => ballot.check_owned_by(from, committee),
            // Only a ballot's owner may propose in it, or the ballot could have two values for one slot.
            Message::Accept { vote, body } => {
                vote.ballot.check_owned_by(from, committee)?;
                check_digest(vote.digest, body.as_ref())
            }
            Message::Willing { ballot } | Message::Following { ballot } => ballot.check(committee),
            Message::Accepted(vote) => vote.ballot.check(committee),
            Message::Refused { ballot, promised } => {
                ballot.check(committee)?;
                promised.check(committee)
            }
            Message::Promise(promise) => promise.check(committee),
            Message::Chosen { .. }
            | Message::AskBody { .. }
            | Message::Body(_)
            | Message::Attestation(_)
            | Message::Certified(_)
            | Message::Standing(_) => Ok(()),
        }
    }

    /// True if the message may be sent before the vote journal is synced. This holds for requests, heartbeats
    /// and independently verifiable data. It also holds for proposals: the leader's ballot is already durable
    /// and is never reused, so a restarted leader cannot contradict them.
    ///
    /// COMMIT must wait for the sync, because the decision may count the leader's own vote.
    fn is_promise_free(message: &Message) -> bool {
        matches!(
            message,
            Message::Probe { .. }
                | Message::Willing { .. }
                | Message::Accept { .. }
                | Message::Heartbeat { .. }
                | Message::Following { .. }
                | Message::AskBody { .. }
                | Message::Body(_)
                | Message::Standing(_)
                | Message::Certified(_)
        )
    }

    fn start(config: Config, records: Vec<Record>, history: &History, cx: &mut Cx<'_>) -> Self {
        let common = Common::new(config, history, cx.now());
        let mut machine = Self {
            leadership: LeaderElection::new(&common, cx.now()),
            commit: (Ballot::default(), Slot(0)),
            announced: history.executed,
            slots: BTreeMap::new(),
            common,
        };
        let is_restart = !records.is_empty();
        for record in records {
            machine.replay_record(record);
        }
        // Another member probably leads by now, unless there is no other member.
        if is_restart && machine.common.config.committee.len() > 1 {
            machine.leadership.restart_leader_timeout(&machine.common, cx);
        }
        machine.common.attest_uncertified_blocks(history, cx);
        machine.on_new_certificate(cx);
        machine
    }

    /// Returns the records for a compacted journal. The newest block certificate replaces the votes in the
    /// slots that it covers.
    fn compacted_records(&mut self) -> Vec<Record> {
        let stable = self.common.attestations.newest_certificate().cloned().map(Record::Stable);
        // The promise and the votes above the certificate must survive compaction, because later leaders rely
        // on them.
        let promised = Record::Promised(self.leadership.promised());
        let bodies = self.common.bodies.payloads_for_compaction(self.common.executed_and_certified());
        let bodies = bodies.map(|(slot, payload)| Record::Body { slot, payload });
        let open = self.slots.range(Slot(self.common.attestations.certified_slot().0 + 1)..);
        let accepted = open.filter_map(|(_, state)| state.accepted).map(Record::Accepted);
        stable.into_iter().chain([promised]).chain(bodies).chain(accepted).collect()
    }

    fn common(&self) -> &Common {
        &self.common
    }

    fn common_mut(&mut self) -> &mut Common {
        &mut self.common
    }

    fn slots(&self) -> usize {
        self.slots.len()
    }

    fn describe(&self) -> Status {
        self.describe()
    }

    fn handle_message(&mut self, from: MemberIndex, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Probe { ballot } => self.on_election(from, ElectionMessage::Probe(ballot), cx),
            Message::Willing { ballot } => self.on_election(from, ElectionMessage::Willing(ballot), cx),
            Message::Prepare { ballot, from: first } => {
                self.on_election(from, ElectionMessage::Prepare { ballot, from: first }, cx);
            }
            Message::Promise(promise) => self.on_promise(from, promise, cx),
            Message::Refused { ballot, promised } => {
                self.on_election(from, ElectionMessage::Refused { ballot, promised }, cx);
            }
            Message::Accept { vote, body } => self.on_accept(from, vote, body, cx),
            Message::Accepted(vote) => self.on_accepted(from, vote, cx),
            Message::Heartbeat { ballot } => self.on_election(from, ElectionMessage::Heartbeat(ballot), cx),
            Message::Following { ballot } => self.on_election(from, ElectionMessage::Following(ballot), cx),
            Message::Commit { ballot, through } => self.on_commit(from, ballot, through, cx),
            Message::Chosen { slot, digest } => self.record_chosen(slot, digest, cx),
            Message::AskBody { digest } => self.common.serve_body(digest, from.peer(), cx),
            Message::Body(body) => {
                let unblocked = self.common.bodies.hold_if_requested(body);
                self.resume_slots(unblocked, cx);
            }
            Message::Attestation(attestation) => self.count_attestation(attestation, cx),
            Message::Certified(certificate) => self.adopt_certificate(certificate, cx),
            Message::Standing(sync_status) => self.on_status(from, sync_status, cx),
        }
    }

    fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let slot = self.common.proposing.next;
        let digest = payload.digest();
        // This member may have lost the lead, or run out of window, while the payload was being built.
        // Abandoning the payload returns its transactions to the mempool.
        let ballot = match self.proposing_ballot() {
            Some(ballot) if self.common.may_propose_at(slot) => ballot,
            _ => return self.common.abandon_payloads([digest], cx),
        };
        // The slot is used up at once, so that this ballot never proposes a second value for it.
        self.common.proposing.next = Slot(slot.0 + 1);
        let unblocked = self.common.record_own_proposal(&payload, slot, cx);
        self.propose_vote(Vote { ballot, slot, digest: Some(digest) }, Some(payload), cx);
        self.resume_slots(unblocked, cx);
    }

    fn on_blocks_stored(&mut self, has_new_certificate: bool, cx: &mut Cx<'_>) {
        self.leadership.reset_election_back_off();
        if has_new_certificate {
            self.on_new_certificate(cx);
        }
        self.prune_old_slots();
        self.deliver(cx);
    }

    /// Drops old state after a new block certificate, and moves the next proposal above the certified slot.
    fn on_new_certificate(&mut self, _: &mut Cx<'_>) {
        self.prune_old_slots();
        let next = Slot(self.common.certified_slot().0 + 1);
        self.common.proposing.next = self.common.proposing.next.max(next);
    }

    fn after_input(&mut self, cx: &mut Cx<'_>) {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut votes = open.filter_map(|(_, state)| state.received);
        let is_open = votes.any(|vote| Some(vote.ballot) == self.leadership.leader());
        self.common.progress.note_undecided_proposals(is_open, cx.now());
        if self.proposing_ballot().is_some() {
            self.common.request_payload_as_leader(self.common.proposing.next, cx);
        }
        self.announce_commit(cx);
    }

    fn proposer(&self) -> Option<MemberIndex> {
        self.leadership.leader().map(|ballot| ballot.member)
    }

    fn deadline(&self) -> Option<Time> {
        self.leadership.deadline(&self.common)
    }

    fn on_wake(&mut self, cx: &mut Cx<'_>) {
        self.on_election_timer(cx);
    }

    fn is_pending(&self) -> bool {
        let common = &self.common;
        let mut open = self.slots.range(Slot(common.delivered.0 + 1)..);
        self.leadership.is_candidate()
            || common.is_lagging()
            || common.has_undelivered_decision()
            || (self.commit.1 > common.delivered && common.ended_at.is_none())
            || open.any(|(slot, state)| state.received.is_some() && !common.is_past_epoch_end(*slot))
    }

    /// Returns the messages to retransmit. The leader's undecided proposals are included unless they were
    /// sent only recently.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        let query = self.retry_election(to, cx);
        let mut messages = vec![Message::Standing(self.common.sync_status())];
        messages.extend(query);
        if let Some(ballot) = self.leadership.leading_ballot() {
            messages.push(Message::Heartbeat { ballot });
            let limits = self.common.limits();
            let age_ms = if to.is_some() { 0 } else { limits.base_timeout_ms / 8 };
            let is_old =
                |state: &SlotState| state.proposed_at.is_some_and(|at| cx.now().ms_since(at) >= age_ms);
            let old = self.open_proposals().filter(|(state, _)| is_old(state));
            let to_resend = old.take(limits.in_flight.max(limits.window) as usize);
            messages.extend(to_resend.map(|(_, vote)| Message::Accept { vote, body: None }));
        }
        messages
    }

    /// Returns the leaders that proposed the payload, and therefore should have it.
    fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let states = self.common.bodies.slots_waiting_for(digest).filter_map(|slot| self.slots.get(&slot));
        let proposers = states.filter_map(|state| state.received.map(|received| received.ballot.member));
        let mut holders: Vec<MemberIndex> = proposers.collect();
        holders.dedup();
        holders
    }
}

impl Paxos {
    fn replay_record(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => self.leadership.restore_promise(ballot),
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Accepted(vote) => {
                // A vote implies a promise for its ballot.
                self.leadership.restore_promise(vote.ballot);
                if let Some(digest) = vote.digest {
                    self.common.bodies.retain_through(digest, vote.slot);
                }
                let state = self.slots.entry(vote.slot).or_default();
                state.accepted = Some(vote);
                state.received = Some(vote);
            }
            Record::Stable(certificate) => drop(self.common.attestations.store_if_newer(&certificate)),
        }
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.common.persist(record, cx);
    }

    fn prune_old_slots(&mut self) {
        let floor = self.common.prune_floor();
        self.slots = self.slots.split_off(&Slot(floor.0 + 1));
        self.common.prune(self.common.executed_and_certified(), floor);
    }
}
