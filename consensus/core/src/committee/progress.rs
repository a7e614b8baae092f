//! Detects a leader that makes no progress, and a local ledger that is stuck (GEN-18, GEN-19).
//!
//! Progress is expected from the leader while there is an executable transaction, an undecided proposal, or
//! an overdue heartbeat block. Only a decision, a block or a new leader restarts the wait; keep-alive
//! messages do not. Each protocol decides how long to wait and how to react.
//!
//! Members may configure different heartbeat intervals, or none. An overdue heartbeat block therefore counts
//! only against a leader that is also unresponsive.
//!
//! Elapsed time alone cannot distinguish a hung disk from an expensive block, but an expensive block is slow
//! on all members. A ledger therefore counts as stuck only if a quorum certified its pending blocks long ago.
//! This also shows that the committee can continue without this member.
//!
//! | the leader | PBFT, BPCon | Multi-Paxos, Fast Paxos, Zab |
//! |---|---|---|
//! | does not respond | replaced after one timeout | replaced after one or two timeouts |
//! | responds, but decides nothing | replaced after one timeout | replaced after eight timeouts |
//! | has a hung disk | replaced after one timeout | steps down after two timeouts, until the disk recovers |
//!
//! A leader is blamed for a missing heartbeat block once it has been silent, or has lacked the latest block,
//! for 2.5 s. EPaxos has no leader: other members propose a failed member's transactions, and produce its
//! heartbeat block no sooner than about 3 s after the previous block.

use std::collections::BTreeMap;

use synod_types::{Slot, mutant};

use super::MemberIndex;
use super::common::Common;
use crate::time::Time;

/// The number of leader timeouts after which members replace a leader that still responds but decides
/// nothing.
const TIMEOUT_FACTOR: u64 = 8;

/// The timestamps used to detect a stalled leader or a stuck ledger.
#[derive(Debug, Clone, Default)]
pub(crate) struct ProgressTimers {
    /// When the current leader took over, or when this member started.
    leader_began: Time,
    /// The time since which a proposal of the current leader has been undecided at this member.
    pub(crate) open_since: Option<Time>,
    /// When each other member last sent a progress report that showed it to be at least as far along the
    /// chain as this member.
    reported_at: BTreeMap<MemberIndex, Time>,
    /// The deadline for the local ledger to finish its next block. After the deadline, the ledger is assumed
    /// to have hung.
    pub(super) stuck_at: Option<Time>,
    is_stuck: bool,
}

impl ProgressTimers {
    pub(super) fn new(now: Time) -> Self {
        Self { leader_began: now, ..Self::default() }
    }

    /// Restarts the progress timer for a new leader, which is not blamed for earlier delays.
    pub(crate) fn note_new_leader(&mut self, now: Time) {
        self.leader_began = now;
    }

    pub(crate) fn leader_began(&self) -> Time {
        self.leader_began
    }

    /// Records whether any proposal is undecided, for protocols that do not time each proposal.
    pub(crate) fn note_undecided_proposals(&mut self, is_open: bool, now: Time) {
        self.open_since = is_open.then(|| self.open_since.unwrap_or(now));
    }

    /// Notes that the ledger has finished a block.
    pub(super) fn note_block_executed(&mut self) {
        self.stuck_at = None;
        self.is_stuck = false;
    }

    /// True if this member's ledger is stuck. Such a member neither leads nor stands for election.
    pub(crate) fn is_ledger_stuck(&self) -> bool {
        self.is_stuck
    }
}

impl Common {
    /// Returns when this member began to wait for the leader to produce a block, or `None` if no block is
    /// expected. On an idle chain, this is the time at which the next empty heartbeat block becomes overdue,
    /// and may be in the future.
    ///
    /// The wait restarts when a proposal arrives, because the leader may have received the transactions later
    /// than this member.
    pub(crate) fn block_expected_since(&self) -> Option<Time> {
        let waiting = self.progress.open_since.or(self.proposing.demand.oldest_since);
        let waiting = waiting.or_else(|| self.heartbeat_overdue_since(self.censorship.leader()?));
        let waiting = waiting.or_else(|| mutant!("pbft-18-no-lull").then_some(self.progress.leader_began))?;
        if !self.may_blame_leader() || self.is_executing() {
            return None;
        }
        Some(waiting.max(self.last_progress_time()))
    }

