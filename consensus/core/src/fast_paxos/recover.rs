//! Implements collision recovery for slots that the fast round does not decide (FPX-7, FPX-8, FPX-9).
//!
//! The votes of the fast round serve as phase 1b of the classic round. In *coordinated* recovery, the leader
//! picks the value from any N − F votes. In *uncoordinated* recovery, each member picks the value from all N
//! votes, which saves a message delay. All members then pick the same value, so the recovery cannot collide
//! again. The two methods could pick different values, so each ballot uses only one of them.

use synod_types::{Slot, mutant};

use super::coordinate::{pick_safe_value, tally};
use super::messages::{Ballot, Round, Vote};
use super::{Cx, FastPaxos, FastRound};
use crate::Time;
use crate::ballots::BallotProtocol as _;

/// The collision score at which the leader suspends fast rounds. A collision adds four points, and a
/// fast-round decision subtracts one.
const COLLISION_SCORE_LIMIT: u32 = 12;
/// The number of slots for which fast rounds stay suspended after frequent collisions.
const SUSPENDED_SLOTS: u64 = 32;
/// The minimum number of round trips for which fast rounds stay suspended on a high-latency network, where
/// collisions are likely and new ballots are slow.
const SUSPENDED_ROUND_TRIPS: u64 = 200;

impl FastPaxos {
    /// Begins the classic round, if the votes of the fast round can no longer decide or are late.
    pub(super) fn recover_slot(&mut self, slot: Slot, is_late: bool, cx: &mut Cx<'_>) {
        if !self.is_fast_round_open(slot) {
            return;
        }
        let (Some(FastRound { ballot, is_coordinated, .. }), Some(state)) =
            (self.open, self.slots.get(&slot))
        else {
            return;
        };
        let is_leader = self.leadership.leading_ballot() == Some(ballot);
        // The classic round must have only one value. It is therefore picked once, and under coordinated
        // recovery only by the leader.
        if state.proposed.is_some_and(|vote| vote.round.ballot == ballot) || (is_coordinated && !is_leader) {
            return;
        }
        let votes: Vec<Vote> =
            state.votes.values().filter(|vote| vote.round.ballot == ballot).copied().collect();
        // A vote of the classic round replaces its sender's fast one, and shows the value that was picked.
        let is_picked = votes.iter().any(|vote| vote.round.is_classic);
        let missing_votes = self.quorums.members - votes.len();
        let best_count = tally(votes.iter()).into_values().max().unwrap_or(0);
        let is_collision = is_picked || best_count + missing_votes < self.quorums.fast;
        // With fewer votes than a classic quorum, `pick_safe_value` could miss a value that the fast round has chosen.
        if !is_picked && (votes.len() < self.quorums.classic || !(is_collision || is_late)) {
            return;
        }
        // Members that picked from different subsets of the votes could pick different values for the same
        // classic round. Without the leader, each member therefore needs all votes (FPX-8).
        if !is_coordinated && !is_picked && missing_votes > 0 && !mutant!("fpx-8-any-quorum") {
            let timeout_ms =
                self.common.limits().base_timeout_ms * 3 / 4 + self.common.timeout.longest_round_trip_ms();
            let is_overdue = state.since.is_some_and(|at| cx.now().ms_since(at) >= timeout_ms);
            if is_leader && (self.is_member_missing || (is_late && is_overdue)) {
                self.switch_to_coordinated_recovery(ballot, cx);
            }
            return;
        }
        let Some(digest) = pick_safe_value(&votes) else { return };
        let vote = Vote { round: Round::classic(ballot), slot, digest };
        self.statistics.recoveries += 1;
        self.statistics.collisions += u64::from(is_collision);
        if is_coordinated {
            self.propose_classic(vote, None, cx);
        } else {
            self.slot(slot, cx).proposed = Some(vote);
            self.resume_slots([slot].into(), cx);
        }
        if is_leader && is_collision {
            self.count_collision(ballot, cx);
        }
    }

    /// Starts a new ballot in which the leader resolves collisions itself, because a member has stopped
    /// voting. The new ballot's phase 1 also recovers the undecided slots.
    fn switch_to_coordinated_recovery(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        self.is_member_missing = true;
        self.fast_rounds_resume_at.1 = self.fast_rounds_resume_at.1.max(self.suspension_end(cx));
        self.prepare(self.leadership.next_ballot(ballot.member), cx);
    }

    /// After many collisions, begins a new ballot whose fast round stays closed for a while. Then only the
    /// leader proposes.
    fn count_collision(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        self.collision_score += 4;
        if self.collision_score >= COLLISION_SCORE_LIMIT {
            self.collision_score = 0;
            self.fast_rounds_resume_at =
                (Slot(self.common.delivered.0.saturating_add(SUSPENDED_SLOTS)), self.suspension_end(cx));
            self.prepare(self.leadership.next_ballot(ballot.member), cx);
        }
    }

    /// Returns until when the leader suspends fast rounds after a fast round has failed. On a low-latency
    /// network, the result is the current time.
    fn suspension_end(&self, cx: &Cx<'_>) -> Time {
        cx.now().plus_ms(self.common.timeout.slow_round_trip_ms().unwrap_or(0) * SUSPENDED_ROUND_TRIPS)
    }

    pub(super) fn note_decision(&mut self, round: Round) {
        if !round.is_classic {
            self.statistics.fast += 1;
            self.collision_score = self.collision_score.saturating_sub(1);
        }
    }
}
