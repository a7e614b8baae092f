//! The logs: a node's votes and its delivered blocks, on the disk before it tells anyone about them.
//!
//! - [`FrameLog`]: a chain of checksummed frames in preallocated segments. One group commit is one frame, at
//!   most one frame is unsynced at any time, and a commit is one write and one `fdatasync` in place (STO-1).
//! - [`blocks::BlockLog`]: the deliveries (blocks appended, rewinds) over a frame log. The ledger's state is
//!   derived from it.
//! - [`journal::Journal`]: the votes and promises over a frame log. It is never treated as empty when it is
//!   missing, rolled back or damaged (GEN-3).
//! - [`sealed`]: the old segments of a log that only grows. A start does not read them.
//! - [`disk`]: the real and the simulated disk below a log.
//!
//! **Durable means [`Durable`]**: only a log makes one, after its sync has returned. A step's messages are
//! sent only with such a proof (GEN-1). A failed write or sync stops the log for good: every later call
//! returns [`LogError::Stopped`]. Only a restart, which reads what is really on the disk, can continue
//! (GEN-4).
//!
//! **At boot** every frame that is not sealed is read and checked. If a later good frame chains past a bad one, the bad one is
//! damage, since it was synced before the later one was written. Then the log is [`Opened::Damaged`]: it says
//! where, serves the rest, and accepts the lost payload from elsewhere if the chain of hashes confirms it.
//! Any other bad frame is a torn tail that was never acknowledged: it is zeroed, synced and reported.

pub mod bench;
pub mod blocks;
mod deprecated;
pub mod disk;
mod divide;
mod error;
mod frames;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod hostile_tests;
pub mod journal;
mod layout;
mod marker;
mod open;
mod place;
mod reading;
mod repair;
mod scan;
pub mod sealed;
mod segment;

#[allow(deprecated)]
pub use deprecated::shelf;
pub use error::LogError;
pub use frames::FrameLog;
pub use open::{Opened, create, open, open_from, open_with, restore_marker};
pub use reading::ReadOnlyLog;
pub use repair::{Damage, DamagedLog};
pub use scan::{Report, TornTail};

use std::fmt;

/// The number of a frame in its log, from 1. 0 means "before the first frame".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct FrameNumber(pub u64);

impl FrameNumber {
    /// The number after this one. No log is ever long enough to reach the end of the range.
    fn next(self) -> Self {
        FrameNumber(self.0.saturating_add(1))
    }
}

impl fmt::Display for FrameNumber {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Proof that a frame, and all before it, survive a power cut. Only a log makes one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Durable {
    through: FrameNumber,
}

impl Durable {
    /// The last durable frame.
    pub fn through(self) -> FrameNumber {
        self.through
    }

    /// Returns whether this proof covers `frame`.
    pub fn covers(self, frame: FrameNumber) -> bool {
        frame <= self.through
    }
}

/// 16 unpredictable bytes from the caller. Without them an attacker could put bytes into a payload that read
/// as a frame of this log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

/// The kind of a log. A log refuses files of another kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogKind {
    /// Deliveries.
    Blocks,
    /// Votes and promises.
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
            LogKind::Votes => "votes log",
        })
    }
}

/// The layout of a log, and how it is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOptions {
    /// Which log it is.
    pub kind: LogKind,
    /// The size of a new segment in bytes, rounded up to whole sectors and limited to between 16 KiB and 1
    /// GiB. A frame fits into one segment, so this limits a group commit too.
    pub segment_bytes: u32,
    /// How many bytes of zeros one step of preparing the next segment writes and syncs.
    pub step_bytes: u32,
    /// How many trimmed segments are kept for reuse, since their space is already written. 0 for a log that
    /// is never trimmed.
    pub keeps: usize,
    /// Fresh random bytes for the segments made in this run.
    pub salt: Salt,
}

impl LogOptions {
    /// The node's block log: segments of 16 MiB, prepared in steps of 1 MiB.
    pub fn blocks(salt: Salt) -> Self {
        LogOptions { kind: LogKind::Blocks, segment_bytes: 16 << 20, step_bytes: 1 << 20, keeps: 0, salt }
    }

    /// The node's votes log. Its segments are as large, since it holds the payloads that were voted for. It
    /// is trimmed constantly, so it reuses segments.
    pub fn votes(salt: Salt) -> Self {
        LogOptions { kind: LogKind::Votes, keeps: 4, ..Self::blocks(salt) }
    }
}
