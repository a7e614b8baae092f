//! BPCon's normal case for one slot: PRE-PREPARE, ECHO, PREPARE, ACCEPTED and the commit certificate (BPX-1,
//! BPX-2, BPX-3).
//!
//! Members vote only in the current ballot, and never during a ballot change (BPX-6). They accept commit
//! certificates of any ballot at any time.

use std::collections::BTreeSet;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{Ballot, Choice, Decision, Message, Phase, Proof, Record, Vote};
use super::slots::SlotState;
use super::{Bpcon, Cx};
use crate::committee::rules::Rules as _;
use crate::committee::{MemberIndex, Payload};
use crate::views::votes::{VoteOutcome, VotesByMember, store_vote};

impl Bpcon {
    pub(super) fn on_pre_prepare(&mut self, vote: Vote, body: Option<Payload>, cx: &mut Cx<'_>) {
        let Choice { view: ballot, slot, .. } = vote.choice;
        if ballot < self.ballot {
            return self.send_ballot_proof(vote.member.peer(), cx);
        }
        if !self.common.is_in_buffer_range(slot) {
            return;
        }
        let is_new = if self.is_active_ballot(ballot) {
            self.note_proposal(vote, cx)
        } else {
            // The lowest ballot above the current one is the next that can begin.
            let current = self.ballot;
            let state = self.slots.entry(slot).or_default();
            let known = state.early.map(|early| early.choice.view).filter(|early| *early >= current);
            let is_next = known.is_none_or(|known| ballot < known);
            if is_next {
                state.early = Some(vote);
            }
            is_next
        };
        if is_new {
            let mut unblocked = body.map_or_default(|body| self.common.bodies.hold(body, slot));
            unblocked.insert(slot);
            self.resume_slots(unblocked, cx);
        }
    }

    /// True if `ballot` is the current ballot and this member has entered it.
    fn is_active_ballot(&self, ballot: Ballot) -> bool {
        ballot == self.ballot && (self.is_active || mutant!("bpx-6-between-ballots"))
    }

    /// Stores the current ballot's proposal for a slot. Returns `false` if it contradicts the known one.
    fn note_proposal(&mut self, vote: Vote, cx: &mut Cx<'_>) -> bool {
        let state = self.slots.entry(vote.choice.slot).or_default();
        match state.proposal_in_ballot(vote.choice.view) {
            Some(known) if known.choice == vote.choice => true,
            // The primary has signed two proposals for one slot. The first one stays, and the pair is
            // evidence.
            Some(known) if !mutant!("bpx-1-echo-all") => {
                self.common.report_equivocation(evidence::of_votes(&known, &vote), cx);
                false
            }
            _ => {
                state.pre_prepare = Some(vote);
                state.since = Some(cx.now());
                true
            }
        }
    }

    /// Resumes voting on the log slots in `unblocked`, whose missing transaction batch has now arrived.
    pub(super) fn resume_slots(&mut self, unblocked: BTreeSet<Slot>, cx: &mut Cx<'_>) {
        for slot in unblocked {
            self.try_vote(slot, cx);
        }
        self.deliver(cx);
    }

    /// Casts the slot's ECHO and ACCEPTED votes in the current ballot if their preconditions are met.
    pub(super) fn try_vote(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let is_under_way = self.is_active_ballot(self.ballot);
        // A vote for a ballot that this member has left, or for a slot outside the window, would be missing
        // from its PROMISE. The next primary could then replace a decided value (BPX-6).
        if is_under_way && self.common.is_in_window(slot) && !self.common.is_past_epoch_end(slot) {
            self.try_echo(slot, cx);
            self.try_accept(slot, cx);
        }
    }

    /// Sends ECHO, the first-round vote, for the first proposal received for the slot in this ballot. Waits
    /// until the proposed transaction batch is available (BPX-1).
    fn try_echo(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let Some(state) = self.slots.get(&slot) else { return };
        let Some(vote) = state.proposal_in_ballot(self.ballot) else { return };
        let is_proven = state.proof_in(self.ballot).is_some();
        let has_echoed = state.has_echoed_in(self.ballot) && !mutant!("bpx-1-echo-all");
        // If honest members echoed twice in a ballot, a Byzantine primary could get proofs for two values
        // (BPX-1).
        if is_proven || has_echoed || state.echoed == Some(vote) {
            return;
        }
        let is_new_proposal = slot > self.last_carried_slot;
        match vote.choice.digest {
            // Empty payloads only fill gaps at the beginning of a ballot. A primary never proposes new ones.
            None if is_new_proposal => {}
            // Without the payload, this member could help to decide a value that no honest member can
            // execute.
            Some(digest) if self.request_payload_if_missing(digest, slot, cx) => {}
            // A carried-over value may already be decided, so only a new proposal is held back for its time.
            Some(digest) if is_new_proposal && self.is_payload_from_future(digest, cx) => {}
            _ => self.echo(vote, cx),
        }
    }

