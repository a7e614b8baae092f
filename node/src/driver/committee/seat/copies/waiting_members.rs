//! Finds out which other members wait with a copied vote journal.
//!
//! Such a member does not vote, like one that has lost its journal, but it needs different advice. The request is empty,
//! and the response is one byte, which is 1 if the member waits.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_network::{Network, PeerName, Subject};
use synod_types::PublicKey;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::driver::committee::epoch::{EpochState, SharedEpoch};
use crate::driver::committee::queries::TIMEOUT;
use crate::driver::committee::seat::lock;

/// The pause between two rounds of requests.
const PAUSE: Duration = Duration::from_millis(500);

/// The connected members that have last reported that they wait. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct WaitingMembers(Arc<Mutex<BTreeSet<PeerName>>>);

impl WaitingMembers {
    pub(in crate::driver) fn contains(&self, peer: PeerName) -> bool {
        lock(&self.0).contains(&peer)
    }

    /// Queries the connected members that have not introduced themselves as voters, until the future is dropped.
    pub(in crate::driver) async fn run(self, shared_epoch: SharedEpoch, network: Network) {
        loop {
            synod_network::ticks::sleep(PAUSE).await;
            let current = shared_epoch.current();
            let mut requests = JoinSet::new();
            for (peer, _) in connected_member_keys(&network, &current) {
                if current.members.member(peer).is_none() {
                    let network = network.clone();
                    requests.spawn(async move { request_is_waiting(&network, peer).await?.then_some(peer) });
                }
            }
            let waiting = requests.join_all().await.into_iter().flatten().collect();
            *lock(&self.0) = waiting;
        }
    }
}

/// Returns the response to a peer's request.
pub(in crate::driver) fn response(is_waiting: bool) -> Bytes {
    Bytes::from([u8::from(is_waiting)])
}

/// Returns whether a peer waits, or `None` if it does not respond.
pub(in crate::driver::committee) async fn request_is_waiting(
    network: &Network,
    peer: PeerName,
) -> Option<bool> {
    let request = network.request_about(peer, Subject::Waiting, Bytes::new());
    let bytes = timeout(TIMEOUT, request).await.ok()?.ok()?;
    Some(bytes == response(true))
}

/// Returns each connected peer that has proved that it holds a member's key, with that key.
pub(in crate::driver::committee) fn connected_member_keys(
    network: &Network,
    current: &EpochState,
) -> Vec<(PeerName, PublicKey)> {
    let is_member = |key: &PublicKey| current.committee().record().find(key).is_some();
    let peers = network.peers().into_iter();
    peers.filter_map(|peer| Some((peer.name, peer.keys.into_iter().find(is_member)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_response_keeps_its_encoding() {
        assert_eq!(response(false)[..], [0]);
        assert_eq!(response(true)[..], [1]);
    }
}
