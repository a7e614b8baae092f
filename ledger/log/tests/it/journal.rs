//! Tests that the vote journal keeps every acknowledged vote through a crash at any point, including during
//! compaction. A missing, rolled-back or damaged journal must report an error instead of appearing empty
//! (GEN-3).

use std::assert_matches;
use std::collections::BTreeMap;

use synod_hostile::seed_range;
use synod_log::disk::{Choices, Disk, Faults, PowerCut, SimDisk};
use synod_log::journal::{Journal, JournalError, JournalRecord, RecordPlace};
use synod_log::{LogError, LogKind, LogOptions, Salt};
use synod_types::{Epoch, Position, Slot, mutant};

use crate::support;
use crate::support::{Workload, crash_everywhere, payload, seeds, segment_names};

fn options() -> LogOptions {
    LogOptions { kind: LogKind::Votes, ..support::options(5) }
}

fn position(epoch: u64, slot: u64) -> Position {
    Position { epoch: Epoch(epoch), slot: Slot(slot) }
}

/// The live records by the order in which they were put.
#[derive(Debug, Clone, Default, PartialEq)]
struct Model {
    records: Vec<(RecordPlace, Vec<u8>)>,
    groups: u64,
}

impl Model {
    fn put(&mut self, place: RecordPlace, bytes: Vec<u8>) {
        if matches!(place, RecordPlace::Register(_)) {
            self.records.retain(|(other, _)| *other != place);
        }
        self.records.push((place, bytes));
    }

    fn erase_below(&mut self, position: Position) {
        self.records.retain(|(place, _)| !matches!(place, RecordPlace::At(at) if *at < position));
    }

    fn matches_journal(&self, journal: &Journal<SimDisk>) -> bool {
        let records = journal.records().unwrap();
        let same = |(record, (place, bytes)): (&JournalRecord, &(RecordPlace, Vec<u8>))| {
            record.place == *place && record.bytes == *bytes
        };
        journal.durable().through().0 == self.groups
            && records.len() == self.records.len()
            && records.iter().zip(&self.records).all(same)
    }
}

struct World {
    disk: SimDisk,
    acknowledged: Model,
    written: Option<Model>,
    created: bool,
    slot: u64,
}

impl Workload for World {
    type Log = Journal<SimDisk>;
    type Error = JournalError;
    const STEPS_BEFORE_CRASH: u64 = 16;
    const STEPS_AFTER_CRASH: u64 = 4;

    fn new(disk: SimDisk) -> Self {
        let acknowledged = Model::default();
        World { disk, acknowledged, written: None, created: false, slot: 0 }
    }

    fn recover(&mut self) -> Result<Journal<SimDisk>, JournalError> {
        let journal = match Journal::open(self.disk.clone(), options()) {
            Err(JournalError::Log(LogError::Missing { .. })) => {
                assert!(!self.created, "a journal that had been made was taken for missing");
                let journal = Journal::create(self.disk.clone(), options(), 4)?;
                self.created = true;
                journal
            }
            opened => opened?.0,
        };
        self.created = true;
        assert_eq!(journal.incarnation(), 4);
        match self.written.take() {
            Some(written) if written.matches_journal(&journal) => self.acknowledged = written,
            _ => {}
        }
        assert!(
            self.acknowledged.matches_journal(&journal),
            "what was acknowledged is missing or contradicted"
        );
        Ok(journal)
    }

