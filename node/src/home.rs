//! Opens a node's data directory: reads the genesis, and takes the lock that keeps a second process out.
//!
//! ```text
//! node.toml      the configuration
//! genesis.json   the network's genesis
//! node.key       the key that authenticates connections
//! validator.key  the key that signs a member's votes
//! members.json   other members' addresses
//! peers.dat      the address book
//! mapped.port    the public port that the router granted first
//! pool.log       submitted transactions
//! node.pid       the process id
//! lock           locked while a node runs; holds the node's instance id
//! votes/         a member's vote journal
//! follower/      the journal of a node that does not vote
//! lies/          the journal of a Byzantine member of a test network
//! blocks/        the block log
//! certificates/  proofs that blocks are final
//! snapshots/     the state at settled blocks
//! index/         the accounts and the history tables
//! evidence/      proofs of members' equivocation
//! logs/          log files of test networks
//! ```
//!
//! `blocks.aside` and `index.aside` hold damaged data that was replaced. `docs/files.md` explains the purpose
//! of each file, and what to do if it is lost.

use std::fs::{File, Metadata, OpenOptions, TryLockError};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_files::read::{self, FileError};
use synod_files::write::{Durability, replace_with};
use synod_log::disk::FileLock;
use synod_types::Genesis;

use crate::test_network::clock;
use crate::test_network::permit::Permit;

/// The name of the genesis file in the data directory.
pub const GENESIS_FILE: &str = "genesis.json";
/// The name of the file with the process id.
pub const PID_FILE: &str = "node.pid";
/// The name of the lock file that keeps a second node from using the same data directory.
pub const LOCK_FILE: &str = "lock";
/// How long a starting node keeps trying to lock its data directory while another process holds a shared
/// lock. CLI commands briefly take such a lock to check whether a node is running.
const LOOKING: Duration = Duration::from_secs(5);
/// The number of random bytes in an instance id, which is written in hexadecimal.
const INSTANCE_ID_BYTES: usize = 16;
/// The maximum size of a genesis file. It is enough for three million accounts.
pub const GENESIS_LIMIT: usize = 256 * 1024 * 1024;

/// The reason why a data directory cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// A file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The genesis file is invalid. The message omits the inner error's `genesis.json` prefix, because the
    /// path already names the file.
    #[error("{}: {}", path.display(), source.to_string().trim_start_matches("genesis.json: "))]
    Genesis {
        /// The path of the genesis file.
        path: PathBuf,
        /// The reason why the genesis is invalid.
        source: synod_types::genesis::GenesisError,
    },
    /// The genesis file is not text, or too long.
    #[error(transparent)]
    Text(FileError),
    /// The genesis file is in the format of Ethereum clients such as geth.
    #[error("{}: this is a genesis for Ethereum's clients (geth), not for synod", .0.display())]
    Ethereum(PathBuf),
    /// Another process has locked the data directory.
    #[error("{0}: another node is running in this data directory; stop it first")]
    Locked(PathBuf),
}

/// A node's data directory, locked by this process until the value is dropped.
#[derive(Debug)]
pub struct Home {
    folder: PathBuf,
    genesis: Genesis,
    lock: FileLock,
}

impl Home {
    /// Reads the genesis and locks the data directory.
    ///
    /// # Errors
    /// Fails with a [`HomeError`] if the directory or the genesis is invalid, or if another process holds the
    /// lock.
    pub fn open(folder: &Path) -> Result<Self, HomeError> {
        Self::open_with_genesis(folder, read_genesis(folder)?)
    }

    /// Locks the data directory like [`Home::open`], but takes a genesis that has already been read.
    pub(crate) fn open_with_genesis(folder: &Path, genesis: Genesis) -> Result<Self, HomeError> {
        let lock = take_lock(folder)?;
        if let Some(permit) = Permit::new(&genesis) {
            clock::reload_offset(permit, folder);
        }
        let home = Self { folder: folder.to_owned(), genesis, lock };
        // While the lock is held, others trust the pid file. An earlier node's id may belong to any process by now.
        if !home.has_own_pid() {
            home.remove_pid();
        }
        Ok(home)
    }

