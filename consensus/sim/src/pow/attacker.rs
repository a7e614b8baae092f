//! Simulates a proof-of-work attacker that is connected to every node, has a share of the hash rate, and
//! knows all blocks.
//!
//! The attacker mines a private branch and releases it late (selfish mining), and manipulates timestamps. It
//! publishes invalid blocks, bodies that do not match their headers, and headers without bodies. It floods
//! nodes with orphans and low-work headers, and advertises chains that it does not have. It cannot break the
//! hash function.

use std::rc::Rc;

use alloy_primitives::{B256, U256};
use synod_types::{Block, BlockHash, Header, Height, UnixMillis};

use super::{Event, World, grind, recipient};
use crate::ledger::{Ledger, Template};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::pow::{Body, HashedHeader, Message, Work};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;

/// The number of hashes that the attacker tries in one mining event.
const HASHES: u32 = 1;
/// The minimum and maximum time between two header floods, in milliseconds.
const ATTACK_MS: (u64, u64) = (200, 2_000);
/// The number of junk headers that the simulated attacker sends in one burst.
const FLOOD: usize = 12;

/// The state of the simulated attacking miner.
pub(super) struct Attacker<L> {
    ledger: L,
    /// The hash rate, in hashes per thousand seconds.
    power: u64,
    /// The tip of the branch that the attacker serves to other nodes.
    shown: Option<BlockHash>,
    /// The blocks that the attacker has mined but not released, lowest first.
    private: Vec<Body>,
    /// The length at which the attacker releases its private branch.
    release_after_blocks: u64,
    /// If set, the attacker attempts a deep reorganisation: it never abandons its secret branch, and
    /// withholds it until the public chain exceeds this height.
    deeper_than: Option<u64>,
    /// The block that the attacker is mining, the next nonce, and whether the block is valid.
    search: Option<(Block, u32, bool)>,
}

/// Whether any fault of this run needs an attacker.
pub(super) fn needs_attacker(swarm: &Swarm) -> bool {
    use Fault::{Eclipse, Flood, Garble, InvalidBlock, Liar, Selfish, Timewarp, Withhold, WrongBody};
    [Garble, Selfish, Timewarp, Flood, InvalidBlock, WrongBody, Withhold, Liar, Eclipse]
        .iter()
        .any(|fault| swarm.has(*fault))
}

impl<L: Ledger> Attacker<L> {
    /// Creates an attacker with 10% to 45% of the total hash rate.
    pub(super) fn new(ledger: L, random: &mut Random) -> Self {
        let percent = random.between(10, 45);
        let power = super::POWER * percent / (100 - percent);
        let release_after_blocks = random.between(1, 12);
        Self {
            ledger,
            power,
            shown: None,
            private: Vec::new(),
            release_after_blocks,
            deeper_than: None,
            search: None,
        }
    }

    /// Gives the attacker the hash rate `power`, and makes it aim only to revert blocks that are `depth`
    /// blocks deep.
    pub(super) fn target_settled_blocks(&mut self, power: u64, depth: u64) {
        self.power = power;
        self.deeper_than = Some(depth);
    }
}

