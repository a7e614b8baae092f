//! Runs the proof-of-work cells of the fault-model table. Only the faults that the cell specifies occur:
//!
//! - The Byzantine miners work on one private branch from the genesis block. They publish it once it has the
//!   most work and the honest nodes have settled a block.
//! - Messages between two halves of the honest nodes are delayed as long as the timing model allows.
//! - After a while, some miners stop permanently, and a transaction is submitted. It must be settled in time
//!   at all honest nodes that are still running.
//!
//! The cell is unsafe if honest nodes ever settle different blocks at the same height.

use std::rc::Rc;

use synod_types::genesis::ProofOfWork as Parameters;
use synod_types::{Block, BlockHash};

use super::ending::Stage;
use super::{EPOCH_MS, GENESIS_BITS, POWER, Setting, World, genesis, recipient};
use crate::ledger::{Ledger, ModelLedger, SharedArchive};
use crate::report::{Options, Report, Timing};
use crate::swarm::Fault;
use crate::trace::TraceKind;
use synod_consensus_core::pow::Limits;
use synod_consensus_core::time::Time;

/// The simulated time at which the faulty miners crash and the test transaction is submitted, in
/// milliseconds.
///
/// It is late enough for each half of a partitioned network to have buried a block 100 deep. That takes 200
/// seconds on average, and a little longer while the difficulty is falling.
const SUBMITTED_MS: u64 = 250_000;
/// The time within which the test transaction must be buried 100 blocks deep ("settled"), in milliseconds. It
/// is twice the expected time.
const SETTLING_MS: u64 = 400_000;

/// The parameters and observations of a simulation that tests proof of work under one combination of faults
/// and network timing.
pub(super) struct CellState {
    /// The number of miners, honest or not. All have the same hash power.
    miners: usize,
    liars: usize,
    stopped: usize,
    timing: Timing,
    /// Each honest node's executed chain, without the genesis block.
    chains: Vec<Vec<BlockHash>>,
    /// For each height from 1, the first block that any node considered settled (100 blocks deep), and that
    /// node's index.
    settled: Vec<(BlockHash, usize)>,
    /// For each honest node, whether the test transaction is at least 100 blocks deep in its chain.
    served: Vec<bool>,
    /// A description of the safety violation, if honest nodes have had different blocks 100 deep at the same
    /// height.
    split: Option<String>,
}

/// Simulates proof of work under one combination of faults and network timing, with one seed.
///
/// `options` gives the timing model, the number of miners and how many are Byzantine. `stopped` is the number
/// of honest miners that crash. Returns the report and, if honest nodes disagreed on a block 100 deep, a
/// description of the disagreement.
pub(crate) fn run(options: &Options, stopped: usize) -> (Report, Option<String>) {
    let miners = options.nodes.unwrap_or(1).max(1);
    let liars = options.byzantine.unwrap_or(0).min(miners - 1);
    let honest = miners - liars;
    let cell = CellState {
        miners,
        liars,
        stopped,
        timing: options.timing.unwrap_or(Timing::Synchronous),
        chains: vec![Vec::new(); honest],
        settled: Vec::new(),
        served: vec![false; honest],
        split: None,
    };
    let faults = if liars > 0 { vec![Fault::Selfish] } else { Vec::new() };
    let options = Options { nodes: Some(honest), only: Some(faults), ..options.clone() };
    let archive = SharedArchive::default();
    let open = |_| ModelLedger::new(genesis(), Rc::clone(&archive));
    let parameters = Parameters::testnet(GENESIS_BITS);
    let depth = parameters.settled_depth;
    let setting = Setting { parameters, genesis: genesis(), open: &open };
    let mut world = World::new(&options, &setting, Some(cell));
    if let Some(attacker) = &mut world.attacker {
        attacker.target_settled_blocks(POWER * liars as u64 / miners as u64, depth);
    }
    let blocks = world.run_to_end();
    let split = world.table_cell.as_mut().and_then(|cell| cell.split.take());
    (world.report(&options, blocks), split)
}

impl CellState {
    /// Returns the hash rate of one miner.
    pub(super) fn power(&self) -> u64 {
        POWER / self.miners as u64
    }

    /// Returns limits that are large enough for branches of hundreds of blocks.
    pub(super) fn limits(&self) -> Limits {
        Limits { recent_blocks: 12, ..Limits::default() }
    }

