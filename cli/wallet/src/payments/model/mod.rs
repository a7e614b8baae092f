//! Checks the shipped payment engine against a user who may issue any command at any time.
//!
//! - [`network`]: any transaction that has left a wallet may execute whenever its nonce is next.
//! - [`commands`] runs the engine as the CLI does, and [`user`] labels each command with an intention.
//! - [`advice`]: the commands that the wallet's hints offer.
//! - [`world`] defines the events and faults, and [`invariants`] what must hold.
//! - [`search`] explores small scenarios exhaustively, and large ones with random walks.
//! - [`revivals`] follows sequences of events that are too long for the walks.
//! - [`loading`] repeats the walks on a store that loads finished payments on demand, through [`records`].
//!
//! Two wallets share a key, under a committee or under proof of work. The commands are plain payments,
//! references, lists, `--again`, `--force`, `--retry-now`, `bump`, `cancel`, `resume`, `resolve` and `reconcile`,
//! under each `--wait`. Amounts and names recur, and hours pass between commands. The user follows the wallet's
//! advice as the same intention. The invariants are:
//!
//! - Each intention executes at most once on the current chain, whichever wallet pays it. One exception is a
//!   transaction that was retried with `--retry-now`, and that a reorganisation has revived. The other is a
//!   transaction that was signed while no node showed the other wallet's, or by a command that compares no names.
//! - Each success has its own transaction on the chain, except for announced skips and resumptions.
//! - Each unpaid intention is listed, or was given up.
//! - Nothing that was reported as finally cancelled executes, barring a rollback.
//! - Following the hints finishes or cancels every payment.
//! - Without faults, no command stops except with `run_pending`, and no plain payment resumes another.
//! - No cancellation releases a row, other commands name the rows that they release, and no retry evicts the
//!   other wallet's payment.
//!
//! The faults are crashes between any two effects; Byzantine, lagging, pruned and slow nodes; rejections for
//! lack of funds; duplicated requests; lost mempools; replacements by an outside tool; failed and expired
//! transactions; reorganisations; rollbacks; and lost or restored journals. Timeouts are unlimited. The walks must detect every mutant.
//!
//! | search | in `.ci/system` | in `.ci/long` |
//! |---|---|---|
//! | walks of up to 12 commands and 8 faults | 1,000 for each kind of network | 30,000 |
//! | such walks with references and runs only | 1,000 for each kind of network | 30,000 |
//! | exhaustive, with two or three paying commands and the default `--wait` | 2 commands and 1 fault | 3 commands and 1 fault; 2 commands and 2 faults |
//!
//! The model leaves out concurrent commands, signatures, proofs, tokens, damaged files, `salvage`, linked
//! networks, `pay --again`, and equal rows within one list. After a rollback, no node prunes, and only
//! transactions that had succeeded are replayed. A reported success is believed once every node has pruned
//! its block. The model never sees the text of a hint, so `cli/tests/it/wallet/advice` runs the printed commands.

mod advice;
mod commands;
mod invariants;
mod loading;
mod network;
mod records;
mod revivals;
mod search;
mod user;
mod world;

use self::commands::{ADDED_REFERENCE, Form, UNNAMED};
use self::invariants::Violation;
use self::network::{ChainEvent, Delivery};
use self::search::{Counterexample, Scenario};
use self::world::{Event, World};
use super::engine::Wait;
use super::mutants::{ACTIVE, Mutant};

const SEND_AND_LIST: [Form; 2] = [Form::Send(1), Form::List("march", &[1, 2])];
const PLAIN_AND_AGAIN: [Form; 2] = [Form::Send(1), Form::SendAgain(1)];
const NAMES: [Form; 4] = [
    Form::Reference("invoice-1", 1),
    Form::Reference("invoice-2", 1),
    Form::List("march", &[1, 2]),
    Form::List("march", &[2]),
];
const RUNS: [&str; 3] = ["march", "april", UNNAMED];

