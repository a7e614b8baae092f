//! Stores what a proof-of-work node has watched of the mining (POW-16), which the chain does not show.
//!
//! `settled.json` holds the blocks that the node has settled by time, and is written before they are reported. The
//! time of the later blocks is in [`super::watch_progress`]. If either file is lost, the node only has to watch
//! those blocks again.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_consensus_core::pow::settlement::{Settlement, WatchedHeights};
use synod_files::read;
use synod_ledger::execution::genesis_block;
use synod_types::{BlockHash, Genesis, Header, Height};

use super::watch_progress::{ProgressFile, WatchedBlock};
use crate::driver::stall::watch_disk_operation;

const FILE: &str = "settled.json";
/// Release 0.6.0 reads a larger file as empty.
const FILE_LIMIT: usize = 4 * 1024;

/// The files in which a node keeps the watched blocks.
pub(crate) struct WatchedFiles {
    path: PathBuf,
    stored: Option<WatchedBlocks>,
    progress: ProgressFile,
}

/// The last blocks that were watched for long enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct WatchedBlocks {
    safe: WatchedBlock,
    settled: WatchedBlock,
}

impl WatchedFiles {
    /// Reads the files in a data directory, and applies the rule of settling to the chain whose `headers` begin at
    /// height 1. A missing or damaged file is treated as empty. Nothing is written.
    pub(crate) fn open(folder: &Path, genesis: &Genesis, headers: &[Header]) -> (Self, Settlement) {
        let mut settlement =
            Settlement::new(&genesis.pow, genesis.testnet, &genesis_block(genesis).header, headers);
        let path = folder.join(FILE);
        let stored: Option<WatchedBlocks> = read::read_json(&path, FILE_LIMIT).ok();
        if let Some(WatchedBlocks { safe, settled }) = stored {
            settlement.restore(WatchedHeights {
                safe: safe.height_in(headers).unwrap_or_default(),
                settled: settled.height_in(headers).unwrap_or_default(),
            });
        }
        let progress = ProgressFile::new(folder);
        if let Some(stored) = progress.read(headers) {
            settlement.resume(&stored);
        }
        (Self { path, stored, progress }, settlement)
    }

    /// Makes the next call of [`Self::store`] discard the time of blocks that were reverted.
    pub(in crate::driver) fn note_rewind(&mut self) {
        self.progress.note_rewind();
    }

    /// Durably stores what has changed. `hash_at` returns the hash of the chain's block at a height.
    pub(in crate::driver) fn store(
        &mut self,
        settlement: &Settlement,
        hash_at: impl Fn(Height) -> Option<BlockHash>,
    ) {
        let block = |height| Some(WatchedBlock { height, hash: hash_at(height)? });
        if let Some(watched) = settlement.watched()
            && let (Some(safe), Some(settled)) = (block(watched.safe), block(watched.settled))
        {
            self.store_settled(WatchedBlocks { safe, settled });
        }
        if let Some(progress) = settlement.progress() {
            self.progress.store(&progress, block);
        }
    }

    fn store_settled(&mut self, blocks: WatchedBlocks) {
        if self.stored == Some(blocks) {
            return;
        }
        let bytes = serde_json::to_vec(&blocks).expect("the blocks always serialize");
        match watch_disk_operation(|| synod_files::write::replace(&self.path, &bytes)) {
            Ok(()) => self.stored = Some(blocks),
            Err(error) => {
                tracing::warn!(%error, "cannot write {FILE}, so a restart may lower the settled height");
            }
        }
    }
}
