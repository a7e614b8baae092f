//! The status of a member under Fast Paxos, and its promises, which the simulator checks.

use std::collections::BTreeMap;

use synod_types::Slot;

use super::FastPaxos;
use super::messages::{Ballot, Vote};
use crate::protocol::Status;

/// Counters of decisions, as far as this member saw them.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Figures {
    /// Decisions in a fast round.
    pub(super) fast: u64,
    /// Collisions of payloads in one slot that this member ended.
    pub(super) collisions: u64,
    /// Classic rounds that this member began for a slot whose fast one did not decide.
    pub(super) recoveries: u64,
}

/// This member's promises, as its memory has them (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// The promised ballot. Lower ones are refused.
    pub promised: Ballot,
    /// Its last vote in each slot.
    pub voted: BTreeMap<Slot, Vote>,
    /// Everything up to here is certified.
    pub certified: Slot,
}

impl FastPaxos {
    /// This member's promises.
    pub fn promises(&self) -> Promises {
        let voted = self.slots.iter().filter_map(|(slot, state)| Some((*slot, state.voted?)));
        let promised = self.leadership.promised();
        let certified = self.common.certified();
        Promises { promised, voted: voted.collect(), certified }
    }

    /// Whether the payload of a vote is stored, as such or in a settled block.
    pub fn stands_on_body(&self, vote: Vote) -> bool {
        let has_body = vote.digest.is_none_or(|digest| self.common.bodies.get(digest).is_some());
        has_body || vote.slot <= self.common.executed.max(self.common.certified())
    }

    /// The ballot that this member leads or follows, if it knows one.
    pub fn leader(&self) -> Option<Ballot> {
        self.leadership.leader()
    }

    pub(super) fn describe(&self) -> Status {
        let Figures { fast, collisions, recoveries } = self.figures;
        let own = [
            ("fast_decisions", fast.to_string()),
            ("collisions", collisions.to_string()),
            ("recoveries", recoveries.to_string()),
        ];
        let waits_for = self.common.waits_for(self.leadership.attempt(&self.common));
        let waits_for = waits_for.unwrap_or_else(|| self.waits_for());
        let own = self.leadership.facts().into_iter().chain(own);
        self.common.status::<Self>(waits_for, own, self.leadership.back_off(&self.common))
    }

    fn waits_for(&self) -> String {
        let slot = Slot(self.common.executed.0 + 1);
        if let Some(state) = self.slots.get(&slot) {
            return format!("votes for slot {slot}: {} of {}", state.votes.len(), self.quorums.fast);
        }
        match self.leader() {
            Some(_) => "transactions".to_owned(),
            None => "a leader".to_owned(),
        }
    }
}
