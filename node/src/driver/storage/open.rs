//! Opens the block log with its shelf. Only the newest segments are read.

use synod_ledger::disk::{Folders, RealFolders};
use synod_ledger::indexed_height;
use synod_ledger::log::blocks::{BlockLog, BlockLogError, OpenedBlocks, finish_replacement, open_shelf};
use synod_ledger::log::{LogError, LogOptions, Salt};
use synod_types::{Genesis, Height};

use super::disk::{NodeDisk, open_disk};
use super::history::BLOCKS;
use super::past::{self, LostWork};
use super::repair::{cut, segment};
use crate::config::Config;
use crate::driver::clock::Clock;
use crate::driver::start::{INDEX, INDEX_COPY, NodeError, random};

/// Opens the node's block log, after whatever a crash has left to do. A damaged tail is cut. If blocks may be lost, that is
/// noted first.
pub(in crate::driver) fn open_own_log(
    config: &Config,
    genesis: &Genesis,
    shelving: &mut dyn FnMut(u64),
) -> Result<BlockLog<NodeDisk>, NodeError> {
    let folders = RealFolders(config.folder.clone());
    finish_replacement(&folders, BLOCKS)?;
    folders.remove_folder(INDEX_COPY).map_err(BlockLogError::from)?;
    segment::adopt_copy(config, genesis)?;
    past::move_if_planned(&config.folder)?;
    let note_loss = |had: Option<Height>| match had.max(indexed_height(&config.folder.join(INDEX))) {
        _ if genesis.ordering.has_committee() => past::note_loss(&config.folder, Clock::start().wall()),
        Some(had) => LostWork::note(&config.folder, Clock::start().wall(), had),
        None => Ok(()),
    };
    // Before opening mends the log: after that, nothing would show the loss.
    if std::fs::read_dir(config.folder.join(BLOCKS)).map_or(true, |mut files| files.next().is_none()) {
        note_loss(None)?;
    }
    loop {
        match open_log(config, genesis, BLOCKS, shelving)? {
            OpenedBlocks::Whole(log, report) => {
                tracing::info!(?report, "the block log is whole");
                if report.torn.is_some()
                    || report.rolled_back_from.is_some()
                    || report.marker_rebuilt
                    || !report.mended.is_empty()
                {
                    note_loss(None)?;
                }
                return Ok(log);
            }
            OpenedBlocks::Damaged(log) => {
                note_loss(log.tip().map(|tip| tip.height))?;
                cut::cut_before_damage(config, log)?;
            }
        }
    }
}

/// Opens a block log in the node's folder. Full segments that are not shelved yet, as in the folder of an earlier release,
/// are shelved first: `shelving` is told how many bytes are done.
pub(in crate::driver) fn open_log(
    config: &Config,
    genesis: &Genesis,
    name: &str,
    shelving: &mut dyn FnMut(u64),
) -> Result<OpenedBlocks<NodeDisk>, NodeError> {
    let (disk, options) =
        (open_disk(&config.folder.join(name), config.storage.sync)?, LogOptions::blocks(Salt(random()?)));
    let is_mined = !genesis.ordering.has_committee();
    let shelf = open_shelf(disk.clone(), options, is_mined).map_err(BlockLogError::from)?;
    loop {
        match shelf.shelve_next() {
            Ok(true) => shelving(
                u64::from(shelf.seam().segment - shelf.floor().segment) * u64::from(options.segment_bytes),
            ),
            // Opening finds the damage, and needs no room.
            Ok(false) | Err(LogError::Damaged { .. }) => break,
            Err(LogError::Disk(error)) if error.is_no_space() => break,
            Err(error) => return Err(BlockLogError::from(error).into()),
        }
    }
    Ok(BlockLog::open_shelved(disk, options, shelf)?)
}
