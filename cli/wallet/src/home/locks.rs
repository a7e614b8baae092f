//! Locks an account, so that only one process at a time chooses its nonces: one lock file for each account and
//! network. A [`Claim`] tells a command that still runs from one that has ended.

use std::fs::{File, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use synod_client::failure::{Failure, Outcome};
use synod_client::node::{Node, Settle};
use synod_client::observer::Observer;
use synod_types::Address;
use synod_types::address::format_address;

use crate::home::network::Network;
use crate::home::private_folder;

/// How often to try a lock that another process holds.
const RETRY: Duration = Duration::from_millis(50);

/// The right to choose the account's next nonce, until it is dropped or the process ends.
#[derive(Debug)]
pub struct NonceLock(#[allow(dead_code, reason = "held, not read")] File);

/// Waits for the right to choose `address`'s next nonce on `network`.
///
/// # Errors
/// When the lock file cannot be created, and at Ctrl-C.
pub fn lock(
    wallet: &Path,
    network: &Network,
    address: Address,
    node: &Node,
    output: &dyn Observer,
) -> Outcome<NonceLock> {
    let (file, path) = lock_file(wallet, &format!("{}-{}", network.short(), format_address(&address)))?;
    let mut progress = None;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(NonceLock(file)),
            Err(TryLockError::Error(error)) => return Err(Failure::file(&path, &error)),
            Err(TryLockError::WouldBlock) => {
                progress.get_or_insert_with(|| {
                    output.progress("another synod command is paying from this account")
                });
                node.pause(RETRY).settle()?;
            }
        }
    }
}

/// The right to report a payment or a list. The system releases it when the process is killed.
#[derive(Debug)]
pub struct Claim {
    _locked: File,
    path: PathBuf,
}

impl Claim {
    /// `None` while another command holds the claim of this name.
    ///
    /// # Errors
    /// When its file cannot be created.
    pub fn take(wallet: &Path, name: &str) -> Outcome<Option<Self>> {
        let (file, path) = lock_file(wallet, name)?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(Failure::file(&path, &error)),
            // Its holder was still running when the file was opened, and has removed it since.
            Ok(()) if file.metadata().is_ok_and(|file| file.nlink() == 0) => Ok(None),
            Ok(()) => Ok(Some(Self { _locked: file, path })),
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // A file that stays does no harm.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// The failure of a command while an equal one is making `what`.
pub fn in_progress(what: &str) -> Failure {
    Failure::failed(
        "payment_in_progress",
        format!("another command is still making {what}, so this one sent nothing"),
    )
}

/// Opens one of the wallet's lock files, and returns it with its path.
///
/// # Errors
/// When it cannot be created.
pub(crate) fn lock_file(wallet: &Path, name: &str) -> Outcome<(File, PathBuf)> {
    let folder = wallet.join("locks");
    private_folder(&folder)?;
    let path = folder.join(name);
    let opened = File::options().create(true).truncate(false).write(true).open(&path);
    Ok((opened.map_err(|error| Failure::file(&path, &error))?, path))
}

/// An account lock for a test that has its home directory to itself.
#[cfg(test)]
pub(crate) fn unshared_lock(wallet: &Path) -> NonceLock {
    NonceLock(lock_file(wallet, "unshared").expect("the directory is writable").0)
}
