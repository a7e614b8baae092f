//! `synod bench vm`: measures contract programs on Synod's virtual machine, and optionally on revm.
//!
//! revm is not part of the released binary. In a build with `--features beside-revm`, the same code and
//! inputs run alternately on both virtual machines.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::listing;
use synod_vm::bench::{
    Program, cold_code, contract_programs, geometric_mean, measure, measure_interpreted, precompiles,
    programs, programs_from_state_tests,
};

use super::Figures;
use crate::progress::Progress;

/// The command that builds Synod with revm and runs the comparison.
const COMPARE: &str = "cargo run --release -p synod-cli --features beside-revm -- bench vm";

/// Measure the virtual machine: loops, token transfers, a swap, official programs, precompiles
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod bench vm\n  synod bench vm loop --milliseconds 500\n  synod bench vm --interpreted\n  synod bench vm precompile"
)]
pub(crate) struct VmBench {
    /// Directory of programs in Ethereum's state test format, such as ipsilon/evm-benchmarks [default:
    /// evm-benchmarks in $SYNOD_VECTORS, if that is set]
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Run only programs whose names contain one of these words; the worst case `cold-code` runs only if it is named
    names: Vec<String>,
    /// Duration of each of the nine measurement rounds, in milliseconds
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    milliseconds: u64,
    /// Interpret all code, as RPC calls do, instead of translating frequently executed code
    #[arg(long)]
    interpreted: bool,
}

/// The measurements of one benchmark program.
#[derive(Debug, Serialize)]
struct ProgramResult {
    program: String,
    gas: u64,
    microseconds: f64,
    million_gas_per_second: f64,
    revm_microseconds: Option<f64>,
    /// The speed of Synod's VM as a multiple of revm's speed.
    ratio: Option<f64>,
}

/// The speed of a precompiled contract on its slowest known input.
#[derive(Debug, Serialize)]
struct Slowest {
    precompile: &'static str,
    million_gas_per_second: f64,
}

/// The geometric means over the measured programs that call real contracts.
#[derive(Debug, Serialize)]
struct ContractMeans {
    count: usize,
    million_gas_per_second: f64,
    /// The speed as a multiple of revm's speed, or `null` in a build without revm.
    ratio: Option<f64>,
}

/// The measurements of all programs and precompiled contracts.
#[derive(Debug, Serialize)]
struct Lines {
    /// True if no code was translated.
    interpreted: bool,
    /// The means of the real contracts, or `null` if none was measured.
    contracts: Option<ContractMeans>,
    programs: Vec<ProgramResult>,
    precompiles: Vec<Slowest>,
    /// The geometric mean of the speed ratios against revm, or `null` in a build without revm.
    geometric_mean: Option<f64>,
}

impl VmBench {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the directory of programs cannot be read, or if no program matches the given names.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        let mut all = programs();
        // These programs are a worst case, so they would distort the mean of a run of all programs.
        if self.names.iter().any(|name| name.starts_with("cold")) {
            all.extend(cold_code());
        }
        let vectors =
            std::env::var_os("SYNOD_VECTORS").map(|folder| Path::new(&folder).join("evm-benchmarks"));
        if let Some(folder) = self.programs.or(vectors) {
            all.extend(read_programs(&folder)?);
        }
        let is_wanted =
            |whole: &str| self.names.is_empty() || self.names.iter().any(|name| whole.contains(name));
        all.retain(|program| is_wanted(&program.name));
        let mut contracts = precompiles();
        contracts.retain(|contract| is_wanted(&format!("precompiles {}", contract.name)));
        if all.is_empty() && contracts.is_empty() {
            return Err(Failure::usage(codes::NO_PROGRAM, "no program's name matches")
                .hint("`synod bench vm` runs all programs and shows their names"));
        }
        let round = Duration::from_millis(self.milliseconds);
        let mut lines = Vec::new();
        for program in &all {
            progress.set_message(program.name.as_str());
            lines.push(measure_program(program, round, self.interpreted));
        }
        let begin = Instant::now();
        let mut precompiles = Vec::new();
        for contract in contracts {
            progress.set_message(contract.name);
            let million_gas_per_second = contract.gas_per_second(round, &|| begin.elapsed()) / 1e6;
            precompiles.push(Slowest { precompile: contract.name, million_gas_per_second });
        }
        let ratios: Vec<f64> = lines.iter().filter_map(|line| line.ratio).collect();
        let lines = Lines {
            interpreted: self.interpreted,
            contracts: contract_means(&lines),
            programs: lines,
            precompiles,
            geometric_mean: geometric_mean(&ratios),
        };
        Ok(Figures::new(&lines, lines.to_string()))
    }
}

