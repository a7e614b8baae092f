//! Implements the Fast Paxos leader (coordinator): proposes the values recovered in phase 1, and opens the
//! fast round (FPX-3, FPX-5).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Ballot, Message, Record, Round, Vote};
use super::{Common, Cx, FastPaxos, FastRound, SlotState};
use crate::ballots::leadership::LeaderElection;
use crate::ballots::{BallotProtocol, ElectionMessage, impl_ballot_boilerplate};
use crate::committee::Payload;

impl BallotProtocol for FastPaxos {
    impl_ballot_boilerplate!();

    fn accepted(&self) -> Vec<Vote> {
        self.slots.values().filter_map(|state| state.voted).collect()
    }

    /// Starts leading: proposes again, in a classic round, the values that acceptors reported in phase 1. In
    /// the slots after those, only the leader may propose until it opens a fast round.
    fn lead(&mut self, ballot: Ballot, final_through: Slot, voted: Vec<Vote>, cx: &mut Cx<'_>) {
        let mut reported: BTreeMap<Slot, Vec<Vote>> = BTreeMap::new();
        for vote in voted.into_iter().filter(|vote| vote.slot > final_through) {
            reported.entry(vote.slot).or_default().push(vote);
        }
        let last = reported.last_key_value().map_or(final_through, |(slot, _)| *slot);
        for slot in (final_through.0 + 1..=last.0).map(Slot) {
            let votes = reported.remove(&slot).unwrap_or_default();
            let digest = pick_safe_value(&votes).flatten();
            // The payload of an old slot would otherwise be overdue at once, and this leader would start one ballot
            // after another until the payload arrives.
            self.slot(slot, cx).since = Some(cx.now());
            self.propose_classic(Vote { round: Round::classic(ballot), slot, digest }, None, cx);
        }
        // A reported slot may already have a chosen value. If the fast round covered it, members could vote
        // for any other value there (FPX-3).
        let first =
            if mutant!("fpx-3-any-everywhere") { Slot(final_through.0 + 1) } else { Slot(last.0 + 1) };
        self.common.proposing.next = first;
    }

    /// Performs the leader's periodic duties: sends a heartbeat, opens the fast round if possible, and
    /// resolves log slots that have stayed undecided for too long.
    fn continue_leading(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        if self.is_payload_overdue(ballot, cx) {
            self.leadership.note_failure(&self.common, cx.now());
            return self.prepare(self.leadership.next_ballot(ballot.member), cx);
        }
        // A fast round is announced again unchanged. Members that got different first slots or recovery modes
        // for one ballot could vote for different values in its classic round.
        let opened = self.open.filter(|open| open.ballot == ballot);
        let has_fast_quorum = self.has_fast_quorum(cx);
        if opened.is_some() && !has_fast_quorum {
            // Only a new ballot closes a fast round.
            return self.prepare(self.leadership.next_ballot(ballot.member), cx);
        }
        self.leadership.send_heartbeat(ballot, &self.common, cx);
        let (slot, time) = self.fast_rounds_resume_at;
        let is_suspended = self.common.delivered < slot || cx.now() < time || !has_fast_quorum;
        let new =
            FastRound { ballot, from: self.common.proposing.next, is_coordinated: self.is_member_missing };
        if let Some(open @ FastRound { from, is_coordinated, .. }) = opened.or((!is_suspended).then_some(new))
        {
            cx.broadcast(if is_coordinated {
                Message::Any { ballot, from }
            } else {
                Message::AnyUncoordinated { ballot, from }
            });
            self.open_fast_round(open, cx);
        }
        self.resolve_overdue_slots(cx);
    }
}

impl FastPaxos {
    /// Sends phase 2a of the classic round to all members, and handles it locally. The leader proposes only
    /// one value per slot.
    pub(super) fn propose_classic(&mut self, vote: Vote, body: Option<Payload>, cx: &mut Cx<'_>) {
        self.slot(vote.slot, cx).proposed = Some(vote);
        cx.broadcast(Message::Accept { vote, body });
        self.resume_slots([vote.slot].into(), cx);
    }

