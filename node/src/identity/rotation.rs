//! Tells a member's current validator key from its replacement and from its retired keys.
//!
//! A rotation renames the key files only if they are ordinary files in the data directory. Otherwise all
//! files stay in place, and `validator.json` records their roles. That record grants no vote, which needs the
//! key's vote journal. If the record is lost, the node finds its key in the committee and writes a new one.
//!
//! Ordinary files are renamed because backups and earlier releases expect the key in use in `validator.key`.
//! If `validator.next.key` is still taken at the next rotation, the new key becomes `validator.next.2.key`,
//! and so on.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_files::password::Password;
use synod_files::read;
use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::{Address, Epoch, SecretKey};

use super::{IdentityError, KeyPaths, NEXT_VALIDATOR_KEY_FILE, address_in, open_at};

const ROTATION_FILE: &str = "validator.json";
const ROTATION_LIMIT: usize = 1024 * 1024;
/// The maximum number of pending keys, and of retired keys, that are considered. A node decrypts each one.
const KEYS_LIMIT: usize = 4;

/// The contents of `validator.json`.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Rotation {
    current: Address,
    /// The epoch in which the node switched to the current key.
    epoch: Epoch,
    retired: BTreeSet<Address>,
}

/// A file with a validator key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValidatorFile {
    /// The path of the file.
    pub path: PathBuf,
    /// The key's account address, which can be read without the password.
    pub address: Address,
}

/// A node's validator key files by role. Each key appears once.
#[derive(Debug, Default)]
pub struct ValidatorFiles {
    /// The key that the node used last.
    pub current: Option<ValidatorFile>,
    /// The keys that may replace the current key, newest first. Normally there is at most one.
    pub pending: Vec<ValidatorFile>,
    /// The keys that were replaced without being renamed, newest first.
    pub retired: Vec<ValidatorFile>,
    /// The errors of the replacement files that cannot be read.
    pub unreadable: Vec<IdentityError>,
    /// The epoch in which the node last retired a key without renaming it.
    pub(crate) rotated_in: Option<Epoch>,
}

impl ValidatorFile {
    /// Reads and decrypts the key.
    pub fn open(&self, testnet: bool, password: Option<&Password>) -> Result<SecretKey, IdentityError> {
        open_at(self.path.clone(), testnet, password)?
            .ok_or_else(|| IdentityError::Missing(self.path.clone()))
    }

    fn at(path: PathBuf) -> Result<Option<Self>, IdentityError> {
        Ok(address_in(&path)?.map(|address| Self { path, address }))
    }
}

impl ValidatorFiles {
    /// Iterates over the current key, the pending keys and the retired keys.
    pub fn iter(&self) -> impl Iterator<Item = &ValidatorFile> {
        self.current.iter().chain(&self.pending).chain(&self.retired)
    }

    /// Returns the file whose key the committee lists.
    pub fn listed_in(&self, record: &EpochRecord) -> Option<&ValidatorFile> {
        self.iter().find(|file| record.members.iter().any(|member| address_of(&member.key) == file.address))
    }

    /// Returns the newest replacement key, if any.
    ///
    /// # Errors
    /// Fails if a replacement file cannot be read, because it may hold that key.
    pub fn into_newest_replacement(mut self) -> Result<Option<ValidatorFile>, IdentityError> {
        match self.unreadable.pop() {
            Some(error) => Err(error),
            None => Ok(self.pending.into_iter().next()),
        }
    }
}

impl KeyPaths {
    /// Lists the validator key files, without decrypting them.
    ///
    /// # Errors
    /// Fails if the main validator key exists and cannot be read.
    pub fn validator_files(&self) -> Result<ValidatorFiles, IdentityError> {
        let main = ValidatorFile::at(self.validator())?;
        let rotation = self.read_rotation();
        let mut files = ValidatorFiles::default();
        let mut found = Vec::from_iter(main.clone());
        for path in self.replacements() {
            match ValidatorFile::at(path) {
                Ok(file) => found.extend(file),
                Err(error) => files.unreadable.push(error),
            }
        }
        let mut seen = BTreeSet::new();
        found.retain(|file| seen.insert(file.address));

        let is_retired =
            |file: &ValidatorFile| rotation.as_ref().is_some_and(|last| last.retired.contains(&file.address));
        let recorded =
            rotation.as_ref().and_then(|last| found.iter().find(|file| file.address == last.current));
        files.current = recorded.cloned().or(main.filter(|file| !is_retired(file)));
        found.retain(|file| files.current.as_ref() != Some(file));
        (files.retired, files.pending) = found.into_iter().rev().partition(is_retired);
        files.retired.truncate(KEYS_LIMIT);
        files.pending.truncate(KEYS_LIMIT);
        files.rotated_in = rotation.map(|last| last.epoch);
        Ok(files)
    }

    /// Returns the file to rename to `validator.key` in a rotation to `key`, or `None` if the files must stay
    /// in place. Configured paths, links and read-only files are managed by the operator.
    pub(crate) fn file_to_rename(&self, key: Address) -> Option<PathBuf> {
        let is_managed = |path: &Path| {
            path.symlink_metadata().is_ok_and(|file| file.is_symlink() || file.permissions().readonly())
        };
        let next = self.folder.join(NEXT_VALIDATOR_KEY_FILE);
        let is_ordinary = self.configured.validator.is_none()
            && self.read_rotation().is_none()
            && self.replacements() == std::slice::from_ref(&next)
            && !is_managed(&self.validator())
            && !is_managed(&next)
            && address_in(&next).is_ok_and(|found| found == Some(key));
        is_ordinary.then_some(next)
    }

    /// Durably records that `current` has replaced the keys `replaced` in `epoch`.
    pub(crate) fn record_rotation(
        &self,
        current: Address,
        replaced: &[Address],
        epoch: Epoch,
    ) -> Result<(), IdentityError> {
        let mut retired = self.read_rotation().map_or_default(|last| last.retired);
        retired.extend(replaced);
        retired.remove(&current);
        let text =
            serde_json::to_vec(&Rotation { current, epoch, retired }).expect("a rotation always serializes");
        let path = self.folder.join(ROTATION_FILE);
        synod_files::write::replace(&path, &text).map_err(|source| IdentityError::File { path, source })
    }

    fn read_rotation(&self) -> Option<Rotation> {
        read::read_json(&self.folder.join(ROTATION_FILE), ROTATION_LIMIT).ok()
    }
}
