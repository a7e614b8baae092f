//! Proposals: one payload at a time, for the lowest slot that seems free. A leader that proposes alone has several in
//! flight. So has a member that is far from the others, while none of them proposes.

use synod_types::{Slot, mutant};

use super::messages::{Message, Round, Vote};
use super::{Cx, FastPaxos};
use crate::committee::{Event, Payload, Pickup};
use crate::time::Time;

/// After so many round trips without a proposal of another member, a collision is unlikely.
const CALM_ROUND_TRIPS: u64 = 8;

impl FastPaxos {
    /// The lowest slot that is open to all members and seems free.
    fn next_open(&self) -> Option<Slot> {
        let first = self.open?.from;
        let low = self.common.delivered.max(self.common.certified());
        let is_free = |slot: &Slot| !self.slots.contains_key(slot) && self.common.decided(*slot).is_none();
        let mut above = (first.0.max(low.0 + 1)..).map(Slot);
        above.find(is_free).filter(|slot| self.is_open(*slot))
    }

    /// The slot in which this member may propose now: an open one, or the next one if it leads and has opened
    /// none.
    pub(super) fn place_to_propose(&self, now: Time) -> Option<Slot> {
        let may_propose = self.common.votes() && self.common.ended_at.is_none();
        let slot = match self.next_open() {
            Some(slot) => (!self.common.proposing.has_own() || self.may_overlap(now)).then_some(slot),
            None => self.leadership.leads_by().map(|_| self.common.proposing.next),
        };
        slot.filter(|_| may_propose)
    }

    /// Whether a payload may enter the fast round beside this member's earlier ones (GEN-15). Beside a rival, each of
    /// them would collide.
    fn may_overlap(&self, now: Time) -> bool {
        let is_calm =
            |distance_ms| self.rival_at.is_none_or(|at| now.ms_since(at) / CALM_ROUND_TRIPS >= distance_ms);
        self.common.timeout.distance_ms().is_some_and(is_calm) && !mutant!("gen-15-one-fast-payload")
    }

    /// Reports when this member picks up other nodes' transactions, if this has changed. A leader that has
    /// not opened its fast round proposes alone, so it picks them up at once.
    pub(super) fn tell_pickup(&mut self, cx: &mut Cx<'_>) {
        let pickup = match self.leadership.leads_by() {
            Some(ballot) if self.open.is_some_and(|open| open.ballot == ballot) => Pickup::Soon,
            Some(_) => Pickup::AtOnce,
            None => Pickup::Late,
        };
        if self.common.votes() && pickup != self.pickup {
            self.pickup = pickup;
            cx.tell(Event::Pickup(pickup));
        }
    }

    /// Proposes a payload from the pool.
    pub(super) fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let digest = payload.digest();
        let Some(slot) = self.place_to_propose(cx.now()).filter(|slot| self.common.has_room_at(*slot)) else {
            return self.common.give_up([digest], cx);
        };
        let waited = self.common.place(&payload, slot, cx);
        match self.leadership.leads_by().filter(|_| !self.is_open(slot)) {
            Some(ballot) => {
                self.common.proposing.next = Slot(slot.0 + 1);
                let vote = Vote { round: Round::classic(ballot), slot, digest: Some(digest) };
                self.coordinate(vote, Some(payload), cx);
            }
            None => {
                cx.broadcast(Message::Propose { slot, body: Some(payload.clone()) });
                self.on_propose(slot, Some(payload), cx);
            }
        }
        self.go_on(waited, cx);
    }
}
