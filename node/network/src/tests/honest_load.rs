//! Tests that ordinary load makes no honest node penalise another, and loses no gossip (P2P-3, P2P-5).

use tokio::task::JoinSet;

use super::*;
use crate::config::REQUEST_SLOTS;

/// A server, its metrics, and a client that the server does not trust.
async fn server_and_client(limits: NetworkLimits) -> (Node, Registry, Node) {
    let mut registry = Registry::default();
    let config = NetworkConfig { limits, ..with_short_clocks(1, Vec::new()) };
    let (network, events) = start_for_test(config, &mut registry).await;
    let mut server = Node { network, events };
    let mut client = launch(with_short_clocks(2, server.network.addresses())).await;
    server.connected_to(1).await;
    client.connected_to(1).await;
    (server, registry, client)
}

fn has_penalised(registry: &Registry) -> bool {
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, registry).unwrap();
    text.contains("synod_network_demerits_total{")
}

impl Node {
    async fn request(&mut self) -> (Bytes, Reply) {
        self.until(|event| match event {
            NetworkEvent::Request { data, reply, .. } => Some((data, reply)),
            _ => None,
        })
        .await
    }

    fn start_query(
        &self,
        server: &Node,
        query: &'static [u8],
    ) -> tokio::task::JoinHandle<Result<Bytes, RequestError>> {
        let network = self.network.clone();
        let server = server.network.name();
        tokio::spawn(async move { network.query(server, Subject::Sync, Bytes::from_static(query)).await })
    }
}

#[tokio::test]
async fn p2p_5_abandoned_requests_stay_within_the_peers_slots() {
    let (mut server, registry, client) = server_and_client(NetworkLimits::default()).await;
    let name = server.network.name();
    let subjects = [Subject::Sync, Subject::Pool, Subject::Members, Subject::Readiness, Subject::Seats];
    let mut unanswered = std::collections::VecDeque::new();
    for subject in subjects.into_iter().cycle().take(40) {
        if unanswered.len() == REQUEST_SLOTS - 1 {
            unanswered.pop_front().into_iter().for_each(Reply::refuse);
        }
        tokio::select! {
            response = client.network.request_about(name, subject, Bytes::new()) => panic!("{response:?}"),
            (_, reply) = server.request() => unanswered.push_back(reply),
        }
    }
    // All usable slots are held by requests without a caller, so further requests must wait.
    let mut callers = JoinSet::new();
    for subject in subjects.repeat(4) {
        let network = client.network.clone();
        callers.spawn(async move { network.request_about(name, subject, Bytes::new()).await });
    }
    // A probe in the other direction takes as long as a request needs to arrive.
    server.network.query(client.network.name(), Subject::Probe, Bytes::new()).await.unwrap();
    drop(unanswered);
    let answering = async {
        loop {
            server.request().await.1.send(Bytes::from_static(b"here"));
        }
    };
    let responses = tokio::select! {
        responses = callers.join_all() => responses,
        () = answering => unreachable!(),
    };
    assert_eq!(responses, vec![Ok(Bytes::from_static(b"here")); 20]);
    assert!(!has_penalised(&registry));
}

#[tokio::test]
async fn a3_equal_queries_share_only_a_request_that_is_sent_after_they_began() {
    let (mut server, _, client) = server_and_client(NetworkLimits::default()).await;
    let first = client.start_query(&server, b"height");
    let (_, open) = server.request().await;
    let later = [client.start_query(&server, b"height"), client.start_query(&server, b"height")];
    let different = client.start_query(&server, b"epoch");
    tokio::task::yield_now().await;
    open.send(Bytes::from_static(b"old"));
    assert_eq!(first.await.unwrap().unwrap(), Bytes::from_static(b"old"));

    for expected in ["height", "epoch"].map(Bytes::from) {
        let (query, reply) = server.request().await;
        assert_eq!(query, expected);
        reply.send(query);
    }
    for caller in later {
        assert_eq!(caller.await.unwrap().unwrap(), Bytes::from_static(b"height"));
    }
    assert_eq!(different.await.unwrap().unwrap(), Bytes::from_static(b"epoch"));
}

