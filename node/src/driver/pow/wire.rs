//! Connects the network to the proof-of-work protocol: decodes and checks incoming messages, and encodes
//! outgoing messages.
//!
//! Messages are read on the `wire` thread, so that decoding and checking (hashes, work and body digests)
//! never delay the consensus thread. Each sender's messages keep their order. They are forwarded with a
//! blocking send, so while the consensus thread is busy, the network's own bounded queues fill up and decide
//! what to drop.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Instant;

use alloy_primitives::Bytes;
use crossbeam_channel::Sender;
use synod_consensus_core::pow::{self, Fault, Message, ProofOfWork};
use synod_consensus_core::{Input, Peer, Protocol};
use synod_network::{
    Class, Demerit, GossipId, Network, NetworkEvent, NetworkEvents, PeerName, Subject, Topic, Verdict,
};
use synod_types::hash::sha256;
use tokio::sync::mpsc;

use super::held_gossip::{HeldGossip, HeldMessage};
use crate::driver::clock::Clock;
use crate::driver::intake::TransactionHandler;
use crate::driver::peer_clock;
use crate::driver::peers::PeerTable;
use crate::driver::stall::{self, Activity};

/// The number of bytes charged to a peer's rate limit for each request for its tip or for headers.
const REQUEST_COST_BYTES: usize = 32 * 1024;
/// The number of bytes charged to a peer's rate limit for each request for a block body, in addition to the
/// response's size. It is a quarter of the charge for other requests, because a syncing node sends one
/// request per block.
const BODY_REQUEST_COST_BYTES: usize = REQUEST_COST_BYTES / 4;

/// The gossiped blocks that the reader has received, and that the writer may still relay.
#[derive(Clone, Default)]
pub(in crate::driver) struct HeldBlocks(Arc<Mutex<HeldGossip<GossipId>>>);

impl HeldBlocks {
    fn lock(&self) -> MutexGuard<'_, HeldGossip<GossipId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state of the `wire` thread, which decodes, checks and dispatches messages from peers.
pub(in crate::driver) struct PowReader<D> {
    pub(in crate::driver) events: NetworkEvents,
    /// The network handle, used to report gossip validation results and to penalise peers.
    pub(in crate::driver) network: Network,
    /// The mapping between peer IDs and connection numbers.
    pub(in crate::driver) peers: PeerTable,
    /// The new connections, whose clocks are read at once.
    pub(in crate::driver) new_peers: mpsc::Sender<(PeerName, Peer)>,
    /// The proof-of-work rules and limits against which messages are checked.
    pub(in crate::driver) config: pow::Config,
    pub(in crate::driver) held_blocks: HeldBlocks,
    pub(in crate::driver) ordering: Sender<Input<ProofOfWork>>,
    /// The clock that peers may read.
    pub(in crate::driver) clock: Clock,
    /// The handler for transaction gossip and mempool requests.
    pub(in crate::driver) transactions: D,
}

impl<D: TransactionHandler> PowReader<D> {
    /// Starts the `wire` thread, which runs until the network shuts down.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(in crate::driver) fn spawn(mut self) -> std::io::Result<JoinHandle<()>> {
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
                let (number, replaced) = self.peers.add_connection(peer);
                if let Some(old) = replaced {
                    self.send_to_consensus(Input::Disconnected(old));
                }
                self.send_to_consensus(Input::Connected(number));
                let _ = self.new_peers.try_send((peer, number));
            }
            NetworkEvent::Disconnected { peer } => {
                tracing::info!(%peer, "peer disconnected");
                if let Some(number) = self.peers.remove_connection(peer) {
                    self.send_to_consensus(Input::Disconnected(number));
                }
            }
            NetworkEvent::Message { from, data } if self.peers.intercept_reply(from, &data) => {}
            NetworkEvent::Message { from, data } => self.on_direct_message(from, &data),
            NetworkEvent::Gossip { id, topic: Topic::Blocks, from, data } => {
                if let Err(verdict) = self.on_gossiped_block(id, from, &data) {
                    self.network.report(id, verdict);
                }
            }
            NetworkEvent::Gossip { id, topic: Topic::Transactions, from, data } => {
                self.transactions.on_gossip(id, from, data);
            }
            NetworkEvent::Request { from, subject: Subject::Pool, data, reply } => {
                match self.transactions.on_mempool_request(&data) {
                    Some(response) => reply.send(response),
                    None => {
                        reply.refuse();
                        self.network.demote(from, Demerit::Invalid);
                    }
                }
            }
            NetworkEvent::Request { subject: Subject::Clock, reply, .. } => {
                reply.send(peer_clock::response(self.clock));
            }
            // Under proof of work, blocks are requested by direct messages.
            NetworkEvent::Request { reply, .. } => reply.refuse(),
        }
    }

    fn on_direct_message(&self, from: PeerName, data: &[u8]) {
        let Some(number) = self.peers.connection_number(from) else { return };
        match Message::from_bytes(data) {
            Ok(message) => {
                // Rate-limit short requests that cause large responses (P2P-5).
                self.network.charge_answer(from, request_cost(&message));
                self.network.charge_outgoing_rate_limit(from, response_cost(&message, data));
                if let Message::Tip { height, .. } = &message {
                    self.peers.record_height(from, *height);
                }
                match self.check(number, message) {
                    Ok(input) => self.send_to_consensus(input),
                    Err(fault) => penalise(&self.network, from, &fault),
                }
            }
            Err(error) => {
                tracing::warn!(peer = %from, %error, "malformed message");
                self.network.demote(from, Demerit::Invalid);
            }
        }
    }

    /// Passes a block to the protocol and holds its message, or returns the verdict with which it is dropped.
    fn on_gossiped_block(&self, id: GossipId, from: PeerName, data: &[u8]) -> Result<(), Verdict> {
        // All other message types must be sent directly, never by gossip.
        let message = Message::from_bytes(data).ok().filter(is_announcement).ok_or(Verdict::Reject)?;
        let number = self.peers.connection_number(from).ok_or(Verdict::Ignore)?;
        let input = self.check(number, message).map_err(|_| Verdict::Reject)?;
        // The message must be held before the protocol can announce the block.
        let held = HeldMessage { id, from, digest: sha256(&[data]), received_at: Instant::now() };
        let displaced = self.held_blocks.lock().hold(held);
        if let Some(displaced) = displaced {
            self.network.report(displaced, Verdict::Ignore);
        }
        self.send_to_consensus(input);
        Ok(())
    }

    fn check(&self, from: Peer, message: Message) -> Result<Input<ProofOfWork>, Fault> {
        // This is the only check of the proof of work in a peer's headers. Without it, a peer could claim the
        // heaviest branch at no cost.
        let message = ProofOfWork::check(&self.config, from, message)?;
        Ok(Input::Message { from, message })
    }

    fn send_to_consensus(&self, input: Input<ProofOfWork>) {
        // The send fails only if the node is stopping, in which case the message is irrelevant.
        let _ = self.ordering.send(input);
    }
}

