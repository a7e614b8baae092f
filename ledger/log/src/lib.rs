//! Durable logs for a node's votes and blocks. A node writes both to disk before it announces them.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - [`FrameLog`] is a chain of checksummed frames in preallocated segment files. Each group commit is one
//!   frame, stored with one in-place write and one `fdatasync`. At most one frame is unsynced at any time
//!   (STO-1).
//! - [`blocks::BlockLog`] stores appended blocks and chain rewinds in a frame log. The ledger's state is
//!   derived from it.
//! - [`journal::Journal`] stores a member's voting state in a frame log. A missing, rolled-back or damaged
//!   journal is never treated as empty (GEN-3).
//! - [`sealed`] indexes the full segments of a growing log, so that startup does not have to read them.
//! - [`disk`] provides the real and the simulated disk on which the logs run.
//!
//! **A [`Durable`] token proves durability.** Only a log can create the token, and only after its sync has
//! returned. The messages of a protocol step are released only with such a token (GEN-1). A failed write or
//! sync stops the log permanently, and every later call returns [`LogError::Stopped`]. Recovery requires a
//! restart, which reads what actually reached the disk (GEN-4).
//!
//! **At startup** every unsealed frame is read and verified. An invalid frame that is followed by a valid
//! frame must have been corrupted, because it was synced before the later frame was written. The log then
//! opens as [`Opened::Damaged`]: it reports the location, serves the intact frames, and accepts replacement
//! payloads that match the hash chain. Any other invalid frame is a torn write that was never acknowledged.
//! It is zeroed, synced and reported.

pub mod bench;
pub mod blocks;
pub mod disk;
mod error;
mod frame_index;
mod frames;
#[cfg(test)]
mod hostile_tests;
pub mod journal;
mod layout;
mod marker;
mod open;
mod reading;
mod repair;
mod scan;
pub mod sealed;
mod segment;

pub use error::LogError;
pub use frames::FrameLog;
pub use open::{Opened, create, open, open_from, open_with, restore_marker};
pub use reading::ReadOnlyLog;
pub use repair::{Damage, DamagedLog};
pub use scan::{Report, TornTail};

use std::fmt;

/// The sequence number of a frame in its log, starting at 1. The value 0 means "before the first frame".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FrameNumber(pub u64);

impl FrameNumber {
    /// Returns the following frame number. The addition saturates, but no real log reaches that limit.
    fn next(self) -> Self {
        FrameNumber(self.0.saturating_add(1))
    }
}

impl fmt::Display for FrameNumber {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A token that proves that a frame and all earlier frames will survive a power failure. Only a log can
/// create this token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Durable {
    through: FrameNumber,
}

impl Durable {
    /// Returns the number of the last durable frame.
    pub fn through(self) -> FrameNumber {
        self.through
    }

    /// Returns true if this token proves that `frame` is durable.
    pub fn covers(self, frame: FrameNumber) -> bool {
        frame <= self.through
    }
}

/// 16 unpredictable bytes that identify a log's frames. Without a salt, an attacker could craft a payload
/// that recovery would mistake for a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

/// The kind of data that a log stores. A log rejects files of another kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogKind {
    /// The block log.
    Blocks,
    /// The vote journal.
    Votes,
}

impl LogKind {
    fn code(self) -> u32 {
        match self {
            LogKind::Blocks => 1,
            LogKind::Votes => 2,
        }
    }
}

impl fmt::Display for LogKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            LogKind::Blocks => "block log",
            LogKind::Votes => "vote journal",
        })
    }
}

/// The settings with which a log is created or opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOptions {
    /// The kind of data that the log stores.
    pub kind: LogKind,
    /// The size of a new segment in bytes, rounded up to whole sectors and clamped to between 16 KiB and 1
    /// GiB. A frame must fit into one segment, so this also limits the size of a commit.
    pub segment_bytes: u32,
    /// The number of zero bytes that are written and synced in each step of preallocating a segment.
    pub step_bytes: u32,
    /// The number of pruned segment files to keep for reuse, which saves preallocating new files. Use 0 for a
    /// log that is not pruned regularly.
    pub keeps: usize,
    /// Fresh random bytes from which the salts of new segments are derived.
    pub salt: Salt,
}

impl LogOptions {
    /// Returns the options for a node's block log: 16 MiB segments, preallocated in steps of 1 MiB.
    pub fn blocks(salt: Salt) -> Self {
        LogOptions { kind: LogKind::Blocks, segment_bytes: 16 << 20, step_bytes: 1 << 20, keeps: 0, salt }
    }

    /// Returns the log options for a node's vote journal. The journal stores whole transaction batches with
    /// the votes, so its segment files are as large as the block log's. It is pruned constantly, so it reuses
    /// old segment files.
    pub fn votes(salt: Salt) -> Self {
        LogOptions { kind: LogKind::Votes, keeps: 4, ..Self::blocks(salt) }
    }
}
