//! Attacks on gossip: control messages that once crashed nodes, floods of subscriptions, invalid content
//! (P2P-1 to P2P-3).
//!
//! The messages are encoded by hand, since libp2p would not send them.

use super::*;
use crate::config::MIB;
use crate::{GossipId, Verdict};
use libp2p::futures::AsyncWriteExt;

const MESHSUB: &str = "/meshsub/1.1.0";

pub(super) fn varint(buffer: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        buffer.push(number as u8 | 0x80);
        number >>= 7;
    }
    buffer.push(number as u8);
}

/// A length-delimited protobuf field.
pub(super) fn field(number: u64, content: &[u8]) -> Vec<u8> {
    let mut buffer = Vec::new();
    varint(&mut buffer, number << 3 | 2);
    varint(&mut buffer, content.len() as u64);
    buffer.extend_from_slice(content);
    buffer
}

/// A varint protobuf field.
pub(super) fn number_field(number: u64, value: u64) -> Vec<u8> {
    let mut buffer = Vec::new();
    varint(&mut buffer, number << 3);
    varint(&mut buffer, value);
    buffer
}

pub(super) fn subscribe(topic: &str, subscribe: bool) -> Vec<u8> {
    field(1, &[number_field(1, subscribe.into()), field(2, topic.as_bytes())].concat())
}

pub(super) fn publish(topic: &str, data: &[u8]) -> Vec<u8> {
    field(2, &[field(2, data), field(4, topic.as_bytes())].concat())
}

pub(super) fn graft(topic: &str) -> Vec<u8> {
    field(3, &field(3, &field(1, topic.as_bytes())))
}

pub(super) fn prune(topic: &str, backoff: u64) -> Vec<u8> {
    field(3, &field(4, &[field(1, topic.as_bytes()), number_field(3, backoff)].concat()))
}

pub(super) fn ihave(topic: &str, ids: &[[u8; 32]]) -> Vec<u8> {
    let ids = ids.iter().flat_map(|id| field(2, id));
    field(3, &field(1, &field(1, topic.as_bytes()).into_iter().chain(ids).collect::<Vec<_>>()))
}

pub(super) fn iwant(ids: &[[u8; 32]]) -> Vec<u8> {
    field(3, &field(2, &ids.iter().flat_map(|id| field(1, id)).collect::<Vec<_>>()))
}

/// An attacker that has joined and holds a raw gossip stream.
struct RawGossiper {
    attacker: Attacker,
    /// Keeps the session alive.
    _direct: Stream,
    gossip: Stream,
}

impl RawGossiper {
    async fn joined(victim: &mut Victim) -> Self {
        let (mut attacker, direct) = Attacker::joined(victim, MESHSUB).await;
        let gossip = attacker.open().await.unwrap();
        Self { attacker, _direct: direct, gossip }
    }

    /// Sends one message. Returns whether the stream still accepts it.
    async fn rpc(&mut self, content: &[u8]) -> bool {
        let mut buffer = Vec::new();
        varint(&mut buffer, content.len() as u64);
        buffer.extend_from_slice(content);
        let stream = &mut self.gossip;
        let work = async { stream.write_all(&buffer).await.is_ok() && stream.flush().await.is_ok() };
        self.attacker.drive_swarm_during(work).await
    }
}

pub(super) fn topic(topic: Topic) -> String {
    topic.topic(&GENESIS).hash().into_string()
}

#[tokio::test]
async fn p2p_1_prune_with_an_endless_backoff_does_not_crash() {
    let mut victim = Victim::with_short_clocks().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    for name in Topic::ALL.map(topic) {
        for backoff in [u64::MAX, u64::MAX / 2, i64::MAX as u64, 1 << 40, 0] {
            assert!(raw.rpc(&graft(&name)).await);
            assert!(raw.rpc(&prune(&name, backoff)).await);
        }
    }
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
}

