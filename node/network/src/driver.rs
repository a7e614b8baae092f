//! The task that owns the libp2p swarm. It turns commands into libp2p calls, and libp2p's events into
//! sessions and gossip.
//!
//! The task never blocks on the rest of the node. Events reach the node through a bounded channel. Session
//! tasks may wait for capacity in that channel, but gossip is dropped if there is none.

use super::config::{LearntPeer, NetworkLimits, Timeouts};
use super::error::dial_problem;
use super::event::{Budget, EventSender};
use super::gossip_streams::Reconnections;
use super::kind::{Demerit, GossipId, Subject, Topic, Verdict};
use super::link::{Link, Links};
use super::lookup::Lookup;
use super::metrics::{Carrier, Metrics};
use super::name::PeerName;
use super::peers::Peers;
use super::policy::AdmissionPolicy;
use super::recent_messages::RecentMessages;
use super::request::{self, NoSlot, Services, Serving, Slots};
use super::scope::Scope;
use super::session_end::End;
use super::streams::{Opening, StreamEvent};
use super::swarm::{Stack, StackEvent};
use alloy_primitives::{B256, Bytes};
use libp2p::futures::StreamExt;
use libp2p::gossipsub::{self, MessageAcceptance, MessageId, PublishError, TopicHash};
use libp2p::swarm::{ConnectionId, SwarmEvent};
use libp2p::{PeerId, Stream, Swarm};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, broadcast, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};

/// The interval at which peer scores and unfinished handshakes are checked.
pub(super) const ROUND: Duration = Duration::from_secs(1);
/// How long closing the last connections may take at shutdown.
const CLOSING: Duration = Duration::from_secs(1);
/// The maximum number of "busy" responses that the node sends to peers at the same time. Beyond that, a
/// request that the node cannot serve has its stream reset without a response.
const TURNED_AWAY: usize = 64;

/// A command that the `Network` handle sends to the driver task.
pub(super) enum Command {
    Publish(Topic, Bytes),
    Judge(GossipId, Verdict),
    Demote(PeerName, Demerit),
    Open(PeerName, Opening),
    Learn(Vec<LearntPeer>),
    DialLearnt { name: PeerName, socket: SocketAddr, lease: Lease },
}

/// A report that the peer `found` has authenticated at an address where the peer `expected` was dialled.
#[derive(Clone, Copy, Debug)]
pub(super) struct OtherPeer {
    pub(super) expected: PeerName,
    pub(super) socket: SocketAddr,
    pub(super) found: PeerName,
}

/// A oneshot channel that lets peer discovery track and cancel an outbound connection. The network task drops
/// this sender when the dial fails or the connection ends. If peer discovery drops the receiver, the network
/// task closes the connection.
pub(super) type Lease = oneshot::Sender<()>;
/// The result of a session task: the peer, the connection, and the reason why the session ended.
pub(super) type Ended = (PeerName, ConnectionId, End);
/// The result of serving a request: the peer, and whether the peer violated the protocol.
type Served = (PeerName, bool);

