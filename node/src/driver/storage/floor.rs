//! Reads and writes the `floor` file, which records the heights up to which the node has deliberately
//! discarded blocks and state.
//!
//! Only pruning and starting from a snapshot raise the floor. Data that is missing above the floor is rebuilt
//! or fetched, and nothing above it is removed. Startup lowers the floor if the node has older data, for
//! example after an import.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use synod_ledger::{BlockHistory, Floor};
use synod_types::hash::sha256;
use synod_types::{Height, UnixMillis};

use super::disk::write_text;
use crate::config::{Keep, StorageConfig};
use crate::driver::error::NodeError;

pub(crate) const FLOOR: &str = "floor";

fn encode_with_checksum(floor: Floor) -> String {
    let heights = format!("{} {}", floor.blocks, floor.state);
    format!("{heights} {}\n", sha256(&[heights.as_bytes()]))
}

/// Reads the `floor` file, which records the heights up to which blocks and historical state have been
/// pruned. Returns `None` if the file is damaged or missing. Earlier releases did not write it.
pub(crate) fn read(folder: &Path) -> Option<Floor> {
    let text = synod_files::read::read_text(&folder.join(FLOOR), 256).ok()?;
    let mut heights = text.split(' ').map(|word| word.parse().ok().map(Height));
    Some(Floor { blocks: heights.next()??, state: heights.next()?? })
        .filter(|floor| encode_with_checksum(*floor) == text)
}

pub(crate) fn write(folder: &Path, floor: Floor) -> Result<(), NodeError> {
    if read(folder) == Some(floor) {
        Ok(())
    } else {
        write_text(&folder.join(FLOOR), &encode_with_checksum(floor))
    }
}

/// Raises the heights up to which blocks and historical state are recorded as pruned, to at least `to`. Safe
/// to call from any thread.
pub(in crate::driver) fn raise(folder: &Path, to: Floor) -> Result<(), NodeError> {
    static RAISING: Mutex<()> = Mutex::new(());
    let _alone = RAISING.lock().unwrap_or_else(PoisonError::into_inner);
    let before = read(folder).unwrap_or_default();
    write(folder, Floor { blocks: before.blocks, state: before.state.max(to.state) }.at_least(to.blocks))
}

/// Returns the heights up to which the retention settings allow blocks and historical state to be pruned.
pub(in crate::driver) fn allowed(
    settings: &StorageConfig,
    log: &impl BlockHistory,
    now: UnixMillis,
) -> Floor {
    let [blocks, state] = [settings.keep, settings.keep_state]
        .map(|keep| highest_prunable_height(keep.unwrap_or_default(), log, now));
    Floor { blocks, state }
}

/// Returns the height of the highest block that the retention setting allows to be pruned, or 0 if all blocks
/// must be kept.
fn highest_prunable_height(keep: Keep, log: &impl BlockHistory, now: UnixMillis) -> Height {
    let span = match keep {
        Keep::Everything => return Height(0),
        Keep::Blocks(blocks) | Keep::Bare(blocks) => return Height(log.height().0.saturating_sub(blocks)),
        Keep::Time(span) => span,
    };
    let seconds = |height| Some(u64::from(log.header_at(Height(height)).ok()??.time));
    let mut old = log.base().map_or(0, |base| base.height.0);
    let mut young = log.height().0;
    // Use the earlier of the local time and the tip's time, so that one wrong clock cannot cause early
    // pruning.
    let limit = now.0.min(seconds(young).unwrap_or(0) * 1000).saturating_sub(span.ms()) / 1000;
    while old + 1 < young {
        let middle = old.midpoint(young);
        if seconds(middle).is_some_and(|time| time < limit) { old = middle } else { young = middle }
    }
    Height(old)
}