#[tokio::test]
async fn p2p_5_unanswered_queries_delay_no_download() {
    let (mut server, _, client) = server_and_client(NetworkLimits::default()).await;
    let _callers: Vec<_> = (0..100).map(|_| client.start_query(&server, b"height")).collect();
    let _unanswered = server.request().await;
    let download = client.network.request(server.network.name(), Bytes::from_static(b"blocks"));
    let serving = async {
        let (query, reply) = server.request().await;
        reply.send(query);
    };
    assert_eq!(tokio::join!(download, serving).0.unwrap(), Bytes::from_static(b"blocks"));
}

#[tokio::test]
async fn a_timed_query_does_not_wait_behind_a_shared_one() {
    let (mut server, _, client) = server_and_client(NetworkLimits::default()).await;
    let shared = client.start_query(&server, b"height");
    let (_, open) = server.request().await;
    let timed =
        client.network.query_unshared(server.network.name(), Subject::Sync, Bytes::from_static(b"height"));
    let serving = async { server.request().await.1.send(Bytes::from_static(b"second")) };
    assert_eq!(tokio::join!(timed, serving).0.unwrap(), Bytes::from_static(b"second"));
    open.send(Bytes::from_static(b"first"));
    assert_eq!(shared.await.unwrap().unwrap(), Bytes::from_static(b"first"));
}

#[tokio::test]
async fn p2p_5_a_full_shared_pool_costs_nobody_a_penalty_and_no_member_a_slot() {
    let limits = NetworkLimits { serving: (REQUEST_SLOTS, 0), ..NetworkLimits::default() };
    let (mut server, registry, client) = server_and_client(limits).await;
    assert_eq!(client.start_query(&server, b"height").await.unwrap(), Err(RequestError::Busy));
    assert!(!has_penalised(&registry));

    server.network.learn(vec![LearntPeer {
        name: client.network.name(),
        endpoints: Vec::new(),
        is_near: true,
    }]);
    until("the member is trusted", async || server.network.peers()[0].trusted).await;
    let response = client.start_query(&server, b"height");
    server.request().await.1.send(Bytes::from_static(b"here"));
    assert_eq!(response.await.unwrap().unwrap(), Bytes::from_static(b"here"));
}

#[tokio::test]
async fn p2p_5_a_member_that_exceeds_its_limits_is_turned_away_without_a_penalty() {
    let limits = NetworkLimits { serving: (0, 32), ..NetworkLimits::default() };
    let (server, registry, client) = server_and_client(limits).await;
    server.network.learn(vec![LearntPeer {
        name: client.network.name(),
        endpoints: Vec::new(),
        is_near: true,
    }]);
    until("the member is trusted", async || server.network.peers()[0].trusted).await;
    assert_eq!(client.start_query(&server, b"height").await.unwrap(), Err(RequestError::Busy));
    assert!(!has_penalised(&registry));
}

#[tokio::test]
async fn p2p_5_the_requests_that_pile_up_during_a_pause_cost_no_penalty_but_a_flood_does() {
    let limits = NetworkLimits { serving: (0, 32), ..NetworkLimits::default() };
    let (server, registry, client) = server_and_client(limits).await;
    for _ in 0..REQUEST_SLOTS {
        assert_eq!(client.start_query(&server, b"height").await.unwrap(), Err(RequestError::Busy));
    }
    assert!(!has_penalised(&registry));
    let flood = async {
        while !has_penalised(&registry) {
            assert_eq!(client.start_query(&server, b"height").await.unwrap(), Err(RequestError::Busy));
        }
    };
    timeout(DEADLINE, flood).await.unwrap();
}
