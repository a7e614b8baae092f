//! Opens the block log. Only the newest segments are read.

use std::path::Path;

use synod_files::listing;
use synod_ledger::indexed_height;
use synod_log::blocks::{
    BlockLog, BlockLogError, OpenedBlocks, ReadOnlyBlocks, finish_replacement, open_sealed,
};
use synod_log::disk::{Folders, RealDisk, RealFolders};
use synod_log::{LogOptions, Salt};
use synod_types::{Block, Genesis, Height};

use super::block_log::{BLOCKS, open_log};
use super::cut;
use super::disk::NodeDisk;
use super::log_copy::adopt_copy;
use super::lost_blocks::{MiningPause, note_loss};
use super::moved_log::move_if_planned;
use super::stores::{INDEX, INDEX_COPY};
use crate::config::Config;
use crate::driver::clock::Clock;
use crate::driver::error::NodeError;

/// Opens the node's block log, after completing any replacement or move of the log that a crash interrupted.
/// A damaged tail is truncated. If blocks may have been lost, this is recorded in `blocks.lost` before the
/// truncation.
pub(crate) fn open_own_log(
    config: &Config,
    genesis: &Genesis,
    sealing: &mut dyn FnMut(u64),
) -> Result<BlockLog<NodeDisk>, NodeError> {
    let folders = RealFolders(config.folder.clone());
    finish_replacement(&folders, BLOCKS)?;
    folders.remove_folder(INDEX_COPY).map_err(BlockLogError::from)?;
    adopt_copy(config, genesis)?;
    move_if_planned(&config.folder)?;
    let note_loss = |had: Option<Height>| match had.max(indexed_height(&config.folder.join(INDEX))) {
        _ if genesis.ordering.has_committee() => note_loss(&config.folder, Clock::start().wall()),
        Some(had) => MiningPause::note(&config.folder, Clock::start().wall(), had),
        None => Ok(()),
    };
    // Check this before opening, which recreates a missing log and would hide the loss.
    if listing::read_dir(config.folder.join(BLOCKS)).map_or(true, |mut files| files.next().is_none()) {
        note_loss(None)?;
    }
    loop {
        match open_log(config, genesis, BLOCKS, sealing)? {
            OpenedBlocks::Whole(log, report) => {
                tracing::debug!(frames = report.frames, "the block log is intact");
                if report.torn.is_some()
                    || report.rolled_back_from.is_some()
                    || report.marker_rebuilt
                    || !report.mended.is_empty()
                {
                    tracing::info!(
                        torn_write = report.torn.is_some(),
                        rolled_back = report.rolled_back_from.is_some(),
                        marker_rebuilt = report.marker_rebuilt,
                        repaired_segments = report.mended.len(),
                        "the block log needed a repair"
                    );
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

/// Reads the log's last block without writing anything, which also works on a full disk. Returns `None` if
/// there is no readable block.
pub(in crate::driver) fn last_stored_block(folder: &Path) -> Option<Block> {
    let disk = || RealDisk::open_to_read(&folder.join(BLOCKS)).ok();
    let options = LogOptions::blocks(Salt([0; 16]));
    let sealed = open_sealed(disk()?, options, false).ok()?;
    let blocks = ReadOnlyBlocks::open(disk()?, options, sealed).ok()?;
    let last = Height(blocks.heights().end.0.checked_sub(1)?);
    Block::from_bytes(&blocks.block_at(last).ok()?.bytes).ok()
}
