//! Reports a PBFT member's status, and exposes its voting state for the simulator to check.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::Pbft;
use super::messages::{Choice, Phase, View};
use crate::committee::MemberIndex;
use crate::protocol::Status;
use crate::views::votes::VotesByMember;

/// A copy of a member's voting state, which the simulator compares with the votes that the member has sent
/// (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The member's current view. The member has left all lower views.
    pub view: View,
    /// The proposal that the member last accepted in each slot.
    pub accepted: BTreeMap<Slot, Choice>,
    /// The prepared proposal with the highest view, by slot.
    pub prepared: BTreeMap<Slot, Choice>,
    /// The slot up to which all slots are executed or certified.
    pub settled: Slot,
}

impl Pbft {
    /// Returns a copy of this member's voting state.
    pub fn promises(&self) -> Promises {
        let accepted = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.accepted?.choice)));
        let prepared =
            self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.prepared.as_ref()?.choice())));
        Promises {
            view: self.view,
            accepted: accepted.collect(),
            prepared: prepared.collect(),
            settled: self.common.executed.max(self.common.certified_slot()),
        }
    }

    /// Whether the payload of a proposal is stored.
    pub fn has_body(&self, choice: Choice) -> bool {
        choice.digest.is_none_or(|digest| self.common.bodies.get(digest).is_some())
    }

    /// Checks that this member has not lost a transaction batch that it voted for. True if it still holds the
    /// batch, or no longer needs it because the slot is executed or final.
    pub fn stands_on_body(&self, choice: Choice) -> bool {
        choice.slot <= self.common.executed.max(self.common.certified_slot()) || self.has_body(choice)
    }

    /// Returns the current view, and whether this member has entered it.
    pub fn view(&self) -> (View, bool) {
        (self.view, self.is_active)
    }

    /// Returns the primary of the current view.
    pub fn primary(&self) -> MemberIndex {
        self.view.primary(&self.common.config.committee)
    }

    pub(super) fn describe(&self) -> Status {
        let own = [
            ("view", self.view.to_string()),
            ("primary", self.primary().to_string()),
            ("is_primary", (self.common.me() == Some(self.primary())).to_string()),
            ("view_active", self.is_active.to_string()),
            ("complains", self.complaints.is_complaining().to_string()),
            (
                "alone",
                (!self.is_active && self.complaints.is_alone_in(self.view, self.common.quorum())).to_string(),
            ),
        ];
        let back_off = [
            ("failed_views", self.timers.failed_view_count().to_string()),
            ("timeout_ms", self.timers.timeout_ms(self.common.limits()).to_string()),
        ];
        let waits_for = self.common.describe_wait(self.describe_leader_change());
        self.common.status::<Self>(waits_for.unwrap_or_else(|| self.describe_wait()), own, back_off)
    }

    /// Describes what the view change is waiting for, or returns `None` if no view change is in progress.
    fn describe_leader_change(&self) -> Option<String> {
        let quorum = self.common.quorum();
        let view = self.view;
        if self.is_active {
            return None;
        }
        let wanting = self.view_changes.values().filter(|change| change.view() >= view).count();
        Some(if wanting < quorum {
            format!("view {view} ({wanting} of {quorum} members want it)")
        } else {
            format!("member {} to begin view {view}", self.primary())
        })
    }

    fn describe_wait(&self) -> String {
        let quorum = self.common.quorum();
        let view = self.view;
        let slot = Slot(self.common.executed.0 + 1);
        let Some(state) = self.slots.get(&slot).filter(|state| state.proposal_in_view(view).is_some()) else {
            return match self.common.proposing.demand.oldest_since {
                Some(_) => format!("member {} to propose", self.primary()),
                None => "transactions".to_owned(),
            };
        };
        let proposed = state.proposal_in_view(view).map(|vote| vote.choice);
        let count = |votes: &VotesByMember<Phase>| {
            votes.values().filter(|vote| Some(vote.choice) == proposed).count()
        };
        format!(
            "votes for slot {slot} ({} of {} prepares, {} of {quorum} commits)",
            count(&state.prepares).min(quorum - 1),
            quorum - 1,
            count(&state.commits).min(quorum)
        )
    }
}
