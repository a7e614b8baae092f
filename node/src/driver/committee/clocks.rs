//! Compares the other members' wall clocks with this node's.
//!
//! A leader's clock sets the timestamps of its blocks, so a wrong clock should be noticed before its member leads.
//! The readings are self-reported, and only cause a warning. Members of release 0.6.0 and earlier reject the
//! request, so their clocks stay unknown.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;

use super::epoch::SharedEpoch;
use crate::driver::clock::Clock;
use crate::driver::peer_clock;
use crate::network::{Network, PeerName};

/// The pause between two rounds of requests. Each member has at most one open request.
const PAUSE: Duration = Duration::from_secs(5);

/// The latest comparisons with the connected members' clocks. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct MemberClocks(Arc<Mutex<BTreeMap<PeerName, ClockOffsets>>>);

/// The number of seconds by which a member's clock was ahead in the last two readings.
#[derive(Debug, Clone, Copy)]
struct ClockOffsets {
    previous: Option<i64>,
    latest: i64,
}

impl MemberClocks {
    /// Returns the number of seconds by which a member's clock is ahead of this node's. The smaller of two
    /// readings counts, so that clocks which are set a moment apart cause no warning.
    pub(super) fn ahead_seconds(&self, member: PeerName) -> Option<i64> {
        let ClockOffsets { previous, latest } = *self.offsets().get(&member)?;
        Some(std::cmp::min_by_key(previous?, latest, |seconds| seconds.unsigned_abs()))
    }

    /// Reads the members' clocks until the future is dropped.
    pub(in crate::driver) async fn run(self, shared_epoch: SharedEpoch, network: Network, clock: Clock) {
        loop {
            tokio::time::sleep(PAUSE).await;
            let members = shared_epoch.current().members.peers();
            self.offsets().retain(|peer, _| members.contains(peer));
            let mut requests = JoinSet::new();
            for member in members {
                let clocks = self.clone();
                let network = network.clone();
                requests.spawn(async move {
                    if let Some(reading) = peer_clock::read(&network, member, clock).await {
                        clocks.record(member, reading.ahead_seconds().saturating_neg());
                    }
                });
            }
            while requests.join_next().await.is_some() {}
        }
    }

    fn record(&self, member: PeerName, ahead_seconds: i64) {
        let mut offsets = self.offsets();
        let previous = offsets.get(&member).map(|offsets| offsets.latest);
        offsets.insert(member, ClockOffsets { previous, latest: ahead_seconds });
    }

    fn offsets(&self) -> MutexGuard<'_, BTreeMap<PeerName, ClockOffsets>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_offset_is_reported_after_two_readings_and_cleared_by_one() {
        let clocks = MemberClocks::default();
        let member = PeerName::from_bytes([1; 32]);
        let reported = [-600, 0, 600, 601, 0].map(|seconds| {
            clocks.record(member, seconds);
            clocks.ahead_seconds(member)
        });
        assert_eq!(reported, [None, Some(0), Some(0), Some(600), Some(0)]);
    }
}
