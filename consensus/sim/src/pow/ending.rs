//! Drives the end of a proof-of-work run: the faults stop, and the network must then make progress (A6).
//!
//! 1. The faults end when the chain is long enough, or after a time limit. If no reorganisation has occurred
//!    by then, the network is partitioned once more until both sides have mined a block.
//! 2. The network heals. After clock faults, the difficulty needs some time to recover, and the time limit of
//!    A6 starts only then.
//! 3. Within ten block intervals, all chains must agree except for their last six blocks, and must grow. The
//!    run must contain enough blocks and a reorganisation.
//! 4. One more block is mined, its announcement is lost, and mining stops. The other nodes get the block only
//!    if they poll their peers (GEN-8).
//!
//! The partition and the message loss are skipped if the options exclude those faults.

use synod_types::BlockHash;

use super::mined_blocks::target;
use super::{GENESIS_BITS, World};
use crate::adjust_options::scale_limit_to_blocks;
use crate::ledger::Ledger;
use synod_consensus_core::time::Time;

/// The number of most recent blocks in which the nodes' chains may differ and still count as converged.
const PREFIX: u64 = 6;
/// The chain height that every node must reach before a simulation ends, unless the user has requested fewer
/// blocks.
const DECIDED: u64 = 20;
/// The maximum duration of a simulation's fault-injection phase, in milliseconds.
const SAFETY_MS: u64 = 240_000;
/// How long a partition that is meant to force a fork waits for both sides to mine a block, in milliseconds.
const PARTED_MS: u64 = 300_000;
/// The maximum number of partitions that are injected to force a reorganisation.
const PARTINGS: u64 = 5;
/// The time allowed for the difficulty to return to normal after fault injection ends, in milliseconds. The
/// liveness check (A6) starts only then, because it assumes that mining a block takes longer than propagating
/// it.
///
/// Recovery can be slow for two reasons. Clocks that were a minute ahead leave block timestamps in the
/// future, and those must pass first. After a stall, blocks take only two hashes each until the chain has
/// caught up with its schedule.
const CALM_MS: u64 = 180_000;
/// The time within which the nodes' chains must converge once the faults have ended and the difficulty has
/// recovered: ten block intervals. They must then stay converged for five more (`STAY_MS`).
const CONVERGE_MS: u64 = 10 * super::SPACING * 1000;
const STAY_MS: u64 = 5 * super::SPACING * 1000;
/// The time allowed for the chain to reach the required height after fault injection has ended, in
/// milliseconds. It is far more than the normal block rate needs.
const DECIDE_MS: u64 = 300_000;
/// How long the network drops all messages after a simulation's last block is mined, in milliseconds. The
/// block's announcement is lost, so nodes must discover the block by polling.
const HUSH_MS: u64 = 2_000;
/// The time within which all nodes must obtain a simulation's last mined block, in milliseconds.
const LAST_WORDS_MS: u64 = 60_000;

/// The current stage of a proof-of-work simulation, from fault injection to the final convergence checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// All faults that the seed selected may occur.
    Faults,
    /// The network is split in two until both parts have found a block.
    Parted { since: Time },
    /// Fault injection has ended, and the simulator is waiting for the difficulty to return to normal.
    Healed { since: Time },
    /// The difficulty has returned to normal after the faults, and the chains must now converge and grow.
    /// `height` is the best chain's height at the start of this stage.
    Calm { since: Time, height: u64, converged: bool, apart: Option<Time> },
    /// The next mined block will be the last of the run.
    LastBlock,
    /// The last block has been mined, and all nodes must now obtain it.
    LastWords { since: Time },
    /// The run is over.
    Over,
}

