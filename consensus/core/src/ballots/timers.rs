//! Election timers with exponential back-off.
//!
//! The timers decide when a leader is considered lost, and how long an attempt to lead or to follow may take.
//! Safety never depends on them.

use synod_types::mutant;

use crate::committee::Limits;
use crate::effects::Context;
use crate::protocol::Protocol;
use crate::time::Time;

/// A member's leader election timer: the next deadline, and the state of the exponential back-off.
#[derive(Debug, Clone)]
pub(crate) struct ElectionTimers {
    /// The next deadline: a follower's leader timeout, a candidate's election timeout, or a leader's next
    /// heartbeat.
    pub(crate) due_at: Time,
    /// The number of consecutive failed election attempts. Each failure doubles the timeout.
    pub(crate) failed: u32,
    /// The time of the last failed election attempt.
    failed_at: Option<Time>,
}

impl ElectionTimers {
    pub(crate) fn new(due_at: Time) -> Self {
        Self { due_at, failed: 0, failed_at: None }
    }

    pub(crate) fn timeout_ms(&self, limits: &Limits) -> u64 {
        limits.timeout_ms(self.failed)
    }

    /// Returns how long a Zab leader may be silent before its followers give up on it.
    ///
    /// The duration doubles with each failed election, because the silence may come from a slow disk. Members
    /// do not vote during this wait, and the guaranteed recovery time (A6) is derived from the maximum
    /// timeout. The duration is therefore limited to a quarter of that maximum.
    pub(crate) fn max_leader_silence_ms(&self, limits: &Limits) -> u64 {
        let timeout = self.timeout_ms(limits);
        if mutant!("zab-silence-like-attempts") {
            return timeout;
        }
        timeout.min((limits.timeout_cap_ms / 4).max(limits.base_timeout_ms))
    }

    /// Restarts the leader timeout. The leader is considered lost after a silence of `wait_ms` plus a random
    /// jitter of up to `wait_ms`.
    pub(crate) fn restart_leader_timeout<P: Protocol>(&mut self, wait_ms: u64, cx: &mut Context<'_, P>) {
        self.due_at = cx.now().plus_ms(wait_ms.saturating_add(cx.random().below(wait_ms.max(1))));
    }

    pub(crate) fn note_attempt_start<P: Protocol>(&mut self, limits: &Limits, cx: &mut Context<'_, P>) {
        let wait = self.timeout_ms(limits).saturating_add(cx.random().below(limits.base_timeout_ms.max(1)));
        self.due_at = cx.now().plus_ms(wait);
    }

    /// Counts a failed election attempt, which doubles the timeout. At most one failure counts per timeout
    /// period, because an attempt that a rival cut short is no sign that the timeout is too short.
    pub(crate) fn note_failed_attempt(&mut self, limits: &Limits, now: Time) {
        let timeout = self.timeout_ms(limits);
        let is_due = self.failed_at.is_none_or(|at| now.ms_since(at) >= timeout);
        if is_due || mutant!("zab-early-end-doubles") {
            self.failed = self.failed.saturating_add(1);
            self.failed_at = Some(now);
        }
    }

    pub(crate) fn schedule_heartbeat(&mut self, limits: &Limits, now: Time) {
        self.due_at = now.plus_ms((limits.base_interval_ms() / 4).max(1));
    }

    /// Resets the election timeout's back-off, because consensus has made progress.
    pub(crate) fn reset_election_back_off(&mut self) {
        self.failed = 0;
        self.failed_at = None;
    }
}
