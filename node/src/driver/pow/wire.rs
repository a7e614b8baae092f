//! Connects the network to the proof-of-work protocol: decodes and checks incoming messages, and encodes
//! outgoing messages.
//!
//! Messages are read on the `wire` thread, so that decoding and checking (hashes, work and body digests)
//! never delay the consensus thread. Each sender's messages keep their order. They are forwarded with a
//! blocking send, so while the consensus thread is busy, the network's own bounded queues fill up and decide
//! what to drop.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering as Atomic};
use std::thread::JoinHandle;

use alloy_primitives::Bytes;
use crossbeam_channel::Sender;
use synod_consensus_core::pow::{self, Fault, Message, ProofOfWork, Target};
use synod_consensus_core::{Input, Peer, Protocol};

use crate::driver::clock::Clock;
use crate::driver::intake::TransactionHandler;
use crate::driver::peer_clock;
use crate::driver::peers::PeerTable;
use crate::network::{
    Class, Demerit, Network, NetworkEvent, NetworkEvents, PeerName, Subject, Topic, Verdict,
};

/// A gossiped block is not relayed if its target is more than this many times easier than the tip's, because
/// such blocks are cheap to produce.
const RELAY_TARGET_FACTOR: u64 = 64;
/// The number of bytes charged to a peer's rate limit for each request for its tip or for headers.
const REQUEST_COST_BYTES: usize = 32 * 1024;
/// The number of bytes charged to a peer's rate limit for each request for a block body, in addition to the
/// response's size. It is a quarter of the charge for other requests, because a syncing node sends one
/// request per block.
const BODY_REQUEST_COST_BYTES: usize = REQUEST_COST_BYTES / 4;

/// The tip's compact difficulty target, shared with the code that validates gossip.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct TipBits(Arc<AtomicU32>);

impl TipBits {
    /// Updates the tip's difficulty target.
    pub(super) fn set(&self, bits: u32) {
        self.0.store(bits, Atomic::Relaxed);
    }

    /// Returns true if a header with this target has enough work to be relayed.
    fn is_worth_relaying(&self, bits: u32) -> bool {
        let (Ok(tip), Ok(gossiped)) =
            (Target::from_compact(self.0.load(Atomic::Relaxed)), Target::from_compact(bits))
        else {
            return false;
        };
        gossiped.to_number() / synod_types::U256::from(RELAY_TARGET_FACTOR) <= tip.to_number()
    }
}

/// The state of the `wire` thread, which decodes, checks and dispatches messages from peers.
pub(in crate::driver) struct PowReader<D> {
    pub(in crate::driver) events: NetworkEvents,
    /// The network handle, used to report gossip validation results and to penalise peers.
    pub(in crate::driver) network: Network,
    /// The mapping between peer IDs and connection numbers.
    pub(in crate::driver) peers: PeerTable,
    /// The proof-of-work rules and limits against which messages are checked.
    pub(in crate::driver) config: pow::Config,
    /// The tip's difficulty target, which decides whether gossiped blocks are relayed.
    pub(in crate::driver) tip_bits: TipBits,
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
        std::thread::Builder::new().name("wire".to_owned()).spawn(move || {
            while let Some(event) = self.events.blocking_recv() {
                self.handle_event(event);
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
                let verdict = self.on_gossiped_block(from, &data);
                self.network.report(id, verdict);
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
                if let Err(fault) = self.check_and_forward(number, message) {
                    penalise(&self.network, from, &fault);
                }
            }
            Err(error) => {
                tracing::warn!(peer = %from, %error, "malformed message");
                self.network.demote(from, Demerit::Invalid);
            }
        }
    }

    fn on_gossiped_block(&self, from: PeerName, data: &[u8]) -> Verdict {
        let Ok(message) = Message::from_bytes(data) else { return Verdict::Reject };
        let bits = match &message {
            Message::NewBlock(body) => body.header().header().bits,
            Message::NewHeader(header) => header.header().bits,
            // All other message types must be sent directly, never by gossip.
            _ => return Verdict::Reject,
        };
        let Some(number) = self.peers.connection_number(from) else { return Verdict::Ignore };
        if self.check_and_forward(number, message).is_err() {
            return Verdict::Reject;
        }
        // The work was checked only against the header's own target, which may be very easy. Relaying every
        // such block would let one peer flood the network.
        if self.tip_bits.is_worth_relaying(bits) { Verdict::Accept } else { Verdict::Ignore }
    }

    fn check_and_forward(&self, from: Peer, message: Message) -> Result<(), Fault> {
        // This is the only check of the proof of work in a peer's headers. Without it, a peer could claim the
        // heaviest branch at no cost.
        let message = ProofOfWork::check(&self.config, from, message)?;
        self.send_to_consensus(Input::Message { from, message });
        Ok(())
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
        if matches!(message, Message::NewBlock(_) | Message::NewHeader(_)) {
            if let Err(error) = self.network.gossip(Topic::Blocks, bytes) {
                tracing::warn!(%error, "a new block was not gossiped: peers fetch it when they next ask for \
                                        this node's tip");
            }
            return;
        }
        for name in self.peers.names() {
            self.network.send(name, class(message), bytes.clone());
        }
    }

    /// Lowers a peer's score.
    pub(super) fn penalise_peer(&self, peer: Peer, fault: &Fault) {
        if let Some(name) = self.peers.name(peer) {
            penalise(&self.network, name, fault);
        }
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_far_easier_than_the_tip_are_not_relayed() {
        let tip = TipBits::default();
        assert!(!tip.is_worth_relaying(0x1d00_ffff), "no block is passed on before there is a tip");
        tip.set(0x1d00_ffff);
        assert!(tip.is_worth_relaying(0x1d00_ffff) && tip.is_worth_relaying(0x1c00_ffff));
        assert!(tip.is_worth_relaying(0x1d3f_0000) && !tip.is_worth_relaying(0x1e00_ffff));
        assert!(!tip.is_worth_relaying(0));
    }
}
