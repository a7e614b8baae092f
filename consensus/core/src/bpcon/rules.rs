//! Connects BPCon to [`crate::committee`]: handles inputs, and retransmits messages until they get a response
//! (GEN-8, BPX-7).
//!
//! Members retransmit their votes and attestations to the primary. They also report their progress to a
//! random member, in case the primary does not respond. After half a timeout without a response, they
//! retransmit to all members. Every member then collects acceptances and attestations, so a primary gains
//! nothing by withholding certificates.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Ballot, Choice, Message, Phase, Record, Vote};
use super::{Bpcon, Common, Config, Cx, check, config};
use crate::committee::rules::Rules;
use crate::committee::{Fault, FaultModel, History, MemberIndex, Payload};
use crate::protocol::{Peer, Status};
use crate::time::Time;
use crate::views::complaints::ComplaintTracker;
use crate::views::timers::ViewTimers;

impl Rules for Bpcon {
    const NAME: &'static str = "bpcon";
    const MODEL: FaultModel = FaultModel::Byzantine;
    type Message = Message;
    type Record = Record;

    fn configure(config: Config) -> Config {
        let fits = config::max_open_slots(config.committee.quorum());
        config.with_window_up_to(fits)
    }

    fn awaits(config: &Config, message: &Message) -> bool {
        check::is_worth_verifying(config, message)
    }

    fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
        check::check(config, from, message)
    }

    /// True for requests and self-certifying messages, which may be sent before the journal is synced. Proofs
    /// and commit certificates must wait for the sync, because they may contain this member's own vote.
    fn is_promise_free(message: &Message) -> bool {
        matches!(
            message,
            Message::AskBody { .. }
                | Message::Body(_)
                | Message::Standing(_)
                | Message::Certified(_)
                | Message::Complaint(_)
        )
    }

    fn start(config: Config, records: Vec<Record>, history: &History, cx: &mut Cx<'_>) -> Self {
        let mut machine = Self {
            common: Common::new(config, history, cx.now()),
            ballot: Ballot(0),
            is_active: true,
            begun: None,
            last_carried_slot: Slot(0),
            slots: BTreeMap::new(),
            promises: BTreeMap::new(),
            timers: ViewTimers::new(cx.now()),
            complaints: ComplaintTracker::default(),
            settled_at: cx.now(),
            proof_sent_at: BTreeMap::new(),
            durable_checkpoint: Slot(0),
        };
        machine.common.collector = Some(machine.primary());
        for record in records {
            machine.replay_record(record);
        }
        machine.durable_checkpoint = machine.common.certified_slot();
        machine.common.attest_uncertified_blocks(history, cx);
        let next = Slot(machine.common.executed.0 + 1);
        machine.common.proposing.next = machine.common.proposing.next.max(next);
        machine.prune_old_slots();
        machine.restore_votes();
        machine.retry_delayed_proposals(cx);
        machine.common.publish_horizon();
        machine
    }

    fn compacted_records(&mut self) -> Vec<Record> {
        self.durable_checkpoint = self.common.certified_slot();
        let stable = self.common.attestations.newest_certificate().cloned().map(Record::Stable);
        let begun = self.begun.as_ref().map(|begun| begun.view);
        let own = self.common.me().and_then(|me| self.promises.get(&me));
        let own = own.filter(|own| begun.is_none_or(|begun| own.view() > begun)).cloned();
        // An executed block without a certificate may have to be proposed again, and this may be its last copy.
        let bodies = self.common.bodies.payloads_for_compaction(self.common.executed_and_certified());
        let mut records: Vec<Record> = stable
            .into_iter()
            .chain(self.begun.clone().map(Record::NewBallot))
            .chain(own.map(Record::Promised))
            .chain(bodies.map(|(slot, payload)| Record::Body { slot, payload }))
            .collect();
        for (_, state) in self.slots.range(Slot(self.common.certified_slot().0 + 1)..) {
            records.extend(state.echoed.map(Record::Echoed));
            records.extend(state.accepted.clone().map(Record::Accepted));
        }
        records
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
            Message::PrePrepare { vote, body } => self.on_pre_prepare(vote, body, cx),
            Message::Echo(vote) => self.on_echo(vote, cx),
            Message::Prepare(proof) => self.on_prepare(from, proof, cx),
            Message::Accepted(vote) => self.on_accepted(vote, cx),
            Message::Committed(decision) => self.decide(decision, cx),
            Message::Attestation(attestation) => self.count_attestation(attestation, cx),
            Message::Promise(promise) => self.on_promise(promise, cx),
            Message::NewBallot(new_ballot) => self.on_new_ballot(new_ballot, cx),
            Message::AskBody { digest } => self.common.serve_body(digest, from.peer(), cx),
            Message::Body(body) => {
                let unblocked = self.common.bodies.hold_if_requested(body);
                self.resume_slots(unblocked, cx);
            }
            Message::Certified(certificate) => self.adopt_certificate(certificate, cx),
            Message::Standing(sync_status) => {
                self.complaints.record_status(from, sync_status);
                self.on_status(from.peer(), sync_status, cx);
            }
            Message::Complaint(ballot) if ballot < self.ballot => self.send_ballot_proof(from.peer(), cx),
            Message::Complaint(ballot) => self.complaints.record_complaint(from, ballot, cx.now()),
        }
    }

    /// Broadcasts a PRE-PREPARE for the next log slot, even if earlier slots are undecided. The proposal is
    /// journalled first: a primary keeps its ballot across a restart, and must not then propose a different
    /// value for the slot.
    fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let slot = self.common.proposing.next;
        let digest = payload.digest();
        if !self.may_propose() || !self.common.may_propose_at(slot) {
            return self.common.abandon_payloads([digest], cx);
        }
        let choice = Choice { view: self.ballot, slot, digest: Some(digest) };
        let Some(vote) = self.sign(Phase::PrePrepare, choice) else {
            return self.common.abandon_payloads([digest], cx);
        };
        self.common.proposing.next = Slot(slot.0 + 1);
        let unblocked = self.common.record_own_proposal(&payload, slot, cx);
        let state = self.slots.entry(slot).or_default();
        state.pre_prepare = Some(vote);
        state.since = Some(cx.now());
        cx.broadcast(Message::PrePrepare { vote, body: Some(payload) });
        self.echo(vote, cx);
        self.resume_slots(unblocked, cx);
    }

    fn on_blocks_stored(&mut self, has_new_certificate: bool, cx: &mut Cx<'_>) {
        if self.common.executed.0 <= self.common.certified_slot().0 + 1 {
            self.settled_at = cx.now();
        }
        if has_new_certificate {
            self.on_new_certificate(cx);
        }
        self.prune_old_slots();
        self.deliver(cx);
    }

    /// Handles a new finality certificate: prunes old log slots, and votes on proposals that were too far
    /// ahead until now.
    fn on_new_certificate(&mut self, cx: &mut Cx<'_>) {
        self.settled_at = cx.now();
        self.timers.note_certificate(cx.now());
        self.prune_old_slots();
        self.retry_delayed_proposals(cx);
    }

    fn after_input(&mut self, cx: &mut Cx<'_>) {
        self.act_on_complaints(cx);
        self.common.publish_horizon();
        if self.may_propose() {
            self.common.request_payload_as_leader(self.common.proposing.next, cx);
        }
        if let Some(at) = self.primary_certificate_deadline().filter(|at| *at > cx.now()) {
            self.common.retransmission.schedule_by(at);
        }
    }

    fn proposer(&self) -> Option<MemberIndex> {
        self.is_active.then(|| self.primary())
    }

    fn deadline(&self) -> Option<Time> {
        self.complaints.due()
    }

    fn is_pending(&self) -> bool {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut open = open.filter(|(slot, _)| !self.common.is_past_epoch_end(**slot));
        !self.is_active
            || self.common.is_lagging()
            || open
                .any(|(_, state)| state.proposal_in_ballot(self.ballot).is_some() && state.decision.is_none())
    }

    /// Returns the messages to retransmit. They include this member's last vote in each undecided slot of the
    /// current ballot, unless the vote was sent only recently.
    fn pending_messages(&mut self, _: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        let ballot = self.ballot;
        let limits = self.common.limits();
        let mut messages = vec![Message::Standing(self.sync_status())];
        let Some(me) = self.common.me() else { return messages };
        if !self.is_active {
            let own = self.promises.get(&me).filter(|own| own.view() == ballot);
            messages.extend(own.cloned().map(Message::Promise));
            return messages;
        }
        let age_ms = limits.base_timeout_ms / 4;
        let open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        let undecided = open.filter(|(_, state)| state.decision.is_none());
        let old =
            undecided.filter(|(_, state)| state.since.is_some_and(|at| cx.now().ms_since(at) >= age_ms));
        let leads = me == self.primary();
        for (_, state) in old.take(limits.in_flight as usize) {
            messages.extend(if leads {
                let proposal = state.echoed.filter(|vote| vote.choice.view == ballot);
                let proposal = proposal.map(|vote| Message::PrePrepare { vote, body: None });
                state.proof_in(ballot).cloned().map(Message::Prepare).or(proposal)
            } else if state.accepted_in(ballot).is_some() {
                state.acceptances.get(&me).copied().map(Message::Accepted)
            } else if state.has_echoed_in(ballot) {
                state.echoes.get(&me).copied().map(Message::Echo)
            } else {
                None
            });
        }
        messages
    }

    fn on_retransmission_due(&mut self, cx: &mut Cx<'_>) {
        let primary = self.primary();
        let is_kept_waiting = self.primary_certificate_deadline().is_some_and(|at| at <= cx.now());
        if !self.is_active || self.common.me() == Some(primary) || is_kept_waiting {
            return self.retransmit(None, cx);
        }
        self.retransmit(Some(primary.peer()), cx);
        let members = self.common.config.committee.len() as u64;
        let other = MemberIndex(cx.random().below(members) as u8);
        if other != primary && self.common.me() != Some(other) {
            cx.send(other.peer(), Message::Standing(self.sync_status()));
        }
    }

    /// Returns the members that voted for the payload, and therefore should have it.
    fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let states = self.common.bodies.slots_waiting_for(digest).filter_map(|slot| self.slots.get(&slot));
        states.flat_map(|state| state.payload_holders(digest)).collect()
    }
}

