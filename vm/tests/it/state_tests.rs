//! Runs every Cancun and Osaka case of Ethereum's official state tests, checking the root, logs and expected
//! accounts (EVM-17).

#![allow(clippy::print_stdout)]

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use synod_types::ForkName;
use synod_vm::Vm;
use synod_vm::state_test::{Summary, run_fork};

fn collect_json_files(folder: &Path, files: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            collect_json_files(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "json") {
            files.push(path);
        }
    }
}

/// Runs files taken from `queue` until it is empty.
fn run_queued_files(fork: ForkName, root: &Path, queue: &Mutex<Vec<PathBuf>>) -> Summary {
    let mut summary = Summary::default();
    let mut vm = Vm::new();
    let mut eager = Vm::eager();
    loop {
        let Some(path) = queue.lock().unwrap().pop() else { return summary };
        let text = std::fs::read_to_string(&path).unwrap();
        let reports =
            run_fork(&mut vm, fork, &text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert_eq!(run_fork(&mut eager, fork, &text).unwrap(), reports, "{}", path.display());
        let relative = path.strip_prefix(root).unwrap();
        let directory = relative.parent().unwrap().display().to_string();
        summary.add(&directory, &relative.file_name().unwrap().to_string_lossy(), &reports);
    }
}

#[test]
#[ignore = "needs SYNOD_VECTORS"]
fn evm_17_every_cancun_state_test_passes_in_official_vectors() {
    every_case_passes(ForkName::Cancun, 3_000);
}

#[test]
#[ignore = "needs SYNOD_VECTORS"]
fn evm_17_every_osaka_state_test_passes_in_official_vectors() {
    every_case_passes(ForkName::Osaka, 200);
}

fn every_case_passes(fork: ForkName, least: usize) {
    let vectors = std::env::var("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
    let root = Path::new(&vectors).join("evm");
    let mut files = Vec::new();
    collect_json_files(&root, &mut files);
    files.reverse();
    let queue = Mutex::new(files);
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    let mut summary = Summary::default();
    std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..threads).map(|_| scope.spawn(|| run_queued_files(fork, &root, &queue))).collect();
        workers.into_iter().for_each(|worker| summary.merge(worker.join().unwrap()));
    });
    println!("{summary}");
    assert_eq!(summary.failed(), 0, "{}", summary.first_failure().unwrap_or_default());
    assert!(summary.passed() > least, "only {} cases were found", summary.passed());
}
