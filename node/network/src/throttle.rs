//! Rate-limits gossip before it reaches gossipsub, some of whose memory is unbounded (P2P-2, P2P-3, A7).
//!
//! Gossipsub remembers the id of every message for minutes, in two places. It also keeps the content of
//! messages on unsubscribed topics until they leave its history. Both grow as fast as a peer can write. Two
//! limits prevent that:
//!
//! - [`TopicFilter`] rejects messages on unknown topics, and messages that are too long for their topic,
//!   before gossipsub records them.
//! - [`Throttle`] limits the gossip rate of each peer, and the message rate of all untrusted peers together.
//!   The excess is dropped on arrival. Control traffic (subscriptions and mesh control) counts only against
//!   its sender, so peers that exhaust the shared limit cannot lock out another peer. A peer is penalised
//!   only if it is untrusted and far exceeds any honest load. Transactions leave a reserve in every limit, so they cannot
//!   crowd out blocks or control traffic. Mempool sync fetches the transactions that were dropped.
//!
//! In a closed network, a peer's subscriptions are held back until the peer is admitted, so gossipsub sends
//! it nothing before then. All other gossip from that peer is dropped until admission.
//!
//! All untrusted peers share about a thousand messages per second, and each configured peer has its own
//! limit.

use super::bucket::Bucket;
use super::kind::Topic;
use alloy_primitives::B256;
use libp2p::PeerId;
use libp2p::core::transport::PortUse;
use libp2p::core::{ConnectedPoint, Endpoint, Multiaddr};
use libp2p::gossipsub::{
    self, Behaviour, DataTransform, MaxCountSubscriptionFilter, Message, RawMessage, TopicHash,
    WhitelistSubscriptionFilter,
};
use libp2p::swarm::{
    ConnectionClosed, ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm, behaviour::ConnectionEstablished,
};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{Hash, Hasher};
use std::io;
use std::task::{Context, Poll};
use std::time::Instant;

/// The gossipsub behaviour, restricted to Synod's topics.
pub(super) type Gossip = Behaviour<TopicFilter, MaxCountSubscriptionFilter<WhitelistSubscriptionFilter>>;

/// The number of gossip bytes that count as one additional message in the rate limit.
const BYTES_PER_TOKEN: usize = 64 * 1024;
/// The number of bytes of control messages that count as one additional event in the rate limit.
const CONTROL_BYTES_PER_TOKEN: u64 = 16 * 1024;

/// The maximum number of subscriptions buffered for a peer that is not admitted yet. An honest peer sends one
/// per topic.
const HELD: usize = 2 * Topic::ALL.len();

/// A gossip rate limit: the burst size, and the sustained number of messages per second.
#[derive(Clone, Copy, Debug)]
pub(super) struct Share {
    burst: u32,
    per_second: u32,
}

/// The gossip rate limit for one untrusted peer. It leaves room for an honest node under full load, which
/// sends 200 transaction batches per second in separate frames, and announces another 200 messages per second
/// from other nodes.
const STRANGER: Share = Share { burst: 2_048, per_second: 640 };
/// The gossip rate limit for all untrusted peers together. At this rate, gossipsub's message caches stay
/// within 40 MiB.
const STRANGERS: Share = Share { burst: 4_096, per_second: 1_024 };
/// A gossip rate that no honest peer reaches: relaying the transactions of six fully loaded nodes uses half
/// of it.
///
/// Trusted peers are limited to this rate. An untrusted peer has a lower limit, and is penalised only if it
/// exceeds that limit by more than this rate.
const HONEST: Share = Share { burst: 16_384, per_second: 4_096 };

impl Share {
    fn bucket(self, now: Instant) -> Bucket {
        Bucket::new(self.burst, self.per_second, now)
    }

    /// Returns the number of tokens that gossip with this cost must leave in the bucket.
    fn tokens_to_keep(self, cost: Cost) -> u32 {
        if cost.has_transactions { self.burst / 4 } else { 0 }
    }
}

/// A gossipsub filter that rejects messages on unknown topics, and messages that exceed their topic's size
/// limit.
#[derive(Clone, Debug)]
pub(super) struct TopicFilter {
    limits: [(TopicHash, usize); 2],
}

impl TopicFilter {
    pub(super) fn new(genesis: &B256) -> Self {
        Self { limits: Topic::ALL.map(|topic| (topic.topic(genesis).hash(), topic.limit())) }
    }
}

