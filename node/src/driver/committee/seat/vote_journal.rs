//! A member's vote journal: its promises, by epoch and incarnation. Commands and hints call it the member's
//! memory.
//!
//! `votes/` is one journal. Its first record names the owner: an incarnation, and the epoch of the promises
//! after it. A new epoch begins with a frame that replaces all earlier ones, since no promise outlives its
//! epoch. Whether a node may vote with it is decided in [`crate::driver::committee::seat`].
//!
//! The journal is trimmed in the same way: the owner and the live promises are written again. If they need several frames of
//! the log, a crash may leave only the first ones. So they replace the earlier records only with their last record.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::{Frame, FrameNumber, Journal};
use synod_ledger::log::{LogOptions, Salt};
use synod_types::Epoch;

use super::before_write;
use crate::driver::error::{NodeError, random};
use crate::driver::ordering::RecordJournal;
use crate::driver::storage::disk::{NodeDisk, failed, open_disk};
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
    pub(in crate::driver) epoch: Option<Epoch>,
}

/// A record of the journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Kept {
    /// Replaces all earlier records.
    Owner(Owner),
    Said(Record),
    /// A live promise that is written again. It counts only if a [`Kept::Copied`] follows.
    Copy(Record),
    /// So many copies right before this record replace all earlier records.
    Copied(Owner, u64),
}

/// The open journal of one epoch.
#[derive(Debug)]
pub(in crate::driver) struct VoteJournal {
    log: DiskRecords<NodeDisk, Kept>,
    owner: Owner,
    /// Where the durations of its syncs are noted.
    pub(in crate::driver) syncs: SyncTimes,
}

/// A journal as it was found on disk.
pub(super) struct Stored {
    log: DiskRecords<NodeDisk, Kept>,
    /// The records from the last owner on.
    records: Vec<Kept>,
}

impl Stored {
    /// Opens and locks the journal at `path`. A missing one is made, without an owner.
    pub(in crate::driver) fn open(path: &Path, sync: bool) -> Result<Self, NodeError> {
        let (log, records) =
            DiskRecords::open(open_disk(path, sync)?, LogOptions::votes(Salt(random()?)), |all| all)?;
        Ok(Self { log, records: newest(records) })
    }

    /// The same; `None` if it is damaged. It then counts as missing, and stays until a rejoin puts it aside (GEN-3).
    pub(super) fn open_if_whole(path: &Path, sync: bool) -> Result<Option<Self>, NodeError> {
        match Self::open(path, sync) {
            Err(NodeError::Records(error)) if error.is_damage() => {
                tracing::error!(path = %path.display(), "this journal of votes is damaged, and is not used");
                Ok(None)
            }
            opened => opened.map(Some),
        }
    }

    pub(super) fn owner(&self) -> Option<Owner> {
        match self.records.first() {
            Some(Kept::Owner(owner)) => Some(*owner),
            _ => None,
        }
    }

    /// Goes on in the journal's epoch, and returns the promises of that epoch.
    pub(in crate::driver) fn resume(self, owner: Owner) -> (VoteJournal, Vec<Record>) {
        let said = |kept| match kept {
            Kept::Said(record) => Some(record),
            Kept::Owner(_) | Kept::Copy(_) | Kept::Copied(..) => None,
        };
        let journal = VoteJournal { log: self.log, owner, syncs: SyncTimes::default() };
        (journal, self.records.into_iter().filter_map(said).collect())
    }

    /// Writes a new owner, and removes everything before it.
    pub(in crate::driver) fn begin(mut self, owner: Owner) -> Result<VoteJournal, NodeError> {
        before_write()?;
        let number = self.log.durable_through().next();
        let frame = Frame { number, records: vec![Kept::Owner(owner)], restates: true };
        self.log.write(&frame).map_err(NodeError::Memory)?;
        Ok(VoteJournal { log: self.log, owner, syncs: SyncTimes::default() })
    }
}

/// The last owner, and its promises.
fn newest(records: Vec<Kept>) -> Vec<Kept> {
    let mut live = Vec::new();
    let mut copies = Vec::new();
    for kept in records {
        match kept {
            Kept::Owner(_) => live = vec![kept],
            Kept::Said(_) => live.push(kept),
            Kept::Copy(record) => copies.push(Kept::Said(record)),
            Kept::Copied(owner, count) => {
                live = vec![Kept::Owner(owner)];
                live.extend(copies.drain(copies.len().saturating_sub(count as usize)..));
            }
        }
    }
    live
}

