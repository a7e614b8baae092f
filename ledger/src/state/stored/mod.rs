//! Stores the state as of the last checkpoint in sled, including every account, storage slot and contract
//! code.
//!
//! **Buckets and branches.** The state tree is divided into leaf pages (*buckets*) of at most 32 leaves.
//! Buckets are split by size, so keys that an attacker has ground to share a prefix only make the tree
//! deeper. The inner pages (*branches*) each hold the subtree hashes for the next eight key bits. A manifest
//! points to the root page, so no other page is needed to open a checkpoint. A start still reads more: sled recovers
//! its own file, a small state is loaded whole, and a bloated database is copied ([`crate::index::home`]).
//!
//! **Every read is verified.** A page's hash is compared with the hash in its parent page, and the root
//! page's hash is the block's state root.
//!
//! **Pages are immutable.** A checkpoint writes new pages into [packs](pack), and then replaces the manifest
//! (STO-2). A [`Version`] stays readable while it is referenced, and the packs that only it needs are deleted
//! afterwards (STO-6).

mod branch;
mod bucket;
mod cache;
mod code;
mod edits;
mod pack;
#[cfg(test)]
mod tests;
mod update;
mod versions;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_types::codec::{self, fixed};
use synod_types::{B256, Bytes, Commitment, Header, Height};

use self::branch::Link;
use self::bucket::{BUCKET_LEAVES, Bucket, Entry, GROUP_LEAVES, USUAL_GROUPS};
use self::cache::Cache;
use self::pack::{FIRST_PACK, Packs};
pub(crate) use self::update::Update;
pub(crate) use self::versions::Versions;
use super::cache_shares::CacheShares;
use super::item::{Item, Name, leaves_of};
use crate::store::{Pages, StoreError, VALUE_LIMIT};
use crate::trie::cold::{ColdPart, Gap};
use crate::trie::piece::{Piece, Prefix};
use crate::trie::trie_sort_key;

const FORMAT: u32 = 2;
const MANIFEST_KEY: &[u8] = b"manifest";

/// The database of state tree pages, with its page cache.
struct Store {
    pages: Arc<dyn Pages>,
    cache: Mutex<Cache>,
    /// The size of the whole cache, of which the pages get a share.
    cache_bytes: usize,
    counters: StoreCounters,
}

/// The work of the database since it was opened, as described in [`crate::reader::CacheStatus`].
#[derive(Default)]
pub(crate) struct StoreCounters {
    pub(crate) checkpoints: AtomicU64,
    pub(crate) buckets_written: AtomicU64,
    pub(crate) pages_missed: AtomicU64,
}

impl Store {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `read` with the in-memory form of a page, loading and caching the page if necessary. The cache
    /// may be locked during the call.
    fn page<T>(&self, link: &Link, read: impl FnOnce(&[u8]) -> T) -> Result<T, StoreError> {
        if let Some(page) = self.cache().get(link) {
            return Ok(read(page));
        }
        self.counters.pages_missed.fetch_add(1, Ordering::Relaxed);
        let page = if link.is_branch {
            branch::encode(link.prefix, &self.load_branch(link)?)
        } else {
            self.load(link, |bytes| {
                let bucket = Bucket::of(link.prefix, &bucket::decode(link.prefix, bytes)?);
                (bucket.hash() == link.hash).then_some(bucket.0)
            })?
        };
        self.cache().put(link, &page);
        Ok(read(&page))
    }

    /// Calls `read` with a bucket, without copying it. The cache may be locked during the call.
    fn read_bucket<T>(&self, link: &Link, read: impl FnOnce(Bucket<&[u8]>) -> T) -> Result<T, StoreError> {
        match link.pack {
            0 => Ok(read(Bucket(&Bucket::of(link.prefix, &[]).0))),
            _ => self.page(link, |page| read(Bucket(page))),
        }
    }

    /// Returns the bucket whose key range contains `key`, in the tree under `top`.
    fn bucket_of(&self, top: Link, key: B256) -> Result<Link, StoreError> {
        let mut link = top;
        while link.is_branch {
            link = self.child(&link, key)?;
        }
        Ok(link)
    }

    /// Returns the child of the inner tree page `link` whose key range contains `key`.
    fn child(&self, link: &Link, key: B256) -> Result<Link, StoreError> {
        self.page(link, |page| branch::links_from(link.prefix, page, key).next().expect("each key has one"))
    }

    /// Returns the children of the branch page `link` that lie under `prefix`.
    fn children(&self, link: &Link, prefix: Prefix) -> Result<Vec<Link>, StoreError> {
        self.page(link, |page| {
            let links = branch::links_from(link.prefix, page, prefix.bits);
            links.take_while(|child| prefix.covers(&child.prefix.bits)).collect()
        })
    }

    fn load_branch(&self, link: &Link) -> Result<Vec<Link>, StoreError> {
        self.load(link, |bytes| {
            branch::decode(link.prefix, bytes).filter(|links| branch::root(links) == link.hash)
        })
    }

