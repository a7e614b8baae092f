//! Tests the two ways out of damage in the middle of a block log that has group commits and reorganisations:
//! truncating the log at the damage, and replacing it with a copy.

use std::collections::BTreeMap;

use synod_hostile::seed_range;
use synod_log::blocks::{
    BlockLog, BlockLogError, Fetched, OpenedBlocks, Tip, begin_copy, finish_replacement, forget_replaced,
    replace_by_copy,
};
use synod_log::disk::{Choices, Faults, Folders as _, PowerCut, SimDisk};
use synod_types::{B256, BlockHash, Bytes, Height};

use crate::blocks::expect_intact;
use crate::support::*;

/// All blocks that were ever written, by hash, and the chain at the end.
#[derive(Default)]
struct Story {
    blocks: BTreeMap<BlockHash, Fetched>,
    chain: Vec<Tip>,
}

fn block(height: u64, salt: u64, parent: BlockHash) -> Fetched {
    let number = height * 1_000 + salt;
    let hash = BlockHash(B256::right_padding_from(&number.to_be_bytes()));
    let bytes = payload(number, 40 + (number * 37 % 700) as usize);
    Fetched { block: Tip { height: Height(height), hash }, parent, bytes: Bytes::from(bytes) }
}

impl Story {
    /// Writes a log of some hundred blocks, a few in each commit. A reorganisation is sometimes committed together with
    /// its new blocks, and sometimes before them.
    fn write(disk: &SimDisk, choices: &mut Choices) -> Self {
        let mut story = Story::default();
        let mut log = expect_intact(BlockLog::open(disk.clone(), options(1)).unwrap());
        for commit in 0..120 {
            let undone = if choices.below(6) == 0 { choices.below(3) as usize } else { 0 };
            if undone > 0 && story.chain.len() > undone {
                story.chain.truncate(story.chain.len() - undone);
                log.rewind(*story.chain.last().unwrap()).unwrap();
                if choices.below(2) == 0 {
                    log.commit().unwrap();
                }
            }
            for _ in 0..=choices.below(3) + undone as u64 {
                let parent = story.chain.last().map_or(BlockHash::default(), |tip| tip.hash);
                let next = block(story.chain.len() as u64 + 1, commit, parent);
                log.append(next.block, parent, &next.bytes).unwrap();
                story.chain.push(next.block);
                story.blocks.insert(next.block.hash, next);
            }
            log.commit().unwrap();
        }
        story
    }

    /// Writes a log that holds only the final chain.
    fn write_chain(&self, disk: SimDisk) -> Result<(), BlockLogError> {
        let mut log = BlockLog::create(disk, options(8))?;
        for group in self.chain.chunks(10) {
            for tip in group {
                let known = &self.blocks[&tip.hash];
                log.append(*tip, known.parent, &known.bytes)?;
            }
            log.commit()?;
        }
        Ok(())
    }
}

/// Damages some bytes anywhere between the first frame and the last segment.
fn rot(disk: &SimDisk, segments: &[String], choices: &mut Choices) {
    for _ in 0..=choices.below(2) {
        let segment = &segments[choices.below(segments.len() as u64 - 1) as usize];
        let at = 8192 + choices.below(8192 - 512);
        match choices.below(4) {
            0 => assert!(disk.zero_sector(segment, at / 512 * 512)),
            _ => assert!(disk.flip(segment, at, 1 << choices.below(8))),
        }
    }
}

/// Starts like a node: ends a replacement that a crash interrupted, opens the log, and replaces it if it is damaged.
fn start(home: &SimDisk, story: &Story) -> Result<BlockLog<SimDisk>, BlockLogError> {
    finish_replacement(home, "blocks")?;
    let log = loop {
        if let OpenedBlocks::Whole(log, _) = BlockLog::open(home.folder("blocks"), options(7))? {
            break log;
        }
        let copy = begin_copy(home, "blocks")?;
        story.write_chain(home.folder(&copy))?;
        replace_by_copy(home, "blocks")?;
    };
    forget_replaced(home, "blocks")?;
    Ok(log)
}

/// The power fails at every operation of a repair by copy: of the copy itself, of the swap of the folders, of the
/// removal of the old one. The next start has the chain, and leaves one folder.
#[test]
fn s_d5_a_replacement_interrupted_by_a_power_cut_leaves_one_intact_log() {
    let home = SimDisk::new(0);
    let blocks = home.folder("blocks");
    let story = Story::write(&blocks, &mut Choices::new(3));
    assert!(blocks.zero_sector(&segment_names(&blocks)[0], 8192 + 512));
    let damaged = home.image();
    let tip = story.chain.last().copied();
    for cut in [PowerCut::LoseUnsynced, PowerCut::KeepUnsynced, PowerCut::Tear] {
        let survived = |crash: u64| {
            home.restore(&damaged);
            let last = home.operations() + crash;
            home.set_faults(Faults { power_off_after: Some(last), ..Faults::default() });
            let survived = start(&home, &story).is_ok();
            home.power_cut(cut, &mut Choices::new(crash));
            let log = start(&home, &story).unwrap();
            check_chain_down_to_first_block(&log, &story);
            assert_eq!(log.tip(), tip, "{cut:?} after {crash} operations");
            assert!(!home.holds("blocks.copy").unwrap() && !home.holds("blocks.aside").unwrap());
            survived
        };
        let points = (0..).find(|crash| survived(*crash)).unwrap();
        assert!(points > 50, "{points} operations are no copy and no swap");
    }
}

/// Checks every block of a log's chain, from its tip down to the first, against the one that was written.
fn check_chain_down_to_first_block(log: &BlockLog<SimDisk>, story: &Story) {
    let mut at = log.tip();
    while let Some(tip) = at {
        let stored = log.block_at(tip.height).unwrap();
        let known = &story.blocks[&tip.hash];
        assert_eq!((stored.block, stored.parent), (tip, known.parent));
        assert!(stored.bytes == known.bytes);
        at = (tip.height > Height(1)).then(|| Tip { height: Height(tip.height.0 - 1), hash: known.parent });
    }
}

#[test]
fn s_d5_a_log_truncated_before_its_damage_keeps_the_chain_up_to_that_point() {
    let mut cut = 0;
    let mut emptied = 0;
    for seed in seed_range(seeds() * 4) {
        let disk = SimDisk::new(0);
        let mut choices = Choices::new(seed);
        let story = Story::write(&disk, &mut choices);
        let segments = segment_names(&disk);
        match seed % 4 {
            0 => assert!(disk.flip(&segments[0], 8192 + 40, 1)),
            _ => rot(&disk, &segments, &mut choices),
        }
        let OpenedBlocks::Damaged(log) = BlockLog::open(disk, options(7)).unwrap() else { continue };
        assert_eq!(log.tip(), story.chain.last().copied());
        let end = log.lost()[0].after;
        let truncated = expect_intact(log.discard_from_damage(options(8)).unwrap());
        assert_eq!(truncated.tip(), end);
        check_chain_down_to_first_block(&truncated, &story);
        match end {
            Some(_) => cut += 1,
            None => emptied += 1,
        }
    }
    assert!(cut > 0 && emptied > 0, "{cut} cut, {emptied} emptied: both must be seen");
}
