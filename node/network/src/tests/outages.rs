//! Tests peers that vanish, lack gossip, or are slow (P2P-13).

use std::assert_matches;

use super::*;
use crate::config::{KIB, MIB};
use crate::frame;
use crate::multiplexer::Multiplexer;
use crate::streams::{Names, StreamEvent, Streams};
use libp2p::futures::StreamExt;
use libp2p::swarm::SwarmEvent;
use libp2p::{SwarmBuilder, noise, tcp};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_restarts_elsewhere_gets_votes_and_gossip_beside_its_dead_connection() {
    let mut staying = launch(configuration(1, Vec::new())).await;
    let (address, wire) = proxy(staying.network.listening()[0]).await;
    let mut lost = launch(configuration(2, vec![PeerAddress::new(staying.network.name(), address)])).await;
    let name = lost.network.name();
    lost.connected_to(1).await;
    staying.connected_to(1).await;
    wire.send_replace(Wire::Stalled);
    drop(lost);
    staying.network.send(name, Class::Block, vec![0; 8 * MIB].into());

    let mut moved = launch(with_short_clocks(2, staying.network.addresses())).await;
    staying.disconnected(name).await;
    staying.connected_to(1).await;
    moved.connected_to(1).await;
    staying.network.send(name, Class::Vote, Bytes::from_static(b"vote"));
    assert_eq!(&moved.message().await.1[..], b"vote");
    moved.network.gossip(Topic::Blocks, Bytes::from_static(b"block")).unwrap();
    assert_eq!(&staying.gossip().await.2[..], b"block");
}

/// Connects a peer that does not run gossipsub, and that sends one vote.
fn connect_without_gossip(to: &Network) {
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::new(), noise::Config::new, Multiplexer::new)
        .unwrap()
        .with_behaviour(|_| Streams::new(Names::of(&GENESIS)))
        .unwrap()
        .build();
    swarm.dial(to.addresses()[0].endpoint.multiaddr()).unwrap();
    tokio::spawn(async move {
        let mut open_streams = Vec::new();
        while let Some(event) = swarm.next().await {
            if let SwarmEvent::Behaviour(StreamEvent::Direct { mut stream, .. }) = event {
                greet(&mut stream, DEADLINE).await.unwrap();
                frame::write(&mut stream, b"\0\0\0\x04vote", DEADLINE).await.unwrap();
                open_streams.push(stream);
            }
        }
    });
}

async fn launch_with_gossip_deadline(without_gossip: Duration) -> Node {
    let clocks = Timeouts { subscriptions: Duration::ZERO, without_gossip, ..without_deadlines(false) };
    let mut registry = Registry::default();
    let starting = start_with(configuration(1, Vec::new()), &mut registry, Lookup::system(), clocks);
    let (network, events) = Box::pin(starting).await.unwrap();
    Node { network, events }
}

#[tokio::test]
async fn votes_arrive_from_a_peer_that_never_subscribes_to_gossip() {
    let mut node = launch_with_gossip_deadline(2 * DEADLINE).await;
    connect_without_gossip(&node.network);
    assert_eq!(&node.message().await.1[..], b"vote");
}

#[tokio::test]
async fn a_connection_that_stays_without_gossip_is_closed() {
    let mut node = launch_with_gossip_deadline(Duration::ZERO).await;
    connect_without_gossip(&node.network);
    assert_matches!(node.event().await, NetworkEvent::Connected { .. });
    node.until(|event| matches!(event, NetworkEvent::Disconnected { .. }).then_some(())).await;
}

#[tokio::test]
async fn timeouts_do_not_ban_a_configured_peer() {
    let mut nodes = mesh(2).await;
    for _ in 0..100 {
        nodes[1].network.demote(nodes[0].network.name(), Demerit::Slow);
    }
    // The driver handles commands in order, so a ban would come before this gossip.
    nodes[1].network.gossip(Topic::Blocks, Bytes::from_static(b"block")).unwrap();
    assert_matches!(nodes[0].event().await, NetworkEvent::Gossip { .. });
}

/// Relays one connection, with at most 320 KiB per second from `target`.
async fn slow_proxy(target: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut from_client, mut to_client) = listener.accept().await.unwrap().0.into_split();
        let (mut from_target, mut to_target) = TcpStream::connect(target).await.unwrap().into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_target).await });
        let mut buffer = vec![0; 16 * KIB];
        while let Ok(length @ 1..) = from_target.read(&mut buffer).await {
            to_client.write_all(&buffer[..length]).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    address
}

#[tokio::test]
async fn a_download_that_makes_progress_outlasts_the_request_timeout() {
    let mut server = launch(configuration(1, Vec::new())).await;
    let name = server.network.name();
    let address = slow_proxy(server.network.listening()[0]).await;
    let mut client = launch(configuration(2, vec![PeerAddress::new(name, address)])).await;
    client.connected_to(1).await;
    server.connected_to(1).await;
    let begun = Instant::now();
    let download = tokio::spawn(async move { client.network.request(name, Bytes::new()).await });
    let NetworkEvent::Request { reply, .. } = server.event().await else { panic!("expected the request") };
    reply.send(vec![7; 4 * MIB].into());
    assert_eq!(download.await.unwrap().unwrap().len(), 4 * MIB);
    assert!(begun.elapsed() > NetworkLimits::default().request_timeout);
}

#[tokio::test]
async fn a_download_passes_over_a_slow_peer_and_keeps_it_in_reserve() {
    let mut slow = launch(configuration(1, Vec::new())).await;
    let mut fast = launch(configuration(2, Vec::new())).await;
    let names = vec![slow.network.name(), fast.network.name()];
    let mut addresses = fast.network.addresses();
    addresses.push(PeerAddress::new(names[0], slow_proxy(slow.network.listening()[0]).await));
    let mut client = launch(configuration(3, addresses)).await;
    client.connected_to(2).await;
    for server in [&mut slow, &mut fast] {
        server.connected_to(1).await;
    }
    let mut download = client.network.download(names.clone(), Subject::Sync, |_| Bytes::new());
    let serve = async {
        for server in [&mut slow, &mut fast] {
            let NetworkEvent::Request { reply, .. } = server.event().await else {
                panic!("expected the request")
            };
            reply.send(vec![7; 7 * MIB].into());
        }
    };
    let (first, ()) = tokio::join!(download.next(), serve);
    let (peer, response) = first.unwrap();
    assert_eq!((peer, response.unwrap().len()), (names[1], 7 * MIB));

    slow.network.shutdown().await;
    let (peer, response) = download.next().await.unwrap();
    assert_eq!(peer, names[0]);
    assert_ne!(response.unwrap_err(), RequestError::TimedOut, "a request ends with its connection");
    assert!(download.next().await.is_none());
}
