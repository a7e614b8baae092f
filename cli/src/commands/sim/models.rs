//! `synod sim table`: shows which protocols are safe and live under each timing assumption and number of
//! faults.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::Timing;
use synod_sim::committee::models::{Cell, ENTRIES, Found, Verdict, cells};

use super::{SeedReport, violation_failure};
use crate::context::Context;
use crate::output::count;

/// Show which protocols are safe and live, by timing assumption and number of faulty members
///
/// The simulator runs every cell of the table and compares the result with theory. "Unsafe" means that two
/// honest members ended with different blocks. "Not live" means that the network may stall. Under proof of
/// work, only blocks that are at least 100 blocks deep count.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod sim table\n  synod sim table --only zab --seeds 20\n  synod sim table --only paxos-2-of-5-lie-synchronous --seed 3"
)]
pub(super) struct Models {
    /// Number of simulations for each combination of protocol, faults and timing that is safe in theory
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(2..))]
    seeds: u64,
    /// Run only the table cells whose names have this prefix, such as zab or paxos-2-of-5-lie
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// Run this seed for a single table cell, and print every event
    #[arg(long, requires = "only")]
    seed: Option<u64>,
    #[command(flatten)]
    pictures: super::show::Pictures,
}

impl Models {
    /// Simulates the selected combinations of protocol, faults and timing assumption, and prints a table of
    /// which are safe and live.
    ///
    /// # Errors
    /// Fails with exit code 7 if the simulator contradicts the theory.
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        self.pictures.check(self.seed.is_some())?;
        let begins = self.only.unwrap_or_default();
        let cells: Vec<Cell> = cells().into_iter().filter(|cell| cell.name().starts_with(&begins)).collect();
        if cells.is_empty() {
            let protocols: Vec<&str> = ENTRIES.iter().map(|entry| entry.name).collect();
            return Err(Failure::usage(codes::ONLY, format!("no cell's name begins with {begins}")).hint(
                format!(
                    "names are like paxos-2-of-5-lie-synchronous, and begin with one of {}",
                    protocols.join(", ")
                ),
            ));
        }
        if let Some(seed) = self.seed {
            let [cell] = cells[..] else {
                let message = format!("{} cells have names that begin with {begins}", cells.len());
                return Err(Failure::usage(codes::ONLY, message).hint("--seed needs the name of one cell"));
            };
            let (report, _) = cell.run_seed(seed, true);
            self.pictures.draw_run(&report, context)?;
            context.output.result(&SeedReport { report, warnings: Vec::new() });
            return Ok(());
        }
        let progress = context.output.progress("running the table");
        let mut rows = Vec::new();
        for cell in cells {
            progress.set_message(cell.name());
            rows.push((cell, cell.run(self.seeds)));
        }
        drop(progress);
        let wrong: Vec<String> =
            rows.iter().filter(|(_, found)| !found.holds()).map(|(cell, _)| cell.name()).collect();
        context.output.result(&Table { found: rows.iter().map(|(_, found)| found.clone()).collect(), rows });
        match wrong.first() {
            Some(first) => Err(violation_failure(wrong.len(), &format!("{first} contradicts the theory"))),
            None => Ok(()),
        }
    }
}

#[derive(Serialize)]
struct Table {
    #[serde(rename = "cells")]
    found: Vec<Found>,
    #[serde(skip)]
    rows: Vec<(Cell, Found)>,
}

impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:<12}{:<13}", "protocol", "members")?;
        for timing in Timing::ALL {
            write!(formatter, "{:<18}", timing.name())?;
        }
        let is_one_load = |previous: &(Cell, Found), next: &(Cell, Found)| {
            (previous.0.protocol(), previous.0.load()) == (next.0.protocol(), next.0.load())
        };
        for load in self.rows.chunk_by(is_one_load) {
            write!(formatter, "\n{:<12}{:<13}", load[0].0.protocol(), load[0].0.load())?;
            for timing in Timing::ALL {
                let found = load.iter().find(|(cell, _)| cell.timing == *timing).map(|(_, found)| found);
                write!(formatter, "{:<18}", found.map_or_default(format_verdict))?;
            }
        }
        let runs: u64 = self.found.iter().map(|found| found.runs).sum();
        write!(formatter, "\n\n{}", count(runs, "run"))?;
        if let Some(found) = self.found.iter().find(|found| found.verdict == Verdict::Unsafe) {
            write!(formatter, "; to replay an unsafe run: {}", found.shown_by)?;
        }
        for found in self.found.iter().filter(|found| !found.holds()) {
            let shown = format!("{} in {}", found.verdict, count(found.runs, "run"));
            write!(
                formatter,
                "\nWRONG  {}: theory says {}, but the simulator shows: {}\n  replay: {}",
                found.cell,
                found.predicted,
                found.broken.as_ref().unwrap_or(&shown),
                found.shown_by
            )?;
        }
        Ok(())
    }
}

fn format_verdict(found: &Found) -> String {
    match found.verdict {
        Verdict::Unsafe => format!("unsafe, seed {}", found.seed),
        verdict => verdict.to_string(),
    }
}
