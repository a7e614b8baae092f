//! When a leader counts as lost, and how long an attempt to lead or to follow may take. Timers never decide
//! what is safe.

use synod_types::mutant;

use crate::committee::Limits;
use crate::effects::Context;
use crate::protocol::Protocol;
use crate::time::Time;

/// The next deadline of a member's role, and the state of the back-off.
#[derive(Debug, Clone)]
pub(crate) struct Timers {
    /// When a follower's leader counts as lost, an attempt is given up, or a leader sends its next heartbeat.
    pub(crate) due_at: Time,
    /// How many attempts in a row have failed. The timeout doubles with each.
    pub(crate) failed: u32,
    /// When the last of them failed.
    failed_at: Option<Time>,
}

impl Timers {
    pub(crate) fn new(due_at: Time) -> Self {
        Self { due_at, failed: 0, failed_at: None }
    }

    pub(crate) fn timeout_ms(&self, limits: &Limits) -> u64 {
        limits.timeout_ms(self.failed)
    }

    /// How long Zab's leader may be silent before it counts as lost. This time doubles with failed attempts,
    /// since a slow disk makes a leader silent, but only up to a quarter of the cap. Members that wait for a
    /// lost leader do not vote, and the time limit for progress (A6) is computed from the cap.
    pub(crate) fn silence_ms(&self, limits: &Limits) -> u64 {
        let timeout = self.timeout_ms(limits);
        if mutant!("zab-silence-like-attempts") {
            return timeout;
        }
        timeout.min((limits.timeout_cap_ms / 4).max(limits.base_timeout_ms))
    }

    /// Begins to wait for a sign of the leader's life. The leader counts as lost after a silence of `wait_ms`, and
    /// a random part of it.
    pub(crate) fn wait_for_leader<P: Protocol>(&mut self, wait_ms: u64, cx: &mut Context<'_, P>) {
        self.due_at = cx.now().plus_ms(wait_ms.saturating_add(cx.random().below(wait_ms.max(1))));
    }

    pub(crate) fn attempt_began<P: Protocol>(&mut self, limits: &Limits, cx: &mut Context<'_, P>) {
        let wait = self.timeout_ms(limits).saturating_add(cx.random().below(limits.base_timeout_ms.max(1)));
        self.due_at = cx.now().plus_ms(wait);
    }

    /// Counts a failed attempt, unless the timeout has not passed since the last one. An attempt that another
    /// member ended earlier does not show that the timeout is too short.
    pub(crate) fn attempt_failed(&mut self, limits: &Limits, now: Time) {
        let timeout = self.timeout_ms(limits);
        let is_due = self.failed_at.is_none_or(|at| now.ms_since(at) >= timeout);
        if is_due || mutant!("zab-early-end-doubles") {
            self.failed = self.failed.saturating_add(1);
            self.failed_at = Some(now);
        }
    }

    pub(crate) fn beat(&mut self, limits: &Limits, now: Time) {
        self.due_at = now.plus_ms((limits.pulse_ms() / 4).max(1));
    }

    /// Notes progress, which resets the back-off.
    pub(crate) fn made_progress(&mut self) {
        self.failed = 0;
        self.failed_at = None;
    }
}
