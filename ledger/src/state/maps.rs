//! Holds the current values of state entries in sharded in-memory maps.
//!
//! Without an on-disk store, the maps hold the whole state. With a store, they are a cache in front of it.
//! Every entry that has changed since the last checkpoint stays in the maps, and a removed entry stays as an
//! empty value. A key that is not in the maps therefore still has its stored value.

use std::hash::Hash;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, RwLock};

use foldhash::{HashMap, HashSet};
use synod_types::{Address, B256, Bytes, mutant};

use super::cache_shares::{ACCOUNT_BYTES, size_after_eviction};
use super::item::{Item, Name};
use super::journal::Step;
use super::stored::{Version, unwrap_or_unwind};
use super::{Account, AccountChange, Diff, Record, RecordKey};

/// The number of separately locked shards per map. A lock is held only for one lookup or for one block's
/// changes to that shard, so threads rarely contend.
pub(super) const SHARDS: usize = 256;
/// The average memory use of a cached slot or reward, in bytes.
const RECORD_BYTES: usize = 192;

type Shard<K, V> = RwLock<HashMap<K, V>>;

/// The in-memory maps of the current state, shared between the writer and all read views.
#[derive(Debug)]
pub(super) struct Maps {
    accounts: Vec<Shard<Address, Account>>,
    records: Vec<Shard<RecordKey, Option<Record>>>,
    code: Shard<B256, Bytes>,
    behind: Option<BackingStore>,
    bytes: AtomicUsize,
}

/// The on-disk checkpoint that backs the in-memory maps, with the cache's bookkeeping.
#[derive(Debug)]
struct BackingStore {
    checkpoint: RwLock<Checkpoint>,
    /// True if the maps hold every account, slot and reward, so that a cache miss needs no disk read.
    is_complete: AtomicBool,
    /// The number of cache evictions so far. A reader compares this counter before and after loading a value
    /// from disk. If it changed, the value may be stale, and is not cached.
    evictions: AtomicU64,
    /// The maps' share of the cache, in bytes.
    share_bytes: AtomicUsize,
    /// The size of the entries that the last eviction had to keep, in bytes, or 0 if it freed enough.
    unwritten_bytes: AtomicUsize,
    /// The number of shards that evictions have emptied so far. They take the shards in turn.
    emptied_shards: AtomicUsize,
}

/// A stored state, with its position in the journal. The later entries of the journal are unwritten.
#[derive(Debug, Clone)]
pub(super) struct Checkpoint {
    pub(super) version: Arc<Version>,
    pub(super) step: Arc<Step>,
}

/// A handle for filling the state's cache. Unlike a view, it returns no values and retains no diffs.
#[derive(Debug, Clone)]
pub(crate) struct StateCache(pub(super) Arc<Maps>);

impl StateCache {
    /// Returns the on-disk checkpoint that backs the cache, if any.
    pub(crate) fn stored(&self) -> Option<Arc<Version>> {
        self.0.stored()
    }

    /// Returns true if every account, slot and reward is in memory.
    pub(crate) fn is_complete(&self) -> bool {
        self.0.version_for_cache_misses().is_none()
    }

    /// Returns true if both handles fill the same cache.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the number of evictions so far, for [`Self::preload`].
    pub(crate) fn evictions(&self) -> Option<u64> {
        self.0.evictions()
    }

    /// Caches those stored `items` that are missing, while the maps stay clear of an eviction. `evictions` must
    /// have been read before the items' checkpoint was.
    pub(crate) fn preload(&self, items: Vec<Item>, evictions: Option<u64>) {
        let maps = &*self.0;
        let goal_bytes = maps.size_after_eviction();
        for item in items.into_iter().take_while(|_| maps.bytes.load(SeqCst) < goal_bytes) {
            match item {
                Item::Account(address, account) => {
                    let shard = &maps.accounts[account_shard(&address)];
                    maps.cache_stored(shard, address, account, ACCOUNT_BYTES, evictions);
                }
                Item::Record(key, record) => {
                    let shard = &maps.records[record_shard(&key)];
                    maps.cache_stored(shard, key, Some(record), RECORD_BYTES, evictions);
                }
                Item::System(_) => {}
            }
        }
    }

