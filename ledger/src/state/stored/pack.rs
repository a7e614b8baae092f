//! Defines packs, the values stored in sled. Each pack holds a few state tree pages that were written
//! together.
//!
//! Packs are numbered, and form a queue as in a log-structured file system. New packs are appended, and
//! garbage collection (*cleaning*) copies the live pages out of the oldest packs and then deletes them. As a
//! result, sled never has to load one of its own leaves just to modify it.

use serde::{Deserialize, Serialize};

use crate::compact::Input;
use crate::trie::piece::Prefix;

/// The number given to the first pack, a database value that holds several state tree pages. Lower numbers
/// are reserved for the legacy storage format 1, in which each page is its own database value.
pub(super) const FIRST_PACK: u64 = 1 << 63;
/// The target size of a pack, a database value that holds several state tree pages, in bytes. The database
/// (sled) loads about eight neighbouring values on each read, so larger packs would make reads slower and use
/// more memory.
pub(super) const PACK_BYTES: usize = if cfg!(test) { 200 } else { 2_560 };
/// Garbage collection of obsolete state tree pages starts when the stored pages take more than this multiple
/// of the live data's size.
const SPACE_FACTOR: u64 = 2;
/// Limits the garbage collection work in one state checkpoint. The bytes collected are at most this multiple
/// of the bytes that the previous checkpoint made obsolete.
const CLEANING_FACTOR: u64 = 2;

/// Tracks which packs exist, and their total size. A pack is a database value that holds several state tree
/// pages. Packs are numbered consecutively, and garbage collection removes the oldest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Packs {
    /// The sequence number of the oldest pack (stored group of state tree pages) that is still in the
    /// database.
    pub(super) stored_from: u64,
    /// The sequence number of the oldest pack (stored group of pages) that may hold pages of this
    /// checkpoint's state tree.
    pub(super) first: u64,
    pub(super) next: u64,
    /// The total size of the state tree pages that garbage collection has not yet processed, both live and
    /// obsolete, in bytes.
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
    /// Returns the total size, in bytes, to which the next garbage collection should shrink the stored state
    /// tree pages.
    pub(super) fn gc_target_bytes(&self, live_bytes: u64) -> u64 {
        self.bytes.saturating_sub(CLEANING_FACTOR * self.replaced_bytes).max(SPACE_FACTOR * live_bytes)
    }
}

pub(super) fn key(pack: u64) -> Vec<u8> {
    [b"q".as_slice(), &pack.to_be_bytes()].concat()
}

/// Appends a state tree page to `pack`, a buffer of several pages, and returns the page's length. `parts` are
/// concatenated to form the page. `prefix` is the page's key prefix, which must be unique in the buffer.
///
/// The encoding is the prefix length, the prefix bits, the page length and the page.
pub(super) fn append<'a>(
    pack: &mut Vec<u8>,
    prefix: Prefix,
    parts: impl IntoIterator<Item = &'a [u8]>,
) -> u64 {
    pack.push(prefix.length);
    pack.extend_from_slice(prefix.bytes());
    pack.extend([0; 2]);
    let start = pack.len();
    parts.into_iter().for_each(|part| pack.extend_from_slice(part));

    let length = u16::try_from(pack.len() - start).expect("a page has at most 256 links or 32 leaves");
    pack[start - 2..start].copy_from_slice(&length.to_be_bytes());
    length.into()
}

/// Iterates over the state tree pages in the database value `pack`, each with its key prefix. Stops at the
/// first malformed page.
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
