//! Implements PBFT's normal case: the pre-prepare, prepare and commit phases (PBFT-2, PBFT-3).
//!
//! A member votes only in the current view, and never during a view change (PBFT-6). A decision needs only a
//! quorum of commits for one proposal, and is valid in every view (PBFT-14).
//!
//! Every member broadcasts its votes. Collecting them at one member, as BPCon does, would save messages but
//! add an exchange, which is slow between distant members. Votes that arrive after a quorum are still
//! verified, because a late vote may prove that its sender has misbehaved.

use std::collections::BTreeSet;

use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{Choice, Decision, Message, Phase, Record, Vote};
use super::slots::SlotState;
use super::{Cx, Pbft};
use crate::committee::Payload;
use crate::committee::rules::Rules as _;
use crate::views::votes::{VoteOutcome, VotesByMember, store_vote};

impl Pbft {
    pub(super) fn on_pre_prepare(&mut self, vote: Vote, body: Option<Payload>, cx: &mut Cx<'_>) {
        let Choice { view, slot, .. } = vote.choice;
        // A proposal of an earlier view must not displace the slot's current proposal, which may carry over a
        // decided value.
        if view < self.view {
            return self.send_view_proof(vote.member.peer(), cx);
        }
        if !self.common.is_in_buffer_range(slot) {
            return;
        }
        let current = self.view;
        let now = cx.now();
        let state = self.slots.entry(slot).or_default();
        // Until the NEW-VIEW arrives, this member does not know which values the view must carry over. A vote
        // now could help to replace a decided value.
        if view > current || !(self.is_active || mutant!("pbft-6-vote-between-views")) {
            // The lowest view above the current one is the next that can begin.
            if state.early.is_none_or(|early| early.choice.view < current || view < early.choice.view) {
                state.early = Some(vote);
                let unblocked = self.hold_body(slot, body);
                self.resume_slots(unblocked, cx);
            }
            return;
        }
        match state.proposal_in_view(view) {
            // If members voted for both proposals, a Byzantine primary could collect a quorum for each.
            Some(known) if evidence::is_double(&known, &vote) && !mutant!("pbft-2-two-digests") => {
                return self.common.report_equivocation(evidence::of_votes(&known, &vote), cx);
            }
            Some(known) if known == vote && state.accepted_in(view).is_some() => return,
            Some(known) if known.choice == vote.choice => {}
            _ => {
                state.pre_prepare = Some(vote);
                state.since = Some(now);
            }
        }
        let mut unblocked = self.hold_body(slot, body);
        unblocked.insert(slot);
        self.resume_slots(unblocked, cx);
    }

    /// Resumes the log slots in `unblocked`, whose missing transaction batch has arrived: votes in them, and
    /// passes decided ones to the ledger. This must happen now, because the batch is not sent again.
    pub(super) fn resume_slots(&mut self, unblocked: BTreeSet<Slot>, cx: &mut Cx<'_>) {
        for slot in unblocked {
            self.try_accept(slot, cx);
        }
        if !mutant!("pbft-10-body-not-delivered") {
            self.deliver(cx);
        }
    }

    /// Stores the transaction batch attached to a proposal, and returns the log slots that were blocked
    /// because the batch was missing.
    fn hold_body(&mut self, slot: Slot, body: Option<Payload>) -> BTreeSet<Slot> {
        body.map_or_default(|body| self.common.bodies.hold(body, slot))
    }

    /// Accepts the current view's PRE-PREPARE for a slot once the slot is between PBFT's watermarks, the
    /// transaction batch is available, and its timestamp is not too far in the future (PBFT-2).
    pub(super) fn try_accept(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let view = self.view;
        let Some(state) = self.slots.get(&slot) else { return };
        let Some(vote) = state.proposal_in_view(view) else { return };
        let is_ready = self.is_active || mutant!("pbft-6-vote-between-views");
        let has_accepted_in_view = state.accepted_in(view).is_some() && !mutant!("pbft-2-two-digests");
        let is_duplicate = state.accepted.is_some_and(|accepted| accepted.choice == vote.choice);
        if mutant!("pbft-11-not-again") && slot <= self.common.executed {
            return;
        }
        // Accepting before the view has begun, or twice in one view, could help to decide two values for the
        // slot. A vote beyond the watermarks could not be reported in a VIEW-CHANGE.
        if !is_ready
            || has_accepted_in_view
            || is_duplicate
            || !self.common.is_in_window(slot)
            || self.common.is_past_epoch_end(slot)
        {
            return;
        }
        let is_new_proposal = slot > self.last_carried_slot;
        let Some(digest) = vote.choice.digest else {
            if !is_new_proposal {
                self.accept(vote, cx);
            }
            return;
        };
        match self.common.bodies.get(digest) {
            // Without the payload, this member could help to decide a value that is invalid or that no honest
            // member can supply.
            None if !mutant!("pbft-2-vote-without-body") => self.want_body(digest, slot, cx),
            // A new proposal waits until its time is near enough. A proposal that the view carries over never
            // waits.
            Some(body) if is_new_proposal && body.is_ahead_of(cx.wall()) => {}
            _ => {
                self.common.bodies.retain_through(digest, slot);
                self.accept(vote, cx);
            }
        }
    }

