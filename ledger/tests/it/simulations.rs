//! Tests the simulation of a transaction in the next block. It must see that block's number and time, and run
//! after the sender's pending transactions.

use std::assert_matches;

use synod_ledger::call_at_block::{Bounds, CallError};
use synod_ledger::call_in_next_block::Next;
use synod_ledger::overrides::{AccountOverride, BlockOverride, CallQuery, Overrides};
use synod_ledger::testing::{account, deploying, extend, genesis, key, running, signed};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_types::{Address, Bytes, U256, UnixMillis, VerifiedTransaction};
use synod_vm::{Estimate, Status, Transaction, create_address};

/// Init code that returns the block's time and number.
const CLOCK: [u8; 11] = [0x42, 0x5f, 0x52, 0x43, 0x60, 0x20, 0x52, 0x60, 0x40, 0x5f, 0xf3];
/// Adds one to its first slot, and returns the new value.
const COUNTER: [u8; 14] = [0x5f, 0x54, 0x60, 1, 0x01, 0x80, 0x5f, 0x55, 0x5f, 0x52, 0x60, 0x20, 0x5f, 0xf3];
/// Runs until its gas is used up.
const ENDLESS: [u8; 3] = [0x5b, 0x5f, 0x56];

const UNHURRIED: Bounds<'static> = Bounds { gas: 10_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };

type Chain = Ledger<MemoryHistory>;

/// A chain on which only accounts 0 to 9 have sent transactions. Account 11 has money.
fn chain() -> Chain {
    let mut genesis = genesis();
    genesis.alloc.insert(account(11), U256::from(10).pow(U256::from(21)));
    let mut chain = Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    extend(&mut chain, 3, 0);
    chain
}

/// Account 11's transactions from nonce 0 on: creations of code, and calls.
fn pending_transactions(chain: &Chain, wanted: &[(Option<Address>, Bytes)]) -> Vec<VerifiedTransaction> {
    let rules = chain.rules();
    let key = key(11);
    let one = |(nonce, (to, data)): (u64, &(Option<Address>, Bytes))| {
        signed(rules, &key, running(rules, key.public(), nonce, *to, data.clone()))
    };
    (0..).zip(wanted).map(one).collect()
}

fn query(to: Option<Address>, data: impl Into<Bytes>) -> Transaction {
    Transaction { sender: account(11), to, data: data.into(), gas_limit: u64::MAX, ..Transaction::default() }
}

fn words(output: &[u8]) -> Vec<u64> {
    output.chunks(32).map(|word| U256::from_be_slice(word).to()).collect()
}

#[test]
fn a_simulation_sees_the_next_block_and_the_current_time_but_no_time_before_the_tip() {
    let chain = chain();
    let reader = chain.reader();
    let head = chain.head();
    let seconds = head.time().seconds();
    for (now, expected) in [(seconds + 100, seconds + 100), (seconds - 100, seconds)] {
        let next =
            Next { block: Vec::new(), now: UnixMillis(now * 1000), waiting: Vec::new(), as_latest: false };
        let tried = reader.call_next(&next, &query(None, CLOCK), &UNHURRIED).unwrap();
        assert_eq!((tried.height, tried.block_hash), (head.height(), head.hash));
        assert_eq!(words(&tried.answer.output), [expected, 4]);
    }
    let at_the_tip = reader.call(head.height(), &query(None, CLOCK), &UNHURRIED).unwrap();
    assert_eq!(words(&at_the_tip.answer.output), [seconds, 3], "a block keeps its own");
}

#[test]
fn the_senders_executable_pending_transactions_run_before_the_simulated_call() {
    let chain = chain();
    let reader = chain.reader();
    let now = chain.head().time();
    let counter = create_address(&account(11), 0);
    let create = (None, deploying(&COUNTER));
    let call = (Some(counter), Bytes::new());
    let all = pending_transactions(&chain, &[create, call.clone(), call]);
    let count = |waiting: Vec<VerifiedTransaction>| {
        let next = Next { block: Vec::new(), now, waiting, as_latest: false };
        let tried = reader.call_next(&next, &query(Some(counter), []), &UNHURRIED).unwrap().answer;
        assert_eq!(tried.status, Status::Success);
        words(&tried.output)
    };
    assert_eq!(count(all.clone()), [3]);
    assert_eq!(count(vec![all[0].clone(), all[2].clone()]), [1], "the last one lacks the one before it");
    assert_eq!(count(Vec::new()), [0; 0], "there is no contract yet");
    let next = Next { block: Vec::new(), now, waiting: all, as_latest: false };
    let created = reader.call_next(&next, &query(None, deploying(&COUNTER)), &UNHURRIED).unwrap();
    assert_eq!(created.answer.created, Some(create_address(&account(11), 3)));
    let estimate = reader.estimate_next(&next, &query(Some(counter), []), &UNHURRIED).unwrap().answer;
    assert_matches!(estimate, Estimate::Gas(gas) if gas < 50_000);
}

