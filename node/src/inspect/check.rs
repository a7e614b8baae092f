//! Checks the integrity of all logs and snapshots in a data directory. The node may be running during the
//! check.

use std::path::Path;

use serde::Serialize;
use synod_ledger::indexed_height;
use synod_ledger::snapshot::Snapshots;
use synod_log::LogError;
use synod_log::blocks::ReadOnlyBlocks;
use synod_log::disk::RealDisk;
use synod_log::sealed::SealedSegments;
use synod_types::{Block, Genesis, Height};

use super::auxiliary_files;
use super::logs::{Damage, disk, has_lost_blocks, known_height, read_blocks, read_certificates};
use crate::driver::committee::proofs::epoch_ends::stored_ends;
use crate::driver::committee::proofs::sealed_certificates;
use crate::driver::error::NodeError;
use crate::driver::maintenance::snapshots;
use crate::driver::storage::block_log::BLOCKS;
use crate::driver::storage::stores::INDEX;
use crate::home::read_genesis;

/// The result of checking a data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FolderCheck {
    /// The height of the first block in the log.
    pub first: Height,
    /// The height of the last block in the log. If the log's newest segments are damaged, this is the last
    /// block before the damage.
    pub last: Height,
    /// The number of snapshots that were checked.
    pub snapshots: usize,
    /// The damaged files that were found.
    pub damaged: Vec<Damage>,
}

/// Checks all files in a data directory that the node needs to start or to serve requests. The progress
/// callback `reached` receives the current subdirectory, the number of parts done, and the total.
///
/// # Errors
/// Fails if the path is not a data directory or cannot be read.
pub fn check_folder(folder: &Path, reached: &dyn Fn(&str, usize, usize)) -> Result<FolderCheck, NodeError> {
    let genesis = read_genesis(folder)?;
    let known = known_height(folder);
    let (blocks, sealed) = match read_blocks(folder) {
        Err(error) if folder.join(INDEX).is_dir() => {
            let damaged = vec![Damage::of("blocks/", error)];
            return Ok(FolderCheck { first: Height(1), last: Height(0), snapshots: 0, damaged });
        }
        read => read?,
    };
    let first = blocks.heights().start.max(Height(1));
    let last = Height(blocks.heights().end.0.saturating_sub(1));
    let mut damaged = check_log(folder, BLOCKS, &sealed, blocks.damaged(), reached);
    if blocks.damaged() == 0 && (blocks.ends_early() || has_lost_blocks(&blocks, known)) {
        damaged.push(Damage::of("blocks/", format!("the log ends at block {last}, and was longer")));
    }
    match genesis.ordering.has_committee().then(|| read_certificates(folder)) {
        Some(Ok((sealed, tail, frames))) => {
            damaged.extend(check_log(folder, "certificates", &sealed, frames, reached));
            let ends = stored_ends(folder, &genesis);
            let is_certified = |height: Height| {
                ends.iter().any(|end| end.next.base == height)
                    || tail.iter().any(|certificate| certificate.statement.height == height)
                    || sealed_certificates::lowest(&sealed, height, height.0 + 1).is_some()
            };
            let lost = epoch_ends(&blocks, last).filter(|end| !is_certified(*end));
            damaged.extend(lost.map(|end| {
                Damage::of("certificates/", format!("block {end} ends an epoch, and its certificate is lost"))
            }));
        }
        Some(Err(error)) => damaged.push(Damage::of("certificates/", error)),
        None => {}
    }
    let snapshots = check_snapshots(folder, &genesis, &mut damaged, reached)?;
    let base = Height(first.0 - 1);
    let lowest = [Height(0)].iter().chain(&snapshots).copied().find(|height| *height >= base);
    // Startup reads the 256 headers below the index's checkpoint. Those that precede the log must come from a
    // snapshot.
    let checkpoint =
        indexed_height(&folder.join(INDEX)).filter(|height| (base.0..base.0 + 255).contains(&height.0));
    if lowest.is_none_or(|lowest| checkpoint.is_some_and(|checkpoint| checkpoint < lowest)) {
        damaged.push(Damage::of(
            "snapshots/",
            format!("the log begins at block {first}, and its snapshot is missing"),
        ));
    }
    reached(INDEX, 0, 1);
    damaged.extend(auxiliary_files::check(folder, &genesis, lowest)?);
    Ok(FolderCheck { first, last, snapshots: snapshots.len(), damaged })
}

