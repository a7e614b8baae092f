//! Tests the block log against a simple model. Reopening must restore the last commit after rewinds,
//! restarts, pruning, and a crash at any operation. Lost blocks must be identified, and only their original
//! bytes may be accepted as a repair.

use std::assert_matches;
use std::collections::BTreeMap;

use synod_hostile::seed_range;
use synod_log::blocks::{BlockLog, BlockLogError, DamagedBlockLog, OpenedBlocks, Record, Tip};
use synod_log::disk::{Choices, Disk, PowerCut, SimDisk};
use synod_log::{FrameNumber, LogError};
use synod_types::{B256, BlockHash, Height, mutant};

use crate::support::*;

fn hash(number: u64) -> BlockHash {
    // Zeros where a mined hash has them.
    BlockHash(B256::right_padding_from(&number.to_be_bytes()))
}

fn tip(height: u64, number: u64) -> Tip {
    Tip { height: Height(height), hash: hash(number) }
}

fn block_bytes(number: u64) -> Vec<u8> {
    payload(number, (number * 37 % 900) as usize)
}

/// The chain as a list of block numbers from `first` on, and every block ever delivered.
#[derive(Debug, Clone, Default, PartialEq)]
struct Model {
    first: u64,
    chain: Vec<u64>,
    tip: Option<(u64, u64)>,
    all: BTreeMap<u64, (u64, u64)>,
}

impl Model {
    fn append(&mut self, number: u64) -> (Tip, BlockHash) {
        let (height, parent) = self.tip.map_or((1, 0), |(height, parent)| (height + 1, parent));
        if self.tip.is_none() {
            self.first = 1;
        }
        self.chain.push(number);
        self.tip = Some((height, number));
        self.all.insert(number, (height, parent));
        (tip(height, number), hash(parent))
    }

    fn rewind(&mut self, kept: usize) -> Tip {
        self.chain.truncate(kept);
        let height = self.first + kept as u64 - 1;
        let number = self.chain[kept - 1];
        self.tip = Some((height, number));
        tip(height, number)
    }

    /// Everything that can be asked has the model's answer, or was trimmed below `trimmed`.
    fn check(&self, log: &BlockLog<SimDisk>, trimmed: u64) {
        assert_eq!(log.tip(), self.tip.map(|(height, number)| tip(height, number)));
        let Some((top, _)) = self.tip else { return };
        assert_matches!(log.block_at(Height(top + 1)), Err(BlockLogError::AboveTip { .. }));
        for (at, number) in self.chain.iter().enumerate() {
            let height = self.first + at as u64;
            match log.block_at(Height(height)) {
                Ok(block) => {
                    assert_eq!((block.block, block.parent), (tip(height, *number), hash(self.all[number].1)));
                    assert!(block.bytes == block_bytes(*number));
                    assert!(log.is_on_chain(block.block));
                }
                Err(BlockLogError::Trimmed { floor }) => assert!(height < floor.0 && floor.0 <= trimmed),
                Err(error) => panic!("height {height}: {error}"),
            }
        }
        for (number, (height, parent)) in &self.all {
            match log.block_with(hash(*number)).unwrap() {
                Some(block) => {
                    assert_eq!((block.block, block.parent), (tip(*height, *number), hash(*parent)));
                    assert!(block.bytes == block_bytes(*number));
                }
                None => assert!(trimmed > 1, "block {number} vanished"),
            }
        }
        assert_eq!(log.block_with(hash(u64::MAX)).unwrap(), None);
    }
}

pub(crate) fn expect_intact(opened: OpenedBlocks<SimDisk>) -> BlockLog<SimDisk> {
    match opened {
        OpenedBlocks::Whole(log, _) => log,
        OpenedBlocks::Damaged(log) => panic!("damaged: {:?}", log.lost()),
    }
}

fn expect_damaged(opened: OpenedBlocks<SimDisk>) -> DamagedBlockLog<SimDisk> {
    match opened {
        OpenedBlocks::Damaged(log) => log,
        OpenedBlocks::Whole(..) => panic!("taken for whole"),
    }
}

fn open(disk: &SimDisk) -> BlockLog<SimDisk> {
    expect_intact(BlockLog::open(disk.clone(), options(7)).unwrap())
}

