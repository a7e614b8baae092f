//! Defines proof of work's rows in the fault-model table.
//!
//! Proof of work has no quorum, and its fault bound is a share of the hash rate. Here all miners have the
//! same hash rate, so the share is a number of miners. Proof of work also has no finality. A block therefore
//! counts as decided once it is *settled*, with 100 blocks on top, and "safe" means that no two honest nodes
//! ever settle different blocks at the same height. A Byzantine minority can still be lucky, but the
//! probability falls with every block on top.
//!
//! `consensus/sim/src/pow/fault_model_cells.rs` runs the cells.

use super::{Cell, CellConditions, Entry, Row, Verdict};
use crate::pow;
use crate::report::{Options, Report, Subject, Timing};
use synod_consensus_core::committee::FaultModel;

pub(super) const ENTRY: Entry =
    Entry { name: "pow", subject: Subject::Pow, committee: None, events: pow::EVENTS, run };

/// The table rows for proof of work: crash faults and Byzantine faults, each at and just beyond the tolerated
/// number.
pub(super) const ROWS: [Row; 5] = [
    (3, 2, FaultModel::Crash),
    (3, 3, FaultModel::Crash),
    (3, 1, FaultModel::Byzantine),
    (3, 2, FaultModel::Byzantine),
    // With one miner fewer, the Byzantine miner has exactly half of the hash rate.
    (2, 1, FaultModel::Byzantine),
];

/// Returns whether theory predicts that proof of work is safe and live under the faults and network timing in
/// `cell`.
pub(super) fn predicted(cell: &Cell) -> Verdict {
    if cell.timing != Timing::Synchronous {
        // Two halves of the network may learn of each other's blocks only after they have settled their own.
        // This needs no faulty node, only a delay longer than the settlement time. An unknown delay bound, or
        // one that holds only eventually, therefore does not help (Pass, Seeman and Shelat 2017).
        Verdict::Unsafe
    } else if 2 * cell.byzantine_count() >= cell.members {
        // With half of the hash power or more, a secret branch overtakes the public one sooner or later, however
        // deep the fork is (Nakamoto 2008).
        Verdict::Unsafe
    } else if cell.faults == cell.members {
        // Nobody is left to find a block.
        Verdict::NotLive
    } else {
        // The honest majority's branch grows faster than any other (Garay, Kiayias and Leonardos 2015). A single
        // miner is enough to go on: the difficulty falls until it finds blocks at the usual pace.
        Verdict::Live
    }
}

fn run(options: &Options, conditions: CellConditions) -> (Report, Option<String>) {
    pow::fault_model_cells::run(options, conditions.stopped)
}
