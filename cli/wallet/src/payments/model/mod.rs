//! Checks the shipped payment engine against a user who may issue any command at any time.
//!
//! - [`network`]: any transaction that has left a wallet may execute whenever its nonce is next.
//! - [`commands`] runs the engine as the CLI does, and [`user`] labels each command with an intention.
//! - [`world`] defines the events and faults, and [`invariants`] what must hold.
//! - [`search`] explores small scenarios exhaustively, and large ones with random walks.
//! - [`witnesses`] scripts the paths to those mutants that the walks reach too rarely.
//! - [`loading`] repeats the walks on a store that loads finished payments on demand, through [`records`].
//!
//! Two wallets share a key, under a committee or under proof of work, with or without the rule `payment_names`. The
//! commands are plain payments, references, lists, `--again`, `--reopen`, `bump`, `cancel`, `resume`, `resolve` and
//! `reconcile`, under each `--wait`. Amounts and names recur, and hours pass between commands. Files have equal rows, and
//! are edited: amounts change, rows come and go, and a recipient moves. The invariants are:
//!
//! - Under the rule, no name succeeds twice. Nothing excuses that.
//! - Each intention executes at most once, and each group in one version, whichever wallet pays it. The exceptions are
//!   those in the manual: a transaction that was signed while no node showed the other wallet's, a plain payment from the
//!   other wallet, a transaction that the user has dismissed, and a failure that a rollback has revived.
//! - No command submits a name that it could have seen paid, or that is cancelled.
//! - Each success shows a transaction of its own intention and amount, which is on the chain.
//! - Each unpaid intention is listed, or was given up.
//! - Nothing that was reported as finally cancelled executes, barring a rollback.
//! - Following the hints finishes or cancels every payment.
//! - Without faults, edits and unfinished payments, no command stops, and no plain payment resumes another.
//! - No cancellation releases a row, other commands name the rows that they release, and no retry evicts the
//!   other wallet's payment.
//!
//! The faults are crashes between any two effects; Byzantine, lagging, cut-off, pruned and slow nodes; rejections of
//! transactions that a node keeps; duplicated requests; lost mempools; replacements by an outside tool; failed and expired
//! transactions; reorganisations; rollbacks; and lost or restored journals. Timeouts are unlimited. A walk or a script must
//! detect every mutant.
//!
//! | search | in `.ci/system` | in `.ci/long` |
//! |---|---|---|
//! | walks of up to 12 commands and 8 faults | 500 for each of the four kinds of network | 15,000 |
//! | such walks with one reference and one edited run | 500 for each kind of network | 15,000 |
//! | exhaustive, with two or three paying commands and the default `--wait` | 2 commands and 1 fault | 3 commands and 1 fault; 2 commands and 2 faults |
//!
//! The model leaves out concurrent commands, signatures, proofs, tokens, damaged files, `salvage`, linked networks, the
//! journals of earlier releases, and a rule that a committee enables later. After a rollback, no node prunes, and only
//! transactions that had succeeded or that the rule guards are replayed. A reported success is believed once every node has
//! pruned its block. The model never sees the text of a hint, so `cli/tests/it/wallet/advice` runs the printed commands.

mod commands;
mod invariants;
mod loading;
mod network;
mod records;
mod search;
mod user;
mod witnesses;
mod world;

use self::commands::{ADDED_REFERENCE, ANNA, BEN, BEN_MOVED, Form};
use self::invariants::Violation;
use self::search::{Counterexample, Scenario};
use super::engine::Wait;
use super::mutants::Mutant;

/// Whether a network has a committee, and whether it has the rule `payment_names`.
const NETWORKS: [(bool, bool); 4] = [(true, true), (false, true), (true, false), (false, false)];
const RUNS: [&str; 2] = ["march", "april"];
const INVOICE: Form = Form::Reference("invoice-1", 1);
const MARCH: Form = Form::List("march", &[(ANNA, 1), (BEN, 2)]);
const SEND_AND_LIST: [Form; 2] = [Form::Send(1), MARCH];
const PLAIN_AND_AGAIN: [Form; 2] = [Form::Send(1), Form::SendAgain(1)];
/// One reference and one run, each in several versions.
const EDITED_NAMES: [Form; 11] = [
    INVOICE,
    Form::Reference("invoice-1", 2),
    Form::ByHand(1),
    MARCH,
    MARCH,
    Form::List("march", &[(BEN, 2)]),
    Form::List("march", &[(BEN, 3), (ANNA, 1)]),
    Form::List("march", &[(ANNA, 1), (BEN_MOVED, 2)]),
    Form::List("march", &[(BEN, 2), (ANNA, 1), (BEN, 2)]),
    Form::List("march", &[(BEN, 2), (ANNA, 1), (BEN, 1)]),
    Form::ResumeRun("march"),
];

/// Returns the scenario with every command and fault, which is too large for an exhaustive search.
fn full_scenario(has_committee: bool, has_rule: bool) -> Scenario {
    let mut forms = vec![
        Form::Send(1),
        Form::Send(1),
        Form::Send(2),
        Form::SendExpiring(1),
        Form::SendAgain(1),
        Form::Reference("invoice-2", 1),
        Form::Reference(ADDED_REFERENCE, 1),
        Form::List("april", &[(ANNA, 1), (BEN, 2)]),
        Form::Look,
        Form::CancelRuns(&["march"]),
        Form::Reconcile,
    ];
    forms.extend(EDITED_NAMES);
    Scenario {
        has_committee,
        has_rule,
        forms,
        uses_ids: true,
        reopens: true,
        waits: &[Wait::Submitted, Wait::Included, Wait::Final],
        homes: 2,
        loses_journals: true,
        commands: 12,
        faults: 8,
        mutant: None,
    }
}

