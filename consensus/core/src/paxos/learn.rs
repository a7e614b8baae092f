//! Implements the Paxos learner: counts votes, follows the leader's commit index (MPX-6, MPX-7), and resumes
//! slots when their payloads arrive.

use std::collections::BTreeSet;

use synod_types::{Slot, mutant};

use super::messages::{Ballot, Message, Vote};
use super::{Cx, Paxos, SlotState};
use crate::ballots::BallotProtocol as _;
use crate::committee::MemberIndex;

impl Paxos {
    /// Counts a phase 2b vote. The leader counts only votes for its own proposal in its own ballot (MPX-6).
    pub(super) fn on_accepted(&mut self, member: MemberIndex, vote: Vote, cx: &mut Cx<'_>) {
        self.leadership.on_following(member, vote.ballot, cx.now());
        // Votes count only for the proposal of the current ballot. A quorum that is spread over several
        // ballots chooses nothing: a later phase 1 may still prefer another value, from a ballot between
        // them.
        let Some(ballot) = self.leadership.leading_ballot() else { return };
        let Some(state) = self.slots.get_mut(&vote.slot) else { return };
        let Some(proposed) = state.proposed.filter(|proposed| proposed.ballot == ballot) else { return };
        let is_mixed = mutant!("mpx-6-mixed-ballots") && vote.digest == proposed.digest;
        if vote != proposed && !is_mixed {
            return;
        }
        // The votes form a set, so a retransmitted vote does not count twice.
        state.votes.insert(member);
        if state.votes.len() >= self.common.quorum() {
            self.record_chosen(proposed.slot, proposed.digest, cx);
        }
    }

    /// Handles the leader's announcement that all slots up to `through` are decided (MPX-7).
    ///
    /// The announcement contains no values, so this member can apply it only to slots for which it has that
    /// ballot's proposal. Peers send the remaining decisions when they see from its progress report that it
    /// lags.
    pub(super) fn on_commit(&mut self, from: MemberIndex, ballot: Ballot, through: Slot, cx: &mut Cx<'_>) {
        if !self.leadership.try_follow(from, ballot, &mut self.common, cx) {
            return;
        }
        self.commit = self.commit.max((ballot, through));
        // Nothing is new if all announced slots are delivered, and `range` would panic on reversed bounds.
        let first_undelivered = Slot(self.common.delivered.0 + 1);
        if through < first_undelivered {
            return;
        }
        let covered = self.slots.range(first_undelivered..=through).filter_map(|(_, state)| state.received);
        // A proposal of an earlier ballot may have lost its slot to another value. Taking it as the decision
        // would make this member execute a different block.
        let covered =
            covered.filter(|received| received.ballot == ballot || mutant!("mpx-7-commit-across-ballots"));
        for received in covered.collect::<Vec<Vote>>() {
            self.record_chosen(received.slot, received.digest, cx);
        }
    }

    /// Broadcasts the commit index (the last decided slot) if this member is the leader and the index has
    /// advanced. The message leaves only once the leader's own votes are durable, at the same time as the
    /// blocks go to its ledger.
    pub(super) fn announce_commit(&mut self, cx: &mut Cx<'_>) {
        let Some(ballot) = self.leadership.leading_ballot() else { return };
        if self.common.delivered > self.announced {
            self.announced = self.common.delivered;
            cx.broadcast(Message::Commit { ballot, through: self.common.delivered });
        }
    }

    /// Returns this leader's proposals that have not been chosen yet.
    pub(super) fn open_proposals(&self) -> impl Iterator<Item = (&SlotState, Vote)> {
        let ballot = self.leadership.leading_ballot();
        let open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        let open = open.filter(move |(slot, _)| self.common.decided(**slot).is_none());
        open.filter_map(move |(_, state)| state.proposed.map(|vote| (state, vote)))
            .filter(move |(_, vote)| Some(vote.ballot) == ballot && !self.common.is_past_epoch_end(vote.slot))
    }

    /// Resumes the log slots in `unblocked`, whose missing transaction batch has arrived: votes in them, and
    /// passes decided ones to the ledger. This must happen now, because the batch is not sent again.
    pub(super) fn resume_slots(&mut self, unblocked: BTreeSet<Slot>, cx: &mut Cx<'_>) {
        for slot in unblocked {
            self.try_accept(slot, cx);
        }
        if !mutant!("mpx-8-body-not-delivered") {
            self.deliver(cx);
        }
    }
}
