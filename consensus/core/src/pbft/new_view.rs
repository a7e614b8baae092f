//! Sends and handles NEW-VIEW, which starts a view with the proposals that follow from a quorum of
//! VIEW-CHANGEs ([`crate::views::plan`], PBFT-8).

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{Message, NewView, Phase, Record, View, ViewChange, Vote};
use super::{Cx, Pbft};
use crate::committee::Event;
use crate::committee::rules::Rules as _;
use crate::views::plan::{NewViewPlan, plan};

impl Pbft {
    /// Broadcasts NEW-VIEW if this member is the view's primary and has a quorum of VIEW-CHANGEs.
    pub(super) fn begin_view(&mut self, cx: &mut Cx<'_>) {
        let committee = self.common.config.committee.clone();
        let view = self.view;
        let Some(signer) = self.common.config.signer.clone() else { return };
        // A second NEW-VIEW could rest on other VIEW-CHANGEs and propose other values, which would be
        // equivocation.
        if self.is_active || self.is_last_entered_view(view) || view.primary(&committee) != signer.index() {
            return;
        }
        let wanting = self.view_changes.values().filter(|change| change.view() == view);
        let changes: Vec<ViewChange> = wanting.cloned().collect();
        // Fewer VIEW-CHANGEs might all omit a value that an earlier view has decided.
        if changes.len() < committee.quorum() {
            return;
        }
        let sign = |choice| Vote::new(&committee, &signer, Phase::PrePrepare, choice);
        let pre_prepares = plan(&changes).choices(view).map(sign).collect();
        let new_view = NewView::new(&committee, &signer, view, changes, pre_prepares);
        cx.broadcast(Message::NewView(new_view.clone()));
        self.enter_view(new_view, cx);
    }

    /// True if `view` is the last view that this member entered. A member enters a view only once, and never
    /// returns after leaving it.
    fn is_last_entered_view(&self, view: View) -> bool {
        self.new_view.as_ref().is_some_and(|known| known.view == view)
    }

    pub(super) fn on_new_view(&mut self, new_view: NewView, cx: &mut Cx<'_>) {
        let is_awaited =
            new_view.view == self.view && !self.is_active && !self.is_last_entered_view(new_view.view);
        let is_news = new_view.view > self.view || is_awaited;
        let lacks_body = |vote: &Vote| !self.has_body(vote.choice);
        if mutant!("pbft-10-bodies-first") && new_view.pre_prepares.iter().any(lacks_body) {
            return;
        }
        // Returning to an earlier view would break the promise of this member's VIEW-CHANGE. Entering a view
        // twice would let its primary replace the proposals of its first NEW-VIEW.
        if is_news {
            return self.enter_view(new_view, cx);
        }
        let begun = self.new_view.as_ref().filter(|known| known.view == new_view.view);
        if let Some(known) = begun.filter(|known| known.signed_content() != new_view.signed_content()) {
            let evidence = evidence::of_new_views(known, &new_view, &self.common.config.committee);
            self.common.report_equivocation(evidence, cx);
        }
    }

    /// Enters a view. The proposals in the NEW-VIEW replace all earlier proposals above the stable
    /// checkpoint.
    fn enter_view(&mut self, new_view: NewView, cx: &mut Cx<'_>) {
        // Without this record, a restarted member could return to an earlier view, or begin this view again
        // with different proposals.
        if !mutant!("gen-2-forget-begun") {
            self.persist(Record::NewView(new_view.clone()), cx);
        }
        let primary = new_view.view.primary(&self.common.config.committee);
        cx.tell(Event::LeaderChanged { view: new_view.view.0, leader: primary.0.into() });
        let plan = plan(&new_view.view_changes);
        self.adopt_view(new_view, &plan);
        self.timers.note_view_entered();
        self.common.progress.note_new_leader(cx.now());
        self.common.retransmission.reset_back_off();
        if let Some(certificate) = plan.stable {
            self.adopt_certificate(certificate, cx);
        }
        self.abandon_proposals(cx);
        self.retry_delayed_proposals(cx);
    }

    /// Applies a NEW-VIEW to the state. Also used when the journal is replayed after a restart.
    pub(super) fn adopt_view(&mut self, new_view: NewView, plan: &NewViewPlan) {
        self.view = new_view.view;
        self.is_active = true;
        self.last_carried_slot = plan.last_slot();
        self.common.proposing.next = Slot(plan.last_slot().0 + 1);
        for vote in &new_view.pre_prepares {
            if vote.choice.slot > self.common.prune_floor() {
                self.slots.entry(vote.choice.slot).or_default().pre_prepare = Some(*vote);
            }
        }
        self.new_view = Some(new_view);
        let view = self.view;
        for slot in self.slots.values_mut() {
            slot.promote_buffered_proposal(view);
        }
    }

    /// Abandons this member's proposals that the new view does not carry over, so that their transactions
    /// return to the mempool.
    pub(super) fn abandon_proposals(&mut self, cx: &mut Cx<'_>) {
        let slots = &self.slots;
        let view = self.view;
        let low = self.common.certified_slot();
        let is_kept = |slot: Slot, digest: B256| {
            let state = slots.get(&slot);
            let decided = state.and_then(|state| state.decision.as_ref()).map(|known| known.choice.digest);
            let carried = state.and_then(|state| state.proposal_in_view(view)).map(|vote| vote.choice.digest);
            slot <= low || decided.or(carried) == Some(Some(digest))
        };
        let lost = self.common.proposing.retain(is_kept);
        self.common.abandon_payloads(lost, cx);
    }
}
