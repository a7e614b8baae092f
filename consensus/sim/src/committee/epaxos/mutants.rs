//! Lists the mutants (deliberate bugs) of EPaxos, of the shared committee code, and of the replica around it.

use crate::committee::stress;
use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use synod_consensus_core::drills::epaxos;

/// All mutants (deliberate bugs) that the EPaxos tests must detect.
pub const MUTANTS: &[Mutant] = &[
    caught_by_simulation(
        "gen-1-send-before-persist",
        "effects leave before the records of their step are durable",
    ),
    caught_by_simulation(
        "gen-4-retry-fsync",
        "a replica goes on after a failed sync, and believes the next one",
    ),
    caught_by_simulation("gen-8-no-retransmit", "what gets lost is not said again"),
    caught_by_simulation("certified-not-fetched", "certified blocks that do not come are not fetched"),
    caught_by_simulation("epx-5-forget-instance", "instances are not written down"),
    caught_by_simulation(
        "epx-33-executed-seals-are-left-out",
        "a new seal does not depend on seals that were executed",
    ),
    caught_by!(
        "epx-5-one-ballot",
        "a promise raises the ballot of what was accepted",
        "EPX-5",
        epaxos::a_recovery_promise_keeps_the_accepted_ballot
    ),
    caught_by!(
        "epx-5-initial-changes",
        "what a later ballot accepts counts as the coordinator's proposal",
        "EPX-5",
        epaxos::an_accept_does_not_overwrite_the_initial_proposal
    ),
    caught_by!(
        "epx-6-classic-quorum",
        "a quorum commits at once",
        "EPX-6",
        epaxos::a_classic_quorum_cannot_commit_on_the_fast_path
    ),
    caught_by!(
        "epx-6-replies-agree",
        "answers are compared with each other, not with the proposal",
        "EPX-6",
        epaxos::the_fast_path_requires_responses_that_match_the_proposal
    ),
    caught_by!(
        "epx-11-sealed-is-unknown",
        "an instance that a cut covers counts as unknown",
        "EPX-11",
        epaxos::a_garbage_collected_instance_is_not_reported_as_unknown
    ),
    caught_by!(
        "epx-20-adopt-what-is-known-here",
        "a recovery takes over dependencies that one member added",
        "EPX-20",
        epaxos::recovery_does_not_adopt_a_value_with_changed_dependencies
    ),
    caught_by!(
        "epx-20-coordinator-does-not-count",
        "a recovery does not see that the coordinator reports",
        "EPX-20",
        epaxos::a_pre_accepted_coordinator_rules_out_a_fast_commit
    ),
    caught_by!(
        "epx-32-open-cut",
        "a cut covers what depends on instances above it",
        "EPX-32",
        epaxos::a_cut_includes_the_dependencies_of_its_instances
    ),
    caught_by!(
        "epx-36-without-quorum",
        "a member without a quorum begins instances",
        "EPX-36",
        stress::one_member_with_a_quorum_is_enough
    ),
];
