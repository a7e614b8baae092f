//! Starts the network: checks the configuration, listens, and spawns the driver.

use super::config::{MESSAGE_LIMIT, NetworkConfig, Timeouts};
use super::driver::Driver;
use super::error::NetworkError;
use super::event::{Budget, EventSender, NetworkEvents};
use super::gossip_streams::Reconnections;
use super::handle::{ASKING, Network, Shared};
use super::link::Links;
use super::lookup::Lookup;
use super::metrics::Metrics;
use super::name;
use super::peers::Peers;
use super::recent_messages::RecentMessages;
use super::swarm::{self, Stack, StackEvent};
use crate::listen::{bind_single_family, family_name, filter_supported_families};
use libp2p::Swarm;
use libp2p::core::transport::ListenerId;
use libp2p::futures::StreamExt;
use libp2p::futures::future::BoxFuture;
use libp2p::swarm::SwarmEvent;
use prometheus_client::registry::Registry;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;
use tokio::sync::{Semaphore, broadcast, mpsc, watch};
use tokio::task::JoinSet;

/// The capacity of the driver's command queue.
const COMMANDS: usize = 4096;
/// The capacity of the queue through which sessions report admitted peers to the driver.
const ADMITTED: usize = 64;
/// The capacity of the queue of peers that responded at another peer's address. A lost report is repeated at the
/// next dial.
const OTHER_PEERS: usize = 64;
/// The capacity of the queue of peers whose gossip streams have failed. It has room for every connection.
const GOSSIP_FAILURES: usize = 256;

/// Starts the network: listens on every configured address, spawns the task that owns the swarm, and begins
/// to dial.
///
/// Must be called inside a tokio runtime with time and I/O enabled. The caller must read events promptly,
/// because unread events block reading from peers.
///
/// # Errors
/// Fails with a [`NetworkError`] if an address cannot be bound or the configuration is inconsistent.
pub async fn start(
    config: NetworkConfig,
    registry: &mut Registry,
) -> Result<(Network, NetworkEvents), NetworkError> {
    start_boxed(config, registry).await
}

/// Hides the future's type, so that the swarm is compiled in this crate instead of in every calling crate.
#[inline(never)]
fn start_boxed(
    config: NetworkConfig,
    registry: &mut Registry,
) -> BoxFuture<'_, Result<(Network, NetworkEvents), NetworkError>> {
    let clocks = Timeouts::of(config.testnet);
    Box::pin(start_with(config, registry, Lookup::system(), clocks))
}

/// Like [`start`], but with a custom DNS resolver and custom timeouts.
pub(super) async fn start_with(
    config: NetworkConfig,
    registry: &mut Registry,
    lookup: Lookup,
    clocks: Timeouts,
) -> Result<(Network, NetworkEvents), NetworkError> {
    check(&config)?;
    let metrics = Metrics::register(registry);
    let (report_failure, gossip_failures) = mpsc::channel(GOSSIP_FAILURES);
    let mut swarm =
        swarm::build(&config, clocks, report_failure, registry).map_err(NetworkError::Configuration)?;
    swarm.behaviour_mut().gossip.is_closed = config.door.guests.is_some();
    let (listening, early) = listen(&mut swarm, &config.listen).await?;
    let local = config.key.name();
    let limits = config.limits;
    let links = Arc::<Links>::default();
    let (to_node, events) = EventSender::new(limits.events, limits.gossip_bytes);
    let (sender, commands) = mpsc::channel(COMMANDS);
    let (leave, shutdown) = watch::channel(false);
    let (running, over) = watch::channel(());
    let (set_policy, policy) = watch::channel(config.door);
    let services = Arc::default();
    let reached_from = watch::Sender::new(None);
    let may_discover = Arc::default();
    let other_peers = broadcast::Sender::new(OTHER_PEERS);
    let budget = || Budget::new(limits.waiting_bytes);
    let driver = Driver {
        swarm,
        local,
        genesis: config.genesis,
        clocks,
        peers: Peers::new(local, &config.peers, &config.reserved, Arc::clone(&links), &limits, clocks),
        links: Arc::clone(&links),
        to_node,
        metrics: metrics.clone(),
        commands,
        policy,
        services: Arc::clone(&services),
        leases: HashMap::new(),
        may_discover: Arc::clone(&may_discover),
        other_peers: other_peers.clone(),
        has_private_peer: false,
        reached_from: reached_from.clone(),
        admitted: mpsc::channel(ADMITTED),
        shutdown,
        sessions: JoinSet::new(),
        serving: JoinSet::new(),
        turned_away: JoinSet::new(),
        looking_up: JoinSet::new(),
        lookup: lookup.clone(),
        places: Arc::new(Semaphore::new(limits.serving.1)),
        gossip_failures,
        reconnections: Reconnections::default(),
        budgets: (budget(), budget()),
        logged: RecentMessages::default(),
        next_round: Instant::now(),
        limits: limits.clone(),
        _running: running,
    };
    tokio::spawn(driver.run(early));
    let shared = Shared {
        name: local,
        listening,
        configured: config.peers,
        mapped_address: watch::Sender::new(None),
        links,
        commands: sender,
        genesis: config.genesis,
        policy: set_policy,
        services,
        may_discover,
        other_peers,
        lookup,
        reachable_peers: watch::Sender::new(None),
        reached_from: reached_from.subscribe(),
        asking: Semaphore::new(ASKING),
        asking_for_transactions: Semaphore::new(ASKING),
        speeds: Mutex::default(),
        time_limit: limits.request_timeout,
        metrics,
        shutdown: leave,
        over,
    };
    Ok((Network(Arc::new(shared)), events))
}

