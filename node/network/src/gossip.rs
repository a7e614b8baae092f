//! The gossipsub configuration (P2P-2, P2P-3), which overrides the libp2p defaults that do not suit Synod.
//!
//! Messages carry no author, sequence number or signature. A message's id is the SHA-256 of its topic and
//! data, so an attacker can neither give the same content several ids nor suppress a message by taking its
//! id. A message is relayed only after the node has validated it.
//!
//! Peer scores consist almost entirely of penalties:
//!
//! - Time in the mesh and first deliveries earn at most [`EARNED_CAP`]. With more credit, a peer could afford
//!   many invalid messages.
//! - Delivery quotas are off, because the topics are often idle.
//! - Invalid messages cost 20 times the square of their number.
//! - Full send queues (libp2p's "slow peer") cost nothing, because on a busy machine they say more about this
//!   node than about the peer.
//! - A peer that keeps advertising messages without delivering them has its advertisements ignored, but is never
//!   banned for that. Honest peers fail to deliver too, when a queue overflows or a link is slow.

use super::config::{KIB, Timeouts, VERDICT_TIME};
use super::kind::{OUT, Topic};
use super::throttle::{Gossip, TopicFilter};
use alloy_primitives::B256;
use libp2p::gossipsub::{
    Config, ConfigBuilder, MaxCountSubscriptionFilter, Message, MessageAuthenticity, MessageId,
    MetricsConfig, PeerScoreParams, PeerScoreThresholds, TopicScoreParams, ValidationMode,
    WhitelistSubscriptionFilter,
};
use prometheus_client::registry::Registry;
use std::time::Duration;
use synod_types::hash::sha256;

/// The highest peer score that good behaviour can earn.
const EARNED_CAP: f64 = 5.0;
/// The bytes that libp2p adds to a message's data: tags, lengths, the topic's name.
const ENVELOPE: usize = KIB;
/// The maximum number of gossip messages queued for one peer. Messages expire within seconds, so only a peer
/// that stops reading reaches the limit.
const QUEUE: usize = 256;
/// The maximum number of message ids that the node advertises or requests at once. A peer penalises advertised messages
/// that do not arrive, so they must fit into the queue together with the relayed ones.
pub(super) const IDS_SENT: usize = QUEUE / 2;
/// The time within which a peer must deliver an advertised message that the node has requested.
const DELIVERY_TIME: Duration = Duration::from_secs(3);

/// Creates the gossipsub behaviour and subscribes it to every topic.
pub(super) fn gossip(genesis: &B256, testnet: bool, registry: &mut Registry) -> Result<Gossip, String> {
    let filter = MaxCountSubscriptionFilter {
        filter: WhitelistSubscriptionFilter(Topic::ALL.map(|topic| topic.topic(genesis).hash()).into()),
        max_subscribed_topics: Topic::ALL.len(),
        max_subscriptions_per_request: 2 * Topic::ALL.len(),
    };
    let config = configuration(genesis, testnet)?;
    let mut gossip = Gossip::new_with_subscription_filter_and_transform(
        MessageAuthenticity::Anonymous,
        config,
        filter,
        TopicFilter::new(genesis),
    )?
    .with_metrics(registry.sub_registry_with_prefix("gossipsub"), MetricsConfig::default());
    gossip.with_peer_score(peer_score_params(genesis, Timeouts::of(testnet)), thresholds())?;
    for topic in Topic::ALL {
        gossip.subscribe(&topic.topic(genesis)).map_err(|error| error.to_string())?;
    }
    Ok(gossip)
}

/// Returns a message's id, the SHA-256 of its topic and data. The topic is length-prefixed, so that different
/// pairs never hash the same bytes.
pub(super) fn content_id(topic: &str, data: &[u8]) -> [u8; 32] {
    sha256(&[&(topic.len() as u64).to_be_bytes(), topic.as_bytes(), data]).0
}

fn configuration(genesis: &B256, testnet: bool) -> Result<Config, String> {
    let clocks = Timeouts::of(testnet);
    let beats = VERDICT_TIME.as_millis().div_ceil(clocks.heartbeat.as_millis());
    let largest = Topic::ALL.map(Topic::limit).into_iter().max().unwrap_or(0);
    let mut config = ConfigBuilder::default();
    config
        .validation_mode(ValidationMode::Anonymous)
        .validate_messages()
        .message_id_fn(|message: &Message| MessageId::new(&content_id(message.topic.as_str(), &message.data)))
        .heartbeat_initial_delay(clocks.first_heartbeat)
        .heartbeat_interval(clocks.heartbeat)
        .history_length(usize::try_from(beats).unwrap_or(usize::MAX))
        .prune_backoff(clocks.prune)
        .unsubscribe_backoff(clocks.prune.min(Duration::from_secs(10)))
        .graft_flood_threshold(clocks.prune / 2)
        // Longer than any message travels. If a message comes later still, the node knows it and ignores it.
        .duplicate_cache_time(Duration::from_secs(30))
        .flood_publish(true)
        // A network of four has three peers to mesh with: a higher minimum would never be met.
        .mesh_n_low(if testnet { 2 } else { 4 })
        .mesh_n(6)
        .mesh_n_high(12)
        .mesh_outbound_min(if testnet { 1 } else { 2 })
        // A frame may hold several messages, and libp2p also counts the bytes after a message in the buffer.
        .max_transmit_size(largest + 64 * KIB)
        .max_publish_messages(64)
        .max_control_messages_sent(IDS_SENT)
        .iwant_followup_time(DELIVERY_TIME)
        .connection_handler_queue_len(QUEUE);
    for topic in Topic::ALL {
        config.max_transmit_size_for_topic(topic.limit() + ENVELOPE, topic.topic(genesis).hash());
    }
    config.build().map_err(|error| error.to_string())
}