impl<L: Ledger> World<'_, L> {
    /// Advances the simulation to its next `Stage` once the current stage's goal or time limit is reached.
    pub(super) fn advance_stage(&mut self) {
        if self.table_cell.is_some() {
            return self.advance_fault_scenario();
        }
        let now = self.scheduler.now();
        match self.stage {
            Stage::Faults if self.has_reached_block_or_time_target() => self.end_faults(),
            Stage::Parted { since }
                if self.partition_sides_have_forked() || now > since.plus_ms(PARTED_MS) =>
            {
                self.network.part(None);
                self.heal();
                self.stage = Stage::Healed { since: now };
            }
            Stage::Healed { since } => self.check_recovery(since),
            Stage::Calm { since, height, converged, apart } => {
                self.check_convergence_and_progress(since, height, converged, apart);
            }
            Stage::LastWords { since } => self.check_final_convergence(since),
            Stage::Faults | Stage::Parted { .. } | Stage::LastBlock | Stage::Over => {}
        }
    }

    fn has_reached_block_or_time_target(&self) -> bool {
        let is_long = self.scheduler.now().0 / 1000 >= scale_limit_to_blocks(SAFETY_MS, self.target_blocks);
        is_long || self.facts.height(self.heaviest_honest_tip()) >= self.target_blocks
    }

    fn end_faults(&mut self) {
        let since = self.scheduler.now();
        self.heal();
        self.healed_height = Some(self.facts.height(self.heaviest_honest_tip()));
        if !self.lacks_reorganisation() {
            self.stage = Stage::Healed { since };
            return;
        }
        self.partition_to_force_reorg();
    }

    /// True if no chain reorganisation has occurred in this simulation yet, and the options allow a network
    /// partition to force one.
    fn lacks_reorganisation(&self) -> bool {
        self.ending.cuts && self.nodes.len() > 1 && !self.coverage.contains_key("reorg")
    }

    fn partition_to_force_reorg(&mut self) {
        let since = self.scheduler.now();
        self.count_coverage("parted for a reorganisation");
        let mut sides: Vec<bool> = (0..=self.nodes.len()).map(|_| self.random.chance(500_000)).collect();
        sides[0] = true;
        sides[1] = false;
        self.trace.line(since, || {
            let side = (0..sides.len()).filter(|node| sides[*node] == sides[0]);
            format!("parted: {} from the others", crate::words::list(side))
        });
        self.network.part(Some(sides.clone()));
        self.sides = sides;
        self.stage = Stage::Parted { since };
    }

    fn may_partition_again(&self) -> bool {
        self.coverage.get("parted for a reorganisation").is_some_and(|count| *count < PARTINGS)
    }

    /// True if the two sides of the network partition have mined conflicting branches, so that reconnecting
    /// them causes a reorganisation.
    fn partition_sides_have_forked(&self) -> bool {
        let best = |side: bool| {
            let tips = self.nodes.iter().zip(&self.sides).filter(|(_, at)| **at == side);
            tips.map(|(node, _)| node.ledger.tip()).max_by_key(|tip| self.facts.work(*tip))
        };
        let (Some(left), Some(right)) = (best(true), best(false)) else { return false };
        !self.facts.is_ancestor_or_self(left, right) && !self.facts.is_ancestor_or_self(right, left)
    }

    fn check_recovery(&mut self, healed: Time) {
        let now = self.scheduler.now();
        if self.has_chain_recovered() {
            let height = self.facts.height(self.heaviest_honest_tip());
            self.stage = Stage::Calm { since: now, height, converged: false, apart: None };
        } else if now >= healed.plus_ms(CALM_MS) {
            self.report_violation("A6", "the difficulty did not find back to its ordinary pace".to_owned());
        }
    }

    /// True if the chain has recovered from the injected faults: no block timestamp is in the future, and the
    /// difficulty is between 0.25 and 2 times its initial value.
    fn has_chain_recovered(&self) -> bool {
        let ordinary = target(GENESIS_BITS);
        let has_ordinary_pace = |tip: BlockHash| {
            let bits = self.facts.get(tip).map_or(0, |fact| fact.header.bits);
            (ordinary >> 1..=ordinary << 2).contains(&target(bits))
        };
        self.has_no_future_timestamps() && self.nodes.iter().all(|node| has_ordinary_pace(node.ledger.tip()))
    }

    fn has_no_future_timestamps(&self) -> bool {
        let now = self.true_ms() / 1000;
        let latest = |tip: BlockHash| u64::from(self.facts.latest_time(tip));
        self.nodes.iter().all(|node| latest(node.ledger.tip()) <= now + 1)
    }

    fn check_convergence_and_progress(
        &mut self,
        since: Time,
        height: u64,
        converged: bool,
        apart: Option<Time>,
    ) {
        let now = self.scheduler.now();
        if !converged && self.fork_depth() <= PREFIX {
            self.count_coverage("healing");
            self.count_resync_after_wipe();
            self.stage = Stage::Calm { since, height, converged: true, apart };
        } else if !converged && !self.has_no_future_timestamps() {
            // A node may have accepted a branch while its clock was ahead, and switch to it only now. The
            // other nodes cannot accept the branch before its times have passed.
            self.stage = Stage::Healed { since: now };
            return;
        } else if !converged && now > since.plus_ms(CONVERGE_MS) {
            return self.report_divergence("within ten block intervals after healing");
        }
        if now < since.plus_ms(CONVERGE_MS + STAY_MS) {
            return;
        }
        let is_higher = self.facts.height(self.heaviest_honest_tip()) > height;
        let decided = self.lowest_tip_height();
        let has_reorg = !self.lacks_reorganisation();
        if is_higher && decided >= DECIDED.min(self.target_blocks) && has_reorg {
            // The nodes must still agree if the difficulty is ordinary. But a secret branch that is heavier
            // may be released at this very moment. Then the nodes get the same time to converge as after
            // healing.
            if self.fork_depth() > PREFIX && self.has_chain_recovered() {
                let apart = apart.unwrap_or(now);
                self.stage = Stage::Calm { since, height, converged, apart: Some(apart) };
                if now > apart.plus_ms(CONVERGE_MS) {
                    self.report_divergence("at the end");
                }
                return;
            }
            self.check_pending_transactions_executed(since);
            self.stage = Stage::LastBlock;
        } else if is_higher && decided >= DECIDED.min(self.target_blocks) && self.may_partition_again() {
            // One part may have found no block in time, or both may be on the same branch.
            self.partition_to_force_reorg();
        } else if now >= since.plus_ms(DECIDE_MS) {
            let message = format!(
                "{decided} blocks decided long after healing, at height {height} then; reorganised: {has_reorg}"
            );
            self.report_violation("A6", message);
        }
    }

    /// Checks that all transactions submitted before the network recovered have been executed.
    fn check_pending_transactions_executed(&mut self, calm: Time) {
        let tip = self.heaviest_honest_tip();
        let Some(node) = self.nodes.iter().position(|node| node.ledger.tip() == tip) else { return };
        if self.nodes[node].ledger.waits_since().is_some_and(|since| since < calm) {
            self.report_violation(
                "A6",
                format!("a transaction that waits since before {calm} is not executed at {tip}"),
            );
        }
    }

    /// Handles a block that an honest miner has found. If it is the simulation's last block, mining stops and
    /// the block's announcement is dropped, to test that nodes discover it by polling.
    pub(super) fn block_was_found(&mut self) {
        if self.stage == Stage::LastBlock {
            let now = self.scheduler.now();
            if self.ending.loses {
                self.network.hush(now.plus_ms(HUSH_MS));
            }
            self.stage = Stage::LastWords { since: now };
        }
    }

    /// Whether mining has stopped.
    pub(super) fn is_mining_over(&self) -> bool {
        matches!(self.stage, Stage::LastWords { .. } | Stage::Over)
    }

    fn check_final_convergence(&mut self, since: Time) {
        let works: Vec<_> = self.nodes.iter().map(|node| self.facts.work(node.ledger.tip())).collect();
        let now = self.scheduler.now();
        if now > since.plus_ms(HUSH_MS) && works.array_windows().all(|[previous, next]| previous == next) {
            self.stage = Stage::Over;
        } else if now > since.plus_ms(LAST_WORDS_MS) {
            self.report_divergence("though nothing was lost but the last block's announcement");
        }
    }

    fn report_divergence(&mut self, when: &str) {
        let tips: Vec<String> = self
            .nodes
            .iter()
            .map(|node| {
                let tip = node.ledger.tip();
                let replica = node.replica.as_ref();
                let waits_for =
                    replica.map_or_else(|| "power".to_owned(), |replica| replica.status().waits_for);
                format!("{tip} at {} (waits for {waits_for})", self.facts.height(tip))
            })
            .collect();
        let spread = self.fork_depth();
        self.report_violation(
            "A6",
            format!("the tips differ by {spread} blocks {when}: {}", tips.join(", ")),
        );
    }

    /// Returns the number of blocks from the highest common ancestor of all tips to the highest tip.
    fn fork_depth(&self) -> u64 {
        let tips: Vec<BlockHash> = self.nodes.iter().map(|node| node.ledger.tip()).collect();
        let common = tips.iter().fold(tips[0], |common, tip| self.facts.common_ancestor(common, *tip));
        let highest = tips.iter().map(|tip| self.facts.height(*tip)).max().unwrap_or(0);
        highest - self.facts.height(common)
    }

    /// Returns the height of the lowest tip among the nodes.
    pub(super) fn lowest_tip_height(&self) -> u64 {
        self.nodes.iter().map(|node| self.facts.height(node.ledger.tip())).min().unwrap_or(0)
    }
}