/// A log of `blocks` single-block frames: block n has height n.
fn chain_of(disk: &SimDisk, blocks: u64) -> Model {
    let mut log = open(disk);
    let mut model = Model::default();
    for number in 1..=blocks {
        let (block, parent) = model.append(number);
        log.append(block, parent, &block_bytes(number)).unwrap();
        log.commit().unwrap();
    }
    model
}

struct World {
    disk: SimDisk,
    acknowledged: Model,
    written: Option<Model>,
    next_number: u64,
    trimmed: u64,
}

impl Workload for World {
    type Log = BlockLog<SimDisk>;
    type Error = BlockLogError;
    const STEPS_BEFORE_CRASH: u64 = 10;
    const STEPS_AFTER_CRASH: u64 = 3;

    fn new(disk: SimDisk) -> Self {
        World { disk, acknowledged: Model::default(), written: None, next_number: 1, trimmed: 1 }
    }

    /// Opens the log after a crash: it shows the last commit, or the one that was under way, and nothing between.
    fn recover(&mut self) -> Result<BlockLog<SimDisk>, BlockLogError> {
        let log = expect_intact(BlockLog::open(self.disk.clone(), options(3))?);
        let shown = |model: &Model| log.tip() == model.tip.map(|(height, number)| tip(height, number));
        match self.written.take() {
            Some(written) if shown(&written) => self.acknowledged = written,
            _ => {}
        }
        self.acknowledged.check(&log, self.trimmed);
        Ok(log)
    }

    fn work(&mut self, choices: &mut Choices, steps: u64) -> Result<(), BlockLogError> {
        let mut log = self.recover()?;
        for _ in 0..steps {
            if choices.once_in(3) {
                log.prepare_ahead()?;
            }
            if choices.once_in(8) && self.acknowledged.chain.len() > 4 {
                self.trimmed = self.trimmed.max(self.acknowledged.first + choices.below(3));
                log.trim_below(Height(self.trimmed))?;
            }
            let mut next = self.acknowledged.clone();
            let kept_heights = log.heights().start.0;
            if choices.once_in(4) && next.tip.is_some_and(|(height, _)| height > kept_heights + 2) {
                let most = next.tip.unwrap().0 - kept_heights;
                let back = 1 + choices.below(most) as usize;
                log.rewind(next.rewind(next.chain.len() - back))?;
            }
            for _ in 0..1 + choices.below(3) {
                let (block, parent) = next.append(self.next_number);
                log.append(block, parent, &block_bytes(self.next_number))?;
                self.next_number += 1;
            }
            self.acknowledged.check(&log, self.trimmed);
            self.written = Some(next.clone());
            log.commit()?;
            self.acknowledged = next;
            self.written = None;
        }
        Ok(())
    }
}

fn every_crash_point(seed: u64) {
    crash_everywhere::<World>(seed, 30);
}

#[test]
fn a5_a14_after_a_crash_at_any_point_the_log_reopens_at_its_last_commit() {
    seed_range(seeds()).for_each(every_crash_point);
}

#[test]
fn the_ack_before_sync_mutant_is_detected_in_the_block_log() {
    let died = std::panic::catch_unwind(|| mutant::with("sto-1-ack-before-sync", || every_crash_point(1)));
    assert!(died.is_err());
}

#[test]
fn out_of_order_records_are_rejected_and_change_nothing() {
    let disk = SimDisk::new(0);
    let model = chain_of(&disk, 5);
    let mut log = open(&disk);
    let refused = |result: Result<(), BlockLogError>| matches!(result, Err(BlockLogError::Disordered { .. }));
    assert!(refused(log.append(tip(6, 6), hash(4), b"")));
    assert!(refused(log.append(tip(7, 6), hash(5), b"")));
    assert!(refused(log.rewind(tip(3, 99))));
    assert!(refused(log.rewind(tip(6, 6))));
    assert!(refused(log.rewind(Tip { height: Height(u64::MAX), hash: hash(1) })));
    log.commit().unwrap();
    model.check(&log, 1);
}

