//! Applies a checkpoint's changes to the buckets that they touch, in key order.
//!
//! The buckets are edited in batches, so that their hashes fill the hashing lanes. A batch may span several
//! branches, because the lowest branches of a large state have only a few buckets each.

use std::collections::VecDeque;

use synod_types::B256;

use super::branch::Link;
use super::bucket::{BUCKET_LEAVES, Bucket, ItemChange};
use super::{Store, take_while};
use crate::store::StoreError;

/// The number of buckets that are edited together. A batch fits into the CPU's cache.
const BUCKETS_PER_BATCH: usize = if cfg!(test) { 3 } else { 64 };

/// A changed bucket.
pub(super) struct Edit {
    pub(super) old: Bucket,
    /// The bucket after its changes, with its hash. `None` means that the caller must rebuild the bucket, because
    /// it becomes empty or may have to be split.
    pub(super) new: Option<(Bucket, B256)>,
}

/// The changed buckets of one tree, in key order.
pub(super) struct Edits<'a> {
    store: &'a Store,
    top: Link,
    /// The branch above the last bucket that was found. The next bucket is usually under the same branch.
    last_branch: Link,
    /// The changes that no batch has covered yet.
    changes: &'a [ItemChange],
    batch: VecDeque<Edit>,
}

impl<'a> Edits<'a> {
    /// Prepares to apply the sorted `changes` to the tree under `top`.
    pub(super) fn new(store: &'a Store, top: Link, changes: &'a [ItemChange]) -> Self {
        Self { store, top, last_branch: top, changes, batch: VecDeque::new() }
    }

    /// Returns the next changed bucket.
    ///
    /// # Panics
    /// Panics if every changed bucket has been returned.
    pub(super) fn next_bucket(&mut self) -> Result<Edit, StoreError> {
        if self.batch.is_empty() {
            self.edit_batch()?;
        }
        Ok(self.batch.pop_front().expect("the caller visits each changed bucket once"))
    }

    fn edit_batch(&mut self) -> Result<(), StoreError> {
        let mut buckets = Vec::with_capacity(BUCKETS_PER_BATCH);
        while buckets.len() < BUCKETS_PER_BATCH
            && let Some((key, _)) = self.changes.first()
        {
            let link = self.find_bucket(*key)?;
            let changes = take_while(&mut self.changes, |(key, _)| link.prefix.covers(key));
            // With more changes, the bucket is probably split, so editing it would be wasted work.
            let changes_to_edit = if changes.len() <= BUCKET_LEAVES { changes } else { &[] };
            buckets.push((self.store.bucket(&link)?, changes_to_edit));
        }
        let edited = Bucket::apply_changes_to_each(&buckets).unwrap_or_default();
        let hashes = Bucket::hash_each(&edited);
        let mut results = edited.into_iter().zip(hashes);
        for (old, changes) in buckets {
            let new = results.next().filter(|(new, _)| !changes.is_empty() && new.has_valid_size());
            self.batch.push_back(Edit { old, new });
        }
        Ok(())
    }

    /// Returns the bucket whose key range contains `key`.
    fn find_bucket(&mut self, key: B256) -> Result<Link, StoreError> {
        let mut link = if self.last_branch.prefix.covers(&key) { self.last_branch } else { self.top };
        while link.is_branch {
            self.last_branch = link;
            link = self.store.child(&link, key)?;
        }
        Ok(link)
    }
}