    fn work(&mut self, choices: &mut Choices, steps: u64) -> Result<(), JournalError> {
        let mut journal = self.recover()?;
        for _ in 0..steps {
            if choices.once_in(6) {
                journal.compact()?;
                assert!(self.acknowledged.matches_journal(&journal));
                assert_eq!(journal.dead_bytes(), 0);
            }
            let mut next = self.acknowledged.clone();
            next.groups += 1;
            for _ in 0..1 + choices.below(3) {
                self.slot += 1;
                let bytes = payload(self.slot, 1 + choices.below(1200) as usize);
                let at = position(1 + self.slot / 20, self.slot);
                match choices.below(6) {
                    0 => {
                        let register = choices.below(3) as u16;
                        journal.put_register(register, &bytes)?;
                        next.put(RecordPlace::Register(register), bytes);
                    }
                    1 => {
                        let below = position(at.epoch.0, self.slot.saturating_sub(choices.below(12)));
                        journal.erase_below(below)?;
                        next.erase_below(below);
                    }
                    _ => {
                        journal.put(at, &bytes)?;
                        next.put(RecordPlace::At(at), bytes);
                    }
                }
            }
            self.written = Some(next.clone());
            assert_eq!(journal.commit()?.through().0, next.groups);
            self.acknowledged = next;
            self.written = None;
        }
        Ok(())
    }
}

fn every_crash_point(seed: u64) {
    crash_everywhere::<World>(seed, 50);
}

#[test]
fn a10_gen_12_every_crash_point_keeps_every_acknowledged_vote() {
    seed_range(seeds()).for_each(every_crash_point);
}

#[test]
fn the_ack_before_sync_mutant_is_detected_in_the_journal() {
    let died = std::panic::catch_unwind(|| mutant::with("sto-1-ack-before-sync", || every_crash_point(0)));
    assert!(died.is_err());
}

fn create_journal_with_votes(disk: &SimDisk, votes: u64) {
    let mut journal = Journal::create(disk.clone(), options(), 1).unwrap();
    for slot in 1..=votes {
        journal.put(position(0, slot), &payload(slot, 900)).unwrap();
        journal.commit().unwrap();
    }
}

fn open_error(disk: &SimDisk) -> JournalError {
    Journal::open(disk.clone(), options()).unwrap_err()
}

#[test]
fn gen_3_a_missing_journal_is_an_error_instead_of_an_empty_journal() {
    let disk = SimDisk::new(0);
    assert_matches!(open_error(&disk), JournalError::Log(LogError::Missing { .. }));
    create_journal_with_votes(&disk, 20);
    let image = disk.image();
    // Without its marker: nobody knows what was trimmed or lost, and it cannot be made anew over the votes.
    disk.remove("marker").unwrap();
    assert!(open_error(&disk).is_amnesia());
    let again = Journal::create(disk.clone(), options(), 2).unwrap_err();
    assert_matches!(again, JournalError::Log(LogError::Exists { .. }));
    // Without its segments: the marker knows better.
    disk.restore(&image);
    segment_names(&disk).iter().for_each(|name| disk.remove(name).unwrap());
    assert_matches!(open_error(&disk), JournalError::RolledBack { .. });
    assert_matches!(open_error(&disk), JournalError::RolledBack { .. }, "asking twice does not help");
    // With a damaged marker.
    disk.restore(&image);
    (0..84).for_each(|at| {
        disk.restore(&image);
        assert!(disk.flip("marker", at, 0x10));
        assert!(open_error(&disk).is_amnesia(), "byte {at}");
    });
}

#[test]
fn s_c5_a_journal_restored_from_a_backup_is_rejected() {
    let disk = SimDisk::new(0);
    create_journal_with_votes(&disk, 3);
    let backup = disk.image();
    drop(Journal::open(disk.clone(), options()).unwrap());
    let mut journal = Journal::open(disk.clone(), options()).unwrap().0;
    journal.put(position(0, 4), b"promise").unwrap();
    journal.commit().unwrap();
    drop(journal);
    // The next boot has seen the promise. Then one sector is back as it was.
    drop(Journal::open(disk.clone(), options()).unwrap());
    for offset in (8192..16384).step_by(512) {
        disk.forget_sector("0000000000.seg", offset, &backup);
    }
    let refused = open_error(&disk);
    assert!(matches!(refused, JournalError::RolledBack { .. }) && refused.is_amnesia(), "{refused}");
}

