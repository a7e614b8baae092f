//! Measures every ordering (consensus protocol) with the same payloads, batches, syncs and duration. Each
//! protocol gets enough members to tolerate one fault.
//!
//! The load is a fixed number of payloads in flight, because a fixed rate that overloads one protocol would
//! only measure its queue. Other systems can be measured for comparison ([`super::other_systems`]). Proof of work is
//! omitted, and the output says why.

use std::fmt::Write as _;

use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::genesis::Ordering;

use super::other_systems::{OtherSystemResult, format_comparison};
use super::{Load, OrderingBench, OrderingResult, PAYLOAD, StepResult};
use crate::chart::{self, ChartLabels};
use crate::commands::bench::{DiskSync, Figures, Scratch};
use crate::progress::Progress;

/// The explanation, shown to the user, of why the table has no row for proof of work.
const NO_MINING: &str =
    "there is no leader to send payloads to, and the difficulty alone sets the rate of blocks";
/// The labels of the chart.
const WORDS: ChartLabels = ChartLabels { things: "payloads", steps: "payloads in flight" };

#[derive(Serialize)]
struct AllResult {
    orderings: Vec<OrderingResult>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    beside: Vec<OtherSystemResult>,
    left_out: Vec<LeftOut>,
    disk: DiskSync,
}

#[derive(Serialize)]
struct LeftOut {
    ordering: Ordering,
    reason: &'static str,
}

impl OrderingBench {
    /// Measures every committee protocol, and draws the chart if `--svg` is given.
    pub(super) fn measure_all(
        &self,
        scratch: &Scratch,
        disk: DiskSync,
        progress: &Progress,
    ) -> Outcome<Figures> {
        let loads: Vec<Load> = self.in_flight.iter().map(|number| Load::InFlight(*number)).collect();
        let (committees, others): (Vec<Ordering>, Vec<Ordering>) =
            Ordering::ALL.into_iter().partition(|ordering| ordering.has_committee());
        let orderings =
            committees.into_iter().map(|ordering| self.measure_ordering(scratch, ordering, &loads, progress));
        let orderings = orderings.collect::<Outcome<Vec<OrderingResult>>>()?;
        let beside = self.beside.measure(&self.in_flight, self.length, progress)?;
        if let Some(path) = &self.svg {
            let lines: Vec<chart::Series> = chart_series(&orderings)
                .into_iter()
                .chain(beside.iter().map(OtherSystemResult::series))
                .collect();
            chart::FILE.write(path, &chart::draw(&lines, &WORDS))?;
        }
        let left_out = others.into_iter().map(|ordering| LeftOut { ordering, reason: NO_MINING }).collect();
        let result = AllResult { orderings, beside, left_out, disk };
        Ok(Figures::new(&result, result.table()))
    }
}

/// Converts the results into one chart series per protocol.
fn chart_series(orderings: &[OrderingResult]) -> Vec<chart::Series> {
    let point = |step: &StepResult| {
        let Load::InFlight(in_flight) = step.load else { return None };
        let ms = |micros: u128| micros as f64 / 1e3;
        let p50_ms = ms(step.final_after.p50);
        let p99_ms = ms(step.final_after.p99);
        Some(chart::Point { step: in_flight, per_second: step.committed_per_second, p50_ms, p99_ms })
    };
    let line = |result: &OrderingResult| chart::Series {
        name: format!("{}, {} members", result.protocol, result.members),
        points: result.steps.iter().filter_map(point).collect(),
    };
    orderings.iter().map(line).collect()
}

impl AllResult {
    fn table(&self) -> String {
        let mut text = format!(
            "{:<10} {:>7} {:>9} {:>10} {:>8} {:>8} {:>8}   for each decision, all members together:  processors\n",
            "", "members", "in flight", "final/s", "p50 ms", "p95 ms", "p99 ms"
        );
        text += &format!("{:68} {:>8} {:>8} {:>9} {:>7}\n", "", "payloads", "messages", "KiB", "syncs");
        for result in &self.orderings {
            for step in &result.steps {
                // Writing to a String cannot fail.
                let _ = writeln!(
                    text,
                    "{:<10} {:>7} {}",
                    result.protocol.name(),
                    result.members,
                    format_row(step)
                );
            }
        }
        text.extend(self.beside.iter().map(OtherSystemResult::rows));
        text += &format_comparison(&self.orderings, &self.beside);
        for result in &self.orderings {
            if let Some(gap) = &result.leader_killed {
                let _ = writeln!(text, "{}: {}", result.protocol, gap.line());
            }
        }
        for LeftOut { ordering, reason } in &self.left_out {
            let _ = writeln!(text, "{ordering} is left out: {reason}");
        }
        let synced = self.orderings.iter().all(|result| result.synced);
        let _ = write!(
            text,
            "payloads of {PAYLOAD} bytes, each timed from when it was due until it was final, {}; {}",
            if synced { "synced" } else { "not synced" },
            self.disk
        );
        text
    }
}

fn format_row(step: &StepResult) -> String {
    let ms = |micros: u128| micros as f64 / 1e3;
    let Load::InFlight(number) = step.load else { return String::new() };
    let times = &step.final_after;
    let cost = step.decision.as_ref().map_or_else(
        || format!("{:>8} {:>8} {:>9} {:>7}", "-", "-", "-", "-"),
        |cost| {
            let kib = cost.bytes / 1024.0;
            format!("{:>8.1} {:>8.1} {kib:>9.1} {:>7.2}", cost.payloads, cost.messages, cost.syncs)
        },
    );
    let each: Vec<String> = step.cpu.iter().map(|usage| format!("{:.2}", usage.processors)).collect();
    format!(
        "{number:>9} {:>10.0} {:>8.2} {:>8.2} {:>8.2} {cost}   {}",
        step.committed_per_second,
        ms(times.p50),
        ms(times.p95),
        ms(times.p99),
        each.join(" ")
    )
}
