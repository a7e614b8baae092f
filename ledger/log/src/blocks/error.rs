//! Errors of the block log.

use synod_types::Height;

use crate::disk::DiskError;
use crate::{FrameNumber, LogError};

/// Why the block log failed.
#[derive(Debug, thiserror::Error)]
pub enum BlockLogError {
    /// The frame log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A record does not follow from the chain before it.
    #[error("a record for height {height} does not fit the chain ({why}): deliver in order")]
    Disordered {
        /// The record's height.
        height: Height,
        /// Why it does not follow.
        why: &'static str,
    },
    /// The block was trimmed (GEN-13).
    #[error("blocks below height {floor} were trimmed: fetch a snapshot")]
    Trimmed {
        /// The first height that is kept.
        floor: Height,
    },
    /// The chain does not reach that height yet.
    #[error("height {height} is above the tip ({})", tip.map_or("the log is empty".to_owned(), |tip| tip.to_string()))]
    AboveTip {
        /// The height that was asked for.
        height: Height,
        /// The tip's.
        tip: Option<Height>,
    },
    /// A frame's checksum is right, but its content is not a block log's.
    #[error("frame {frame} has a format that this version does not know: use the version that wrote it")]
    Undecodable {
        /// The frame.
        frame: FrameNumber,
    },
    /// A block was in a damaged frame, and no peer has sent it yet.
    #[error("the block at height {height} is lost, and no peer has sent it yet")]
    StillLost {
        /// Its height.
        height: Height,
    },
    /// The log and its index disagree, which is a bug.
    #[error(
        "the block at height {height} is not where the index says: this is a bug, so restart the node and \
         report it"
    )]
    Misplaced {
        /// The height.
        height: Height,
    },
}

impl From<DiskError> for BlockLogError {
    fn from(error: DiskError) -> Self {
        Self::Log(error.into())
    }
}
