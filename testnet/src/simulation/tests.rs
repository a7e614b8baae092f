//! Simulates whole nodes for a few seeds; `SYNOD_SIM_REAL_SEEDS` sets how many.
use synod_sim::{Options, RangeReport, Subject, run_range};

use super::run;

fn first_seed(default: u64) -> u64 {
    default + std::env::var("SYNOD_SIM_FIRST").map_or(0, |text| text.parse::<u64>().unwrap())
}

fn seed_count(default: u64) -> u64 {
    std::env::var("SYNOD_SIM_REAL_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

/// Real transfers on the real ledger and the real log, under every fault. Also checks that the faults have their
/// effects.
#[test]
fn a1_to_a15_whole_nodes_keep_every_rule_over_some_seeds() {
    let first = first_seed(0);
    let mut range = RangeReport::starting_at(first);
    run_range(&mut range, &Options::real(0), &run, first + seed_count(18), 1, |_| true);
    let broken: Vec<_> = range.violations.iter().map(|report| (&report.violation, &report.command)).collect();
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(range.short_runs <= range.runs / 50, "{} runs were too short", range.short_runs);
    for name in [
        "reorg",
        "healing",
        "block with transfers",
        "transfers reverted",
        "rewind below the layers",
        "power lost within a commit",
        "sync error",
        "sync on a full disk",
        "disk wiped",
        "disk rolled back",
        "damage refused",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

/// The same under PBFT, with lying members; each honest member has its votes and its blocks on one disk.
#[test]
fn a1_to_a15_whole_members_keep_every_rule_over_some_seeds() {
    // With these sixteen seeds, all events below happen.
    let first = first_seed(32);
    let mut range = RangeReport::starting_at(first);
    let template = Options { real: true, ..Options::pbft(first) };
    run_range(&mut range, &template, &run, first + seed_count(16), 1, |_| true);
    println!("{} events, {:?}", range.events, range.coverage);
    let broken: Vec<_> = range.violations.iter().map(|report| (&report.violation, &report.command)).collect();
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(range.short_runs <= range.runs / 50, "{} runs were too short", range.short_runs);
    for name in [
        "view change",
        "block with transfers",
        "transfer left out of a block",
        "blocks fetched",
        "healed",
        "power lost within a commit",
        "power lost within a write of votes",
        "liar caught",
        "rules amended",
        "unlisted sender left out",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

#[test]
fn a1_to_a15_whole_members_under_bpcon_keep_every_rule_over_some_seeds() {
    whole_members_keep_every_rule(Subject::Bpcon, 32, 5);
}

/// The same with members that crash but do not lie.
#[test]
fn a1_to_a15_whole_members_under_paxos_keep_every_rule_over_some_seeds() {
    whole_members_keep_every_rule(Subject::Paxos, 17, 6);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a1_to_a15_whole_members_under_zab_keep_every_rule_over_some_seeds() {
    whole_members_keep_every_rule(Subject::Zab, 17, 6);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a1_to_a15_whole_members_under_fast_paxos_keep_every_rule_over_some_seeds() {
    whole_members_keep_every_rule(Subject::FastPaxos, 7, 5);
}

#[test]
fn a1_to_a15_whole_members_under_epaxos_keep_every_rule_over_some_seeds() {
    whole_members_keep_every_rule(Subject::EPaxos, 0, 6);
}

/// Over seeds among which every kind of fault comes up.
fn whole_members_keep_every_rule(subject: Subject, first: u64, count: u64) {
    let first = first_seed(first);
    let mut range = RangeReport::starting_at(first);
    let template = Options { real: true, ..Options::of(subject, 0) };
    run_range(&mut range, &template, &run, first + seed_count(count), 1, |_| true);
    println!("{} events, {:?}", range.events, range.coverage);
    let broken: Vec<_> = range.violations.iter().map(|report| (&report.violation, &report.command)).collect();
    assert!(broken.is_empty(), "{broken:#?}");
    for name in [
        "view change",
        "block with transfers",
        "blocks fetched",
        "healed",
        "power lost within a write of votes",
        "rules amended",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

#[test]
fn a11_two_full_node_runs_with_the_same_seed_give_the_same_trace() {
    for seed in 0..seed_count(1).min(2) {
        assert_eq!(run(&Options::real(seed)), run(&Options::real(seed)));
        let member = Options { real: true, ..Options::pbft(seed) };
        assert_eq!(run(&member), run(&member));
    }
}

/// Some check catches every mutant of the ledger's log.
#[cfg(feature = "mutants")]
#[test]
fn every_block_log_mutant_is_detected() {
    use synod_sim::mutants::hunt;

    let mut survivors = Vec::new();
    for prey in super::mutants::MUTANTS {
        let fate = hunt(prey, &Options::real(0), &run, |tried| tried < 200);
        println!("{:<26} {:>4} seeds  {:?}", fate.mutant, fate.seeds, fate.oracle);
        if fate.oracle.is_none() {
            survivors.push(fate.mutant);
        }
    }
    assert!(survivors.is_empty(), "survived: {survivors:?}");
}
