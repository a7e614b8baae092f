//! Replaces a damaged block log with a repaired copy, such that a complete log exists on disk at every
//! moment.
//!
//! The copy is written to a separate directory, whose name is made durable first. Then the damaged log is
//! moved aside, and the copy takes its name. A crash before these renames leaves the damaged log, which is
//! repaired again. A crash between them leaves a complete copy, which the next startup moves into place. The
//! damaged log is deleted only after the new log has been opened and verified to contain everything that the
//! old log did.

use super::BlockLogError;
use crate::disk::Folders;

/// Returns the name of the directory in which to write a copy of `log`, after removing any leftovers of an
/// earlier attempt.
///
/// # Errors
/// Fails on a disk error.
pub fn begin_copy<F: Folders>(home: &F, log: &str) -> Result<String, BlockLogError> {
    home.remove_folder(&copy_directory_name(log))?;
    Ok(copy_directory_name(log))
}

/// Replaces a damaged block log with its repaired copy. Renames the log's directory to `<log>.aside`, and
/// gives the copy the original name.
///
/// # Errors
/// Fails on a disk error.
pub fn replace_by_copy<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    home.remove_folder(&replaced_directory_name(log))?;
    home.sync()?;
    home.move_folder(log, &replaced_directory_name(log))?;
    home.move_folder(&copy_directory_name(log), log)?;
    Ok(home.sync()?)
}

/// Completes a log replacement that a crash interrupted, or removes the unfinished copy. Call this function
/// before opening the log.
///
/// # Errors
/// Fails on a disk error.
pub fn finish_replacement<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    if !home.holds(&copy_directory_name(log))? {
        return Ok(());
    }
    if home.holds(log)? {
        // The copy may be incomplete. The damaged log is complete, and is repaired again.
        return Ok(home.remove_folder(&copy_directory_name(log))?);
    }
    home.move_folder(&copy_directory_name(log), log)?;
    Ok(home.sync()?)
}

/// Returns the directory of the old log that was replaced by a copy, if that directory still exists.
///
/// # Errors
/// Fails on a disk error.
pub fn replaced_log<F: Folders>(home: &F, log: &str) -> Result<Option<String>, BlockLogError> {
    Ok(home.holds(&replaced_directory_name(log))?.then(|| replaced_directory_name(log)))
}

/// Deletes the old log that was replaced by a copy. The caller must first verify that the new log is intact
/// and contains the old log's whole chain.
///
/// # Errors
/// Fails on a disk error.
pub fn forget_replaced<F: Folders>(home: &F, log: &str) -> Result<(), BlockLogError> {
    if !home.holds(&replaced_directory_name(log))? {
        return Ok(());
    }
    home.remove_folder(&replaced_directory_name(log))?;
    Ok(home.sync()?)
}

fn copy_directory_name(log: &str) -> String {
    format!("{log}.copy")
}

fn replaced_directory_name(log: &str) -> String {
    format!("{log}.aside")
}
