//! Explores the shipped PBFT and BPCon with four members, one of them Byzantine, one slot and two payloads.
//! Every state within the [`Bounds`] is checked against each [`Rule`].
//!
//! [`honest`] drives a member, and [`moves`] memoises its transitions. [`adversary`] builds the Byzantine
//! messages, which [`messages`] numbers. [`search`] visits the committee's states.
//!
//! # The model
//!
//! - **Network**: a signed statement can reach any member at any later time, repeatedly, or never. This
//!   includes the votes that a BPCon primary counts without sending them.
//! - **Time**: clocks stand still. Instead, a member can get a quorum's complaints at any moment, which allows
//!   every view change that timers could cause.
//! - **Disk**: a restart keeps the journal, the block and its certificate. No statement may be sent before
//!   its sync, so a power cut during a step equals a restart before or after the step.
//! - **The Byzantine member** sees every message. It sends votes of all phases and views and attestations, for
//!   both payloads and the empty block; certificates from any subset of the existing signatures;
//!   VIEW-CHANGEs with any of those certificates; and NEW-VIEWs with any selection of one view's VIEW-CHANGEs
//!   and any proposal. It also tries invalid and repeated signatures, and presents one quorum's votes as the
//!   certificate of another phase, view or value.
//!
//! # Reductions
//!
//! These reductions lose no behaviour if the stated reason holds for the shipped code:
//!
//! 1. **Symmetry.** The first payload that an honest member signs is called A. Of the members that lead no
//!    view within the bounds, only one is tried as the Byzantine member.
//! 2. **Late delivery.** A message that a member would only buffer is delivered together with the message
//!    that makes the member act, because no other member can tell the difference. A batch holds any one or
//!    two messages of one kind and view, or the same statement from three members. One buffered message of
//!    any kind may precede a VIEW-CHANGE or a batch that makes the member act, such as a PREPARE before its
//!    PRE-PREPARE, or a proposal before its NEW-VIEW.
//! 3. **Equal summaries.** Two states of a member are merged if they agree in the meaning of everything that
//!    it signed, its view, its block and its certificate, both now and at each restart. The states differ
//!    only in the messages that completed past quorums, which have no further use except as evidence.
//!    Evidence is therefore checked at the signer, for every pair of its statements.
//! 4. **Equal messages.** Of the valid messages with the same sender and meaning, only one is delivered. They
//!    differ in the signers of a certificate, the VIEW-CHANGEs that justify a proposal, or the echoes in an
//!    honest promise. Certificates that honest members send are validated, and the adversary delivers its own.
//!
//! A bug that invalidates one of these reasons can be missed. Random runs therefore test reductions 2 and 3:
//! they use neither, and every state that they reach must be a state of the search. Because states are
//! merged, a reported path may need other signers in a real committee.
//!
//! # Left out
//!
//! - Messages for other slots and epochs, or for views above the bound, and journal compaction.
//! - Slow payloads and slow execution: a missing payload arrives at once, and a decision is executed at once.
//! - STANDING, requests for payloads, and fetched blocks. The responses only repeat what is available.
//! - Byzantine VIEW-CHANGEs with several entries, such as a BPCon promise with both a proof and an echo.
//! - Honest votes that the Byzantine member relays, because the network can deliver them anyway.
//! - A proposal whose payload differs from its digest, and a single signature reused for another statement.
//!
//! Liveness and timers are left to the simulator.
//!
//! # Invariants and bounds
//!
//! Honest members never decide different values. No evidence accuses an honest member, and each of its
//! messages passes validation. A member votes only when it has the payload and has synced its journal.
//!
//! Each row is searched with the Byzantine member as the primary of each view, and as a member that leads no
//! view. Members that continue after deciding also certify the block and vote in later views.
//!
//! | view changes | restarts of an honest member | members continue after deciding |
//! |---|---|---|
//! | 0 | 1 | yes |
//! | 1 | 0 | yes |
//! | 1 | 1 | no |
//! | 2 | 0 | no |
//!
//! By default, the tests search one view change, to a Byzantine primary, in under a minute of processor time
//! on a 2 GHz Xeon. With `--include-ignored --nocapture`, they search all bounds for over 40 minutes, and
//! print the numbers of states. The search must detect 20 mutants under PBFT and 18 under BPCon, and must
//! find a fork when two members are Byzantine.

mod adversary;
mod honest;
mod messages;
mod moves;
mod search;
mod setting;

use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::views::View;
use synod_sim::committee::view_based::ViewBased;
use synod_types::mutant;

use honest::Rule::{self, Agreement, Durability, NoFalseAccusation};
use messages::{Kind, Meaning};
use search::Search;
use setting::{Bounds, Value};

