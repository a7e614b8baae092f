//! Connects Fast Paxos to [`crate::committee`]: handles inputs, retransmits messages until they get a
//! response (GEN-8), and replays the vote journal (GEN-13).

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::Slot;

use super::messages::{Message, Record, Vote};
use super::quorums::Quorums;
use super::status::RoundStatistics;
use super::{Common, Config, Cx, FastPaxos, FastRound};
use crate::ballots::leadership::LeaderElection;
use crate::ballots::{BallotProtocol as _, ElectionMessage};
use crate::committee::fault::check_digest;
use crate::committee::rules::Rules;
use crate::committee::{Fault, FaultModel, History, MemberIndex, Payload, Pickup};
use crate::protocol::{Peer, Status};
use crate::time::Time;

impl Rules for FastPaxos {
    const NAME: &'static str = "fast-paxos";
    const MODEL: FaultModel = FaultModel::Crash;
    type Message = Message;
    type Record = Record;

    fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
        let committee = &config.committee;
        match message {
            Message::Probe { ballot }
            | Message::Prepare { ballot, .. }
            | Message::Any { ballot, .. }
            | Message::AnyUncoordinated { ballot, .. }
            | Message::Heartbeat { ballot } => ballot.check_owned_by(from, committee),
            Message::Accept { vote, body } => {
                vote.round.ballot.check_owned_by(from, committee)?;
                if !vote.round.is_classic {
                    return Err(Fault::malformed("proposal", "its round is fast"));
                }
                check_digest(vote.digest, body.as_ref())
            }
            Message::Willing { ballot } | Message::Following { ballot } => ballot.check(committee),
            Message::Voted(vote) => vote.round.ballot.check(committee),
            Message::Refused { ballot, promised } => {
                ballot.check(committee)?;
                promised.check(committee)
            }
            Message::Promise(promise) => promise.check(committee),
            Message::Propose { .. }
            | Message::Chosen { .. }
            | Message::AskBody { .. }
            | Message::Body(_)
            | Message::Attestation(_)
            | Message::Certified(_)
            | Message::Standing(_) => Ok(()),
        }
    }

    /// True if the message may be sent before the vote journal is synced. This holds for requests, heartbeats
    /// and independently verifiable data, but not for votes. It also holds for proposals: the leader's ballot
    /// is already durable and is never reused, so a restarted leader cannot contradict them.
    fn is_promise_free(message: &Message) -> bool {
        matches!(
            message,
            Message::Probe { .. }
                | Message::Willing { .. }
                | Message::Any { .. }
                | Message::AnyUncoordinated { .. }
                | Message::Propose { .. }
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
        let others = common.config.committee.indexes().filter(|member| Some(*member) != common.me());
        let mut machine = Self {
            heard: others.map(|member| (member, Some(cx.now()))).collect(),
            quorums: Quorums::of(&common.config.committee),
            leadership: LeaderElection::new(&common, cx.now()),
            open: None,
            is_member_missing: false,
            fast_rounds_resume_at: (Slot(0), Time(0)),
            collision_score: 0,
            competing_proposal_at: None,
            slots: BTreeMap::new(),
            pickup: Pickup::default(),
            statistics: RoundStatistics::default(),
            common,
        };
        let is_restart = !records.is_empty();
        for record in records {
            machine.replay_record(record, cx);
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
        let promised = Record::Promised(self.leadership.promised());
        let bodies = self.common.bodies.payloads_for_compaction(self.common.executed_and_certified());
        let bodies = bodies.map(|(slot, payload)| Record::Body { slot, payload });
        let open = self.slots.range(Slot(self.common.attestations.certified_slot().0 + 1)..);
        let votes = open.filter_map(|(_, state)| state.voted).map(Record::Voted);
        stable.into_iter().chain([promised]).chain(bodies).chain(votes).collect()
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
        self.heard.entry(from).and_modify(|heard| *heard = Some(cx.now()));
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
            Message::Any { ballot, from: first } => {
                self.on_any(from, FastRound { ballot, from: first, is_coordinated: true }, cx);
            }
            Message::AnyUncoordinated { ballot, from: first } => {
                self.on_any(from, FastRound { ballot, from: first, is_coordinated: false }, cx);
            }
            Message::Propose { slot, body } => {
                self.competing_proposal_at = Some(cx.now());
                self.on_propose(slot, body, cx);
            }
            Message::Accept { vote, body } => self.on_accept(from, vote, body, cx),
            Message::Voted(vote) => self.on_voted(from, vote, cx),
            Message::Heartbeat { ballot } => self.on_election(from, ElectionMessage::Heartbeat(ballot), cx),
            Message::Following { ballot } => self.on_election(from, ElectionMessage::Following(ballot), cx),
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
        self.propose(payload, cx);
    }

    fn on_blocks_stored(&mut self, _: bool, cx: &mut Cx<'_>) {
        self.leadership.reset_election_back_off();
        self.on_new_certificate(cx);
        self.deliver(cx);
    }

    /// Drops slots and payloads that no member needs any more.
    fn on_new_certificate(&mut self, _: &mut Cx<'_>) {
        let floor = self.common.prune_floor();
        self.slots = self.slots.split_off(&Slot(floor.0 + 1));
        self.common.prune(self.common.executed_and_certified(), floor);
    }

    fn on_link(&mut self, peer: Peer, is_there: bool, cx: &mut Cx<'_>) {
        if let Some(member) = self.common.config.committee.member(peer) {
            self.heard.entry(member).and_modify(|heard| *heard = is_there.then(|| cx.now()));
        }
        self.is_member_missing = !is_there;
    }

    fn after_input(&mut self, cx: &mut Cx<'_>) {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut votes = open.filter_map(|(_, state)| state.voted);
        let is_open = votes.any(|vote| Some(vote.round.ballot) == self.leadership.leader());
        self.common.progress.note_undecided_proposals(is_open, cx.now());
        self.report_pickup_delay(cx);
        let Some(slot) = self.slot_to_propose(cx.now()) else { return };
        self.common.in_flight.is_one_at_a_time = self.is_fast_round_open(slot);
        if !self.is_fast_round_open(slot) {
            return self.common.request_payload_as_leader(slot, cx);
        }
        self.common.request_payload(slot, cx);
        if self.leadership.leading_ballot().is_some() {
            self.common.request_heartbeat(slot, cx);
        }
    }

    fn proposer(&self) -> Option<MemberIndex> {
        let leader =
            self.leadership.leader().filter(|ballot| self.open.is_none_or(|open| open.ballot != *ballot));
        leader.map(|ballot| ballot.member)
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
            || open.any(|(slot, _)| !common.is_past_epoch_end(*slot))
    }

    /// Returns the messages to retransmit. They include this member's votes, and its proposals as leader, for
    /// up to `Limits::in_flight` slots that are not final yet. Slots that this member has decided are
    /// included, because other members may still lack votes for them.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        let query = self.retry_election(to, cx);
        let mut messages = vec![Message::Standing(self.common.sync_status())];
        messages.extend(query);
        let ballot = self.leadership.leading_ballot();
        let is_ours = |vote: &Vote| Some(vote.round.ballot) == ballot;
        let open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        for (_, state) in open.take(self.common.limits().in_flight as usize) {
            let proposed = state.proposed.filter(is_ours);
            messages.extend(proposed.map(|vote| Message::Accept { vote, body: None }));
            messages.extend(state.voted.map(Message::Voted));
        }
        messages
    }

    /// Returns the members that voted for the payload, and therefore should have it.
    fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let states = self.common.bodies.slots_waiting_for(digest).filter_map(|slot| self.slots.get(&slot));
        let votes = states.flat_map(|state| &state.votes).filter(|(_, vote)| vote.digest == Some(digest));
        votes.map(|(member, _)| *member).collect()
    }
}

impl FastPaxos {
    fn replay_record(&mut self, record: Record, cx: &Cx<'_>) {
        match record {
            Record::Promised(ballot) => self.leadership.restore_promise(ballot),
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Voted(vote) => {
                self.leadership.restore_promise(vote.round.ballot);
                if let Some(digest) = vote.digest {
                    self.common.bodies.retain_through(digest, vote.slot);
                }
                let me = self.common.me();
                let state = self.slot(vote.slot, cx);
                state.voted = Some(vote);
                state.votes.extend(me.map(|me| (me, vote)));
            }
            Record::Stable(certificate) => drop(self.common.attestations.store_if_newer(&certificate)),
        }
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.common.persist(record, cx);
    }
}
