//! Tests of one node through its public interface, with scripted peers and a scripted ledger.
use std::assert_matches;
use std::collections::{BTreeMap, VecDeque};

use alloy_primitives::{Address, Bytes};
use synod_types::block::{FORMAT_VERSION, HEADER_VERSION, transactions_root};
use synod_types::genesis::ProofOfWork as Parameters;
use synod_types::{B256, Block, BlockHash, Commitment, Height, UnixMillis};

use super::*;
use crate::effects::Effect;
use crate::journal::{Durable, FrameNumber, Journal};
use crate::replica::Replica;

#[path = "pause_tests.rs"]
mod pauses;
#[path = "slow_link_tests.rs"]
mod slow_links;
#[path = "warning_tests.rs"]
mod warnings;

const START: u64 = 1_700_000_000;
const BITS: u32 = 0x207f_ffff;

/// A journal in which every frame is durable at once.
struct InstantJournal(FrameNumber);

impl Journal for InstantJournal {
    fn durable_through(&self) -> FrameNumber {
        self.0
    }
}

/// One node under test.
struct TestNode {
    config: Config,
    replica: Replica<ProofOfWork>,
    journal: InstantJournal,
    records: Vec<Record>,
    now: Time,
    /// The time by which the wall clock has been set forward.
    clock_set_ms: u64,
    sent: Vec<(Peer, Message)>,
    events: Vec<Event>,
    accused: Vec<(Peer, Fault)>,
    appended: Vec<BlockHash>,
    rewound: Vec<BlockHash>,
    jobs: Vec<Job>,
    cancels: usize,
    /// The blocks in the block log.
    log: BTreeMap<BlockHash, Bytes>,
    /// The ledger's tip.
    log_tip: BlockHash,
    /// The inputs that are still to be delivered, like the ledger's answers.
    inputs: VecDeque<Input<ProofOfWork>>,
    /// Blocks that the ledger refuses.
    invalid: Vec<BlockHash>,
}

fn genesis() -> Header {
    let commitment = B256::repeat_byte(1);
    Header { version: 1, parent: BlockHash::default(), commitment, time: START as u32, bits: BITS, nonce: 0 }
}

fn config(limits: Limits) -> Config {
    let parameters = Parameters { settled_depth: 5, ..Parameters::testnet(BITS) };
    Config { rules: Rules::new(&parameters, &genesis()).unwrap(), limits, mines: false }
}

impl TestNode {
    fn new(config: Config) -> Self {
        Self::restart(config, Vec::new(), History::default(), &[])
    }

    /// Starts a node from its journal and its block log. `log` has the blocks that can still be read.
    fn restart(config: Config, records: Vec<Record>, history: History, log: &[Body]) -> Self {
        let tip = history.chain.last().map_or(genesis().hash(), Header::hash);
        let journal = InstantJournal(FrameNumber(0));
        let proof = Durable::proven_by(&journal);
        let wall = UnixMillis(START * 1000);
        let replica = Replica::recover(config.clone(), records, history, &proof, 1, Time(0), wall);
        let mut node = Self {
            config,
            replica,
            journal,
            records: Vec::new(),
            now: Time(0),
            clock_set_ms: 0,
            sent: Vec::new(),
            events: Vec::new(),
            accused: Vec::new(),
            appended: Vec::new(),
            rewound: Vec::new(),
            jobs: Vec::new(),
            cancels: 0,
            log: log.iter().map(|body| (body.hash(), body.bytes().clone())).collect(),
            log_tip: tip,
            inputs: VecDeque::new(),
            invalid: Vec::new(),
        };
        node.perform_effects();
        node
    }

    /// Returns the wall clock, which is far ahead, so that no ordinary block is from the future.
    fn wall_clock(&self) -> UnixMillis {
        UnixMillis((START + 1_000_000) * 1000 + self.now.0 / 1000 + self.clock_set_ms)
    }

    fn step(&mut self, input: Input<ProofOfWork>) {
        self.inputs.push_back(input);
        while let Some(input) = self.inputs.pop_front() {
            self.replica.step(input, self.now, self.wall_clock());
            self.perform_effects();
        }
    }

