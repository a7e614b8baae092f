//! Lists the mutants (deliberate bugs) of Multi-Paxos, of the shared committee code, and of the replica
//! around it.

use crate::committee::stress;
use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use synod_consensus_core::drills::{paxos, timestamps};
use synod_consensus_core::paxos::Paxos;

/// All mutants (deliberate bugs) that the Multi-Paxos tests must detect.
pub const MUTANTS: &[Mutant] = &[
    caught_by_simulation(
        "gen-1-send-before-persist",
        "effects leave before the records of their step are durable",
    ),
    caught_by_simulation(
        "gen-4-retry-fsync",
        "a replica goes on after a failed sync, and believes the next one",
    ),
    caught_by_simulation("gen-8-no-retransmit", "lost messages are not repeated"),
    caught_by_simulation("sto-1-ack-before-sync", "a block counts as executed before its sync"),
    caught_by!(
        "mpx-1-ballot-reuse",
        "a ballot is used before it is durable, and again after a restart",
        "MPX-1",
        paxos::a_ballot_is_not_reused_after_a_restart
    ),
    caught_by_simulation("mpx-2-greater", "an acceptor refuses the very ballot that it has promised"),
    caught_by!(
        "mpx-2-accept-raises-nothing",
        "the promise does not rise when something is accepted",
        "MPX-2",
        paxos::accepting_a_proposal_raises_the_promised_ballot
    ),
    caught_by_simulation("mpx-2-forget-promised", "promises are not written down"),
    caught_by_simulation("mpx-2-forget-accepted", "accepted values are not written down"),
    caught_by_simulation("mpx-2-vote-without-body", "a digest is accepted without its payload"),
    caught_by!(
        "mpx-3-truncated-promise",
        "a promise ends after its first part",
        "MPX-3",
        paxos::a_promise_reports_all_accepted_values
    ),
    caught_by!(
        "mpx-4-trimmed-is-empty",
        "an acceptor that trimmed slots reports them as empty",
        "MPX-4",
        paxos::a_promise_includes_a_certificate_for_pruned_slots
    ),
    caught_by_simulation("certified-not-fetched", "missing certified blocks are not fetched"),
    caught_by!(
        "mpx-5-lowest-ballot",
        "the value of the lowest ballot wins",
        "MPX-5",
        paxos::a_new_leader_proposes_the_value_of_the_highest_ballot
    ),
    caught_by!("mpx-5-no-noop", "gaps are not filled", "MPX-5", paxos::a_new_leader_fills_gaps_with_no_ops),
    caught_by!(
        "mpx-5-wait-for-a-lost-body",
        "a leader waits for ever for a payload that was lost with its only holder",
        "MPX-5",
        paxos::a_leader_retries_phase_1_if_a_reported_payload_is_unavailable
    ),
    caught_by!(
        "mpx-6-mixed-ballots",
        "votes of two ballots are counted together",
        "MPX-6",
        paxos::votes_of_different_ballots_do_not_form_one_quorum
    ),
    caught_by!(
        "mpx-6-recovered-is-chosen",
        "a recovered value counts as chosen before the new ballot accepts it",
        "MPX-6",
        paxos::a_recovered_value_is_not_delivered_before_a_quorum_accepts_it
    ),
    caught_by!(
        "mpx-7-commit-across-ballots",
        "a commit index counts for proposals of other ballots",
        "MPX-7",
        paxos::a_commit_index_applies_only_to_values_of_its_ballot
    ),
    caught_by!(
        "mpx-8-body-not-delivered",
        "a slot is not executed when its missing payload arrives",
        "MPX-8",
        paxos::a_chosen_slot_is_delivered_when_its_late_proposal_arrives
    ),
    caught_by_simulation(
        "delivered-out-of-order",
        "slots are executed in the order in which they are chosen",
    ),
    caught_by!(
        "delivered-past-the-end",
        "slots after the epoch's last are executed",
        "MPX-10",
        paxos::slots_after_an_epochs_last_block_are_not_delivered
    ),
    caught_by!(
        "mpx-12-no-probe",
        "a member that hears no leader takes a ballot at once",
        "MPX-12",
        paxos::a_member_that_receives_nothing_never_starts_phase_1
    ),
    caught_by!(
        "mpx-12-no-step-down",
        "a leader that no quorum follows continues",
        "MPX-12",
        paxos::a_leader_without_followers_steps_down
    ),
    caught_by!(
        "gen-15-whole-batches",
        "payloads are not sized by what the links have carried",
        "GEN-15",
        stress::low_bandwidth_links_carry_each_payload_once::<Paxos>
    ),
    caught_by_simulation("gen-23-own-clock", "a proposer stamps its own clock, however fast it is"),
    caught_by!(
        "gen-23-half-suffices",
        "half of the clocks can move the chain's time",
        "GEN-23",
        timestamps::only_a_majority_of_clocks_moves_the_time
    ),
    caught_by!(
        "gen-23-majority-ignored",
        "the chain's time never catches up after a pause",
        "GEN-23",
        timestamps::the_first_payload_after_a_pause_has_the_right_time
    ),
    caught_by!(
        "gen-23-absent-clock-counts",
        "the clock of a disconnected member still counts",
        "GEN-23",
        timestamps::a_disconnected_members_clock_does_not_count
    ),
    caught_by!(
        "gen-23-readings-never-expire",
        "the clock of a silent member counts for ever",
        "GEN-23",
        timestamps::an_old_reading_does_not_count
    ),
    caught_by!(
        "gen-23-jump-keeps-readings",
        "a clock that has been corrected confirms the jump of another",
        "GEN-23",
        timestamps::a_reading_from_before_a_jump_does_not_count
    ),
    caught_by!(
        "gen-23-chain-time-stands",
        "a slow clock stops the time of an idle chain",
        "GEN-23",
        timestamps::a_slow_clock_does_not_stop_an_idle_chains_time
    ),
    caught_by!(
        "gen-23-decisions-take-no-time",
        "a slow clock stops the time of a busy chain",
        "GEN-23",
        timestamps::a_slow_clock_does_not_stop_a_busy_chains_time
    ),
    caught_by!(
        "gen-23-drift-adds-up",
        "a fast monotonic clock gains time with every block",
        "GEN-23",
        timestamps::a_fast_quartz_gains_nothing_over_a_year
    ),
    caught_by!(
        "gen-24-never-postpones",
        "the first payload after a pause has the time before the pause",
        "GEN-24",
        timestamps::the_first_payload_after_a_pause_has_the_right_time
    ),
    caught_by!(
        "gen-24-waits-for-clocks",
        "members that do not report their clocks stop the chain",
        "GEN-24",
        timestamps::unknown_clocks_do_not_stop_the_chain
    ),
    caught_by!(
        "gen-25-no-floor",
        "a slow clock at the leader stops the chain's time",
        "GEN-25",
        timestamps::a_slow_proposer_stamps_the_majoritys_time
    ),
    caught_by!(
        "gen-25-only-the-majority",
        "a slow leader stops the chain's time while a member is down",
        "GEN-25",
        timestamps::a_slow_proposer_keeps_the_chains_time_running
    ),
    caught_by!(
        "gen-25-voters-ignored",
        "a proposer stamps a time that no quorum votes for",
        "GEN-25",
        timestamps::the_floor_is_a_time_that_a_quorum_votes_for
    ),
    caught_by!(
        "gen-25-only-the-voters",
        "a minority of fast clocks raises another member's timestamps",
        "GEN-25",
        timestamps::a_fast_minority_does_not_raise_the_floor
    ),
    caught_by!(
        "gen-26-readings-of-any-moment",
        "clocks that were fast in turn count as a majority",
        "GEN-26",
        timestamps::clocks_that_were_fast_in_turn_are_no_majority
    ),
    caught_by!(
        "gen-26-jumps-unnoticed",
        "an old reading confirms the jump of another member's clock",
        "GEN-26",
        timestamps::clocks_that_were_fast_in_turn_are_no_majority
    ),
    caught_by!(
        "gen-27-old-readings-leap",
        "clocks that have been corrected move the chain's time",
        "GEN-27",
        timestamps::only_fresh_readings_support_a_leap
    ),
    caught_by!(
        "gen-27-never-waits",
        "a slow leader's first payload after a pause has the time before the pause",
        "GEN-27",
        timestamps::a_slow_proposers_first_payload_waits_for_confirmed_readings
    ),
    caught_by!(
        "gen-17-no-heartbeat",
        "an idle chain makes no block for its heartbeat",
        "GEN-17",
        stress::an_idle_chain_produces_one_empty_block_per_interval::<Paxos>
    ),
    caught_by!(
        "gen-17-any-interval",
        "the time between proposals may exceed the timeout",
        "GEN-17",
        stress::the_block_interval_is_capped::<Paxos>
    ),
    caught_by!(
        "gen-17-never-alone",
        "a lone member caps its interval for members that do not exist",
        "GEN-17",
        stress::a_single_member_committee_keeps_a_long_block_interval::<Paxos>
    ),
    caught_by!(
        "gen-18-alive-is-enough",
        "a leader that sends heartbeats need not make progress",
        "GEN-18",
        stress::a_leader_that_proposes_nothing_is_replaced::<Paxos>
    ),
    caught_by!(
        "gen-19-stuck-leads-on",
        "a leader whose ledger hangs keeps sending heartbeats",
        "GEN-19",
        stress::a_leader_whose_disk_hangs_steps_down::<Paxos>
    ),
    caught_by!(
        "gen-19-heavy-is-stuck",
        "a ledger counts as stuck while all members execute a heavy block",
        "GEN-19",
        stress::slowly_executing_blocks_cause_no_leader_change::<Paxos>
    ),
];
