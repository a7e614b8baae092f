//! Provides immutable views of the state at one block. A view stays readable for as long as it is held.

use std::collections::HashMap;
use std::sync::Arc;

use synod_types::{Address, B256, Bytes, Height, U256};

use super::item::{Item, Name, sort_by_tree_key};
use super::journal::{ONLY_THE_FIRST, Step};
use super::maps::{Maps, SHARDS};
use super::stored::unwrap_or_unwind;
use super::{Account, Diff, Frozen, Record, RecordKey, Reward, StateRead, System};
use crate::store::StoreError;

/// The number of entries that [`View::shards`] passes to its callback at a time.
const PORTION: usize = 4_096;

/// An immutable view of the state at one block. A view is cheap to clone, and can be used on any thread.
///
/// A read may access the disk. If that fails, the ledger's failure callback is called and the thread unwinds.
#[derive(Debug, Clone)]
pub struct View {
    pub(super) maps: Arc<Maps>,
    pub(super) step: Arc<Step>,
    /// The overwritten state values from the on-disk index. Set only if the view's block is too old to be
    /// reconstructed from the changes held in memory.
    pub(super) earlier: Option<Arc<dyn HistoricalValues>>,
}

/// The complete content of a state, with each list sorted by key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entries {
    /// The accounts that are not empty.
    pub accounts: Vec<(Address, Account)>,
    /// The contract storage slots, and the mining rewards that are not yet spendable.
    pub records: Vec<(RecordKey, Record)>,
    /// The contract code, with its hashes. The list may include code that later blocks added.
    pub code: Vec<(B256, Bytes)>,
    /// The global record of the base fee and the coin supply totals.
    pub system: System,
}

/// The values that state entries had at a past block, for the entries that later blocks changed. The index provides them.
pub(crate) trait HistoricalValues: std::fmt::Debug + Send + Sync {
    /// Returns the base fee and coin supply totals at the historical block being read.
    fn system(&self) -> System;

    /// Returns a state entry's value at the historical block being read, which is `Some(None)` if the entry
    /// did not exist. Returns `None` if no later block changed the entry.
    fn value(&self, name: Name) -> Result<Option<Option<Item>>, StoreError>;

    /// Returns the contract code with this hash, if it was removed from the state after the historical block
    /// being read.
    fn code(&self, hash: &B256) -> Result<Option<Bytes>, StoreError>;

    /// Returns all contract code that was removed from the state after the historical block being read, with
    /// its hashes.
    fn all_code(&self) -> Result<Vec<(B256, Bytes)>, StoreError>;

    /// Calls `each` with every state value that was overwritten after the historical block being read. Values
    /// of the same entry are reported oldest first.
    fn each(&self, each: &mut dyn FnMut((Name, Option<Item>))) -> Result<(), StoreError>;
}

impl StateRead for View {
    fn account(&self, address: &Address) -> Account {
        match self.historical_value(Name::Account(*address)) {
            Some(Some(Item::Account(_, account))) => return account,
            Some(_) => return Account::default(),
            None => {}
        }
        let mut account = self.maps.account(address);
        self.revert_account(address, &mut account);
        account
    }

    fn accounts(&self, sorted: &[Address]) -> Vec<Account> {
        if self.earlier.is_some() {
            return sorted.iter().map(|address| self.account(address)).collect();
        }
        let mut accounts = self.maps.accounts(sorted);
        if self.step.next.get().is_some() {
            let at_this_place = sorted.iter().zip(&mut accounts);
            at_this_place.for_each(|(address, account)| self.revert_account(address, account));
        }
        accounts
    }

    fn slot(&self, address: &Address, slot: &B256) -> U256 {
        match self.record(&RecordKey::Slot(*address, *slot)) {
            Some(Record::Slot(value)) => value,
            _ => U256::ZERO,
        }
    }