    /// Executes or refuses a block. A block that does not extend the tip followed a refused one, and is
    /// dropped.
    fn append(&mut self, position: synod_types::Position, block_hash: BlockHash, body: Bytes) {
        let parent = Body::from_bytes(body.clone()).unwrap().header().parent();
        if parent != self.log_tip {
            return;
        }
        if self.invalid.contains(&block_hash) {
            return self.inputs.push_back(Input::Refused { block_hash, reason: "spoilt".into() });
        }
        self.log_tip = block_hash;
        self.appended.push(block_hash);
        self.log.insert(block_hash, body);
        self.inputs.push_back(Input::Executed { position, block_hash });
    }

    fn receive(&mut self, from: u64, message: Message) {
        match ProofOfWork::check(&self.config, Peer(from), message) {
            Ok(message) => self.step(Input::Message { from: Peer(from), message }),
            Err(fault) => self.accused.push((Peer(from), fault)),
        }
    }

    fn advance_ms(&mut self, ms: u64) {
        let end = self.now.plus_ms(ms);
        while let Some(at) = self.replica.wake_at().filter(|at| *at <= end) {
            self.now = at;
            self.step(Input::Wake);
        }
        self.now = end;
    }

    fn perform_effects(&mut self) {
        if let Some(frame) = self.replica.take_frame() {
            self.journal.0 = frame.number;
            self.records.extend(frame.records);
            self.replica.durable(&Durable::proven_by(&self.journal));
        }
        while let Some(effect) = self.replica.next_effect() {
            match effect {
                Effect::Send { to, message } => self.sent.push((to, message)),
                Effect::Broadcast(message) => self.sent.push((Peer(u64::MAX), message)),
                Effect::Append { position, block_hash, body, .. } => {
                    self.append(position, block_hash.unwrap(), body);
                }
                Effect::Rewind { block_hash, .. } => {
                    self.log_tip = block_hash;
                    self.rewound.push(block_hash);
                }
                Effect::Load { block_hash } => {
                    let body = self.log.get(&block_hash).cloned();
                    self.inputs.push_back(Input::Loaded { block_hash, body });
                }
                Effect::Start(job) => self.jobs.push(job),
                Effect::Cancel => self.cancels += 1,
                Effect::Accuse { peer, fault } => self.accused.push((peer, fault)),
                Effect::Tell(event) => self.events.push(event),
            }
        }
    }

    fn tip(&self) -> BlockHash {
        self.replica.protocol().tip().block_hash
    }
}

/// A branch of `length` blocks above `below` (the genesis block, or the end of another branch), each
/// `spacing` seconds after its parent; `tag` tells branches apart.
fn branch(config: &Config, below: &[Body], length: usize, spacing: u32, tag: u8) -> Vec<Body> {
    let mut chain = below.to_vec();
    for _ in 0..length {
        chain.push(child(config, &chain, tip_of(&chain).time + spacing, tag));
    }
    chain.split_off(below.len())
}

/// A block of this time above `below`.
fn block_at(config: &Config, below: &[Body], time: u32) -> Body {
    child(config, below, time, 9)
}

fn tip_of(chain: &[Body]) -> Header {
    chain.last().map_or_else(genesis, |body| *body.header().header())
}

/// An empty block above `below`. The protocol executes nothing, so its state root may be anything.
fn child(config: &Config, below: &[Body], time: u32, tag: u8) -> Body {
    let parent = tip_of(below);
    let height = below.len() as u64;
    let times: Vec<u32> =
        [genesis().time].into_iter().chain(below.iter().map(|body| body.header().header().time)).collect();
    let counted_gap = config.rules.counted_gap_seconds.unwrap_or(u32::MAX);
    let forgiven: u32 = times
        .array_windows()
        .map(|[previous, next]| next.saturating_sub(*previous).saturating_sub(counted_gap))
        .sum();
    let commitment = Commitment {
        format: FORMAT_VERSION,
        position: chain_position(height + 1),
        height: Height(height + 1),
        transactions_root: transactions_root(&[]),
        proposer: Address::repeat_byte(tag),
        fee_recipient: Address::repeat_byte(tag),
        ..Commitment::default()
    };
    let header = Header {
        version: HEADER_VERSION,
        parent: parent.hash(),
        commitment: commitment.digest(),
        time,
        bits: config.rules.asert.next_target(height, parent.time - forgiven).to_compact(),
        nonce: 0,
    };
    solved(Block { header, commitment, transactions: Vec::new() })
}

