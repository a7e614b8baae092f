//! Encodes buckets, the leaf pages of the stored state tree.
//!
//! On disk, a bucket is a sequence of encoded entries in key order. In memory, the entries are divided into
//! small groups with cached hashes, so changing one leaf rehashes only the leaves of its group.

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
}

impl Bucket {
    pub(super) fn of(prefix: Prefix, entries: &[Entry]) -> Self {
        let mut builder = Builder::new(1, entries.len());
        builder.begin_bucket(64 * entries.len());
        builder.add_entries(prefix, entries);
        builder.finish().remove(0)
    }

    /// Returns a copy of each leaf page with its sorted changes applied, or `None` if a new value cannot occur
    /// in a valid state. The pages are hashed together. The caller must split a result that is too large.
    pub(super) fn apply_changes_to_each(buckets: &[(Self, &[ItemChange])]) -> Option<Vec<Self>> {
        // Collect the old and then the new entries of each changed group.
        let mut items = Vec::with_capacity(buckets.len() * (GROUP_LEAVES + 1));
        for (bucket, changes) in buckets {
            for (group, changes) in
                bucket.groups_with_changes(changes).filter(|(_, changes)| !changes.is_empty())
            {
                items.extend(group.items());
                items.extend(changes.iter().filter_map(|(_, item)| item.clone()));
            }
        }
        let mut hashed = leaves_of(&items)?.into_iter().zip(items);
        let mut builder = Builder::new(buckets.len(), hashed.len());
        let mut entries = Vec::new();
        for (bucket, changes) in buckets {
            builder.begin_bucket(bucket.0.len() + 128);
            for (group, changes) in bucket.groups_with_changes(changes) {
                if changes.is_empty() {
                    builder.add_group(&group);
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
        }
        Some(builder.finish())
    }

    /// Returns the [`Bucket::hash`] of each bucket, computed together.
    pub(super) fn hash_each(buckets: &[Self]) -> Vec<B256> {
        let mut forest = Forest::with_capacity(buckets.len() * USUAL_GROUPS);
        let roots: Vec<_> = buckets.iter().map(|bucket| forest.add(&bucket.pieces())).collect();
        let forest = forest.hashed();
        roots.into_iter().map(|root| root.map_or(B256::ZERO, |root| forest.hash(root))).collect()
    }
}

impl<B: AsRef<[u8]>> Bucket<B> {
    pub(super) fn leaf_count(&self) -> usize {
        self.groups().map(|group| usize::from(group.leaves)).sum()
    }

    /// Returns the bucket's size on disk.
    pub(super) fn encoded_bytes(&self) -> usize {
        self.groups().map(|group| group.items.len()).sum()
    }

    /// Returns true if the bucket has entries, and need not be split.
    pub(super) fn has_valid_size(&self) -> bool {
        (1..=BUCKET_LEAVES).contains(&self.leaf_count()) && self.encoded_bytes() <= BUCKET_BYTES
    }

    pub(super) fn items(&self) -> impl Iterator<Item = Item> {
        self.groups().flat_map(|group| group.items())
    }

    pub(super) fn entries(&self) -> Vec<Entry> {
        decode(Prefix::default(), &self.encoded().concat()).expect(CHECKED)
    }

    /// Returns the Merkle root of the bucket's leaves, or zero if the bucket is empty.
    pub(super) fn hash(&self) -> B256 {
        root_of(&self.pieces()).unwrap_or_default()
    }

    /// Returns the bucket's on-disk encoding, as slices to be concatenated.
    pub(super) fn encoded(&self) -> Vec<&[u8]> {
        let mut parts = Vec::with_capacity(USUAL_GROUPS);
        parts.extend(self.groups().map(|group| group.items));
        parts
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

    fn pieces(&self) -> Vec<Piece> {
        let mut pieces = Vec::with_capacity(USUAL_GROUPS);
        pieces.extend(self.groups().filter_map(|group| group.piece()));
        pieces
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
struct Builder {
    buckets: Vec<Bucket>,
    forest: Forest,
    missing_hashes: Vec<MissingHash>,
}

/// The location in a bucket at which the hash of a forest's node belongs.
struct MissingHash {
    bucket: usize,
    offset: usize,
    node: usize,
}

impl Builder {
    /// Creates a builder with space for this many buckets and new entries.
    fn new(buckets: usize, entries: usize) -> Self {
        Self {
            buckets: Vec::with_capacity(buckets),
            forest: Forest::with_capacity(entries),
            missing_hashes: Vec::with_capacity(entries),
        }
    }

    fn begin_bucket(&mut self, capacity_bytes: usize) {
        self.buckets.push(Bucket(Vec::with_capacity(capacity_bytes)));
    }

    /// Divides the `entries` under `prefix` into groups, and appends these to the current bucket.
    fn add_entries(&mut self, prefix: Prefix, entries: &[Entry]) {
        if entries.len() > GROUP_LEAVES {
            for (half, entries) in halves(prefix, entries) {
                self.add_entries(half, entries);
            }
            return;
        }
        let mut items = Vec::with_capacity(64 * GROUP_LEAVES);
        entries.iter().for_each(|(_, item)| item.write(&mut items));
        let offset =
            self.add_group(&Group { prefix, hash: B256::ZERO, leaves: entries.len() as u8, items: &items });
        if let Some(node) = self.forest.add(&pieces_of(entries)) {
            self.missing_hashes.push(MissingHash { bucket: self.buckets.len() - 1, offset, node });
        }
    }

    /// Appends `group` to the current bucket, and returns the offset of its hash.
    fn add_group(&mut self, group: &Group<'_>) -> usize {
        let Bucket(bytes) = self.buckets.last_mut().expect("a bucket was begun");
        let length =
            pack::append(bytes, group.prefix, &[group.hash.as_slice(), &[group.leaves], group.items]);
        bytes.len() - length as usize
    }

    fn finish(mut self) -> Vec<Bucket> {
        let forest = self.forest.hashed();
        for MissingHash { bucket, offset, node } in self.missing_hashes {
            self.buckets[bucket].0[offset..][..B256::len_bytes()]
                .copy_from_slice(forest.hash(node).as_slice());
        }
        self.buckets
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
    root_of(&pieces_of(entries)).unwrap_or_default()
}

fn pieces_of(entries: &[Entry]) -> Vec<Piece> {
    entries.iter().map(|(leaf, _)| Piece::Leaf(*leaf)).collect()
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