fn check(config: &NetworkConfig) -> Result<(), NetworkError> {
    let refuse = |reason: &str| Err(NetworkError::Configuration(reason.to_owned()));
    let limits = &config.limits;
    if limits.waiting_bytes < MESSAGE_LIMIT || limits.outbox_bytes < MESSAGE_LIMIT {
        return refuse("waiting_bytes and outbox_bytes must hold the longest message, 8 MiB");
    }
    if config.peers.iter().any(|peer| peer.name == config.key.name()) {
        return refuse("this node is among its own peers; remove its address from the list");
    }
    Ok(())
}

/// The bound listen addresses, and the swarm events that arrived while they were being bound.
type Listening = (Vec<SocketAddr>, Vec<SwarmEvent<StackEvent>>);

/// Listens on all given addresses, and determines the ports that were actually bound.
async fn listen(swarm: &mut Swarm<Stack>, sockets: &[SocketAddr]) -> Result<Listening, NetworkError> {
    let mut waiting: HashMap<ListenerId, SocketAddr> = HashMap::new();
    let refuse = |address: &SocketAddr, reason: String| NetworkError::Listen { address: *address, reason };
    let usable = filter_supported_families(sockets)
        .map_err(|first| refuse(&first, format!("this machine has no {}", family_name(first))))?;
    for address in sockets {
        // libp2p would wait for ever for an interface of a missing family.
        if !usable.contains(address) {
            tracing::warn!(%address, "this machine has no {}, so the node does not listen here", family_name(*address));
            continue;
        }
        // libp2p lets several sockets share a port, and the system would then spread our peers over them. So
        // this checks that nobody else listens there. libp2p listens for IPv6 only, so IPv4 can use the same
        // port.
        drop(bind_single_family(*address).map_err(|error| refuse(address, error.to_string()))?);
        let listener =
            swarm.listen_on(name::multiaddr(*address)).map_err(|error| refuse(address, error.to_string()))?;
        waiting.insert(listener, *address);
    }
    let mut listening = Vec::new();
    let mut early = Vec::new();
    while !waiting.is_empty() {
        match swarm.select_next_some().await {
            SwarmEvent::NewListenAddr { listener_id, address } => {
                let Some(configured) = waiting.remove(&listener_id) else { continue };
                let port = name::socket(&address).map_or(configured.port(), |socket| socket.port());
                listening.push(SocketAddr::new(configured.ip(), port));
            }
            SwarmEvent::ListenerClosed { listener_id, reason, .. } => {
                if let Some(address) = waiting.remove(&listener_id) {
                    let reason = reason
                        .err()
                        .map_or_else(|| "the listener closed".to_owned(), |error| error.to_string());
                    return Err(NetworkError::Listen { address, reason });
                }
            }
            other => early.push(other),
        }
    }
    listening.sort_by_key(|socket| sockets.iter().position(|configured| configured.ip() == socket.ip()));
    Ok((listening, early))
}
