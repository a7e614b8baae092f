//! Implements the observer, which checks throughout a proof-of-work simulation that each node preserves these
//! invariants:
//!
//! - A1: a node's appends and rewinds form one chain, which is the heaviest valid chain that the node has, by
//!   the observer's own calculation. Reverting settled blocks raises an event.
//! - A2: no invalid block is executed, and no valid block is rejected. Headers obey the rules.
//! - A5, A10: after a power failure, a node still has the blocks that it announced, and remembers those that
//!   it marked invalid.
//! - A6, in `ending`: within ten block intervals of healing, all chains agree except for their last six
//!   blocks, and they keep growing.
//! - A7: no data structure grows beyond its limit.
//! - A9: an honest node is never accused of anything except slowness.

use synod_types::BlockHash;

use super::{Event, World};
use crate::ledger::Ledger;
use synod_consensus_core::pow::Message;

impl<L: Ledger> World<'_, L> {
    /// Runs the simulator's periodic invariant checks on every node, and advances the simulation to its next
    /// stage (such as the end of fault injection) when that is due.
    pub(super) fn audit(&mut self) {
        let now = self.scheduler.now();
        self.trace.event(now, 9, 0, 0);
        for node in 0..self.nodes.len() {
            self.check_bounds(node);
            self.check_full_disk(node);
            if self.nodes[node].is_running_and_durable() {
                self.check_heaviest(node);
            }
        }
        self.advance_stage();
        self.scheduler.schedule(now.plus_ms(super::AUDIT_MS), Event::Audit);
    }

    fn check_heaviest(&mut self, node: usize) {
        let Some(replica) = &self.nodes[node].replica else { return };
        let tip = self.nodes[node].ledger.tip();
        if replica.protocol().tip().block_hash != tip {
            return self
                .report_violation("A1", format!("node {node}: machine and ledger have different tips"));
        }
        let work = self.facts.work(tip);
        let heavier = replica.protocol().complete_blocks().find(|hash| self.facts.work(*hash) > work);
        if let Some(heavier) = heavier {
            self.report_violation(
                "A1",
                format!("node {node} stays at {tip}, though it holds the heavier {heavier}"),
            );
        }
    }

    /// Counts the headers that a node must keep regardless of its limit: those of side branches with at least its
    /// tip's work. In the middle of a deep reorganisation, the tip is low and most branches are such.
    fn note_heavy_headers(&mut self, node: usize) {
        let state = &mut self.nodes[node];
        let Some(replica) = &state.replica else { return };
        let machine = replica.protocol();
        let [_, side_count, ..] = machine.sizes();
        if side_count > self.config.limits.side_headers {
            state.peak_heavy_headers = state.peak_heavy_headers.max(machine.heavy_side_headers());
        }
    }

    fn check_bounds(&mut self, node: usize) {
        self.note_heavy_headers(node);
        let Some(replica) = &self.nodes[node].replica else { return };
        let [kept, side, orphans, invalid_blocks, requested] = replica.protocol().sizes();
        let limits = &self.config.limits;
        // Surplus side branches are removed only now and then, so there may be twice as many as the limit. Branches
        // with the tip's work are exempt, and stay until the next removal after they have fallen behind.
        let side_bound = limits.side_headers * 2 + limits.requests + self.nodes[node].peak_heavy_headers;
        let bounds = [
            ("side headers", side, side_bound),
            ("headers in full", kept, side_bound + limits.recent_blocks as usize + 1),
            ("orphans", orphans, limits.orphans),
            ("condemned blocks", invalid_blocks, limits.invalid_blocks),
            ("requests", requested, limits.requests),
        ];
        if let Some((what, count, bound)) = bounds.into_iter().find(|(_, count, bound)| count > bound) {
            self.report_violation("A7", format!("node {node} keeps {count} {what}, bound {bound}"));
        }
    }

    pub(super) fn check_executed(&mut self, node: usize, hash: BlockHash) {
        match self.facts.get(hash) {
            Some(fact) if fact.valid => {}
            _ => self.report_violation("A2", format!("node {node} executed the invalid block {hash}")),
        }
        if let Some(fault) = self.facts.header_fault(hash, self.config.rules.monotonic_time) {
            self.report_violation("A2", format!("node {node} executed {hash}: {fault}"));
        }
        let settled = self.facts.height(hash).saturating_sub(self.config.rules.settled_depth);
        self.nodes[node].settled = self.nodes[node].settled.max(settled);
    }

    pub(super) fn check_rejected_block_is_invalid(&mut self, node: usize, hash: BlockHash) {
        if self.facts.get(hash).is_some_and(|fact| fact.valid) {
            self.report_violation("A2", format!("node {node} refused the valid block {hash}"));
        }
    }

    pub(super) fn check_rewound(&mut self, node: usize, before: BlockHash, to: BlockHash) {
        if !self.facts.is_ancestor_or_self(to, before) {
            return self
                .report_violation("A1", format!("node {node} rewound to {to}, which is not below {before}"));
        }
        self.note_heavy_headers(node);
        let height = self.facts.height(to);
        if height < self.nodes[node].settled {
            self.nodes[node].settled = height;
            self.nodes[node].owes_event = true;
        }
    }

    /// Records a block that a node announces. The node thereby promises that the block is durable.
    pub(super) fn record_announcement(&mut self, node: usize, message: &Message) {
        let hash = match message {
            Message::Tip { block_hash, .. } => *block_hash,
            Message::NewBlock(body) => body.hash(),
            Message::NewHeader(header) => header.hash(),
            _ => return,
        };
        let announced_work = self.nodes[node]
            .heaviest_announced
            .map_or(alloy_primitives::aliases::U512::ZERO, |heaviest| self.facts.work(heaviest));
        if self.facts.work(hash) > announced_work {
            self.nodes[node].heaviest_announced = Some(hash);
        }
    }

    /// Checks that a restarted node still has the heaviest block that it announced (A5, A10).
    pub(super) fn check_announced_block_survived(&mut self, node: usize) {
        let Some(announced) = self.nodes[node].heaviest_announced else { return };
        if announced != self.facts.genesis() && self.nodes[node].ledger.load(announced).is_none() {
            self.report_violation(
                "A5",
                format!("node {node} lost block {announced} that it had told others of"),
            );
        }
    }

    /// Checks that a restarted node still remembers the last block that it marked invalid (A10).
    pub(super) fn check_invalid_mark_survived(&mut self, node: usize) {
        let (Some(replica), Some(hash)) = (&self.nodes[node].replica, self.nodes[node].invalid_block) else {
            return;
        };
        if !replica.protocol().is_marked_invalid(hash) {
            self.report_violation("A10", format!("node {node} forgot that it had condemned block {hash}"));
        }
    }

    /// Collects the events and violations that the ledger itself reports.
    pub(super) fn collect_ledger_reports(&mut self, node: usize) {
        for name in self.nodes[node].ledger.happened() {
            self.count_coverage(name);
        }
        if let Some(complaint) = self.nodes[node].ledger.complaint() {
            self.report_violation(complaint.oracle, format!("node {node}: {}", complaint.message));
        }
    }
}

/// Checks the bound on side headers under a flood of light branches, with a limit that a short run exceeds.
#[cfg(feature = "mutants")]
pub(crate) fn light_branches_are_forgotten() -> bool {
    use crate::{Fault, ModelLedger, Options};

    let archive = crate::ledger::SharedArchive::default();
    let open = |_| ModelLedger::new(super::genesis(), archive.clone());
    let setting = super::Setting { parameters: super::parameters(), genesis: super::genesis(), open: &open };
    let options = Options { nodes: Some(2), blocks: 200, only: Some(vec![Fault::Flood]), ..Options::seed(0) };
    let mut world = World::new(&options, &setting, None);
    world.config.limits.side_headers = 32;
    world.config.limits.side_headers_per_peer = 10_000;
    for node in 0..world.nodes.len() {
        world.nodes[node].power_cut(&mut world.random);
        world.start(node);
    }
    world.run_to_end();
    world.violation.is_none()
}
