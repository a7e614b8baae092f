//! Benchmarks the VM against revm 43, alternating between them on the same code and inputs.
//!
//! `SYNOD_VECTORS=… cargo bench -p synod-vm` prints each program's speed ratio (above 1 means that this VM is
//! faster) and the geometric mean. Arguments select programs by name. `synod bench vm` runs the same
//! comparison if the CLI is built with the `beside-revm` feature.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]
// A benchmark has to read the clock, which this crate otherwise forbids.
#![allow(clippy::disallowed_methods)]

use std::path::Path;
use std::time::{Duration, Instant};
use synod_vm::bench::{Program, geometric_mean, measure, programs, programs_from_state_tests};

const ROUND: Duration = Duration::from_millis(60);

fn main() {
    let wanted: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let mut all = programs();
    match std::env::var("SYNOD_VECTORS") {
        Ok(vectors) => all.extend(read(&Path::new(&vectors).join("evm-benchmarks"))),
        Err(_) => eprintln!("skipped: SYNOD_VECTORS is not set, so only our own programs run"),
    }
    all.retain(|program| wanted.is_empty() || wanted.iter().any(|name| program.name.contains(name)));
    println!("{:28} {:>12} {:>12} {:>12} {:>8}", "program", "gas", "synod", "revm", "ratio");
    let begin = Instant::now();
    let mut ratios = Vec::new();
    for program in &all {
        let measured = measure(program, ROUND, &|| begin.elapsed());
        let speed = |seconds: f64| format!("{:.0} Mgas/s", measured.gas as f64 / seconds / 1e6);
        let theirs = measured.theirs.unwrap();
        let ratio = measured.speedup_over_revm().unwrap();
        let gas = measured.gas;
        let ours = speed(measured.ours);
        let theirs = speed(theirs);
        println!("{:28} {gas:>12} {ours:>12} {theirs:>12} {ratio:>8.3}", program.name);
        ratios.push(ratio);
    }
    println!("{:28} {:>47.3}", "geometric mean", geometric_mean(&ratios).unwrap());
}

fn read(folder: &Path) -> Vec<Program> {
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let program = |path: &Path| {
        let stem = path.file_stem().unwrap().to_string_lossy();
        programs_from_state_tests(&stem, &std::fs::read_to_string(path).unwrap()).unwrap()
    };
    paths.iter().flat_map(|path| program(path)).collect()
}
