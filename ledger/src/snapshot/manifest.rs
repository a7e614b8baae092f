//! Defines the snapshot manifest, which identifies the snapshot's block and lists its chunks.

use serde::{Deserialize, Serialize};
use synod_types::codec::{self, fixed};
use synod_types::hash::sha256;
use synod_types::{B256, Block, BlockHash, Commitment, Genesis, Header, Height};

use super::chunk::CHUNK_LIMIT;
use crate::execution::{BLOCK_HASHES, genesis_block};

/// The version of the snapshot's format.
const FORMAT: u32 = 1;
/// The maximum number of chunks in a snapshot, which allows 64 GiB of state.
const CHUNKS: usize = 65_536;
/// The maximum encoded size of a manifest, in bytes. It fits the headers and 65,536 chunk entries.
pub const MANIFEST_LIMIT: usize = 3 * 1024 * 1024;

/// A chunk's hash and length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkName {
    /// The SHA-256 hash of the chunk.
    #[serde(with = "fixed")]
    pub hash: B256,
    /// The length of the chunk, in bytes.
    pub length: u32,
}

impl ChunkName {
    /// Computes the hash and length of a chunk.
    pub(super) fn of(bytes: &[u8]) -> Self {
        Self { hash: sha256(&[bytes]), length: u32::try_from(bytes.len()).unwrap_or(u32::MAX) }
    }
}

/// The description of a snapshot: its network, its block, and the hashes of its chunks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    format: u32,
    chain_id: u64,
    #[serde(with = "fixed")]
    genesis: B256,
    /// The last headers (at most 256) up to the snapshot's block, which later blocks need for `BLOCKHASH`.
    headers: Vec<Header>,
    /// The fields that the snapshot block's header commits to, including the state root.
    commitment: Commitment,
    /// The hashes and lengths of the snapshot's chunks, in order.
    chunks: Vec<ChunkName>,
}

/// The reason why a snapshot manifest was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Untrue {
    /// The manifest cannot be decoded.
    #[error("the manifest cannot be decoded")]
    Malformed,
    /// The manifest has an unsupported format version.
    #[error("the snapshot has format {found}, but this program reads format {FORMAT}")]
    Format {
        /// The format version found in the manifest.
        found: u32,
    },
    /// The snapshot belongs to another network.
    #[error("the snapshot belongs to another network")]
    OtherNetwork,
    /// The manifest's headers do not form a chain up to the snapshot's block.
    #[error("the manifest's headers do not form a chain up to its block")]
    Headers,
    /// The manifest lists no chunks, too many chunks, or a chunk with an invalid length.
    #[error("the manifest's list of chunks is impossible")]
    Chunks,
}

impl Manifest {
    pub(super) fn new(
        genesis: &Genesis,
        headers: Vec<Header>,
        commitment: Commitment,
        chunks: Vec<ChunkName>,
    ) -> Self {
        Self {
            format: FORMAT,
            chain_id: genesis.chain_id,
            genesis: genesis.hash(),
            headers,
            commitment,
            chunks,
        }
    }

    /// Decodes a manifest, and checks that it is consistent and belongs to the network of `genesis`. The
    /// caller must still verify with a certificate that the manifest's block is on the chain.
    pub fn read(bytes: &[u8], genesis: &Genesis) -> Result<Self, Untrue> {
        let manifest: Self = codec::decode::<_, MANIFEST_LIMIT>(bytes).map_err(|_| Untrue::Malformed)?;
        manifest.check(genesis).map(|()| manifest)
    }

    fn check(&self, genesis: &Genesis) -> Result<(), Untrue> {
        if self.format != FORMAT {
            return Err(Untrue::Format { found: self.format });
        }
        if self.chain_id != genesis.chain_id || self.genesis != genesis.hash() {
            return Err(Untrue::OtherNetwork);
        }
        let is_linked = self.headers.array_windows().all(|[previous, next]| next.parent == previous.hash());
        let is_long_enough = self.headers.len() as u64 == self.height().0.min(BLOCK_HASHES);
        let (Some(first), Some(last)) = (self.headers.first(), self.headers.last()) else {
            return Err(Untrue::Headers);
        };
        if !is_linked || !is_long_enough || last.commitment != self.commitment.digest() {
            return Err(Untrue::Headers);
        }
        if self.height().0 <= BLOCK_HASHES && first.parent != genesis_block(genesis).hash() {
            return Err(Untrue::OtherNetwork);
        }
        let is_possible = |chunk: &ChunkName| (1..=CHUNK_LIMIT).contains(&(chunk.length as usize));
        let are_chunks = (1..=CHUNKS).contains(&self.chunks.len()) && self.chunks.iter().all(is_possible);
        are_chunks.ok_or(Untrue::Chunks)
    }

    /// Returns a copy of the manifest that lists different chunks, as a Byzantine peer could forge it.
    #[cfg(test)]
    pub(super) fn with_chunks(&self, chunks: &[&[u8]]) -> Self {
        let chunks = chunks.iter().map(|bytes| ChunkName::of(bytes)).collect();
        Self { chunks, ..self.clone() }
    }

    /// Returns the canonical encoding of the manifest.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Returns the height of the snapshot's block.
    pub fn height(&self) -> Height {
        self.commitment.height
    }

    /// Returns the hash of the snapshot's block.
    pub fn hash(&self) -> BlockHash {
        self.headers.last().map_or_else(BlockHash::default, Header::hash)
    }

    /// Returns the fields that the snapshot block's header commits to, including the state root.
    pub fn commitment(&self) -> &Commitment {
        &self.commitment
    }

    /// Returns the hashes and lengths of the snapshot's chunks, in order.
    pub fn chunks(&self) -> &[ChunkName] {
        &self.chunks
    }

    /// Returns the total size of all chunks, in bytes.
    pub fn bytes(&self) -> u64 {
        self.chunks.iter().map(|chunk| u64::from(chunk.length)).sum()
    }

    /// Returns the header at `height`, if the manifest includes it.
    pub fn header_at(&self, height: Height) -> Option<&Header> {
        let below = usize::try_from(self.height().0.checked_sub(height.0)?).ok()?;
        self.headers.get(self.headers.len().checked_sub(below + 1)?)
    }

    /// Returns the snapshot's block without its transactions, which are not needed to execute later blocks.
    pub(crate) fn block(&self) -> Block {
        let header = *self.headers.last().expect("a manifest has its block's header");
        Block { header, commitment: self.commitment.clone(), transactions: Vec::new() }
    }
}