impl DataTransform for TopicFilter {
    fn inbound_transform(&self, raw: RawMessage) -> io::Result<Message> {
        let limit = self.limits.iter().find(|(topic, _)| *topic == raw.topic).map(|(_, limit)| *limit);
        match limit {
            Some(limit) if raw.data.len() <= limit => {
                let RawMessage { source, data, sequence_number, topic, .. } = raw;
                Ok(Message { source, data, sequence_number, topic })
            }
            Some(_) => Err(io::Error::other("the message is too long for its topic")),
            None => Err(io::Error::other("the topic does not belong to this chain")),
        }
    }

    fn outbound_transform(&self, _: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        Ok(data)
    }
}

/// A raw event from a gossipsub connection handler.
type HandlerEvent = THandlerOutEvent<Gossip>;

/// The rate-limit tokens that received gossip costs. `own` is charged to the sending peer's token bucket, and
/// `messages` to the bucket that all untrusted peers share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cost {
    own: u32,
    messages: u32,
    has_transactions: bool,
}

/// Counts the bytes of a value. Gossipsub's control messages reveal their size in no other way.
#[derive(Default)]
struct ByteCounter(u64);

impl Hasher for ByteCounter {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// The gossip rate limiters of one peer: one for accepted traffic, and one for the dropped traffic that is
/// tolerated without a penalty.
struct Allowance {
    share: Bucket,
    excess_allowance: Bucket,
}

impl Allowance {
    fn new(share: Share, now: Instant) -> Self {
        Self { share: share.bucket(now), excess_allowance: HONEST.bucket(now) }
    }
}

/// A wrapper around the gossipsub behaviour that rate-limits incoming gossip.
pub(super) struct Throttle {
    pub(super) gossip: Gossip,
    transactions_topic: TopicHash,
    trusted: HashSet<PeerId>,
    /// The rate limiters of each connected peer that has sent gossip.
    shares: HashMap<PeerId, Allowance>,
    strangers: Bucket,
    /// For each untrusted peer, the number of rate limit violations that have not been penalised yet.
    eager: BTreeMap<PeerId, u32>,
    dropped: u64,
    /// True if new peers must pass the admission handshake before they may gossip.
    pub(super) is_closed: bool,
    /// The buffered topic subscriptions of peers that are not admitted yet.
    held: HashMap<PeerId, Vec<(ConnectionId, HandlerEvent)>>,
}

impl Throttle {
    pub(super) fn new(gossip: Gossip, genesis: &B256, trusted: HashSet<PeerId>) -> Self {
        Self {
            gossip,
            transactions_topic: Topic::Transactions.topic(genesis).hash(),
            trusted,
            shares: HashMap::new(),
            strangers: STRANGERS.bucket(Instant::now()),
            eager: BTreeMap::new(),
            dropped: 0,
            is_closed: false,
            held: HashMap::new(),
        }
    }

    /// Enables gossip with an admitted peer by passing its buffered subscriptions to gossipsub.
    pub(super) fn enable_gossip(&mut self, peer: PeerId) {
        for (connection, event) in self.held.remove(&peer).unwrap_or_default() {
            self.gossip.on_connection_handler_event(peer, connection, event);
        }
    }

    pub(super) fn is_withholding_gossip(&self, peer: &PeerId) -> bool {
        self.held.contains_key(peer)
    }

    /// Sets whether a peer is trusted. A change resets the peer's rate limiters.
    pub(super) fn set_trusted(&mut self, peer: PeerId, is_trusted: bool) {
        let has_changed = if is_trusted { self.trusted.insert(peer) } else { self.trusted.remove(&peer) };
        if has_changed {
            self.shares.remove(&peer);
        }
    }

    /// Returns and resets the number of rate limit violations of each untrusted peer, and the total number of
    /// dropped events.
    pub(super) fn take_violation_counts(&mut self) -> (BTreeMap<PeerId, u32>, u64) {
        (std::mem::take(&mut self.eager), std::mem::take(&mut self.dropped))
    }

    /// Sends this node's subscriptions again, when one of several connections to a peer opens or closes.
    ///
    /// Gossipsub sends them only for a peer's first connection, which may be dead. It has no method to repeat
    /// them, so this connection is reported to it as a first one. The peer keeps its score.
    fn repeat_subscriptions(
        &mut self,
        peer_id: PeerId,
        connection_id: ConnectionId,
        endpoint: &ConnectedPoint,
    ) {
        let first = ConnectionEstablished {
            peer_id,
            connection_id,
            endpoint,
            failed_addresses: &[],
            other_established: 0,
        };
        self.gossip.on_swarm_event(FromSwarm::ConnectionEstablished(first));
    }

