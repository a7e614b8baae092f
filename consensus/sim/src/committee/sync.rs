//! Fetches blocks up to a certificate, as a simplified version of the node's catch-up. Members are queried
//! one after another, and blocks are accepted only if they lead to the certified hash (PBFT-15, S-B9).
//!
//! As in the node, a fetch fails once every member has been queried. It may also break off part of the way (S-N9).

use alloy_primitives::Bytes;
use synod_types::{Height, Position, Slot};

use super::application::{Chain, Node};
use super::ordering::Lies;
use super::{Event, Packet, World};
use crate::swarm::Fault;
use synod_consensus_core::committee::{Certificate, Outcome};
use synod_consensus_core::protocol::{Input, Peer};
use synod_consensus_core::time::Time;

/// The timeout in milliseconds after which the blocks are requested from another member.
const ANSWER_MS: u64 = 400;

/// The state of a simulated member's download of missing blocks from its peers.
#[derive(Debug)]
pub(super) struct Fetching {
    goal: Certificate,
    /// The members that have not been queried yet.
    remaining_peers: Vec<Peer>,
    /// When the current block request times out.
    pub(super) until: Time,
    /// True once the downloaded blocks are written and are waiting for a disk sync.
    is_writing: bool,
}

impl<C: Chain> World<C> {
    pub(super) fn begin_fetch(&mut self, at: usize, goal: Certificate) {
        let others = self.committee.indexes().filter(|member| *member != self.processes[at].member);
        let remaining_peers = others.map(|member| member.peer()).collect();
        self.processes[at].fetching =
            Some(Fetching { goal, remaining_peers, until: Time(0), is_writing: false });
        self.request_blocks_from_next_member(at);
    }

    /// Requests the missing blocks from the next member, once the previous request has timed out.
    pub(super) fn request_blocks_from_next_member(&mut self, at: usize) {
        let now = self.scheduler.now();
        let process = &mut self.processes[at];
        let Some(fetching) = process.fetching.as_mut().filter(|known| !known.is_writing) else { return };
        if fetching.until > now {
            return;
        }
        if fetching.remaining_peers.is_empty() {
            return self.end_fetch(at, "fetch failed");
        }
        fetching.until = now.plus_ms(ANSWER_MS);
        let choice = self.random.below(fetching.remaining_peers.len() as u64) as usize;
        let peer = fetching.remaining_peers.swap_remove(choice);
        let from = process.node.length() + 1;
        let event = Event::AskNext { process: at as u8, run: process.run };
        self.scheduler.schedule(now.plus_ms(ANSWER_MS), event);
        self.transmit(at, peer, Packet::AskBlocks { from: Height(from) });
    }

    /// Sends the durable blocks from height `from` onwards. A Byzantine member may corrupt them.
    pub(super) fn serve_blocks(&mut self, at: usize, to: Peer, from: Height) {
        let mut bodies = self.processes[at].node.blocks_from(from.0);
        if let Some(liar) = &mut self.processes[at].liar {
            liar.spoil_blocks(&mut bodies, &mut self.random);
        }
        self.transmit(at, to, Packet::Blocks { from, bodies });
    }

    pub(super) fn receive_fetched_blocks(&mut self, at: usize, from: Height, bodies: &[Bytes]) {
        let process = &mut self.processes[at];
        let Some(fetching) = process.fetching.as_mut().filter(|known| !known.is_writing) else { return };
        let goal = fetching.goal.statement;
        let missing = goal.height.0.saturating_sub(process.node.length()) as usize;
        if from.0 != process.node.length() + 1 || bodies.len() < missing || missing == 0 {
            return;
        }
        let may_break_off = self.swarm.has(Fault::FailedFetch) && self.healed_at.is_none();
        let mut count = missing;
        let mut last_hash = goal.block_hash;
        if may_break_off && self.random.chance(600_000) {
            count = self.random.below(missing as u64) as usize;
            // A real node knows this hash from the headers below the certificate.
            match self.observer.hash_at(process.node.length() + count as u64) {
                Some(hash) if count > 0 => last_hash = hash,
                _ => return self.end_fetch(at, "fetch failed"),
            }
        }
        if !process.node.install(&bodies[..count], last_hash) {
            return self.count_coverage("lying sync seen through");
        }
        self.note_fetched_block_time(at);
        self.end_fetch(at, if count < missing { "blocks partly fetched" } else { "blocks fetched" });
        self.collect_node_reports(at);
    }

    /// Stops querying members, counts the outcome, and starts to sync any blocks that have arrived.
    fn end_fetch(&mut self, at: usize, outcome: &'static str) {
        let process = &mut self.processes[at];
        let Some(fetching) = &mut process.fetching else { return };
        fetching.is_writing = true;
        let event = Event::Installed { process: at as u8, run: process.run };
        self.scheduler.schedule(self.scheduler.now().plus_us(process.sync_us), event);
        self.count_coverage(outcome);
    }

    /// Completes a block fetch: syncs and checks the fetched blocks, and reports the tip to the protocol.
    pub(super) fn complete_block_fetch(&mut self, at: usize, run: u32) {
        let process = &mut self.processes[at];
        if process.run != run || process.fetching.take().is_none() {
            return;
        }
        process.node.sync_blocks();
        let tip = process.node.length();
        let slot = Slot(tip - process.committee.record().base.0);
        let position = Position { epoch: process.committee.epoch(), slot };
        let block_hash = process.node.hash_at(tip).unwrap_or_default();
        for height in 1..=tip {
            self.check_block(at, height);
        }
        self.pool_changed(at);
        // Without a block of this epoch, the tip is the end of the previous epoch.
        if slot > Slot(0) {
            self.notify_if_epoch_ended(at, position);
        }
        self.feed(at, Input::Done(Outcome::Installed { position, block_hash }));
        if self.processes[at].given.is_some() {
            self.pool_changed(at);
            self.feed_queued_inputs();
        }
    }
}
