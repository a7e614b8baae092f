//! Encodes branches, the inner pages of the stored state tree.
//!
//! A branch covers a key prefix of whole bytes, and divides it among its links by up to eight further bits.
//! Each key with that prefix belongs to exactly one link.
//!
//! On disk, a link stores the number of further bits, its page kind, its pack number and its hash. The bits
//! themselves are implied by the preceding links. In memory, these bits are placed in an array at the front
//! of the page, one byte per link, so that a search reads only that array.

use serde::{Deserialize, Serialize};
use synod_types::B256;
use synod_types::codec::fixed;

use crate::compact::Input;
use crate::trie::forest::root_of;
use crate::trie::piece::{Piece, Prefix};

/// The encoded size of one child link in a branch page, in bytes.
pub(super) const LINK_BYTES: usize = 42;

/// A reference to a page of the stored state tree, with its key prefix, location and hash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) prefix: Prefix,
    pub(super) is_branch: bool,
    /// The number of the pack (a database value with several pages) that holds the page, or 0 for an empty
    /// leaf page, which is not stored.
    pub(super) pack: u64,
    /// The Merkle root of the page's subtree, or zero if the subtree is empty.
    #[serde(with = "fixed")]
    pub(super) hash: B256,
}

impl Link {
    /// Returns the page's database key in the legacy storage format 1, in which each page is its own database
    /// value. That format uses the field `pack` for the number of the checkpoint that wrote the page.
    pub(super) fn unpacked_key(&self) -> Vec<u8> {
        [b"p", self.prefix.bytes(), &[self.prefix.length], &self.pack.to_be_bytes()].concat()
    }

    pub(super) fn piece(&self) -> Option<Piece> {
        (!self.hash.is_zero()).then_some(Piece::Cold(self.prefix, self.hash))
    }
}

/// Returns the combined Merkle root of the subtrees in `links`, or zero if they are all empty.
pub(super) fn root(links: &[Link]) -> B256 {
    root_of(&links.iter().filter_map(Link::piece).collect::<Vec<_>>()).unwrap_or_default()
}

/// Encodes an inner page of the state tree for the page cache: one lookup byte per child, followed by the
/// child links. The lookup bytes are not written to disk.
pub(super) fn encode(above: Prefix, links: &[Link]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(links.len() * (1 + LINK_BYTES));
    bytes.extend(links.iter().map(|link| link.prefix.bits[usize::from(above.length / 8)]));
    for link in links {
        bytes.extend_from_slice(&[link.prefix.length - above.length, u8::from(link.is_branch)]);
        bytes.extend_from_slice(&link.pack.to_be_bytes());
        bytes.extend_from_slice(link.hash.as_slice());
    }
    bytes
}

/// Decodes the on-disk form of a branch page. The caller must verify the page's hash.
pub(super) fn decode(above: Prefix, bytes: &[u8]) -> Option<Vec<Link>> {
    let mut links = Vec::with_capacity(bytes.len() / LINK_BYTES);
    let mut next = 0_u16;
    for bytes in bytes.chunks(LINK_BYTES) {
        let link = decode_link(above, u8::try_from(next).ok()?, bytes)?;
        next += 1 << (8 - (link.prefix.length - above.length));
        links.push(link);
    }
    (next == 256).then_some(links)
}

/// Iterates over the child links of a cached inner page of the state tree, starting at the child whose key
/// range contains `key`.
pub(super) fn links_from(above: Prefix, page: &[u8], key: B256) -> impl Iterator<Item = Link> {
    let (bits, links) = page.split_at(page.len() / (1 + LINK_BYTES));
    let first = bits.partition_point(|bits| *bits <= key[usize::from(above.length / 8)]) - 1;
    (first..bits.len()).map(move |at| {
        decode_link(above, bits[at], &links[at * LINK_BYTES..]).expect("it was checked or written here")
    })
}

fn decode_link(above: Prefix, bits: u8, bytes: &[u8]) -> Option<Link> {
    let mut input = Input(bytes);
    let [more, kind] = input.array()?;
    if !(1..=8).contains(&more) {
        return None;
    }
    let width = 1 << (8 - more);
    if !bits.is_multiple_of(width) || kind > u8::from(more == 8) {
        return None;
    }
    let mut prefix = Prefix { length: above.length.checked_add(more)?, ..above };
    prefix.bits[usize::from(above.length / 8)] = bits;
    let pack = u64::from_be_bytes(input.array()?);
    let hash = B256::new(input.array()?);
    // Only an empty bucket may have no pack. Otherwise a corrupted pack number could make a page look empty.
    (pack > 0 || (hash.is_zero() && kind == 0)).then_some(Link { prefix, is_branch: kind == 1, pack, hash })
}
