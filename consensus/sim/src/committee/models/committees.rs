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

/// The number of faults that the committees in the fault-model table are sized to tolerate. It cannot be 1,
/// because one row has one member too few, and PBFT rejects a committee of three.
pub(super) const FAULTS: usize = 2;

/// The conditions that a cell of the fault-model table adds to an ordinary simulation run.
#[derive(Debug, Clone, Copy)]
pub(in crate::committee) struct Trial {
    /// The number of honest members that stop for good when the network heals.
    pub(in crate::committee) stopped: usize,
    /// True if messages that could lead to a decision are delayed until the network heals ([`super::flp`]).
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

/// Returns the outcome that theory predicts for a cell.
///
/// # Panics
/// Panics if the cell's committee is too small for the fault model, which no cell of the table is.
pub(super) fn predicted(cell: &Cell, model: FaultModel) -> Verdict {
    let quorums = Quorums::new(cell.members, model).expect("a committee that can be");
    let borne = if model == FaultModel::Byzantine { quorums.faults } else { 0 };
    if cell.liars() > borne {
        Verdict::Unsafe
    } else if cell.members - cell.faults < quorums.quorum || cell.timing == Timing::Asynchronous {
        Verdict::NotLive
    } else {
        Verdict::Live
    }
}

/// Runs one seed with the model ledger. Also describes where the honest members' chains diverged, if they
/// did.
fn run<P: Simulated>(options: &Options, trial: Trial) -> (Report, Option<String>) {
    let mut world = World::<ModelChain<P>>::new(options);
    world.delayed = trial.delays_decisions.then(Delayed::default);
    world.trial = Some(trial);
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
