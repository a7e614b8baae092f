//! The journal: all state that a transaction touches, with an undo list so that a frame can be reverted.
//!
//! Accounts and slots are loaded from the [`Host`] once and kept in vectors. Frames hold their indexes, so a
//! contract needs no lookup by address for its own storage. Every change adds its inverse to the undo list.
//! [`Journal::revert`] undoes the changes back to a checkpoint. That restores balances, nonces, code,
//! storage, transient storage, logs, the sets of warm, created, destroyed and touched accounts, and the
//! refund (EVM-4, EVM-5). The maps are ordered, so nothing depends on hashing.

mod accounts;
mod delegation;
mod finish;
mod storage;
mod undo;

pub(crate) use undo::Checkpoint;

use crate::code::{Code, CodeCache};
use crate::fork::Fork;
use crate::host::{Account, Host};
use crate::transaction::Transfer;
use alloy_primitives::{Address, Log, U256};
use std::collections::BTreeMap;
use std::sync::Arc;
use undo::Undo;

/// The number of an account within one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AccountId(u32);

/// The number of a storage slot within one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SlotId(u32);

/// The state of one transaction over a host.
pub(crate) struct Journal<'h> {
    host: &'h dyn Host,
    fork: &'static Fork,
    code_cache: &'h mut CodeCache,
    tables: &'h mut Tables,
}

/// The journal's tables. They are reused by the next transaction, to avoid allocations.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    accounts: Vec<Entry>,
    account_index: BTreeMap<Address, AccountId>,
    slots: Vec<Slot>,
    slot_index: BTreeMap<(AccountId, U256), SlotId>,
    /// Guesses for `slot_index`, by the lowest byte of the key. They are checked, so old ones do no harm.
    recent_slots: Vec<SlotId>,
    /// Transient storage (EIP-1153), by slot number.
    transient: Vec<U256>,
    transient_index: BTreeMap<(AccountId, U256), u32>,
    undo: Vec<Undo>,
    logs: Vec<Log>,
    transfers: Vec<Transfer>,
    refund: i64,
    /// Wei burnt by self-destructs so far. A revert restores this too.
    burnt: U256,
}

/// An account as seen by this transaction.
#[derive(Debug)]
struct Entry {
    address: Address,
    /// As loaded from the host.
    original: Option<Account>,
    current: Account,
    /// Loaded at the first use, or deployed by this transaction.
    code: Option<Arc<Code>>,
    /// Accessed before in this transaction (EIP-2929).
    warm: bool,
    /// Touched (EIP-161): the account is removed at the end if it is empty.
    touched: bool,
    created: bool,
    destroyed: bool,
}

/// A storage slot as seen by this transaction.
#[derive(Debug)]
struct Slot {
    account: AccountId,
    key: U256,
    original: U256,
    current: U256,
    warm: bool,
}

impl<'h> Journal<'h> {
    /// Starts a transaction on `host`.
    pub(crate) fn new(
        host: &'h dyn Host,
        fork: &'static Fork,
        code_cache: &'h mut CodeCache,
        tables: &'h mut Tables,
    ) -> Self {
        tables.reset();
        Self { host, fork, code_cache, tables }
    }

    /// The rules of the transaction's block.
    #[inline(always)]
    pub(crate) fn fork(&self) -> &'static Fork {
        self.fork
    }

    /// As [`Host::may_deploy`].
    pub(crate) fn may_deploy(&self, sender: &Address) -> bool {
        self.host.may_deploy(sender)
    }

    /// Adds to the refund counter; `refund` may be negative.
    pub(crate) fn add_refund(&mut self, refund: i64) {
        self.tables.refund += refund;
    }

    /// The refund counter. At the end of a valid transaction it is never negative.
    pub(crate) fn refund(&self) -> u64 {
        u64::try_from(self.tables.refund).unwrap_or(0)
    }

    /// Appends a log.
    pub(crate) fn log(&mut self, log: Log) {
        self.tables.logs.push(log);
    }

    /// The hash of one of the last 256 blocks.
    pub(crate) fn block_hash(&self, number: u64) -> alloy_primitives::B256 {
        self.host.block_hash(number)
    }
}

impl Tables {
    /// How many entries each table may keep allocated between transactions.
    const KEPT_ENTRIES: usize = 1 << 14;

    /// Clears the last transaction's data, including transient storage (EVM-11), and frees the memory that
    /// only a large one needed.
    fn reset(&mut self) {
        self.transfers.clear();
        self.accounts.clear();
        self.account_index.clear();
        self.slots.clear();
        self.slot_index.clear();
        self.recent_slots.resize(256, SlotId(0));
        if !synod_types::mutant!("evm-transient-not-wiped") {
            self.transient.clear();
            self.transient_index.clear();
        }
        self.undo.clear();
        self.logs.clear();
        self.accounts.shrink_to(Self::KEPT_ENTRIES);
        self.slots.shrink_to(Self::KEPT_ENTRIES);
        self.transient.shrink_to(Self::KEPT_ENTRIES);
        self.undo.shrink_to(Self::KEPT_ENTRIES);
        self.refund = 0;
        self.burnt = U256::ZERO;
    }
}
