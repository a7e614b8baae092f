//! Tests complete runs of the proof-of-work simulation.
use crate::{Options, run};

fn seeds(default: u64) -> u64 {
    std::env::var("SYNOD_SIM_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

#[test]
fn a1_to_a9_hold_over_some_seeds() {
    let mut failed = Vec::new();
    for seed in synod_hostile::seed_range(seeds(40)) {
        let report = run(&Options::seed(seed));
        if let Some(violation) = &report.violation {
            failed.push(format!("{violation:?} {:?}\n  {}", report.faults, report.command));
        }
    }
    assert!(failed.is_empty(), "{}\n{} failed", failed.join("\n"), failed.len());
}

#[test]
fn miners_that_hash_more_slowly_than_their_templates_change_make_blocks() {
    let report = run(&Options { nodes: Some(48), only: Some(Vec::new()), blocks: 2, ..Options::seed(1) });
    assert_eq!(report.violation, None, "{}", report.command);
    assert!(report.blocks >= 2, "{}", report.command);
}

#[test]
fn a11_the_same_seed_gives_the_same_run() {
    for seed in 0..5 {
        let first = run(&Options::seed(seed));
        let second = run(&Options::seed(seed));
        assert_eq!(first, second);
    }
    assert_ne!(run(&Options::seed(1)).trace_hash, run(&Options::seed(2)).trace_hash);
}

/// Every deliberate bug in proof of work is caught within a small part of an ordinary search.
#[cfg(feature = "mutants")]
#[test]
fn every_proof_of_work_mutant_is_detected() {
    let budget = seeds(40).max(400);
    let mut survivors = Vec::new();
    for prey in crate::mutants::MUTANTS {
        let outcome = crate::mutants::hunt(prey, &Options::seed(0), &run, |seeds| seeds < budget);
        println!(
            "{:<26} {:>4} seeds  {:<4} {}",
            outcome.mutant,
            outcome.seeds,
            outcome.oracle.clone().unwrap_or_default(),
            outcome.meaning
        );
        if outcome.oracle.is_none() {
            survivors.push(outcome.mutant);
        }
    }
    assert!(survivors.is_empty(), "survived {budget} seeds: {survivors:?}");
}

/// A failing run is shortened to fewer faults or nodes, and still breaks the same rule.
#[cfg(feature = "mutants")]
#[test]
fn shrinking_a_failing_run_removes_faults_or_nodes_and_keeps_the_violation() {
    synod_types::mutant::with("pow-14-silent-reversal", || {
        let failing =
            (0..200).map(|seed| run(&Options::seed(seed))).find(|report| report.violation.is_some());
        let failing = failing.unwrap();
        let shrunk = crate::shrink(&failing, &run, 60);
        assert_eq!(shrunk.violation.as_ref().unwrap().oracle, failing.violation.as_ref().unwrap().oracle);
        assert!(shrunk.faults.len() < failing.faults.len() || shrunk.nodes < failing.nodes);
        assert_eq!(run(&shrunk.options), shrunk, "the printed command tells the same story");
    });
}

/// A15: the runs contain the events that the faults are meant to cause.
#[test]
fn a15_runs_cover_every_event_that_the_faults_should_cause() {
    let mut range = crate::RangeReport::starting_at(0);
    crate::run_range(&mut range, &Options::seed(0), &run, seeds(40).max(60), 1, |_| true);
    for name in [
        "reorg",
        "deep reorg",
        "healing",
        "crash",
        "crash with unsynced blocks",
        "partition",
        "one-way partition",
        "eclipse",
        "settled reversed",
        "block condemned",
        "private chain released",
        "orphan flood",
        "flood found out",
        "wrong body sent",
        "sync error",
        "power cut",
        "frame damaged",
        "damaged frame refused",
        "damaged frame reads as a message",
        "odd message of the attacker taken",
        "disk full",
        "sync on a full disk",
        "full disk freed while blocks wait",
        "disk wiped",
        "wiped disk filled again",
        "disk rolled back",
        "clock an hour behind",
        "clock stands still",
        "parted for a reorganisation",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
    assert_eq!(range.short_runs, 0, "every run decides its blocks, and sees a reorganisation and a healing");
}
