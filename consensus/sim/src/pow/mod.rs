//! Simulates a network under proof of work: honest miners, sometimes an attacker, and an observer.
//!
//! Blocks are really mined. Real headers are hashed with easy targets, a few hashes in each mining event, and
//! each hash takes the time that follows from the miner's simulated power. So the real code for difficulty
//! and work runs.

mod attacker;
mod audit;
mod chaos;
mod corrupt_frames;
mod disks;
mod drive;
mod ending;
pub(crate) mod fault_model_cells;
#[cfg(test)]
mod friends;
mod mined_blocks;
mod node;
mod setting;

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use alloy_primitives::Address;
use synod_types::BlockHash;
use synod_types::hash::sha256d;

use self::attacker::Attacker;
#[cfg(feature = "mutants")]
pub(crate) use self::audit::light_branches_are_forgotten;
use self::ending::Stage;
use self::fault_model_cells::CellState;
use self::mined_blocks::Facts;
use self::node::{Node, NodeInput};
pub use self::setting::{Setting, genesis, parameters};
use super::adjust_options::{Ending, scale_limit_to_blocks};
use super::ledger::Ledger;
use super::network::Network;
use super::report::{Options, Report, Violation, with_owned_names};
use super::scheduler::Scheduler;
use super::swarm::{Fault, Swarm};
use super::trace::Trace;
use synod_consensus_core::pow::{Body, Config, Message};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;

/// The Unix time in milliseconds at which every simulation starts, which is also the genesis block's
/// timestamp.
pub const EPOCH_MS: u64 = 1_700_000_000_000;
/// Seconds between blocks.
const SPACING: u64 = 2;
/// The compact genesis target, which takes 32 hashes per block on average.
const GENESIS_BITS: u32 = 0x2007_ffff;
/// The total hash rate of the honest nodes, in hashes per thousand seconds. It equals 32 hashes per block
/// interval.
const POWER: u64 = 16_000;
/// The number of events after which a run is considered stuck in an exchange of useless messages. A normal
/// run has a few thousand events.
pub(crate) const EVENTS: u64 = 1_000_000;
/// The interval between the simulator's periodic invariant checks, in milliseconds.
const AUDIT_MS: u64 = 500;

/// An event of the simulation.
enum Event {
    Deliver { from: u8, to: u8, run: u32, message: Rc<Message> },
    Garbled { from: u8, to: u8, bytes: Vec<u8> },
    Wake { node: u8, run: u32 },
    Mine { node: u8, search: u64 },
    Synced { node: u8, run: u32 },
    JournalSynced { node: u8, run: u32 },
    Crash { node: u8, run: u32 },
    Restart { node: u8 },
    Client,
    Chaos,
    Heal(chaos::Heal),
    Attack,
    AttackerMines,
    Audit,
}

/// The complete state of one proof-of-work simulation run.
struct World<'a, L> {
    config: Config,
    random: Random,
    swarm: Swarm,
    scheduler: Scheduler<Event>,
    network: Network,
    trace: Trace,
    facts: Facts,
    nodes: Vec<Node<L>>,
    attacker: Option<Attacker<L>>,
    /// The queued responses to a node's own requests, such as block templates and bodies read from disk. They
    /// are delivered without any simulated delay.
    inputs: VecDeque<NodeInput>,
    coverage: BTreeMap<&'static str, u64>,
    violation: Option<Violation>,
    stage: Stage,
    /// Each node's side while the network is split in two.
    sides: Vec<bool>,
    target_blocks: u64,
    healed_height: Option<u64>,
    ending: Ending,
    /// Extra state, kept only if this simulation tests one case of the table that `synod sim table` prints.
    table_cell: Option<CellState>,
    setting: &'a Setting<'a, L>,
}

/// Runs the proof-of-work simulation for one seed.
pub fn run<L: Ledger>(options: &Options, setting: &Setting<'_, L>) -> Report {
    let mut world = World::new(options, setting, None);
    let blocks = world.run_to_end();
    world.report(options, blocks)
}

