//! Overrides for one call: other balances, nonces, code and storage, or another block.
//!
//! They are never written. Tools use them to try a call as if an account had more money, or as if a contract had other
//! code.

use std::collections::BTreeMap;

use synod_types::{Address, B256, Bytes, U256};
use synod_vm::{Account, Host, Transaction};

/// The overrides of one call.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    /// Accounts with other contents.
    pub accounts: BTreeMap<Address, AccountOverride>,
    /// The block that the call sees.
    pub block: BlockOverride,
}

/// An account's other contents. Fields that are `None` stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountOverride {
    /// Its balance, in wei.
    pub balance: Option<U256>,
    /// Its nonce.
    pub nonce: Option<u64>,
    /// Its code.
    pub code: Option<Bytes>,
    /// Storage slots with other values.
    pub slots: BTreeMap<U256, U256>,
    /// Whether all other slots are empty.
    pub has_no_other_slots: bool,
}

/// The block's other data. Fields that are `None` stay as they are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BlockOverride {
    /// Its number.
    pub number: Option<u64>,
    /// Its time, in seconds since 1970.
    pub time_seconds: Option<u64>,
    /// Its gas limit, as contracts see it.
    pub gas_limit: Option<u64>,
    /// The account that receives the tips.
    pub coinbase: Option<Address>,
    /// Its random number.
    pub prev_randao: Option<B256>,
    /// The burnt price for a unit of gas, in wei.
    pub base_fee: Option<U256>,
    /// The price for a unit of blob gas, in wei.
    pub blob_base_fee: Option<U256>,
}

/// A call without a transaction, and its overrides.
#[derive(Debug, Clone, Copy)]
pub struct Question<'a> {
    /// The call.
    pub call: &'a Transaction,
    /// Its overrides.
    pub overrides: Option<&'a Overrides>,
}

impl<'a> From<&'a Transaction> for Question<'a> {
    fn from(call: &'a Transaction) -> Self {
        Self { call, overrides: None }
    }
}

impl Question<'_> {
    /// Runs something on a state and a block, as this question sees them.
    pub(crate) fn on<T>(
        &self,
        host: &dyn Host,
        block: &synod_vm::Block,
        run: impl FnOnce(&dyn Host, &synod_vm::Block) -> T,
    ) -> T {
        match self.overrides {
            None => run(host, block),
            Some(overrides) => run(&Overridden::new(host, overrides), &overrides.block.over(block)),
        }
    }
}

impl BlockOverride {
    fn over(&self, block: &synod_vm::Block) -> synod_vm::Block {
        synod_vm::Block {
            number: self.number.unwrap_or(block.number),
            time_seconds: self.time_seconds.unwrap_or(block.time_seconds),
            coinbase: self.coinbase.unwrap_or(block.coinbase),
            gas_limit: self.gas_limit.unwrap_or(block.gas_limit),
            base_fee: self.base_fee.unwrap_or(block.base_fee),
            prev_randao: self.prev_randao.unwrap_or(block.prev_randao),
            blob_base_fee: self.blob_base_fee.unwrap_or(block.blob_base_fee),
            ..*block
        }
    }
}

/// A state with other contents of some accounts.
struct Overridden<'a> {
    host: &'a dyn Host,
    accounts: &'a BTreeMap<Address, AccountOverride>,
    code: BTreeMap<B256, &'a Bytes>,
}

impl<'a> Overridden<'a> {
    fn new(host: &'a dyn Host, overrides: &'a Overrides) -> Self {
        let code = overrides.accounts.values().filter_map(|account| account.code.as_ref());
        let code = code.map(|code| (alloy_primitives::keccak256(code), code)).collect();
        Self { host, accounts: &overrides.accounts, code }
    }
}

impl Host for Overridden<'_> {
    fn account(&self, address: &Address) -> Option<Account> {
        let found = self.host.account(address);
        let Some(other) = self.accounts.get(address) else { return found };
        let found = found.unwrap_or_default();
        let account = Account {
            balance: other.balance.unwrap_or(found.balance),
            nonce: other.nonce.unwrap_or(found.nonce),
            code_hash: other.code.as_ref().map_or(found.code_hash, alloy_primitives::keccak256),
        };
        (!account.is_empty()).then_some(account)
    }

    fn code(&self, hash: &B256) -> Bytes {
        self.code.get(hash).map_or_else(|| self.host.code(hash), |code| (*code).clone())
    }

    fn storage(&self, address: &Address, slot: &U256) -> U256 {
        match self.accounts.get(address) {
            Some(other) if other.has_no_other_slots || other.slots.contains_key(slot) => {
                other.slots.get(slot).copied().unwrap_or_default()
            }
            _ => self.host.storage(address, slot),
        }
    }

    fn has_storage(&self, address: &Address) -> bool {
        self.host.has_storage(address)
    }

    fn block_hash(&self, number: u64) -> B256 {
        self.host.block_hash(number)
    }
}
