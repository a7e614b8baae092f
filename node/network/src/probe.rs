//! Finds narrow links, even while the chain is idle.
//!
//! A long question takes more time than an empty one, and the difference shows how fast data passes. Each node tries
//! one peer at a time, so the probes cost about 2 kB a second however many peers it has.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use super::handle::Network;
use super::kind::Subject;
use super::name::PeerName;

/// The long question. TCP sends this much without waiting for an acknowledgement, so distance adds nothing.
static LONG: [u8; 5_000] = [0; 5_000];
/// A link is narrow if the long question takes this much more time: below 1 Mbit/s.
const NARROW: Duration = Duration::from_millis(40);
/// It must do so this often in a row, because a busy machine or a lost packet delays single answers.
const TRIES: usize = 5;
const BETWEEN_TRIES: Duration = Duration::from_millis(250);
const BETWEEN_PEERS: Duration = Duration::from_secs(3);

impl Network {
    /// Measures the links to all peers in turn, until it is dropped. [`Network::links`] shows the results.
    pub async fn probe_links(self) {
        for turn in (0..usize::MAX).cycle() {
            sleep(BETWEEN_PEERS).await;
            let peers = self.peers();
            let Some(peer) = peers.get(turn % peers.len().max(1)).map(|peer| peer.name) else { continue };
            let speed = self.narrow_speed(peer).await;
            if let Some(link) = self.0.links.find(&peer) {
                link.health.probed(speed);
            }
        }
    }

    /// The bytes a second that reach a peer; `None` if the link is not narrow, or the peer answers no probes.
    async fn narrow_speed(&self, peer: PeerName) -> Option<u64> {
        let mut least = Duration::MAX;
        for _ in 0..TRIES {
            let empty = self.time_of(peer, &[]).await?;
            least = least.min(self.time_of(peer, &LONG).await?.saturating_sub(empty));
            if least < NARROW {
                return None;
            }
            sleep(BETWEEN_TRIES).await;
        }
        Some((LONG.len() as f64 / least.as_secs_f64()) as u64)
    }

    async fn time_of(&self, peer: PeerName, question: &[u8]) -> Option<Duration> {
        let begun = Instant::now();
        timeout(self.0.patience, self.ask(peer, Subject::Probe, question)).await.ok()?.ok()?;
        Some(begun.elapsed())
    }
}
