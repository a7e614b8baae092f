//! Implements Bitcoin-style proof of work (Nakamoto 2008) with the ASERT difficulty adjustment.
//!
//! A node that solves the hash puzzle proposes a block. Each node's tip is the end of the heaviest valid
//! chain that it has. There are no votes, and no block is ever final: `settled` only means a certain depth
//! and work, and the most work always wins.
//!
//! **The numbered rules**, and where they are implemented:
//! - POW-1 [`compact`], [`header`]: a target has one canonical encoding, and a single function compares a
//!   hash with a target.
//! - POW-2 [`tree`]: the best chain has the most work, counted in 256 bits. The first-seen chain wins a tie.
//!   Height is irrelevant.
//! - POW-3 [`header`], [`headers`]: a header's timestamp is later than the median of the last eleven, and on
//!   newer networks not earlier than its parent's. A header too far in the future is buffered, and its sender
//!   is not penalised.
//! - POW-4 [`asert`]: the difficulty follows an integer formula from a fixed anchor. Only the result is
//!   clamped.
//! - POW-5 [`sync`], [`downloads`]: headers are synced first. Bodies are fetched only for the heaviest branch.
//! - POW-6 [`body`], [`bodies`]: if a body does not match its header, the sender is at fault, and the header
//!   stays valid.
//! - POW-7 [`chain`]: a block that the ledger rejects is marked invalid together with its
//!   descendants. A bounded number of these marks survive restarts.
//! - POW-8 [`orphans`]: only a few orphan headers are kept, and their parents are requested only from their
//!   sender.
//! - POW-9 [`chain`], [`tree`], [`trunk`]: a reorganisation may have any depth. [`History`] makes a crash
//!   during a reorganisation harmless.
//! - POW-11 [`mining`]: a template is dropped when the tip changes.
//! - POW-12, POW-14 [`chain`]: the settled depth is only informational. A deeper reorganisation raises an
//!   event.
//! - POW-15 [`config`]: on newer networks, the difficulty rule forgives the part of a gap between two blocks that
//!   exceeds a limit, so a pause leaves no backlog of cheap blocks.
//! - POW-16 [`settlement`]: a settled block needs work as well as depth.
//! - POW-17 [`clock`]: the clocks of the peers cause only warnings, and the local clock has a vote.
//! - POW-18 [`private_branch`]: a node warns if no peer has its blocks, or if a peer reports more work.
//! - POW-19 [`transfer`], [`deadlines`], [`downloads`], [`polls`]: requests fit the peer's link, and time out only
//!   on lack of progress.
//! - GEN-8, P2P-9 [`sync`]: repeated requests make up for lost messages, and peers must prove the work that
//!   they claim.
//!
//! After handling its input, every step updates the tip ([`chain`]), then requests bodies ([`downloads`]), and
//! finally updates the template ([`mining`]).
//!
//! **Inherent limits** (POW-13): selfish mining is profitable with a third of the hash rate, or with a
//! quarter and good network connectivity. A node whose peers are all dishonest (an eclipse attack) cannot
//! detect that. No implementation can remove these limits.

pub mod asert;
mod bodies;
pub mod body;
mod chain;
mod clock;
pub mod compact;
pub mod config;
mod deadlines;
mod downloads;
pub mod header;
mod headers;
mod invalid_blocks;
pub mod messages;
mod mining;
mod orphans;
mod polls;
mod private_branch;
pub mod settlement;
mod status;
mod sync;
mod timers;
mod transfer;
mod tree;
mod trunk;

use std::collections::BTreeMap;

use synod_types::Header;

pub use body::Body;
pub use chain::position as chain_position;
pub use clock::ClockReading;
pub use compact::{CompactError, Target, Work};
pub use config::{Config, Limits, Parent, Rules, RulesError};
pub use header::{HashedHeader, HeaderError};
pub use invalid_blocks::live_records;
pub use messages::{Event, Fault, Job, MESSAGE_LIMIT, Message, Outcome, Record};

