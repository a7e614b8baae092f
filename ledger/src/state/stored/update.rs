//! Writes the next version of the stored state.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};

use synod_types::{B256, Commitment, Header, codec, mutant};

use super::cache::Cache;
use super::page::{BUCKET_LEAVES, Bucket, Link, Page};
use super::{FORMAT, MANIFEST_KEY, Manifest, Store, Version, code_key};
use crate::state::item::Item;
use crate::store::{Pages, StoreError, Write};
use crate::trie::Leaf;
use crate::trie::cold::Prefix;

/// Pages are written in batches of about this size. Readers wait for one batch at most.
const BATCH_BYTES: usize = if cfg!(test) { 2 * 1024 } else { 256 * 1024 };

/// The newest version, and the pages that only older ones need.
pub(crate) struct Versions {
    store: Arc<Store>,
    genesis: B256,
    newest: RwLock<Option<Arc<Version>>>,
    /// Oldest first.
    replaced: Mutex<VecDeque<Replaced>>,
}

/// A replaced version, with the keys of the pages that the next one lacks.
type Replaced = (Weak<Version>, Vec<Vec<u8>>);

impl Versions {
    pub(crate) fn open(pages: Arc<dyn Pages>, genesis: B256, cache_bytes: usize) -> Result<Self, StoreError> {
        let read = |bytes: Vec<u8>| Manifest::read(&bytes).ok_or(StoreError::Damaged("its manifest"));
        let manifest = pages.page(MANIFEST_KEY)?.map(read).transpose()?;
        if manifest.as_ref().is_some_and(|manifest| manifest.genesis != genesis) {
            return Err(StoreError::Damaged("it belongs to another network"));
        }
        let store = Arc::new(Store { pages, cache: Mutex::new(Cache::new(cache_bytes)) });
        let newest = manifest.map(|manifest| Arc::new(Version { store: Arc::clone(&store), manifest }));
        Ok(Self { store, genesis, newest: RwLock::new(newest), replaced: Mutex::default() })
    }

    pub(crate) fn pages(&self) -> &dyn Pages {
        &*self.store.pages
    }

    pub(crate) fn newest(&self) -> Option<Arc<Version>> {
        self.newest.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Begins the next version as a copy of the newest. There is one update at a time.
    pub(crate) fn update(&self) -> Update<'_> {
        let mut update = self.begin_anew();
        if let Some(Version { manifest, .. }) = self.newest().as_deref() {
            (update.top, update.leaves, update.bytes) = (manifest.top, manifest.leaves, manifest.bytes);
        }
        update
    }

    /// Begins the next version as an empty state. The pages of the newest one stay until the store is copied.
    pub(crate) fn begin_anew(&self) -> Update<'_> {
        Update {
            versions: self,
            top: Link::default(),
            leaves: 0,
            bytes: 0,
            generation: self.newest().map_or(0, |newest| newest.manifest.generation),
            batch: Vec::new(),
            batch_bytes: 0,
            replaced: Vec::new(),
        }
    }

    /// Removes the pages that no reader can reach any more.
    pub(crate) fn sweep(&self) -> Result<(), StoreError> {
        let mut replaced = self.replaced.lock().unwrap_or_else(PoisonError::into_inner);
        while replaced.front().is_some_and(|(version, _)| version.strong_count() == 0) {
            let (_, keys) = replaced.pop_front().expect("there is a first one");
            for keys in keys.chunks(256) {
                self.store.pages.write(keys.iter().map(|key| (key.clone(), None)).collect())?;
            }
        }
        Ok(())
    }
}

/// A version that is being written. If it is dropped, the newest one is unchanged.
pub(crate) struct Update<'a> {
    versions: &'a Versions,
    top: Link,
    leaves: u64,
    bytes: u64,
    generation: u64,
    batch: Vec<Write>,
    batch_bytes: usize,
    replaced: Vec<Vec<u8>>,
}

/// A leaf with its encoded item.
type Entry<'a> = (Leaf, &'a [u8]);

