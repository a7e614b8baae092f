//! Builds a repaired copy of the block log, which shares the undamaged older files through hard links. The
//! next startup adds any newer blocks to the copy, and then replaces the log with it.

use std::fs;
use std::path::Path;

use synod_files::write::sync_folder;
use synod_ledger::{BlockHistory, LoggedHistory};
use synod_log::blocks::{OpenedBlocks, begin_copy, forget_replaced, replace_by_copy};
use synod_log::disk::{Folders, RealFolders};
use synod_types::{Block, Genesis, Height};

use super::block_log::{BLOCKS, SharedBlocks, open_log};
use super::cut::rename_previous_aside;
use super::disk::{NodeDisk, rename_durably};
use super::jobs::JobError;
use crate::config::Config;
use crate::driver::error::NodeError;

/// The directory of a repaired copy of the block log, which replaces the log at the next startup.
pub(in crate::driver) const REPAIRED: &str = "blocks.mended";
/// The approximate number of bytes of blocks per commit while the log is being copied.
const GROUP_BYTES: usize = 1 << 20;

/// Replaces the block log with its repaired copy, if there is one. The log must be closed.
pub(in crate::driver) fn adopt_copy(config: &Config, genesis: &Genesis) -> Result<(), NodeError> {
    let home = RealFolders(config.folder.clone());
    let repaired = config.folder.join(REPAIRED);
    if !repaired.is_dir() {
        return Ok(());
    }
    let complete = || {
        catch_up(open(config, genesis, REPAIRED)?, &open(config, genesis, BLOCKS)?, &mut |_| None, &|| true)
    };
    if let Err(error) = complete() {
        tracing::warn!(%error, "the repaired copy of the block log cannot be used, and will be recreated");
        return home.remove_folder(REPAIRED).map_err(|error| NodeError::BlockLog(error.into()));
    }
    rename_previous_aside(config)?;
    rename_durably(&repaired, &config.folder.join(begin_copy(&home, BLOCKS)?))?;
    replace_by_copy(&home, BLOCKS)?;
    Ok(forget_replaced(&home, BLOCKS)?)
}

pub(in crate::driver) fn not_sent(height: Height) -> JobError {
    format!("block {height} is damaged, and no connected peer has sent it").into()
}

pub(in crate::driver) fn open(
    config: &Config,
    genesis: &Genesis,
    name: &str,
) -> Result<SharedBlocks<NodeDisk>, JobError> {
    match open_log(config, genesis, name, &mut |_| {})? {
        OpenedBlocks::Whole(log, _) => Ok(SharedBlocks::new(LoggedHistory::new(log, genesis))),
        OpenedBlocks::Damaged(_) => Err("another segment is damaged, too".into()),
    }
}

/// Creates a log at `copy` with the segments of `log` that precede `segment`. Immutable files are hard-linked
/// instead of copied.
pub(in crate::driver) fn share_below(log: &Path, copy: &Path, segment: u32) -> std::io::Result<()> {
    let duplicate = |name: &str| {
        fs::copy(log.join(name), copy.join(name)).and_then(|_| fs::File::open(copy.join(name))?.sync_all())
    };
    fs::create_dir(copy)?;
    for entry in fs::read_dir(log)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let number = name.split_once('.').and_then(|(number, _)| number.parse::<u32>().ok());
        let Some(number) = number.filter(|number| *number < segment) else { continue };
        if number + 1 == segment || fs::hard_link(log.join(&name), copy.join(&name)).is_err() {
            duplicate(&name)?;
        }
    }
    // Copy the marker last, because pruning may have removed segments in the meantime.
    ["shelf", "marker"].into_iter().try_for_each(duplicate)?;
    sync_folder(copy)
}

/// Updates `copy` to hold the same chain as `log`. `fetch` supplies the blocks that cannot be read from
/// `log`.
pub(in crate::driver) fn catch_up(
    mut copy: SharedBlocks<NodeDisk>,
    log: &SharedBlocks<NodeDisk>,
    fetch: &mut dyn FnMut(Height) -> Option<Block>,
    keep_running: &dyn Fn() -> bool,
) -> Result<(), JobError> {
    let base = log.base_height().unwrap_or_default();
    let mut shared = copy.height().min(log.height()).max(base);
    let mut staged = 0;
    while shared > base && copy.header_at(shared)? != log.header_at(shared)? {
        shared.0 -= 1;
    }
    if shared < copy.height() {
        copy.rewind(shared)?;
    }
    for height in (shared.0 + 1..=log.height().0).map(Height) {
        if !keep_running() {
            return Err("the node stops".into());
        }
        let block = log.block_at(height).ok().flatten().or_else(|| fetch(height));
        let block = block.ok_or_else(|| not_sent(height))?;
        copy.append(&block)?;
        staged += block.to_bytes().len();
        if staged > GROUP_BYTES {
            copy.commit().and_then(|_| copy.seal())?;
            staged = 0;
        }
    }
    Ok(copy.commit().map(drop)?)
}
