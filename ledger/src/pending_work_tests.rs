//! Tests that requests continue each other's drafts, and get the same results as from an empty draft.
use std::cell::Cell;

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use synod_types::{Address, Bytes, Gas, U256, UnixMillis, VerifiedTransaction};
use synod_vm::{Transaction, opcode as op};

use crate::block_cache::BlockCache;
use crate::call_at_block::Bounds;
use crate::call_in_next_block::Next;
use crate::testing::{account, extend, genesis, key, running, signed, transfer};
use crate::{Ledger, MemoryHistory, Options, Reader};

/// Adds one to slot 0, and returns the sum.
const COUNTER: Address = Address::repeat_byte(0xc0);
/// Adds the time to slot 0, and returns the sum.
const CLOCK: Address = Address::repeat_byte(0xc1);
const BOUNDS: Bounds<'static> = Bounds { gas: 10_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };

thread_local! {
    static EXECUTIONS: Cell<usize> = const { Cell::new(0) };
}

pub(super) fn count_executions(count: usize) {
    EXECUTIONS.set(EXECUTIONS.get() + count);
}

fn chain() -> Ledger<MemoryHistory> {
    let mut genesis = genesis();
    for (address, summand) in [(COUNTER, &[op::PUSH1, 1][..]), (CLOCK, &[op::TIMESTAMP])] {
        let add = [op::PUSH0, op::SLOAD, op::ADD, op::DUP1, op::PUSH0, op::SSTORE];
        let output = [op::PUSH0, op::MSTORE, op::PUSH1, 32, op::PUSH0, op::RETURN];
        let code = [summand, &add, &output].concat().into();
        let contract = synod_types::genesis::Contract { nonce: 1, code, storage: Default::default() };
        genesis.contracts.insert(address, contract);
    }
    for sender in 11..=13 {
        genesis.alloc.insert(account(sender), U256::from(10).pow(U256::from(21)));
    }
    Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0
}

fn pending_call(reader: &Reader<MemoryHistory>, sender: u64, nonce: u64, to: Address) -> VerifiedTransaction {
    let mut call = running(reader.rules(), key(sender).public(), nonce, Some(to), Bytes::new());
    call.gas_limit = Gas(50_000);
    signed(reader.rules(), &key(sender), call)
}

fn query(sender: u64, to: Address) -> Transaction {
    Transaction { sender: account(sender), to: Some(to), gas_limit: u64::MAX, ..Transaction::default() }
}

fn count_after(reader: &Reader<MemoryHistory>, next: &Next, sender: u64) -> u64 {
    let output = reader.call_next(next, &query(sender, COUNTER), &BOUNDS).unwrap().answer.output;
    U256::from_be_slice(&output).to()
}

#[test]
fn a_script_that_estimates_before_each_transaction_executes_each_once() {
    for fits_into_block in [true, false] {
        let reader = chain().reader();
        let mut next =
            Next { now: reader.head().time(), block: Vec::new(), waiting: Vec::new(), as_latest: false };
        EXECUTIONS.set(0);
        for nonce in 0..50 {
            next.now.0 += 1_000;
            assert_eq!(count_after(&reader, &next, 11), nonce + 1);
            assert_eq!(reader.next_block(next.now, next.block.clone()).1.len(), next.block.len());
            next.waiting.push(pending_call(&reader, 11, nonce, COUNTER));
            if fits_into_block {
                next.block.clone_from(&next.waiting);
            }
        }
        assert_eq!(EXECUTIONS.get(), 49);
    }
}

#[test]
fn callers_with_transactions_beyond_the_block_share_the_block() {
    let reader = chain().reader();
    let block = (0..20).map(|nonce| pending_call(&reader, 11, nonce, COUNTER)).collect();
    let mut next = Next { now: reader.head().time(), block, waiting: Vec::new(), as_latest: false };
    EXECUTIONS.set(0);
    for sender in [12, 13, 12, 13] {
        next.waiting = vec![pending_call(&reader, sender, 0, COUNTER)];
        assert_eq!(count_after(&reader, &next, sender), 22);
    }
    assert_eq!(EXECUTIONS.get(), 22);
}

#[test]
fn a_saved_draft_never_changes_a_result() {
    let mut chain = chain();
    let reader = chain.reader();
    let uncached = Reader { block_cache: BlockCache::new(0), ..chain.reader() };
    // For each of two senders and each nonce, three transactions that replace each other.
    let rivals = |sender, nonce| {
        let payment = transfer(reader.rules(), &key(sender), nonce, key(13).public(), 5);
        [pending_call(&reader, sender, nonce, COUNTER), pending_call(&reader, sender, nonce, CLOCK), payment]
    };
    let choices = [11, 12].map(|sender| (0..4).map(|nonce| rivals(sender, nonce)).collect::<Vec<_>>());
    let mut random = ChaCha20Rng::seed_from_u64(1);
    let mut below = |limit: usize| random.next_u32() as usize % limit;
    let mut chosen = [[0; 4]; 2];
    let mut now = chain.head().time();

    for step in 0..3_000 {
        match below(200) {
            0 => _ = extend(&mut chain, 1, 0),
            1..20 => now = UnixMillis(now.max(chain.head().time()).0 + 700),
            20..30 => chosen[below(2)][below(4)] = below(3),
            _ => {}
        }
        let queue = |sender: usize, length: usize| {
            (0..length).map(|nonce| choices[sender][nonce][chosen[sender][nonce]].clone()).collect::<Vec<_>>()
        };
        let caller = below(2);
        let block = [queue(0, below(4)), queue(1, below(2))].concat();
        let next = Next { now, block, waiting: queue(caller, below(5)), as_latest: below(10) == 0 };
        let bounds = Bounds { gas: [BOUNDS.gas, 100_000][below(2)], ..BOUNDS };
        let call = query(11 + caller as u64, [COUNTER, CLOCK][below(2)]);

        let result = |reader: &Reader<_>| format!("{:?}", reader.call_next(&next, &call, &bounds));
        assert_eq!(result(&reader), result(&uncached), "step {step}");
        let pending_block = |reader: &Reader<_>| reader.next_block(now, next.block.clone());
        assert_eq!(pending_block(&reader), pending_block(&uncached), "step {step}");
    }
}
