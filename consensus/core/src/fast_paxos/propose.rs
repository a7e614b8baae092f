//! Decides when and in which slot a Fast Paxos member proposes.
//!
//! A member normally proposes one payload at a time, in the lowest slot that appears to be free. It may have
//! several payloads in flight if it is the leader and no fast round is open, or if latency is high and no
//! other member is proposing.

use synod_types::{Slot, mutant};

use super::messages::{Message, Round, Vote};
use super::{Cx, FastPaxos};
use crate::committee::{Event, Payload, Pickup};
use crate::time::Time;

/// The number of round trips without a competing proposal after which a collision is considered unlikely.
const UNCONTENDED_ROUND_TRIPS: u64 = 8;

impl FastPaxos {
    /// Returns the lowest slot of the open fast round that appears to be free.
    fn next_free_fast_slot(&self) -> Option<Slot> {
        let first = self.open?.from;
        let low = self.common.delivered.max(self.common.certified_slot());
        let is_free = |slot: &Slot| !self.slots.contains_key(slot) && self.common.decided(*slot).is_none();
        let mut above = (first.0.max(low.0 + 1)..).map(Slot);
        above.find(is_free).filter(|slot| self.is_fast_round_open(*slot))
    }

    /// Returns the slot in which this member may propose now: a free fast-round slot, or the leader's next
    /// slot if no fast round is open.
    pub(super) fn slot_to_propose(&self, now: Time) -> Option<Slot> {
        if !self.common.is_voter() || self.common.ended_at.is_some() {
            return None;
        }
        match self.next_free_fast_slot() {
            Some(slot) => {
                (!self.common.proposing.has_open_proposal() || self.may_pipeline(now)).then_some(slot)
            }
            None => self.leadership.leading_ballot().map(|_| self.common.proposing.next),
        }
    }

    /// True if this member may have several fast-round proposals in flight (GEN-15). Pipelining is used only
    /// on high-latency networks, and only if no other member has proposed recently, because concurrent
    /// proposals would collide.
    fn may_pipeline(&self, now: Time) -> bool {
        let is_uncontended = |distance_ms| {
            self.competing_proposal_at
                .is_none_or(|at| now.ms_since(at) / UNCONTENDED_ROUND_TRIPS >= distance_ms)
        };
        self.common.timeout.slow_round_trip_ms().is_some_and(is_uncontended)
            && !mutant!("gen-15-one-fast-payload")
    }

    /// Notifies the driver if this member's delay for proposing other nodes' transactions has changed. A
    /// leader without an open fast round is the only proposer, so it uses no delay.
    pub(super) fn report_pickup_delay(&mut self, cx: &mut Cx<'_>) {
        let pickup = match self.leadership.leading_ballot() {
            Some(ballot) if self.open.is_some_and(|open| open.ballot == ballot) => Pickup::Soon,
            Some(_) => Pickup::AtOnce,
            None => Pickup::Late,
        };
        if self.common.is_voter() && pickup != self.pickup {
            self.pickup = pickup;
            cx.tell(Event::Pickup(pickup));
        }
    }

    /// Proposes a payload built from the mempool.
    pub(super) fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let digest = payload.digest();
        let Some(slot) = self.slot_to_propose(cx.now()).filter(|slot| self.common.may_propose_at(*slot))
        else {
            return self.common.abandon_payloads([digest], cx);
        };
        let unblocked = self.common.record_own_proposal(&payload, slot, cx);
        match self.leadership.leading_ballot() {
            // In an open slot, the fast round may already have chosen a value, so even the leader must not
            // start the classic round with a payload of its own.
            Some(ballot) if !self.is_fast_round_open(slot) => {
                self.common.proposing.next = Slot(slot.0 + 1);
                let vote = Vote { round: Round::classic(ballot), slot, digest: Some(digest) };
                self.propose_classic(vote, Some(payload), cx);
            }
            _ => {
                cx.broadcast(Message::Propose { slot, body: Some(payload.clone()) });
                self.on_propose(slot, Some(payload), cx);
            }
        }
        self.resume_slots(unblocked, cx);
    }
}
