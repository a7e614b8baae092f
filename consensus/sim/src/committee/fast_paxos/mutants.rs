//! Lists the mutants (deliberate bugs) of Fast Paxos, of the shared committee code, and of the replica around
//! it.

use crate::committee::stress;
use crate::mutants::{Caught, Mutant, caught_by, caught_by_simulation};
use synod_consensus_core::drills::fast_paxos;

/// All mutants (deliberate bugs) that the Fast Paxos tests must detect.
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
    caught_by!(
        "gen-15-one-fast-payload",
        "a lone proposer waits for its payload in the fast round",
        "GEN-15",
        stress::small_payloads_are_pipelined::<synod_consensus_core::fast_paxos::FastPaxos>
    ),
    caught_by!(
        "fpx-1-majority",
        "a majority decides in a fast round",
        "FPX-1",
        fast_paxos::two_of_three_votes_do_not_decide_a_fast_round
    ),
    caught_by!(
        "fpx-3-any-everywhere",
        "slots that somebody voted in are open to all",
        "FPX-3",
        fast_paxos::fast_rounds_open_only_above_the_reported_slots
    ),
    caught_by!(
        "fpx-4-votes-twice",
        "a member votes for all that it hears",
        "FPX-4",
        fast_paxos::a_member_votes_at_most_once_per_round
    ),
    caught_by_simulation("fpx-4-forget-vote", "votes are not written down"),
    caught_by!(
        "fpx-5-fewest",
        "a leader proposes what fewest voted for",
        "FPX-5",
        fast_paxos::recovery_picks_the_value_that_may_have_been_chosen
    ),
    caught_by!(
        "fpx-6-mixed-rounds",
        "votes of two rounds are counted together",
        "FPX-6",
        fast_paxos::fast_and_classic_votes_do_not_form_one_quorum
    ),
    caught_by!(
        "fpx-8-any-quorum",
        "members end a collision by the votes of any quorum",
        "FPX-8",
        fast_paxos::uncoordinated_recovery_waits_for_all_votes
    ),
    caught_by!(
        "fpx-12-waits-for-ever",
        "a member waits for the first payload that it heard of, even if nobody has it",
        "FPX-12",
        fast_paxos::a_member_votes_for_the_no_op_only_if_it_lacks_the_payload
    ),
    caught_by!(
        "fpx-13-stays-open",
        "without a fast quorum, every slot waits for a timer",
        "FPX-13",
        stress::without_a_fast_quorum_rounds_are_classic
    ),
];