    /// Removes the entries that can be read without the disk from `names`.
    pub(crate) fn retain_missing(&self, names: &mut Vec<Name>) {
        if self.is_complete() {
            return names.clear();
        }
        let Maps { accounts, records, .. } = &*self.0;
        names.retain(|name| match name {
            Name::Account(address) => {
                !accounts[account_shard(address)].read().expect(UNPOISONED).contains_key(address)
            }
            Name::Record(key) => !records[record_shard(key)].read().expect(UNPOISONED).contains_key(key),
            Name::System => false,
        });
    }

    /// Reads the entry `name`, whose tree key is `tree_key`, and caches it if there is space.
    pub(crate) fn load(&self, name: &Name, tree_key: &B256) {
        match name {
            Name::Account(address) => _ = self.0.account_with_tree_key(address, &|| *tree_key),
            Name::Record(key) => _ = self.0.record(key),
            Name::System => {}
        }
    }
}

impl Maps {
    pub(super) fn empty() -> Self {
        Self {
            accounts: (0..SHARDS).map(|_| RwLock::default()).collect(),
            records: (0..SHARDS).map(|_| RwLock::default()).collect(),
            code: RwLock::default(),
            behind: None,
            bytes: AtomicUsize::new(0),
        }
    }

    /// Turns these in-memory maps into a cache of the on-disk state `checkpoint`. If `is_complete` is true, the
    /// maps must already hold that whole state. Otherwise they must be empty.
    pub(super) fn into_cache_of(self, checkpoint: Checkpoint, is_complete: bool) -> Self {
        let behind = BackingStore {
            share_bytes: checkpoint.version.shares().maps.into(),
            checkpoint: RwLock::new(checkpoint),
            is_complete: is_complete.into(),
            evictions: AtomicU64::new(0),
            unwritten_bytes: AtomicUsize::new(0),
            emptied_shards: AtomicUsize::new(0),
        };
        Self { behind: Some(behind), ..self }
    }

    pub(super) fn stored(&self) -> Option<Arc<Version>> {
        Some(Arc::clone(&self.behind.as_ref()?.checkpoint.read().expect(UNPOISONED).version))
    }

    /// Returns the checkpoint of [`Self::version_for_cache_misses`].
    pub(super) fn checkpoint_if_incomplete(&self) -> Option<Checkpoint> {
        let behind = self.behind.as_ref().filter(|behind| !behind.is_complete.load(SeqCst))?;
        Some(behind.checkpoint.read().expect(UNPOISONED).clone())
    }

    /// Returns the on-disk state to read on a cache miss, or `None` if the whole state is in memory.
    pub(super) fn version_for_cache_misses(&self) -> Option<Arc<Version>> {
        self.behind.as_ref().filter(|behind| !behind.is_complete.load(SeqCst)).and_then(|_| self.stored())
    }

    pub(super) fn switch_to_checkpoint(&self, checkpoint: Checkpoint) {
        let Some(behind) = &self.behind else { return };
        behind.share_bytes.store(checkpoint.version.shares().maps, SeqCst);
        let older = std::mem::replace(&mut *behind.checkpoint.write().expect(UNPOISONED), checkpoint);
        // Freeing the written part of the journal takes a while, so it happens without the lock.
        drop(older);
    }

    /// Returns true if the maps have reached their share. The limit is higher if the unwritten entries nearly
    /// fill the share, because every block would otherwise trigger a futile eviction.
    pub(super) fn is_full(&self) -> bool {
        let Some(behind) = &self.behind else { return false };
        let limit = behind.share_bytes.load(SeqCst).max(2 * behind.unwritten_bytes.load(SeqCst));
        self.bytes.load(SeqCst) >= limit
    }

    pub(super) fn size_after_eviction(&self) -> usize {
        self.behind.as_ref().map_or(0, |behind| size_after_eviction(behind.share_bytes.load(SeqCst)))
    }

    fn evictions(&self) -> Option<u64> {
        self.behind.as_ref().map(|behind| behind.evictions.load(SeqCst))
    }

