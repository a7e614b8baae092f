//! This node's validator key, and the one that may replace it.
//!
//! `synod validator key --next` puts `validator.next.key` into the folder of a running node, which opens it with its
//! password. When an epoch begins whose committee has that key instead of the present one, the node changes over
//! before its first vote. The old key stays in the folder under another name, because its account holds the tips.
//! A key alone gives no vote ([`crate::driver::committee::seat`]).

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

/// How often the node looks for a next key.
const PAUSE: Duration = Duration::from_millis(250);

/// The keys. Clones share them.
#[derive(Clone, Default)]
pub(in crate::driver) struct OwnKeys(Arc<Inner>);

#[derive(Default)]
struct Inner {
    folder: PathBuf,
    testnet: bool,
    password: Option<Password>,
    keys: Mutex<Keys>,
    /// The time, length and owner of the next key's file, as last read. The owner changes after `sudo` has written the
    /// file. The mutex stays locked while the file is decrypted.
    read_at: Mutex<Option<(SystemTime, u64, u32)>>,
}

#[derive(Default)]
struct Keys {
    present: Option<SecretKey>,
    next: Option<SecretKey>,
}

impl OwnKeys {
    /// Opens the keys in a node's folder.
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

    /// A key that is open already.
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

    /// The present key and the next one.
    pub(in crate::driver) fn all(&self) -> Vec<SecretKey> {
        let keys = self.keys();
        keys.present.iter().chain(&keys.next).cloned().collect()
    }

    /// The addresses of the present key and the next one.
    pub(in crate::driver) fn addresses(&self) -> [Option<Address>; 2] {
        let keys = self.keys();
        [&keys.present, &keys.next].map(|key| key.as_ref().map(|key| address_of(&key.public())))
    }

    /// Reads the next key again if its file has changed.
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

    /// Looks for a next key until the node stops, and proves the keys to peers whenever they change.
    pub(in crate::driver) async fn watch(self, network: Network, stop: Stop) {
        let mut proven = Vec::new();
        while tokio::time::timeout(PAUSE, stop.stopped()).await.is_err() {
            let keys = self.clone();
            // It fails only while the runtime shuts down.
            let _ = tokio::task::spawn_blocking(move || keys.read_next()).await;
            let all = self.all();
            let public: Vec<PublicKey> = all.iter().map(SecretKey::public).collect();
            if std::mem::replace(&mut proven, public) != proven {
                network.prove(&all);
            }
        }
    }

    /// The key that is a member's. If both are, it is the present one.
    pub(in crate::driver) fn member_key(&self, record: &EpochRecord) -> Option<SecretKey> {
        self.read_next();
        self.all().into_iter().find(|key| record.find(&key.public()).is_some())
    }

    /// Moves `key` to `validator.key`, if it is the next one.
    ///
    /// # Errors
    /// The disk failed.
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
