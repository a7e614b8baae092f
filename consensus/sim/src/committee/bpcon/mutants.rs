//! Lists the mutants (deliberate bugs) of BPCon and of the replica around it.
//!
//! Mutants that only slow a simulation down, or that need a rare sequence of events, are detected by drills
//! (fixed scenarios).

use crate::mutants::{Caught, Mutant, caught_by, running};
use synod_consensus_core::drills::bpcon;

/// All mutants (deliberate bugs) that the BPCon tests must detect.
pub const MUTANTS: &[Mutant] = &[
    running("gen-1-send-before-persist", "effects leave before the records of their step are durable"),
    running("gen-4-retry-fsync", "a replica goes on after a failed sync, and believes the next one"),
    caught_by!(
        "gen-7-duplicate-signer",
        "one signer fills a proof",
        "GEN-7",
        bpcon::one_signer_proves_nothing
    ),
    caught_by!(
        "gen-8-no-retransmit",
        "what gets lost is not said again",
        "GEN-8",
        bpcon::what_is_pending_is_said_again
    ),
    running("certified-not-fetched", "certified blocks that do not come are not fetched"),
    caught_by!(
        "pbft-1-quorum-2f+1",
        "a quorum is 2f + 1 also among six",
        "BPX-2",
        bpcon::proofs_of_six_need_four
    ),
    caught_by!(
        "bpx-1-echo-all",
        "a second proposal for a ballot and slot is echoed, too",
        "BPX-1",
        bpcon::one_echo_for_each_slot
    ),
    caught_by!(
        "bpx-1-no-body",
        "a digest gets an echo without its body",
        "BPX-1",
        bpcon::echoes_stand_on_bodies
    ),
    running("bpx-1-forget-echo", "echoes are not written down"),
    caught_by!(
        "bpx-2-unproven",
        "members accept without looking at the proof",
        "BPX-2",
        bpcon::nothing_is_accepted_without_proof
    ),
    running("bpx-3-forget-accepted", "what a member accepted is not written down"),
    caught_by!("bpx-3-few", "f + 1 acceptances decide", "BPX-3", bpcon::f_plus_one_decide_nothing),
    caught_by!(
        "bpx-3-untold",
        "the primary keeps the commit certificate",
        "BPX-3",
        bpcon::the_primary_tells_what_is_decided
    ),
    running("bpx-4-carry-nothing", "promises do not say what their members accepted"),
    caught_by!(
        "bpx-4-not-forced",
        "a new primary proposes what it likes",
        "BPX-4",
        bpcon::a_new_primary_cannot_choose
    ),
    caught_by!(
        "pbft-8-lower-view",
        "the proof of the lowest ballot wins",
        "BPX-4",
        bpcon::the_highest_ballot_wins
    ),
    caught_by!(
        "bpx-4-unsigned",
        "promises are believed without their signatures",
        "BPX-4",
        bpcon::promises_are_signed
    ),
    caught_by!(
        "bpx-4-no-anchor",
        "votes lie outside the window of the certificate that a start finds",
        "BPX-4",
        bpcon::a_lost_certificate_loses_no_vote
    ),
    caught_by!(
        "bpx-5-unchecked",
        "proofs in promises are not checked",
        "BPX-5",
        bpcon::forged_proofs_are_not_carried_over
    ),
    caught_by!(
        "bpx-6-between-ballots",
        "votes go on after a ballot was left",
        "BPX-6",
        bpcon::nobody_votes_between_ballots
    ),
    running("bpx-6-forget-promise", "that a ballot was left is not written down"),
    caught_by!(
        "bpx-6-forget-begun",
        "that a ballot began is not written down",
        "BPX-6",
        bpcon::a_restart_knows_the_ballot
    ),
    caught_by!(
        "bpx-7-trust-the-primary",
        "members wait for a primary that keeps certificates back",
        "BPX-7",
        bpcon::a_silent_collector_is_passed_over
    ),
    caught_by!(
        "bpx-7-join-off",
        "f + 1 members take nobody along",
        "BPX-7",
        bpcon::f_plus_one_take_one_along
    ),
    caught_by!(
        "bpx-7-eager-timer",
        "a ballot's timer starts before a quorum wants it",
        "BPX-7",
        bpcon::a_lone_wish_goes_no_further
    ),
    caught_by!(
        "bpx-7-show-nothing",
        "whoever is in a lower ballot is not helped",
        "BPX-7",
        bpcon::whoever_is_behind_is_shown_the_ballot
    ),
    caught_by!(
        "pbft-24-content",
        "members wait for ever for the certificate of a block that they executed",
        "PBFT-24",
        bpcon::a_ballot_without_certificates_is_left
    ),
    caught_by!(
        "bpx-4-restart-skips",
        "after a restart, a primary skips slots of earlier ballots",
        "BPX-4",
        bpcon::a_restart_leaves_no_gap
    ),
];
