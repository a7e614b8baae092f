//! The status of a member under Multi-Paxos, and its promises, which the simulator checks.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::Paxos;
use super::messages::{Ballot, Vote};
use crate::protocol::Status;

/// This member's promises, as it has them in memory (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The highest ballot that it has promised.
    pub promised: Ballot,
    /// The last proposal that it accepted, by slot.
    pub accepted: BTreeMap<Slot, Vote>,
    /// All slots up to this one are certified.
    pub certified: Slot,
}

impl Paxos {
    /// This member's promises.
    pub fn promises(&self) -> Promises {
        let accepted = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.accepted?)));
        let promised = self.leadership.promised();
        Promises { promised, accepted: accepted.collect(), certified: self.common.certified() }
    }

    /// Whether the payload of a vote is stored, as such or in a settled block.
    pub fn stands_on_body(&self, vote: Vote) -> bool {
        vote.slot <= self.common.executed.max(self.common.certified()) || self.has_digest(vote.digest)
    }

    /// The ballot that this member leads or follows, if it knows one.
    pub fn leader(&self) -> Option<Ballot> {
        self.leadership.leader()
    }

    /// Whether it leads.
    pub fn is_leading(&self) -> bool {
        self.leadership.leads_by().is_some()
    }

    pub(super) fn describe(&self) -> Status {
        let waits_for = self.common.waits_for(self.leadership.attempt(&self.common));
        let waits_for = waits_for.unwrap_or_else(|| self.waits_for());
        self.common.status::<Self>(waits_for, self.leadership.facts(), self.leadership.back_off(&self.common))
    }

    fn waits_for(&self) -> String {
        let slot = Slot(self.common.executed.0 + 1);
        let next = self.slots.get(&slot);
        if let Some(state) = next.filter(|state| state.proposed.is_some() && self.is_leading()) {
            return format!("votes for slot {slot} ({} of {})", state.votes.len(), self.common.quorum());
        }
        let Some(leader) = self.leader() else { return "a leader".to_owned() };
        if next.is_some_and(|state| state.heard.is_some()) {
            return format!("member {} to announce the decision for slot {slot}", leader.member);
        }
        match self.common.proposing.demand.oldest_since {
            Some(_) => format!("member {} to propose", leader.member),
            None => "transactions".to_owned(),
        }
    }
}
