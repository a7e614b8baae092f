//! Tests that translated code gives the same results as the interpreter, and the same gas and halt in every
//! frame. `SYNOD_FUZZ_PROGRAMS` sets the number of random programs, and `SYNOD_SIM_FIRST` the first seed.
//!
//! Programs are also called from another contract, with amounts of gas that just reach or just miss each
//! instruction. Two mutants in the translated engine show that these comparisons can fail.

use crate::fuzz::Random;
use crate::fuzz::scene::Scene;
use crate::stage::Stage;
use alloy_primitives::U256;
use std::collections::BTreeSet;
use std::ops::Range;
use synod_hostile::seed_range;
use synod_types::{ForkName, mutant};
use synod_vm::tracer::{CallTracer, Limited, NoTracer, Step, Tracer};
use synod_vm::{Block, Halt, Status, Transaction, Vm, World, opcode};

const CALLER: u8 = 0xc0;
const CALLEE: u8 = 0xc1;
/// Each kind of call, with its operands before the address and the gas.
const CALLS: [(&str, &str); 4] = [
    ("CALL", "0 0 0 0 0"),
    ("CALLCODE", "0 0 0 0 0"),
    ("DELEGATECALL", "0 0 0 0"),
    ("STATICCALL", "0 0 0 0"),
];
/// The gas with which an inner call runs to find its boundaries.
const AMPLE_GAS: u64 = 500_000;
/// `SSTORE` fails unless more than this much gas is left (EIP-2200).
const SENTRY_GAS: u64 = 2_300;
/// The number of consecutive gas boundaries that are tried in one program.
const SWEEP_WIDTH: usize = 150;
/// The smallest number of programs whose gas boundaries are tried.
const FEWEST_SWEEPS: u64 = 200;

/// `#` is a number up to 16, `$` any word, and `%` a new label.
const STATEMENTS: &str = "DUP#,SWAP#,POP,$,ADD,$ SUB,DUP# DUP# XOR,NOT,$ $ $ MULMOD,$ # SHL,# MSTORE,# MLOAD,\
    # SLOAD,# SSTORE,GAS,@% JUMP %:,@% JUMPI NOT %:,ISZERO DUP1 ISZERO @% JUMPI NOT %:,ISZERO ISZERO @% JUMPI $ %:,\
    $ # SIGNEXTEND,$ SDIV,$ SMOD,$ SLT,$ SGT,$ # SAR,# 3 KECCAK256,CALLER,CALLDATASIZE,\
    @% PC SWAP1 JUMP %:,@% PC POP JUMPI NOT %:,# NOT JUMP";

/// A program repeats a few kinds of statement, so that segments reach each of their limits. It returns its stack.
fn program(random: &mut Random) -> String {
    let all: Vec<_> = STATEMENTS.split(',').collect();
    let kinds: Vec<_> = (0..=random.below(6)).map(|_| random.choose(&all)).collect();
    let mut source = "PC ".repeat(random.choose(&[0, 150, 150, 980]) + random.below(45) as usize);
    for label in 0..random.choose(&[4, 30, 300]) {
        let statement = random.choose(&kinds).replace('#', &(1 + random.below(16)).to_string());
        source +=
            &(statement.replace('$', &random.word().to_string()).replace('%', &format!("l{label}")) + " ");
    }
    source + &"MSIZE MSTORE ".repeat(random.choose(&[0, 20, 100])) + "MSIZE 0 RETURN"
}

#[test]
fn evm_17_translated_code_runs_as_interpreted() {
    // One VM runs all programs, so its cache has collisions and fills up.
    let mut vm = Vm::eager();
    for seed in seed_range(program_count()) {
        let random = &mut Random::new(seed);
        let source = program(random);
        let stage = Stage::new().with_contract(0xc0, &source);
        let mut call = stage.call_transaction(0xc0);
        for _ in 0..3 {
            let interpreting = &mut Limited::new(NoTracer, usize::MAX, &|| false);
            let expected = vm.execute_traced(&stage.world, &stage.block, &call, interpreting);
            assert_eq!(vm.execute(&stage.world, &stage.block, &call), expected, "seed {seed}: {source}");
            call.gas_limit = 21_000 + random.below(expected.unwrap().gas_used.clamp(21_001, 26_000) - 21_000);
        }
    }
}

#[test]
fn evm_17_nested_calls_and_creations_end_as_interpreted() {
    let mut vm = Vm::eager();
    for seed in seed_range(program_count() / 3) {
        let scene = Scene::new(seed);
        let found = difference(&mut vm, &scene.world(), &scene.block(), &scene.transaction());
        assert_eq!(found, None, "seed {seed}");
    }
}

#[test]
fn evm_17_an_inner_call_ends_as_interpreted_with_any_gas() {
    let seeds = seed_range((program_count() / 15).max(FEWEST_SWEEPS));
    assert_eq!(first_difference_in_sweeps(seeds), None);
}

#[test]
fn the_sweep_catches_translated_code_that_charges_gas_late() {
    assert!(
        mutant::with("evm-segment-charges-late", || first_difference_in_sweeps(0..FEWEST_SWEEPS)).is_some()
    );
}

