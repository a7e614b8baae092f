//! The state in sled: every account, slot and piece of code, as of the last checkpoint.
//!
//! **Buckets and branches.** The state tree is cut into *buckets* of at most 32 leaves, one value each. They are cut by
//! count, so keys that somebody ground to share a prefix only make the tree deeper. Above them are *branches*, each with
//! the hashes of the next eight bits. The manifest names the top page. So a start reads one value, whatever the size.
//!
//! **Each read checks itself.** A page's hash is computed and compared with the one in the page above it, and the top
//! one is the block's state root.
//!
//! **Pages never change.** A checkpoint writes new ones under a new generation, then the manifest (STO-2). A [`Version`]
//! stays readable for as long as somebody holds it: the pages that it lost are removed afterwards (STO-6).

mod cache;
mod page;
#[cfg(test)]
mod tests;
mod update;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_types::codec::{self, fixed};
use synod_types::{B256, Bytes, Commitment, Header, Height};

use self::cache::Cache;
use self::page::{Link, Page};
pub(crate) use self::update::{Update, Versions};
use super::item::{Item, Name};
use crate::store::{Pages, StoreError, VALUE_LIMIT};
use crate::trie::Leaf;
use crate::trie::cold::{ColdPart, Piece, Prefix};

const FORMAT: u32 = 1;
const MANIFEST_KEY: &[u8] = b"manifest";
const CODE: u8 = b'c';

/// The pages, and the cache in front of them.
struct Store {
    pages: Arc<dyn Pages>,
    cache: Mutex<Cache>,
}

impl Store {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn page(&self, link: &Link) -> Result<Arc<Page>, StoreError> {
        if link.generation == 0 {
            return Ok(Arc::new(Page::Bucket(page::Bucket::default())));
        }
        if let Some(page) = self.cache().get(link) {
            return Ok(page);
        }
        let page = self.read(link)?;
        self.cache().put(link, Arc::clone(&page));
        Ok(page)
    }

    fn read(&self, link: &Link) -> Result<Arc<Page>, StoreError> {
        let page = self.pages.page(&link.key())?.and_then(|bytes| Page::read(link, &bytes));
        let page = page.filter(|page| page.hash() == link.hash).map(Arc::new);
        page.ok_or_else(|| self.pages.fail(StoreError::Damaged("a page of accounts is missing or wrong")))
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
    /// The bytes of all pages and all code.
    bytes: u64,
    generation: u64,
}

impl Manifest {
    fn read(bytes: &[u8]) -> Option<Self> {
        let manifest = codec::decode::<Self, VALUE_LIMIT>(bytes).ok()?;
        let is_whole = manifest.header.commitment == manifest.commitment.digest()
            && manifest.top.hash == manifest.commitment.state_root
            && manifest.top.prefix == Prefix::default();
        (manifest.format == FORMAT && is_whole).then_some(manifest)
    }
}

/// The stored state after one block.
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
    pub(crate) fn height(&self) -> Height {
        self.manifest.commitment.height
    }

    pub(crate) fn header(&self) -> &Header {
        &self.manifest.header
    }

    pub(crate) fn commitment(&self) -> &Commitment {
        &self.manifest.commitment
    }

    pub(crate) fn leaves(&self) -> u64 {
        self.manifest.leaves
    }

    /// The bytes of all pages and all code.
    pub(crate) fn bytes(&self) -> u64 {
        self.manifest.bytes
    }

    pub(crate) fn item(&self, name: &Name) -> Result<Option<Item>, StoreError> {
        let (key, mut link) = (name.key(), self.manifest.top);
        loop {
            match &*self.store.page(&link)? {
                Page::Branch(links) => {
                    link = links[links.partition_point(|link| link.prefix.bits <= key) - 1];
                }
                Page::Bucket(bucket) => {
                    let found = bucket.leaves.binary_search_by_key(&key, |leaf| leaf.key);
                    return Ok(found.ok().map(|at| bucket.item(at)));
                }
            }
        }
    }

    pub(crate) fn code(&self, hash: &B256) -> Result<Option<Bytes>, StoreError> {
        Ok(self.store.pages.page(&code_key(hash))?.map(Bytes::from))
    }

    /// The hashes of all code. Later versions' code is among it.
    pub(crate) fn code_hashes(&self) -> Result<Vec<B256>, StoreError> {
        let keys = self.store.pages.keys(&[CODE])?;
        Ok(keys.iter().filter_map(|key| B256::try_from(&key[1..]).ok()).collect())
    }

    /// Every leaf in the order of the keys. It leaves the cache as it is.
    pub(crate) fn items(&self) -> impl Iterator<Item = Result<(Leaf, Item), StoreError>> + '_ {
        let (mut ahead, mut open) = (vec![self.manifest.top], Vec::new().into_iter());
        std::iter::from_fn(move || {
            loop {
                if let Some(entry) = open.next() {
                    return Some(Ok(entry));
                }
                let link = ahead.pop()?;
                if link.generation == 0 {
                    continue;
                }
                match self.store.read(&link).as_deref() {
                    Err(error) => return Some(Err(error.clone())),
                    Ok(Page::Branch(links)) => ahead.extend(links.iter().rev()),
                    Ok(Page::Bucket(bucket)) => {
                        let entries =
                            bucket.leaves.iter().enumerate().map(|(at, leaf)| (*leaf, bucket.item(at)));
                        open = entries.collect::<Vec<_>>().into_iter();
                    }
                }
            }
        })
    }
}

impl ColdPart for Version {
    fn below(&self, prefix: Prefix) -> Vec<Piece> {
        let mut link = self.manifest.top;
        loop {
            match &*or_stop(self.store.page(&link)) {
                Page::Bucket(bucket) => {
                    let leaves = bucket.leaves.iter().filter(|leaf| prefix.covers(&leaf.key));
                    return leaves.copied().map(Piece::Leaf).collect();
                }
                Page::Branch(links) => {
                    let first = links.partition_point(|link| link.prefix.bits <= prefix.bits) - 1;
                    link = links[first];
                    if link.prefix.length > prefix.length {
                        let below = links[first..].iter().take_while(|link| prefix.covers(&link.prefix.bits));
                        return below.filter_map(Link::piece).collect();
                    }
                }
            }
        }
    }

    fn differs(&self) -> ! {
        let error = StoreError::Damaged("the accounts differ from the state tree");
        stop(&self.store.pages.fail(error))
    }
}

/// The value of a read that execution depends on. If it failed, there is no answer at all, because "an empty account"
/// would be a fork. The store has sounded its alarm, and the thread unwinds.
pub(crate) fn or_stop<T>(read: Result<T, StoreError>) -> T {
    read.unwrap_or_else(|error| stop(&error))
}

fn stop(error: &StoreError) -> ! {
    std::panic::resume_unwind(Box::new(error.to_string()))
}

fn code_key(hash: &B256) -> Vec<u8> {
    [&[CODE], hash.as_slice()].concat()
}