#[test]
fn rpc_3_pending_transactions_and_the_simulated_call_share_one_gas_and_time_limit() {
    let chain = chain();
    let reader = chain.reader();
    let now = chain.head().time();
    let loops = (None, Bytes::from_static(&ENDLESS));
    // Each waiting transaction uses up its four million gas.
    let next = Next {
        block: Vec::new(),
        now,
        waiting: pending_transactions(&chain, &[loops.clone(), loops.clone()]),
        as_latest: false,
    };
    let small = reader.call_next(&next, &query(None, CLOCK), &UNHURRIED).unwrap().answer;
    assert_eq!(small.status, Status::Success, "two million are left, and enough");
    let large = reader.call_next(&next, &query(None, ENDLESS), &UNHURRIED);
    assert_matches!(large, Err(CallError::Crowded));
    // PUSH0 PUSH0 REVERT: a contract's own refusal is not blamed on the waiting transactions.
    let reverts = query(None, [0x5f, 0x5f, 0xfd]);
    assert_ne!(reader.call_next(&next, &reverts, &UNHURRIED).unwrap().answer.status, Status::Success);
    assert_matches!(reader.estimate_next(&next, &reverts, &UNHURRIED).unwrap().answer, Estimate::Fails(_));
    let next = Next {
        block: Vec::new(),
        now,
        waiting: pending_transactions(&chain, &[loops.clone(), loops.clone(), loops]),
        as_latest: false,
    };
    let none = reader.estimate_next(&next, &query(None, CLOCK), &UNHURRIED);
    assert_matches!(none, Err(CallError::Crowded));
    let late = Bounds { is_time_up: &|| true, ..UNHURRIED };
    assert_matches!(reader.call_next(&next, &query(None, CLOCK), &late), Err(CallError::Stopped));
}

/// Overrides give a call other code, storage, money and another block than the chain has. The chain does not change.
#[test]
fn state_overrides_affect_the_simulation_but_not_the_chain() {
    let chain = chain();
    let reader = chain.reader();
    let head = chain.head();
    let contract = Address::repeat_byte(0xc0);
    let before = chain.view().entries();
    let counter = AccountOverride {
        code: Some(Bytes::from_static(&COUNTER)),
        slots: [(U256::ZERO, U256::from(41))].into(),
        ..AccountOverride::default()
    };
    let clock = AccountOverride { code: Some(Bytes::from_static(&CLOCK)), ..AccountOverride::default() };
    let poor = Address::repeat_byte(0xb0);
    let rich = AccountOverride { balance: Some(U256::from(7)), ..AccountOverride::default() };
    let block = BlockOverride { number: Some(5_000), time_seconds: Some(99), ..BlockOverride::default() };
    let next = Next { block: Vec::new(), now: head.time(), waiting: Vec::new(), as_latest: true };
    for (other, expected) in [(counter, vec![42]), (clock, vec![99, 5_000])] {
        let overrides = Overrides { accounts: [(contract, other), (poor, rich.clone())].into(), block };
        let paying = Transaction { sender: poor, value: U256::from(7), ..query(Some(contract), []) };
        let asked = CallQuery { call: &paying, overrides: Some(&overrides) };
        let at_the_tip = reader.call(head.height(), asked, &UNHURRIED).unwrap().answer;
        let now = reader.call_next(&next, asked, &UNHURRIED).unwrap().answer;
        assert_eq!((words(&at_the_tip.output), words(&now.output)), (expected.clone(), expected));
        assert_matches!(reader.estimate_next(&next, asked, &UNHURRIED).unwrap().answer, Estimate::Gas(_));
        assert_matches!(reader.call_next(&next, &paying, &UNHURRIED), Err(CallError::Refused(_)));
    }
    assert_eq!(chain.view().entries(), before);
}
