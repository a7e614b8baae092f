//! Reports an EPaxos member's status, and exposes its state for the simulator to check.

use super::EPaxos;
use super::messages::{Cut, Id, Kind, Phase, State};
use crate::committee::MemberIndex;
use crate::protocol::Status;

/// Statistics on the instances that this member has coordinated or recovered.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct InstanceStatistics {
    /// The fast-path and slow-path counts for this member's payloads.
    payloads: PathCounts,
    /// How many of this member's proposals for the next group of blocks (cuts) took the fast path, and how
    /// many the slow path.
    cuts: PathCounts,
    /// The number of this member's transaction batches that conflicted with, and so depended on, another
    /// member's unexecuted batch.
    interfering: u64,
    /// The number of recoveries that this member has started.
    pub(super) recovered: u64,
}

/// The numbers of instances that took the fast path (one round trip) and the slow path (two round trips).
#[derive(Debug, Clone, Copy, Default)]
struct PathCounts {
    fast: u64,
    slow: u64,
}

impl InstanceStatistics {
    /// Adds one of this member's proposals to the statistics, once it is known whether the proposal takes the
    /// fast or the slow path.
    pub(super) fn count(&mut self, kind: Kind, is_fast: bool, depends_on_others: bool) {
        let exchanges = if kind == Kind::Payload { &mut self.payloads } else { &mut self.cuts };
        *(if is_fast { &mut exchanges.fast } else { &mut exchanges.slow }) += 1;
        self.interfering += u64::from(kind == Kind::Payload && depends_on_others);
    }
}

impl EPaxos {
    /// Returns the durable state of an instance, unless the instance is unknown or already executed.
    pub fn remembered(&self, id: Id) -> Option<&State> {
        self.state(id)
    }

    /// True if the EPaxos instance has been executed, and its voting state has therefore been dropped.
    pub fn is_covered(&self, id: Id) -> bool {
        self.executed_instances(id.kind).covers(id.at)
    }

    /// Returns the retained cuts (batches of executed instances), oldest first.
    pub fn cuts(&self) -> impl Iterator<Item = &Cut> {
        self.cuts.values()
    }

    /// Returns the member that proposed the last group of blocks (cut), ignoring groups that this member
    /// received during catch-up.
    pub fn last_sealer(&self) -> Option<MemberIndex> {
        self.last_sealer
    }

    /// Returns how many of this member's payloads took the fast path, and how many took the slow path.
    pub fn exchanges(&self) -> (u64, u64) {
        (self.statistics.payloads.fast, self.statistics.payloads.slow)
    }

    pub(super) fn describe(&self) -> Status {
        let InstanceStatistics { payloads, cuts, interfering, recovered } = self.statistics;
        let open = self.open.iter().filter(|(id, _)| id.kind == Kind::Payload);
        let oldest_ms = open.clone().map(|(_, instance)| self.now.ms_since(instance.since)).max();
        let own = [
            ("fast_commits", payloads.fast),
            ("slow_commits", payloads.slow),
            ("interfering", interfering),
            ("fast_cuts", cuts.fast),
            ("slow_cuts", cuts.slow),
            ("recovered", recovered),
            ("uncut", open.count() as u64),
            ("oldest_uncut_ms", oldest_ms.unwrap_or(0)),
        ];
        let own = own.map(|(name, number)| (name, number.to_string()));
        let attempt =
            self.lacks_current_cut().then(|| format!("the cut that ends at slot {}", self.common.delivered));
        let waits_for = self.common.describe_wait(attempt).unwrap_or_else(|| self.describe_wait());
        let timeout_ms = self.common.limits().timeout_ms(self.failed);
        let back_off =
            [("failed_recoveries", self.failed.to_string()), ("timeout_ms", timeout_ms.to_string())];
        self.common.status::<Self>(waits_for, own, back_off)
    }

    fn describe_wait(&self) -> String {
        let is_open = |(_, state): &(&Id, Phase)| *state != Phase::Committed;
        let mut phases = self.open.iter().map(|(id, instance)| (id, instance.state.phase));
        match phases.find(is_open) {
            Some((id, _)) => format!("{id} to be committed"),
            None if self.open.is_empty() => "transactions".to_owned(),
            None => "a cut".to_owned(),
        }
    }
}
