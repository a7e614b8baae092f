//! An in-memory stand-in for sled, which logs its write batches to a file on a simulated disk.
//!
//! The file is never synced, which models that sled's flush does not guarantee durability. A crash leaves a
//! prefix of the batches.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_log::disk::{Disk, DiskError, DiskFile, SimDisk, SimFile};
use synod_types::codec;

use super::{
    FirstFailure, Pages, StoreError, VALUE_LIMIT, Write, prepend_checksum, verify_and_strip_checksum,
};
use crate::compact::Input;

const FILE: &str = "batches";

pub(crate) struct MemoryPages {
    file: SimFile,
    content: Mutex<Content>,
    first_failure: FirstFailure,
}

#[derive(Default)]
struct Content {
    pages: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The file offset at which the next batch is written.
    end: u64,
    /// The checksum of the last write batch, which is an input to the next batch's checksum. This chaining
    /// rejects leftover batches from before a crash.
    chain: Vec<u8>,
}

impl Content {
    fn apply_batch(&mut self, batch: Vec<Write>, sealed: &[u8]) {
        for (key, value) in batch {
            match value {
                Some(value) => drop(self.pages.insert(key, value)),
                None => drop(self.pages.remove(&key)),
            }
        }
        self.end += 4 + sealed.len() as u64;
        self.chain = sealed[..8].to_vec();
    }

    fn replay_next_batch(&mut self, input: &mut Input<'_>) -> Option<()> {
        let length = u32::from_be_bytes(input.array()?);
        let sealed = input.take(length as usize)?;
        self.apply_batch(
            codec::decode::<_, { 1 << 24 }>(&verify_and_strip_checksum(&self.chain, sealed).ok()?).ok()?,
            sealed,
        );
        Some(())
    }
}

impl MemoryPages {
    pub(crate) fn open(disk: &SimDisk) -> Result<Self, StoreError> {
        let file = match disk.open(FILE) {
            Err(DiskError::NotFound { .. }) => {
                disk.create(FILE).and_then(|file| disk.sync_folder().map(|()| file))?
            }
            file => file?,
        };
        let mut bytes = vec![0; file.length()? as usize];
        let mut content = Content::default();
        file.read_at(0, &mut bytes)?;
        let mut input = Input(&bytes);
        while content.replay_next_batch(&mut input).is_some() {}
        Ok(Self { file, content: Mutex::new(content), first_failure: FirstFailure::default() })
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Pages for MemoryPages {
    fn page(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.first_failure.run(|| Ok(self.content().pages.get(key).cloned()))
    }

    fn keys(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        self.first_failure
            .run(|| Ok(self.content().pages.keys().filter(|key| key.starts_with(prefix)).cloned().collect()))
    }

    fn write(&self, batch: Vec<Write>) -> Result<(), StoreError> {
        assert!(
            batch.iter().flat_map(|(_, value)| value).all(|value| value.len() <= VALUE_LIMIT),
            "a large value"
        );
        self.first_failure.run(|| {
            let mut content = self.content();
            let sealed = prepend_checksum(&content.chain, &codec::encode(&batch));
            self.file.write_at(content.end, &[&(sealed.len() as u32).to_be_bytes()[..], &sealed].concat())?;
            content.apply_batch(batch, &sealed);
            Ok(())
        })
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn first_failure(&self) -> &FirstFailure {
        &self.first_failure
    }
}
