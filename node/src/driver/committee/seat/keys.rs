//! Manages this node's validator key and its rotation.
//!
//! `synod validator key --next` writes `validator.next.key` to the data directory of a running node, which
//! decrypts the file with its password. When an epoch begins whose committee lists that key instead of the
//! current key, the node switches before its first vote. The old key is kept, because its
//! account holds the tips earned so far. A key alone is not enough to vote: the node also needs the key's
//! vote journal ([`crate::driver::committee::seat`]).

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use synod_files::password::Password;
use synod_network::Network;
use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::{Address, Epoch, PublicKey, SecretKey};

use super::inject_write_fault;
use crate::driver::error::NodeError;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::rename_durably;
use crate::identity::{KeyPaths, ValidatorFile, ValidatorFiles};

/// The interval at which the node checks for a new replacement key.
const PAUSE: Duration = Duration::from_millis(250);

/// This node's current validator key and its replacement, if any. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct OwnKeys(Arc<KeyStore>);

#[derive(Default)]
struct KeyStore {
    /// The locations of the key files, or `None` if the key did not come from a file.
    paths: Option<KeyPaths>,
    testnet: bool,
    password: Option<Password>,
    keys: Mutex<LoadedKeys>,
    /// The state of the replacement files when they were last read. The mutex is held while they are
    /// decrypted.
    read_at: Mutex<Vec<KeyFileStamp>>,
}

/// A key file's modification time, length, inode and owner. The owner matters because a file written with
/// `sudo` becomes readable only once it is handed to the node's user.
type KeyFileStamp = (SystemTime, u64, u64, u32);

#[derive(Default)]
struct LoadedKeys {
    current: Option<SecretKey>,
    /// The keys that may replace the current key. The first is the *next* key.
    pending: Vec<SecretKey>,
    /// The replaced keys whose files are still in place.
    retired: Vec<SecretKey>,
    /// The epoch in which the last of those keys was replaced.
    rotated_in: Option<Epoch>,
}

impl OwnKeys {
    /// Reads and decrypts a node's validator keys.
    pub(in crate::driver) fn open(
        paths: KeyPaths,
        testnet: bool,
        password: Option<&Password>,
    ) -> Result<Self, NodeError> {
        let read_at = Mutex::new(key_file_stamps(&paths));
        let files = paths.validator_files()?;
        let current = files.current.as_ref().map(|file| file.open(testnet, password)).transpose()?;
        let keys = Mutex::new(LoadedKeys { current, ..LoadedKeys::default() });
        let own = Self(Arc::new(KeyStore {
            paths: Some(paths),
            testnet,
            password: password.cloned(),
            keys,
            read_at,
        }));
        own.load_pending_and_retired(&files);
        Ok(own)
    }

    /// Wraps a validator key that is already decrypted.
    pub(crate) fn of(key: SecretKey) -> Self {
        Self(Arc::new(KeyStore {
            keys: Mutex::new(LoadedKeys { current: Some(key), ..LoadedKeys::default() }),
            ..KeyStore::default()
        }))
    }

    fn keys(&self) -> MutexGuard<'_, LoadedKeys> {
        self.0.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(in crate::driver) fn current(&self) -> Option<SecretKey> {
        self.keys().current.clone()
    }

    pub(in crate::driver) fn public(&self) -> Option<PublicKey> {
        self.keys().current.as_ref().map(SecretKey::public)
    }

    /// Returns the keys that the node proves to its peers, who accept two: the current key and its likeliest
    /// replacement.
    pub(in crate::driver) fn advertised(&self) -> Vec<SecretKey> {
        self.loaded_keys().into_iter().take(2).collect()
    }

    /// Returns every key that a committee could make this node use, starting with the current key.
    pub(super) fn loaded_keys(&self) -> Vec<SecretKey> {
        let keys = self.keys();
        keys.current.iter().chain(&keys.pending).chain(&keys.retired).cloned().collect()
    }

    /// Returns the addresses of the current validator key and its replacement.
    pub(in crate::driver) fn addresses(&self) -> [Option<Address>; 2] {
        let keys = self.keys();
        [keys.current.as_ref(), keys.pending.first()].map(|key| key.map(address))
    }

    /// Reloads the replacement keys if their files have changed.
    pub(super) fn reload_replacements(&self) {
        let Some(paths) = &self.0.paths else { return };
        let mut read_at = self.0.read_at.lock().unwrap_or_else(PoisonError::into_inner);
        let written_at = key_file_stamps(paths);
        if *read_at == written_at {
            return;
        }
        *read_at = written_at;
        match paths.validator_files() {
            Ok(files) => self.load_pending_and_retired(&files),
            Err(error) => tracing::error!(%error, "the next key cannot be used"),
        }
    }

