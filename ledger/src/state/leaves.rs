//! Maps state entries to leaves of the state tree. A leaf consists of a domain-separated hash of the key and
//! a hash of the value.
//!
//! Storage slots are leaves of the same tree as accounts, so one path proves a slot, and one kind of batch
//! updates both. The tree therefore cannot enumerate a contract's storage. Only deleting a contract would
//! need that, and under EIP-6780 a deleted contract has no slot in the tree yet.

use synod_types::codec;
use synod_types::hash::{sha256, sha256_each};
use synod_types::proof::account::ACCOUNT_TAG;
pub use synod_types::proof::account::{account_key, account_value};
use synod_types::{Address, B256, Height};

use super::stored::unwrap_or_unwind;
use super::{Account, AccountChange, Diff, Entries, Record, RecordChange, RecordKey, System, View};
use crate::trie::{Change, Leaf, Trie};

const SLOT_TAG: &[u8] = b"synod/state/slot/v1";
const REWARD_TAG: &[u8] = b"synod/state/reward/v1";

/// Returns the tree key of a contract's storage slot.
pub fn slot_key(address: &Address, slot: &B256) -> B256 {
    sha256(&[SLOT_TAG, address.as_slice(), slot.as_slice()])
}

/// Returns the state tree key under which the mining reward of the block at `height` is stored until it
/// becomes spendable.
pub fn reward_key(height: Height) -> B256 {
    sha256(&[REWARD_TAG, &height.0.to_be_bytes()])
}

/// Returns the state tree key of the system record, which holds the base fee and the coin supply totals.
pub fn system_key() -> B256 {
    sha256(&[b"synod/state/system/v1"])
}

/// Returns the hash that the state tree stores for a storage slot's value, or for a mining reward that is not
/// yet spendable.
pub fn record_value(record: &Record) -> B256 {
    sha256(&[&codec::encode(record)])
}

/// Returns the hash that the state tree stores for the system record (the base fee and the coin supply
/// totals).
pub fn system_value(system: &System) -> B256 {
    sha256(&[&codec::encode(system)])
}

/// Returns the tree leaf of an account, or `None` if the account is empty.
pub fn account_leaf(address: &Address, account: &Account) -> Option<Leaf> {
    account_value(account).map(|value| Leaf { key: account_key(address), value })
}

/// Returns the state tree leaf of a storage slot, or of a mining reward that is not yet spendable.
pub fn record_leaf(key: &RecordKey, record: &Record) -> Leaf {
    Leaf { key: record_key(key), value: record_value(record) }
}

/// Returns the state tree leaf of the system record (the base fee and the coin supply totals).
pub fn system_leaf(system: &System) -> Leaf {
    Leaf { key: system_key(), value: system_value(system) }
}

/// Returns the state tree updates that apply a block's diff.
pub fn changes(diff: &Diff) -> Vec<Change> {
    build_tree_changes(diff, |change| &change.after, |change| change.after.as_ref(), &diff.system.1)
}

/// Returns the state tree updates that undo a block's diff.
pub fn changes_back(diff: &Diff) -> Vec<Change> {
    build_tree_changes(diff, |change| &change.before, |change| change.before.as_ref(), &diff.system.0)
}

fn build_tree_changes(
    diff: &Diff,
    account: impl Fn(&AccountChange) -> &Account,
    record: impl Fn(&RecordChange) -> Option<&Record>,
    system: &System,
) -> Vec<Change> {
    let keys = account_keys(&mut diff.accounts.iter().map(|change| &change.address));
    let accounts = diff.accounts.iter().map(&account);
    let values = account_hashes(&mut accounts.clone());
    let values = accounts.zip(values).map(|(account, value)| (!account.is_empty()).then_some(value));
    let accounts = keys.into_iter().zip(values).map(|(key, value)| Change { key, value });
    let keys = record_keys(&mut diff.records.iter().map(|change| &change.key));
    let records = diff.records.iter().map(&record);
    let mut values = record_values(&mut records.clone().flatten()).into_iter();
    let values = records.map(|record| record.and_then(|_| values.next()));
    let records = keys.into_iter().zip(values).map(|(key, value)| Change { key, value });
    let system = Change { key: system_key(), value: Some(system_value(system)) };
    accounts.chain(records).chain([system]).collect()
}

/// Returns the [`account_key`] of each address.
pub(super) fn account_keys(addresses: &mut dyn Iterator<Item = &Address>) -> Vec<B256> {
    sha256_each(addresses, |address, bytes| {
        bytes.extend_from_slice(ACCOUNT_TAG);
        bytes.extend_from_slice(address.as_slice());
    })
}

/// Returns the hash of each account, which is its [`account_value`] unless the account is empty.
pub(super) fn account_hashes(accounts: &mut dyn Iterator<Item = &Account>) -> Vec<B256> {
    sha256_each(accounts, |account, bytes| bytes.extend_from_slice(&account.to_leaf_bytes()))
}

/// Returns the [`record_key`] of each slot or reward.
pub(super) fn record_keys(keys: &mut dyn Iterator<Item = &RecordKey>) -> Vec<B256> {
    sha256_each(keys, |key, bytes| match key {
        RecordKey::Reward(height) => {
            bytes.extend_from_slice(REWARD_TAG);
            bytes.extend_from_slice(&height.0.to_be_bytes());
        }
        RecordKey::Slot(address, slot) => {
            bytes.extend_from_slice(SLOT_TAG);
            bytes.extend_from_slice(address.as_slice());
            bytes.extend_from_slice(slot.as_slice());
        }
    })
}

/// Returns the [`record_value`] of each slot or reward.
pub(super) fn record_values(records: &mut dyn Iterator<Item = &Record>) -> Vec<B256> {
    sha256_each(records, |record, bytes| codec::encode_into(bytes, record))
}

pub(super) fn record_key(key: &RecordKey) -> B256 {
    match key {
        RecordKey::Reward(height) => reward_key(*height),
        RecordKey::Slot(address, slot) => slot_key(address, slot),
    }
}

/// Builds the complete state tree of `view` in memory.
pub fn tree(view: &View) -> Trie {
    Trie::from_leaves(view.freeze().items().map(|entry| unwrap_or_unwind(entry).0).collect())
}

/// Returns the tree leaves of all entries, for building a state tree in one pass.
pub fn all(entries: &Entries) -> Vec<Leaf> {
    let accounts = entries.accounts.iter().filter_map(|(address, account)| account_leaf(address, account));
    let records = entries.records.iter().map(|(key, record)| record_leaf(key, record));
    accounts.chain(records).chain([system_leaf(&entries.system)]).collect()
}