    fn code(&self, hash: &B256) -> Option<Bytes> {
        let undone = || self.undone_code().find(|(known, _)| known == hash).map(|(_, code)| code.clone());
        self.maps.code(hash).or_else(undone).or_else(|| unwrap_or_unwind(self.earlier.as_ref()?.code(hash)))
    }

    fn reward(&self, height: Height) -> Option<Reward> {
        match self.record(&RecordKey::Reward(height)) {
            Some(Record::Reward(reward)) => Some(reward),
            _ => None,
        }
    }

    fn system(&self) -> System {
        self.earlier.as_ref().map_or(self.step.system, |earlier| earlier.system())
    }
}

impl View {
    /// Returns the storage slot or immature reward stored under `key`.
    pub fn record(&self, key: &RecordKey) -> Option<Record> {
        match self.historical_value(Name::Record(*key)) {
            Some(Some(Item::Record(_, record))) => return Some(record),
            Some(_) => return None,
            None => {}
        }
        let now = self.maps.record(key);
        let later = self.step.later_diffs().find_map(|(diff, reversed)| {
            diff.record(key).map(|change| if reversed { change.after } else { change.before })
        });
        later.unwrap_or(now)
    }

    /// Returns all entries of the state, sorted by key. This takes time and memory proportional to the whole
    /// state, but blocks the writer only while one shard is copied.
    pub fn entries(&self) -> Entries {
        let mut accounts = Vec::new();
        let mut records = Vec::new();
        self.shards(|some_accounts, some_records| {
            accounts.extend(some_accounts);
            records.extend(some_records);
        });
        accounts.sort_unstable_by_key(|entry: &(Address, Account)| entry.0);
        records.sort_unstable_by_key(|entry: &(RecordKey, Record)| entry.0);
        let mut code = self.all_code();
        code.sort_unstable_by_key(|entry| entry.0);
        Entries { accounts, records, code, system: self.system() }
    }

    /// Calls `each` with batches of all accounts, slots and rewards. Unlike [`View::entries`], this omits
    /// code and does not load the whole stored state into memory.
    pub fn shards(&self, mut each: impl FnMut(Vec<(Address, Account)>, Vec<(RecordKey, Record)>)) {
        let frozen = self.freeze();
        let mut items = frozen.items().map(unwrap_or_unwind).peekable();
        while items.peek().is_some() {
            let mut accounts = Vec::new();
            let mut records = Vec::new();
            for (_, item) in items.by_ref().take(PORTION) {
                match item {
                    Item::Account(address, account) => accounts.push((address, account)),
                    Item::Record(key, record) => records.push((key, record)),
                    Item::System(_) => {}
                }
            }
            each(accounts, records);
        }
    }

    /// Returns all contract code that the node has stored, even code that was deployed after this view's
    /// block.
    pub fn all_code(&self) -> Vec<(B256, Bytes)> {
        let mut code: HashMap<B256, Bytes> = self.maps.all_code().into_iter().collect();
        code.extend(self.undone_code().cloned());
        if let Some(stored) = self.maps.stored() {
            let hashes = unwrap_or_unwind(stored.code_hashes()).into_iter();
            code.extend(hashes.filter_map(|hash| Some((hash, unwrap_or_unwind(stored.code(&hash))?))));
        }
        code.into_iter().collect()
    }

