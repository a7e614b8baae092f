//! The journal's part in "persist before send" (GEN-1): frames, and the proof that a frame is durable.
//!
//! The replica numbers the frames. A journal writes and syncs one frame at a time, and all records of a step
//! are in one frame (STO-1). A [`Durable`] releases the effects that wait for a frame, and only a [`Journal`]
//! can prove one. So only storage that really survives a power cut may implement that trait: the node's log
//! on disk, and the simulator's model of it.

use serde::{Deserialize, Serialize};

/// A frame's number. Frames are numbered from 1 without gaps; 0 means that there is none yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FrameNumber(pub u64);

impl FrameNumber {
    /// The number after this one.
    pub fn next(self) -> Self {
        Self(self.0.checked_add(1).expect("a journal never reaches 2^64 frames"))
    }
}

/// The records of one or more whole steps, to be written and synced together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame<R> {
    /// Its number.
    pub number: FrameNumber,
    /// The steps' records, in order.
    pub records: Vec<R>,
    /// Whether these records replace all earlier ones. Then the journal may drop all frames before this one,
    /// once this one is durable.
    pub restates: bool,
}

/// Storage that keeps frames over a power cut.
pub trait Journal {
    /// The last frame that would be read back after a power cut now, together with all frames before it. It
    /// was written, and a sync that covers it has succeeded. After a failed sync, neither that frame nor a
    /// later one may count, because the page cache may have dropped it (GEN-4).
    fn durable_through(&self) -> FrameNumber;
}

/// Proof that every frame up to a number is durable.
#[derive(Debug, PartialEq, Eq)]
pub struct Durable {
    through: FrameNumber,
}

impl Durable {
    /// The proof that `journal` can give now.
    pub fn proven_by<J: Journal + ?Sized>(journal: &J) -> Self {
        Self { through: journal.durable_through() }
    }

    /// The last frame that it covers.
    pub fn through(&self) -> FrameNumber {
        self.through
    }
}
