//! Verifies a snapshot chunk by chunk, because it may come from a Byzantine peer or from a damaged disk.

use std::collections::BTreeMap;

use synod_types::committee::{COMMITTEE_ADDRESS, EpochRecord};
use synod_types::{B256, Bytes};
use synod_vm::code::code_hash;

use super::chunk::{Chunk, Item};
use super::manifest::{ChunkName, Manifest};
use crate::execution::committee::RECORD_SLOT;
use crate::execution::lists::{REGISTER_SLOT, Register};
use crate::state::{Record, RecordKey};
use crate::trie::spine::Spine;

/// The reason why a snapshot chunk was rejected. No part of a rejected chunk is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// The chunk does not match its hash in the manifest.
    #[error("the chunk does not match its hash in the manifest")]
    Hash,
    /// The chunk cannot be decoded.
    #[error("the chunk cannot be decoded")]
    Malformed,
    /// The chunk is empty, or contains entries that cannot occur in a valid state.
    #[error("the chunk is empty or has impossible entries")]
    Impossible,
    /// The chunk's leaves, together with those of the earlier chunks, do not match the state root.
    #[error("the chunk's leaves do not match the certified state root")]
    Root,
    /// The chunk contains unexpected contract code. Code must match the code hashes in the snapshot's state
    /// entries, in ascending order of hash.
    #[error("the chunk's code is not the code that the state names")]
    Code,
    /// The chunk's index is beyond the manifest's list of chunks.
    #[error("there is no such chunk")]
    Beyond,
    /// Some chunks are missing, or the manifest's chunks do not cover the whole state.
    #[error("the chunks do not hold the whole state")]
    Incomplete,
}

/// The kind of data in a snapshot's code chunk: contract bytecode, an epoch's committee record, or the node
/// allowlist. Each kind is hashed differently when it is verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BlobKind {
    /// The bytecode of a contract.
    Contract,
    /// The encoded record of the current epoch's committee.
    Record,
    /// The encoded node allowlist and heights of rule amendments.
    Register,
}

impl BlobKind {
    fn matches_hash(self, hash: B256, code: &[u8]) -> bool {
        match self {
            Self::Contract => code_hash(code) == hash,
            Self::Record => EpochRecord::from_bytes(code).is_ok_and(|record| record.hash() == hash),
            Self::Register => Register::hash_of(code) == hash,
        }
    }
}

/// An incremental verifier that checks a snapshot's chunks in order against the state root.
#[derive(Debug)]
pub struct Intake {
    manifest: Manifest,
    next: usize,
    spine: Spine,
    /// The hashes of the contract code that later snapshot chunks must still supply, because the state
    /// entries received so far refer to it.
    wanted: BTreeMap<B256, BlobKind>,
}

/// The decoded content of a verified snapshot chunk.
#[derive(Debug)]
pub(super) enum VerifiedChunk {
    Leaves(Vec<Item>),
    Code(Vec<(B256, Bytes)>),
}

impl Intake {
    /// Starts verifying the snapshot described by `manifest`. The caller must know that the manifest's block
    /// is final.
    pub fn new(manifest: Manifest) -> Self {
        Self { manifest, next: 0, spine: Spine::default(), wanted: BTreeMap::new() }
    }

    /// Returns the index, hash and length of the next expected chunk, or `None` if all chunks have been
    /// verified.
    pub fn next(&self) -> Option<(u32, ChunkName)> {
        let name = self.manifest.chunks().get(self.next)?;
        Some((u32::try_from(self.next).ok()?, *name))
    }

    /// Returns the snapshot's manifest.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Verifies the next chunk, keeping only the data needed to verify later chunks.
    ///
    /// # Errors
    /// Fails with a [`ChunkError`] if the chunk is invalid. The caller may retry with another peer's copy.
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), ChunkError> {
        self.verify_next_chunk(bytes).map(drop)
    }

    /// Finishes the verification, and returns the manifest.
    ///
    /// # Errors
    /// Fails with [`ChunkError::Incomplete`] unless all chunks were verified and they cover the whole state.
    pub fn finish(self) -> Result<Manifest, ChunkError> {
        let is_whole =
            self.next == self.manifest.chunks().len() && self.is_past_leaves() && self.wanted.is_empty();
        if is_whole { Ok(self.manifest) } else { Err(ChunkError::Incomplete) }
    }

    fn is_past_leaves(&self) -> bool {
        self.spine.root(&[]) == Some(self.manifest.commitment().state_root)
    }

    pub(super) fn verify_next_chunk(&mut self, bytes: &[u8]) -> Result<VerifiedChunk, ChunkError> {
        let (_, name) = self.next().ok_or(ChunkError::Beyond)?;
        if ChunkName::of(bytes) != name {
            return Err(ChunkError::Hash);
        }
        let brought = match Chunk::from_bytes(bytes).ok_or(ChunkError::Malformed)? {
            Chunk::Leaves { right, items } => {
                // Work on a copy, so that a rejected chunk leaves the verifier ready for a retry.
                let mut spine = self.spine.clone();
                for item in &items {
                    if !spine.push(item.leaf().ok_or(ChunkError::Impossible)?) {
                        return Err(ChunkError::Root);
                    }
                }
                if items.is_empty() {
                    return Err(ChunkError::Impossible);
                }
                if spine.root(&right) != Some(self.manifest.commitment().state_root) {
                    return Err(ChunkError::Root);
                }
                self.spine = spine;
                self.wanted.extend(items.iter().filter_map(referenced_blob));
                VerifiedChunk::Leaves(items)
            }
            Chunk::Code(codes) => {
                if codes.is_empty() || !self.is_past_leaves() {
                    return Err(ChunkError::Impossible);
                }
                let mut wanted = self.wanted.iter();
                let mut brought = Vec::with_capacity(codes.len());
                for code in codes {
                    let (hash, named) = wanted.next().ok_or(ChunkError::Code)?;
                    if !named.matches_hash(*hash, &code) {
                        return Err(ChunkError::Code);
                    }
                    brought.push((*hash, code));
                }
                for (hash, _) in &brought {
                    self.wanted.remove(hash);
                }
                VerifiedChunk::Code(brought)
            }
        };
        self.next += 1;
        Ok(brought)
    }
}

/// Returns the hash and kind of the blob that a state entry refers to, if any: contract bytecode, the
/// committee record or the node allowlist.
fn referenced_blob(item: &Item) -> Option<(B256, BlobKind)> {
    match item {
        Item::Account(_, account) => {
            let hash = **account.code_hash.as_ref()?;
            (hash != code_hash(&[])).then_some((hash, BlobKind::Contract))
        }
        Item::Record(RecordKey::Slot(COMMITTEE_ADDRESS, slot), Record::Slot(value)) => match *slot {
            RECORD_SLOT => Some((B256::from(*value), BlobKind::Record)),
            REGISTER_SLOT => Some((B256::from(*value), BlobKind::Register)),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the hash of the code that a state entry references, if any.
pub(crate) fn referenced_code_hash(item: &Item) -> Option<B256> {
    referenced_blob(item).map(|(hash, _)| hash)
}
