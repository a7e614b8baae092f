//! Manages this node's validator key and its rotation.
//!
//! `synod validator key --next` writes `validator.next.key` to the data directory of a running node, which
//! decrypts the file with its password. When an epoch begins whose committee lists that key instead of the
//! current key, the node switches before its first vote. The old key is kept under another name, because its
//! account holds the tips earned so far. A key alone is not enough to vote: the node also needs the key's
//! vote journal ([`crate::driver::committee::seat`]).

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::{Address, PublicKey, SecretKey};

use super::before_write;
use crate::driver::error::NodeError;
use crate::driver::stop::Stop;
use crate::driver::storage::disk::rename_durably;
use crate::identity::{self, NEXT_VALIDATOR_KEY_FILE, Password, VALIDATOR_KEY_FILE};
use crate::network::Network;

/// The interval at which the node checks for a new `validator.next.key` file.
const PAUSE: Duration = Duration::from_millis(250);

/// This node's current validator key and its replacement, if any. Clones share their state.
#[derive(Clone, Default)]
pub(in crate::driver) struct OwnKeys(Arc<Inner>);

#[derive(Default)]
struct Inner {
    folder: PathBuf,
    testnet: bool,
    password: Option<Password>,
    keys: Mutex<Keys>,
    /// The modification time, length and owner of `validator.next.key` when it was last read. The file is
    /// read again if any of them changes. The owner matters because a file written with `sudo` becomes
    /// readable only once it is handed to the node's user. The mutex is held while the file is decrypted.
    read_at: Mutex<Option<(SystemTime, u64, u32)>>,
}

#[derive(Default)]
struct Keys {
    present: Option<SecretKey>,
    next: Option<SecretKey>,
}

impl OwnKeys {
    /// Reads and decrypts the validator keys in a data directory.
    pub(in crate::driver) fn open(
        folder: PathBuf,
        testnet: bool,
        password: Option<&Password>,
    ) -> Result<Self, NodeError> {
        let keys =
            Mutex::new(Keys { present: identity::open_validator(&folder, testnet, password)?, next: None });
        let own =
            Self(Arc::new(Inner { folder, testnet, password: password.cloned(), keys, ..Inner::default() }));
        own.read_next();
        Ok(own)
    }

    /// Wraps a validator key that is already decrypted.
    pub(in crate::driver) fn of(key: SecretKey) -> Self {
        Self(Arc::new(Inner {
            keys: Mutex::new(Keys { present: Some(key), next: None }),
            ..Inner::default()
        }))
    }

    fn keys(&self) -> MutexGuard<'_, Keys> {
        self.0.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(in crate::driver) fn present(&self) -> Option<SecretKey> {
        self.keys().present.clone()
    }

    pub(in crate::driver) fn public(&self) -> Option<PublicKey> {
        self.keys().present.as_ref().map(SecretKey::public)
    }

    /// Returns the current validator key followed by its replacement, omitting any that is missing.
    pub(in crate::driver) fn all(&self) -> Vec<SecretKey> {
        let keys = self.keys();
        keys.present.iter().chain(&keys.next).cloned().collect()
    }

    /// Returns the addresses of the current validator key and its replacement.
    pub(in crate::driver) fn addresses(&self) -> [Option<Address>; 2] {
        let keys = self.keys();
        [&keys.present, &keys.next].map(|key| key.as_ref().map(|key| address_of(&key.public())))
    }

    /// Reloads `validator.next.key` if the file has changed.
    pub(super) fn read_next(&self) {
        let Inner { folder, testnet, password, read_at, .. } = &*self.0;
        let mut read_at = read_at.lock().unwrap_or_else(PoisonError::into_inner);
        let written_at = std::fs::metadata(folder.join(NEXT_VALIDATOR_KEY_FILE))
            .and_then(|file| Ok((file.modified()?, file.len(), file.uid())))
            .ok();
        if std::mem::replace(&mut *read_at, written_at) == written_at {
            return;
        }
        let next = identity::open_next_validator(folder, *testnet, password.as_ref());
        self.keys().next =
            next.inspect_err(|error| tracing::error!(%error, "the next key cannot be used")).ok().flatten();
    }

    /// Polls for `validator.next.key` until the node stops, and sends peers a new proof of possession
    /// whenever the keys change.
    pub(in crate::driver) async fn watch(self, network: Network, stop: Stop) {
        let mut proven = Vec::new();
        while tokio::time::timeout(PAUSE, stop.stopped()).await.is_err() {
            let keys = self.clone();
            // The task fails only while the runtime is shutting down.
            let _ = tokio::task::spawn_blocking(move || keys.read_next()).await;
            let all = self.all();
            let public: Vec<PublicKey> = all.iter().map(SecretKey::public).collect();
            if std::mem::replace(&mut proven, public) != proven {
                network.prove(&all);
            }
        }
    }

    /// Returns whichever of this node's validator keys is in the committee that `record` describes. If both
    /// the current key and its replacement are, returns the current key.
    pub(in crate::driver) fn member_key(&self, record: &EpochRecord) -> Option<SecretKey> {
        self.read_next();
        self.all().into_iter().find(|key| record.find(&key.public()).is_some())
    }

    /// Completes a key rotation by moving `key` to `validator.key`, unless it is already the current key.
    ///
    /// # Errors
    /// Fails if the key files cannot be renamed.
    pub(super) fn make_present(&self, key: &SecretKey) -> Result<(), NodeError> {
        if self.public() == Some(key.public()) {
            return Ok(());
        }
        let mut read_at = self.0.read_at.lock().unwrap_or_else(PoisonError::into_inner);
        let folder = &self.0.folder;
        let present = self.0.folder.join(VALIDATOR_KEY_FILE);
        if let Some(old) = self.public().filter(|_| present.exists()) {
            before_write()?;
            rename_durably(&present, &folder.join(format!("validator.{}.key", &old.to_string()[2..10])))?;
        }
        before_write()?;
        rename_durably(&folder.join(NEXT_VALIDATOR_KEY_FILE), &present)?;
        (*self.keys(), *read_at) = (Keys { present: Some(key.clone()), next: None }, None);
        tracing::info!("this member uses its next key from now on");
        Ok(())
    }
}