    /// Returns the arrival time of a message that would normally arrive at `at`. Messages between the two
    /// halves of the honest nodes are delayed as long as the timing model allows.
    pub(super) fn arrival(&self, from: usize, to: usize, at: Time) -> Time {
        let honest = self.miners - self.liars;
        if from >= honest || to >= honest || from % 2 == to % 2 {
            return at;
        }
        match self.timing {
            Timing::Synchronous => at,
            // There is no bound, so it may arrive after everything that the run tests.
            Timing::Asynchronous => at.max(Time(0).plus_ms(SUBMITTED_MS + SETTLING_MS)),
            Timing::UnknownMoment => at.max(Time(0).plus_ms(SUBMITTED_MS)),
            Timing::UnknownBound => at.plus_ms(SUBMITTED_MS),
        }
    }
}

impl<L: Ledger> World<'_, L> {
    /// Records a block that an honest node has executed. Its ancestor 100 blocks below now counts as decided,
    /// so checks that no node has decided a different block at that height.
    pub(super) fn note_settled(&mut self, node: usize, executed: BlockHash) {
        let Some(cell) = &mut self.table_cell else { return };
        let depth = self.config.rules.settled_depth as usize;
        let chain = &mut cell.chains[node];
        chain.truncate((self.facts.height(executed) as usize).saturating_sub(1));
        chain.push(executed);
        let Some(at) = chain.len().checked_sub(depth + 1) else { return };
        let settled = chain[at];
        if cell.settled.len() == at {
            cell.settled.push((settled, node));
        }
        let (first, by) = cell.settled[at];
        if first != settled {
            let split = format!(
                "two blocks at height {} had {depth} others on top: one at node {by}, and later another at node {node}",
                at + 1
            );
            cell.split = Some(split.clone());
            return self.report_violation("A1", split);
        }
        let is_served = self.contains_test_transaction(settled);
        if let Some(cell) = &mut self.table_cell {
            cell.served[node] |= is_served;
        }
    }

    /// True if the block counts as containing the test transaction. Simulated blocks hold no real
    /// transactions, so any block counts that an honest miner started after the submission. Byzantine miners'
    /// blocks do not count, because those miners censor the transaction.
    fn contains_test_transaction(&self, hash: BlockHash) -> bool {
        let Some(fact) = self.facts.get(hash) else { return false };
        let is_later = u64::from(fact.header.time) > (EPOCH_MS + SUBMITTED_MS) / 1000;
        if !is_later {
            return false;
        }
        let block = fact.body.as_ref().map(|body| Block::from_bytes(body.bytes()));
        let liars = recipient(self.nodes.len());
        block.is_some_and(|block| block.is_ok_and(|block| block.commitment.fee_recipient != liars))
    }

    /// Crashes the faulty miners at the scheduled time. Then ends the simulation once the test transaction is
    /// 100 blocks deep on every running node, or reports a liveness failure at the deadline.
    pub(super) fn advance_fault_scenario(&mut self) {
        let now = self.scheduler.now();
        let Some(stopped) = self.table_cell.as_ref().map(|cell| cell.stopped) else { return };
        if now < Time(0).plus_ms(SUBMITTED_MS) {
            return;
        }
        let is_running = |node: &usize| self.nodes[*node].replica.is_some();
        let mut running: Vec<usize> = (0..self.nodes.len()).filter(is_running).collect();
        while running.len() > self.nodes.len().saturating_sub(stopped) {
            let node = running.swap_remove(self.random.below(running.len() as u64) as usize);
            self.trace.record_action(now, node, TraceKind::Stop, |_| "stops for good".to_owned());
            self.nodes[node].power_cut(&mut self.random);
        }
        let is_served = |node: &usize| self.table_cell.as_ref().is_some_and(|cell| cell.served[*node]);
        if !running.is_empty() && running.iter().all(is_served) {
            self.stage = Stage::Over;
        } else if now >= Time(0).plus_ms(SUBMITTED_MS + SETTLING_MS) {
            let seconds = SETTLING_MS / 1000;
            self.report_violation(
                "A6",
                format!("a transaction is not settled {seconds} s after it was submitted"),
            );
        }
    }
}
