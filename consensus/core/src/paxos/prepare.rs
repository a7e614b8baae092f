//! Completes phase 1 at a new leader, and determines the values that the leader must propose again (MPX-3 to
//! MPX-5).

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Ballot, Message, Record, Vote};
use super::{Common, Cx, Paxos};
use crate::ballots::leadership::LeaderElection;
use crate::ballots::{BallotProtocol, ElectionMessage, impl_ballot_boilerplate};

impl BallotProtocol for Paxos {
    impl_ballot_boilerplate!();

    fn accepted(&self) -> Vec<Vote> {
        self.slots.values().filter_map(|state| state.accepted).collect()
    }

    /// Proposes the values recovered in phase 1 again, and fills gaps with no-ops.
    fn lead(&mut self, ballot: Ballot, final_through: Slot, reported: Vec<Vote>, cx: &mut Cx<'_>) {
        let values_to_repropose = values_to_repropose(final_through, &reported);
        // Votes from an earlier ballot of this member must not count towards a quorum in the new one (MPX-6).
        for state in self.slots.values_mut() {
            state.proposed = None;
            if !mutant!("mpx-6-mixed-ballots") {
                state.votes.clear();
            }
        }
        // New payloads go above every reported slot, because a reported value may already be chosen.
        let last = values_to_repropose.last_key_value().map_or(final_through, |(slot, _)| *slot);
        self.common.proposing.next = Slot(last.0 + 1);
        // A reported value may have only a single vote, so it needs a quorum in this ballot like any other.
        for (slot, digest) in values_to_repropose {
            if mutant!("mpx-6-recovered-is-chosen") {
                self.record_chosen(slot, digest, cx);
            }
            self.propose_vote(Vote { ballot, slot, digest }, None, cx);
        }
    }

    /// Sends the heartbeat and the commit index.
    fn continue_leading(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        if self.is_payload_overdue(cx) && !mutant!("mpx-5-wait-for-a-lost-body") {
            self.leadership.note_failure(&self.common, cx.now());
            return self.prepare(self.leadership.next_ballot(ballot.member), cx);
        }
        self.leadership.send_heartbeat(ballot, &self.common, cx);
        if self.common.delivered.0 > 0 {
            cx.broadcast(Message::Commit { ballot, through: self.common.delivered });
        }
    }
}

impl Paxos {
    /// True if the leader has waited too long for a transaction batch that an acceptor reported in phase 1.
    ///
    /// That acceptor is presumably down with the only copy, which means that no quorum accepted the batch.
    /// The leader then starts a new ballot, in which nobody reports the batch, so it is free to propose
    /// something else.
    fn is_payload_overdue(&self, cx: &Cx<'_>) -> bool {
        let timeout_ms = self.leadership.timeout_ms(&self.common).saturating_mul(2);
        self.open_proposals().any(|(state, vote)| {
            let is_overdue = state.proposed_at.is_some_and(|at| cx.now().ms_since(at) >= timeout_ms);
            is_overdue && !self.has_payload(vote.digest)
        })
    }
}

/// Returns the value to propose in each slot above `final_through`, up to the highest reported slot. Each slot gets the
/// value with the highest ballot, or an empty payload if no value was reported (MPX-5).
pub(super) fn values_to_repropose(final_through: Slot, votes: &[Vote]) -> BTreeMap<Slot, Option<B256>> {
    let mut highest_votes: BTreeMap<Slot, Vote> = BTreeMap::new();
    for vote in votes.iter().filter(|vote| vote.slot > final_through) {
        let known = highest_votes.entry(vote.slot).or_insert(*vote);
        // Once a value is chosen, every higher ballot proposes it again. The vote with the highest ballot
        // therefore has the chosen value, if there is one. A lower ballot's value may have lost.
        let is_higher_ballot = if mutant!("mpx-5-lowest-ballot") {
            vote.ballot < known.ballot
        } else {
            vote.ballot > known.ballot
        };
        if is_higher_ballot {
            *known = *vote;
        }
    }
    let last = highest_votes.last_key_value().map_or(final_through, |(slot, _)| *slot);
    // Slots are executed in order, so a gap would block all later slots. Nothing is chosen in a slot for
    // which a quorum reports no vote, so the empty payload is safe there.
    (final_through.0 + 1..=last.0)
        .map(Slot)
        .filter(|slot| !mutant!("mpx-5-no-noop") || highest_votes.contains_key(slot))
        .map(|slot| (slot, highest_votes.get(&slot).and_then(|vote| vote.digest)))
        .collect()
}
