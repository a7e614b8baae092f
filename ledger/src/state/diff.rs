//! Records the state changes of one block, with the old and new value of each changed entry.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};
use synod_types::codec::fixed;
use synod_types::{Address, B256, Bytes, Height, U256};

use super::{Account, Reward, StateRead, System};

/// A block's state changes, sorted by key, with one old and one new value per key. A diff can be both applied
/// and undone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diff {
    /// The changed accounts, sorted by address.
    pub accounts: Vec<AccountChange>,
    /// The changes to contract storage slots and to mining rewards that are not yet spendable, sorted by key.
    pub records: Vec<RecordChange>,
    /// The system record (base fee and supply totals) before and after the block.
    pub system: (System, System),
    /// The code that the block added, with its hashes. Code is immutable, so there is no old value.
    pub code: Vec<(B256, Bytes)>,
}

/// The change that a block made to one account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountChange {
    /// The account's address.
    pub address: Address,
    /// The account before the block.
    pub before: Account,
    /// The account after the block.
    pub after: Account,
}

impl AccountChange {
    fn unchanged(address: Address, account: Account) -> Self {
        Self { address, before: account.clone(), after: account }
    }
}

/// The state key of a contract's storage slot, or of a mining reward that is not yet spendable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RecordKey {
    /// The mining reward of the block at this height, while it is not yet spendable.
    Reward(Height),
    /// A contract's storage slot.
    Slot(#[serde(with = "fixed")] Address, #[serde(with = "fixed")] B256),
}

/// The value stored under a [`RecordKey`]: a storage slot's content, or a mining reward that is not yet
/// spendable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// An immature mining reward, stored under [`RecordKey::Reward`].
    Reward(Reward),
    /// The value of a storage slot, stored under [`RecordKey::Slot`]. Zero values are never stored.
    Slot(#[serde(with = "fixed")] U256),
}

/// The change that a block made to one storage slot, or to one mining reward that is not yet spendable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordChange {
    /// The key of the changed storage slot or reward.
    pub key: RecordKey,
    /// The value before the block, or `None` if the entry did not exist.
    pub before: Option<Record>,
    /// The value after the block, or `None` if the entry was removed.
    pub after: Option<Record>,
}

impl Diff {
    /// Returns the block's change to an account, if any.
    pub fn account(&self, address: &Address) -> Option<&AccountChange> {
        let at = self.accounts.binary_search_by_key(address, |change| change.address).ok()?;
        Some(&self.accounts[at])
    }

    /// Returns the block's change to a storage slot or reward, if any.
    pub fn record(&self, key: &RecordKey) -> Option<&RecordChange> {
        let at = self.records.binary_search_by_key(key, |change| change.key).ok()?;
        Some(&self.records[at])
    }

    /// Returns the approximate memory use of the diff, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.accounts.len() * size_of::<AccountChange>()
            + self.records.len() * size_of::<RecordChange>()
            + self.code.iter().map(|(_, code)| code.len()).sum::<usize>()
    }
}

/// A writable overlay on the parent state that collects a block's changes during execution.
#[derive(Clone)]
pub struct DiffBuilder<'a, S: ?Sized> {
    parent: &'a S,
    /// The accounts that were loaded for writing, including those that have not changed.
    accounts: Vec<AccountChange>,
    /// The index of each address in `accounts`.
    account_indexes: HashMap<Address, u32>,
    /// The value of each written record before the block, and now.
    records: HashMap<RecordKey, (Option<Record>, Option<Record>)>,
    system: (System, System),
    code: BTreeMap<B256, Bytes>,
    /// The value transfers made by the most recent transaction that ran in the VM.
    pub(crate) moved: Vec<synod_vm::Transfer>,
}

/// The changes of a [`DiffBuilder`], without the borrowed parent state.
#[derive(Clone)]
pub(crate) struct DetachedChanges(DiffBuilder<'static, ()>);

impl DetachedChanges {
    /// Continues to collect changes on `parent`, which must equal the state on which they were begun.
    pub(crate) fn attach<S: ?Sized>(self, parent: &S) -> DiffBuilder<'_, S> {
        self.0.with_parent(parent)
    }

    /// Returns the approximate size of the changes on the heap, in bytes.
    pub(crate) fn heap_bytes(&self) -> usize {
        let DiffBuilder { accounts, account_indexes, records, code, moved, .. } = &self.0;
        accounts.capacity() * size_of::<AccountChange>()
            + account_indexes.capacity() * size_of::<(Address, u32)>()
            + records.capacity() * size_of::<RecordChange>()
            + code.values().map(|code| size_of::<(B256, Bytes)>() + code.len()).sum::<usize>()
            + moved.capacity() * size_of::<synod_vm::Transfer>()
    }
}

impl<S: ?Sized> DiffBuilder<'_, S> {
    /// Releases the parent state, so that the changes can outlive it.
    pub(crate) fn detach(self) -> DetachedChanges {
        DetachedChanges(self.with_parent(&()))
    }

    fn with_parent<P: ?Sized>(self, parent: &P) -> DiffBuilder<'_, P> {
        let Self { accounts, account_indexes, records, system, code, moved, .. } = self;
        DiffBuilder { parent, accounts, account_indexes, records, system, code, moved }
    }
}

impl<'a, S: StateRead + ?Sized> DiffBuilder<'a, S> {
    /// Creates an empty set of changes on top of the `parent` state.
    pub fn new(parent: &'a S) -> Self {
        let system = parent.system();
        Self {
            parent,
            accounts: Vec::new(),
            account_indexes: HashMap::default(),
            records: HashMap::default(),
            system: (system, system),
            code: BTreeMap::new(),
            moved: Vec::new(),
        }
    }

