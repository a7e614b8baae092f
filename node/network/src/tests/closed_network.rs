//! Tests of closed networks. Node `n` derives its network key and its validator key from the seed `n`.

use std::assert_matches;

use synod_types::{Epoch, SecretKey};

use super::*;
use crate::{AdmissionPolicy, Allowlist, KeyProof};

fn name(seed: u8) -> PeerName {
    NetworkKey::from_bytes([seed; 32]).name()
}

fn validator(seed: u8) -> SecretKey {
    SecretKey::from_seed(&[100 + seed; 32])
}

fn allowlist(members: &[u8], nodes: &[u8]) -> Option<Allowlist> {
    let keys = members.iter().map(|seed| validator(*seed).public()).collect();
    Some(Allowlist { keys, nodes: nodes.iter().copied().map(name).collect() })
}

async fn node(seed: u8, epoch: u64, list: Option<Allowlist>, dials: &[&Node]) -> Node {
    let policy = AdmissionPolicy {
        epoch: Epoch(epoch),
        guests: list,
        pass: KeyProof::new(GENESIS, name(seed), &[validator(seed)]),
    };
    let peers = dials.iter().flat_map(|node| node.network.addresses()).collect();
    launch(NetworkConfig { door: policy, ..configuration(seed, peers) }).await
}

impl Node {
    /// A refusal is no event, because the peer never was connected.
    async fn wait_until_refused(&self) {
        let is_refused = async || self.network.links().iter().any(|link| link.health.has_refused);
        until("a refusal", is_refused).await;
        assert!(self.network.peers().is_empty());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_and_listed_nodes_get_in_and_a_denied_node_is_dropped() {
    let mut member = node(1, 0, allowlist(&[1, 2], &[3]), &[]).await;
    let mut other = node(2, 0, allowlist(&[1, 2], &[3]), &[&member]).await;
    let mut listed = node(3, 0, allowlist(&[1, 2], &[3]), &[&member]).await;
    // Neither an open policy of its own nor a member's proof helps a stranger.
    let pass = KeyProof::new(GENESIS, name(2), &[validator(2)]);
    let policy = AdmissionPolicy { pass, ..AdmissionPolicy::default() };
    let stranger =
        launch(NetworkConfig { door: policy, ..configuration(4, member.network.addresses()) }).await;
    stranger.wait_until_refused().await;
    member.connected_to(2).await;
    for hearer in [&mut other, &mut listed] {
        hearer.connected_to(1).await;
    }
    member.network.gossip(Topic::Transactions, Bytes::from_static(b"batch")).unwrap();
    for hearer in [&mut other, &mut listed] {
        assert_eq!(hearer.gossip().await.2, Bytes::from_static(b"batch"));
    }

    member.network.admit(Epoch(1), allowlist(&[1, 2], &[]));
    member.disconnected(name(3)).await;
    listed.wait_until_refused().await;
    assert!(member.network.is_connected(name(2)));
    member.network.admit(Epoch(2), None);
    listed.connected_to(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_an_old_list_fetches_from_an_unknown_peer_and_gives_it_nothing() {
    let mut ahead = node(5, 3, allowlist(&[5], &[1]), &[]).await;
    let mut behind = node(1, 0, allowlist(&[2], &[1]), &[&ahead]).await;
    ahead.connected_to(1).await;
    behind.connected_to(1).await;
    assert!(behind.network.is_sync_only(name(5)));

    let query = Bytes::from_static(b"blocks");
    assert!(ahead.network.request(name(1), query.clone()).await.is_err());
    assert!(behind.network.request_about(name(5), Subject::Pool, query.clone()).await.is_err());
    ahead.network.gossip(Topic::Transactions, Bytes::from_static(b"in")).unwrap();
    behind.network.gossip(Topic::Transactions, Bytes::from_static(b"out")).unwrap();
    assert!(!behind.network.send(name(5), Class::Vote, Bytes::from_static(b"vote")));
    assert!(behind.network.send_to_any(name(5), Class::Vote, Bytes::from_static(b"where")));
    assert_matches!(ahead.event().await, NetworkEvent::Message { data, .. } if data == b"where"[..]);
    let serving = async {
        let NetworkEvent::Request { reply, .. } = ahead.event().await else {
            panic!("gossip reached the sync-only peer")
        };
        reply.send(Bytes::from_static(b"here"));
    };
    let (answer, ()) = tokio::join!(behind.network.request(name(5), query), serving);
    assert_eq!(answer.unwrap(), Bytes::from_static(b"here"));

    // Once it has caught up, it knows the peer. No gossip and no request of the sync-only peer has reached it.
    behind.network.admit(Epoch(3), allowlist(&[5], &[1]));
    assert_matches!(behind.event().await, NetworkEvent::Disconnected { .. });
    behind.connected_to(1).await;
    assert!(!behind.network.is_sync_only(name(5)));
}
