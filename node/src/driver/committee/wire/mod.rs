//! Connects the network to the committee's consensus protocol: decodes and verifies incoming messages, and
//! encodes outgoing messages.
//!
//! The `wire` thread reads messages and verifies their signatures, preserving each sender's order. A
//! payload's transactions are verified on the mempool's verifier threads. As a fast path, a member's short
//! messages are verified by the network task that reads them, unless the `wire` thread still has earlier
//! messages from that member. Avoiding the thread hand-off makes payments final sooner. Votes are sent
//! directly between members, and are never gossiped (P2P-4).
//!
//! The `wire` thread never uses the disk, because a hung volume would cut the node off from its peers.

pub(in crate::driver) mod dissent_log;
pub(in crate::driver) mod evidence_sync;
pub(crate) mod outlet;
pub(in crate::driver) mod replies;
pub(in crate::driver) mod reply_thread;
pub(in crate::driver) mod round_trips;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Sender, TrySendError};
use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::{Agreement, Fault, MESSAGE_LIMIT, Message};
use synod_consensus_core::committee::{Certificate, MemberIndex, Outcome};
use synod_consensus_core::{Input, Peer, Protocol};
use synod_network::{
    Class, Demerit, Network, NetworkEvent, NetworkEvents, PeerName, Reply, Subject, Topic, Verdict,
};
use synod_types::{Epoch, Height, codec};

use self::reply_thread::PeerEvent;
use super::catch_up::queries::SyncRequest;
use super::changes::candidates::SeatResponder;
use super::changes::capabilities::CapabilityReporter;
use super::changes::readiness;
use super::contacts::Contacts;
use super::epoch::{EpochHistory, EpochState, SharedEpoch};
use super::members::{Introduction, IntroductionError, MemberClaims};
use super::proofs::evidence::EvidenceFolder;
use super::queries::MembershipRequest;
use super::reads::own_status;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::intake::TransactionHandler;
use crate::driver::peer_clock;
use crate::driver::peers::PeerTable;
use crate::driver::stall::{self, Activity};
use crate::driver::stop::StopHandle;

/// The maximum size of a direct message between nodes, in bytes.
pub(super) const WIRE_LIMIT: usize = MESSAGE_LIMIT + 1024;

/// Messages up to this size, in bytes, are decoded directly by the network task that receives them. This
/// saves a hand-off to the `wire` thread, which decodes all other messages.
const FAST_PATH_BYTES: usize = 4 * 1024;
/// Proposals up to this size, in bytes, are verified directly by the network task instead of the `wire`
/// thread. They contain fewer than ten transactions, so verification is quick.
const FAST_PATH_PROPOSAL_BYTES: usize = 1024;

/// The interval at which this node announces its epoch and height to its peers.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(2);
/// A gossiped transaction batch of at least this many bytes is not relayed if its sender is directly
/// connected to all validators. The validators probably have the batch already, so relaying would waste
/// bandwidth.
const LARGE_BATCH: usize = 16 * 1024;
/// The placeholder sender ID for messages from a peer that is not a committee member.
const NON_MEMBER: Peer = Peer(u64::MAX);

/// A message that is sent directly from one node to another, rather than by gossip.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum DirectMessage {
    /// Proves which committee member the sender is.
    Introduction(Introduction),
    /// A message of the consensus protocol.
    Ordering {
        /// The sender's epoch. Most signatures in the message also cover the epoch.
        epoch: Epoch,
        message: Message,
    },
    /// Announces the sender's epoch and height. A peer that is further ahead responds with the next
    /// certificate that the sender can verify.
    Where {
        epoch: Epoch,
        /// The height of the sender's chain tip.
        height: Height,
    },
    /// A batch of pending transactions that clients submitted to the sending node. Under load, a node sends
    /// such batches straight to the proposer (`intake::direct`), and a non-voting node sends them to the member
    /// that proposes for it.
    Waiting(Vec<Bytes>),
    /// The sender's report of its leader timeout, disk latency and connections.
    Claims(MemberClaims),
    /// Asks the leader to prioritise this transaction, which is next in line in the sending member's mempool.
    Urge(Bytes),
}

