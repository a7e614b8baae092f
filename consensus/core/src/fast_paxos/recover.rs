//! Implements collision recovery for slots that the fast round does not decide (FPX-7, FPX-8, FPX-9).
//!
//! The votes of the fast round serve as phase 1b of the classic round. In *coordinated* recovery, the leader
//! picks the value from any N − F votes. In *uncoordinated* recovery, each member picks the value from all N
//! votes, which saves a message delay. All members then pick the same value, so the recovery cannot collide
//! again. The two methods could pick different values, so each ballot uses only one of them.

use synod_types::{Slot, mutant};

use super::coordinate::{pick, tally};
use super::messages::{Ballot, Round, Vote};
use super::{Cx, FastPaxos, Open};
use crate::Time;
use crate::ballots::ByBallots as _;

/// The collision score at which the leader suspends fast rounds. A collision adds four points, and a
/// fast-round decision subtracts one.
const HOT: u32 = 12;
/// The number of slots for which fast rounds stay suspended after frequent collisions.
const CALM: u64 = 32;
/// The minimum number of round trips for which fast rounds stay suspended on a high-latency network, where
/// collisions are likely and new ballots are slow.
const CALM_ROUND_TRIPS: u64 = 200;

impl FastPaxos {
    /// Begins the classic round, if the votes of the fast round can no longer decide or are late.
    pub(super) fn recover_slot(&mut self, slot: Slot, is_late: bool, cx: &mut Cx<'_>) {
        if !self.is_open(slot) {
            return;
        }
        let (Some(Open { ballot, is_coordinated, .. }), Some(state)) = (self.open, self.slots.get(&slot))
        else {
            return;
        };
        let leads = self.leadership.leads_by() == Some(ballot);
        // The classic round must have only one value. It is therefore picked once, and under coordinated
        // recovery only by the leader.
        if state.proposed.is_some_and(|vote| vote.round.ballot == ballot) || (is_coordinated && !leads) {
            return;
        }
        let votes: Vec<Vote> =
            state.votes.values().filter(|vote| vote.round.ballot == ballot).copied().collect();
        // A vote of the classic round replaces its sender's fast one, and shows the value that was picked.
        let is_picked = votes.iter().any(|vote| vote.round.is_classic);
        let silent = self.quorums.members - votes.len();
        let most = tally(votes.iter()).into_values().max().unwrap_or(0);
        let is_collision = is_picked || most + silent < self.quorums.fast;
        // With fewer votes than a classic quorum, `pick` could miss a value that the fast round has chosen.
        if !is_picked && (votes.len() < self.quorums.classic || !(is_collision || is_late)) {
            return;
        }
        // Members that picked from different subsets of the votes could pick different values for the same
        // classic round. Without the leader, each member therefore needs all votes (FPX-8).
        if !is_coordinated && !is_picked && silent > 0 && !mutant!("fpx-8-any-quorum") {
            let timeout_ms =
                self.common.limits().base_timeout_ms * 3 / 4 + self.common.timeout.longest_round_trip_ms();
            let is_long = state.since.is_some_and(|at| cx.now().ms_since(at) >= timeout_ms);
            if leads && (self.misses_a_member || (is_late && is_long)) {
                self.fall_back(ballot, cx);
            }
            return;
        }
        let Some(digest) = pick(&votes) else { return };
        let vote = Vote { round: Round::classic(ballot), slot, digest };
        self.figures.recoveries += 1;
        self.figures.collisions += u64::from(is_collision);
        if is_coordinated {
            self.coordinate(vote, None, cx);
        } else {
            self.slot(slot, cx).proposed = Some(vote);
            self.resume_slots([slot].into(), cx);
        }
        if leads && is_collision {
            self.cool_down(ballot, cx);
        }
    }

    /// Starts a new ballot in which the leader resolves collisions itself, because a member has stopped
    /// voting. The new ballot's phase 1 also recovers the undecided slots.
    fn fall_back(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        self.misses_a_member = true;
        self.calm_until.1 = self.calm_until.1.max(self.far_calm_until(cx));
        self.prepare(self.leadership.next_ballot(ballot.member), cx);
    }

    /// After many collisions, begins a new ballot whose fast round stays closed for a while. Then only the
    /// leader proposes.
    fn cool_down(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        self.heat += 4;
        if self.heat >= HOT {
            self.heat = 0;
            self.calm_until = (Slot(self.common.delivered.0.saturating_add(CALM)), self.far_calm_until(cx));
            self.prepare(self.leadership.next_ballot(ballot.member), cx);
        }
    }

    /// Returns until when the leader suspends fast rounds after a fast round has failed. On a low-latency
    /// network, the result is the current time.
    fn far_calm_until(&self, cx: &Cx<'_>) -> Time {
        cx.now().plus_ms(self.common.timeout.slow_round_trip_ms().unwrap_or(0) * CALM_ROUND_TRIPS)
    }

    pub(super) fn note_decision(&mut self, round: Round) {
        if !round.is_classic {
            self.figures.fast += 1;
            self.heat = self.heat.saturating_sub(1);
        }
    }
}
