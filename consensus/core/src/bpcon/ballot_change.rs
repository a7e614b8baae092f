//! Implements ballot changes with PROMISE and NEW-BALLOT (BPX-4, BPX-5, BPX-6), following the rules of PBFT's
//! view change (BPX-7).
//!
//! - A member that has left a ballot does not vote until the next ballot begins. It still learns decisions.
//! - If f + 1 members request a higher ballot, at least one of them is honest, so the remaining members join
//!   them (PBFT-12).
//! - A ballot's timer starts when a quorum has requested the ballot, not when this member has (PBFT-13).
//! - A member leaves a ballot only when a quorum complains about it (PBFT-25).

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{Ballot, CarriedOver, Message, NewBallot, Phase, Promise, Record, Vote};
use super::slots::SlotState;
use super::{Bpcon, Cx};
use crate::committee::Event;
use crate::committee::rules::Rules as _;
use crate::views::complaints::ComplaintAction;
use crate::views::plan::{NewViewPlan, plan};

impl Bpcon {
    /// Decides whether the primary should be replaced. Broadcasts a complaint (a request for a new primary)
    /// if the timeout or other members' complaints call for one, and leaves the ballot once a quorum has
    /// complained.
    pub(super) fn act_on_complaints(&mut self, cx: &mut Cx<'_>) {
        loop {
            self.common.progress.open_since = self.oldest_undecided_since();
            let ballot = self.ballot;
            let promises = &self.promises;
            let deadline = self.common.view_deadline(&self.timers, self.is_active);
            let has_left = |member| promises.get(&member).is_some_and(|promise| promise.view() > ballot);
            match self.complaints.next_action(ballot, deadline, has_left, &self.common, cx.now()) {
                ComplaintAction::Stay => return,
                ComplaintAction::Complain => return cx.broadcast(Message::Complaint(ballot)),
                ComplaintAction::Leave => self.start_ballot_change(ballot.next(), cx),
            }
        }
    }

    /// Leaves the current ballot for `ballot`.
    fn start_ballot_change(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        let is_higher_view = ballot > self.ballot;
        self.ballot = ballot;
        self.is_active = false;
        self.timers.note_view_left();
        self.common.retransmission.schedule_now(cx.now());
        // The highest ballot has no successor. A member reaches it only if more members are Byzantine than
        // the committee tolerates. The member then sends no second promise for this ballot, because that
        // would be equivocation.
        if !is_higher_view {
            return;
        }
        let Some(signer) = self.common.config.signer.clone() else { return };
        let promise = Promise::new(&self.common.config.committee, &signer, self.promise_content());
        // Without this record, a restarted member would vote in the old ballot again, although its PROMISE
        // has told the next primary that its list of votes is complete.
        if !mutant!("bpx-6-forget-promise") {
            self.persist(Record::Promised(promise.clone()), cx);
        }
        cx.broadcast(Message::Promise(promise.clone()));
        self.promises.insert(signer.index(), promise);
        self.act_on_promise_quorum(cx);
    }

    /// Builds the content of this member's PROMISE: the newest block certificate, and its votes for the slots
    /// above that certificate.
    fn promise_content(&self) -> CarriedOver {
        let low = self.common.certified_slot();
        let last = Slot(low.0.saturating_add(self.common.limits().window));
        let open =
            || self.slots.range(Slot(low.0.saturating_add(1))..).take_while(move |(slot, _)| **slot <= last);
        let accepted = open().filter_map(|(_, state)| state.accepted.clone());
        CarriedOver {
            view: self.ballot,
            stable: self.common.attestations.newest_certificate().cloned(),
            accepted: if mutant!("bpx-4-carry-nothing") { Vec::new() } else { accepted.collect() },
            echoed: open().filter_map(|(_, state)| state.echoed_but_not_accepted()).collect(),
        }
    }