#[tokio::test]
async fn p2p_1_grafts_to_a_hundred_thousand_topics_leave_nothing_behind() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::with_short_clocks().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let mut next = 0;
    while next < 100_000 {
        let grafts: Vec<u8> =
            (next..next + 400).flat_map(|number| graft(&format!("/topic/{number}"))).collect();
        next += 400;
        if !raw.rpc(&grafts).await {
            break;
        }
    }
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[tokio::test]
async fn p2p_1_a_flood_of_grafts_leaves_memory_bounded_and_honest_peers_served() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::with_short_clocks().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let grafts: Vec<u8> = (0..100_000).flat_map(|number| graft(&format!("/topic/{number}"))).collect();
    raw.rpc(&grafts).await;
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[tokio::test]
async fn p2p_1_a_flood_of_subscriptions_is_filtered() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::with_short_clocks().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let ours = topic(Topic::Blocks);
    for round in 0..300 {
        let flood: Vec<u8> = (0..300)
            .flat_map(|number| subscribe(&format!("/topic/{}", round * 300 + number), true))
            .collect();
        let flapping: Vec<u8> = [true, false, true].iter().flat_map(|now| subscribe(&ours, *now)).collect();
        if !(raw.rpc(&flood).await && raw.rpc(&flapping).await) {
            break;
        }
    }
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[tokio::test]
async fn p2p_1_floods_of_ihave_and_iwant_are_bounded() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::with_short_clocks().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let blocks = topic(Topic::Blocks);
    let mut rng = Rng(0xfeed);
    for _ in 0..300 {
        let ids: Vec<[u8; 32]> = (0..400).map(|_| std::array::from_fn(|_| rng.roll() as u8)).collect();
        if !(raw.rpc(&ihave(&blocks, &ids)).await && raw.rpc(&iwant(&ids)).await) {
            break;
        }
    }
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[tokio::test]
async fn p2p_2_gossip_continues_after_the_largest_honest_advertisement() {
    let mut victim = Victim::new().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let transactions = topic(Topic::Transactions);
    let ids = [[7; 32]; crate::gossip::IDS_SENT];
    for frame in [ihave(&transactions, &ids), iwant(&ids), publish(&transactions, b"later")] {
        assert!(raw.rpc(&frame).await);
    }
    match raw.attacker.drive_swarm_during(victim.event()).await {
        NetworkEvent::Gossip { data, .. } => assert_eq!(&data[..], b"later"),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn p2p_13_a_connection_whose_gossip_stream_has_failed_is_closed_without_a_ban() {
    let mut victim = Victim::new().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    raw.rpc(&ihave(&topic(Topic::Transactions), &vec![[7; 32]; 6_000])).await;
    raw.attacker.wait_until_dropped().await;
    assert_eq!(victim.metric_value("dropped_total{class=\"gossip\",reason=\"stream_failed\"}"), 1);
    assert!(raw.attacker.try_reconnect(victim.address()).await);
    victim.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn p2p_2_and_3_a_peer_that_gossips_invalid_messages_is_disconnected() {
    let mut victim = Victim::new().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let culprit = PeerName::of(raw.attacker.swarm.local_peer_id()).unwrap();
    let mut ids = Vec::new();
    for number in 0..3_u8 {
        assert!(raw.rpc(&publish(&topic(Topic::Blocks), &[number; 100])).await);
        let id: GossipId = loop {
            if let NetworkEvent::Gossip { id, from, .. } =
                raw.attacker.drive_swarm_during(victim.event()).await
            {
                assert_eq!(from, culprit);
                break id;
            }
        };
        ids.push(id);
    }
    // Two verdicts may be enough to drop the peer, so none is given before all messages are here.
    for id in ids {
        victim.network.report(id, Verdict::Reject);
    }
    raw.attacker.wait_until_dropped().await;
    assert_eq!(victim.metric_value("refused_total{reason=\"score\"}"), 1);
    assert_eq!(victim.metric_value("gossip_verdicts_total{topic=\"gossip_blocks\",verdict=\"reject\"}"), 3);
    victim.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn p2p_2_a_message_beyond_its_topics_cap_never_reaches_the_node() {
    let mut victim = Victim::new().await;
    let mut raw = RawGossiper::joined(&mut victim).await;
    let transactions = topic(Topic::Transactions);
    let blocks = topic(Topic::Blocks);
    assert!(raw.rpc(&publish(&transactions, &vec![1; Topic::Transactions.limit() + 2000])).await);
    assert!(raw.rpc(&publish("/synod/other/block/1", &[2; 100])).await);
    assert!(raw.rpc(&publish(&blocks, &[3; 100])).await);
    loop {
        if let NetworkEvent::Gossip { data, .. } = raw.attacker.drive_swarm_during(victim.event()).await {
            // The two earlier messages would have arrived first.
            break assert_eq!(&data[..], [3; 100]);
        }
    }
}

/// The victim keeps working, whatever bytes arrive as gossip.
#[tokio::test]
async fn s_n4_hostile_bytes_as_gossip_do_no_harm() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::with_short_clocks().await;
    let mut rng = Rng(0xace);
    let mut raw = RawGossiper::joined(&mut victim).await;
    for _ in 0..200 {
        let mut bytes = rng.bytes(200);
        if rng.roll().is_multiple_of(2) {
            // Half of them are valid messages with one flipped bit.
            let mut lawful = publish(&topic(Topic::Transactions), &bytes);
            let at = rng.roll() as usize % lawful.len();
            lawful[at] ^= 1 << (rng.roll() % 8);
            bytes = lawful;
        }
        if !raw.rpc(&bytes).await {
            // The victim closed the stream or dropped the peer. An attacker would return with another name.
            raw = RawGossiper::joined(&mut victim).await;
        }
    }
    let RawGossiper { mut attacker, .. } = raw;
    attacker.drive_swarm_during(victim.assert_serves_honest_peer()).await;
    assert_memory_growth_at_most(before, 64 * MIB);
}
