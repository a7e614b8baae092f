//! Feeler connections, which verify an address and close as soon as the peer has authenticated.
//!
//! A feeler uses a temporary key. The peer may already be connected to this node, and would mistake a second
//! connection with the same identity for a restart.

use std::net::SocketAddr;

use libp2p::core::transport::{DialOpts, PortUse};
use libp2p::core::{Endpoint, upgrade};
use libp2p::{Transport, identity, noise, tcp};

use crate::multiplexer::Multiplexer;
use crate::name::{self, PeerName};

/// Returns the peer that completes a handshake at this address, if any. The caller must apply a timeout.
pub(super) async fn identify(socket: SocketAddr) -> Option<PeerName> {
    let noise = noise::Config::new(&identity::Keypair::generate_ed25519()).ok()?;
    let tcp = tcp::tokio::Transport::new(tcp::Config::new());
    let mut transport =
        tcp.upgrade(upgrade::Version::V1).authenticate(noise).multiplex(Multiplexer::new()).boxed();
    let options = DialOpts { role: Endpoint::Dialer, port_use: PortUse::New };
    let (peer, _) = transport.dial(name::multiaddr(socket), options).ok()?.await.ok()?;
    PeerName::of(&peer)
}
