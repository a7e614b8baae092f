//! The outcomes of opening a ledger: the report of a successful start, and the errors.

use std::path::PathBuf;

use synod_types::{BlockHash, Height};

use crate::snapshot::SnapshotError;
use crate::store::StoreError;

/// The last remedy for a damaged chain.
const RESYNC: &str = "or, if a peer has the chain, move blocks/, index/ and snapshots/ away, and the node syncs again, \
                      without the blocks that only this node has";

/// Describes the ledger's startup: the head block, the blocks that were replayed, and the condition of the
/// on-disk index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenReport {
    /// The height of the head block.
    pub height: Height,
    /// The hash of the head block.
    pub hash: BlockHash,
    /// The height from which the block log was replayed.
    pub replayed_from: Height,
    /// The condition in which the index was found.
    pub index: IndexFound,
}

/// The condition of the on-disk index when the ledger was opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexFound {
    /// The ledger runs without an index.
    None,
    /// The index was new, had no checkpoint yet, or ended below the snapshot at which the block log begins.
    Empty,
    /// The index was usable, and the ledger resumed from its checkpoint.
    Used {
        /// The height of the block whose state was loaded from the index.
        height: Height,
    },
    /// The index was unusable, so its accounts or the whole index were rebuilt from the block log.
    Rebuilt {
        /// The reason why the index had to be rebuilt.
        reason: Unusable,
    },
}

/// The reason why an existing index cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    /// The index cannot be opened, or is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The index is ahead of the block log.
    #[error("the index is at height {height}, but the block log ends at {log}")]
    Newer {
        /// The height of the last indexed block.
        height: Height,
        /// The height of the last block in the log.
        log: Height,
    },
    /// The index was built from a different branch than the chain in the block log.
    #[error("at height {height} the index and the block log have different blocks")]
    OtherBranch {
        /// The height at which the index and the block log have different blocks.
        height: Height,
    },
    /// Replaying the log from the index's checkpoint did not produce the roots in the blocks' headers.
    #[error("the replay from the index does not give the roots in the blocks' headers")]
    Root,
}

/// An error from opening the ledger.
#[derive(Debug, thiserror::Error)]
pub enum OpenError<E> {
    /// The block log failed.
    #[error("the block log failed: {0}")]
    History(E),
    /// The log's first block belongs to another network.
    #[error(
        "the block log belongs to another network: use the data directory of this genesis, or start \
         with an empty one"
    )]
    OtherNetwork,
    /// The block log starts after the given height instead of at the genesis, and the state snapshot for that
    /// height is missing.
    #[error(
        "the block log begins at height {0}, but the snapshot of that height is not in snapshots/: put it \
         back; {RESYNC}"
    )]
    NoBase(Height),
    /// The block log starts from a state snapshot instead of the genesis. The ledger needs that snapshot to
    /// rebuild the state, but it is damaged.
    #[error("the block log begins at a snapshot that is damaged ({0}): restore it from a backup; {RESYNC}")]
    Base(SnapshotError),
    /// A block in the log is missing, or is invalid on top of its predecessor.
    #[error(
        "block {height} in the log does not follow from the previous block: {reason}; restore a backup; {RESYNC}"
    )]
    Broken {
        /// The block's height.
        height: Height,
        /// The reason why the block could not be replayed.
        reason: String,
    },
    /// Executing the stored block at this height gives other receipts than the block commits to.
    #[error(
        "this build computes other receipts for block {0} than the build that stored it: keep the data \
         directory, and see \"Members compute different hashes\" in docs/recovery.md"
    )]
    ReceiptsDiffer(Height),
    /// A new index cannot be created.
    #[error(transparent)]
    Index(StoreError),
    /// The directory of an unusable index could not be moved aside.
    #[error("cannot move {} aside ({error}): move or remove it by hand, and the node rebuilds it", folder.display())]
    Folder {
        /// The path of the index directory.
        folder: PathBuf,
        /// The error reported by the operating system.
        error: std::io::Error,
    },
}

impl<E> From<StoreError> for OpenError<E> {
    fn from(error: StoreError) -> Self {
        Self::Index(error)
    }
}
