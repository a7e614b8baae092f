//! Defines the journal's part in "persist before send" (GEN-1): frames, and the proof that a frame is
//! durable.
//!
//! A frame is a batch of records, numbered by the replica. A journal writes and syncs one frame at a time,
//! and all records of a step are in the same frame (STO-1). A [`Durable`] releases the effects that wait for
//! a frame, and can be obtained only from a [`Journal`]. That trait must therefore be implemented only by
//! storage that survives a power failure: the node's log on disk, and the simulator's model of that log.

use serde::{Deserialize, Serialize};

/// A frame's number. Frames are numbered from 1 without gaps; 0 means that there is none yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FrameNumber(pub u64);

impl FrameNumber {
    /// Returns the next frame number.
    pub fn next(self) -> Self {
        Self(self.0.checked_add(1).expect("a journal never reaches 2^64 frames"))
    }
}

/// The records of one or more whole steps, to be written and synced together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame<R> {
    /// The frame's sequence number.
    pub number: FrameNumber,
    /// The steps' records, in order.
    pub records: Vec<R>,
    /// Whether these records replace all earlier ones. Then the journal may drop all frames before this one,
    /// once this one is durable.
    pub restates: bool,
}

/// Storage that preserves journal frames across a power failure.
pub trait Journal {
    /// Returns the last frame that, with all earlier frames, has been written and successfully synced. After
    /// a failed sync, neither the affected frame nor any later frame may be reported, because the page cache
    /// may have dropped the data (GEN-4).
    fn durable_through(&self) -> FrameNumber;
}

/// Proof that every frame up to a number is durable.
#[derive(Debug, PartialEq, Eq)]
pub struct Durable {
    through: FrameNumber,
}

impl Durable {
    /// Returns a proof for the frames that `journal` has synced so far.
    pub fn proven_by<J: Journal + ?Sized>(journal: &J) -> Self {
        Self { through: journal.durable_through() }
    }

    /// Returns the last frame that is proven to be durable.
    pub fn through(&self) -> FrameNumber {
        self.through
    }
}
