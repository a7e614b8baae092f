//! Pages that were read or written lately, decoded and checked.

use std::collections::HashMap;
use std::sync::Arc;

use super::page::{Link, Page};
use crate::trie::cold::Prefix;

type Key = (Prefix, u64);

/// Two generations of pages. When the young one has half of the room, the old one is dropped. A page that is used moves
/// to the young one.
#[derive(Debug, Default)]
pub(super) struct Cache {
    young: HashMap<Key, Arc<Page>>,
    old: HashMap<Key, Arc<Page>>,
    young_bytes: usize,
    room_bytes: usize,
}

impl Cache {
    pub(super) fn new(room_bytes: usize) -> Self {
        Self { room_bytes, ..Self::default() }
    }

    pub(super) fn get(&mut self, link: &Link) -> Option<Arc<Page>> {
        if let Some(page) = self.young.get(&key(link)) {
            return Some(Arc::clone(page));
        }
        let page = self.old.remove(&key(link))?;
        self.put(link, Arc::clone(&page));
        Some(page)
    }

    pub(super) fn put(&mut self, link: &Link, page: Arc<Page>) {
        if self.young_bytes > self.room_bytes / 2 {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += page.memory_bytes();
        self.young.insert(key(link), page);
    }

    /// Drops a page that was replaced.
    pub(super) fn forget(&mut self, link: &Link) {
        self.old.remove(&key(link));
        self.young_bytes -= self.young.remove(&key(link)).map_or(0, |page| page.memory_bytes());
    }
}

fn key(link: &Link) -> Key {
    (link.prefix, link.generation)
}
