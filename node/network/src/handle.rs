//! The node's handle to the network. It is cheap to clone. Only `request` and `shutdown` wait.

use super::config::{LearntPeer, MESSAGE_LIMIT, REQUEST_LIMIT};
use super::driver::Command;
use super::error::{GossipError, RequestError};
use super::health::SHORT;
use super::key_proof::KeyProof;
use super::kind::{Class, Demerit, GossipId, Subject, Topic, Verdict};
use super::link::{LinkInfo, Links, PeerInfo};
use super::metrics::{Carrier, Metrics};
use super::name::{PeerAddress, PeerName};
use super::policy::{AdmissionPolicy, Allowlist};
use super::request::{self, Services};
use super::scope::Scope;
use super::streams::Opening;
use alloy_primitives::{B256, Bytes};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use synod_types::{Epoch, SecretKey};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;

/// How many of this node's requests may be in flight. Each answer may have 8 MiB.
pub(super) const ASKING: usize = 8;

/// The handle. When the last clone is dropped, the network shuts down.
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
    pub(super) reachable_peers: watch::Sender<Option<usize>>,
    pub(super) reached_from: watch::Receiver<Option<Scope>>,
    pub(super) asking: Semaphore,
    pub(super) patience: Duration,
    pub(super) metrics: Metrics,
    pub(super) shutdown: watch::Sender<bool>,
    /// Closes when the driver ends.
    pub(super) over: watch::Receiver<()>,
}

impl Network {
    /// This node's name.
    pub fn name(&self) -> PeerName {
        self.0.name
    }

    /// The sockets that this node listens on, with the real ports.
    pub fn listening(&self) -> &[SocketAddr] {
        &self.0.listening
    }

    /// How many direct messages were sent so far, and how many bytes.
    pub fn directly_sent(&self) -> (u64, u64) {
        self.0.metrics.directly_sent()
    }

    /// The addresses under which another node's configuration can name this one.
    pub fn addresses(&self) -> Vec<PeerAddress> {
        self.0.listening.iter().map(|socket| PeerAddress::new(self.0.name, *socket)).collect()
    }

    /// Gossips a message. It is sent when the network's task next runs. Without a connected peer it is
    /// dropped and counted. A message that was gossiped before is not sent again.
    ///
    /// # Errors
    /// [`GossipError`]: too large for the topic, queue full, or shut down.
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

    /// Queues a direct message. It arrives after those that were sent to this peer before. Returns whether it
    /// was queued. Otherwise it was dropped and counted: it was too long, the peer is unknown, the queue is
    /// full of more important messages, or the link is down and it is not a vote. Queued messages may still
    /// be lost with the link, so protocols repeat what they need. A [sync-only peer](Self::is_sync_only) gets nothing.
    pub fn send(&self, peer: PeerName, class: Class, data: Bytes) -> bool {
        !self.is_sync_only(peer) && self.send_to_any(peer, class, data)
    }

    /// As [`Network::send`], but a sync-only peer gets it, too. Only for saying how far this node is.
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

    /// As [`Network::send`], for a kind of message that older releases cannot read. Only a connected peer of a newer
    /// release gets it. It is never kept for the next connection, which may be to another release.
    pub fn send_new(&self, peer: PeerName, data: Bytes) -> bool {
        let is_new = self.0.links.find(&peer).is_some_and(|link| link.is_old() == Some(false));
        is_new && self.send(peer, Class::Block, data)
    }

    /// Asks a connected peer, and waits for its answer.
    ///
    /// # Errors
    /// [`RequestError`]. After any of them, another peer may have the answer.
    pub async fn request(&self, peer: PeerName, question: Bytes) -> Result<Bytes, RequestError> {
        self.request_about(peer, Subject::Sync, question).await
    }

    /// As [`Network::request`], about another subject.
    ///
    /// # Errors
    /// [`RequestError`]. It is `Unsupported` if the peer's release does not know the subject.
    pub async fn request_about(
        &self,
        peer: PeerName,
        subject: Subject,
        question: Bytes,
    ) -> Result<Bytes, RequestError> {
        let bytes = question.len();
        let limit = REQUEST_LIMIT;
        if bytes > limit {
            return Err(RequestError::TooLarge { bytes, limit });
        }
        // The timeout starts when the request may be sent, because this node's other requests are not the
        // peer's fault. Questions about members are short, and must not wait behind blocks.
        let _place = match subject {
            Subject::Members | Subject::Readiness | Subject::Membership | Subject::Seats => None,
            _ => Some(self.0.asking.acquire().await.map_err(|_| RequestError::Stopped)?),
        };
        let answer = timeout(self.0.patience, self.ask(peer, subject, &question)).await;
        let answer = answer.unwrap_or(Err(RequestError::TimedOut));
        match &answer {
            Ok(answer) => self.0.metrics.received(Carrier::Response, answer.len()),
            Err(RequestError::TimedOut) => self.demote(peer, Demerit::Slow),
            Err(_) => {}
        }
        answer
    }