/// The state of the `wire` thread, which decodes, verifies and dispatches messages from peers.
pub(crate) struct CommitteeReader<T, K> {
    pub(crate) events: NetworkEvents,
    /// The network handle, used to send replies, validate gossip and penalise peers.
    pub(crate) network: Network,
    /// The current epoch's committee, its members' peer IDs, and the consensus thread's input queue.
    pub(crate) shared_epoch: SharedEpoch,
    /// The newest certificates and the chain's height.
    pub(crate) epochs: K,
    /// The queue of the `replies` thread, which helps peers at another height or in another epoch.
    pub(crate) peer_events: Sender<(PeerName, PeerEvent)>,
    /// The members' addresses.
    pub(crate) contacts: Contacts,
    /// Reports this node's validator keys, and whether it could vote with them.
    pub(crate) seats: SeatResponder,
    /// Builds the report that peers request before a change of the chain rules: the rules that this release
    /// supports, and the non-voting nodes connected to this node.
    pub(crate) capabilities: CapabilityReporter,
    /// The stored evidence against Byzantine members.
    pub(crate) evidence_folder: EvidenceFolder,
    /// The heights that peers reported.
    pub(crate) heights: PeerTable,
    /// The handler for transaction gossip and mempool requests.
    pub(crate) transactions: T,
    /// Forwards peers' block and snapshot requests to the `serving` thread.
    pub(crate) queries: Sender<(PeerName, SyncRequest, Reply)>,
    pub(crate) clock: Clock,
}