impl Update<'_> {
    /// Applies changes that are sorted by key.
    pub(crate) fn apply(&mut self, changes: &[(B256, Option<Item>)]) -> Result<(), StoreError> {
        self.generation += 1;
        let mut top = Vec::new();
        self.change(self.top, changes, &mut top)?;
        self.top = top[0];
        self.write_batch()
    }

    pub(crate) fn add_code(&mut self, hash: &B256, code: &[u8]) -> Result<(), StoreError> {
        self.put(code_key(hash), code.to_vec())
    }

    /// Makes this the newest version, if it is the state after the block.
    pub(crate) fn publish(mut self, header: Header, commitment: Commitment) -> Result<(), StoreError> {
        let Versions { store, genesis, newest, replaced } = self.versions;
        if self.top.hash != commitment.state_root {
            return Err(store.pages.fail(StoreError::Damaged("the accounts do not give their block's root")));
        }
        self.write_batch()?;
        let Self { top, leaves, bytes, generation, .. } = self;
        let manifest = Manifest {
            format: FORMAT,
            genesis: *genesis,
            header,
            commitment,
            top,
            leaves,
            bytes,
            generation,
        };
        if mutant!("sto-2-head-apart") {
            store.pages.write(self.replaced.iter().map(|key| (key.clone(), None)).collect())?;
        }
        store.pages.write(vec![(MANIFEST_KEY.to_vec(), Some(codec::encode(&manifest)))])?;
        let version = Arc::new(Version { store: Arc::clone(store), manifest });
        let before = newest.write().unwrap_or_else(PoisonError::into_inner).replace(version);
        let before = before.map_or_else(Weak::new, |before| Arc::downgrade(&before));
        replaced.lock().unwrap_or_else(PoisonError::into_inner).push_back((before, self.replaced));
        self.versions.sweep()?;
        store.pages.flush()
    }

    /// Applies the changes below a link, and adds the links that take its place.
    fn change(
        &mut self,
        link: Link,
        mut changes: &[(B256, Option<Item>)],
        links: &mut Vec<Link>,
    ) -> Result<(), StoreError> {
        if changes.is_empty() {
            links.push(link);
            return Ok(());
        }
        let page = self.versions.store.page(&link)?;
        if link.generation > 0 {
            self.versions.store.cache().forget(&link);
            self.bytes = self.bytes.saturating_sub(page.to_bytes(link.prefix).len() as u64);
            self.replaced.push(link.key());
        }
        let children = match &*page {
            Page::Branch(children) => children,
            Page::Bucket(bucket) => return self.change_bucket(link.prefix, bucket, changes, links),
        };
        let mut below = Vec::with_capacity(children.len());
        for child in children {
            let count = changes.iter().take_while(|(key, _)| child.prefix.covers(key)).count();
            self.change(*child, changes.split_off(..count).unwrap_or_default(), &mut below)?;
        }
        self.write(link.prefix, Page::Branch(below), links)
    }

    fn change_bucket(
        &mut self,
        prefix: Prefix,
        bucket: &Bucket,
        changes: &[(B256, Option<Item>)],
        links: &mut Vec<Link>,
    ) -> Result<(), StoreError> {
        let encode = |(key, item): &(B256, Option<Item>)| {
            let (item, mut bytes) = (item.as_ref()?, Vec::with_capacity(64));
            item.write(&mut bytes);
            Some((Leaf { key: *key, value: item.value_hash()? }, bytes))
        };
        let new: Vec<(Leaf, Vec<u8>)> = changes.iter().filter_map(encode).collect();
        let stays =
            |(_, leaf): &(usize, &Leaf)| changes.binary_search_by_key(&leaf.key, |(key, _)| *key).is_err();
        let old =
            bucket.leaves.iter().enumerate().filter(stays).map(|(at, leaf)| (*leaf, bucket.encoded(at)));
        let mut entries: Vec<Entry<'_>> =
            old.chain(new.iter().map(|(leaf, bytes)| (*leaf, &bytes[..]))).collect();
        entries.sort_by_key(|(leaf, _)| leaf.key);
        self.leaves = (self.leaves + entries.len() as u64).saturating_sub(bucket.leaves.len() as u64);
        self.place(prefix, &entries, links)
    }

    /// Writes all leaves with a prefix, as one bucket if they fit.
    fn place(
        &mut self,
        prefix: Prefix,
        entries: &[Entry<'_>],
        links: &mut Vec<Link>,
    ) -> Result<(), StoreError> {
        if entries.is_empty() {
            links.push(Link { prefix, ..Link::default() });
            return Ok(());
        }
        if entries.len() <= BUCKET_LEAVES {
            return self.write(prefix, Page::Bucket(Bucket::of(entries)), links);
        }
        let ([left, right], mut below) = (prefix.halves(), Vec::new());
        let middle = entries.partition_point(|(leaf, _)| leaf.key < right.bits);
        self.place(left, &entries[..middle], &mut below)?;
        self.place(right, &entries[middle..], &mut below)?;
        if prefix.length.is_multiple_of(8) {
            return self.write(prefix, Page::Branch(below), links);
        }
        links.append(&mut below);
        Ok(())
    }

    fn write(&mut self, prefix: Prefix, page: Page, links: &mut Vec<Link>) -> Result<(), StoreError> {
        let is_branch = matches!(page, Page::Branch(_));
        let link = Link { prefix, is_branch, generation: self.generation, hash: page.hash() };
        links.push(link);
        self.put(link.key(), page.to_bytes(prefix))?;
        self.versions.store.cache().put(&link, Arc::new(page));
        Ok(())
    }

    fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<(), StoreError> {
        self.bytes += value.len() as u64;
        self.batch_bytes += value.len();
        self.batch.push((key, Some(value)));
        if self.batch_bytes < BATCH_BYTES { Ok(()) } else { self.write_batch() }
    }

    fn write_batch(&mut self) -> Result<(), StoreError> {
        self.batch_bytes = 0;
        match self.batch.is_empty() {
            true => Ok(()),
            false => self.versions.store.pages.write(std::mem::take(&mut self.batch)),
        }
    }
}
