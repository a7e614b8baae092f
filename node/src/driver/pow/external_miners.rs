//! Tracks whether an external miner, such as `synod mine`, is working for this node.
//!
//! A miner that long-polls is present exactly as long as its request is open. A miner that only fetches templates
//! is assumed to work on each for a minute.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a miner may work on a template without another request.
const TEMPLATE_TIME: Duration = Duration::from_mins(1);
/// The time that a miner may need between two long polls.
const BETWEEN_POLLS: Duration = Duration::from_secs(3);

/// The recent template requests of external miners.
#[derive(Default)]
pub(in crate::driver) struct ExternalMiners(Mutex<MinerActivity>);

#[derive(Default)]
struct MinerActivity {
    open_polls: usize,
    active_until: Option<Instant>,
}

/// An open long poll, which ends when this value is dropped.
pub(super) struct LongPoll<'a>(&'a ExternalMiners);

impl ExternalMiners {
    pub(super) fn note_request(&self, now: Instant) {
        self.lock().active_until = Some(now + TEMPLATE_TIME);
    }

    pub(super) fn begin_long_poll(&self) -> LongPoll<'_> {
        self.lock().open_polls += 1;
        LongPoll(self)
    }

    pub(in crate::driver) fn is_any_active(&self, now: Instant) -> bool {
        let activity = self.lock();
        activity.open_polls > 0 || activity.active_until.is_some_and(|until| now < until)
    }

    fn lock(&self) -> MutexGuard<'_, MinerActivity> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for LongPoll<'_> {
    fn drop(&mut self) {
        let mut activity = self.0.lock();
        activity.open_polls -= 1;
        activity.active_until = Some(Instant::now() + BETWEEN_POLLS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_miner_is_active_while_it_polls_and_not_for_long_afterwards() {
        let miners = ExternalMiners::default();
        let now = Instant::now();
        assert!(!miners.is_any_active(now));
        miners.note_request(now);
        assert!(miners.is_any_active(now + TEMPLATE_TIME / 2) && !miners.is_any_active(now + TEMPLATE_TIME));
        let poll = miners.begin_long_poll();
        assert!(miners.is_any_active(now + 2 * TEMPLATE_TIME));
        drop(poll);
        assert!(!miners.is_any_active(Instant::now() + BETWEEN_POLLS));
    }
}