/// The state of the task that owns the libp2p swarm.
pub(super) struct Driver {
    pub(super) swarm: Swarm<Stack>,
    pub(super) local: PeerName,
    pub(super) genesis: B256,
    pub(super) limits: NetworkLimits,
    pub(super) clocks: Timeouts,
    pub(super) peers: Peers,
    pub(super) links: Arc<Links>,
    pub(super) to_node: EventSender,
    pub(super) metrics: Metrics,
    pub(super) commands: mpsc::Receiver<Command>,
    pub(super) policy: watch::Receiver<AdmissionPolicy>,
    pub(super) services: Arc<Services>,
    /// The dials and connections to peers from the address book.
    pub(super) leases: HashMap<ConnectionId, (PeerName, Lease)>,
    pub(super) may_discover: Arc<AtomicBool>,
    pub(super) other_peers: broadcast::Sender<OtherPeer>,
    /// Whether a peer at a private or loopback address has been dialled or connected.
    pub(super) has_private_peer: bool,
    pub(super) reached_from: watch::Sender<Option<Scope>>,
    /// The channel through which session tasks report the peers that have passed the handshake.
    pub(super) admitted: (mpsc::Sender<PeerName>, mpsc::Receiver<PeerName>),
    pub(super) shutdown: watch::Receiver<bool>,
    pub(super) sessions: JoinSet<Ended>,
    pub(super) serving: JoinSet<Served>,
    pub(super) turned_away: JoinSet<()>,
    /// Dials whose host names are being looked up.
    pub(super) looking_up: JoinSet<(PeerName, Vec<SocketAddr>)>,
    pub(super) lookup: Lookup,
    /// The request slots that untrusted peers share.
    pub(super) places: Arc<Semaphore>,
    /// Receives the peers whose gossip streams have failed.
    pub(super) gossip_failures: mpsc::Receiver<PeerId>,
    pub(super) reconnections: Reconnections,
    /// The byte budgets for unprocessed direct messages, from trusted peers and from untrusted peers
    /// respectively.
    pub(super) budgets: (Budget, Budget),
    pub(super) logged: RecentMessages,
    pub(super) next_round: Instant,
    /// A watch sender that is dropped together with the driver, which signals that all connections and
    /// listeners are closed. It must stay the last field, so that it is dropped last.
    pub(super) _running: watch::Sender<()>,
}

