//! The boundaries of the chain rule `code_bytes`, compared with revm under the same limit.

use alloy_primitives::U256;
use synod_vm::bench::revm;
use synod_vm::fork::ForkName;
use synod_vm::{Execution, Halt, InvalidTransaction, Status, Transaction};

use crate::stage::assembler::assemble;
use crate::stage::{Stage, number};

/// Values of the rule, each with the limit that it stands for.
const LIMITS: [(Option<u32>, usize); 3] = [(None, 24_576), (Some(30_001), 30_001), (Some(65_536), 65_536)];

#[test]
fn a_transaction_deploys_code_up_to_the_limit() {
    for (rule, limit) in LIMITS {
        let deploy = |length: usize| create(rule, &assemble(&format!("{length} 0 RETURN"))).unwrap().status;
        assert_eq!(deploy(limit), Status::Success);
        assert_eq!(deploy(limit + 1), Status::Halt(Halt::CodeTooLong));
    }
}

#[test]
fn a_transaction_has_init_code_up_to_twice_the_limit() {
    for (rule, limit) in LIMITS {
        let limit = 2 * limit;
        let length = limit + 1;
        assert_eq!(create(rule, &vec![0; limit]).unwrap().status, Status::Success);
        assert_eq!(
            create(rule, &vec![0; length]),
            Err(InvalidTransaction::InitCodeTooLong { length, limit })
        );
    }
}

#[test]
fn a_factory_deploys_code_up_to_the_limit() {
    for (rule, limit) in LIMITS {
        for instruction in ["CREATE", "CREATE2"] {
            let deployed_size = |length: usize| {
                // The child's init code is `PUSH3 length, PUSH0, RETURN`.
                let factory = format!(
                    "0x62{length:06x}5ff3 0 MSTORE 0 6 26 0 {instruction} EXTCODESIZE 0 MSTORE 32 0 RETURN"
                );
                number(&create(rule, &assemble(&factory)).unwrap())
            };
            assert_eq!(deployed_size(limit), U256::from(limit));
            assert_eq!(deployed_size(limit + 1), U256::ZERO);
        }
    }
}

#[test]
fn a_factory_has_init_code_up_to_twice_the_limit() {
    for (rule, limit) in LIMITS {
        for instruction in ["CREATE", "CREATE2"] {
            let run =
                |length: usize| create(rule, &assemble(&format!("0 {length} 0 0 {instruction}"))).unwrap();
            assert_eq!(run(2 * limit).status, Status::Success);
            assert_eq!(run(2 * limit + 1).status, Status::Halt(Halt::InitCodeTooLong));
        }
    }
}

#[test]
fn init_code_can_jump_beyond_64_kib() {
    let mut init_code = assemble("131071 JUMP").to_vec();
    init_code.resize(131_071, 0xfe);
    init_code.push(synod_vm::opcode::JUMPDEST);
    assert_eq!(create(Some(65_536), &init_code).unwrap().status, Status::Success);
}

/// Runs a creation, and checks that revm uses the same gas and leaves the same accounts.
fn create(code_bytes: Option<u32>, init_code: &[u8]) -> Result<Execution, InvalidTransaction> {
    let mut stage = Stage::new();
    stage.block.fork = ForkName::NEWEST;
    stage.block.blob_base_fee = U256::ONE;
    stage.block.code_bytes = code_bytes;
    let transaction =
        Transaction { gas_limit: 16_000_000, ..stage.create_transaction(init_code.to_vec().into()) };
    let expected = revm::execute(&stage.world, &stage.block, &transaction);
    let execution = stage.execute(&transaction);
    assert_eq!(
        execution.as_ref().ok().map(|execution| (execution.gas_used, stage.world.accounts)),
        expected.map(|(outcome, world)| (outcome.gas_used, world.accounts)),
    );
    execution
}