impl<T: TransactionHandler, K: EpochHistory> CommitteeReader<T, K> {
    /// Starts the `wire` thread, which runs until the network shuts down.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(crate) fn spawn(mut self) -> std::io::Result<JoinHandle<()>> {
        let shared_epoch = self.shared_epoch.clone();
        let heights = self.heights.clone();
        self.events
            .take_directly(move |from, data| try_fast_path(&shared_epoch, &heights, from, data).is_some());
        std::thread::Builder::new().name(stall::WIRE_THREAD.to_owned()).spawn(move || {
            while let Some(event) = self.events.blocking_recv() {
                stall::run_as_activity(Activity::Step, || self.handle_event(event));
            }
        })
    }

    fn handle_event(&self, event: NetworkEvent) {
        match event {
            NetworkEvent::Connected { peer, address, outbound } => {
                tracing::info!(%peer, %address, outbound, "peer connected");
                self.heights.add_connection(peer);
                self.introduce_to(peer);
            }
            NetworkEvent::Disconnected { peer } => {
                tracing::info!(%peer, "peer disconnected");
                self.queue_for_reply(peer, PeerEvent::Disconnected);
                self.heights.remove_connection(peer);
                let current = self.shared_epoch.current();
                if let Some(member) = current.members.remove_peer(peer) {
                    current.ordering.send(Input::Disconnected(member.peer()));
                }
            }
            NetworkEvent::Message { from, data } if self.heights.intercept_reply(from, &data) => {}
            NetworkEvent::Message { from, data } => self.on_direct_message(from, &data),
            NetworkEvent::Gossip { id, topic: Topic::Blocks, .. } => self.network.report(id, Verdict::Reject),
            NetworkEvent::Gossip { id, topic: Topic::Transactions, from, data } => {
                if self.has_reached_all_peers(from, data.len()) {
                    self.transactions.on_gossip_to_all(id, from, data);
                } else {
                    self.transactions.on_gossip(id, from, data);
                }
            }
            NetworkEvent::Request { from, subject: Subject::Members, data, reply } => {
                self.respond(
                    from,
                    reply,
                    self.contacts.answer(&data, self.network.is_near(from)).map(Bytes::from),
                );
            }
            NetworkEvent::Request { from, subject: Subject::Readiness, data, reply } => {
                self.respond(
                    from,
                    reply,
                    readiness::answer(&data, &self.shared_epoch, &self.epochs, &self.evidence_folder),
                );
            }
            NetworkEvent::Request { from, subject: Subject::Membership | Subject::Seats, data, reply } => {
                self.on_membership_request(from, &data, reply);
            }
            NetworkEvent::Request { from, subject: Subject::Pool, data, reply } => {
                self.respond(from, reply, self.transactions.on_mempool_request(&data));
            }
            NetworkEvent::Request { subject: Subject::Waiting, reply, .. } => {
                self.seats.send_is_waiting(reply);
            }
            NetworkEvent::Request { subject: Subject::Clock, reply, .. } => {
                reply.send(peer_clock::response(self.clock));
            }
            NetworkEvent::Request {
                subject: Subject::Probe | Subject::Peers | Subject::Genesis | Subject::Stall,
                reply,
                ..
            } => reply.refuse(),
            NetworkEvent::Request { from, subject: Subject::Sync | Subject::Base, data, reply } => {
                match SyncRequest::from_bytes(&data) {
                    Some(SyncRequest::Stand) => {
                        reply.send(Bytes::from(codec::encode(&own_status(&self.shared_epoch, &self.epochs))));
                    }
                    Some(query) => {
                        // If the queue is full, reject the request, so that the peer tries another node.
                        if let Err(
                            TrySendError::Full((.., reply)) | TrySendError::Disconnected((.., reply)),
                        ) = self.queries.try_send((from, query, reply))
                        {
                            reply.refuse();
                        }
                    }
                    None => self.respond(from, reply, None),
                }
            }
        }
    }

    fn on_membership_request(&self, from: PeerName, data: &[u8], reply: Reply) {
        match codec::decode::<MembershipRequest, 16>(data) {
            Ok(MembershipRequest::Keys) => reply.refuse(),
            Ok(MembershipRequest::Seats) => self.seats.send_seats(self.epochs.tip(), reply),
            Ok(MembershipRequest::Signed) => {
                reply.send(codec::encode(&self.epochs.newest_of_each_signer()).into());
            }
            Ok(MembershipRequest::Outlook) => reply.send(codec::encode(&self.capabilities.report()).into()),
            Err(_) => self.respond(from, reply, None),
        }
    }

    /// Sends a response. `None` means that the request was malformed, so it is rejected and the peer is
    /// penalised.
    fn respond(&self, from: PeerName, reply: Reply, answer: Option<Bytes>) {
        let Some(answer) = answer else {
            reply.refuse();
            return self.network.demote(from, Demerit::Invalid);
        };
        reply.send(answer);
    }

    /// Returns true if a gossiped transaction batch need not be relayed, because this node's peers have
    /// probably received it already. All of these must hold:
    ///
    /// - All of this node's peers are committee members.
    /// - The sender reports that it is connected to every member.
    /// - The network has only members, or the batch is large.
    ///
    /// A batch from a non-member may have reached only a few peers. That risk is accepted for large batches,
    /// which would compete with proposals for bandwidth. Peers that miss a batch, even through a false
    /// report, still get it through mempool sync.
    fn has_reached_all_peers(&self, from: PeerName, bytes: usize) -> bool {
        let current = self.shared_epoch.current();
        let members = &current.members;
        let all = current.committee().len();
        members.claims(from).is_some_and(|claims| claims.reaches >= all as u64)
            && (bytes >= LARGE_BATCH || members.form_closed_mesh(all))
            && self.network.peers().iter().all(|peer| members.member(peer.name).is_some())
    }

    /// Sends this node's proof of membership, if it has one, and its newest certificate.
    fn introduce_to(&self, peer: PeerName) {
        let current = self.shared_epoch.current();
        if let Some(signer) = current.config.signer() {
            let introduction = Introduction::new(current.committee(), signer, self.network.name());
            send(&self.network, peer, Class::Vote, &DirectMessage::Introduction(introduction));
        }
        self.queue_for_reply(peer, PeerEvent::Met);
    }

    fn queue_for_reply(&self, peer: PeerName, event: PeerEvent) {
        let _ = self.peer_events.try_send((peer, event));
    }

    fn on_direct_message(&self, from: PeerName, data: &[u8]) {
        let current = self.shared_epoch.current();
        match codec::decode::<DirectMessage, WIRE_LIMIT>(data) {
            Ok(DirectMessage::Introduction(introduction)) => {
                self.on_introduction(from, &introduction, &current);
            }
            // Slots and ballots restart in each epoch, so an unsigned vote of another epoch would be counted
            // for an unrelated proposal.
            Ok(DirectMessage::Ordering { epoch, message }) if epoch != current.epoch() => {
                let received = message.as_certified().cloned();
                self.queue_for_reply(from, PeerEvent::OtherEpoch { epoch, received });
            }
            Ok(DirectMessage::Ordering { message, .. }) if message.as_certified().is_some() => {
                self.on_certificate(from, message, &current);
            }
            Ok(DirectMessage::Ordering { message, .. }) => {
                // Messages that arrive before the introduction are dropped. The sender repeats them.
                let Some(member) = current.members.member(from) else { return };
                note_height(&self.heights, &current, from, &message);
                if let Err(fault) = check_and_forward(&current, member.peer(), message) {
                    penalise(&self.network, from, &fault);
                }
            }
            Ok(DirectMessage::Where { epoch, height }) => self.on_position(from, epoch, height, &current),
            Ok(DirectMessage::Waiting(_)) if self.network.is_sync_only(from) => {}
            Ok(DirectMessage::Waiting(batch)) => self.transactions.on_direct_batch(from, batch),
            Ok(DirectMessage::Claims(claims)) => current.members.record_claims(from, claims),
            Ok(DirectMessage::Urge(transaction)) => {
                if let Some(member) = current.members.take_priority_permit(from, Instant::now()) {
                    self.transactions.on_urge(from, member.0, &transaction);
                }
            }
            Err(error) => {
                tracing::warn!(peer = %from, %error, "malformed message");
                self.network.demote(from, Demerit::Invalid);
            }
        }
    }

    /// Handles a received certificate. Certificates are self-authenticating, so they are accepted from any
    /// peer.
    fn on_certificate(&self, from: PeerName, message: Message, current: &EpochState) {
        let Some(certificate) = message.as_certified() else { return };
        let height = certificate.statement.height;
        self.heights.record_certified(from, height);
        let newest = self.epochs.newest_if_in(current.epoch());
        let is_known = newest.is_some_and(|newest| newest.statement.height >= height);
        if is_known {
            return;
        }
        let peer = current.members.member(from).map_or(NON_MEMBER, MemberIndex::peer);
        if let Err(fault) = check_and_forward(current, peer, message) {
            penalise(&self.network, from, &fault);
        }
    }

    fn on_introduction(&self, from: PeerName, introduction: &Introduction, current: &EpochState) {
        if introduction.epoch != current.epoch() {
            return self
                .queue_for_reply(from, PeerEvent::OtherEpoch { epoch: introduction.epoch, received: None });
        }
        match current.members.register_introduction(from, introduction) {
            Ok(Some(member)) => {
                tracing::info!(peer = %from, %member, "a member introduced itself");
                current.ordering.send(Input::Connected(member.peer()));
                // The peer may have reached this epoch only after it got our introduction.
                self.introduce_to(from);
            }
            Ok(None) => {}
            Err(IntroductionError::Forged) => {
                tracing::warn!(peer = %from, "this peer claims to be a member, but its signature is wrong");
                self.network.demote(from, Demerit::Invalid);
            }
            Err(IntroductionError::Twin) => {
                tracing::error!(peer = %from, "TWO PEERS CLAIM TO BE ONE MEMBER: its validator key is in two \
                                               places");
            }
        }
    }

    fn on_position(&self, from: PeerName, epoch: Epoch, height: Height, current: &EpochState) {
        self.heights.record_height(from, height);
        // The protocol sees no message of a later epoch, and could take that member's silence for a slow link.
        if epoch > current.epoch() && current.members.member(from).is_some() {
            current.ordering.send(Input::Done(Outcome::Superseded));
        }
        self.queue_for_reply(from, PeerEvent::Position { epoch, height });
    }
}