    /// True if enough members have recently responded to this leader to form a fast quorum (FPX-13).
    fn has_fast_quorum(&self, cx: &Cx<'_>) -> bool {
        let silence_ms = self.common.limits().base_timeout_ms.saturating_mul(2);
        let responding = self.heard.values().flatten().filter(|at| cx.now().ms_since(**at) < silence_ms);
        1 + responding.count() >= self.quorums.fast || mutant!("fpx-13-stays-open")
    }

    /// True if the leader has waited too long for a transaction batch that it must propose but does not have.
    ///
    /// The batch's only holder may have crashed, in which case no quorum voted for the batch. The leader then
    /// starts a new ballot. The crashed member cannot report the batch in that ballot, so the leader is free
    /// to propose something else.
    fn is_payload_overdue(&self, ballot: Ballot, cx: &Cx<'_>) -> bool {
        let is_ours = |vote: &Vote| vote.round.ballot == ballot;
        let mut open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        open.any(|(slot, state)| {
            let digest = state.proposed.filter(is_ours).and_then(|vote| vote.digest);
            let lacks_payload = digest.is_some_and(|digest| self.common.bodies.get(digest).is_none());
            self.is_slot_overdue(state, cx) && lacks_payload && self.common.decided(*slot).is_none()
        })
    }

    /// Resolves slots that have been undecided for too long (FPX-12). Possible causes are too few responses
    /// for a fast quorum, a gap in a lower slot, or a payload whose only holder has crashed.
    fn resolve_overdue_slots(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now();
        let late_ms = self.common.limits().base_timeout_ms / 4 + self.common.timeout.longest_round_trip_ms();
        let next = Slot(self.common.delivered.0 + 1);
        let open = self.slots.range(next..).filter(|(slot, _)| self.common.decided(**slot).is_none());
        let late = open.filter(|(_, state)| state.since.is_some_and(|at| now.ms_since(at) >= late_ms));
        let late: Vec<Slot> = late.map(|(slot, _)| *slot).collect();
        let is_gap = self.common.decided(next).is_none() && !self.slots.contains_key(&next);
        if is_gap
            && (!late.is_empty() || self.common.has_undelivered_decision())
            && self.is_fast_round_open(next)
        {
            self.propose_no_op(next, cx);
        }
        for slot in late {
            if self.is_fast_round_open(slot)
                && self.slots.get(&slot).is_some_and(|state| self.is_slot_overdue(state, cx))
            {
                self.propose_no_op(slot, cx);
            }
            self.recover_slot(slot, true, cx);
        }
    }

    /// Whether a slot has been known for so long that its payload should have arrived.
    fn is_slot_overdue(&self, state: &SlotState, cx: &Cx<'_>) -> bool {
        let timeout_ms = self.leadership.timeout_ms(&self.common).saturating_mul(2);
        state.since.is_some_and(|at| cx.now().ms_since(at) >= timeout_ms)
    }

    fn propose_no_op(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        cx.broadcast(Message::Propose { slot, body: None });
        self.on_propose(slot, None, cx);
    }
}

/// Returns the value that a leader must propose for a slot: the value with the most votes in the highest
/// round, or `None` if there are no votes (FPX-5).
///
/// If a value has already been chosen, this rule selects it. The quorum sizes guarantee that a value chosen
/// in a fast round holds a majority within every classic quorum (N > 2E + F in Lamport's paper).
pub(crate) fn pick_safe_value(votes: &[Vote]) -> Option<Option<B256>> {
    let round = votes.iter().map(|vote| vote.round).max()?;
    let counts = tally(votes.iter().filter(|vote| vote.round == round));
    let by_votes = |(digest, count): &(Option<B256>, usize)| (*count, Reverse(*digest));
    let picked = if mutant!("fpx-5-fewest") {
        counts.into_iter().min_by_key(by_votes)
    } else {
        counts.into_iter().max_by_key(by_votes)
    };
    picked.map(|(digest, _)| digest)
}

pub(super) fn tally<'a>(votes: impl Iterator<Item = &'a Vote>) -> BTreeMap<Option<B256>, usize> {
    let mut counts = BTreeMap::new();
    for vote in votes {
        *counts.entry(vote.digest).or_default() += 1;
    }
    counts
}
