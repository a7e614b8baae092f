//! Implements mutation testing, and lists the mutants (deliberate bugs) of proof of work.
//!
//! Each mutant is enabled in turn, and seeds are run until one violates an invariant. If a mutant survives,
//! the tests do not check its rule. Ordinary runs detect most mutants. One mutant is detected by running a
//! seed twice (A11). Mutants that are out of a simulation's reach are detected by drills: short tests with a
//! fixed scenario.

use alloy_primitives::U256;
use serde::{Deserialize, Serialize};
use synod_types::mutant;

use super::pow;
use super::report::{Options, Report};
use synod_consensus_core::drills::settling;
use synod_consensus_core::pow::Work;

/// A deliberate bug, and how it is caught.
#[derive(Debug, Clone, Copy)]
pub struct Mutant {
    /// The name that identifies the mutant in `mutant!` calls.
    pub id: &'static str,
    /// A description of the bug.
    pub meaning: &'static str,
    /// The kind of test that detects the mutant.
    pub caught: Caught,
}

/// The kind of test that detects a mutant (deliberate bug).
#[derive(Debug, Clone, Copy)]
pub enum Caught {
    /// A random simulation run violates an invariant.
    Running,
    /// The bug makes the code nondeterministic, so two simulations with the same seed produce different
    /// traces (A11).
    RunTwice,
    /// A drill (a short test with a fixed scenario) finds that a rule does not hold.
    Drill {
        /// The ID of the rule that the mutant breaks, such as `POW-2`.
        rule: &'static str,
        /// The Rust path of the test function that detects the mutant.
        place: &'static str,
        /// The test function, which returns true if the rule holds.
        holds: fn() -> bool,
    },
}

pub(super) const fn caught_by_simulation(id: &'static str, meaning: &'static str) -> Mutant {
    Mutant { id, meaning, caught: Caught::Running }
}

/// Declares a mutant (deliberate bug) that the given test function detects.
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
    caught_by_simulation(
        "gen-1-send-before-persist",
        "effects leave before the records of their step are durable",
    ),
    caught_by_simulation("gen-2-forget-condemned", "condemned blocks are not written down"),
    caught_by_simulation(
        "gen-4-retry-fsync",
        "a replica goes on after a failed sync, and believes the next one",
    ),
    caught_by_simulation("gen-8-no-retransmit", "lost messages are not asked for again"),
    Mutant {
        id: "gen-11-hash-order",
        meaning: "an unordered map decides which peer is asked",
        caught: Caught::RunTwice,
    },
    caught_by_simulation("pow-2-height", "the highest chain wins, not the heaviest"),
    Mutant {
        id: "pow-u64-work",
        meaning: "work is summed in 64 bits",
        caught: Caught::Drill {
            rule: "POW-2",
            place: "synod_sim::mutants::cumulative_work_does_not_wrap",
            holds: cumulative_work_does_not_wrap,
        },
    },
    caught_by_simulation("pow-3-median-off-by-one", "a time equal to the median is accepted"),
    caught_by_simulation(
        "pow-3-time-goes-back",
        "a time before the parent's is accepted where the genesis forbids it",
    ),
    caught_by_simulation("pow-3-future-is-invalid", "a block from the future is condemned for ever"),
    caught_by_simulation("pow-4-no-clamp", "the target is not clamped to the limit"),
    caught_by!(
        "pow-5-light-branches-kept",
        "side branches with little work are kept without a limit",
        "A7",
        pow::light_branches_are_forgotten
    ),
    caught_by_simulation("pow-6-mismatch-condemns", "a wrong body condemns its header"),
    caught_by_simulation("pow-8-unbounded-orphans", "orphans are kept without a limit"),
    caught_by_simulation("pow-9-rewind-too-little", "a rewind stops one block early"),
    caught_by_simulation("pow-11-stale-template", "the miner keeps its template when the tip changes"),
    caught_by_simulation("pow-14-silent-reversal", "settled blocks are undone without an event"),
    caught_by!(
        "pow-20-settles-alone",
        "an isolated miner settles its own blocks",
        "POW-20",
        settling::blocks_mined_in_isolation_settle_only_after_it
    ),
    caught_by!(
        "pow-20-hold-outlives-its-blocks",
        "blocks that replace held ones count as settled",
        "POW-20",
        settling::a_reorganisation_lowers_the_held_heights
    ),
    caught_by_simulation("sto-1-ack-before-sync", "a block counts as executed before its sync"),
];

/// The result of trying to detect one mutant (deliberate bug).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MutantOutcome {
    /// The mutant's name.
    pub mutant: String,
    /// A description of the bug.
    pub meaning: String,
    /// The invariant that detected the mutant, or `None` if the mutant survived.
    pub oracle: Option<String>,
    /// The number of seeds that were run, which is 0 if a fixed test is used instead.
    pub seeds: u64,
    /// The command or test function that reproduces the detection.
    pub shown_by: Option<String>,
}

/// Tries to detect a mutant (deliberate bug). Runs its dedicated test if it has one. Otherwise simulates
/// seeds 0, 1, 2, … with the options in `template`, until an invariant fails or `keep_running` returns false.
pub fn hunt(
    prey: &Mutant,
    template: &Options,
    run: &dyn Fn(&Options) -> Report,
    mut keep_running: impl FnMut(u64) -> bool,
) -> MutantOutcome {
    let mut outcome = MutantOutcome {
        mutant: prey.id.to_owned(),
        meaning: prey.meaning.to_owned(),
        oracle: None,
        seeds: 0,
        shown_by: None,
    };
    if let Caught::Drill { rule, place, holds } = prey.caught {
        let is_caught = holds() && !mutant::with(prey.id, holds);
        outcome.oracle = is_caught.then(|| rule.to_owned());
        outcome.shown_by = is_caught.then(|| format!("the drill {place}"));
        return outcome;
    }
    while outcome.oracle.is_none() && keep_running(outcome.seeds) {
        let options = Options { seed: outcome.seeds, mutant: Some(prey.id.to_owned()), ..template.clone() };
        outcome.seeds += 1;
        let report = mutant::with(prey.id, || run(&options));
        let is_other = || {
            matches!(prey.caught, Caught::RunTwice)
                && mutant::with(prey.id, || run(&options)).trace_hash != report.trace_hash
        };
        outcome.oracle = match &report.violation {
            Some(violation) => Some(violation.oracle.clone()),
            None => is_other().then(|| "A11".to_owned()),
        };
        let twice = if matches!(prey.caught, Caught::RunTwice) { ", twice" } else { "" };
        outcome.shown_by = outcome.oracle.is_some().then(|| format!("{}{twice}", report.command));
    }
    outcome
}

/// Checks that a chain's cumulative proof of work does not wrap around at 64 bits.
fn cumulative_work_does_not_wrap() -> bool {
    let much = Work(U256::from(u64::MAX));
    much.plus(Work(U256::from(1))) > much
}
