//! The pages of the stored tree, and their encoding.

use serde::{Deserialize, Serialize};
use synod_types::B256;
use synod_types::codec::fixed;

use crate::compact::Input;
use crate::state::item::Item;
use crate::trie::Leaf;
use crate::trie::cold::{Piece, Prefix, root_of};

/// A bucket with more leaves is divided. (Few in tests, so that small states have several levels of branches.)
pub(super) const BUCKET_LEAVES: usize = if cfg!(test) { 2 } else { 32 };

/// Names a page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) prefix: Prefix,
    pub(super) is_branch: bool,
    /// The number of the update that wrote the page. It is 0 for an empty bucket, which has no page.
    pub(super) generation: u64,
    /// The root of the leaves below; zero without any.
    #[serde(with = "fixed")]
    pub(super) hash: B256,
}

impl Link {
    /// The page's key. A branch sorts among its buckets, so that sled reads both with one of its own pages.
    pub(super) fn key(&self) -> Vec<u8> {
        let Prefix { bits, length } = &self.prefix;
        let bits = &bits[..usize::from(length.div_ceil(8))];
        [b"p", bits, &[*length], &self.generation.to_be_bytes()].concat()
    }

    pub(super) fn piece(&self) -> Option<Piece> {
        (!self.hash.is_zero()).then_some(Piece::Cold(self.prefix, self.hash))
    }
}

#[derive(Debug)]
pub(super) enum Page {
    /// The next eight bits below a prefix of whole bytes. Each key with that prefix belongs to exactly one link.
    Branch(Vec<Link>),
    Bucket(Bucket),
}

/// Leaves in the order of their keys, with their encoded items.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    pub(super) leaves: Vec<Leaf>,
    ends: Vec<u16>,
    bytes: Vec<u8>,
}

impl Bucket {
    pub(super) fn of(entries: &[(Leaf, &[u8])]) -> Self {
        let bytes = entries.iter().map(|(_, bytes)| *bytes).collect::<Vec<_>>().concat();
        let ends = entries.iter().scan(0, |end, (_, bytes)| {
            *end += bytes.len() as u16;
            Some(*end)
        });
        Self { leaves: entries.iter().map(|(leaf, _)| *leaf).collect(), ends: ends.collect(), bytes }
    }

    pub(super) fn encoded(&self, at: usize) -> &[u8] {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.bytes[usize::from(start)..usize::from(self.ends[at])]
    }

    pub(super) fn item(&self, at: usize) -> Item {
        Item::read(&mut Input(self.encoded(at))).expect("it was read or written before")
    }
}

impl Page {
    /// The root of the leaves below; zero without any.
    pub(super) fn hash(&self) -> B256 {
        let pieces: Vec<Piece> = match self {
            Self::Branch(links) => links.iter().filter_map(Link::piece).collect(),
            Self::Bucket(bucket) => bucket.leaves.iter().copied().map(Piece::Leaf).collect(),
        };
        root_of(&pieces).unwrap_or_default()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        const OVERHEAD: usize = 256;
        match self {
            Self::Branch(links) => OVERHEAD + links.capacity() * size_of::<Link>(),
            Self::Bucket(bucket) => {
                OVERHEAD + bucket.leaves.capacity() * size_of::<Leaf>() + bucket.bytes.len()
            }
        }
    }

    /// A branch has for each link its number of further bits, its kind, its generation and its hash. The bits follow
    /// from the links before it.
    pub(super) fn to_bytes(&self, prefix: Prefix) -> Vec<u8> {
        let links = match self {
            Self::Branch(links) => links,
            Self::Bucket(bucket) => return bucket.bytes.clone(),
        };
        let mut bytes = Vec::with_capacity(links.len() * 42);
        for link in links {
            bytes.extend([link.prefix.length - prefix.length, u8::from(link.is_branch)]);
            bytes.extend(link.generation.to_be_bytes());
            bytes.extend(link.hash.0);
        }
        bytes
    }

    /// Reads the page of a link. The caller compares its hash.
    pub(super) fn read(link: &Link, bytes: &[u8]) -> Option<Self> {
        match link.is_branch {
            true => read_branch(link.prefix, &mut Input(bytes)).map(Self::Branch),
            false => read_bucket(bytes).map(Self::Bucket),
        }
    }
}

fn read_branch(above: Prefix, input: &mut Input<'_>) -> Option<Vec<Link>> {
    let (mut links, mut next) = (Vec::with_capacity(input.0.len() / 42), 0_u16);
    while next < 256 {
        let [more, kind] = input.array()?;
        let width = 1 << 8_u8.checked_sub(more).filter(|_| more > 0)?;
        if !next.is_multiple_of(width) || kind > u8::from(more == 8) {
            return None;
        }
        let mut prefix = Prefix { length: above.length.checked_add(more)?, ..above };
        prefix.bits[usize::from(above.length / 8)] = next as u8;
        let (generation, hash) = (u64::from_be_bytes(input.array()?), input.array()?.into());
        links.push(Link { prefix, is_branch: kind == 1, generation, hash });
        next += width;
    }
    input.is_empty().then_some(links)
}

fn read_bucket(bytes: &[u8]) -> Option<Bucket> {
    let (mut input, mut bucket) = (Input(bytes), Bucket::default());
    while !input.is_empty() {
        let leaf = Item::read(&mut input)?.leaf()?;
        if bucket.leaves.last().is_some_and(|last| last.key >= leaf.key) {
            return None;
        }
        bucket.leaves.push(leaf);
        bucket.ends.push(u16::try_from(bytes.len() - input.0.len()).ok()?);
    }
    bucket.leaves.shrink_to_fit();
    Some(Bucket { bytes: bytes.to_vec(), ..bucket })
}
