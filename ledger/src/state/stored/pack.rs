//! Packs: sled's values, each with a few pages that were written together.
//!
//! Packs are numbered, and form a queue. New ones are added at its end, and the oldest are removed after their live pages
//! were copied, as in a log-structured file system. So sled never loads a leaf of its own tree in order to change it.

use serde::{Deserialize, Serialize};

use crate::compact::Input;
use crate::trie::cold::Prefix;

/// The number of the first pack. A link with a lower one is of format 1, where each page is a value of its own.
pub(super) const FIRST_PACK: u64 = 1 << 63;
/// A pack is closed at this size. sled reads about eight values at once, so larger packs cost time and memory.
pub(super) const PACK_BYTES: usize = if cfg!(test) { 200 } else { 2_560 };
/// Cleaning begins when the packs are so many times as large as their live pages.
const SPACE_FACTOR: u64 = 2;
/// For each byte that a checkpoint replaces, the next one cleans at most so many.
const CLEANING_FACTOR: u64 = 2;

/// The queue of packs, as a manifest has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Packs {
    /// Those below this one were removed.
    pub(super) stored_from: u64,
    /// This version needs none below this one.
    pub(super) first: u64,
    pub(super) next: u64,
    /// The bytes of the pages from `first` on, live or not.
    pub(super) bytes: u64,
    /// The bytes of the pages that were replaced since the last cleaning.
    pub(super) replaced_bytes: u64,
}

impl Default for Packs {
    fn default() -> Self {
        Self { stored_from: FIRST_PACK, first: FIRST_PACK, next: FIRST_PACK, bytes: 0, replaced_bytes: 0 }
    }
}

impl Packs {
    /// How many bytes are to be left after the next cleaning.
    pub(super) fn cleaning_goal(&self, live_bytes: u64) -> u64 {
        self.bytes.saturating_sub(CLEANING_FACTOR * self.replaced_bytes).max(SPACE_FACTOR * live_bytes)
    }
}

pub(super) fn key(pack: u64) -> Vec<u8> {
    [b"q".as_slice(), &pack.to_be_bytes()].concat()
}

/// Adds a page to a pack: its prefix's length and bits, its own length, and its parts. No pack has a prefix twice. Returns
/// the page's length.
pub(super) fn append(pack: &mut Vec<u8>, prefix: Prefix, parts: &[&[u8]]) -> u64 {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    pack.push(prefix.length);
    pack.extend_from_slice(prefix.bytes());
    pack.extend(u16::try_from(length).expect("a page has at most 256 links or 32 leaves").to_be_bytes());
    parts.iter().for_each(|part| pack.extend_from_slice(part));
    length as u64
}

/// The pages in a pack, up to the first malformed one.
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
