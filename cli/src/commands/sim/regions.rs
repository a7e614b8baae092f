//! `synod sim regions`: compares the payment latency of the orderings (consensus protocols) when the members
//! are far apart.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_sim::Subject;
use synod_sim::committee::regions::{Load, Measured, REGIONS, measure};

use super::violation_failure;
use crate::chart::{self, ChartLabels};
use crate::context::Context;

/// The protocols in which every validator can propose. Their speed depends on how often concurrent payments
/// conflict, so they are measured at several conflict rates.
const LEADERLESS: [Subject; 2] = [Subject::FastPaxos, Subject::EPaxos];
/// The conflict rates to simulate, as the percentage of each geographic region's payments that touch another
/// region's accounts.
const INTERFERENCE: [u32; 6] = [0, 2, 10, 30, 60, 100];
/// The maximum pause between a client's payments in the latency measurement. It is long enough that payments
/// rarely overlap.
const PAUSE_MS: u64 = 20_000;
/// The number of payments that each client keeps in flight while conflicts between regions are measured.
const IN_FLIGHT: usize = 8;

/// Compare the consensus protocols across five simulated world regions
///
/// Each region has a member and a client. The first table shows the latency of a single payment from each
/// region. For the second table, each client keeps eight payments in flight, and some of them touch the
/// accounts of other regions.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod sim regions\n  synod sim regions --svg interference.svg")]
pub(super) struct Regions {
    /// Number of payments from each region
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(10..=1_000))]
    payments: u32,
    /// Also write the second table to this file as an SVG chart
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

#[derive(Serialize)]
struct RegionsReport {
    regions: [&'static str; 5],
    orderings: Vec<Row>,
    interference: Vec<Step>,
}

/// One protocol's latencies when each region sends one payment at a time.
#[derive(Serialize)]
struct Row {
    ordering: &'static str,
    leader: Option<&'static str>,
    /// The median time to finality from each region.
    p50_ms: Vec<u64>,
}

/// One protocol's throughput and latency when a given share of concurrent payments touches other regions'
/// accounts.
#[derive(Serialize)]
struct Step {
    ordering: &'static str,
    interference_percent: u32,
    per_second: f64,
    p50_ms: u64,
    p99_ms: u64,
}

impl Regions {
    /// Runs the simulations and prints two tables: payment latency by region, and throughput and latency by
    /// conflict rate.
    ///
    /// # Errors
    /// Fails with exit code 7 if a simulation violates a protocol invariant.
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if let Some(path) = &self.svg {
            chart::FILE.require_replaceable(path)?;
        }
        let progress = context.output.progress("measuring");
        let payments = self.payments as usize;
        let mut found = RegionsReport { regions: REGIONS, orderings: Vec::new(), interference: Vec::new() };
        for subject in Subject::ALL {
            let ordering = subject.name();
            progress.set_message(ordering);
            let load = Load { in_flight: 1, pause_ms: PAUSE_MS, interference_ppm: 0, payments };
            let Some(measured) = measure(*subject, load) else { continue };
            let Measured { leader, times_us, .. } =
                measured.map_err(|error| violation_failure(1, &error.to_string()))?;
            let p50_ms = times_us.iter().map(|times| percentile_ms(times, 50)).collect();
            found.orderings.push(Row { ordering, leader, p50_ms });
        }
        for subject in LEADERLESS {
            for percent in INTERFERENCE {
                progress.set_message(format!("{}, {percent} %", subject.name()));
                let load = Load {
                    in_flight: IN_FLIGHT,
                    pause_ms: 0,
                    interference_ppm: u64::from(percent) * 10_000,
                    payments,
                };
                let Some(measured) = measure(subject, load) else { continue };
                let measured = measured.map_err(|error| violation_failure(1, &error.to_string()))?;
                found.interference.push(Step::new(subject, percent, &measured));
            }
        }
        drop(progress);
        if let Some(path) = &self.svg {
            chart::FILE.write(path, &found.to_svg())?;
        }
        context.output.result(&found);
        Ok(())
    }
}

/// Returns the given percentile of the sorted `times_us`, in milliseconds.
fn percentile_ms(times_us: &[u64], percent: usize) -> u64 {
    let last = times_us.len().saturating_sub(1);
    times_us.get(last * percent / 100).copied().unwrap_or(0) / 1_000
}

impl Step {
    fn new(subject: Subject, interference_percent: u32, measured: &Measured) -> Self {
        let mut all: Vec<u64> = measured.times_us.concat();
        all.sort_unstable();
        Self {
            ordering: subject.name(),
            interference_percent,
            per_second: all.len() as f64 * 1e6 / measured.span_us.max(1) as f64,
            p50_ms: percentile_ms(&all, 50),
            p99_ms: percentile_ms(&all, 99),
        }
    }
}

impl RegionsReport {
    fn to_svg(&self) -> String {
        let point = |step: &Step| chart::Point {
            step: step.interference_percent,
            per_second: step.per_second,
            p50_ms: step.p50_ms as f64,
            p99_ms: step.p99_ms as f64,
        };
        let line = |subject: Subject| {
            let own = self.interference.iter().filter(|step| step.ordering == subject.name());
            chart::Series { name: subject.name().to_owned(), points: own.map(point).collect() }
        };
        let words = ChartLabels {
            things: "payments",
            steps: "percent of payments that touch another region's account",
        };
        chart::draw(&LEADERLESS.map(line), &words)
    }
}

impl fmt::Display for RegionsReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:<24}", "ms until final")?;
        self.regions.iter().try_for_each(|region| write!(formatter, "{region:>10}"))?;
        for Row { ordering, leader, p50_ms } in &self.orderings {
            let leader = leader.map_or_default(|leader| format!("({leader})"));
            write!(formatter, "\n{ordering:<12}{leader:<12}")?;
            p50_ms.iter().try_for_each(|ms| write!(formatter, "{ms:>10}"))?;
        }
        write!(
            formatter,
            "\n\n{:<14}{:>12}{:>10}{:>10}{:>10}",
            "", "interference", "per s", "p50 ms", "p99 ms"
        )?;
        for step in &self.interference {
            let Step { ordering, interference_percent, per_second, p50_ms, p99_ms } = step;
            let percent = format!("{interference_percent} %");
            write!(formatter, "\n{ordering:<14}{percent:>12}{per_second:>10.1}{p50_ms:>10}{p99_ms:>10}")?;
        }
        Ok(())
    }
}
