//! `synod vm`: runs Ethereum's official state tests on Synod's EVM implementation.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use clap::Subcommand;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::listing;
use synod_types::ForkName;
use synod_vm::Vm;
use synod_vm::state_test::{Summary, run_fork};

use crate::choice::fork_parser;
use crate::context::Context;

/// The maximum number of test files collected from a directory tree.
const MOST_FILES: usize = 200_000;

/// Test the virtual machine that runs contracts
#[derive(Debug, Subcommand)]
#[command(after_help = "Example:\n  synod vm test vectors/evm")]
pub(crate) enum VmCommand {
    /// Run Ethereum's official state tests for one fork, from all JSON files in a directory tree
    #[command(
        after_help = "Examples:\n  synod vm test vectors/evm --jobs 2\n  synod vm test vectors/evm --fork osaka --translate"
    )]
    Test {
        /// Directory of state tests, or a single file
        path: PathBuf,
        /// Number of threads [default: one per core]
        #[arg(long)]
        jobs: Option<usize>,
        /// EVM hard fork whose test cases to run
        #[arg(long, value_parser = fork_parser(), default_value = "cancun")]
        fork: ForkName,
        /// Translate all deployed code on its first run, to test the VM's faster engine [default: only code
        /// that runs often]
        #[arg(long)]
        translate: bool,
    },
}

impl VmCommand {
    /// Runs the state tests and prints a summary.
    ///
    /// # Errors
    /// Fails with exit code 6 if any test case fails.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let Self::Test { path, jobs, fork, translate } = self;
        let mut files = Vec::new();
        collect_test_files(&path, &mut files).map_err(|error| Failure::file(&path, &error))?;
        if files.is_empty() {
            return Err(Failure::usage(
                codes::NO_TESTS,
                format!("there are no .json files in {}", path.display()),
            ));
        }
        files.sort();
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let begun = Instant::now();
        let tested =
            run_all(Setup { fork, translate }, &path, files, jobs.unwrap_or(cores).clamp(1, 256), context);
        let failed = tested.summary.failed() + tested.unreadable.len();
        context.output.result(&Tested::new(&tested, begun.elapsed()));
        if failed > 0 {
            return Err(Failure::new(
                Exit::Verification,
                codes::STATE_TESTS,
                format!("{failed} cases or files failed"),
            ));
        }
        Ok(())
    }
}

fn collect_test_files(path: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    if !path.is_dir() {
        std::fs::metadata(path)?;
        files.push(path.to_owned());
        return Ok(());
    }
    for entry in listing::read_dir(path)? {
        let path = entry?.path();
        if path.is_dir() {
            collect_test_files(&path, files)?;
        } else if path.extension().is_some_and(|extension| extension == "json") && files.len() < MOST_FILES {
            files.push(path);
        }
    }
    Ok(())
}

/// The test cases to run, and the VM that runs them.
#[derive(Clone, Copy)]
struct Setup {
    fork: ForkName,
    /// True if the VM translates deployed code on its first run.
    translate: bool,
}

/// The test results accumulated by one or more worker threads.
#[derive(Default)]
struct TestResults {
    summary: Summary,
    /// Files that are not state tests, with the reason.
    unreadable: Vec<String>,
}

fn run_all(setup: Setup, root: &Path, files: Vec<PathBuf>, jobs: usize, context: &Context) -> TestResults {
    let progress = context.output.progress("running state tests");
    let count = files.len();
    let done = AtomicUsize::new(0);
    let queue = Mutex::new(files.into_iter());
    let mut all = TestResults::default();
    std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..jobs).map(|_| scope.spawn(|| run_worker(setup, root, &queue, &done))).collect();
        while !workers.iter().all(std::thread::ScopedJoinHandle::is_finished) {
            progress.set_message(format!("{} of {count} files", done.load(Ordering::Relaxed)));
            std::thread::sleep(Duration::from_millis(50));
        }
        for worker in workers {
            match worker.join() {
                Ok(found) => {
                    all.summary.merge(found.summary);
                    all.unreadable.extend(found.unreadable);
                }
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
    });
    all
}

fn run_worker(
    setup: Setup,
    root: &Path,
    queue: &Mutex<std::vec::IntoIter<PathBuf>>,
    done: &AtomicUsize,
) -> TestResults {
    let mut all = TestResults::default();
    let mut vm = if setup.translate { Vm::eager() } else { Vm::new() };
    loop {
        let Some(path) = queue.lock().expect("no thread panics with the queue").next() else { return all };
        let relative = path.strip_prefix(root).unwrap_or(&path);
        let tested = std::fs::read_to_string(&path)
            .map_err(|error| error.to_string())
            .and_then(|text| run_fork(&mut vm, setup.fork, &text).map_err(|error| error.to_string()));
        match tested {
            Ok(reports) => {
                let folder = relative.parent().unwrap_or(Path::new("")).display().to_string();
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                all.summary.add(&folder, &name, &reports);
            }
            Err(error) => all.unreadable.push(format!("{}: {error}", relative.display())),
        }
        done.fetch_add(1, Ordering::Relaxed);
    }
}

#[derive(Serialize)]
struct Folder {
    folder: String,
    passed: usize,
    failed: usize,
}

/// The output of `synod vm test`.
#[derive(Serialize)]
struct Tested {
    passed: usize,
    failed: usize,
    seconds: f64,
    folders: Vec<Folder>,
    first_difference: Option<String>,
    unreadable: Vec<String>,
}

impl Tested {
    fn new(all: &TestResults, elapsed: Duration) -> Self {
        let folder = |(folder, passed, failed): (&str, usize, usize)| Folder {
            folder: folder.to_owned(),
            passed,
            failed,
        };
        Self {
            passed: all.summary.passed(),
            failed: all.summary.failed(),
            seconds: elapsed.as_secs_f64(),
            folders: all.summary.directories().map(folder).collect(),
            first_difference: all.summary.first_failure().map(str::to_owned),
            unreadable: all.unreadable.clone(),
        }
    }
}

impl fmt::Display for Tested {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for folder in self.folders.iter().filter(|folder| folder.passed + folder.failed > 0) {
            let mark = if folder.failed == 0 { "" } else { "  FAILED" };
            writeln!(
                formatter,
                "{:>6} of {:<6} {}{mark}",
                folder.passed,
                folder.passed + folder.failed,
                folder.folder
            )?;
        }
        write!(formatter, "{} passed, {} failed in {:.1} s", self.passed, self.failed, self.seconds)?;
        if let Some(difference) = &self.first_difference {
            write!(formatter, "\nfirst difference: {difference}")?;
        }
        for file in &self.unreadable {
            write!(formatter, "\nnot a state test: {file}")?;
        }
        Ok(())
    }
}
