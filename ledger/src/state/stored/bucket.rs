//! Encodes buckets, the leaf pages of the stored state tree.
//!
//! On disk, a bucket is a sequence of encoded entries in key order. In memory, the entries are divided into
//! small groups with cached hashes, so changing one leaf rehashes only the leaves of its group.

use std::ops::Range;

use synod_types::B256;

use super::{pack, take_while};
use crate::compact::Input;
use crate::state::item::{Item, Name, leaves_of};
use crate::trie::forest::{Forest, root_of};
use crate::trie::piece::{Piece, Prefix};
use crate::trie::{Leaf, trie_sort_key};

/// The maximum number of entries in a leaf page (bucket) of the state tree; a larger page is split. Tests use
/// a lower limit, so that even a small state produces a deep tree.
pub(super) const BUCKET_LEAVES: usize = if cfg!(test) { 4 } else { 32 };
/// The maximum size of a bucket on disk, which 32 plain accounts stay below. A change rewrites its whole bucket, and
/// a storage slot takes twice the space of an account. Buckets that an earlier release wrote may be larger.
pub(super) const BUCKET_BYTES: usize = if cfg!(test) { 256 } else { 1_152 };
pub(super) const GROUP_LEAVES: usize = if cfg!(test) { 2 } else { 4 };
/// A number of groups that few buckets exceed, used to preallocate buffers.
pub(super) const USUAL_GROUPS: usize = 12;
const CHECKED: &str = "a bucket in memory was checked or written here";

/// A state entry together with its tree leaf (hashed key and value hash).
pub(super) type Entry = (Leaf, Item);
/// A tree key with its new entry, or with `None` to remove the entry.
pub(super) type ItemChange = (B256, Option<Item>);

/// The in-memory form of a leaf page of the stored state tree.
///
/// The page's entries are divided by key prefix into small groups. Each group caches its Merkle root, so a
/// change rehashes only one group's entries. The groups are encoded with `pack::append`.
#[derive(Debug)]
pub(super) struct Bucket<B = Vec<u8>>(pub(super) B);

#[derive(Clone, Copy)]
pub(super) struct BucketSize {
    pub(super) leaves: usize,
    /// The bucket's size on disk.
    pub(super) encoded_bytes: usize,
}

impl BucketSize {
    /// Returns true if the bucket has entries, and need not be split.
    pub(super) fn is_valid(self) -> bool {
        (1..=BUCKET_LEAVES).contains(&self.leaves) && self.encoded_bytes <= BUCKET_BYTES
    }
}

struct Group<'a> {
    prefix: Prefix,
    /// The Merkle root of the state entries in this group, or zero if the group is empty.
    hash: B256,
    leaves: u8,
    items: &'a [u8],
}

impl<'a> Group<'a> {
    fn items(&self) -> impl Iterator<Item = Item> + use<'a> {
        let mut input = Input(self.items);
        std::iter::from_fn(move || Item::read(&mut input))
    }

    fn piece(&self) -> Option<Piece> {
        (self.leaves > 0).then_some(Piece::Cold(self.prefix, self.hash))
    }

    /// Appends the group to a bucket's `bytes`, and returns the offset of its hash.
    fn append_to(&self, bytes: &mut Vec<u8>) -> usize {
        let length = pack::append(bytes, self.prefix, [self.hash.as_slice(), &[self.leaves], self.items]);
        bytes.len() - length as usize
    }
}

/// Several buckets in one buffer. With an allocation for each bucket, the allocator would take a seventh of a
/// checkpoint's time.
#[derive(Default)]
pub(super) struct Buckets {
    bytes: Vec<u8>,
    ranges: Vec<Range<usize>>,
}

impl Bucket {
    pub(super) fn of(prefix: Prefix, entries: &[Entry]) -> Self {
        let mut buckets = Buckets { bytes: Vec::with_capacity(64 * entries.len()), ranges: Vec::new() };
        let mut builder = Builder::new(&mut buckets, entries.len());
        builder.add_entries(prefix, entries);
        builder.finish();
        Self(buckets.bytes)
    }
}

