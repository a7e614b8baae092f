//! The `Network` handle, through which the node uses the network. It is cheap to clone, and only requests and
//! `shutdown` wait.

use super::config::{LearntPeer, MESSAGE_LIMIT};
use super::driver::{Command, OtherPeer};
use super::error::GossipError;
use super::key_proof::KeyProof;
use super::kind::{Class, Demerit, GossipId, Topic, Verdict};
use super::link::{LinkInfo, Links, PeerInfo};
use super::lookup::Lookup;
use super::metrics::Metrics;
use super::name::{PeerAddress, PeerName};
use super::policy::{AdmissionPolicy, Allowlist};
use super::request::Services;
use super::scope::Scope;
use super::speeds::Speeds;
use alloy_primitives::{B256, Bytes};
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use synod_types::{Epoch, SecretKey};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, broadcast, mpsc, watch};

/// The maximum number of concurrent downloads. The limit is low because each response may be 8 MiB.
pub(super) const ASKING: usize = 8;

/// A cloneable handle to the peer-to-peer network. The network shuts down when the last clone is dropped.
#[derive(Clone)]
pub struct Network(pub(super) Arc<Shared>);

pub(super) struct Shared {
    pub(super) name: PeerName,
    pub(super) listening: Vec<SocketAddr>,
    pub(super) configured: Vec<PeerAddress>,
    pub(super) mapped_address: watch::Sender<Option<SocketAddr>>,
    pub(super) links: Arc<Links>,
    pub(super) commands: mpsc::Sender<Command>,
    pub(super) genesis: B256,
    pub(super) policy: watch::Sender<AdmissionPolicy>,
    pub(super) services: Arc<Services>,
    pub(super) may_discover: Arc<AtomicBool>,
    pub(super) other_peers: broadcast::Sender<OtherPeer>,
    pub(super) lookup: Lookup,
    pub(super) reachable_peers: watch::Sender<Option<usize>>,
    pub(super) reached_from: watch::Receiver<Option<Scope>>,
    pub(super) asking: Semaphore,
    /// Mempool requests have slots of their own, so that they cannot displace a long download of blocks.
    pub(super) asking_for_transactions: Semaphore,
    pub(super) speeds: Mutex<Speeds>,
    pub(super) time_limit: Duration,
    pub(super) metrics: Metrics,
    pub(super) shutdown: watch::Sender<bool>,
    /// A channel that closes when the driver task has exited.
    pub(super) over: watch::Receiver<()>,
}

impl Network {
    /// Returns this node's peer id.
    pub fn name(&self) -> PeerName {
        self.0.name
    }

    /// Returns the addresses that this node listens on, with the ports that were actually bound.
    pub fn listening(&self) -> &[SocketAddr] {
        &self.0.listening
    }

    /// Returns the number of direct messages sent so far, and their total size in bytes.
    pub fn directly_sent(&self) -> (u64, u64) {
        self.0.metrics.direct_message_totals()
    }

    /// Returns this node's listen addresses with its peer id, in the form used in another node's
    /// configuration.
    pub fn addresses(&self) -> Vec<PeerAddress> {
        self.0.listening.iter().map(|socket| PeerAddress::new(self.0.name, *socket)).collect()
    }

    /// Queues a message for gossip. If no peer is connected, the message is dropped and counted. A message
    /// that was gossiped before is not sent again.
    ///
    /// # Errors
    /// Fails with a [`GossipError`] if the message is too large for the topic, the queue is full, or the
    /// network has shut down.
    pub fn gossip(&self, topic: Topic, data: Bytes) -> Result<(), GossipError> {
        let bytes = data.len();
        let limit = topic.limit();
        if bytes > limit {
            return Err(GossipError::TooLarge { bytes, limit });
        }
        self.0.commands.try_send(Command::Publish(topic, data)).map_err(|error| match error {
            TrySendError::Full(_) => {
                self.0.metrics.gossip_dropped(topic, "network_busy");
                GossipError::Busy
            }
            TrySendError::Closed(_) => GossipError::Stopped,
        })
    }

    /// Queues a direct message, and returns true if it was queued. Messages to one peer arrive in order.
    ///
    /// A message is dropped and counted if it is too long, if the peer is unknown, if the queue is full of
    /// more important messages, or if the link is down and the message is not a vote. A [sync-only
    /// peer](Self::is_sync_only) is sent nothing. Queued messages can still be lost with the connection, so
    /// protocols must retransmit.
    pub fn send(&self, peer: PeerName, class: Class, data: Bytes) -> bool {
        !self.is_sync_only(peer) && self.send_to_any(peer, class, data)
    }

