//! Proof of work in the table of models.
//!
//! It has no quorum: its bound is a share of the hash power. Here all miners have the same power, so that the
//! share is a number of miners. It never decides for good either. So a block counts as decided once it is *settled*,
//! with 100 blocks on top, and "safe" means that no two honest nodes ever settle different blocks at one height.
//! Even then a minority of liars can be lucky, but the chance falls with every block on top.
//!
//! `sim/pow/trial.rs` runs the cells.

use super::{Cell, Entry, Row, Trial, Verdict};
use crate::pow;
use crate::report::{Options, Report, Subject, Timing};
use synod_consensus_core::committee::FaultModel;

pub(super) const ENTRY: Entry =
    Entry { name: "pow", subject: Subject::Pow, committee: None, events: pow::EVENTS, run };

/// The faults at the bound and one more, of both kinds.
pub(super) const ROWS: [Row; 5] = [
    (3, 2, FaultModel::Crash),
    (3, 3, FaultModel::Crash),
    (3, 1, FaultModel::Byzantine),
    (3, 2, FaultModel::Byzantine),
    // One miner fewer: the liars have exactly half of the hash power.
    (2, 1, FaultModel::Byzantine),
];

/// The verdict of theory.
pub(super) fn predicted(cell: &Cell) -> Verdict {
    if cell.timing != Timing::Synchronous {
        // Two halves of the network may hear of each other's blocks only after they have settled their own. For that
        // nobody has to fail. It takes no more than a delay that is longer than settling, so a bound that
        // nobody knows does not help, nor one that holds too late (Pass, Seeman and Shelat 2017).
        Verdict::Unsafe
    } else if 2 * cell.liars() >= cell.members {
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

fn run(options: &Options, trial: Trial) -> (Report, Option<String>) {
    pow::trial::run(options, trial.stopped)
}
