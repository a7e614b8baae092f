//! Connects PBFT to [`crate::committee`]: handles inputs, and retransmits unacknowledged messages (GEN-8).

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Choice, Message, Phase, Record, View, Vote};
use super::{Common, Config, Cx, Pbft, check, window};
use crate::committee::rules::Rules;
use crate::committee::{Fault, FaultModel, History, MemberIndex, Payload};
use crate::protocol::{Peer, Status};
use crate::time::Time;
use crate::views::complaints::ComplaintTracker;
use crate::views::timers::ViewTimers;

impl Rules for Pbft {
    const NAME: &'static str = "pbft";
    const MODEL: FaultModel = FaultModel::Byzantine;
    type Message = Message;
    type Record = Record;

    fn configure(config: Config) -> Config {
        let fits = window::max_open_slots(config.committee.quorum());
        config.with_window_up_to(fits)
    }

    fn awaits(config: &Config, message: &Message) -> bool {
        check::is_worth_verifying(config, message)
    }

    fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
        check::check(config, from, message)
    }

    /// True for requests and self-certifying messages, which may be sent before the journal is synced. A
    /// commit certificate must wait for the sync, because it may contain this member's own COMMIT.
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
            view: View(0),
            is_active: true,
            new_view: None,
            last_carried_slot: Slot(0),
            slots: BTreeMap::new(),
            view_changes: BTreeMap::new(),
            timers: ViewTimers::new(cx.now()),
            complaints: ComplaintTracker::default(),
            proof_sent_at: BTreeMap::new(),
            durable_checkpoint: Slot(0),
        };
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
        let begun = self.new_view.as_ref().map(|new_view| new_view.view);
        let own = self.common.me().and_then(|me| self.view_changes.get(&me));
        // The VIEW-CHANGE is replayed after the NEW-VIEW. An outdated one would take a restarted member out
        // of the view that it has entered.
        let own = own.filter(|own| begun.is_none_or(|begun| own.view() > begun)).cloned();
        let new_view = self.new_view.clone().map(Record::NewView);
        // An executed block without a certificate may have to be proposed again, and this may be its last copy.
        let is_dropped = mutant!("gen-13-drop-executed-bodies");
        let needed = if is_dropped { self.common.executed } else { self.common.executed_and_certified() };
        let bodies = self.common.bodies.payloads_for_compaction(needed);
        let mut records: Vec<Record> = stable
            .into_iter()
            .chain(new_view)
            .chain(own.map(Record::ViewChange))
            .chain(bodies.map(|(slot, payload)| Record::Body { slot, payload }))
            .collect();
        for (_, state) in self.slots.range(Slot(self.common.certified_slot().0 + 1)..) {
            records.extend(state.accepted.map(Record::Accepted));
            records.extend(state.prepared.clone().map(Record::Prepared));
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
            Message::Prepare(vote) => self.on_prepare(vote, cx),
            Message::Commit(vote) => self.on_commit(vote, cx),
            Message::Attestation(attestation) => self.count_attestation(attestation, cx),
            Message::ViewChange(change) => self.on_view_change(change, cx),
            Message::NewView(new_view) => self.on_new_view(new_view, cx),
            Message::AskBody { digest } => self.common.serve_body(digest, from.peer(), cx),
            Message::Body(body) => {
                let unblocked = self.common.bodies.hold_if_requested(body);
                self.resume_slots(unblocked, cx);
            }
            Message::Decided(decision) => self.decide(decision, cx),
            Message::Certified(certificate) => self.adopt_certificate(certificate, cx),
            Message::Standing(sync_status) => {
                self.complaints.record_status(from, sync_status);
                self.on_status(from.peer(), sync_status, cx);
            }
            Message::Complaint(view) if view < self.view => self.send_view_proof(from.peer(), cx),
            Message::Complaint(view) => self.complaints.record_complaint(from, view, cx.now()),
        }
    }

    /// Broadcasts a PRE-PREPARE for the next log slot, even if earlier slots are undecided (PBFT-22). The
    /// proposal is journalled first: a primary keeps its view across a restart, and must not then propose a
    /// different value for the slot.
    fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let slot = self.common.proposing.next;
        let digest = payload.digest();
        let may_propose = self.may_propose() && self.common.may_propose_at(slot);
        let choice = Choice { view: self.view, slot, digest: Some(digest) };
        let Some(vote) = self.sign(Phase::PrePrepare, choice) else {
            return self.common.abandon_payloads([digest], cx);
        };
        // The view or the watermarks may have changed while the payload was assembled. Sending the vote then
        // could contradict the NEW-VIEW, or claim a role that this member has lost.
        if !may_propose {
            return self.common.abandon_payloads([digest], cx);
        }
        self.common.proposing.next = Slot(slot.0 + 1);
        let unblocked = self.common.record_own_proposal(&payload, slot, cx);
        let state = self.slots.entry(slot).or_default();
        state.pre_prepare = Some(vote);
        state.since = Some(cx.now());
        cx.broadcast(Message::PrePrepare { vote, body: Some(payload) });
        self.accept(vote, cx);
        self.resume_slots(unblocked, cx);
    }

    fn on_blocks_stored(&mut self, has_new_certificate: bool, cx: &mut Cx<'_>) {
        if has_new_certificate {
            self.on_new_certificate(cx);
        }
        self.prune_old_slots();
        self.deliver(cx);
    }

    /// Advances the low watermark after a new stable checkpoint.
    fn on_new_certificate(&mut self, cx: &mut Cx<'_>) {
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
            || open.any(|(_, state)| state.proposal_in_view(self.view).is_some() && state.decision.is_none())
    }

    /// Returns the messages to retransmit. They include this member's votes in the current view's undecided
    /// slots, unless the votes were sent only recently.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        let view = self.view;
        let limits = self.common.limits();
        let mut messages = vec![Message::Standing(self.sync_status())];
        let Some(me) = self.common.me() else { return messages };
        if !self.is_active {
            let own = self.view_changes.get(&me).filter(|own| own.view() == view);
            messages.extend(own.cloned().map(Message::ViewChange));
            return messages;
        }
        let age_ms = if to.is_some() { 0 } else { limits.base_timeout_ms / 8 };
        let open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        let undecided = open.filter(|(_, state)| state.decision.is_none());
        let old =
            undecided.filter(|(_, state)| state.since.is_some_and(|at| cx.now().ms_since(at) >= age_ms));
        for (_, state) in old.take(limits.in_flight as usize) {
            let Some(accepted) = state.accepted_in(view) else { continue };
            if accepted.member == me {
                messages.push(Message::PrePrepare { vote: accepted, body: None });
            } else if let Some(prepare) = state.prepares.get(&me) {
                messages.push(Message::Prepare(*prepare));
            }
            let commit = state.commits.get(&me).filter(|commit| commit.choice.view == view);
            messages.extend(commit.copied().map(Message::Commit));
        }
        messages
    }

    /// Returns the members that voted for the payload, and therefore should have it (PBFT-10).
    fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let states = self.common.bodies.slots_waiting_for(digest).filter_map(|slot| self.slots.get(&slot));
        states.flat_map(|state| state.payload_holders(digest)).collect()
    }
}

impl Pbft {
    fn may_propose(&self) -> bool {
        self.is_active && self.common.me() == Some(self.primary()) && self.common.ended_at.is_none()
    }

    /// Signs this member's vote. Ed25519 is deterministic, so signing again gives the same vote.
    pub(super) fn sign(&self, phase: Phase, choice: Choice) -> Option<Vote> {
        let signer = self.common.config.signer.as_ref()?;
        Some(Vote::new(&self.common.config.committee, signer, phase, choice))
    }
}