    pub(super) async fn ask(
        &self,
        peer: PeerName,
        subject: Subject,
        question: &[u8],
    ) -> Result<Bytes, RequestError> {
        let (waiter, stream) = oneshot::channel();
        self.0
            .commands
            .send(Command::Open(peer, Opening { subject, waiter }))
            .await
            .map_err(|_| RequestError::Stopped)?;
        let stream =
            stream.await.map_err(|_| RequestError::NotConnected)?.ok_or(RequestError::Unsupported)?;
        self.0.metrics.sent(Carrier::Request, question.len());
        let begun = Instant::now();
        let answer = request::ask(stream, question, self.0.patience).await?;
        let is_short = question.len() + answer.len() <= SHORT;
        if let Some(link) = self.0.links.find(&peer) {
            let now = Instant::now();
            link.answered(now);
            if is_short {
                link.health.answered(now - begun, now);
            }
        }
        Ok(answer)
    }

    /// Charges a peer for a question that came as a direct message. This node pauses reading from a peer that
    /// asks for more than its share (P2P-5).
    pub fn charge_question(&self, peer: PeerName) {
        if let Some(link) = self.0.links.find(&peer) {
            link.charge(1);
        }
    }

    /// Charges a peer for an answer of this many bytes.
    pub fn charge_answer(&self, peer: PeerName, bytes: usize) {
        if let Some(link) = self.0.links.find(&peer) {
            link.charge_bytes(bytes);
        }
    }

    /// Reports the node's verdict on a gossiped message. Every message needs one, within ten seconds.
    pub fn report(&self, id: GossipId, verdict: Verdict) {
        if self.0.commands.try_send(Command::Judge(id, verdict)).is_err() {
            self.0.metrics.gossip_dropped(id.topic, "verdict_lost");
        }
    }

    /// Reports a peer's fault. At −80 points the peer is dropped and banned for a while.
    pub fn demote(&self, peer: PeerName, demerit: Demerit) {
        if self.0.commands.try_send(Command::Demote(peer, demerit)).is_err() {
            tracing::debug!(%peer, ?demerit, "the network is busy: a demerit was lost");
        }
    }

    /// Stays connected to these members from now on, and no longer to learnt members that are not among them.
    /// If a peer is configured, only its configured addresses are dialled.
    pub fn learn(&self, members: Vec<LearntPeer>) {
        if self.0.commands.try_send(Command::Learn(members)).is_err() {
            tracing::debug!("the network is busy: the members' addresses are sent again later");
        }
    }

    /// Admits only these peers from now on, or everybody. The connections of all others end.
    pub fn admit(&self, epoch: Epoch, allowlist: Option<Allowlist>) {
        self.0.policy.send_modify(|policy| (policy.epoch, policy.guests) = (epoch, allowlist));
    }

    /// Proves these validator keys to each peer that connects from now on.
    pub fn prove(&self, keys: &[SecretKey]) {
        let proof = KeyProof::new(self.0.genesis, self.0.name, keys);
        self.0.policy.send_modify(|policy| policy.pass = proof);
    }

    /// Whether a peer of a closed network is not admitted, and connected only because it claims a later epoch. This node
    /// may fetch from it. It must take nothing from it that does not prove itself.
    pub fn is_sync_only(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_sync_only())
    }

    /// The earlier name of [`Network::is_sync_only`].
    #[deprecated(note = "use `is_sync_only`")]
    pub fn is_guide(&self, peer: PeerName) -> bool {
        self.is_sync_only(peer)
    }

    /// Whether a peer is connected.
    pub fn is_connected(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_up())
    }

    /// Whether a peer is connected over loopback, and so on this machine.
    pub fn is_near(&self, peer: PeerName) -> bool {
        self.0.links.find(&peer).is_some_and(|link| link.is_near())
    }

    /// The widest scope from which a peer has connected to this node since it started.
    pub fn reached_from(&self) -> Option<Scope> {
        *self.0.reached_from.borrow()
    }

    /// The connected peers, by name.
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.0.links.infos()
    }

    /// The peers that are connected or should be, and how their links behaved lately.
    pub fn links(&self) -> Vec<LinkInfo> {
        self.0.links.healths()
    }

    /// Sends what is queued, closes every connection, and frees the port. Returns when this is done, within
    /// seconds.
    pub async fn shutdown(&self) {
        self.0.shutdown.send_replace(true);
        let mut over = self.0.over.clone();
        // Nothing is ever sent there. The driver's end closes it.
        let _ = over.changed().await;
    }
}