fn solved(mut block: Block) -> Body {
    let target = Target::from_compact(block.header.bits).unwrap();
    block.header.nonce =
        (0..).find(|nonce| target.is_met_by(Header { nonce: *nonce, ..block.header }.hash())).unwrap();
    Body::from_block(&block)
}

/// Returns the message with which a peer reports `chain` as its own.
fn tip_message(chain: &[Body]) -> Message {
    let work =
        chain.iter().fold(Work::default(), |sum, body| sum.plus(header::work_of(body.header().header())));
    Message::Tip { block_hash: tip_of(chain).hash(), height: Height(chain.len() as u64), work }
}

fn headers(blocks: &[Body]) -> Vec<HashedHeader> {
    blocks.iter().map(|body| *body.header()).collect()
}

/// Blocks every three seconds: a little late, so that the target stays at its limit.
fn easy_branch(config: &Config, below: &[Body], length: usize, tag: u8) -> Vec<Body> {
    branch(config, below, length, 3, tag)
}

#[test]
fn pow_9_a_reorganisation_deeper_than_the_recent_blocks_succeeds_and_is_reported() {
    let config = config(Limits { recent_blocks: 4, ..Limits::default() });
    let old = easy_branch(&config, &[], 40, 1);
    let new = easy_branch(&config, &[], 41, 2);
    let mut node = TestNode::new(config);
    old.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), old[39].hash());
    new.iter().for_each(|body| node.receive(2, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), new[40].hash());
    assert_eq!(node.rewound, [genesis().hash()]);
    assert!(node.events.contains(&Event::SettledReversed { depth: 40 }));
    let fork = Event::Reorganised { fork: genesis().hash(), fork_height: Height(0), depth: 40 };
    assert!(node.events.contains(&fork));
    // And back: the old branch needs two more blocks to be the heavier one again.
    easy_branch(&node.config.clone(), &old, 2, 1)
        .into_iter()
        .for_each(|body| node.receive(1, Message::NewBlock(body)));
    assert_eq!(node.replica.protocol().tip().height, Height(42));
    assert!(node.accused.is_empty(), "{:?}", node.accused);
}

/// A miner whose clock is behind its parent's takes the parent's time, and need not wait.
#[test]
fn pow_3_a_timestamp_before_the_parents_is_rejected_only_with_monotonic_time() {
    for monotonic_time in [false, true] {
        let mut config = Config { mines: true, ..config(Limits::default()) };
        config.rules.monotonic_time = monotonic_time;
        let chain = easy_branch(&config, &[], 12, 1);
        let parent = chain[11].header().header().time;
        let [earlier, equal] = [parent - 1, parent].map(|time| block_at(&config, &chain, time));
        let mut node = TestNode::new(config);
        chain.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
        let Some(Job::Assemble { earliest, .. }) = node.jobs.last() else { panic!("it mines on the tip") };
        assert_eq!(*earliest == parent, monotonic_time);
        node.receive(2, Message::NewBlock(earlier.clone()));
        let fault = Fault::Header(HeaderError::BeforeParent { time: parent - 1, parent });
        assert_eq!(node.accused, if monotonic_time { vec![(Peer(2), fault)] } else { Vec::new() });
        node.receive(1, Message::NewBlock(equal.clone()));
        assert_eq!(node.tip(), if monotonic_time { equal.hash() } else { earlier.hash() });
    }
}

