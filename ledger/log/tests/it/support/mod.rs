//! Helpers for the log's tests: options with small segments, deterministic payloads, and functions that open
//! a log and assert the outcome.
#![allow(dead_code, unreachable_pub)]

use synod_log::disk::{Choices, Disk, Faults, PowerCut, SimDisk};
use synod_log::{
    DamagedLog, FrameLog, FrameNumber, LogError, LogKind, LogOptions, Opened, Report, Salt, create, open,
};

/// Room for 16 sectors of frames.
pub const SEGMENT: u32 = 16 << 10;

pub fn options(salt: u8) -> LogOptions {
    LogOptions {
        kind: LogKind::Blocks,
        segment_bytes: SEGMENT,
        step_bytes: 4096,
        keeps: 0,
        salt: Salt([salt; 16]),
    }
}

/// How many seeds the random searches try: `SYNOD_LOG_SEEDS`, small by default.
pub fn seeds() -> u64 {
    std::env::var("SYNOD_LOG_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(4)
}

/// A payload without zero bytes that depends on its frame.
pub fn payload(number: u64, length: usize) -> Vec<u8> {
    let mut choices = Choices::new(number);
    (0..length).map(|_| choices.bits() as u8 | 1).collect()
}

pub fn expect_intact(opened: Opened<SimDisk>) -> (FrameLog<SimDisk>, Report) {
    match opened {
        Opened::Whole(log, report) => (log, report),
        Opened::Damaged(log) => panic!("damaged: {:?}", log.damage()),
    }
}

pub fn expect_damaged(opened: Opened<SimDisk>) -> DamagedLog<SimDisk> {
    match opened {
        Opened::Damaged(log) => log,
        Opened::Whole(_, report) => panic!("taken for whole: {report:?}"),
    }
}

pub fn reopen(disk: &SimDisk) -> (FrameLog<SimDisk>, Report) {
    expect_intact(open(disk.clone(), options(9)).unwrap())
}

/// A new log with one committed frame for each length.
pub fn filled(disk: &SimDisk, lengths: &[usize]) -> FrameLog<SimDisk> {
    let mut log = create(disk.clone(), options(1), 0).unwrap();
    for (at, length) in lengths.iter().enumerate() {
        log.append(&payload(at as u64 + 1, *length)).unwrap();
        log.commit().unwrap();
    }
    log
}

/// The answer to a read is exactly the payload that [`filled`] wrote.
pub fn check_frame(read: Result<Vec<u8>, LogError>, number: u64, lengths: &[usize]) {
    assert!(read.unwrap() == payload(number, lengths[number as usize - 1]), "frame {number} changed");
}

pub fn check_frames(log: &FrameLog<SimDisk>, lengths: &[usize]) -> u64 {
    let last = log.durable().through().0;
    (1..=last).for_each(|number| check_frame(log.read(FrameNumber(number)), number, lengths));
    last
}

pub fn segment_names(disk: &SimDisk) -> Vec<String> {
    let mut names = disk.list().unwrap();
    names.retain(|name| name.ends_with(".seg"));
    names.sort();
    names
}

/// A log on a simulated disk, with a model of what it has acknowledged.
pub trait Workload {
    type Log;
    type Error: std::fmt::Debug;
    const STEPS_BEFORE_CRASH: u64;
    const STEPS_AFTER_CRASH: u64;

    fn new(disk: SimDisk) -> Self;
    fn recover(&mut self) -> Result<Self::Log, Self::Error>;
    fn work(&mut self, choices: &mut Choices, steps: u64) -> Result<(), Self::Error>;
}

/// Cuts the power at every operation of a workload, which must have more than `operations`.
pub fn crash_everywhere<W: Workload>(seed: u64, operations: u64) {
    let cuts = [PowerCut::LoseUnsynced, PowerCut::KeepUnsynced, PowerCut::Tear];
    let points =
        (0..).find(|crash| cuts.map(|cut| run_with_crash::<W>(seed, *crash, cut)) == [true; 3]).unwrap();
    assert!(points > operations, "the workload is too small to mean anything: {points} operations");
}

/// Works until the power fails at operation `crash`, dies again somewhere in the recovery, recovers, works on.
/// True when the work survived, so that there is no later crash point.
fn run_with_crash<W: Workload>(seed: u64, crash: u64, cut: PowerCut) -> bool {
    let disk = SimDisk::new(seed);
    let mut world = W::new(disk.clone());
    let mut choices = Choices::new(seed);
    let mut fate = Choices::new(seed ^ (crash << 8));
    disk.set_faults(Faults { power_off_after: Some(crash), ..Faults::default() });
    let worked = world.work(&mut choices, W::STEPS_BEFORE_CRASH);
    if fate.once_in(3) {
        disk.kill();
        let _ = world.recover().unwrap();
    }
    disk.power_cut(cut, &mut fate);
    for _ in 0..2 {
        let death = disk.operations() + fate.below(20);
        disk.set_faults(Faults { power_off_after: Some(death), ..Faults::default() });
        // A recovery that died has promised nothing; one that lived has promised what it found.
        let _ = world.recover();
        disk.power_cut(cut, &mut fate);
    }
    world.work(&mut choices, W::STEPS_AFTER_CRASH).unwrap();
    disk.power_cut(PowerCut::LoseUnsynced, &mut fate);
    world.recover().unwrap();
    worked.is_ok()
}
