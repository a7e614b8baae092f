//! Leaving a view: VIEW-CHANGE, the rule for joining others, and the timer of the next view.
//!
//! - PBFT-6: until the new view begins, the member casts no vote, but still accepts decisions.
//! - PBFT-12: among f + 1 members that want a higher view, one is honest. So the member joins them.
//! - PBFT-13: the timer of a view starts when a quorum wants the view, not when this member does.
//! - PBFT-25: a member leaves a view only when a quorum complains about it.

use synod_types::{Slot, mutant};

use super::evidence;
use super::messages::{CarriedOver, Message, Record, View, ViewChange};
use super::{Cx, Pbft};
use crate::time::Time;
use crate::views::complaints::Verdict;

impl Pbft {
    /// Complains about the current view, or leaves it, if that is due.
    pub(super) fn weigh_complaints(&mut self, cx: &mut Cx<'_>) {
        loop {
            self.common.progress.open_since = self.open_since();
            let view = self.view;
            let changes = &self.view_changes;
            let deadline = self.common.view_deadline(&self.timers, self.is_active);
            let has_left = |member| changes.get(&member).is_some_and(|change| change.view() > view);
            match self.complaints.weigh(view, deadline, has_left, &self.common, cx.now()) {
                Verdict::Stay => return,
                Verdict::Complain => return cx.broadcast(Message::Complaint(view)),
                Verdict::Leave => self.leave_for(view.next(), cx),
            }
        }
    }

    /// Since when the view's first undecided proposal is known here. A proposal that was carried over counts from the
    /// view's beginning.
    fn open_since(&self) -> Option<Time> {
        let open = self.slots.range(Slot(self.common.delivered.0 + 1)..);
        let mut undecided = open.filter(|(_, state)| state.decision.is_none());
        undecided.find_map(|(_, state)| state.in_view(self.view).map(|_| state.since.unwrap_or_default()))
    }

    /// Leaves the current view for `view`.
    fn leave_for(&mut self, view: View, cx: &mut Cx<'_>) {
        let is_another = view > self.view;
        self.view = view;
        self.is_active = false;
        self.timers.view_left();
        self.common.repeats.hurry(cx.now());
        // No view follows the one with the highest number. A member gets there only if more members lie than
        // the committee tolerates. It then sends no second VIEW-CHANGE for that view, which would prove that
        // it lied.
        let Some(signer) = self.common.config.signer.clone().filter(|_| is_another) else { return };
        let stable = self.common.attestations.newest().cloned();
        let low = self.common.certified();
        let window_end = low.0.saturating_add(self.common.limits().window);
        let prepared = self
            .slots
            .range(low..)
            .filter(|(slot, _)| **slot > low && slot.0 <= window_end)
            .filter_map(|(_, state)| state.prepared.clone())
            .filter(|_| !mutant!("pbft-7-carry-nothing"))
            .collect();
        let content = CarriedOver { view, stable, prepared };
        let change = ViewChange::new(&self.common.config.committee, &signer, content);
        if !mutant!("gen-2-forget-left") {
            self.persist(Record::ViewChange(change.clone()), cx);
        }
        cx.broadcast(Message::ViewChange(change.clone()));
        self.view_changes.insert(signer.index(), change);
        self.consider_view_changes(cx);
    }

    pub(super) fn on_view_change(&mut self, change: ViewChange, cx: &mut Cx<'_>) {
        let member = change.member;
        self.look_for_forgotten(&change, cx);
        if let Some(known) = self.view_changes.get(&member) {
            // Another signature of the same content is not a contradiction.
            if known.view() == change.view() && known.content != change.content {
                return self.common.catch(evidence::of_view_changes(known, &change), cx);
            }
            if known.view() >= change.view() {
                return;
            }
        }
        let view = change.view();
        self.view_changes.insert(member, change);
        if view <= self.view && self.is_active {
            // The sender is alone, or late. The proof of this view brings it back (PBFT-14).
            return self.show_view(member.peer(), cx);
        }
        self.join(cx);
        self.consider_view_changes(cx);
    }

    /// Joins members that want a higher view (PBFT-12).
    fn join(&mut self, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let higher = self.view_changes.values().filter(|change| change.view() > self.view);
        let others = higher.filter(|change| Some(change.member) != me);
        let views: Vec<View> = others.map(ViewChange::view).collect();
        if views.len() > self.common.config.committee.faults() && !mutant!("pbft-12-join-off") {
            let smallest = views.into_iter().min().expect("f + 1 is at least one");
            self.leave_for(smallest, cx);
        }
    }

    /// Once a quorum wants the view, starts its timer and lets its primary begin it.
    fn consider_view_changes(&mut self, cx: &mut Cx<'_>) {
        if self.is_active {
            return;
        }
        let view = self.view;
        let wanting = self.view_changes.values().filter(|change| change.view() >= view).count();
        if wanting >= self.common.quorum() || mutant!("pbft-13-eager-timer") {
            self.timers.view_is_wanted(self.common.limits(), cx.now());
        }
        self.begin_view(cx);
    }

    /// Finds commits of a member that its later VIEW-CHANGE leaves out, which is a contradiction.
    fn look_for_forgotten(&mut self, change: &ViewChange, cx: &mut Cx<'_>) {
        let commits = self.slots.values().filter_map(|state| state.commits.get(&change.member));
        let forgotten = commits.copied().find(|commit| evidence::is_forgotten(&change.content, commit));
        if let Some(commit) = forgotten {
            self.common.catch(evidence::of_forgotten(change, &commit), cx);
        }
    }
}
