//! Makes a snapshot from a view of the state. It can run on any thread while the ledger goes on.
//!
//! The leaves are read twice, in the order of their keys. The first pass cuts them into chunks and finds the hashes that
//! prove each chunk. The second one writes them. Neither keeps more than a chunk in memory.

use std::collections::BTreeSet;

use synod_types::{B256, Commitment, Genesis, Header, codec};

use super::chunk::{CHUNK_BYTES, Chunk};
use super::folder::{SnapshotError, Snapshots};
use super::intake::names;
use super::manifest::Manifest;
use crate::disk::Disk;
use crate::recent::Executed;
use crate::state::Frozen;
use crate::store::StoreError;
use crate::trie::spine::{Marks, Side};

/// Why a snapshot could not be made.
#[derive(Debug, thiserror::Error)]
pub enum MakeError {
    /// It could not be written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The accounts could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The caller has ended it.
    #[error("the snapshot was not finished")]
    Stopped,
    /// The headers are not those of the blocks up to this one.
    #[error("some headers of the blocks below the snapshot are missing")]
    Headers,
    /// The state does not match its block.
    #[error(
        "the state at height {0} does not match the root in its header: this is a bug, so restart the node \
         and report it"
    )]
    Root(synod_types::Height),
    /// Code is missing from the state.
    #[error(
        "the state at height {0} names code that is missing: this is a bug, so restart the node and report it"
    )]
    Code(synod_types::Height),
}

/// Writes the snapshot of the state after `block`. `headers` are those of the 256 blocks up to and including
/// it; `proof` shows that it is final.
///
/// # Errors
/// [`MakeError`]. Files that were already written are removed at the next start, or with the next snapshot.
pub fn make<D: Disk>(
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    block: &Executed,
    headers: Vec<Header>,
    proof: &[u8],
) -> Result<Manifest, MakeError> {
    make_frozen(snapshots, genesis, (&block.commitment, &block.view.freeze()), headers, proof, &|| true)
}

/// As [`make`], from a state that was frozen. It ends with [`MakeError::Stopped`] when `goes_on` says no.
#[doc(hidden)]
pub fn make_frozen<D: Disk>(
    snapshots: &Snapshots<D>,
    genesis: &Genesis,
    (commitment, state): (&Commitment, &Frozen),
    headers: Vec<Header>,
    proof: &[u8],
    goes_on: &dyn Fn() -> bool,
) -> Result<Manifest, MakeError> {
    let height = commitment.height;
    let Plan { counts, rights, code } = plan(commitment, state, goes_on)?;
    let mut draft = snapshots.begin(height)?;
    let mut items = state.items();
    for (count, right) in counts.into_iter().zip(rights) {
        let items =
            items.by_ref().take(count).map(|entry| Ok(entry?.1)).collect::<Result<_, StoreError>>()?;
        draft.add(&Chunk::Leaves { right, items }.to_bytes())?;
        goes_on().then_some(()).ok_or(MakeError::Stopped)?;
    }
    let mut codes = Vec::new();
    let mut length = 0;
    let mut hashes = code.iter().peekable();
    while let Some(hash) = hashes.next() {
        let bytes = state.code(hash)?.ok_or(MakeError::Code(height))?;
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

/// The result of the first pass.
struct Plan {
    /// How many leaves each chunk has.
    counts: Vec<usize>,
    /// The hashes to the right of each chunk's last leaf.
    rights: Vec<Vec<Side>>,
    /// The code that the leaves name, and no other: the state may hold code of later blocks too.
    code: BTreeSet<B256>,
}

fn plan(commitment: &Commitment, state: &Frozen, goes_on: &dyn Fn() -> bool) -> Result<Plan, MakeError> {
    let mut counts = Vec::new();
    let mut code = BTreeSet::new();
    let mut marks = Marks::default();
    let mut count = 0;
    let mut encoded = Vec::new();
    let mut items = state.items().peekable();
    while let Some((leaf, item)) = items.next().transpose()? {
        code.extend(names(&item));
        codec::encode_into(&mut encoded, &item);
        count += 1;
        let is_last = encoded.len() >= CHUNK_BYTES || items.peek().is_none();
        marks.push(leaf, is_last);
        if is_last {
            counts.push(std::mem::take(&mut count));
            encoded.clear();
            goes_on().then_some(()).ok_or(MakeError::Stopped)?;
        }
    }
    match marks.finish() {
        Some((root, rights)) if root == commitment.state_root => Ok(Plan { counts, rights, code }),
        _ => Err(MakeError::Root(commitment.height)),
    }
}