impl<L: Ledger> World<'_, L> {
    fn attacker_peer(&self) -> usize {
        self.nodes.len()
    }

    fn attacker_broadcast(&mut self, message: Message) {
        let from = self.attacker_peer();
        let message = Rc::new(message);
        for node in 0..self.nodes.len() {
            self.transmit(from, Peer(node as u64), &message);
        }
    }

    fn attacker_send_to_one(&mut self, message: Message) {
        let node = self.random.below(self.nodes.len() as u64);
        self.transmit(self.attacker_peer(), Peer(node), &Rc::new(message));
    }

    /// Lets the attacker's miner try a few hashes.
    pub(super) fn attacker_mines(&mut self) {
        let Some(attacker) = &self.attacker else { return };
        if !self.is_injecting_faults() {
            return;
        }
        let now = self.scheduler.now();
        let at = now.plus_us(u64::from(HASHES) * 1_000_000_000 / attacker.power);
        self.trace.event(now, 12, self.nodes.len(), 0);
        self.scheduler.schedule(at, Event::AttackerMines);
        if self.attacker.as_ref().is_some_and(|attacker| attacker.search.is_none()) {
            self.attacker_prepares();
        }
        let Some(attacker) = &mut self.attacker else { return };
        let Some((mut block, nonce, valid)) = attacker.search.take() else { return };
        match grind(&mut block, nonce, HASHES) {
            Some(body) => self.attacker_solved(body, valid),
            None => attacker.search = Some((block, nonce.wrapping_add(HASHES), valid)),
        }
        self.attacker_considers_release();
    }

    /// Builds the next block for the attacker to mine. The block extends the attacker's secret branch, unless
    /// the public chain is so far ahead that the attacker starts again from the public tip.
    fn attacker_prepares(&mut self) {
        let public = self.heaviest_honest_tip();
        let Some(attacker) = &self.attacker else { return };
        let own = attacker.ledger.tip();
        let is_behind = self.facts.height(public) > self.facts.height(own) + 2
            || (attacker.private.is_empty() && self.facts.work(public) > self.facts.work(own));
        if is_behind && attacker.deeper_than.is_none() {
            self.attacker_follows(public);
        }
        let Some(attacker) = &self.attacker else { return };
        let parent = attacker.ledger.tip();
        let height = self.facts.height(parent);
        let time = self.facts.get(parent).map_or(0, |fact| fact.header.time);
        let bits = self.config.rules.asert.next_target(height, time).to_compact();
        let time = self.attacker_time(parent);
        let template = Template {
            parent,
            height: Height(height + 1),
            bits,
            time,
            recipient: recipient(self.nodes.len()),
        };
        let spoils = self.swarm.has(Fault::InvalidBlock) && self.random.chance(300_000);
        let nonce = self.random.next_u64() as u32 >> 1;
        let Some(attacker) = &mut self.attacker else { return };
        let Some(mut block) = attacker.ledger.assemble(&template) else { return };
        if spoils {
            block.commitment.state_root = B256::repeat_byte(0xbd);
            block.header.commitment = block.commitment.digest();
        }
        attacker.search = Some((block, nonce, !spoils));
    }

    /// Picks the timestamp for the attacker's next block: the lowest or highest valid time, a time just below
    /// the lowest, or the true time.
    fn attacker_time(&mut self, parent: BlockHash) -> UnixMillis {
        let true_ms = self.true_ms();
        let lowest = self.min_child_timestamp(parent);
        let highest = true_ms / 1000 + u64::from(self.config.rules.future_limit_seconds);
        let seconds = match self.swarm.has(Fault::Timewarp).then(|| self.random.below(4)) {
            Some(0) => lowest,
            // One second below the lowest time: a correct rule rejects it, and a rule that is off by one
            // accepts it.
            Some(1) => return UnixMillis((lowest - 1) * 1000),
            Some(2) => highest,
            _ => true_ms / 1000,
        };
        UnixMillis(seconds.max(lowest) * 1000)
    }

    /// Returns the lowest valid timestamp for a child of `parent`: one second above the median of the last
    /// eleven blocks, and at least the parent's timestamp if time must be monotonic.
    fn min_child_timestamp(&self, parent: BlockHash) -> u64 {
        let mut times = Vec::new();
        let mut at = parent;
        while times.len() < 11
            && let Some(fact) = self.facts.get(at)
        {
            times.push(fact.header.time);
            if fact.height == 0 {
                break;
            }
            at = fact.header.parent;
        }
        let before = if self.config.rules.monotonic_time { u64::from(times[0]) } else { 0 };
        times.sort_unstable();
        before.max(u64::from(times[times.len() / 2]) + 1)
    }

    /// Moves the attacker's own ledger to a block that honest nodes have executed.
    fn attacker_follows(&mut self, to: BlockHash) {
        let Some(attacker) = &mut self.attacker else { return };
        attacker.private.clear();
        let common = self.facts.common_ancestor(attacker.ledger.tip(), to);
        if attacker.ledger.tip() != common {
            attacker.ledger.rewind(common).expect("the attacker's ledger is below its own tip");
        }
        let mut path = Vec::new();
        let mut at = to;
        while at != common {
            path.push(at);
            at = self.facts.parent(at);
        }
        for hash in path.into_iter().rev() {
            let body =
                self.facts.get(hash).and_then(|fact| fact.body.clone()).expect("honest blocks have bodies");
            attacker.ledger.execute(hash, body.bytes()).expect("honest nodes execute valid blocks");
        }
    }

    fn attacker_solved(&mut self, body: Body, valid: bool) {
        let is_too_old =
            u64::from(body.header().header().time) < self.min_child_timestamp(body.header().parent());
        self.facts.add(&body, valid && !is_too_old);
        if !valid || is_too_old {
            return self.attacker_broadcast(Message::NewBlock(body));
        }
        let Some(attacker) = &mut self.attacker else { return };
        attacker.ledger.execute(body.hash(), body.bytes()).expect("the attacker mines on its own tip");
        attacker.private.push(body);
    }

    /// Decides whether to release the secret branch.
    fn attacker_considers_release(&mut self) {
        let public = self.heaviest_honest_tip();
        let selfish = self.swarm.has(Fault::Selfish);
        let Some(attacker) = &mut self.attacker else { return };
        let Some(tip) = attacker.private.last().cloned() else { return };
        let is_heavier = self.facts.work(tip.hash()) > self.facts.work(public);
        let is_caught_up = self.facts.height(public) + 1 >= self.facts.height(tip.hash());
        let is_enough = match attacker.deeper_than {
            Some(height) => self.facts.height(public) > height,
            None => {
                attacker.private.len() as u64 >= attacker.release_after_blocks
                    || (is_caught_up && attacker.private.len() > 1)
            }
        };
        if selfish && !(is_heavier && is_enough) {
            return;
        }
        attacker.shown = Some(tip.hash());
        attacker.release_after_blocks = self.random.between(1, 12);
        if attacker.private.len() > 1 {
            self.coverage.entry("private chain released").and_modify(|count| *count += 1).or_insert(1);
        }
        attacker.private.clear();
        if self.swarm.has(Fault::Withhold) && self.random.chance(500_000) {
            self.attacker_broadcast(Message::NewHeader(*tip.header()));
        } else {
            self.attacker_broadcast(Message::NewBlock(tip));
        }
    }

    /// Sends a wrong body for the header of a block that an honest miner has just found.
    pub(super) fn attacker_sends_wrong_body(&mut self, body: &Body) {
        if self.attacker.is_none() || !self.swarm.has(Fault::WrongBody) || !self.random.chance(300_000) {
            return;
        }
        let Ok(mut block) = Block::from_bytes(body.bytes()) else { return };
        block.commitment.extra_nonce ^= 1;
        self.count_coverage("wrong body sent");
        self.attacker_broadcast(Message::NewBlock(Body::from_block(&block)));
    }

    /// Runs the attacker's periodic network attacks, if they are enabled: floods nodes with junk headers, and
    /// advertises chain tips that do not exist.
    pub(super) fn run_network_attacks(&mut self) {
        let now = self.scheduler.now();
        let wait = self.random.between(ATTACK_MS.0, ATTACK_MS.1);
        self.scheduler.schedule(now.plus_ms(wait), Event::Attack);
        self.trace.event(now, 13, self.nodes.len(), 0);
        if self.swarm.has(Fault::Flood) && self.is_injecting_faults() {
            self.flood_orphans();
            self.flood_light_headers();
        }
        if self.swarm.has(Fault::Liar) {
            let work = Work(U256::from(1) << self.random.between(20, 200));
            let block_hash = BlockHash(B256::from(U256::from(self.random.next_u64())));
            self.attacker_send_to_one(Message::Tip { block_hash, height: Height(1 << 40), work });
        }
    }

    fn flood_orphans(&mut self) {
        let bits = self.config.rules.limit().to_compact();
        for _ in 0..FLOOD {
            let parent = BlockHash(B256::from(U256::from(self.random.next_u64())));
            if let Some(header) = self.cheap_header(parent, (self.true_ms() / 1000) as u32, bits) {
                self.attacker_send_to_one(Message::NewHeader(header));
            }
        }
        self.count_coverage("orphan flood");
    }

    /// Floods a node with the headers of a branch from the genesis block. Late timestamps lower the branch's
    /// difficulty, so it is cheap to mine.
    fn flood_light_headers(&mut self) {
        let node = self.random.below(self.nodes.len() as u64);
        let mut parent = self.facts.genesis();
        let mut time = self.facts.get(parent).map_or(0, |fact| fact.header.time);
        for height in 0..FLOOD as u64 {
            let bits = self.config.rules.asert.next_target(height, time).to_compact();
            time = time.max((self.true_ms() / 1000) as u32) + 1;
            let Some(header) = self.cheap_header(parent, time, bits) else { return };
            parent = header.hash();
            self.transmit(self.attacker_peer(), Peer(node), &Rc::new(Message::NewHeader(header)));
        }
        self.count_coverage("light header flood");
    }

    fn cheap_header(&mut self, parent: BlockHash, time: u32, bits: u32) -> Option<HashedHeader> {
        let target = synod_consensus_core::pow::Target::from_compact(bits).ok()?;
        let commitment = B256::from(U256::from(self.random.next_u64()));
        (0..64)
            .map(|nonce| HashedHeader::new(Header { version: 1, parent, commitment, time, bits, nonce }))
            .find(|header| target.is_met_by(header.hash()))
    }

    /// Answers an honest node's request for a tip, headers or a body, using the branch that the attacker has
    /// published.
    pub(super) fn attacker_answers_request(&mut self, from: u8, message: &Message) {
        let Some(shown) = self.attacker.as_ref().and_then(|attacker| attacker.shown) else { return };
        let answer = match message {
            Message::AskTip => {
                let fact = self.facts.get(shown);
                fact.and_then(|fact| fact.body.as_ref()).map(|body| Message::NewHeader(*body.header()))
            }
            Message::AskHeaders { locator } => Some(self.headers_after(locator, shown)),
            Message::AskBody { block_hash } => {
                let body = self.facts.get(*block_hash).and_then(|fact| fact.body.clone());
                let gives = !(self.swarm.has(Fault::Withhold) && self.random.chance(500_000));
                let answer = if gives { body.map(Message::Body) } else { None };
                Some(answer.unwrap_or(Message::NoBody { block_hash: *block_hash }))
            }
            _ => None,
        };
        if let Some(answer) = answer {
            self.transmit(self.attacker_peer(), Peer(from.into()), &Rc::new(answer));
        }
    }

    fn headers_after(&self, locator: &[BlockHash], tip: BlockHash) -> Message {
        let mut path = Vec::new();
        let mut at = tip;
        while at != self.facts.genesis() && !locator.contains(&at) {
            path.extend(self.facts.get(at).and_then(|fact| fact.body.as_ref()).map(|body| *body.header()));
            at = self.facts.parent(at);
        }
        path.reverse();
        path.truncate(self.config.limits.headers_per_message);
        Message::Headers { headers: path }
    }
}
