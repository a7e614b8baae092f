//! Handles what follows a decision or a new block certificate: delivery, delayed votes and garbage
//! collection.
//!
//! Members send their attestations to the primary, which broadcasts the certificate. Slots that are executed
//! and certified are retained for a while, for members that missed them.

use synod_types::Slot;

use super::{Bpcon, Cx};

impl Bpcon {
    /// Hands decided slots to the ledger.
    pub(super) fn deliver(&mut self, cx: &mut Cx<'_>) {
        let next = Slot(self.common.delivered.0 + 1);
        if self.common.deliver(cx) {
            let delivered = self.slots.range(next..=self.common.delivered);
            let mut decisions = delivered.filter_map(|(_, state)| state.decision.as_ref());
            let is_committed = self.is_active && decisions.any(|known| known.choice.view == self.ballot);
            if is_committed {
                self.timers.note_commit();
            }
        }
    }

    /// Retries the votes that were postponed because a proposal's slot was too far ahead, its transaction
    /// batch was missing, or its timestamp was in the future.
    pub(super) fn retry_delayed_proposals(&mut self, cx: &mut Cx<'_>) {
        let ballot = self.ballot;
        let open = self.slots.range(Slot(self.common.certified_slot().0 + 1)..);
        let open = open.filter(|(_, state)| {
            state.proposal_in_ballot(ballot).is_some() && state.accepted_in(ballot).is_none()
        });
        for slot in open.map(|(slot, _)| *slot).collect::<Vec<_>>() {
            self.try_vote(slot, cx);
        }
    }

    pub(super) fn prune_old_slots(&mut self) {
        let floor = self.common.prune_floor();
        self.slots = self.slots.split_off(&Slot(floor.0 + 1));
        self.common.prune(self.common.executed_and_certified(), floor);
    }
}
