//! Writes a new checkpoint (version) of the stored state, and garbage-collects old pages along the way.

use std::sync::atomic::Ordering;

use synod_types::{B256, Commitment, Header, mutant};

use super::branch::{self, LINK_BYTES, Link};
use super::bucket::{Bucket, BucketSize, Entry, fit_in_one_bucket, halves, merged};
use super::cache::Key;
use super::edits::{Edit, Edits};
use super::pack::{self, FIRST_PACK, PACK_BYTES, Packs};
use super::{FORMAT, Manifest, Version, Versions, code, take_while};
use crate::state::item::Item;
use crate::store::{StoreError, Write};
use crate::trie::piece::Prefix;

/// The approximate size of each batch of writes to the database, in bytes.
const BATCH_BYTES: usize = if cfg!(test) { 2 * 1024 } else { 32 * 1024 };

impl Versions {
    /// Starts a new checkpoint based on the newest checkpoint. Only one update may be in progress at a time.
    pub(crate) fn begin_update(&self) -> Update<'_> {
        let mut update = self.begin_update_from_empty();
        if let Some(Version { manifest, .. }) = self.newest().as_deref() {
            update.top = manifest.top;
            update.leaves = manifest.leaves;
            update.bytes = manifest.bytes;
        }
        update
    }

    /// Starts a new checkpoint from an empty state. Garbage collection eventually deletes the previous
    /// checkpoint's pages.
    pub(crate) fn begin_update_from_empty(&self) -> Update<'_> {
        Update {
            versions: self,
            top: Link::default(),
            leaves: 0,
            bytes: 0,
            packs: self.newest().map_or_default(|newest| newest.manifest.packs),
            open_pack: Vec::new(),
            batch: Vec::new(),
            batch_bytes: 0,
            replaced: Vec::new(),
        }
    }
}

/// A checkpoint of the state that is being written. Dropping the update leaves the current checkpoint
/// unchanged.
pub(crate) struct Update<'a> {
    versions: &'a Versions,
    top: Link,
    leaves: u64,
    bytes: u64,
    packs: Packs,
    /// The buffer that collects new state tree pages until they are written as one database value (a pack),
    /// under the number `packs.next`.
    open_pack: Vec<u8>,
    batch: Vec<Write>,
    batch_bytes: usize,
    replaced: Vec<Key>,
}

/// A state tree page from an old database value (pack) that garbage collection is about to delete. The page
/// is copied to a new pack if the tree still references it.
struct Cleaned<'a> {
    prefix: Prefix,
    pack: u64,
    bytes: &'a [u8],
}

