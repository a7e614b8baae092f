//! Feeler connections, which verify an address and close as soon as the peer has authenticated.
//!
//! A feeler uses a temporary key. The peer may already be connected to this node, and would mistake a second
//! connection with the same identity for a restart.

use libp2p::core::transport::{DialOpts, PortUse};
use libp2p::core::{Endpoint, upgrade};
use libp2p::{Transport, identity, noise, tcp};

use super::book::Address;
use crate::multiplexer::Multiplexer;
use crate::name;

/// Returns true if the expected peer completes a handshake at this address. The caller must apply a timeout.
pub(super) async fn reaches(address: Address) -> bool {
    let Ok(noise) = noise::Config::new(&identity::Keypair::generate_ed25519()) else { return false };
    let tcp = tcp::tokio::Transport::new(tcp::Config::new());
    let mut transport =
        tcp.upgrade(upgrade::Version::V1).authenticate(noise).multiplex(Multiplexer::new()).boxed();
    let options = DialOpts { role: Endpoint::Dialer, port_use: PortUse::New };
    let Ok(dial) = transport.dial(name::multiaddr(address.socket), options) else { return false };
    dial.await.is_ok_and(|(peer, _)| peer == address.name.peer_id())
}
