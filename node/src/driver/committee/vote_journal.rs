//! A member's vote journal: its promises, by epoch and incarnation. Commands and hints call it the member's
//! memory.
//!
//! `votes/` is one journal. Its first record names the owner: an incarnation, and the epoch of the promises
//! after it. A new epoch begins with a frame that replaces all earlier ones, since no promise outlives its
//! epoch. Whether a node may vote with it is decided in [`super::seat`].

use std::path::Path;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::{Frame, FrameNumber, Journal};
use synod_ledger::log::{LogOptions, Salt};
use synod_types::Epoch;

use super::seat::before_write;
use super::survey::SyncTimes;
use crate::driver::ordering::RecordJournal;
use crate::driver::start::{NodeError, random};
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::records::DiskRecords;

/// A member's journal in its folder.
pub(in crate::driver) const VOTES: &str = "votes";
/// The journal of a node without a vote. Nothing depends on it.
const FOLLOWER: &str = "follower";

/// The owner of a journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct Owner {
    pub(super) incarnation: u32,
    /// The epoch of the promises that follow. `None` before the first epoch.
    pub(super) epoch: Option<Epoch>,
}

/// A record of the journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Kept {
    Owner(Owner),
    Said(Record),
}

/// The open journal of one epoch.
#[derive(Debug)]
pub(in crate::driver) struct VoteJournal {
    log: DiskRecords<NodeDisk, Kept>,
    owner: Owner,
    /// Where the durations of its syncs are noted.
    pub(super) syncs: SyncTimes,
}

/// A journal as it was found on disk.
pub(super) struct Stored {
    log: DiskRecords<NodeDisk, Kept>,
    /// The records from the last owner on.
    records: Vec<Kept>,
}

impl Stored {
    /// Opens and locks the journal at `path`. A missing one is made, without an owner.
    pub(super) fn open(path: &Path, sync: bool) -> Result<Self, NodeError> {
        let (log, records) =
            DiskRecords::open(open_disk(path, sync)?, LogOptions::votes(Salt(random()?)), newest)?;
        Ok(Self { log, records: newest(records) })
    }

    pub(super) fn owner(&self) -> Option<Owner> {
        match self.records.first() {
            Some(Kept::Owner(owner)) => Some(*owner),
            _ => None,
        }
    }

    /// Goes on in the journal's epoch, and returns the promises of that epoch.
    pub(super) fn resume(self, owner: Owner) -> (VoteJournal, Vec<Record>) {
        let said = |kept| match kept {
            Kept::Said(record) => Some(record),
            Kept::Owner(_) => None,
        };
        let journal = VoteJournal { log: self.log, owner, syncs: SyncTimes::default() };
        (journal, self.records.into_iter().filter_map(said).collect())
    }

    /// Writes a new owner, and removes everything before it.
    pub(super) fn begin(mut self, owner: Owner) -> Result<VoteJournal, NodeError> {
        before_write()?;
        let number = self.log.durable_through().next();
        let frame = Frame { number, records: vec![Kept::Owner(owner)], restates: true };
        self.log.write(&frame).map_err(NodeError::Memory)?;
        Ok(VoteJournal { log: self.log, owner, syncs: SyncTimes::default() })
    }
}

/// The records from the last owner on.
fn newest(mut records: Vec<Kept>) -> Vec<Kept> {
    let last = records.iter().rposition(|kept| matches!(kept, Kept::Owner(_)));
    records.split_off(last.unwrap_or(0))
}

impl VoteJournal {
    /// An empty journal for a node without a vote, in its folder.
    pub(super) fn of_follower(folder: &Path, sync: bool, epoch: Epoch) -> Result<Self, NodeError> {
        Stored::open(&folder.join(FOLLOWER), sync)?.begin(Owner { incarnation: 0, epoch: Some(epoch) })
    }
}

impl Journal for VoteJournal {
    fn durable_through(&self) -> FrameNumber {
        self.log.durable_through()
    }
}

impl RecordJournal<Record> for VoteJournal {
    fn write(&mut self, frame: &Frame<Record>) -> Result<(), String> {
        let owner = frame.restates.then_some(Kept::Owner(self.owner));
        let said = frame.records.iter().cloned().map(Kept::Said);
        let records = owner.into_iter().chain(said).collect();
        let began = Instant::now();
        self.log.write(&Frame { number: frame.number, records, restates: frame.restates })?;
        self.syncs.note(began.elapsed());
        Ok(())
    }
}
