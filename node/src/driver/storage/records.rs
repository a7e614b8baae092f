//! Stores the consensus protocol's journal on disk. Each group of records is normally one frame of the log in
//! `votes/`.

use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_consensus_core::{Frame, FrameNumber, Journal};
use synod_log::disk::Disk;
use synod_log::{FrameLog, LogError, LogOptions, Opened, create, open};
use synod_types::codec;

use crate::driver::error::RecordsError;
use crate::driver::ordering::RecordJournal;

/// The maximum size of a group of journal records in bytes, which equals the largest segment size.
const GROUP_LIMIT: usize = 64 * 1024 * 1024;

/// An open on-disk journal of the consensus protocol's records.
#[derive(Debug)]
pub struct DiskRecords<D: Disk, R> {
    log: FrameLog<D>,
    /// The number of extra frames (atomic writes) in the log because oversized writes were split. The
    /// consensus state machine counts each write as one frame, so this offset converts between its frame
    /// numbers and the log's.
    parts: u64,
    record: PhantomData<fn() -> R>,
}

impl<D: Disk + Clone, R: Serialize + DeserializeOwned> DiskRecords<D, R> {
    /// Opens or creates the consensus journal, and returns its records in order.
    ///
    /// `live` selects the records that are still needed. If it drops some and the journal has filled a
    /// segment, the journal is compacted: the remaining records are rewritten and the old segments removed. A
    /// protocol that compacts its journal while running passes a `live` that keeps everything.
    pub fn open(
        disk: D,
        options: LogOptions,
        live: impl FnOnce(Vec<R>) -> Vec<R>,
    ) -> Result<(Self, Vec<R>), RecordsError> {
        let mut log = match open(disk.clone(), options) {
            // A shortened journal looks intact, but may lack votes that were sent. A member that used it
            // could contradict them.
            Ok(Opened::Whole(_, report)) if report.rolled_back_from.is_some() => {
                return Err(RecordsError::Damaged("it is shorter than it was".to_owned()));
            }
            Ok(Opened::Whole(log, _)) => log,
            Ok(Opened::Damaged(damaged)) => {
                let places = damaged
                    .damage()
                    .iter()
                    .map(|damage| format!("byte {} of segment {}", damage.offset, damage.segment));
                return Err(RecordsError::Damaged(places.collect::<Vec<_>>().join(", ")));
            }
            Err(LogError::Missing { .. }) => create(disk, options, 0)?,
            Err(error) => return Err(error.into()),
        };
        let mut records = Vec::new();
        let mut number = log.floor();
        while number < log.next_frame() {
            let payload = log.read(number)?;
            let group: Vec<R> = codec::decode::<_, GROUP_LIMIT>(&payload)
                .map_err(|error| RecordsError::Undecodable(error.to_string()))?;
            records.extend(group);
            number.0 += 1;
        }
        if log.has_full_segments() {
            let all = records.len();
            records = live(records);
            if records.len() < all {
                compact(&mut log, &records)?;
            }
        }
        Ok((Self { log, parts: 0, record: PhantomData }, records))
    }
}

/// Compacts the journal by appending the `records` that are still needed, and then removing everything before
/// them. Nothing is removed until the new copy is durable (rule GEN-12). A crash in between leaves both
/// copies, which is harmless because replaying a record twice gives the same state.
fn compact<D: Disk, R: Serialize>(log: &mut FrameLog<D>, records: &[R]) -> Result<(), LogError> {
    let first = log.next_frame();
    for piece in encode_in_frames(records, log.largest_payload()) {
        log.append(&piece)?;
        log.commit()?;
    }
    log.trim_below(first).map(drop)
}

/// Encodes records in pieces that each fit into one log frame; usually there is only one piece. A crash
/// between two pieces is safe, because no message that depends on the records has been sent yet (GEN-1).
fn encode_in_frames<R: Serialize>(records: &[R], limit: usize) -> Vec<Vec<u8>> {
    let whole = codec::encode(records);
    if whole.len() <= limit || records.len() < 2 {
        return vec![whole];
    }
    let (first, second) = records.split_at(records.len() / 2);
    [encode_in_frames(first, limit), encode_in_frames(second, limit)].concat()
}

impl<D: Disk, R: Serialize> DiskRecords<D, R> {
    /// Returns true if the records fit into one log frame, so that they are written atomically.
    pub(in crate::driver) fn is_atomic(&self, records: &[R]) -> bool {
        codec::encoded_length(records) <= self.log.largest_payload()
    }

    /// Returns the log's last durable frame, which is what [`Journal::durable_through`] returns after a restart.
    pub(in crate::driver) fn last_log_frame(&self) -> FrameNumber {
        FrameNumber(self.log.durable().through().0)
    }
}

impl<D: Disk, R> Journal for DiskRecords<D, R> {
    fn durable_through(&self) -> FrameNumber {
        FrameNumber(self.log.durable().through().0 - self.parts)
    }
}

