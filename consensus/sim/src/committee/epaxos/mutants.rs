//! Deliberate bugs in EPaxos, in the parts that it shares with other committees, and in the replica around
//! it.

use crate::committee::strain;
use crate::mutants::{Caught, Mutant, caught_by, running};
use synod_consensus_core::drills::epaxos as drills;

/// A deliberate bug that the drill of this name catches.
macro_rules! drilled {
    ($id:literal, $meaning:literal, $rule:literal, $drill:ident) => {
        Mutant {
            id: $id,
            meaning: $meaning,
            caught: Caught::Drill {
                rule: $rule,
                place: concat!("synod_consensus::drills::epaxos::", stringify!($drill)),
                holds: drills::$drill,
            },
        }
    };
}

/// All of them.
pub const MUTANTS: &[Mutant] = &[
    running("gen-1-send-before-persist", "effects leave before the records of their step are durable"),
    running("gen-4-retry-fsync", "a replica goes on after a failed sync, and believes the next one"),
    running("gen-8-no-retransmit", "what gets lost is not said again"),
    running("certified-not-fetched", "certified blocks that do not come are not fetched"),
    running("epx-5-forget-instance", "instances are not written down"),
    running("epx-33-executed-seals-are-left-out", "a new seal does not depend on seals that were executed"),
    drilled!(
        "epx-5-one-ballot",
        "a promise raises the ballot of what was accepted",
        "EPX-5",
        what_was_accepted_keeps_its_ballot
    ),
    drilled!(
        "epx-5-initial-changes",
        "what a later ballot accepts counts as the coordinator's proposal",
        "EPX-5",
        what_was_proposed_stays
    ),
    drilled!("epx-6-classic-quorum", "a quorum commits at once", "EPX-6", a_quorum_does_not_commit_at_once),
    drilled!(
        "epx-6-replies-agree",
        "answers are compared with each other, not with the proposal",
        "EPX-6",
        answers_are_compared_with_the_proposal
    ),
    drilled!(
        "epx-11-sealed-is-unknown",
        "an instance that a cut covers counts as unknown",
        "EPX-11",
        a_covered_instance_is_not_unknown
    ),
    drilled!(
        "epx-20-adopt-what-is-known-here",
        "a recovery takes over dependencies that one member added",
        "EPX-20",
        what_one_member_added_is_not_adopted
    ),
    drilled!(
        "epx-20-coordinator-does-not-count",
        "a recovery does not see that the coordinator reports",
        "EPX-20",
        a_coordinator_that_reports_did_not_commit
    ),
    drilled!(
        "epx-32-open-cut",
        "a cut covers what depends on instances above it",
        "EPX-32",
        a_cut_depends_on_nothing_above_it
    ),
    caught_by!(
        "epx-36-without-quorum",
        "a member without a quorum begins instances",
        "EPX-36",
        strain::one_member_with_a_quorum_is_enough
    ),
];
