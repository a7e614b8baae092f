//! Measures a program's speed in this VM and in revm, in alternating rounds.

use super::Program;
use crate::tracer::{Limited, NoTracer};
use crate::transaction::Vm;
use std::time::Duration;

/// The number of measurement rounds per VM, of which the median is reported.
const ROUNDS: usize = 9;

/// The benchmark results for one program.
#[derive(Debug, Clone, PartialEq)]
pub struct Measured {
    /// The gas used by one run of the program.
    pub gas: u64,
    /// The time for one run in this VM, in seconds.
    pub ours: f64,
    /// The time for one run in revm in seconds, or `None` if revm is not compiled in.
    pub theirs: Option<f64>,
}

impl Measured {
    /// Returns this VM's speed relative to revm. A value above 1 means that this VM is faster.
    pub fn speedup_over_revm(&self) -> Option<f64> {
        Some(self.theirs? / self.ours)
    }
}

/// Benchmarks a program in several rounds that each last about `round`. `clock` must return a monotonic time.
///
/// # Panics
/// Panics if the program's transaction is invalid, or if revm uses a different amount of gas.
pub fn measure(program: &Program, round: Duration, clock: &dyn Fn() -> Duration) -> Measured {
    measure_with(program, round, clock, false)
}

/// Like [`measure`], but uses the VM as `eth_call` does: each run is an interpreted simulation that polls the
/// clock, after which the VM is [recycled](Vm::recycle).
///
/// # Panics
/// Panics in the same cases as [`measure`].
pub fn measure_interpreted(program: &Program, round: Duration, clock: &dyn Fn() -> Duration) -> Measured {
    measure_with(program, round, clock, true)
}

fn measure_with(
    program: &Program,
    round: Duration,
    clock: &dyn Fn() -> Duration,
    is_interpreted: bool,
) -> Measured {
    let Program { name, world, block, transaction } = program;
    let mut vm = if is_interpreted { Vm::for_simulation(u64::MAX) } else { Vm::new() };
    let never_expires = || clock() == Duration::MAX;
    let mut execute = || {
        if is_interpreted {
            // The VM does not use translated code under a tracer that can abort the execution.
            let mut tracer = Limited::new(NoTracer, usize::MAX, &never_expires);
            let execution = vm.call_traced(world, block, transaction, u64::MAX, &mut tracer);
            vm.recycle(u64::MAX);
            execution
        } else {
            vm.execute(world, block, transaction)
        }
    };
    let gas = execute().unwrap_or_else(|why| panic!("{name}: {why}")).gas_used;
    #[cfg(feature = "beside-revm")]
    let (mut revm, envelope) = {
        use ::revm::ExecuteEvm;
        let mut revm = super::revm::evm(world, block);
        let envelope = super::revm::transaction(transaction, block.chain_id);
        let theirs = revm.transact(envelope.clone()).unwrap().result.tx_gas_used();
        assert_eq!(gas, theirs, "{name}: the two disagree");
        (revm, envelope)
    };
    let mut ours = Vec::new();
    #[cfg_attr(not(feature = "beside-revm"), allow(unused_mut))]
    let mut theirs = Vec::new();
    for _ in 0..ROUNDS {
        ours.push(time_repeated_runs(round, clock, || drop(std::hint::black_box(execute()))));
        #[cfg(feature = "beside-revm")]
        theirs.push(time_repeated_runs(round, clock, || {
            use ::revm::ExecuteEvm;
            drop(std::hint::black_box(revm.transact(envelope.clone())));
        }));
    }
    Measured {
        gas,
        ours: median_seconds_per_run(&ours).unwrap_or(f64::NAN),
        theirs: median_seconds_per_run(&theirs),
    }
}

/// Returns the geometric mean of speed ratios, or `None` if there are none. Unlike an arithmetic mean, it
/// averages the ratios 2 and 0.5 to 1.
pub fn geometric_mean(ratios: &[f64]) -> Option<f64> {
    let logarithms: f64 = ratios.iter().map(|ratio| ratio.ln()).sum();
    (!ratios.is_empty()).then(|| (logarithms / ratios.len() as f64).exp())
}

/// Calls `run` repeatedly for at least `round`, and returns the elapsed time and the number of calls.
pub(super) fn time_repeated_runs(
    round: Duration,
    clock: &dyn Fn() -> Duration,
    mut run: impl FnMut(),
) -> (Duration, u32) {
    let begin = clock();
    let mut count = 0u32;
    loop {
        run();
        count += 1;
        let spent = clock().saturating_sub(begin);
        if spent >= round {
            return (spent, count);
        }
    }
}

/// Returns the median time per run across all rounds, in seconds.
pub(super) fn median_seconds_per_run(rounds: &[(Duration, u32)]) -> Option<f64> {
    let picoseconds = rounds.iter().map(|(spent, runs)| spent.as_nanos() * 1_000 / u128::from(*runs));
    synod_types::median(&picoseconds.collect::<Vec<_>>()).map(|picoseconds| picoseconds as f64 / 1e12)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// With a clock that advances by a millisecond at each call, a round of 10 ms has ten runs of 1 ms.
    #[test]
    fn timing_uses_the_supplied_clock() {
        let ticks = Cell::new(0);
        let clock = || {
            ticks.set(ticks.get() + 1);
            Duration::from_millis(ticks.get())
        };
        let runs = Cell::new(0);
        let round = time_repeated_runs(Duration::from_millis(10), &clock, || runs.set(runs.get() + 1));
        assert_eq!(runs.get(), 10);
        assert!((median_seconds_per_run(&[round]).unwrap() - 0.001).abs() < 1e-9);
    }

    #[test]
    fn reciprocal_speed_ratios_have_a_geometric_mean_of_one() {
        let mean = geometric_mean(&[2.0, 0.5, 1.0]).unwrap();
        assert!((mean - 1.0).abs() < 1e-9);
        assert_eq!(geometric_mean(&[]), None);
    }

    /// Checks that every benchmark program succeeds, because a revert would measure almost nothing.
    #[test]
    fn every_benchmark_program_succeeds() {
        for program in super::super::programs() {
            let execution = Vm::new().execute(&program.world, &program.block, &program.transaction).unwrap();
            assert_eq!(execution.status, crate::Status::Success, "{}", program.name);
        }
    }
}
