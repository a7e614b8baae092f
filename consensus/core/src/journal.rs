//! Defines the journal's part in "persist before send" (GEN-1): frames, and the proof that a frame is
//! durable.
//!
//! A frame is a batch of records, numbered by the replica. A journal writes and syncs one frame at a time,
//! and all records of a step are in the same frame (STO-1). A [`Durable`] releases the effects that wait for
//! a frame, and can be obtained only from a [`Journal`]. That trait must therefore be implemented only by
//! storage that survives a power failure: the node's log on disk, and the simulator's model of that log.

use serde::{Deserialize, Serialize};

/// The sequence number of a frame, which is a batch of journal records written together. Frames are numbered
/// from 1 without gaps, and 0 means that none has been written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FrameNumber(pub u64);

impl FrameNumber {
    /// Returns the next frame number.
    pub fn next(self) -> Self {
        Self(self.0.checked_add(1).expect("a journal never reaches 2^64 frames"))
    }
}

/// A batch of journal records that is written and synced as a unit. The records that result from one input to
/// the state machine are never split between frames.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame<R> {
    /// The frame's sequence number.
    pub number: FrameNumber,
    /// The journal records, in the order in which the state machine produced them.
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

/// Proof that the journal has synced all frames (batches of records) up to a given sequence number.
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
