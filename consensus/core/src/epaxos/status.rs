//! The status of a member under EPaxos, and its state, which the simulator checks.

use super::EPaxos;
use super::messages::{Cut, Id, Kind, Phase, State};
use crate::committee::MemberIndex;
use crate::protocol::Status;

/// Counters of instances at this member.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Figures {
    /// Its own payloads.
    payloads: Exchanges,
    /// Its own cuts.
    cuts: Exchanges,
    /// Its own payloads that depend on open payloads of other members.
    interfering: u64,
    /// Instances that it took over.
    pub(super) recovered: u64,
}

/// How many instances were committed after one exchange, and how many needed a second one.
#[derive(Debug, Clone, Copy, Default)]
struct Exchanges {
    one: u64,
    two: u64,
}

impl Figures {
    /// Counts an instance of this member when its dependencies are known.
    pub(super) fn count(&mut self, kind: Kind, is_fast: bool, meets_others: bool) {
        let exchanges = if kind == Kind::Payload { &mut self.payloads } else { &mut self.cuts };
        *(if is_fast { &mut exchanges.one } else { &mut exchanges.two }) += 1;
        self.interfering += u64::from(kind == Kind::Payload && meets_others);
    }
}

impl EPaxos {
    /// The state of an instance that no cut covers.
    pub fn remembered(&self, id: Id) -> Option<&State> {
        self.state(id)
    }

    /// Whether a cut covers the instance.
    pub fn is_covered(&self, id: Id) -> bool {
        self.covered(id.kind).covers(id.at)
    }

    /// The cuts that are kept, oldest first.
    pub fn cuts(&self) -> impl Iterator<Item = &Cut> {
        self.cuts.values()
    }

    /// The member whose seal made the last cut that this member computed itself.
    pub fn last_sealer(&self) -> Option<MemberIndex> {
        self.last_sealer
    }

    /// The number of this member's payloads that were committed after one exchange, and of those that needed a
    /// second one.
    pub fn exchanges(&self) -> (u64, u64) {
        (self.figures.payloads.one, self.figures.payloads.two)
    }

    pub(super) fn describe(&self) -> Status {
        let Figures { payloads, cuts, interfering, recovered } = self.figures;
        let open = self.open.iter().filter(|(id, _)| id.kind == Kind::Payload);
        let oldest_ms = open.clone().map(|(_, instance)| self.now.ms_since(instance.since)).max();
        let own = [
            ("fast_commits", payloads.one),
            ("slow_commits", payloads.two),
            ("interfering", interfering),
            ("fast_cuts", cuts.one),
            ("slow_cuts", cuts.two),
            ("recovered", recovered),
            ("uncut", open.count() as u64),
            ("oldest_uncut_ms", oldest_ms.unwrap_or(0)),
        ];
        let own = own.map(|(name, number)| (name, number.to_string()));
        let attempt = self.is_lost().then(|| format!("the cut that ends at slot {}", self.common.delivered));
        let waits_for = self.common.waits_for(attempt).unwrap_or_else(|| self.waits_for());
        let timeout_ms = self.common.limits().timeout_ms(self.failed);
        let back_off =
            [("failed_recoveries", self.failed.to_string()), ("timeout_ms", timeout_ms.to_string())];
        self.common.status::<Self>(waits_for, own, back_off)
    }

    fn waits_for(&self) -> String {
        let is_open = |(_, state): &(&Id, Phase)| *state != Phase::Committed;
        let mut phases = self.open.iter().map(|(id, instance)| (id, instance.state.phase));
        match phases.find(is_open) {
            Some((id, _)) => format!("{id} to be committed"),
            None if self.open.is_empty() => "transactions".to_owned(),
            None => "a cut".to_owned(),
        }
    }
}
