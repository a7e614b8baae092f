//! Tests the rule that settles blocks, on chains of bare headers with the default interval and depth.

use super::*;
use crate::pow::Target;

const SPACING: u64 = 30;
const DEPTH: u64 = 100;
const NORMAL: u64 = 1 << 20;
const FLOOR: u64 = NORMAL / 1_024;
const WEEK: u64 = 7 * 24 * 3_600;

/// A node that sees every block at the moment of its timestamp.
struct Observer {
    settlement: Settlement,
    chain: Vec<Header>,
    now_ms: u64,
}

fn parameters() -> Parameters {
    Parameters {
        spacing_seconds: SPACING as u32,
        half_life_seconds: 3_600,
        settled_depth: DEPTH,
        ..Parameters::testnet(0x207f_ffff)
    }
}

fn header(difficulty: u64, time_ms: u64) -> Header {
    let bits = Target::at_least_one(U256::MAX / U256::from(difficulty)).to_compact();
    let time = (time_ms / 1_000) as u32;
    Header { version: 1, parent: Default::default(), commitment: Default::default(), time, bits, nonce: 0 }
}

impl Observer {
    /// Returns a node that has seen 200 ordinary blocks.
    fn new(is_testnet: bool) -> Self {
        let settlement = Settlement::new(&parameters(), is_testnet, &header(NORMAL, 0), &[]);
        let mut observer = Self { settlement, chain: Vec::new(), now_ms: 0 };
        observer.mine(200, NORMAL, SPACING * 1_000);
        observer
    }

    fn mine(&mut self, blocks: u64, difficulty: u64, gap_ms: u64) {
        for _ in 0..blocks {
            self.now_ms += gap_ms;
            self.receive(header(difficulty, self.now_ms));
        }
    }

    fn receive(&mut self, header: Header) {
        self.chain.push(header);
        self.settlement.append(&header, Time(self.now_ms * 1_000), UnixMillis(self.now_ms));
    }

    fn restart(&mut self) {
        self.settlement = Settlement::new(&parameters(), false, &header(NORMAL, 0), &self.chain);
    }

    /// Restarts after a night, and keeps the watched time.
    fn resume_next_day(&mut self) {
        let progress = self.settlement.progress().expect("the network is no test network");
        self.restart();
        self.settlement.resume(&progress);
        self.now_ms += 20 * 3_600_000;
    }

    /// Mines with a constant hash rate, at the difficulty that ASERT sets after `start`. Stops when `is_done`.
    fn mine_until(&mut self, start: u64, work_per_interval: u64, is_done: impl Fn(&Settlement) -> bool) {
        let mut difficulty = start;
        while !is_done(&self.settlement) {
            let gap_ms = difficulty * SPACING * 1_000 / work_per_interval;
            self.mine(1, difficulty, gap_ms);
            // A first-order step of 2^(-lateness / half-life), where 5,194 s is an hour divided by ln 2.
            difficulty = difficulty * (5_194_000 + SPACING * 1_000) / (5_194_000 + gap_ms);
        }
    }

    /// Returns the safe height, the settled height, and the height that is settled by work.
    fn heights(&self) -> [u64; 3] {
        let SettledHeights { safe, settled, settled_by_work } = self.settlement.heights();
        [safe.0, settled.0, settled_by_work.0]
    }
}

#[test]
fn pow_16_depth_suffices_while_the_difficulty_stays_near_its_level() {
    let mut node = Observer::new(false);
    assert_eq!(node.heights(), [195, 101, 101]);
    node.mine(100, NORMAL * 6 / 10, 1_000);
    assert_eq!(node.heights(), [295, 201, 201]);
    node.mine(100, NORMAL * 50, 1_000);
    assert_eq!(node.heights(), [395, 301, 301]);
    assert_eq!(node.settlement.watched(), None);
}

#[test]
fn pow_16_cheap_blocks_after_a_pause_settle_nothing_new() {
    let mut node = Observer::new(false);
    node.mine(1, NORMAL, WEEK * 1_000);
    node.mine(230, FLOOR, 170);
    let [safe, settled, by_work] = node.heights();
    assert_eq!([safe, settled, by_work], [199, 152, 152], "3 and 50 ordinary blocks deep");
}

