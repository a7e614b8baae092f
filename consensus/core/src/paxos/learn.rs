//! Implements the Paxos learner: counts votes, follows the leader's commit index (MPX-6, MPX-7), and resumes
//! slots when their payloads arrive.

use std::collections::BTreeSet;

use synod_types::{Slot, mutant};

use super::messages::{Ballot, Message, Vote};
use super::{Cx, Paxos, SlotState};
use crate::ballots::ByBallots as _;
use crate::committee::MemberIndex;

impl Paxos {
    /// Counts a phase 2b vote. The leader counts only votes for its own proposal in its own ballot (MPX-6).
    pub(super) fn on_accepted(&mut self, member: MemberIndex, vote: Vote, cx: &mut Cx<'_>) {
        self.leadership.on_following(member, vote.ballot, cx.now());
        let Some(ballot) = self.leadership.leads_by() else { return };
        let Some(state) = self.slots.get_mut(&vote.slot) else { return };
        let Some(proposed) = state.proposed.filter(|proposed| proposed.ballot == ballot) else { return };
        let is_mixed = mutant!("mpx-6-mixed-ballots") && vote.digest == proposed.digest;
        if vote != proposed && !is_mixed {
            return;
        }
        state.votes.insert(member);
        if state.votes.len() >= self.common.quorum() {
            self.choose(proposed.slot, proposed.digest, cx);
        }
    }

    /// Handles the leader's commit index, which decides only slots for which this member has the proposal of
    /// the same ballot (MPX-7). Peers send the remaining decisions in response to this member's progress
    /// report.
    pub(super) fn on_commit(&mut self, from: MemberIndex, ballot: Ballot, through: Slot, cx: &mut Cx<'_>) {
        if !self.leadership.follow(from, ballot, &mut self.common, cx) {
            return;
        }
        self.commit = self.commit.max((ballot, through));
        let low = Slot(self.common.delivered.0 + 1);
        if through < low {
            return;
        }
        let covered = self.slots.range(low..=through).filter_map(|(_, state)| state.heard);
        let covered =
            covered.filter(|heard| heard.ballot == ballot || mutant!("mpx-7-commit-across-ballots"));
        for heard in covered.collect::<Vec<Vote>>() {
            self.choose(heard.slot, heard.digest, cx);
        }
    }

    /// Broadcasts the commit index if this member is the leader and the index has advanced. The message is
    /// sent together with the append, once the leader's own acceptances are durable.
    pub(super) fn announce(&mut self, cx: &mut Cx<'_>) {
        let Some(ballot) = self.leadership.leads_by() else { return };
        if self.common.delivered > self.announced {
            self.announced = self.common.delivered;
            cx.broadcast(Message::Commit { ballot, through: self.common.delivered });
        }
    }

    /// Returns this leader's proposals that have not been chosen yet.
    pub(super) fn open_proposals(&self) -> impl Iterator<Item = (&SlotState, Vote)> {
        let ballot = self.leadership.leads_by();
        let open = self.slots.range(Slot(self.common.certified().0 + 1)..);
        let open = open.filter(move |(slot, _)| self.common.decided(**slot).is_none());
        open.filter_map(move |(_, state)| state.proposed.map(|vote| (state, vote)))
            .filter(move |(_, vote)| Some(vote.ballot) == ballot && !self.common.is_past_end(vote.slot))
    }

    /// Resumes the slots that were waiting for a payload, which will not be sent again. Also delivers those
    /// slots that are already decided.
    pub(super) fn go_on(&mut self, waited: BTreeSet<Slot>, cx: &mut Cx<'_>) {
        for slot in waited {
            self.try_accept(slot, cx);
        }
        if !mutant!("mpx-8-body-not-delivered") {
            self.deliver(cx);
        }
    }
}