impl VoteJournal {
    fn records_of(&self, frame: &Frame<Record>) -> Vec<Kept> {
        let owner = frame.restates.then_some(Kept::Owner(self.owner));
        let records = Vec::from_iter(owner.into_iter().chain(frame.records.iter().cloned().map(Kept::Said)));
        if !frame.restates || self.log.is_atomic(&records) {
            return records;
        }
        let end = Kept::Copied(self.owner, frame.records.len() as u64);
        frame.records.iter().cloned().map(Kept::Copy).chain([end]).collect()
    }

    /// An empty journal for a node without a vote, in its folder.
    pub(super) fn of_follower(folder: &Path, sync: bool, epoch: Epoch) -> Result<Self, NodeError> {
        let path = folder.join(FOLLOWER);
        let anew =
            || std::fs::remove_dir_all(&path).map_err(failed(&path)).and_then(|()| Stored::open(&path, sync));
        Stored::open_if_whole(&path, sync)?
            .map_or_else(anew, Ok)?
            .begin(Owner { incarnation: 0, epoch: Some(epoch) })
    }
}

impl Journal for VoteJournal {
    fn durable_through(&self) -> FrameNumber {
        self.log.durable_through()
    }
}

impl RecordJournal<Record> for VoteJournal {
    fn write(&mut self, frame: &Frame<Record>) -> Result<(), String> {
        let records = self.records_of(frame);
        let began = Instant::now();
        self.log.write(&Frame { number: frame.number, records, restates: frame.restates })?;
        self.syncs.note(began.elapsed());
        Ok(())
    }
}

/// The durations of the journal's last two syncs. Clones share them.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct SyncTimes(Arc<Mutex<[Duration; 2]>>);

impl SyncTimes {
    pub(in crate::driver) fn note(&self, took: Duration) {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last = [last[1], took];
    }

    /// The shorter of the two, so that a single slow sync changes nothing.
    pub(in crate::driver) fn usual_ms(&self) -> u64 {
        let [earlier, later] = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        u64::try_from(earlier.min(later).as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_consensus_core::committee::Payload;
    use synod_consensus_core::pbft;
    use synod_types::Slot;

    use super::*;

    const OWNER: Owner = Owner { incarnation: 0, epoch: Some(Epoch(0)) };

    #[test]
    fn a_journal_whose_file_was_cut_short_is_not_used_at_any_later_start() {
        let folder = tempfile::tempdir().unwrap();
        drop(Stored::open(folder.path(), false).unwrap().begin(OWNER).unwrap());
        let file = std::fs::File::options().write(true).open(folder.path().join("0000000000.seg")).unwrap();
        file.set_len(file.metadata().unwrap().len() / 2).unwrap();
        for _ in 0..2 {
            assert!(Stored::open_if_whole(folder.path(), false).unwrap().is_none());
        }
    }

    #[test]
    fn a_crash_while_a_large_memory_is_written_again_loses_no_promise() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Stored::open(folder.path(), false).unwrap();
        let payload = Payload::new(vec![7; 3_500_000].into()).unwrap();
        let body = |slot| Record::Pbft(pbft::Record::Body { slot: Slot(slot), payload: payload.clone() });
        let mut journal = open().begin(OWNER).unwrap();
        let number = journal.durable_through().next();
        let frame = Frame { number, records: (1..=5).map(body).collect(), restates: true };
        let before = vec![Kept::Owner(OWNER), Kept::Said(body(9))];
        let written = journal.records_of(&frame);
        for cut in 1..written.len() {
            let torn = [&before[..], &written[..cut], &[Kept::Said(body(10))]].concat();
            assert!(
                newest(torn.clone())[1..] == [9, 10].map(body).map(Kept::Said),
                "cut after {cut} records"
            );
            assert_eq!(newest([torn, written.clone()].concat()).len(), 6);
        }
        journal.write(&frame).unwrap();
        let end = journal.durable_through();
        drop(journal);
        let stored = open();
        assert_eq!(stored.owner(), Some(OWNER));
        let (journal, records) = stored.resume(OWNER);
        assert!(records == frame.records);
        assert_eq!(journal.durable_through(), end.next(), "it took two frames, and a start writes none");
    }
}