#[test]
fn a_peer_counts_as_caught_up_with_only_once_its_heavier_branch_is_executed() {
    let config = config(Limits::default());
    let blocks = easy_branch(&config, &[], 3, 1);
    let mut ahead = TestNode::new(config.clone());
    blocks.iter().for_each(|body| ahead.receive(1, Message::NewBlock(body.clone())));
    let has_caught_up =
        |node: &TestNode| node.replica.status().facts.contains(&("caught_up_with_peers", "1".to_owned()));

    let mut node = TestNode::new(config);
    node.step(Input::Connected(Peer(1)));
    assert!(!has_caught_up(&node));
    node.receive(1, ahead.replica.protocol().tip_message());
    assert!(!has_caught_up(&node));
    blocks.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    assert!(has_caught_up(&node));
}

#[test]
fn pow_2_the_first_seen_branch_wins_a_tie_in_work() {
    let config = config(Limits::default());
    let first = easy_branch(&config, &[], 3, 1);
    let second = easy_branch(&config, &[], 3, 2);
    let mut node = TestNode::new(config);
    first.iter().chain(&second).for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), first[2].hash());
    assert!(node.rewound.is_empty());
}

#[test]
fn pow_7_an_invalid_block_and_its_descendants_stay_rejected_after_a_restart() {
    let config = config(Limits::default());
    let good = easy_branch(&config, &[], 2, 1);
    let bad = easy_branch(&config, &good[..1], 3, 2);
    let mut node = TestNode::new(config.clone());
    node.invalid = vec![bad[0].hash()];
    good.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    bad.iter().for_each(|body| node.receive(2, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), good[1].hash(), "back on the old branch, out of the block log");
    assert!(node.accused.contains(&(Peer(2), Fault::InvalidBlock(bad[0].hash()))));
    let history =
        History { chain: good.iter().map(|body| *body.header().header()).collect(), undone: vec![] };
    let mut again = TestNode::restart(config, node.records.clone(), history, &good);
    again.receive(3, Message::NewBlock(bad[0].clone()));
    again.receive(3, Message::NewBlock(bad[1].clone()));
    assert_eq!(again.tip(), good[1].hash());
    assert_eq!(again.accused[0], (Peer(3), Fault::OnInvalid(bad[0].hash())));
    assert!(again.appended.is_empty());
}

#[test]
fn pow_9_a_node_restarted_during_a_reorganisation_returns_to_the_heaviest_logged_branch() {
    let config = config(Limits::default());
    let old = easy_branch(&config, &[], 6, 1);
    let new = easy_branch(&config, &[], 7, 2);
    let chain = new[..2].iter().map(|body| *body.header().header()).collect();
    let undone = old.iter().map(|body| *body.header().header()).collect();
    let log: Vec<Body> = old.iter().chain(&new[..2]).cloned().collect();
    let mut node = TestNode::restart(config, Vec::new(), History { chain, undone }, &log);
    node.step(Input::Wake);
    assert_eq!((node.tip(), node.rewound.as_slice()), (old[5].hash(), [genesis().hash()].as_slice()));
}

#[test]
fn p2p_9_a_node_proves_its_advertised_tip_during_a_reorganisation() {
    let config = config(Limits::default());
    let shared = easy_branch(&config, &[], 2, 1);
    let old = [shared.clone(), easy_branch(&config, &shared, 3, 1)].concat();
    let new = easy_branch(&config, &shared, 4, 2);
    // A peer may have any part of the advertised chain, or be on the new branch already.
    let on_old_chain = (0..old.len()).map(|index| (vec![old[index].hash()], index + 1));
    let on_new_branch = (vec![new[0].hash(), shared[1].hash()], shared.len());
    for (locator, known_count) in on_old_chain.chain([on_new_branch]) {
        let mut node = TestNode::new(config.clone());
        old.iter().chain(&new[..3]).for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
        // The request arrives before the ledger has executed a block of the new branch.
        let overtaking = ProofOfWork::check(&config, Peer(1), Message::NewBlock(new[3].clone())).unwrap();
        node.inputs.push_back(Input::Message { from: Peer(1), message: overtaking });
        node.receive(2, Message::AskHeaders { locator });
        let expected = (Peer(2), Message::Headers { headers: headers(&old[known_count..]) });
        assert!(node.sent.contains(&expected), "after {known_count} blocks");
        assert_eq!(node.tip(), new[3].hash());
    }
}

