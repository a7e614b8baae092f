//! Implements EPaxos's PreAccept phase: a coordinator's proposals, the dependencies that members add, and the
//! choice between the fast and slow paths (EPX-6, EPX-9).

use std::collections::BTreeMap;

use synod_types::mutant;

use super::messages::{Ballot, Command, Id, Kind, Message, Phase, Value};
use super::vector::{Vector, Vertex};
use super::{CoordinatorPhase, Cx, EPaxos};
use crate::committee::{Event, MemberIndex, Payload, Pickup};

impl EPaxos {
    /// Returns the number of unexecuted instances of the given kind that this member has proposed.
    pub(super) fn own_unexecuted_count(&self, kind: Kind) -> usize {
        let me = self.common.me();
        self.open.keys().filter(|id| id.kind == kind && Some(id.at.member) == me).count()
    }

    /// True if this member may propose another transaction batch. Each member may have only a limited number
    /// of unexecuted batches, so that a chain of dependencies cannot grow for ever (EPX-9).
    pub(super) fn may_propose(&self) -> bool {
        let limits = self.common.limits();
        let share = (limits.window / self.quorums.members as u64).clamp(1, limits.in_flight.max(1));
        self.may_coordinate() && (self.own_unexecuted_count(Kind::Payload) as u64) < share
    }

    /// True if this member may propose or recover EPaxos instances, which requires connections to a quorum.
    /// Without a quorum it could not finish the instances, and other members would have to wait for them
    /// (EPX-36).
    pub(super) fn may_coordinate(&self) -> bool {
        self.common.is_voter()
            && self.common.ended_at.is_none()
            && !self.lacks_current_cut()
            && self.has_quorum()
    }

    pub(super) fn has_quorum(&self) -> bool {
        let connected =
            self.common.config.committee.indexes().filter(|member| !self.is_disconnected(*member, self.now));
        connected.count() >= self.quorums.classic || mutant!("epx-36-without-quorum")
    }

    /// Notifies the driver if this member's delay for proposing other nodes' transactions has changed.
    pub(super) fn report_pickup_delay(&mut self, cx: &mut Cx<'_>) {
        let moment_ms = self.common.limits().base_timeout_ms / 8;
        let has_just_broken = self.broken_at.is_some_and(|at| cx.now().ms_since(at) < moment_ms);
        let is_first = self.first_connected_member(cx.now()) == self.common.me();
        let pickup = if self.quorums.members == 1 || (is_first && has_just_broken) {
            Pickup::AtOnce
        } else if is_first {
            Pickup::Soon
        } else {
            Pickup::Late
        };
        if self.common.is_voter() && pickup != self.pickup {
            self.pickup = pickup;
            cx.tell(Event::Pickup(pickup));
        }
    }

