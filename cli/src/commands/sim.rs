//! `synod sim`: runs the deterministic simulator on one seed or many.

mod cpu_clock;
mod generals;
mod models;
mod mutant_names;
mod play;
mod regions;
mod show;
#[cfg(feature = "mutants")]
mod table;

use std::fmt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::read;
use synod_sim::committee::{figures, twins};
use synod_sim::{Fault, Options, RangeReport, Report, Subject, Timing};

use self::cpu_clock::Clock;
use crate::choice::{Choice, one_of, word_of};
use crate::context::Context;
use crate::output::count;

/// The maximum size of a `--report` file, in bytes. It is enough for a report with a million invariant
/// violations.
const REPORT_LIMIT: usize = 256 << 20;

/// Simulate whole networks in virtual time, with injected faults
///
/// A seed determines the whole run, so the run can be repeated exactly. With a range of seeds, the simulator
/// searches for runs that violate a rule, and prints each violation with the command that replays it.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(
    after_help = "Examples:\n  synod sim --ordering pow --seed 7 --trace\n  synod sim --ordering pbft --nodes 4 --byzantine 1 --seed 7 --trace\n  synod sim --ordering paxos --nodes 3 --seeds 0..1000\n  synod sim --ordering paxos --seed 7 --only none --trace\n  synod sim --ordering zab --nodes 5 --seed 7 --html run.html\n  synod sim --ordering pow --seeds 0..1000000 --for 30m --jobs 2 --report report.json"
)]
pub(crate) struct Sim {
    #[command(subcommand)]
    lesson: Option<Lesson>,
    /// Ordering (consensus protocol) to simulate; `switching` changes the protocol and the members during the
    /// run
    #[arg(long, default_value = "pow", value_parser = one_of(Subject::ALL.iter().copied(), Subject::name))]
    protocol: Subject,
    /// Run this seed
    #[arg(long, conflicts_with = "seeds", required_unless_present_any = ["seeds", "mutants", "twins", "figures"])]
    seed: Option<u64>,
    /// Run a range of seeds, such as 0..1000
    #[arg(long, value_parser = parse_range)]
    seeds: Option<(u64, u64)>,
    /// Stop after this time, such as 90s, 30m or 2h; includes the time already recorded in --report
    #[arg(long = "for", value_parser = crate::duration::parse_any, requires = "seeds", value_name = "TIME")]
    duration: Option<Duration>,
    /// Number of threads
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: u16,
    /// Write violations and progress to this file; run again with the same file to resume
    #[arg(long, requires = "seeds", value_name = "FILE")]
    report: Option<PathBuf>,
    /// Number of honest nodes (pow) or of members (under a committee) [default: drawn from the seed]
    #[arg(long)]
    nodes: Option<usize>,
    /// Number of Byzantine members (pbft, bpcon) [default: drawn from the seed, at most as many as the
    /// committee tolerates]
    #[arg(long)]
    byzantine: Option<usize>,
    /// The timing assumption for a committee's network
    #[arg(long, value_parser = one_of(Timing::ALL.iter().copied(), Timing::name))]
    timing: Option<Timing>,
    /// Height at which fault injection ends; the run continues, to check that the network recovers [default:
    /// 24]
    #[arg(long)]
    blocks: Option<u64>,
    /// The storage to simulate: a fast model, or the real ledger and block log on simulated disks
    #[arg(long, default_value = "model", value_parser = word_of(["model", "real"]))]
    ledger: String,
    /// Fault classes to leave out
    #[arg(long, value_delimiter = ',', value_parser = one_of(Fault::ALL.iter().copied(), Fault::name))]
    without: Vec<Fault>,
    /// Use exactly these fault classes, named as for --without; `none` is a run without faults
    #[arg(long, hide_possible_values = true, value_delimiter = ',', value_parser = fault_or_none_parser())]
    only: Option<Vec<NamedFault>>,
    /// Print every event
    #[arg(long)]
    trace: bool,
    #[command(flatten)]
    pictures: show::Pictures,
    /// If the run violates a rule, search for a shorter run with a violation
    #[arg(long, requires = "seed")]
    shrink: bool,
    /// Run with this mutant, a deliberate bug (needs a binary built with the feature `mutants`)
    #[arg(long, value_name = "ID")]
    mutant: Option<String>,
    /// Run every mutant until it is caught, and print a table (needs a binary built with the feature
    /// `mutants`)
    #[arg(long, conflicts_with_all = ["seed", "seeds"])]
    mutants: bool,
    /// Run two copies of one of four members, under every network partition over two rounds (pbft, bpcon)
    #[arg(long, conflicts_with_all = ["seed", "seeds", "mutants"])]
    twins: bool,
    /// Run only the `--twins` scenario with this number
    #[arg(long, requires = "twins")]
    case: Option<u64>,
    /// Print the messages and bytes per decision for several numbers of members (under a committee)
    #[arg(long, conflicts_with_all = ["seed", "seeds", "mutants", "twins"])]
    figures: bool,
}

