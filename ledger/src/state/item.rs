//! Defines one type for all kinds of state entry, and its compact encoding.

use foldhash::HashMap;
use serde::{Deserialize, Serialize};
use synod_types::codec::fixed;
use synod_types::{Address, B256, Height, U256};

use super::{Account, Diff, Record, RecordKey, Reward, System, leaves};
use crate::compact::{Input, put_number};
use crate::trie::{Leaf, trie_sort_key};

/// The number of entries from which hashing them together is faster than hashing one at a time.
const WORTH_A_BATCH: usize = 4;
/// The number of keys that [`sort_by_tree_key`] hashes together, which limits its temporary memory.
const KEYS_PER_BATCH: usize = 256;

/// The key of a state entry, before it is hashed into a tree key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Name {
    Account(Address),
    Record(RecordKey),
    System,
}

/// One entry of the state, such as an account or a storage slot, with its unhashed key. Each entry is one
/// leaf of the state tree. Snapshots store the serialised form of this type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Item {
    /// An account and its address.
    Account(#[serde(with = "fixed")] Address, Account),
    /// A contract's storage slot, or a mining reward that is not yet spendable.
    Record(RecordKey, Record),
    /// The global record of the base fee and the coin supply totals.
    System(System),
}

/// A list of new state values, sorted by tree key. A value of `None` removes the entry.
pub(crate) type Changes = Vec<(B256, Option<Item>)>;

/// Hashes the key of each entry, and returns the entries sorted by the resulting tree key.
pub(crate) fn sort_by_tree_key(values: impl IntoIterator<Item = (Name, Option<Item>)>) -> Changes {
    let mut values = values.into_iter().peekable();
    let mut changes = Changes::with_capacity(values.size_hint().0);
    while values.peek().is_some() {
        let (names, items): (Vec<_>, Vec<_>) = values.by_ref().take(KEYS_PER_BATCH).unzip();
        let keys = keys_of(&names);
        changes.extend(keys.into_iter().zip(items));
    }
    changes.sort_by_cached_key(|(key, _)| trie_sort_key(key));
    changes
}

/// Returns [`Name::key`] for each name. The keys of each kind are hashed in one batch.
pub(crate) fn keys_of(names: &[Name]) -> Vec<B256> {
    let mut addresses = names.iter().filter_map(|name| match name {
        Name::Account(address) => Some(address),
        _ => None,
    });
    let mut records = names.iter().filter_map(|name| match name {
        Name::Record(key) => Some(key),
        _ => None,
    });
    let mut account_keys = leaves::account_keys(&mut addresses).into_iter();
    let mut record_keys = leaves::record_keys(&mut records).into_iter();
    let key = |name: &Name| match name {
        Name::Account(_) => account_keys.next().expect("each account has a key"),
        Name::Record(_) => record_keys.next().expect("each record has a key"),
        Name::System => name.key(),
    };
    names.iter().map(key).collect()
}

/// Returns [`Item::leaf`] for each item, or `None` if an item cannot occur in a valid state. The items of each
/// kind are hashed in one batch.
pub(crate) fn leaves_of(items: &[Item]) -> Option<Vec<Leaf>> {
    if items.len() < WORTH_A_BATCH {
        return items.iter().map(Item::leaf).collect();
    }
    let mut account_leaves = account_leaves(items);
    let mut record_leaves = record_leaves(items);
    let mut all = Vec::with_capacity(items.len());
    for item in items {
        all.push(match item {
            _ if !item.is_valid() => return None,
            Item::Account(..) => account_leaves.next()?,
            Item::Record(..) => record_leaves.next()?,
            Item::System(_) => item.leaf()?,
        });
    }
    Some(all)
}

/// Returns the leaves of the accounts among `items`.
fn account_leaves(items: &[Item]) -> impl Iterator<Item = Leaf> {
    let accounts = items.iter().filter_map(|item| match item {
        Item::Account(address, account) => Some((address, account)),
        _ => None,
    });
    let keys = leaves::account_keys(&mut accounts.clone().map(|(address, _)| address));
    let values = leaves::account_hashes(&mut accounts.map(|(_, account)| account));
    keys.into_iter().zip(values).map(|(key, value)| Leaf { key, value })
}

