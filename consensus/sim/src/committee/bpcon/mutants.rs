//! Deliberate bugs in BPCon, and in the replica around it.
//!
//! Drills catch those that only cost time in a run, or need a rare sequence of events.

use crate::mutants::{Caught, Mutant, running};
use synod_consensus_core::drills::bpcon as drills;

/// A deliberate bug that the drill of this name catches.
macro_rules! drilled {
    ($id:literal, $meaning:literal, $rule:literal, $drill:ident) => {
        Mutant {
            id: $id,
            meaning: $meaning,
            caught: Caught::Drill {
                rule: $rule,
                place: concat!("synod_consensus::drills::bpcon::", stringify!($drill)),
                holds: drills::$drill,
            },
        }
    };
}

/// All of them.
pub const MUTANTS: &[Mutant] = &[
    running("gen-1-send-before-persist", "effects leave before the records of their step are durable"),
    running("gen-4-retry-fsync", "a replica goes on after a failed sync, and believes the next one"),
    drilled!("gen-7-duplicate-signer", "one signer fills a proof", "GEN-7", one_signer_proves_nothing),
    drilled!(
        "gen-8-no-retransmit",
        "what gets lost is not said again",
        "GEN-8",
        what_is_pending_is_said_again
    ),
    running("certified-not-fetched", "certified blocks that do not come are not fetched"),
    drilled!("pbft-1-quorum-2f+1", "a quorum is 2f + 1 also among six", "BPX-2", proofs_of_six_need_four),
    drilled!(
        "bpx-1-echo-all",
        "a second proposal for a ballot and slot is echoed, too",
        "BPX-1",
        one_echo_for_each_slot
    ),
    drilled!("bpx-1-no-body", "a digest gets an echo without its body", "BPX-1", echoes_stand_on_bodies),
    running("bpx-1-forget-echo", "echoes are not written down"),
    drilled!(
        "bpx-2-unproven",
        "members accept without looking at the proof",
        "BPX-2",
        nothing_is_accepted_without_proof
    ),
    running("bpx-3-forget-accepted", "what a member accepted is not written down"),
    drilled!("bpx-3-few", "f + 1 acceptances decide", "BPX-3", f_plus_one_decide_nothing),
    drilled!(
        "bpx-3-untold",
        "the primary keeps the commit certificate",
        "BPX-3",
        the_primary_tells_what_is_decided
    ),
    running("bpx-4-carry-nothing", "promises do not say what their members accepted"),
    drilled!(
        "bpx-4-not-forced",
        "a new primary proposes what it likes",
        "BPX-4",
        a_new_primary_cannot_choose
    ),
    drilled!("pbft-8-lower-view", "the proof of the lowest ballot wins", "BPX-4", the_highest_ballot_wins),
    drilled!(
        "bpx-4-unsigned",
        "promises are believed without their signatures",
        "BPX-4",
        promises_are_signed
    ),
    drilled!(
        "bpx-4-no-anchor",
        "votes lie outside the window of the certificate that a start finds",
        "BPX-4",
        a_lost_certificate_loses_no_vote
    ),
    drilled!(
        "bpx-5-unchecked",
        "proofs in promises are not checked",
        "BPX-5",
        forged_proofs_are_not_carried_over
    ),
    drilled!(
        "bpx-6-between-ballots",
        "votes go on after a ballot was left",
        "BPX-6",
        nobody_votes_between_ballots
    ),
    running("bpx-6-forget-promise", "that a ballot was left is not written down"),
    drilled!(
        "bpx-6-forget-begun",
        "that a ballot began is not written down",
        "BPX-6",
        a_restart_knows_the_ballot
    ),
    drilled!(
        "bpx-7-trust-the-primary",
        "members wait for a primary that keeps certificates back",
        "BPX-7",
        a_silent_collector_is_passed_over
    ),
    drilled!("bpx-7-join-off", "f + 1 members take nobody along", "BPX-7", f_plus_one_take_one_along),
    drilled!(
        "bpx-7-eager-timer",
        "a ballot's timer starts before a quorum wants it",
        "BPX-7",
        a_lone_wish_goes_no_further
    ),
    drilled!(
        "bpx-7-show-nothing",
        "whoever is in a lower ballot is not helped",
        "BPX-7",
        whoever_is_behind_is_shown_the_ballot
    ),
    drilled!(
        "pbft-24-content",
        "members wait for ever for the certificate of a block that they executed",
        "PBFT-24",
        a_ballot_without_certificates_is_left
    ),
    drilled!(
        "bpx-4-restart-skips",
        "after a restart, a primary skips slots of earlier ballots",
        "BPX-4",
        a_restart_leaves_no_gap
    ),
];