#[test]
fn a_commit_group_may_rewind_blocks_that_it_appended() {
    let disk = SimDisk::new(0);
    chain_of(&disk, 3);
    let mut log = open(&disk);
    log.append(tip(4, 4), hash(3), b"4").unwrap();
    log.append(tip(5, 5), hash(4), b"5").unwrap();
    log.rewind(tip(4, 4)).unwrap();
    assert!(log.rewind(tip(5, 5)).is_err());
    log.rewind(tip(2, 2)).unwrap();
    assert!(log.rewind(tip(3, 3)).is_err());
    log.append(tip(3, 30), hash(2), b"30").unwrap();
    assert_eq!(log.tip(), Some(tip(3, 3)), "nothing shows before the commit");
    log.commit().unwrap();
    assert_eq!((log.tip(), log.blocks()), (Some(tip(3, 30)), 6));
    drop(log);
    let log = open(&disk);
    assert_eq!((log.tip(), log.blocks()), (Some(tip(3, 30)), 6));
    assert_eq!(log.block_with(hash(5)).unwrap().unwrap().bytes, b"5");
    assert!(!log.is_on_chain(tip(3, 3)) && log.is_on_chain(tip(2, 2)));
}

/// The very first blocks, not committed yet, may be taken back down to what they stand on, and no further.
#[test]
fn the_first_commit_group_may_rewind_to_the_parent_of_its_first_block() {
    let disk = SimDisk::new(1);
    let mut log = open(&disk);
    log.append(tip(1, 1), hash(0), &block_bytes(1)).unwrap();
    log.append(tip(2, 2), hash(1), &block_bytes(2)).unwrap();
    assert_matches!(log.rewind(tip(0, 9)), Err(BlockLogError::Disordered { .. }));
    log.rewind(tip(0, 0)).unwrap();
    log.append(tip(1, 3), hash(0), &block_bytes(3)).unwrap();
    log.commit().unwrap();
    assert_eq!(log.tip(), Some(tip(1, 3)));
    drop(log);
    assert_eq!(open(&disk).tip(), Some(tip(1, 3)));
}

#[test]
fn a_rewind_cannot_go_below_the_logs_base_but_a_restart_may_jump_to_any_height() {
    let disk = SimDisk::new(0);
    let mut log = open(&disk);
    log.append(tip(101, 1), hash(100), b"first").unwrap();
    log.append(tip(102, 2), hash(1), b"second").unwrap();
    log.commit().unwrap();
    log.rewind(tip(100, 100)).unwrap();
    log.append(tip(101, 3), hash(100), b"other").unwrap();
    log.commit().unwrap();
    assert_matches!(log.rewind(tip(90, 90)), Err(BlockLogError::Trimmed { floor: Height(101) }));
    log.restart(tip(5000, 50)).unwrap();
    log.append(tip(5001, 51), hash(50), b"after the snapshot").unwrap();
    log.commit().unwrap();
    drop(log);
    let log = open(&disk);
    assert_eq!((log.tip(), log.heights()), (Some(tip(5001, 51)), Height(5001)..Height(5002)));
    assert_matches!(log.block_at(Height(101)), Err(BlockLogError::Trimmed { .. }));
    assert_eq!(log.block_with(hash(3)).unwrap().unwrap().bytes, b"other");
}

#[test]
fn gen_9_a_commit_group_larger_than_a_frame_is_rejected_entirely() {
    let disk = SimDisk::new(0);
    let mut log = open(&disk);
    log.append(tip(1, 1), hash(0), &[1; 5000]).unwrap();
    let refused = log.append(tip(2, 2), hash(1), &[2; 5000]);
    assert_matches!(refused, Err(BlockLogError::Log(LogError::TooLarge { .. })));
    log.commit().unwrap();
    log.append(tip(2, 2), hash(1), &[2; 5000]).unwrap();
    log.commit().unwrap();
    assert_eq!(log.block_at(Height(2)).unwrap().bytes, [2; 5000]);
}

/// One appended block for each of the encodings.
fn records(first: u64, blocks: &[Vec<u8>]) -> Vec<[Record<'_>; 1]> {
    let record =
        |(number, bytes)| [Record::Appended { block: tip(number, number), parent: hash(number - 1), bytes }];
    (first..).zip(blocks.iter().map(Vec::as_slice)).map(record).collect()
}

