//! Restores a member's state from its journal after a start, and writes records.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

use super::messages::{Ballot, Command, Id, Phase, Record, State};
use super::{CoordinatorPhase, Cx, EPaxos, InstanceState, TouchedAccounts};
use crate::committee::Payload;

impl EPaxos {
    pub(super) fn replay_record(&mut self, record: Record, cx: &mut Cx<'_>) {
        match record {
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Instance { id, state } => {
                if !self.executed_instances(id.kind).covers(id.at) {
                    let recover_at = self.recovery_deadline(id.at.member, cx);
                    self.open.insert(id, InstanceState::new(state, recover_at, cx.now()));
                }
            }
            Record::Cut(cut) => drop(self.store_cut(cut)),
            Record::Stable(certificate) => drop(self.common.attestations.store_if_newer(&certificate)),
        }
    }

    /// Resumes the unfinished EPaxos instances after a restart. For its own instances, this member collects
    /// responses again, because they are not journalled. Transaction batches that were ordered but not yet
    /// stored as blocks are queued for execution again.
    pub(super) fn resume_after_restart(&mut self, cx: &mut Cx<'_>) {
        for id in self.open.keys().copied().collect::<Vec<Id>>() {
            let Some(state) = self.state(id).cloned() else { continue };
            let initial = state.initial.as_ref().or(state.value.as_ref());
            let is_over = state.phase == Phase::Committed;
            if let Some(known) = if is_over { state.value.as_ref() } else { initial } {
                self.note_footprint(id, &known.command);
            }
            let lead = self.restored_coordinator_phase(id, state);
            self.open.entry(id).and_modify(|instance| instance.lead = lead);
        }
        self.track_dependencies(cx);
        self.assign_pending_slots(cx);
    }

    fn restored_coordinator_phase(&self, id: Id, state: State) -> Option<CoordinatorPhase> {
        // Once it has promised a recovery's ballot, the coordinator must not commit in its own, lower ballot.
        let me = self.common.me().filter(|me| *me == id.at.member && state.promised == Ballot::default())?;
        match state.phase {
            Phase::PreAccepted => {
                Some(CoordinatorPhase::PreAccepting { replies: BTreeMap::from([(me, state.value?.deps)]) })
            }
            Phase::Accepted => {
                Some(CoordinatorPhase::Accepting { ballot: state.accepted, accepted: BTreeSet::from([me]) })
            }
            Phase::Unknown | Phase::Committed => None,
        }
    }

    /// Stores a received transaction batch. Unless this member votes for the batch, it expires once the chain
    /// has advanced by about `Limits::window` slots.
    pub(super) fn store_payload(&mut self, body: Payload, cx: &mut Cx<'_>) {
        let slot = Slot(self.common.delivered.0.saturating_add(self.common.limits().window));
        // The cuts of a member that lags may reach further than its window.
        let slot = self.common.bodies.slots_waiting_for(body.digest()).fold(slot, Slot::max);
        let command = Command::Payload(body.digest());
        if !self.common.bodies.hold(body, slot).is_empty() {
            self.common.deliver(cx);
        }
        // A commit may arrive before the payload.
        let waited = self.open.iter().filter(|(_, instance)| instance.touched == TouchedAccounts::Anything);
        for id in waited.map(|(id, _)| *id).collect::<Vec<Id>>() {
            let value = self.state(id).and_then(|state| state.value.as_ref());
            if value.is_some_and(|value| value.command == command) {
                self.note_footprint(id, &command);
            }
        }
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.common.persist(record, cx);
    }
}
