//! Writes PBFT's vote journal, and restores a member's state from it after a restart.
//!
//! The journal holds all durable voting state, and the block log holds the blocks. The member's own votes are
//! not stored. Ed25519 is deterministic, so they are signed again after a restart, and sent with the first
//! retransmission.

use synod_types::{Slot, mutant};

use super::messages::{Phase, Record, Vote};
use super::{Cx, Pbft};
use crate::views::plan::plan;

impl Pbft {
    pub(super) fn replay_record(&mut self, record: Record) {
        match record {
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Accepted(vote) => {
                let slot = vote.choice.slot;
                if let Some(digest) = vote.choice.digest {
                    self.common.bodies.retain_through(digest, slot);
                }
                let state = self.slots.entry(slot).or_default();
                state.accepted = Some(vote);
                // In a compacted journal, the start of the view comes first, and its proposals stay valid.
                let is_later = |known: Vote| vote.choice.view >= known.choice.view;
                if state.pre_prepare.is_none_or(is_later) || mutant!("pbft-8-restart-proposes") {
                    state.pre_prepare = Some(vote);
                }
                // A slot that only an earlier view used is free again. Skipping it would leave a gap.
                if vote.choice.view == self.view || mutant!("pbft-22-restart-skips") {
                    self.common.proposing.next = self.common.proposing.next.max(Slot(slot.0 + 1));
                }
            }
            Record::Prepared(prepared) => {
                let slot = prepared.choice().slot;
                self.slots.entry(slot).or_default().prepared = Some(prepared);
            }
            Record::ViewChange(change) => {
                if let Some(stable) = &change.content.stable {
                    self.common.attestations.store_if_newer(stable);
                }
                self.view = change.view();
                self.is_active = false;
                self.view_changes.insert(change.member, change);
            }
            Record::NewView(new_view) => {
                let plan = plan(&new_view.view_changes);
                if let Some(stable) = &plan.stable {
                    self.common.attestations.store_if_newer(stable);
                }
                self.adopt_view(new_view, &plan);
            }
            Record::Stable(certificate) => drop(self.common.attestations.store_if_newer(&certificate)),
        }
    }

    /// Signs this member's votes again from the state that was restored from the journal.
    pub(super) fn restore_votes(&mut self) {
        let Some(me) = self.common.me() else { return };
        let slots: Vec<Slot> = self.slots.keys().copied().collect();
        for slot in slots {
            let state = &self.slots[&slot];
            let accepted = state.accepted.filter(|vote| vote.member != me);
            let prepare = accepted.and_then(|vote| self.sign(Phase::Prepare, vote.choice));
            let prepared = state.prepared.as_ref().map(|prepared| prepared.pre_prepare);
            let commit = prepared.and_then(|vote| self.sign(Phase::Commit, vote.choice));
            let state = self.slots.get_mut(&slot).expect("looked at just before");
            state.prepares.extend(prepare.map(|vote| (me, vote)));
            state.commits.extend(commit.map(|vote| (me, vote)));
            state.since = state.accepted.map(|_| self.timers.started_at());
        }
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.common.persist(record, cx);
    }

    /// Writes the newest stable checkpoint to the vote journal if `slot` is more than `window` slots past the
    /// last checkpoint written there (PBFT-7).
    ///
    /// A VIEW-CHANGE can report only votes within `window` slots of its checkpoint. Without this write, a
    /// restarted member might be unable to report its vote, because checkpoints are otherwise stored only
    /// with the block log, which may lag.
    pub(super) fn persist_checkpoint_for(&mut self, slot: Slot, cx: &mut Cx<'_>) {
        let reach = self.durable_checkpoint.0.saturating_add(self.common.limits().window);
        if slot.0 <= reach || mutant!("pbft-7-no-anchor") {
            return;
        }
        if let Some(stable) = self.common.attestations.newest_certificate().cloned() {
            self.durable_checkpoint = stable.slot();
            self.persist(Record::Stable(stable), cx);
        }
    }
}