#[test]
fn gen_3_a_damaged_vote_is_reported_with_its_segment_and_offset() {
    let disk = SimDisk::new(0);
    create_journal_with_votes(&disk, 5);
    disk.flip("0000000000.seg", 8192 + 512 + 200, 1);
    let refused = open_error(&disk);
    assert_matches!(refused, JournalError::Damaged { segment: 0, offset: 8704, .. });
    assert!(refused.is_amnesia() && refused.to_string().contains("must rejoin"));
}

#[test]
fn a7_compaction_keeps_the_disk_within_the_live_records_and_two_segments() {
    let disk = SimDisk::new(0);
    let mut journal = Journal::create(disk.clone(), options(), 1).unwrap();
    for slot in 1..=400 {
        journal.put(position(0, slot), &payload(slot, 300)).unwrap();
        journal.put_register(1, &payload(slot, 50)).unwrap();
        journal.erase_below(position(0, slot.saturating_sub(10))).unwrap();
        journal.commit().unwrap();
        if journal.dead_bytes() > 4000 {
            journal.compact().unwrap();
        }
        assert!(segment_names(&disk).len() <= 5, "{:?}", segment_names(&disk));
    }
    assert_eq!(journal.live_bytes(), 11 * 300 + 50);
    drop(journal);
    let (journal, report) = Journal::open(disk, options()).unwrap();
    assert_eq!((journal.records().unwrap().len(), report.torn), (12, None));
    assert_eq!(journal.durable().through().0, 400);
}

#[test]
fn gen_12_a_snapshot_of_many_frames_counts_only_when_it_is_whole() {
    let disk = SimDisk::new(0);
    let votes = || -> BTreeMap<u64, Vec<u8>> { (1..=30).map(|slot| (slot, payload(slot, 900))).collect() };
    create_journal_with_votes(&disk, 30);
    let image = disk.image();
    let mut died = 0;
    for crash in 0.. {
        disk.restore(&image);
        let mut journal = Journal::open(disk.clone(), options()).unwrap().0;
        disk.set_faults(Faults { power_off_after: Some(disk.operations() + crash), ..Faults::default() });
        let compacted = journal.compact().is_ok();
        disk.power_cut(PowerCut::Tear, &mut Choices::new(crash));
        let journal = Journal::open(disk.clone(), options()).unwrap().0;
        let found: Vec<Vec<u8>> = journal.records().unwrap().into_iter().map(|record| record.bytes).collect();
        assert_eq!(found, votes().into_values().collect::<Vec<_>>());
        if compacted {
            break;
        }
        died += 1;
    }
    assert!(died > 12, "a snapshot of several frames takes more operations than {died}");
}

#[test]
fn s_d4_a_full_disk_keeps_the_staged_group_for_later() {
    let disk = SimDisk::new(0);
    let mut journal = Journal::create(disk.clone(), options(), 1).unwrap();
    disk.set_faults(Faults { capacity_bytes: Some(20_000), ..Faults::default() });
    let mut groups = 0;
    loop {
        journal.put(position(0, groups + 1), &payload(groups + 1, 900)).unwrap();
        if journal.commit().is_err() {
            break;
        }
        groups += 1;
    }
    assert!(groups > 3 && journal.durable().through().0 == groups);
    disk.set_faults(Faults::default());
    assert_eq!(journal.commit().unwrap().through().0, groups + 1);
    assert_eq!(journal.records().unwrap().len() as u64, groups + 1);
}

#[test]
fn a_vote_journal_cannot_be_opened_as_a_block_log() {
    let disk = SimDisk::new(0);
    create_journal_with_votes(&disk, 1);
    let blocks = LogOptions { salt: Salt([1; 16]), ..support::options(1) };
    let refused = synod_log::open(disk, blocks);
    assert_matches!(refused, Err(LogError::Kind { .. }));
}
