//! Creates a snapshot from a view of the state. This can run on any thread while the ledger keeps processing
//! blocks.
//!
//! The leaves are read twice, in key order. The first pass divides them into chunks and computes each chunk's
//! Merkle proof, and the second pass writes the chunks. Neither pass holds more than one chunk in memory.

use std::collections::BTreeSet;

use synod_log::disk::Disk;
use synod_types::{B256, Commitment, Genesis, Header, codec};

use super::chunk::{CHUNK_BYTES, CHUNK_LIMIT, Chunk};
use super::folder::{SnapshotError, Snapshots};
use super::intake::referenced_code_hash;
use super::manifest::Manifest;
use crate::recent::Executed;
use crate::state::Frozen;
use crate::store::StoreError;
use crate::trie::spine::{Marks, Sibling};

/// An error from creating a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum MakeError {
    /// The snapshot's files could not be written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The accounts could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The caller cancelled the snapshot.
    #[error("the snapshot was not finished")]
    Stopped,
    /// The supplied headers do not form the required chain up to the snapshot's block.
    #[error("some headers of the blocks below the snapshot are missing")]
    Headers,
    /// The state does not match the state root in the block's header.
    #[error(
        "the state at height {0} does not match the root in its header: this is a bug, so restart the node \
         and report it"
    )]
    Root(synod_types::Height),
    /// The state references code that it does not contain.
    #[error(
        "the state at height {0} names code that is missing: this is a bug, so restart the node and report it"
    )]
    Code(synod_types::Height),
}

/// Writes a snapshot of the state after `block`. `headers` are the last 256 headers up to and including that
/// block, and `proof` is the block's finality proof.
///
/// # Errors
/// Fails with a [`MakeError`]. Files that were already written are deleted at the next startup, or with the
/// next snapshot.
pub fn make<D: Disk>(
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    block: &Executed,
    headers: Vec<Header>,
    proof: &[u8],
) -> Result<Manifest, MakeError> {
    make_from_frozen_state(
        snapshots,
        genesis,
        (&block.commitment, &block.view.freeze()),
        headers,
        proof,
        &|| true,
    )
}

/// Writes a snapshot like [`make`], but from a state that the caller has already captured with
/// `View::freeze`. Fails with [`MakeError::Stopped`] if `keep_running` returns false.
pub fn make_from_frozen_state<D: Disk>(
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    (commitment, state): (&Commitment, &Frozen),
    headers: Vec<Header>,
    proof: &[u8],
    keep_running: &dyn Fn() -> bool,
) -> Result<Manifest, MakeError> {
    let height = commitment.height;
    let Plan { counts, rights, code } = plan(commitment, state, keep_running)?;
    let mut draft = snapshots.begin(height)?;
    let mut items = state.items();
    for (count, right) in counts.into_iter().zip(rights) {
        let items =
            items.by_ref().take(count).map(|entry| Ok(entry?.1)).collect::<Result<_, StoreError>>()?;
        draft.add(&Chunk::Leaves { right, items }.to_bytes())?;
        if !keep_running() {
            return Err(MakeError::Stopped);
        }
    }
    let mut codes = Vec::new();
    let mut length = 0;
    let mut hashes = code.iter().peekable();
    while let Some(hash) = hashes.next() {
        let bytes = state.code(hash)?.ok_or(MakeError::Code(height))?;
        // Peers reject a chunk above the limit. The encoding has a tag, a count, and a length before each entry.
        let framing_bytes = size_of::<u32>() + size_of::<u64>() * (codes.len() + 2);
        if length + bytes.len() + framing_bytes > CHUNK_LIMIT {
            draft.add(&Chunk::Code(std::mem::take(&mut codes)).to_bytes())?;
            length = 0;
        }
        length += bytes.len();
        codes.push(bytes);
        if length >= CHUNK_BYTES || hashes.peek().is_none() {
            draft.add(&Chunk::Code(std::mem::take(&mut codes)).to_bytes())?;
            length = 0;
        }
    }
    let chunks = draft.chunks().to_vec();
    let manifest = Manifest::new(genesis, headers, commitment.clone(), chunks);
    let manifest = Manifest::read(&manifest.to_bytes(), genesis).map_err(|_| MakeError::Headers)?;
    draft.finish(&manifest, proof)?;
    Ok(manifest)
}

/// The division of a state into snapshot chunks, computed before any chunk is written.
struct Plan {
    /// The number of state entries in each snapshot chunk.
    counts: Vec<usize>,
    /// The Merkle proof of each chunk: the hashes of the subtrees to the right of its last leaf.
    rights: Vec<Vec<Sibling>>,
    /// The hashes of the contract code that the snapshot's state entries refer to. The snapshot includes only
    /// this code, because the database may also hold code deployed by later blocks.
    code: BTreeSet<B256>,
}

fn plan(commitment: &Commitment, state: &Frozen, keep_running: &dyn Fn() -> bool) -> Result<Plan, MakeError> {
    let mut counts = Vec::new();
    let mut code = BTreeSet::new();
    let mut marks = Marks::default();
    let mut count = 0;
    let mut encoded = Vec::new();
    let mut items = state.items().peekable();
    while let Some((leaf, item)) = items.next().transpose()? {
        code.extend(referenced_code_hash(&item));
        codec::encode_into(&mut encoded, &item);
        count += 1;
        let is_last = encoded.len() >= CHUNK_BYTES || items.peek().is_none();
        marks.push(leaf, is_last);
        if is_last {
            counts.push(std::mem::take(&mut count));
            encoded.clear();
            if !keep_running() {
                return Err(MakeError::Stopped);
            }
        }
    }
    match marks.finish() {
        Some((root, rights)) if root == commitment.state_root => Ok(Plan { counts, rights, code }),
        _ => Err(MakeError::Root(commitment.height)),
    }
}
