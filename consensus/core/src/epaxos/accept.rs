//! Implements EPaxos's Accept phase (the slow path), commits, and the checks that precede every vote (EPX-5,
//! EPX-7).

use std::collections::BTreeSet;

use synod_types::{Slot, mutant};

use super::messages::{Ballot, Command, Id, Message, Phase, Record, State, Value};
use super::{CoordinatorPhase, Cx, EPaxos, InstanceState, TouchedAccounts};
use crate::committee::{Footprint, MemberIndex, Payload};

/// The placeholder log slot for transaction batches whose position in the chain is not decided yet.
pub(super) const NO_SLOT: Slot = Slot(u64::MAX);

impl EPaxos {
    /// True if this member may vote on an instance in `ballot`. If the instance is already executed,
    /// committed or promised to a higher ballot, responds to the sender with that information instead.
    pub(super) fn admit_vote_or_reply(
        &mut self,
        from: MemberIndex,
        id: Id,
        ballot: Ballot,
        cx: &mut Cx<'_>,
    ) -> bool {
        if !self.common.is_voter() {
            return false;
        }
        // The state of an executed instance has been dropped. If this member responded as if it had never
        // seen the instance, a recovery could replace the committed value with a no-op (EPX-11).
        if self.executed_instances(id.kind).covers(id.at) && !mutant!("epx-11-sealed-is-unknown") {
            cx.send(from.peer(), Message::Cut(self.newest_cut().clone()));
            return false;
        }
        if !self.track_instance(id, cx) {
            return false;
        }
        let Some(State { phase, promised, value, .. }) = self.state(id) else { return false };
        // A committed value is final, so no later ballot may overwrite it here.
        if *phase == Phase::Committed
            && let Some(value) = value
        {
            cx.send(from.peer(), Message::Commit { id, value: value.clone() });
            return false;
        }
        // The member that recovers the instance relies on this member's report. A vote in a lower ballot
        // could commit a value that the recovery does not know of.
        if *promised > ballot {
            cx.send(from.peer(), Message::Refused { id, promised: *promised });
            return false;
        }
        true
    }

    /// Starts tracking an EPaxos instance, unless it is more than `Limits::window` ahead of its proposer's
    /// last executed instance. Returns whether the instance is now tracked.
    pub(super) fn track_instance(&mut self, id: Id, cx: &mut Cx<'_>) -> bool {
        let reach =
            self.executed_instances(id.kind).of(id.at.member).saturating_add(self.common.limits().window);
        if id.at.number > reach {
            return false;
        }
        if !self.open.contains_key(&id) {
            let recover_at = self.recovery_deadline(id.at.member, cx);
            self.open.insert(id, InstanceState::new(State::default(), recover_at, cx.now()));
            if self.is_disconnected(id.at.member, cx.now()) {
                // The coordinator is gone and will send no commit, but another member may have the commit.
                self.common.retransmission.schedule_now(cx.now());
            }
        }
        true
    }

    /// Changes the state of an EPaxos instance, and writes the new state to the vote journal. If the
    /// instance's transaction batch is not in the journal yet, the batch is written first.
    pub(super) fn update_instance(&mut self, id: Id, cx: &mut Cx<'_>, change: impl FnOnce(&mut State)) {
        let Some(instance) = self.open.get_mut(&id) else { return };
        change(&mut instance.state);
        let state = instance.state.clone();
        let command = state.value.as_ref().map(|value| &value.command);
        if let Some(Command::Payload(digest)) = command {
            self.common.bodies.assign_slot(*digest, NO_SLOT);
            if let Some(payload) = self.common.bodies.begin_journalling(*digest) {
                self.persist(Record::Body { slot: NO_SLOT, payload }, cx);
            }
        }
        match command {
            Some(Command::Nop) if state.phase == Phase::Committed => {
                self.record_touched_accounts(id, TouchedAccounts::Nothing);
            }
            // Until the no-op is committed, the instance may still get the proposed command.
            None | Some(Command::Nop) => {}
            Some(command) => self.note_footprint(id, command),
        }
        // Without this record, a restarted member could break its promise, omit its vote from a report, or
        // omit this instance from the dependencies of an interfering one.
        if !mutant!("epx-5-forget-instance") {
            self.persist(Record::Instance { id, state }, cx);
        }
    }

    /// Notes the accounts that an instance's command touches, unless they are known. They are computed only
    /// once, because a payload may hold thousands of transactions.
    pub(super) fn note_footprint(&mut self, id: Id, command: &Command) {
        let is_known = |instance: &InstanceState| matches!(instance.touched, TouchedAccounts::These(_));
        if self.open.get(&id).is_none_or(is_known) {
            return;
        }
        let touched = match command {
            Command::Nop => TouchedAccounts::Nothing,
            Command::Seal(_) => TouchedAccounts::These(Footprint::everywhere()),
            Command::Payload(_) => match self.body_of(command) {
                Some(body) => TouchedAccounts::These(self.common.config.validity.footprint(body)),
                None => TouchedAccounts::Anything,
            },
        };
        self.record_touched_accounts(id, touched);
    }

    fn record_touched_accounts(&mut self, id: Id, touched: TouchedAccounts) {
        self.open.entry(id).and_modify(|instance| instance.touched = touched);
    }

    pub(super) fn body_of(&self, command: &Command) -> Option<&Payload> {
        let Command::Payload(digest) = command else { return None };
        self.common.bodies.get(*digest)
    }

