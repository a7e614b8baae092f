//! Opens a node's logs read-only, so that they can be inspected while the node is running.

use std::path::Path;
use std::sync::Arc;

use serde::Serialize;
use synod_consensus_core::committee::Certificate;
use synod_ledger::block_log::header_of;
use synod_ledger::indexed_height;
use synod_log::blocks::{BlockLogError, ReadOnlyBlocks, Tip, open_sealed};
use synod_log::disk::{Disk, RealDisk};
use synod_log::sealed::SealedSegments;
use synod_log::{LogOptions, ReadOnlyLog, Salt};
use synod_types::{Header, Height};

use crate::driver::committee::proofs::sealed_certificates;
use crate::driver::error::NodeError;
use crate::driver::storage::block_log::BLOCKS;
use crate::driver::storage::headers;
use crate::driver::storage::stores::INDEX;

/// A dummy value for the salt in the log's options. The salt is used only when writing, and this module only
/// reads.
pub(super) const SALT: Salt = Salt([0; 16]);

pub(super) fn disk(folder: &Path, name: &str) -> Result<RealDisk, NodeError> {
    let path = folder.join(name);
    let problem = "this directory is missing: either it was lost, or the node has never run here".to_owned();
    RealDisk::open_to_read(&path).map_err(|_| NodeError::Folder { path, problem })
}

pub(crate) fn read_blocks(
    folder: &Path,
) -> Result<(ReadOnlyBlocks<RealDisk>, Arc<SealedSegments<RealDisk>>), NodeError> {
    let options = LogOptions::blocks(SALT);
    let sealed = open_sealed(disk(folder, BLOCKS)?, options, false).map_err(BlockLogError::from)?;
    Ok((ReadOnlyBlocks::open(disk(folder, BLOCKS)?, options, Arc::clone(&sealed))?, sealed))
}

/// The headers of a proof-of-work node's pruned blocks, as far as they can be read from height 1.
pub(super) struct PrunedHeaders {
    pub(super) headers: Vec<Header>,
    /// The number of headers that came from the `headers` file.
    pub(super) stored: usize,
    /// True if the headers reach the last pruned block.
    pub(super) is_complete: bool,
}

/// Reads the headers of the pruned blocks. Returns `None` if nothing is pruned, or if the log cannot be read.
pub(super) fn read_pruned_headers(folder: &Path) -> Option<PrunedHeaders> {
    let options = LogOptions::blocks(SALT);
    let sealed = open_sealed(disk(folder, BLOCKS).ok()?, options, true).ok()?;
    let blocks: ReadOnlyBlocks<RealDisk> =
        ReadOnlyBlocks::open(disk(folder, BLOCKS).ok()?, options, sealed).ok()?;
    let first = Some(blocks.heights().start).filter(|first| first.0 > 1)?;
    let base = Tip { height: Height(first.0 - 1), hash: blocks.block_at(first).ok()?.parent };
    let (headers, stored) =
        headers::read(folder, base, |height| header_of(&blocks.sealed_head(height).ok()?).ok());
    Some(PrunedHeaders { is_complete: headers::end_at(&headers, base), headers, stored })
}

/// Returns the headers of a proof-of-work chain from height 1, up to the tip or the first unreadable header.
pub(crate) fn read_headers(folder: &Path, blocks: &ReadOnlyBlocks<RealDisk>) -> Vec<Header> {
    let first = blocks.heights().start.0.max(1);
    let mut headers = read_pruned_headers(folder).map_or_default(|pruned| pruned.headers);
    // A running node may have pruned more since `blocks` was opened.
    headers.truncate(usize::try_from(first - 1).unwrap_or(usize::MAX));
    if headers.len() as u64 + 1 < first {
        return headers;
    }
    // A segment's table is much cheaper to read than its blocks, but may hold a block that was reverted later. The
    // headers are therefore read from the tip down, so that each child confirms its parent.
    let mut descending: Vec<Header> = Vec::new();
    for height in (first..blocks.heights().end.0).rev().map(Height) {
        let is_parent =
            |header: &Header| descending.last().is_some_and(|child| child.parent == header.hash());
        let in_table =
            blocks.sealed_head(height).ok().and_then(|head| header_of(&head).ok()).filter(is_parent);
        match in_table.or_else(|| header_of(&blocks.block_at(height).ok()?.bytes).ok()) {
            Some(header) => descending.push(header),
            None => descending.clear(),
        }
    }
    headers.extend(descending.into_iter().rev());
    headers
}

/// Returns a lower bound on the height that the chain has reached, derived from the file names of the index
/// tables and snapshots.
pub(crate) fn known_height(folder: &Path) -> Height {
    let names = disk(folder, "snapshots").ok().and_then(|disk| disk.list().ok()).unwrap_or_default();
    let snapshots = names.iter().filter_map(|name| name.strip_suffix(".manifest")?.parse().ok().map(Height));
    snapshots.chain(indexed_height(&folder.join(INDEX))).max().unwrap_or_default()
}

/// Returns true if the log ends below the height `known`, which the chain had reached, and no reorganisation to a
/// shorter branch explains that.
pub(crate) fn has_lost_blocks(blocks: &ReadOnlyBlocks<RealDisk>, known: Height) -> bool {
    let last = Height(blocks.heights().end.0.saturating_sub(1));
    known > last.max(blocks.highest_reverted().unwrap_or_default())
}

/// Opens the log of finality certificates read-only. Returns its older, indexed (sealed) segments, the
/// certificates in the newer segments, and the number of damaged records in those newer segments.
pub(crate) fn read_certificates(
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
    pub(crate) fn of(file: &str, problem: impl std::fmt::Display) -> Self {
        Self { file: file.to_owned(), problem: problem.to_string(), block: None }
    }
}

#[cfg(test)]
mod tests {
    use synod_log::blocks::{BlockLog, Tip};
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