    pub(super) fn on_promise(&mut self, promise: Promise, cx: &mut Cx<'_>) {
        let member = promise.member;
        let ballot = promise.view();
        if let Some(known) = self.promises.get(&member) {
            // Two signatures of the same content are no contradiction.
            if known.view() == ballot && known.content != promise.content {
                return self.common.report_equivocation(evidence::of_view_changes(known, &promise), cx);
            }
            if known.view() >= ballot {
                return;
            }
        }
        self.report_false_promise(&promise, cx);
        self.promises.insert(member, promise);
        if ballot <= self.ballot && self.is_active {
            // The sender is late, or alone in leaving this ballot. The NEW-BALLOT brings it back (PBFT-14).
            return self.send_ballot_proof(member.peer(), cx);
        }
        self.join_higher_ballot(cx);
        self.act_on_promise_quorum(cx);
    }

    /// Searches a PROMISE for evidence of Byzantine behaviour. A PROMISE lists the proposals that its sender
    /// received or accepted in earlier ballots, and these may contradict signed messages that this member
    /// holds.
    pub(super) fn report_false_promise(&mut self, promise: &Promise, cx: &mut Cx<'_>) {
        let accepted = self.slots.values().filter_map(|state| state.acceptances.get(&promise.member));
        let forgotten = accepted.copied().find(|vote| evidence::is_forgotten(&promise.content, vote));
        if let Some(vote) = forgotten {
            self.common.report_equivocation(evidence::of_forgotten(promise, &vote), cx);
        }
        let double = promise.content.pre_prepares().find_map(|vote| {
            let known = self.find_conflicting_proposal(vote, promise)?;
            Some(evidence::of_votes(&known, vote))
        });
        if let Some(evidence) = double {
            self.common.report_equivocation(evidence, cx);
        }
    }

    /// Finds a proposal that conflicts with `vote`: a different proposal by the same primary for the same
    /// ballot and slot.
    fn find_conflicting_proposal(&self, vote: &Vote, promise: &Promise) -> Option<Vote> {
        let slot = vote.choice.slot;
        let here = self.slots.get(&slot).into_iter().flat_map(SlotState::pre_prepares);
        let promises = self.promises.values().chain([promise]);
        let shown = promises.flat_map(|promise| promise.content.proposed_for(slot));
        here.chain(shown).find(|known| evidence::is_double(known, vote)).copied()
    }

    /// If f + 1 other members have requested higher ballots, moves to the lowest of those ballots (PBFT-12).
    fn join_higher_ballot(&mut self, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let others = self.promises.values().filter(|promise| Some(promise.member) != me);
        let higher: Vec<Ballot> = others.map(Promise::view).filter(|ballot| *ballot > self.ballot).collect();
        // Up to f members may be Byzantine, and must not be able to force a ballot change on their own.
        let has_honest_request =
            higher.len() > self.common.config.committee.faults() && !mutant!("bpx-7-join-off");
        if has_honest_request && let Some(lowest) = higher.into_iter().min() {
            self.start_ballot_change(lowest, cx);
        }
    }

    /// Starts the ballot's timer once a quorum has requested the ballot. If this member is the primary, it
    /// also begins the ballot.
    fn act_on_promise_quorum(&mut self, cx: &mut Cx<'_>) {
        if self.is_active {
            return;
        }
        let requesting = self.promises.values().filter(|promise| promise.view() >= self.ballot).count();
        if requesting >= self.common.quorum() || mutant!("bpx-7-eager-timer") {
            self.timers.note_view_change_quorum(self.common.limits(), cx.now());
        }
        self.begin_ballot(cx);
    }

    /// Broadcasts NEW-BALLOT if this member is the ballot's primary and has a quorum of promises.
    fn begin_ballot(&mut self, cx: &mut Cx<'_>) {
        let committee = &self.common.config.committee;
        let ballot = self.ballot;
        let Some(signer) = self.common.config.signer.as_ref() else { return };
        // A ballot begins only once. This matters for the highest one: a member can leave it, but it has no
        // successor.
        if self.is_last_entered_ballot(ballot) || self.primary() != signer.index() {
            return;
        }
        let requesting = self.promises.values().filter(|promise| promise.view() == ballot);
        let promises: Vec<Promise> = requesting.cloned().collect();
        // Fewer promises may include no honest member that has accepted a decided value.
        if promises.len() < committee.quorum() {
            return;
        }
        let sign = |choice| Vote::new(committee, signer, Phase::PrePrepare, choice);
        let pre_prepares = plan(&promises).choices(ballot).map(sign).collect();
        let new_ballot = NewBallot::new(committee, signer, ballot, promises, pre_prepares);
        cx.broadcast(Message::NewBallot(new_ballot.clone()));
        self.enter_ballot(new_ballot, cx);
    }

