//! The file `blocks.lost` notes when blocks were cut or found missing.
//!
//! A member may have signed them, and must not take these signatures for proof that its folder is an older copy. A miner
//! notes its old height, too, and waits for these blocks before it mines against them.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_types::{Height, UnixMillis};

use super::disk::{failed, read_text, write_text};
use crate::driver::error::NodeError;

const LOST: &str = "blocks.lost";
/// A block's time may be this far from a member's clock, in milliseconds.
const SKEW_MS: u64 = 60_000;
/// How long a miner waits for the blocks that it has lost.
const WORK_PATIENCE: Duration = Duration::from_secs(60);

/// Notes that blocks which this node had may be gone.
pub(in crate::driver) fn note_loss(folder: &Path, now: UnixMillis) -> Result<(), NodeError> {
    write_text(&folder.join(LOST), &now.0.to_string())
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
        write_text(&folder.join(LOST), &format!("{} {had}", now.0))
    }

    /// Begins the wait, if a loss was noted.
    pub(in crate::driver) fn read(folder: &Path) -> Option<Self> {
        let path = folder.join(LOST);
        let had = Height(read_text(&path).ok()??.split_once(' ')?.1.parse().ok()?);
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
    let Some(text) = read_text(&path)? else { return Ok(false) };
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
    fn a_miner_waits_for_its_old_height_but_not_for_ever() {
        let folder = tempfile::tempdir().unwrap();
        let begun = Instant::now();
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