/// The fast path for short consensus messages, such as votes: verifies the message on the network task and
/// queues it for the consensus thread, without blocking. Returns `None` if the message is not eligible, is
/// invalid, or finds the queue full. The message then takes the normal path through the `wire` thread, which
/// can wait or penalise the sender.
fn try_fast_path(shared_epoch: &SharedEpoch, heights: &PeerTable, from: PeerName, data: &[u8]) -> Option<()> {
    let current = shared_epoch.current();
    let data = Some(data).filter(|data| data.len() <= FAST_PATH_BYTES)?;
    // A different limit would compile the decoders of all protocols a second time.
    let Ok(DirectMessage::Ordering { epoch, message }) = codec::decode::<DirectMessage, WIRE_LIMIT>(data)
    else {
        return None;
    };
    let is_heavy = message.has_body() && data.len() > FAST_PATH_PROPOSAL_BYTES;
    if epoch != current.epoch() || message.as_certified().is_some() || is_heavy {
        return None;
    }
    let member = current.members.member(from)?.peer();
    note_height(heights, &current, from, &message);
    if Agreement::awaits(&current.config, &message) {
        let message = Agreement::check(&current.config, member, message).ok()?;
        if !current.ordering.try_send(Input::Message { from: member, message }) {
            return None;
        }
    }
    Some(())
}

