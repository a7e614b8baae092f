//! Encodes buckets, the leaf pages of the stored state tree.
//!
//! On disk, a bucket is a sequence of encoded entries in key order. In memory, the entries are divided into
//! small groups with cached hashes, so changing one leaf rehashes only the leaves of its group.

use synod_types::B256;

use super::{pack, take_while};
use crate::compact::Input;
use crate::state::item::{Item, Name};
use crate::trie::Leaf;
use crate::trie::cold::{Piece, Prefix, root_of};

/// The maximum number of entries in a leaf page (bucket) of the state tree; a larger page is split. Tests use
/// a lower limit, so that even a small state produces a deep tree.
pub(super) const BUCKET_LEAVES: usize = if cfg!(test) { 4 } else { 32 };
const GROUP_LEAVES: usize = if cfg!(test) { 2 } else { 4 };
const CHECKED: &str = "a bucket in memory was checked or written here";

/// A state entry together with its tree leaf (hashed key and value hash).
pub(super) type Entry = (Leaf, Item);

/// The in-memory form of a leaf page of the stored state tree.
///
/// The page's entries are divided by key prefix into small groups. Each group caches its Merkle root, so a
/// change rehashes only one group's entries. The groups are encoded with `pack::append`.
#[derive(Debug)]
pub(super) struct Bucket(pub(super) Vec<u8>);

struct Group<'a> {
    prefix: Prefix,
    /// The Merkle root of the state entries in this group, or zero if the group is empty.
    hash: B256,
    leaves: u8,
    items: &'a [u8],
}

impl Group<'_> {
    fn entries(&self) -> Vec<Entry> {
        decode(self.prefix, self.items).expect(CHECKED)
    }

    fn piece(&self) -> Option<Piece> {
        (self.leaves > 0).then_some(Piece::Cold(self.prefix, self.hash))
    }
}

impl Bucket {
    pub(super) fn of(prefix: Prefix, entries: &[Entry]) -> Self {
        let mut bucket = Self(Vec::with_capacity(64 * entries.len()));
        bucket.add(prefix, entries);
        bucket
    }

    /// Returns a copy of this leaf page with the sorted `changes` applied. The caller must split the result
    /// if it has more than `BUCKET_LEAVES` entries.
    pub(super) fn changed(&self, mut changes: &[(B256, Option<Item>)]) -> Self {
        let mut bucket = Self(Vec::with_capacity(self.0.len() + 128));
        for group in self.groups() {
            match take_while(&mut changes, |(key, _)| group.prefix.covers(key)) {
                [] => bucket.push(&group),
                changes => bucket.add(group.prefix, &merged(group.entries(), changes)),
            }
        }
        bucket
    }

    pub(super) fn leaves(&self) -> usize {
        self.groups().map(|group| usize::from(group.leaves)).sum()
    }

    pub(super) fn entries(&self) -> Vec<Entry> {
        self.groups().flat_map(|group| group.entries()).collect()
    }

    /// Returns the Merkle root of the bucket's leaves, or zero if the bucket is empty.
    pub(super) fn hash(&self) -> B256 {
        root_of(&self.groups().filter_map(|group| group.piece()).collect::<Vec<_>>()).unwrap_or_default()
    }

    /// Returns the bucket's on-disk encoding, as slices to be concatenated.
    pub(super) fn encoded(&self) -> Vec<&[u8]> {
        self.groups().map(|group| group.items).collect()
    }

    /// Looks up a state entry in this leaf page. `name` is the entry's unhashed key, and `key` is its hashed
    /// key in the state tree.
    pub(super) fn item(&self, name: &Name, key: &B256) -> Option<Item> {
        let mut input = Input(self.groups().find(|group| group.prefix.covers(key))?.items);
        std::iter::from_fn(|| Item::read(&mut input)).find(|item| item.name() == *name)
    }

    /// Returns the part of this leaf page under `prefix`, for loading into the in-memory state tree. The few
    /// entries stored together with `key` are returned as leaves, and the rest only as subtree hashes.
    pub(super) fn below(&self, prefix: Prefix, key: &B256) -> Vec<Piece> {
        let mut pieces = Vec::with_capacity(BUCKET_LEAVES / 2);
        for group in self.groups() {
            let has_all = group.prefix.length <= prefix.length && group.prefix.covers(&prefix.bits);
            if has_all || group.prefix.covers(key) {
                let leaves = group.entries().into_iter().map(|(leaf, _)| leaf);
                pieces.extend(leaves.filter(|leaf| prefix.covers(&leaf.key)).map(Piece::Leaf));
            } else if prefix.covers(&group.prefix.bits) {
                pieces.extend(group.piece());
            }
        }
        pieces
    }

    fn add(&mut self, prefix: Prefix, entries: &[Entry]) {
        if entries.len() > GROUP_LEAVES {
            return halves(prefix, entries).into_iter().for_each(|(half, entries)| self.add(half, entries));
        }
        let mut items = Vec::with_capacity(64 * GROUP_LEAVES);
        entries.iter().for_each(|(_, item)| item.write(&mut items));
        self.push(&Group { prefix, hash: root(entries), leaves: entries.len() as u8, items: &items });
    }

    fn push(&mut self, group: &Group<'_>) {
        pack::append(&mut self.0, group.prefix, &[group.hash.as_slice(), &[group.leaves], group.items]);
    }

    fn groups(&self) -> impl Iterator<Item = Group<'_>> {
        pack::pages(&self.0).map(|(prefix, bytes)| {
            let mut input = Input(bytes);
            let (hash, leaves) = input.array().zip(input.byte()).expect(CHECKED);
            Group { prefix, hash: hash.into(), leaves, items: input.0 }
        })
    }
}

/// Decodes a bucket's entries, and checks that their keys are sorted and start with `prefix`. The caller must
/// verify the bucket's hash.
pub(super) fn decode(prefix: Prefix, bytes: &[u8]) -> Option<Vec<Entry>> {
    let mut input = Input(bytes);
    let mut entries = Vec::<Entry>::with_capacity(bytes.len() / 32);
    while !input.is_empty() {
        let item = Item::read(&mut input)?;
        let leaf = item.leaf().filter(|leaf| prefix.covers(&leaf.key))?;
        if entries.last().is_some_and(|(last, _)| last.key >= leaf.key) {
            return None;
        }
        entries.push((leaf, item));
    }
    Some(entries)
}

/// Returns the Merkle root of `entries`, or zero if there are none.
pub(super) fn root(entries: &[Entry]) -> B256 {
    root_of(&entries.iter().map(|(leaf, _)| Piece::Leaf(*leaf)).collect::<Vec<_>>()).unwrap_or_default()
}

/// Splits sorted entries in two by the first key bit after `prefix`.
pub(super) fn halves(prefix: Prefix, entries: &[Entry]) -> [(Prefix, &[Entry]); 2] {
    let [left, right] = prefix.halves();
    let (lower, upper) = entries.split_at(entries.partition_point(|(leaf, _)| left.covers(&leaf.key)));
    [(left, lower), (right, upper)]
}

/// Applies the sorted `changes` to `entries`, and returns the result in key order.
pub(super) fn merged(mut entries: Vec<Entry>, changes: &[(B256, Option<Item>)]) -> Vec<Entry> {
    entries.retain(|(leaf, _)| changes.binary_search_by_key(&leaf.key, |(key, _)| *key).is_err());
    entries.extend(changes.iter().filter_map(|(key, item)| {
        let item = item.clone()?;
        Some((Leaf { key: *key, value: item.value_hash()? }, item))
    }));
    entries.sort_by_key(|(leaf, _)| leaf.key);
    entries
}
