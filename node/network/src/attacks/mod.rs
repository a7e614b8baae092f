//! Attack tests. The attacker is a raw libp2p swarm that knows Synod's protocol names and sends arbitrary
//! data over them.
//!
//! The victim is a complete network instance on loopback. The long fuzzing runs (`flood`) put the victim in
//! its own process (`victim_process`). After each attack, the victim must still serve an honest peer, must
//! have dropped or rate-limited the attacker where the rules require it, and must not use much more memory
//! than before.

mod direct;
mod flood;
mod gossip;
mod layers;
mod requests;
mod unusual_peers;
mod victim_process;

use super::config::NetworkLimits;
use super::frame::Hello;
use super::gossip::gossip as honest_gossip;
use super::kind::{Subject, Topic, wire_name};
use super::streams::{Names, Opening, StreamEvent, Streams};
use super::tests::{GENESIS, configuration, greet, start_for_test, with_short_clocks};
use super::throttle::Gossip;
use super::{Network, NetworkConfig, NetworkEvent, NetworkEvents, NetworkKey, PeerAddress, PeerName};
use alloy_primitives::Bytes;
use libp2p::futures::StreamExt;
use libp2p::swarm::dial_opts::DialOpts;
use libp2p::swarm::{ConnectionId, NetworkBehaviour, SwarmEvent};
use libp2p::{PeerId, Stream, StreamProtocol, Swarm, SwarmBuilder, noise, tcp, yamux};
use prometheus_client::registry::Registry;
use std::net::SocketAddr;
use std::time::Duration;
use synod_hostile::Memory;
use synod_test_features::wait::DEADLINE;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// A node under attack, and an honest peer that tests whether it still works.
struct Victim {
    network: Network,
    events: NetworkEvents,
    registry: Registry,
    friend: Network,
    friend_events: NetworkEvents,
    rounds: u8,
}

impl Victim {
    async fn new() -> Self {
        Self::with(NetworkLimits::default()).await
    }

    async fn with_short_clocks() -> Self {
        Box::pin(Self::launch(with_short_clocks(1, Vec::new()))).await
    }

    async fn with(limits: NetworkLimits) -> Self {
        Box::pin(Self::launch(NetworkConfig { limits, ..configuration(1, Vec::new()) })).await
    }

    async fn launch(config: NetworkConfig) -> Self {
        let mut registry = Registry::default();
        let testnet = config.testnet;
        let (network, mut events) = start_for_test(config, &mut registry).await;
        let config = NetworkConfig { testnet, ..configuration(2, network.addresses()) };
        let (friend, mut friend_events) = start_for_test(config, &mut Registry::default()).await;
        connected(&mut events).await;
        connected(&mut friend_events).await;
        Self { network, events, registry, friend, friend_events, rounds: 0 }
    }

    fn address(&self) -> PeerAddress {
        self.network.addresses()[0].clone()
    }

    async fn event(&mut self) -> NetworkEvent {
        event(&mut self.events).await
    }

    /// The honest peer's gossip and direct messages still pass, both ways.
    async fn assert_serves_honest_peer(&mut self) {
        self.rounds += 1;
        let data = Bytes::from(vec![self.rounds; 1000]);
        let victim = self.network.name();
        let friend = self.friend.name();
        assert!(self.friend.send(victim, super::Class::Vote, data.clone()));
        loop {
            match self.event().await {
                NetworkEvent::Message { from, data: heard } if from == friend => {
                    break assert_eq!(heard, data);
                }
                NetworkEvent::Disconnected { peer } => assert_ne!(peer, friend, "the honest peer stays"),
                _ => {}
            }
        }
        assert!(self.network.send(friend, super::Class::Vote, data.clone()));
        self.network.gossip(Topic::Blocks, data.clone()).unwrap();
        let mut direct = false;
        let mut gossiped = false;
        while !(direct && gossiped) {
            match event(&mut self.friend_events).await {
                NetworkEvent::Message { from, data: heard } => direct |= from == victim && heard == data,
                NetworkEvent::Gossip { from, data: heard, .. } => gossiped |= from == victim && heard == data,
                _ => {}
            }
        }
    }

