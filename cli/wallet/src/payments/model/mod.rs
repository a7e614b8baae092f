//! Checks the shipped payment engine against a user who may issue any command at any time.
//!
//! - [`network`]: any transaction that has left a wallet may execute whenever its nonce is next.
//! - [`commands`] runs the engine as the CLI does, and [`user`] labels each command with an intention.
//! - [`world`] defines the events and faults, and [`invariants`] what must hold.
//! - [`search`] explores small scenarios exhaustively, and large ones with random walks.
//!
//! `docs/testing.md` states the bounds, and what the model leaves out.

mod commands;
mod invariants;
mod network;
mod search;
mod user;
mod world;

use self::commands::{Form, UNNAMED};
use self::search::{Counterexample, Scenario};
use super::engine::Wait;

const RUNS: [&str; 3] = ["march", "april", UNNAMED];

/// Returns the scenario with every command and fault, which is too large for an exhaustive search.
fn everything(has_committee: bool) -> Scenario {
    let mut forms = vec![
        Form::Send(1),
        Form::Send(1),
        Form::Send(2),
        Form::SendExpiring(1),
        Form::SendAgain(1),
        Form::Reference("invoice-1", 1),
        Form::Reference("invoice-2", 1),
        Form::List("march", &[2, 3, 1]),
        Form::List("march", &[2]),
        Form::ForcedList("april", &[1, 2]),
        Form::Look,
    ];
    forms.extend(RUNS.map(|run| Form::List(run, &[1, 2])));
    let waits = &[Wait::Submitted, Wait::Included, Wait::Final];
    Scenario {
        has_committee,
        forms,
        uses_ids: true,
        waits,
        homes: 2,
        commands: 12,
        faults: 8,
        mutant: None,
        only: None,
    }
}

fn small(has_committee: bool, forms: &[Form], commands: u8, faults: u8) -> Scenario {
    let forms = forms.to_vec();
    Scenario { forms, waits: &[Wait::Included], homes: 1, commands, faults, ..everything(has_committee) }
}

fn describe((violation, events): &Counterexample) -> String {
    let events: Vec<_> = events.iter().map(|event| format!("  {event:?}")).collect();
    format!("{violation:?} after\n{}", events.join("\n"))
}

/// The engine breaks these invariants. The walks must find each violation without guidance.
#[test]
fn random_walks_find_the_known_faults() {
    use invariants::Violation::*;
    for has_committee in [true, false] {
        let mut found: Vec<_> = (1..4_000).filter_map(|seed| everything(has_committee).walk(seed)).collect();
        found.sort_by_key(|(_, events)| events.len());
        for kind in [DoublePayment, ForeignReceipt, FalseReceipt, UnlistedDebt, HarmfulCancellation, Eviction]
        {
            let examples: Vec<_> = found.iter().filter(|(violation, _)| *violation == kind).collect();
            eprintln!("committee: {has_committee}; {kind:?} in {} walks", examples.len());
            assert!(!examples.is_empty());
            for example in &examples {
                eprintln!("{}", describe(example));
            }
        }
        assert!(found.iter().all(|(violation, _)| *violation != NeedlessStop));
    }
}
#[test]
fn the_exhaustive_search_finds_the_second_payment_after_a_reorganisation() {
    let only = Some(invariants::Violation::DoublePayment);
    let found =
        Scenario { only, uses_ids: false, ..small(false, &[Form::Send(1), Form::Look], 3, 1) }.explore();
    eprintln!("{}", describe(&found.expect("the engine pays twice")));
}
