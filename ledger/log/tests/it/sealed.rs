//! Tests that a log with sealed segments yields the same chain as a log that is read in full.

use std::assert_matches;
use std::sync::Arc;

use synod_hostile::seed_range;
use synod_log::LogError;
use synod_log::blocks::{BlockLog, Fetched, OpenedBlocks, ReadOnlyBlocks, Tip, open_sealed, repair_segment};
use synod_log::disk::{Choices, Disk, SimDisk};
use synod_types::hash::sha256;
use synod_types::{BlockHash, Height};

use crate::support::{options, payload, seeds, segment_names};

fn expect_intact(opened: OpenedBlocks<SimDisk>) -> (BlockLog<SimDisk>, u64) {
    match opened {
        OpenedBlocks::Whole(log, report) => (log, report.frames),
        OpenedBlocks::Damaged(log) => panic!("damaged: {:?}", log.lost()),
    }
}

/// The log, and how many frames were read.
fn open(disk: &SimDisk) -> (BlockLog<SimDisk>, u64) {
    let sealed = open_sealed(disk.clone(), options(2), true).unwrap();
    expect_intact(BlockLog::open_after(disk.clone(), options(2), sealed).unwrap())
}

/// Appends some blocks in one frame, and seals what is due. `chain` begins with the block below the first.
fn grow(log: &mut BlockLog<SimDisk>, chain: &mut Vec<Fetched>, choices: &mut Choices) {
    for _ in 0..=choices.below(3) {
        let below = chain.last().unwrap().block;
        let bytes = payload(choices.bits(), 100 + choices.below(600) as usize);
        let block = Tip { height: Height(below.height.0 + 1), hash: BlockHash(sha256(&[&bytes])) };
        log.append(block, below.hash, &bytes).unwrap();
        chain.push(Fetched { block, parent: below.hash, bytes: bytes.into() });
    }
    log.commit().unwrap();
    while log.sealed().is_some_and(|sealed| sealed.seal_next().unwrap()) {}
    log.forget_sealed();
}

fn base(height: u64) -> Vec<Fetched> {
    let hash = BlockHash(sha256(&[]));
    vec![Fetched { block: Tip { height: Height(height), hash }, parent: hash, bytes: Default::default() }]
}

fn check(log: &BlockLog<SimDisk>, chain: &[Fetched]) {
    let first = (log.heights().start.0 - chain[0].block.height.0) as usize;
    assert_eq!(
        (log.base().unwrap(), log.tip()),
        (Some(chain[first - 1].block), chain.last().map(|last| last.block))
    );
    for one in &chain[first..] {
        assert_eq!(log.block_at(one.block.height).unwrap().bytes, one.bytes[..]);
        assert!(log.is_on_chain(one.block) && !log.is_on_chain(Tip { hash: one.parent, ..one.block }));
    }
}

#[test]
fn random_appends_rewinds_pruning_and_writes_by_another_release_keep_the_chain_consistent() {
    for seed in seed_range(4 * seeds()) {
        let disk = SimDisk::new(seed);
        let mut choices = Choices::new(seed);
        let mut chain = base(0);
        let mut log = open(&disk).0;
        for _ in 0..200 {
            grow(&mut log, &mut chain, &mut choices);
            let first = log.heights().start.0;
            let end = chain.len() as u64;
            match choices.below(30) {
                0 => {
                    let undone = chain.split_off((first + choices.below(end - first)) as usize);
                    log.rewind(chain.last().unwrap().block).unwrap();
                    log.commit().unwrap();
                    assert!(
                        undone.iter().all(|fetched| log.block_with(fetched.block.hash).unwrap().is_some()),
                        "seed {seed}"
                    );
                }
                1 if log.sealed().is_some() => {
                    log.remove_below(Height(first + choices.below(end - first))).unwrap();
                }
                2 => log = expect_intact(BlockLog::open(disk.clone(), options(3)).unwrap()).0,
                3..6 => log = open(&disk).0,
                _ => continue,
            }
            check(&log, &chain);
        }
        let log = open(&disk).0;
        let mut heads = Vec::new();
        log.heads_from(Height(1), &mut |head| heads.push(head.to_vec())).unwrap();
        assert!(
            heads.iter().eq(chain[1..].iter().map(|fetched| &fetched.bytes[..80])),
            "the headers of removed blocks stay"
        );
        let reading = ReadOnlyBlocks::open(
            disk.clone(),
            options(2),
            open_sealed(disk.clone(), options(2), false).unwrap(),
        )
        .unwrap();
        assert_eq!(reading.heights(), log.heights());
        assert!(
            (log.heights().start.0..chain.len() as u64)
                .all(|at| reading.block_at(Height(at)).unwrap().block == chain[at as usize].block)
        );
    }
}