use self::bodies::BodyCache;
use self::chain::ExecutionQueue;
use self::downloads::BodyDownloads;
use self::invalid_blocks::InvalidBlocks;
use self::mining::MiningState;
use self::orphans::{OrphanPool, ReceivedHeader};
use self::private_branch::SharedPrefix;
use self::sync::{ClaimedTip, PeerState};
use self::timers::{TimerKind, TimerQueue};
use self::tree::HeaderTree;
use crate::effects::Context;
use crate::protocol::{Input, Peer, Protocol, Status, Verified};
use crate::time::Time;

type Cx<'a> = Context<'a, ProofOfWork>;

/// The durable chain, as read from the block log at startup.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The headers of the chain that is executed and durable, from height 1 to the tip.
    pub chain: Vec<Header>,
    /// The headers of reverted blocks that are still in the log, with parents before children. After a crash
    /// during a reorganisation, the node may find the heavier branch among them.
    pub undone: Vec<Header>,
}

/// One node's state under proof of work.
#[derive(Debug)]
pub struct ProofOfWork {
    config: Config,
    tree: HeaderTree,
    invalid_blocks: InvalidBlocks,
    orphans: OrphanPool,
    peers: BTreeMap<Peer, PeerState>,
    bodies: BodyCache,
    downloads: BodyDownloads,
    sharing: SharedPrefix,
    chain: ExecutionQueue,
    mining: MiningState,
    timers: TimerQueue,
    early_at: Option<Time>,
    is_deadline_check_scheduled: bool,
    /// The wall clock minus the monotonic clock at the latest input.
    wall_offset_ms: i64,
    /// The chain tip that this node advertises to peers: the block with the most total work that it has
    /// executed since startup.
    advertised: ClaimedTip,
}

impl Protocol for ProofOfWork {
    const NAME: &'static str = "pow";
    type Config = Config;
    type Message = Message;
    type Record = Record;
    type History = History;
    type Job = Job;
    type Outcome = Outcome;
    type Event = Event;
    type Fault = Fault;

    fn check(config: &Config, _from: Peer, message: Message) -> Result<Verified<Message>, Fault> {
        messages::check(&config.rules, &message)?;
        Ok(Verified::new(message))
    }

    /// Always true: under proof of work, no message has to wait for a journal sync. A node announces and
    /// serves only blocks that are already durable, and it casts no votes.
    fn is_promise_free(_: &Message) -> bool {
        true
    }

    fn recover(config: Config, records: Vec<Record>, history: History, cx: &mut Cx<'_>) -> Self {
        let mut invalid_blocks = InvalidBlocks::new(config.limits.invalid_blocks);
        for Record::InvalidBlock { block_hash } in records {
            invalid_blocks.insert(block_hash);
        }
        let tree = HeaderTree::new(&config.rules, &history.chain, config.limits.recent_blocks);
        let tip = tree.tip();
        let advertised = ClaimedTip { hash: tip.header.hash(), height: tip.height, work: tip.work };
        let mut machine = Self {
            orphans: OrphanPool::new(config.limits.orphans, config.limits.orphans_per_peer),
            chain: ExecutionQueue::new(tip.height, config.rules.settled_depth),
            tree,
            invalid_blocks,
            peers: BTreeMap::new(),
            bodies: BodyCache::default(),
            downloads: BodyDownloads::default(),
            sharing: SharedPrefix::default(),
            mining: MiningState::default(),
            timers: TimerQueue::default(),
            early_at: None,
            is_deadline_check_scheduled: false,
            wall_offset_ms: 0,
            advertised,
            config,
        };
        machine.restore_reverted_headers(&history.undone);
        machine.timers.set(cx.now().plus_ms(machine.config.limits.tip_interval_ms), TimerKind::Tips);
        machine.after_input(cx);
        machine
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        self.note_wall_clock(cx);
        match input {
            Input::Message { from, message } => self.on_message(from, message.into_inner(), cx),
            Input::Connected(peer) => self.on_connected(peer, cx),
            Input::Disconnected(peer) => self.on_disconnected(peer),
            Input::Demand { .. } => self.on_mempool_change(cx),
            Input::Executed { block_hash, .. } => self.on_executed(block_hash, cx),
            Input::Refused { block_hash, reason } => self.on_block_rejected(block_hash, reason, cx),
            Input::Loaded { block_hash, body } => self.on_loaded(block_hash, body, cx),
            Input::Done(Outcome::Assembled(template)) => self.on_assembled(&template, cx),
            Input::Done(Outcome::Solved(body)) => self.on_solved(body, cx),
            Input::Done(Outcome::Receiving { peer, bytes }) => self.on_receiving(peer, bytes, cx),
            Input::Done(Outcome::ClockRead { peer, reading }) => self.on_clock_read(peer, reading),
            Input::Wake => self.on_wake(cx),
        }
        self.after_input(cx);
    }

