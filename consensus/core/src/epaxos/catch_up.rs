//! Helps lagging members catch up by sending them commits and cuts (GEN-8).

use std::collections::BTreeSet;

use super::messages::{Ballot, Id, Message, Phase};
use super::{CoordinatorPhase, Cx, EPaxos, InstanceState};
use crate::committee::{MemberIndex, SyncStatus};

impl EPaxos {
    pub(super) fn on_ask(&self, from: MemberIndex, ids: &[Id], cx: &mut Cx<'_>) {
        for id in ids {
            let state = self.state(*id).filter(|state| state.phase == Phase::Committed);
            if let Some(value) = state.and_then(|state| state.value.clone()) {
                cx.send(from.peer(), Message::Commit { id: *id, value });
            }
        }
        if ids.iter().any(|id| self.executed_instances(id.kind).covers(id.at)) {
            cx.send(from.peer(), Message::Cut(self.newest_cut().clone()));
        }
    }

    pub(super) fn on_status(&mut self, from: MemberIndex, sync_status: SyncStatus, cx: &mut Cx<'_>) {
        if !self.common.may_respond_to_status(from.peer(), cx.now()) {
            return;
        }
        if sync_status.executed < self.newest_cut().last() {
            self.send_cuts(from.peer(), sync_status.executed, cx);
        }
        self.common.send_newer_certificate(from.peer(), sync_status.certified, cx);
    }
}

impl InstanceState {
    /// Returns the outstanding request for an instance that this member leads, and the members that have
    /// already responded.
    pub(super) fn outstanding_request(&self, id: Id) -> Option<(Message, BTreeSet<MemberIndex>)> {
        Some(match self.lead.as_ref()? {
            CoordinatorPhase::PreAccepting { replies } => {
                let initial = self.state.initial.clone()?;
                (Message::PreAccept { id, initial, body: None }, replies.keys().copied().collect())
            }
            CoordinatorPhase::Accepting { ballot, accepted } => {
                let ballot: Ballot = *ballot;
                let value = self.state.value.clone()?;
                (Message::Accept { id, ballot, value }, accepted.clone())
            }
            CoordinatorPhase::Recovering { ballot, reports } => {
                (Message::Recover { id, ballot: *ballot }, reports.keys().copied().collect())
            }
        })
    }
}
