//! Opens a node's logs for reading only, and checks all of them. The node may run meanwhile.

use std::path::Path;
use std::sync::Arc;

use serde::Serialize;
use synod_consensus_core::committee::Certificate;
use synod_ledger::disk::RealDisk;
use synod_ledger::log::blocks::{BlockLogError, ReadOnlyBlocks, open_shelf};
use synod_ledger::log::shelf::Shelf;
use synod_ledger::log::{LogError, LogOptions, ReadOnlyLog, Salt};
use synod_ledger::snapshot::Snapshots;
use synod_types::Height;

use crate::driver::committee::old_certificates;
use crate::driver::start::NodeError;
use crate::driver::storage::history::BLOCKS;
use crate::home::read_genesis;

/// Nothing is written, so nothing needs salt.
const SALT: Salt = Salt([0; 16]);

fn disk(folder: &Path, name: &str) -> Result<RealDisk, NodeError> {
    let path = folder.join(name);
    let problem = "this folder is missing, so the node has never run here".to_owned();
    RealDisk::open_to_read(&path).map_err(|_| NodeError::Folder { path, problem })
}

pub(in crate::driver) fn read_blocks(
    folder: &Path,
) -> Result<(ReadOnlyBlocks<RealDisk>, Arc<Shelf<RealDisk>>), NodeError> {
    let options = LogOptions::blocks(SALT);
    let shelf = open_shelf(disk(folder, BLOCKS)?, options, false).map_err(BlockLogError::from)?;
    Ok((ReadOnlyBlocks::open(disk(folder, BLOCKS)?, options, Arc::clone(&shelf))?, shelf))
}

/// The shelf, the certificates after it, and how many of their frames are damaged.
pub(in crate::driver) fn read_certificates(
    folder: &Path,
) -> Result<(Shelf<RealDisk>, Vec<Certificate>, u64), NodeError> {
    let (options, mut tail) = (LogOptions::votes(SALT), Vec::new());
    let shelf = old_certificates::open_shelf(disk(folder, "certificates")?, options)
        .map_err(NodeError::Certificates)?;
    let log = ReadOnlyLog::open_from(
        disk(folder, "certificates")?,
        options,
        Some(shelf.seam()),
        &mut |_, payload| {
            tail.extend(old_certificates::decode(payload));
        },
    );
    let damaged = log.map_err(NodeError::Certificates)?.damaged();
    Ok((shelf, tail, damaged))
}

/// The result of checking a node's folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FolderCheck {
    /// The first block in the log.
    pub first: Height,
    /// The last one before any damage in the newest segments.
    pub last: Height,
    /// How many snapshots were checked.
    pub snapshots: usize,
    /// Everything that is damaged.
    pub damaged: Vec<Damage>,
}

/// A damaged file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Damage {
    /// Its path in the node's folder; only a folder, if the damage is in the newest segments of a log.
    pub file: String,
    /// The problem.
    pub problem: String,
    /// A block whose reading meets the damage, if it is in an old segment of the block log.
    pub block: Option<Height>,
}

/// Reads every block, certificate and snapshot in a node's folder, and checks their hashes. `reached` is told the folder
/// that is being read, and how many of how many parts are done.
///
/// # Errors
/// This is not a node's folder, or it cannot be read.
pub fn check_folder(folder: &Path, reached: &dyn Fn(&str, usize, usize)) -> Result<FolderCheck, NodeError> {
    let genesis = read_genesis(folder)?;
    let (blocks, shelf) = read_blocks(folder)?;
    let mut damaged = check_log(folder, BLOCKS, &shelf, blocks.damaged(), reached);
    if genesis.ordering.has_committee() {
        let (shelf, _, frames) = read_certificates(folder)?;
        damaged.extend(check_log(folder, "certificates", &shelf, frames, reached));
    }
    let mut snapshots = 0;
    if let Ok(disk) = disk(folder, "snapshots") {
        let (found, mut errors) =
            Snapshots::open_to_read(disk, &genesis).map_err(|error| NodeError::Snapshots(error.into()))?;
        let all = found.manifests();
        for (done, height) in all.iter().map(|manifest| manifest.height()).enumerate() {
            reached("snapshots", done, all.len());
            // A running node may have replaced it meanwhile.
            errors.extend(
                found
                    .verify(height)
                    .err()
                    .filter(|_| folder.join(format!("snapshots/{height}.manifest")).exists()),
            );
        }
        damaged.extend(errors.iter().map(|error| Damage {
            file: "snapshots/".to_owned(),
            problem: error.to_string(),
            block: None,
        }));
        snapshots = all.len();
    }
    let heights = blocks.heights();
    Ok(FolderCheck {
        first: heights.start.max(Height(1)),
        last: Height(heights.end.0.saturating_sub(1)),
        snapshots,
        damaged,
    })
}

fn check_log(
    folder: &Path,
    name: &str,
    shelf: &Shelf<RealDisk>,
    frames: u64,
    reached: &dyn Fn(&str, usize, usize),
) -> Vec<Damage> {
    let (all, mut damaged) = (shelf.summaries(<[_]>::to_vec), Vec::new());
    for (done, summary) in all.iter().enumerate() {
        reached(name, done, all.len());
        let segment = summary.begin.segment;
        let (kind, problem, at) = match shelf.check(summary) {
            Ok(None) => continue,
            Ok(Some(_)) => (
                "table",
                "this derived table is wrong".to_owned(),
                (0..summary.rows).find(|at| shelf.rows(summary, *at..at + 1).is_err()),
            ),
            Err(error) => {
                let frame =
                    if let LogError::Damaged { frame, .. } = error { frame } else { summary.begin.frame };
                let at = shelf
                    .rows(summary, 0..summary.rows)
                    .unwrap_or_default()
                    .iter()
                    .position(|row| row.frame == frame);
                (
                    "seg",
                    format!(
                        "heights {} to {} are in it, and some cannot be read",
                        summary.low,
                        summary.next - 1
                    ),
                    at.map(|at| at as u32),
                )
            }
        };
        // A running node may have pruned it meanwhile.
        let is_pruned = || disk(folder, name).is_ok_and(|disk| shelf.is_removed_on(&disk, segment));
        let block = at.filter(|_| name == BLOCKS).map(|at| Height(summary.low + u64::from(at)));
        damaged.extend((!is_pruned()).then(|| Damage {
            file: format!("{name}/{segment:010}.{kind}"),
            problem,
            block,
        }));
    }
    let problem = format!("{frames} of the frames in the newest segments cannot be read");
    damaged.extend((frames > 0).then(|| Damage { file: format!("{name}/"), problem, block: None }));
    damaged
}