/// Encodes the proof-of-work protocol's outgoing messages and sends them to peers.
#[derive(Clone)]
pub(in crate::driver) struct PowWriter {
    pub(in crate::driver) network: Network,
    /// The mapping between peer IDs and connection numbers.
    pub(in crate::driver) peers: PeerTable,
    pub(in crate::driver) held_blocks: HeldBlocks,
}

impl PowWriter {
    /// Sends a message to one peer. The message is dropped if the peer has disconnected or its queue is full.
    pub(super) fn send(&self, to: Peer, message: &Message) {
        if let Some(name) = self.peers.name(to) {
            let bytes = Bytes::from(message.to_bytes());
            self.network.charge_outgoing_rate_limit(name, request_cost(message));
            self.network.charge_answer(name, response_cost(message, &bytes));
            self.network.send(name, class(message), bytes);
        }
    }

    /// Sends a message to all peers, using gossip for new blocks and direct messages for everything else.
    pub(super) fn broadcast(&self, message: &Message) {
        let bytes = Bytes::from(message.to_bytes());
        if is_announcement(message) {
            return self.announce(bytes);
        }
        for name in self.peers.names() {
            self.network.send(name, class(message), bytes.clone());
        }
    }

    /// Relays the gossiped message that has these bytes, or publishes them if none is held.
    fn announce(&self, bytes: Bytes) {
        let digest = sha256(&[&bytes]);
        let held = self.held_blocks.lock().release(digest, Instant::now());
        if let Some(id) = held {
            self.network.report(id, Verdict::Accept);
        } else if let Err(error) = self.network.gossip(Topic::Blocks, bytes) {
            tracing::warn!(%error, "a new block was not gossiped: peers fetch it when they next ask for \
                                    this node's tip");
        }
    }

    /// Lowers a peer's score.
    pub(super) fn penalise_peer(&self, peer: Peer, fault: &Fault) {
        if let Some(name) = self.peers.name(peer) {
            penalise(&self.network, name, fault);
        }
    }
}

fn is_announcement(message: &Message) -> bool {
    matches!(message, Message::NewBlock(_) | Message::NewHeader(_))
}

/// Returns the bytes that a message counts for in the rate limit of its sender.
fn request_cost(message: &Message) -> usize {
    match message {
        Message::AskTip | Message::AskHeaders { .. } => REQUEST_COST_BYTES,
        Message::AskBody { .. } => BODY_REQUEST_COST_BYTES,
        _ => 0,
    }
}

/// Returns the bytes that a message counts for in the rate limit of its receiver, who has requested it.
fn response_cost(message: &Message, encoded: &[u8]) -> usize {
    if matches!(message, Message::Body(_) | Message::Headers { .. }) { encoded.len() } else { 0 }
}

fn class(message: &Message) -> Class {
    match message {
        Message::Body(_) | Message::NewBlock(_) => Class::Block,
        _ => Class::Vote,
    }
}

fn penalise(network: &Network, peer: PeerName, fault: &Fault) {
    let demerit = match fault {
        Fault::TimedOut(_) => Demerit::Slow,
        Fault::Flood | Fault::EmptyPromise => Demerit::Useless,
        _ => Demerit::Invalid,
    };
    tracing::warn!(%peer, %fault, "peer misbehaved");
    network.demote(peer, demerit);
}
