//! Pauses consensus when a member connects after the startup check for a restored backup has timed out.
//!
//! Such a member can help a restored node to decide the missing blocks again within milliseconds. The node
//! would sign them a second time, and its old signatures would no longer prove that it was restored. The
//! member's certificates are therefore checked first. All waits share one time budget, which bounds the delay
//! that a Byzantine member can cause by not responding.

use std::collections::BTreeSet;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use synod_network::PeerName;

use super::lock;

/// The maximum total time for which consensus is paused over the life of the process. It pauses when a
/// validator connects late and has not yet responded to this node's check for a restored backup.
const WAIT_BUDGET: Duration = Duration::from_secs(5);
/// The maximum number of responding peers that are remembered. A limit is needed because a member can change
/// its peer ID at will.
const PEER_LIMIT: usize = 1_024;

/// Tracks which members have responded to the check for a restored backup.
#[derive(Default)]
pub(super) struct LateMembers {
    state: Mutex<LateResponses>,
    changed: Condvar,
}

#[derive(Default)]
struct LateResponses {
    responded: BTreeSet<PeerName>,
    waited: Duration,
    is_released: bool,
}

impl LateMembers {
    /// Records members whose responses have been processed.
    pub(super) fn note_responses(&self, members: impl Iterator<Item = PeerName>) {
        let mut state = lock(&self.state);
        if state.responded.len() < PEER_LIMIT {
            state.responded.extend(members);
        }
        self.changed.notify_all();
    }

    /// Stops pausing consensus for validators that have not responded to the check for a restored backup.
    /// Called when enough validators have responded or the node is stopping.
    pub(super) fn stop_waiting(&self) {
        lock(&self.state).is_released = true;
        self.changed.notify_all();
    }

    /// Blocks until every validator that `connected` lists has responded to the check for a restored backup,
    /// or until the time budget is used up. Returns true if it had to wait.
    pub(super) fn wait_for(&self, connected: impl Fn() -> Vec<PeerName>) -> bool {
        let is_pending = |state: &mut LateResponses| {
            !state.is_released && connected().iter().any(|peer| !state.responded.contains(peer))
        };
        let mut state = lock(&self.state);
        if !is_pending(&mut state) {
            return false;
        }
        let began = Instant::now();
        let timeout = WAIT_BUDGET.saturating_sub(state.waited);
        let (mut state, outcome) = self
            .changed
            .wait_timeout_while(state, timeout, is_pending)
            .unwrap_or_else(PoisonError::into_inner);
        state.waited += began.elapsed();
        state.is_released |= outcome.timed_out();
        true
    }
}

#[cfg(test)]
mod tests {
    use synod_types::SecretKey;

    use super::*;

    #[test]
    fn consensus_waits_only_for_unresponsive_members_and_within_a_time_budget() {
        let [honest, silent] =
            [1, 2].map(|seed| PeerName::from_bytes(SecretKey::from_seed(&[seed; 32]).public().0));
        let members = LateMembers::default();
        lock(&members.state).waited = WAIT_BUDGET - Duration::from_millis(1);
        members.note_responses([honest].into_iter());
        assert!(!members.wait_for(|| vec![honest]));
        assert!(members.wait_for(|| vec![honest, silent]));
        assert!(!members.wait_for(|| vec![honest, silent]));
    }
}
