//! Opens a node's logs read-only, so that they can be inspected while the node is running.

use std::path::Path;
use std::sync::Arc;

use serde::Serialize;
use synod_consensus_core::committee::Certificate;
use synod_ledger::disk::{Disk, RealDisk};
use synod_ledger::indexed_height;
use synod_ledger::log::blocks::{BlockLogError, ReadOnlyBlocks, open_sealed};
use synod_ledger::log::sealed::SealedSegments;
use synod_ledger::log::{LogOptions, ReadOnlyLog, Salt};
use synod_types::Height;

use crate::driver::committee::proofs::sealed_certificates;
use crate::driver::error::NodeError;
use crate::driver::storage::block_log::BLOCKS;
use crate::driver::storage::stores::INDEX;

/// A dummy value for the salt in the log's options. The salt is used only when writing, and this module only
/// reads.
pub(super) const SALT: Salt = Salt([0; 16]);

pub(super) fn disk(folder: &Path, name: &str) -> Result<RealDisk, NodeError> {
    let path = folder.join(name);
    let problem = "this directory is missing: either it was lost, or the node has never run here".to_owned();
    RealDisk::open_to_read(&path).map_err(|_| NodeError::Folder { path, problem })
}

pub(in crate::driver) fn read_blocks(
    folder: &Path,
) -> Result<(ReadOnlyBlocks<RealDisk>, Arc<SealedSegments<RealDisk>>), NodeError> {
    let options = LogOptions::blocks(SALT);
    let sealed = open_sealed(disk(folder, BLOCKS)?, options, false).map_err(BlockLogError::from)?;
    Ok((ReadOnlyBlocks::open(disk(folder, BLOCKS)?, options, Arc::clone(&sealed))?, sealed))
}

/// Returns a lower bound on the height that the chain has reached, derived from the file names of the index
/// tables and snapshots.
pub(in crate::driver) fn known_height(folder: &Path) -> Height {
    let names = disk(folder, "snapshots").ok().and_then(|disk| disk.list().ok()).unwrap_or_default();
    let snapshots = names.iter().filter_map(|name| name.strip_suffix(".manifest")?.parse().ok().map(Height));
    snapshots.chain(indexed_height(&folder.join(INDEX))).max().unwrap_or_default()
}

/// Returns true if the log ends below the height `known`, which the chain had reached, and no reorganisation to a
/// shorter branch explains that.
pub(in crate::driver) fn has_lost_blocks(blocks: &ReadOnlyBlocks<RealDisk>, known: Height) -> bool {
    let last = Height(blocks.heights().end.0.saturating_sub(1));
    known > last.max(blocks.highest_reverted().unwrap_or_default())
}

/// Opens the log of finality certificates read-only. Returns its older, indexed (sealed) segments, the
/// certificates in the newer segments, and the number of damaged records in those newer segments.
pub(in crate::driver) fn read_certificates(
    folder: &Path,
) -> Result<(SealedSegments<RealDisk>, Vec<Certificate>, u64), NodeError> {
    let options = LogOptions::votes(SALT);
    let mut tail = Vec::new();
    let sealed = sealed_certificates::open_sealed(disk(folder, "certificates")?, options)
        .map_err(NodeError::Certificates)?;
    let log = ReadOnlyLog::open_from(
        disk(folder, "certificates")?,
        options,
        Some(sealed.boundary()),
        &mut |_, payload| {
            tail.extend(sealed_certificates::decode(payload));
        },
    );
    let damaged = log.map_err(NodeError::Certificates)?.damaged();
    Ok((sealed, tail, damaged))
}

/// A damaged file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Damage {
    /// The damaged file's path within the data directory. For damage in a log's newest segments, this is the
    /// log's directory.
    pub file: String,
    /// A description of the damage.
    pub problem: String,
    /// The height of a block that the damage makes unreadable, if the damage is in an old segment of the
    /// block log.
    pub block: Option<Height>,
}

impl Damage {
    pub(in crate::driver) fn of(file: &str, problem: impl std::fmt::Display) -> Self {
        Self { file: file.to_owned(), problem: problem.to_string(), block: None }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_ledger::log::blocks::{BlockLog, Tip};
    use synod_types::{B256, BlockHash};

    use super::*;
    use crate::driver::storage::disk::open_disk;

    #[test]
    fn reverted_blocks_are_not_lost_blocks() {
        let folder = tempfile::tempdir().unwrap();
        let disk = open_disk(&folder.path().join(BLOCKS), false).unwrap();
        let mut log = BlockLog::create(disk, LogOptions::blocks(SALT)).unwrap();
        let tip =
            |height: u8| Tip { height: Height(height.into()), hash: BlockHash(B256::repeat_byte(height)) };
        for height in 1..=9 {
            log.append(tip(height), tip(height - 1).hash, &[height; 200]).unwrap();
        }
        log.rewind(tip(2)).unwrap();
        log.commit().unwrap();
        let (blocks, _) = read_blocks(folder.path()).unwrap();
        assert_eq!([2, 9, 10].map(|known| has_lost_blocks(&blocks, Height(known))), [false, false, true]);
    }
}
