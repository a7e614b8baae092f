//! Reads and writes `blocks.lost`, which records when blocks were truncated from the log or found missing.
//!
//! A member may have signed the lost blocks, and must not mistake those signatures for proof that its data
//! directory is an outdated backup. A miner also records its previous height, and waits for the lost blocks
//! before it mines a competing branch.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_types::{Height, UnixMillis};

use super::disk::{failed, read_text, write_text};
use crate::driver::error::NodeError;

const LOST: &str = "blocks.lost";
/// The maximum assumed difference between a block's timestamp and a member's clock, in milliseconds.
const SKEW_MS: u64 = 60_000;
/// How long mining is paused while the node waits for peers to resend the blocks that it has lost.
const WORK_TIMEOUT: Duration = Duration::from_mins(1);

/// Records that this node may have lost stored blocks at time `now`.
pub(in crate::driver) fn note_loss(folder: &Path, now: UnixMillis) -> Result<(), NodeError> {
    write_text(&folder.join(LOST), &now.0.to_string())
}

/// A pause in mining that lasts until the node has recovered the blocks lost from its disk, or a timeout
/// passes.
pub(in crate::driver) struct MiningPause {
    path: PathBuf,
    previous_height: Height,
    until: Instant,
}

impl MiningPause {
    /// Records that the chain had reached height `previous_height` before blocks were lost.
    pub(super) fn note(folder: &Path, now: UnixMillis, previous_height: Height) -> Result<(), NodeError> {
        let previous_height = Self::read(folder)
            .map_or(previous_height, |earlier| earlier.previous_height.max(previous_height));
        write_text(&folder.join(LOST), &format!("{} {previous_height}", now.0))
    }

    /// Reads `blocks.lost`. If the file records that stored blocks were lost, starts a pause in mining, which
    /// gives peers time to resend them.
    pub(in crate::driver) fn read(folder: &Path) -> Option<Self> {
        let path = folder.join(LOST);
        let previous_height = Height(read_text(&path).ok()??.split_once(' ')?.1.parse().ok()?);
        Some(Self { path, previous_height, until: Instant::now() + WORK_TIMEOUT })
    }

    /// Returns true if the pause in mining after a loss of blocks is over, because the next block's `height`
    /// is above the old tip or the timeout has passed. `blocks.lost` is then deleted.
    pub(in crate::driver) fn is_over(&self, height: Height, now: Instant) -> bool {
        let is_over = height > self.previous_height || now >= self.until;
        if is_over {
            // If the file cannot be removed, the next startup merely waits again.
            let _kept = fs::remove_file(&self.path);
        }
        is_over
    }
}

/// Returns true if the block log may be missing a block that this validator has signed, because `blocks.lost`
/// records a loss of blocks. The record is obsolete, and is deleted, if the validator has never signed or the
/// chain has caught up. The chain has caught up once the tip's timestamp is well after the time of the loss.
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
mod tests {
    use super::*;

    #[test]
    fn after_losing_blocks_mining_pauses_until_the_old_height_or_a_timeout() {
        let folder = tempfile::tempdir().unwrap();
        let begun = Instant::now();
        for had in [9, 5] {
            MiningPause::note(folder.path(), UnixMillis(1), Height(had)).unwrap();
        }
        let wait = MiningPause::read(folder.path()).unwrap();
        assert!(!wait.is_over(Height(9), begun) && wait.is_over(Height(10), begun));
        assert!(wait.is_over(Height(3), Instant::now() + WORK_TIMEOUT));
        assert!(MiningPause::read(folder.path()).is_none());
    }

    #[test]
    fn signed_blocks_may_be_missing_until_the_tip_is_newer_than_the_loss() {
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