    /// A metric of the victim. Zero if it was never changed.
    fn metric_value(&self, name: &str) -> u64 {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.registry).unwrap();
        let found = text.lines().find_map(|line| line.strip_prefix(&format!("synod_network_{name} ")));
        found.map_or(0, |value| value.parse().unwrap())
    }
}

async fn event(events: &mut NetworkEvents) -> NetworkEvent {
    timeout(DEADLINE, events.recv()).await.expect("an event before the deadline").expect("the network runs")
}

async fn connected(events: &mut NetworkEvents) -> PeerName {
    loop {
        if let NetworkEvent::Connected { peer, .. } = event(events).await {
            return peer;
        }
    }
}

/// The hostile peer's behaviours: honest gossip, so that it may join, and raw streams for everything else.
#[derive(NetworkBehaviour)]
#[behaviour(prelude = "libp2p::swarm::derive_prelude")]
struct Mask {
    gossip: Gossip,
    streams: Streams,
}

/// The hostile peer. It opens streams of the direct protocol and of a second one. The tests decide what it
/// sends on them.
struct Attacker {
    swarm: Swarm<Mask>,
    victim: PeerId,
    connection: ConnectionId,
    /// The victim has closed the connection.
    dropped: bool,
    direct: Option<Stream>,
}

impl Attacker {
    /// Connects with a new identity. `second` is the protocol that it uses besides the direct one.
    async fn connect(to: PeerAddress, second: &str) -> Self {
        Self::try_connect(to, second).await.expect("the victim takes the connection")
    }

    /// The same; `None` if the victim refuses the connection.
    async fn try_connect(to: PeerAddress, second: &str) -> Option<Self> {
        let name = |name: &str| StreamProtocol::try_from_owned(name.to_owned()).unwrap();
        let names =
            Names { direct: Names::of(&GENESIS).direct, requests: vec![(Subject::Sync, name(second))] };
        let gossip = honest_gossip(&GENESIS, true, &mut Registry::default()).unwrap();
        let mut swarm = SwarmBuilder::with_new_identity()
            .with_tokio()
            .with_tcp(tcp::Config::new(), noise::Config::new, yamux::Config::default)
            .unwrap()
            .with_behaviour(|_| Mask { gossip, streams: Streams::new(names) })
            .unwrap()
            .build();
        let victim = to.name.peer_id();
        swarm.dial(DialOpts::peer_id(victim).addresses(vec![to.endpoint.multiaddr()]).build()).unwrap();
        loop {
            match timeout(DEADLINE, swarm.select_next_some()).await.expect("an answer to the dial") {
                SwarmEvent::ConnectionEstablished { connection_id: connection, .. } => {
                    return Some(Self { swarm, victim, connection, dropped: false, direct: None });
                }
                SwarmEvent::OutgoingConnectionError { .. } => return None,
                _ => {}
            }
        }
    }

    fn handle_event(&mut self, event: SwarmEvent<MaskEvent>) {
        match event {
            SwarmEvent::Behaviour(MaskEvent::Streams(StreamEvent::Direct { stream, .. })) => {
                self.direct = Some(stream);
            }
            SwarmEvent::ConnectionClosed { .. } => self.dropped = true,
            _ => {}
        }
    }

    async fn handle_next_event(&mut self) {
        let event =
            timeout(DEADLINE, self.swarm.select_next_some()).await.expect("something before the deadline");
        self.handle_event(event);
    }

    /// The direct stream, which the dialling side opens.
    async fn direct(&mut self) -> Stream {
        loop {
            match self.direct.take() {
                Some(stream) => return stream,
                None => self.handle_next_event().await,
            }
        }
    }

