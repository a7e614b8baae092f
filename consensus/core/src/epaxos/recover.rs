//! Recovery: members take over instances that their coordinators do not finish (EPX-8, EPX-20).

use std::collections::BTreeMap;

use synod_types::mutant;

use super::messages::{Ballot, Command, Id, Kind, Message, Phase, State, Value};
use super::quorums::Quorums;
use super::vector::{Vector, Vertex};
use super::{CoordinatorPhase, Cx, EPaxos, InstanceState};
use crate::committee::rules::Rules as _;
use crate::committee::{Event, MemberIndex};
use crate::protocol::Peer;
use crate::time::Time;

/// The outcome of recovering an instance from a quorum's reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RecoveryDecision {
    /// The value is committed.
    Commit(Value),
    /// No other value can have been committed, so the recovery proposes this value in the Accept phase.
    Accept(Value),
}

/// Decides which value to use when recovering an instance, given the states that a quorum has reported.
///
/// The hard case is a fast-path commit known only to the instance's original proposer. If the proposer itself
/// reports the instance as uncommitted, no such commit has happened or can happen. If the proposer has not
/// reported, such a commit is possible only if all but at most one of the reports have exactly the proposed
/// dependencies.
///
/// The proposed value is then safe even if it was never committed. The matching members and the proposer form
/// a quorum, so any interfering instance that the value does not depend on must itself depend on this
/// instance.
pub(crate) fn decide_recovery(
    id: Id,
    reports: &BTreeMap<MemberIndex, State>,
    quorums: Quorums,
) -> RecoveryDecision {
    let reports_in = |phase| reports.values().filter(move |state| state.phase == phase);
    if let Some(value) = reports_in(Phase::Committed).find_map(|state| state.value.clone()) {
        return RecoveryDecision::Commit(value);
    }
    // If the slow path has committed a value, the highest accepted ballot in any quorum has that value.
    if let Some(value) =
        reports_in(Phase::Accepted).max_by_key(|state| state.accepted).and_then(|it| it.value.clone())
    {
        return RecoveryDecision::Accept(value);
    }
    let has_initial_value =
        |state: &&State| state.value == state.initial || mutant!("epx-20-adopt-what-is-known-here");
    let unchanged: Vec<&State> = reports_in(Phase::PreAccepted).filter(has_initial_value).collect();
    let has_coordinator =
        reports.contains_key(&id.at.member) && !mutant!("epx-20-coordinator-does-not-count");
    let may_have_committed_fast = !has_coordinator && unchanged.len() >= quorums.recovering();
    // No fast commit has happened. The reported dependencies may lack an interfering instance, so only the
    // no-op is safe.
    if !may_have_committed_fast {
        return RecoveryDecision::Accept(Value::nop(quorums.members));
    }
    let proposed = unchanged.first().and_then(|state| state.value.clone());
    RecoveryDecision::Accept(proposed.unwrap_or_else(|| Value::nop(quorums.members)))
}

impl EPaxos {
    /// Returns when to start recovery of an instance of `coordinator`. If the coordinator is disconnected,
    /// the lowest-numbered connected member starts immediately.
    pub(super) fn recovery_deadline(&self, coordinator: MemberIndex, cx: &mut Cx<'_>) -> Time {
        let limits = self.common.limits();
        if self.is_disconnected(coordinator, cx.now()) {
            let wait_ms = limits.base_timeout_ms / 4;
            let is_first = self.first_connected_member(cx.now()) == self.common.me();
            return if is_first { cx.now() } else { cx.now().plus_ms(wait_ms + cx.random().below(wait_ms)) };
        }
        self.retry_deadline(cx)
    }

    /// Returns when to retry the recovery of an instance: one timeout from now, plus random jitter. Without
    /// this wait, two members that recover the same instance could pre-empt each other for ever.
    fn retry_deadline(&self, cx: &mut Cx<'_>) -> Time {
        // An instance may wait for the most distant member, and then need the slow path.
        let timeout_ms = self
            .common
            .limits()
            .timeout_ms(self.failed)
            .saturating_add(2 * self.common.timeout.longest_round_trip_ms());
        cx.now().plus_ms(timeout_ms.saturating_add(cx.random().below(timeout_ms / 2 + 1)))
    }

    /// True if `member` is disconnected. During the first timeout after this node starts, members that have
    /// not connected yet are assumed to be present.
    pub(super) fn is_disconnected(&self, member: MemberIndex, now: Time) -> bool {
        let is_startup_over = now >= self.started.plus_ms(self.common.limits().base_timeout_ms);
        let is_connected = self.links.get(&member).copied().unwrap_or(!is_startup_over);
        !is_connected && Some(member) != self.common.me()
    }

