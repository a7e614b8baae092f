//! Lists the mutants (deliberate bugs) of PBFT, of the shared committee code, and of the replica around them.
//!
//! Random simulations detect many of them. Mutants that only slow a simulation down, or that need a rare
//! sequence of events, are detected by drills (fixed scenarios).

use crate::committee::stress;
use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use synod_consensus_core::drills::pbft;
use synod_consensus_core::drills::timing;
use synod_consensus_core::pbft::Pbft;

/// All mutants (deliberate bugs) that the PBFT tests must detect.
pub const MUTANTS: &[Mutant] = &[
    caught_by_simulation(
        "gen-1-send-before-persist",
        "effects leave before the records of their step are durable",
    ),
    caught_by_simulation("gen-2-forget-prepared", "prepared certificates are not written down"),
    caught_by_simulation("gen-2-forget-left", "leaving a view is not written down"),
    caught_by!(
        "gen-2-forget-begun",
        "the start of a view is not written down",
        "GEN-2",
        pbft::the_current_view_survives_a_restart
    ),
    caught_by_simulation(
        "gen-4-retry-fsync",
        "a replica goes on after a failed sync, and believes the next one",
    ),
    caught_by_simulation("gen-7-other-ballot", "prepares of other views and digests are counted"),
    caught_by!(
        "gen-7-duplicate-signer",
        "one signer fills a certificate",
        "PBFT-15",
        pbft::a_repeated_signature_counts_only_once
    ),
    caught_by!(
        "gen-8-no-retransmit",
        "lost messages are not repeated",
        "GEN-8",
        pbft::an_unacknowledged_vote_is_retransmitted
    ),
    caught_by!(
        "gen-9-keep-all",
        "slots are kept until they are executed",
        "GEN-9",
        pbft::a_lagging_member_keeps_a_bounded_number_of_slots
    ),
    caught_by_simulation(
        "gen-13-start-counts-nothing",
        "the journal's length counts from 0 after each start",
    ),
    caught_by!(
        "gen-13-drop-executed-bodies",
        "a compacted journal drops payloads that are executed but not certified",
        "GEN-13",
        pbft::the_payload_of_a_non_final_block_survives_compaction
    ),
    caught_by!(
        "gen-13-body-was-journalled",
        "a payload counts as written although the journal was compacted without it",
        "GEN-13",
        pbft::a_compacted_payload_is_journalled_again_on_the_next_vote
    ),
    caught_by_simulation(
        "gen-22-restored-silently",
        "a certificate that only the vote journal has kept is not reported after a restart",
    ),
    caught_by!(
        "demand-newer-word-lost",
        "a proposal is subtracted from a newer report of what waits in the pool",
        "GEN-8",
        pbft::transactions_that_arrive_while_a_batch_is_built_are_not_overlooked
    ),
    caught_by!(
        "cry-4-no-epoch",
        "signed bytes do not name the epoch",
        "CRY-4",
        pbft::a_signature_is_invalid_in_another_epoch
    ),
    caught_by!(
        "read-of-fewer",
        "a read counts fewer answers than a quorum",
        "A3",
        pbft::a_linearisable_read_waits_for_a_quorum
    ),
    caught_by!(
        "read-of-a-learner",
        "a read counts the answer of a member without a vote",
        "GEN-3",
        pbft::a_linearisable_read_ignores_non_voting_members
    ),
    caught_by!(
        "read-of-another-epoch",
        "a read counts the answers of another epoch's members",
        "A3",
        pbft::a_linearisable_read_ignores_responses_from_other_epochs
    ),
    caught_by_simulation("sto-1-ack-before-sync", "a block counts as executed before its sync"),
    caught_by!(
        "pbft-1-quorum-2f+1",
        "a quorum is 2f + 1 even among six members",
        "PBFT-1",
        pbft::quorums_share_an_honest_member
    ),
    caught_by_simulation("pbft-2-vote-without-body", "a member votes for a digest without its payload"),
    caught_by_simulation("pbft-2-forget-accepted", "accepted proposals are not written down"),
    caught_by!(
        "pbft-2-two-digests",
        "a second proposal for a slot is accepted, so one view has two certificates",
        "PBFT-2",
        pbft::a_member_votes_for_only_one_proposal_per_slot
    ),
    caught_by_simulation("pbft-3-primary-prepares", "the primary's own prepare is counted"),
    caught_by_simulation("pbft-3-commit-short", "one commit fewer than a quorum decides"),
    caught_by_simulation(
        "delivered-out-of-order",
        "slots are executed in the order in which they are decided",
    ),
    caught_by!(
        "pbft-5-drop-above-window",
        "proposals above the window are dropped, not kept",
        "PBFT-5",
        pbft::proposals_above_the_window_are_buffered_until_a_checkpoint
    ),
    caught_by!(
        "pbft-6-vote-between-views",
        "a member still votes after it has left a view",
        "PBFT-6",
        pbft::a_member_does_not_vote_during_a_view_change
    ),
    caught_by_simulation("pbft-7-carry-nothing", "a VIEW-CHANGE contains no certificates"),
    caught_by!(
        "pbft-7-unchecked",
        "certificates in view changes are not checked",
        "PBFT-7",
        pbft::a_view_change_with_too_few_prepares_is_rejected
    ),
    caught_by!(
        "pbft-7-no-anchor",
        "votes are outside the window of the checkpoint that a restart finds",
        "PBFT-7",
        pbft::votes_survive_a_restart_that_loses_the_newest_certificate
    ),
    caught_by_simulation(
        "pbft-8-min-s-own",
        "a new view starts from one member's checkpoint, not the highest",
    ),
    caught_by!(
        "pbft-8-lower-view",
        "the certificate of the lower view wins",
        "PBFT-8",
        pbft::a_new_view_proposes_the_value_of_the_highest_view
    ),
    caught_by!(
        "pbft-8-verify-o-off",
        "a new view's proposals are not checked",
        "PBFT-8",
        pbft::a_new_view_that_drops_a_prepared_value_is_rejected
    ),
    caught_by!(
        "pbft-8-restart-proposes",
        "after a restart, an old acceptance replaces the view's proposal",
        "PBFT-8",
        pbft::the_proposals_of_a_new_view_survive_a_restart
    ),
    caught_by_simulation("pbft-9-no-null", "gaps are not filled with empty payloads"),
    caught_by!(
        "pbft-10-bodies-first",
        "a view does not begin while a payload is missing",
        "PBFT-10",
        pbft::a_missing_payload_does_not_block_a_new_view
    ),
    caught_by!(
        "pbft-10-body-not-delivered",
        "a slot whose payload comes after the commits is not executed",
        "PBFT-10",
        pbft::a_committed_slot_is_executed_when_its_late_proposal_arrives
    ),
    caught_by!(
        "pbft-11-not-again",
        "members do not vote again for executed slots in the next view",
        "PBFT-11",
        pbft::an_uncertified_slot_gets_a_new_vote_but_is_not_executed_again
    ),
    caught_by!(
        "pbft-12-join-off",
        "a member does not join f + 1 others",
        "PBFT-12",
        pbft::a_member_joins_a_view_change_requested_by_f_plus_one
    ),
    caught_by!(
        "pbft-13-eager-timer",
        "a view's timer starts before a quorum wants it",
        "PBFT-13",
        pbft::a_member_alone_in_a_view_change_waits_for_a_quorum
    ),
    caught_by!(
        "pbft-14-show-nothing",
        "members in a lower view get no help",
        "PBFT-14",
        pbft::a_member_in_an_old_view_is_sent_the_new_view
    ),
    caught_by_simulation("certified-not-fetched", "missing certified blocks are not fetched"),
    caught_by!(
        "pbft-16-trust-links",
        "votes are believed without their signatures",
        "PBFT-16",
        pbft::a_vote_with_the_wrong_signer_is_rejected
    ),
    caught_by!(
        "pbft-17-window-last",
        "signatures of useless votes are checked",
        "PBFT-17",
        pbft::votes_far_ahead_are_dropped_before_signature_verification
    ),
    caught_by!(
        "pbft-17-duplicates-last",
        "a repeated vote's signature is checked again",
        "PBFT-17",
        pbft::a_repeated_vote_is_verified_only_once
    ),
    caught_by!(
        "pbft-17-serve-all",
        "a payload is sent as often as it is asked for",
        "PBFT-17",
        pbft::a_peer_is_sent_the_same_payload_only_once_per_timeout
    ),
    caught_by!(
        "pbft-18-patient",
        "a primary may leave a transaction out for ever",
        "PBFT-18",
        pbft::members_complain_about_a_censoring_primary
    ),
    caught_by!(
        "pbft-18-no-lull",
        "an idle primary is replaced",
        "PBFT-18",
        pbft::an_idle_primary_is_not_replaced
    ),
    caught_by!(
        "pbft-20-unlimited",
        "the back-off has no cap",
        "PBFT-20",
        pbft::the_view_timeout_stays_below_its_cap
    ),
    caught_by!(
        "pbft-20-no-reset",
        "the back-off stays after a committed block",
        "PBFT-20",
        pbft::a_committed_block_resets_the_timeout
    ),
    caught_by!(
        "pbft-24-content",
        "members wait for ever for the certificate of a block that they executed",
        "PBFT-24",
        pbft::a_missing_finality_certificate_triggers_a_view_change
    ),
    caught_by!(
        "gen-14-fixed-timeout",
        "the timeout ignores links and disks",
        "GEN-14",
        stress::high_latency_causes_no_leader_change::<Pbft>
    ),
    caught_by!(
        "gen-14-timers-run-on",
        "timers run while the ledger executes a heavy block",
        "GEN-14",
        stress::slowly_executing_blocks_cause_no_leader_change::<Pbft>
    ),
    caught_by!(
        "gen-14-slowest-member",
        "one slow member stretches the timeout",
        "GEN-14",
        timing::one_slow_member_cannot_inflate_the_timeout
    ),
    caught_by!(
        "gen-14-leader-stretches",
        "a slow primary stretches the timeout without a bound",
        "GEN-14",
        timing::a_slow_leader_doubles_the_timeout_at_most
    ),
    caught_by!(
        "gen-15-asks-at-once",
        "a payload in transit is asked for again",
        "GEN-15",
        timing::a_payload_in_transit_is_not_requested
    ),
    caught_by!(
        "gen-15-sends-final-payloads",
        "a lagging member receives a large payload in addition to its block",
        "GEN-15",
        timing::a_request_for_a_large_final_payload_gets_a_certificate
    ),
    caught_by!(
        "gen-15-one-small-payload",
        "a small payload waits for the instance before it",
        "GEN-15",
        stress::small_payloads_are_pipelined::<Pbft>
    ),
    caught_by!(
        "gen-15-no-linger",
        "a primary under load proposes small blocks without a pause",
        "GEN-15",
        timing::a_loaded_primary_waits_for_the_next_payload_to_fill
    ),
    caught_by!(
        "gen-15-proposes-beside-carried",
        "a new primary proposes the transactions of carried slots again",
        "GEN-15",
        timing::a_new_primary_executes_inherited_slots_before_it_proposes
    ),
    caught_by!(
        "gen-16-no-urge",
        "the primary is deposed for a transaction that it does not have",
        "GEN-16",
        stress::followers_forward_an_overdue_transaction_to_the_leader::<Pbft>
    ),
    caught_by!(
        "pbft-22-restart-skips",
        "after a restart, a primary skips slots of earlier views",
        "PBFT-22",
        timing::a_restarted_primary_proposes_in_the_first_free_slot
    ),
    caught_by!(
        "pbft-25-leaves-alone",
        "a member leaves its view without a quorum's complaints",
        "PBFT-25",
        stress::a_briefly_isolated_member_stays_in_its_view::<Pbft>
    ),
    caught_by!(
        "pbft-25-never-forgets",
        "old complaints add up to a quorum",
        "PBFT-25",
        stress::a_briefly_isolated_member_stays_in_its_view::<Pbft>
    ),
    caught_by!(
        "pbft-25-join-off",
        "a member does not join f + 1 complaints",
        "PBFT-25",
        timing::f_plus_one_complaints_start_a_view_change
    ),
    caught_by!(
        "pbft-26-endless-turn",
        "a primary that serves one transaction at a time stays for ever",
        "PBFT-26",
        stress::a_primary_that_throttles_the_chain_is_replaced_after_its_turn::<Pbft>
    ),
    caught_by!(
        "gen-18-no-heartbeat-owed",
        "the dead leader of an idle chain is not replaced",
        "GEN-18",
        stress::heartbeat_blocks_continue_after_the_leader_fails::<Pbft>
    ),
    caught_by!(
        "gen-18-answers-ignored",
        "an overdue heartbeat counts against a leader that answers",
        "GEN-18",
        stress::a_leader_without_heartbeat_blocks_configured_is_not_replaced::<Pbft>
    ),
    caught_by!(
        "gen-8-no-fetch-back-off",
        "blocks that no peer sends are asked for ten times a second",
        "GEN-8",
        timing::failed_fetches_back_off
    ),
    caught_by!(
        "gen-8-learner-waits",
        "a non-voting node waits for blocks that consensus never sends it",
        "GEN-8",
        timing::a_learner_fetches_a_certified_block_immediately
    ),
    caught_by!(
        "gen-15-lingers-for-the-network",
        "a distant primary with little work stops pipelining after a large payload",
        "GEN-15",
        timing::network_latency_alone_does_not_delay_proposals
    ),
];