impl<'a, L: Ledger> World<'a, L> {
    fn new(options: &Options, setting: &'a Setting<'a, L>, table_cell: Option<CellState>) -> Self {
        let mut random = Random::new(options.seed);
        let drawn = random.between(3, 6) as usize;
        let count = options.nodes.unwrap_or(drawn).clamp(1, 64);
        let can_happen: fn(Fault) -> bool =
            if L::ROTS { Fault::is_of_miners } else { |fault| fault.is_of_miners() && fault != Fault::Rot };
        let drawn = Swarm::draw(&mut random, &options.without, can_happen);
        let swarm = options.faults_to_inject(drawn);
        let mut config = setting::config(setting);
        // In networks of the first release, block times may go back. Every other seed runs such a network.
        config.rules.monotonic_time = options.seed % 2 == 1;
        if let Some(cell) = &table_cell {
            config.limits = cell.limits();
        }
        let network = Network::new(count + 1, &swarm, &mut random);
        let attacker = attacker::needs_attacker(&swarm)
            .then(|| Attacker::new((setting.open)(random.next_u64()), &mut random));
        let mut world = Self {
            nodes: Vec::new(),
            facts: Facts::new(setting.genesis),
            config,
            swarm,
            scheduler: Scheduler::default(),
            network,
            trace: Trace::new(options.trace),
            attacker,
            inputs: VecDeque::new(),
            coverage: BTreeMap::new(),
            violation: None,
            stage: Stage::Faults,
            sides: Vec::new(),
            target_blocks: options.blocks.max(1),
            healed_height: None,
            ending: options.allowed_closing_faults(),
            table_cell,
            setting,
            random,
        };
        world.populate(count);
        world
    }

    fn populate(&mut self, count: usize) {
        let slow = self.swarm.has(Fault::SlowDisk);
        let power = self.table_cell.as_ref().map_or(POWER / count as u64, CellState::power);
        for index in 0..count {
            let others = (0..count + usize::from(self.attacker.is_some())).filter(|other| *other != index);
            let peers = others.map(|other| Peer(other as u64)).collect();
            let sync_us =
                if slow { self.random.between(10_000, 1_000_000) } else { self.random.between(100, 4_000) };
            let ledger = (self.setting.open)(self.random.next_u64());
            self.nodes.push(Node::new(ledger, power, sync_us, peers));
            self.randomize_clock(index);
        }
        for index in 0..count {
            self.start(index);
        }
        let now = self.scheduler.now();
        self.scheduler.schedule(now.plus_ms(AUDIT_MS), Event::Audit);
        self.scheduler.schedule(now.plus_ms(1_000), Event::Chaos);
        if L::HAS_CLIENTS {
            self.scheduler.schedule(now.plus_ms(700), Event::Client);
        }
        if self.attacker.is_some() {
            self.trace.mark_byzantine(now, self.nodes.len(), "is an attacker; a star marks it");
            self.scheduler.schedule(now.plus_ms(500), Event::Attack);
            self.scheduler.schedule(now.plus_ms(100), Event::AttackerMines);
        }
    }

