//! The outcomes of opening a ledger: the report of a successful start, and the errors.

use std::path::PathBuf;

use synod_types::{BlockHash, Height};

use crate::snapshot::SnapshotError;
use crate::store::StoreError;

/// The result of a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenReport {
    /// The head.
    pub height: Height,
    /// Its hash.
    pub hash: BlockHash,
    /// From which height the log was replayed.
    pub replayed_from: Height,
    /// The state of the index at the start.
    pub index: IndexFound,
}

/// The state of the index at a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexFound {
    /// The ledger runs without an index.
    None,
    /// It is new, or has no checkpoint yet.
    Empty,
    /// It was used from its checkpoint on.
    Used {
        /// The checkpoint's height.
        height: Height,
    },
    /// It was unusable, and was made again from the log: its accounts, or all of it.
    Rebuilt {
        /// Why.
        reason: Unusable,
    },
}

/// Why an index cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    /// It cannot be opened, or is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Its checkpoint is above the end of the log.
    #[error("the index is at height {height}, but the block log ends at {log}")]
    Newer {
        /// The index's height.
        height: Height,
        /// The log's height.
        log: Height,
    },
    /// Its checkpoint's block is not on the log's chain.
    #[error("at height {height} the index and the block log have different blocks")]
    OtherBranch {
        /// The checkpoint's height.
        height: Height,
    },
    /// A replay from its checkpoint does not give the head's state root.
    #[error("the replay from the index does not give the head's state root")]
    Root,
}

/// Why a ledger cannot start.
#[derive(Debug, thiserror::Error)]
pub enum OpenError<E> {
    /// The block log failed.
    #[error("the block log failed: {0}")]
    History(E),
    /// The log's first block belongs to another network.
    #[error(
        "the block log belongs to another network: use the folder of this genesis, or start with an empty one"
    )]
    OtherNetwork,
    /// The log begins at a snapshot that is missing.
    #[error(
        "the block log begins at height {0}, but the snapshot of that height is not in snapshots/: put it \
         back, or remove blocks/, index/ and snapshots/, and the node syncs again"
    )]
    NoBase(Height),
    /// The log begins at a snapshot that is needed but damaged.
    #[error(
        "the block log begins at a snapshot that is damaged ({0}): remove blocks/, index/ and snapshots/, \
         and the node syncs again"
    )]
    Base(SnapshotError),
    /// A block in the log does not follow from the previous one.
    #[error(
        "block {height} in the log does not follow from the previous block: {reason}; remove blocks/ and \
         index/, and the node syncs from peers"
    )]
    Broken {
        /// The block's height.
        height: Height,
        /// The problem.
        reason: String,
    },
    /// A new index cannot be created.
    #[error(transparent)]
    Index(StoreError),
    /// The index's folder cannot be moved aside.
    #[error("cannot move {} aside ({error}): move or remove it by hand, and the node rebuilds it", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The system's error.
        error: std::io::Error,
    },
}

impl<E> From<StoreError> for OpenError<E> {
    fn from(error: StoreError) -> Self {
        Self::Index(error)
    }
}
