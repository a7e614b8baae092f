//! Archives: files with a chain's blocks and their certificates.
//!
//! - [`mod@file`]: the format.
//! - [`export`]: writes one from a node's folder, while the node may run.
//! - [`check`]: reads one without a node.
//! - [`import`]: reads some into a stopped node's folder. [`proving`] first checks that their blocks are the network's.

mod check;
mod export;
pub(super) mod file;
mod import;
mod proving;

use std::path::{Path, PathBuf};

use synod_types::Height;

pub use self::check::{ArchiveCheck, archive_network, check_archive};
pub use self::export::{Exported, Selection, export_chain};
pub use self::import::{Imported, import_chain};
use super::start::NodeError;

/// Told the height that was reached, and the last one.
pub type Reached<'a> = &'a dyn Fn(&str, Height, Height);

/// Why an archive is not written or read. Each sentence says what to do.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The node's folder.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The archive's file.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file is no archive of this network, or a damaged one.
    #[error("{path}: {problem}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// A block is not proven, or is wrong.
    #[error("block {height} {problem}")]
    Refused {
        /// Its height.
        height: Height,
        /// The problem.
        problem: String,
    },
    /// Blocks that are needed are not there.
    #[error("{0}")]
    Missing(String),
    /// The logs in the node's folder cannot be read at all.
    #[error("{0}")]
    Damaged(String),
    /// An export has not reached its last block. What it wrote is proven.
    #[error("the archive is incomplete, and ends at block {last}: {problem}")]
    Incomplete {
        /// The archive's last block.
        last: Height,
        /// The problem.
        problem: String,
    },
}

fn failed(path: &Path) -> impl Fn(std::io::Error) -> ArchiveError {
    move |source| ArchiveError::File { path: path.to_owned(), source }
}

fn refused(height: Height, problem: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Refused { height, problem: problem.to_string() }
}

/// Any error that a node can have at its start.
fn of_node(error: impl Into<NodeError>) -> ArchiveError {
    ArchiveError::Node(error.into())
}
