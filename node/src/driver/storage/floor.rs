//! The file `floor`: up to which heights the node has given up its past on purpose.
//!
//! Only pruning and beginning at a snapshot raise it. Whatever is missing above it is made again or fetched, and nothing
//! above it is removed. A start lowers it to what the node has, as after an import.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use synod_ledger::{BlockHistory, Floor};
use synod_types::hash::sha256;
use synod_types::{Height, UnixMillis};

use super::disk::write_text;
use crate::config::{Keep, StorageConfig};
use crate::driver::error::NodeError;

pub(in crate::driver) const FLOOR: &str = "floor";

fn line(floor: Floor) -> String {
    let heights = format!("{} {}", floor.blocks, floor.state);
    format!("{heights} {}\n", sha256(&[heights.as_bytes()]))
}

/// `None` in a folder of an earlier release, and if the file is damaged.
pub(in crate::driver) fn read(folder: &Path) -> Option<Floor> {
    let text = crate::files::read_text(&folder.join(FLOOR), 256).ok()?;
    let mut heights = text.split(' ').map(|word| word.parse().ok().map(Height));
    Some(Floor { blocks: heights.next()??, state: heights.next()?? }).filter(|floor| line(*floor) == text)
}

pub(in crate::driver) fn write(folder: &Path, floor: Floor) -> Result<(), NodeError> {
    if read(folder) == Some(floor) { Ok(()) } else { write_text(&folder.join(FLOOR), &line(floor)) }
}

/// Raises it, from any thread.
pub(in crate::driver) fn raise(folder: &Path, to: Floor) -> Result<(), NodeError> {
    static RAISING: Mutex<()> = Mutex::new(());
    let _alone = RAISING.lock().unwrap_or_else(PoisonError::into_inner);
    let before = read(folder).unwrap_or_default();
    write(folder, Floor { blocks: before.blocks, state: before.state.max(to.state) }.at_least(to.blocks))
}

/// The highest floor that the settings allow for a log.
pub(in crate::driver) fn allowed(
    settings: &StorageConfig,
    log: &impl BlockHistory,
    now: UnixMillis,
) -> Floor {
    let [blocks, state] =
        [settings.keep, settings.keep_state].map(|keep| last_unwanted(keep.unwrap_or_default(), log, now));
    Floor { blocks, state }
}

/// The highest block that need not be kept; 0 if all must.
fn last_unwanted(keep: Keep, log: &impl BlockHistory, now: UnixMillis) -> Height {
    let span = match keep {
        Keep::Everything => return Height(0),
        Keep::Blocks(blocks) | Keep::Bare(blocks) => return Height(log.height().0.saturating_sub(blocks)),
        Keep::Time(span) => span,
    };
    let seconds = |height| Some(u64::from(log.header_at(Height(height)).ok()??.time));
    let mut old = log.base().map_or(0, |base| base.height.0);
    let mut young = log.height().0;
    // Neither a wrong clock here nor a wrong time in a block is enough to remove anything early.
    let limit = now.0.min(seconds(young).unwrap_or(0) * 1000).saturating_sub(span.ms()) / 1000;
    while old + 1 < young {
        let middle = old.midpoint(young);
        if seconds(middle).is_some_and(|time| time < limit) { old = middle } else { young = middle }
    }
    Height(old)
}