    /// Captures the state at this view's block for a long-running reader, such as the snapshot writer.
    ///
    /// Blocks may be applied during the call. The current values are therefore read first, and then the list of
    /// later changes, which undoes any newer values that were read.
    pub fn freeze(&self) -> Frozen {
        let mut current = Vec::new();
        if self.maps.version_for_cache_misses().is_none() {
            current.extend((0..SHARDS).flat_map(|shard| self.maps.shard_entries(shard)));
        }
        let mut code: HashMap<B256, Bytes> = self.maps.all_code().into_iter().collect();
        // This check comes after the copy, which an eviction may have made incomplete. Of an incomplete state,
        // only the unwritten changes are copied, because the cache may be large.
        let checkpoint = self.maps.checkpoint_if_incomplete();
        if let Some(checkpoint) = &checkpoint {
            current = changed_since(&checkpoint.step);
        }
        let rest = checkpoint.map(|checkpoint| checkpoint.version);
        let stored = self.maps.stored();
        let mut first: HashMap<Name, Option<Item>> = HashMap::from([Item::system(self.system())]);
        // Later changes are visited oldest first, so the first old value seen for a key is its value in this
        // view.
        let mut note = |(name, item)| _ = first.entry(name).or_insert(item);
        self.earlier.iter().for_each(|earlier| unwrap_or_unwind(earlier.each(&mut note)));
        for (diff, reversed) in self.step.later_diffs() {
            for change in &diff.accounts {
                note(Item::account(change.address, if reversed { &change.after } else { &change.before }));
            }
            for change in &diff.records {
                note(Item::record(change.key, if reversed { change.after } else { change.before }));
            }
        }
        code.extend(self.undone_code().cloned());
        code.extend(self.earlier.iter().flat_map(|earlier| unwrap_or_unwind(earlier.all_code())));
        let unchanged = current.into_iter().filter(|(name, _)| !first.contains_key(name));
        let newer = sort_by_tree_key(unchanged.chain(first.iter().map(|(name, item)| (*name, item.clone()))));
        Frozen { rest, newer, stored, code }
    }

    /// Given an account's value in the `older` view, computes its value in this view from the diffs in
    /// between, without reading the disk. Returns `None` if `older` does not precede this view.
    pub fn roll_account_forward(
        &self,
        older: &Self,
        address: &Address,
        mut account: Account,
    ) -> Option<Account> {
        let mut step = &older.step;
        while !Arc::ptr_eq(step, &self.step) {
            step = step.next.get()?;
            if let Some(change) = step.diff.as_deref().expect(ONLY_THE_FIRST).account(address) {
                account.clone_from(if step.reversed { &change.before } else { &change.after });
            }
        }
        Some(account)
    }

    /// Returns a view of the state at an earlier block. `earlier` must cover all changes between that block
    /// and this view.
    pub(crate) fn with_historical_values(&self, earlier: impl HistoricalValues + 'static) -> Self {
        Self { earlier: Some(Arc::new(earlier)), ..self.clone() }
    }

    /// Returns an entry's historical value from the index, if this is a historical view and the entry has
    /// changed since.
    fn historical_value(&self, name: Name) -> Option<Option<Item>> {
        unwrap_or_unwind(self.earlier.as_ref()?.value(name))
    }

    /// Reverts `account` from its current value to its value at this view's block.
    fn revert_account(&self, address: &Address, account: &mut Account) {
        let later = self.step.later_diffs().find_map(|(diff, reversed)| {
            diff.account(address).map(|change| if reversed { &change.after } else { &change.before })
        });
        if let Some(then) = later {
            account.clone_from(then);
        }
    }

    /// Iterates over the contract code that existed at this view's block, but that a later reorganisation
    /// removed from the current state. Code that was both deployed and removed after this view is skipped.
    fn undone_code(&self) -> impl Iterator<Item = &(B256, Bytes)> {
        let mut above = 0_usize;
        let is_own = move |(_, reversed): &(&Diff, bool)| {
            let is_own = *reversed && above == 0;
            above = if *reversed { above.saturating_sub(1) } else { above + 1 };
            is_own
        };
        self.step.later_diffs().filter(is_own).flat_map(|(diff, _)| &diff.code)
    }
}

/// Returns the newest value of each entry that has changed since the journal entry `written`.
fn changed_since(written: &Step) -> Vec<(Name, Option<Item>)> {
    let mut newest = HashMap::new();
    for (diff, reversed) in written.later_diffs() {
        for change in &diff.accounts {
            newest.extend([Item::account(
                change.address,
                if reversed { &change.before } else { &change.after },
            )]);
        }
        for change in &diff.records {
            newest.extend([Item::record(change.key, if reversed { change.before } else { change.after })]);
        }
    }
    newest.into_iter().collect()
}
