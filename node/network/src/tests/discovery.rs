//! Tests of peer exchange, and of the genesis download for joining nodes.

use synod_types::Height;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

async fn node(seed: u8, peers: Vec<PeerAddress>, learns: bool) -> (Node, watch::Receiver<Vec<u8>>) {
    let node = launch(configuration(seed, peers)).await;
    let (stored, book) = watch::channel(Vec::new());
    node.network.allow_discovery(learns);
    tokio::spawn(node.network.clone().discover(AddressBook::default(), Vec::new(), stored));
    (node, book)
}

#[tokio::test]
async fn peers_of_one_node_connect_to_each_other_as_untrusted_unless_discovery_is_off() {
    let (founder, mut stored) = node(1, Vec::new(), true).await;
    let (mut apart, _) = node(2, founder.network.addresses(), false).await;
    apart.connected_to(1).await;
    let (mut one, _) = node(3, founder.network.addresses(), true).await;
    let (other, _) = node(4, founder.network.addresses(), true).await;
    one.connected_to(2).await;
    assert!(one.network.peers().iter().all(|peer| peer.trusted == (peer.name == founder.network.name())));
    let mut both = [one.network.addresses(), other.network.addresses()].concat();
    both.sort();
    let has_both = |bytes: &Vec<u8>| {
        AddressBook::from_bytes(bytes, GENESIS).is_some_and(|book| book.reachable() == both)
    };
    timeout(DEADLINE, stored.wait_for(has_both)).await.unwrap().unwrap();
    assert_eq!((apart.network.peers().len(), apart.network.reached_from()), (1, None));
    let mut reached_from = one.network.0.reached_from.clone();
    timeout(DEADLINE, reached_from.wait_for(|scope| *scope == Some(Scope::Loopback))).await.unwrap().unwrap();

    // A closed network tells no addresses, even to a listed node.
    let list = Allowlist { nodes: [one.network.name()].into(), ..Allowlist::default() };
    founder.network.admit(synod_types::Epoch(1), Some(list));
    assert!(one.network.request_about(founder.network.name(), Subject::Peers, Bytes::new()).await.is_err());
}

#[tokio::test]
async fn a_configured_peer_is_found_at_a_learnt_address() {
    let (founder, _) = node(1, Vec::new(), true).await;
    let (friend, _) = node(2, founder.network.addresses(), true).await;
    // The founder's old address accepts connections and stays silent.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut configured = friend.network.addresses();
    configured.push(PeerAddress::new(founder.network.name(), silent.local_addr().unwrap()));
    let mut behind_nat = launch(NetworkConfig { listen: Vec::new(), ..configuration(3, configured) }).await;
    behind_nat.network.allow_discovery(true);
    tokio::spawn(behind_nat.network.clone().discover(
        AddressBook::default(),
        Vec::new(),
        watch::Sender::default(),
    ));
    behind_nat.connected_to(2).await;
}

/// A proxy that delays the target's data, as a long distance does.
async fn slow_route_to(target: std::net::SocketAddr) -> std::net::SocketAddr {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_target, mut to_target) =
                tokio::net::TcpStream::connect(target).await.unwrap().into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_target).await });
            tokio::spawn(async move {
                let mut buffer = vec![0; 65_536];
                while let Ok(length @ 1..) = from_target.read(&mut buffer).await {
                    tokio::time::sleep(Duration::from_millis(30)).await;
                    if to_client.write_all(&buffer[..length]).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    address
}

#[tokio::test]
async fn a_peer_with_two_working_addresses_gets_one_connection() {
    let reserved = vec![configuration(2, Vec::new()).key.name()];
    let mut founder = launch(NetworkConfig { reserved, ..configuration(1, Vec::new()) }).await;
    let mut addresses = Vec::new();
    for _ in 0..2 {
        addresses.push(PeerAddress::new(
            founder.network.name(),
            slow_route_to(founder.network.listening()[0]).await,
        ));
    }
    let mut friend = launch(configuration(2, addresses)).await;
    friend.connected_to(1).await;
    founder.connected_to(1).await;
    assert_eq!(founder.network.links()[0].health.replaced, 0);
}

#[tokio::test]
async fn another_node_at_an_old_address_does_not_hide_the_new_address() {
    let founder = launch(configuration(1, Vec::new())).await;
    let neighbour = launch(configuration(2, Vec::new())).await;
    let sockets = [neighbour.network.listening()[0], slow_route_to(founder.network.listening()[0]).await];
    let addresses = sockets.map(|socket| PeerAddress::new(founder.network.name(), socket));
    launch(configuration(3, addresses.to_vec())).await.connected_to(1).await;
}

#[tokio::test]
async fn a_long_genesis_arrives_whole_and_a_wrong_or_endless_one_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let network = launch(configuration(1, Vec::new())).await;
    let content: Vec<u8> = (0..131_072_u32).flat_map(u32::to_be_bytes).collect();
    std::fs::write(&file, &content).unwrap();
    tokio::spawn(network.network.clone().serve_genesis(file.path().to_owned(), || Height(7)));
    let invitation = Invitation { genesis: GENESIS, peers: network.network.addresses() };
    let fetch = |seed, limit, is_right: bool| {
        invitation.fetch_genesis(NetworkKey::from_bytes([seed; 32]), limit, move |file| {
            is_right.then(|| file.to_vec())
        })
    };
    assert!(fetch(2, content.len(), true).await.unwrap() == (content.clone(), Height(7)));
    for refused in [fetch(3, content.len(), false).await, fetch(4, 1_000, true).await] {
        let Err(FetchError::Peers(problems)) = refused else { panic!("the file was taken") };
        assert_eq!(problems[&network.network.name()], PeerProblem::OtherGenesis);
    }
}

#[tokio::test]
async fn the_node_that_took_over_a_configured_address_becomes_an_untrusted_peer() {
    let (successor, _) = node(1, Vec::new(), true).await;
    let gone = configuration(2, Vec::new()).key.name();
    let (mut laptop, _) = node(3, vec![PeerAddress::new(gone, successor.network.listening()[0])], true).await;
    laptop.connected_to(1).await;
    let peers = laptop.network.peers();
    assert_eq!((peers[0].name, peers[0].trusted), (successor.network.name(), false));
}

#[tokio::test]
async fn the_genesis_comes_from_the_node_that_took_over_the_inviters_address() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, b"genesis").unwrap();
    let successor = launch(configuration(1, Vec::new())).await;
    tokio::spawn(successor.network.clone().serve_genesis(file.path().to_owned(), || Height(7)));
    let gone = configuration(2, Vec::new()).key.name();
    let peers = vec![PeerAddress::new(gone, successor.network.listening()[0])];
    let invitation = Invitation { genesis: GENESIS, peers };
    let fetched = invitation.fetch_genesis(NetworkKey::from_bytes([3; 32]), 100, |file| Some(file.to_vec()));
    assert_eq!(fetched.await.unwrap().0, b"genesis");
}