    /// Returns true, and requests the payload from peers, if the payload is missing.
    fn request_payload_if_missing(&mut self, digest: B256, slot: Slot, cx: &mut Cx<'_>) -> bool {
        let is_here = self.common.bodies.get(digest).is_some();
        if is_here || mutant!("bpx-1-no-body") {
            self.common.bodies.retain_through(digest, slot);
            return false;
        }
        self.want_body(digest, slot, cx);
        true
    }

    /// True if a payload's timestamp is too far ahead of this member's clock. The vote on a new proposal is
    /// then delayed until the clock catches up.
    fn is_payload_from_future(&self, digest: B256, cx: &Cx<'_>) -> bool {
        self.common.bodies.get(digest).is_some_and(|body| body.is_ahead_of(cx.wall()))
    }

    /// Sends ECHO, the first-round vote, for a proposal. This member may then echo no other proposal in the
    /// same ballot and slot. The proposal and its transaction batch are made durable before the vote is sent.
    pub(super) fn echo(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        let slot = vote.choice.slot;
        let Some(echo) = self.sign(Phase::Echo, vote.choice) else { return };
        self.persist_payload(vote.choice, cx);
        // Without this record, a restarted member could echo a second proposal for the same ballot and slot.
        if !mutant!("bpx-1-forget-echo") {
            self.persist(Record::Echoed(vote), cx);
        }
        let state = self.slots.entry(slot).or_default();
        state.echoed = Some(vote);
        state.since.get_or_insert(cx.now());
        state.echoes.insert(echo.member, echo);
        self.send_to_primary(Message::Echo(echo), cx);
        self.broadcast_proof_if_quorum(slot, cx);
    }

    /// Writes the transaction batch that this member votes for to the vote journal. Also writes the newest
    /// finality certificate if a PROMISE after a restart would need it to report the vote.
    fn persist_payload(&mut self, choice: Choice, cx: &mut Cx<'_>) {
        let Choice { slot, digest, .. } = choice;
        self.persist_checkpoint_for(slot, cx);
        if let Some(payload) = digest.and_then(|digest| self.common.bodies.begin_journalling(digest)) {
            self.persist(Record::Body { slot, payload }, cx);
        }
    }

    fn send_to_primary(&self, message: Message, cx: &mut Cx<'_>) {
        let primary = self.primary();
        if self.common.me() != Some(primary) {
            cx.send(primary.peer(), message);
        }
    }

    /// As primary, counts another member's ECHO (first-round vote) for a proposal.
    pub(super) fn on_echo(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        if vote.choice.view < self.ballot {
            self.send_ballot_proof(vote.member.peer(), cx);
        } else if self.record_vote(vote, |state| &mut state.echoes, cx) {
            self.broadcast_proof_if_quorum(vote.choice.slot, cx);
        }
    }

    /// Counts a vote. Returns whether it is new.
    fn record_vote(
        &mut self,
        vote: Vote,
        votes: fn(&mut SlotState) -> &mut VotesByMember<Phase>,
        cx: &mut Cx<'_>,
    ) -> bool {
        if !self.common.is_in_buffer_range(vote.choice.slot) {
            return false;
        }
        let state = self.slots.entry(vote.choice.slot).or_default();
        match store_vote(votes(state), vote) {
            VoteOutcome::Counted => true,
            VoteOutcome::Old => false,
            VoteOutcome::Contradicts(known) => {
                self.common.report_equivocation(evidence::of_votes(&known, &vote), cx);
                false
            }
        }
    }

    /// As primary, broadcasts PREPARE once a quorum has sent ECHO votes for the slot's proposal. The PREPARE
    /// carries those votes as proof.
    fn broadcast_proof_if_quorum(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let ballot = self.ballot;
        let quorum = self.common.quorum();
        if !self.is_active || self.common.me() != Some(self.primary()) {
            return;
        }
        let Some(state) = self.slots.get_mut(&slot).filter(|state| state.proof_in(ballot).is_none()) else {
            return;
        };
        let proposal = state.proposal_in_ballot(ballot);
        if let Some(proof) = proposal.and_then(|proposal| state.gather_proof(proposal, quorum)) {
            state.proof = Some(proof.clone());
            cx.broadcast(Message::Prepare(proof));
            self.try_vote(slot, cx);
        }
    }

