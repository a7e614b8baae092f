//! Writes BPCon's vote journal, and restores a member's state from it after a restart.
//!
//! The journal holds all durable voting state, and the block log holds the blocks. The member's own votes are
//! not stored. They are signed again after a restart, and sent with the first retransmission.

use synod_types::{Slot, mutant};

use super::messages::{Phase, Proof, Record, Vote};
use super::{Bpcon, Cx};
use crate::views::plan::plan;

impl Bpcon {
    pub(super) fn replay_record(&mut self, record: Record) {
        match record {
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Echoed(vote) => {
                let slot = self.restore_voted_proposal(&vote);
                self.slots.entry(slot).or_default().echoed = Some(vote);
                // A slot that only an earlier ballot used is free again. Skipping it would leave a gap.
                if vote.choice.view == self.ballot || mutant!("bpx-4-restart-skips") {
                    self.common.proposing.next = self.common.proposing.next.max(Slot(slot.0 + 1));
                }
            }
            Record::Accepted(proof) => {
                let slot = self.restore_voted_proposal(&proof.pre_prepare);
                self.slots.entry(slot).or_default().accepted = Some(proof);
            }
            Record::Promised(promise) => {
                if let Some(stable) = &promise.content.stable {
                    self.common.attestations.store_if_newer(stable);
                }
                self.ballot = promise.view();
                self.is_active = false;
                self.promises.insert(promise.member, promise);
            }
            Record::NewBallot(new_ballot) => {
                let plan = plan(&new_ballot.view_changes);
                if let Some(stable) = &plan.stable {
                    self.common.attestations.store_if_newer(stable);
                }
                self.adopt_ballot(new_ballot, &plan);
            }
            Record::Stable(certificate) => drop(self.common.attestations.store_if_newer(&certificate)),
        }
    }

    /// Restores a proposal that this member voted for, and keeps its payload.
    fn restore_voted_proposal(&mut self, vote: &Vote) -> Slot {
        let slot = vote.choice.slot;
        if let Some(digest) = vote.choice.digest {
            self.common.bodies.retain_through(digest, slot);
        }
        // A rewritten journal starts with the NEW-BALLOT. Older proposals do not replace those of the ballot.
        let state = self.slots.entry(slot).or_default();
        if state.pre_prepare.is_none_or(|known| vote.choice.view >= known.choice.view) {
            state.pre_prepare = Some(*vote);
        }
        slot
    }

    /// Signs this member's votes again from the state that was restored from the journal.
    pub(super) fn restore_votes(&mut self) {
        let slots: Vec<Slot> = self.slots.keys().copied().collect();
        for slot in slots {
            let state = &self.slots[&slot];
            let echo = state.echoed.and_then(|vote| self.sign(Phase::Echo, vote.choice));
            let accepted = state.accepted.as_ref().map(Proof::choice);
            let accepted = accepted.and_then(|choice| self.sign(Phase::Accept, choice));
            let state = self.slots.get_mut(&slot).expect("looked at just before");
            state.since = echo.or(accepted).map(|_| self.timers.started_at());
            state.echoes.extend(echo.map(|vote| (vote.member, vote)));
            state.acceptances.extend(accepted.map(|vote| (vote.member, vote)));
        }
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.common.persist(record, cx);
    }

    /// Writes the newest finality certificate to the vote journal if `slot` is more than `window` slots past
    /// the last certificate written there.
    ///
    /// A PROMISE can report only votes within `window` slots of its certificate. Without this write, a
    /// restarted member might be unable to report its vote, because certificates are otherwise stored only
    /// with the block log, which may lag.
    pub(super) fn persist_checkpoint_for(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let reach = self.durable_checkpoint.0.saturating_add(self.common.limits().window);
        if slot.0 <= reach || mutant!("bpx-4-no-anchor") {
            return;
        }
        if let Some(stable) = self.common.attestations.newest_certificate().cloned() {
            self.durable_checkpoint = stable.slot();
            self.persist(Record::Stable(stable), cx);
        }
    }
}
