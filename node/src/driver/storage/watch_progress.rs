//! Reads and writes `watched.json`, which holds for how long a proof-of-work node has watched its newest blocks.
//!
//! Each entry names its block by hash, so it gives no time to another branch, even after an older release has run
//! in the directory. A checksum keeps a damaged number from settling blocks early. The rule of settling keeps about
//! a hundred entries for each of its two depths, which bounds the file.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_consensus_core::pow::settlement::{Arrival, WatchProgress, WatchedHeights};
use synod_files::read;
use synod_types::hash::sha256;
use synod_types::{B256, BlockHash, Header, Height};

use crate::driver::stall::watch_disk_operation;

const FILE: &str = "watched.json";
const FILE_LIMIT: usize = 64 * 1024;
/// The watched time that is worth a write. A restart loses less than this.
const WRITE_STEP_MS: u64 = 250;

/// A block of the chain at the time of writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WatchedBlock {
    pub(super) height: Height,
    pub(super) hash: BlockHash,
}

impl WatchedBlock {
    /// Returns the block's height if it is among the `headers`, which begin at height 1.
    pub(super) fn height_in(self, headers: &[Header]) -> Option<Height> {
        let header = headers.get(usize::try_from(self.height.0.checked_sub(1)?).ok()?)?;
        (header.hash() == self.hash).then_some(self.height)
    }
}

pub(super) struct ProgressFile {
    path: PathBuf,
    /// The total watched time at the last write of this run.
    written_ms: u64,
    has_rewound: bool,
}

#[derive(Serialize, Deserialize)]
struct Checksummed {
    progress: StoredProgress,
    checksum: B256,
}

#[derive(Serialize, Deserialize)]
struct StoredProgress {
    watched_ms: u64,
    safe: StoredDepth,
    settled: StoredDepth,
}

/// The blocks that are watched for one depth.
#[derive(Serialize, Deserialize)]
struct StoredDepth {
    completed: Option<WatchedBlock>,
    arrivals: Vec<StoredArrival>,
}

#[derive(Serialize, Deserialize)]
struct StoredArrival {
    block: WatchedBlock,
    watched_ms: u64,
}

impl ProgressFile {
    pub(super) fn new(folder: &Path) -> Self {
        Self { path: folder.join(FILE), written_ms: 0, has_rewound: false }
    }

    /// Returns the stored progress of those blocks that are among the `headers`, which begin at height 1.
    pub(super) fn read(&self, headers: &[Header]) -> Option<WatchProgress> {
        let Checksummed { progress, checksum } = read::read_json(&self.path, FILE_LIMIT).ok()?;
        if progress.checksum() != checksum {
            return None;
        }
        let StoredProgress { watched_ms, safe, settled } = progress;
        Some(WatchProgress {
            watched_ms,
            completed: WatchedHeights {
                safe: safe.completed_height_in(headers),
                settled: settled.completed_height_in(headers),
            },
            safe: safe.arrivals_in(headers),
            settled: settled.arrivals_in(headers),
        })
    }

    pub(super) fn note_rewind(&mut self) {
        self.has_rewound = true;
    }

    /// Replaces the file if time has been added or discarded. `block_at` returns the chain's block at a height.
    pub(super) fn store(
        &mut self,
        progress: &WatchProgress,
        block_at: impl Fn(Height) -> Option<WatchedBlock>,
    ) {
        if !self.has_rewound && progress.watched_ms.saturating_sub(self.written_ms) < WRITE_STEP_MS {
            return;
        }
        let stored_arrival = |arrival: &Arrival| {
            Some(StoredArrival { block: block_at(Height(arrival.height))?, watched_ms: arrival.watched_ms })
        };
        let depth = |completed: Height, arrivals: &[Arrival]| StoredDepth {
            completed: block_at(completed),
            arrivals: arrivals.iter().filter_map(stored_arrival).collect(),
        };
        let stored = StoredProgress {
            watched_ms: progress.watched_ms,
            safe: depth(progress.completed.safe, &progress.safe),
            settled: depth(progress.completed.settled, &progress.settled),
        };
        let file = Checksummed { checksum: stored.checksum(), progress: stored };
        let bytes = serde_json::to_vec(&file).expect("the progress always serializes");
        match watch_disk_operation(|| synod_files::write::replace(&self.path, &bytes)) {
            Ok(()) => {
                self.written_ms = progress.watched_ms;
                self.has_rewound = false;
            }
            Err(error) => tracing::warn!(%error, "cannot write {FILE}, so a restart may delay settling"),
        }
    }
}

impl StoredProgress {
    fn checksum(&self) -> B256 {
        sha256(&[&serde_json::to_vec(self).expect("the progress always serializes")])
    }
}

impl StoredDepth {
    fn completed_height_in(&self, headers: &[Header]) -> Height {
        self.completed.and_then(|block| block.height_in(headers)).unwrap_or_default()
    }

    fn arrivals_in(&self, headers: &[Header]) -> Vec<Arrival> {
        let on_chain = |stored: &StoredArrival| {
            Some(Arrival { height: stored.block.height_in(headers)?.0, watched_ms: stored.watched_ms })
        };
        self.arrivals.iter().filter_map(on_chain).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::unmined_block;

    fn chain(length: u32) -> Vec<Header> {
        (0..length).map(|nonce| Header { nonce, ..unmined_block().header }).collect()
    }

    /// Stores one entry for each block of `headers`, with the longest numbers that can occur.
    fn store(folder: &Path, headers: &[Header]) -> WatchProgress {
        let arrivals: Vec<_> =
            (1..=headers.len() as u64).map(|height| Arrival { height, watched_ms: u64::MAX }).collect();
        let completed = WatchedHeights { safe: Height(3), settled: Height(1) };
        let progress =
            WatchProgress { watched_ms: u64::MAX, completed, safe: arrivals.clone(), settled: arrivals };
        let block_at =
            |height: Height| Some(WatchedBlock { height, hash: headers[height.0 as usize - 1].hash() });
        ProgressFile::new(folder).store(&progress, block_at);
        progress
    }

    #[test]
    fn the_largest_progress_is_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let headers = chain(110);
        let progress = store(folder.path(), &headers);
        assert_eq!(ProgressFile::new(folder.path()).read(&headers), Some(progress));
    }

    #[test]
    fn progress_stored_for_blocks_of_another_branch_is_dropped() {
        let folder = tempfile::tempdir().unwrap();
        let mut headers = chain(4);
        let stored = store(folder.path(), &headers);
        headers[2..].iter_mut().for_each(|header| header.time += 1);
        let read = ProgressFile::new(folder.path()).read(&headers).unwrap();
        assert_eq!(read.settled, stored.settled[..2]);
        assert_eq!(read.completed, WatchedHeights { safe: Height(0), settled: Height(1) });
    }

    #[test]
    fn a_file_with_a_corrupted_number_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let headers = chain(4);
        store(folder.path(), &headers);
        let path = folder.path().join(FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, text.replacen(&u64::MAX.to_string(), "7", 1)).unwrap();
        assert_eq!(ProgressFile::new(folder.path()).read(&headers), None);
    }
}
