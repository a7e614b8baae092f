//! Prefers fast peers for catching up and for repairs, without giving up on slow ones (P2P-9).
//!
//! The network lets a download continue for as long as it makes progress, so one slow peer could hold up a node
//! that has faster peers. A download is therefore abandoned after [`FAST_RESPONSE`], and its peer is marked as
//! slow. Slow peers are queried last, and without that limit, because this node's own link may be the cause.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::queries::{Answer, Query, request};
use crate::network::{Network, PeerName};

const FAST_RESPONSE: Duration = Duration::from_secs(10);
/// The maximum number of marked peers, which is far more than a node connects to.
const CAPACITY: usize = 1024;

/// The peers whose last download was slow.
#[derive(Clone, Default)]
pub(in crate::driver) struct SlowPeers(Arc<Mutex<BTreeSet<PeerName>>>);

impl SlowPeers {
    /// Sends a request under the peer's time limit, and records whether the peer was slow.
    pub(in crate::driver) async fn request(
        &self,
        network: &Network,
        peer: PeerName,
        query: Query,
    ) -> Option<Answer> {
        let begun = Instant::now();
        let answer = timeout(self.time_limit(peer), request(network, peer, query)).await;
        self.record(peer, query, begun.elapsed());
        answer.ok().flatten()
    }

    pub(in crate::driver) fn contains(&self, peer: PeerName) -> bool {
        self.lock().contains(&peer)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<PeerName>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the limit for the whole duration of the next request to `peer`.
    fn time_limit(&self, peer: PeerName) -> Duration {
        if self.contains(peer) { Duration::MAX } else { FAST_RESPONSE }
    }

    /// Records how long a request took until it was completed or abandoned.
    fn record(&self, peer: PeerName, query: Query, elapsed: Duration) {
        let mut slow = self.lock();
        if elapsed >= FAST_RESPONSE {
            if slow.len() >= CAPACITY {
                slow.clear();
            }
            slow.insert(peer);
        } else if matches!(query, Query::Blocks { .. } | Query::Chunk { .. }) {
            slow.remove(&peer);
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_types::Height;

    use super::*;

    #[test]
    fn a_slow_peer_has_no_time_limit_until_it_sends_blocks_quickly() {
        let peers = SlowPeers::default();
        let peer = PeerName::from_bytes([1; 32]);
        let blocks = Query::Blocks { first: Height(1) };
        peers.record(peer, blocks, peers.time_limit(peer));
        // Every retry begins with a few headers, which are quick on any link.
        peers.record(peer, Query::Headers { end: Height(1), count: 1 }, Duration::ZERO);
        assert_eq!(peers.time_limit(peer), Duration::MAX);
        peers.record(peer, blocks, Duration::ZERO);
        assert_eq!(peers.time_limit(peer), FAST_RESPONSE);
    }
}