#[test]
fn pow_6_a_wrong_body_blames_its_sender_and_the_right_one_is_taken_from_another() {
    let config = config(Limits::default());
    let blocks = easy_branch(&config, &[], 1, 1);
    let mut block = Block::from_bytes(blocks[0].bytes()).unwrap();
    block.commitment.extra_nonce += 1;
    let mut node = TestNode::new(config);
    for peer in [1, 2] {
        node.step(Input::Connected(Peer(peer)));
        let work = Work(alloy_primitives::U256::from(2));
        node.receive(peer, Message::Tip { block_hash: blocks[0].hash(), height: Height(1), work });
    }
    node.receive(1, Message::NewBlock(Body::from_block(&block)));
    assert_eq!(node.accused, [(Peer(1), Fault::WrongBody)]);
    let asked: Vec<_> =
        node.sent.iter().filter(|(_, message)| matches!(message, Message::AskBody { .. })).cloned().collect();
    let (asked, _) = asked[0];
    node.receive(asked.0, Message::Body(blocks[0].clone()));
    assert_eq!(node.tip(), blocks[0].hash());
}

#[test]
fn p2p_9_sync_completes_with_one_honest_peer_among_peers_that_claim_false_tips() {
    let config = config(Limits { headers_per_message: 16, ..Limits::default() });
    let chain = easy_branch(&config, &[], 60, 1);
    let mut node = TestNode::new(config);
    let huge = Work(alloy_primitives::U256::from(1) << 100);
    for liar in 1..=6 {
        node.step(Input::Connected(Peer(liar)));
        node.receive(
            liar,
            Message::Tip {
                block_hash: BlockHash(B256::repeat_byte(liar as u8)),
                height: Height(1 << 40),
                work: huge,
            },
        );
    }
    node.step(Input::Connected(Peer(9)));
    let tip = Message::Tip {
        block_hash: chain[59].hash(),
        height: Height(60),
        work: Work(alloy_primitives::U256::from(120)),
    };
    node.receive(9, tip.clone());
    for _ in 0..400 {
        let questions = std::mem::take(&mut node.sent);
        for (to, query) in questions.into_iter().filter(|(to, _)| *to == Peer(9)) {
            match query {
                Message::AskTip => node.receive(to.0, tip.clone()),
                Message::AskHeaders { locator } => {
                    let from =
                        chain.iter().rposition(|body| locator.contains(&body.hash())).map_or(0, |at| at + 1);
                    let headers = headers(&chain[from..chain.len().min(from + 16)]);
                    node.receive(to.0, Message::Headers { headers });
                }
                Message::AskBody { block_hash } => {
                    let body = chain.iter().find(|body| body.hash() == block_hash).unwrap();
                    node.receive(to.0, Message::Body(body.clone()));
                }
                _ => {}
            }
        }
        node.advance_ms(100);
    }
    assert_eq!(node.tip(), chain[59].hash());
    assert!(node.accused.iter().all(|(peer, _)| *peer != Peer(9)), "{:?}", node.accused);
}