impl Update<'_> {
    /// Applies state changes, which must be sorted by tree key, and performs any garbage collection that is
    /// due.
    pub(crate) fn apply(&mut self, changes: &[(B256, Option<Item>)]) -> Result<(), StoreError> {
        self.versions.free_superseded_checkpoints()?;
        let first = self.packs.first;
        let mut cleaned = Vec::new();
        let mut top = Vec::new();
        let oldest = self.take_oldest_packs()?;
        for (pack, bytes) in (first..).zip(&oldest) {
            cleaned.extend(pack::pages(bytes).map(|(prefix, bytes)| Cleaned { prefix, pack, bytes }));
        }
        // Sort the collected pages like the changes, so that one pass over the tree handles both.
        cleaned.sort_by_key(|page| page.prefix.bits);
        let mut edits = Edits::new(&self.versions.store, self.top, changes);
        self.apply_to_subtree(self.top, changes, &cleaned, &mut edits, &mut top)?;
        self.top = top[0];
        self.close_pack()?;
        self.write_batch()
    }

    pub(crate) fn add_code(&mut self, hash: &B256, code: &[u8]) -> Result<(), StoreError> {
        self.bytes += code.len() as u64;
        for (key, value) in code::entries(hash, code) {
            self.put(key, value)?;
        }
        Ok(())
    }

    /// Publishes the update as the newest checkpoint, and flushes the database. Fails if the result does not
    /// match the block's state root.
    pub(crate) fn publish(mut self, header: Header, commitment: Commitment) -> Result<(), StoreError> {
        let Self { versions, top, leaves, bytes, packs, .. } = self;
        if top.hash != commitment.state_root {
            let error = StoreError::Damaged("the accounts do not give their block's root");
            return Err(versions.pages().fail(error));
        }
        self.write_batch()?;
        let manifest = Manifest {
            format: FORMAT,
            genesis: versions.genesis,
            header,
            commitment,
            top,
            leaves,
            bytes,
            generation: versions.newest().map_or(0, |newest| newest.manifest.generation),
            packs,
        };
        if mutant!("sto-2-head-apart")
            && let Some(before) = versions.newest()
        {
            versions.pages().write(vec![(pack::key(before.manifest.top.pack), None)])?;
        }
        versions.install(manifest, self.replaced)?;
        versions.free_superseded_checkpoints()?;
        versions.pages().flush()
    }

    /// Selects the oldest packs (stored groups of state tree pages) for garbage collection, and returns their
    /// contents. The new checkpoint no longer includes these packs, so the caller must copy their live pages.
    fn take_oldest_packs(&mut self) -> Result<Vec<Vec<u8>>, StoreError> {
        let goal = self.packs.gc_target_bytes(self.bytes);
        let store = &self.versions.store;
        let mut oldest = Vec::new();
        while self.packs.bytes > goal {
            let pack =
                store.pages.page(&pack::key(self.packs.first))?.ok_or_else(|| store.report_damaged_page())?;
            let bytes = pack::pages(&pack).map(|(_, page)| page.len() as u64).sum();
            self.packs.bytes = self.packs.bytes.saturating_sub(bytes);
            self.packs.first += 1;
            oldest.push(pack);
        }
        self.packs.replaced_bytes = 0;
        Ok(oldest)
    }

    /// Recursively applies `changes` to the subtree at `link`, and appends the links that replace `link` to
    /// `links`. `cleaned` lists the pages whose storage is being garbage-collected; those that the subtree
    /// still uses are rewritten to a new location.
    fn apply_to_subtree(
        &mut self,
        link: Link,
        mut changes: &[(B256, Option<Item>)],
        mut cleaned: &[Cleaned<'_>],
        edits: &mut Edits<'_>,
        links: &mut Vec<Link>,
    ) -> Result<(), StoreError> {
        let is_changed = !changes.is_empty();
        let must_move = (FIRST_PACK..self.packs.first).contains(&link.pack);
        if !is_changed && (cleaned.is_empty() || !link.is_branch) {
            links.push(if must_move { self.move_bucket(link, cleaned)? } else { link });
            return Ok(());
        }
        if !link.is_branch {
            let Edit { old, new } = edits.next_bucket()?;
            self.mark_bucket_obsolete(&link, old.size());
            match new {
                Some((new, size, hash)) => links.push(self.write_bucket(link.prefix, &new, size, hash)?),
                None => self.write_entries(link.prefix, &merged(old.entries(), changes), links)?,
            }
            return Ok(());
        }
        let children = self.versions.store.children(&link, link.prefix)?;
        let mut below = Vec::with_capacity(children.len());
        for child in &children {
            let changes = take_while(&mut changes, |(key, _)| child.prefix.covers(key));
            let cleaned = take_while(&mut cleaned, |page| child.prefix.covers(&page.prefix.bits));
            self.apply_to_subtree(*child, changes, cleaned, edits, &mut below)?;
        }
        if !must_move && below == children {
            links.push(link);
            return Ok(());
        }
        self.mark_page_obsolete(&link, children.len() * LINK_BYTES);
        links.push(self.write_branch(link.prefix, &below)?);
        Ok(())
    }

    /// Copies a live leaf page to new storage during garbage collection, and returns its new link. The page
    /// is not decoded; its hash is verified when it is next read.
    fn move_bucket(&mut self, link: Link, cleaned: &[Cleaned<'_>]) -> Result<Link, StoreError> {
        let page = cleaned.iter().find(|page| page.pack == link.pack && page.prefix == link.prefix);
        let page = page.ok_or_else(|| self.versions.store.report_damaged_page())?;
        self.append(link.prefix, [page.bytes])?;
        self.versions.store.counters.buckets_written.fetch_add(1, Ordering::Relaxed);
        Ok(Link { pack: self.packs.next, ..link })
    }

    /// Records that the page at `link`, of size `bytes`, is obsolete in the new checkpoint.
    fn mark_page_obsolete(&mut self, link: &Link, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes as u64);
        self.packs.replaced_bytes += bytes as u64;
        self.replaced.push(link.into());
    }

    fn mark_bucket_obsolete(&mut self, link: &Link, size: BucketSize) {
        self.mark_page_obsolete(link, size.encoded_bytes);
        self.leaves = self.leaves.saturating_sub(size.leaves as u64);
    }

    /// Writes the entries under `prefix` as one leaf page, or splits them recursively if there are too many.
    fn write_entries(
        &mut self,
        prefix: Prefix,
        entries: &[Entry],
        links: &mut Vec<Link>,
    ) -> Result<(), StoreError> {
        match entries {
            [] => links.push(Link { prefix, ..Link::default() }),
            _ if fit_in_one_bucket(entries) => {
                let bucket = Bucket::of(prefix, entries);
                links.push(self.write_bucket(prefix, &Bucket(&bucket.0), bucket.size(), bucket.hash())?);
            }
            _ => {
                let first = links.len();
                for (half, entries) in halves(prefix, entries) {
                    self.write_entries(half, entries, links)?;
                }
                // Branch pages exist only at byte boundaries. Elsewhere, the new links become part of the
                // enclosing branch.
                if prefix.length.is_multiple_of(8) {
                    let below = links.split_off(first);
                    links.push(self.write_branch(prefix, &below)?);
                }
            }
        }
        Ok(())
    }

    fn write_bucket(
        &mut self,
        prefix: Prefix,
        bucket: &Bucket<&[u8]>,
        size: BucketSize,
        hash: B256,
    ) -> Result<Link, StoreError> {
        self.bytes += self.append(prefix, bucket.encoded())?;
        self.leaves += size.leaves as u64;
        self.versions.store.counters.buckets_written.fetch_add(1, Ordering::Relaxed);
        let link = Link { prefix, is_branch: false, pack: self.packs.next, hash };
        self.versions.store.cache().put(&link, bucket.0);
        Ok(link)
    }

    fn write_branch(&mut self, prefix: Prefix, below: &[Link]) -> Result<Link, StoreError> {
        let page = branch::encode(prefix, below);
        self.bytes += self.append(prefix, [&page[below.len()..]])?;
        let link = Link { prefix, is_branch: true, pack: self.packs.next, hash: branch::root(below) };
        self.versions.store.cache().put(&link, &page);
        Ok(link)
    }

    /// Adds a state tree page to the group of pages (pack) that is written to the database next. Returns the
    /// page's length.
    fn append<'p>(
        &mut self,
        prefix: Prefix,
        parts: impl IntoIterator<Item = &'p [u8]>,
    ) -> Result<u64, StoreError> {
        if self.open_pack.len() >= PACK_BYTES {
            self.close_pack()?;
        }
        let length = pack::append(&mut self.open_pack, prefix, parts);
        self.packs.bytes += length;
        Ok(length)
    }

    fn close_pack(&mut self) -> Result<(), StoreError> {
        if !self.open_pack.is_empty() {
            self.put(pack::key(self.packs.next), self.open_pack.clone())?;
            self.open_pack.clear();
            self.packs.next += 1;
        }
        Ok(())
    }

    fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<(), StoreError> {
        self.batch_bytes += value.len();
        self.batch.push((key, Some(value)));
        if self.batch_bytes < BATCH_BYTES { Ok(()) } else { self.write_batch() }
    }

    fn write_batch(&mut self) -> Result<(), StoreError> {
        self.batch_bytes = 0;
        if self.batch.is_empty() {
            return Ok(());
        }
        self.versions.store.pages.write(std::mem::take(&mut self.batch))
    }
}
