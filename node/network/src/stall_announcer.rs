//! Sends this node's [stall notices](super::stall_notice).
//!
//! A node that has never stalled sends nothing. A stall is repeated while it lasts, because a peer forgets it with
//! the connection, and the two ends do not replace a connection at the same moment. A recovery is repeated until the
//! peer has confirmed it. Each peer has at most one open request, and no failure causes a penalty.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use super::error::RequestError;
use super::handle::Network;
use super::kind::Subject;
use super::link::PeerInfo;
use super::name::PeerName;
use super::stall_notice::StallNotice;
use super::ticks;

/// The interval between two checks for a change of this node's state, and for new connections.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The interval at which a confirmed notice of a stall is repeated.
const REPEAT_INTERVAL: Duration = Duration::from_secs(3);

impl Network {
    /// Keeps the peers informed of whether this node `is_stalled`, until the future is dropped. A stalled node also
    /// refuses [`Subject::Seats`] and [`Subject::Readiness`].
    pub async fn announce_stalls(self, is_stalled: impl Fn() -> bool) {
        let mut announcer = StallAnnouncer::default();
        loop {
            ticks::sleep(CHECK_INTERVAL).await;
            let is_stalled = is_stalled();
            if self.0.services.is_stalled.swap(is_stalled, Ordering::Relaxed) != is_stalled {
                announcer.notice = StallNotice { sequence: announcer.notice.sequence + 1, is_stalled };
            }
            announcer.collect_responses();
            announcer.send_due_notices(&self);
        }
    }

    /// Returns true if `node`, which is a connected peer or this node, announces a stall. Only reports may use the
    /// result, because the node may vote again at any moment.
    pub fn is_stalled(&self, node: PeerName) -> bool {
        if node == self.name() {
            return self.0.services.is_stalled.load(Ordering::Relaxed);
        }
        self.0.links.find(&node).is_some_and(|link| link.is_stalled())
    }
}

#[derive(Default)]
struct StallAnnouncer {
    notice: StallNotice,
    /// The state of the last notice to each connected peer.
    deliveries: BTreeMap<PeerName, Delivery>,
    requests: JoinSet<(PeerName, Delivery)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Delivery {
    InFlight,
    /// The notice may or may not have arrived.
    Failed,
    /// The peer has confirmed the notice, or has refused the protocol, so that a retry is useless.
    Done {
        notice: StallNotice,
        sent_at: Instant,
    },
}

impl StallAnnouncer {
    fn collect_responses(&mut self) {
        while let Some(response) = self.requests.try_join_next() {
            self.deliveries.extend(response.ok());
        }
    }

    fn send_due_notices(&mut self, network: &Network) {
        self.deliveries
            .retain(|peer, delivery| *delivery == Delivery::InFlight || network.is_connected(*peer));
        for peer in network.peers() {
            if self.is_due(&peer) && !network.is_sync_only(peer.name) {
                self.deliveries.insert(peer.name, Delivery::InFlight);
                self.requests.spawn(deliver(network.clone(), peer.name, self.notice));
            }
        }
    }

    fn is_due(&self, peer: &PeerInfo) -> bool {
        match self.deliveries.get(&peer.name) {
            None => self.notice.is_stalled,
            Some(Delivery::InFlight) => false,
            Some(Delivery::Failed) => true,
            Some(Delivery::Done { notice, sent_at }) => {
                let may_be_forgotten = sent_at.elapsed() > REPEAT_INTERVAL.min(peer.connected_for);
                *notice != self.notice || (notice.is_stalled && may_be_forgotten)
            }
        }
    }
}

async fn deliver(network: Network, peer: PeerName, notice: StallNotice) -> (PeerName, Delivery) {
    let sent_at = Instant::now();
    match network.request_with_caller_timeout(peer, Subject::Stall, notice.to_bytes(), Arc::default()).await {
        Ok(_) | Err(RequestError::Unsupported) => (peer, Delivery::Done { notice, sent_at }),
        Err(_) => (peer, Delivery::Failed),
    }
}
