//! Proposes and executes seals (EPX-8, EPX-32 to EPX-34).
//!
//! A seal is an instance that decides a cut: the set of committed payloads that become the next blocks. This
//! module decides when a member proposes a seal, and derives the cuts from the committed seals.

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::graph::{components, largest_cut};
use super::messages::{Command, Cut, Id, Kind, Phase};
use super::vector::{Vector, Vertex};
use super::{Cx, EPaxos};
use crate::committee::MemberIndex;
use crate::time::Time;

impl EPaxos {
    /// Returns the dependencies of an instance, or `None` if the instance is not committed.
    fn deps_of(&self, kind: Kind, at: Vertex) -> Option<&Vector> {
        let state = self.state(Id { kind, at }).filter(|state| state.phase == Phase::Committed)?;
        state.value.as_ref().map(|value| &value.deps)
    }

    fn command(&self, kind: Kind, at: Vertex) -> Option<&Command> {
        self.state(Id { kind, at })?.value.as_ref().map(|value| &value.command)
    }

    /// Executes the committed seals (instances that select the payloads of the next blocks) whose
    /// dependencies are committed. Then proposes the next seal if it is due.
    pub(super) fn execute_committed_seals(&mut self, cx: &mut Cx<'_>) {
        while std::mem::take(&mut self.needs_execution_check)
            && self.common.halted().is_none()
            && !self.lacks_current_cut()
        {
            while let Some(cut) = self.next_cut() {
                self.apply_cut(cut, cx);
            }
            self.propose_seal_if_due(cx);
        }
        self.common.deliver(cx);
    }

    /// Returns the next cut (group of transaction batches that become blocks), if it is decided. Cuts are
    /// proposed in instances called seals, which are executed in dependency order. Seals in a dependency
    /// cycle produce one cut, the union of their proposals.
    fn next_cut(&mut self) -> Option<Cut> {
        let newest = self.newest_cut();
        let first = Slot(newest.last().0 + 1);
        let covered = newest.covered.clone();
        let mut seals = newest.seals.clone();
        let deps_of = |at| self.deps_of(Kind::Seal, at);
        let groups = components(&seals, &largest_cut(&seals, deps_of), deps_of);
        for group in groups {
            let mut reach = covered.clone();
            let mut sealer = None;
            for at in group {
                seals.include_up_to(at);
                if let Some(Command::Seal(cut)) = self.command(Kind::Seal, at) {
                    reach.join(cut);
                    sealer = Some(at.member);
                }
            }
            if reach != covered {
                let payloads = self.payloads_between_cuts(&covered, &reach)?;
                self.last_sealer = sealer;
                return Some(Cut { first, payloads, covered: reach, seals });
            }
        }
        self.drop_seals(seals);
        None
    }

    /// Discards executed seals (proposals for the next group of blocks) that added no new transaction batch
    /// to the chain.
    fn drop_seals(&mut self, seals: Vector) {
        self.open.retain(|id, _| id.kind != Kind::Seal || !seals.covers(id.at));
        if let Some(mut newest) = self.cuts.last_entry() {
            newest.get_mut().seals = seals;
        }
    }

    /// Returns the transaction batches of the instances that `to` includes but `from` does not, in execution
    /// order. Returns `None` if one of those instances is not yet committed locally.
    fn payloads_between_cuts(&self, from: &Vector, to: &Vector) -> Option<Vec<B256>> {
        let deps_of = |at| self.deps_of(Kind::Payload, at);
        let is_here = |(member, low)| {
            (low + 1..=to.of(member)).all(|number| deps_of(Vertex { number, member }).is_some())
        };
        // The order depends on every instance's dependencies. With one missing, this member could sort the
        // payloads differently from the others (EPX-34).
        if !from.iter().all(is_here) {
            return None;
        }
        let order = components(from, to, deps_of).into_iter().flatten();
        let payload = |at| match self.command(Kind::Payload, at) {
            Some(Command::Payload(digest)) => Some(*digest),
            _ => None,
        };
        Some(order.filter_map(payload).collect())
    }

    /// Proposes which transaction batches become the next blocks: all committed batches whose direct and
    /// indirect dependencies are committed too. Members take turns, so this member proposes only on its turn,
    /// or after the batches have waited for a while.
    fn propose_seal_if_due(&mut self, cx: &mut Cx<'_>) {
        let covered = self.executed_instances(Kind::Payload);
        let cut = largest_cut(covered, |at| self.deps_of(Kind::Payload, at));
        if cut == *covered {
            self.unsealed_since = None;
            return;
        }
        let since = *self.unsealed_since.get_or_insert(cx.now());
        if !self.may_coordinate()
            || self.own_unexecuted_count(Kind::Seal) > 0
            || self.seal_waits_until(cx.now()).is_some()
        {
            return;
        }
        let turn =
            self.sealer_rotation().position(|member| Some(member) == self.common.me()).unwrap_or(0) as u64;
        let wait_ms = (turn + 1).saturating_mul(self.common.limits().base_timeout_ms / 8);
        if self.is_turn_to_seal(cx.now()) || cx.now().ms_since(since) >= wait_ms {
            self.begin_instance(Kind::Seal, Command::Seal(cut), cx);
        }
    }

    /// Returns the time until which this member delays proposing the next group of blocks, so that the group
    /// can include its own nearly committed transaction batches.
    ///
    /// The member waits only if all its uncommitted batches should commit within half a round trip, which is
    /// sooner than another group could be decided. Under steady load there is always a newer batch, so it
    /// never waits.
    pub(super) fn seal_waits_until(&self, now: Time) -> Option<Time> {
        let since = self.unsealed_since?;
        let half_ms = self.common.timeout.slow_round_trip_ms()? / 2;
        let is_close = since.ms_since(self.common.in_flight.last_sent()?) >= half_ms;
        Some(since.plus_ms(half_ms))
            .filter(|until| is_close && now < *until && !mutant!("gen-15-seal-never-waits"))
    }

    /// Returns the members in the order in which they may propose the next group of blocks: round-robin,
    /// starting after the last group's proposer.
    fn sealer_rotation(&self) -> impl Iterator<Item = MemberIndex> + use<> {
        let members = self.quorums.members as u8;
        let first = self.last_sealer.map_or(0, |last| last.0 + 1);
        (0..members).map(move |turn| MemberIndex((first + turn) % members))
    }

    /// True if it is this member's turn to propose the next group of blocks, and no connected member has such
    /// a proposal pending. The turn goes to the next connected member that has unexecuted transaction
    /// batches, or otherwise to the lowest-numbered connected member.
    fn is_turn_to_seal(&self, now: Time) -> bool {
        let has_open = |member: &MemberIndex| {
            let mut payloads = self.open.keys().filter(|id| id.kind == Kind::Payload);
            payloads.any(|id| id.at.member == *member) && !self.is_disconnected(*member, now)
        };
        // Ignore the seals of disconnected members, which may be known only here. The next seal depends on
        // such a seal, so the lowest member then recovers it.
        let is_sealed =
            self.open.keys().any(|id| id.kind == Kind::Seal && !self.is_disconnected(id.at.member, now));
        !is_sealed
            && self.sealer_rotation().find(has_open).or_else(|| self.first_connected_member(now))
                == self.common.me()
    }
}
