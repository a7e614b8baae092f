//! Test fixtures shared by several crates: transactions signed by numbered senders, and an in-memory account
//! table.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use synod_types::transaction::Chain;
use synod_types::{
    Address, B256, Bytes, Gas, Height, NativeTransaction, SecretKey, Transaction, U256, UnixMillis,
    VerifiedTransaction, address::address_of,
};

use crate::{AccountState, AccountView, BlockCapacity, ChainRules, Pool, PoolLimits, Tip};

pub const GENESIS: B256 = B256::repeat_byte(0xaa);
pub const CHAIN: Chain =
    Chain { takes_ethereum: true, takes_authorizations: true, ..Chain::native(7, GENESIS) };
pub const NOW: UnixMillis = UnixMillis(1_700_000_000_000);

/// The parts of a transaction that tests vary.
#[derive(Debug, Clone)]
pub struct Terms {
    pub sender: u8,
    pub nonce: u64,
    pub max_fee: u128,
    pub max_tip: u128,
    pub gas: u64,
    pub value: u64,
    pub to: u8,
    pub data: usize,
    pub valid_until: Option<u64>,
}

impl Default for Terms {
    fn default() -> Self {
        Self {
            sender: 1,
            nonce: 0,
            max_fee: 100,
            max_tip: 10,
            gas: 21_000,
            value: 5,
            to: 9,
            data: 0,
            valid_until: None,
        }
    }
}

pub fn address(sender: u8) -> Address {
    address_of(&SecretKey::from_seed(&[sender; 32]).public())
}

pub fn signed(terms: &Terms) -> Transaction {
    signed_by(&SecretKey::from_seed(&[terms.sender; 32]), terms)
}

/// Builds a transaction from `terms` and signs it with `key`.
pub fn signed_by(key: &SecretKey, terms: &Terms) -> Transaction {
    let transaction = NativeTransaction {
        chain_id: CHAIN.id,
        sender: key.public(),
        nonce: terms.nonce,
        max_fee: terms.max_fee,
        max_tip: terms.max_tip,
        gas_limit: Gas(terms.gas),
        to: Some(address(terms.to)),
        value: U256::from(terms.value),
        data: Bytes::from(vec![0; terms.data]),
        access_list: Vec::new(),
        valid_until: terms.valid_until.map(Height),
    };
    Transaction::Native(transaction.sign(GENESIS, key))
}

pub fn verified(terms: &Terms) -> VerifiedTransaction {
    signed(terms).verify(&CHAIN).unwrap()
}

/// An in-memory table of account states, for tests.
#[derive(Debug, Clone, Default)]
pub struct Accounts(pub BTreeMap<Address, AccountState>);

impl Accounts {
    /// Returns a table in which senders 0 to 31 have a balance of `u128::MAX` and nonce 0.
    pub fn funded() -> Self {
        let state = AccountState { nonce: 0, balance: U256::from(u128::MAX), has_code: false };
        Self((0..32).map(|sender| (address(sender), state)).collect())
    }

    pub fn set(&mut self, sender: u8, nonce: u64, balance: u128) {
        self.0.insert(address(sender), AccountState { nonce, balance: U256::from(balance), has_code: false });
    }
}

impl AccountView for Accounts {
    fn account(&self, address: &Address) -> AccountState {
        self.0.get(address).copied().unwrap_or_default()
    }
}

pub const FLOOR: u128 = 10;
pub const TIP: Tip = Tip { height: Height(10), base_fee: 50 };
pub const ROOM: BlockCapacity = BlockCapacity { gas: Gas(10_000_000), bytes: 4 << 20, transactions: 10_000 };

pub fn rules() -> ChainRules {
    ChainRules {
        block_gas: Gas(10_000_000),
        block_bytes: 4 << 20,
        fee_floor: FLOOR,
        transaction_gas: None,
        code_bytes: None,
        forks: Default::default(),
        free: false,
        has_committee: true,
        takes_ethereum: true,
        intrinsic_gas: |_| Gas(21_000),
    }
}

pub fn pool(limits: PoolLimits) -> Pool {
    Pool::new(limits, rules(), TIP)
}
