//! Reports a Multi-Paxos member's status, and exposes its voting state for the simulator to check.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::Paxos;
use super::messages::{Ballot, Vote};
use crate::protocol::Status;

/// A copy of a member's voting state, which the simulator compares with the votes that the member has sent
/// (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The highest ballot that the member has promised. Lower ballots are rejected.
    pub promised: Ballot,
    /// The last proposal that the member accepted in each slot.
    pub accepted: BTreeMap<Slot, Vote>,
    /// The slot of the newest block certificate that the member knows.
    pub certified: Slot,
}

impl Paxos {
    /// Returns a copy of this member's voting state.
    pub fn promises(&self) -> Promises {
        let accepted = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.accepted?)));
        let promised = self.leadership.promised();
        Promises { promised, accepted: accepted.collect(), certified: self.common.certified_slot() }
    }

    /// Checks that this member has not lost a transaction batch that it voted for. True if it still holds the
    /// batch, or no longer needs it because the slot is executed or final.
    pub fn stands_on_body(&self, vote: Vote) -> bool {
        vote.slot <= self.common.executed.max(self.common.certified_slot()) || self.has_payload(vote.digest)
    }

    /// Returns the ballot of the last known leader, which may be this member.
    pub fn leader(&self) -> Option<Ballot> {
        self.leadership.leader()
    }

    /// True if this member is the leader.
    pub fn is_leading(&self) -> bool {
        self.leadership.leading_ballot().is_some()
    }

    pub(super) fn describe(&self) -> Status {
        let waits_for = self.common.describe_wait(self.leadership.describe_leader_change(&self.common));
        let waits_for = waits_for.unwrap_or_else(|| self.describe_wait());
        self.common.status::<Self>(
            waits_for,
            self.leadership.status_entries(),
            self.leadership.back_off_status_entries(&self.common),
        )
    }

    fn describe_wait(&self) -> String {
        let slot = Slot(self.common.executed.0 + 1);
        let next = self.slots.get(&slot);
        if let Some(state) = next.filter(|state| state.proposed.is_some() && self.is_leading()) {
            return format!("votes for slot {slot} ({} of {})", state.votes.len(), self.common.quorum());
        }
        let Some(leader) = self.leader() else { return "a leader".to_owned() };
        if next.is_some_and(|state| state.received.is_some()) {
            return format!("member {} to announce the decision for slot {slot}", leader.member);
        }
        match self.common.proposing.demand.oldest_since {
            Some(_) => format!("member {} to propose", leader.member),
            None => "transactions".to_owned(),
        }
    }
}
