//! Decides whether this node is behind its committee, for `/ready`, `synod doctor` and `eth_syncing`.
//!
//! A node is *behind* if it lacks more than six certified blocks. It is also behind if it lacks one, is executing
//! none, and has executed nothing for 15 seconds. Only verified certificates count, so no peer can make a node
//! unready by claiming a height. The tip's age does not count either, because heartbeats may be off.
//!
//! Time is counted in samples, so that a suspended process can catch up when it resumes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_consensus_core::Status;
use synod_types::Height;
use tokio::sync::watch;

use crate::driver::chain::SharedChain;
use crate::driver::intake::Intake;

/// The number of blocks that a node may lack while it makes progress.
const ALLOWED_BLOCKS: u64 = 6;
const IDLE_LIMIT: Duration = Duration::from_secs(15);
/// The time that a node gets to fetch a block. On a quiet chain, every certificate reaches a follower that has been
/// idle for long, and would otherwise make it unready for a moment.
const FETCH_GRACE: Duration = Duration::from_secs(2);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// Returns true if a chain that ends at `tip` lacks more blocks up to `target` than a busy node normally does.
pub(in crate::driver) fn is_far_behind(tip: Height, target: Height) -> bool {
    target.0.saturating_sub(tip.0) > ALLOWED_BLOCKS
}

/// Tracks whether this node executes the blocks that it lacks. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct OwnProgress(Arc<Mutex<ProgressState>>);

#[derive(Debug, Default)]
struct ProgressState {
    tip: Height,
    /// The time since the node last executed a block.
    idle_for: Duration,
    /// The part of `idle_for` in which a certified block was missing.
    lacking_for: Duration,
}

impl OwnProgress {
    pub(in crate::driver) fn is_behind(&self, tip: Height, certified: Height) -> bool {
        let state = self.state();
        let is_stuck = state.tip == tip && state.idle_for >= IDLE_LIMIT && state.lacking_for > FETCH_GRACE;
        is_stuck || is_far_behind(tip, certified)
    }

    /// Samples this node's progress until the future is dropped.
    pub(in crate::driver) async fn run(
        self,
        chain: Arc<SharedChain>,
        intake: Intake,
        ordering: watch::Receiver<Status>,
    ) {
        loop {
            synod_network::ticks::sleep(SAMPLE_INTERVAL).await;
            let certified = ordering.borrow().best_height;
            self.sample(chain.reader().head().height(), certified, intake.execution.is_running());
        }
    }

    fn sample(&self, tip: Height, certified: Height, is_executing: bool) {
        let mut state = self.state();
        if is_executing || tip != state.tip {
            *state = ProgressState { tip, ..ProgressState::default() };
            return;
        }
        state.idle_for += SAMPLE_INTERVAL;
        state.lacking_for =
            if certified > tip { state.lacking_for + SAMPLE_INTERVAL } else { Duration::ZERO };
    }

    fn state(&self) -> MutexGuard<'_, ProgressState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first second, out of 600, in which the node is behind. `state_at` returns a second's tip, its
    /// certified height, and whether the node is executing.
    fn first_second_behind(state_at: impl Fn(u64) -> (u64, u64, bool)) -> Option<u64> {
        let progress = OwnProgress::default();
        (0..600).find(|second| {
            let (tip, certified, is_executing) = state_at(*second);
            for _ in 0..2 {
                progress.sample(Height(tip), Height(certified), is_executing);
            }
            progress.is_behind(Height(tip), Height(certified))
        })
    }

    #[test]
    fn an_advancing_node_is_behind_only_if_it_lacks_more_than_six_blocks() {
        assert_eq!(first_second_behind(|second| (second / 14, second / 14 + 6, false)), None);
        assert_eq!(first_second_behind(|second| (second, second + 7, true)), Some(0));
    }

    #[test]
    fn an_idle_node_is_behind_after_lacking_a_block_for_fifteen_seconds() {
        assert_eq!(first_second_behind(|_| (5, 6, false)), Some(15));
    }

    #[test]
    fn a_node_that_is_executing_a_slow_block_is_not_behind() {
        assert_eq!(first_second_behind(|_| (5, 6, true)), None);
    }

    #[test]
    fn a_node_of_a_quiet_chain_gets_two_seconds_to_fetch_a_block() {
        assert_eq!(first_second_behind(|second| (second / 60, (second + 2) / 60, false)), None);
        assert_eq!(first_second_behind(|second| (0, second / 60, false)), Some(62));
    }
}
