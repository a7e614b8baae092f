//! Implements PBFT's checkpoints and watermarks (PBFT-4, PBFT-5).
//!
//! Every block is a checkpoint. Once a block is durable, the member attests its hash, which covers the state
//! root. Matching attestations from a quorum form the certificate that clients wait for. The low watermark is
//! the slot of the newest certificate. Slots that are executed and certified are retained for a while, for
//! members that missed them.

use synod_types::Slot;

use super::{Cx, Pbft};

impl Pbft {
    /// Passes decided slots to the ledger.
    pub(super) fn deliver(&mut self, cx: &mut Cx<'_>) {
        let next = Slot(self.common.delivered.0 + 1);
        if self.common.deliver(cx) {
            let delivered = self.slots.range(next..=self.common.delivered);
            let mut decisions = delivered.filter_map(|(_, state)| state.decision.as_ref());
            let is_committed = self.is_active && decisions.any(|known| known.choice.view == self.view);
            if is_committed {
                self.timers.note_commit();
            }
        }
    }

    /// Retries the proposals that were delayed by the high watermark, a missing payload, or a payload
    /// timestamp in the future.
    pub(super) fn retry_delayed_proposals(&mut self, cx: &mut Cx<'_>) {
        let low = self.common.certified_slot();
        let open: Vec<Slot> = self
            .slots
            .range(Slot(low.0 + 1)..)
            .filter(|(_, state)| {
                state.proposal_in_view(self.view).is_some() && state.accepted_in(self.view).is_none()
            })
            .map(|(slot, _)| *slot)
            .collect();
        for slot in open {
            self.try_accept(slot, cx);
        }
    }

    pub(super) fn prune_old_slots(&mut self) {
        let floor = self.common.prune_floor();
        self.slots = self.slots.split_off(&Slot(floor.0 + 1));
        self.common.prune(self.common.executed_and_certified(), floor);
    }
}