/// Returns the scenario with every command and fault, which is too large for an exhaustive search.
fn full_scenario(has_committee: bool) -> Scenario {
    let mut forms = vec![
        Form::Send(1),
        Form::Send(1),
        Form::Send(2),
        Form::SendExpiring(1),
        Form::SendAgain(1),
        Form::Reference("invoice-1", 1),
        Form::Reference("invoice-2", 1),
        Form::Reference(ADDED_REFERENCE, 1),
        Form::List("march", &[2, 3, 1]),
        Form::List("march", &[2]),
        Form::ForcedList("april", &[1, 2]),
        Form::Look,
        Form::CancelRuns(&["march"]),
        Form::Reconcile,
    ];
    forms.extend(RUNS.map(|run| Form::List(run, &[1, 2])));
    let waits = &[Wait::Submitted, Wait::Included, Wait::Final];
    Scenario {
        has_committee,
        forms,
        uses_ids: true,
        retries_unadvised: !has_committee,
        waits,
        homes: 2,
        loses_journals: true,
        commands: 12,
        faults: 8,
        mutant: None,
    }
}

/// Returns the full scenario without lost journals and added references, which make the other paths rarer.
fn scenario_with_intact_journals(has_committee: bool) -> Scenario {
    let mut scenario = Scenario { loses_journals: false, ..full_scenario(has_committee) };
    scenario.forms.retain(|form| !matches!(form, Form::Reference(ADDED_REFERENCE, _)));
    scenario
}

fn small_scenario(has_committee: bool, forms: &[Form], commands: u8, faults: u8) -> Scenario {
    let forms = forms.to_vec();
    Scenario {
        forms,
        retries_unadvised: false,
        waits: &[Wait::Included],
        homes: 1,
        loses_journals: false,
        commands,
        faults,
        ..full_scenario(has_committee)
    }
}

fn describe((violation, events): &Counterexample) -> String {
    let events: Vec<_> = events.iter().map(|event| format!("  {event:?}")).collect();
    format!("{violation:?} after\n{}", events.join("\n"))
}

/// Returns the seeds of `count` walks, unless the environment chooses others.
fn seeds(count: u64) -> std::ops::Range<u64> {
    let setting = |name| std::env::var(name).ok().map(|value| value.parse::<u64>().expect("a number"));
    let first = setting("SYNOD_SEED").unwrap_or(1);
    first..first + setting("SYNOD_PAYMENT_WALKS").unwrap_or(count)
}

/// Takes `count` walks for each kind of network, and fails with the shortest counterexamples.
fn check_walks(count: u64) {
    let mut failures = Vec::new();
    for seed in seeds(count) {
        for has_committee in [true, false] {
            failures
                .extend(full_scenario(has_committee).walk(seed).map(|found| (seed, has_committee, found)));
        }
    }
    failures.sort_by_key(|(_, _, (_, events))| events.len());
    for (seed, has_committee, found) in failures.iter().take(10) {
        eprintln!("committee: {has_committee}; {}", describe(found));
        eprintln!(
            "replay: SYNOD_SEED={seed} SYNOD_PAYMENT_WALKS=1 cargo test -p synod-wallet --lib random_walks \
             -- --ignored"
        );
    }
    assert_eq!(failures.len(), 0, "walks have broken an invariant");
}