    /// Evicts the cached code, and then one shard after another until `goal_bytes` remain. The entries that
    /// `diffs` changed stay. `diffs` must cover every block that is not yet written to disk, because those
    /// changes cannot be reloaded.
    pub(super) fn evict(&self, diffs: &[Arc<Diff>], goal_bytes: usize) {
        let Some(behind) = &self.behind else { return };
        behind.evictions.fetch_add(1, SeqCst);
        let accounts = diffs.iter().flat_map(|diff| &diff.accounts).map(|change| &change.address).collect();
        let records = diffs.iter().flat_map(|diff| &diff.records).map(|change| &change.key).collect();
        let code = diffs.iter().flat_map(|diff| &diff.code).map(|(hash, _)| hash).collect();
        keep_only(&self.code, &code);
        let mut bytes = self.count_bytes();
        for _ in 0..SHARDS {
            if bytes <= goal_bytes {
                break;
            }
            behind.is_complete.store(false, SeqCst);
            let shard = behind.emptied_shards.fetch_add(1, SeqCst) % SHARDS;
            let freed = keep_only(&self.accounts[shard], &accounts) * ACCOUNT_BYTES
                + keep_only(&self.records[shard], &records) * RECORD_BYTES;
            bytes = bytes.saturating_sub(freed);
        }
        behind.unwritten_bytes.store(if bytes > goal_bytes { bytes } else { 0 }, SeqCst);
        self.bytes.store(self.count_bytes(), SeqCst);
    }

    fn count_bytes(&self) -> usize {
        let accounts: usize = self.accounts.iter().map(|shard| shard.read().expect(UNPOISONED).len()).sum();
        let records: usize = self.records.iter().map(|shard| shard.read().expect(UNPOISONED).len()).sum();
        let code_bytes: usize = self.code.read().expect(UNPOISONED).values().map(|code| code.len()).sum();
        accounts * ACCOUNT_BYTES + records * RECORD_BYTES + code_bytes
    }

    pub(super) fn account(&self, address: &Address) -> Account {
        self.account_with_tree_key(address, &|| Name::Account(*address).key())
    }

    /// Returns an account. `tree_key` supplies its key in the state tree after a cache miss.
    fn account_with_tree_key(&self, address: &Address, tree_key: &dyn Fn() -> B256) -> Account {
        self.read(&self.accounts[account_shard(address)], address, || {
            Some(
                match unwrap_or_unwind(
                    self.version_for_cache_misses()?.item_with_tree_key(&Name::Account(*address), tree_key()),
                ) {
                    Some(Item::Account(_, account)) => (account, ACCOUNT_BYTES),
                    _ => (Account::default(), ACCOUNT_BYTES),
                },
            )
        })
        .unwrap_or_default()
    }

    /// Returns the accounts for a sorted list of addresses, locking each shard only once for the cached
    /// accounts.
    pub(super) fn accounts(&self, sorted: &[Address]) -> Vec<Account> {
        let mut found = Vec::with_capacity(sorted.len());
        for some in sorted.chunk_by(|a, b| account_shard(a) == account_shard(b)) {
            let shard = self.accounts[account_shard(&some[0])].read().expect(UNPOISONED);
            found.extend(some.iter().map(|address| shard.get(address).cloned()));
        }
        let is_all = self.version_for_cache_misses().is_none();
        let missing = |address| if is_all { Account::default() } else { self.account(address) };
        found
            .into_iter()
            .zip(sorted)
            .map(|(found, address)| found.unwrap_or_else(|| missing(address)))
            .collect()
    }

    pub(super) fn record(&self, key: &RecordKey) -> Option<Record> {
        self.read(&self.records[record_shard(key)], key, || {
            Some(match unwrap_or_unwind(self.version_for_cache_misses()?.item(&Name::Record(*key))) {
                Some(Item::Record(_, record)) => (Some(record), RECORD_BYTES),
                _ => (None, RECORD_BYTES),
            })
        })?
    }

