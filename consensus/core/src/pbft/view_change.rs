//! Implements leaving a view: sending VIEW-CHANGE, joining other members' view changes, and starting the next
//! view's timer.
//!
//! - PBFT-6: until the new view begins, the member casts no vote, but still accepts decisions.
//! - PBFT-12: if f + 1 members request a higher view, at least one of them is honest, so this member joins
//!   them.
//! - PBFT-13: a view's timer starts when a quorum has requested the view, not when this member has.
//! - PBFT-25: a member leaves a view only when a quorum complains about it.

use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{CarriedOver, Message, Record, View, ViewChange};
use super::{Cx, Pbft};
use crate::time::Time;
use crate::views::complaints::ComplaintAction;

impl Pbft {
    /// Decides whether the primary should be replaced. Broadcasts a complaint (a request for a new primary)
    /// if the timeout or other members' complaints call for one, and leaves the view once a quorum has
    /// complained.
    pub(super) fn act_on_complaints(&mut self, cx: &mut Cx<'_>) {
        loop {
            self.common.progress.open_since = self.oldest_undecided_since();
            let view = self.view;
            let changes = &self.view_changes;
            let deadline = self.common.view_deadline(&self.timers, self.is_active);
            let has_left = |member| changes.get(&member).is_some_and(|change| change.view() > view);
            match self.complaints.next_action(view, deadline, has_left, &self.common, cx.now()) {
                ComplaintAction::Stay => return,
                ComplaintAction::Complain => return cx.broadcast(Message::Complaint(view)),
                ComplaintAction::Leave => self.start_view_change(view.next(), cx),
            }
        }
    }

    /// Returns when this member first saw the view's first undecided proposal. A proposal carried over from
    /// an earlier view counts from the start of the current view.
    fn oldest_undecided_since(&self) -> Option<Time> {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut undecided = open.filter(|(_, state)| state.decision.is_none());
        undecided
            .find_map(|(_, state)| state.proposal_in_view(self.view).map(|_| state.since.unwrap_or_default()))
    }

    /// Leaves the current view for `view`.
    fn start_view_change(&mut self, view: View, cx: &mut Cx<'_>) {
        let is_higher_view = view > self.view;
        self.view = view;
        self.is_active = false;
        self.timers.note_view_left();
        self.common.retransmission.schedule_now(cx.now());
        // The highest view has no successor. A member reaches it only if more members are Byzantine than the
        // committee tolerates. The member then sends no second VIEW-CHANGE for that view, because that would
        // be equivocation.
        if !is_higher_view {
            return;
        }
        let Some(signer) = self.common.config.signer.clone() else { return };
        let stable = self.common.attestations.newest_certificate().cloned();
        let low = self.common.certified_slot();
        let window_end = low.0.saturating_add(self.common.limits().window);
        let mut prepared: Vec<_> = self
            .slots
            .range(low..)
            .filter(|(slot, _)| **slot > low && slot.0 <= window_end)
            .filter_map(|(_, state)| state.prepared.clone())
            .collect();
        if mutant!("pbft-7-carry-nothing") {
            prepared.clear();
        }
        let content = CarriedOver { view, stable, prepared };
        let change = ViewChange::new(&self.common.config.committee, &signer, content);
        // Without this record, a restarted member would vote in the old view again, and could help to decide
        // a value that its VIEW-CHANGE does not report.
        if !mutant!("gen-2-forget-left") {
            self.persist(Record::ViewChange(change.clone()), cx);
        }
        cx.broadcast(Message::ViewChange(change.clone()));
        self.view_changes.insert(signer.index(), change);
        self.act_on_view_change_quorum(cx);
    }

    pub(super) fn on_view_change(&mut self, change: ViewChange, cx: &mut Cx<'_>) {
        let member = change.member;
        self.report_omitted_commit(&change, cx);
        if let Some(known) = self.view_changes.get(&member) {
            // Another signature of the same content is not a contradiction.
            if known.view() == change.view() && known.content != change.content {
                return self.common.report_equivocation(evidence::of_view_changes(known, &change), cx);
            }
            // A delayed VIEW-CHANGE must not replace the sender's newer one, which the next NEW-VIEW may need
            // for its quorum.
            if known.view() >= change.view() {
                return;
            }
        }
        let view = change.view();
        self.view_changes.insert(member, change);
        if view <= self.view && self.is_active {
            // The sender is late, or is the only member that left. The NEW-VIEW brings it into this view
            // (PBFT-14).
            return self.send_view_proof(member.peer(), cx);
        }
        self.join_higher_view(cx);
        self.act_on_view_change_quorum(cx);
    }

    /// If f + 1 other members have requested higher views, moves to the lowest of those views (PBFT-12).
    fn join_higher_view(&mut self, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let higher = self.view_changes.values().filter(|change| change.view() > self.view);
        let others = higher.filter(|change| Some(change.member) != me);
        let views: Vec<View> = others.map(ViewChange::view).collect();
        // With a lower threshold, the Byzantine members alone could drive this member out of every view.
        if views.len() > self.common.config.committee.faults() && !mutant!("pbft-12-join-off") {
            let smallest = views.into_iter().min().expect("f + 1 is at least one");
            self.start_view_change(smallest, cx);
        }
    }

    /// Starts the view's timer once a quorum has requested the view. If this member is the primary, it also
    /// sends NEW-VIEW.
    fn act_on_view_change_quorum(&mut self, cx: &mut Cx<'_>) {
        if self.is_active {
            return;
        }
        let view = self.view;
        let wanting = self.view_changes.values().filter(|change| change.view() >= view).count();
        if wanting >= self.common.quorum() || mutant!("pbft-13-eager-timer") {
            self.timers.note_view_change_quorum(self.common.limits(), cx.now());
        }
        self.begin_view(cx);
    }

    /// Reports a member whose VIEW-CHANGE omits a proposal for which it had sent COMMIT, which proves that
    /// the member is faulty.
    fn report_omitted_commit(&mut self, change: &ViewChange, cx: &mut Cx<'_>) {
        let commits = self.slots.values().filter_map(|state| state.commits.get(&change.member));
        let forgotten = commits.copied().find(|commit| evidence::is_forgotten(&change.content, commit));
        if let Some(commit) = forgotten {
            self.common.report_equivocation(evidence::of_forgotten(change, &commit), cx);
        }
    }
}