    /// Charges a gossip event to the rate limiters. Returns false if the event must be dropped.
    fn admit(&mut self, peer: PeerId, cost: Cost, now: Instant) -> bool {
        let trusted = self.trusted.contains(&peer);
        let share = if trusted { HONEST } else { STRANGER };
        let allowance = self.shares.entry(peer).or_insert_with(|| Allowance::new(share, now));
        let mut passes = allowance.share.take_keeping_reserve(share.tokens_to_keep(cost), now);
        if passes {
            allowance.share.charge(cost.own - 1);
            if !trusted && cost.messages > 0 {
                passes = self.strangers.take_keeping_reserve(STRANGERS.tokens_to_keep(cost), now);
                if passes {
                    self.strangers.charge(cost.messages - 1);
                }
            }
        } else if !trusted && !allowance.excess_allowance.take(now) {
            *self.eager.entry(peer).or_default() += 1;
        }
        self.dropped += u64::from(!passes);
        passes
    }
}

/// Returns the rate-limit tokens that a gossipsub event costs, or `None` if the event carries no gossip.
///
/// The sending peer's bucket is charged one token for the event, plus one per message in it. The bucket that
/// all untrusted peers share is charged only one per message. Every [`BYTES_PER_TOKEN`] bytes count as one
/// more message.
fn cost(event: &HandlerEvent, transactions_topic: &TopicHash) -> Option<Cost> {
    let HandlerEvent::Message { rpc, invalid_messages } = event else { return None };
    let invalid = invalid_messages.iter().map(|(message, _)| message);
    let (count, bytes) = rpc
        .messages
        .iter()
        .chain(invalid)
        .fold((0, 0), |(count, bytes), message| (count + 1, bytes + message.data.len()));
    let messages = u32::try_from(count + bytes / BYTES_PER_TOKEN).unwrap_or(u32::MAX);
    let mut control_bytes = ByteCounter::default();
    rpc.control_msgs.hash(&mut control_bytes);
    let events = u32::try_from(1 + control_bytes.finish() / CONTROL_BYTES_PER_TOKEN).unwrap_or(u32::MAX);
    let has_transactions = rpc.messages.iter().any(|message| message.topic == *transactions_topic);
    Some(Cost { own: messages.saturating_add(events), messages, has_transactions })
}

impl NetworkBehaviour for Throttle {
    type ConnectionHandler = <Gossip as NetworkBehaviour>::ConnectionHandler;
    type ToSwarm = gossipsub::Event;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.gossip.handle_pending_inbound_connection(connection, local, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.gossip.handle_established_inbound_connection(connection, peer, local, remote)
    }

    fn handle_pending_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        self.gossip.handle_pending_outbound_connection(connection, peer, addresses, role)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.gossip.handle_established_outbound_connection(connection, peer, address, role, port)
    }