/// A fault class given to `--only`, where `None` stands for the word `none`.
type NamedFault = Option<Fault>;

fn fault_or_none_parser() -> Choice<NamedFault> {
    one_of(Fault::ALL.iter().copied().map(Some).chain([None]), |fault| fault.map_or("none", Fault::name))
}

/// The subcommands of `synod sim` that demonstrate and compare consensus protocols for teaching.
#[derive(Debug, Subcommand)]
enum Lesson {
    Show(show::Show),
    Play(play::Play),
    Generals(generals::Generals),
    Table(models::Models),
    Regions(regions::Regions),
}

/// The contents of a `--report` file, from which the simulation of a range of seeds can resume: the range and
/// options, the time spent so far, and each worker thread's progress.
#[derive(Debug, Serialize, Deserialize)]
struct SavedSearch {
    from: u64,
    to: u64,
    options: Options,
    elapsed_ms: u64,
    processor_ms: u64,
    workers: Vec<RangeReport>,
}

impl Sim {
    /// Runs the simulator.
    ///
    /// # Errors
    /// Fails with exit code 7 if a run violates a rule.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self.lesson {
            Some(Lesson::Show(show)) => return show.run(context),
            Some(Lesson::Play(play)) => return play.run(context),
            Some(Lesson::Generals(generals)) => return generals.run(context),
            Some(Lesson::Table(models)) => return models.run(context),
            Some(Lesson::Regions(regions)) => return regions.run(context),
            None => {}
        }
        self.pictures.check(self.seed.is_some() && !self.twins)?;
        if self.protocol.is_of_crashes() && self.byzantine.is_some_and(|liars| liars > 0) {
            let message = format!(
                "{} assumes that members may crash but do not lie: leave out --byzantine",
                self.protocol.name()
            );
            return Err(Failure::usage(codes::BYZANTINE, message));
        }
        if self.protocol == Subject::Switching {
            self.check_flags_for_switching()?;
        }
        self.ignored_flag_warnings().iter().for_each(|idle| context.output.warning(idle));
        if self.mutants {
            return print_mutant_table(self.protocol, context);
        }
        if !self.figures {
            mutant_names::check(self.mutant.as_deref())?;
        }
        if self.twins || self.figures {
            return match (self.protocol, self.twins) {
                (Subject::Pbft, true) => self.run_twins_cases(twins::run_case, context),
                (Subject::Bpcon, true) => self.run_twins_cases(twins::run_bpcon_case, context),
                (Subject::Switching, _) => Err(Failure::usage(
                    codes::PROTOCOL,
                    "--twins and --figures need one ordering, but `switching` runs all of them in \
                     turn",
                )),
                (Subject::Pow, _) => Err(Failure::usage(
                    codes::PROTOCOL,
                    "this needs a committee: give --ordering pbft, paxos, zab, fast-paxos, bpcon or epaxos",
                )),
                (_, true) => Err(Failure::usage(
                    codes::PROTOCOL,
                    "twins are Byzantine, but this protocol tolerates only crashes: give --ordering \
                     pbft or bpcon",
                )),
                (protocol, false) => {
                    context.output.result(&Costs { rows: figures::table(protocol).unwrap_or_default() });
                    Ok(())
                }
            };
        }
        match (self.seed, self.seeds) {
            (Some(seed), _) => self.run_one_seed(seed, context),
            (None, Some((from, to))) => self.run_seed_range(from, to, context),
            (None, None) => Err(Failure::usage(codes::SEEDS, "give --seed N or --seeds A..B")),
        }
    }

    fn check_flags_for_switching(&self) -> Outcome<()> {
        if self.ledger == "real" {
            let message =
                "the real ledger can only be simulated with a single ordering: leave out --ledger real";
            return Err(Failure::usage(codes::LEDGER, message));
        }
        match self.nodes {
            None | Some(5) => Ok(()),
            Some(_) => {
                let message = "`switching` runs 5 nodes, of which 3 to 5 are members: leave out --nodes";
                Err(Failure::usage(codes::NODES, message))
            }
        }
    }

    /// Returns a warning for each given flag that has no effect in the selected simulator mode, such as
    /// `--jobs` with a single `--seed`.
    fn ignored_flag_warnings(&self) -> Vec<String> {
        let fixed = [(self.mutants, "--mutants"), (self.twins, "--twins"), (self.figures, "--figures")];
        let fixed = fixed.into_iter().find_map(|(given, flag)| given.then_some(flag));
        let of_runs = [
            ("--nodes", self.nodes.is_some()),
            ("--byzantine", self.byzantine.is_some()),
            ("--timing", self.timing.is_some()),
            ("--blocks", self.blocks.is_some()),
            ("--ledger", self.ledger == "real"),
            ("--without", !self.without.is_empty()),
            ("--only", self.only.is_some()),
            ("--trace", self.trace),
            ("--jobs", self.jobs > 1),
            ("--mutant", self.mutant.is_some() && !self.twins),
        ];
        let idle = of_runs.into_iter().filter(|(_, given)| *given).filter_map(|(flag, _)| {
            let reason = match (fixed, flag) {
                (Some(kind), _) => format!("{kind} chooses its own runs"),
                (None, "--jobs") if self.seed.is_some() => "one seed runs on one thread".to_owned(),
                (None, "--only")
                    if self.only.iter().flatten().any(|only| *only == Some(Fault::OldRelease)) =>
                {
                    return Some(
                        "the fault class old-release has no effect: it is no longer simulated".to_owned(),
                    );
                }
                (None, "--trace") if self.seed.is_none() => {
                    "only a single --seed prints its events".to_owned()
                }
                _ => return None,
            };
            Some(format!("{flag} has no effect: {reason}"))
        });
        idle.collect()
    }

    /// Returns the simulator options for `seed`, and a warning for each flag that the simulator cannot
    /// honour.
    fn options(&self, seed: u64) -> (Options, Vec<String>) {
        let asked = Options {
            subject: self.protocol,
            seed,
            nodes: self.nodes,
            byzantine: self.byzantine,
            timing: self.timing,
            blocks: self.blocks.unwrap_or(Options::BLOCKS),
            without: self.without.clone(),
            only: self.only.as_ref().map(|only| only.iter().flatten().copied().collect()),
            trace: self.trace,
            real: self.ledger == "real",
            mutant: self.mutant.clone(),
        };
        asked.fitted()
    }

    fn run_one_seed(&self, seed: u64, context: &Context) -> Outcome<()> {
        let (options, mut warnings) = self.options(seed);
        let mut report = with_mutant(self.mutant.as_deref(), || simulate(&options));
        if self.shrink && report.violation.is_some() {
            report = with_mutant(self.mutant.as_deref(), || synod_sim::shrink(&report, &simulate, 200));
        }
        if self.pictures.are_wanted() {
            let traced = Options { trace: true, ..report.options.clone() };
            self.pictures.draw_run(&with_mutant(self.mutant.as_deref(), || simulate(&traced)), context)?;
        }
        let violation = report.violation.clone();
        warnings.extend(self.blocks.and_then(|_| block_count_warning(&report)));
        context.output.result(&SeedReport { report, warnings });
        match violation {
            Some(violation) => Err(violation_failure(1, &violation.message)),
            None => Ok(()),
        }
    }

    fn run_twins_cases(&self, run_case: fn(u64) -> Report, context: &Context) -> Outcome<()> {
        if self.case.is_some_and(|case| case >= twins::CASES) {
            return Err(Failure::usage(codes::CASE, format!("the cases are 0 to {}", twins::CASES - 1)));
        }
        let cases = self.case.map_or(0..twins::CASES, |case| case..case + 1);
        let progress = context.output.progress("splitting twins");
        let mut found = Twins { cases: 0, of: twins::CASES, events: 0, violations: Vec::new() };
        for case in cases {
            let report = with_mutant(self.mutant.as_deref(), || run_case(case));
            found.cases += 1;
            found.events += report.events;
            progress.set_message(format!("{} of {} cases", found.cases, found.of));
            if let Some(violation) = report.violation {
                found.violations.push(format!(
                    "{}: {}\n  replay: {}",
                    violation.oracle, violation.message, report.command
                ));
            }
        }
        drop(progress);
        let violation = found.violations.first().cloned();
        let count = found.violations.len();
        context.output.result(&found);
        violation.map_or(Ok(()), |first| Err(violation_failure(count, &first)))
    }

    fn run_seed_range(&self, from: u64, to: u64, context: &Context) -> Outcome<()> {
        let mut saved = self.load_or_start_search(from, to)?;
        let (_, warnings) = self.options(from);
        // A search may take hours, so print the warnings now as well as in the result.
        warnings.iter().for_each(|warning| context.output.warning(warning));
        let progress = context.output.progress("simulating");
        let before = saved.elapsed_ms;
        let begun = Instant::now();
        while saved.workers.iter().any(|report| report.next_seed < to)
            && self.duration.is_none_or(|limit| Duration::from_millis(saved.elapsed_ms) < limit)
        {
            // After each second of work: check the time limit, write the report and show the progress.
            saved.processor_ms += self.run_workers_for(Duration::from_secs(1), &mut saved.workers, to);
            saved.elapsed_ms = before.saturating_add(begun.elapsed().as_millis() as u64);
            if let Some(path) = &self.report {
                write_report(path, &saved)?;
            }
            let runs: u64 = saved.workers.iter().map(|report| report.runs).sum();
            let found: usize = saved.workers.iter().map(|report| report.violations.len()).sum();
            progress.set_message(format!("{}, {}", count(runs, "run"), count(found as u64, "violation")));
        }
        drop(progress);
        let mut whole = RangeReport::starting_at(from);
        // The workers take interleaved seeds, so the range is complete only up to the slowest worker.
        let next_seed = saved.workers.iter().map(|report| report.next_seed).min().unwrap_or(from);
        for worker in saved.workers {
            whole.merge(worker);
        }
        whole.next_seed = next_seed.min(to);
        let violation = whole.violations.first().and_then(|report| report.violation.clone());
        let found = whole.violations.len();
        let processor_seconds = saved.processor_ms as f64 / 1e3;
        context.output.result(&SearchReport {
            events_per_second_and_core: whole.events as f64 / processor_seconds.max(1e-3),
            report: whole,
            seconds: saved.elapsed_ms as f64 / 1e3,
            processor_seconds,
            jobs: self.jobs,
            warnings,
        });
        match violation {
            Some(violation) => Err(violation_failure(found, &violation.message)),
            None => Ok(()),
        }
    }

    /// Lets each worker thread simulate its next random seeds for the duration `slice`. Returns the threads'
    /// total CPU time in milliseconds.
    fn run_workers_for(&self, slice: Duration, workers: &mut [RangeReport], to: u64) -> u64 {
        let end = Instant::now() + slice;
        let stride = workers.len() as u64;
        let (template, _) = self.options(0);
        let work = |report: &mut RangeReport| {
            let clock = Clock::start();
            with_mutant(template.mutant.as_deref(), || {
                synod_sim::run_range(report, &template, &simulate, to, stride, |_| Instant::now() < end);
            });
            clock.elapsed_cpu_time().as_millis() as u64
        };
        thread::scope(|scope| {
            let running: Vec<_> = workers.iter_mut().map(|report| scope.spawn(|| work(report))).collect();
            running.into_iter().map(|worker| worker.join().expect("a panic in a run is a finding")).sum()
        })
    }

    fn load_or_start_search(&self, from: u64, to: u64) -> Outcome<SavedSearch> {
        let fresh = SavedSearch {
            from,
            to,
            options: self.options(from).0,
            elapsed_ms: 0,
            processor_ms: 0,
            workers: (0..u64::from(self.jobs)).map(|job| RangeReport::starting_at(from + job)).collect(),
        };
        let Some(path) = self.report.as_ref().filter(|path| path.exists()) else { return Ok(fresh) };
        let text = read::read_text(path, REPORT_LIMIT)?;
        let saved: SavedSearch = serde_json::from_str(&text).map_err(|error| {
            Failure::usage(
                codes::REPORT,
                format!("{} is not a report of this command: {error}", path.display()),
            )
        })?;
        let is_same = saved.workers.len() == fresh.workers.len()
            && (saved.from, saved.to, &saved.options) == (from, to, &fresh.options);
        if is_same {
            return Ok(saved);
        }
        let path = path.display();
        let jobs = saved.workers.len();
        let message = format!("{path} is a report about seeds {}..{} with {jobs} jobs", saved.from, saved.to);
        let message = if saved.options == fresh.options { message } else { message + " and other options" };
        Err(Failure::usage(codes::REPORT, message).hint(
            "to resume it, give the same range, jobs and options; to start a new search, name another file",
        ))
    }
}