/// After a pause or a partition, an honest peer may have a long branch that our node has left behind. It is
/// not accused for an answer longer than its old claim, nor for the blocks that it keeps forwarding. Headers
/// above the limit are dropped.
#[test]
fn a9_pow_5_an_honest_peer_with_a_long_light_branch_is_not_accused() {
    let config = config(Limits { side_headers_per_peer: 8, ..Limits::default() });
    let ours = easy_branch(&config, &[], 20, 1);
    let theirs = easy_branch(&config, &[], 30, 2);
    let mut node = TestNode::new(config);
    for peer in [1, 2, 3] {
        node.step(Input::Connected(Peer(peer)));
    }
    ours.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    let work = Work(alloy_primitives::U256::from(60));
    node.receive(2, Message::Tip { block_hash: theirs[2].hash(), height: Height(3), work });
    assert_matches!(node.sent.last(), Some((Peer(2), Message::AskHeaders { .. })));
    node.receive(2, Message::Headers { headers: headers(&theirs) });
    theirs.iter().for_each(|body| node.receive(2, Message::Body(body.clone())));
    assert_eq!(node.tip(), theirs[29].hash(), "all of its headers were taken, and the branch is heavier");

    let light = easy_branch(&node.config.clone(), &[], 25, 3);
    light.iter().for_each(|body| node.receive(3, Message::NewHeader(*body.header())));
    let [_, side, orphans, ..] = node.replica.protocol().sizes();
    assert_eq!((side, orphans), (20 + 8, 16), "the old branch, its share, and orphans up to theirs");
    assert!(node.accused.is_empty(), "{:?}", node.accused);
}

/// An attacker mines one short branch after another from the genesis block. An honest node forwards only
/// headers with more work than before, so our node detects the flood. Its memory stays bounded.
#[test]
fn s_p1_a_flood_of_low_work_branches_uses_bounded_memory_and_its_sender_is_reported() {
    let config = config(Limits { side_headers_per_peer: 8, ..Limits::default() });
    let ours = easy_branch(&config, &[], 20, 1);
    let mut node = TestNode::new(config.clone());
    node.step(Input::Connected(Peer(1)));
    node.step(Input::Connected(Peer(2)));
    ours.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    for tag in 10..13 {
        let light = easy_branch(&config, &[], 4, tag);
        light.iter().for_each(|body| node.receive(2, Message::NewHeader(*body.header())));
    }
    assert!(node.accused.contains(&(Peer(2), Fault::Flood)), "{:?}", node.accused);
    let [_, side, orphans, ..] = node.replica.protocol().sizes();
    assert!(side <= 8 && orphans <= 16, "{side} side headers, {orphans} orphans");
    assert_eq!(node.tip(), ours[19].hash());
}

/// Orphans are kept only in memory, with a limit for each peer and for all. Their parents are requested only
/// from the peer that sent them.
#[test]
fn pow_8_orphans_are_bounded_and_their_parents_are_requested_only_from_their_sender() {
    let config = config(Limits { orphans: 40, ..Limits::default() });
    let chain = easy_branch(&config, &[], 40, 1);
    let mut node = TestNode::new(config);
    (1..=4).for_each(|peer| node.step(Input::Connected(Peer(peer))));
    for (peer, kept) in [(1, 16), (2, 32), (3, 40), (4, 40)] {
        node.sent.clear();
        let other = easy_branch(&node.config.clone(), &[], 30, peer as u8 + 10);
        other.iter().skip(1).for_each(|body| node.receive(peer, Message::NewHeader(*body.header())));
        let asked: Vec<Peer> = node
            .sent
            .iter()
            .filter(|(_, message)| matches!(message, Message::AskHeaders { .. }))
            .map(|(to, _)| *to)
            .collect();
        assert!(!asked.is_empty() && asked.iter().all(|to| *to == Peer(peer)), "{peer}: {asked:?}");
        assert_eq!(node.replica.protocol().sizes()[2], kept);
    }
    assert!(node.records.is_empty(), "nothing of it is written");
    node.step(Input::Disconnected(Peer(1)));
    assert_eq!(node.replica.protocol().sizes()[2], 24, "they go with their peer");
    chain.iter().for_each(|body| node.receive(2, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), chain[39].hash());
}

#[test]
fn pow_12_confirmations_report_a_blocks_depth_and_the_work_on_top_of_it() {
    let config = config(Limits::default());
    let chain = easy_branch(&config, &[], 10, 1);
    let mut node = TestNode::new(config);
    chain.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    let of = |at: usize| node.replica.protocol().confirmations(chain[at].hash()).unwrap();
    assert_eq!((of(9).depth, of(9).work_on_top), (1, Work::default()));
    let work = |body: &Body| Target::from_compact(body.header().header().bits).unwrap().work();
    let six = chain[5..].iter().fold(Work::default(), |sum, body| sum.plus(work(body)));
    assert_eq!((of(4).depth, of(4).work_on_top), (6, six));
    let elsewhere = easy_branch(&node.config.clone(), &[], 3, 2);
    elsewhere.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    assert!(node.replica.protocol().confirmations(elsewhere[0].hash()).is_none(), "it is on another branch");
}

