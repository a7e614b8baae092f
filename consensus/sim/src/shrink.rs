//! Shortens a run that broke a rule: fewer classes of faults, fewer nodes, fewer blocks. It makes one change
//! at a time, and keeps it if the run still breaks the same rule.

use super::report::{Options, Report};

/// Minimises a failing simulation: searches for fewer blocks, faults or nodes with which the same invariant
/// is still violated. Tries at most `budget` simulations.
pub fn shrink(failing: &Report, run: &dyn Fn(&Options) -> Report, budget: usize) -> Report {
    let mut best = failing.clone();
    let mut left = budget;
    loop {
        let smaller = simpler_variants(&best).into_iter().find_map(|options| {
            left = left.checked_sub(1)?;
            let report = run(&options);
            let is_same =
                violated_oracle(&report).is_some() && violated_oracle(&report) == violated_oracle(failing);
            is_same.then_some(report)
        });
        match smaller {
            Some(report) => best = report,
            None => return best,
        }
    }
}

fn violated_oracle(report: &Report) -> Option<&str> {
    report.violation.as_ref().map(|violation| violation.oracle.as_str())
}

/// Returns simpler variants of a failing simulation's options to try next: fewer blocks, one kind of fault
/// fewer, or one node fewer. The largest reductions come first.
fn simpler_variants(report: &Report) -> Vec<Options> {
    let now = report.options.clone();
    let mut smaller = Vec::new();
    for blocks in [now.blocks / 2, now.blocks - now.blocks / 4] {
        if blocks >= 1 && blocks < now.blocks {
            smaller.push(Options { blocks, ..now.clone() });
        }
    }
    for fault in &report.faults {
        // Replacing a random subset with `only` would also change the run's ending, timing model and
        // Byzantine members.
        let mut fewer = now.clone();
        match &mut fewer.only {
            Some(only) => only.retain(|kept| kept != fault),
            None => fewer.without.push(*fault),
        }
        smaller.push(fewer);
    }
    if report.nodes > 2.max(*now.subject.node_count_range().start()) {
        smaller.push(Options { nodes: Some(report.nodes - 1), ..now });
    }
    smaller
}
