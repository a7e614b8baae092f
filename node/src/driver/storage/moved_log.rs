//! Moves the block log to `history/` when a node must jump to a snapshot because no peer has the blocks in
//! between.
//!
//! The node never checks whether the moved blocks are ancestors of the snapshot's block.

use std::fs;
use std::path::Path;

use synod_files::write::sync_folder;
use synod_types::Height;

use super::block_log::BLOCKS;
use super::disk::{failed, read_text, rename_durably, write_text};
use crate::driver::error::NodeError;

/// The name of the directory that holds earlier block logs.
const HISTORY: &str = "history";
/// A marker file that makes the next startup move the block log into `history/`. It contains the log's height
/// range.
const MOVE: &str = "blocks.move";

/// Makes the next startup move the block log into `history/` and begin a new log. The old log holds the
/// blocks above `base` up to `tip`.
pub(in crate::driver) fn plan_move(folder: &Path, base: Height, tip: Height) -> Result<(), NodeError> {
    write_text(&folder.join(MOVE), &format!("{}-{tip}", base.0 + 1))
}

/// Moves the block log into `history/` if a move is scheduled. The log must be closed. After a crash, the
/// next startup safely repeats the move.
pub(in crate::driver) fn move_if_planned(folder: &Path) -> Result<(), NodeError> {
    let plan = folder.join(MOVE);
    let blocks = folder.join(BLOCKS);
    let history = folder.join(HISTORY);
    let Some(text) = read_text(&plan)? else { return Ok(()) };
    if blocks.is_dir() {
        fs::create_dir_all(&history).map_err(failed(&history))?;
        let name: String = text
            .chars()
            .filter(|character| character.is_ascii_digit() || *character == '-')
            .take(41)
            .collect();
        let mut kept = history.join(format!("blocks-{name}"));
        while kept.exists() {
            kept.as_mut_os_string().push("+");
        }
        rename_durably(&blocks, &kept)?;
        tracing::warn!(kept = %kept.display(), "this node starts a new block log, and keeps the old log in history/");
    }
    fs::remove_file(&plan).and_then(|()| sync_folder(folder)).map_err(failed(&plan))
}

/// Returns true if the node has ever moved a block log into `history/`.
pub(in crate::driver) fn has_moved(folder: &Path) -> bool {
    folder.join(HISTORY).is_dir()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moved_log_replaces_no_earlier_one_and_moves_only_once() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        for content in ["first", "second"] {
            fs::create_dir(folder.join(BLOCKS)).unwrap();
            fs::write(folder.join(BLOCKS).join("segment"), content).unwrap();
            move_if_planned(folder).unwrap();
            assert!(folder.join(BLOCKS).is_dir());
            plan_move(folder, Height(0), Height(7)).unwrap();
            move_if_planned(folder).unwrap();
        }
        let kept = |name: &str| fs::read_to_string(folder.join(HISTORY).join(name).join("segment")).unwrap();
        assert_eq!([kept("blocks-1-7"), kept("blocks-1-7+")], ["first", "second"]);
    }
}
