//! Integration tests of the network over real loopback sockets, covering meshes, blocks, restarts and
//! untrusted peers.
//!
//! Each test waits for events with a generous timeout instead of sleeping.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod closed_network;
mod discovery;
mod honest_load;
mod outages;
mod stalls;

use std::assert_matches;

use crate::config::Timeouts;
use crate::frame::Hello;
use crate::lookup::Lookup;
use crate::ports::unused;
use crate::session_end::End;
use crate::start::start_with;
use crate::*;
use alloy_primitives::{B256, Bytes};
use prometheus_client::registry::Registry;
use std::io;
use std::net::SocketAddr;
use std::sync::mpsc as plain;
use std::time::{Duration, Instant};
use synod_test_features::async_wait::until;
use synod_test_features::wait::DEADLINE;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;

pub(crate) const GENESIS: B256 = B256::repeat_byte(0xaa);

struct Node {
    network: Network,
    events: NetworkEvents,
}

/// A node with the long timeouts of a public network.
pub(crate) fn configuration(seed: u8, peers: Vec<PeerAddress>) -> NetworkConfig {
    NetworkConfig {
        genesis: GENESIS,
        key: NetworkKey::from_bytes([seed; 32]),
        listen: vec![SocketAddr::from(([127, 0, 0, 1], 0))],
        peers,
        reserved: Vec::new(),
        door: Default::default(),
        limits: NetworkLimits::default(),
        testnet: false,
    }
}

/// For tests that wait for a timeout or a heartbeat. Both ends of a link need the same clocks.
pub(crate) fn with_short_clocks(seed: u8, peers: Vec<PeerAddress>) -> NetworkConfig {
    NetworkConfig { testnet: true, ..configuration(seed, peers) }
}

/// Like [`start`], but a silent connection is not closed before the deadline, so that links outlast a stall of the
/// machine.
pub(crate) async fn start_for_test(
    config: NetworkConfig,
    registry: &mut Registry,
) -> (Network, NetworkEvents) {
    let clocks = without_deadlines(config.testnet);
    Box::pin(start_with(config, registry, Lookup::system(), clocks)).await.unwrap()
}

fn without_deadlines(testnet: bool) -> Timeouts {
    let never = 2 * DEADLINE;
    Timeouts {
        dead: never,
        stalled: never,
        subscriptions: never,
        without_gossip: never,
        ..Timeouts::of(testnet)
    }
}

/// Returns the two ends of a TCP connection.
pub(crate) async fn socket_pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dialled = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (listener.accept().await.unwrap().0, dialled)
}

async fn launch(config: NetworkConfig) -> Node {
    let (network, events) = start_for_test(config, &mut Registry::default()).await;
    Node { network, events }
}

/// Starts a node that closes a silent connection after the few seconds of a test network.
async fn launch_with_keep_alive_timeout(seed: u8, peers: Vec<PeerAddress>) -> Node {
    let (network, events) = start(with_short_clocks(seed, peers), &mut Registry::default()).await.unwrap();
    Node { network, events }
}

impl Node {
    async fn event(&mut self) -> NetworkEvent {
        timeout(DEADLINE, self.events.recv())
            .await
            .expect("an event before the deadline")
            .expect("the network runs")
    }

    /// Reads events until one fits, dropping the others.
    async fn until<T>(&mut self, mut fits: impl FnMut(NetworkEvent) -> Option<T>) -> T {
        loop {
            if let Some(found) = fits(self.event().await) {
                return found;
            }
        }
    }

    async fn connected_to(&mut self, count: usize) {
        let mut peers = std::collections::BTreeSet::new();
        while peers.len() < count {
            match self.event().await {
                NetworkEvent::Connected { peer, .. } => drop(peers.insert(peer)),
                NetworkEvent::Disconnected { peer } => drop(peers.remove(&peer)),
                _ => {}
            }
        }
    }

    async fn disconnected(&mut self, from: PeerName) {
        self.until(|event| {
            matches!(event, NetworkEvent::Disconnected { peer } if peer == from).then_some(())
        })
        .await;
    }

