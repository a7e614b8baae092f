//! Quarantines the vote journal of a member that behaves Byzantine on purpose in a test network.
//!
//! A journal that was used for Byzantine behaviour must never be used for honest voting. Before the member
//! sends anything false, `votes/` is therefore moved into `lies/`. A normal start then finds no journal, and
//! the node runs as a follower until the member rejoins ([`crate::driver::committee::seat`], GEN-3).

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use synod_files::write::sync_folder;
use synod_log::disk::DiskError;

use super::vote_journal::VOTES;
use crate::driver::error::NodeError;
use crate::driver::storage::disk::NodeDisk;

/// The subdirectory of the data directory that holds a deliberately Byzantine member's files.
const LIES: &str = "lies";

/// Moves the vote journal into `lies/` before a test node starts to misbehave on purpose, so that the journal
/// is never used for honest voting again. Returns the path of `lies/`. If there is no journal to move, any
/// journal already in `lies/` is kept.
///
/// # Errors
/// Fails on an I/O error.
pub fn void_votes(node: &Path) -> Result<PathBuf, NodeError> {
    let lies = node.join(LIES);
    move_votes(node, &lies)
        .map_err(|error| NodeError::Folder { path: lies.clone(), problem: error.to_string() })?;
    Ok(lies)
}

fn move_votes(node: &Path, lies: &Path) -> io::Result<()> {
    let votes = node.join(VOTES);
    let moved = lies.join(VOTES);
    fs::create_dir_all(lies)?;
    if !votes.is_dir() {
        return Ok(());
    }
    if moved.is_dir() {
        fs::remove_dir_all(&moved)?;
    }
    fs::rename(&votes, &moved)?;
    // The move must be durable before the first false message is sent.
    [lies, node].into_iter().try_for_each(sync_folder)
}

/// Returns true if the member in this data directory has run in Byzantine test mode and has not rejoined
/// since.
pub fn has_lied(node: &Path) -> bool {
    node.join(LIES).join(VOTES).is_dir() && !node.join(VOTES).is_dir()
}

/// Returns true if the member in this data directory is running in Byzantine test mode, that is, a process
/// has locked the journal in `lies/`.
pub fn is_lying(node: &Path) -> bool {
    let votes = node.join(LIES).join(VOTES);
    votes.is_dir() && matches!(NodeDisk::open(&votes, true), Err(DiskError::Locked { .. }))
}