#[test]
fn a_wrong_halt_of_an_inner_frame_is_caught_although_the_result_is_right() {
    let stage = calling_stage(CALLS[3], "1 1 SSTORE");
    let call = transaction_forwarding_gas(&stage, AMPLE_GAS);
    let expected = Vm::new().execute(&stage.world, &stage.block, &call);
    mutant::with("evm-segment-wrong-static-halt", || {
        assert_eq!(Vm::eager().execute(&stage.world, &stage.block, &call), expected);
        assert!(difference(&mut Vm::eager(), &stage.world, &stage.block, &call).is_some());
    });
}

#[test]
fn code_that_was_translated_under_one_fork_is_not_run_under_another() {
    // The instructions before `SSTORE` cost 2,110 gas, which leaves one unit too few for the sentry.
    let stage = Stage::new().with_contract(CALLER, "1 SLOAD POP 0 1 SSTORE");
    let call = Transaction { gas_limit: 21_000 + 2_110 + SENTRY_GAS, ..stage.call_transaction(CALLER) };
    let mut vm = Vm::eager();
    let mut status_under = |fork| {
        let block = Block { fork, ..stage.block.clone() };
        vm.execute(&stage.world, &block, &call).unwrap().status
    };

    // The mutant stands for a fork that translates the same code differently.
    mutant::with("evm-segment-charges-late", || status_under(ForkName::Cancun));
    assert_eq!(status_under(ForkName::Osaka), Status::Halt(Halt::OutOfGas));
    assert_eq!(status_under(ForkName::Cancun), Status::Success, "the first translation is still cached");
}

fn program_count() -> u64 {
    std::env::var("SYNOD_FUZZ_PROGRAMS").map_or(3_000, |count| count.parse().unwrap())
}

/// Runs a transaction on both engines, and describes the first frame or result that differs.
fn difference(vm: &mut Vm, world: &World, block: &Block, transaction: &Transaction) -> Option<String> {
    let mut interpreted = CallTracer::default();
    let expected = vm.execute_traced(world, block, transaction, &mut interpreted);
    let mut translated = CallTracer::default();
    let found = vm.execute_translated(world, block, transaction, &mut translated);

    // Inner frames come later in the list, and their differences cause those of the outer frames.
    let mut frames = interpreted.records().iter().zip(translated.records()).rev();
    if let Some((expected, found)) = frames.find(|(expected, found)| expected != found) {
        return Some(format!("interpreted frame {expected:?}, translated frame {found:?}"));
    }
    if interpreted.records().len() != translated.records().len() {
        return Some("the number of frames differs".to_owned());
    }
    // Blocks run without a tracer, which is another copy of the compiled interpreter.
    let untraced = vm.execute(world, block, transaction);
    if found != expected || untraced != expected {
        return Some(format!(
            "interpreted {expected:?}, translated {found:?}, without a tracer {untraced:?}"
        ));
    }
    None
}

/// Calls random programs in every way, with each amount of gas at which the callee's outcome can change.
fn first_difference_in_sweeps(seeds: Range<u64>) -> Option<String> {
    let mut vm = Vm::eager();
    for seed in seeds {
        let random = &mut Random::new(seed);
        let source = program(random);
        let kind = CALLS[seed as usize % CALLS.len()];
        let mut stage = calling_stage(kind, &source);
        stage.block.fork = random.choose(&ForkName::ALL);

        let mut boundaries = GasBoundaries::default();
        vm.execute_traced(
            &stage.world,
            &stage.block,
            &transaction_forwarding_gas(&stage, AMPLE_GAS),
            &mut boundaries,
        )
        .unwrap();
        let skipped = random.below(boundaries.0.len().saturating_sub(SWEEP_WIDTH) as u64 + 1) as usize;
        for gas in boundaries.0.into_iter().skip(skipped).take(SWEEP_WIDTH).chain([AMPLE_GAS]) {
            if let Some(found) =
                difference(&mut vm, &stage.world, &stage.block, &transaction_forwarding_gas(&stage, gas))
            {
                return Some(format!("seed {seed}, {} with {gas} gas: {found}\n{source}", kind.0));
            }
        }
    }
    None
}

/// Deploys `source`, and a contract that calls it with the amount of gas that the call data names.
fn calling_stage(kind: (&str, &str), source: &str) -> Stage {
    let (instruction, operands) = kind;
    let caller = format!("{operands} {CALLEE} 0 CALLDATALOAD {instruction}");
    Stage::new().with_contract(CALLER, &caller).with_contract(CALLEE, source)
}

/// Returns a transaction that makes the caller of a [`calling_stage`] forward `gas`.
fn transaction_forwarding_gas(stage: &Stage, gas: u64) -> Transaction {
    Transaction { data: U256::from(gas).to_be_bytes::<32>().into(), ..stage.call_transaction(CALLER) }
}

/// Collects the amounts of gas with which the callee just reaches, or just fails to reach, each instruction.
#[derive(Default)]
struct GasBoundaries(BTreeSet<u64>);

impl Tracer for GasBoundaries {
    const STEPS: bool = true;

    fn step(&mut self, step: &Step<'_>) {
        // The long runs that fill and return the stack are never translated.
        if step.depth == 0 || matches!(step.opcode, opcode::PC | opcode::MSIZE) {
            return;
        }
        let used = AMPLE_GAS - step.gas;
        self.0.extend([used.saturating_sub(1), used]);
        if step.opcode == opcode::SSTORE {
            self.0.extend([used + SENTRY_GAS, used + SENTRY_GAS + 1]);
        }
    }
}