#[test]
fn the_newest_reverted_blocks_are_listed_also_from_sealed_segments() {
    let (mut log, chain) = long_log(&SimDisk::new(0), 0);
    log.rewind(chain[1].block).unwrap();
    log.commit().unwrap();

    let reverted: Vec<Tip> = chain[2..].iter().map(|fetched| fetched.block).collect();
    let listed = log.off_chain(reverted.len() - 1).unwrap();
    assert_eq!(listed.iter().map(|stored| stored.block).collect::<Vec<_>>(), reverted[1..]);
}

fn long_log(disk: &SimDisk, first: u64) -> (BlockLog<SimDisk>, Vec<Fetched>) {
    let mut log = open(disk).0;
    let mut chain = base(first);
    let mut choices = Choices::new(1);
    if first > 0 {
        log.restart(chain[0].block).unwrap();
    }
    (0..100).for_each(|_| grow(&mut log, &mut chain, &mut choices));
    (log, chain)
}

#[test]
fn startup_reads_only_two_segments_and_indexes_only_their_blocks_in_memory() {
    let disk = SimDisk::new(0);
    let (log, chain) = long_log(&disk, 0);
    assert!(segment_names(&disk).len() > 12 && log.blocks() < 40, "{}", log.blocks());
    let (log, frames) = open(&disk);
    assert!(frames <= 16, "{frames}");
    check(&log, &chain);
}

/// An earlier release cuts a damaged log and writes other blocks there. It knows nothing of sealed segments.
#[test]
fn a_summary_of_a_segment_that_was_written_again_is_not_used() {
    let disk = SimDisk::new(0);
    let (_, mut chain) = long_log(&disk, 0);
    assert!(disk.flip("0000000004.seg", 8_400, 1));
    let OpenedBlocks::Damaged(damaged) = BlockLog::open(disk.clone(), options(3)).unwrap() else {
        panic!("it is damaged")
    };
    let mut old = expect_intact(damaged.discard_from_damage(options(3)).unwrap()).0;
    let mut choices = Choices::new(2);
    chain.truncate(old.heights().end.0 as usize);
    (0..120).for_each(|_| grow(&mut old, &mut chain, &mut choices));
    check(&open(&disk).0, &chain);
}

#[test]
fn a_damaged_or_missing_segment_is_detected_and_repaired_only_with_its_own_blocks() {
    for (first, segment, is_missing) in [(0, 3, false), (0, 3, true), (500, 0, true)] {
        let disk = SimDisk::new(0);
        let name = format!("{segment:010}.seg");
        let chain = long_log(&disk, first).1;
        if is_missing {
            disk.remove(&name).unwrap();
        } else {
            assert!(disk.flip(&name, 8_400, 1));
        }
        let log = open(&disk).0;
        let sealed = Arc::clone(log.sealed().unwrap());
        let summary = sealed.summary(segment).unwrap();
        assert!(log.block_at(Height(summary.low)).is_err() && sealed.take_suspect() == Some(segment));
        assert_matches!(sealed.check(&summary), Err(LogError::Damaged { .. }));
        let at = |height: Height| chain[(height.0 - first) as usize].clone();
        let lie = repair_segment(&sealed, &summary, &mut |height, _| {
            Some(Fetched { bytes: chain[1].bytes.slice(1..), ..at(height) })
        });
        assert_matches!(lie, Err(LogError::WrongRepair { .. }));
        assert!(!repair_segment(&sealed, &summary, &mut |_, _| None).unwrap());
        assert!(repair_segment(&sealed, &summary, &mut |height, _| Some(at(height))).unwrap());
        check(&log, &chain);
        check(&expect_intact(BlockLog::open(disk, options(3)).unwrap()).0, &chain);
    }
}

#[test]
fn a_damaged_table_or_manifest_is_rebuilt() {
    let disk = SimDisk::new(0);
    let (log, chain) = long_log(&disk, 0);
    let sealed = log.sealed().unwrap();
    let summary = sealed.summary(2).unwrap();
    assert!(disk.flip("0000000002.table", 9, 1) && log.block_at(Height(summary.low)).is_err());
    sealed.replace_table(&summary, &sealed.check(&summary).unwrap().unwrap()).unwrap();
    check(&log, &chain);
    assert!(disk.flip("shelf", 400, 1));
    let (log, frames) = open(&disk);
    assert!(frames > 60);
    check(&log, &chain);
}