#[derive(Serialize)]
struct Twins {
    cases: u64,
    of: u64,
    events: u64,
    violations: Vec<String>,
}

impl fmt::Display for Twins {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "cases       {} of {}: one twin, two rounds, every split", self.cases, self.of)?;
        writeln!(formatter, "events      {}", self.events)?;
        write!(formatter, "violations  {}", self.violations.len())?;
        self.violations.iter().try_for_each(|violation| write!(formatter, "\n  {violation}"))
    }
}

#[derive(Serialize)]
struct Costs {
    rows: Vec<figures::Figures>,
}

impl fmt::Display for Costs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{:>4} {:>7} {:>10} {:>10} {:>12}  by kind",
            "n", "quorum", "messages", "bytes", "to a member"
        )?;
        for row in &self.rows {
            let kinds: Vec<String> = row
                .kinds
                .iter()
                .map(|(kind, (messages, bytes))| format!("{kind} {messages} ({bytes} B)"))
                .collect();
            let kinds = kinds.join(", ");
            write!(
                formatter,
                "\n{:>4} {:>7} {:>10} {:>10} {:>12}  {kinds}",
                row.members, row.quorum, row.messages, row.bytes, row.received
            )?;
        }
        Ok(())
    }
}

fn write_report(path: &Path, saved: &SavedSearch) -> Outcome<()> {
    let text = serde_json::to_string_pretty(saved).expect("reports serialize");
    crate::output_file::save(path, text.as_bytes()).map_err(|error| Failure::file(path, &error))
}