    /// Queues a direct message like [`Network::send`], but even to a peer that is not on the allowlist and is
    /// connected only so that this node can sync from it. Use it only to announce this node's chain progress.
    pub fn send_to_any(&self, peer: PeerName, class: Class, data: Bytes) -> bool {
        let metrics = &self.0.metrics;
        if data.is_empty() || data.len() > MESSAGE_LIMIT {
            metrics.dropped(class, "length");
            return false;
        }
        let Some(link) = self.0.links.find(&peer) else {
            metrics.dropped(class, "unknown_peer");
            return false;
        };
        let pushed = link.outbox.push(class, data);
        let reason = if link.is_up() { "queue_full" } else { "disconnected" };
        for class in pushed.dropped {
            metrics.dropped(class, reason);
        }
        pushed.queued
    }

    /// Like [`Network::send`] with [`Class::Block`], for a message that is useless unless it arrives soon. A peer that
    /// is not connected is skipped, and the message does not count as dropped.
    pub fn send_if_connected(&self, peer: PeerName, data: Bytes) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_up()) && self.send(peer, Class::Block, data)
    }

    /// Counts a request that arrived as a direct message against the peer's rate limit. Reading from the peer
    /// pauses while it exceeds the limit (rule P2P-5).
    pub fn charge_question(&self, peer: PeerName) {
        if let Some(link) = self.0.links.find(&peer) {
            link.charge(1);
        }
    }

    /// Counts a response of `bytes` bytes against the peer's rate limit.
    pub fn charge_answer(&self, peer: PeerName, bytes: usize) {
        if let Some(link) = self.0.links.find(&peer) {
            link.charge_bytes(bytes);
        }
    }

    /// Counts `bytes` that the peer charges to this node's rate limit for direct messages, so that this node's
    /// requests wait instead of exceeding that limit.
    pub fn charge_outgoing_rate_limit(&self, peer: PeerName, bytes: usize) {
        if let Some(link) = self.0.links.find(&peer) {
            link.pacer.charge_bytes(bytes);
        }
    }

    /// Reports the validation result of a gossiped message. A message that has no result after ten seconds is
    /// not relayed.
    pub fn report(&self, id: GossipId, verdict: Verdict) {
        if self.0.commands.try_send(Command::Judge(id, verdict)).is_err() {
            self.0.metrics.gossip_dropped(id.topic, "verdict_lost");
        }
    }

    /// Lowers a peer's score for a fault. At −80 points the peer is disconnected and temporarily banned.
    pub fn demote(&self, peer: PeerName, demerit: Demerit) {
        if self.0.commands.try_send(Command::Demote(peer, demerit)).is_err() {
            tracing::debug!(%peer, ?demerit, "the network is busy: a peer's penalty was not recorded");
        }
    }

    /// Replaces the set of committee members that this node stays connected to. A member that is also a
    /// configured peer is dialled only at its configured addresses.
    pub fn learn(&self, members: Vec<LearntPeer>) {
        if self.0.commands.try_send(Command::Learn(members)).is_err() {
            tracing::debug!("the network is busy: the members' addresses are sent again later");
        }
    }

    /// Sets the allowlist as of `epoch`, and disconnects the peers that it does not admit. `None` admits all
    /// peers.
    pub fn admit(&self, epoch: Epoch, allowlist: Option<Allowlist>) {
        self.0.policy.send_modify(|policy| (policy.epoch, policy.guests) = (epoch, allowlist));
    }

    /// Sets the validator keys whose possession this node proves in future handshakes.
    pub fn prove(&self, keys: &[SecretKey]) {
        let proof = KeyProof::new(self.0.genesis, self.0.name, keys);
        self.0.policy.send_modify(|policy| policy.pass = proof);
    }

    /// Returns true if the peer is not on this node's allowlist, but stays connected so that this node can
    /// sync from it.
    ///
    /// Such a peer claims to have reached a later epoch of the chain, in which the allowlist may have
    /// changed. The claim is unproven, so the node must accept only data that it can verify.
    pub fn is_sync_only(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_sync_only())
    }

    /// Returns true if the peer is connected.
    pub fn is_connected(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_up())
    }

    /// Returns true during a series of long downloads, which probably fill this node's link.
    pub fn is_busy_downloading(&self) -> bool {
        self.0.links.has_recent_long_download(Instant::now())
    }

    /// Returns true if the peer is connected over loopback, and therefore runs on this machine.
    pub fn is_near(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_loopback())
    }

    /// Returns the widest network scope (loopback, private or public) from which a peer has connected since
    /// the node started.
    pub fn reached_from(&self) -> Option<Scope> {
        *self.0.reached_from.borrow()
    }

    /// Returns the connected peers, ordered by peer id.
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.0.links.infos()
    }

    /// Returns recent link statistics for each peer that is connected or should be.
    pub fn links(&self) -> Vec<LinkInfo> {
        self.0.links.link_statistics()
    }

    /// Flushes the queued messages, closes all connections and releases the port. Completes within a few
    /// seconds.
    pub async fn shutdown(&self) {
        self.0.shutdown.send_replace(true);
        let mut over = self.0.over.clone();
        // Nothing is ever sent on this channel; it closes when the driver exits.
        let _ = over.changed().await;
    }
}
