//! Reports a BPCon member's status, and exposes its voting state for the simulator to check.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::Bpcon;
use super::messages::{Ballot, Choice, Phase};
use crate::committee::MemberIndex;
use crate::protocol::Status;
use crate::views::votes::VotesByMember;

/// A copy of a member's voting state, which the simulator compares with the votes that the member has sent
/// (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The member's current ballot. The member does not vote in lower ballots.
    pub ballot: Ballot,
    /// The proposal that the member last echoed in each slot.
    pub echoed: BTreeMap<Slot, Choice>,
    /// The proposal that the member last accepted in each slot.
    pub accepted: BTreeMap<Slot, Choice>,
    /// The slot up to which all slots are executed or certified.
    pub settled: Slot,
}

impl Bpcon {
    /// Returns a copy of this member's voting state.
    pub fn promises(&self) -> Promises {
        let echoed = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.echoed?.choice)));
        let accepted =
            self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.accepted.as_ref()?.choice())));
        Promises {
            ballot: self.ballot,
            echoed: echoed.collect(),
            accepted: accepted.collect(),
            settled: self.common.executed.max(self.common.certified_slot()),
        }
    }

    /// True if this member holds the proposal's payload, or the proposal is empty.
    pub fn has_body(&self, choice: Choice) -> bool {
        choice.digest.is_none_or(|digest| self.common.bodies.get(digest).is_some())
    }

    /// Checks that this member has not lost a transaction batch that it voted for. True if it still holds the
    /// batch, or no longer needs it because the slot is executed or final.
    pub fn stands_on_body(&self, choice: Choice) -> bool {
        choice.slot <= self.common.executed.max(self.common.certified_slot()) || self.has_body(choice)
    }

    /// Returns the current ballot, and whether this member has entered it.
    pub fn ballot(&self) -> (Ballot, bool) {
        (self.ballot, self.is_active)
    }

    /// Returns the primary of the current ballot.
    pub fn primary(&self) -> MemberIndex {
        self.ballot.primary(&self.common.config.committee)
    }

    pub(super) fn describe(&self) -> Status {
        let own = [
            ("ballot", self.ballot.to_string()),
            ("primary", self.primary().to_string()),
            ("is_primary", (self.common.me() == Some(self.primary())).to_string()),
            ("ballot_active", self.is_active.to_string()),
            ("complains", self.complaints.is_complaining().to_string()),
            (
                "alone",
                (!self.is_active && self.complaints.is_alone_in(self.ballot, self.common.quorum()))
                    .to_string(),
            ),
        ];
        let back_off = [
            ("failed_ballots", self.timers.failed_view_count().to_string()),
            ("timeout_ms", self.timers.timeout_ms(self.common.limits()).to_string()),
        ];
        let waits_for = self.common.describe_wait(self.describe_leader_change());
        self.common.status::<Self>(waits_for.unwrap_or_else(|| self.describe_wait()), own, back_off)
    }

    /// Describes what the ballot change is waiting for, or returns `None` if no ballot change is in progress.
    fn describe_leader_change(&self) -> Option<String> {
        let quorum = self.common.quorum();
        let ballot = self.ballot;
        if self.is_active {
            return None;
        }
        let requesting = self.promises.values().filter(|promise| promise.view() >= ballot).count();
        Some(if requesting < quorum {
            format!("ballot {ballot}: {requesting} of {quorum} members want it")
        } else {
            format!("member {} to begin ballot {ballot}", self.primary())
        })
    }

    /// Describes what the next slot is waiting for. Only the primary knows the vote counts.
    fn describe_wait(&self) -> String {
        let quorum = self.common.quorum();
        let ballot = self.ballot;
        let primary = self.primary();
        let slot = Slot(self.common.executed.0 + 1);
        let Some(state) = self.slots.get(&slot).filter(|state| state.proposal_in_ballot(ballot).is_some())
        else {
            return match self.common.proposing.demand.oldest_since {
                Some(_) => format!("member {primary} to propose"),
                None => "transactions".to_owned(),
            };
        };
        let proposed = state.proposal_in_ballot(ballot).map(|vote| vote.choice);
        let count = |votes: &VotesByMember<Phase>| {
            votes.values().filter(|vote| Some(vote.choice) == proposed).count().min(quorum)
        };
        let is_proven = state.proof_in(ballot).is_some();
        match (self.common.me() == Some(primary), is_proven) {
            (true, false) => format!("echoes of slot {slot}: {} of {quorum}", count(&state.echoes)),
            (true, true) => {
                format!("members to accept slot {slot}: {} of {quorum}", count(&state.acceptances))
            }
            (false, false) => format!("member {primary} to prove that a quorum echoed slot {slot}"),
            (false, true) => format!("member {primary} to prove that a quorum accepted slot {slot}"),
        }
    }
}