fn violation_failure(found: usize, first: &str) -> Failure {
    let which = if found == 1 { ":" } else { "; the first:" };
    Failure::new(
        Exit::Violation,
        codes::VIOLATION,
        format!("{}{which} {first}", count(found as u64, "violation")),
    )
}

/// Returns a warning if the simulation did not reach the height given by `--blocks`, or produced more than
/// twice as many blocks.
fn block_count_warning(report: &Report) -> Option<String> {
    let asked = report.options.blocks;
    let made = report.blocks;
    let reached = report.healed_height.unwrap_or(made);
    if report.violation.is_some() {
        None
    } else if reached < asked {
        Some(format!(
            "--blocks {asked} was not reached: under its faults the network made {reached} in the time allowed"
        ))
    } else {
        (made > asked.saturating_mul(2)).then(|| {
            format!("--blocks {asked} only says when the faults may end: checking the recovery took the run to {made}")
        })
    }
}

/// Writes a `WARNING` line for each warning, with the label padded to `width`.
fn write_warnings(formatter: &mut fmt::Formatter<'_>, width: usize, warnings: &[String]) -> fmt::Result {
    warnings.iter().try_for_each(|warning| writeln!(formatter, "{:width$}{warning}", "WARNING"))
}

/// Runs one simulation, with either the simplified model of the ledger or the real ledger, as `options`
/// selects.
fn simulate(options: &Options) -> Report {
    if options.real { synod_testnet::simulation::run(options) } else { synod_sim::run(options) }
}

