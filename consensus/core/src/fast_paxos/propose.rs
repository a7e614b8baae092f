//! Proposals: one payload at a time, for the lowest slot that seems free. A leader that proposes alone has several in
//! flight.

use synod_types::Slot;

use super::messages::{Message, Round, Vote};
use super::{Cx, FastPaxos};
use crate::committee::{Event, Payload, Pickup};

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
    pub(super) fn place_to_propose(&self) -> Option<Slot> {
        let may_propose = self.common.votes() && self.common.ended_at.is_none();
        let slot = match self.next_open() {
            Some(slot) => (!self.common.proposing.has_own()).then_some(slot),
            None => self.leadership.leads_by().map(|_| self.common.proposing.next),
        };
        slot.filter(|_| may_propose)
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
        let Some(slot) = self.place_to_propose().filter(|slot| self.common.has_room_at(*slot)) else {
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