    /// The same. `None` when the victim ends the connection or sends nothing.
    async fn direct_or_end(&mut self) -> Option<Stream> {
        let time_limit = tokio::time::Instant::now() + Duration::from_secs(5);
        while self.direct.is_none() && !self.dropped {
            let event = tokio::time::timeout_at(time_limit, self.swarm.select_next_some()).await.ok()?;
            self.handle_event(event);
        }
        self.direct.take()
    }

    /// Gives the victim a moment to read what was sent, or until it ends the connection.
    async fn wait_briefly(&mut self) {
        let time_limit = tokio::time::Instant::now() + Duration::from_millis(20);
        while !self.dropped {
            let Ok(event) = tokio::time::timeout_at(time_limit, self.swarm.select_next_some()).await else {
                return;
            };
            self.handle_event(event);
        }
    }

    /// A new stream of the second protocol. `None` once the victim has closed the connection.
    async fn open(&mut self) -> Option<Stream> {
        let (waiter, opened) = oneshot::channel();
        self.swarm.behaviour_mut().streams.open(
            self.victim,
            self.connection,
            Opening { subject: Subject::Sync, waiter },
        );
        if self.dropped { None } else { self.drive_swarm_during(opened).await.ok().flatten() }
    }

    /// Drives the swarm while `work` runs.
    async fn drive_swarm_during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let work = timeout(DEADLINE, work);
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done.expect("the victim reacts before the deadline"),
                event = self.swarm.select_next_some() => self.handle_event(event),
            }
        }
    }

    /// Waits until the victim has closed the connection.
    async fn wait_until_dropped(&mut self) {
        while !self.dropped {
            self.handle_next_event().await;
        }
    }

    /// Connects, sends a valid hello, and joins: the victim's node reports `Connected`.
    async fn joined(victim: &mut Victim, second: &str) -> (Self, Stream) {
        let mut attacker = Self::connect(victim.address(), second).await;
        let mut stream = attacker.direct().await;
        attacker.drive_swarm_during(greet(&mut stream, DEADLINE)).await.unwrap();
        let name = PeerName::of(attacker.swarm.local_peer_id());
        let let_in = connected(&mut victim.events);
        assert_eq!(Some(attacker.drive_swarm_during(let_in).await), name);
        (attacker, stream)
    }

    /// Dials again with the same identity. Returns whether the victim accepts the connection and keeps it.
    async fn try_reconnect(&mut self, to: PeerAddress) -> bool {
        self.swarm
            .dial(DialOpts::peer_id(self.victim).addresses(vec![to.endpoint.multiaddr()]).build())
            .unwrap();
        loop {
            match timeout(DEADLINE, self.swarm.select_next_some()).await.expect("an answer to the dial") {
                SwarmEvent::Behaviour(MaskEvent::Streams(StreamEvent::Direct { .. })) => return true,
                SwarmEvent::OutgoingConnectionError { .. } | SwarmEvent::ConnectionClosed { .. } => {
                    return false;
                }
                _ => {}
            }
        }
    }
}

/// Starts to measure memory, in a process that runs no other test. In the shared test process, runs the
/// calling test in such a process and returns `None`.
fn measure_in_own_process() -> Option<Memory> {
    synod_hostile::is_alone().then(Memory::start)
}

/// Checks that an attack left no more than `limit` bytes behind.
fn assert_memory_growth_at_most(before: Memory, limit: usize) {
    let grown = before.grown();
    assert!(grown <= limit as u64, "memory grew by {grown} bytes, at most {limit} are allowed");
}

/// A small random generator, so that a failure can be repeated.
struct Rng(u64);

impl Rng {
    fn roll(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    fn bytes(&mut self, up_to: usize) -> Vec<u8> {
        let length = self.roll() as usize % (up_to + 1);
        (0..length).map(|_| self.roll() as u8).collect()
    }
}
