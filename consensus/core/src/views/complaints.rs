//! Complaints, which come before a VIEW-CHANGE (PBFT-25).
//!
//! A VIEW-CHANGE is never taken back, so a member that sends one alone stays alone. A complaint binds nothing. Its
//! sender keeps voting, repeats it while its cause lasts, and the others forget it soon after.
//!
//! - A member complains when one of its timers runs out, or when f + 1 others complain: one of these is honest.
//! - It leaves the view once a quorum complains. Then f + 1 honest members do, and all others join them.
//! - A member that has left the view counts as complaining. A member of an older release never complains, so it always
//!   counts towards the quorum, but towards the f + 1 only once it has left.

use std::collections::BTreeMap;

use synod_types::mutant;

use super::messages::{Standing, View};
use crate::committee::{Common, MemberIndex};
use crate::time::Time;

/// A member's next act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Stay,
    /// It sends its complaint, or repeats it.
    Complain,
    /// It leaves for the next view.
    Leave,
}

/// The complaints that a member has received and sent.
#[derive(Debug, Default)]
pub(crate) struct Complaints {
    /// Each member's complaint about its highest view, and when it last came (GEN-9).
    heard: BTreeMap<MemberIndex, (View, Time)>,
    /// This member's complaint, and when it was last sent.
    said: Option<(View, Time)>,
    /// The view that each member last reported to work in.
    working: BTreeMap<MemberIndex, View>,
    /// When they must be weighed again.
    due: Option<Time>,
}

impl Complaints {
    pub(crate) fn hear(&mut self, from: MemberIndex, view: View, now: Time) {
        let known = self.heard.entry(from).or_insert((view, now));
        *known = (view, now).max(*known);
    }

    pub(crate) fn note_standing(&mut self, from: MemberIndex, standing: Standing) {
        match standing.is_active {
            true => self.working.insert(from, standing.view),
            false => self.working.remove(&from),
        };
    }

    /// Whether a quorum goes on in a view below `view`, so that nobody will begin that one soon.
    pub(crate) fn is_alone_in(&self, view: View, quorum: usize) -> bool {
        self.working.values().filter(|theirs| **theirs < view).count() >= quorum
    }

    pub(crate) fn due(&self) -> Option<Time> {
        self.due
    }

    /// Whether this member complains now.
    pub(crate) fn is_complaining(&self) -> bool {
        self.said.is_some()
    }

    /// Decides what this member does about `view`. `deadline` is when its first timer runs out, and `has_left` tells
    /// whether a member has sent a VIEW-CHANGE to a higher view.
    pub(crate) fn weigh(
        &mut self,
        view: View,
        deadline: Option<Time>,
        has_left: impl Fn(MemberIndex) -> bool,
        common: &Common,
        now: Time,
    ) -> Verdict {
        let committee = &common.config.committee;
        let limits = common.limits();
        let memory_ms = limits.base_timeout_ms.saturating_mul(2);
        let is_fresh = |at: Time| now < at.plus_ms(memory_ms) || mutant!("pbft-25-never-forgets");
        let complains = |member: &MemberIndex| {
            has_left(*member) || self.heard.get(member).is_some_and(|(of, at)| *of == view && is_fresh(*at))
        };
        let others = || committee.indexes().filter(|member| Some(*member) != common.me());
        let joins = others().filter(complains).count() > committee.faults() && !mutant!("pbft-25-join-off");
        let is_late = deadline.is_some_and(|at| at <= now);
        if !common.votes() || !(is_late || joins) {
            self.said = None;
            self.due = deadline.filter(|_| common.votes());
            return Verdict::Stay;
        }
        let is_old = |member: &MemberIndex| {
            common.timeout.reach(*member).is_some_and(|reach| reach.is_old)
                && !mutant!("pbft-25-old-are-content")
        };
        let agreeing = 1 + others().filter(|member| complains(member) || is_old(member)).count();
        if agreeing >= common.quorum() || mutant!("pbft-25-leaves-alone") {
            self.heard.retain(|_, (of, _)| *of > view);
            self.said = None;
            return Verdict::Leave;
        }
        let pause_ms = (limits.pulse_ms() / 4).max(1);
        let next = self.said.filter(|(of, _)| *of == view).map(|(_, at)| at.plus_ms(pause_ms));
        if next.is_some_and(|next| next > now) {
            self.due = next;
            return Verdict::Stay;
        }
        self.said = Some((view, now));
        self.due = Some(now.plus_ms(pause_ms));
        Verdict::Complain
    }
}
