//! Implements complaints: non-binding requests for a view change, which precede the VIEW-CHANGE (PBFT-25).
//!
//! A VIEW-CHANGE cannot be withdrawn, so a member that sends one alone is left out of the current view. A
//! complaint has no such cost. Its sender keeps voting and repeats the complaint while the cause lasts, and
//! the other members forget it soon afterwards.
//!
//! - A member complains when one of its timers expires, or when f + 1 other members complain, at least one of
//!   which is honest.
//! - A member leaves the view once a quorum complains. The quorum includes f + 1 honest members, so all other
//!   members join them.
//! - A member that has left the view counts as complaining.

use std::collections::BTreeMap;

use synod_types::mutant;

use super::messages::{View, ViewStatus};
use crate::committee::{Common, MemberIndex};
use crate::time::Time;

/// Whether a member stays in its current view, requests a view change, or starts one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ComplaintAction {
    Stay,
    /// Send or repeat a complaint (a non-binding request for a view change).
    Complain,
    /// Leave the current view and send a VIEW-CHANGE for the next view.
    Leave,
}

/// The complaints (non-binding requests for a view change) that a member has sent and received.
#[derive(Debug, Clone, Default)]
pub(crate) struct ComplaintTracker {
    /// The highest view that each member has complained about, and when that complaint last arrived (GEN-9).
    received: BTreeMap<MemberIndex, (View, Time)>,
    /// The view that this member is complaining about, and when it last sent the complaint.
    last_sent: Option<(View, Time)>,
    /// The view in which each member last reported being active.
    active_views: BTreeMap<MemberIndex, View>,
    /// When this member must next check whether to complain or to leave the view.
    due: Option<Time>,
}

impl ComplaintTracker {
    pub(crate) fn record_complaint(&mut self, from: MemberIndex, view: View, now: Time) {
        let known = self.received.entry(from).or_insert((view, now));
        *known = (view, now).max(*known);
    }

    pub(crate) fn record_status(&mut self, from: MemberIndex, sync_status: ViewStatus) {
        if sync_status.is_active {
            self.active_views.insert(from, sync_status.view);
        } else {
            self.active_views.remove(&from);
        }
    }

    /// True if a quorum is still active in a view below `view`, so that `view` will not begin soon.
    pub(crate) fn is_alone_in(&self, view: View, quorum: usize) -> bool {
        self.active_views.values().filter(|theirs| **theirs < view).count() >= quorum
    }

    pub(crate) fn due(&self) -> Option<Time> {
        self.due
    }

    /// True if this member is currently requesting a view change.
    pub(crate) fn is_complaining(&self) -> bool {
        self.last_sent.is_some()
    }

    /// Decides whether this member stays in `view`, sends a complaint (a non-binding request for a view
    /// change), or leaves the view. `deadline` is when the earliest timeout for the primary expires.
    /// `has_left` tells whether a member has sent a VIEW-CHANGE for a higher view.
    pub(crate) fn next_action(
        &mut self,
        view: View,
        deadline: Option<Time>,
        has_left: impl Fn(MemberIndex) -> bool,
        common: &Common,
        now: Time,
    ) -> ComplaintAction {
        let committee = &common.config.committee;
        let limits = common.limits();
        let memory_ms = limits.base_timeout_ms.saturating_mul(2);
        let is_fresh = |at: Time| now < at.plus_ms(memory_ms) || mutant!("pbft-25-never-forgets");
        let complains = |member: &MemberIndex| {
            has_left(*member)
                || self.received.get(member).is_some_and(|(of, at)| *of == view && is_fresh(*at))
        };
        let others = || committee.indexes().filter(|member| Some(*member) != common.me());
        let joins = others().filter(complains).count() > committee.faults() && !mutant!("pbft-25-join-off");
        let is_late = deadline.is_some_and(|at| at <= now);
        if !common.is_voter() || !(is_late || joins) {
            self.last_sent = None;
            self.due = if common.is_voter() { deadline } else { None };
            return ComplaintAction::Stay;
        }
        let agreeing = 1 + others().filter(complains).count();
        if agreeing >= common.quorum() || mutant!("pbft-25-leaves-alone") {
            self.received.retain(|_, (of, _)| *of > view);
            self.last_sent = None;
            return ComplaintAction::Leave;
        }
        let pause_ms = (limits.base_interval_ms() / 4).max(1);
        let next = self.last_sent.filter(|(of, _)| *of == view).map(|(_, at)| at.plus_ms(pause_ms));
        if next.is_some_and(|next| next > now) {
            self.due = next;
            return ComplaintAction::Stay;
        }
        self.last_sent = Some((view, now));
        self.due = Some(now.plus_ms(pause_ms));
        ComplaintAction::Complain
    }
}
