//! Deliberate bugs in Multi-Paxos, in the parts that it shares with other committees, and in the replica
//! around it.

use crate::committee::strain;
use crate::mutants::{Caught, Mutant, caught_by, running};
use synod_consensus_core::drills::paxos as drills;
use synod_consensus_core::paxos::Paxos;

/// A deliberate bug that the drill of this name catches.
macro_rules! drilled {
    ($id:literal, $meaning:literal, $rule:literal, $drill:ident) => {
        Mutant {
            id: $id,
            meaning: $meaning,
            caught: Caught::Drill {
                rule: $rule,
                place: concat!("synod_consensus::drills::paxos::", stringify!($drill)),
                holds: drills::$drill,
            },
        }
    };
}

/// All of them.
pub const MUTANTS: &[Mutant] = &[
    running("gen-1-send-before-persist", "effects leave before the records of their step are durable"),
    running("gen-4-retry-fsync", "a replica goes on after a failed sync, and believes the next one"),
    running("gen-8-no-retransmit", "lost messages are not repeated"),
    running("sto-1-ack-before-sync", "a block counts as executed before its sync"),
    drilled!(
        "mpx-1-ballot-reuse",
        "a ballot is used before it is durable, and again after a restart",
        "MPX-1",
        no_ballot_is_used_twice
    ),
    running("mpx-2-greater", "an acceptor refuses the very ballot that it has promised"),
    drilled!(
        "mpx-2-accept-raises-nothing",
        "the promise does not rise when something is accepted",
        "MPX-2",
        the_promise_rises_on_accept
    ),
    running("mpx-2-forget-promised", "promises are not written down"),
    running("mpx-2-forget-accepted", "accepted values are not written down"),
    running("mpx-2-vote-without-body", "a digest is accepted without its payload"),
    drilled!(
        "mpx-3-truncated-promise",
        "a promise ends after its first part",
        "MPX-3",
        a_promise_reports_everything
    ),
    drilled!(
        "mpx-4-trimmed-is-empty",
        "an acceptor that trimmed slots reports them as empty",
        "MPX-4",
        trimming_is_told
    ),
    running("certified-not-fetched", "missing certified blocks are not fetched"),
    drilled!("mpx-5-lowest-ballot", "the value of the lowest ballot wins", "MPX-5", the_highest_ballot_wins),
    drilled!("mpx-5-no-noop", "gaps are not filled", "MPX-5", gaps_are_filled),
    drilled!(
        "mpx-5-wait-for-a-lost-body",
        "a leader waits for ever for a payload that was lost with its only holder",
        "MPX-5",
        a_lost_body_stops_no_leader
    ),
    drilled!(
        "mpx-6-mixed-ballots",
        "votes of two ballots are counted together",
        "MPX-6",
        votes_of_two_ballots_do_not_add_up
    ),
    drilled!(
        "mpx-6-recovered-is-chosen",
        "a recovered value counts as chosen before the new ballot accepts it",
        "MPX-6",
        a_recovered_value_is_not_chosen_yet
    ),
    drilled!(
        "mpx-7-commit-across-ballots",
        "a commit index counts for proposals of other ballots",
        "MPX-7",
        an_index_counts_within_its_ballot
    ),
    drilled!(
        "mpx-8-body-not-delivered",
        "a slot is not executed when its missing payload arrives",
        "MPX-8",
        a_body_that_comes_with_its_proposal_is_delivered
    ),
    running("delivered-out-of-order", "slots are executed in the order in which they are chosen"),
    drilled!(
        "delivered-past-the-end",
        "slots after the epoch's last are executed",
        "MPX-10",
        slots_after_the_last_are_void
    ),
    drilled!(
        "mpx-12-no-probe",
        "a member that hears no leader takes a ballot at once",
        "MPX-12",
        a_deaf_member_deposes_nobody
    ),
    drilled!(
        "mpx-12-no-step-down",
        "a leader that no quorum follows continues",
        "MPX-12",
        a_leader_without_followers_steps_down
    ),
    caught_by!(
        "gen-15-whole-batches",
        "payloads are not sized by what the links have carried",
        "GEN-15",
        strain::narrow_links_carry_each_payload_once::<Paxos>
    ),
    caught_by!(
        "gen-17-no-heartbeat",
        "an idle chain makes no block for its heartbeat",
        "GEN-17",
        strain::an_idle_chain_has_its_heartbeat::<Paxos>
    ),
    caught_by!(
        "gen-17-any-interval",
        "the time between proposals may exceed the timeout",
        "GEN-17",
        strain::the_block_interval_is_capped::<Paxos>
    ),
    caught_by!(
        "gen-17-never-alone",
        "a lone member caps its interval for members that do not exist",
        "GEN-17",
        strain::a_lone_member_keeps_its_interval::<Paxos>
    ),
    caught_by!(
        "gen-18-alive-is-enough",
        "a leader that sends heartbeats need not make progress",
        "GEN-18",
        strain::a_leader_that_proposes_nothing_is_replaced::<Paxos>
    ),
    caught_by!(
        "gen-19-stuck-leads-on",
        "a leader whose ledger hangs keeps sending heartbeats",
        "GEN-19",
        strain::a_leader_whose_disk_hangs_makes_way::<Paxos>
    ),
    caught_by!(
        "gen-19-heavy-is-stuck",
        "a ledger counts as stuck while all members execute a heavy block",
        "GEN-19",
        strain::heavy_blocks_depose_nobody::<Paxos>
    ),
];