/// Records the height that a member has executed, if the message contains it.
fn note_height(heights: &PeerTable, current: &EpochState, from: PeerName, message: &Message) {
    if let Some(executed) = message.executed() {
        let base = current.committee().record().base.0;
        heights.record_height(from, Height(base.saturating_add(executed.0)));
    }
}

fn check_and_forward(current: &EpochState, from: Peer, message: Message) -> Result<(), Fault> {
    if !Agreement::awaits(&current.config, &message) {
        return Ok(());
    }
    let message = Agreement::check(&current.config, from, message)?;
    current.ordering.send(Input::Message { from, message });
    Ok(())
}

/// Encodes the consensus protocol's outgoing messages and sends them to peers.
#[derive(Clone)]
pub(crate) struct CommitteeWriter {
    pub(crate) network: Network,
    /// The current epoch and its members' peer IDs.
    pub(crate) shared_epoch: SharedEpoch,
}

impl CommitteeWriter {
    /// Sends a consensus message to one member. The message is dropped if the member is not connected or its
    /// queue is full.
    pub(crate) fn send(&self, to: Peer, message: Message) {
        let current = self.shared_epoch.current();
        let member = u8::try_from(to.0).ok().map(MemberIndex);
        if let Some(peer) = member.and_then(|member| current.members.peer(member)) {
            self.send_to_peers(&[peer], current.epoch(), message);
        }
    }

    /// Sends a consensus message to all other connected members.
    pub(crate) fn broadcast(&self, message: Message) {
        let current = self.shared_epoch.current();
        self.send_to_peers(&current.members.peers(), current.epoch(), message);
    }

    fn send_to_peers(&self, peers: &[PeerName], epoch: Epoch, message: Message) {
        // A complaint that waited for the next connection would count as fresh on arrival.
        let is_complaint = message.is_complaint();
        let class = class(&message);
        let bytes = Bytes::from(codec::encode(&DirectMessage::Ordering { epoch, message }));
        for peer in peers {
            if is_complaint {
                self.network.send_if_connected(*peer, bytes.clone());
            } else {
                self.network.send(*peer, class, bytes.clone());
            }
        }
    }

    /// Reports this validator's leader timeout, disk latency and connection count to the other validators.
    pub(super) fn broadcast_claims(&self, claims: MemberClaims) {
        let bytes = Bytes::from(codec::encode(&DirectMessage::Claims(claims)));
        for peer in self.shared_epoch.current().members.peers() {
            self.network.send_if_connected(peer, bytes.clone());
        }
    }