    /// Returns true if the pid file contains this process's id.
    pub(crate) fn has_own_pid(&self) -> bool {
        let text = std::fs::read_to_string(self.folder.join(PID_FILE));
        text.is_ok_and(|text| text.trim().parse() == Ok(std::process::id()))
    }

    /// Returns the path of the data directory.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the network's genesis.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Writes the pid file, so that other processes can send signals to this node.
    ///
    /// # Errors
    /// Fails with [`HomeError::File`] if the file cannot be written.
    pub fn write_pid(&self) -> Result<(), HomeError> {
        let path = self.folder.join(PID_FILE);
        let text = format!("{}\n", std::process::id());
        // A reader must never find the file empty.
        let written = replace_with(&path, Durability::Unsynced, |mut file| file.write_all(text.as_bytes()));
        written.map(drop).map_err(|source| HomeError::File { path, source })
    }

    /// Creates a random *instance id*, and stores it in the lock file. The node states the id in its responses to
    /// probes, so that a caller can tell this directory's node from any other, even from one with the same keys.
    ///
    /// Returns `None` if the id cannot be stored, for example on a full disk.
    pub(crate) fn create_instance_id(&self) -> Option<String> {
        // Without this check, a link in the lock file's place would let a node that runs as root overwrite any file.
        let entry = std::fs::symlink_metadata(self.folder.join(LOCK_FILE)).ok()?;
        if !is_same_file(&entry, self.lock.file()) || entry.nlink() != 1 {
            return None;
        }
        let mut bytes = [0; INSTANCE_ID_BYTES];
        getrandom::fill(&mut bytes).ok()?;
        let id = alloy_primitives::hex::encode(bytes);
        self.lock.file().write_all_at(id.as_bytes(), 0).ok()?;
        Some(id)
    }

    /// Removes the pid file, for example on a clean shutdown.
    pub fn remove_pid(&self) {
        // A stale file is harmless, because readers check that the process is this directory's node.
        let _ = std::fs::remove_file(self.folder.join(PID_FILE));
    }
}

/// Reads and validates the genesis file in a data directory.
pub fn read_genesis(folder: &Path) -> Result<Genesis, HomeError> {
    read_genesis_file(&folder.join(GENESIS_FILE))
}

/// Reads and checks a genesis file.
pub fn read_genesis_file(path: &Path) -> Result<Genesis, HomeError> {
    let text = read::read_text(path, GENESIS_LIMIT).map_err(|error| match error {
        FileError::Read { path, source } => HomeError::File { path, source },
        error => HomeError::Text(error),
    })?;
    let text = read::json(&text);
    Genesis::from_json(&text).map_err(|source| {
        if is_ethereum_genesis(&text) {
            HomeError::Ethereum(path.to_owned())
        } else {
            HomeError::Genesis { path: path.to_owned(), source }
        }
    })
}

/// Returns true if the JSON looks like the genesis of geth or another Ethereum client, which has a `config`
/// field.
fn is_ethereum_genesis(text: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Theirs {
        #[allow(dead_code, reason = "only its presence counts")]
        config: serde::de::IgnoredAny,
    }
    serde_json::from_str::<Theirs>(text).is_ok()
}

/// Returns true if a process holds the data directory's lock.
pub fn is_locked(folder: &Path) -> bool {
    File::open(folder.join(LOCK_FILE)).is_ok_and(|file| is_held(&file))
}

