//! Tests that translated code gives the same results and halts as the interpreter. `SYNOD_FUZZ_PROGRAMS` sets
//! the number of random programs.

use crate::fuzz::Random;
use crate::stage::Stage;
use synod_vm::Vm;
use synod_vm::tracer::{Limited, NoTracer};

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
    for seed in 0..std::env::var("SYNOD_FUZZ_PROGRAMS").map_or(3_000, |count| count.parse().unwrap()) {
        let random = &mut Random::new(seed);
        let source = program(random);
        let stage = Stage::new().contract(0xc0, &source);
        let mut call = stage.calling(0xc0);
        for _ in 0..3 {
            let interpreting = &mut Limited::new(NoTracer, usize::MAX, &|| false);
            let expected = vm.execute_traced(&stage.world, &stage.block, &call, interpreting);
            assert_eq!(vm.execute(&stage.world, &stage.block, &call), expected, "seed {seed}: {source}");
            call.gas_limit = 21_000 + random.below(expected.unwrap().gas_used.clamp(21_001, 26_000) - 21_000);
        }
    }
}
