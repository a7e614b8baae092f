//! Finds the members that are connected, but stay behind the chain.
//!
//! A member is *behind* while it lacks a block that this node had certified ten seconds ago. The measure is time
//! and not blocks, so distance and a full pipeline do not count, and neither does an idle chain. A member is
//! *lagging* once it has been seen behind for five seconds, which lets a member that returns catch up first.
//!
//! Members report their own heights, so lagging is only a warning. Nothing that counts a quorum may use it.
//! Time is counted in samples, so that a suspended process blames nobody when it resumes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_types::{Height, PublicKey};

use super::epoch::SharedEpoch;
use crate::driver::chain::SharedChain;
use crate::driver::peers::PeerTable;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// The number of samples within which a member must reach a certified height. Members announce their heights
/// only every two seconds.
const ALLOWED_DELAY: usize = 20;
/// The number of samples in which a member must be behind before it is lagging.
const CONFIRMATIONS: usize = 10;

/// Tracks which members are lagging. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct LagTracker(Arc<Mutex<LagState>>);

#[derive(Debug, Default)]
struct LagState {
    /// This node's certified height in the latest samples, oldest first.
    certified: VecDeque<Height>,
    /// For each member of the current committee, the number of samples since it was last seen to keep up.
    behind_for: BTreeMap<PublicKey, usize>,
}

impl LagTracker {
    pub(super) fn is_lagging(&self, member: &PublicKey) -> bool {
        self.state().behind_for.get(member).is_some_and(|samples| *samples >= CONFIRMATIONS)
    }

    /// Samples the members' heights until the future is dropped.
    pub(in crate::driver) async fn run(
        self,
        shared_epoch: SharedEpoch,
        chain: Arc<SharedChain>,
        peers: PeerTable,
    ) {
        loop {
            synod_network::ticks::sleep(SAMPLE_INTERVAL).await;
            let current = shared_epoch.current();
            let committee = current.committee();
            let heights = committee.indexes().zip(&committee.record().members).map(|(index, member)| {
                (member.key, current.members.peer(index).and_then(|peer| peers.tip_height(peer)))
            });
            self.sample(chain.settled_height(), heights.collect());
        }
    }

    fn sample(&self, certified: Height, heights: Vec<(PublicKey, Option<Height>)>) {
        let mut state = self.state();
        state.certified.push_back(certified);
        if state.certified.len() <= ALLOWED_DELAY {
            return;
        }
        let due = state.certified.pop_front().unwrap_or_default();
        let previous = std::mem::take(&mut state.behind_for);
        for (member, height) in heights {
            let so_far = previous.get(&member).copied().unwrap_or(0);
            let samples = match height {
                // An unknown height is no evidence either way. If it reset the count, a member whose connections
                // keep breaking would never be reported.
                None => so_far,
                Some(height) if height < due => so_far.saturating_add(1),
                Some(_) => 0,
            };
            state.behind_for.insert(member, samples);
        }
    }

    fn state(&self) -> MutexGuard<'_, LagState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER: PublicKey = PublicKey([1; 32]);

    /// Returns the samples, out of 200, after which the member is lagging. Both functions map a sample's number
    /// to a height.
    fn lagging_samples(certified: impl Fn(u64) -> u64, reported: impl Fn(u64) -> Option<u64>) -> Vec<u64> {
        let tracker = LagTracker::default();
        let mut alarms = Vec::new();
        for now in 0..200 {
            tracker.sample(Height(certified(now)), vec![(MEMBER, reported(now).map(Height))]);
            if tracker.is_lagging(&MEMBER) {
                alarms.push(now);
            }
        }
        alarms
    }

    #[test]
    fn a_stuck_member_is_lagging_from_fifteen_seconds_on_until_it_catches_up() {
        let reported = |now: u64| Some(if now < 100 { now.min(10) } else { now });
        assert_eq!(lagging_samples(|now| now, reported), Vec::from_iter(40..100));
    }

    #[test]
    fn a_member_stuck_one_block_behind_is_lagging() {
        assert_eq!(lagging_samples(|_| 8, |_| Some(7)), Vec::from_iter(29..200));
    }

    #[test]
    fn a_member_that_advances_too_slowly_stays_lagging() {
        assert_eq!(lagging_samples(|now| 2 * now, Some), Vec::from_iter(50..200));
    }

    #[test]
    fn an_idle_chain_raises_no_alarm_even_when_a_burst_ends_it() {
        let certified = |now| if now < 100 { 5 } else { 5_000 };
        assert!(lagging_samples(certified, |now| Some(certified(now.saturating_sub(6)))).is_empty());
    }

    #[test]
    fn a_distant_member_of_a_fast_chain_raises_no_alarm() {
        assert!(lagging_samples(|now| 500 * now, |now| Some(500 * now.saturating_sub(10))).is_empty());
    }

    #[test]
    fn an_unknown_height_raises_no_alarm_and_a_member_that_returns_may_catch_up() {
        let reported = |now| match now {
            0..100 => None,
            100..108 => Some(0),
            _ => Some(now),
        };
        assert!(lagging_samples(|now| now, reported).is_empty());
    }

    #[test]
    fn reconnecting_does_not_hide_a_stuck_member() {
        let found = lagging_samples(|now| now, |now| (now % 8 < 4).then_some(0));
        assert_eq!(found, Vec::from_iter(41..200));
    }

    #[test]
    fn a_member_that_has_left_the_committee_is_forgotten() {
        let tracker = LagTracker::default();
        for _ in 0..100 {
            tracker.sample(Height(1), vec![(MEMBER, Some(Height(0)))]);
        }
        tracker.sample(Height(1), Vec::new());
        assert!(tracker.state().behind_for.is_empty());
    }
}
