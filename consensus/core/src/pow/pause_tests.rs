//! Tests the rule that forgives pauses (POW-15).

use std::assert_matches;

use alloy_primitives::U256;
use synod_types::genesis::Ordering;

use super::*;
use crate::random::Random;

const HOUR: u32 = 3_600;
const DIFFICULTY: u64 = 1 << 30;

/// Returns the rules that `synod init` gives a network, with or without forgiven pauses.
fn default_rules(forgive_pauses: bool) -> Rules {
    let bits = |difficulty: u64| Target::at_least_one(U256::MAX / U256::from(difficulty)).to_compact();
    let parameters = Parameters {
        limit_bits: bits(DIFFICULTY / 1_024),
        spacing_seconds: 30,
        half_life_seconds: HOUR,
        forgive_pauses,
        ..Parameters::of_new_network(Ordering::Pow, bits(DIFFICULTY))
    };
    Rules::new(&parameters, &genesis()).unwrap()
}

fn first_parent() -> Parent {
    Parent { height: 0, time: START as u32, median_time: 0, forgiven_seconds: 0 }
}

fn child_at(rules: &Rules, parent: Parent, time: u32) -> Parent {
    let forgiven_seconds = parent.forgiven_seconds + rules.forgiven_seconds(parent.time, time);
    Parent { height: parent.height + 1, time, median_time: 0, forgiven_seconds }
}

fn difficulty(rules: &Rules, parent: &Parent) -> u64 {
    rules.next_target(parent).work().0.to()
}

/// Returns the difficulty after a pause, in thousandths of the earlier one, and the number of blocks that the
/// same miners find in the next hour.
fn simulate_pause(rules: &Rules, pause_seconds: u32) -> (u64, u64) {
    let resumed_at = START as u32 + pause_seconds;
    let mut parent = child_at(rules, first_parent(), resumed_at);
    let thousandths = (difficulty(rules, &parent) * 1_000 + DIFFICULTY / 2) / DIFFICULTY;
    let mut elapsed_ms = 0;
    while elapsed_ms < u64::from(HOUR) * 1_000 {
        // The median of the timestamps must rise, which allows six blocks in a second.
        elapsed_ms += (difficulty(rules, &parent) * 30_000 / DIFFICULTY).max(167);
        parent = child_at(rules, parent, resumed_at + (elapsed_ms / 1_000) as u32);
    }
    (thousandths, parent.height - 1)
}

#[test]
fn pow_15_a_pause_of_any_length_halves_the_difficulty_once() {
    let pauses = [9 * HOUR, 7 * 24 * HOUR, 365 * 24 * HOUR];
    assert_eq!(pauses.map(|pause| simulate_pause(&default_rules(true), pause)), [(503, 190); 3]);
    let repaid = pauses.map(|pause| simulate_pause(&default_rules(false), pause));
    assert_eq!(repaid, [(2, 1_080), (1, 19_827), (1, 21_557)]);
}

#[test]
fn pow_15_forgiving_pauses_never_makes_the_difficulty_lower_than_plain_asert() {
    let new = default_rules(true);
    let old = default_rules(false);
    for seed in 0..50 {
        let mut random = Random::new(seed);
        let mut new_parent = first_parent();
        let mut old_parent = first_parent();
        for _ in 0..400 {
            let gaps = [0, 0, 0, 1, 30, HOUR - 1, HOUR, HOUR + 1, random.below(100_000) as u32];
            let gap = if random.chance(950_000) { 0 } else { *random.pick(&gaps).unwrap() };
            new_parent = child_at(&new, new_parent, new_parent.time + gap);
            old_parent = child_at(&old, old_parent, new_parent.time);
            assert!(difficulty(&new, &new_parent) >= difficulty(&old, &old_parent), "seed {seed}");
        }
    }
}

#[test]
fn pow_15_backdated_blocks_that_hide_a_pause_still_lower_the_difficulty_to_its_minimum() {
    let rules = default_rules(true);
    let steps = (1..=24).map(|hours| START as u32 + hours * HOUR);
    let parent = steps.fold(first_parent(), |parent, time| child_at(&rules, parent, time));
    assert_eq!(rules.next_target(&parent), rules.limit());
}

/// Returns a network that counts at most 40 s between blocks, and whose difficulty is far from its floor.
fn config_with_forgiven_pauses(recent_blocks: u64) -> Config {
    let parameters =
        Parameters { half_life_seconds: 40, ..Parameters::of_new_network(Ordering::Pow, 0x2000_ffff) };
    let limits = Limits { recent_blocks, ..Limits::default() };
    Config { rules: Rules::new(&parameters, &genesis()).unwrap(), limits, mines: false }
}

#[test]
fn pow_15_forgiven_pauses_are_tracked_per_branch_in_old_headers_and_across_a_restart() {
    let config = config_with_forgiven_pauses(4);
    let mut common = branch(&config, &[], 1, 1_000, 1);
    common.extend(branch(&config, &common, 9, 2, 1));
    let mut paused = common.clone();
    paused.extend(branch(&config, &paused, 1, 5_000, 1));
    paused.extend(branch(&config, &paused, 10, 2, 1));
    let history =
        History { chain: paused.iter().map(|body| *body.header().header()).collect(), undone: vec![] };
    let mut node = TestNode::restart(config.clone(), Vec::new(), history, &paused);

    paused.extend(branch(&config, &paused, 1, 2, 1));
    node.receive(1, Message::NewBlock(paused[21].clone()));
    assert_eq!(node.tip(), paused[21].hash());

    let steady = branch(&config, &common, 20, 2, 2);
    steady.iter().for_each(|body| node.receive(2, Message::NewBlock(body.clone())));
    assert_eq!(node.tip(), steady[19].hash());
    assert_eq!(node.accused, []);

    let repaying = Config { rules: Rules { counted_gap_seconds: None, ..config.rules }, ..config };
    node.receive(3, Message::NewBlock(branch(&repaying, &common, 1, 2, 3).remove(0)));
    assert_matches!(node.accused[..], [(Peer(3), Fault::Header(HeaderError::WrongBits { .. }))]);
}