    fn load_entries(&self, link: &Link) -> Result<Vec<Entry>, StoreError> {
        self.load(link, |bytes| {
            bucket::decode(link.prefix, bytes).filter(|all| bucket::root(all) == link.hash)
        })
    }

    /// Reads a page from disk, bypassing the cache. `check` must decode the page and verify its hash.
    fn load<T>(&self, link: &Link, check: impl FnOnce(&[u8]) -> Option<T>) -> Result<T, StoreError> {
        let page = match link.pack {
            0 => check(&[]),
            1..FIRST_PACK => self.pages.page(&link.unpacked_key())?.and_then(|bytes| check(&bytes)),
            number => self.pages.page(&pack::key(number))?.and_then(|bytes| {
                let (_, page) = pack::pages(&bytes).find(|(prefix, _)| *prefix == link.prefix)?;
                check(page)
            }),
        };
        page.ok_or_else(|| self.report_damaged_page())
    }

    fn report_damaged_page(&self) -> StoreError {
        self.pages.fail(StoreError::Damaged("a page of accounts is missing or wrong"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Manifest {
    format: u32,
    #[serde(with = "fixed")]
    genesis: B256,
    header: Header,
    commitment: Commitment,
    top: Link,
    leaves: u64,
    /// The total size of the state tree pages that this checkpoint uses, plus all contract code, in bytes.
    bytes: u64,
    /// The number of checkpoints that this database wrote in the legacy storage format 1. If it is not zero,
    /// the database contains pages in that format.
    generation: u64,
    /// The range and total size of the stored packs. A pack is a database value that holds several state tree
    /// pages. This field is absent in the legacy storage format 1.
    packs: Packs,
}

impl Manifest {
    fn read(bytes: &[u8]) -> Option<Self> {
        let lacking = match u32::from_be_bytes(*bytes.first_chunk()?) {
            1 => codec::encode(&Packs::default()),
            FORMAT => Vec::new(),
            _ => return None,
        };
        let manifest = codec::decode::<Self, VALUE_LIMIT>(&[bytes, &lacking].concat()).ok()?;
        let is_whole = manifest.header.commitment == manifest.commitment.digest()
            && manifest.top.hash == manifest.commitment.state_root
            && manifest.top.prefix == Prefix::default();
        is_whole.then_some(manifest)
    }
}

/// An immutable, on-disk checkpoint of the state after one block.
pub(crate) struct Version {
    store: Arc<Store>,
    manifest: Manifest,
}

impl std::fmt::Debug for Version {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Version({})", self.height())
    }
}

impl Version {
    /// Creates the newest checkpoint, and gives the page cache the share that its state needs.
    fn newest(store: &Arc<Store>, manifest: Manifest) -> Arc<Self> {
        let version = Self { store: Arc::clone(store), manifest };
        let shares = version.shares();
        store.cache().set_capacity(shares.pages + shares.page_copies);
        Arc::new(version)
    }

    /// Returns the division of the cache that suits the state of this checkpoint.
    pub(crate) fn shares(&self) -> CacheShares {
        CacheShares::new(self.store.cache_bytes, self.manifest.leaves, self.manifest.bytes)
    }

    pub(crate) fn counters(&self) -> &StoreCounters {
        &self.store.counters
    }

    pub(crate) fn height(&self) -> Height {
        self.manifest.commitment.height
    }

    pub(crate) fn header(&self) -> &Header {
        &self.manifest.header
    }

    pub(crate) fn commitment(&self) -> &Commitment {
        &self.manifest.commitment
    }

    pub(crate) fn leaf_count(&self) -> u64 {
        self.manifest.leaves
    }

    /// Returns the total size of the checkpoint's pages and code, in bytes.
    pub(crate) fn live_bytes(&self) -> u64 {
        self.manifest.bytes
    }

    /// Returns the approximate size of the stored data in bytes, including obsolete pages that await garbage
    /// collection.
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.manifest.bytes.max(self.manifest.packs.bytes)
    }

    /// Returns true if the store has pages in the old format 1, which are slower to read and are never
    /// garbage-collected.
    pub(crate) fn has_unpacked_pages(&self) -> bool {
        self.manifest.generation > 0
    }

    /// Returns true if garbage collection has deleted packs from the database.
    #[cfg(test)]
    pub(crate) fn has_cleaned_packs(&self) -> bool {
        self.manifest.packs.stored_from > FIRST_PACK
    }

    pub(crate) fn item(&self, name: &Name) -> Result<Option<Item>, StoreError> {
        self.item_with_tree_key(name, name.key())
    }

    /// Returns the entry `name`, whose tree key is `key`.
    pub(crate) fn item_with_tree_key(&self, name: &Name, key: B256) -> Result<Option<Item>, StoreError> {
        self.store
            .read_bucket(&self.store.bucket_of(self.manifest.top, key)?, |bucket| bucket.item(name, &key))
    }

    /// Reads up to `buckets` consecutive buckets through the page cache, beginning with that of `key`. Returns
    /// their entries in key order, and the first key after them, if any.
    pub(crate) fn items_from(
        &self,
        mut key: B256,
        buckets: usize,
    ) -> Result<(Vec<Item>, Option<B256>), StoreError> {
        let mut items = Vec::with_capacity(buckets * BUCKET_LEAVES);
        for _ in 0..buckets {
            let link = self.store.bucket_of(self.manifest.top, key)?;
            self.store.read_bucket(&link, |bucket| items.extend(bucket.items()))?;
            let Some(next) = link.prefix.first_key_after() else { return Ok((items, None)) };
            key = next;
        }
        Ok((items, Some(key)))
    }

    pub(crate) fn code(&self, hash: &B256) -> Result<Option<Bytes>, StoreError> {
        code::read(&*self.store.pages, hash)
    }

    /// Returns the hashes of all stored code, including code added by later checkpoints.
    pub(crate) fn code_hashes(&self) -> Result<Vec<B256>, StoreError> {
        code::hashes(&*self.store.pages)
    }

    /// Iterates over all entries of the checkpoint in key order, bypassing the page cache.
    pub(crate) fn items(&self) -> impl Iterator<Item = Result<Entry, StoreError>> + '_ {
        let mut ahead = vec![self.manifest.top];
        let mut open = Vec::new().into_iter();
        std::iter::from_fn(move || {
            loop {
                if let Some(entry) = open.next() {
                    return Some(Ok(entry));
                }
                let link = ahead.pop()?;
                let loaded = if link.is_branch {
                    self.store.load_branch(&link).map(|links| ahead.extend(links.iter().rev()))
                } else {
                    self.store.load_entries(&link).map(|entries| open = entries.into_iter())
                };
                if let Err(error) = loaded {
                    return Some(Err(error));
                }
            }
        })
    }

    /// Reads the subtree of `gap`. Appends the few entries near the gap's key to `items`, and the hashes of
    /// the other parts to `hashes`. Some of the entries may lie outside the subtree.
    fn read_gap(&self, gap: &Gap, hashes: &mut Vec<Piece>, items: &mut Vec<Item>) -> Result<(), StoreError> {
        let mut link = self.manifest.top;
        while link.is_branch {
            let child = self.store.child(&link, gap.prefix.bits)?;
            if child.prefix.length > gap.prefix.length {
                hashes.extend(self.store.children(&link, gap.prefix)?.iter().filter_map(Link::piece));
                return Ok(());
            }
            link = child;
        }
        self.store.read_bucket(&link, |bucket| bucket.read_subtree(gap.prefix, &gap.key, hashes, items))
    }
}

impl ColdPart for Version {
    fn below(&self, gaps: &[Gap], each: &mut dyn FnMut(Gap, &[Piece])) {
        let mut ranges = Vec::with_capacity(gaps.len());
        let mut hashes = Vec::with_capacity(gaps.len() * USUAL_GROUPS);
        let mut items = Vec::with_capacity(gaps.len() * GROUP_LEAVES);
        for gap in gaps {
            let first_hash = hashes.len();
            let first_item = items.len();
            unwrap_or_unwind(self.read_gap(gap, &mut hashes, &mut items));
            ranges.push((first_hash..hashes.len(), first_item..items.len()));
        }
        // The entries of all gaps are hashed in one batch.
        let Some(leaves) = leaves_of(&items) else { self.differs() };
        let mut pieces = Vec::new();
        for (gap, (hash_range, item_range)) in gaps.iter().zip(ranges) {
            pieces.clear();
            pieces.extend_from_slice(&hashes[hash_range]);
            for leaf in leaves[item_range].iter().filter(|leaf| gap.prefix.covers(&leaf.key)) {
                let at =
                    pieces.partition_point(|piece| trie_sort_key(piece.key()) < trie_sort_key(&leaf.key));
                pieces.insert(at, Piece::Leaf(*leaf));
            }
            each(*gap, &pieces);
        }
    }

    fn differs(&self) -> ! {
        let error = StoreError::Damaged("the accounts differ from the state tree");
        unwind_with_error(&self.store.pages.fail(error))
    }
}

/// Unwraps the result of a state read, and unwinds the thread if the read failed. Execution must not
/// continue, because treating an unreadable account as empty would fork the chain. No panic message is
/// printed, because the database's failure callback has already reported the error.
pub(crate) fn unwrap_or_unwind<T>(read: Result<T, StoreError>) -> T {
    read.unwrap_or_else(|error| unwind_with_error(&error))
}

fn unwind_with_error(error: &StoreError) -> ! {
    std::panic::resume_unwind(Box::new(error.to_string()))
}

/// Removes and returns the leading elements of `all` for which `belongs` is true.
fn take_while<'a, T>(all: &mut &'a [T], belongs: impl Fn(&T) -> bool) -> &'a [T] {
    let count = all.iter().take_while(|element| belongs(element)).count();
    all.split_off(..count).unwrap_or_default()
}
