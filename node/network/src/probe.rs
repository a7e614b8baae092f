//! Detects low-bandwidth links, even while the chain is idle.
//!
//! A probe compares the round-trip time of a padded request with that of an empty request; the difference
//! gives the bandwidth. Each node probes one peer at a time, so the cost is about 2 kB per second regardless
//! of the number of peers. A node with a long download neither sends nor accepts probes, because those of four
//! peers would take up almost half of a link of 128 kbit/s.

use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::Bytes;
use tokio::time::{sleep, timeout};

use super::handle::Network;
use super::kind::Subject;
use super::name::PeerName;

/// The padding of a bandwidth probe. TCP sends this much without waiting for an acknowledgement, so latency
/// does not affect the result.
static LONG: [u8; 5_000] = [0; 5_000];
/// A link counts as low-bandwidth if a padded probe request takes this much longer than an empty one. The
/// threshold corresponds to 1 Mbit/s.
const NARROW: Duration = Duration::from_millis(40);
/// The number of consecutive slow probes needed to report low bandwidth, because load or packet loss can
/// delay a single response.
const TRIES: usize = 5;
const BETWEEN_TRIES: Duration = Duration::from_millis(250);
const BETWEEN_PEERS: Duration = Duration::from_secs(3);

impl Network {
    /// Probes the bandwidth to each peer in turn, until the future is dropped. [`Network::links`] returns the
    /// results.
    pub async fn probe_links(self) {
        for turn in (0..usize::MAX).cycle() {
            sleep(BETWEEN_PEERS).await;
            if self.0.links.has_long_download() {
                continue;
            }
            let peers = self.peers();
            let Some(peer) = peers.get(turn % peers.len().max(1)).map(|peer| peer.name) else { continue };
            let speed = self.measure_low_bandwidth(peer).await;
            if let Some(link) = self.0.links.find(&peer) {
                link.health.record_probe(speed);
            }
        }
    }

    /// Measures the throughput to a peer in bytes per second. Returns `None` if it is above 1 Mbit/s, or if
    /// the peer does not respond to probes.
    async fn measure_low_bandwidth(&self, peer: PeerName) -> Option<u64> {
        let mut least = Duration::MAX;
        for _ in 0..TRIES {
            let empty = self.measure_round_trip(peer, &[]).await?;
            least = least.min(self.measure_round_trip(peer, &LONG).await?.saturating_sub(empty));
            if least < NARROW {
                return None;
            }
            sleep(BETWEEN_TRIES).await;
        }
        Some((LONG.len() as f64 / least.as_secs_f64()) as u64)
    }

    async fn measure_round_trip(&self, peer: PeerName, query: &'static [u8]) -> Option<Duration> {
        let response =
            self.request_with_caller_timeout(peer, Subject::Probe, Bytes::from_static(query), Arc::default());
        Some(timeout(self.0.time_limit, response).await.ok()?.ok()?.round_trip)
    }
}
