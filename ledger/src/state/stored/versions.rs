//! Tracks the newest checkpoint (version) of the stored state, and deletes the data of older checkpoints once
//! no reader uses them.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, Weak};

use synod_types::B256;

use super::cache::{Cache, Key};
use super::pack::{self, FIRST_PACK};
use super::{MANIFEST_KEY, Manifest, Store, StoreCounters, Version};
use crate::store::{Pages, StoreError};

/// The number of obsolete packs (database values that hold state tree pages) to delete in one write batch.
const REMOVALS: u64 = 64;

pub(crate) struct Versions {
    pub(super) store: Arc<Store>,
    pub(super) genesis: B256,
    newest: RwLock<Option<Arc<Version>>>,
    older: Mutex<Older>,
}

struct Older {
    /// The superseded checkpoints whose data has not been deleted yet, oldest first.
    versions: VecDeque<Replaced>,
    /// The sequence number of the oldest pack (stored group of state tree pages) that is still in the
    /// database.
    stored_from: u64,
}

/// A superseded checkpoint, which readers may still be using.
struct Replaced {
    version: Weak<Version>,
    first_pack: u64,
    /// The cache keys of the pages that the following checkpoint made obsolete.
    pages: Vec<Key>,
}

impl Versions {
    pub(crate) fn open(pages: Arc<dyn Pages>, genesis: B256, cache_bytes: usize) -> Result<Self, StoreError> {
        let read = |bytes: Vec<u8>| Manifest::read(&bytes).ok_or(StoreError::Damaged("its manifest"));
        let manifest = pages.page(MANIFEST_KEY)?.map(read).transpose()?;
        if manifest.as_ref().is_some_and(|manifest| manifest.genesis != genesis) {
            return Err(StoreError::Damaged("it belongs to another network"));
        }
        let stored_from = manifest.as_ref().map_or(FIRST_PACK, |manifest| manifest.packs.stored_from);
        let older = Mutex::new(Older { versions: VecDeque::new(), stored_from });
        let cache = Mutex::new(Cache::new(cache_bytes));
        let store = Arc::new(Store { pages, cache, cache_bytes, counters: StoreCounters::default() });
        let newest = manifest.map(|manifest| Version::newest(&store, manifest));
        Ok(Self { store, genesis, newest: RwLock::new(newest), older })
    }

    pub(crate) fn pages(&self) -> &dyn Pages {
        &*self.store.pages
    }

    pub(crate) fn newest(&self) -> Option<Arc<Version>> {
        self.newest.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Writes a checkpoint's manifest, which atomically makes it the newest checkpoint. All of its pages must
    /// already be written.
    pub(super) fn install(&self, mut manifest: Manifest, replaced: Vec<Key>) -> Result<(), StoreError> {
        let mut older = self.older();
        manifest.packs.stored_from = older.stored_from;
        self.pages().write(vec![(MANIFEST_KEY.to_vec(), Some(synod_types::codec::encode(&manifest)))])?;
        let version = Version::newest(&self.store, manifest);
        if let Some(before) = self.newest.write().unwrap_or_else(PoisonError::into_inner).replace(version) {
            let version = Arc::downgrade(&before);
            let first_pack = before.manifest.packs.first;
            older.versions.push_back(Replaced { version, first_pack, pages: replaced });
        }
        self.store.counters.checkpoints.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Frees the database values and cached pages of superseded state checkpoints, once no reader uses those
    /// checkpoints.
    pub(crate) fn free_superseded_checkpoints(&self) -> Result<(), StoreError> {
        let mut older = self.older();
        while let Some(oldest) = older.versions.pop_front_if(|oldest| oldest.version.strong_count() == 0) {
            oldest.pages.into_iter().for_each(|key| self.store.cache().remove(key));
        }
        let Some(newest) = self.newest() else { return Ok(()) };
        let needed = older.versions.front().map_or(newest.manifest.packs.first, |oldest| oldest.first_pack);
        while older.stored_from < needed {
            let end = needed.min(older.stored_from + REMOVALS);
            self.pages().write((older.stored_from..end).map(|number| (pack::key(number), None)).collect())?;
            older.stored_from = end;
        }
        Ok(())
    }

    fn older(&self) -> MutexGuard<'_, Older> {
        self.older.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