/// Returns the leaves of the slots and rewards among `items`.
fn record_leaves(items: &[Item]) -> impl Iterator<Item = Leaf> {
    let records = items.iter().filter_map(|item| match item {
        Item::Record(key, record) => Some((key, record)),
        _ => None,
    });
    let keys = leaves::record_keys(&mut records.clone().map(|(key, _)| key));
    let values = leaves::record_values(&mut records.map(|(_, record)| record));
    keys.into_iter().zip(values).map(|(key, value)| Leaf { key, value })
}

/// Merges diffs, given newest first, into the final value of every entry that they changed.
pub(crate) fn merge_diffs<'a>(newest_first: impl Iterator<Item = &'a Diff>) -> Changes {
    let mut accounts = HashMap::default();
    let mut records = HashMap::default();
    let mut system = None;
    for diff in newest_first {
        for change in &diff.accounts {
            accounts.entry(&change.address).or_insert(&change.after);
        }
        for change in &diff.records {
            records.entry(&change.key).or_insert(&change.after);
        }
        system.get_or_insert(diff.system.1);
    }
    let accounts = accounts.into_iter().map(|(address, account)| Item::account(*address, account));
    let records = records.into_iter().map(|(key, record)| Item::record(*key, *record));
    sort_by_tree_key(accounts.chain(records).chain(system.map(Item::system)))
}

impl Name {
    /// Returns the entry's hashed key in the state tree.
    pub(crate) fn key(&self) -> B256 {
        match self {
            Self::Account(address) => leaves::account_key(address),
            Self::Record(key) => leaves::record_key(key),
            Self::System => leaves::system_key(),
        }
    }

    /// Appends the encoded key to `out`. The encoding is prefix-free.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let (kind, first, second): (u8, &[u8], &[u8]) = match self {
            Self::Account(address) => (0, address.as_slice(), &[]),
            Self::Record(RecordKey::Reward(height)) => (1, &height.0.to_be_bytes(), &[]),
            Self::Record(RecordKey::Slot(address, slot)) => (2, address.as_slice(), slot.as_slice()),
            Self::System => (3, &[], &[]),
        };
        out.push(kind);
        out.extend_from_slice(first);
        out.extend_from_slice(second);
    }

    pub(crate) fn read(input: &mut Input<'_>) -> Option<Self> {
        Some(match input.byte()? {
            0 => Self::Account(input.array()?.into()),
            1 => Self::Record(RecordKey::Reward(Height(u64::from_be_bytes(input.array()?)))),
            2 => Self::Record(RecordKey::Slot(input.array()?.into(), input.array()?.into())),
            3 => Self::System,
            _ => return None,
        })
    }

    /// Decodes the value for this key, as encoded by [`Item::write_value`].
    pub(crate) fn read_value(self, input: &mut Input<'_>) -> Option<Item> {
        Some(match self {
            Self::Account(address) => {
                let nonce = input.number()?;
                let balance = input.number()?;
                let code_hash = match input.byte()? {
                    0 => None,
                    1 => Some(Box::new(B256::new(input.array()?))),
                    _ => return None,
                };
                Item::Account(address, Account { nonce, balance, code_hash })
            }
            Self::Record(key @ RecordKey::Reward(_)) => {
                let reward = Reward { recipient: input.array()?.into(), amount: input.number()? };
                Item::Record(key, Record::Reward(reward))
            }
            Self::Record(key @ RecordKey::Slot(..)) => Item::Record(key, Record::Slot(input.number()?)),
            Self::System => Item::System(System {
                period: input.number()?,
                period_gas: input.number()?,
                base_fee: input.number()?,
                immature: input.number()?,
                burnt: input.number()?,
                issued: input.number()?,
            }),
        })
    }
}

impl Item {
    /// Returns the state key and entry for an account. The entry is `None` for an empty account, which is not
    /// stored.
    pub(crate) fn account(address: Address, account: &Account) -> (Name, Option<Self>) {
        (Name::Account(address), (!account.is_empty()).then(|| Self::Account(address, account.clone())))
    }

    pub(crate) fn record(key: RecordKey, record: Option<Record>) -> (Name, Option<Self>) {
        (Name::Record(key), record.map(|record| Self::Record(key, record)))
    }

    pub(crate) fn system(system: System) -> (Name, Option<Self>) {
        (Name::System, Some(Self::System(system)))
    }

