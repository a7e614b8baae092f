//! Connects EPaxos to [`crate::committee`]: handles inputs, and retransmits messages until they get a
//! response (GEN-8).

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use super::messages::{Cut, Id, Kind, Message, Phase, Record};
use super::quorums::Quorums;
use super::status::InstanceStatistics;
use super::{Common, Config, Cx, EPaxos, InstanceState, check};
use crate::committee::rules::Rules;
use crate::committee::{Fault, FaultModel, History, MemberIndex, Payload, Pickup};
use crate::protocol::{Peer, Status};
use crate::time::Time;

/// The maximum number of instances in one `Ask` request.
const INSTANCES_PER_REQUEST: usize = 64;

impl Rules for EPaxos {
    const NAME: &'static str = "epaxos";
    const MODEL: FaultModel = FaultModel::Crash;
    type Message = Message;
    type Record = Record;

    fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
        check::check(&config.committee, from, message)
    }

    /// True for requests and self-certifying messages, which may be sent before the journal is synced. A
    /// proposal must wait like a vote, because after a power failure the coordinator must remember what it
    /// proposed and committed.
    fn is_promise_free(message: &Message) -> bool {
        matches!(
            message,
            Message::Ask(_)
                | Message::AskCut { .. }
                | Message::AskBody { .. }
                | Message::Body(_)
                | Message::Standing(_)
                | Message::Certified(_)
        )
    }

    fn start(config: Config, records: Vec<Record>, history: &History, cx: &mut Cx<'_>) -> Self {
        let mut common = Common::new(config, history, cx.now());
        common.group_ends = Some(BTreeSet::new());
        let quorums = Quorums::of(&common.config.committee);
        let first = Cut::start(quorums.members);
        let mut machine = Self {
            common,
            quorums,
            open: BTreeMap::new(),
            cuts: BTreeMap::from([(first.last(), first)]),
            ahead: None,
            links: BTreeMap::new(),
            started: cx.now(),
            now: cx.now(),
            pickup: Pickup::default(),
            broken_at: None,
            last_sealer: None,
            unsealed_since: None,
            needs_execution_check: true,
            failed: 0,
            next_back_off_at: cx.now(),
            statistics: InstanceStatistics::default(),
        };
        for record in records {
            machine.replay_record(record, cx);
        }
        machine.resume_after_restart(cx);
        machine.common.attest_uncertified_blocks(history, cx);
        machine.on_new_certificate(cx);
        machine
    }

    /// Returns the records for a compacted vote journal. Transaction batches come first, because replaying a
    /// later `Cut` record assigns log slots to batches that must already be loaded.
    fn compacted_records(&mut self) -> Vec<Record> {
        let stable = self.common.attestations.newest_certificate().cloned().map(Record::Stable);
        let bodies = self.common.bodies.payloads_for_compaction(self.common.executed_and_certified());
        let bodies = bodies.map(|(slot, payload)| Record::Body { slot, payload });
        let cuts = self.cuts.values().cloned().map(Record::Cut);
        let open = self.open.iter().map(|(id, instance)| (*id, instance.state.clone()));
        let open = open.map(|(id, state)| Record::Instance { id, state });
        stable.into_iter().chain(bodies).chain(cuts).chain(open).collect()
    }

    fn common(&self) -> &Common {
        &self.common
    }

    fn common_mut(&mut self) -> &mut Common {
        &mut self.common
    }

    /// Returns a measure of this member's memory use, which must stay bounded. It is the larger of two
    /// counts: the most unexecuted instances of one proposer and kind, and the retained cuts (decided groups
    /// of blocks).
    fn slots(&self) -> usize {
        let mut rows: BTreeMap<_, usize> = BTreeMap::new();
        for id in self.open.keys() {
            *rows.entry((id.kind, id.at.member)).or_default() += 1;
        }
        rows.into_values().max().unwrap_or(0).max(self.cuts.len())
    }

    fn describe(&self) -> Status {
        self.describe()
    }

    fn handle_message(&mut self, from: MemberIndex, message: Message, cx: &mut Cx<'_>) {
        // A message may overtake the report of its connection.
        self.links.entry(from).or_insert(true);
        match message {
            Message::Attestation(attestation) => self.count_attestation(attestation, cx),
            Message::Certified(certificate) => self.adopt_certificate(certificate, cx),
            // A node without a vote follows the certificates.
            _ if !self.common.is_voter() => {}
            Message::PreAccept { id, initial, body } => self.on_pre_accept(from, id, initial, body, cx),
            Message::PreAccepted { id, deps } => self.on_pre_accepted(from, id, deps, cx),
            Message::Accept { id, ballot, value } => self.on_accept(from, id, ballot, value, cx),
            Message::Accepted { id, ballot } => self.on_accepted(from, id, ballot, cx),
            Message::Commit { id, value } => self.on_commit(id, value, cx),
            Message::Recover { id, ballot } => self.on_recover(from, id, ballot, cx),
            Message::Report { id, ballot, state } => self.on_report(from, id, ballot, state, cx),
            Message::Refused { id, promised } => self.on_refused(id, promised, cx),
            Message::Ask(ids) => self.on_ask(from, &ids[..ids.len().min(INSTANCES_PER_REQUEST)], cx),
            Message::AskCut { last } => self.send_cuts(from.peer(), last, cx),
            Message::Cut(cut) => self.on_cut(cut, cx),
            Message::AskBody { digest } => self.common.serve_body(digest, from.peer(), cx),
            Message::Body(body) => {
                self.store_payload(body, cx);
                self.resume_recoveries(cx);
            }
            Message::Standing(sync_status) => self.on_status(from, sync_status, cx),
        }
    }

    fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        self.propose(payload, cx);
    }

    fn on_blocks_stored(&mut self, _: bool, cx: &mut Cx<'_>) {
        self.on_new_certificate(cx);
        if let Some(ahead) = self.ahead.take() {
            self.on_cut(ahead, cx);
        }
        if self.lacks_current_cut() {
            cx.broadcast(Message::AskCut { last: self.common.delivered });
        }
        self.needs_execution_check = true;
    }

    /// Prunes old transaction batches and the records of their order, once their blocks are final and no
    /// longer retained for lagging members.
    fn on_new_certificate(&mut self, _: &mut Cx<'_>) {
        let floor = self.common.prune_floor();
        let newest = self.newest_cut().last();
        self.cuts = self.cuts.split_off(&floor.min(newest));
        self.common.prune(self.common.executed_and_certified(), floor);
    }

    fn on_link(&mut self, peer: Peer, is_there: bool, cx: &mut Cx<'_>) {
        self.on_link(peer, is_there, cx);
    }

    fn after_input(&mut self, cx: &mut Cx<'_>) {
        self.now = cx.now();
        self.execute_committed_seals(cx);
        self.report_pickup_delay(cx);
        if self.may_propose() {
            let next = Slot(self.common.delivered.0 + 1 + self.own_unexecuted_count(Kind::Payload) as u64);
            self.common.request_payload_expecting(next, self.expected_slot(), cx);
            match self.first_connected_member(cx.now()).filter(|lowest| Some(*lowest) != self.common.me()) {
                None => self.common.request_heartbeat(next, cx),
                Some(lowest) => self.common.request_heartbeat_for(lowest, next, cx),
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        if !self.may_coordinate() {
            return None;
        }
        let recoveries = self.open.values().filter_map(InstanceState::recovery_due_at);
        recoveries.chain(self.seal_waits_until(self.now)).min()
    }

    /// Starts recovery of overdue instances, and schedules a check of whether this member should propose the
    /// next group of blocks.
    fn on_wake(&mut self, cx: &mut Cx<'_>) {
        self.needs_execution_check = true;
        self.recover_overdue_instances(cx);
    }

    /// Returns the connected members. Requesting a payload from a disconnected member would waste a
    /// retransmission interval.
    fn payload_holders(&self, _: B256) -> Vec<MemberIndex> {
        self.common
            .config
            .committee
            .indexes()
            .filter(|member| !self.is_disconnected(*member, self.now))
            .collect()
    }

    fn is_pending(&self) -> bool {
        let is_open = self.lacks_current_cut() || self.ahead.is_some() || !self.open.is_empty();
        self.common.is_lagging()
            || self.common.has_undelivered_decision()
            || (is_open && self.common.ended_at.is_none())
    }

    /// Resends the requests of open instances to the members that have not responded, and returns the other
    /// messages to retransmit.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        let me = self.common.me();
        for (id, instance) in &self.open {
            let Some((message, responded)) = instance.outstanding_request(*id) else { continue };
            let others = self.common.config.committee.indexes().filter(|member| Some(*member) != me);
            let others = others.filter(|member| to.is_none_or(|to| to == member.peer()));
            for member in others.filter(|member| !responded.contains(member)) {
                cx.send(member.peer(), message.clone());
            }
        }
        let mut messages = vec![Message::Standing(self.common.sync_status())];
        let is_unknown =
            |instance: &InstanceState| instance.lead.is_none() && instance.state.phase != Phase::Committed;
        let unknown = self.open.iter().filter(|(_, instance)| is_unknown(instance)).map(|(id, _)| *id);
        let unknown: Vec<Id> = unknown.take(INSTANCES_PER_REQUEST).collect();
        if !unknown.is_empty() {
            messages.push(Message::Ask(unknown));
        }
        if self.lacks_current_cut() || self.ahead.is_some() {
            messages.push(Message::AskCut { last: self.newest_cut().last().max(self.common.delivered) });
        }
        messages
    }

    /// Moves instances whose responses are overdue to the slow path, and retransmits pending messages.
    fn on_retransmission_due(&mut self, cx: &mut Cx<'_>) {
        // Between distant continents, a response takes a quarter of a second.
        let now = cx.now();
        let late_ms = self.common.limits().base_timeout_ms * 5 / 8;
        let late = self.open.iter().filter(|(_, instance)| now.ms_since(instance.since) >= late_ms);
        for id in late.map(|(id, _)| *id).collect::<Vec<Id>>() {
            self.choose_fast_or_slow_path(id, true, cx);
        }
        self.retransmit(None, cx);
    }
}
