//! Proof of work (Nakamoto 2008), in Bitcoin's form, with ASERT difficulty.
//!
//! A node that solves a puzzle proposes a block. Every node's tip is the heaviest valid chain that it has.
//! There are no votes, and no block is ever final: `settled` is a depth, and the most work always wins.
//!
//! **The rules**, by number:
//! - POW-1 [`compact`], [`header`]: a target has one canonical form, and one function compares a hash with
//!   it.
//! - POW-2 [`tree`]: the best chain has the most work, counted in 256 bits. Among equals the first seen
//!   stays. Height decides nothing.
//! - POW-3 [`header`], [`headers`]: a header's time is later than the median of the last eleven, and on newer
//!   networks not earlier than its parent's. A header too far in the future waits, and its sender is not
//!   blamed.
//! - POW-4 [`asert`]: the difficulty follows an integer rule from a fixed anchor. Only the result is clamped.
//! - POW-5 [`sync`], [`bodies`]: headers come first. Bodies are fetched only for the heaviest branch.
//! - POW-6 [`body`], [`bodies`]: if a body does not belong to its header, the sender is at fault, not the
//!   header.
//! - POW-7 [`chain`]: a block that the ledger refuses is condemned with its descendants. This is remembered
//!   over restarts, up to a limit.
//! - POW-8 [`orphans`]: few headers without a parent are kept. Only their sender is asked for the parent.
//! - POW-9 [`chain`], [`tree`], [`trunk`]: a reorganisation may have any depth. [`History`] makes a crash
//!   during one harmless.
//! - POW-11 [`mining`]: a template lives as long as its tip.
//! - POW-12, POW-14 [`chain`]: the settled depth is a report. A deeper reorganisation raises an event.
//! - GEN-8, P2P-9 [`sync`]: lost messages are made up for by asking again, and peers must prove what they
//!   claim.
//!
//! After each input's own handler, a step continues in one order: the tip ([`chain`]), the bodies
//! ([`bodies`]), the template ([`mining`]).
//!
//! **Limits** (POW-13): selfish mining pays from a third of the hash power on, or from a quarter with a good
//! position in the network. A node whose peers all lie cannot notice it. No program can change that.

pub mod asert;
mod bodies;
pub mod body;
mod chain;
mod clock;
pub mod compact;
mod condemned;
pub mod config;
pub mod header;
mod headers;
pub mod messages;
mod mining;
mod orphans;
mod status;
mod sync;
mod timers;
mod tree;
mod trunk;

use std::collections::BTreeMap;

use synod_types::Header;

pub use body::Body;
pub use chain::position as chain_position;
pub use compact::{CompactError, Target, Work};
pub use condemned::live_records;
pub use config::{Config, Limits, Rules, RulesError};
pub use header::{HashedHeader, HeaderError};
pub use messages::{Event, Fault, Job, MESSAGE_LIMIT, Message, Outcome, Record};

use self::bodies::Bodies;
use self::chain::Chain;
use self::condemned::Condemned;
use self::mining::Mining;
use self::orphans::{Newcomer, Orphans};
use self::sync::{Claim, PeerState};
use self::timers::{Timer, Timers};
use self::tree::Tree;
use crate::effects::Context;
use crate::protocol::{Input, Peer, Protocol, Status, Verified};
use crate::time::Time;

type Cx<'a> = Context<'a, ProofOfWork>;

/// The durable chain, as the block log describes it at a start.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The headers of the chain that is executed and durable, from height 1 to the tip.
    pub chain: Vec<Header>,
    /// Headers of blocks that were undone and are still in the log, each after its parent if that is among
    /// them. After a crash during a reorganisation, the node finds the heavier branch here.
    pub undone: Vec<Header>,
}

/// One node's state under proof of work.
#[derive(Debug)]
pub struct ProofOfWork {
    config: Config,
    tree: Tree,
    condemned: Condemned,
    orphans: Orphans,
    peers: BTreeMap<Peer, PeerState>,
    bodies: Bodies,
    chain: Chain,
    mining: Mining,
    timers: Timers,
    early_at: Option<Time>,
    /// The heaviest tip that was executed since the start.
    advertised: Claim,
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

    /// A node announces and serves only durable blocks, and its journal holds no promises to peers.
    fn is_promise_free(_: &Message) -> bool {
        true
    }

