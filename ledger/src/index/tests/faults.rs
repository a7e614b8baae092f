//! Injects power failures and a full disk into each step of migration, sealing, checkpointing, merging,
//! rewinding and pruning. By default one step in 23 is tested; set `SYNOD_STORAGE_STRIDE=1` to test all
//! steps.

use std::panic::{AssertUnwindSafe, catch_unwind};

use synod_log::blocks::BlockLog;
use synod_log::disk::{Choices, Disk, Faults, PowerCut, SimDisk};
use synod_types::Height;

use super::story::{Failed, Machine, Story, log_options};
use crate::state::StateRead;
use crate::testing::genesis;
use crate::{BlockHistory, LoggedHistory};

const FORK: u64 = 22;

/// A folder as an earlier release left it: a log, without tables or an index.
fn disk_of_earlier_release(story: &Story, seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    let mut log =
        LoggedHistory::new(BlockLog::create(disk.folder("blocks"), log_options()).unwrap(), &genesis());
    for block in &story.blocks[..24] {
        log.append(block).and_then(|()| log.commit()).unwrap();
    }
    disk
}

/// A node's life. After a restart it goes on where it was.
fn run_fork_and_prune_scenario(disk: &SimDisk, [first, second]: &[Story; 2]) -> Result<Machine, Failed> {
    let mut machine = Machine::start(disk)?;
    let after_fork = machine.ledger.reader().header_at(Height(FORK + 1))?;
    if after_fork != Some(second.blocks[FORK as usize].header) {
        machine.follow(&first.blocks)?;
    }
    machine.follow(&second.blocks[..44.max(machine.ledger.head().height().0 as usize)])?;
    machine.snapshot(second, 36)?;
    machine.prune(28, 33)?;
    machine.follow(&second.blocks)?;
    Ok(machine)
}

/// Breaks the disk at some steps, each time in a fresh life. Whatever is there after the restart must be right, and the
/// life must reach its end.
fn at_each_step(
    count: impl Fn(&SimDisk) -> u64,
    faults: impl Fn(u64) -> Faults,
    restart: impl Fn(&SimDisk, u64),
) {
    let stride = std::env::var("SYNOD_STORAGE_STRIDE").ok().and_then(|text| text.parse().ok()).unwrap_or(23);
    let stories = [Story::new(32, None), Story::new(48, Some(FORK))];
    let whole = disk_of_earlier_release(&stories[0], 0);
    let before = count(&whole);
    assert!(
        run_fork_and_prune_scenario(&whole, &stories).unwrap().ledger.log().base().is_some(),
        "segments were removed"
    );
    let mut broken = 0;
    for step in (before..count(&whole)).step_by(stride) {
        println!("step {step}");
        let disk = disk_of_earlier_release(&stories[0], step);
        disk.set_faults(faults(step));
        broken += u32::from(!matches!(
            catch_unwind(AssertUnwindSafe(|| run_fork_and_prune_scenario(&disk, &stories).is_ok())),
            Ok(true)
        ));
        restart(&disk, step);
        disk.set_faults(Faults::default());
        let machine = Machine::start(&disk).unwrap();
        let head = machine.ledger.head();
        assert!(head.height().0 >= FORK, "committed blocks stay");
        machine.compare(
            stories.iter().find(|story| story.blocks.iter().any(|block| block.hash() == head.hash)).unwrap(),
        );
        drop((machine, head));
        let machine = run_fork_and_prune_scenario(&disk, &stories).unwrap();
        assert_eq!(machine.ledger.head().height(), Height(48));
        machine.compare(&stories[1]);
    }
    assert!(broken >= 10, "{broken} lives were broken");
}

#[test]
fn sto_2_a_power_cut_at_any_step_loses_nothing() {
    at_each_step(
        SimDisk::operations,
        |step| Faults { power_off_after: Some(step), ..Faults::default() },
        |disk, step| match step % 4 {
            0 => disk.kill(),
            1 => disk.power_cut(PowerCut::LoseUnsynced, &mut Choices::new(step)),
            _ => disk.power_cut(PowerCut::Tear, &mut Choices::new(step)),
        },
    );
}

#[test]
fn a_full_disk_at_any_step_loses_nothing() {
    let full = |step| Faults { short_writes: (step + 1..step + 1_000).collect(), ..Faults::default() };
    at_each_step(SimDisk::writes, full, |disk, _| disk.kill());
}

#[test]
fn a_flipped_bit_in_a_table_never_gives_wrong_data_and_the_table_is_rebuilt() {
    let story = Story::new(20, None);
    let mut noticed = 0;
    for seed in 0..12 {
        let disk = SimDisk::new(seed);
        let mut choices = Choices::new(seed);
        Machine::start(&disk).unwrap().follow(&story.blocks).unwrap();
        let past = disk.folder("index").folder("past");
        let mut names = past.list().unwrap();
        names.sort();
        let name = &names[choices.below(names.len() as u64) as usize];
        assert!(past.flip(name, choices.below(past.bytes(name).unwrap().len() as u64), 4));
        let machine = Machine::start(&disk).unwrap();
        let is_right = catch_unwind(AssertUnwindSafe(|| machine.compare(&story))).is_ok();
        let reader = machine.ledger.reader();
        assert!(is_right || reader.damaged_table().is_some(), "seed {seed}");
        reader.rebuild_table(&|| true).unwrap();
        machine.compare(&story);
        assert_eq!((reader.damaged_table(), machine.ledger.index_failure()), (None, None));
        noticed += u32::from(!is_right);
    }
    assert!(noticed > 0);
}

/// "An empty account" would be a fork.
#[test]
fn sto_5_a_failed_read_of_an_account_gives_no_value() {
    let story = Story::new(30, None);
    let disk = SimDisk::new(0);
    Machine::start(&disk).unwrap().follow(&story.blocks).unwrap();
    let machine = Machine::start(&disk).unwrap();
    let pages = machine.ledger.index.as_ref().unwrap().accounts.pages();
    pages.write(pages.keys(b"q").unwrap().into_iter().map(|key| (key, Some(Vec::new()))).collect()).unwrap();
    let view = machine.ledger.view();
    let mut failed = 0;
    for (address, account) in story.ledger.view().entries().accounts {
        match catch_unwind(AssertUnwindSafe(|| view.account(&address))) {
            Ok(found) => assert_eq!(found, account),
            Err(_) => failed += 1,
        }
    }
    assert!(failed > 10 && machine.ledger.index_failure().is_some());
}
