//! What becomes of blocks that leave a committee's block log.
//!
//! - A node that must jump to a snapshot, because no peer has the blocks between, keeps its log in `history/`.
//! - When blocks are cut or found missing, `blocks.lost` notes the time. The member may have signed them, and must not
//!   take these signatures for proof that its folder is an older copy.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use synod_types::{Height, UnixMillis};

use super::disk::rename_durably;
use super::history::BLOCKS;
use crate::driver::start::NodeError;

/// The folder of earlier block logs.
const HISTORY: &str = "history";
/// Names the folder in `history/` that the log moves to at the next start.
const MOVE: &str = "blocks.move";
const LOST: &str = "blocks.lost";
/// A block's time may be this far from a member's clock, in milliseconds.
const SKEW_MS: u64 = 60_000;

fn failed(path: &Path) -> impl Fn(std::io::Error) -> NodeError {
    move |error| NodeError::Folder { path: path.to_owned(), problem: error.to_string() }
}

fn write(path: &Path, text: &str) -> Result<(), NodeError> {
    synod_files::write::replace(path, text.as_bytes()).map_err(failed(path))
}

fn read(path: &Path) -> Result<Option<String>, NodeError> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => Ok(Some(String::from_utf8_lossy(&read.map_err(failed(path))?).into_owned())),
    }
}

/// Makes the next start move the log, which has the blocks above `base` up to `tip`, and begin a new one.
pub(in crate::driver) fn plan_move(folder: &Path, base: Height, tip: Height) -> Result<(), NodeError> {
    write(&folder.join(MOVE), &format!("{}-{tip}", base.0 + 1))
}

/// Moves the log, if that is planned. It must be closed. After a crash in here, the next start does the same again.
pub(in crate::driver) fn move_if_planned(folder: &Path) -> Result<(), NodeError> {
    let (plan, blocks, history) = (folder.join(MOVE), folder.join(BLOCKS), folder.join(HISTORY));
    let Some(text) = read(&plan)? else { return Ok(()) };
    if blocks.is_dir() {
        fs::create_dir_all(&history).map_err(failed(&history))?;
        let name: String = text.chars().filter(|one| one.is_ascii_digit() || *one == '-').take(41).collect();
        let mut kept = history.join(format!("blocks-{name}"));
        while kept.exists() {
            kept.as_mut_os_string().push("+");
        }
        rename_durably(&blocks, &kept)?;
        tracing::warn!(kept = %kept.display(), "no peer has the next blocks: this node keeps its own ones aside");
    }
    fs::remove_file(&plan).and_then(|()| fs::File::open(folder)?.sync_all()).map_err(failed(&plan))
}

/// Whether the node has ever moved a log.
pub(in crate::driver) fn has_moved(folder: &Path) -> bool {
    folder.join(HISTORY).is_dir()
}

/// Notes that blocks which this node had may be gone.
pub(in crate::driver) fn note_loss(folder: &Path, now: UnixMillis) -> Result<(), NodeError> {
    write(&folder.join(LOST), &now.0.to_string())
}

/// Whether the log may end below a block that this member has signed. It does not once its tip is later than the loss,
/// or if the member has never signed anything.
pub(in crate::driver) fn may_lack_signed(
    folder: &Path,
    tip: UnixMillis,
    has_signed: bool,
) -> Result<bool, NodeError> {
    let path = folder.join(LOST);
    let Some(text) = read(&path)? else { return Ok(false) };
    let is_over =
        !has_signed || text.trim().parse().is_ok_and(|lost: u64| tip.0 > lost.saturating_add(SKEW_MS));
    if is_over {
        fs::remove_file(&path).map_err(failed(&path))?;
    }
    Ok(!is_over)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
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

    #[test]
    fn a_loss_counts_until_the_chain_is_later_than_it() {
        let folder = tempfile::tempdir().unwrap();
        let lacks = |tip_ms| may_lack_signed(folder.path(), UnixMillis(tip_ms), true).unwrap();
        assert!(!lacks(0));
        note_loss(folder.path(), UnixMillis(1_000)).unwrap();
        assert_eq!(
            [lacks(0), lacks(1_000 + SKEW_MS), lacks(1_001 + SKEW_MS), lacks(0)],
            [true, true, false, false]
        );
    }
}