    fn recover(config: Config, records: Vec<Record>, history: History, cx: &mut Cx<'_>) -> Self {
        let mut condemned = Condemned::new(config.limits.condemned);
        for Record::Condemned { block_hash } in records {
            condemned.insert(block_hash);
        }
        let tree = Tree::new(config.rules.genesis, &history.chain, config.limits.recent_blocks);
        let tip = tree.tip();
        let advertised = Claim { hash: tip.header.hash(), height: tip.height, work: tip.work };
        let mut machine = Self {
            orphans: Orphans::new(config.limits.orphans, config.limits.orphans_per_peer),
            chain: Chain::new(tip.height, config.rules.settled_depth),
            tree,
            condemned,
            peers: BTreeMap::new(),
            bodies: Bodies::default(),
            mining: Mining::default(),
            timers: Timers::default(),
            early_at: None,
            advertised,
            config,
        };
        machine.restore_undone(&history.undone);
        machine.timers.set(cx.now().plus_ms(machine.config.limits.tip_interval_ms), Timer::Tips);
        machine.pursue(cx);
        machine
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.on_message(from, message.into_inner(), cx),
            Input::Connected(peer) => self.connected(peer, cx),
            Input::Disconnected(peer) => self.disconnected(peer, cx),
            Input::Demand { .. } => self.on_demand(cx),
            Input::Executed { block_hash, .. } => self.on_executed(block_hash, cx),
            Input::Refused { block_hash, reason } => self.on_refused(block_hash, reason, cx),
            Input::Loaded { block_hash, body } => self.on_loaded(block_hash, body, cx),
            Input::Done(Outcome::Assembled(template)) => self.on_assembled(&template, cx),
            Input::Done(Outcome::Solved(body)) => self.on_solved(body, cx),
            Input::Wake => self.on_wake(cx),
        }
        self.pursue(cx);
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
        match message {
            Message::AskTip => cx.send(from, self.own_tip()),
            Message::Tip { block_hash, height, work } => {
                self.on_tip(from, Claim { hash: block_hash, height: height.0, work }, cx);
            }
            Message::AskHeaders { locator } => self.on_ask_headers(from, &locator, cx),
            Message::Headers { headers } => self.on_headers(from, &headers, cx),
            Message::AskBody { block_hash } => self.on_ask_body(from, block_hash, cx),
            Message::Body(body) => self.on_body(from, body, cx),
            Message::NoBody { block_hash } => self.on_no_body(from, block_hash, cx),
            Message::NewBlock(body) => {
                self.note_time(from, body.header().header().time, cx.wall());
                self.introduce(
                    Newcomer { header: *body.header(), body: Some(body), from: from_peer, asked: false },
                    cx,
                );
            }
            Message::NewHeader(header) => {
                self.note_time(from, header.header().time, cx.wall());
                self.introduce(Newcomer { header, body: None, from: from_peer, asked: false }, cx);
            }
        }
    }

    fn on_wake(&mut self, cx: &mut Cx<'_>) {
        while let Some(timer) = self.timers.take_due(cx.now()) {
            match timer {
                Timer::Tips => self.ask_tips(cx),
                Timer::Headers(peer) => self.headers_timed_out(peer, cx),
                Timer::Body(hash) => self.body_timed_out(hash, cx),
                Timer::Retry(hash) => self.tree.unstall(hash),
                Timer::Early => self.admit_due(cx),
                Timer::Template => self.template_is_old(cx),
            }
        }
    }

    /// Continues after an input: moves the tip, requests bodies, mines.
    fn pursue(&mut self, cx: &mut Cx<'_>) {
        self.pursue_chain(cx);
        self.request_bodies(cx);
        self.mine_on_tip(cx);
    }

    /// Blocks in the log that are not on the chain can return to it without any peer.
    fn restore_undone(&mut self, undone: &[Header]) {
        for header in undone {
            let header = HashedHeader::new(*header);
            let is_new = !self.tree.contains(header.hash()) && self.tree.contains(header.parent());
            if is_new && !self.condemned.contains(header.hash()) {
                self.tree.insert(header, None);
                self.tree.log_body(header.hash());
            }
        }
    }

    fn accuse(&mut self, peer: Peer, fault: Fault, cx: &mut Cx<'_>) {
        cx.accuse(peer, fault);
    }
}

#[cfg(test)]
mod tests;