const ONE_VIEW: Bounds = Bounds { last_view: 0, restarts: 0, after_decision: false };
const ONE_CHANGE: Bounds = Bounds { last_view: 1, ..ONE_VIEW };
const TWO_CHANGES: Bounds = Bounds { last_view: 2, ..ONE_VIEW };
const WITH_BLOCKS: Bounds = Bounds { after_decision: true, ..ONE_CHANGE };
const WITH_RESTART: Bounds = Bounds { restarts: 1, ..ONE_CHANGE };

#[test]
fn pbft_is_safe_when_the_new_primary_is_byzantine() {
    explore::<Pbft>(ONE_CHANGE, 1, 20);
}

#[test]
fn bpcon_is_safe_when_the_new_primary_is_byzantine() {
    explore::<Bpcon>(ONE_CHANGE, 1, 20);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_view_change_is_safe_while_blocks_are_executed_and_certified() {
    explore_every_role(WITH_BLOCKS);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_view_change_is_safe_with_a_restart() {
    explore_every_role(WITH_RESTART);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_restart_is_safe_while_blocks_are_executed_and_certified() {
    explore_every_role(Bounds { last_view: 0, restarts: 1, after_decision: true });
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn two_view_changes_are_safe() {
    explore_every_role(TWO_CHANGES);
}

#[test]
fn two_byzantine_members_cause_a_fork() {
    let pbft = Search::<Pbft, 2>::new(ONE_VIEW, &[0, 1]).run();
    let bpcon = Search::<Bpcon, 2>::new(ONE_VIEW, &[0, 1]).run();
    for violation in [pbft.unwrap_err(), bpcon.unwrap_err()] {
        println!("{}\n", violation.description);
        assert_eq!(violation.rule, Agreement);
    }
}

#[test]
#[should_panic(expected = "the search misses the state")]
fn random_runs_detect_a_state_that_the_exhaustive_search_missed() {
    let mut search = Search::<Pbft, 3>::new(ONE_VIEW, &[0]);
    search.run().unwrap();
    for seed in 0..100 {
        mutant::with("gen-7-other-ballot", || search.compare_with_random_run(seed));
    }
}

#[test]
fn each_checked_invariant_detects_a_mutant() {
    for assert_found in [assert_mutant_is_found::<Pbft>, assert_mutant_is_found::<Bpcon>] {
        assert_found("gen-1-send-before-persist", ONE_VIEW, 0, Durability);
        assert_found("gen-7-duplicate-signer", ONE_VIEW, 0, Agreement);
    }
    assert_mutant_is_found::<Pbft>("pbft-7-carry-nothing", ONE_CHANGE, 0, NoFalseAccusation);
    assert_mutant_is_found::<Bpcon>("bpx-4-carry-nothing", ONE_CHANGE, 0, NoFalseAccusation);
}

#[test]
fn an_early_proposal_that_displaces_a_carried_value_causes_a_fork() {
    assert_mutant_is_found::<Pbft>("pbft-8-early-proposal-wins", ONE_CHANGE, 1, Agreement);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_safety_mutants_of_pbft_are_found() {
    for (mutant, bounds, byzantine, rule) in [
        ("gen-2-forget-begun", WITH_RESTART, 0, NoFalseAccusation),
        ("gen-2-forget-left", WITH_RESTART, 0, NoFalseAccusation),
        ("gen-2-forget-prepared", WITH_RESTART, 0, NoFalseAccusation),
        ("gen-7-other-ballot", ONE_CHANGE, 0, NoFalseAccusation),
        ("pbft-2-forget-accepted", WITH_RESTART, 0, NoFalseAccusation),
        ("pbft-2-two-digests", ONE_CHANGE, 0, NoFalseAccusation),
        ("pbft-2-vote-without-body", ONE_CHANGE, 0, Durability),
        ("pbft-3-commit-short", ONE_CHANGE, 0, Agreement),
        ("pbft-3-primary-prepares", ONE_CHANGE, 0, Agreement),
        ("pbft-3-prepares-decide", ONE_CHANGE, 0, Agreement),
        ("pbft-6-vote-between-views", ONE_CHANGE, 1, Agreement),
        ("pbft-7-unchecked", ONE_CHANGE, 1, Agreement),
        ("pbft-8-min-s-own", WITH_BLOCKS, 1, Agreement),
        ("pbft-8-lower-view", TWO_CHANGES, 3, Agreement),
        ("pbft-8-verify-o-off", ONE_CHANGE, 1, Agreement),
        ("pbft-16-trust-links", ONE_CHANGE, 0, NoFalseAccusation),
    ] {
        assert_mutant_is_found::<Pbft>(mutant, bounds, byzantine, rule);
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_safety_mutants_of_bpcon_are_found() {
    for (mutant, bounds, byzantine, rule) in [
        ("bpx-1-echo-all", ONE_CHANGE, 0, NoFalseAccusation),
        ("bpx-1-forget-echo", WITH_RESTART, 2, NoFalseAccusation),
        ("bpx-1-no-body", ONE_CHANGE, 0, Durability),
        ("bpx-2-unproven", ONE_CHANGE, 0, NoFalseAccusation),
        ("bpx-3-few", ONE_CHANGE, 0, Agreement),
        ("bpx-3-forget-accepted", WITH_RESTART, 2, NoFalseAccusation),
        ("bpx-3-echoes-decide", ONE_CHANGE, 0, Agreement),
        ("bpx-4-early-proposal-wins", ONE_CHANGE, 1, Agreement),
        ("bpx-4-not-forced", ONE_CHANGE, 1, Agreement),
        ("bpx-4-unsigned", ONE_CHANGE, 1, NoFalseAccusation),
        ("bpx-5-unchecked", ONE_CHANGE, 1, Agreement),
        ("bpx-6-between-ballots", ONE_CHANGE, 1, Agreement),
        ("bpx-6-forget-begun", WITH_RESTART, 2, NoFalseAccusation),
        ("bpx-6-forget-promise", WITH_RESTART, 2, NoFalseAccusation),
        ("pbft-8-lower-view", TWO_CHANGES, 3, Agreement),
    ] {
        assert_mutant_is_found::<Bpcon>(mutant, bounds, byzantine, rule);
    }
}

/// Explores both protocols with the Byzantine member as the primary of each view, and as a mere backup.
fn explore_every_role(bounds: Bounds) {
    let roles = || 0..=bounds.last_view as u8 + 1;
    // The longest of these searches ends long after all other tests, which would leave one core working alone.
    std::thread::scope(|scope| {
        scope.spawn(|| roles().for_each(|byzantine| explore::<Pbft>(bounds, byzantine, 100)));
        roles().for_each(|byzantine| explore::<Bpcon>(bounds, byzantine, 100));
    });
}

/// Explores all states. No state may break a rule, and each expected event must happen in some state.
fn explore<P: ViewBased>(bounds: Bounds, byzantine: u8, random_runs: u64) {
    let name = format!("{} with Byzantine member {byzantine}, {bounds:?}", P::NAME);
    let mut search = Search::<P, 3>::new(bounds, &[byzantine]);
    match search.run() {
        Ok(states) => println!("{name}: {states} states, {} batches", search.moves.batch_count()),
        Err(violation) => panic!("{name} breaks {:?}:\n{}", violation.rule, violation.description),
    }
    assert!(search.moves.shared.has_caught_byzantine, "{name}: no member reports evidence");
    for meaning in expected_messages(bounds) {
        assert!(search.has_seen(meaning), "{name}: no state has {meaning:?}");
    }
    let complete_runs = (0..random_runs).filter(|seed| search.compare_with_random_run(*seed)).count();
    println!("{complete_runs} of {random_runs} random runs can decide in the last view");
    assert!(complete_runs > 0, "{name}: the random runs end too early");
}

/// Returns messages whose existence shows that a search is not vacuous. For example, each new view must be
/// able to carry the first payload over, and to decide the other payload instead.
fn expected_messages(bounds: Bounds) -> Vec<Meaning> {
    let about = |kind, view, value| Meaning { kind, view, proposal: Some((view, value)), block: None };
    let mut expected = vec![about(Kind::Decision, View(0), Value::A)];
    for view in (1..=bounds.last_view).map(View) {
        expected.push(about(Kind::NewView, view, Value::A));
        expected.push(about(Kind::Decision, view, Value::A));
        expected.push(about(Kind::Decision, view, Value::B));
    }
    if bounds.after_decision {
        expected.push(Meaning::of_block(Kind::Certificate, Value::A.block()));
    }
    expected
}

/// Checks that the first violation under a mutant breaks `rule`, and prints the path to it.
fn assert_mutant_is_found<P: ViewBased>(mutant: &str, bounds: Bounds, byzantine: u8, rule: Rule) {
    match mutant::with(mutant, || Search::<P, 3>::new(bounds, &[byzantine]).run()) {
        Ok(states) => panic!("{mutant} survives {states} states of {}", P::NAME),
        Err(violation) => {
            println!("{mutant} breaks {:?} in {}:\n{}\n", violation.rule, P::NAME, violation.description);
            assert_eq!(violation.rule, rule, "{mutant}");
        }
    }
}