impl Bpcon {
    fn may_propose(&self) -> bool {
        self.is_active && self.common.me() == Some(self.primary()) && self.common.ended_at.is_none()
    }

    /// Signs this member's vote. Ed25519 is deterministic, so signing again gives the same vote.
    pub(super) fn sign(&self, phase: Phase, choice: Choice) -> Option<Vote> {
        let signer = self.common.config.signer.as_ref()?;
        Some(Vote::new(&self.common.config.committee, signer, phase, choice))
    }

    /// Returns when this member first saw the ballot's first undecided proposal. A proposal carried over from
    /// an earlier ballot counts from the start of the current ballot.
    pub(super) fn oldest_undecided_since(&self) -> Option<Time> {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut undecided = open.filter(|(_, state)| state.decision.is_none());
        undecided.find_map(|(_, state)| {
            state.proposal_in_ballot(self.ballot).map(|_| state.since.unwrap_or_default())
        })
    }

    /// Returns the deadline for the commit certificate or block certificate that is expected from the
    /// primary, or `None` if nothing is expected.
    fn primary_certificate_deadline(&self) -> Option<Time> {
        if mutant!("bpx-7-trust-the-primary") {
            return None;
        }
        let half_ms = self.timers.timeout_ms(self.common.limits()) / 2;
        let is_uncertified = self.common.executed > self.common.certified_slot();
        let uncertified = is_uncertified.then_some(self.settled_at);
        let since = [uncertified, self.common.block_expected_since()].into_iter().flatten().min()?;
        Some(since.plus_ms(half_ms))
    }
}