/// Returns the instance id in the data directory's lock file, or `None` if no process holds the lock. If the holder
/// has stored no id, the result is empty or the id of an earlier node.
///
/// # Errors
/// Fails if the lock file exists, but cannot be read.
pub fn running_instance(folder: &Path) -> std::io::Result<Option<String>> {
    let lock = match File::open(folder.join(LOCK_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    if !is_held(&lock) {
        return Ok(None);
    }
    let mut id = Vec::new();
    lock.take(2 * INSTANCE_ID_BYTES as u64).read_to_end(&mut id)?;
    Ok(Some(String::from_utf8_lossy(&id).into_owned()))
}

/// Returns true if another process holds the exclusive lock. Probes with a shared lock, so that the probe is
/// not mistaken for a running node.
fn is_held(lock: &File) -> bool {
    let tried = lock.try_lock_shared();
    // Closing the file unlocks it, too, unless another thread is starting a process.
    let _ = lock.unlock();
    matches!(tried, Err(TryLockError::WouldBlock))
}

/// Opens the data directory's lock file without locking it.
pub fn open_lock(folder: &Path) -> std::io::Result<File> {
    OpenOptions::new().create(true).truncate(false).read(true).write(true).open(folder.join(LOCK_FILE))
}

/// Returns true if the data directory was deleted, moved or replaced after `lock` was opened.
pub fn is_gone(folder: &Path, lock: &File) -> bool {
    match std::fs::metadata(folder.join(LOCK_FILE)) {
        Ok(there) => lock.metadata().is_ok_and(|own| (own.dev(), own.ino()) != (there.dev(), there.ino())),
        Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

fn is_same_file(entry: &Metadata, file: &File) -> bool {
    file.metadata().is_ok_and(|own| (own.dev(), own.ino()) == (entry.dev(), entry.ino()))
}

fn take_lock(folder: &Path) -> Result<FileLock, HomeError> {
    let failed = |source| HomeError::File { path: folder.join(LOCK_FILE), source };
    let file = open_lock(folder).map_err(failed)?;
    let begun = Instant::now();
    loop {
        match FileLock::try_acquire(&file) {
            Ok(lock) => return Ok(lock),
            Err(TryLockError::WouldBlock) if !is_held(&file) && begun.elapsed() < LOOKING => {
                std::thread::sleep(Duration::from_millis(1));
            }
            Err(TryLockError::WouldBlock) => return Err(HomeError::Locked(folder.to_owned())),
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn folder_with_genesis() -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join(GENESIS_FILE), synod_ledger::testing::genesis().to_json())
            .expect("written");
        folder
    }

    #[test]
    fn opening_removes_the_pid_file_of_another_process() {
        let folder = folder_with_genesis();
        for (pid, stays) in [(std::process::id(), true), (std::process::id() + 1, false)] {
            std::fs::write(folder.path().join(PID_FILE), format!("{pid}\n")).expect("written");
            let _home = Home::open(folder.path()).expect("free");
            assert_eq!(folder.path().join(PID_FILE).exists(), stays);
        }
    }

    #[test]
    fn an_instance_id_is_never_written_through_a_link() {
        for is_symbolic in [true, false] {
            let folder = folder_with_genesis();
            let target = folder.path().join("precious");
            let lock = folder.path().join(LOCK_FILE);
            std::fs::write(&target, "precious").expect("written");
            let linked = if is_symbolic {
                std::os::unix::fs::symlink(&target, lock)
            } else {
                std::fs::hard_link(&target, lock)
            };
            linked.expect("linked");
            assert_eq!(Home::open(folder.path()).expect("free").create_instance_id(), None);
            assert_eq!(std::fs::read_to_string(&target).expect("read"), "precious");
        }
    }

    #[test]
    fn a_locked_data_directory_cannot_be_opened_until_it_is_released() {
        let folder = folder_with_genesis();
        let first = Home::open(folder.path()).expect("free");
        assert!(is_locked(folder.path()));
        assert_matches!(Home::open(folder.path()), Err(HomeError::Locked(_)));
        drop(first);
        assert!(!is_locked(folder.path()));
        assert!(Home::open(folder.path()).is_ok());
    }

    #[test]
    fn a_genesis_with_a_bom_is_read_and_an_ethereum_genesis_gets_its_own_error() {
        let folder = folder_with_genesis();
        let path = folder.path().join(GENESIS_FILE);
        let genesis = read_genesis(folder.path()).expect("as written");
        let text = std::fs::read_to_string(&path).expect("written").replace('\n', "\r\n");
        std::fs::write(&path, format!("\u{FEFF}{text}")).expect("written");
        assert_eq!(read_genesis(folder.path()).expect("the same").hash(), genesis.hash());
        std::fs::write(&path, r#"{"config": {"chainId": 15}, "difficulty": "1", "alloc": {}}"#)
            .expect("written");
        assert_matches!(read_genesis(folder.path()), Err(HomeError::Ethereum(_)));
    }
}