    /// Accepts a PRE-PREPARE, and broadcasts PREPARE if this member is a backup. The proposal and its payload
    /// are durable before the vote is sent.
    pub(super) fn accept(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        let Choice { slot, digest, .. } = vote.choice;
        let Some(me) = self.common.me() else { return };
        self.persist_checkpoint_for(slot, cx);
        if let Some(body) = digest.and_then(|digest| self.common.bodies.begin_journalling(digest)) {
            self.persist(Record::Body { slot, payload: body }, cx);
        }
        // Without this record, a restarted member could accept a different proposal for the same slot and
        // view.
        if !mutant!("pbft-2-forget-accepted") {
            self.persist(Record::Accepted(vote), cx);
        }
        // The PRE-PREPARE is already the primary's vote. With a PREPARE too, it would count twice.
        let prepares = vote.member != me || mutant!("pbft-3-primary-prepares");
        let prepare = if prepares { self.sign(Phase::Prepare, vote.choice) } else { None };
        let state = self.slots.entry(slot).or_default();
        state.accepted = Some(vote);
        state.since.get_or_insert(cx.now());
        if let Some(prepare) = prepare {
            state.prepares.insert(me, prepare);
            cx.broadcast(Message::Prepare(prepare));
        }
        self.commit_if_prepared(slot, cx);
    }

    pub(super) fn on_prepare(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        if self.record_vote(vote, |state| &mut state.prepares, cx) {
            self.commit_if_prepared(vote.choice.slot, cx);
        }
    }

    pub(super) fn on_commit(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        if self.record_vote(vote, |state| &mut state.commits, cx) {
            let change = self.view_changes.get(&vote.member);
            if let Some(change) = change.filter(|change| evidence::is_forgotten(&change.content, &vote)) {
                self.common.report_equivocation(evidence::of_forgotten(change, &vote), cx);
            }
            self.decide_if_quorum(vote.choice.slot, cx);
        }
    }

    /// Counts a vote, and returns whether it is new.
    fn record_vote(
        &mut self,
        vote: Vote,
        votes: fn(&mut SlotState) -> &mut VotesByMember<Phase>,
        cx: &mut Cx<'_>,
    ) -> bool {
        if vote.choice.view < self.view && vote.phase == Phase::Prepare {
            self.send_view_proof(vote.member.peer(), cx);
            return false;
        }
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

    /// Sends COMMIT once the primary's proposal has q − 1 matching PREPAREs, where q is the quorum size. No
    /// other proposal can then be prepared for this slot and view.
    pub(super) fn commit_if_prepared(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let view = self.view;
        let Some(state) = self.slots.get(&slot) else { return };
        // The VIEW-CHANGE has already reported what this member prepared. A COMMIT sent during the view
        // change could decide a value that the new primary never hears of.
        if !self.is_active {
            return;
        }
        let Some(accepted) = state.accepted_in(view) else { return };
        if state.prepared.as_ref().is_some_and(|prepared| prepared.choice().view == view) {
            return;
        }
        let Some(prepared) = state.prepared_certificate(accepted, self.common.quorum()) else { return };
        let Some(commit) = self.sign(Phase::Commit, accepted.choice) else { return };
        let state = self.slots.entry(slot).or_default();
        state.prepared = Some(prepared.clone());
        state.commits.insert(commit.member, commit);
        // Without this record, a restarted member would omit the certificate from its VIEW-CHANGE, and the
        // next view could replace a value that its COMMIT helped to decide.
        if !mutant!("gen-2-forget-prepared") {
            self.persist(Record::Prepared(prepared), cx);
        }
        cx.broadcast(Message::Commit(commit));
        self.decide_if_quorum(slot, cx);
    }

    fn decide_if_quorum(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let Some(state) = self.slots.get(&slot) else { return };
        let quorum = self.common.quorum();
        // With fewer commits, a later quorum of VIEW-CHANGEs might include no honest member that has prepared
        // the value.
        let needed = if mutant!("pbft-3-commit-short") { quorum - 1 } else { quorum };
        if let Some(decision) = state.quorum_of_commits(needed) {
            self.decide(decision, cx);
        }
    }

    /// Records a commit certificate of any view, whether assembled locally or received from another member.
    pub(super) fn decide(&mut self, decision: Decision, cx: &mut Cx<'_>) {
        let Choice { slot, digest, .. } = decision.choice;
        if !self.common.is_in_buffer_range(slot) {
            return;
        }
        let missing = self.common.decide(slot, digest, cx);
        self.slots.entry(slot).or_default().decision.get_or_insert(decision);
        if let Some(digest) = missing {
            self.want_body(digest, slot, cx);
        }
        self.deliver(cx);
    }
}
