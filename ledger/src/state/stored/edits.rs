//! Applies a checkpoint's changes to the buckets that they touch, in key order.
//!
//! The buckets are edited in batches, so that their hashes fill the hashing lanes. A batch may span several
//! branches, because the lowest branches of a large state have only a few buckets each.

use synod_types::B256;

use super::branch::Link;
use super::bucket::{BUCKET_LEAVES, Bucket, BucketSize, Buckets, ItemChange};
use super::{Store, take_while};
use crate::store::StoreError;

/// The number of buckets that are edited together. A batch fits into the CPU's cache.
const BUCKETS_PER_BATCH: usize = if cfg!(test) { 3 } else { 64 };

/// A changed bucket.
pub(super) struct Edit<'a> {
    pub(super) old: Bucket<&'a [u8]>,
    /// The bucket after its changes, with its size and hash. `None` means that the caller must rebuild the bucket,
    /// because it becomes empty or may have to be split.
    pub(super) new: Option<(Bucket<&'a [u8]>, BucketSize, B256)>,
}

/// The changed buckets of one tree, in key order.
pub(super) struct Edits<'a> {
    store: &'a Store,
    top: Link,
    /// The branch above the last bucket that was found. The next bucket is usually under the same branch.
    last_branch: Link,
    /// The changes that no batch has covered yet.
    changes: &'a [ItemChange],
    /// The changes to each bucket of the current batch, or none if the bucket is not worth editing.
    batch: Vec<&'a [ItemChange]>,
    old: Buckets,
    new: Buckets,
    new_hashes: Vec<B256>,
    /// The index in `batch` of the next bucket to return.
    next: usize,
}

impl<'a> Edits<'a> {
    /// Prepares to apply the sorted `changes` to the tree under `top`.
    pub(super) fn new(store: &'a Store, top: Link, changes: &'a [ItemChange]) -> Self {
        Self {
            store,
            top,
            last_branch: top,
            changes,
            batch: Vec::new(),
            old: Buckets::default(),
            new: Buckets::default(),
            new_hashes: Vec::new(),
            next: 0,
        }
    }

    /// Returns the next changed bucket.
    ///
    /// # Panics
    /// Panics if every changed bucket has been returned.
    pub(super) fn next_bucket(&mut self) -> Result<Edit<'_>, StoreError> {
        if self.next == self.batch.len() {
            self.edit_batch()?;
        }
        let index = self.next;
        self.next += 1;

        let old = self.old.get(index).expect("the caller visits each changed bucket once");
        let new = self.new.get(index).filter(|_| !self.batch[index].is_empty()).and_then(|new| {
            let size = new.size();
            size.is_valid().then_some((new, size, self.new_hashes[index]))
        });
        Ok(Edit { old, new })
    }

    fn edit_batch(&mut self) -> Result<(), StoreError> {
        self.batch.clear();
        self.old.clear();
        self.next = 0;
        while self.batch.len() < BUCKETS_PER_BATCH
            && let Some((key, _)) = self.changes.first()
        {
            let link = self.find_bucket(*key)?;
            let changes = take_while(&mut self.changes, |(key, _)| link.prefix.covers(key));
            // With more changes, the bucket is probably split, so editing it would be wasted work.
            self.batch.push(if changes.len() <= BUCKET_LEAVES { changes } else { &[] });
            self.store.read_bucket(&link, |bucket| self.old.push(&bucket))?;
        }
        self.old.apply_changes(&self.batch, &mut self.new);
        self.new_hashes = self.new.hashes();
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
