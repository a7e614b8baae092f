//! The vote journal of a member that has lied.
//!
//! A member must never vote as an honest one with the journal of its lies. So before it says anything false, `votes/`
//! moves to `lies/`. An ordinary start finds no journal, and follows without a vote until the member rejoins
//! ([`crate::driver::committee::seat`], GEN-3).

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use synod_files::write::sync_folder;
use synod_ledger::disk::DiskError;

use super::vote_journal::VOTES;
use crate::driver::error::NodeError;
use crate::driver::storage::disk::NodeDisk;

/// The folder, in a node's folder, for what a lying member keeps.
const LIES: &str = "lies";

/// Moves a member's vote journal to where only a lying member uses it, and returns that folder. A member that has lied
/// before goes on with the journal that is there.
///
/// # Errors
/// The disk failed.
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
    // The move must survive a power cut before the first lie does.
    [lies, node].into_iter().try_for_each(sync_folder)
}

/// Whether the member in this folder has lied, and has not rejoined since.
pub fn has_lied(node: &Path) -> bool {
    node.join(LIES).join(VOTES).is_dir() && !node.join(VOTES).is_dir()
}

/// Whether the member in this folder lies now: a running process uses the journal of its lies.
pub fn is_lying(node: &Path) -> bool {
    let votes = node.join(LIES).join(VOTES);
    votes.is_dir() && matches!(NodeDisk::open(&votes, true), Err(DiskError::Locked { .. }))
}
