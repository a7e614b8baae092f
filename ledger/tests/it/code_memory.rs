//! Tests that the limit on code reloads stops simulations, and never affects a block.

use std::assert_matches;

use synod_ledger::call_at_block::{Bounds, CallError};
use synod_ledger::call_in_next_block::Next;
use synod_ledger::execution::Proposal;
use synod_ledger::testing::{account, genesis, key, running, signed, transfer};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_types::genesis::{Contract, DEFAULT_CODE_BYTES};
use synod_types::{Address, Bytes, Gas, Height, U256, UnixMillis};
use synod_vm::tracer::NoTracer;
use synod_vm::{Status, Transaction, opcode as op};

/// The contracts' addresses. Together the contracts have more code than the VM's cache holds.
const CONTRACTS: std::ops::Range<u16> = 1_000..2_500;
const BOUNDS: Bounds<'static> = Bounds { gas: 10_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };

fn chain() -> Ledger<MemoryHistory> {
    let mut genesis = genesis();
    for number in CONTRACTS {
        let mut code = vec![0; DEFAULT_CODE_BYTES as usize];
        code[..2].copy_from_slice(&number.to_be_bytes());
        let contract = Contract { nonce: 1, code: code.into(), storage: Default::default() };
        genesis.contracts.insert(Address::from_word(U256::from(number).into()), contract);
    }
    Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0
}

/// Returns init code that copies from all contracts, `passes` times over.
fn code_copying_all_contracts(passes: usize) -> Bytes {
    let copy =
        |[high, low]: [u8; 2]| [op::PUSH0, op::PUSH0, op::PUSH0, op::PUSH2, high, low, op::EXTCODECOPY];
    CONTRACTS.map(u16::to_be_bytes).flat_map(copy).collect::<Vec<u8>>().repeat(passes).into()
}

#[test]
fn a_transaction_that_loads_too_much_code_for_a_simulation_still_succeeds_in_a_block() {
    let mut chain = chain();
    let reader = chain.reader();
    let rules = chain.rules().clone();
    let call = |passes| Transaction {
        data: code_copying_all_contracts(passes),
        gas_limit: BOUNDS.gas,
        ..Transaction::default()
    };
    assert_eq!(reader.call(Height(0), &call(2), &BOUNDS).unwrap().answer.status, Status::Success);
    assert_matches!(reader.call(Height(0), &call(4), &BOUNDS), Err(CallError::Stopped));
    assert!(reader.call(Height(0), &call(2), &BOUNDS).is_ok(), "the next call has its own reloads");

    let mut heavy = running(&rules, key(0).public(), 0, None, code_copying_all_contracts(4));
    heavy.gas_limit = Gas(BOUNDS.gas);
    let payment = transfer(&rules, &key(1), 0, key(2).public(), 1);
    let transactions = vec![signed(&rules, &key(0), heavy), payment.clone()];
    let now = UnixMillis(chain.head().time().0 + 2_000);
    assert!(reader.next_block(now, transactions.clone()).1.is_empty(), "no false receipt is shown");
    let next = Next { now, block: transactions.clone(), waiting: Vec::new(), as_latest: false };
    assert_eq!(reader.call_next(&next, &call(0), &BOUNDS).unwrap().answer.status, Status::Success);

    let proposal = Proposal { time: now, proposer: account(3), fee_recipient: account(3), transactions };
    let block = chain.build(proposal, 0).block;
    chain.append(&block, &()).unwrap();
    assert_eq!(chain.head().receipts.iter().filter(|receipt| receipt.succeeded).count(), 2);
    assert_matches!(reader.trace(&payment.id(), NoTracer, &BOUNDS), Err(CallError::Stopped));
    assert_matches!(
        reader.trace_block(&block, &BOUNDS, || NoTracer, |_, _, _| true),
        Err(CallError::Stopped)
    );
}
