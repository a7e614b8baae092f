//! Reports a Fast Paxos member's status, and exposes its voting state for the simulator to check.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::FastPaxos;
use super::messages::{Ballot, Vote};
use crate::protocol::Status;

/// Statistics on the decisions and collisions that this member has observed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RoundStatistics {
    /// The number of slots decided in a fast round.
    pub(super) fast: u64,
    /// The number of collisions that this member has resolved.
    pub(super) collisions: u64,
    /// The number of classic rounds that this member started because a fast round did not decide.
    pub(super) recoveries: u64,
}

/// A copy of a member's voting state, which the simulator compares with the votes that the member has sent
/// (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The highest ballot that the member has promised. Lower ballots are rejected.
    pub promised: Ballot,
    /// The member's last vote in each slot.
    pub voted: BTreeMap<Slot, Vote>,
    /// The slot of the newest block certificate that the member knows.
    pub certified: Slot,
}

impl FastPaxos {
    /// Returns a copy of this member's voting state.
    pub fn promises(&self) -> Promises {
        let voted = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.voted?)));
        let promised = self.leadership.promised();
        let certified = self.common.certified_slot();
        Promises { promised, voted: voted.collect(), certified }
    }

    /// Checks that this member has not lost a transaction batch that it voted for. True if it still holds the
    /// batch, or no longer needs it because the slot is executed or final.
    pub fn stands_on_body(&self, vote: Vote) -> bool {
        let has_body = vote.digest.is_none_or(|digest| self.common.bodies.get(digest).is_some());
        has_body || vote.slot <= self.common.executed.max(self.common.certified_slot())
    }

    /// Returns the ballot of the last known leader, which may be this member.
    pub fn leader(&self) -> Option<Ballot> {
        self.leadership.leader()
    }

    pub(super) fn describe(&self) -> Status {
        let RoundStatistics { fast, collisions, recoveries } = self.statistics;
        let own = [
            ("fast_decisions", fast.to_string()),
            ("collisions", collisions.to_string()),
            ("recoveries", recoveries.to_string()),
        ];
        let waits_for = self.common.describe_wait(self.leadership.describe_leader_change(&self.common));
        let waits_for = waits_for.unwrap_or_else(|| self.describe_wait());
        let own = self.leadership.status_entries().into_iter().chain(own);
        self.common.status::<Self>(waits_for, own, self.leadership.back_off_status_entries(&self.common))
    }

    fn describe_wait(&self) -> String {
        let slot = Slot(self.common.executed.0 + 1);
        if let Some(state) = self.slots.get(&slot) {
            // Only votes for one value in one round add up to a quorum. Report the newest round's best value.
            let support = |vote: &Vote| state.votes.values().filter(|other| *other == vote).count();
            let best = state.votes.values().map(|vote| (vote.round, support(vote))).max();
            let needed = best.map_or(self.quorums.fast, |(round, _)| self.quorums.of_round(round));
            let count = best.map_or(0, |(_, count)| count.min(needed));
            return format!("votes for slot {slot}: {count} of {needed}");
        }
        match self.leader() {
            Some(_) => "transactions".to_owned(),
            None => "a leader".to_owned(),
        }
    }
}
