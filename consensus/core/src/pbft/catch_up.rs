//! Helps lagging members catch up (PBFT-14, PBFT-15).
//!
//! Each member periodically reports its progress. Members that are further ahead respond with a NEW-VIEW,
//! commit certificates or a block certificate, all of which the receiver can verify. Slots that the other
//! members have trimmed are fetched as blocks, up to a certified block.

use synod_types::{Slot, mutant};

use super::messages::{Message, ViewStatus};
use super::{Cx, Pbft};
use crate::protocol::Peer;

/// The maximum number of commit certificates in one response to a lagging member.
const DECISIONS_PER_RESPONSE: u64 = 8;

impl Pbft {
    pub(super) fn sync_status(&self) -> ViewStatus {
        ViewStatus {
            view: self.view,
            is_active: self.is_active,
            executed: self.common.executed,
            certified: self.common.certified_slot(),
        }
    }

    pub(super) fn on_status(&mut self, from: Peer, sync_status: ViewStatus, cx: &mut Cx<'_>) {
        if !self.common.may_respond_to_status(from, cx.now()) {
            return;
        }
        let is_behind =
            sync_status.view < self.view || (sync_status.view == self.view && !sync_status.is_active);
        if is_behind {
            self.send_view_proof(from, cx);
        }
        for ahead in 1..=DECISIONS_PER_RESPONSE {
            let slot = Slot(sync_status.executed.0.saturating_add(ahead));
            let decision = self.slots.get(&slot).and_then(|state| state.decision.clone());
            let Some(decision) = decision else { break };
            cx.send(from, Message::Decided(decision));
        }
        self.common.send_newer_certificate(from, sync_status.certified, cx);
    }

    /// Sends the current NEW-VIEW to a member that is in a lower view. During a view change, sends this
    /// member's VIEW-CHANGE instead (PBFT-14).
    pub(super) fn send_view_proof(&mut self, to: Peer, cx: &mut Cx<'_>) {
        let now = cx.now();
        let pause = self.common.limits().base_timeout_ms / 8;
        if mutant!("pbft-14-show-nothing") {
            return;
        }
        if self.proof_sent_at.get(&to).is_some_and(|at| at.plus_ms(pause) > now) {
            return;
        }
        let own = self.common.me().and_then(|me| self.view_changes.get(&me));
        let proof = if self.is_active {
            self.new_view.clone().map(Message::NewView)
        } else {
            own.filter(|own| own.view() == self.view).cloned().map(Message::ViewChange)
        };
        if let Some(proof) = proof {
            self.proof_sent_at.insert(to, now);
            cx.send(to, proof);
        }
    }
}
