//! Implements Paxos phase 2.
//!
//! The leader proposes new payloads, or the values recovered in phase 1. An acceptor votes only for a payload
//! that it holds, and responds once the vote and the payload are durable (MPX-2).

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Ballot, Message, Record, Vote};
use super::{Cx, Paxos};
use crate::ballots::BallotProtocol as _;
use crate::committee::rules::Rules as _;
use crate::committee::{MemberIndex, Payload};

impl Paxos {
    /// Returns this member's ballot if it is the leader and the epoch has not ended.
    pub(super) fn proposing_ballot(&self) -> Option<Ballot> {
        // Slots after the epoch's last block are never executed (MPX-10).
        if self.common.ended_at.is_some() {
            return None;
        }
        self.leadership.leading_ballot()
    }

    /// Broadcasts a proposal (phase 2a), and accepts it locally.
    pub(super) fn propose_vote(&mut self, vote: Vote, body: Option<Payload>, cx: &mut Cx<'_>) {
        let state = self.slots.entry(vote.slot).or_default();
        state.proposed = Some(vote);
        state.received = Some(vote);
        state.proposed_at = Some(cx.now());
        cx.broadcast(Message::Accept { vote, body });
        self.try_accept(vote.slot, cx);
    }

    pub(super) fn on_accept(
        &mut self,
        from: MemberIndex,
        vote: Vote,
        body: Option<Payload>,
        cx: &mut Cx<'_>,
    ) {
        if mutant!("mpx-2-greater") && vote.ballot == self.leadership.promised() {
            return self.leadership.reject_ballot(from, vote.ballot, &self.common, cx);
        }
        // `try_follow` rejects a ballot below this member's promise, and otherwise raises the promise to it.
        if !self.leadership.try_follow(from, vote.ballot, &mut self.common, cx) {
            return;
        }
        if vote.slot <= self.common.certified_slot() {
            // The proposer lacks the certificate that settles the slot.
            return self.common.send_newer_certificate(from.peer(), Slot(0), cx);
        }
        // A member that lags far behind keeps no state for the slot, so that its memory stays bounded.
        if !self.common.is_slot_tracked(vote.slot) {
            return;
        }
        self.slots.entry(vote.slot).or_default().received = Some(vote);
        let mut unblocked = body.map_or_default(|body| self.common.bodies.hold(body, vote.slot));
        unblocked.insert(vote.slot);
        self.resume_slots(unblocked, cx);
        // The COMMIT may have overtaken this proposal. It covers only proposals of its own ballot, because
        // another ballot may have proposed a different value for the slot (MPX-7).
        let (commit_ballot, committed_through) = self.commit;
        if commit_ballot == vote.ballot && vote.slot <= committed_through {
            self.record_chosen(vote.slot, vote.digest, cx);
        }
    }

    /// Accepts the received proposal for a slot, if its ballot is still current and its payload is available.
    pub(super) fn try_accept(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let Some(received) = self.slots.get(&slot).and_then(|state| state.received) else { return };
        // A learner casts no vote, but needs the payload to execute the block.
        let Some(me) = self.common.me() else {
            return self.request_missing_payload(received, cx);
        };
        // This member may have promised a higher ballot while it waited for the payload. That promise did not
        // report this vote, so casting it now could get two values chosen. Certified slots and slots after
        // the epoch's end need no vote.
        if received.ballot < self.leadership.promised()
            || slot <= self.common.certified_slot()
            || self.common.is_past_epoch_end(slot)
        {
            return;
        }
        // A retransmitted proposal gets its response again, without a second journal record.
        let is_retransmission = self.slots.get(&slot).and_then(|state| state.accepted) == Some(received);
        if !is_retransmission {
            // If members voted for a digest alone, a value could be chosen whose payload no surviving member
            // holds. The slot could then be neither executed nor replaced.
            if !self.has_payload(received.digest) && !mutant!("mpx-2-vote-without-body") {
                return self.request_missing_payload(received, cx);
            }
            self.accept(received, cx);
        }
        if received.ballot.member == me {
            self.on_accepted(me, received, cx);
        } else {
            cx.send(received.ballot.member.peer(), Message::Accepted(received));
        }
    }

    fn accept(&mut self, vote: Vote, cx: &mut Cx<'_>) {
        let slot = vote.slot;
        if let Some(digest) = vote.digest {
            self.common.bodies.retain_through(digest, slot);
            if let Some(payload) = self.common.bodies.begin_journalling(digest) {
                self.persist(Record::Body { slot, payload }, cx);
            }
        }
        // ACCEPTED leaves only once this record is durable. Otherwise a restarted member could omit the vote
        // from its next promise, and a new leader could overwrite a chosen value.
        if !mutant!("mpx-2-forget-accepted") {
            self.persist(Record::Accepted(vote), cx);
        }
        self.slots.entry(slot).or_default().accepted = Some(vote);
    }

    fn request_missing_payload(&mut self, received: Vote, cx: &mut Cx<'_>) {
        if let Some(digest) = received.digest.filter(|digest| self.common.bodies.get(*digest).is_none()) {
            self.want_body(digest, received.slot, cx);
        }
    }

    /// True if the payload with this digest is stored, or the value is the no-op.
    pub(super) fn has_payload(&self, digest: Option<B256>) -> bool {
        digest.is_none_or(|digest| self.common.bodies.get(digest).is_some())
    }
}
