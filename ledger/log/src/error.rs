//! The error type of the frame log.

use super::{FrameNumber, LogKind};
use crate::disk::DiskError;

/// An error from a frame log.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// A disk operation failed. Unless the disk was merely full, the log has stopped permanently.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// An earlier write or sync failed, so the content of the disk is unknown (GEN-4).
    #[error("the log stopped after a failed write or sync: check the disk, then restart the node")]
    Stopped,
    /// The directory lacks the marker file that identifies it as a log. Either no log was created there, or
    /// the file was lost.
    #[error("this directory has no {kind}, or its marker file is lost: create one, or restore the directory")]
    Missing {
        /// The kind of log that was expected.
        kind: LogKind,
    },
    /// A log cannot be created because the directory already contains a log.
    #[error("this directory already has a {kind}: open it")]
    Exists {
        /// The kind of the new log.
        kind: LogKind,
    },
    /// The files were written by another version of the program.
    #[error(
        "{file} has format version {found}, but this program reads version {known}: use the version \
         that wrote it, or move the directory away and sync again"
    )]
    Version {
        /// The name of the incompatible file.
        file: String,
        /// The format version of the file.
        found: u32,
        /// The format version that this program reads.
        known: u32,
    },
    /// The file belongs to another kind of log.
    #[error("{file} is not part of a {kind}: check the directory in the configuration")]
    Kind {
        /// The name of the unexpected file.
        file: String,
        /// The kind of log that was expected.
        kind: LogKind,
    },
    /// A file that the log requires is damaged.
    #[error("{file} is damaged ({what}): restore it, or move the directory away and sync again")]
    Unreadable {
        /// The name of the damaged file.
        file: String,
        /// A description of the damage.
        what: &'static str,
    },
    /// A frame failed its checksum when it was read, so its content is not returned.
    #[error("frame {frame} at byte {offset} of segment {segment} is damaged: restore it from a peer")]
    Damaged {
        /// The number of the segment that contains the frame.
        segment: u32,
        /// The number of the damaged frame.
        frame: FrameNumber,
        /// The byte offset of the frame in its segment.
        offset: u64,
    },
    /// The requested frame has been pruned, like all frames below `floor` (GEN-13).
    #[error("frames below {floor} were trimmed: fetch a snapshot")]
    Trimmed {
        /// The number of the oldest retained frame.
        floor: FrameNumber,
    },
    /// The frame does not exist, or is not yet durable.
    #[error("frame {frame} is not in the log: the log ends at frame {last}")]
    Unknown {
        /// The number of the requested frame.
        frame: FrameNumber,
        /// The last durable frame.
        last: FrameNumber,
    },
    /// The caller tried to append a frame before the previous frame was committed (STO-1).
    #[error("the last frame is not committed: commit it first")]
    Uncommitted,
    /// The payload does not fit into a frame.
    #[error("{length} bytes do not fit into a frame of at most {limit}: split the group")]
    TooLarge {
        /// The size of the payload, in bytes.
        length: usize,
        /// The maximum payload size, in bytes.
        limit: usize,
    },
    /// The data supplied to repair damaged frames is not the original data: it does not match the hashes in
    /// the neighbouring frames.
    #[error("these payloads do not match the damaged frames ({why}): ask another peer")]
    WrongRepair {
        /// The reason why the data supplied for the repair was rejected.
        why: &'static str,
    },
}