impl Driver {
    /// Runs the event loop until the `Network` handle requests a shutdown or is dropped.
    pub(super) async fn run(mut self, early: Vec<SwarmEvent<StackEvent>>) {
        for event in early {
            self.on_swarm(event);
        }
        loop {
            let wake = self.peers.next_due().map_or(self.next_round, |due| due.min(self.next_round));
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_swarm(event),
                command = self.commands.recv() => match command {
                    Some(command) => self.on_command(command),
                    None => break,
                },
                Ok(()) = self.policy.changed() => self.on_policy_change(),
                Some(peer) = self.admitted.1.recv() => self.swarm.behaviour_mut().gossip.enable_gossip(peer.peer_id()),
                Some(peer) = self.gossip_failures.recv() => self.on_gossip_failure(&peer),
                Some(ended) = self.sessions.join_next() => {
                    if let Ok(ended) = ended {
                        self.on_session_end(ended);
                    }
                }
                Some(served) = self.serving.join_next() => {
                    if let Ok((peer, true)) = served {
                        self.penalise(peer, Demerit::Invalid.points(), "request");
                    }
                }
                Some(_) = self.turned_away.join_next() => {}
                Some(found) = self.looking_up.join_next() => {
                    if let Ok((peer, sockets)) = found {
                        self.dial(peer, &sockets);
                    }
                }
                () = sleep_until(wake.into()) => self.run_due_timers(Instant::now()),
                () = wait_for_shutdown(&mut self.shutdown) => break,
            }
        }
        self.close().await;
    }

    /// Gives each peer session time to send its queued messages, and then closes every connection.
    async fn close(mut self) {
        self.commands.close();
        for (_, peer) in self.peers.all() {
            if !*self.shutdown.borrow() {
                peer.end_session();
            }
        }
        let draining = async {
            while !self.sessions.is_empty() {
                tokio::select! {
                    _ = self.sessions.join_next() => {}
                    _ = self.swarm.select_next_some() => {}
                }
            }
        };
        let _ = timeout(CLOSING, draining).await;
        let connected: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in connected {
            // An error means that the connection is closed already.
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        let closing = async {
            while self.swarm.connected_peers().next().is_some() {
                self.swarm.select_next_some().await;
            }
        };
        let _ = timeout(CLOSING, closing).await;
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Publish(topic, data) => self.publish(topic, data),
            Command::Judge(id, verdict) => self.report_verdict(id, verdict),
            // An outage makes many requests time out. Their penalties would ban the peer beyond its end.
            Command::Demote(peer, Demerit::Slow)
                if self.links.find(&peer).is_some_and(|link| link.is_trusted()) =>
            {
                self.metrics.record_penalty(Demerit::Slow.label());
            }
            Command::Demote(peer, demerit) => self.penalise(peer, demerit.points(), demerit.label()),
            Command::Open(peer, opening) => self.open_request_stream(peer, opening),
            Command::Learn(members) => self.update_learnt_members(members),
            Command::DialLearnt { name, socket, lease } => self.dial_discovered_address(name, socket, lease),
        }
    }

    fn publish(&mut self, topic: Topic, data: Bytes) {
        let bytes = data.len();
        let published = self.swarm.behaviour_mut().gossip.gossip.publish(topic.topic(&self.genesis), data.0);
        match published {
            Ok(_) => self.metrics.sent(Carrier::Gossip(topic), bytes),
            // The same content was gossiped before.
            Err(PublishError::Duplicate) => {}
            Err(PublishError::NoPeersSubscribedToTopic) => self.metrics.gossip_dropped(topic, "no_peers"),
            Err(PublishError::AllQueuesFull(_)) => self.metrics.gossip_dropped(topic, "queues_full"),
            Err(error) => {
                tracing::warn!(topic = %topic.topic(&self.genesis), bytes, %error, "a message could not be gossiped");
                self.metrics.gossip_dropped(topic, "refused");
            }
        }
    }

    fn report_verdict(&mut self, id: GossipId, verdict: Verdict) {
        let acceptance = match verdict {
            Verdict::Accept => MessageAcceptance::Accept,
            Verdict::Reject => MessageAcceptance::Reject,
            Verdict::Ignore => MessageAcceptance::Ignore,
        };
        let message = MessageId::new(&id.content);
        let from = id.from.peer_id();
        let gossip = &mut self.swarm.behaviour_mut().gossip.gossip;
        self.metrics.record_gossip_verdict(id.topic, verdict);
        if !gossip.report_message_validation_result(&message, &from, acceptance) {
            self.metrics.gossip_dropped(id.topic, "verdict_late");
        }
    }

    fn open_request_stream(&mut self, peer: PeerName, opening: Opening) {
        let is_about_catching_up =
            matches!(opening.subject, Subject::Sync | Subject::Base | Subject::Membership | Subject::Seats);
        let may_hear = |link: &Link| link.is_up() && (is_about_catching_up || !link.is_sync_only());
        let row = self.peers.find(&peer).filter(|row| may_hear(&row.link));
        if let Some(connection) = row.and_then(|row| row.connection) {
            self.swarm.behaviour_mut().streams.open(peer.peer_id(), connection.id, opening);
        }
    }

    fn on_swarm(&mut self, event: SwarmEvent<StackEvent>) {
        match event {
            SwarmEvent::Behaviour(StackEvent::Gossip(event)) => self.on_gossip(event),
            SwarmEvent::Behaviour(StackEvent::Streams(event)) => self.on_stream(event),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                self.on_connected(peer_id, connection_id, &endpoint);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, cause, .. } => {
                self.leases.remove(&connection_id);
                if let Some(peer) = PeerName::of(&peer_id) {
                    self.on_closed(peer, connection_id, cause.as_ref());
                }
            }
            SwarmEvent::OutgoingConnectionError { peer_id: Some(peer_id), connection_id, error } => {
                self.report_unexpected_peer(&peer_id, &error);
                match self.leases.remove(&connection_id) {
                    // A learnt address has its own backoff, and says nothing about the peer's configured ones.
                    Some((peer, _)) => tracing::debug!(%peer, cause = dial_problem(&error), "dial failed"),
                    None => self.on_dial_error(&peer_id, &error),
                }
            }
            SwarmEvent::IncomingConnectionError { error, send_back_addr, .. } => {
                tracing::debug!(address = %send_back_addr, %error, "an incoming connection failed or was refused");
                self.metrics.record_refusal("incoming");
            }
            SwarmEvent::ListenerClosed { addresses, reason, .. } => {
                let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
                tracing::error!(
                    addresses = %addresses.join(","),
                    reason = reason.err().map(tracing::field::display),
                    "a p2p listener closed: restart the node to listen again"
                );
            }
            SwarmEvent::ListenerError { error, .. } => tracing::warn!(%error, "a p2p listener reported an \
                                                                               error"),
            _ => {}
        }
    }

    fn on_gossip(&mut self, event: gossipsub::Event) {
        let (propagation_source, message_id, message) = match event {
            gossipsub::Event::Message { propagation_source, message_id, message } => {
                (propagation_source, message_id, message)
            }
            gossipsub::Event::Subscribed { peer_id, topic } => {
                return self.on_subscription(&peer_id, &topic, true);
            }
            gossipsub::Event::Unsubscribed { peer_id, topic } => {
                return self.on_subscription(&peer_id, &topic, false);
            }
            _ => return,
        };
        let topic = Topic::of(&message.topic, &self.genesis);
        let content = <[u8; 32]>::try_from(message_id.0.as_slice());
        let (Some(topic), Some(from), Ok(content)) = (topic, PeerName::of(&propagation_source), content)
        else {
            return;
        };
        self.metrics.received(Carrier::Gossip(topic), message.data.len());
        let id = GossipId { topic, content, from };
        if message.data.len() > topic.limit() {
            self.report_verdict(id, Verdict::Reject);
        } else if !self.to_node.offer_gossip(id, message.data.into()) {
            self.metrics.gossip_dropped(topic, "node_busy");
            self.report_verdict(id, Verdict::Ignore);
        }
    }

    fn on_subscription(&mut self, peer: &PeerId, topic: &TopicHash, now: bool) {
        let peer = PeerName::of(peer);
        let topic = Topic::of(topic, &self.genesis);
        if let (Some(link), Some(topic)) = (peer.and_then(|peer| self.links.find(&peer)), topic) {
            link.set_subscribed(topic, now);
        }
    }

    fn on_stream(&mut self, event: StreamEvent) {
        match event {
            StreamEvent::Direct { peer, connection, stream } => {
                if let Some(peer) = PeerName::of(&peer) {
                    self.start_session(peer, connection, stream);
                }
            }
            StreamEvent::Foreign { peer, connection, has_refused } => {
                self.swarm.close_connection(connection);
                if let Some(peer) = PeerName::of(&peer) {
                    self.on_direct_stream_open_failure(peer, has_refused);
                }
            }
            StreamEvent::Request { peer, subject, stream } => {
                if let Some(peer) = PeerName::of(&peer) {
                    self.serve(peer, subject, stream);
                }
            }
        }
    }

    fn serve(&mut self, name: PeerName, subject: Subject, stream: Stream) {
        let Some(link) = self.links.find(&name).filter(|link| link.is_up() && !link.is_sync_only()) else {
            return;
        };
        let slots = match Slots::take(&link, &self.places) {
            Ok(slots) => slots,
            Err(reason) => return self.reject_as_busy(&link, stream, reason),
        };
        let time_limit = self.limits.request_timeout;
        let to_node = self.to_node.clone();
        let metrics = self.metrics.clone();
        let services = Arc::clone(&self.services);
        let is_downloading = subject == Subject::Probe && self.links.has_long_download();
        let serving =
            Serving { subject, link, to_node, services, metrics, time_limit, is_downloading, slots };
        self.serving.spawn(async move {
            let served = serving.run(stream).await;
            (name, served.is_err_and(|error| error.is_misbehaviour()))
        });
    }

    fn reject_as_busy(&mut self, link: &Link, stream: Stream, reason: NoSlot) {
        self.metrics.request_dropped("limited");
        if self.turned_away.len() < TURNED_AWAY {
            let time_limit = self.limits.request_timeout;
            self.turned_away.spawn(async move { drop(request::reply_busy(stream, time_limit).await) });
        }
        // A member is never penalised here (P2P-5). Its requests pile up during a pause, and a ban would cut off its votes.
        if reason == NoSlot::OwnLimit && !link.is_trusted() && !link.take_excess_request_token() {
            self.penalise(link.name, Demerit::Eager.points(), Demerit::Eager.label());
        }
    }

    fn run_due_timers(&mut self, now: Instant) {
        for due in self.peers.take_due(now) {
            self.begin_dial(due);
        }
        if self.next_round <= now {
            self.next_round = super::ticks::next(ROUND);
            self.run_maintenance(now);
        }
    }
}

/// Resolves when the node shuts down or the `Network` handle is dropped.
async fn wait_for_shutdown(shutdown: &mut watch::Receiver<bool>) {
    let _ = shutdown.wait_for(|leaving| *leaving).await;
}