    /// Handles a PREPARE, which proves that a quorum echoed a proposal. If this member received a different
    /// proposal, the primary has equivocated.
    pub(super) fn on_prepare(&mut self, from: MemberIndex, proof: Proof, cx: &mut Cx<'_>) {
        let Choice { view: ballot, slot, .. } = proof.choice();
        if ballot < self.ballot {
            return self.send_ballot_proof(from.peer(), cx);
        }
        if !self.is_active_ballot(ballot) || !self.common.is_in_buffer_range(slot) {
            return;
        }
        self.note_proposal(proof.pre_prepare, cx);
        let state = self.slots.entry(slot).or_default();
        if state.proof_in(ballot).is_none() {
            state.proof = Some(proof);
        }
        self.try_vote(slot, cx);
    }

    /// Sends ACCEPTED, the second-round vote, for the proposal that got a quorum of ECHO votes in this
    /// ballot. Waits until the proposal's transaction batch is available. The vote is cast even if this
    /// member's own ECHO was for a different proposal (BPX-3).
    fn try_accept(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let ballot = self.ballot;
        let Some(state) = self.slots.get(&slot).filter(|state| state.accepted_in(ballot).is_none()) else {
            return;
        };
        // Only the proof shows that no other value can be accepted in this ballot (BPX-2).
        let Some(choice) = state.proof_in(ballot).map(Proof::choice) else { return };
        if choice.digest.is_some_and(|digest| self.request_payload_if_missing(digest, slot, cx)) {
            return;
        }
        let Some(accepted) = self.sign(Phase::Accept, choice) else { return };
        self.persist_payload(choice, cx);
        let Some(state) = self.slots.get_mut(&slot) else { return };
        state.accepted = state.proof.take();
        state.acceptances.insert(accepted.member, accepted);
        // Without this record, a restarted member would omit the proof from its PROMISE, and the next primary
        // could replace a decided value.
        if !mutant!("bpx-3-forget-accepted")
            && let Some(proof) = state.accepted.clone()
        {
            self.persist(Record::Accepted(proof), cx);
        }
        self.send_to_primary(Message::Accepted(accepted), cx);
        self.decide_if_quorum(slot, cx);
    }

    /// Counts an ACCEPTED vote. These votes normally go to the primary, and are broadcast only if the primary
    /// withholds the commit certificate (BPX-7).
    pub(super) fn on_accepted(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        if self.record_vote(vote, |state| &mut state.acceptances, cx) {
            let promise = self.promises.get(&vote.member);
            if let Some(promise) = promise.filter(|promise| evidence::is_forgotten(&promise.content, &vote)) {
                self.common.report_equivocation(evidence::of_forgotten(promise, &vote), cx);
            }
            self.decide_if_quorum(vote.choice.slot, cx);
        }
    }

    /// Decides a slot once a quorum has accepted the same proposal. The primary broadcasts the commit
    /// certificate.
    fn decide_if_quorum(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let committee = &self.common.config.committee;
        let quorum = self.common.quorum();
        // Only a full quorum of acceptances shares an honest member with every quorum of promises (BPX-3).
        let needed = if mutant!("bpx-3-few") { committee.faults() + 1 } else { quorum };
        let state = self.slots.get(&slot);
        let Some(decision) = state.and_then(|state| state.gather_decision(needed)) else { return };
        let primary = decision.choice.view.primary(committee);
        if self.common.me() == Some(primary) && !mutant!("bpx-3-untold") {
            cx.broadcast(Message::Committed(decision.clone()));
        }
        self.decide(decision, cx);
    }

    /// Records a commit certificate of any ballot, whether assembled locally or received from another member.
    pub(super) fn decide(&mut self, decision: Decision, cx: &mut Cx<'_>) {
        let Choice { slot, digest, .. } = decision.choice;
        if !self.common.is_in_buffer_range(slot) {
            return;
        }
        let missing = self.common.decide(slot, digest, cx);
        let known = &mut self.slots.entry(slot).or_default().decision;
        if known.as_ref().is_none_or(|known| known.choice.view < decision.choice.view) {
            *known = Some(decision);
        }
        if let Some(digest) = missing {
            self.want_body(digest, slot, cx);
        }
        self.deliver(cx);
    }
}
