//! Builds keys, transactions and chains for this crate's tests and benchmarks.

use synod_types::amount::{GWEI, SYN};
use synod_types::genesis::{Genesis, Member};
use synod_types::{
    Address, Block, Bytes, Gas, NativeTransaction, PublicKey, SecretKey, Transaction, U256, UnixMillis,
    VerifiedTransaction,
};

use crate::execution::{Proposal, Rules};
use crate::{BlockHistory, Ledger, MemoryHistory};

/// Returns the deterministic test key with the given number.
pub fn key(number: u64) -> SecretKey {
    let mut seed = [7; 32];
    seed[..8].copy_from_slice(&number.to_be_bytes());
    SecretKey::from_seed(&seed)
}

/// Returns the address of the test [`key`] with the given number.
pub fn account(number: u64) -> Address {
    synod_types::address::address_of(&key(number).public())
}

/// Returns the genesis of a test network in which accounts 0 to 9 have 1,000 SYN each, and rewards mature
/// after 5 blocks.
pub fn genesis() -> Genesis {
    let mut genesis = Genesis::for_tests();
    genesis.alloc = (0..10).map(|number| (account(number), U256::from(1_000 * SYN))).collect();
    genesis.pow.settled_depth = 5;
    genesis
}

/// Returns the members `m0` to `m3`, who have the test [`key`]s from `first_key` on.
pub fn four_members(first_key: u64) -> Vec<Member> {
    (0..4).map(|index| Member { name: format!("m{index}"), key: key(first_key + index).public() }).collect()
}

/// Returns an unsigned transfer with a maximum fee of 10 gwei per gas, including a tip of 1 gwei.
pub fn unsigned(rules: &Rules, from: PublicKey, nonce: u64, to: Address, value: u128) -> NativeTransaction {
    NativeTransaction {
        chain_id: rules.chain_id,
        sender: from,
        nonce,
        max_fee: 10 * GWEI,
        max_tip: GWEI,
        gas_limit: Gas(21_000),
        to: Some(to),
        value: U256::from(value),
        data: Bytes::new(),
        access_list: Vec::new(),
        valid_until: None,
    }
}

/// Signs a transaction and verifies it.
pub fn signed(rules: &Rules, from: &SecretKey, transaction: NativeTransaction) -> VerifiedTransaction {
    let signed = Transaction::Native(transaction.sign(rules.genesis, from));
    signed.verify(&rules.chain()).expect("it was just signed")
}

/// Returns a signed transfer of `value` wei.
pub fn transfer(
    rules: &Rules,
    from: &SecretKey,
    nonce: u64,
    to: PublicKey,
    value: u128,
) -> VerifiedTransaction {
    let to = synod_types::address::address_of(&to);
    signed(rules, from, unsigned(rules, from.public(), nonce, to, value))
}

/// Returns init code that deploys `code`, which must be at most 65,535 bytes long.
pub fn deploying(code: &[u8]) -> Bytes {
    let [high, low] = (code.len() as u16).to_be_bytes();
    // PUSH2 length, PUSH1 12, PUSH0, CODECOPY, PUSH2 length, PUSH0, RETURN
    let init = [0x61, high, low, 0x60, 12, 0x5f, 0x39, 0x61, high, low, 0x5f, 0xf3];
    [&init[..], code].concat().into()
}

/// Returns an unsigned transaction that calls `to` with `data`, or runs `data` as init code if `to` is
/// `None`.
pub fn running(
    rules: &Rules,
    from: PublicKey,
    nonce: u64,
    to: Option<Address>,
    data: impl Into<Bytes>,
) -> NativeTransaction {
    let data = data.into();
    let gas_limit = Gas(4_000_000);
    NativeTransaction { to, data, gas_limit, ..unsigned(rules, from, nonce, Address::ZERO, 0) }
}

/// Extends a chain by `count` blocks with ten payments each. `branch` selects the fee recipient, so that
/// tests can build competing forks with the same payments.
pub fn extend(chain: &mut Ledger<MemoryHistory>, count: u64, branch: u64) -> Vec<Block> {
    let mut blocks = Vec::new();
    for _ in 0..count {
        let rules = chain.rules().clone();
        let nonce = chain.head().height().0;
        let pay = |from: u64| transfer(&rules, &key(from), nonce, key(from + nonce % 30).public(), 9);
        let proposal = Proposal {
            time: UnixMillis(chain.head().time().0 + 2_000),
            proposer: account(3),
            fee_recipient: account(20 + branch),
            transactions: (0..10).map(pay).collect(),
        };
        let block = chain.build(proposal, 0).block;
        chain.append(&block, &()).expect("a block that was just built is valid");
        blocks.push(block);
    }
    blocks
}

/// Returns an in-memory block log that contains `blocks`.
pub fn log_of(blocks: &[Block]) -> MemoryHistory {
    let mut log = MemoryHistory::default();
    for block in blocks {
        log.append(block).expect("a log in memory accepts every block");
    }
    log
}