    pub(super) fn code(&self, hash: &B256) -> Option<Bytes> {
        self.read(&self.code, hash, || {
            let code = unwrap_or_unwind(self.stored()?.code(hash))?;
            let bytes = code.len();
            Some((code, bytes))
        })
    }

    /// Returns the cached value of `key`. On a miss, calls `load` for the value and its size without holding
    /// a lock, and caches the value if there is space.
    fn read<K: Copy + Eq + Hash, V: Clone>(
        &self,
        shard: &Shard<K, V>,
        key: &K,
        load: impl FnOnce() -> Option<(V, usize)>,
    ) -> Option<V> {
        let evictions = self.evictions();
        if let Some(value) = shard.read().expect(UNPOISONED).get(key) {
            return Some(value.clone());
        }
        let (value, bytes) = load()?;
        if !self.is_full() {
            self.cache_stored(shard, *key, value.clone(), bytes, evictions);
        }
        Some(value)
    }

    /// Caches a value from a checkpoint, unless it may be stale. `evictions` is the counter from before that
    /// checkpoint was taken.
    fn cache_stored<K: Eq + Hash, V>(
        &self,
        shard: &Shard<K, V>,
        key: K,
        value: V,
        bytes: usize,
        evictions: Option<u64>,
    ) {
        let mut shard = shard.write().expect(UNPOISONED);
        // Since then, the entry may have been changed, written and evicted.
        if self.evictions() != evictions && !mutant!("prefetch-stale-value") {
            return;
        }
        // An entry in memory may hold an unwritten change.
        if shard.contains_key(&key) && !mutant!("preload-overwrites") {
            return;
        }
        shard.insert(key, value);
        self.bytes.fetch_add(bytes, SeqCst);
    }

    /// Returns all code that is in memory, with its hashes.
    pub(super) fn all_code(&self) -> Vec<(B256, Bytes)> {
        self.code.read().expect(UNPOISONED).iter().map(|(hash, code)| (*hash, code.clone())).collect()
    }

    /// Returns a copy of the accounts, slots and rewards in one shard.
    pub(super) fn shard_entries(&self, shard: usize) -> Vec<(Name, Option<Item>)> {
        let accounts = self.accounts[shard].read().expect(UNPOISONED);
        let mut copy: Vec<_> =
            accounts.iter().map(|(address, account)| Item::account(*address, account)).collect();
        drop(accounts);
        let records = self.records[shard].read().expect(UNPOISONED);
        copy.extend(records.iter().map(|(key, record)| Item::record(*key, *record)));
        copy
    }

    /// Stores a block's changed accounts. `value` selects each account's new value to apply the block, or its
    /// old value to undo it. The changes must be sorted by address, so that each shard is locked only once.
    pub(super) fn set_accounts(&self, sorted: &[AccountChange], value: impl Fn(&AccountChange) -> &Account) {
        let mut added = 0;
        for some in sorted.chunk_by(|a, b| account_shard(&a.address) == account_shard(&b.address)) {
            let mut shard = self.accounts[account_shard(&some[0].address)].write().expect(UNPOISONED);
            for change in some {
                added += self.put_account(&mut shard, change.address, value(change).clone());
            }
        }
        self.bytes.fetch_add(added, SeqCst);
    }

    pub(super) fn set_account(&self, address: Address, account: Account) {
        let mut shard = self.accounts[account_shard(&address)].write().expect(UNPOISONED);
        self.bytes.fetch_add(self.put_account(&mut shard, address, account), SeqCst);
    }

    /// Stores an account in a locked shard, and returns the estimated memory growth in bytes.
    fn put_account(
        &self,
        shard: &mut HashMap<Address, Account>,
        address: Address,
        account: Account,
    ) -> usize {
        if account.is_empty() && self.behind.is_none() {
            shard.remove(&address);
            return 0;
        }
        if shard.insert(address, account).is_none() { ACCOUNT_BYTES } else { 0 }
    }

    pub(super) fn set_record(&self, key: &RecordKey, record: Option<Record>) {
        let mut shard = self.records[record_shard(key)].write().expect(UNPOISONED);
        if record.is_none() && self.behind.is_none() {
            shard.remove(key);
        } else if shard.insert(*key, record).is_none() {
            self.bytes.fetch_add(RECORD_BYTES, SeqCst);
        }
    }

