//! Simulates a journal with frames in memory. A power failure may lose the unsynced frame.

use synod_consensus_core::journal::{Durable, Frame, FrameNumber, Journal};
use synod_consensus_core::random::Random;

/// An in-memory journal that stores frames (batches) of records and can simulate power failures.
#[derive(Debug, Clone)]
pub struct ModelJournal<R> {
    frames: Vec<Frame<R>>,
    synced: usize,
    image: Vec<Frame<R>>,
}

impl<R> Default for ModelJournal<R> {
    fn default() -> Self {
        Self { frames: Vec::new(), synced: 0, image: Vec::new() }
    }
}

impl<R: Clone> ModelJournal<R> {
    /// Appends a batch of records to the journal. The records are durable only after `sync`.
    pub fn write(&mut self, frame: Frame<R>) {
        self.frames.push(frame);
    }

    /// Makes all written batches of records durable. If one of them compacts the journal, the batches before
    /// it are dropped.
    pub fn sync(&mut self) -> Durable {
        let first = self.frames.iter().rposition(|frame| frame.restates).unwrap_or(0);
        self.frames.drain(..first);
        self.synced = self.frames.len();
        Durable::proven_by(self)
    }

    /// Drops the unsynced frames, as the operating system may do after a failed sync.
    pub fn lose_unsynced(&mut self) {
        self.frames.truncate(self.synced);
    }

    /// Simulates a power failure. An unsynced batch of records survives completely or not at all, because a
    /// real journal detects a partial write by its checksum and discards it.
    pub fn power_cut(&mut self, random: &mut Random) {
        if random.chance(800_000) {
            self.frames.truncate(self.synced);
        }
        self.synced = self.frames.len();
    }

    /// Saves a backup image of the durable frames.
    pub fn keep_image(&mut self) {
        self.image = self.frames[..self.synced].to_vec();
    }

    /// Restores the backup image, or empties the journal if there is no image.
    pub fn restore_image(&mut self) {
        self.frames.clone_from(&self.image);
        self.synced = self.frames.len();
    }

    /// Deletes the backup image.
    pub fn drop_image(&mut self) {
        self.image.clear();
    }

    /// Returns all records from the last compaction onwards.
    pub fn records(&self) -> Vec<R> {
        let first = self.frames.iter().rposition(|frame| frame.restates).unwrap_or(0);
        self.frames[first..].iter().flat_map(|frame| frame.records.iter().cloned()).collect()
    }
}

impl<R> Journal for ModelJournal<R> {
    fn durable_through(&self) -> FrameNumber {
        self.frames[..self.synced].last().map_or(FrameNumber(0), |frame| frame.number)
    }
}
