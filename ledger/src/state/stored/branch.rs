//! The pages above the buckets. A branch divides a prefix of whole bytes by the next eight bits. Each key with that prefix
//! belongs to exactly one of its links.
//!
//! On the disk, each link has its number of further bits, its kind, its pack and its hash. The bits follow from the links
//! before it. In memory they stand in front, one byte for each link, so that a search reads nothing else.

use serde::{Deserialize, Serialize};
use synod_types::B256;
use synod_types::codec::fixed;

use crate::compact::Input;
use crate::trie::cold::{Piece, Prefix, root_of};

/// An encoded link in a branch.
pub(super) const LINK_BYTES: usize = 42;

/// Names a page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) prefix: Prefix,
    pub(super) is_branch: bool,
    /// The pack that has the page. It is 0 for an empty bucket, which has no page.
    pub(super) pack: u64,
    /// The root of the leaves below; zero without any.
    #[serde(with = "fixed")]
    pub(super) hash: B256,
}

impl Link {
    /// The key of a page of format 1. In place of a pack, its link has the number of the update that wrote it.
    pub(super) fn unpacked_key(&self) -> Vec<u8> {
        [b"p", self.prefix.bytes(), &[self.prefix.length], &self.pack.to_be_bytes()].concat()
    }

    pub(super) fn piece(&self) -> Option<Piece> {
        (!self.hash.is_zero()).then_some(Piece::Cold(self.prefix, self.hash))
    }
}

/// The root of the leaves below these links; zero without any.
pub(super) fn root(links: &[Link]) -> B256 {
    root_of(&links.iter().filter_map(Link::piece).collect::<Vec<_>>()).unwrap_or_default()
}

/// A branch as it is in memory. The disk has it without the first `links.len()` bytes.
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

/// Reads a branch from the disk. The caller compares its hash.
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

/// The links of a branch in memory, from the one that has the key.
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
    let width = 1 << 8_u8.checked_sub(more).filter(|_| more > 0)?;
    if !bits.is_multiple_of(width) || kind > u8::from(more == 8) {
        return None;
    }
    let mut prefix = Prefix { length: above.length.checked_add(more)?, ..above };
    prefix.bits[usize::from(above.length / 8)] = bits;
    let pack = u64::from_be_bytes(input.array()?);
    let hash = B256::new(input.array()?);
    // Otherwise damage could pass for an empty bucket.
    (pack > 0 || (hash.is_zero() && kind == 0)).then_some(Link { prefix, is_branch: kind == 1, pack, hash })
}
