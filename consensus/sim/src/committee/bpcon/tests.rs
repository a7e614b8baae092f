//! Whole runs of committees under BPCon. SYNOD_SIM_SEEDS and SYNOD_SIM_STRIDE set the size of the searches.
use super::super::figures::figures;
use super::super::tests::{from_environment, run_without_violation, seeds, two_liars_of_four_are_named};
use super::super::twins::{CASES, run_case_under};
use crate::{Options, Subject, run};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::pbft::Pbft;

/// Ordinary runs with this many members keep all rules, and contain the expected events (A15).
fn assert_invariants_hold(members: usize, until: u64, contain: &[&str]) {
    let options = Options { nodes: Some(members), ..Options::of(Subject::Bpcon, 0) };
    let range = run_without_violation(&options, until);
    assert!(
        range.short_runs <= range.runs / 50,
        "nearly every run decides twenty blocks and sees a change of ballot"
    );
    for name in contain {
        assert!(range.coverage.contains_key(*name), "{name} never happened: {:?}", range.coverage);
    }
}

#[test]
fn a1_to_a15_hold_under_bpcon_with_four_members() {
    let contain =
        ["view change", "healed", "crash", "partition", "null slot", "blocks fetched", "liar caught"];
    assert_invariants_hold(4, seeds(20), &contain);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a1_to_a15_hold_under_bpcon_with_seven_members() {
    assert_invariants_hold(
        7,
        seeds(12),
        &["view change", "healed", "crash", "blocks fetched", "liar caught"],
    );
}

#[test]
fn a11_the_same_seed_gives_the_same_run_under_bpcon() {
    let run_seed = |seed| run(&Options::of(Subject::Bpcon, seed));
    assert_eq!(run_seed(1), run_seed(1));
    assert_ne!(run_seed(1).trace_hash, run_seed(2).trace_hash);
}

/// Two liars among four members can break agreement. Then evidence names exactly these two.
#[test]
fn a9_two_byzantine_members_of_four_break_bpcon_agreement_and_are_identified() {
    two_liars_of_four_are_named(|seed| Options::of(Subject::Bpcon, seed));
}

/// Every way to split the network in two rounds while one member runs twice. By default only one case in 128
/// runs; SYNOD_SIM_STRIDE=1 runs all.
#[test]
fn a1_bpcon_stays_safe_with_a_twin_member_in_two_rounds_of_partitions() {
    let stride = from_environment("SYNOD_SIM_STRIDE", 128);
    let mut run_cases = 0;
    for case in (0..CASES).step_by(stride as usize) {
        let report = run_case_under::<Bpcon>(case);
        run_cases += 1;
        assert!(report.violation.is_none(), "case {case}: {:?}", report.violation);
    }
    println!("{run_cases} of {CASES} cases");
}

/// BPX-8: messages grow as n, and so do the bytes that each member receives. Under PBFT messages grow as n².
#[test]
fn a_decision_under_bpcon_costs_linearly_many_messages() {
    let blocks = from_environment("SYNOD_SIM_BLOCKS", 5);
    let sizes = [4, 7, 10, 16, 22, 31];
    let costs = sizes.map(|members| (figures::<Bpcon>(members, blocks), figures::<Pbft>(members, blocks)));
    println!("{:>4} {:>26} {:>26}", "n", "BPCon: messages, received", "PBFT: messages, received");
    for (bpcon, pbft) in &costs {
        println!(
            "{:>4} {:>13} {:>10} B {:>13} {:>10} B",
            bpcon.members, bpcon.messages, bpcon.received, pbft.messages, pbft.received
        );
    }
    for (bpcon, _) in &costs {
        assert!(bpcon.messages <= 12 * bpcon.members as u64, "{bpcon:?}");
        assert!(bpcon.received <= 1_000 + 700 * bpcon.members as u64, "{bpcon:?}");
    }
    let (largest, of_pbft) = &costs[5];
    assert!(largest.messages * 5 < of_pbft.messages, "{largest:?} {of_pbft:?}");
}

/// Every deliberate bug in BPCon is caught.
#[cfg(feature = "mutants")]
#[test]
#[ignore = "long: .ci/long runs it"]
fn every_bpcon_mutant_is_detected() {
    let mutants = super::mutants::MUTANTS;
    super::super::tests::hunt_all(mutants, &Options::of(Subject::Bpcon, 0), &run, seeds(40));
}
