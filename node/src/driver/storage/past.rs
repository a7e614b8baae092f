//! What becomes of blocks that leave the block log.
//!
//! - A node that must jump to a snapshot, because no peer has the blocks between, keeps its log in `history/`.
//! - When blocks are cut or found missing, `blocks.lost` notes the time. The member may have signed them, and must not
//!   take these signatures for proof that its folder is an older copy. A miner notes its old height, too, and waits
//!   for these blocks before it mines against them.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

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
/// How long a miner waits for the blocks that it has lost.
const WORK_PATIENCE: Duration = Duration::from_secs(60);

pub(in crate::driver) fn failed(path: &Path) -> impl Fn(std::io::Error) -> NodeError {
    move |error| NodeError::Folder { path: path.to_owned(), problem: error.to_string() }
}

pub(super) fn write(path: &Path, text: &str) -> Result<(), NodeError> {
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
        tracing::warn!(kept = %kept.display(), "this node begins a new block log, and keeps its old one aside");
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

/// A miner's wait for the blocks that it has lost.
pub(in crate::driver) struct LostWork {
    path: PathBuf,
    had: Height,
    until: Instant,
}

impl LostWork {
    /// Notes that the chain had this height.
    pub(super) fn note(folder: &Path, now: UnixMillis, had: Height) -> Result<(), NodeError> {
        let had = Self::read(folder).map_or(had, |earlier| earlier.had.max(had));
        write(&folder.join(LOST), &format!("{} {had}", now.0))
    }

    /// Begins the wait, if a loss was noted.
    pub(in crate::driver) fn read(folder: &Path) -> Option<Self> {
        let path = folder.join(LOST);
        let had = Height(read(&path).ok()??.split_once(' ')?.1.parse().ok()?);
        Some(Self { path, had, until: Instant::now() + WORK_PATIENCE })
    }

    /// Whether a block may be mined at this height. From then on the loss is forgotten.
    pub(in crate::driver) fn is_over(&self, height: Height, now: Instant) -> bool {
        let is_over = height > self.had || now >= self.until;
        if is_over {
            // If it stays, the next start only waits again.
            let _kept = fs::remove_file(&self.path);
        }
        is_over
    }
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
    fn a_miner_waits_for_its_old_height_but_not_for_ever() {
        let (folder, begun) = (tempfile::tempdir().unwrap(), Instant::now());
        for had in [9, 5] {
            LostWork::note(folder.path(), UnixMillis(1), Height(had)).unwrap();
        }
        let wait = LostWork::read(folder.path()).unwrap();
        assert!(!wait.is_over(Height(9), begun) && wait.is_over(Height(10), begun));
        assert!(wait.is_over(Height(3), Instant::now() + WORK_PATIENCE));
        assert!(LostWork::read(folder.path()).is_none());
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
