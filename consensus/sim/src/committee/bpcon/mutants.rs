//! Lists the mutants (deliberate bugs) of BPCon and of the replica around it.
//!
//! Mutants that only slow a simulation down, or that need a rare sequence of events, are detected by drills
//! (fixed scenarios).

use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use synod_consensus_core::drills::bpcon;

/// All mutants (deliberate bugs) that the BPCon tests must detect.
pub const MUTANTS: &[Mutant] = &[
    caught_by_simulation(
        "gen-1-send-before-persist",
        "effects leave before the records of their step are durable",
    ),
    caught_by_simulation(
        "gen-4-retry-fsync",
        "a replica goes on after a failed sync, and believes the next one",
    ),
    caught_by!(
        "gen-7-duplicate-signer",
        "one signer fills a proof",
        "GEN-7",
        bpcon::a_repeated_echo_counts_only_once
    ),
    caught_by!(
        "gen-8-no-retransmit",
        "what gets lost is not said again",
        "GEN-8",
        bpcon::an_unacknowledged_vote_is_retransmitted
    ),
    caught_by_simulation("certified-not-fetched", "certified blocks that do not come are not fetched"),
    caught_by!(
        "pbft-1-quorum-2f+1",
        "a quorum is 2f + 1 also among six",
        "BPX-2",
        bpcon::three_echoes_are_not_a_quorum_of_six_members
    ),
    caught_by!(
        "bpx-1-echo-all",
        "a second proposal for a ballot and slot is echoed, too",
        "BPX-1",
        bpcon::a_member_echoes_only_one_proposal_per_slot
    ),
    caught_by!(
        "bpx-1-no-body",
        "a digest gets an echo without its body",
        "BPX-1",
        bpcon::a_proposal_without_its_payload_is_not_echoed
    ),
    caught_by_simulation("bpx-1-forget-echo", "echoes are not written down"),
    caught_by!(
        "bpx-2-unproven",
        "members accept without looking at the proof",
        "BPX-2",
        bpcon::a_prepare_without_a_quorum_of_echoes_is_rejected
    ),
    caught_by_simulation("bpx-3-forget-accepted", "what a member accepted is not written down"),
    caught_by!(
        "bpx-3-few",
        "f + 1 acceptances decide",
        "BPX-3",
        bpcon::f_plus_one_acceptances_do_not_decide_a_slot
    ),
    caught_by!(
        "bpx-3-untold",
        "the primary keeps the commit certificate",
        "BPX-3",
        bpcon::the_primary_sends_the_commit_certificate
    ),
    caught_by_simulation("bpx-4-carry-nothing", "promises do not say what their members accepted"),
    caught_by!(
        "bpx-4-not-forced",
        "a new primary proposes what it likes",
        "BPX-4",
        bpcon::a_new_ballot_that_drops_an_accepted_value_is_rejected
    ),
    caught_by!(
        "pbft-8-lower-view",
        "the proof of the lowest ballot wins",
        "BPX-4",
        bpcon::a_new_leader_proposes_the_value_of_the_highest_ballot
    ),
    caught_by!(
        "bpx-4-unsigned",
        "promises are believed without their signatures",
        "BPX-4",
        bpcon::a_promise_with_the_wrong_signer_is_rejected
    ),
    caught_by!(
        "bpx-4-no-anchor",
        "votes lie outside the window of the certificate that a start finds",
        "BPX-4",
        bpcon::votes_survive_a_restart_that_loses_the_newest_certificate
    ),
    caught_by!(
        "bpx-5-unchecked",
        "proofs in promises are not checked",
        "BPX-5",
        bpcon::a_promise_with_too_few_echoes_is_rejected
    ),
    caught_by!(
        "bpx-6-between-ballots",
        "votes go on after a ballot was left",
        "BPX-6",
        bpcon::a_member_does_not_vote_during_a_ballot_change
    ),
    caught_by_simulation("bpx-6-forget-promise", "that a ballot was left is not written down"),
    caught_by!(
        "bpx-6-forget-begun",
        "that a ballot began is not written down",
        "BPX-6",
        bpcon::the_current_ballot_survives_a_restart
    ),
    caught_by!(
        "bpx-7-trust-the-primary",
        "members wait for a primary that keeps certificates back",
        "BPX-7",
        bpcon::votes_are_broadcast_if_the_primary_withholds_the_certificate
    ),
    caught_by!(
        "bpx-7-join-off",
        "f + 1 members take nobody along",
        "BPX-7",
        bpcon::a_member_joins_a_ballot_change_requested_by_f_plus_one
    ),
    caught_by!(
        "bpx-7-eager-timer",
        "a ballot's timer starts before a quorum wants it",
        "BPX-7",
        bpcon::a_member_alone_in_a_ballot_change_waits_for_a_quorum
    ),
    caught_by!(
        "bpx-7-show-nothing",
        "whoever is in a lower ballot is not helped",
        "BPX-7",
        bpcon::a_member_in_an_old_ballot_is_sent_the_new_ballot
    ),
    caught_by!(
        "pbft-24-content",
        "members wait for ever for the certificate of a block that they executed",
        "PBFT-24",
        bpcon::a_missing_finality_certificate_triggers_a_ballot_change
    ),
    caught_by!(
        "bpx-4-restart-skips",
        "after a restart, a primary skips slots of earlier ballots",
        "BPX-4",
        bpcon::a_restarted_primary_proposes_in_the_first_free_slot
    ),
];
