//! Helps lagging members catch up by sending them a NEW-BALLOT, commit certificates or a block certificate.
//! The receiver can verify each of these messages without trusting the sender.

use synod_types::{Slot, mutant};

use super::messages::{Message, ViewStatus};
use super::{Bpcon, Cx};
use crate::protocol::Peer;

/// The maximum number of commit certificates in one response to a lagging member.
const DECISIONS_PER_RESPONSE: u64 = 8;

impl Bpcon {
    pub(super) fn sync_status(&self) -> ViewStatus {
        ViewStatus {
            view: self.ballot,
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
            sync_status.view < self.ballot || (sync_status.view == self.ballot && !sync_status.is_active);
        if is_behind {
            self.send_ballot_proof(from, cx);
        }
        for ahead in 1..=DECISIONS_PER_RESPONSE {
            let slot = Slot(sync_status.executed.0.saturating_add(ahead));
            let decision = self.slots.get(&slot).and_then(|state| state.decision.clone());
            let Some(decision) = decision else { break };
            cx.send(from, Message::Committed(decision));
        }
        self.common.send_newer_certificate(from, sync_status.certified, cx);
    }

    /// Sends the current NEW-BALLOT to a member that is in a lower ballot. During a ballot change, sends this
    /// member's PROMISE instead (PBFT-14).
    pub(super) fn send_ballot_proof(&mut self, to: Peer, cx: &mut Cx<'_>) {
        let pause_ms = self.common.limits().base_timeout_ms / 8;
        let is_soon = self.proof_sent_at.get(&to).is_some_and(|at| at.plus_ms(pause_ms) > cx.now());
        if is_soon || mutant!("bpx-7-show-nothing") {
            return;
        }
        let own = self.common.me().and_then(|me| self.promises.get(&me));
        let proof = if self.is_active {
            self.begun.clone().map(Message::NewBallot)
        } else {
            own.filter(|own| own.view() == self.ballot).cloned().map(Message::Promise)
        };
        if let Some(proof) = proof {
            self.proof_sent_at.insert(to, cx.now());
            cx.send(to, proof);
        }
    }
}