    /// Returns the lowest-numbered connected member, skipping members that report that they cannot reach a
    /// quorum.
    pub(super) fn first_connected_member(&self, now: Time) -> Option<MemberIndex> {
        let has_quorum = |member: &MemberIndex| {
            self.common.timeout.measurements_of(*member).is_none_or(|it| it.has_quorum)
        };
        self.common
            .config
            .committee
            .indexes()
            .filter(has_quorum)
            .find(|member| !self.is_disconnected(*member, now))
    }

    /// Handles a connection that broke or was restored.
    pub(super) fn on_link(&mut self, peer: Peer, is_connected: bool, cx: &mut Cx<'_>) {
        let Some(member) = self.common.config.committee.member(peer) else { return };
        self.links.insert(member, is_connected);
        self.now = cx.now();
        self.needs_execution_check = true;
        if is_connected {
            return;
        }
        let due = self.recovery_deadline(member, cx);
        for (id, instance) in &mut self.open {
            if id.at.member == member {
                instance.recover_at = instance.recover_at.min(due);
            }
        }
        self.broken_at = Some(cx.now());
        // The disconnected member's last commits may have reached only some members, so request them now.
        self.retransmit(None, cx);
        self.recover_overdue_instances(cx);
        // Stop waiting for the disconnected member's responses.
        for id in self.open.keys().copied().collect::<Vec<Id>>() {
            self.choose_fast_or_slow_path(id, false, cx);
        }
    }

    /// Starts tracking all instances that must be committed before the already committed ones can be
    /// executed. Tracked instances that do not commit in time are recovered.
    ///
    /// This function must also run after a restart, because instances known only as dependencies are not
    /// journalled. It runs again as execution advances, because only instances within `Limits::window` of the
    /// executed ones are tracked.
    pub(super) fn track_dependencies(&mut self, cx: &mut Cx<'_>) {
        let mut payloads = self.executed_instances(Kind::Payload).clone();
        let mut seals = self.executed_instances(Kind::Seal).clone();
        let committed = self.open.iter().filter(|(_, instance)| instance.state.phase == Phase::Committed);
        for (id, value) in committed.filter_map(|(id, instance)| Some((id, instance.state.value.as_ref()?))) {
            let needed = if id.kind == Kind::Payload { &mut payloads } else { &mut seals };
            needed.join(&value.deps);
            needed.include_up_to(id.at);
            if let Command::Seal(cut) = &value.command {
                payloads.join(cut);
            }
        }
        self.track_instances_up_to(Kind::Payload, &payloads, cx);
        self.track_instances_up_to(Kind::Seal, &seals, cx);
    }

    fn track_instances_up_to(&mut self, kind: Kind, needed: &Vector, cx: &mut Cx<'_>) {
        let covered = self.executed_instances(kind).clone();
        for (member, low) in covered.iter() {
            let high = needed.of(member).min(low.saturating_add(self.common.limits().window));
            for number in low + 1..=high {
                self.track_instance(Id { kind, at: Vertex { number, member } }, cx);
            }
        }
    }

    /// Starts recovery of all instances whose timers have expired.
    pub(super) fn recover_overdue_instances(&mut self, cx: &mut Cx<'_>) {
        if !self.may_coordinate() {
            return;
        }
        let now = cx.now();
        let overdue =
            self.open.iter().filter(|(_, instance)| instance.recovery_due_at().is_some_and(|due| due <= now));
        let overdue: Vec<Id> = overdue.map(|(id, _)| *id).collect();
        // Instances become due one by one, so the timeout doubles at most once within its own length.
        if !overdue.is_empty() && now >= self.next_back_off_at {
            self.failed = self.failed.saturating_add(1);
            self.next_back_off_at = now.plus_ms(self.common.limits().timeout_ms(self.failed));
        }
        for id in overdue {
            self.recover_instance(id, cx);
        }
    }

    pub(super) fn recover_instance(&mut self, id: Id, cx: &mut Cx<'_>) {
        let recover_at = self.retry_deadline(cx);
        let (Some(me), Some(instance)) = (self.common.me(), self.open.get_mut(&id)) else { return };
        instance.recover_at = recover_at;
        let round = instance.state.promised.max(instance.highest_rejection).round.saturating_add(1);
        let ballot = Ballot { round, member: me };
        let report = instance.state.clone();
        self.statistics.recovered += 1;
        self.update_instance(id, cx, |state| state.promised = ballot);
        self.set_coordinator_phase(
            id,
            CoordinatorPhase::Recovering { ballot, reports: BTreeMap::from([(me, report)]) },
        );
        cx.broadcast(Message::Recover { id, ballot });
        if id.at.member != me {
            cx.tell(Event::LeaderChanged { view: ballot.round, leader: me.0.into() });
        }
        self.try_finish_recovery(id, cx);
    }

