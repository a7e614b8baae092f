//! Measures what the proof-of-work protocol cannot see in its messages: the peers' clocks (POW-17), and the
//! progress of long messages (POW-19).
//!
//! A measurement is dropped if the consensus thread is busy, because the next one follows soon.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use synod_consensus_core::pow::{Outcome, ProofOfWork};
use synod_consensus_core::{Input, Peer};
use synod_network::{Network, PeerName};
use tokio::sync::mpsc;

use super::peer_clocks::PeerClocks;
use crate::driver::clock::Clock;
use crate::driver::peer_clock;
use crate::driver::peers::PeerTable;

/// How often the connections are examined. It must be well below the protocol's request timeout.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How often each peer's clock is read. A request times out within this period, so few are open at once.
const CLOCK_INTERVAL: Duration = Duration::from_secs(10);
/// The number of new connections that can wait for their first reading.
pub(in crate::driver) const NEW_PEER_QUEUE: usize = 16;

#[derive(Clone)]
pub(in crate::driver) struct PeerMeasurer {
    pub(in crate::driver) network: Network,
    pub(in crate::driver) peers: PeerTable,
    pub(in crate::driver) clock: Clock,
    pub(in crate::driver) peer_clocks: Arc<PeerClocks>,
    pub(in crate::driver) ordering: Sender<Input<ProofOfWork>>,
}

impl PeerMeasurer {
    /// Reports measurements to the consensus thread until the future is dropped.
    pub(in crate::driver) async fn run(self, mut new_peers: mpsc::Receiver<(PeerName, Peer)>) {
        let mut clock_requests: BTreeMap<Peer, Instant> = BTreeMap::new();
        let mut checks = synod_network::ticks::interval(CHECK_INTERVAL);
        loop {
            tokio::select! {
                _ = checks.tick() => {}
                // The status shows this reading at once. The next check still reads the clock, because this reading
                // may reach the consensus thread before the connection does.
                Some((name, peer)) = new_peers.recv() => {
                    crate::tasks::spawn(self.clone().read_clock(name, peer));
                    continue;
                }
            }
            clock_requests.retain(|_, sent| sent.elapsed() < CLOCK_INTERVAL);
            self.peer_clocks.retain(|name| self.peers.connection_number(name).is_some());
            for info in self.network.peers() {
                let Some(peer) = self.peers.connection_number(info.name) else { continue };
                if info.receiving_bytes > 0 {
                    self.report(Outcome::Receiving { peer, bytes: info.receiving_bytes as u64 });
                }
                clock_requests.entry(peer).or_insert_with(|| {
                    crate::tasks::spawn(self.clone().read_clock(info.name, peer));
                    Instant::now()
                });
            }
        }
    }

    async fn read_clock(self, name: PeerName, peer: Peer) {
        if let Some(reading) = peer_clock::read(&self.network, name, self.clock).await {
            // Storing comes first, so that the file has every verdict that the status has shown.
            self.peer_clocks.record(name, reading).await;
            self.report(Outcome::ClockRead { peer, reading });
        }
    }

    fn report(&self, outcome: Outcome) {
        let _ = self.ordering.try_send(Input::Done(outcome));
    }
}
