//! The journal holds all state that a transaction touches, with an undo list for reverting frames.
//!
//! Accounts and slots are loaded from the [`Host`] once, and kept in vectors. Frames refer to them by index,
//! so a contract accesses its own storage without an address lookup. Every change appends its inverse to the
//! undo list, and [`Journal::revert`] rolls back to a checkpoint. A revert restores balances, nonces, code,
//! storage, transient storage, logs, the refund counter, and the sets of warm, created, destroyed and touched
//! accounts (EVM-4, EVM-5). All maps are ordered, so iteration is deterministic.

mod accounts;
mod code;
mod delegation;
mod finish;
mod storage;
mod undo;

pub(crate) use code::CodePolicy;
pub(crate) use undo::Checkpoint;

use crate::code::{Code, CodeCache};
use crate::fork::Fork;
use crate::host::{Account, Host};
use crate::transaction::Transfer;
use alloy_primitives::{Address, Log, U256};
use std::collections::BTreeMap;
use std::sync::Arc;
use undo::Undo;

/// The index of a loaded account in the current transaction's journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AccountId(u32);

/// The index of a loaded storage slot in the current transaction's journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SlotId(u32);

/// The revertible working state of one transaction, layered over the host's read-only state.
pub(crate) struct Journal<'h> {
    host: &'h dyn Host,
    fork: &'static Fork,
    code_cache: &'h mut CodeCache,
    tables: &'h mut Tables,
}

/// The buffers that hold a transaction's working state: accounts, storage slots, logs and the undo list. They
/// are reused by the next transaction, to avoid allocations.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    /// The policy for loaded code. It carries over to the next transaction.
    pub(crate) code_policy: CodePolicy,
    /// True if `TIMESTAMP` has run. It carries over to the next transaction, unlike the fields below.
    pub(crate) has_read_time: bool,
    accounts: Vec<Entry>,
    account_index: BTreeMap<Address, AccountId>,
    slots: Vec<Slot>,
    slot_index: BTreeMap<(AccountId, U256), SlotId>,
    /// A direct-mapped cache that speeds up storage slot lookups in `slot_index`, indexed by the lowest byte
    /// of the slot's key. Each hit is checked against the account and the full key, so stale entries are
    /// harmless.
    recent_slots: Vec<SlotId>,
    /// The values in transient storage (EIP-1153), at the indexes given by `transient_index`.
    transient: Vec<U256>,
    transient_index: BTreeMap<(AccountId, U256), u32>,
    undo: Vec<Undo>,
    logs: Vec<Log>,
    transfers: Vec<Transfer>,
    refund: i64,
    /// The amount burnt by self-destructs so far, in wei. A revert rolls this total back.
    burnt: U256,
}

/// An account's original state, current state and status flags within one transaction.
#[derive(Debug)]
struct Entry {
    address: Address,
    /// The account before the transaction, or `None` if it did not exist.
    original: Option<Account>,
    current: Account,
    /// The account's analysed code, if the transaction has changed the code or holds it ([`CodePolicy`]).
    code: Option<Arc<Code>>,
    /// The length of the code from before the transaction, once it has been read.
    original_code_size: Option<usize>,
    /// True if the transaction has called or copied the code from before the transaction.
    was_code_loaded: bool,
    /// True if the account has already been accessed in this transaction (EIP-2929).
    warm: bool,
    /// True if the account was touched (EIP-161), so that it is removed if it is empty at the end of the
    /// transaction.
    touched: bool,
    created: bool,
    destroyed: bool,
}

/// A storage slot's original value, current value and warm flag within one transaction.
#[derive(Debug)]
struct Slot {
    account: AccountId,
    key: U256,
    original: U256,
    current: U256,
    warm: bool,
}

impl<'h> Journal<'h> {
    /// Creates the working state for a new transaction, on top of the state that `host` provides. Clears
    /// `tables` for reuse.
    pub(crate) fn new(
        host: &'h dyn Host,
        fork: &'static Fork,
        code_cache: &'h mut CodeCache,
        tables: &'h mut Tables,
    ) -> Self {
        tables.reset(Tables::KEPT_ENTRIES);
        Self { host, fork, code_cache, tables }
    }

    /// Returns the fork rules that apply to the transaction.
    #[inline(always)]
    pub(crate) fn fork(&self) -> &'static Fork {
        self.fork
    }

    /// Returns true if `sender` is permitted to create contracts (see [`Host::may_deploy`]).
    pub(crate) fn may_deploy(&self, sender: &Address) -> bool {
        self.host.may_deploy(sender)
    }

    /// Adds to the refund counter; `refund` may be negative.
    pub(crate) fn add_refund(&mut self, refund: i64) {
        self.tables.refund += refund;
    }

    /// Returns the gas refund counter, clamped at zero. The counter is never negative at the end of a
    /// transaction.
    pub(crate) fn refund(&self) -> u64 {
        u64::try_from(self.tables.refund).unwrap_or(0)
    }

    /// Records an event emitted by a `LOG` instruction.
    pub(crate) fn log(&mut self, log: Log) {
        self.tables.logs.push(log);
    }

    /// Records that code has read the block's timestamp.
    pub(crate) fn note_time_read(&mut self) {
        self.tables.has_read_time = true;
    }

    /// Returns the hash of block `number`, which must be among the last 256 blocks.
    pub(crate) fn block_hash(&self, number: u64) -> alloy_primitives::B256 {
        self.host.block_hash(number)
    }
}

impl Tables {
    /// The maximum number of entries for which each of the journal's buffers stays allocated between
    /// transactions.
    const KEPT_ENTRIES: usize = 1 << 14;
    /// The maximum number of entries for which each buffer stays allocated in a recycled VM.
    const RECYCLED_ENTRIES: usize = 1 << 10;

    /// Frees the last transaction's data, and allows `reloads` reloads of code from now on.
    pub(crate) fn recycle(&mut self, reloads: u64) {
        self.reset(Self::RECYCLED_ENTRIES);
        self.code_policy = CodePolicy::Reload { reloads_left: reloads };
        self.has_read_time = false;
    }

    /// Clears the previous transaction's data, including transient storage (EVM-11), and releases excess
    /// capacity.
    fn reset(&mut self, kept_entries: usize) {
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
        self.accounts.shrink_to(kept_entries);
        self.slots.shrink_to(kept_entries);
        self.transient.shrink_to(kept_entries);
        self.undo.shrink_to(kept_entries);
        self.refund = 0;
        self.burnt = U256::ZERO;
    }
}
