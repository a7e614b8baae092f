//! Casts and counts Fast Paxos votes (FPX-4, FPX-6).
//!
//! A member votes once in each round of a slot: for the leader's value in a classic round, and for the first
//! value that it receives in a fast round. Votes are broadcast, and every member counts them.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::{Slot, mutant};

use super::messages::{Message, Record, Round, Vote};
use super::{Cx, FastPaxos, FastRound, SlotState};
use crate::ballots::BallotProtocol as _;
use crate::committee::rules::Rules as _;
use crate::committee::{MemberIndex, Payload};

impl FastPaxos {
    /// Handles an ANY message, with which the leader opens the fast round of its ballot.
    pub(super) fn on_any(&mut self, from: MemberIndex, open: FastRound, cx: &mut Cx<'_>) {
        if self.leadership.try_follow(from, open.ballot, &mut self.common, cx) {
            self.open_fast_round(open, cx);
        }
    }

    pub(super) fn open_fast_round(&mut self, open: FastRound, cx: &mut Cx<'_>) {
        if self.open != Some(open) {
            self.open = Some(open);
            let known: BTreeSet<Slot> = self.slots.range(open.from..).map(|(slot, _)| *slot).collect();
            self.resume_slots(known, cx);
        }
    }

    /// True if any member may propose in this log slot, because the leader of the current ballot has opened a
    /// fast round for it.
    pub(super) fn is_fast_round_open(&self, slot: Slot) -> bool {
        self.open.is_some_and(|open| open.ballot == self.leadership.promised() && slot >= open.from)
    }

    /// Handles a fast-round proposal of a payload or the no-op. The first proposal for a slot wins, except
    /// that the no-op replaces a payload that this member is missing (FPX-12).
    pub(super) fn on_propose(&mut self, slot: Slot, body: Option<Payload>, cx: &mut Cx<'_>) {
        if self.common.is_slot_tracked(slot) {
            let digest = body.as_ref().map(Payload::digest);
            let first = *self.slot(slot, cx).offered.get_or_insert(digest);
            let is_missing = first.is_some_and(|first| self.common.bodies.get(first).is_none());
            if body.is_none() && is_missing && !mutant!("fpx-12-waits-for-ever") {
                self.slot(slot, cx).offered = Some(None);
            }
            self.store_payload_and_resume(slot, body, cx);
        }
    }

    /// Receives the leader's proposal in its classic round.
    pub(super) fn on_accept(
        &mut self,
        from: MemberIndex,
        vote: Vote,
        body: Option<Payload>,
        cx: &mut Cx<'_>,
    ) {
        // `try_follow` rejects a ballot below this member's promise, and otherwise raises the promise to it.
        if !self.leadership.try_follow(from, vote.round.ballot, &mut self.common, cx) {
            return;
        }
        if vote.slot <= self.common.certified_slot() {
            // The proposer lacks the certificate that makes the slot final.
            return self.common.send_newer_certificate(from.peer(), Slot(0), cx);
        }
        if self.common.is_slot_tracked(vote.slot) {
            self.slot(vote.slot, cx).proposed = Some(vote);
            self.store_payload_and_resume(vote.slot, body, cx);
        }
    }

    /// Returns the state of a slot, creating it if necessary.
    pub(super) fn slot(&mut self, slot: Slot, cx: &Cx<'_>) -> &mut SlotState {
        let state = self.slots.entry(slot).or_default();
        state.since.get_or_insert(cx.now());
        state
    }

    fn store_payload_and_resume(&mut self, slot: Slot, body: Option<Payload>, cx: &mut Cx<'_>) {
        let mut unblocked = body.map_or_default(|body| self.common.bodies.hold(body, slot));
        unblocked.insert(slot);
        self.resume_slots(unblocked, cx);
    }

    /// Resumes voting on slots that may have been waiting for a message or a payload.
    pub(super) fn resume_slots(&mut self, unblocked: BTreeSet<Slot>, cx: &mut Cx<'_>) {
        for slot in unblocked {
            self.try_vote(slot, cx);
        }
        self.deliver(cx);
    }

