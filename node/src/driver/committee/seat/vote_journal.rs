//! Implements the vote journal, a member's durable voting state for one epoch and incarnation.
//!
//! The journal is stored in `votes/`. Its first record identifies the *owner*: an incarnation, and the epoch
//! of the records that follow. A new epoch begins with a frame that supersedes all earlier frames, since no
//! vote outlives its epoch. [`crate::driver::committee::seat`] decides whether a node may vote with the
//! journal.
//!
//! The journal is trimmed in the same way, by rewriting the owner and the live records. If these need several
//! frames, a crash may leave only the first few. The copies therefore supersede the earlier records only once
//! a final marker is written.
//!
//! To keep startup short, the journal is trimmed after each 64 MiB or 65,536 records. A restart does not
//! reset these counts.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::{Frame, FrameNumber, Journal};
use synod_log::{LogError, LogOptions, Salt};
use synod_types::Epoch;

use super::inject_write_fault;
use super::marker::Marker;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::ordering::RecordJournal;
use crate::driver::storage::disk::{NodeDisk, failed, open_disk};
use crate::driver::storage::records::DiskRecords;

/// The name of the vote journal's directory within the data directory.
pub(crate) const VOTES: &str = "votes";
/// The name of the directory for a non-voting node's journal, which can safely be discarded.
const FOLLOWER: &str = "follower";

/// The header of a vote journal. It names the member's incarnation (rejoin count) and the epoch to which the
/// votes belong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct JournalHeader {
    pub(super) incarnation: u32,
    /// The epoch of the voting records that follow, or `None` if the journal has not been used yet.
    pub(in crate::driver) epoch: Option<Epoch>,
}

/// A record in the vote journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum JournalEntry {
    /// A new journal header, which supersedes all earlier records.
    Owner(JournalHeader),
    Said(Record),
    /// A voting record that is still needed, and was copied while the journal was being compacted. The copy
    /// is valid only if a [`JournalEntry::Copied`] marker follows.
    Copy(Record),
    /// The marker that completes a compaction of the journal. It holds the journal's header and the number of
    /// preceding `Copy` records, which replace all earlier records.
    Copied(JournalHeader, u64),
}

/// The open vote journal of one epoch.
#[derive(Debug)]
pub(crate) struct VoteJournal {
    log: DiskRecords<NodeDisk, JournalEntry>,
    header: JournalHeader,
    /// The file whose name follows the last durable frame. Only a member's journal has one.
    marker: Option<Marker>,
    /// Records how long the journal's syncs take.
    pub(in crate::driver) syncs: SyncTimes,
}

/// A vote journal as read from disk, before it is resumed or reset for a new epoch.
pub(super) struct StoredJournal {
    log: DiskRecords<NodeDisk, JournalEntry>,
    /// The journal's records that have not been superseded, starting with the latest `JournalHeader`.
    records: Vec<JournalEntry>,
    /// The journal's marker, once it has been checked.
    pub(super) marker: Option<Marker>,
}

impl StoredJournal {
    /// Opens and locks the vote journal at `path`. If none exists, creates an empty journal without an owner.
    pub(in crate::driver) fn open(path: &Path, sync: bool) -> Result<Self, NodeError> {
        let (log, records) =
            DiskRecords::open(open_disk(path, sync)?, LogOptions::votes(Salt(random_bytes()?)), |all| all)?;
        Ok(Self { log, records: live_entries(records), marker: None })
    }

    /// Opens the vote journal at `path`, or returns `None` if it is damaged. A damaged journal is treated as
    /// missing, and stays in place until a rejoin moves it aside (GEN-3).
    pub(super) fn open_if_intact(path: &Path, sync: bool) -> Result<Option<Self>, NodeError> {
        match Self::open(path, sync) {
            Err(NodeError::Records(error)) if error.is_damage() => {
                tracing::error!(path = %path.display(), "this vote journal is damaged, and is not used");
                Ok(None)
            }
            opened => opened.map(Some),
        }
    }

    pub(super) fn header(&self) -> Option<JournalHeader> {
        match self.records.first() {
            Some(JournalEntry::Owner(header)) => Some(*header),
            _ => None,
        }
    }

    /// Returns the voting records of the journal's current epoch.
    pub(super) fn voting_records(&self) -> Vec<Record> {
        let voting_record = |kept: &JournalEntry| match kept {
            JournalEntry::Said(record) => Some(record.clone()),
            JournalEntry::Owner(_) | JournalEntry::Copy(_) | JournalEntry::Copied(..) => None,
        };
        self.records.iter().filter_map(voting_record).collect()
    }

    /// Resumes the journal's current epoch, and returns the voting records of that epoch.
    pub(in crate::driver) fn resume(self, header: JournalHeader) -> (VoteJournal, Vec<Record>) {
        let records = self.voting_records();
        (VoteJournal { log: self.log, header, marker: self.marker, syncs: SyncTimes::default() }, records)
    }

    /// Resets the journal by writing a new `JournalHeader`, which discards all earlier records.
    pub(in crate::driver) fn reset(mut self, header: JournalHeader) -> Result<VoteJournal, NodeError> {
        inject_write_fault()?;
        let number = self.log.durable_through().next();
        let frame = Frame { number, records: vec![JournalEntry::Owner(header)], restates: true };
        self.log.write(&frame).map_err(|error| NodeError::Memory(error.to_string()))?;
        Ok(VoteJournal { log: self.log, header, marker: self.marker, syncs: SyncTimes::default() })
    }
}

impl Journal for StoredJournal {
    fn durable_through(&self) -> FrameNumber {
        self.log.durable_through()
    }
}

