//! Caches recently read or written pages of the stored state tree, which are already verified.
//!
//! Pages are packed into large chunks of memory that are recycled in rotation. With one allocation per page,
//! the allocator would take a third of a transfer's time, and fragmentation would double the memory use.

use std::collections::VecDeque;
use std::ops::Range;

use foldhash::HashMap;

use super::branch::Link;

const CHUNK_BYTES: usize = 256 * 1024;
/// The spare capacity of each memory buffer (chunk) of the page cache, in bytes. It lets the last page extend
/// past the buffer's nominal size without a reallocation.
const OVERHANG_BYTES: usize = 16 * 1024;

/// The cache key of a state tree page, made of a truncated page hash and the page's depth.
///
/// Truncated hashes can collide, so a lookup also compares the full hash. It compares the page's key prefix
/// too, because all empty subtrees have the hash zero.
///
/// The key of an inner page (branch) also includes its disk location, `pack`. An inner page stores its
/// children's locations, which can change while its hash stays the same. A leaf page (bucket) stores no
/// locations, so it keeps its key when it is moved on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Bucket { hash: u64, depth: u8 },
    Branch { hash: u32, depth: u8, pack: u64 },
}

impl From<&Link> for Key {
    fn from(link: &Link) -> Self {
        let hash = u64::from_le_bytes(*link.hash.first_chunk().expect("eight of 32 bytes"));
        if link.is_branch {
            Self::Branch { hash: hash as u32, depth: link.prefix.length, pack: link.pack }
        } else {
            Self::Bucket { hash, depth: link.prefix.length }
        }
    }
}

/// The location of a cached page: a memory buffer (chunk) and a byte range in it. The range holds the page's
/// hash, key prefix and content.
#[derive(Debug, Clone, Copy)]
struct Location {
    chunk: u32,
    start: u32,
    end: u32,
    /// True if the page has been read since the cache last considered evicting it.
    is_used: bool,
}

impl Location {
    fn range(&self) -> Range<usize> {
        self.start as usize..self.end as usize
    }
}

#[derive(Debug)]
struct Chunk {
    bytes: Vec<u8>,
    /// The key and start offset of each page in the chunk, including pages that have since been evicted.
    pages: Vec<(Key, u32)>,
}

#[derive(Debug, Default)]
pub(super) struct Cache {
    index: HashMap<Key, Location>,
    chunks: Vec<Chunk>,
    /// The indexes of the cache's memory buffers (`chunks`), oldest first. New pages are added to the last
    /// buffer.
    order: VecDeque<u32>,
    /// The total size of the cached branch pages, in bytes.
    branch_bytes: usize,
    bucket_bytes: usize,
    capacity_bytes: usize,
    /// The nominal size of each chunk, or 0 if the cache is disabled.
    chunk_bytes: usize,
}

impl Cache {
    pub(super) fn new(capacity_bytes: usize) -> Self {
        Self { capacity_bytes, chunk_bytes: CHUNK_BYTES.min(capacity_bytes / 4), ..Self::default() }
    }

    /// Changes the size up to which the cache may grow. Chunks that it already has stay.
    pub(super) fn set_capacity(&mut self, capacity_bytes: usize) {
        self.capacity_bytes = capacity_bytes.max(self.chunk_bytes);
    }

    pub(super) fn get(&mut self, link: &Link) -> Option<&[u8]> {
        let location = self.index.get_mut(&link.into())?;
        location.is_used = true;
        let bytes = &self.chunks[location.chunk as usize].bytes[location.range()];
        bytes.strip_prefix(link.hash.as_slice())?.strip_prefix(link.prefix.bytes())
    }

    pub(super) fn put(&mut self, link: &Link, page: &[u8]) {
        let key = Key::from(link);
        self.remove(key);
        let Some(chunk) = self.chunk_with_space() else { return };
        let Chunk { bytes, pages } = &mut self.chunks[chunk as usize];
        let start = bytes.len() as u32;
        bytes.extend_from_slice(link.hash.as_slice());
        bytes.extend_from_slice(link.prefix.bytes());
        bytes.extend_from_slice(page);
        pages.push((key, start));
        let location = Location { chunk, start, end: bytes.len() as u32, is_used: false };
        self.index.insert(key, location);
        *self.bytes_of(key) += location.range().len();
    }

    pub(super) fn remove(&mut self, key: Key) {
        *self.bytes_of(key) -= self.index.remove(&key).map_or(0, |location| location.range().len());
    }

    fn bytes_of(&mut self, kind: Key) -> &mut usize {
        match kind {
            Key::Bucket { .. } => &mut self.bucket_bytes,
            Key::Branch { .. } => &mut self.branch_bytes,
        }
    }

    /// Returns the index of a memory buffer (chunk) with space for a new page, or `None` if the cache is
    /// disabled.
    ///
    /// If the current buffer is full, the cache allocates another, provided that its size limit allows it and
    /// the existing buffers are nearly full. Otherwise it makes space by compacting the oldest buffers.
    fn chunk_with_space(&mut self) -> Option<u32> {
        let size = self.chunk_bytes;
        if size == 0 {
            return None;
        }
        while self.order.back().is_none_or(|last| self.chunks[*last as usize].bytes.len() >= size) {
            if self.allocated_bytes() + size <= self.capacity_bytes && self.is_nearly_full() {
                self.order.push_back(self.chunks.len() as u32);
                self.chunks
                    .push(Chunk { bytes: Vec::with_capacity(size + OVERHANG_BYTES), pages: Vec::new() });
            } else {
                self.evict_from_chunk(self.order[0]);
                self.order.rotate_left(1);
            }
        }
        self.order.back().copied()
    }

    fn allocated_bytes(&self) -> usize {
        self.chunks.len() * self.chunk_bytes
    }

    /// Returns true if cached pages occupy at least seven eighths of the chunks.
    fn is_nearly_full(&self) -> bool {
        8 * (self.branch_bytes + self.bucket_bytes) >= 7 * self.allocated_bytes()
    }

    /// Frees space in one memory buffer (chunk) of the cache, by evicting the pages that were not read since
    /// the buffer was last compacted.
    ///
    /// There are two exceptions. No page is evicted unless the cache is nearly full. Inner tree
    /// pages are not evicted while they occupy less than half of the cache.
    fn evict_from_chunk(&mut self, chunk: u32) {
        let keeps_branches = self.branch_bytes < self.allocated_bytes() / 2;
        let keeps_all = !self.is_nearly_full();
        let mut end = 0;
        for (key, start) in std::mem::take(&mut self.chunks[chunk as usize].pages) {
            let is_here = |location: &&mut Location| location.chunk == chunk && location.start == start;
            let Some(location) = self.index.get_mut(&key).filter(is_here) else { continue };
            if location.is_used || keeps_all || (keeps_branches && matches!(key, Key::Branch { .. })) {
                let Chunk { bytes, pages } = &mut self.chunks[chunk as usize];
                bytes.copy_within(location.range(), end as usize);
                pages.push((key, end));
                *location = Location { chunk, start: end, end: end + location.end - start, is_used: false };
                end = location.end;
            } else {
                self.remove(key);
            }
        }
        self.chunks[chunk as usize].bytes.truncate(end as usize);
    }
}