    async fn message(&mut self) -> (PeerName, Bytes) {
        self.until(|event| match event {
            NetworkEvent::Message { from, data } => Some((from, data)),
            _ => None,
        })
        .await
    }

    async fn gossip(&mut self) -> (GossipId, Topic, Bytes) {
        self.until(|event| match event {
            NetworkEvent::Gossip { id, topic, data, .. } => Some((id, topic, data)),
            _ => None,
        })
        .await
    }
}

/// For a node whose port is used again after its end. The system gives this port to no connection meanwhile.
fn with_own_port(seed: u8, peers: Vec<PeerAddress>) -> NetworkConfig {
    NetworkConfig { listen: vec![unused().unwrap()], ..configuration(seed, peers) }
}

/// Nodes of which each dials all that came before it.
async fn mesh(count: u8) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    for seed in 1..=count {
        let peers = nodes.iter().flat_map(|node| node.network.addresses()).collect();
        nodes.push(launch(with_own_port(seed, peers)).await);
    }
    for node in &mut nodes {
        node.connected_to(usize::from(count) - 1).await;
    }
    nodes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn four_nodes_form_a_mesh_and_every_batch_reaches_everybody() {
    let begun = Instant::now();
    let mut nodes = mesh(4).await;
    println!("a mesh of four in {:?}", begun.elapsed());
    for speaker in 0..nodes.len() {
        let data = Bytes::from(vec![speaker as u8; 40_000]);
        nodes[speaker].network.gossip(Topic::Transactions, data.clone()).unwrap();
        for (listener, node) in nodes.iter_mut().enumerate() {
            if listener == speaker {
                continue;
            }
            let (id, topic, heard) = node.gossip().await;
            assert_eq!((topic, &heard), (Topic::Transactions, &data));
            node.network.report(id, Verdict::Accept);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_nodes_that_dial_each_other_at_once_end_with_one_connection_and_talk() {
    let sockets: Vec<SocketAddr> = (0..2).map(|_| unused().unwrap()).collect();
    let names: Vec<PeerName> = (1..3).map(|seed| NetworkKey::from_bytes([seed; 32]).name()).collect();
    let mut nodes = Vec::new();
    for here in 0..2 {
        let there = 1 - here;
        let peers = vec![PeerAddress::new(names[there], sockets[there])];
        let mut config = with_short_clocks(here as u8 + 1, peers);
        config.listen = vec![sockets[here]];
        nodes.push(launch(config).await);
    }
    for here in 0..2 {
        let there = 1 - here;
        // A vote pushed at any moment arrives, whichever of the two connections stays.
        assert!(nodes[here].network.send(names[there], Class::Vote, Bytes::from_static(b"vote")));
        assert_eq!(nodes[there].message().await, (names[here], Bytes::from_static(b"vote")));
        assert_eq!(nodes[there].network.peers().len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn direct_messages_keep_their_order_and_go_on_after_a_restart() {
    let mut first = launch(with_own_port(1, Vec::new())).await;
    let first_name = first.network.name();
    let to_first = first.network.addresses();
    let mut second = launch(configuration(2, to_first.clone())).await;
    second.connected_to(1).await;
    for life in 0..3_u32 {
        let numbers = 0..2000_u32;
        for number in numbers.clone() {
            let class = [Class::Vote, Class::Block, Class::Transaction][number as usize % 3];
            let data = [life.to_be_bytes(), number.to_be_bytes()].concat();
            assert!(second.network.send(first_name, class, data.into()));
        }
        for number in numbers {
            let (from, data) = first.message().await;
            assert_eq!(from, second.network.name());
            assert_eq!(&data[..], [life.to_be_bytes(), number.to_be_bytes()].concat());
        }
        // The same identity comes back on the same port, and is found again without a word.
        first.network.shutdown().await;
        second.disconnected(first_name).await;
        let mut config = configuration(1, Vec::new());
        config.listen = first.network.listening().to_vec();
        first = launch(config).await;
        second.connected_to(1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_answered_refused_and_bounded() {
    let mut nodes = mesh(2).await;
    let mut server = nodes.remove(0);
    let client = nodes.remove(0).network;
    let name = server.network.name();
    let answering = tokio::spawn(async move {
        loop {
            match server.event().await {
                NetworkEvent::Request { data, reply, .. } if data.is_empty() => reply.refuse(),
                NetworkEvent::Request { data, reply, .. } => {
                    let length = u32::from_be_bytes(data[..].try_into().unwrap());
                    reply.send(vec![7; length as usize].into());
                }
                _ => {}
            }
        }
    });
    let ask = |length: u32| client.request(name, Bytes::from(length.to_be_bytes().to_vec()));
    assert_eq!(ask(0).await.unwrap().len(), 0);
    assert_eq!(ask(5_000_000).await.unwrap().len(), 5_000_000);
    assert_eq!(ask(RESPONSE_LIMIT as u32).await.unwrap().len(), RESPONSE_LIMIT);
    assert_eq!(ask(RESPONSE_LIMIT as u32 + 1).await, Err(RequestError::Refused));
    assert_eq!(client.request(name, Bytes::new()).await, Err(RequestError::Refused));
    let long = Bytes::from(vec![0; REQUEST_LIMIT + 1]);
    assert_matches!(client.request(name, long).await, Err(RequestError::TooLarge { .. }));
    let nobody = PeerName::from_bytes([9; 32]);
    assert_eq!(client.request(nobody, Bytes::new()).await, Err(RequestError::NotConnected));
    answering.abort();
    assert!(answering.await.unwrap_err().is_cancelled());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_block_reaches_everybody() {
    let mut nodes = mesh(4).await;
    let block = Bytes::from(vec![5; Topic::Blocks.limit()]);
    let begun = Instant::now();
    nodes[0].network.gossip(Topic::Blocks, block.clone()).unwrap();
    for node in &mut nodes[1..] {
        let (id, topic, heard) = node.gossip().await;
        assert!((topic, &heard) == (Topic::Blocks, &block));
        node.network.report(id, Verdict::Accept);
    }
    println!("a block of {} bytes reached three nodes in {:?}", block.len(), begun.elapsed());
    let longer = Bytes::from(vec![5; Topic::Blocks.limit() + 1]);
    let refused = nodes[0].network.gossip(Topic::Blocks, longer);
    assert_matches!(refused, Err(GossipError::TooLarge { .. }));
}

/// P2P-2: on a line of three, the one in the middle decides what the last one hears.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p2p_2_gossip_is_not_forwarded_before_it_is_validated() {
    let mut left = launch(configuration(1, Vec::new())).await;
    let mut middle = launch(configuration(2, left.network.addresses())).await;
    let mut right = launch(configuration(3, middle.network.addresses())).await;
    left.connected_to(1).await;
    right.connected_to(1).await;
    middle.connected_to(2).await;
    let verdicts = [Verdict::Ignore, Verdict::Reject, Verdict::Accept];
    for (number, verdict) in verdicts.into_iter().enumerate() {
        left.network.gossip(Topic::Transactions, Bytes::from(vec![number as u8])).unwrap();
        let (id, _, data) = middle.gossip().await;
        assert_eq!(data[0], number as u8);
        middle.network.report(id, verdict);
    }
    let (_, _, data) = right.gossip().await;
    assert_eq!(&data[..], [2], "only what was accepted travels on");
}

/// Hands every formatted log line to a test.
#[derive(Clone)]
struct Lines(plain::SyncSender<String>);

impl io::Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        // A test that has heard enough is no fault of the log's.
        let _ = self.0.try_send(String::from_utf8_lossy(line).into_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// One thread for all tasks, so that the test's own log is everybody's.
#[tokio::test]
async fn gen_6_nodes_of_different_chains_disconnect_and_log_the_reason() {
    let (lines, log) = plain::sync_channel(10_000);
    let lines = Lines(lines);
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || lines.clone()).finish();
    let _guard = tracing::subscriber::set_default(subscriber);
    let first = launch(with_short_clocks(1, Vec::new())).await;
    // One chain differs in the protocols' names, the other only in what the hello says.
    for last in [0, 31] {
        let mut config = with_short_clocks(2, first.network.addresses());
        config.genesis.0[last] ^= 1;
        let stranger = launch(config).await;
        let names_the_reason = |line: String| line.contains("dropping peer") && line.contains("genesis");
        until("a line that says why", async || log.try_iter().any(names_the_reason)).await;
        assert!(stranger.network.peers().is_empty());
        assert!(first.network.peers().is_empty());
        stranger.network.shutdown().await;
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Wire {
    Open,
    /// Connections are cut and new ones refused.
    Cut,
    /// Bytes stop moving, sockets stay.
    Stalled,
}

/// A TCP proxy as a partition tool would use it.
async fn proxy(target: SocketAddr) -> (SocketAddr, watch::Sender<Wire>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (sender, wire) = watch::channel(Wire::Open);
    tokio::spawn(async move {
        while let Ok((inside, _)) = listener.accept().await {
            if *wire.borrow() != Wire::Cut {
                tokio::spawn(relay(inside, target, wire.clone()));
            }
        }
    });
    (address, sender)
}

async fn relay(mut inside: TcpStream, target: SocketAddr, mut wire: watch::Receiver<Wire>) -> Option<()> {
    let mut outside = TcpStream::connect(target).await.ok()?;
    loop {
        let now = *wire.borrow_and_update();
        match now {
            Wire::Cut => return None,
            Wire::Stalled => wire.changed().await.ok()?,
            Wire::Open => tokio::select! {
                _ = copy_bidirectional(&mut inside, &mut outside) => return None,
                changed = wire.changed() => changed.ok()?,
            },
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_nodes_disconnect_when_their_link_is_cut_and_reconnect_when_it_returns() {
    let mut far = launch_with_keep_alive_timeout(1, Vec::new()).await;
    let name = far.network.name();
    let socket = far.network.listening()[0];
    let (address, wire) = proxy(socket).await;
    let mut near = launch_with_keep_alive_timeout(2, vec![PeerAddress::new(name, address)]).await;
    for parted in [Wire::Cut, Wire::Stalled, Wire::Cut] {
        let outbound_address = near
            .until(|event| match event {
                NetworkEvent::Connected { address, outbound: true, .. } => Some(address),
                _ => None,
            })
            .await;
        assert_eq!(outbound_address, address, "only the configured socket is dialled");
        far.connected_to(1).await;
        wire.send_replace(parted);
        near.disconnected(name).await;
        far.disconnected(near.network.name()).await;
        // A vote that is sent while the link is down waits for it; a block would be stale.
        assert!(near.network.send(name, Class::Vote, Bytes::from_static(b"waiting")));
        assert!(!near.network.send(name, Class::Block, Bytes::from_static(b"stale")));
        let begun = Instant::now();
        wire.send_replace(Wire::Open);
        assert_eq!(far.message().await.1, Bytes::from_static(b"waiting"));
        println!("healed in {:?}", begun.elapsed());
        // Start the next round from a fresh announcement.
        wire.send_replace(Wire::Cut);
        near.disconnected(name).await;
        far.disconnected(near.network.name()).await;
        wire.send_replace(Wire::Open);
    }
}

/// Both speak again and again until each has heard so many words; how often each lost the other meanwhile.
async fn exchange_and_count_disconnections(nodes: &mut [Node; 2], words: usize) -> [usize; 2] {
    let names = [nodes[1].network.name(), nodes[0].network.name()];
    let mut lost = [0; 2];
    let mut heard = [0; 2];
    let mut ticks = tokio::time::interval(Duration::from_millis(2));
    while heard.iter().any(|heard| *heard < words) {
        let [one, two] = &mut *nodes;
        let (at, event) = tokio::select! {
            event = one.event() => (0, event),
            event = two.event() => (1, event),
            _ = ticks.tick() => {
                for (node, name) in nodes.iter().zip(names) {
                    node.network.send(name, Class::Vote, Bytes::from_static(b"word"));
                }
                continue;
            }
        };
        match event {
            NetworkEvent::Message { .. } => heard[at] += 1,
            NetworkEvent::Disconnected { .. } => lost[at] += 1,
            _ => {}
        }
    }
    lost
}

/// Gossip tells a peer what it subscribes to once, not once for each connection: of two connections neither may go before
/// both sides have the other, or one of them waits in vain for what was said, and then gives the peer up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn simultaneous_dials_lose_no_gossip_subscription_and_cause_no_disconnection() {
    let rounds = std::env::var("SYNOD_DIALS").map_or(2, |rounds| rounds.parse().unwrap());
    for round in 0..rounds {
        let sockets = [unused().unwrap(), unused().unwrap()];
        let mut nodes = Vec::new();
        let mut wires = Vec::new();
        for (here, seed) in [1_u8, 2].into_iter().enumerate() {
            let (socket, wire) = proxy(sockets[1 - here]).await;
            wire.send_replace(Wire::Stalled);
            let name = NetworkKey::from_bytes([3 - seed; 32]).name();
            let config = configuration(seed, vec![PeerAddress::new(name, socket)]);
            nodes.push(launch(NetworkConfig { listen: vec![sockets[here]], ..config }).await);
            wires.push(wire);
        }
        // Both are being dialled, and neither knows.
        until("both dials", async || wires.iter().all(|wire| wire.receiver_count() >= 2)).await;
        for wire in &wires {
            wire.send_replace(Wire::Open);
        }
        let begun = Instant::now();
        let mut nodes = <[Node; 2]>::try_from(nodes).ok().unwrap();
        let lost = timeout(DEADLINE, exchange_and_count_disconnections(&mut nodes, 20))
            .await
            .expect("both hear each other");
        println!("round {round}: {:?}, lost {lost:?}", begun.elapsed());
        assert!(
            lost.iter().all(|lost| *lost <= 1),
            "only the connection that does not stay is lost: {lost:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_graceful_shutdown_sends_what_is_queued_and_frees_the_port() {
    let mut nodes = mesh(2).await;
    let leaving = nodes.remove(1);
    let mut staying = nodes.remove(0);
    for number in 0..1000_u32 {
        assert!(leaving.network.send(
            staying.network.name(),
            Class::Vote,
            number.to_be_bytes().to_vec().into()
        ));
    }
    timeout(DEADLINE, leaving.network.shutdown()).await.expect("a shutdown before the deadline");
    for number in 0..1000_u32 {
        assert_eq!(staying.message().await.1, Bytes::from(number.to_be_bytes().to_vec()));
    }
    staying.disconnected(leaving.network.name()).await;
    std::net::TcpListener::bind(leaving.network.listening()[0]).expect("the port is free again");
    let mut events = leaving.events;
    while timeout(DEADLINE, events.recv()).await.expect("the events end").is_some() {}
    assert_eq!(leaving.network.gossip(Topic::Blocks, Bytes::new()), Err(GossipError::Stopped));
    let asked = leaving.network.request(staying.network.name(), Bytes::new()).await;
    assert_eq!(asked, Err(RequestError::Stopped));
    assert!(leaving.network.peers().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_taken_port_is_reported() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut config = configuration(1, Vec::new());
    config.listen = vec![taken.local_addr().unwrap()];
    let error = start(config, &mut Registry::default()).await.err().expect("the port is taken");
    assert!(error.to_string().contains(&taken.local_addr().unwrap().to_string()), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seven_nodes_that_all_dial_each_other_form_a_mesh() {
    let addresses: Vec<PeerAddress> = (1..=7)
        .map(|seed| PeerAddress::new(NetworkKey::from_bytes([seed; 32]).name(), unused().unwrap()))
        .collect();
    let begun = Instant::now();
    let mut nodes = Vec::new();
    for (here, own) in addresses.iter().enumerate() {
        let others = addresses.iter().filter(|address| address.name != own.name).cloned().collect();
        let mut config = configuration(here as u8 + 1, others);
        config.listen = own.endpoint.socket().into_iter().collect();
        nodes.push(launch(config).await);
    }
    for node in &mut nodes {
        node.connected_to(6).await;
    }
    println!("seven nodes that all dial each other in {:?}", begun.elapsed());
    nodes[6].network.gossip(Topic::Blocks, Bytes::from_static(b"block")).unwrap();
    for node in &mut nodes[..6] {
        let (id, _, _) = node.gossip().await;
        node.network.report(id, Verdict::Accept);
    }
}

/// libp2p listens for IPv6 alone on `[::]`, so that both find room on one port, whichever comes first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_listens_on_ipv4_and_ipv6_at_one_port_in_either_order() {
    for order in [["0.0.0.0", "::"], ["::", "0.0.0.0"]] {
        let port = unused().unwrap().port();
        let listen = order.map(|ip| SocketAddr::new(ip.parse().unwrap(), port)).to_vec();
        let mut node = launch(NetworkConfig { listen, ..configuration(1, Vec::new()) }).await;
        for (seed, ip) in [(2, "127.0.0.1"), (3, "::1")] {
            let socket = SocketAddr::new(ip.parse().unwrap(), port);
            let guest =
                launch(configuration(seed, vec![PeerAddress::new(node.network.name(), socket)])).await;
            let name = guest.network.name();
            node.until(|event| {
                matches!(event, NetworkEvent::Connected { peer, .. } if peer == name).then_some(())
            })
            .await;
        }
        node.network.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_is_found_by_its_host_name() {
    let far = launch(configuration(1, Vec::new())).await;
    let name = far.network.name();
    let port = far.network.listening()[0].port();
    let address = format!("/dns4/localhost/tcp/{port}/p2p/{name}").parse().unwrap();
    let mut near = launch(configuration(2, vec![address])).await;
    near.connected_to(1).await;
}

/// A member that nobody configured is dialled as soon as its address is learnt, and again after it was away.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learnt_member_is_dialled_and_dialled_again() {
    let mut near = launch(configuration(1, Vec::new())).await;
    let far = launch(with_own_port(2, Vec::new())).await;
    let name = far.network.name();
    let listen = far.network.listening().to_vec();
    let endpoints: Vec<Endpoint> = listen.iter().map(|socket| Endpoint::from(*socket)).collect();
    let member = LearntPeer { name, endpoints, is_near: true };
    near.network.learn(vec![LearntPeer { is_near: false, ..member.clone() }]);
    near.network.learn(vec![member]);
    near.connected_to(1).await;
    assert!(near.network.peers()[0].trusted);
    far.network.shutdown().await;
    drop(far);
    near.disconnected(name).await;
    let _again = launch(NetworkConfig { listen, ..configuration(2, Vec::new()) }).await;
    near.connected_to(1).await;
}

#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p2p_3_configured_peers_on_one_address_lose_no_points() {
    let mut crowd = Vec::new();
    for seed in 2..=12 {
        let listen = vec![SocketAddr::from(([127, 0, 0, 2], 0))];
        crowd.push(launch(NetworkConfig { listen, ..configuration(seed, Vec::new()) }).await);
    }
    let mut node =
        launch(configuration(1, crowd.iter().flat_map(|it| it.network.addresses()).collect())).await;
    node.connected_to(crowd.len()).await;
    // One peer's demerit shows when the scores have been computed again.
    node.network.demote(crowd[0].network.name(), Demerit::Invalid);
    until("new scores", async || node.network.peers().iter().any(|peer| peer.standing < 0.0)).await;
    let peers = node.network.peers();
    assert!(peers.iter().all(|peer| peer.score >= peer.standing), "{peers:?}");
}

/// Exchanges the hello and the admission handshake on a direct stream, as a peer without validator keys.
pub(crate) async fn greet(stream: &mut libp2p::Stream, time_limit: Duration) -> Result<(), End> {
    Hello::ours(GENESIS).exchange(stream, time_limit).await?;
    let (_sender, policy) = watch::channel(AdmissionPolicy::default());
    // The name is only needed to check the other side's keys, which these tests ignore.
    handshake::exchange(stream, &policy, GENESIS, PeerName::from_bytes([0; 32]), time_limit).await?;
    Ok(())
}