    pub(crate) fn name(&self) -> Name {
        match self {
            Self::Account(address, _) => Name::Account(*address),
            Self::Record(key, _) => Name::Record(*key),
            Self::System(_) => Name::System,
        }
    }

    /// Returns true if the entry can occur in a valid state, which stores no empty account and no zero slot.
    fn is_valid(&self) -> bool {
        match self {
            Self::Account(_, account) => !account.is_empty(),
            Self::Record(RecordKey::Slot(..), Record::Slot(value)) => !value.is_zero(),
            Self::Record(RecordKey::Reward(_), Record::Reward(_)) | Self::System(_) => true,
            Self::Record(..) => false,
        }
    }

    /// Returns the hash of the entry's value, or `None` if the entry cannot occur in a valid state.
    pub(crate) fn value_hash(&self) -> Option<B256> {
        match self {
            _ if !self.is_valid() => None,
            Self::Account(_, account) => leaves::account_value(account),
            Self::Record(_, record) => Some(leaves::record_value(record)),
            Self::System(system) => Some(leaves::system_value(system)),
        }
    }

    /// Returns the entry's leaf in the state tree, or `None` if the entry cannot occur in a valid state.
    pub(crate) fn leaf(&self) -> Option<Leaf> {
        Some(Leaf { key: self.name().key(), value: self.value_hash()? })
    }

    /// Appends the entry's encoded value, without its key, to `out`. The encoding is never empty.
    pub(crate) fn write_value(&self, out: &mut Vec<u8>) {
        match self {
            Self::Account(_, account) => {
                put_number(out, U256::from(account.nonce));
                put_number(out, account.balance);
                out.push(u8::from(account.has_code()));
                out.extend(account.code_hash.iter().flat_map(|hash| hash.0));
            }
            Self::Record(_, Record::Reward(reward)) => {
                out.extend_from_slice(reward.recipient.as_slice());
                put_number(out, reward.amount);
            }
            Self::Record(_, Record::Slot(value)) => put_number(out, *value),
            Self::System(System { period, period_gas, base_fee, immature, burnt, issued }) => {
                let meter = [U256::from(*period), U256::from(*period_gas), U256::from(*base_fee)];
                for number in meter.into_iter().chain([*immature, *burnt, *issued]) {
                    put_number(out, number);
                }
            }
        }
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        self.name().write(out);
        self.write_value(out);
    }

    pub(crate) fn read(input: &mut Input<'_>) -> Option<Self> {
        Name::read(input)?.read_value(input)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slot(number: u8, value: u64) -> Item {
        let key = RecordKey::Slot(Address::repeat_byte(number), B256::with_last_byte(number));
        Item::Record(key, Record::Slot(U256::from(value)))
    }

    fn mixed_items() -> Vec<Item> {
        let item = |number: u8| {
            let address = Address::repeat_byte(number);
            let amount = U256::ONE << number;
            match number % 5 {
                0 => Item::Account(address, Account::funded(amount)),
                1 => {
                    let reward = Record::Reward(Reward { recipient: address, amount });
                    Item::Record(RecordKey::Reward(Height(number.into())), reward)
                }
                _ => slot(number, number.into()),
            }
        };
        (0..100).map(item).chain([Item::System(System::default())]).collect()
    }

    #[test]
    fn batches_give_the_same_keys_and_leaves_as_single_entries() {
        let items = mixed_items();
        let names: Vec<_> = items.iter().map(Item::name).collect();
        assert_eq!(keys_of(&names), names.iter().map(Name::key).collect::<Vec<_>>());
        let expected: Vec<_> = items.iter().filter_map(Item::leaf).collect();
        assert_eq!(leaves_of(&items), Some(expected));
    }

    #[test]
    fn a_batch_with_an_impossible_entry_has_no_leaves() {
        let slot_under_a_reward_key = Item::Record(RecordKey::Reward(Height(1)), Record::Slot(U256::ONE));
        for impossible in
            [slot(1, 0), Item::Account(Address::ZERO, Account::default()), slot_under_a_reward_key]
        {
            assert_eq!(impossible.leaf(), None);
            assert_eq!(leaves_of(&[mixed_items(), vec![impossible]].concat()), None);
        }
    }
}
