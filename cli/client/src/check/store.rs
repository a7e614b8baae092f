//! Caches proven facts on disk: the genesis summary, the committees, the highest block, and the nonces of the wallet's
//! accounts.
//!
//! Nodes can prove all of these again. A missing, damaged or unwritable file is therefore not an error, and
//! the numbers are not synced to disk.

use std::collections::HashMap;
use std::fs::{DirBuilder, File};
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::PathBuf;
use std::sync::Mutex;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_files::write::{Existing, write_private};
use synod_types::hash::sha256;
use synod_types::{Height, codec};

use super::committees::Committees;
use super::genesis::GenesisSummary;
use super::locked;

/// The maximum size of a cache file. It is enough for 200,000 committees of four members.
const FILE_LIMIT: usize = 64 * 1024 * 1024;

#[derive(Debug, Default)]
pub(super) struct Store {
    folder: Option<PathBuf>,
    numbers: Mutex<HashMap<String, u64>>,
}

impl Store {
    pub(super) fn new(folder: Option<PathBuf>) -> Self {
        Self { folder, ..Self::default() }
    }

    pub(super) fn committees(&self) -> Option<Committees> {
        self.read("committees")
    }

    pub(super) fn save_committees(&self, committees: &Committees) {
        self.write("committees", committees);
    }

    pub(super) fn genesis_summary(&self) -> Option<GenesisSummary> {
        self.read("genesis")
    }

    pub(super) fn save_genesis_summary(&self, summary: &GenesisSummary) {
        self.write("genesis", summary);
    }

    pub(super) fn height(&self) -> Height {
        Height(self.read_number("height"))
    }

    pub(super) fn read_number(&self, name: &str) -> u64 {
        self.read(name).max(locked(&self.numbers).get(name).copied()).unwrap_or_default()
    }

    /// Keeps `number` under `name` for this process only. Returns false if the stored value is at least as great.
    pub(super) fn remember_if_greater(&self, name: &str, number: u64) -> bool {
        if number <= self.read_number(name) {
            return false;
        }
        locked(&self.numbers).insert(name.to_owned(), number);
        true
    }

    /// Stores `number` under `name` if it is greater than the stored value.
    pub(super) fn store_if_greater(&self, name: &str, number: u64) {
        if self.remember_if_greater(name, number)
            && let Some(path) = self.path_to_write(name)
            && let Ok(file) = File::options().create(true).truncate(false).write(true).open(path)
            && file.lock().is_ok()
        {
            let _ = file.write_all_at(&with_checksum(&self.read_number(name)), 0);
        }
    }

    fn read<T: DeserializeOwned + Serialize>(&self, name: &str) -> Option<T> {
        let bytes = synod_files::read::read_bytes(&self.folder.as_ref()?.join(name), FILE_LIMIT).ok()?;
        let (checksum, content) = bytes.split_first_chunk::<32>()?;
        (sha256(&[content]) == checksum).then(|| codec::decode::<T, FILE_LIMIT>(content).ok())?
    }

    fn write(&self, name: &str, value: &impl Serialize) {
        if let Some(path) = self.path_to_write(name) {
            let _ = write_private(&path, &with_checksum(value), Existing::Replace);
        }
    }

    fn path_to_write(&self, name: &str) -> Option<PathBuf> {
        let folder = self.folder.as_ref()?;
        DirBuilder::new().recursive(true).mode(0o700).create(folder).ok()?;
        Some(folder.join(name))
    }
}

fn with_checksum(value: &impl Serialize) -> Vec<u8> {
    let content = codec::encode(value);
    [sha256(&[&content]).as_slice(), &content].concat()
}
