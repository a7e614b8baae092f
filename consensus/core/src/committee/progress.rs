//! Since when the leader owes progress, and whether this member's own ledger is stuck (GEN-18, GEN-19).
//!
//! Progress is owed for a runnable transaction, an open proposal, or an overdue heartbeat. Only a decision, a block or
//! a new leader restarts that wait: signs of life do not. Each ordering decides how long it waits, and what it does then.
//!
//! Members may have different heartbeats, or none. So an overdue one counts only against a leader that does not answer.
//!
//! Time alone cannot tell a hung disk from a heavy block. But a heavy block is heavy for all members. So a ledger is
//! stuck only if a quorum has certified its blocks long ago. That also shows that the others can go on without it.

use std::collections::BTreeMap;

use synod_types::{Slot, mutant};

use super::MemberIndex;
use super::common::Common;
use crate::time::Time;

/// An elected leader that shows signs of life may owe progress for this many timeouts.
const PATIENCE: u64 = 8;

/// The times from which progress is owed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Progress {
    /// When the present leader began, or this member started.
    leader_began: Time,
    /// Since when a proposal of the present leader is undecided here.
    pub(crate) open_since: Option<Time>,
    /// When each member last reported that it has all of this member's blocks.
    answered_at: BTreeMap<MemberIndex, Time>,
    /// When the ledger counts as stuck, unless it finishes a block first.
    pub(super) stuck_at: Option<Time>,
    is_stuck: bool,
}

impl Progress {
    pub(super) fn new(now: Time) -> Self {
        Self { leader_began: now, ..Self::default() }
    }

    /// A new leader owes nothing for the time before it.
    pub(crate) fn note_new_leader(&mut self, now: Time) {
        self.leader_began = now;
    }

    pub(crate) fn leader_began(&self) -> Time {
        self.leader_began
    }

    /// Notes whether a proposal is undecided, for orderings that do not time each one.
    pub(crate) fn note_open(&mut self, is_open: bool, now: Time) {
        self.open_since = is_open.then(|| self.open_since.unwrap_or(now));
    }

    /// Notes that the ledger has finished a block.
    pub(super) fn note_block(&mut self) {
        self.stuck_at = None;
        self.is_stuck = false;
    }

    /// Whether this member's ledger is stuck. It then neither leads nor stands for election.
    pub(crate) fn is_stuck(&self) -> bool {
        self.is_stuck
    }
}

impl Common {
    /// The time from which the leader owes progress. For a heartbeat it may lie ahead. A proposal has a timeout of its
    /// own, because its transactions may have reached the leader late.
    pub(crate) fn owed_since(&self) -> Option<Time> {
        let waiting = self.progress.open_since.or(self.proposing.demand.oldest_since);
        let waiting = waiting.or_else(|| self.heartbeat_owed_since(self.watch.leader()?));
        let waiting = waiting.or_else(|| mutant!("pbft-18-no-lull").then_some(self.progress.leader_began));
        let waiting = waiting.filter(|_| self.may_blame_leader() && !self.is_executing())?;
        Some(waiting.max(self.progress_at()))
    }

    /// When progress will have been owed for `ms`. After heavy blocks the leader's ledger gets some more time.
    pub(crate) fn progress_deadline(&self, ms: u64) -> Option<Time> {
        Some(self.owed_since()?.plus_ms(ms).plus_ms(self.execution_ms() / 2))
    }

    /// When this member gives up an elected leader that still shows signs of life.
    pub(crate) fn live_leader_deadline(&self, timeout_ms: u64) -> Option<Time> {
        let deadline = self.progress_deadline(timeout_ms.saturating_mul(PATIENCE));
        deadline.filter(|_| self.fetching.is_none() && !mutant!("gen-18-alive-is-enough"))
    }

    /// When a slot was last passed to the ledger or executed, or the leader began.
    pub(crate) fn progress_at(&self) -> Time {
        self.watch.moved_at.max(self.progress.leader_began)
    }

    /// Whether a wait can be the leader's fault: this member votes, has all certified blocks, and the epoch goes on.
    pub(crate) fn may_blame_leader(&self) -> bool {
        self.votes() && self.certified() <= self.executed && self.ended_at.is_none()
    }

    /// When a heartbeat is overdue, and two standings of its proposer are missing as well.
    pub(super) fn heartbeat_owed_since(&self, proposer: MemberIndex) -> Option<Time> {
        let idle_ms = self.limits().idle_block_ms.filter(|_| !mutant!("gen-18-no-heartbeat-owed"))?;
        let answered_at = self.progress.answered_at.get(&proposer).copied().unwrap_or_default();
        let silence_ms = self.limits().heartbeat_ms.saturating_mul(5) / 2;
        let silent_at = answered_at.max(self.progress_at()).plus_ms(silence_ms);
        Some(self.proposing.block_at.plus_ms(idle_ms).max(silent_at))
    }

    /// Notes a member's standing. One that lacks blocks is no answer, because its sender cannot make the next one.
    pub(super) fn note_answer(&mut self, member: MemberIndex, executed: Slot, now: Time) {
        if executed >= self.executed && !mutant!("gen-18-answers-ignored") {
            self.progress.answered_at.insert(member, now);
        }
    }

    /// Finds out whether the ledger is stuck. It may take three times as long as the quorum, and two timeouts.
    pub(super) fn watch_ledger(&mut self, now: Time) {
        // The ledger may sync all of its blocks together, so the quorum must have finished them all.
        let last = self.delivered.min(Slot(self.executed.0.saturating_add(self.limits().in_flight)));
        let is_outrun = self.certified() >= last || mutant!("gen-19-heavy-is-stuck");
        if !self.is_executing() || !is_outrun || self.progress.is_stuck || mutant!("gen-19-stuck-leads-on") {
            self.progress.stuck_at = None;
            return;
        }
        let needed_ms = now.ms_since(self.watch.busy_since).max(self.execution_ms());
        let grace_ms = needed_ms.saturating_add(self.limits().base_timeout_ms).saturating_mul(2);
        self.progress.stuck_at.get_or_insert(now.plus_ms(grace_ms));
        self.progress.is_stuck = self.progress.stuck_at.take_if(|at| *at <= now).is_some();
    }
}
