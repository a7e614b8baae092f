//! Runs many seeds, one after another. An interrupted range can be continued.

use super::report::{Options, RangeReport, Report};

/// Runs the seeds from `report.next_seed` to below `end`, and adds their results to the report. After each
/// seed, `keep_running` tells whether to continue, because only the caller has a clock. With the report of an
/// interrupted range, it continues where that range stopped. Workers share a range by taking every `stride`th
/// seed.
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
