//! Theory and simulator agree about every cell.
//!
//! By default, the test runs a sample of the cells with few seeds. With SYNOD_SIM_SEEDS=4, as in `.ci/long`, it runs
//! every cell with as many seeds as `synod sim table`.
use super::{Cell, ENTRIES, SEARCH, Verdict, cells, flp};
use crate::report::Timing;

/// The distance between two sampled cells. A row has four timings, so an odd distance samples each timing.
const SAMPLE_STRIDE: usize = 19;

/// For each unsafe row, a seed that breaks it in a synchronous network, and one for the other timings. They
/// only save time: if one no longer breaks its row, the search continues with all seeds.
const BREAKING: [(&str, [u64; 2]); 12] = [
    ("pbft-3-of-7-lie", [3, 0]),
    ("pbft-2-of-6-lie", [4, 11]),
    ("paxos-2-of-5-lie", [3, 0]),
    ("paxos-3-of-5-lie", [1, 0]),
    ("fast-paxos-2-of-5-lie", [5, 2]),
    ("fast-paxos-3-of-5-lie", [1, 5]),
    ("zab-2-of-5-lie", [2, 0]),
    ("zab-3-of-5-lie", [0, 0]),
    ("bpcon-3-of-7-lie", [2, 7]),
    ("bpcon-2-of-6-lie", [6, 7]),
    ("epaxos-2-of-5-lie", [0, 3]),
    ("epaxos-3-of-5-lie", [0, 2]),
];

fn seeds(cell: &Cell) -> Vec<u64> {
    if cell.predicted() == Verdict::Unsafe {
        let row = BREAKING.iter().find(|(row, _)| cell.name().starts_with(row));
        let known = row.map(|(_, seeds)| seeds[usize::from(cell.timing != Timing::Synchronous)]);
        return known.into_iter().chain(0..SEARCH).collect();
    }
    // One asynchronous run is kept undecided, and the other tests safety.
    if cell.timing == Timing::Asynchronous { vec![0, 1] } else { vec![1] }
}

#[test]
fn every_cell_of_the_fault_model_table_has_the_predicted_safety_and_liveness() {
    let asked: Option<u64> = std::env::var("SYNOD_SIM_SEEDS").ok().and_then(|text| text.parse().ok());
    let mut wrong = Vec::new();
    let mut runs = 0;
    let mut longest = 0;
    let stride = if asked.is_some() { 1 } else { SAMPLE_STRIDE };
    for cell in cells().into_iter().step_by(stride) {
        let found = match asked {
            Some(seeds) => cell.run(seeds.max(2)),
            None => cell.run_all(seeds(&cell).into_iter()),
        };
        let evidence = found.evidence.as_deref().unwrap_or("everything was executed in time");
        let evidence: String = evidence.chars().take(90).collect();
        println!("{:<44} {:<14} seed {}: {evidence}", found.cell, found.verdict, found.seed);
        runs += found.runs;
        longest = longest.max(found.runs);
        if !found.holds() {
            wrong.push(found);
        }
    }
    // A search that reaches the bound has found nothing, so its cell is wrong.
    println!(
        "{runs} runs of {} cells, at most {longest} of one; bound {SEARCH}",
        cells().len().div_ceil(stride)
    );
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// FLP: without a bound on delays a scheduler keeps every committee undecided, although no member fails. As
/// soon as messages are in time, the same members decide, even if two of them stop.
#[test]
fn flp_adversarial_delays_prevent_decisions_for_ten_thousand_messages_until_they_end() {
    for entry in ENTRIES.iter().filter(|entry| entry.committee.is_some()) {
        let all = cells();
        let cell =
            all.iter().find(|cell| cell.protocol() == entry.name && cell.timing == Timing::Asynchronous);
        let (report, verdict) = cell.unwrap().run_seed(0, false);
        let steps = report.coverage[flp::UNDECIDED];
        println!(
            "{}: {steps} messages in {} s, then {} blocks",
            entry.name,
            report.virtual_ms / 1000,
            report.blocks
        );
        assert!(steps >= flp::STEPS && verdict == Some(Verdict::NotLive));
        assert!(report.violation.is_none() && report.blocks > 0, "{:?}", report.violation);
    }
}
