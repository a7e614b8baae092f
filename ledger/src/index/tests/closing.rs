//! Tests the checkpoint of the head with which a ledger can close.

use synod_log::disk::{Choices, Faults, PowerCut, SimDisk};
use synod_types::Height;

use super::story::{Machine, Story};

const LENGTH: u64 = 12;

fn start_and_follow(disk: &SimDisk, story: &Story) -> Machine {
    let mut machine = Machine::start(disk).unwrap();
    machine.follow(&story.blocks).unwrap();
    machine
}

#[test]
fn a_start_after_closing_at_the_head_replays_nothing_and_reads_the_same() {
    let story = Story::new(30, None);
    let disk = SimDisk::new(0);
    let mut machine = Machine::start(&disk).unwrap();
    // The repeated height is a life without a new block.
    for height in [0, 1, 2, 2, 17, 30] {
        machine.follow(&story.blocks[..height]).unwrap();
        machine.ledger.close_at_head().unwrap();
        machine = Machine::start(&disk).unwrap();
        assert_eq!(machine.report.replayed_from, Height(height as u64));
        assert_eq!(machine.ledger.head().transaction_count(), if height == 0 { 0 } else { 4 });
        assert_eq!(machine.ledger.reader().state_base(), Height(0));
        machine.compare(&story);
    }
}

#[test]
fn a_chain_that_was_closed_at_its_head_can_still_be_rewound() {
    let disk = SimDisk::new(0);
    start_and_follow(&disk, &Story::new(LENGTH, None)).ledger.close_at_head().unwrap();
    let other_branch = Story::new(LENGTH + 1, Some(LENGTH - 1));
    start_and_follow(&disk, &other_branch).compare(&other_branch);
}

#[test]
fn pruning_after_closing_at_the_head_keeps_the_requested_history() {
    let story = Story::new(LENGTH, None);
    let disk = SimDisk::new(0);
    start_and_follow(&disk, &story).ledger.close_at_head().unwrap();
    let machine = Machine::start(&disk).unwrap();
    machine.prune(LENGTH - 2, LENGTH - 1).unwrap();
    let reader = machine.ledger.reader();
    assert_eq!((reader.base(), reader.state_base()), (Height(LENGTH - 2), Height(LENGTH - 1)));
    machine.compare(&story);
}

/// Breaks the disk at each step of the final checkpoint in turn. `count` numbers the steps.
fn at_each_step_of_closing(
    count: impl Fn(&SimDisk) -> u64,
    faults: impl Fn(u64) -> Faults,
    restart: impl Fn(&SimDisk, u64),
) {
    let story = Story::new(LENGTH, None);
    let intact = SimDisk::new(0);
    let machine = start_and_follow(&intact, &story);
    let first_step = count(&intact);
    machine.ledger.close_at_head().unwrap();
    let mut replays = 0;
    for step in first_step..count(&intact) {
        let disk = SimDisk::new(0);
        let machine = start_and_follow(&disk, &story);
        disk.set_faults(faults(step));
        let _may_fail = machine.ledger.close_at_head();
        restart(&disk, step);
        disk.set_faults(Faults::default());
        let machine = Machine::start(&disk).unwrap();
        assert_eq!(machine.report.height, Height(LENGTH), "step {step}");
        machine.compare(&story);
        replays += u32::from(machine.report.replayed_from < Height(LENGTH));
    }
    assert!(replays > 0, "no fault interrupted the checkpoint");
}

fn power_off_after(step: u64) -> Faults {
    Faults { power_off_after: Some(step), ..Faults::default() }
}

#[test]
fn a_kill_at_any_step_of_closing_loses_nothing() {
    at_each_step_of_closing(SimDisk::operations, power_off_after, |disk, _| disk.kill());
}

#[test]
fn a_power_cut_at_any_step_of_closing_loses_nothing() {
    let cut = |disk: &SimDisk, step| disk.power_cut(PowerCut::Tear, &mut Choices::new(step));
    at_each_step_of_closing(SimDisk::operations, power_off_after, cut);
}

#[test]
fn a_full_disk_at_any_step_of_closing_loses_nothing() {
    let full = |step| Faults { short_writes: (step + 1..step + 1_000).collect(), ..Faults::default() };
    at_each_step_of_closing(SimDisk::writes, full, |disk, _| disk.kill());
}