fn check_every_state(scenario: &Scenario) {
    if let Some(found) = scenario.explore() {
        panic!("{}", describe(&found));
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_on_random_walks() {
    check_walks(1_000);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_on_many_walks() {
    check_walks(30_000);
}

/// In these walks, a reorganisation revives a row's first transaction while its list starts, `resume --retry-now` names
/// a replaced row, a plain `--retry-now` follows a settled failure, and a plain command retries the payment that it finds
/// dropped although it also equals an owed row.
#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_on_rare_walks_with_early_retries() {
    for seed in [940_164, 936_641, 927_480, 25_125] {
        if let Some(found) = scenario_with_intact_journals(false).walk(seed) {
            panic!("seed {seed}: {}", describe(&found));
        }
    }
}

/// In this walk, a plain `--retry-now` resumes a retry that was reported as submitted, and times out.
#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_after_an_early_retry_is_resumed() {
    let scenario = Scenario { forms: PLAIN_AND_AGAIN.to_vec(), ..scenario_with_intact_journals(false) };
    if let Some(found) = scenario.walk(299_572) {
        panic!("{}", describe(&found));
    }
}

/// In this walk, a lagging node hides that a payment which the user has declared paid is dropped, and a plain command
/// retries it.
#[test]
fn the_invariants_hold_after_a_declared_payment_has_failed_unseen() {
    let scenario = Scenario { forms: PLAIN_AND_AGAIN.to_vec(), ..full_scenario(false) };
    if let Some(found) = scenario.walk(498_579) {
        panic!("{}", describe(&found));
    }
}

/// In these walks, the user bumps a retry whose reference is paid, sees one home's transaction dropped after the other
/// home's receipt, and repeats a replaced row after assigning its transaction to the replacement.
#[test]
fn the_invariants_hold_on_rare_walks_across_journals() {
    for seed in [522_904, 507_082, 516_989] {
        if let Some(found) = full_scenario(false).walk(seed) {
            panic!("seed {seed}: {}", describe(&found));
        }
    }
}

/// In these walks, a plain command follows a success that only the other home has retracted, and a list follows the loss
/// of the journal in which it has replaced another run.
#[test]
fn the_invariants_hold_if_a_journal_lacks_a_retraction_or_a_replacement() {
    for seed in [741_902, 744_626, 740_734] {
        if let Some(found) = full_scenario(false).walk(seed) {
            panic!("seed {seed}: {}", describe(&found));
        }
    }
}

/// Few commands make it likely that a payment is retried early, and that a reorganisation follows.
#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_for_early_retries() {
    let count = std::env::var("SYNOD_PAYMENT_WALKS").map_or(500, |count| count.parse().expect("a number"));
    for form in [Form::Send(1), Form::Reference("invoice-1", 1), Form::List("march", &[1, 2])] {
        let scenario = Scenario { forms: vec![form], ..full_scenario(false) };
        let failures = (1..=count).filter_map(|seed| scenario.walk(seed));
        if let Some(found) = failures.min_by_key(|(_, events)| events.len()) {
            panic!("{}", describe(&found));
        }
    }
}

