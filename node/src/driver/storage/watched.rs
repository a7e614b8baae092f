//! Stores the blocks that a proof-of-work node has settled by watching the mining for long enough (POW-16).
//!
//! The chain does not show what this node has watched, so without this file the settled height would fall at a
//! restart. If the file is lost, the node only has to watch those blocks again.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_types::{BlockHash, Height};

use crate::driver::stall::on_disk;
use crate::files;

const FILE: &str = "settled.json";
const FILE_LIMIT: usize = 4 * 1024;

/// The last blocks that were watched for long enough. Their hashes tell whether they are still on the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct WatchedBlocks {
    pub(in crate::driver) safe: WatchedBlock,
    pub(in crate::driver) settled: WatchedBlock,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct WatchedBlock {
    pub(in crate::driver) height: Height,
    pub(in crate::driver) hash: BlockHash,
}

pub(in crate::driver) struct WatchedFile {
    path: PathBuf,
    stored: Option<WatchedBlocks>,
}

impl WatchedFile {
    /// Reads the file in a data directory. A missing or damaged file is treated as empty.
    pub(in crate::driver) fn open(folder: &Path) -> Self {
        let path = folder.join(FILE);
        let stored = files::read_json(&path, FILE_LIMIT).ok();
        Self { path, stored }
    }

    pub(in crate::driver) fn stored(&self) -> Option<WatchedBlocks> {
        self.stored
    }

    /// Durably replaces the file's content, unless that is unchanged.
    pub(in crate::driver) fn store(&mut self, blocks: WatchedBlocks) {
        if self.stored == Some(blocks) {
            return;
        }
        let bytes = serde_json::to_vec(&blocks).expect("the blocks always serialize");
        match on_disk(|| synod_files::write::replace(&self.path, &bytes)) {
            Ok(()) => self.stored = Some(blocks),
            Err(error) => {
                tracing::warn!(%error, "cannot write {FILE}, so a restart may lower the settled height");
            }
        }
    }
}