    /// Proposes a payload built from the mempool.
    pub(super) fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let digest = payload.digest();
        if !self.may_propose() {
            return self.common.abandon_payloads([digest], cx);
        }
        self.store_payload(payload, cx);
        self.begin_instance(Kind::Payload, Command::Payload(digest), cx);
    }

    /// Begins an instance with this member as coordinator.
    pub(super) fn begin_instance(&mut self, kind: Kind, command: Command, cx: &mut Cx<'_>) {
        let Some(me) = self.common.me() else { return };
        let own = self.open.keys().filter(|id| id.kind == kind && id.at.member == me);
        // Executed instances are no longer in `open`, but their numbers must not be used again.
        let last = own.map(|id| id.at.number).max().unwrap_or(0).max(self.executed_instances(kind).of(me));
        let id = Id { kind, at: Vertex { number: last + 1, member: me } };
        let mut known = self.executed_instances(kind).clone();
        known.set(me, last);
        self.track_instance(id, cx);
        self.note_footprint(id, &command);
        let deps = self.dependencies(id, known);
        let initial = Value { command, deps: deps.clone() };
        self.pre_accept(id, initial.clone(), deps.clone(), cx);
        let body = self.body_of(&initial.command).cloned();
        cx.broadcast(Message::PreAccept { id, initial, body });
        self.set_coordinator_phase(
            id,
            CoordinatorPhase::PreAccepting { replies: BTreeMap::from([(me, deps)]) },
        );
        self.choose_fast_or_slow_path(id, false, cx);
    }

    /// Computes the dependencies of instance `id` by adding each member's last interfering instance to
    /// `known`.
    ///
    /// Transaction batches that already have a position in the chain are omitted, because the new batch comes
    /// after them anyway. Executed seals (instances that select the next blocks) are included, because only
    /// dependencies order one seal after another.
    fn dependencies(&self, id: Id, known: Vector) -> Vector {
        let mut deps = known;
        if id.kind == Kind::Seal && !mutant!("epx-33-executed-seals-are-left-out") {
            deps.join(self.executed_instances(Kind::Seal));
        }
        let Some(new) = self.open.get(&id) else { return deps };
        // Visit the highest instances first. They cover the earlier instances of their rows, which saves
        // comparing those instances' accounts.
        let others = self.open.iter().rev().filter(|(other, _)| other.kind == id.kind);
        for (other, instance) in others.filter(|(other, _)| other.at.member != id.at.member) {
            if !deps.covers(other.at) && instance.touched.interferes_with(&new.touched) {
                deps.include_up_to(other.at);
            }
        }
        deps
    }

    /// True if a payload depends on another member's instance that has not been executed yet.
    fn depends_on_others(&self, id: Id, deps: &Vector) -> bool {
        let covered = self.executed_instances(id.kind);
        deps.iter().any(|(member, number)| member != id.at.member && number > covered.of(member))
    }

    /// Stores the coordinator's command and payload durably.
    fn pre_accept(&mut self, id: Id, initial: Value, deps: Vector, cx: &mut Cx<'_>) {
        let value = Value { command: initial.command.clone(), deps };
        self.update_instance(id, cx, |state| {
            state.phase = Phase::PreAccepted;
            state.value = Some(value);
            state.initial = Some(initial);
        });
    }

    pub(super) fn on_pre_accept(
        &mut self,
        from: MemberIndex,
        id: Id,
        initial: Value,
        body: Option<Payload>,
        cx: &mut Cx<'_>,
    ) {
        if let Some(body) = body {
            self.store_payload(body, cx);
        }
        if !self.admit_vote_or_reply(from, id, Ballot::default(), cx) {
            return;
        }
        // The dependencies are computed only once. A retransmission must get the same response, because the
        // coordinator and a recovery may each rely on it.
        if self.phase(id) == Phase::Unknown {
            if self.request_payload_if_missing(&initial.command, from, cx) {
                return;
            }
            self.note_footprint(id, &initial.command);
            let deps = self.dependencies(id, initial.deps.clone());
            self.pre_accept(id, initial, deps, cx);
        }
        let state = self.open.get(&id).map(|instance| &instance.state);
        let state = state.filter(|state| state.phase == Phase::PreAccepted);
        if let Some(deps) = state.and_then(|state| state.value.as_ref()).map(|value| value.deps.clone()) {
            cx.send(from.peer(), Message::PreAccepted { id, deps });
        }
    }

    pub(super) fn on_pre_accepted(&mut self, from: MemberIndex, id: Id, deps: Vector, cx: &mut Cx<'_>) {
        if let Some(CoordinatorPhase::PreAccepting { replies }) = self.coordinator_phase(id) {
            replies.entry(from).or_insert(deps);
            self.choose_fast_or_slow_path(id, false, cx);
        }
    }

    /// Commits on the fast path if a fast quorum has exactly the coordinator's dependencies. Otherwise takes
    /// the slow path with a classic quorum, once too few connected members can still agree or their responses
    /// are late.
    pub(super) fn choose_fast_or_slow_path(&mut self, id: Id, is_late: bool, cx: &mut Cx<'_>) {
        let now = cx.now();
        let Some(instance) = self.open.get(&id) else { return };
        let (Some(CoordinatorPhase::PreAccepting { replies }), Some(initial)) =
            (&instance.lead, &instance.state.initial)
        else {
            return;
        };
        let is_own = |member: MemberIndex| member == id.at.member && mutant!("epx-6-replies-agree");
        let last = replies.iter().rfind(|(member, _)| **member != id.at.member).map(|(_, deps)| deps);
        let expected = match last {
            Some(deps) if mutant!("epx-6-replies-agree") => deps,
            _ => &initial.deps,
        };
        // Responses must equal the proposal, and not merely each other. A recovery recognises a possible fast
        // commit only by the coordinator's own dependencies (EPX-6).
        let agreeing = replies.iter().filter(|(member, deps)| *deps == expected || is_own(**member)).count();
        if agreeing >= self.quorums.fast {
            let value = Value { command: initial.command.clone(), deps: expected.clone() };
            self.statistics.count(id.kind, true, self.depends_on_others(id, &value.deps));
            return self.decide(id, value, cx);
        }
        let may_respond =
            |member: &MemberIndex| !replies.contains_key(member) && !self.is_disconnected(*member, now);
        let awaited = self.common.config.committee.indexes().filter(may_respond).count();
        let needs_slow_path = is_late || agreeing + awaited < self.quorums.fast;
        // Any two classic quorums share a member. With the union of a quorum's dependencies, at least one of
        // two interfering instances therefore depends on the other (EPX-3).
        if replies.len() >= self.quorums.classic && needs_slow_path {
            let mut value = initial.clone();
            replies.values().for_each(|deps| value.deps.join(deps));
            self.statistics.count(id.kind, false, self.depends_on_others(id, &value.deps));
            self.begin_accept(id, Ballot::default(), value, cx);
        }
    }
}
