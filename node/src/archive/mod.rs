//! Exports and imports archives, which are files that contain a chain's blocks and certificates.
//!
//! - [`export`] writes an archive from a data directory, even while the node is running.
//! - [`check`] verifies an archive without a node.
//! - [`import`] reads archives into the data directory of a stopped node.
//! - [`verifier`] verifies that archived blocks belong to the network's chain.

mod check;
mod export;
mod import;
mod mining_rules;
mod verifier;

use synod_types::Height;

pub use self::check::{ArchiveCheck, archive_network, check_archive};
pub use self::export::{Exported, Selection, export_chain};
pub use self::import::{Imported, import_chain};
use crate::driver::error::NodeError;
use crate::driver::storage::archive_file::ArchiveError;

/// A progress callback, which receives the name of the phase, the current height and the target height.
pub type Reached<'a> = &'a dyn Fn(&str, Height, Height);

fn rejected_block_error(height: Height, problem: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Refused { height, problem: problem.to_string() }
}

/// Wraps a node startup error in an `ArchiveError`.
fn node_error(error: impl Into<NodeError>) -> ArchiveError {
    ArchiveError::Node(error.into())
}