impl Buckets {
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.ranges.clear();
    }

    pub(super) fn push(&mut self, bucket: &Bucket<&[u8]>) {
        self.bytes.extend_from_slice(bucket.0);
        self.end_bucket();
    }

    pub(super) fn get(&self, index: usize) -> Option<Bucket<&[u8]>> {
        Some(Bucket(&self.bytes[self.ranges.get(index)?.clone()]))
    }

    /// Replaces the content of `edited` with these buckets, each with its sorted changes applied. The buckets are hashed
    /// together. The caller must split a result that is too large.
    ///
    /// `edited` stays empty if a new value cannot occur in a valid state.
    pub(super) fn apply_changes(&self, changes: &[&[ItemChange]], edited: &mut Self) {
        edited.clear();
        let buckets: Vec<_> = self.iter().zip(changes).collect();

        // Collect the old and then the new entries of each changed group.
        let mut items = Vec::with_capacity(buckets.len() * (GROUP_LEAVES + 1));
        for (bucket, changes) in &buckets {
            for (group, changes) in
                bucket.groups_with_changes(changes).filter(|(_, changes)| !changes.is_empty())
            {
                items.extend(group.items());
                items.extend(changes.iter().filter_map(|(_, item)| item.clone()));
            }
        }
        let Some(leaves) = leaves_of(&items) else { return };
        let mut hashed = leaves.into_iter().zip(items);

        let mut builder = Builder::new(edited, hashed.len());
        let mut entries = Vec::new();
        for (bucket, changes) in &buckets {
            for (group, changes) in bucket.groups_with_changes(changes) {
                if changes.is_empty() {
                    group.append_to(&mut builder.buckets.bytes);
                    continue;
                }
                entries.clear();
                entries.extend(hashed.by_ref().take(usize::from(group.leaves)));
                entries.retain(|(leaf, _)| changes.iter().all(|(key, _)| *key != leaf.key));
                let new_count = changes.iter().filter(|(_, item)| item.is_some()).count();
                entries.extend(hashed.by_ref().take(new_count));
                entries.sort_unstable_by_key(|(leaf, _)| trie_sort_key(&leaf.key));
                builder.add_entries(group.prefix, &entries);
            }
            builder.buckets.end_bucket();
        }
        builder.finish();
    }

    /// Returns the [`Bucket::hash`] of each bucket, computed together.
    pub(super) fn hashes(&self) -> Vec<B256> {
        let mut forest = Forest::with_capacity(self.ranges.len() * USUAL_GROUPS);
        let mut pieces = Vec::with_capacity(USUAL_GROUPS);
        let mut roots = Vec::with_capacity(self.ranges.len());
        for bucket in self.iter() {
            pieces.clear();
            pieces.extend(bucket.pieces());
            roots.push(forest.add(&pieces));
        }
        let forest = forest.hashed();
        roots.into_iter().map(|root| root.map_or(B256::ZERO, |root| forest.hash(root))).collect()
    }

    fn iter(&self) -> impl Iterator<Item = Bucket<&[u8]>> {
        self.ranges.iter().map(|range| Bucket(&self.bytes[range.clone()]))
    }

    /// Makes a bucket of the bytes that were added since the last one.
    fn end_bucket(&mut self) {
        let start = self.ranges.last().map_or(0, |last| last.end);
        self.ranges.push(start..self.bytes.len());
    }
}

impl<B: AsRef<[u8]>> Bucket<B> {
    pub(super) fn size(&self) -> BucketSize {
        let mut size = BucketSize { leaves: 0, encoded_bytes: 0 };
        for group in self.groups() {
            size.leaves += usize::from(group.leaves);
            size.encoded_bytes += group.items.len();
        }
        size
    }

    pub(super) fn items(&self) -> impl Iterator<Item = Item> {
        self.groups().flat_map(|group| group.items())
    }

    pub(super) fn entries(&self) -> Vec<Entry> {
        decode(Prefix::default(), &self.encoded().collect::<Vec<_>>().concat()).expect(CHECKED)
    }

    /// Returns the Merkle root of the bucket's leaves, or zero if the bucket is empty.
    pub(super) fn hash(&self) -> B256 {
        root_of(&self.pieces().collect::<Vec<_>>()).unwrap_or_default()
    }

    /// Returns the bucket's on-disk encoding, as slices to be concatenated.
    pub(super) fn encoded(&self) -> impl Iterator<Item = &[u8]> {
        self.groups().map(|group| group.items)
    }

    /// Looks up a state entry in this leaf page. `name` is the entry's unhashed key, and `key` is its hashed
    /// key in the state tree.
    pub(super) fn item(&self, name: &Name, key: &B256) -> Option<Item> {
        self.groups().find(|group| group.prefix.covers(key))?.items().find(|item| item.name() == *name)
    }

    /// Reads the part of this leaf page under `prefix`, for loading into the in-memory state tree. The few
    /// entries stored together with `key` are appended to `items`, and the other groups to `hashes`.
    pub(super) fn read_subtree(
        &self,
        prefix: Prefix,
        key: &B256,
        hashes: &mut Vec<Piece>,
        items: &mut Vec<Item>,
    ) {
        for group in self.groups() {
            let has_all = group.prefix.length <= prefix.length && group.prefix.covers(&prefix.bits);
            if has_all || group.prefix.covers(key) {
                items.extend(group.items());
            } else if prefix.covers(&group.prefix.bits) {
                hashes.extend(group.piece());
            }
        }
    }

    fn pieces(&self) -> impl Iterator<Item = Piece> {
        self.groups().filter_map(|group| group.piece())
    }