/// Few commands make it likely that `--again` meets an unseen payment that is old, or whose block is pruned.
#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_deliberate_repeats() {
    for has_committee in [true, false] {
        let scenario = Scenario { forms: PLAIN_AND_AGAIN.to_vec(), ..full_scenario(has_committee) };
        for seed in seeds(5_000) {
            if let Some(found) = scenario.walk(seed) {
                panic!("seed {seed}: {}", describe(&found));
            }
        }
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_for_any_two_commands_and_one_fault() {
    check_every_state(&small_scenario(true, &SEND_AND_LIST, 2, 1));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_more_commands_and_faults() {
    let payroll = [Form::Send(1), Form::List("march", &[1]), Form::List("april", &[1])];
    let singles = [Form::Send(1), Form::Reference("invoice-1", 1)];
    check_every_state(&small_scenario(false, &SEND_AND_LIST, 2, 1));
    check_every_state(&Scenario { uses_ids: false, ..small_scenario(true, &payroll, 3, 1) });
    check_every_state(&Scenario {
        uses_ids: false,
        ..small_scenario(false, &[Form::Send(1), Form::Look], 3, 1)
    });
    check_every_state(&Scenario { homes: 2, uses_ids: false, ..small_scenario(true, &singles, 2, 2) });
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_for_names_that_move_between_journals() {
    check_walks_with_names(1_000);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_names_on_many_walks() {
    check_walks_with_names(30_000);
}

/// One home pays a reference, the other retries it early, and a reorganisation lets both transactions succeed.
#[test]
fn resuming_another_homes_duplicate_of_an_early_retry_takes_it_off_the_list() {
    let scenario = Scenario { forms: NAMES.to_vec(), ..full_scenario(false) };
    let (world, _) = scenario.random_path(550_946);
    let journal = &world.homes[1];
    let is_fetched_duplicate = |key| journal.is_duplicate(key) && journal.payment(key).is_fetched;
    assert!(journal.unresolved().any(is_fetched_duplicate), "the seed no longer leads to such a duplicate");
    assert_eq!(world.check_future(), None);
}

/// Few names make it likely that a name is repeated in the other home, or after the loss of a journal.
fn check_walks_with_names(count: u64) {
    for seed in seeds(count) {
        for has_committee in [true, false] {
            let scenario = Scenario { forms: NAMES.to_vec(), ..full_scenario(has_committee) };
            if let Some(found) = scenario.walk(seed) {
                panic!(
                    "committee: {has_committee}; {}\nreplay: SYNOD_SEED={seed} SYNOD_PAYMENT_WALKS=1 cargo test -p \
                     synod-wallet --lib between_journals -- --ignored",
                    describe(&found)
                );
            }
        }
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn a_wallet_that_only_trusts_its_journal_pays_twice_from_a_second_home_and_after_a_loss() {
    for form in [NAMES[0], NAMES[2]] {
        let alone =
            Scenario { mutant: Some(Mutant::PaysWithoutFetching), ..small_scenario(true, &[form], 2, 0) };
        let two_homes = Scenario { homes: 2, ..alone.clone() };
        let lost_journal = Scenario { loses_journals: true, faults: 1, ..alone.clone() };
        assert_eq!(alone.explore(), None);
        for scenario in [two_homes, lost_journal] {
            let (violation, _) = scenario.explore().expect("the name is paid twice");
            assert!(
                matches!(violation, Violation::DoublePayment | Violation::KnownDuplicate),
                "{violation:?}"
            );
            check_every_state(&Scenario { mutant: None, ..scenario });
        }
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn submitting_a_lost_name_that_the_other_home_has_paid_breaks_an_invariant() {
    let [first_invoice, second_invoice, both_rows, second_row] = NAMES;
    let cases = [
        (Mutant::ResubmitsOtherNames, vec![first_invoice, second_invoice], second_invoice, Form::Send(2)),
        (Mutant::ResubmitsWithoutComparing, vec![both_rows], second_row, second_row),
    ];
    for (mutant, lost, paid_elsewhere, last) in cases {
        for (active, expected) in [(None, None), (Some(mutant), Some(Violation::KnownDuplicate))] {
            ACTIVE.set(active);
            let mut world = World::new(true);
            for form in &lost {
                world.run_until(0, *form, Wait::Submitted, Delivery::Honest);
            }
            world.apply(Event::Chain(ChainEvent::LoseMempool));
            world.run_until(1, paid_elsewhere, Wait::Final, Delivery::Honest);
            world.run_until(0, last, Wait::Submitted, Delivery::Honest);
            assert_eq!(world.check(), expected, "{mutant:?}");
        }
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn each_mutant_breaks_an_invariant() {
    let mut survivors = Vec::new();
    for mutant in Mutant::ALL {
        let scenarios = [true, false].map(|has_committee| Scenario {
            mutant: Some(mutant),
            forms: forms_for(mutant),
            ..scenario_with_intact_journals(has_committee)
        });
        let is_killed = |scenario: &Scenario, seed| {
            let failure = scenario.walk(seed)?;
            let unmutated = Scenario { mutant: None, ..scenario.clone() };
            if unmutated.walk(seed).is_some() {
                return None;
            }
            Some(failure)
        };
        let walk = |seed| Some((seed, scenarios.iter().find_map(|scenario| is_killed(scenario, seed))?));
        match (1..=5_000).find_map(walk) {
            Some((seed, (violation, _))) => eprintln!("{mutant:?} causes {violation:?} with seed {seed}"),
            None => survivors.push(mutant),
        }
    }
    assert_eq!(survivors, []);
}

/// Narrows the user's choices for the mutants that unrestricted walks reach only rarely.
fn forms_for(mutant: Mutant) -> Vec<Form> {
    match mutant {
        Mutant::ExpiryIgnoresNonce => vec![Form::SendExpiring(1), Form::Send(1), Form::SendExpiring(2)],
        Mutant::UnsettledFailureFreesNonce => vec![Form::Reference("invoice-1", 1)],
        Mutant::AgainClosesUnknownPayment | Mutant::AgainClosesStalePaymentEarly => PLAIN_AND_AGAIN.to_vec(),
        Mutant::CancelLowestFirst => vec![Form::List("march", &[2, 3, 1]), Form::CancelRuns(&["march"])],
        Mutant::RetryEvicts => vec![Form::List("march", &[1, 2]), Form::List("april", &[2, 3, 1])],
        Mutant::EarlyRetryIsSeparate | Mutant::PendingCancellationAllowsRetry | Mutant::RevivalIsIgnored => {
            vec![Form::Send(1), Form::Reference("invoice-1", 1)]
        }
        Mutant::PendingTransactionsAreIgnored
        | Mutant::MissingTransactionIsIgnored
        | Mutant::TagIsIgnored => NAMES.to_vec(),
        Mutant::AddedReferenceIsSeparate | Mutant::ReferenceCountsAsShown => {
            vec![Form::Send(1), Form::Reference(ADDED_REFERENCE, 1)]
        }
        _ => scenario_with_intact_journals(true).forms,
    }
}