    /// Runs the simulation to its end, and returns the height of the shortest chain among the honest nodes.
    fn run_to_end(&mut self) -> u64 {
        // A panic in the machine counts as a violation (A8), and the report has the command that repeats it.
        let Err(cause) = catch_unwind(AssertUnwindSafe(|| self.run())) else {
            return self.lowest_tip_height();
        };
        let text = cause.downcast_ref::<String>().cloned();
        let text = text.or_else(|| cause.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        self.report_violation("A8", format!("panic: {}", text.unwrap_or_default()));
        // A ledger may be inconsistent after a panic, so none is read any more.
        0
    }

    fn run(&mut self) {
        let most = scale_limit_to_blocks(EVENTS, self.target_blocks);
        while self.violation.is_none()
            && let Some(event) = self.scheduler.take()
        {
            if self.trace.events() > most {
                return self.report_violation("A6", format!("{most} events and no end"));
            }
            if self.stage == Stage::Over {
                return;
            }
            self.handle(event);
        }
    }

    fn handle(&mut self, event: Event) {
        let now = self.scheduler.now();
        match event {
            Event::Deliver { from, to, run, message } => self.deliver(from, to, run, &message),
            Event::Garbled { from, to, bytes } => self.receive_corrupted(from, to, &bytes),
            Event::Wake { node, run } => self.wake(node, run),
            Event::Mine { node, search } => self.mine(node, search),
            Event::Synced { node, run } => self.synced(node, run),
            Event::JournalSynced { node, run } => self.journal_synced(node, run),
            Event::Restart { node } => {
                self.trace.event(now, 6, node.into(), 0);
                if self.nodes[usize::from(node)].replica.is_none() {
                    self.start(node.into());
                }
            }
            Event::Crash { node, run } => {
                self.trace.event(now, 15, node.into(), 0);
                if self.nodes[usize::from(node)].run == run {
                    self.crash(node.into());
                }
            }
            Event::Client => self.submit_client_transaction(),
            Event::Chaos => self.inject_random_fault(),
            Event::Heal(heal) => self.end_fault(&heal),
            Event::Attack => self.run_network_attacks(),
            Event::AttackerMines => self.attacker_mines(),
            Event::Audit => self.audit(),
        }
    }

    /// Returns the wall-clock time of a node, including its clock error.
    fn wall_clock(&self, node: usize) -> synod_types::UnixMillis {
        self.nodes[node].clock.wall(EPOCH_MS, self.scheduler.now())
    }

    /// Returns the heaviest tip of any honest node.
    fn heaviest_honest_tip(&self) -> BlockHash {
        let tips = self.nodes.iter().map(|node| node.ledger.tip());
        tips.max_by_key(|tip| self.facts.work(*tip)).unwrap_or(self.facts.genesis())
    }

    /// Whether faults may still happen.
    fn is_injecting_faults(&self) -> bool {
        self.stage == Stage::Faults
    }

    fn count_coverage(&mut self, name: &'static str) {
        *self.coverage.entry(name).or_default() += 1;
    }

    fn report_violation(&mut self, oracle: &str, message: String) {
        if self.violation.is_none() {
            let at_ms = self.scheduler.now().0 / 1000;
            self.violation = Some(Violation { oracle: oracle.to_owned(), message, at_ms });
        }
    }

    fn report(self, options: &Options, blocks: u64) -> Report {
        let events = self.trace.events();
        let virtual_ms = self.scheduler.now().0 / 1000;
        let (trace_hash, trace_events) = self.trace.into_events();
        Report {
            options: options.clone(),
            nodes: self.nodes.len(),
            faults: self.swarm.faults().to_vec(),
            trace_hash,
            events,
            virtual_ms,
            blocks,
            healed_height: self.healed_height,
            coverage: with_owned_names(self.coverage),
            violation: self.violation,
            command: options.command(),
            trace: trace_events.iter().map(ToString::to_string).collect(),
            trace_events,
        }
    }
}

/// Returns the address that receives a node's mining rewards.
pub(crate) fn recipient(node: usize) -> Address {
    Address::repeat_byte(node as u8 + 1)
}

/// Returns a 64-bit abbreviation of a block hash, for the trace.
fn short(hash: BlockHash) -> u64 {
    u64::from_le_bytes(hash.0.0[8..16].try_into().expect("eight bytes"))
}

/// Tries nonces until the block's header has enough work; `None` after `tries` hashes.
pub(crate) fn grind(block: &mut synod_types::Block, first: u32, tries: u32) -> Option<Body> {
    let target = synod_consensus_core::pow::Target::from_compact(block.header.bits).ok()?;
    let mut bytes = block.header.to_bytes();
    for nonce in first..first.saturating_add(tries) {
        bytes[76..].copy_from_slice(&nonce.to_le_bytes());
        if target.is_met_by(BlockHash(sha256d(&bytes))) {
            block.header.nonce = nonce;
            return Some(Body::from_block(block));
        }
    }
    None
}

#[cfg(test)]
mod tests;
