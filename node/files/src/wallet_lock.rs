//! The lock on the wallet's payment records, which a local test network saves and restores with its chain.
//!
//! The CLI and the wallet library share the lock while they use the records. The test network takes it exclusively.

use std::fs::File;
use std::io;
use std::path::Path;

/// The name of the lock file in the network's directory. It is never deleted, because a command that holds it may outlive the
/// network.
pub const FILE: &str = "wallet-lock";

/// Waits for a running snapshot, restore or revert, and keeps later ones away from the records until the file is dropped.
/// Returns `None` if the network's directory `root` does not exist.
pub fn shared(root: &Path) -> Option<File> {
    let file = open(root).ok()?;
    file.lock_shared().ok()?;
    Some(file)
}

/// Opens or creates the lock file, without locking it.
///
/// # Errors
/// Fails if the network's directory `root` does not exist, or on another I/O error.
pub fn open(root: &Path) -> io::Result<File> {
    File::options().create(true).read(true).append(true).open(root.join(FILE))
}