fn small_scenario(has_committee: bool, forms: &[Form], commands: u8, faults: u8) -> Scenario {
    Scenario {
        forms: forms.to_vec(),
        waits: &[Wait::Included],
        homes: 1,
        loses_journals: false,
        commands,
        faults,
        ..full_scenario(has_committee, true)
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

/// Takes `count` walks for each kind of network, and fails with the shortest counterexamples. `forms` narrows the user's
/// choices, and `test` selects the test that replays a walk.
fn check_walks(count: u64, forms: Option<&[Form]>, test: &str) {
    let mut failures = Vec::new();
    for (has_committee, has_rule) in NETWORKS {
        let mut scenario = full_scenario(has_committee, has_rule);
        scenario.forms = forms.map_or(scenario.forms, <[Form]>::to_vec);
        let walks =
            seeds(count).filter_map(|seed| Some((scenario.walk(seed)?, seed, has_committee, has_rule)));
        failures.extend(walks);
    }
    failures.sort_by_key(|((_, events), ..)| events.len());
    for (found, seed, has_committee, has_rule) in failures.iter().take(10) {
        eprintln!("committee: {has_committee}; rule: {has_rule}; {}", describe(found));
        eprintln!(
            "replay: SYNOD_SEED={seed} SYNOD_PAYMENT_WALKS=1 cargo test -p synod-wallet --lib {test} -- --ignored"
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
    check_walks(500, None, "random_walks");
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_for_edited_names() {
    check_walks(500, Some(&EDITED_NAMES), "edited_names");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_on_many_walks() {
    check_walks(15_000, None, "random_walks");
    check_walks(15_000, Some(&EDITED_NAMES), "edited_names");
}

/// Few commands make it likely that `--again` meets an unseen payment that is old, or whose block is pruned.
#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_deliberate_repeats() {
    check_walks(2_500, Some(&PLAIN_AND_AGAIN), "deliberate_repeats");
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_invariants_hold_for_any_two_commands_and_one_fault() {
    check_every_state(&small_scenario(true, &SEND_AND_LIST, 2, 1));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_more_commands_and_faults() {
    let payroll = [Form::Send(1), Form::List("march", &[(ANNA, 1)]), Form::List("april", &[(ANNA, 1)])];
    check_every_state(&small_scenario(false, &SEND_AND_LIST, 2, 1));
    check_every_state(&Scenario { uses_ids: false, ..small_scenario(true, &payroll, 3, 1) });
    check_every_state(&Scenario {
        uses_ids: false,
        ..small_scenario(false, &[Form::Send(1), Form::Look], 3, 1)
    });
    check_every_state(&Scenario {
        homes: 2,
        uses_ids: false,
        ..small_scenario(true, &[Form::Send(1), INVOICE], 2, 2)
    });
}

/// These are the faults of release 0.9.0: a standby machine pays a name that waits at a cut-off node, or that a
/// reorganisation revives.
#[test]
#[ignore = "model checker: .ci/system runs it"]
fn without_the_ledgers_check_two_machines_pay_a_name_twice() {
    for has_committee in [true, false] {
        for form in [INVOICE, MARCH] {
            let sound = Scenario { forms: vec![form], ..full_scenario(has_committee, true) };
            let broken = Scenario { mutant: Some(Mutant::LedgerIgnoresClaims), ..sound.clone() };
            let pays_twice = |seed: &u64| {
                broken.walk(*seed).is_some_and(|(violation, _)| violation == Violation::NamePaidTwice)
            };
            let seed = (1..=5_000).find(pays_twice).expect("a name is paid twice");
            assert_eq!(sound.walk(seed), None);
        }
    }
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn each_mutant_breaks_an_invariant() {
    let mut survivors = Vec::new();
    for mutant in Mutant::ALL.iter().copied().filter(|mutant| witnesses::script_for(*mutant).is_none()) {
        let scenarios = NETWORKS.map(|(has_committee, has_rule)| {
            let mut scenario = Scenario { mutant: Some(mutant), ..full_scenario(has_committee, has_rule) };
            scenario.forms = forms_for(mutant).unwrap_or(scenario.forms);
            scenario
        });
        let is_killed = |scenario: &Scenario, seed| {
            let failure = scenario.walk(seed)?;
            let unmutated = Scenario { mutant: None, ..scenario.clone() };
            unmutated.walk(seed).is_none().then_some(failure)
        };
        let walk = |seed| Some((seed, scenarios.iter().find_map(|scenario| is_killed(scenario, seed))?));
        match (1..=1_000).find_map(walk) {
            Some((seed, (violation, _))) => eprintln!("{mutant:?} causes {violation:?} with seed {seed}"),
            None => survivors.push(mutant),
        }
    }
    assert_eq!(survivors, []);
}

/// Narrows the user's choices for the mutants that unrestricted walks reach only rarely.
fn forms_for(mutant: Mutant) -> Option<Vec<Form>> {
    Some(match mutant {
        Mutant::RetractionIsForgotten | Mutant::ReferenceCountsAsShown => vec![Form::Send(1), INVOICE],
        Mutant::UnsettledFailureFreesNonce | Mutant::RuleIsAssumed => vec![INVOICE],
        Mutant::AgainClosesStalePaymentEarly => PLAIN_AND_AGAIN.to_vec(),
        Mutant::PendingTransactionsAreIgnored | Mutant::NameIsNotLookedUp => vec![INVOICE, MARCH],
        Mutant::OtherContentIsIgnored | Mutant::ExchangedGroupIsPaid => EDITED_NAMES.to_vec(),
        _ => return None,
    })
}