fn with_mutant<R>(id: Option<&str>, body: impl FnOnce() -> R) -> R {
    match id {
        Some(id) => synod_types::mutant::with(id, body),
        None => body(),
    }
}

fn no_mutants_failure() -> Failure {
    Failure::usage(codes::NO_MUTANTS, "this binary was built without mutants")
        .hint("build one with: cargo build --release --bin synod --features mutants")
}

#[cfg(not(feature = "mutants"))]
fn print_mutant_table(_: Subject, _: &Context) -> Outcome<()> {
    Err(no_mutants_failure())
}

#[cfg(feature = "mutants")]
fn print_mutant_table(subject: Subject, context: &Context) -> Outcome<()> {
    table::run_mutants_and_print(subject, context)
}

#[derive(Serialize)]
struct SeedReport {
    #[serde(flatten)]
    report: Report,
    /// Warnings about command-line options that the simulation could not follow exactly.
    warnings: Vec<String>,
}

impl fmt::Display for SeedReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { report, warnings } = self;
        for line in &report.trace {
            writeln!(formatter, "{line}")?;
        }
        let faults: Vec<&str> = report.faults.iter().map(|fault| fault.name()).collect();
        let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };
        writeln!(
            formatter,
            "seed      {} with {}, faults: {faults}",
            report.options.seed,
            count(report.nodes as u64, "node")
        )?;
        let healed = if report.faults.is_empty() { None } else { report.healed_height };
        writeln!(
            formatter,
            "ran       {} events in {} s of virtual time, {}{}",
            report.events,
            report.virtual_ms / 1000,
            count(report.blocks, "block"),
            healed.map_or_default(|height| format!("; the faults ended at block {height}"))
        )?;
        let coverage: Vec<String> =
            report.coverage.iter().map(|(name, count)| format!("{name} {count}")).collect();
        writeln!(formatter, "happened  {}", coverage.join(", "))?;
        writeln!(formatter, "trace     {}", report.trace_hash)?;
        write_warnings(formatter, 10, warnings)?;
        match &report.violation {
            None if warnings.is_empty() => write!(formatter, "holds     every rule"),
            None => write!(formatter, "holds     every rule, in a run that differs from the one asked for"),
            Some(broken) => write!(
                formatter,
                "BROKEN    {} at {} ms: {}\nreplay    {}",
                broken.oracle, broken.at_ms, broken.message, report.command
            ),
        }
    }
}