    /// Asks the leader to prioritise a transaction.
    pub(super) fn request_priority(&self, leader: MemberIndex, transaction: Bytes) {
        let Some(peer) = self.shared_epoch.current().members.peer(leader) else { return };
        self.network.send_if_connected(peer, codec::encode(&DirectMessage::Urge(transaction)).into());
    }

    /// Sends a new certificate to the connected followers, so that they fetch the certified blocks.
    pub(super) fn send_to_followers(&self, certificate: &Certificate) {
        let current = self.shared_epoch.current();
        let epoch = certificate.statement.position.epoch;
        let followers = self.network.peers().into_iter().map(|peer| peer.name);
        for peer in followers.filter(|peer| current.members.member(*peer).is_none()) {
            let message = current.config.certified(certificate.clone());
            send(&self.network, peer, Class::Vote, &DirectMessage::Ordering { epoch, message });
        }
    }

    /// Announces this node's epoch, height and proof of membership to every peer.
    pub(super) fn announce_position(&self, height: Height) {
        let current = self.shared_epoch.current();
        let signer = current.config.signer();
        let introduction =
            signer.map(|signer| Introduction::new(current.committee(), signer, self.network.name()));
        for peer in self.network.peers() {
            if let Some(introduction) = &introduction {
                send(
                    &self.network,
                    peer.name,
                    Class::Vote,
                    &DirectMessage::Introduction(introduction.clone()),
                );
            }
            send(
                &self.network,
                peer.name,
                Class::Vote,
                &DirectMessage::Where { epoch: current.epoch(), height },
            );
        }
    }

    /// Periodically announces this node's epoch and height (GEN-8). Without the repetition, a message that is
    /// lost or arrives during an epoch change could leave a node behind. Also delivers the connection events
    /// that a hung consensus thread has missed, in case no further message arrives.
    pub(in crate::driver) async fn announce_periodically(self, chain: Arc<SharedChain>, stop: StopHandle) {
        let mut ticks = synod_network::ticks::interval(ANNOUNCE_INTERVAL);
        while !stop.is_stopping() {
            tokio::select! {
                _ = ticks.tick() => {
                    self.announce_position(chain.reader().head().height());
                    self.shared_epoch.current().ordering.flush();
                }
                _ = stop.stopped() => return,
            }
        }
    }

    /// Penalises a committee member for a protocol violation, by lowering the peer score of its node.
    pub(crate) fn accuse(&self, member: Peer, fault: &Fault) {
        let member = u8::try_from(member.0).ok().map(MemberIndex);
        if let Some(peer) = member.and_then(|member| self.shared_epoch.current().members.peer(member)) {
            penalise(&self.network, peer, fault);
        }
    }
}

/// Encodes a batch of pending transactions as a direct message.
pub(in crate::driver) fn encode_transaction_batch(batch: Vec<Bytes>) -> Bytes {
    codec::encode(&DirectMessage::Waiting(batch)).into()
}

/// Encodes a status announcement that prompts a peer in a later epoch to send the certificate that ended
/// `epoch`.
pub(in crate::driver) fn query_for_end(epoch: Epoch, height: Height) -> Vec<u8> {
    codec::encode(&DirectMessage::Where { epoch, height })
}

pub(in crate::driver) fn certificate_in(data: &[u8]) -> Option<Certificate> {
    let Ok(DirectMessage::Ordering { message, .. }) = codec::decode::<DirectMessage, WIRE_LIMIT>(data) else {
        return None;
    };
    message.as_certified().cloned()
}

fn send(network: &Network, to: PeerName, class: Class, message: &DirectMessage) {
    let send =
        if matches!(message, DirectMessage::Where { .. }) { Network::send_to_any } else { Network::send };
    send(network, to, class, Bytes::from(codec::encode(message)));
}

fn class(message: &Message) -> Class {
    if message.has_body() { Class::Block } else { Class::Vote }
}

fn penalise(network: &Network, peer: PeerName, fault: &Fault) {
    tracing::warn!(%peer, %fault, "member misbehaved");
    network.demote(peer, Demerit::Invalid);
}