    /// Loads the given accounts from the parent state in one batch, which is faster because their CPU cache
    /// misses overlap. Must be called before any account is changed.
    pub(crate) fn preload_accounts(&mut self, mut addresses: Vec<Address>) {
        assert!(self.accounts.is_empty(), "nothing is changed yet");
        self.account_indexes.reserve(addresses.len());
        addresses.retain(|address| self.account_indexes.insert(*address, 0).is_none());
        addresses.sort_unstable_by_key(address_sort_key);
        for (index, address) in (0..).zip(&addresses) {
            self.account_indexes.insert(*address, index);
        }
        let accounts = self.parent.accounts(&addresses);
        let loaded = addresses.into_iter().zip(accounts);
        self.accounts = loaded.map(|(address, account)| AccountChange::unchanged(address, account)).collect();
    }

    /// Returns the parent state, without the collected changes.
    pub fn parent(&self) -> &'a S {
        self.parent
    }

    /// Returns a mutable reference to an account, loading it from the parent state on first use.
    pub fn account(&mut self, address: &Address) -> &mut Account {
        let index = *self.account_indexes.entry(*address).or_insert_with(|| {
            self.accounts.push(AccountChange::unchanged(*address, self.parent.account(address)));
            self.accounts.len() as u32 - 1
        });
        &mut self.accounts[index as usize].after
    }

    /// Returns an account's current value, without adding the account to the diff.
    pub fn look(&self, address: &Address) -> Account {
        match self.account_indexes.get(address) {
            Some(index) => self.accounts[*index as usize].after.clone(),
            None => self.parent.account(address),
        }
    }

    /// Returns the current value of a storage slot, or zero if the slot is unset.
    pub fn slot(&self, address: &Address, slot: &B256) -> U256 {
        match self.records.get(&RecordKey::Slot(*address, *slot)) {
            Some((_, Some(Record::Slot(value)))) => *value,
            Some(_) => U256::ZERO,
            None => self.parent.slot(address, slot),
        }
    }

    /// Sets a storage slot. A value of zero removes the slot.
    pub fn set_slot(&mut self, address: &Address, slot: B256, value: U256) {
        self.replace_slot(address, slot, self.slot(address, &slot), value);
    }

    /// Like [`Self::set_slot`], for a caller that has already read the slot's `current` value.
    pub(crate) fn replace_slot(&mut self, address: &Address, slot: B256, current: U256, value: U256) {
        let filled = |value: U256| (!value.is_zero()).then_some(Record::Slot(value));
        let entry = self.records.entry(RecordKey::Slot(*address, slot)).or_insert((filled(current), None));
        entry.1 = filled(value);
    }

    /// Returns the code with this hash, from either this block or the parent state.
    pub fn code(&self, hash: &B256) -> Option<Bytes> {
        self.code.get(hash).cloned().or_else(|| self.parent.code(hash))
    }

    /// Adds code to the diff, unless the parent state already has it.
    pub fn add_code(&mut self, hash: B256, code: Bytes) {
        if self.parent.code(&hash).is_none() {
            self.code.insert(hash, code);
        }
    }

    /// Returns a mutable reference to the system record (base fee and supply totals).
    pub fn system(&mut self) -> &mut System {
        &mut self.system.1
    }

    /// Returns the mining reward of the block at `height`, if it has not matured yet.
    pub fn reward(&self, height: Height) -> Option<Reward> {
        match self.records.get(&RecordKey::Reward(height)) {
            Some((_, after)) => after.map(|record| match record {
                Record::Reward(reward) => reward,
                Record::Slot(_) => unreachable!("slots have keys of their own"),
            }),
            None => self.parent.reward(height),
        }
    }

    /// Records the mining reward of the block at `height` as not yet spendable, or removes that record if
    /// `reward` is `None`.
    pub fn set_reward(&mut self, height: Height, reward: Option<Reward>) {
        let parent = self.parent;
        let entry = self.records.entry(RecordKey::Reward(height)).or_insert_with(|| {
            let before = parent.reward(height).map(Record::Reward);
            (before, before)
        });
        entry.1 = reward.map(Record::Reward);
    }

    /// Returns the finished diff, omitting entries whose value did not change.
    pub fn finish(self) -> Diff {
        let mut accounts = self.accounts;
        accounts.retain(|change| change.before != change.after);
        accounts.sort_unstable_by_key(|change| address_sort_key(&change.address));
        accounts.shrink_to_fit();
        let mut changed: Vec<_> =
            self.records.iter().filter(|(_, (before, after))| before != after).collect();
        changed.sort_unstable_by(|(left, _), (right, _)| compare_record_keys(left, right));
        let records = changed.into_iter().map(|(&key, &(before, after))| RecordChange { key, before, after });
        Diff {
            accounts,
            records: records.collect(),
            system: self.system,
            code: self.code.into_iter().collect(),
        }
    }
}

/// Compares like [`Ord`], but without calls to `memcmp`.
fn compare_record_keys(left: &RecordKey, right: &RecordKey) -> Ordering {
    match (left, right) {
        (RecordKey::Slot(left_address, left_slot), RecordKey::Slot(right_address, right_slot)) => {
            address_sort_key(left_address)
                .cmp(&address_sort_key(right_address))
                .then_with(|| U256::from_be_bytes(left_slot.0).cmp(&U256::from_be_bytes(right_slot.0)))
        }
        _ => left.cmp(right),
    }
}

/// Returns a value that sorts like `address`, but is compared without a call to `memcmp`.
#[inline]
fn address_sort_key(address: &Address) -> (u128, u32) {
    let [high @ .., a, b, c, d] = address.into_array();
    (u128::from_be_bytes(high), u32::from_be_bytes([a, b, c, d]))
}
