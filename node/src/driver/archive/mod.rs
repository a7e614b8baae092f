//! Archives: files with a chain's blocks and their certificates.
//!
//! - [`export`]: writes one from a node's folder, while the node may run.
//! - [`check`]: reads one without a node.
//! - [`import`]: reads some into a stopped node's folder. [`proving`] first checks that their blocks are the network's.

mod check;
mod export;
mod import;
mod proving;

use synod_types::Height;

pub use self::check::{ArchiveCheck, archive_network, check_archive};
pub use self::export::{Exported, Selection, export_chain};
pub use self::import::{Imported, import_chain};
use super::error::NodeError;
use super::storage::archive_file::ArchiveError;

/// Told the height that was reached, and the last one.
pub type Reached<'a> = &'a dyn Fn(&str, Height, Height);

fn refused(height: Height, problem: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Refused { height, problem: problem.to_string() }
}

/// Any error that a node can have at its start.
fn of_node(error: impl Into<NodeError>) -> ArchiveError {
    ArchiveError::Node(error.into())
}