/// Replays the journal's records, and returns the latest `JournalHeader` followed by the live voting records.
fn live_entries(records: Vec<JournalEntry>) -> Vec<JournalEntry> {
    let mut live = Vec::new();
    let mut copies = Vec::new();
    for kept in records {
        match kept {
            JournalEntry::Owner(_) => live = vec![kept],
            JournalEntry::Said(_) => live.push(kept),
            JournalEntry::Copy(record) => copies.push(JournalEntry::Said(record)),
            JournalEntry::Copied(header, count) => {
                live = vec![JournalEntry::Owner(header)];
                live.extend(copies.drain(copies.len().saturating_sub(count as usize)..));
            }
        }
    }
    live
}

impl VoteJournal {
    fn records_of(&self, frame: &Frame<Record>) -> Vec<JournalEntry> {
        let header = frame.restates.then_some(JournalEntry::Owner(self.header));
        let records =
            Vec::from_iter(header.into_iter().chain(frame.records.iter().cloned().map(JournalEntry::Said)));
        // A header supersedes all earlier records at once. If the restated votes needed a second frame, a
        // crash before that frame would lose them.
        if !frame.restates || self.log.is_atomic(&records) {
            return records;
        }
        let end = JournalEntry::Copied(self.header, frame.records.len() as u64);
        frame.records.iter().cloned().map(JournalEntry::Copy).chain([end]).collect()
    }

    /// Renames the marker to the last durable frame without a pause.
    pub(super) fn advance_marker(&mut self) {
        if let Some(marker) = &mut self.marker {
            marker.advance(self.log.last_log_frame());
        }
    }

    /// Creates an empty journal for a non-voting node in its data directory.
    pub(super) fn of_follower(folder: &Path, sync: bool, epoch: Epoch) -> Result<Self, NodeError> {
        let path = folder.join(FOLLOWER);
        let anew = || {
            std::fs::remove_dir_all(&path)
                .map_err(failed(&path))
                .and_then(|()| StoredJournal::open(&path, sync))
        };
        StoredJournal::open_if_intact(&path, sync)?
            .map_or_else(anew, Ok)?
            .reset(JournalHeader { incarnation: 0, epoch: Some(epoch) })
    }
}

impl Drop for VoteJournal {
    fn drop(&mut self) {
        self.advance_marker();
    }
}

impl Journal for VoteJournal {
    fn durable_through(&self) -> FrameNumber {
        self.log.durable_through()
    }
}

impl RecordJournal<Record> for VoteJournal {
    fn write(&mut self, frame: &Frame<Record>) -> Result<(), LogError> {
        let records = self.records_of(frame);
        let began = Instant::now();
        self.log.write(&Frame { number: frame.number, records, restates: frame.restates })?;
        self.syncs.note(began.elapsed());
        Ok(())
    }

    fn record_progress(&mut self) -> Option<Instant> {
        self.marker.as_mut()?.follow(self.log.last_log_frame())
    }
}

/// The durations of the vote journal's last two syncs. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct SyncTimes(Arc<Mutex<[Duration; 2]>>);

impl SyncTimes {
    pub(in crate::driver) fn note(&self, took: Duration) {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last = [last[1], took];
    }

    /// Returns the shorter of the last two sync durations, so that a single slow sync is ignored.
    pub(in crate::driver) fn usual_ms(&self) -> u64 {
        let [earlier, later] = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        u64::try_from(earlier.min(later).as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::Payload;
    use synod_consensus_core::pbft;
    use synod_types::Slot;

    use super::*;

    const OWNER: JournalHeader = JournalHeader { incarnation: 0, epoch: Some(Epoch(0)) };

    #[test]
    fn a_journal_whose_file_was_cut_short_is_not_used_at_any_later_start() {
        let folder = tempfile::tempdir().unwrap();
        drop(StoredJournal::open(folder.path(), false).unwrap().reset(OWNER).unwrap());
        let file = std::fs::File::options().write(true).open(folder.path().join("0000000000.seg")).unwrap();
        file.set_len(file.metadata().unwrap().len() / 2).unwrap();
        for _ in 0..2 {
            assert!(StoredJournal::open_if_intact(folder.path(), false).unwrap().is_none());
        }
    }

    #[test]
    fn a_crash_while_a_large_journal_is_rewritten_loses_no_record() {
        let folder = tempfile::tempdir().unwrap();
        let open = || StoredJournal::open(folder.path(), false).unwrap();
        let payload = Payload::new(vec![7; 3_500_000].into()).unwrap();
        let body = |slot| Record::Pbft(pbft::Record::Body { slot: Slot(slot), payload: payload.clone() });
        let mut journal = open().reset(OWNER).unwrap();
        let number = journal.durable_through().next();
        let frame = Frame { number, records: (1..=5).map(body).collect(), restates: true };
        let before = [JournalEntry::Owner(OWNER), JournalEntry::Said(body(9))];
        let written = journal.records_of(&frame);
        for cut in 1..written.len() {
            let torn = [&before[..], &written[..cut], &[JournalEntry::Said(body(10))]].concat();
            assert!(
                live_entries(torn.clone())[1..] == [9, 10].map(body).map(JournalEntry::Said),
                "cut after {cut} records"
            );
            assert_eq!(live_entries([torn, written.clone()].concat()).len(), 6);
        }
        journal.write(&frame).unwrap();
        let end = journal.durable_through();
        drop(journal);
        let stored = open();
        assert_eq!(stored.header(), Some(OWNER));
        let (journal, records) = stored.resume(OWNER);
        assert!(records == frame.records);
        assert_eq!(journal.durable_through(), end.next(), "it took two frames, and a start writes none");
    }
}
