//! The values at the tip that are in memory.
//!
//! Without a store these maps are the whole state. With one they are a cache in front of it. Every entry that has changed
//! since the stored version is here, a removed one as an empty value. So a key that is not here has its stored value.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, RwLock};

use synod_types::{Address, B256, Bytes};

use super::item::{Item, Name};
use super::stored::{Version, or_stop};
use super::{Account, AccountChange, Diff, Record, RecordKey};

/// The number of shards. Locks are held for one look-up, or for a block's changes to one shard. With this
/// many shards, two threads rarely need the same lock.
pub(super) const SHARDS: usize = 256;
/// The memory of an entry with the free room of its map, on average.
const ACCOUNT_BYTES: usize = 112;
const RECORD_BYTES: usize = 192;

type Shard<K, V> = RwLock<HashMap<K, V>>;

/// The maps, shared by the owner and all views.
#[derive(Debug)]
pub(super) struct Maps {
    accounts: Vec<Shard<Address, Account>>,
    records: Vec<Shard<RecordKey, Option<Record>>>,
    code: Shard<B256, Bytes>,
    behind: Option<Behind>,
    bytes: AtomicUsize,
}

/// The store behind the maps.
#[derive(Debug)]
struct Behind {
    version: RwLock<Arc<Version>>,
    /// Whether the maps have every account and record, so that none needs to be looked for.
    is_complete: AtomicBool,
    /// A value that was read before an eviction may be outdated after it, and must not enter the maps.
    evictions: AtomicU64,
    room_bytes: AtomicUsize,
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

    /// Makes the maps a cache of this size. They are empty, or have the whole version.
    pub(super) fn before(self, version: Arc<Version>, is_complete: bool, room_bytes: usize) -> Self {
        let version = RwLock::new(version);
        let evictions = AtomicU64::new(0);
        let behind =
            Behind { version, is_complete: is_complete.into(), evictions, room_bytes: room_bytes.into() };
        Self { behind: Some(behind), ..self }
    }

    pub(super) fn stored(&self) -> Option<Arc<Version>> {
        Some(Arc::clone(&self.behind.as_ref()?.version.read().expect(UNPOISONED)))
    }

    /// The stored version, if it may have entries that are not here.
    pub(super) fn rest(&self) -> Option<Arc<Version>> {
        self.behind.as_ref().filter(|behind| !behind.is_complete.load(SeqCst)).and_then(|_| self.stored())
    }