    fn on_swarm_event(&mut self, event: FromSwarm) {
        match event {
            FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id, other_established: 0, ..
            }) if self.is_closed => {
                self.held.insert(peer_id, Vec::new());
            }
            FromSwarm::ConnectionClosed(ConnectionClosed { peer_id, remaining_established: 0, .. }) => {
                self.shares.remove(&peer_id);
                self.held.remove(&peer_id);
            }
            FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                other_established: 1..,
                ..
            })
            | FromSwarm::ConnectionClosed(ConnectionClosed { peer_id, connection_id, endpoint, .. }) => {
                self.repeat_subscriptions(peer_id, connection_id, endpoint);
            }
            _ => {}
        }
        self.gossip.on_swarm_event(event);
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        mut event: HandlerEvent,
    ) {
        if let (Some(held), HandlerEvent::Message { rpc, invalid_messages }) =
            (self.held.get_mut(&peer), &mut event)
        {
            (rpc.messages, rpc.control_msgs, *invalid_messages) = Default::default();
            if (1..=HELD).contains(&rpc.subscriptions.len()) && held.len() < HELD {
                held.push((connection, event));
            }
            return;
        }
        if cost(&event, &self.transactions_topic).is_none_or(|cost| self.admit(peer, cost, Instant::now())) {
            self.gossip.on_connection_handler_event(peer, connection, event);
        }
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.gossip.poll(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip::gossip;
    use prometheus_client::registry::Registry;
    use std::time::Duration;

    const GENESIS: B256 = B256::repeat_byte(1);

    fn raw(topic: TopicHash, length: usize) -> RawMessage {
        let data = vec![0; length];
        RawMessage {
            source: None,
            data,
            sequence_number: None,
            topic,
            signature: None,
            key: None,
            validated: false,
        }
    }

    #[test]
    fn p2p_2_oversized_messages_and_unknown_topics_are_rejected() {
        let filter = TopicFilter::new(&GENESIS);
        for topic in Topic::ALL {
            let hash = topic.topic(&GENESIS).hash();
            assert!(filter.inbound_transform(raw(hash.clone(), topic.limit())).is_ok());
            assert!(filter.inbound_transform(raw(hash, topic.limit() + 1)).is_err());
            assert!(filter.inbound_transform(raw(topic.topic(&B256::ZERO).hash(), 1)).is_err());
        }
    }

    fn throttle(trusted: &[PeerId]) -> Throttle {
        let gossip = gossip(&GENESIS, true, &mut Registry::default()).unwrap();
        Throttle::new(gossip, &GENESIS, trusted.iter().copied().collect())
    }

    const MESSAGE: Cost = Cost { own: 1, messages: 1, has_transactions: false };
    const BATCH: Cost = Cost { own: 2, messages: 1, has_transactions: true };
    const UPKEEP: Cost = Cost { messages: 0, ..MESSAGE };

    #[test]
    fn p2p_3_an_untrusted_peers_gossip_is_rate_limited_and_only_a_flood_is_penalised() {
        let mut throttle = throttle(&[]);
        let peer = PeerId::random();
        let now = Instant::now();
        let excess_allowance = STRANGER.burst + HONEST.burst;
        let passed = (0..excess_allowance).filter(|_| throttle.admit(peer, MESSAGE, now)).count();
        assert_eq!(passed, STRANGER.burst as usize);
        let (eager, dropped) = throttle.take_violation_counts();
        assert_eq!((eager.len(), dropped), (0, u64::from(HONEST.burst)), "dropped, but not blamed");
        for _ in 0..9 {
            throttle.admit(peer, MESSAGE, now);
        }
        assert_eq!(throttle.take_violation_counts().0.get(&peer), Some(&9));
        let later = now + Duration::from_secs(1);
        assert!(
            throttle.admit(peer, Cost { own: 64, messages: 63, ..MESSAGE }, later),
            "its share grows back"
        );
        assert!(throttle.take_violation_counts().0.is_empty());
    }

    /// Checks that an honest peer under full load is never throttled. For two minutes, the peer sends 200
    /// transaction batches per second in separate frames, and as many announcements of other nodes' messages.
    #[test]
    fn p2p_3_an_honest_untrusted_peer_is_not_throttled_under_full_load() {
        let mut throttle = throttle(&[]);
        let peer = PeerId::random();
        let mut now = Instant::now();
        for _ in 0..120 * 200 {
            now += Duration::from_millis(5);
            assert!(throttle.admit(peer, BATCH, now));
            assert!(throttle.admit(peer, UPKEEP, now));
        }
        assert_eq!(throttle.take_violation_counts().1, 0);
    }

    #[test]
    fn a7_untrusted_peers_share_a_rate_limit_and_none_is_penalised_or_locked_out_by_the_others() {
        let mut throttle = throttle(&[]);
        let now = Instant::now();
        let peers: Vec<PeerId> = (0..100).map(|_| PeerId::random()).collect();
        let passed =
            (0..100).flat_map(|_| &peers).filter(|peer| throttle.admit(**peer, MESSAGE, now)).count();
        assert_eq!(passed, STRANGERS.burst as usize);
        assert!(throttle.take_violation_counts().0.is_empty());
        assert!(throttle.admit(PeerId::random(), UPKEEP, now), "another stranger's subscription is accepted");
    }

    /// Six peers of a mesh each relay 600 batches per second, which exceeds their own limits and the shared one.
    #[test]
    fn p2p_3_relayed_transactions_crowd_out_neither_blocks_nor_control_traffic() {
        let mut throttle = throttle(&[]);
        let peers: Vec<PeerId> = (0..6).map(|_| PeerId::random()).collect();
        let mut now = Instant::now();
        for _ in 0..60 {
            for _ in 0..600 {
                now += Duration::from_secs(1) / 600;
                for peer in &peers {
                    throttle.admit(*peer, BATCH, now);
                }
            }
            for peer in &peers {
                assert!(throttle.admit(*peer, MESSAGE, now) && throttle.admit(*peer, UPKEEP, now));
            }
        }
        let (penalised, dropped) = throttle.take_violation_counts();
        assert!(penalised.is_empty() && dropped > 0);
    }

    #[test]
    fn a_flood_from_untrusted_peers_does_not_reduce_a_configured_peers_allowance() {
        let friend = PeerId::random();
        let mut throttle = throttle(&[friend]);
        let now = Instant::now();
        while throttle.admit(PeerId::random(), Cost { own: 101, messages: 100, ..MESSAGE }, now) {}
        let passed = (0..HONEST.burst + 9).filter(|_| throttle.admit(friend, MESSAGE, now)).count();
        assert_eq!(passed, HONEST.burst as usize);
        assert!(!throttle.take_violation_counts().0.contains_key(&friend));
    }
}
