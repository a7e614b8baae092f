//! Whole runs of committees. SYNOD_SIM_SEEDS and SYNOD_SIM_STRIDE set the size of the searches.
use crate::committee::figures::{figures, syncs};
use crate::committee::twins::{CASES, run_case};
#[cfg(feature = "mutants")]
use crate::mutants::{Mutant, hunt};
use crate::{Fault, Options, RangeReport, Report, Subject, run, run_range};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;
use synod_hostile::seed_range;

pub(super) fn from_environment(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

pub(super) fn seeds(default: u64) -> u64 {
    from_environment("SYNOD_SIM_SEEDS", default)
}

/// Runs `count` seeds, starting at `SYNOD_SIM_FIRST`. None may break a rule.
pub(super) fn run_without_violation(options: &Options, count: u64) -> RangeReport {
    run_without_violation_with(options, &run, count)
}

/// Like [`run_without_violation`], with another kind of run.
pub(super) fn run_without_violation_with(
    options: &Options,
    run: &dyn Fn(&Options) -> Report,
    count: u64,
) -> RangeReport {
    let seeds = seed_range(count);
    let mut range = RangeReport::starting_at(seeds.start);
    run_range(&mut range, options, run, seeds.end, 1, |_| true);
    println!(
        "{} runs, {} events, {} short; {:?}",
        range.runs, range.events, range.short_runs, range.coverage
    );
    let failed: Vec<String> = range
        .violations
        .iter()
        .map(|report| format!("{:?} {:?}\n  {}", report.violation, report.faults, report.command))
        .collect();
    assert!(failed.is_empty(), "{}\n{} failed", failed.join("\n"), failed.len());
    range
}

/// Ordinary runs keep all rules, and contain the expected events (A15).
#[test]
fn a1_to_a15_hold_under_pbft_over_some_seeds() {
    let range = run_without_violation(&Options::pbft(0), seeds(6));
    assert!(
        range.short_runs <= range.runs / 50,
        "nearly every run decides twenty blocks and sees a view change"
    );
    for name in [
        "view change",
        "healed",
        "crash",
        "partition",
        "null slot",
        "blocks fetched",
        "proposal abandoned",
        "liar caught",
        "liar accused",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

#[test]
fn a11_the_same_seed_gives_the_same_run_under_pbft() {
    for seed in 0..seeds(1).min(3) {
        let first = run(&Options::pbft(seed));
        let second = run(&Options::pbft(seed));
        assert_eq!(first, second);
    }
    assert_ne!(run(&Options::pbft(1)).trace_hash, run(&Options::pbft(2)).trace_hash);
}

/// Two liars among four members can break agreement. Then evidence names exactly these two.
#[test]
fn a9_two_byzantine_members_of_four_break_pbft_agreement_and_are_identified() {
    two_liars_of_four_are_named(Options::pbft);
}

pub(super) fn two_liars_of_four_are_named(options_of: fn(u64) -> Options) {
    let mut broken = 0;
    for seed in seed_range(seeds(8)) {
        let options = Options {
            nodes: Some(4),
            byzantine: Some(2),
            only: Some(vec![Fault::Equivocate, Fault::DoubleVote]),
            ..options_of(seed)
        };
        let report = run(&options);
        let Some(violation) = &report.violation else { continue };
        assert_eq!(violation.oracle, "A1", "{violation:?}\n  {}", report.command);
        assert_eq!(
            report.coverage.get("members proven to lie"),
            Some(&2),
            "{violation:?}\n  {}",
            report.command
        );
        broken += 1;
    }
    assert!(broken > 0, "no liars ever broke anything: the search is too weak");
}

/// Multi-Paxos: ordinary runs keep all rules, and contain the expected events (A15).
#[test]
fn a1_to_a15_hold_under_paxos_over_some_seeds() {
    assert_invariants_hold_under_crashes(Subject::Paxos, 30);
}

/// Zab: the same.
#[test]
fn a1_to_a15_hold_under_zab_over_some_seeds() {
    assert_invariants_hold_under_crashes(Subject::Zab, 60);
}

fn assert_invariants_hold_under_crashes(subject: Subject, count: u64) {
    let range = run_without_violation(&Options::of(subject, 0), seeds(count));
    assert!(range.short_runs * 20 <= range.runs, "nearly every run sees a change of the leader");
    for name in [
        "view change",
        "healed",
        "crash",
        "partition",
        "one-way partition",
        "blocks fetched",
        "member taken back",
        "void after an epoch's end",
        "ledger hangs",
        "heartbeat block",
        "send queue overflowed",
        "fetch failed",
        "blocks partly fetched",
        "minority stays partitioned",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

/// Returns runs in which clocks jump, and in which single members and all members restart.
fn runs_with_wrong_clocks(subject: Subject) -> Options {
    Options { only: Some(vec![Fault::Clock, Fault::Crash, Fault::PowerCut]), ..Options::of(subject, 0) }
}

const COMMITTEE_SUBJECTS: [Subject; 7] = [
    Subject::Pbft,
    Subject::Bpcon,
    Subject::Paxos,
    Subject::FastPaxos,
    Subject::Zab,
    Subject::EPaxos,
    Subject::Switching,
];

#[test]
fn a16_the_chains_time_stays_with_the_majority_of_clocks_under_every_ordering() {
    let ranges =
        COMMITTEE_SUBJECTS.map(|subject| run_without_violation(&runs_with_wrong_clocks(subject), seeds(10)));
    // The next test shows that the runs of each ordering have the first two events.
    for name in ["fast clock capped", "slow clock raised", "long pause"] {
        assert!(ranges.iter().any(|range| range.coverage.contains_key(name)), "{name} never happened");
    }
}

#[cfg(feature = "mutants")]
#[test]
fn a16_fails_under_every_ordering_if_proposers_ignore_the_other_clocks() {
    for subject in COMMITTEE_SUBJECTS {
        for id in ["gen-23-own-clock", "gen-23-majority-ignored", "gen-25-no-floor"] {
            let prey = crate::mutants::caught_by_simulation(id, "");
            let outcome = hunt(&prey, &runs_with_wrong_clocks(subject), &run, |tried| tried < 60);
            assert_eq!(outcome.oracle.as_deref(), Some("A16"), "{subject:?}: {id}");
        }
    }
}

/// Every deliberate bug in Fast Paxos is caught.
#[cfg(feature = "mutants")]
#[test]
fn every_fast_paxos_mutant_is_detected() {
    let mutants = crate::committee::fast_paxos_mutants::MUTANTS;
    let runs = Options::of(Subject::FastPaxos, 0);
    hunt_all(mutants, &runs, &run, seeds(60));
}

/// Fast Paxos: the same, with members that propose their own clients' transactions.
#[test]
fn a1_to_a15_hold_under_fast_paxos_over_some_seeds() {
    run_without_violation(&Options::of(Subject::FastPaxos, 0), seeds(12));
}

/// A committee whose ordering changes repeatedly, while members crash, lag, and lose their disks.
#[test]
fn a1_to_a15_hold_while_the_ordering_is_switched() {
    let range = run_without_violation(&Options::of(Subject::Switching, 0), seeds(20));
    for name in [
        "epoch begun",
        "member added",
        "member removed",
        "switch asked for",
        "crash",
        "partition",
        "blocks fetched",
        "member taken back",
    ] {
        assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
    }
}

#[cfg(feature = "mutants")]
#[test]
fn every_epoch_change_mutant_is_detected() {
    let mutants = crate::committee::switching_mutants::MUTANTS;
    hunt_all(mutants, &Options::of(Subject::Switching, 0), &run, seeds(60));
}

#[test]
fn a11_the_same_seed_gives_the_same_run_under_crash_tolerant_protocols() {
    for subject in [Subject::Paxos, Subject::Zab, Subject::FastPaxos, Subject::Switching] {
        let options = |seed| Options::of(subject, seed);
        assert_eq!(run(&options(1)), run(&options(1)));
        assert_ne!(run(&options(1)).trace_hash, run(&options(2)).trace_hash);
    }
}

/// Three messages between the leader and each follower, and attestations from all members to all.
#[test]
fn a_decision_under_paxos_costs_three_messages_to_each_follower_and_attestations() {
    for members in [3, 5] {
        let figures = figures::<Paxos>(members, 20);
        let n = members as u64;
        let of = |kind| figures.kinds.get(kind).map_or(0, |(messages, _)| *messages);
        // The last decision's answers and commit index may still be in flight, and heartbeats repeat the
        // index.
        assert_eq!(of("accept"), n - 1, "{figures:?}");
        assert!((n - 2..n).contains(&of("accepted")), "{figures:?}");
        assert!((n - 1..=3 * n).contains(&of("commit")), "{figures:?}");
    }
}

/// Every deliberate bug in Multi-Paxos is caught.
#[cfg(feature = "mutants")]
#[test]
fn every_paxos_mutant_is_detected() {
    hunt_all(crate::committee::paxos_mutants::MUTANTS, &Options::of(Subject::Paxos, 0), &run, seeds(60));
}

/// The same as under Multi-Paxos, with other message names.
#[test]
fn a_decision_under_zab_costs_three_messages_to_each_follower_and_attestations() {
    for members in [3, 5] {
        let figures = figures::<Zab>(members, 20);
        let n = members as u64;
        let of = |kind| figures.kinds.get(kind).map_or(0, |(messages, _)| *messages);
        assert_eq!(of("propose"), n - 1, "{figures:?}");
        assert!((n - 2..n).contains(&of("ack")), "{figures:?}");
        assert!((n - 2..=n).contains(&of("commit")), "{figures:?}");
    }
}

/// Every deliberate bug in Zab is caught.
#[cfg(feature = "mutants")]
#[test]
#[ignore = "long: .ci/long runs it"]
fn every_zab_mutant_is_detected() {
    hunt_all(crate::committee::zab_mutants::MUTANTS, &Options::of(Subject::Zab, 0), &run, seeds(120));
}

/// Every way to split the network in two rounds while one member runs twice. By default only one case in 128
/// runs; SYNOD_SIM_STRIDE=1 runs all.
#[test]
fn a1_pbft_stays_safe_with_a_twin_member_in_two_rounds_of_partitions() {
    let stride = from_environment("SYNOD_SIM_STRIDE", 128);
    let mut run_cases = 0;
    for case in (0..CASES).step_by(stride as usize) {
        let report = run_case(case);
        run_cases += 1;
        assert!(report.violation.is_none(), "{:?}\n  {}", report.violation, report.command);
    }
    println!("{run_cases} of {CASES} cases");
}

/// Each member sends two votes and an attestation to every other member. The proposal also brings the body to
/// each.
#[test]
fn a_decision_under_pbft_costs_quadratically_many_small_messages() {
    for members in [4, 7] {
        let figures = figures::<Pbft>(members, 10);
        let n = members as u64;
        let least = 3 * n * (n - 1) - n;
        let most = 5 * n * (n - 1);
        assert!((least..=most).contains(&figures.messages), "{figures:?}");
    }
}

/// The pages in `docs/protocols` name these numbers. `committee::delays` counts the message delays.
#[test]
fn each_protocol_needs_the_documented_number_of_disk_syncs_for_a_certificate() {
    let found = [
        ("PBFT", syncs::<Pbft>(4)),
        ("Multi-Paxos", syncs::<Paxos>(3)),
        ("Fast Paxos", syncs::<FastPaxos>(4)),
        ("Zab", syncs::<Zab>(3)),
        ("BPCon", syncs::<Bpcon>(4)),
        ("EPaxos", syncs::<EPaxos>(3)),
    ];
    println!("{found:?}");
    assert_eq!(found.map(|(_, syncs)| syncs), [4, 2, 2, 2, 5, 8]);
}

#[cfg(feature = "mutants")]
#[test]
fn every_mutants_dedicated_check_passes_without_the_mutant_and_fails_with_it() {
    use super::{bpcon_mutants, epaxos_mutants, fast_paxos_mutants, mutants, paxos_mutants, zab_mutants};
    let tables = [
        mutants::MUTANTS,
        bpcon_mutants::MUTANTS,
        paxos_mutants::MUTANTS,
        fast_paxos_mutants::MUTANTS,
        epaxos_mutants::MUTANTS,
        zab_mutants::MUTANTS,
    ];
    for prey in tables.into_iter().flatten() {
        if let crate::mutants::Caught::Drill { rule, holds, .. } = prey.caught {
            assert!(holds(), "{}: {rule}", prey.id);
            assert!(!synod_types::mutant::with(prey.id, holds), "{} lives", prey.id);
        }
    }
}

/// Every deliberate bug in PBFT is caught, most of them by ordinary runs.
#[cfg(feature = "mutants")]
#[test]
fn every_pbft_mutant_is_detected() {
    // These searches begin at a seed that catches the mutant. That only saves time.
    let first = [("certified-not-fetched", 16), ("pbft-8-min-s-own", 5)];
    let run_later = |options: &Options| {
        let known = first.iter().find(|(id, _)| options.mutant.as_deref() == Some(id));
        run(&Options { seed: options.seed + known.map_or(0, |(_, seed)| *seed), ..options.clone() })
    };
    hunt_all(crate::committee::mutants::MUTANTS, &Options::pbft(0), &run_later, seeds(40));
}

#[cfg(feature = "mutants")]
pub(super) fn hunt_all(mutants: &[Mutant], runs: &Options, run: &dyn Fn(&Options) -> Report, budget: u64) {
    let mut survivors = Vec::new();
    for prey in mutants {
        let mut runs = runs.clone();
        if prey.id == "gen-4-retry-fsync" {
            // This bug shows only if a restart closely follows a failed sync, which is rare among all faults.
            runs.only = Some(vec![Fault::SyncError, Fault::Crash, Fault::PowerCut]);
        }
        let outcome = hunt(prey, &runs, run, |tried| tried < budget);
        let oracle = outcome.oracle.clone().unwrap_or_default();
        println!("{:<32} {:>4} seeds  {oracle:<8} {}", outcome.mutant, outcome.seeds, outcome.meaning);
        if outcome.oracle.is_none() {
            survivors.push(outcome.mutant);
        }
    }
    assert!(survivors.is_empty(), "survived {budget} seeds: {survivors:?}");
}