    pub(super) fn follow(&self, version: Arc<Version>) {
        if let Some(behind) = &self.behind {
            *behind.version.write().expect(UNPOISONED) = version;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.behind.as_ref().is_some_and(|behind| self.bytes.load(SeqCst) >= behind.room_bytes.load(SeqCst))
    }

    /// Drops everything except the keys of these diffs: the ones since the stored version.
    pub(super) fn evict(&self, diffs: &[Arc<Diff>], room_bytes: usize) {
        let Some(behind) = &self.behind else { return };
        behind.is_complete.store(false, SeqCst);
        behind.evictions.fetch_add(1, SeqCst);
        let accounts = diffs.iter().flat_map(|diff| &diff.accounts).map(|change| &change.address).collect();
        let records = diffs.iter().flat_map(|diff| &diff.records).map(|change| &change.key).collect();
        let code = diffs.iter().flat_map(|diff| &diff.code).map(|(hash, _)| hash).collect();
        keep(std::slice::from_ref(&self.code), &code);
        let bytes = keep(&self.accounts, &accounts) * ACCOUNT_BYTES
            + keep(&self.records, &records) * RECORD_BYTES
            + self.code.read().expect(UNPOISONED).values().map(|code| code.len()).sum::<usize>();
        self.bytes.store(bytes, SeqCst);
        // A cache that is smaller than the changes would be emptied in vain after each block.
        behind.room_bytes.store(room_bytes.max(2 * bytes), SeqCst);
    }

    pub(super) fn account(&self, address: &Address) -> Account {
        self.read(&self.accounts[account_shard(address)], address, || {
            Some(match or_stop(self.rest()?.item(&Name::Account(*address))) {
                Some(Item::Account(_, account)) => (account, ACCOUNT_BYTES),
                _ => (Account::default(), ACCOUNT_BYTES),
            })
        })
        .unwrap_or_default()
    }

    /// The accounts of sorted addresses. Each shard is locked once for those that are here.
    pub(super) fn accounts(&self, sorted: &[Address]) -> Vec<Account> {
        let mut found = Vec::with_capacity(sorted.len());
        for some in sorted.chunk_by(|a, b| account_shard(a) == account_shard(b)) {
            let shard = self.accounts[account_shard(&some[0])].read().expect(UNPOISONED);
            found.extend(some.iter().map(|address| shard.get(address).cloned()));
        }
        let is_all = self.rest().is_none();
        let missing = |address| if is_all { Account::default() } else { self.account(address) };
        found
            .into_iter()
            .zip(sorted)
            .map(|(found, address)| found.unwrap_or_else(|| missing(address)))
            .collect()
    }

    pub(super) fn record(&self, key: &RecordKey) -> Option<Record> {
        self.read(&self.records[record_shard(key)], key, || {
            Some(match or_stop(self.rest()?.item(&Name::Record(*key))) {
                Some(Item::Record(_, record)) => (Some(record), RECORD_BYTES),
                _ => (None, RECORD_BYTES),
            })
        })?
    }

    pub(super) fn code(&self, hash: &B256) -> Option<Bytes> {
        self.read(&self.code, hash, || {
            let code = or_stop(self.stored()?.code(hash))?;
            let bytes = code.len();
            Some((code, bytes))
        })
    }

    /// The value in a shard, or else the one that `load` gives with its size. No lock is held while it loads.
    fn read<K: Copy + Eq + Hash, V: Clone>(
        &self,
        shard: &Shard<K, V>,
        key: &K,
        load: impl FnOnce() -> Option<(V, usize)>,
    ) -> Option<V> {
        let evictions = || self.behind.as_ref().map(|behind| behind.evictions.load(SeqCst));
        let before = evictions();
        if let Some(value) = shard.read().expect(UNPOISONED).get(key) {
            return Some(value.clone());
        }
        let (value, bytes) = load()?;
        if !self.is_full() {
            let mut shard = shard.write().expect(UNPOISONED);
            if evictions() == before && !shard.contains_key(key) {
                shard.insert(*key, value.clone());
                self.bytes.fetch_add(bytes, SeqCst);
            }
        }
        Some(value)
    }

    /// The code that is in memory.
    pub(super) fn all_code(&self) -> Vec<(B256, Bytes)> {
        self.code.read().expect(UNPOISONED).iter().map(|(hash, code)| (*hash, code.clone())).collect()
    }

    /// A copy of the accounts and the records in one shard.
    pub(super) fn shard(&self, shard: usize) -> Vec<(Name, Option<Item>)> {
        let accounts = self.accounts[shard].read().expect(UNPOISONED);
        let mut copy: Vec<_> =
            accounts.iter().map(|(address, account)| Item::account(*address, account)).collect();
        drop(accounts);
        let records = self.records[shard].read().expect(UNPOISONED);
        copy.extend(records.iter().map(|(key, record)| Item::record(*key, *record)));
        copy
    }

    /// Writes the values of sorted changes. Each shard is locked once.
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

    /// Returns by how many bytes the shard grew.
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

/// Keeps only these keys, and returns how many entries are left.
fn keep<K: Eq + Hash, V>(shards: &[Shard<K, V>], keys: &HashSet<&K>) -> usize {
    let keep = |shard: &Shard<K, V>| {
        let mut shard = shard.write().expect(UNPOISONED);
        shard.retain(|key, _| keys.contains(key));
        shard.shrink_to_fit();
        shard.len()
    };
    shards.iter().map(keep).sum()
}

const UNPOISONED: &str = "no code panics while it holds a shard's lock";

/// Shards go by the first byte, so that sorted addresses come shard by shard. Addresses are mostly hashes. If
/// somebody chooses them, locks are only used less evenly.
fn account_shard(address: &Address) -> usize {
    usize::from(address.0[0])
}

fn record_shard(key: &RecordKey) -> usize {
    match key {
        RecordKey::Reward(height) => (height.0 % SHARDS as u64) as usize,
        RecordKey::Slot(address, slot) => usize::from(address.0[19] ^ slot.0[31]),
    }
}