    fn is_last_entered_ballot(&self, ballot: Ballot) -> bool {
        self.begun.as_ref().is_some_and(|known| known.view == ballot)
    }

    pub(super) fn on_new_ballot(&mut self, new_ballot: NewBallot, cx: &mut Cx<'_>) {
        let ballot = new_ballot.view;
        let is_awaited = ballot == self.ballot && !self.is_active && !self.is_last_entered_ballot(ballot);
        // Entering a lower ballot would break this member's promise. Entering the same ballot twice would let
        // a Byzantine primary replace the proposals of its first NEW-BALLOT.
        if ballot > self.ballot || is_awaited {
            return self.enter_ballot(new_ballot, cx);
        }
        let known = self.begun.as_ref().filter(|known| known.view == ballot);
        if let Some(known) = known.filter(|known| known.signed_content() != new_ballot.signed_content()) {
            let evidence = evidence::of_new_views(known, &new_ballot, &self.common.config.committee);
            self.common.report_equivocation(evidence, cx);
        }
    }

    /// Enters the ballot that a NEW-BALLOT message starts. For all log slots after the newest finality
    /// certificate, the message's proposals replace earlier ones.
    fn enter_ballot(&mut self, new_ballot: NewBallot, cx: &mut Cx<'_>) {
        if !mutant!("bpx-6-forget-begun") {
            self.persist(Record::NewBallot(new_ballot.clone()), cx);
        }
        for promise in &new_ballot.view_changes {
            // Promises that arrived separately were checked on arrival.
            if self.promises.get(&promise.member) != Some(promise) {
                self.report_false_promise(promise, cx);
            }
        }
        let plan = plan(&new_ballot.view_changes);
        self.adopt_ballot(new_ballot, &plan);
        cx.tell(Event::LeaderChanged { view: self.ballot.0, leader: self.primary().0.into() });
        self.timers.note_view_entered();
        self.common.progress.note_new_leader(cx.now());
        self.common.retransmission.reset_back_off();
        if let Some(certificate) = plan.stable {
            self.adopt_certificate(certificate, cx);
        }
        self.abandon_proposals(cx);
        self.retry_delayed_proposals(cx);
    }

    /// Applies a NEW-BALLOT to the state. Also used when the journal is replayed after a restart.
    pub(super) fn adopt_ballot(&mut self, new_ballot: NewBallot, plan: &NewViewPlan) {
        self.ballot = new_ballot.view;
        self.is_active = true;
        self.common.collector = Some(self.primary());
        self.last_carried_slot = plan.last_slot();
        self.common.proposing.next = Slot(plan.last_slot().0 + 1);
        for vote in &new_ballot.pre_prepares {
            if vote.choice.slot > self.common.prune_floor() {
                self.slots.entry(vote.choice.slot).or_default().pre_prepare = Some(*vote);
            }
        }
        self.begun = Some(new_ballot);
        for slot in self.slots.values_mut() {
            slot.promote_buffered_proposal(self.ballot);
        }
    }

    /// Abandons this member's pending proposals that were neither decided nor proposed again in the new
    /// ballot.
    pub(super) fn abandon_proposals(&mut self, cx: &mut Cx<'_>) {
        let slots = &self.slots;
        let ballot = self.ballot;
        let low = self.common.certified_slot();
        let is_kept = |slot: Slot, digest: B256| {
            let state = slots.get(&slot);
            let decided = state.and_then(|state| state.decision.as_ref()).map(|known| known.choice.digest);
            let carried =
                state.and_then(|state| state.proposal_in_ballot(ballot)).map(|vote| vote.choice.digest);
            slot <= low || decided.or(carried) == Some(Some(digest))
        };
        let lost = self.common.proposing.retain(is_kept);
        self.common.abandon_payloads(lost, cx);
    }
}
