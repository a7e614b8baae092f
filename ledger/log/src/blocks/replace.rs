//! Replaces a damaged block log by a repaired copy. At every moment, one complete log exists on the disk.
//!
//! The copy is written to a folder of its own, whose name is durable before anything moves. Then the damaged
//! log is moved aside, and the copy takes its name. A crash before these moves leaves the damaged log, which
//! is repaired again. A crash between them leaves a whole copy and no log, and the next start completes the
//! move. The damaged log is removed only after the new one was opened and proved to have everything that the
//! old one had.

use super::BlockLogError;
use crate::disk::Folders;

/// Prepares the folder for a copy of a log and returns its name. Leftovers of an earlier attempt are removed.
///
/// # Errors
/// The disk's.
pub fn begin_copy<F: Folders>(home: &F, log: &str) -> Result<String, BlockLogError> {
    home.remove_folder(&copy_of(log))?;
    Ok(copy_of(log))
}

/// Puts the finished copy in the log's place.
///
/// # Errors
/// The disk's.
pub fn replace_by_copy<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    home.remove_folder(&aside_of(log))?;
    home.sync()?;
    home.move_folder(log, &aside_of(log))?;
    home.move_folder(&copy_of(log), log)?;
    Ok(home.sync()?)
}

/// Finishes a replacement that a crash interrupted, or removes its leftovers. Call it before the log is
/// opened.
///
/// # Errors
/// The disk's.
pub fn finish_replacement<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    if !home.holds(&copy_of(log))? {
        return Ok(());
    }
    if home.holds(log)? {
        // The copy may be incomplete. The damaged log is complete, and is repaired again.
        return Ok(home.remove_folder(&copy_of(log))?);
    }
    home.move_folder(&copy_of(log), log)?;
    Ok(home.sync()?)
}

/// The folder of the log that a copy has replaced, if it still exists.
///
/// # Errors
/// The disk's.
pub fn replaced_log<F: Folders>(home: &F, log: &str) -> Result<Option<String>, BlockLogError> {
    Ok(home.holds(&aside_of(log))?.then(|| aside_of(log)))
}

/// Removes the log that a copy has replaced. Call it after the new log was opened, is whole, and has all the
/// blocks of the chain that the old one had.
///
/// # Errors
/// The disk's.
pub fn forget_replaced<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    if !home.holds(&aside_of(log))? {
        return Ok(());
    }
    home.remove_folder(&aside_of(log))?;
    Ok(home.sync()?)
}

fn copy_of(log: &str) -> String {
    format!("{log}.copy")
}

fn aside_of(log: &str) -> String {
    format!("{log}.aside")
}