fn thresholds() -> PeerScoreThresholds {
    PeerScoreThresholds {
        gossip_threshold: -10.0,
        publish_threshold: -50.0,
        graylist_threshold: OUT,
        // Peer exchange is off: no score reaches this threshold.
        accept_px_threshold: 1e9,
        opportunistic_graft_threshold: 1.0,
    }
}

/// Returns the largest number of requested messages that one peer can owe the node.
fn max_undelivered_messages(clocks: Timeouts) -> f64 {
    let heartbeats = DELIVERY_TIME.div_duration_f64(clocks.heartbeat).ceil() + 2.0;
    IDS_SENT as f64 * heartbeats
}

fn peer_score_params(genesis: &B256, clocks: Timeouts) -> PeerScoreParams {
    let undelivered = max_undelivered_messages(clocks);
    let topic = TopicScoreParams {
        topic_weight: 1.0,
        time_in_mesh_weight: 0.01,
        time_in_mesh_quantum: Duration::from_secs(1),
        time_in_mesh_cap: 100.0,
        first_message_deliveries_weight: 0.1,
        first_message_deliveries_decay: 0.9,
        first_message_deliveries_cap: 20.0,
        mesh_message_deliveries_weight: 0.0,
        mesh_message_deliveries_decay: 0.5,
        mesh_message_deliveries_cap: 1.0,
        mesh_message_deliveries_threshold: 1.0,
        mesh_message_deliveries_window: Duration::from_millis(10),
        mesh_message_deliveries_activation: Duration::from_secs(5),
        mesh_failure_penalty_weight: 0.0,
        mesh_failure_penalty_decay: 0.5,
        invalid_message_deliveries_weight: -20.0,
        invalid_message_deliveries_decay: 0.98,
    };
    PeerScoreParams {
        topics: Topic::ALL.map(|name| (name.topic(genesis).hash(), topic.clone())).into(),
        topic_score_cap: EARNED_CAP,
        app_specific_weight: 1.0,
        // Members and configured peers may share an address, and libp2p cannot exempt individual peers.
        // Untrusted peers need no penalty, because the gate admits only a few of them per subnet.
        ip_colocation_factor_weight: 0.0,
        ip_colocation_factor_threshold: 1.0,
        ip_colocation_factor_whitelist: Default::default(),
        // Every undelivered message counts, and the count is squared. Below the gossip threshold, the node requests
        // nothing more from the peer. The messages that the peer then still owes cannot reach the next threshold.
        behaviour_penalty_weight: -(3.0 / undelivered).powi(2),
        behaviour_penalty_threshold: undelivered / 2.0,
        behaviour_penalty_decay: 0.9,
        decay_interval: Duration::from_secs(1),
        decay_to_zero: 0.01,
        // Peer ids cost nothing to create, and remembering departed peers costs memory. Keep their scores
        // only as long as a ban lasts.
        retain_score: clocks.ban,
        slow_peer_weight: 0.0,
        slow_peer_threshold: 0.0,
        slow_peer_decay: 0.2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p2p_2_and_3_both_configurations_are_ones_that_libp2p_accepts() {
        for testnet in [true, false] {
            gossip(&B256::repeat_byte(1), testnet, &mut Registry::default()).unwrap();
        }
    }

    #[test]
    fn p2p_3_undelivered_messages_end_a_peers_advertisements_but_not_its_gossip() {
        for clocks in [true, false].map(Timeouts::of) {
            let scores = peer_score_params(&B256::ZERO, clocks);
            let score_at = |count: f64| {
                let excess = (count - scores.behaviour_penalty_threshold).max(0.0);
                excess * excess * scores.behaviour_penalty_weight
            };
            let per_second = IDS_SENT as f64 / clocks.heartbeat.as_secs_f64();
            let sustained = per_second / (1.0 - scores.behaviour_penalty_decay);
            let is_ignored = |count: &f64| EARNED_CAP + score_at(*count) < thresholds().gossip_threshold;
            let ignored_from = (0..sustained as u32).map(f64::from).find(is_ignored).unwrap();
            assert!(
                score_at(ignored_from + max_undelivered_messages(clocks)) > thresholds().publish_threshold
            );
        }
    }

    #[test]
    fn p2p_2_a_message_id_depends_only_on_the_topic_and_the_content() {
        assert_eq!(content_id("a", b"bc"), content_id("a", b"bc"));
        assert_ne!(content_id("a", b"bc"), content_id("ab", b"c"));
        assert_ne!(content_id("a", b"b"), content_id("b", b"b"));
        assert_ne!(content_id("a", b"b"), content_id("a", b"c"));
    }

    #[test]
    fn p2p_3_the_highest_earned_score_cannot_offset_two_invalid_messages() {
        let invalid = peer_score_params(&B256::ZERO, Timeouts::of(false))
            .topics
            .values()
            .next()
            .unwrap()
            .invalid_message_deliveries_weight;
        assert!(EARNED_CAP + invalid * 1.0 < thresholds().gossip_threshold);
        assert!(EARNED_CAP + invalid * 2.0 * 2.0 < thresholds().publish_threshold);
        assert!(EARNED_CAP + invalid * 3.0 * 3.0 < thresholds().graylist_threshold);
    }
}