#[test]
fn a7_a_branch_larger_than_memory_is_executed_while_it_is_fetched() {
    let config = config(Limits { body_bytes: 4_000, requests: 4, ..Limits::default() });
    let old = easy_branch(&config, &[], 20, 1);
    let new = easy_branch(&config, &[], 24, 2);
    let mut node = TestNode::new(config);
    old.iter().for_each(|body| node.receive(1, Message::NewBlock(body.clone())));
    node.step(Input::Connected(Peer(2)));
    let work = Work(alloy_primitives::U256::from(48));
    node.receive(2, Message::Tip { block_hash: new[23].hash(), height: Height(24), work });
    for _ in 0..200 {
        for (to, query) in std::mem::take(&mut node.sent) {
            match query {
                Message::AskHeaders { .. } => node.receive(to.0, Message::Headers { headers: headers(&new) }),
                Message::AskBody { block_hash } => {
                    let body = new.iter().find(|body| body.hash() == block_hash).unwrap();
                    node.receive(to.0, Message::Body(body.clone()));
                }
                _ => {}
            }
        }
        node.advance_ms(50);
    }
    assert_eq!(node.tip(), new[23].hash());
}

#[test]
fn pow_11_a_new_tip_cancels_and_replaces_the_mining_template() {
    let mut config = config(Limits::default());
    config.mines = true;
    let blocks = easy_branch(&config, &[], 1, 1);
    let mut node = TestNode::new(config);
    assert!(node.jobs.is_empty(), "the genesis block's second is not over");
    node.advance_ms(1_000);
    assert_matches!(node.jobs.last(), Some(Job::Assemble { height: Height(1), .. }));
    node.receive(1, Message::NewBlock(blocks[0].clone()));
    assert!(node.cancels > 0);
    let Some(Job::Assemble { parent, height, .. }) = node.jobs.last() else { panic!("a job follows") };
    assert_eq!((*parent, *height), (blocks[0].hash(), Height(2)));
}

#[test]
fn messages_round_trip_and_hostile_lengths_are_refused() {
    let config = config(Limits::default());
    let blocks = easy_branch(&config, &[], 2, 1);
    for message in [
        Message::AskTip,
        Message::AskHeaders { locator: vec![genesis().hash()] },
        Message::Headers { headers: headers(&blocks) },
        Message::NewBlock(blocks[0].clone()),
        Message::NewHeader(*blocks[1].header()),
        Message::NoBody { block_hash: genesis().hash() },
    ] {
        let bytes = message.to_bytes();
        assert_eq!(Message::from_bytes(&bytes), Ok(message));
        assert!(Message::from_bytes(&bytes[..bytes.len() - 1]).is_err() || bytes.len() == 4);
    }
    let mut long = Message::AskHeaders { locator: vec![] }.to_bytes();
    let end = long.len();
    long[end - 8..].fill(0xff);
    assert!(Message::from_bytes(&long).is_err());
    let many = Message::AskHeaders { locator: vec![genesis().hash(); 65] };
    assert_matches!(ProofOfWork::check(&config, Peer(1), many), Err(Fault::TooMany { count: 65, limit: 64 }));
}

#[cfg(feature = "mutants")]
#[test]
fn pow_2_the_mutant_that_sums_work_in_64_bits_is_detected() {
    let sum = || Work(alloy_primitives::U256::from(u64::MAX)).plus(Work(alloy_primitives::U256::from(1)));
    assert_eq!(sum().0.bit_len(), 65);
    assert_ne!(synod_types::mutant::with("pow-u64-work", sum), sum());
}