#[test]
fn pow_16_a_test_network_settles_by_depth_alone() {
    let mut node = Observer::new(true);
    node.mine(230, FLOOR, 170);
    assert_eq!(node.heights(), [425, 331, 331]);
}

#[test]
fn pow_16_timestamps_that_hide_the_pause_do_not_lower_the_requirement() {
    let mut node = Observer::new(false);
    let start_ms = node.now_ms;
    node.now_ms += WEEK * 1_000;
    for index in 1..=15_000 {
        node.now_ms += 500;
        node.receive(header(FLOOR, start_ms + index * SPACING * 1_000));
    }
    let [_, settled, _] = node.heights();
    assert!(settled < 200, "{settled} is settled, although two hours of mining had little work");
}

#[test]
fn pow_16_a_slow_descent_with_false_timestamps_does_not_lower_the_level() {
    let mut node = Observer::new(false);
    let mut time_ms = node.now_ms;
    node.now_ms += WEEK * 1_000;
    let mut difficulty = NORMAL;
    while difficulty > FLOOR {
        difficulty -= difficulty / 60;
        time_ms += 120_000;
        node.receive(header(difficulty, time_ms));
    }
    let descended = node.chain.len() as u64;
    node.mine(300, FLOOR, 170);
    assert!(
        node.heights()[1] < descended - 300,
        "the descent has the work of 59 blocks, and its end has little"
    );
}

#[test]
fn pow_16_many_fast_cheap_blocks_do_not_lower_the_work_required_to_settle() {
    let by_work = || {
        let mut node = Observer::new(false);
        node.mine(30_000, FLOOR, 170);
        node.mine(1, FLOOR, 12 * 3_600_000);
        node.mine(140_000, FLOOR, 170);
        node.chain.len() as u64 - node.heights()[2]
    };
    assert!((51_000..52_000).contains(&by_work()), "50 ordinary blocks are 51,200 cheap ones");
    #[cfg(feature = "mutants")]
    assert_eq!(synod_types::mutant::with("pow-16-level-forgotten", by_work), DEPTH - 1);
}

#[test]
fn pow_16_after_a_hash_rate_drop_blocks_settle_by_time_first_and_by_work_later() {
    let mut node = Observer::new(false);
    node.mine(110, NORMAL / 100, SPACING * 1_000);
    assert_eq!(node.heights(), [304, 210, 152]);
    node.mine(5_000, NORMAL / 100, SPACING * 1_000);
    assert!((305..315).contains(&node.heights()[2]), "each block needs the work of 50 earlier ones");
    node.mine(5_000, NORMAL / 100, SPACING * 1_000);
    assert_eq!(node.heights(), [10_305, 10_211, 10_211]);
}

#[test]
fn pow_16_a_long_mining_pause_does_not_count_towards_settlement_by_time() {
    let mut node = Observer::new(false);
    node.mine(150, FLOOR, 170);
    node.mine(1, FLOOR, 12 * 3_600_000);
    assert!(node.heights()[1] < 200);
}

#[test]
fn pow_16_heights_settled_by_time_survive_a_restart_only_if_they_are_restored() {
    let mut node = Observer::new(false);
    node.mine(110, NORMAL / 100, SPACING * 1_000);
    let before = node.heights();
    let watched = node.settlement.watched().expect("time has settled blocks");
    node.restart();
    assert!(node.heights()[1] < before[1]);
    node.settlement.restore(watched);
    assert_eq!(node.heights(), before);
}

#[test]
fn pow_16_settlement_by_time_starts_again_for_the_blocks_of_a_new_branch() {
    let mut node = Observer::new(false);
    node.mine(300, NORMAL / 100, SPACING * 1_000);
    assert_eq!(node.heights()[1], 400);
    node.settlement.rewind(Height(250));
    node.mine(600, NORMAL / 100, 100);
    assert_eq!(node.heights()[1], 250);
    assert!(node.settlement.settled.arrivals.len() as u64 <= WATCH_STEPS + 1);
}

