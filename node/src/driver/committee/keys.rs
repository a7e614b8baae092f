//! This node's validator key, and the one that may replace it.
//!
//! `synod validator key --next` puts `validator.next.key` into the folder of a running node, which opens it with its
//! password. When an epoch begins whose committee has that key instead of the present one, the node changes over
//! before its first vote. The old key stays in the folder under another name, because its account holds the tips.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use synod_consensus_core::committee::Committee;
use synod_types::{PublicKey, SecretKey};

use super::vote_journal::begin_member;
use crate::driver::start::NodeError;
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
    /// The time and length of the next key's file, as last read. It stays locked while the file is decrypted.
    read_at: Mutex<Option<(SystemTime, u64)>>,
}

#[derive(Default)]
struct Keys {
    present: Option<SecretKey>,
    next: Option<SecretKey>,
}

impl OwnKeys {
    /// Opens the keys in a node's folder.
    ///
    /// # Errors
    /// [`NodeError`].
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

    #[cfg(test)]
    pub(super) fn of(key: SecretKey) -> Self {
        Self(Arc::new(Inner {
            keys: Mutex::new(Keys { present: Some(key), next: None }),
            ..Inner::default()
        }))
    }

    fn keys(&self) -> MutexGuard<'_, Keys> {
        self.0.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn present(&self) -> Option<SecretKey> {
        self.keys().present.clone()
    }

    pub(super) fn public(&self) -> Option<PublicKey> {
        self.keys().present.as_ref().map(SecretKey::public)
    }

    /// The present key and the next one.
    pub(in crate::driver) fn all(&self) -> Vec<SecretKey> {
        let keys = self.keys();
        keys.present.iter().chain(&keys.next).cloned().collect()
    }

    /// The keys with which this node could vote in the next epoch. The present one needs its `votes/`.
    pub(super) fn usable(&self) -> Vec<SecretKey> {
        let (has_votes, keys) = (super::vote_journal::has_votes(&self.0.folder), self.keys());
        keys.present.iter().filter(|_| has_votes).chain(&keys.next).cloned().collect()
    }

    /// Reads the next key again if its file has changed.
    fn read_next(&self) {
        let Inner { folder, testnet, password, read_at, .. } = &*self.0;
        let mut read_at = read_at.lock().unwrap_or_else(PoisonError::into_inner);
        let written_at = std::fs::metadata(folder.join(NEXT_VALIDATOR_KEY_FILE))
            .and_then(|file| Ok((file.modified()?, file.len())))
            .ok();
        if std::mem::replace(&mut *read_at, written_at) == written_at {
            return;
        }
        let next = identity::open_next_validator(folder, *testnet, password.as_ref());
        self.keys().next =
            next.inspect_err(|error| tracing::error!(%error, "the next key cannot be used")).ok().flatten();
    }

    /// Looks for a next key until the node stops, and proves the keys to peers whenever they change.
    pub(super) async fn watch(self, network: Network, stop: Stop) {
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

    /// The key for an epoch. If only the next one is a member's, it becomes the present one. The journal of votes must
    /// be closed. After a crash in here, the next start does the same again.
    ///
    /// # Errors
    /// The disk failed.
    pub(super) fn for_epoch(&self, committee: &Committee) -> Result<Option<SecretKey>, NodeError> {
        self.read_next();
        let (folder, record, mut keys) = (&self.0.folder, committee.record(), self.keys());
        let place = |key: &Option<SecretKey>| record.find(&key.as_ref()?.public());
        if let (None, Some(place)) = (place(&keys.present), place(&keys.next)) {
            begin_member(folder, record.members[place].incarnation)?;
            let present = folder.join(VALIDATOR_KEY_FILE);
            if let Some(old) = &keys.present {
                let kept = format!("validator.{}.key", &old.public().to_string()[2..10]);
                rename_durably(&present, &folder.join(kept))?;
            }
            rename_durably(&folder.join(NEXT_VALIDATOR_KEY_FILE), &present)?;
            keys.present = keys.next.take();
            tracing::info!(epoch = %record.epoch, "this member votes with its next key from now on");
        }
        Ok(keys.present.clone())
    }
}
