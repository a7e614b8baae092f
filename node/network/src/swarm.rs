//! Builds the node's libp2p swarm from TCP, Noise, yamux and Synod's behaviours. No other protocol is
//! compiled in.
//!
//! - Identify is omitted, because it would supply addresses that this node must not dial.
//! - Kademlia is omitted, because `discovery` needs quotas against eclipse attacks (P2P-11).
//! - Ping is omitted, because the direct stream sends its own keep-alives, which test the path that consensus
//!   uses.
#![expect(unreachable_code, reason = "the derive macro `NetworkBehaviour` forwards events that cannot occur")]

use super::backpressure::limit_unsent_data;
use super::config::{NetworkConfig, TCP_CONNECT, Timeouts};
use super::gate::Gate;
use super::gossip;
use super::gossip_streams::WatchedMuxer;
use super::multiplexer::Multiplexer;
use super::socket::WatchedSocket;
use super::streams::{Names, Streams};
use super::throttle::Throttle;
use libp2p::connection_limits::{self, ConnectionLimits};
use libp2p::core::muxing::StreamMuxerBox;
use libp2p::core::transport::timeout::TransportTimeout;
use libp2p::core::upgrade::Version;
use libp2p::swarm::{Config, NetworkBehaviour};
use libp2p::{PeerId, Swarm, Transport, noise, tcp};
use prometheus_client::registry::Registry;
use std::collections::HashSet;
use tokio::sync::mpsc;

/// How many streams of one connection may still be negotiating their protocol.
const NEGOTIATING: usize = 16;

/// The node's combined libp2p behaviour. The first three fields may reject a connection.
#[derive(NetworkBehaviour)]
#[behaviour(prelude = "libp2p::swarm::derive_prelude")]
pub(super) struct Stack {
    pub(super) limits: connection_limits::Behaviour,
    pub(super) gate: Gate,
    pub(super) gossip: Throttle,
    pub(super) streams: Streams,
}

/// Builds the swarm; it neither listens nor dials yet.
pub(super) fn build(
    config: &NetworkConfig,
    clocks: Timeouts,
    gossip_failures: mpsc::Sender<PeerId>,
    registry: &mut Registry,
) -> Result<Swarm<Stack>, String> {
    let stack = stack(config, registry)?;
    let encryption = noise::Config::new(&config.key.keypair()).map_err(|error| error.to_string())?;
    let transport = TransportTimeout::with_outgoing_timeout(tcp::tokio::Transport::default(), TCP_CONNECT)
        .map(move |socket, _| WatchedSocket::new(limit_unsent_data(socket), clocks.dead))
        .upgrade(Version::V1Lazy)
        .authenticate(encryption)
        .multiplex(Multiplexer::new())
        .timeout(clocks.connect)
        .map(move |(peer, muxer), _| (peer, WatchedMuxer::new(muxer, peer, gossip_failures)))
        .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)))
        .boxed();
    let settings = Config::with_tokio_executor().with_max_negotiating_inbound_streams(NEGOTIATING);
    Ok(Swarm::new(transport, stack, config.key.name().peer_id(), settings))
}

fn stack(config: &NetworkConfig, registry: &mut Registry) -> Result<Stack, String> {
    let limits = &config.limits;
    let trusted = config.reserved.iter().chain(config.peers.iter().map(|address| &address.name));
    let trusted: HashSet<_> = trusted.map(super::PeerName::peer_id).collect();
    let counts = ConnectionLimits::default()
        .with_max_pending_incoming(Some(limits.pending))
        .with_max_pending_outgoing(Some(limits.pending))
        .with_max_established_outgoing(Some(limits.outbound));
    let mut counts = connection_limits::Behaviour::new(counts);
    for peer in &trusted {
        counts.bypass_peer_id(peer);
    }
    Ok(Stack {
        limits: counts,
        gate: Gate::new(trusted.clone(), limits),
        gossip: Throttle::new(
            gossip::gossip(&config.genesis, config.testnet, registry)?,
            &config.genesis,
            trusted,
        ),
        streams: Streams::new(Names::of(&config.genesis)),
    })
}