#[test]
fn pow_16_uptime_adds_up_across_restarts_for_settlement_by_time_but_downtime_does_not() {
    let mut node = Observer::new(false);
    node.mine(150, FLOOR, 170);
    // The first block of a run adds no time, so each run adds 20 minutes.
    for _ in 0..2 {
        node.resume_next_day();
        node.mine(41, FLOOR, SPACING * 1_000);
        assert!(node.heights()[1] < 200, "{:?}", node.heights());
    }
    node.resume_next_day();
    node.mine(41, FLOOR, SPACING * 1_000);
    assert_eq!(node.heights()[1], 371, "the 21st block of the first run has been watched for 50 minutes");
}

#[test]
fn pow_16_restarts_alone_do_not_advance_settlement_by_time() {
    let mut node = Observer::new(false);
    node.mine(150, FLOOR, 170);
    let before = node.heights()[1];
    for _ in 0..200 {
        node.resume_next_day();
        node.mine(1, FLOOR, SPACING * 1_000);
    }
    assert_eq!(node.heights()[1], before);
}

#[test]
fn pow_16_a_restart_keeps_the_time_of_blocks_that_are_not_deep_yet() {
    let mut node = Observer::new(false);
    node.mine(60, FLOOR, 3 * SPACING * 1_000);
    node.resume_next_day();
    node.mine(100, FLOOR, 1);
    assert_eq!(node.heights()[1], 226, "34 gaps of 90 s follow this block");
}

#[test]
fn pow_16_a_reorganisation_discards_the_stored_time_of_the_dropped_blocks() {
    let mut node = Observer::new(false);
    node.mine(90, FLOOR, SPACING * 1_000);
    node.settlement.rewind(Height(210));
    node.chain.truncate(210);
    node.mine(200, FLOOR, 1);
    node.resume_next_day();
    node.mine(95, FLOOR, SPACING * 1_000);
    assert_eq!(node.heights()[1], 210);
}

#[test]
fn the_block_interval_estimate_ignores_a_pause_but_follows_slow_mining() {
    let mut node = Observer::new(false);
    node.mine(1, NORMAL, WEEK * 1_000);
    node.mine(1, NORMAL, 40 * 60_000);
    node.mine(3, NORMAL, SPACING * 1_000);
    assert_eq!(node.settlement.recent_gap_seconds(), Some(SPACING));
    node.mine(40, NORMAL, 900_000);
    assert_eq!(node.settlement.recent_gap_seconds(), Some(900));
}

/// Mines on at a constant hash rate, and compares the estimate with the time that the lack of work really lasts.
fn assert_estimate_holds(mut node: Observer, difficulty: u64, work_per_interval: u64) {
    assert_eq!(node.settlement.low_work_seconds(), None);
    node.mine_until(difficulty, work_per_interval, |settlement| settlement.blocks_lacking_work() > 0);
    let estimate = node.settlement.low_work_seconds().expect("blocks lack work");
    let begun_ms = node.now_ms;
    let difficulty = work_of(&node.chain[node.chain.len() - 1]).0.to();
    node.mine_until(difficulty, work_per_interval, |settlement| settlement.blocks_lacking_work() == 0);
    let lasted = (node.now_ms - begun_ms) / 1_000;
    assert!(
        (lasted * 2 / 3..lasted * 3 / 2).contains(&estimate),
        "{estimate} s estimated, {lasted} s lasted"
    );
}

#[test]
fn the_settlement_delay_estimate_is_accurate_after_a_large_miner_has_left() {
    for factor in [5, 30, 100] {
        assert_estimate_holds(Observer::new(false), NORMAL, NORMAL / factor);
    }
}

#[test]
fn the_settlement_delay_estimate_is_accurate_when_the_same_miners_return_after_a_pause() {
    let mut node = Observer::new(false);
    node.mine(1, NORMAL, WEEK * 1_000);
    assert_estimate_holds(node, NORMAL / 100, NORMAL);
}