impl<D, R> RecordJournal<R> for DiskRecords<D, R>
where
    D: Disk + Send + 'static,
    D::File: Send + Sync,
    R: Serialize + Send + 'static,
{
    fn write(&mut self, frame: &Frame<R>) -> Result<(), LogError> {
        let pieces = encode_in_frames(&frame.records, self.log.largest_payload());
        let begins = synod_log::FrameNumber(frame.number.0 + self.parts);
        self.parts += pieces.len() as u64 - 1;
        let mut number = begins;
        for piece in pieces {
            number = self.log.append(&piece)?;
            self.log.commit()?;
        }
        assert_eq!(
            number.0 - self.parts,
            frame.number.0,
            "the replica and its journal count the same frames"
        );
        if begins.0 == 1 {
            // A new log counts as created only after its end has been recorded once. After an earlier crash,
            // it is treated as missing.
            self.log.note_end()?;
        }
        if frame.restates {
            // This frame restates all earlier ones, and is durable (GEN-13).
            self.log.trim_below(begins)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_log::Salt;
    use synod_log::disk::{Choices, Faults, PowerCut, SimDisk};

    const KEPT: usize = 5;

    fn options() -> LogOptions {
        LogOptions { segment_bytes: 16 << 10, step_bytes: 4096, ..LogOptions::votes(Salt([1; 16])) }
    }

    fn newest(records: Vec<u64>) -> Vec<u64> {
        records[records.len().saturating_sub(KEPT)..].to_vec()
    }

    fn start(disk: &SimDisk) -> Result<(DiskRecords<SimDisk, u64>, Vec<u64>), RecordsError> {
        DiskRecords::open(disk.clone(), options(), newest)
    }

    fn write_records(disk: &SimDisk, records: u64) {
        let (mut journal, _) = start(disk).unwrap();
        for record in 0..records {
            let number = FrameNumber(journal.durable_through().0 + 1);
            journal.write(&Frame { number, records: vec![record], restates: false }).unwrap();
        }
    }

    /// Compacting the journal at startup must work when the surviving records are too large for one write
    /// (frame). If no record is obsolete, the journal is not rewritten.
    #[test]
    fn startup_compaction_keeps_records_that_span_several_frames() {
        let long = |number: u64| vec![number as u8; 3_000];
        let start = |disk: &SimDisk, live: fn(Vec<Vec<u8>>) -> Vec<Vec<u8>>| {
            DiskRecords::open(disk.clone(), options(), live).unwrap()
        };
        let disk = SimDisk::new(0);
        let (mut journal, _) = start(&disk, |records| records);
        for number in 1..=20 {
            let number = FrameNumber(number);
            journal.write(&Frame { number, records: vec![long(number.0)], restates: false }).unwrap();
        }
        assert!(journal.log.has_full_segments() && journal.log.largest_payload() < 20 * 3_000);
        let (whole, records) = start(&disk, |records| records);
        assert_eq!(records, (1..=20).map(long).collect::<Vec<_>>());
        assert_eq!(whole.durable_through(), FrameNumber(20), "nothing was rewritten");
        let (_, records) = start(&disk, |records| records[5..].to_vec());
        assert_eq!(records, (6..=20).map(long).collect::<Vec<_>>());
        let (_, records) = start(&disk, |records| records);
        assert_eq!(records, (6..=20).map(long).collect::<Vec<_>>());
    }

    /// Simulates a power failure at each disk operation while startup compacts the journal. The newest
    /// records must always survive in order, and the journal must end up compacted.
    #[test]
    fn gen_12_a_long_journal_is_compacted_and_a_crash_amid_it_loses_nothing() {
        let disk = SimDisk::new(0);
        write_records(&disk, 100);
        let long = disk.image();
        let survived = |crash: u64| {
            disk.restore(&long);
            let last = disk.operations() + crash;
            disk.set_faults(Faults { power_off_after: Some(last), ..Faults::default() });
            let survived = start(&disk).is_ok();
            disk.power_cut(PowerCut::Tear, &mut Choices::new(crash));
            let (journal, records) = start(&disk).unwrap();
            assert_eq!(newest(records), [95, 96, 97, 98, 99]);
            assert!(journal.durable_through().0 > 100);
            survived
        };
        let points = (0..).find(|crash| survived(*crash)).unwrap();
        assert!(points > 20, "a compaction takes more than {points} operations");
        let (journal, records) = start(&disk).unwrap();
        assert!(journal.log.next_frame().0 - journal.log.floor().0 < 20, "old segments are gone");
        assert_eq!(newest(records), [95, 96, 97, 98, 99]);
        let (again, _) = start(&disk).unwrap();
        assert_eq!(again.durable_through(), journal.durable_through(), "a short journal is not rewritten");
    }
}
