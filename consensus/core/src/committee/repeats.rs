//! Timers for repeating pending messages (GEN-8), and for fetching certified blocks that do not arrive.
//!
//! Pending messages are repeated after a short pause. The pause doubles up to half of the shortest timeout. If nothing
//! is pending, a member sends its standing from time to time.

use super::{Config, Limits};
use crate::effects::Context;
use crate::protocol::Protocol;
use crate::random::Random;
use crate::time::Time;

/// The deadlines for repeating and for fetching.
#[derive(Debug, Clone)]
pub(crate) struct Repeats {
    /// When the pending messages are repeated, or the standing is sent.
    tick_at: Time,
    /// The pause before the next repetition; 0 at first.
    pause_ms: u64,
    /// When certified blocks are fetched, if they have not arrived by then.
    fetch_at: Option<Time>,
    /// How many fetches in a row have brought no block.
    failed_fetches: u32,
}

impl Repeats {
    pub(crate) fn new(now: Time) -> Self {
        Self { tick_at: now, pause_ms: 0, fetch_at: None, failed_fetches: 0 }
    }

    /// The nearest deadline.
    pub(crate) fn next(&self) -> Time {
        self.fetch_at.map_or(self.tick_at, |at| at.min(self.tick_at))
    }

    /// Whether the next repetition is due, and whether missing blocks must be fetched now.
    pub(crate) fn take_due(&mut self, now: Time) -> (bool, bool) {
        (self.tick_at <= now, self.fetch_at.take_if(|at| *at <= now).is_some())
    }

    /// Resets the pause after progress, or when other messages become pending.
    pub(crate) fn begin_anew(&mut self) {
        self.pause_ms = 0;
    }

    /// Makes the next repetition due now.
    pub(crate) fn hurry(&mut self, now: Time) {
        self.pause_ms = 0;
        self.tick_at = self.tick_at.min(now);
    }

    /// Makes the next repetition due at this time at the latest.
    pub(crate) fn come_by(&mut self, at: Time) {
        self.tick_at = self.tick_at.min(at);
    }

    /// Whether no repetition of pending messages is planned.
    pub(crate) fn is_idle(&self) -> bool {
        self.pause_ms == 0
    }

    /// Plans the first repetition of messages that became pending.
    pub(crate) fn begin<P: Protocol>(&mut self, config: &Config, cx: &mut Context<'_, P>) {
        self.pause_ms = first_pause_ms(&config.limits, config.committee.len());
        self.tick_at = self.tick_at.min(cx.now().plus_ms(jittered(self.pause_ms, cx.random())));
    }

    /// Plans the repetition after the one that is due.
    pub(crate) fn go_on<P: Protocol>(&mut self, is_pending: bool, limits: &Limits, cx: &mut Context<'_, P>) {
        let cap_ms = (limits.pulse_ms() / 2).max(1);
        self.pause_ms = if is_pending { self.pause_ms.saturating_mul(2).clamp(1, cap_ms) } else { 0 };
        let wait_ms = if is_pending { self.pause_ms } else { limits.heartbeat_ms };
        self.tick_at = cx.now().plus_ms(jittered(wait_ms, cx.random()));
    }

    /// Notes whether a fetch, or ordering itself, has brought a block.
    pub(crate) fn note_fetch(&mut self, has_block: bool) {
        self.failed_fetches = if has_block { 0 } else { self.failed_fetches.saturating_add(1) };
    }

    /// The least pause before the next fetch. It doubles with each one that has failed.
    pub(crate) fn fetch_back_off_ms(&self, limits: &Limits) -> u64 {
        ((limits.pulse_ms() / 8) << self.failed_fetches.min(7)).min(limits.timeout_cap_ms / 4)
    }

    /// Ends that pause, because a member that has just connected may have the blocks.
    pub(crate) fn fetch_again(&mut self, now: Time) {
        if self.failed_fetches > 0 {
            self.fetch_at = self.fetch_at.map(|at| at.min(now));
        }
    }

    /// Sets the fetch deadline for certified blocks that are not executed here. They may still arrive by
    /// themselves.
    pub(crate) fn fetch_by(&mut self, at: Time) {
        self.fetch_at.get_or_insert(at);
    }
}

/// A large committee waits longer. Its decisions take longer, and a repetition by everybody would delay them further.
fn first_pause_ms(limits: &Limits, members: usize) -> u64 {
    (limits.pulse_ms() / 8 * (members as u64 / 4).clamp(1, 4)).max(1)
}

/// Three to five quarters of a pause, so that members do not all repeat at the same time.
fn jittered(pause_ms: u64, random: &mut Random) -> u64 {
    let quarter = pause_ms / 4;
    pause_ms - quarter + random.below(2 * quarter + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn larger_committees_repeat_later_but_within_half_a_timeout() {
        let pauses = [1, 4, 7, 8, 16, 64].map(|members| first_pause_ms(&Limits::default(), members));
        assert_eq!(pauses, [50, 50, 50, 100, 200, 200]);
    }
}