#[derive(Serialize)]
struct SearchReport {
    #[serde(flatten)]
    report: RangeReport,
    seconds: f64,
    processor_seconds: f64,
    events_per_second_and_core: f64,
    jobs: u16,
    /// Warnings about command-line options that the simulations could not follow exactly.
    warnings: Vec<String>,
}

impl fmt::Display for SearchReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let report = &self.report;
        writeln!(
            formatter,
            "runs        {} up to seed {}, {} of them short",
            report.runs, report.next_seed, report.short_runs
        )?;
        writeln!(
            formatter,
            "events      {} in all; {:.0} per second and core",
            report.events, self.events_per_second_and_core
        )?;
        writeln!(
            formatter,
            "time        {:.1} CPU-minutes in {:.1} minutes on {}",
            self.processor_seconds / 60.0,
            self.seconds / 60.0,
            count(self.jobs, "thread")
        )?;
        for (name, runs) in &report.coverage {
            writeln!(formatter, "  {name:<24} in {}", count(*runs, "run"))?;
        }
        write_warnings(formatter, 12, &self.warnings)?;
        write!(formatter, "violations  {}", report.violations.len())?;
        if !report.violations.is_empty() {
            write!(formatter, "; replay with --shrink instead of --trace to search for a shorter run")?;
        }
        for found in &report.violations {
            let message = found.violation.as_ref().map_or("", |violation| violation.message.as_str());
            let oracle = found.violation.as_ref().map_or("", |violation| violation.oracle.as_str());
            write!(formatter, "\n  {oracle}: {message}\n  replay: {}", found.command)?;
        }
        Ok(())
    }
}

fn parse_range(text: &str) -> Result<(u64, u64), String> {
    let wrong = || "expected a range of seeds, such as 0..1000".to_owned();
    let (from, to) = text.split_once("..").ok_or_else(wrong)?;
    let range: (u64, u64) = (from.parse().map_err(|_| wrong())?, to.parse().map_err(|_| wrong())?);
    if range.0 < range.1 { Ok(range) } else { Err("the range is empty".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_ranges_are_parsed() {
        assert_eq!(parse_range("0..10"), Ok((0, 10)));
        assert!(parse_range("10..0").is_err() && parse_range("10").is_err());
    }
}