    pub(super) fn set_code(&self, hash: B256, code: Bytes) {
        self.bytes.fetch_add(code.len(), SeqCst);
        self.code.write().expect(UNPOISONED).insert(hash, code);
    }

    pub(super) fn remove_code(&self, hash: &B256) {
        self.code.write().expect(UNPOISONED).remove(hash);
    }
}

/// Removes all entries except `keys` from a shard, and returns the number of removed entries.
fn keep_only<K: Eq + Hash, V>(shard: &Shard<K, V>, keys: &HashSet<&K>) -> usize {
    let mut shard = shard.write().expect(UNPOISONED);
    let before = shard.len();
    shard.retain(|key, _| keys.contains(key));
    shard.shrink_to_fit();
    before - shard.len()
}

const UNPOISONED: &str = "no code panics while it holds a shard's lock";

/// Returns the index of the map shard that holds an account. The index is the address's first byte, so sorted
/// addresses are grouped by shard.
///
/// Most addresses are hashes, which spread evenly. An attacker who crafts addresses for one shard causes only
/// lock contention.
fn account_shard(address: &Address) -> usize {
    usize::from(address.0[0])
}

fn record_shard(key: &RecordKey) -> usize {
    match key {
        RecordKey::Reward(height) => (height.0 % SHARDS as u64) as usize,
        RecordKey::Slot(address, slot) => usize::from(address.0[19] ^ slot.0[31]),
    }
}

#[cfg(test)]
mod tests {
    use synod_log::disk::SimDisk;
    use synod_types::hash::sha256;
    use synod_types::{Genesis, U256};

    use super::*;
    use crate::testing::{account, extend, genesis};
    use crate::{Ledger, MemoryHistory, Options, SimulatedIndex};

    /// Changes an account, writes it to disk and evicts it, all while a prefetch is loading its old value.
    #[test]
    fn a_value_that_became_stale_while_it_was_loaded_is_not_cached() {
        let simulated = Some(SimulatedIndex(SimDisk::new(0)));
        let options = Options { layers: 0, checkpoint_every: 1, simulated, ..Options::new([1; 32]) };
        let (mut ledger, _) = Ledger::open(genesis(), MemoryHistory::default(), options).unwrap();
        let StateCache(maps) = ledger.state.cache();
        let address = account(0);
        let old = maps.account(&address);
        maps.evict(&[], 0);
        maps.read(&maps.accounts[account_shard(&address)], &address, || {
            extend(&mut ledger, 1, 0);
            maps.evict(&[], 0);
            Some((old, ACCOUNT_BYTES))
        });
        assert_eq!(maps.account(&address).nonce, 1);
    }

    #[test]
    fn an_eviction_removes_only_the_excess_and_is_counted() {
        let simulated = Some(SimulatedIndex(SimDisk::new(0)));
        let options = Options { simulated, ..Options::new([1; 32]) };
        let alloc = (0..2_000_u64).map(|number| sha256(&[&number.to_be_bytes()]));
        let alloc = alloc.map(|hash| (Address::from_word(hash), U256::ONE)).collect();
        let genesis = Genesis { alloc, ..genesis() };
        let (ledger, _) = Ledger::open(genesis, MemoryHistory::default(), options).unwrap();
        let cache = ledger.state.cache();
        assert!(cache.is_complete());
        cache.0.evict(&[], 1_500 * ACCOUNT_BYTES);
        assert!((1_450..=1_500).contains(&(cache.0.count_bytes() / ACCOUNT_BYTES)));
        assert_eq!((cache.is_complete(), cache.evictions()), (false, Some(1)));
        assert_eq!(ledger.view().entries().accounts.len(), 2_000);
    }

    #[test]
    fn the_mutant_that_caches_a_stale_value_dies() {
        let race = a_value_that_became_stale_while_it_was_loaded_is_not_cached;
        assert!(std::panic::catch_unwind(|| mutant::with("prefetch-stale-value", race)).is_err());
    }
}
