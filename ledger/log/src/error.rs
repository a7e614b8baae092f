//! Errors of a log.

use super::{FrameNumber, LogKind};
use crate::disk::DiskError;

/// Why a log failed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk failed. Unless it was full, the log has stopped.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// An earlier write or sync failed, so the content of the disk is unknown (GEN-4).
    #[error("the log stopped after a failed write or sync: check the disk, then restart the node")]
    Stopped,
    /// The folder holds no marker, so no log was ever created here.
    #[error("this folder has no {kind}, or its marker file is lost: create one, or restore the folder")]
    Missing {
        /// The log that was looked for.
        kind: LogKind,
    },
    /// A log already exists where one was to be created.
    #[error("this folder already has a {kind}: open it")]
    Exists {
        /// The kind of the new log.
        kind: LogKind,
    },
    /// The files were written by another version of the program.
    #[error(
        "{file} has format version {found}, but this program reads version {known}: use the version that \
         wrote it, or move the folder away and sync again"
    )]
    Version {
        /// The file.
        file: String,
        /// Its version.
        found: u32,
        /// The version of this program.
        known: u32,
    },
    /// The file belongs to another kind of log.
    #[error("{file} is not part of a {kind}: check the folder in the configuration")]
    Kind {
        /// The file.
        file: String,
        /// The log that was expected.
        kind: LogKind,
    },
    /// A file is damaged that must be whole.
    #[error("{file} is damaged ({what}): restore it, or move the folder away and sync again")]
    Unreadable {
        /// The file.
        file: String,
        /// The problem.
        what: &'static str,
    },
    /// A frame was good when the log was opened, but its checksum is wrong now. It is not served.
    #[error("frame {frame} at byte {offset} of segment {segment} is damaged: restore it from a peer")]
    Damaged {
        /// The segment.
        segment: u32,
        /// The frame.
        frame: FrameNumber,
        /// Where it starts in the segment.
        offset: u64,
    },
    /// The frame was trimmed with everything below `floor` (GEN-13).
    #[error("frames below {floor} were trimmed: fetch a snapshot")]
    Trimmed {
        /// The first frame that is kept.
        floor: FrameNumber,
    },
    /// The frame does not exist, or is not yet durable.
    #[error("frame {frame} is not in the log: the log ends at frame {last}")]
    Unknown {
        /// The frame.
        frame: FrameNumber,
        /// The last durable frame.
        last: FrameNumber,
    },
    /// A frame was appended before the last one was synced (STO-1).
    #[error("the last frame is not committed: commit it first")]
    Uncommitted,
    /// The payload does not fit into a frame.
    #[error("{length} bytes do not fit into a frame of at most {limit}: split the group")]
    TooLarge {
        /// Bytes of the payload.
        length: usize,
        /// The limit, in bytes.
        limit: usize,
    },
    /// The payloads offered for a repair do not match the chain of hashes.
    #[error("these payloads do not match the damaged frames ({why}): ask another peer")]
    WrongRepair {
        /// The reason.
        why: &'static str,
    },
}
