//! Decides whether a node may run the code of a test network.
//!
//! A permit is the proof of that decision. Only this module can construct one, and each kind starts from
//! `Permit::new`, which reads the genesis.

use std::net::SocketAddr;

use synod_network::PeerAddress;
use synod_types::Genesis;

/// Proves that the genesis is for a test network.
#[derive(Clone, Copy)]
pub(crate) struct Permit(());

/// Proves that the genesis is for a test network, and that no other machine can connect to the node.
#[derive(Clone, Copy)]
pub(crate) struct LoopbackPermit(());

/// Proves that the genesis is for a test network with a committee, and that the node's listeners and peers are all on
/// loopback. A Byzantine member can therefore reach only the other nodes of the same test network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AttackPermit(());

impl Permit {
    /// Returns `None` for the genesis of a real network.
    pub(crate) fn new(genesis: &Genesis) -> Option<Self> {
        genesis.testnet.then_some(Self(()))
    }
}

impl LoopbackPermit {
    /// Returns `None` for the genesis of a real network, or if a listener is not on loopback.
    pub(crate) fn new(genesis: &Genesis, listeners: impl IntoIterator<Item = SocketAddr>) -> Option<Self> {
        Permit::new(genesis)?;
        listeners.into_iter().all(|listener| listener.ip().is_loopback()).then_some(Self(()))
    }
}

impl AttackPermit {
    /// Checks that a node may run an attack. Each listener comes with the name of its setting.
    pub(crate) fn new(
        genesis: &Genesis,
        mut listeners: impl Iterator<Item = (&'static str, SocketAddr)>,
        peers: &[String],
    ) -> Result<Self, AttackRefused> {
        Permit::new(genesis).ok_or(AttackRefused::NoTestNetwork)?;
        if !genesis.ordering.has_committee() {
            return Err(AttackRefused::NoCommittee);
        }
        if let Some((key, address)) = listeners.find(|(_, address)| !address.ip().is_loopback()) {
            return Err(AttackRefused::Reachable { key, address });
        }
        let is_near = |peer: &&String| {
            let peer: Option<PeerAddress> = peer.parse().ok();
            peer.and_then(|peer| peer.endpoint.socket()).is_some_and(|socket| socket.ip().is_loopback())
        };
        match peers.iter().find(|peer| !is_near(peer)) {
            Some(peer) => Err(AttackRefused::Elsewhere(peer.clone())),
            None => Ok(Self(())),
        }
    }
}

/// The reason why a node may not run an attack.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttackRefused {
    /// The genesis does not set `testnet`.
    #[error("attacks are allowed on a test network only, and this genesis is not for a test network")]
    NoTestNetwork,
    /// The network uses proof of work, so it has no committee members.
    #[error("proof of work orders this network, so it has no members that could run an attack")]
    NoCommittee,
    /// A listener accepts connections from other machines.
    #[error(
        "attacks are allowed on this machine only, but {key} is {address}, which other machines can reach"
    )]
    Reachable {
        /// The name of the listener's setting.
        key: &'static str,
        /// The configured listen address.
        address: SocketAddr,
    },
    /// A configured peer is not on this machine.
    #[error("a member may attack nodes on this machine only, but it is configured to connect to {0}")]
    Elsewhere(String),
}
