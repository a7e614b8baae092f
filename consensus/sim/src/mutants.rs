//! The table of mutants (deliberate bugs). Each is switched on, and seeds are run until one breaks a rule. If
//! a mutant survives, the tests do not check its rule.
//!
//! Ordinary runs catch most of them. One is found by running a seed twice (A11). Drills catch those that
//! would need a larger network than a run can have: short tests that call the one function.

use alloy_primitives::U256;
use serde::{Deserialize, Serialize};
use synod_types::mutant;

use super::report::{Options, Report};
use synod_consensus_core::pow::Work;

/// A deliberate bug, and how it is caught.
#[derive(Debug, Clone, Copy)]
pub struct Mutant {
    /// Its name in the code.
    pub id: &'static str,
    /// A description of the bug.
    pub meaning: &'static str,
    /// How it is caught.
    pub caught: Caught,
}

/// How a mutant is caught.
#[derive(Debug, Clone, Copy)]
pub enum Caught {
    /// A run breaks a rule.
    Running,
    /// A seed that is run twice gives two different runs (A11).
    RunTwice,
    /// A drill, a short test of one function, finds that the rule does not hold.
    Drill {
        /// The rule's number.
        rule: &'static str,
        /// The path of the drill.
        place: &'static str,
        /// Whether the rule holds.
        holds: fn() -> bool,
    },
}

pub(super) const fn running(id: &'static str, meaning: &'static str) -> Mutant {
    Mutant { id, meaning, caught: Caught::Running }
}

/// A deliberate bug that this function catches.
macro_rules! caught_by {
    ($id:literal, $meaning:literal, $rule:literal, $holds:path) => {
        Mutant {
            id: $id,
            meaning: $meaning,
            caught: Caught::Drill { rule: $rule, place: stringify!($holds), holds: $holds },
        }
    };
}
pub(crate) use caught_by;

/// The deliberate bugs in proof of work, and in the replica around it.
pub const MUTANTS: &[Mutant] = &[
    running("gen-1-send-before-persist", "effects leave before the records of their step are durable"),
    running("gen-2-forget-condemned", "condemned blocks are not written down"),
    running("gen-4-retry-fsync", "a replica goes on after a failed sync, and believes the next one"),
    running("gen-8-no-retransmit", "lost messages are not asked for again"),
    Mutant {
        id: "gen-11-hash-order",
        meaning: "an unordered map decides which peer is asked",
        caught: Caught::RunTwice,
    },
    running("pow-2-height", "the highest chain wins, not the heaviest"),
    Mutant {
        id: "pow-u64-work",
        meaning: "work is summed in 64 bits",
        caught: Caught::Drill {
            rule: "POW-2",
            place: "synod_consensus::sim::mutants::more_work_is_more",
            holds: more_work_is_more,
        },
    },
    running("pow-3-median-off-by-one", "a time equal to the median is accepted"),
    running("pow-3-time-goes-back", "a time before the parent's is accepted where the genesis forbids it"),
    running("pow-3-future-is-invalid", "a block from the future is condemned for ever"),
    running("pow-4-no-clamp", "the target is not clamped to the limit"),
    running("pow-6-mismatch-condemns", "a wrong body condemns its header"),
    running("pow-8-unbounded-orphans", "orphans are kept without a limit"),
    running("pow-9-rewind-too-little", "a rewind stops one block early"),
    running("pow-11-stale-template", "the miner keeps its template when the tip changes"),
    running("pow-14-silent-reversal", "settled blocks are undone without an event"),
    running("sto-1-ack-before-sync", "a block counts as executed before its sync"),
];

/// The result for one mutant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fate {
    /// Its id.
    pub mutant: String,
    /// A description of the bug.
    pub meaning: String,
    /// The rule that caught it; `None` if it survived.
    pub oracle: Option<String>,
    /// The number of seeds that it took; 0 for a drill.
    pub seeds: u64,
    /// How to reproduce it: a command, or the drill.
    pub shown_by: Option<String>,
}

/// Runs seeds from 0 on, with the options of `template`, until one catches the mutant or `goes_on` returns
/// false.
pub fn hunt(
    prey: &Mutant,
    template: &Options,
    run: &dyn Fn(&Options) -> Report,
    mut goes_on: impl FnMut(u64) -> bool,
) -> Fate {
    let mut fate = Fate {
        mutant: prey.id.to_owned(),
        meaning: prey.meaning.to_owned(),
        oracle: None,
        seeds: 0,
        shown_by: None,
    };
    if let Caught::Drill { rule, place, holds } = prey.caught {
        let is_caught = holds() && !mutant::with(prey.id, holds);
        fate.oracle = is_caught.then(|| rule.to_owned());
        fate.shown_by = is_caught.then(|| format!("the drill {place}"));
        return fate;
    }
    while fate.oracle.is_none() && goes_on(fate.seeds) {
        let options = Options { seed: fate.seeds, mutant: Some(prey.id.to_owned()), ..template.clone() };
        fate.seeds += 1;
        let report = mutant::with(prey.id, || run(&options));
        let is_other = || {
            matches!(prey.caught, Caught::RunTwice)
                && mutant::with(prey.id, || run(&options)).trace_hash != report.trace_hash
        };
        fate.oracle = match &report.violation {
            Some(violation) => Some(violation.oracle.clone()),
            None => is_other().then(|| "A11".to_owned()),
        };
        let twice = if matches!(prey.caught, Caught::RunTwice) { ", twice" } else { "" };
        fate.shown_by = fate.oracle.is_some().then(|| format!("{}{twice}", report.command));
    }
    fate
}

/// Work above 64 bits must still count as more.
fn more_work_is_more() -> bool {
    let much = Work(U256::from(u64::MAX));
    much.plus(Work(U256::from(1))) > much
}