fn contract_means(lines: &[ProgramResult]) -> Option<ContractMeans> {
    let names: Vec<String> = contract_programs().into_iter().map(|program| program.name).collect();
    let contracts: Vec<&ProgramResult> = lines.iter().filter(|line| names.contains(&line.program)).collect();
    let speeds: Vec<f64> = contracts.iter().map(|line| line.million_gas_per_second).collect();
    let ratios: Vec<f64> = contracts.iter().filter_map(|line| line.ratio).collect();
    Some(ContractMeans {
        count: contracts.len(),
        million_gas_per_second: geometric_mean(&speeds)?,
        ratio: geometric_mean(&ratios),
    })
}

fn measure_program(program: &Program, round: Duration, is_interpreted: bool) -> ProgramResult {
    let begin = Instant::now();
    let clock = || begin.elapsed();
    let measured = if is_interpreted {
        measure_interpreted(program, round, &clock)
    } else {
        measure(program, round, &clock)
    };
    ProgramResult {
        program: program.name.clone(),
        gas: measured.gas,
        microseconds: measured.ours * 1e6,
        million_gas_per_second: measured.gas as f64 / measured.ours / 1e6,
        revm_microseconds: measured.theirs.map(|seconds| seconds * 1e6),
        ratio: measured.speedup_over_revm(),
    }
}

fn read_programs(folder: &Path) -> Outcome<Vec<Program>> {
    let failed = |error: std::io::Error| Failure::file(folder, &error);
    let entries = listing::read_dir(folder).map_err(failed)?;
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>().map_err(failed)?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    paths.sort();
    let mut all = Vec::new();
    for path in paths {
        let text = std::fs::read_to_string(&path).map_err(|error| Failure::file(&path, &error))?;
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let found = programs_from_state_tests(&stem, &text).map_err(|error| {
            Failure::failed(codes::BAD_PROGRAM, format!("{}: {error}", path.display()))
                .hint("a program must be a JSON file in the format of Ethereum's state tests")
        })?;
        all.extend(found);
    }
    Ok(all)
}

impl fmt::Display for Lines {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(ContractMeans { count, million_gas_per_second, ratio }) = &self.contracts {
            write!(formatter, "real contracts: {million_gas_per_second:.0} Mgas/s")?;
            if let Some(ratio) = ratio {
                write!(formatter, ", {ratio:.2} times as fast as revm")?;
            }
            writeln!(formatter, " (geometric mean of {count})\n")?;
        }
        if let Some(lowest) =
            self.precompiles.iter().map(|precompile| precompile.million_gas_per_second).reduce(f64::min)
        {
            writeln!(formatter, "{:28} slowest Mgas/s", "precompile")?;
            for Slowest { precompile, million_gas_per_second } in &self.precompiles {
                writeln!(formatter, "{precompile:28} {million_gas_per_second:>14.1}")?;
            }
            writeln!(
                formatter,
                "the slowest precompile takes one second for a block of {lowest:.0} million gas"
            )?;
            if self.programs.is_empty() {
                return Ok(());
            }
            writeln!(formatter)?;
        }
        writeln!(formatter, "{:28} {:>11} {:>12} {:>9}  times revm", "program", "gas", "µs", "Mgas/s")?;
        for line in &self.programs {
            let gas = line.gas;
            let time = line.microseconds;
            let speed = line.million_gas_per_second;
            let ratio = line.ratio.map_or("-".to_owned(), |ratio| format!("{ratio:.2}"));
            writeln!(formatter, "{:28} {gas:>11} {time:>12.1} {speed:>9.0}  {ratio:>11}", line.program)?;
        }
        if self.interpreted {
            writeln!(formatter, "all code was interpreted, as in RPC calls")?;
        }
        match self.geometric_mean {
            Some(mean) => {
                write!(formatter, "geometric mean of all programs: {mean:.2} times as fast as revm")
            }
            None => write!(formatter, "to compare with revm: {COMPARE}"),
        }
    }
}
