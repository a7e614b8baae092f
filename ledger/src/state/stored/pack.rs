//! Defines packs, the values stored in sled. Each pack holds a few state tree pages that were written
//! together.
//!
//! Packs are numbered, and form a queue as in a log-structured file system. New packs are appended, and
//! garbage collection (*cleaning*) copies the live pages out of the oldest packs and then deletes them. As a
//! result, sled never has to load one of its own leaves just to modify it.

use serde::{Deserialize, Serialize};

use crate::compact::Input;
use crate::trie::cold::Prefix;

/// The number of the first pack. A lower number in a link denotes the old format 1, in which each page is a
/// separate database value.
pub(super) const FIRST_PACK: u64 = 1 << 63;
/// The size at which a pack of pages is closed, in bytes. sled reads about eight values at once, so larger
/// packs cost time and memory.
pub(super) const PACK_BYTES: usize = if cfg!(test) { 200 } else { 2_560 };
/// The ratio of stored bytes to live bytes above which garbage collection of old packs starts.
const SPACE_FACTOR: u64 = 2;
/// The maximum number of bytes that a checkpoint garbage-collects for each byte that the previous checkpoint
/// made obsolete.
const CLEANING_FACTOR: u64 = 2;

/// The bounds and size of the queue of packs (stored groups of pages), as recorded in a checkpoint's
/// manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Packs {
    /// The number of the oldest pack that has not been deleted.
    pub(super) stored_from: u64,
    /// The number of the oldest pack that this checkpoint needs.
    pub(super) first: u64,
    pub(super) next: u64,
    /// The total size of the live and obsolete pages in the packs from `first` on, in bytes.
    pub(super) bytes: u64,
    /// The total size of the pages made obsolete since the last garbage collection, in bytes.
    pub(super) replaced_bytes: u64,
}

impl Default for Packs {
    fn default() -> Self {
        Self { stored_from: FIRST_PACK, first: FIRST_PACK, next: FIRST_PACK, bytes: 0, replaced_bytes: 0 }
    }
}

impl Packs {
    /// Returns the total size, in bytes, to which the next garbage collection should shrink the packs.
    pub(super) fn cleaning_goal(&self, live_bytes: u64) -> u64 {
        self.bytes.saturating_sub(CLEANING_FACTOR * self.replaced_bytes).max(SPACE_FACTOR * live_bytes)
    }
}

pub(super) fn key(pack: u64) -> Vec<u8> {
    [b"q".as_slice(), &pack.to_be_bytes()].concat()
}

/// Appends a page to a pack, and returns the page's length. The encoding is the prefix length, the prefix
/// bits, the page length and the concatenated `parts`. Prefixes must be unique within a pack.
pub(super) fn append(pack: &mut Vec<u8>, prefix: Prefix, parts: &[&[u8]]) -> u64 {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    pack.push(prefix.length);
    pack.extend_from_slice(prefix.bytes());
    pack.extend(u16::try_from(length).expect("a page has at most 256 links or 32 leaves").to_be_bytes());
    parts.iter().for_each(|part| pack.extend_from_slice(part));
    length as u64
}

/// Iterates over the pages in a pack, stopping at the first malformed page.
pub(super) fn pages(pack: &[u8]) -> impl Iterator<Item = (Prefix, &[u8])> {
    let mut input = Input(pack);
    std::iter::from_fn(move || {
        let mut prefix = Prefix { length: input.byte()?, ..Prefix::default() };
        let bits = input.take(prefix.bytes().len())?;
        prefix.bits[..bits.len()].copy_from_slice(bits);
        let length = u16::from_be_bytes(input.array()?);
        Some((prefix, input.take(usize::from(length))?))
    })
}
