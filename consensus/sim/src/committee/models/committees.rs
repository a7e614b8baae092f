//! Defines the committee protocols' rows in the fault-model table: their faults, the outcome that theory
//! predicts, and how each cell is run.

use std::collections::BTreeSet;

use super::flp::Delayed;
use super::{Cell, Entry, Row, Verdict};
use crate::committee::application::{Chain, Node as _};
use crate::committee::model::ModelChain;
use crate::committee::ordering::Simulated;
use crate::committee::{EVENTS, World};
use crate::report::{Options, Report, Timing};
use synod_consensus_core::committee::{FaultModel, Quorums};

/// The number of faults, f, that the committees in the fault-model table are sized to tolerate. It cannot be
/// 1: the table also tests a committee of only 3f members, and PBFT refuses to run with three.
pub(super) const FAULTS: usize = 2;

/// The extra conditions under which a simulation tests one combination of protocol, faults and network
/// timing.
#[derive(Debug, Clone, Copy)]
pub(in crate::committee) struct CellConditions {
    /// The number of honest members that crash permanently when the temporary faults end.
    pub(in crate::committee) stopped: usize,
    /// True if an adversarial scheduler holds back every message that could lead to a decision, until fault
    /// injection ends ([`super::flp`]).
    pub(super) delays_decisions: bool,
}

pub(super) const fn entry<P: Simulated>() -> Entry {
    Entry { name: P::NAME, subject: P::SUBJECT, committee: Some(P::MODEL), events: EVENTS, run: run::<P> }
}

/// Returns the table rows for a committee: f and f + 1 crash faults, f and f + 1 Byzantine faults, and f
/// faults with one member too few.
pub(super) fn rows(model: FaultModel) -> [Row; 5] {
    let least = model.least_members(FAULTS);
    [
        (least, FAULTS, FaultModel::Crash),
        (least, FAULTS + 1, FaultModel::Crash),
        (least, FAULTS, FaultModel::Byzantine),
        (least, FAULTS + 1, FaultModel::Byzantine),
        // One member fewer, under the faults that the protocol is made for.
        (least - 1, FAULTS, model),
    ]
}

/// Returns whether theory predicts that the protocol is safe and live under the faults and network timing in
/// `cell`.
///
/// # Panics
/// Panics if the committee is too small for the protocol to run at all. No case in the fault-model table is
/// that small.
pub(super) fn predicted(cell: &Cell, model: FaultModel) -> Verdict {
    let quorums = Quorums::new(cell.members, model).expect("a committee that can be");
    let borne = if model == FaultModel::Byzantine { quorums.faults } else { 0 };
    if cell.byzantine_count() > borne {
        Verdict::Unsafe
    } else if cell.members - cell.faults < quorums.quorum || cell.timing == Timing::Asynchronous {
        Verdict::NotLive
    } else {
        Verdict::Live
    }
}

/// Runs one seed with the model ledger. Also describes where the honest members' chains diverged, if they
/// did.
fn run<P: Simulated>(options: &Options, conditions: CellConditions) -> (Report, Option<String>) {
    let mut world = World::<ModelChain<P>>::new(options);
    world.delayed = conditions.delays_decisions.then(Delayed::default);
    world.table_cell = Some(conditions);
    world.run_to_end();
    let split =
        world.split().map(|height| format!("honest members have different blocks at height {height}"));
    (world.report(options), split)
}

impl<C: Chain> World<C> {
    /// Returns the lowest height at which two honest members have different blocks.
    pub(in crate::committee) fn split(&self) -> Option<u64> {
        let honest = || self.processes.iter().filter(|process| process.is_honest()).map(|it| &it.node);
        let highest = honest().map(|node| node.length()).max().unwrap_or(0);
        (1..=highest).find(|height| {
            let blocks: BTreeSet<_> = honest().filter_map(|node| node.hash_at(*height)).collect();
            blocks.len() > 1
        })
    }
}
