//! Checks a snapshot chunk by chunk. The server may lie, and the disk may be damaged.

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

/// Why a chunk was refused. Nothing of a refused chunk is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// Its bytes do not match the hash in the manifest.
    #[error("the chunk does not match its hash in the manifest")]
    Hash,
    /// Its bytes cannot be decoded.
    #[error("the chunk cannot be decoded")]
    Malformed,
    /// It is empty, or holds entries that no state can have.
    #[error("the chunk is empty or has impossible entries")]
    Impossible,
    /// Its leaves, together with those before, do not match the state root.
    #[error("the chunk's leaves do not match the certified state root")]
    Root,
    /// It does not hold the code that the state names next.
    #[error("the chunk's code is not the code that the state names")]
    Code,
    /// The manifest names no such chunk.
    #[error("there is no such chunk")]
    Beyond,
    /// Chunks are missing, or the manifest names too few for the state.
    #[error("the chunks do not hold the whole state")]
    Incomplete,
}

/// The place that refers to a piece of code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Named {
    /// A contract's account.
    Contract,
    /// The storage slot that names an epoch's record.
    Record,
    /// The storage slot that names the register of listed nodes.
    Register,
}

impl Named {
    fn holds(self, hash: B256, code: &[u8]) -> bool {
        match self {
            Self::Contract => code_hash(code) == hash,
            Self::Record => EpochRecord::from_bytes(code).is_ok_and(|record| record.hash() == hash),
            Self::Register => Register::hash_of(code) == hash,
        }
    }
}

/// The progress so far.
#[derive(Debug)]
pub struct Intake {
    manifest: Manifest,
    next: usize,
    spine: Spine,
    /// Code that the leaves name and that has not arrived yet.
    wanted: BTreeMap<B256, Named>,
}

/// The content of a checked chunk.
#[derive(Debug)]
pub(super) enum Brought {
    Leaves(Vec<Item>),
    Code(Vec<(B256, Bytes)>),
}

impl Intake {
    /// For the snapshot of a block that is known to be final.
    pub fn new(manifest: Manifest) -> Self {
        Self { manifest, next: 0, spine: Spine::default(), wanted: BTreeMap::new() }
    }

    /// The number and name of the next chunk; `None` after the last one.
    pub fn next(&self) -> Option<(u32, ChunkName)> {
        let name = self.manifest.chunks().get(self.next)?;
        Some((u32::try_from(self.next).ok()?, *name))
    }

    /// The snapshot's manifest.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Checks the next chunk. Keeps only what is needed to check the later ones.
    ///
    /// # Errors
    /// [`ChunkError`]. Another server's copy of the chunk may still be good.
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), ChunkError> {
        self.bring(bytes).map(drop)
    }

    /// Succeeds if all chunks have arrived and hold the whole state.
    ///
    /// # Errors
    /// [`ChunkError::Incomplete`].
    pub fn finish(self) -> Result<Manifest, ChunkError> {
        let is_whole =
            self.next == self.manifest.chunks().len() && self.is_past_leaves() && self.wanted.is_empty();
        if is_whole { Ok(self.manifest) } else { Err(ChunkError::Incomplete) }
    }

    fn is_past_leaves(&self) -> bool {
        self.spine.root(&[]) == Some(self.manifest.commitment().state_root)
    }

    pub(super) fn bring(&mut self, bytes: &[u8]) -> Result<Brought, ChunkError> {
        let (_, name) = self.next().ok_or(ChunkError::Beyond)?;
        if ChunkName::of(bytes) != name {
            return Err(ChunkError::Hash);
        }
        let brought = match Chunk::from_bytes(bytes).ok_or(ChunkError::Malformed)? {
            Chunk::Leaves { right, items } => {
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
                self.wanted.extend(items.iter().filter_map(named));
                Brought::Leaves(items)
            }
            Chunk::Code(codes) => {
                if codes.is_empty() || !self.is_past_leaves() {
                    return Err(ChunkError::Impossible);
                }
                let mut wanted = self.wanted.iter();
                let mut brought = Vec::with_capacity(codes.len());
                for code in codes {
                    let (hash, named) = wanted.next().ok_or(ChunkError::Code)?;
                    if !named.holds(*hash, &code) {
                        return Err(ChunkError::Code);
                    }
                    brought.push((*hash, code));
                }
                for (hash, _) in &brought {
                    self.wanted.remove(hash);
                }
                Brought::Code(brought)
            }
        };
        self.next += 1;
        Ok(brought)
    }
}

/// The code that a leaf names.
fn named(item: &Item) -> Option<(B256, Named)> {
    match item {
        Item::Account(_, account) => {
            let hash = **account.code_hash.as_ref()?;
            (hash != code_hash(&[])).then_some((hash, Named::Contract))
        }
        Item::Record(RecordKey::Slot(COMMITTEE_ADDRESS, slot), Record::Slot(value)) => match *slot {
            RECORD_SLOT => Some((B256::from(*value), Named::Record)),
            REGISTER_SLOT => Some((B256::from(*value), Named::Register)),
            _ => None,
        },
        _ => None,
    }
}

/// The code that a leaf names, for making a snapshot.
pub(crate) fn names(item: &Item) -> Option<B256> {
    named(item).map(|(hash, _)| hash)
}
