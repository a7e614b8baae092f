//! Truncates a damaged block log just before the damage.
//!
//! A node whose log ends early is simply behind, and fetches the missing blocks like any node that was
//! offline. A member's vote journal in `votes/` is not touched. The member therefore votes on nothing at or
//! below the newest certificate that it knew, and never contradicts its later votes (GEN-3).
//!
//! The removed tail is kept as `blocks.aside` until a later startup finds that the log has regained its old
//! height. Until then, or after a jump to a snapshot, the tail may hold blocks that no other node has.
//!
//! An unfinished segment has no table against which a repair could be verified, so it is cut instead. The log
//! is also cut at an old segment if that segment and the manifest are both damaged. An existing
//! `blocks.aside` is then renamed to `blocks.aside.1`, and so on.

use synod_files::write::sync_folder;
use synod_log::LogOptions;
use synod_log::blocks::{BlockLog, DamagedBlockLog, OpenedBlocks, Tip, forget_replaced, replaced_log};
use synod_log::disk::RealFolders;

use super::block_log::BLOCKS;
use super::disk::{NodeDisk, failed, open_disk, rename_durably};
use super::moved_log::has_moved;
use crate::config::Config;
use crate::driver::error::NodeError;

/// Saves the damaged segment and all later segments in `blocks.aside`, and truncates the log at the damage.
///
/// # Errors
/// Fails on an I/O error. No data is lost then: it is either still in place or in `blocks.aside`.
pub(in crate::driver) fn cut_before_damage(
    config: &Config,
    log: DamagedBlockLog<NodeDisk>,
) -> Result<(), NodeError> {
    let first = log.lost().first().copied();
    let had = height(log.tip());
    let at = first.map(|lost| lost.at);
    let kept = height(first.and_then(|lost| lost.after));
    rename_previous_aside(config)?;
    copy_segments_aside(config, at.map_or(0, |(segment, _)| segment))
        .map_err(failed(&config.folder.join(BLOCKS)))?;
    log.cut_at_damage()?;
    tracing::error!(
        segment = at.map(|(segment, _)| segment),
        offset = at.map(|(_, offset)| offset),
        kept,
        had,
        "the block log was damaged in its middle: the node keeps the blocks before the damage, and \
         fetches the rest from peers; until then, the damaged log is kept as blocks.aside"
    );
    Ok(())
}

/// Renames an existing `blocks.aside`, the saved tail of a previously damaged block log, by adding a number.
/// It must not be overwritten, because it may hold the only copy of some blocks, for example after a crash
/// during a truncation.
pub(super) fn rename_previous_aside(config: &Config) -> Result<(), NodeError> {
    let aside = config.folder.join(format!("{BLOCKS}.aside"));
    let free = (1..u32::MAX)
        .map(|number| aside.with_added_extension(number.to_string()))
        .find(|path| !path.exists());
    if let Some(free) = free
        && aside.is_dir()
    {
        rename_durably(&aside, &free)?;
    }
    Ok(())
}

/// Copies the damaged segment and all later segments into `blocks.aside`.
fn copy_segments_aside(config: &Config, damaged: u32) -> std::io::Result<()> {
    let log = config.folder.join(BLOCKS);
    let aside = config.folder.join(format!("{BLOCKS}.aside"));
    std::fs::create_dir(&aside)?;
    for entry in std::fs::read_dir(&log)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(".seg")?.parse::<u32>().ok());
        let from = log.join(&name);
        let to = aside.join(&name);
        if number == Some(damaged) || (number > Some(damaged) && std::fs::hard_link(&from, &to).is_err()) {
            std::fs::copy(from, &to).and_then(|_| std::fs::File::open(&to)?.sync_all())?;
        }
    }
    [&aside, &config.folder].into_iter().try_for_each(|folder| sync_folder(folder))
}

/// Removes `blocks.aside`, the saved tail of a damaged log, once the log has regained its old height.
///
/// # Errors
/// Fails on an I/O error.
pub(in crate::driver) fn remove_aside_if_caught_up(
    config: &Config,
    log: &BlockLog<NodeDisk>,
    options: LogOptions,
) -> Result<(), NodeError> {
    let home = RealFolders(config.folder.clone());
    let Some(aside) = replaced_log(&home, BLOCKS)? else { return Ok(()) };
    let opened = BlockLog::open(open_disk(&config.folder.join(aside), config.storage.sync)?, options);
    let had = match opened {
        Ok(OpenedBlocks::Damaged(damaged)) => height(damaged.tip()),
        Ok(OpenedBlocks::Whole(whole, _)) => height(whole.tip()),
        Err(error) => {
            tracing::warn!(%error, "blocks.aside cannot be read, so it is kept: remove it by hand once this \
                                    node is up to date");
            return Ok(());
        }
    };
    if height(log.tip()) < had || has_moved(&config.folder) {
        tracing::info!(had, "blocks.aside is kept until the chain regains its previous height");
        return Ok(());
    }
    Ok(forget_replaced(&home, BLOCKS)?)
}

fn height(tip: Option<Tip>) -> u64 {
    tip.map_or(0, |tip| tip.height.0)
}
