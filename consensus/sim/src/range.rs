//! Runs many seeds, one after another. An interrupted range can be continued.

use super::report::{Options, RangeReport, Report};

/// Simulates the seeds from `report.next_seed` up to but excluding `end`, and adds their results to `report`.
///
/// `keep_running` is called after each seed, so that the caller can enforce a time limit. Passing the same
/// report again resumes an interrupted range. Only every `stride`th seed is run, so that parallel workers can
/// share a range.
pub fn run_range(
    report: &mut RangeReport,
    template: &Options,
    run: &dyn Fn(&Options) -> Report,
    end: u64,
    stride: u64,
    mut keep_running: impl FnMut(&RangeReport) -> bool,
) {
    while report.next_seed < end {
        let seed = report.next_seed;
        report.add(run(&Options { seed, ..template.clone() }));
        report.next_seed = seed.saturating_add(stride.max(1));
        if !keep_running(report) {
            break;
        }
    }
}
