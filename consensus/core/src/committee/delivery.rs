//! Passes decided slots to the ledger, in order (MPX-8, PBFT-4) and up to the epoch's last one (MPX-10).
//! Fetches certified blocks that this member missed.

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Position, Slot, mutant};

use super::common::Common;
use super::{Certificate, CommitteeProtocol, Job};
use crate::effects::{Context, Effect};
use crate::time::Time;

impl Common {
    /// Records the decision for a slot, where `None` means an empty block. Returns the digest if the decided
    /// payload is missing.
    pub(crate) fn decide<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        digest: Option<B256>,
        cx: &mut Context<'_, P>,
    ) -> Option<B256> {
        let known = *self.decided.entry(slot).or_insert(digest);
        // Two decisions for one slot mean that agreement has failed. Continuing with either could make a fork
        // final.
        if known != digest {
            self.halt_on_divergence(slot, format!("{known:?}"), format!("{digest:?}"), cx);
            return None;
        }
        let digest = digest?;
        if slot > self.delivered && self.bodies.get(digest).is_none() {
            return Some(digest);
        }
        self.bodies.retain_through(digest, slot);
        None
    }

    /// Returns the decided digest of a slot, if the decision is known and still retained. `Some(None)` means
    /// an empty block.
    pub(crate) fn decided(&self, slot: Slot) -> Option<Option<B256>> {
        self.decided.get(&slot).copied()
    }

    /// True if some log slot is decided but has not been passed to the ledger, for example because an earlier
    /// slot is still undecided.
    pub(crate) fn has_undelivered_decision(&self) -> bool {
        let mut later = self.decided.range(Slot(self.delivered.0 + 1)..);
        later.next().is_some_and(|(slot, _)| !self.is_past_epoch_end(*slot))
    }

    /// Returns the slots and digests of decided payloads that the ledger still needs but this member does not
    /// hold. A payload that this member has not voted for may have been evicted before it could be delivered.
    pub(super) fn missing_decided_payloads(&self) -> Vec<(Slot, B256)> {
        let later = self.decided.range(Slot(self.delivered.0 + 1)..);
        let later = later.filter_map(|(slot, digest)| Some((*slot, (*digest)?)));
        later.filter(|(_, digest)| self.bodies.get(*digest).is_none()).collect()
    }

    /// Passes decided slots with their payloads to the ledger, in order. Returns whether there were any.
    pub(crate) fn deliver<P: CommitteeProtocol>(&mut self, cx: &mut Context<'_, P>) -> bool {
        let before = self.delivered;
        // A running fetch appends blocks too, so a delivery could give the ledger the same slot twice.
        while self.fetching.is_none() && self.halted.is_none() {
            let next = Slot(self.delivered.0 + 1);
            let first = self.decided.range(next..).next().map(|(slot, _)| *slot);
            // Members learn of decisions in different orders. Skipping a gap would give them different
            // chains.
            let slot = if mutant!("delivered-out-of-order") { first.unwrap_or(next) } else { next };
            let is_void = self.is_past_epoch_end(slot) && !mutant!("delivered-past-the-end");
            let Some(digest) = self.decided(slot) else { break };
            // The heights after the epoch's last block belong to the next committee, which may decide other
            // payloads for them.
            if is_void {
                break;
            }
            let Some(body) = self.body_of(digest) else { break };
            let position = self.position(slot);
            cx.effect(Effect::Append { position, block_hash: None, body, digest, settled: position });
            self.note_delivery(cx.now());
            if let Some(digest) = digest {
                self.note_payload_reached_quorum(digest, cx.now());
            }
            self.delivered = slot;
            self.retransmission.reset_back_off();
        }
        self.delivered > before
    }

    fn body_of(&self, digest: Option<B256>) -> Option<Bytes> {
        match digest {
            None => Some(Bytes::new()),
            Some(digest) => self.bodies.get(digest).map(|payload| payload.bytes().clone()),
        }
    }

    /// Handles a block that the ledger has executed and stored durably, and signs an attestation for it.
    /// Returns whether that signature completed a newer finality certificate.
    pub(super) fn on_executed<P: CommitteeProtocol>(
        &mut self,
        position: Position,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let slot = position.slot;
        let is_next = slot.0 == self.executed.0 + 1 && position.epoch == self.config.committee.epoch();
        // The attestation takes its height from the slot, so this member would otherwise sign the block for
        // the wrong height.
        assert!(is_next, "the block log appends slots in order: {position} after slot {}", self.executed);
        self.proposing.note_execution(self.censorship.busy_since, cx.now());
        self.note_execution(cx.now());
        self.progress.note_block_executed();
        self.retransmission.update_fetch_back_off(true);
        self.proposing.block_at = cx.now();
        self.executed = slot;
        self.delivered = self.delivered.max(slot);
        self.retransmission.reset_back_off();
        let lost = self.proposing.on_executed(slot, self.decided(slot).flatten());
        self.abandon_payloads(lost, cx);
        self.record_own_block(slot, block_hash, cx);
        self.needs_attestation(slot) && self.attest(slot, block_hash, cx)
    }

    /// Records that the blocks up to `position` were downloaded from other members, so that consensus
    /// continues after them.
    pub(super) fn on_blocks_downloaded<P: CommitteeProtocol>(
        &mut self,
        position: Position,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) {
        self.fetching = None;
        self.retransmission.end_fetch(&self.config.limits, cx.now());
        let slot = position.slot;
        let has_block = position.epoch == self.config.committee.epoch() && slot > self.executed;
        self.retransmission.update_fetch_back_off(has_block || mutant!("gen-8-no-fetch-back-off"));
        if has_block {
            self.executed = slot;
            self.delivered = slot;
            self.proposing.block_at = cx.now();
            self.censorship.moved_at = cx.now();
            self.retransmission.reset_back_off();
            let lost = self.proposing.skip_through(slot);
            self.abandon_payloads(lost, cx);
            self.record_own_block(slot, block_hash, cx);
        }
        self.schedule_fetch_if_behind(cx.now());
    }

    /// Schedules a fetch of certified blocks that are not yet executed locally. A voting member delays the
    /// fetch, because the blocks may still arrive through the protocol. A non-voting node has no other source,
    /// so it waits only after a failed fetch.
    pub(crate) fn schedule_fetch_if_behind(&mut self, now: Time) {
        if self.certified_slot() <= self.executed {
            return;
        }
        if self.is_voter() || self.retransmission.has_fetch_failed() || mutant!("gen-8-learner-waits") {
            self.schedule_delayed_fetch(now);
        } else {
            self.retransmission.fetch_by(now);
        }
    }

    fn schedule_delayed_fetch(&mut self, now: Time) {
        let wait_ms = (self.limits().base_timeout_ms / 4).saturating_add(self.payload_transit_ms(now));
        let wait_ms = wait_ms.max(self.retransmission.fetch_back_off_ms(self.limits()));
        self.retransmission.fetch_by(now.plus_ms(wait_ms));
    }

    /// True if a block fetch may begin: no fetch is running, and the ledger has executed all delivered slots.
    pub(crate) fn may_fetch(&mut self, now: Time) -> bool {
        if self.fetching.is_some() || mutant!("certified-not-fetched") {
            return false;
        }
        let is_ledger_busy = self.delivered > self.executed;
        if is_ledger_busy {
            self.schedule_delayed_fetch(now);
        }
        !is_ledger_busy
    }

    /// Fetches the missing blocks up to the newest certificate.
    pub(crate) fn fetch_certified<P: CommitteeProtocol>(&mut self, cx: &mut Context<'_, P>) {
        let newest = self.attestations.newest_certificate().filter(|newest| newest.slot() > self.executed);
        if let Some(certificate) = newest.cloned()
            && self.may_fetch(cx.now())
        {
            self.fetch(certificate, cx);
        }
    }

    pub(crate) fn fetch<P: CommitteeProtocol>(&mut self, certificate: Certificate, cx: &mut Context<'_, P>) {
        self.fetching = Some(certificate.slot());
        self.retransmission.begin_fetch(cx.now());
        cx.effect(Effect::Start(Job::Fetch { certificate }));
    }
}
