//! Timeouts after which members complain about a primary (PBFT-13, PBFT-18, PBFT-20, PBFT-24, PBFT-26).
//!
//! Timeouts never affect safety. The back-off doubles with each failed view, goes back to its base when a
//! block is committed in the current view, and is capped.
//!
//! Members also complain if their executed blocks get no certificate for at least 1.6 s (PBFT-24). A power
//! failure erases the votes that members have collected. A member that missed a block may then be unable to
//! learn that it was decided, and so to sign its certificate, until a new primary proposes the block again.

use synod_types::{UnixMillis, mutant};

use crate::committee::{Common, Limits, Payload};
use crate::time::Time;

/// The multiple of the leader timeout that two slower timers use before requesting a view change. One limits
/// how long the primary may leave out the longest-waiting sender's transaction (PBFT-18). The other limits
/// how long an executed block may lack a finality certificate (PBFT-24).
const TIMEOUT_FACTOR: u64 = 4;
/// How far a new proposal's time may be ahead of the local clock, in milliseconds.
const FUTURE_LIMIT_MS: u64 = 10_000;

/// The timestamps and the back-off state from which the view-change deadlines are computed.
#[derive(Debug, Clone)]
pub(crate) struct ViewTimers {
    started: Time,
    /// When the newest certificate arrived.
    certified_at: Time,

    /// The number of views that failed in a row.
    failed: u32,
    /// The deadline for the NEW-VIEW, set once a quorum has requested the view.
    wanted_until: Option<Time>,
}

impl ViewTimers {
    pub(crate) fn new(now: Time) -> Self {
        Self { started: now, certified_at: now, failed: 0, wanted_until: None }
    }

    /// Returns how long a view may go without progress (PBFT-20).
    pub(crate) fn timeout_ms(&self, limits: &Limits) -> u64 {
        limits.timeout_ms(self.failed)
    }

    pub(crate) fn note_view_left(&mut self) {
        self.failed = self.failed.saturating_add(1);
        self.wanted_until = None;
    }

    pub(crate) fn note_view_change_quorum(&mut self, limits: &Limits, now: Time) {
        let until = now.plus_ms(self.timeout_ms(limits));
        self.wanted_until.get_or_insert(until);
    }

    pub(crate) fn note_view_entered(&mut self) {
        self.wanted_until = None;
    }

    /// Notes that a slot was committed in the current view.
    pub(crate) fn note_commit(&mut self) {
        if !mutant!("pbft-20-no-reset") {
            self.failed = 0;
        }
    }

    pub(crate) fn note_certificate(&mut self, now: Time) {
        self.certified_at = now;
    }

    /// Returns when this member started.
    pub(crate) fn started_at(&self) -> Time {
        self.started
    }

    /// Returns the number of consecutive failed views.
    pub(crate) fn failed_view_count(&self) -> u32 {
        self.failed
    }
}

impl Payload {
    /// True if the payload's timestamp is too far ahead of the local clock for a new proposal.
    pub(crate) fn is_ahead_of(&self, wall: UnixMillis) -> bool {
        self.time().0 > wall.0.saturating_add(FUTURE_LIMIT_MS)
    }
}

impl Common {
    /// Returns when this member requests a view change, because the current view makes no progress or a
    /// requested view does not begin.
    pub(crate) fn view_deadline(&self, timers: &ViewTimers, is_active: bool) -> Option<Time> {
        if !is_active {
            return timers.wanted_until;
        }
        let timeout_ms = timers.timeout_ms(&self.config.limits);
        let progress = self.progress_deadline(timeout_ms);
        let time_limit = self.suspicion_deadline(timers);
        let turn = self.max_transaction_wait_deadline(timers);
        let certificate = self.certificate_deadline(timers);
        [timers.wanted_until, progress, time_limit, turn, certificate].into_iter().flatten().min()
    }

    /// Returns the deadline for the primary to include a transaction of the longest-waiting sender in this
    /// member's mempool (PBFT-18). After the deadline, the primary counts as slow or censoring. Full blocks
    /// are no excuse, because this member has forwarded the transaction, and a primary must put forwarded
    /// transactions first.
    fn suspicion_deadline(&self, timers: &ViewTimers) -> Option<Time> {
        if !self.may_blame_leader() || mutant!("pbft-18-patient") {
            return None;
        }
        let timeout_ms = timers.timeout_ms(&self.config.limits).saturating_mul(TIMEOUT_FACTOR);
        self.next_sender_deadline(timeout_ms, self.progress.leader_began())
    }

    /// Returns when the oldest pending transaction reaches the maximum wait under one primary (PBFT-26).
    /// Nothing pauses this timer, so a primary that serves just enough transactions to evade the other timers
    /// stays in charge only for a bounded time.
    fn max_transaction_wait_deadline(&self, timers: &ViewTimers) -> Option<Time> {
        if !self.may_blame_leader() || mutant!("pbft-26-endless-turn") {
            return None;
        }
        let oldest = self.proposing.demand.oldest_since?;
        let turn_ms =
            self.limits().turn_ms.max(timers.timeout_ms(self.limits()).saturating_mul(2 * TIMEOUT_FACTOR));
        Some(oldest.max(self.progress.leader_began()).plus_ms(turn_ms))
    }

    /// Returns when this member requests a view change because a block that it has executed has no finality
    /// certificate (PBFT-24).
    ///
    /// Decisions are not journalled, so after a power failure a member may be able to learn one only in a new
    /// view. The certificate may need that member's signature. No other timer would trigger the view change
    /// if no transaction is pending, or if the block ended the epoch.
    ///
    /// Enough members always time out. A quorum accepted the block, so f + 1 honest members run either this
    /// timer or the timer for an undecided proposal, and the remaining members then join them.
    fn certificate_deadline(&self, timers: &ViewTimers) -> Option<Time> {
        let is_owed = self.is_voter() && self.executed > self.certified_slot() && !mutant!("pbft-24-content");
        let limits = &self.config.limits;
        // A member that is only faster than the others must not leave the view alone.
        let time_limit = timers.timeout_ms(limits).max(limits.base_timeout_ms.saturating_mul(TIMEOUT_FACTOR));
        let from = self.last_progress_time().max(timers.certified_at);
        (is_owed && !self.is_executing()).then(|| from.plus_ms(time_limit))
    }
}