    fn wake_at(&self) -> Option<Time> {
        self.timers.next()
    }

    fn status(&self) -> Status {
        self.describe()
    }
}

impl ProofOfWork {
    fn on_message(&mut self, from: Peer, message: Message, cx: &mut Cx<'_>) {
        let from_peer = Some(from);
        // Gossip has a stream of its own, so it can overtake a long message.
        let is_gossip = matches!(message, Message::NewBlock(_) | Message::NewHeader(_));
        if !is_gossip && let Some(peer) = self.peers.get_mut(&from) {
            peer.transfer.note_complete_message();
        }
        match message {
            Message::AskTip => cx.send(from, self.tip_message()),
            Message::Tip { block_hash, height, work } => {
                self.on_tip(from, ClaimedTip { hash: block_hash, height: height.0, work }, cx);
            }
            Message::AskHeaders { locator } => self.on_ask_headers(from, &locator, cx),
            Message::Headers { headers } => self.on_headers(from, &headers, cx),
            Message::AskBody { block_hash } => self.on_ask_body(from, block_hash, cx),
            Message::Body(body) => self.on_body(from, body, cx),
            Message::NoBody { block_hash } => self.on_no_body(from, block_hash, cx),
            Message::NewBlock(body) => {
                self.on_new_block(
                    ReceivedHeader {
                        header: *body.header(),
                        body: Some(body),
                        from: from_peer,
                        asked: false,
                    },
                    cx,
                );
            }
            Message::NewHeader(header) => {
                self.on_new_block(ReceivedHeader { header, body: None, from: from_peer, asked: false }, cx);
            }
        }
    }

    fn on_wake(&mut self, cx: &mut Cx<'_>) {
        while let Some(timer) = self.timers.take_due(cx.now()) {
            match timer {
                TimerKind::Tips => self.poll_tips_and_sync(cx),
                TimerKind::Deadlines => self.check_deadlines(cx),
                TimerKind::Sharing => self.poll_for_peer_confirmation(cx),
                TimerKind::Retry(hash) => self.tree.resume_downloads(hash),
                TimerKind::Early => self.retry_future_headers(cx),
                TimerKind::Template => self.on_template_timer(cx),
            }
        }
    }

    /// Runs after every input to update the tip, request missing bodies, and refresh the mining template.
    fn after_input(&mut self, cx: &mut Cx<'_>) {
        self.apply_fork_choice(cx);
        self.request_bodies(cx);
        self.update_peer_confirmation_wait(cx);
        self.mine_on_tip(cx);
    }

    /// Adds reverted blocks from the block log to the tree, so that they can rejoin the best chain without
    /// being downloaded again.
    fn restore_reverted_headers(&mut self, undone: &[Header]) {
        for header in undone {
            let header = HashedHeader::new(*header);
            let is_new = !self.tree.contains(header.hash()) && self.tree.contains(header.parent());
            if is_new && !self.invalid_blocks.contains(header.hash()) {
                self.tree.insert(header, None);
                self.tree.mark_body_logged(header.hash());
            }
        }
    }

    fn accuse(&mut self, peer: Peer, fault: Fault, cx: &mut Cx<'_>) {
        cx.accuse(peer, fault);
    }
}

#[cfg(test)]
mod tests;
