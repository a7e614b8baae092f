//! File locks that coordinate concurrent wallet processes.
//!
//! Each account has one lock file per network, so that only one process at a time assigns its nonces. A
//! [`Claim`] shows whether the command that started a payment is still running.

use std::fs::{File, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_client::node::Node;
use synod_client::observer::Observer;
use synod_types::Address;
use synod_types::address::format_address;

use crate::home::create_private_directory;
use crate::home::network::Network;

/// The interval between attempts to acquire a lock that another process holds.
const RETRY: Duration = Duration::from_millis(50);

/// An exclusive lock on assigning an account's nonces. It is released when dropped or when the process exits.
#[derive(Debug)]
pub struct NonceLock(#[allow(dead_code, reason = "held, not read")] File);

/// Acquires the nonce lock for `address` on `network`, waiting while another process holds it.
///
/// # Errors
/// Fails if the lock file cannot be created, or if the user presses Ctrl-C.
pub fn lock(
    wallet: &Path,
    network: &Network,
    address: Address,
    node: &Node,
    output: &dyn Observer,
) -> Outcome<NonceLock> {
    let (file, path) =
        open_lock_file(wallet, &format!("{}-{}", network.short_genesis_hash(), format_address(&address)))?;
    let mut progress = None;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(NonceLock(file)),
            Err(TryLockError::Error(error)) => return Err(Failure::file(&path, &error)),
            Err(TryLockError::WouldBlock) => {
                progress.get_or_insert_with(|| {
                    output.progress("another synod command is paying from this account")
                });
                node.pause(RETRY)?;
            }
        }
    }
}

/// A file lock that tells other wallet commands that a running command is working on a payment or a payment
/// list. The operating system releases the lock if the process is killed.
#[derive(Debug)]
pub struct Claim {
    _locked: File,
    path: PathBuf,
}

impl Claim {
    /// Tries to take the payment lock called `name`, without waiting. Returns `None` if another wallet
    /// command holds it.
    ///
    /// # Errors
    /// Fails if the lock file cannot be created.
    pub fn try_acquire(wallet: &Path, name: &str) -> Outcome<Option<Self>> {
        let (file, path) = open_lock_file(wallet, name)?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(Failure::file(&path, &error)),
            // The previous holder deleted the file after we opened it, so that command was running
            // concurrently.
            Ok(()) if file.metadata().is_ok_and(|file| file.nlink() == 0) => Ok(None),
            Ok(()) => Ok(Some(Self { _locked: file, path })),
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // A leftover lock file is harmless.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Builds the error for a payment that another running wallet command is already making. `what` describes
/// that payment.
pub fn in_progress_error(what: &str) -> Failure {
    Failure::failed(
        codes::PAYMENT_IN_PROGRESS,
        format!("another command is still making {what}, so this one sent nothing"),
    )
}

/// Opens or creates the wallet's lock file `name`, and returns it with its path.
///
/// # Errors
/// Fails if the file cannot be created.
pub(crate) fn open_lock_file(wallet: &Path, name: &str) -> Outcome<(File, PathBuf)> {
    let folder = wallet.join("locks");
    create_private_directory(&folder)?;
    let path = folder.join(name);
    let opened = File::options().create(true).truncate(false).write(true).open(&path);
    Ok((opened.map_err(|error| Failure::file(&path, &error))?, path))
}

/// Returns a dummy `NonceLock` for tests in which no other process uses the wallet directory.
#[doc(hidden)]
pub fn unshared_lock(wallet: &Path) -> NonceLock {
    NonceLock(open_lock_file(wallet, "unshared").expect("the directory is writable").0)
}
