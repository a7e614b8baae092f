//! Defines state and block overrides for read-only calls: substitute balances, nonces, code, storage and
//! block fields.
//!
//! Overrides are never persisted. Tools use them to simulate a call as if an account had a higher balance, or
//! as if a contract had different code.

use std::collections::BTreeMap;

use synod_types::{Address, B256, Bytes, U256};
use synod_vm::code::code_hash;
use synod_vm::{Account, Host, StateDiff, Transaction};

/// The state and block overrides for one read-only call.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    /// The overrides of individual accounts, by address.
    pub accounts: BTreeMap<Address, AccountOverride>,
    /// The overrides of the block environment that the call sees.
    pub block: BlockOverride,
}

/// Replacement values for one account during a call. Fields that are `None` keep their real values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountOverride {
    /// The replacement balance, in wei.
    pub balance: Option<U256>,
    /// The replacement nonce.
    pub nonce: Option<u64>,
    /// The replacement contract code.
    pub code: Option<Bytes>,
    /// The replacement values of storage slots.
    pub slots: BTreeMap<U256, U256>,
    /// True if `slots` replaces the account's entire storage, so that all other slots read as zero.
    pub has_no_other_slots: bool,
}

/// Replacement values for the block environment during a call. Fields that are `None` keep their real values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BlockOverride {
    /// The block number.
    pub number: Option<u64>,
    /// The block's timestamp, in seconds since the Unix epoch.
    pub time_seconds: Option<u64>,
    /// The block gas limit that contracts see.
    pub gas_limit: Option<u64>,
    /// The account that receives the tips.
    pub coinbase: Option<Address>,
    /// The value of the `PREVRANDAO` opcode.
    pub prev_randao: Option<B256>,
    /// The base fee, in wei per gas.
    pub base_fee: Option<U256>,
    /// The blob base fee, in wei per blob gas.
    pub blob_base_fee: Option<U256>,
}

/// A request for a read-only call (`eth_call`), with optional overrides.
#[derive(Debug, Clone, Copy)]
pub struct CallQuery<'a> {
    /// The call to execute, as an unsigned transaction.
    pub call: &'a Transaction,
    /// The state and block overrides to apply during the call.
    pub overrides: Option<&'a Overrides>,
}

impl<'a> From<&'a Transaction> for CallQuery<'a> {
    fn from(call: &'a Transaction) -> Self {
        Self { call, overrides: None }
    }
}

impl CallQuery<'_> {
    /// Calls `run` with `host` and `block`, after applying this request's overrides to them.
    pub(crate) fn with_overrides_applied<T>(
        &self,
        host: &dyn Host,
        block: &synod_vm::Block,
        run: impl FnOnce(&dyn Host, &synod_vm::Block) -> T,
    ) -> T {
        let Some(overrides) = self.overrides else { return run(host, block) };
        let mut state = Overridden::new(host);
        state.apply_account_overrides(&overrides.accounts);
        run(&state, &overrides.block.apply_to(block))
    }
}

impl BlockOverride {
    pub(crate) fn apply_to(&self, block: &synod_vm::Block) -> synod_vm::Block {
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

/// A VM host that overlays overridden accounts, storage and block hashes on another host.
pub(crate) struct Overridden<'a> {
    host: &'a dyn Host,
    accounts: BTreeMap<Address, Account>,
    storage: BTreeMap<Address, Slots>,
    code: BTreeMap<B256, Bytes>,
    pub(crate) block_hashes: BTreeMap<u64, B256>,
}

#[derive(Default)]
struct Slots {
    values: BTreeMap<U256, U256>,
    has_no_others: bool,
}

impl<'a> Overridden<'a> {
    /// Creates an overlay on `host` that has no overrides yet.
    pub(crate) fn new(host: &'a dyn Host) -> Self {
        let (accounts, storage, code, block_hashes) = Default::default();
        Self { host, accounts, storage, code, block_hashes }
    }

    /// Applies account overrides to the overlay.
    pub(crate) fn apply_account_overrides(&mut self, accounts: &BTreeMap<Address, AccountOverride>) {
        for (address, other) in accounts {
            let mut account = self.account(address).unwrap_or_default();
            account.balance = other.balance.unwrap_or(account.balance);
            account.nonce = other.nonce.unwrap_or(account.nonce);
            if let Some(code) = &other.code {
                account.code_hash = code_hash(code);
                self.code.insert(account.code_hash, code.clone());
            }
            self.accounts.insert(*address, account);
            let slots = self.storage.entry(*address).or_default();
            if other.has_no_other_slots {
                *slots = Slots { values: BTreeMap::new(), has_no_others: true };
            }
            slots.values.extend(&other.slots);
        }
    }

    /// Applies a transaction's state changes to the overlay.
    pub(crate) fn apply(&mut self, diff: StateDiff) {
        self.code.extend(diff.code);
        for (address, change) in diff.accounts {
            self.accounts.insert(address, change.after.unwrap_or_default());
            let changed = change.storage.into_iter().map(|(slot, (_, after))| (slot, after));
            self.storage.entry(address).or_default().values.extend(changed);
        }
    }
}

impl Host for Overridden<'_> {
    fn account(&self, address: &Address) -> Option<Account> {
        match self.accounts.get(address) {
            Some(account) => (!account.is_empty()).then_some(*account),
            None => self.host.account(address),
        }
    }

    fn code(&self, hash: &B256) -> Bytes {
        self.code.get(hash).map_or_else(|| self.host.code(hash), Bytes::clone)
    }

    fn storage(&self, address: &Address, slot: &U256) -> U256 {
        match self.storage.get(address) {
            Some(slots) if slots.has_no_others || slots.values.contains_key(slot) => {
                slots.values.get(slot).copied().unwrap_or_default()
            }
            _ => self.host.storage(address, slot),
        }
    }

    fn has_storage(&self, address: &Address) -> bool {
        self.host.has_storage(address)
    }

    fn block_hash(&self, number: u64) -> B256 {
        self.block_hashes.get(&number).copied().unwrap_or_else(|| self.host.block_hash(number))
    }

    fn may_send(&self, account: &Address) -> bool {
        self.host.may_send(account)
    }

    fn may_deploy(&self, sender: &Address) -> bool {
        self.host.may_deploy(sender)
    }
}
