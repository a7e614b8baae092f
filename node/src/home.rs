//! A node's folder: the genesis, and the lock that keeps a second process out.
//!
//! ```text
//! node.toml      the settings                   votes/         a member's memory of its votes
//! genesis.json   the network's genesis          blocks/        the block log
//! node.key       the key that peers know        certificates/  proofs that blocks are final
//! validator.key  the key for a member's votes   snapshots/     the state at settled blocks
//! members.json   other members' addresses       index/         the accounts, and tables of the past
//! pool.log       submitted transactions         evidence/      proof of members' contradictions
//! node.pid       the process id                 follower/      the journal of a node without a vote
//! lock           held while a node runs         logs/          log files of test networks
//! peers.dat      the address book
//! lies/          the memory of a member of a test network that was made to lie
//! ```
//!
//! `blocks.aside` and `index.aside` hold damaged data that was replaced. `docs/data.md` says what each file
//! is for, and what to do when it is lost.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_files::write::{Durability, replace_with};
use synod_types::Genesis;

use crate::files::{self, FileError};

/// The genesis file's name in a node's folder.
pub const GENESIS_FILE: &str = "genesis.json";
/// The name of the file with the process id.
pub const PID_FILE: &str = "node.pid";
/// The name of the file that a node locks.
pub const LOCK_FILE: &str = "lock";
/// How long a node waits for commands that only look at its lock.
const LOOKING: Duration = Duration::from_secs(5);
/// The longest genesis file. It has room for three million accounts.
pub const GENESIS_LIMIT: usize = 256 * 1024 * 1024;

/// Why a folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// A file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The genesis file is invalid. The inner error begins with `genesis.json`, which the path already says.
    #[error("{}: {}", path.display(), source.to_string().trim_start_matches("genesis.json: "))]
    Genesis {
        /// The file.
        path: PathBuf,
        /// The problem.
        source: synod_types::genesis::GenesisError,
    },
    /// The genesis file is not text, or too long.
    #[error(transparent)]
    Text(FileError),
    /// The genesis file belongs to another kind of network.
    #[error("{}: this is a genesis for Ethereum's clients (geth), not for synod", .0.display())]
    Ethereum(PathBuf),
    /// Another process uses the folder.
    #[error("{0}: another node is running in this folder; stop it first")]
    Locked(PathBuf),
}

/// A folder that this process owns until it is dropped.
#[derive(Debug)]
pub struct Home {
    folder: PathBuf,
    genesis: Genesis,
    _lock: File,
}

impl Home {
    /// Reads the genesis and takes the lock.
    ///
    /// # Errors
    /// [`HomeError`]: the folder or the genesis is invalid, or another process uses the folder.
    pub fn open(folder: &Path) -> Result<Self, HomeError> {
        Self::with(folder, read_genesis(folder)?)
    }

    /// As [`Home::open`], with the genesis that was read already.
    pub(crate) fn with(folder: &Path, genesis: Genesis) -> Result<Self, HomeError> {
        let lock = take_lock(folder)?;
        if genesis.testnet {
            crate::test_time::refresh(folder);
        }
        let home = Self { folder: folder.to_owned(), genesis, _lock: lock };
        // While the lock is held, others trust the pid file. An earlier node's id may belong to any process by now.
        if !home.has_own_pid() {
            home.remove_pid();
        }
        Ok(home)
    }

    /// Whether the file with the process id names this process.
    pub(crate) fn has_own_pid(&self) -> bool {
        let text = std::fs::read_to_string(self.folder.join(PID_FILE));
        text.is_ok_and(|text| text.trim().parse() == Ok(std::process::id()))
    }

    /// The folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The genesis.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Writes this process's id, so that others can send it signals.
    ///
    /// # Errors
    /// [`HomeError::File`].
    pub fn write_pid(&self) -> Result<(), HomeError> {
        let path = self.folder.join(PID_FILE);
        let text = format!("{}\n", std::process::id());
        // A reader must never find the file empty.
        let written = replace_with(&path, Durability::Unsynced, |mut file| file.write_all(text.as_bytes()));
        written.map(drop).map_err(|source| HomeError::File { path, source })
    }

    /// Removes the file with the process id at a normal end.
    pub fn remove_pid(&self) {
        // A stale file is harmless: readers check that the process is this folder's node.
        let _ = std::fs::remove_file(self.folder.join(PID_FILE));
    }
}

