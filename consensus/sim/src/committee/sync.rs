//! Fetches blocks up to a certificate, as a simplified version of the node's catch-up. Members are queried
//! one after another, and blocks are accepted only if they lead to the certified hash (PBFT-15, S-B9).

use alloy_primitives::Bytes;
use synod_types::Height;

use super::application::{Chain, Node};
use super::ordering::Lies;
use super::{Event, Packet, World};
use synod_consensus_core::committee::{Certificate, Outcome};
use synod_consensus_core::protocol::{Input, Peer};
use synod_consensus_core::time::Time;

/// The timeout in milliseconds after which the blocks are requested from another member.
const ANSWER_MS: u64 = 400;

/// The state of a simulated member's download of missing blocks from its peers.
#[derive(Debug)]
pub(super) struct Fetching {
    goal: Certificate,
    asked: u64,
    /// When the current block request times out.
    pub(super) until: Time,
    /// True once the downloaded blocks are written and are waiting for a disk sync.
    is_writing: bool,
}

impl<C: Chain> World<C> {
    pub(super) fn begin_fetch(&mut self, at: usize, goal: Certificate) {
        let asked = self.random.next_u64();
        self.processes[at].fetching = Some(Fetching { goal, asked, until: Time(0), is_writing: false });
        self.ask_next(at);
    }

    /// Requests the missing blocks from the next member, once the previous request has timed out.
    pub(super) fn ask_next(&mut self, at: usize) {
        let now = self.scheduler.now();
        let members = self.committee.len() as u64;
        let process = &mut self.processes[at];
        let Some(fetching) = process.fetching.as_mut().filter(|known| !known.is_writing) else { return };
        if fetching.until > now {
            return;
        }
        fetching.asked = fetching.asked.wrapping_add(1);
        fetching.until = now.plus_ms(ANSWER_MS);
        let peer = fetching.asked % members;
        let from = process.node.length() + 1;
        let event = Event::AskNext { process: at as u8, run: process.run };
        self.scheduler.schedule(now.plus_ms(ANSWER_MS), event);
        self.transmit(at, Peer(peer), Packet::AskBlocks { from: Height(from) });
    }

    /// Sends the durable blocks from height `from` onwards. A Byzantine member may corrupt them.
    pub(super) fn serve_blocks(&mut self, at: usize, to: Peer, from: Height) {
        let mut bodies = self.processes[at].node.blocks_from(from.0);
        if let Some(liar) = &mut self.processes[at].liar {
            liar.spoil_blocks(&mut bodies, &mut self.random);
        }
        self.transmit(at, to, Packet::Blocks { from, bodies });
    }

    pub(super) fn take_blocks(&mut self, at: usize, from: Height, bodies: &[Bytes]) {
        let process = &mut self.processes[at];
        let Some(fetching) = process.fetching.as_mut().filter(|known| !known.is_writing) else { return };
        let goal = fetching.goal.statement;
        let missing = goal.height.0.saturating_sub(process.node.length()) as usize;
        if from.0 != process.node.length() + 1 || bodies.len() < missing || missing == 0 {
            return;
        }
        if !process.node.install(&bodies[..missing], goal.block_hash) {
            return self.count("lying sync seen through");
        }
        fetching.is_writing = true;
        let event = Event::Installed { process: at as u8, run: process.run };
        self.scheduler.schedule(self.scheduler.now().plus_us(process.sync_us), event);
        self.count("blocks fetched");
        self.ask_node(at);
    }

    /// Completes a block fetch: syncs and checks the fetched blocks, and notifies the protocol.
    pub(super) fn installed(&mut self, at: usize, run: u32) {
        let process = &mut self.processes[at];
        if process.run != run {
            return;
        }
        let Some(fetching) = process.fetching.take() else { return };
        process.node.sync_blocks();
        let statement = fetching.goal.statement;
        for height in 1..=statement.height.0 {
            self.check_block(at, height);
        }
        self.pool_changed(at);
        let position = statement.position;
        let block_hash = statement.block_hash;
        self.tell_of_end(at, position);
        self.feed(at, Input::Done(Outcome::Installed { position, block_hash }));
    }
}