    /// Loads the pending and retired keys, decrypting only those that are new.
    fn load_pending_and_retired(&self, files: &ValidatorFiles) {
        let known = self.loaded_keys();
        let [present, _] = self.addresses();
        let open = |file: &ValidatorFile| match known.iter().find(|key| address(key) == file.address) {
            Some(key) => Ok(key.clone()),
            None => file.open(self.0.testnet, self.0.password.as_ref()),
        };
        for error in &files.unreadable {
            tracing::error!(%error, "the next key cannot be used");
        }
        // The operator may have moved a pending key to the main path, where it looks like the current key.
        let moved = files.current.iter().filter(|file| known.iter().any(|key| address(key) == file.address));
        let mut pending = Vec::new();
        for file in files.pending.iter().chain(moved).filter(|file| Some(file.address) != present) {
            match open(file) {
                Ok(key) => pending.push(key),
                Err(error) => tracing::error!(%error, "the next key cannot be used"),
            }
        }
        // A retired key may still have an earlier password.
        let retired = files.retired.iter().filter_map(|file| open(file).ok()).collect();
        let mut keys = self.keys();
        keys.pending = pending;
        keys.retired = retired;
        keys.rotated_in = files.rotated_in;
    }

    /// Polls for replacement keys until the node stops, and sends peers a new proof of possession
    /// whenever the keys change.
    pub(in crate::driver) async fn poll_replacements(self, network: Network, stop: StopHandle) {
        let mut proven = Vec::new();
        while tokio::time::timeout(synod_network::ticks::until_next(PAUSE), stop.stopped()).await.is_err() {
            let keys = self.clone();
            // The task fails only while the runtime is shutting down.
            let _ = tokio::task::spawn_blocking(move || keys.reload_replacements()).await;
            let all = self.advertised();
            let public: Vec<PublicKey> = all.iter().map(SecretKey::public).collect();
            if std::mem::replace(&mut proven, public) != proven {
                network.prove(&all);
            }
        }
    }

    /// Returns whichever of this node's validator keys is in the committee that `record` describes. If both
    /// the current key and its replacement are, returns the current key.
    pub(in crate::driver) fn member_key(&self, record: &EpochRecord) -> Option<SecretKey> {
        self.reload_replacements();
        let keys = self.keys();
        // A node that fetches old blocks again passes through the epochs of its retired keys.
        let retired = if keys.rotated_in < Some(record.epoch) { keys.retired.as_slice() } else { &[] };
        keys.current
            .iter()
            .chain(&keys.pending)
            .chain(retired)
            .find(|key| record.find(&key.public()).is_some())
            .cloned()
    }

    /// Completes a rotation to `key` in `epoch`, unless `key` is already the current key.
    ///
    /// # Errors
    /// Fails if the data directory cannot be written.
    pub(super) fn rotate_to(&self, key: &SecretKey, epoch: Epoch) -> Result<(), NodeError> {
        let Some(paths) = &self.0.paths else { return Ok(()) };
        if self.public() == Some(key.public()) {
            return Ok(());
        }
        let _reading = self.0.read_at.lock().unwrap_or_else(PoisonError::into_inner);
        if self.rename_files(paths, key)? {
            *self.keys() = LoadedKeys { current: Some(key.clone()), ..LoadedKeys::default() };
        } else {
            self.retire_in_place(paths, key, epoch)?;
        }
        tracing::info!("this member uses its next key from now on");
        Ok(())
    }

    /// Moves `key` to `validator.key`, where backups and earlier releases expect it. Returns false if the
    /// files must stay in place, or cannot be moved, as when one is a mount point.
    fn rename_files(&self, paths: &KeyPaths, key: &SecretKey) -> Result<bool, NodeError> {
        let Some(next) = paths.file_to_rename(address(key)) else { return Ok(false) };
        let present = paths.validator();
        if let Some(old) = self.public()
            && present.exists()
        {
            inject_write_fault()?;
            let kept = present.with_file_name(format!("validator.{}.key", &old.to_string()[2..10]));
            if rename_durably(&present, &kept).is_err() {
                return Ok(false);
            }
        }
        inject_write_fault()?;
        Ok(rename_durably(&next, &present).is_ok())
    }

    /// Makes `key` the current key, and retires the previous key and the pending keys older than `key`.
    fn retire_in_place(&self, paths: &KeyPaths, key: &SecretKey, epoch: Epoch) -> Result<(), NodeError> {
        let is_other = |other: &SecretKey| other.public() != key.public();
        let mut pending = self.keys().pending.clone();
        let newer = pending.iter().take_while(|other| is_other(other)).count();
        let mut retired = pending.split_off(newer);
        retired.extend(self.current());
        retired.extend(self.keys().retired.clone());
        retired.retain(is_other);
        inject_write_fault()?;
        paths.record_rotation(address(key), &retired.iter().map(address).collect::<Vec<_>>(), epoch)?;
        *self.keys() = LoadedKeys { current: Some(key.clone()), pending, retired, rotated_in: Some(epoch) };
        Ok(())
    }
}

fn address(key: &SecretKey) -> Address {
    address_of(&key.public())
}

fn key_file_stamps(paths: &KeyPaths) -> Vec<KeyFileStamp> {
    let stamp = |path: PathBuf| {
        let file = path.metadata().ok()?;
        Some((file.modified().ok()?, file.len(), file.ino(), file.uid()))
    };
    paths.replacements().into_iter().filter_map(stamp).collect()
}