/// Damages a frame in the middle, asks "peers" for what the log says it lost, and repairs it.
fn lose_and_repair(disk: &SimDisk, damage: impl Fn()) {
    damage();
    let mut log = expect_damaged(BlockLog::open(disk.clone(), options(7)).unwrap());
    for lost in log.lost().to_vec() {
        let heights = lost.heights().expect("single-block frames can be asked for");
        let right: Vec<Vec<u8>> = (heights.start.0..heights.end.0).map(block_bytes).collect();
        let mut lies = right.clone();
        lies[0].push(7);
        let lying = records(heights.start.0, &lies);
        let lying: Vec<&[Record<'_>]> = lying.iter().map(<[_; 1]>::as_slice).collect();
        let refused = log.repair(lost.first, &lying);
        assert_matches!(refused, Err(BlockLogError::Log(LogError::WrongRepair { .. })));
        let honest = records(heights.start.0, &right);
        let honest: Vec<&[Record<'_>]> = honest.iter().map(<[_; 1]>::as_slice).collect();
        log.repair(lost.first, &honest).unwrap();
    }
    assert!(log.lost().is_empty());
    let log = expect_intact(log.reopen(options(7)).unwrap());
    assert_eq!(log.tip(), Some(tip(20, 20)));
}

#[test]
fn s_d5_lost_blocks_are_named_and_repaired_from_peers() {
    let disk = SimDisk::new(0);
    let model = chain_of(&disk, 20);
    let image = disk.image();
    let segments = segment_names(&disk);
    for seed in seed_range(seeds() * 10) {
        disk.restore(&image);
        let mut choices = Choices::new(seed);
        let at = 8192 + choices.below(4000);
        lose_and_repair(&disk, || assert!(disk.flip(&segments[0], at / 512 * 512 + 20, 1)));
        model.check(&open(&disk), 1);
    }
    disk.restore(&image);
    lose_and_repair(&disk, || disk.remove(&segments[0]).unwrap());
    model.check(&open(&disk), 1);
}

#[test]
fn s_d5_discarding_unrepairable_damage_keeps_the_blocks_before_it() {
    let disk = SimDisk::new(0);
    let mut model = chain_of(&disk, 40);
    let segments = segment_names(&disk);
    assert!(segments.len() > 2);
    assert!(disk.zero_sector(&segments[1], 8192));
    let log = expect_damaged(BlockLog::open(disk.clone(), options(7)).unwrap());
    let lost = log.lost()[0];
    let kept = lost.after.unwrap();
    assert_eq!(FrameNumber(kept.height.0 + 1), lost.first);
    let log = expect_intact(log.discard_from_damage(options(7)).unwrap());
    model.rewind(kept.height.0 as usize);
    model.all.retain(|number, _| *number <= kept.height.0);
    model.check(&log, 1);
    drop(log);
    model.check(&open(&disk), 1);
}

#[test]
fn s_d5_a_block_corrupted_after_startup_is_not_served_and_can_be_restored() {
    let disk = SimDisk::new(0);
    let model = chain_of(&disk, 3);
    let mut log = open(&disk);
    assert!(disk.flip("0000000000.seg", 8192 + 130, 1));
    assert_matches!(log.block_at(Height(1)), Err(BlockLogError::Log(LogError::Damaged { .. })));
    assert!(log.block_with(hash(1)).is_err());
    log.block_at(Height(2)).unwrap();
    let refused = log.repair(FrameNumber(1), &records(1, &[b"another".to_vec()])[0]);
    assert_matches!(refused, Err(BlockLogError::Log(LogError::WrongRepair { .. })));
    for number in 1..=3 {
        log.repair(FrameNumber(number), &records(number, &[block_bytes(number)])[0]).unwrap();
    }
    model.check(&log, 1);
    drop(log);
    disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(0));
    model.check(&open(&disk), 1);
}

#[test]
fn consecutive_block_reads_share_one_frame_read_and_a_later_read_detects_damage() {
    let disk = SimDisk::new(0);
    let mut model = Model::default();
    let mut log = open(&disk);
    for number in 1..=3 {
        let (block, parent) = model.append(number);
        log.append(block, parent, &block_bytes(number)).unwrap();
    }
    log.commit().unwrap();
    assert_eq!(log.block_at(Height(1)).unwrap().bytes, block_bytes(1));
    assert!(disk.flip(&segment_names(&disk)[0], 8192 + 300, 1));
    assert_eq!(log.block_at(Height(2)).unwrap().bytes, block_bytes(2));
    assert_eq!(log.block_with(hash(3)).unwrap().unwrap().bytes, block_bytes(3));
    assert_matches!(log.block_at(Height(3)), Err(BlockLogError::Log(LogError::Damaged { .. })));
}
