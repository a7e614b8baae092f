//! Lists the mutants (deliberate bugs) of Zab, of the shared committee code, and of the replica around it.

use crate::committee::stress;
use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use crate::report::{Options, Subject};
use synod_consensus_core::drills::zab;
use synod_consensus_core::zab::Zab;

/// All mutants (deliberate bugs) that the Zab tests must detect. A four-digit number in a name refers to a
/// ZooKeeper bug report.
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
        "zab-1-epoch-without-end",
        "a leader continues although its counter is used up",
        "ZAB-1",
        zab::a_leader_steps_down_when_its_zxid_counter_runs_out
    ),
    caught_by_simulation("zab-2-worst-history", "the member with the worst history is elected"),
    caught_by!(
        "zab-2-lead-though-behind",
        "a leader continues although one of its quorum has a better history",
        "ZAB-2",
        zab::a_leader_with_an_older_history_does_not_send_new_leader
    ),
    caught_by!(
        "zab-2845-election-from-memory",
        "proposals that were not logged count as history in the election",
        "ZAB-2",
        zab::an_election_vote_reports_only_logged_proposals
    ),
    caught_by_simulation("zab-3-forget-accepted", "acceptedEpoch is not written down"),
    caught_by!(
        "zab-3-ack-epoch-twice",
        "two leaders get an ACK-E for one epoch that counts",
        "ZAB-3",
        zab::an_epoch_is_promised_to_only_one_leader
    ),
    caught_by!(
        "zab-3911-ack-before-sync",
        "a proposal is acknowledged before the log is synced",
        "ZAB-4",
        zab::acknowledgements_wait_for_the_journal
    ),
    caught_by!(
        "zab-4646-ack-leader-before-sync",
        "ACK-LD leaves before the history is synced",
        "ZAB-4",
        zab::acknowledgements_wait_for_the_journal
    ),
    caught_by!(
        "zab-4643-epoch-before-log",
        "currentEpoch is written before the history",
        "ZAB-4",
        zab::the_history_is_journalled_before_the_current_epoch
    ),
    caught_by!(
        "zab-4685-ack-before-ack-leader",
        "proposals are acknowledged before the history is taken over",
        "ZAB-4",
        zab::no_proposal_is_acknowledged_before_the_history
    ),
    caught_by_simulation(
        "zab-4-commit-before-synced",
        "a COMMIT counts for a log that is not the leader's yet",
    ),
    caught_by_simulation("certified-not-fetched", "the blocks that SNAP names are not fetched"),
    caught_by!(
        "zab-5-leader-forgets-epoch",
        "the leader counts itself before its epoch is written",
        "ZAB-5",
        zab::a_leaders_current_epoch_survives_a_restart
    ),
    caught_by!(
        "zab-6-forward-at-ack-leader",
        "a follower is sent proposals from its ACK-LD on, not from NEWLEADER on",
        "ZAB-6",
        zab::a_synchronising_follower_also_receives_new_proposals
    ),
    caught_by!(
        "zab-6-commit-of-the-history",
        "a late COMMIT-LD names only the initial history",
        "ZAB-6",
        zab::a_late_follower_is_sent_the_leaders_newest_commit_index
    ),
    caught_by!(
        "zab-7-gap-accepted",
        "a proposal that leaves a gap is logged",
        "ZAB-7",
        zab::a_proposal_after_a_gap_is_neither_logged_nor_acknowledged
    ),
    caught_by_simulation("zab-8-forget-truncation", "TRUNC is not written down"),
    caught_by!(
        "zab-8-truncate-below-commit",
        "TRUNC removes committed transactions",
        "ZAB-8",
        zab::truncation_never_removes_a_committed_transaction
    ),
    caught_by!(
        "zab-8-late-truncation",
        "a late TRUNC removes transactions that were acknowledged in the same epoch",
        "ZAB-8",
        zab::a_stale_truncation_keeps_acknowledged_transactions
    ),
    caught_by!(
        "zab-5094-memory-kept",
        "a history that was only partly taken over stays in memory",
        "ZAB-8",
        zab::an_interrupted_synchronisation_leaves_the_log_unchanged
    ),
    caught_by!(
        "zab-4712-intake-goes-on",
        "waiting proposals are logged after the member has left the role",
        "ZAB-9",
        zab::a_follower_discards_unlogged_proposals_when_it_loses_its_leader
    ),
    caught_by!(
        "zab-4712-vote-while-writing",
        "a vote leaves before the log that it describes is durable",
        "ZAB-9",
        zab::an_election_vote_waits_for_the_journal_sync
    ),
    caught_by_simulation("zab-10-forget-logged", "the log is not written down"),
    caught_by_simulation("zab-10-ack-without-body", "a digest is acknowledged without its payload"),
    caught_by_simulation("zab-10-one-fewer", "one acknowledgement fewer than a quorum commits"),
    caught_by!(
        "zab-10-no-step-down",
        "a leader that no quorum follows continues",
        "ZAB-10",
        zab::a_leader_without_followers_steps_down
    ),
    caught_by!(
        "zab-late-supporter",
        "a late member waits for votes of members that already follow the leader",
        "ZAB-2",
        zab::a_late_voter_follows_a_candidate_that_is_already_in_discovery
    ),
    caught_by!(
        "zab-left-behind",
        "a member waits for a leader for ever, although all others are in the committee's next epoch",
        "GEN-8",
        zab::a_member_without_a_leader_fetches_certified_blocks
    ),
    caught_by!(
        "zab-silence-like-attempts",
        "a lost leader is waited for as long as for an attempt after many failed ones",
        "GEN-8",
        zab::a_follower_abandons_a_silent_leader_quickly
    ),
    caught_by!(
        "zab-early-end-doubles",
        "an attempt that another member ends at once doubles the next timeout",
        "GEN-8",
        zab::join_attempts_that_fail_immediately_do_not_double_the_timeout
    ),
    caught_by!(
        "zab-outdated-discovery",
        "a member gathers promises for an epoch although others have accepted a later one",
        "ZAB-3",
        zab::a_leader_with_an_outdated_epoch_returns_to_election
    ),
    caught_by!(
        "zab-8-cut-off-and-not-free",
        "a payload that was cut off the log counts as proposed for ever",
        "GEN-8",
        zab::truncated_transactions_return_to_the_mempool
    ),
    caught_by!(
        "delivered-past-the-end",
        "slots after the epoch's last are executed",
        "MPX-10",
        zab::slots_after_an_epochs_last_block_are_not_delivered
    ),
    caught_by!(
        "gen-15-follower-gets-no-payload",
        "a follower is refused a final payload that it needs for its log",
        "GEN-15",
        zab::a_follower_is_sent_even_large_final_payloads
    ),
    caught_by!(
        "gen-8-follower-asks-once",
        "a follower never repeats a lost request for the payload of a certified block",
        "GEN-8",
        zab::a_follower_repeats_a_lost_request
    ),
    caught_by!(
        "gen-8-all-requests-at-once",
        "a follower requests more payloads at once than the leader's send queue holds",
        "GEN-8",
        stress::a_returning_member_restores_the_quorum::<Zab>
    ),
    caught_by!(
        "gen-8-history-is-evicted",
        "the payloads of a long history evict each other, so that it is never complete",
        "GEN-8",
        stress::a_returning_member_adopts_a_long_uncertified_history::<Zab>
    ),
    caught_by!(
        "gen-15-silence-is-loss",
        "a follower repeats its requests while a payload occupies the link",
        "GEN-15",
        zab::a_silent_link_causes_no_repeated_request
    ),
    caught_by!(
        "gen-15-election-ends-download",
        "a payload that takes longer than the leader timeout is discarded",
        "GEN-15",
        stress::a_slow_link_carries_missed_payloads_once
    ),
    caught_by!(
        "gen-15-fetch-beside-download",
        "a follower on a slow link fetches the blocks of the payloads that are on their way",
        "GEN-15",
        stress::a_slow_link_carries_missed_payloads_once
    ),
    caught_by!(
        "gen-8-download-outlives-epoch",
        "a follower waits for payloads from a leader that is in the committee's next epoch",
        "GEN-8",
        stress::a_member_that_is_catching_up_enters_the_next_epoch::<Zab>
    ),
    caught_by!(
        "gen-9-log-never-trimmed",
        "the log keeps all certified entries",
        "A7",
        a_long_run_with_restarts_keeps_its_bounds
    ),
    caught_by!(
        "gen-18-alive-is-enough",
        "a leader that sends heartbeats need not make progress",
        "GEN-18",
        stress::a_leader_that_proposes_nothing_is_replaced::<Zab>
    ),
    caught_by!(
        "gen-19-stuck-stands",
        "a member whose ledger hangs stands for election",
        "GEN-19",
        stress::a_leader_whose_disk_hangs_steps_down::<Zab>
    ),
];

/// Checks the bounds on memory in a run that has more blocks than a log may keep.
fn a_long_run_with_restarts_keeps_its_bounds() -> bool {
    let only = Some(vec![crate::Fault::Crash]);
    let options = Options { nodes: Some(3), blocks: 200, only, ..Options::of(Subject::Zab, 0) };
    crate::run(&options).violation.is_none()
}