/// Reads and checks the genesis file in a node's folder.
pub fn read_genesis(folder: &Path) -> Result<Genesis, HomeError> {
    read_genesis_file(&folder.join(GENESIS_FILE))
}

/// Reads and checks a genesis file.
pub fn read_genesis_file(path: &Path) -> Result<Genesis, HomeError> {
    let text = files::read_text(path, GENESIS_LIMIT).map_err(|error| match error {
        FileError::Read { path, source } => HomeError::File { path, source },
        error => HomeError::Text(error),
    })?;
    let text = files::json(&text);
    Genesis::from_json(&text).map_err(|source| match is_ethereum(&text) {
        true => HomeError::Ethereum(path.to_owned()),
        false => HomeError::Genesis { path: path.to_owned(), source },
    })
}

/// The genesis of geth and other Ethereum clients has a field `config`.
fn is_ethereum(text: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Theirs {
        #[allow(dead_code, reason = "only its presence counts")]
        config: serde::de::IgnoredAny,
    }
    serde_json::from_str::<Theirs>(text).is_ok()
}

/// Whether a process holds the folder's lock.
pub fn is_locked(folder: &Path) -> bool {
    File::open(folder.join(LOCK_FILE)).is_ok_and(|file| is_held(&file))
}

/// Looks with a shared lock, so that nobody takes the look for a node.
fn is_held(lock: &File) -> bool {
    let tried = lock.try_lock_shared();
    // Closing the file unlocks it, too, unless another thread is starting a process.
    let _ = lock.unlock();
    matches!(tried, Err(TryLockError::WouldBlock))
}

/// Opens a folder's lock without taking it.
#[doc(hidden)]
pub fn open_lock(folder: &Path) -> std::io::Result<File> {
    OpenOptions::new().create(true).truncate(false).read(true).write(true).open(folder.join(LOCK_FILE))
}

/// Whether the folder of this open lock was deleted, moved or replaced.
#[doc(hidden)]
pub fn is_gone(folder: &Path, lock: &File) -> bool {
    match std::fs::metadata(folder.join(LOCK_FILE)) {
        Ok(there) => lock.metadata().is_ok_and(|own| (own.dev(), own.ino()) != (there.dev(), there.ino())),
        Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

fn take_lock(folder: &Path) -> Result<File, HomeError> {
    let failed = |source| HomeError::File { path: folder.join(LOCK_FILE), source };
    let file = open_lock(folder).map_err(failed)?;
    let begun = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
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
    use super::*;

    fn folder_with_genesis() -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join(GENESIS_FILE), synod_ledger::testing::genesis().to_json())
            .expect("written");
        folder
    }

    #[test]
    fn the_holder_of_the_lock_leaves_no_pid_file_but_its_own() {
        let folder = folder_with_genesis();
        for (pid, stays) in [(std::process::id(), true), (std::process::id() + 1, false)] {
            std::fs::write(folder.path().join(PID_FILE), format!("{pid}\n")).expect("written");
            let _home = Home::open(folder.path()).expect("free");
            assert_eq!(folder.path().join(PID_FILE).exists(), stays);
        }
    }

    #[test]
    fn a_second_process_is_told_to_wait() {
        let folder = folder_with_genesis();
        let first = Home::open(folder.path()).expect("free");
        assert!(is_locked(folder.path()));
        assert!(matches!(Home::open(folder.path()), Err(HomeError::Locked(_))));
        drop(first);
        assert!(!is_locked(folder.path()));
        assert!(Home::open(folder.path()).is_ok());
    }

    #[test]
    fn a_genesis_is_read_however_it_was_saved_and_another_kind_is_named() {
        let folder = folder_with_genesis();
        let path = folder.path().join(GENESIS_FILE);
        let genesis = read_genesis(folder.path()).expect("as written");
        let text = std::fs::read_to_string(&path).expect("written").replace('\n', "\r\n");
        std::fs::write(&path, format!("\u{FEFF}{text}")).expect("written");
        assert_eq!(read_genesis(folder.path()).expect("the same").hash(), genesis.hash());
        std::fs::write(&path, r#"{"config": {"chainId": 15}, "difficulty": "1", "alloc": {}}"#)
            .expect("written");
        assert!(matches!(read_genesis(folder.path()), Err(HomeError::Ethereum(_))));
    }
}