    /// Iterates over the groups, each with its part of the sorted `changes`.
    fn groups_with_changes<'a>(
        &'a self,
        mut changes: &'a [ItemChange],
    ) -> impl Iterator<Item = (Group<'a>, &'a [ItemChange])> {
        self.groups().map(move |group| {
            let own = take_while(&mut changes, |(key, _)| group.prefix.covers(key));
            (group, own)
        })
    }

    fn groups(&self) -> impl Iterator<Item = Group<'_>> {
        pack::pages(self.0.as_ref()).map(|(prefix, bytes)| {
            let mut input = Input(bytes);
            let (hash, leaves) = input.array().zip(input.byte()).expect(CHECKED);
            Group { prefix, hash: hash.into(), leaves, items: input.0 }
        })
    }
}

/// Builds buckets, and computes the hashes of all their new groups together at the end.
struct Builder<'a> {
    buckets: &'a mut Buckets,
    forest: Forest,
    /// The offset in the buckets' buffer at which the hash of a forest's node belongs, with that node.
    missing_hashes: Vec<(usize, usize)>,
    /// Buffers for the group that is being added.
    items: Vec<u8>,
    pieces: Vec<Piece>,
}

impl<'a> Builder<'a> {
    /// Creates a builder that appends to `buckets`, with space for this many new entries.
    fn new(buckets: &'a mut Buckets, entries: usize) -> Self {
        Self {
            buckets,
            forest: Forest::with_capacity(entries),
            missing_hashes: Vec::with_capacity(entries),
            items: Vec::with_capacity(64 * GROUP_LEAVES),
            pieces: Vec::with_capacity(GROUP_LEAVES),
        }
    }

    /// Divides the `entries` under `prefix` into groups, and appends these to the current bucket.
    fn add_entries(&mut self, prefix: Prefix, entries: &[Entry]) {
        if entries.len() > GROUP_LEAVES {
            for (half, entries) in halves(prefix, entries) {
                self.add_entries(half, entries);
            }
            return;
        }
        self.items.clear();
        entries.iter().for_each(|(_, item)| item.write(&mut self.items));
        let group = Group { prefix, hash: B256::ZERO, leaves: entries.len() as u8, items: &self.items };
        let offset = group.append_to(&mut self.buckets.bytes);

        self.pieces.clear();
        self.pieces.extend(pieces_of(entries));
        if let Some(node) = self.forest.add(&self.pieces) {
            self.missing_hashes.push((offset, node));
        }
    }

    fn finish(self) {
        let forest = self.forest.hashed();
        for (offset, node) in self.missing_hashes {
            self.buckets.bytes[offset..][..B256::len_bytes()].copy_from_slice(forest.hash(node).as_slice());
        }
    }
}

/// Decodes a bucket's entries, and checks that their keys are sorted and start with `prefix`. The caller must
/// verify the bucket's hash.
pub(super) fn decode(prefix: Prefix, bytes: &[u8]) -> Option<Vec<Entry>> {
    let mut input = Input(bytes);
    let mut items = Vec::with_capacity(bytes.len() / 32);
    while !input.is_empty() {
        items.push(Item::read(&mut input)?);
    }
    let leaves = leaves_of(&items)?;
    let is_sorted = leaves.is_sorted_by(|left, right| left.key < right.key);
    if !is_sorted || !leaves.iter().all(|leaf| prefix.covers(&leaf.key)) {
        return None;
    }
    Some(leaves.into_iter().zip(items).collect())
}

/// Returns true if `entries` fit into one bucket. A single entry always fits.
pub(super) fn fit_in_one_bucket(entries: &[Entry]) -> bool {
    if entries.len() > BUCKET_LEAVES {
        return false;
    }
    let mut bytes = Vec::with_capacity(2 * BUCKET_BYTES);
    entries.iter().for_each(|(_, item)| item.write(&mut bytes));
    bytes.len() <= BUCKET_BYTES || entries.len() == 1
}

/// Returns the Merkle root of `entries`, or zero if there are none.
pub(super) fn root(entries: &[Entry]) -> B256 {
    root_of(&pieces_of(entries).collect::<Vec<_>>()).unwrap_or_default()
}

fn pieces_of(entries: &[Entry]) -> impl Iterator<Item = Piece> {
    entries.iter().map(|(leaf, _)| Piece::Leaf(*leaf))
}

/// Splits sorted entries in two by the first key bit after `prefix`.
pub(super) fn halves(prefix: Prefix, entries: &[Entry]) -> [(Prefix, &[Entry]); 2] {
    let [left, right] = prefix.halves();
    let (lower, upper) = entries.split_at(entries.partition_point(|(leaf, _)| left.covers(&leaf.key)));
    [(left, lower), (right, upper)]
}

/// Applies the sorted `changes` to `entries`, and returns the result in key order.
pub(super) fn merged(mut entries: Vec<Entry>, changes: &[ItemChange]) -> Vec<Entry> {
    entries.retain(|(leaf, _)| changes.binary_search_by_key(&leaf.key, |(key, _)| *key).is_err());
    entries.extend(changes.iter().filter_map(|(key, item)| {
        let item = item.clone()?;
        Some((Leaf { key: *key, value: item.value_hash()? }, item))
    }));
    entries.sort_by_key(|(leaf, _)| leaf.key);
    entries
}
