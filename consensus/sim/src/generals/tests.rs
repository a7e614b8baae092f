//! Tests every possible behaviour of the traitors for up to four generals, and random behaviour for larger
//! armies.

use std::collections::BTreeSet;
use std::ops::Range;

use synod_hostile::seed_range;
use synod_types::mutant;

use super::{Army, Decisions, General, Message, ORDERS, Order, oral, signed};
use crate::choices::Choices;
use synod_consensus_core::Random;

type Algorithm = fn(&Army, u8, &mut Choices, &mut dyn FnMut(Message<'_>)) -> Decisions;

/// Each choice of so many traitors, under both orders.
fn armies(generals: u8, traitors: u8) -> Vec<Army> {
    let sets = (0..1_u32 << generals).filter(|set| set.count_ones() == u32::from(traitors));
    let members =
        |set: u32| (0..generals).filter(move |general| set >> general & 1 == 1).map(General).collect();
    let armies = sets.flat_map(|set| ORDERS.map(|order| Army { generals, traitors: members(set), order }));
    armies.collect()
}

/// More lies than this fail a search: if it were cut short, it would prove nothing.
const LIES: u64 = 1_000_000;

/// Tries every lie, and counts the runs in which the loyal generals were divided or disobeyed.
fn count_failing_runs(name: &str, algorithm: Algorithm, generals: u8, traitors: u8, m: u8) -> u64 {
    let mut runs = 0;
    let mut failures = 0;
    for army in armies(generals, traitors) {
        runs += Choices::every(LIES, |choices| {
            let decisions = algorithm(&army, m, choices, &mut |_| {});
            failures += u64::from(army.broken(&decisions).is_some());
        });
    }
    println!(
        "{name}({m}), {generals} generals, {traitors} traitors: {failures} of {runs} runs fail; all lies, bound {LIES}"
    );
    failures
}

fn draw(random: &mut Random, generals: u8, traitors: usize) -> Army {
    let mut set = BTreeSet::new();
    while set.len() < traitors {
        set.insert(General(random.below(generals.into()) as u8));
    }
    Army { generals, traitors: set, order: ORDERS[random.below(2) as usize] }
}

/// Returns the first of the seeds whose run fails.
fn first_failure(
    algorithm: Algorithm,
    generals: u8,
    traitors: usize,
    m: u8,
    mut seeds: Range<u64>,
) -> Option<u64> {
    seeds.find(|seed| {
        let army = draw(&mut Random::new(*seed), generals, traitors);
        army.broken(&algorithm(&army, m, &mut Choices::seeded(*seed), &mut |_| {})).is_some()
    })
}

fn count_messages(algorithm: Algorithm, army: &Army, m: u8) -> u64 {
    let mut messages = 0;
    algorithm(army, m, &mut Choices::seeded(1), &mut |_| messages += 1);
    messages
}

fn loyal(generals: u8) -> Army {
    Army { generals, traitors: BTreeSet::new(), order: Order::Attack }
}

#[test]
fn lsp_1_the_number_of_oral_messages_matches_the_papers_formula() {
    assert_eq!([(4, 1), (7, 2), (10, 3)].map(|(n, m)| oral::messages(n, m)), [9, 156, 3609]);
    for generals in 2..=8 {
        for m in 0..=generals - 2 {
            assert_eq!(
                count_messages(oral::run, &loyal(generals), m),
                oral::messages(generals, m),
                "{generals}, {m}"
            );
        }
    }
}

#[test]
fn lsp_2_the_number_of_signed_messages_matches_its_formula_and_is_bounded_under_traitors() {
    for generals in 2..=8 {
        for m in 0..=generals - 2 {
            let messages = signed::messages(generals, m);
            assert_eq!(count_messages(signed::run, &loyal(generals), m), messages, "{generals}, {m}");
        }
    }
    // A loyal lieutenant passes on two orders at most, whatever traitors do.
    for seed in 0..1_000 {
        let army = draw(&mut Random::new(seed), 7, 3);
        let mut sent = [0; 7];
        signed::run(&army, 3, &mut Choices::seeded(seed), &mut |message| {
            sent[usize::from(message.path[message.path.len() - 1].0)] += 1;
        });
        assert!(
            army.lieutenants()
                .all(|general| !army.is_loyal(general) || sent[usize::from(general.0)] <= 2 * 5)
        );
    }
    assert!(
        mutant::with("lsp-2-known-again", || count_messages(signed::run, &loyal(4), 2))
            > signed::messages(4, 2)
    );
}

/// LSP-3 for up to four generals: the bound is exact.
#[test]
fn lsp_3_oral_messages_need_more_than_three_generals_for_each_traitor() {
    for generals in 2..=4 {
        for m in 0..=generals - 2 {
            let holds = count_failing_runs("OM", oral::run, generals, m, m) == 0;
            assert_eq!(holds, generals > 3 * m, "{generals} generals, {m} traitors");
        }
    }
    assert_eq!(count_failing_runs("OM", oral::run, 4, 0, 1), 0);
    assert!(mutant::with("lsp-1-no-second-round", || count_failing_runs("OM", oral::run, 4, 1, 1)) > 0);
}

/// `SYNOD_GENERALS_RUNS=1000000` tries a million.
#[test]
fn lsp_3_seven_generals_tolerate_two_traitors_and_six_do_not() {
    let runs = std::env::var("SYNOD_GENERALS_RUNS").ok().and_then(|text| text.parse().ok()).unwrap_or(50_000);
    assert_eq!(first_failure(oral::run, 7, 2, 2, seed_range(runs)), None);
    let divided = first_failure(oral::run, 6, 2, 2, 0..runs).expect("a lie that divides six");
    println!("OM(2): 7 generals hold in {runs} runs; 6 fail with seed {divided}");
    let tie = mutant::with("lsp-1-tie-is-mine", || first_failure(oral::run, 7, 2, 2, 0..runs));
    assert!(tie.is_some(), "lsp-1-tie-is-mine survives");
}

#[test]
fn lsp_2_signed_messages_tolerate_any_number_of_traitors() {
    for generals in 2..=4 {
        for traitors in 0..=generals {
            let m = traitors.min(generals - 2);
            assert_eq!(
                count_failing_runs("SM", signed::run, generals, traitors, m),
                0,
                "{generals}, {traitors}"
            );
        }
    }
    for traitors in 0..=6 {
        assert_eq!(
            first_failure(signed::run, 8, traitors, traitors as u8, seed_range(2_000)),
            None,
            "{traitors} of 8"
        );
    }
    // One round fewer than that is not enough.
    assert!(count_failing_runs("SM", signed::run, 3, 1, 0) > 0);
    assert!(count_failing_runs("SM", signed::run, 4, 2, 1) > 0);
}

#[test]
fn lsp_2_every_mutant_of_the_signed_messages_algorithm_is_detected() {
    for wrong in [
        "lsp-2-other-battle",
        "lsp-2-any-commander",
        "lsp-2-any-round",
        "lsp-2-same-signer",
        "lsp-2-no-relay",
    ] {
        let failures = mutant::with(wrong, || count_failing_runs("SM", signed::run, 4, 2, 2));
        assert!(failures > 0, "{wrong} survives");
    }
}