/// Returns the height of the last block of each earlier epoch, newest first. The search starts at block
/// `from`, and stops where the stored blocks end.
fn epoch_ends(blocks: &ReadOnlyBlocks<RealDisk>, from: Height) -> impl Iterator<Item = Height> {
    let end_below = |height: &Height| {
        let slot = Block::from_bytes(&blocks.block_at(*height).ok()?.bytes).ok()?.commitment.position.slot;
        (1..height.0).contains(&slot.0).then(|| Height(height.0 - slot.0))
    };
    std::iter::successors(Some(from), end_below).skip(1)
}

/// Checks all snapshots, adds any problems to `damaged`, and returns the snapshots' heights in ascending
/// order.
fn check_snapshots(
    folder: &Path,
    genesis: &Genesis,
    damaged: &mut Vec<Damage>,
    reached: &dyn Fn(&str, usize, usize),
) -> Result<Vec<Height>, NodeError> {
    let Ok(disk) = disk(folder, "snapshots") else { return Ok(Vec::new()) };
    let (found, errors) = Snapshots::open_to_read(disk, genesis).map_err(NodeError::Snapshots)?;
    damaged.extend(errors.iter().map(|error| Damage::of("snapshots/", error)));
    let all = found.manifests();
    let state_base = crate::driver::storage::floor::read(folder).unwrap_or_default().state;
    for (done, manifest) in all.iter().enumerate() {
        reached("snapshots", done, all.len());
        // A running node may have replaced the snapshot during the check.
        let is_there = || folder.join(format!("snapshots/{}.manifest", manifest.height())).exists();
        if let Some(problem) = snapshots::find_damage(&found, manifest, genesis, true, state_base)
            && is_there()
        {
            damaged.push(Damage::of("snapshots/", problem));
        }
    }
    Ok(all.iter().map(|manifest| manifest.height()).collect())
}

fn check_log(
    folder: &Path,
    name: &str,
    sealed: &SealedSegments<RealDisk>,
    frames: u64,
    reached: &dyn Fn(&str, usize, usize),
) -> Vec<Damage> {
    let all = sealed.summaries(<[_]>::to_vec);
    let mut damaged = Vec::new();
    for (done, summary) in all.iter().enumerate() {
        reached(name, done, all.len());
        let segment = summary.begin.segment;
        let (kind, problem, at) = match sealed.check(summary) {
            Ok(None) => continue,
            Ok(Some(_)) => (
                "table",
                "this derived table is wrong".to_owned(),
                (0..summary.rows).find(|at| sealed.rows(summary, *at..at + 1).is_err()),
            ),
            Err(error) => {
                let frame =
                    if let LogError::Damaged { frame, .. } = error { frame } else { summary.begin.frame };
                let at = sealed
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
        // A running node may have pruned the segment during the check.
        let is_pruned = || disk(folder, name).is_ok_and(|disk| sealed.is_removed_on(&disk, segment));
        let block = if name == BLOCKS { at.map(|at| Height(summary.low + u64::from(at))) } else { None };
        if !is_pruned() {
            damaged.push(Damage { file: format!("{name}/{segment:010}.{kind}"), problem, block });
        }
    }
    let problem = format!("{frames} of the frames in the newest segments cannot be read");
    if frames > 0 {
        damaged.push(Damage { file: format!("{name}/"), problem, block: None });
    }
    damaged
}