    /// True if the command's payload is missing. In that case, this member requests the payload from the
    /// sender and does not vote. The sender retransmits its message later.
    pub(super) fn request_payload_if_missing(
        &mut self,
        command: &Command,
        from: MemberIndex,
        cx: &mut Cx<'_>,
    ) -> bool {
        let Command::Payload(digest) = command else { return false };
        let lacks = self.common.bodies.get(*digest).is_none();
        if lacks {
            cx.send(from.peer(), Message::AskBody { digest: *digest });
        }
        lacks
    }

    /// Starts the Accept phase for an instance, and counts this member's own vote.
    pub(super) fn begin_accept(&mut self, id: Id, ballot: Ballot, value: Value, cx: &mut Cx<'_>) {
        let Some(me) = self.common.me() else { return };
        self.accept(id, ballot, value.clone(), cx);
        self.set_coordinator_phase(
            id,
            CoordinatorPhase::Accepting { ballot, accepted: BTreeSet::from([me]) },
        );
        cx.broadcast(Message::Accept { id, ballot, value });
        self.decide_if_quorum(id, cx);
    }

    fn accept(&mut self, id: Id, ballot: Ballot, value: Value, cx: &mut Cx<'_>) {
        self.update_instance(id, cx, |state| {
            state.promised = ballot;
            state.accepted = ballot;
            state.phase = Phase::Accepted;
            if mutant!("epx-5-initial-changes") && state.initial.is_some() {
                state.initial = Some(value.clone());
            }
            state.value = Some(value);
        });
    }

    pub(super) fn on_accept(
        &mut self,
        from: MemberIndex,
        id: Id,
        ballot: Ballot,
        value: Value,
        cx: &mut Cx<'_>,
    ) {
        if !self.admit_vote_or_reply(from, id, ballot, cx)
            || self.request_payload_if_missing(&value.command, from, cx)
        {
            return;
        }
        let state = self.state(id);
        let is_retransmission =
            state.is_some_and(|state| state.phase == Phase::Accepted && state.accepted == ballot);
        if !is_retransmission {
            self.stop_coordinating(id, cx);
            self.accept(id, ballot, value, cx);
        }
        cx.send(from.peer(), Message::Accepted { id, ballot });
    }

    pub(super) fn on_accepted(&mut self, from: MemberIndex, id: Id, ballot: Ballot, cx: &mut Cx<'_>) {
        // A vote from an earlier ballot may be for another value, so it must not count towards this quorum.
        if let Some(CoordinatorPhase::Accepting { ballot: ours, accepted }) = self.coordinator_phase(id)
            && *ours == ballot
        {
            accepted.insert(from);
            self.decide_if_quorum(id, cx);
        }
    }

    fn decide_if_quorum(&mut self, id: Id, cx: &mut Cx<'_>) {
        let Some(instance) = self.open.get(&id) else { return };
        let Some(CoordinatorPhase::Accepting { accepted, .. }) = &instance.lead else { return };
        if accepted.len() >= self.quorums.classic
            && let Some(value) = instance.state.value.clone()
        {
            self.decide(id, value, cx);
        }
    }

    /// Commits an instance that this member led, and sends the commit to all members.
    pub(super) fn decide(&mut self, id: Id, value: Value, cx: &mut Cx<'_>) {
        self.commit(id, value.clone(), cx);
        cx.broadcast(Message::Commit { id, value });
    }

    pub(super) fn on_commit(&mut self, id: Id, value: Value, cx: &mut Cx<'_>) {
        if !self.executed_instances(id.kind).covers(id.at) && self.track_instance(id, cx) {
            self.commit(id, value, cx);
        }
    }

    pub(super) fn commit(&mut self, id: Id, value: Value, cx: &mut Cx<'_>) {
        let Some(state) = self.state(id) else { return };
        if state.phase == Phase::Committed {
            // Two committed values for one instance mean that agreement has failed. Continuing with either
            // could make a fork final.
            if state.value.as_ref() != Some(&value) {
                let ours = format!("{:?} as {id}", state.value);
                let slot = Slot(self.common.delivered.0 + 1);
                self.common.halt_on_divergence(slot, ours, format!("{value:?}"), cx);
            }
            return;
        }
        let initial = state.initial.as_ref().map(|initial| initial.command.clone());
        let is_given_up = value.command == Command::Nop;
        if let Command::Payload(digest) = value.command {
            self.common.note_payload_reached_quorum(digest, cx.now());
        }
        self.update_instance(id, cx, |state| (state.phase, state.value) = (Phase::Committed, Some(value)));
        self.open.entry(id).and_modify(|instance| instance.lead = None);
        self.needs_execution_check = true;
        if let Some(Command::Payload(lost)) = initial
            && is_given_up
            && Some(id.at.member) == self.common.me()
        {
            self.common.abandon_payloads([lost], cx);
        }
        self.track_dependencies(cx);
    }

    pub(super) fn state(&self, id: Id) -> Option<&State> {
        self.open.get(&id).map(|instance| &instance.state)
    }

    pub(super) fn phase(&self, id: Id) -> Phase {
        self.state(id).map_or(Phase::Unknown, |state| state.phase)
    }

    pub(super) fn set_coordinator_phase(&mut self, id: Id, lead: CoordinatorPhase) {
        self.open.entry(id).and_modify(|instance| instance.lead = Some(lead));
    }

    pub(super) fn coordinator_phase(&mut self, id: Id) -> Option<&mut CoordinatorPhase> {
        self.open.get_mut(&id)?.lead.as_mut()
    }
}
