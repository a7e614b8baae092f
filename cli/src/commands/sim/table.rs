//! Prints the table of mutants (deliberate bugs). Each row shows the rule that caught the mutant, the time
//! that this took, and the command that reproduces it.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use synod_client::failure::Outcome;
use synod_sim::mutants::{MUTANTS, Mutant, MutantOutcome, hunt};
use synod_sim::{Options, Subject, committee};
use synod_testnet::simulation::mutants as whole_nodes;

use super::cpu_clock::Clock;
use super::{simulate, violation_failure};
use crate::context::Context;

/// The CPU time within which the simulator must detect each mutant (deliberately injected bug). It is 1% of
/// the 30 CPU-minutes that a regular search for bugs takes.
const LIMIT: Duration = Duration::from_secs(18);

/// Runs the simulator with each of a protocol's mutants (deliberately injected bugs) until the bug is
/// detected, and prints the results as a table. Fails if any mutant stays undetected.
pub(super) fn run_mutants_and_print(subject: Subject, context: &Context) -> Outcome<()> {
    let progress = context.output.progress("hunting mutants");
    let mut fates = Vec::new();
    for (prey, template) in mutants_with_options(subject) {
        progress.set_message(prey.id.to_owned());
        let clock = Clock::start();
        let outcome = hunt(prey, &template, &simulate, |_| clock.elapsed_cpu_time() < LIMIT);
        fates.push(MutantResult { outcome, cpu_seconds: clock.elapsed_cpu_time().as_secs_f64() });
    }
    drop(progress);
    let is_alive =
        |hunted: &MutantResult| hunted.outcome.oracle.is_none() || hunted.cpu_seconds > LIMIT.as_secs_f64();
    let survivors: Vec<String> =
        fates.iter().filter(|hunted| is_alive(hunted)).map(|hunted| hunted.outcome.mutant.clone()).collect();
    context.output.result(&Table { fates });
    if survivors.is_empty() {
        return Ok(());
    }
    Err(violation_failure(survivors.len(), &format!("{} survived", survivors.join(", "))))
}

/// Returns a protocol's mutants (deliberately injected bugs), each with the simulator options that should
/// detect it.
fn mutants_with_options(subject: Subject) -> Vec<(&'static Mutant, Options)> {
    match subject {
        Subject::Pow => {
            let model = MUTANTS.iter().map(|prey| (prey, Options::seed(0)));
            let real = whole_nodes::MUTANTS.iter().map(|prey| (prey, Options::real(0)));
            model.chain(real).collect()
        }
        Subject::Pbft => pair_with_options(committee::mutants::MUTANTS, subject),
        Subject::Paxos => pair_with_options(committee::paxos_mutants::MUTANTS, subject),
        Subject::Zab => pair_with_options(committee::zab_mutants::MUTANTS, subject),
        Subject::FastPaxos => pair_with_options(committee::fast_paxos_mutants::MUTANTS, subject),
        Subject::Bpcon => pair_with_options(committee::bpcon_mutants::MUTANTS, subject),
        Subject::EPaxos => pair_with_options(committee::epaxos_mutants::MUTANTS, subject),
        Subject::Switching => pair_with_options(committee::switching_mutants::MUTANTS, subject),
    }
}

fn pair_with_options(mutants: &'static [Mutant], subject: Subject) -> Vec<(&'static Mutant, Options)> {
    mutants.iter().map(|prey| (prey, Options::of(subject, 0))).collect()
}

#[derive(Serialize)]
struct Table {
    fates: Vec<MutantResult>,
}

#[derive(Serialize)]
struct MutantResult {
    #[serde(flatten)]
    outcome: MutantOutcome,
    cpu_seconds: f64,
}

impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            formatter,
            "{:<26} {:<9} {:>5} {:>6}  {:<64} shown by",
            "mutant", "caught by", "seeds", "CPU s", "what is wrong"
        )?;
        for MutantResult { outcome, cpu_seconds } in &self.fates {
            let oracle = outcome.oracle.as_deref().unwrap_or("SURVIVED");
            let shown_by = outcome.shown_by.as_deref().unwrap_or("");
            let seeds = outcome.seeds;
            let mutant = &outcome.mutant;
            let meaning = &outcome.meaning;
            writeln!(
                formatter,
                "{mutant:<26} {oracle:<9} {seeds:>5} {cpu_seconds:>6.2}  {meaning:<64} {shown_by}"
            )?;
        }
        Ok(())
    }
}
