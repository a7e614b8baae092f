//! Errors of the block log.

use synod_types::Height;

use crate::disk::DiskError;
use crate::{FrameNumber, LogError};

/// An error from the block log.
#[derive(Debug, thiserror::Error)]
pub enum BlockLogError {
    /// The underlying frame log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A record is inconsistent with the chain that precedes it.
    #[error("a record for height {height} does not fit the chain ({why}): deliver in order")]
    Disordered {
        /// The record's height.
        height: Height,
        /// The reason why the record is inconsistent with the chain.
        why: &'static str,
    },
    /// The requested block has been pruned (GEN-13).
    #[error("blocks below height {floor} were trimmed: fetch a snapshot")]
    Trimmed {
        /// The height of the oldest retained block.
        floor: Height,
    },
    /// The requested height is above the chain's tip.
    #[error("height {height} is above the tip ({})", tip.map_or("the log is empty".to_owned(), |tip| tip.to_string()))]
    AboveTip {
        /// The requested height.
        height: Height,
        /// The height of the chain's tip, or `None` if the log is empty.
        tip: Option<Height>,
    },
    /// A frame has a valid checksum, but does not contain valid block log records.
    #[error("frame {frame} has a format that this version does not know: use the version that wrote it")]
    Undecodable {
        /// The number of the frame that cannot be decoded.
        frame: FrameNumber,
    },
    /// The log and its index disagree, which is a bug.
    #[error(
        "the block at height {height} is not where the index says: this is a bug, so restart the node and \
         report it"
    )]
    Misplaced {
        /// The height of the block that was not at its indexed location.
        height: Height,
    },
}

impl From<DiskError> for BlockLogError {
    fn from(error: DiskError) -> Self {
        Self::Log(error.into())
    }
}