    pub(super) fn on_recover(&mut self, from: MemberIndex, id: Id, ballot: Ballot, cx: &mut Cx<'_>) {
        if !self.admit_vote_or_reply(from, id, ballot, cx) {
            return;
        }
        let Some(mut state) = self.state(id).cloned() else { return };
        // The promise is durable before the report leaves, so the report stays true for all lower ballots.
        if state.promised < ballot {
            self.stop_coordinating(id, cx);
            self.update_instance(id, cx, |state| state.promised = ballot);
        }
        if mutant!("epx-5-one-ballot") {
            state.accepted = state.promised;
        }
        cx.send(from.peer(), Message::Report { id, ballot, state });
    }

    /// Stops driving an instance because another member has taken it over. Restarts the recovery timer in
    /// case that member does not finish.
    pub(super) fn stop_coordinating(&mut self, id: Id, cx: &mut Cx<'_>) {
        let recover_at = self.retry_deadline(cx);
        if let Some(instance) = self.open.get_mut(&id) {
            instance.lead = None;
            instance.recover_at = recover_at;
        }
    }

    pub(super) fn on_refused(&mut self, id: Id, promised: Ballot, cx: &mut Cx<'_>) {
        let Some(instance) = self.open.get_mut(&id) else { return };
        instance.highest_rejection = instance.highest_rejection.max(promised);
        let own_ballot = match &instance.lead {
            Some(CoordinatorPhase::PreAccepting { .. }) => Ballot::default(),
            Some(
                CoordinatorPhase::Accepting { ballot, .. } | CoordinatorPhase::Recovering { ballot, .. },
            ) => *ballot,
            None => return,
        };
        if own_ballot < promised {
            self.stop_coordinating(id, cx);
        }
    }

    pub(super) fn on_report(
        &mut self,
        from: MemberIndex,
        id: Id,
        ballot: Ballot,
        state: State,
        cx: &mut Cx<'_>,
    ) {
        let classic = self.quorums.classic;
        // A report for an earlier ballot may omit a vote that its sender has cast since.
        if let Some(CoordinatorPhase::Recovering { ballot: own_ballot, reports }) = self.coordinator_phase(id)
            && *own_ballot == ballot
            && reports.len() < classic
        {
            reports.insert(from, state);
            self.try_finish_recovery(id, cx);
        }
    }

    /// Resumes the instance recoveries in progress after a transaction batch has arrived, in case they were
    /// waiting for it.
    pub(super) fn resume_recoveries(&mut self, cx: &mut Cx<'_>) {
        let is_recovering =
            |instance: &InstanceState| matches!(instance.lead, Some(CoordinatorPhase::Recovering { .. }));
        let waiting = self.open.iter().filter(|(_, instance)| is_recovering(instance));
        let waiting: Vec<Id> = waiting.map(|(id, _)| *id).collect();
        for id in waiting {
            self.try_finish_recovery(id, cx);
        }
    }

    /// Completes the recovery of an instance once a quorum has reported and the payload is available.
    fn try_finish_recovery(&mut self, id: Id, cx: &mut Cx<'_>) {
        let Some(CoordinatorPhase::Recovering { ballot, reports }) = self.coordinator_phase(id) else {
            return;
        };
        let ballot = *ballot;
        let reports = reports.clone();
        // Fewer reports may all come from members that missed a committed value.
        if reports.len() < self.quorums.classic {
            return;
        }
        match decide_recovery(id, &reports, self.quorums) {
            RecoveryDecision::Commit(value) => self.decide(id, value, cx),
            RecoveryDecision::Accept(value) => {
                let has_command =
                    |state: &State| state.value.as_ref().is_some_and(|it| it.command == value.command);
                let holder = reports
                    .iter()
                    .find(|(member, state)| Some(**member) != self.common.me() && has_command(state));
                let holder = holder.map_or(id.at.member, |(member, _)| *member);
                if self.request_payload_if_missing(&value.command, holder, cx) {
                    return;
                }
                // A member without the payload could vote only at the next repetition.
                let lacking =
                    reports.iter().filter(|(member, state)| **member != ballot.member && !has_command(state));
                if let Some(body) = self.body_of(&value.command) {
                    lacking.for_each(|(member, _)| cx.send(member.peer(), Message::Body(body.clone())));
                }
                self.begin_accept(id, ballot, value, cx);
            }
        }
    }
}