    /// Returns the vote that this member should cast next in a slot: for the classic round's value, or for
    /// the first proposed value if the fast round is open.
    fn next_vote(&self, slot: Slot) -> Option<Vote> {
        let state = self.slots.get(&slot)?;
        let ballot = self.leadership.promised();
        // A vote in a lower ballot would break this member's promise, which did not report that vote.
        let proposed = state.proposed.filter(|vote| vote.round.ballot == ballot);
        let offered = if self.is_fast_round_open(slot) { state.offered } else { None };
        let offered = offered.map(|digest| Vote { round: Round::fast(ballot), slot, digest });
        let next = proposed.or(offered)?;
        // With two votes in one round, this member could be part of the quorums of two values (FPX-4).
        let may_vote = state.voted.is_none_or(|voted| voted.round < next.round);
        let again = mutant!("fpx-4-votes-twice") && state.voted != Some(next);
        (may_vote || again).then_some(next)
    }

    /// Votes in a slot once a proposal and its payload are available. The vote and the payload are durable
    /// before the vote is sent.
    fn try_vote(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        if slot <= self.common.certified_slot() || self.common.is_past_epoch_end(slot) {
            return;
        }
        let Some(vote) = self.next_vote(slot) else { return };
        // If members voted for a digest alone, a value could be chosen whose payload no surviving member
        // holds.
        if let Some(digest) = vote.digest.filter(|digest| self.common.bodies.get(*digest).is_none()) {
            return self.want_body(digest, slot, cx);
        }
        let Some(me) = self.common.me() else { return };
        if let Some(digest) = vote.digest {
            self.common.bodies.retain_through(digest, slot);
            if let Some(payload) = self.common.bodies.begin_journalling(digest) {
                self.persist(Record::Body { slot, payload }, cx);
            }
        }
        // Without this record, a restarted member could vote for another value in the same round.
        if !mutant!("fpx-4-forget-vote") {
            self.persist(Record::Voted(vote), cx);
        }
        self.slot(slot, cx).voted = Some(vote);
        cx.broadcast(Message::Voted(vote));
        self.on_voted(me, vote, cx);
    }

    /// Counts a phase 2b vote. If this member missed the fast-round proposal, the vote also serves as the
    /// proposal.
    pub(super) fn on_voted(&mut self, member: MemberIndex, vote: Vote, cx: &mut Cx<'_>) {
        self.leadership.on_following(member, vote.round.ballot, cx.now());
        if !self.common.is_slot_tracked(vote.slot) {
            return;
        }
        let state = self.slot(vote.slot, cx);
        // Each member counts once, and a delayed vote must not replace the member's vote in a later round.
        if state.votes.get(&member).is_some_and(|known| known.round >= vote.round) {
            return;
        }
        state.votes.insert(member, vote);
        let is_first_proposal = state.offered.is_none() && !vote.round.is_classic;
        if is_first_proposal {
            state.offered = Some(vote.digest);
        }
        self.count_votes(vote.slot, cx);
        if is_first_proposal {
            self.try_vote(vote.slot, cx);
        }
    }

    /// Decides a slot once a quorum has voted for the same value in one round. Otherwise checks whether
    /// collision recovery must start.
    fn count_votes(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let Some(state) = self.slots.get(&slot) else { return };
        // Votes are counted for each round separately. A classic quorum can be smaller than a fast one, so adding
        // fast votes to it could decide a value that a recovery does not pick (FPX-6).
        let mut counts: BTreeMap<Vote, usize> = BTreeMap::new();
        for vote in state.votes.values() {
            let round =
                if mutant!("fpx-6-mixed-rounds") { Round::classic(vote.round.ballot) } else { vote.round };
            *counts.entry(Vote { round, ..*vote }).or_default() += 1;
        }
        let chosen = counts.into_iter().find(|(vote, count)| *count >= self.quorums.of_round(vote.round));
        match chosen {
            Some((vote, _)) => {
                if self.common.decided(slot).is_none() {
                    self.note_decision(vote.round);
                }
                self.record_chosen(slot, vote.digest, cx);
            }
            None => self.recover_slot(slot, false, cx),
        }
    }
}