    /// Returns the time at which this member will have waited `ms` for a block that it expects from the
    /// leader. If recent blocks were slow to execute, the deadline is extended so that the leader can execute
    /// them too.
    pub(crate) fn progress_deadline(&self, ms: u64) -> Option<Time> {
        Some(self.block_expected_since()?.plus_ms(ms).plus_ms(self.execution_ms() / 2))
    }

    /// Returns the time at which this member gives up on an elected leader that is alive but makes no
    /// progress.
    pub(crate) fn live_leader_deadline(&self, timeout_ms: u64) -> Option<Time> {
        let deadline = self.progress_deadline(timeout_ms.saturating_mul(TIMEOUT_FACTOR))?;
        if self.fetching.is_some() || mutant!("gen-18-alive-is-enough") {
            return None;
        }
        Some(deadline)
    }

    /// Returns the time of the last progress: a slot delivered or executed, or a change of leader.
    pub(crate) fn last_progress_time(&self) -> Time {
        self.censorship.moved_at.max(self.progress.leader_began)
    }

    /// True if a delay can be blamed on the leader: this member votes, has all certified blocks, and the
    /// epoch has not ended.
    pub(crate) fn may_blame_leader(&self) -> bool {
        self.is_voter() && self.certified_slot() <= self.executed && self.ended_at.is_none()
    }

    /// Returns when `proposer` can be blamed for a missing heartbeat block (the periodic empty block of an
    /// idle chain). The block must be overdue, and `proposer` must also have missed two of its periodic
    /// progress reports.
    pub(super) fn heartbeat_overdue_since(&self, proposer: MemberIndex) -> Option<Time> {
        let idle_ms = self.limits().idle_block_ms?;
        if mutant!("gen-18-no-heartbeat-owed") {
            return None;
        }
        let answered_at = self.progress.reported_at.get(&proposer).copied().unwrap_or_default();
        let silence_ms = self.limits().heartbeat_ms.saturating_mul(5) / 2;
        let silent_at = answered_at.max(self.last_progress_time()).plus_ms(silence_ms);
        Some(self.proposing.block_at.plus_ms(idle_ms).max(silent_at))
    }

    /// Records a member's progress report as a sign of life. The report is ignored if the sender lacks
    /// blocks, because such a sender cannot produce the next block.
    pub(super) fn note_status_report(&mut self, member: MemberIndex, executed: Slot, now: Time) {
        if executed >= self.executed && !mutant!("gen-18-answers-ignored") {
            self.progress.reported_at.insert(member, now);
        }
    }

    /// Checks whether the local ledger has hung on blocks that a quorum has already finished. The ledger may
    /// take three times as long as the quorum needed for those blocks, plus two leader timeouts.
    pub(super) fn detect_stuck_ledger(&mut self, now: Time) {
        // The ledger may sync all of its blocks together, so the quorum must have finished them all.
        let last = self.delivered.min(Slot(self.executed.0.saturating_add(self.limits().in_flight)));
        let is_outrun = self.certified_slot() >= last || mutant!("gen-19-heavy-is-stuck");
        if !self.is_executing() || !is_outrun || self.progress.is_stuck || mutant!("gen-19-stuck-leads-on") {
            self.progress.stuck_at = None;
            return;
        }
        let needed_ms = now.ms_since(self.censorship.busy_since).max(self.execution_ms());
        let grace_ms = needed_ms.saturating_add(self.limits().base_timeout_ms).saturating_mul(2);
        self.progress.stuck_at.get_or_insert(now.plus_ms(grace_ms));
        self.progress.is_stuck = self.progress.stuck_at.take_if(|at| *at <= now).is_some();
    }
}
