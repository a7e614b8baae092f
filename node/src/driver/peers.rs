//! Maps between peer IDs, which the network uses, and connection numbers, which the consensus protocol uses.
//!
//! A peer that reconnects gets a new number, so that messages of the old connection are never attributed to
//! the new connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use synod_api::types::PeerView;
use synod_consensus_core::Peer;
use synod_network::{Network, PeerInfo, PeerName};
use synod_types::Height;

/// The connected peers' connection numbers and announced heights. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct PeerTable(Arc<Mutex<PeerEntries>>);

#[derive(Debug, Default)]
struct PeerEntries {
    numbers: BTreeMap<PeerName, Peer>,
    names: BTreeMap<Peer, PeerName>,
    heights: BTreeMap<PeerName, PeerHeights>,
    last: u64,
    awaited: Option<Weak<ReplyInterceptor>>,
}

#[derive(Debug, Default)]
struct PeerHeights {
    /// The height of the peer's own chain, as the peer last reported it.
    tip: Option<Height>,
    /// The greatest height that the peer has shown since, also in a certificate of blocks that it may lack.
    known: Height,
}

type ReplyInterceptor = dyn Fn(PeerName, &[u8]) -> bool + Send + Sync;

impl PeerTable {
    fn table(&self) -> MutexGuard<'_, PeerEntries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers `takes` to intercept direct messages before they reach the consensus protocol, until the
    /// returned handle is dropped.
    pub(super) fn register_interceptor(
        &self,
        takes: impl Fn(PeerName, &[u8]) -> bool + Send + Sync + 'static,
    ) -> Arc<ReplyInterceptor> {
        let takes: Arc<ReplyInterceptor> = Arc::new(takes);
        self.table().awaited = Some(Arc::downgrade(&takes));
        takes
    }

    /// Offers a peer's message to a storage repair that is waiting for a response, if there is one. Returns
    /// true if the repair consumed the message, which must then not be passed to consensus.
    pub(super) fn intercept_reply(&self, from: PeerName, data: &[u8]) -> bool {
        let awaited = self.table().awaited.as_ref().and_then(Weak::upgrade);
        awaited.is_some_and(|takes| takes(from, data))
    }

    /// Assigns a number to a new connection. Also returns the number of the peer's previous connection, if
    /// any.
    pub(super) fn add_connection(&self, name: PeerName) -> (Peer, Option<Peer>) {
        let mut table = self.table();
        table.last += 1;
        let peer = Peer(table.last);
        let replaced = table.numbers.insert(name, peer);
        if let Some(old) = replaced {
            table.names.remove(&old);
        }
        table.names.insert(peer, name);
        (peer, replaced)
    }

    /// Removes a peer's connection, and returns its connection number.
    pub(super) fn remove_connection(&self, name: PeerName) -> Option<Peer> {
        let mut table = self.table();
        table.heights.remove(&name);
        let peer = table.numbers.remove(&name)?;
        table.names.remove(&peer);
        Some(peer)
    }

    /// Returns a peer's current connection number.
    pub(super) fn connection_number(&self, name: PeerName) -> Option<Peer> {
        self.table().numbers.get(&name).copied()
    }

    /// Records the height that a peer reported for its own chain.
    pub(super) fn record_height(&self, name: PeerName, height: Height) {
        self.update_heights(name, |heights| *heights = PeerHeights { tip: Some(height), known: height });
    }

    /// Records that a peer sent a certificate for this height.
    pub(super) fn record_certified(&self, name: PeerName, height: Height) {
        self.update_heights(name, |heights| heights.known = heights.known.max(height));
    }

    fn update_heights(&self, name: PeerName, update: impl FnOnce(&mut PeerHeights)) {
        let mut table = self.table();
        // Anyone can create peer IDs, so heights without a connection would accumulate without a bound.
        if table.numbers.contains_key(&name) {
            update(table.heights.entry(name).or_default());
        }
    }

    /// Returns the last chain height that a peer reported, or that of a later certificate from the peer.
    pub(super) fn height(&self, name: PeerName) -> Option<Height> {
        self.table().heights.get(&name).map(|heights| heights.known)
    }

    /// Returns the height that a peer last reported for its own chain.
    pub(super) fn tip_height(&self, name: PeerName) -> Option<Height> {
        self.table().heights.get(&name)?.tip
    }

    /// Returns the peer ID for a connection number.
    pub(super) fn name(&self, peer: Peer) -> Option<PeerName> {
        self.table().names.get(&peer).copied()
    }

    /// Returns the RPC views of the connected peers, for `synod_peers`.
    pub(super) fn views(
        &self,
        network: &Network,
        clock_ahead_seconds: impl Fn(PeerName) -> Option<i64>,
    ) -> Vec<PeerView> {
        let view = |peer: PeerInfo| PeerView {
            peer_id: peer.name.to_string(),
            address: peer.address.to_string(),
            outbound: peer.outbound,
            height: self.height(peer.name),
            connected_ms: u64::try_from(peer.connected_for.as_millis()).unwrap_or(u64::MAX),
            agent: Some(peer.agent),
            clock_ahead_seconds: clock_ahead_seconds(peer.name),
        };
        network.peers().into_iter().map(view).collect()
    }

    /// Returns the IDs of all connected peers.
    pub(super) fn names(&self) -> Vec<PeerName> {
        self.table().numbers.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peers_height_is_forgotten_when_it_disconnects() {
        let table = PeerTable::default();
        let name = PeerName::from_bytes([1; 32]);
        table.add_connection(name);
        table.record_height(name, Height(7));
        assert_eq!(table.height(name), Some(Height(7)));
        table.remove_connection(name);
        // A network task may still be handling the connection's last message.
        table.record_height(name, Height(8));
        assert!(table.table().heights.is_empty());
    }

    #[test]
    fn a_certificate_does_not_show_that_its_sender_has_the_block() {
        let table = PeerTable::default();
        let name = PeerName::from_bytes([1; 32]);
        table.add_connection(name);
        table.record_certified(name, Height(9));
        assert_eq!((table.height(name), table.tip_height(name)), (Some(Height(9)), None));
        table.record_height(name, Height(7));
        table.record_certified(name, Height(10));
        assert_eq!((table.height(name), table.tip_height(name)), (Some(Height(10)), Some(Height(7))));
    }

    #[test]
    fn a_reconnecting_peer_gets_a_new_connection_number() {
        let table = PeerTable::default();
        let name = PeerName::from_bytes([1; 32]);
        let (first, replaced) = table.add_connection(name);
        assert_eq!(replaced, None);
        let (second, replaced) = table.add_connection(name);
        assert_eq!(replaced, Some(first));
        assert_eq!((table.name(first), table.name(second)), (None, Some(name)));
        assert_eq!(table.remove_connection(name), Some(second));
        assert_eq!((table.connection_number(name), table.name(second)), (None, None));
    }
}
