//! Seals: when a member proposes a cut, and the cuts that follow from committed seals (EPX-8, EPX-32 to
//! EPX-34).

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::graph::{components, largest_cut};
use super::messages::{Command, Cut, Id, Kind, Phase};
use super::vector::{Vector, Vertex};
use super::{Cx, EPaxos};
use crate::committee::MemberIndex;
use crate::time::Time;

impl EPaxos {
    /// The dependencies of a committed instance.
    fn deps_of(&self, kind: Kind, at: Vertex) -> Option<&Vector> {
        let state = self.state(Id { kind, at }).filter(|state| state.phase == Phase::Committed)?;
        state.value.as_ref().map(|value| &value.deps)
    }

    fn command(&self, kind: Kind, at: Vertex) -> Option<&Command> {
        self.state(Id { kind, at })?.value.as_ref().map(|value| &value.command)
    }

    /// Applies the cuts of committed seals without waiting for other instances, and proposes the next seal if
    /// it is due.
    pub(super) fn execute(&mut self, cx: &mut Cx<'_>) {
        while std::mem::take(&mut self.has_news) && self.common.halted().is_none() && !self.is_lost() {
            while let Some(cut) = self.next_cut() {
                self.apply(cut, cx);
            }
            self.seal(cx);
        }
        self.common.deliver(cx);
    }

    /// The next cut, from the committed seals in their order. Seals that depend on each other make one cut
    /// together, which is the union of theirs.
    fn next_cut(&mut self) -> Option<Cut> {
        let newest = self.newest();
        let first = Slot(newest.last().0 + 1);
        let covered = newest.covered.clone();
        let mut seals = newest.seals.clone();
        let deps_of = |at| self.deps_of(Kind::Seal, at);
        let groups = components(&seals, &largest_cut(&seals, deps_of), deps_of);
        for group in groups {
            let mut reach = covered.clone();
            let mut sealer = None;
            for at in group {
                seals.raise(at);
                if let Some(Command::Seal(cut)) = self.command(Kind::Seal, at) {
                    reach.join(cut);
                    sealer = Some(at.member);
                }
            }
            if reach != covered {
                let payloads = self.released(&covered, &reach)?;
                self.last_sealer = sealer;
                return Some(Cut { first, payloads, covered: reach, seals });
            }
        }
        self.drop_seals(seals);
        None
    }

    /// Drops executed seals that released no payload.
    fn drop_seals(&mut self, seals: Vector) {
        self.open.retain(|id, _| id.kind != Kind::Seal || !seals.covers(id.at));
        if let Some(mut newest) = self.cuts.last_entry() {
            newest.get_mut().seals = seals;
        }
    }

    /// The payloads between two cuts, in order; `None` if an instance between them is not committed here.
    fn released(&self, from: &Vector, to: &Vector) -> Option<Vec<B256>> {
        let deps_of = |at| self.deps_of(Kind::Payload, at);
        let is_here = |(member, low)| {
            (low + 1..=to.of(member)).all(|number| deps_of(Vertex { number, member }).is_some())
        };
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

    /// Proposes the largest cut when it is this member's turn, or when no other member has proposed one for a
    /// while.
    fn seal(&mut self, cx: &mut Cx<'_>) {
        let covered = self.covered(Kind::Payload);
        let cut = largest_cut(covered, |at| self.deps_of(Kind::Payload, at));
        if cut == *covered {
            self.unsealed_since = None;
            return;
        }
        let since = *self.unsealed_since.get_or_insert(cx.now());
        if !self.takes_part() || self.own_open(Kind::Seal) > 0 || self.seal_waits_until(cx.now()).is_some() {
            return;
        }
        let turn = self.turns().position(|member| Some(member) == self.common.me()).unwrap_or(0) as u64;
        let wait_ms = (turn + 1).saturating_mul(self.common.limits().base_timeout_ms / 8);
        if self.is_next(cx.now()) || cx.now().ms_since(since) >= wait_ms {
            self.submit(Kind::Seal, Command::Seal(cut), cx);
        }
    }

    /// The end of the seal's wait for this member's uncommitted payloads. It waits if all of them should be committed within
    /// half a round trip, because they would wait longer for the next seal. So under steady load it never waits.
    pub(super) fn seal_waits_until(&self, now: Time) -> Option<Time> {
        let since = self.unsealed_since?;
        let half_ms = self.common.timeout.distance_ms()? / 2;
        let is_close = since.ms_since(self.common.in_flight.last_sent()?) >= half_ms;
        Some(since.plus_ms(half_ms))
            .filter(|until| is_close && now < *until && !mutant!("gen-15-seal-never-waits"))
    }

    /// The members in turn, from the one after the last sealer.
    fn turns(&self) -> impl Iterator<Item = MemberIndex> + use<> {
        let members = self.quorums.members as u8;
        let first = self.last_sealer.map_or(0, |last| last.0 + 1);
        (0..members).map(move |turn| MemberIndex((first + turn) % members))
    }

    /// Whether it is this member's turn to seal. No connected member may have an open seal. The turn goes to
    /// the next connected member with open payloads. If there is none, the lowest connected member seals.
    fn is_next(&self, now: Time) -> bool {
        let has_open = |member: &MemberIndex| {
            let mut payloads = self.open.keys().filter(|id| id.kind == Kind::Payload);
            payloads.any(|id| id.at.member == *member) && !self.is_gone(*member, now)
        };
        // Only this member may know of a dead one's seal. The next seal depends on it, so the lowest takes it over.
        let is_sealed = self.open.keys().any(|id| id.kind == Kind::Seal && !self.is_gone(id.at.member, now));
        !is_sealed && self.turns().find(has_open).or_else(|| self.lowest(now)) == self.common.me()
    }
}
