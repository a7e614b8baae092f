//! Tests `chain audit` on pruned nodes.

use serde_json::json;

use super::{Compared, Presented, TIP, WHOLE};
use crate::support::ran;

fn all_orders([first, second, third]: [Presented; 3]) -> [[Presented; 3]; 6] {
    [
        [first, second, third],
        [first, third, second],
        [second, first, third],
        [second, third, first],
        [third, first, second],
        [third, second, first],
    ]
}

#[test]
fn a_whole_chain_connects_a_lagging_node_with_one_that_has_pruned_its_tip() {
    let nodes = Compared::new("audit");
    let lagging = Presented { tip: 2, ..WHOLE };
    for sides in all_orders([lagging, Presented::pruned_up_to(4), WHOLE]) {
        nodes.present(sides);
        let found = nodes.net.json(&nodes.arguments());
        assert_eq!(found["agreed"], json!({ "height": 2, "hash": nodes.hashes[2] }), "{sides:?}");
    }
}

#[test]
fn a_pruned_node_does_not_hide_the_fork_of_a_lagging_node() {
    let nodes = Compared::new("audit");
    let forked = Presented { tip: 2, fork: 1, ..WHOLE };
    for sides in all_orders([forked, Presented::pruned_up_to(4), WHOLE]) {
        nodes.present(sides);
        let ended = ran(nodes.net.synod(&nodes.arguments()));
        assert!(ended.stdout.contains("✗ the nodes agree only up to block 1 "), "{sides:?}: {ended:?}");
        assert!(ended.stderr.contains("different blocks at height 2"), "{sides:?}: {ended:?}");
    }
}

#[test]
fn the_last_pruned_block_is_compared_by_its_hash() {
    let nodes = Compared::new("audit");
    for (tip, base) in [(TIP, TIP), (3, 3)] {
        nodes.present([Presented { tip, ..WHOLE }, Presented::pruned_up_to(base)]);
        let found = nodes.net.json(&nodes.arguments());
        assert_eq!(found["agreed"], json!({ "height": tip, "hash": nodes.hashes[tip as usize] }));
    }
}

#[test]
fn chains_without_an_overlap_do_not_pass_the_audit() {
    let nodes = Compared::new("audit");
    nodes.present([Presented::pruned_up_to(3), Presented { tip: 2, ..WHOLE }]);
    let error = nodes.net.assert_fails_with(&nodes.arguments(), nodes.name(1));
    assert_eq!((&error["code"], &error["exit"]), (&json!("pruned"), &json!(1)));
    let text = ran(nodes.net.synod(&nodes.arguments())).stdout;
    assert!(text.starts_with("? the nodes are known to agree only up to block 0"), "{text}");
}

#[test]
fn a_fork_among_the_pruned_blocks_is_not_given_an_exact_height() {
    let nodes = Compared::new("audit");
    nodes.present([Presented { fork: 2, ..WHOLE }, Presented::pruned_up_to(4)]);
    let ended = ran(nodes.net.synod(&nodes.arguments()));
    assert_eq!(ended.code, 1, "{ended:?}");
    assert!(ended.stdout.starts_with("✗ the nodes diverge at block 4 or earlier"), "{ended:?}");
}

#[test]
fn a_node_may_prune_during_the_audit() {
    let nodes = Compared::<2>::new("audit");
    nodes.prune_after_the_first_status(1);
    assert_eq!(nodes.net.json(&nodes.arguments())["agreed"]["height"], TIP);
}

#[test]
fn a_lagging_node_does_not_make_the_height_of_a_fork_uncertain() {
    let nodes = Compared::new("audit");
    for sides in all_orders([Presented { tip: 1, ..WHOLE }, Presented { fork: 4, ..WHOLE }, WHOLE]) {
        nodes.present(sides);
        let ended = ran(nodes.net.synod(&nodes.arguments()));
        assert!(ended.stdout.starts_with("✗ the nodes agree only up to block 1 "), "{sides:?}: {ended:?}");
    }
}

#[test]
fn the_height_of_a_fork_is_uncertain_if_another_chain_cannot_be_compared() {
    let nodes = Compared::new("audit");
    let forked = Presented { tip: 3, fork: 1, ..WHOLE };
    let lagging = Presented { tip: 3, ..WHOLE };
    for sides in all_orders([forked, lagging, Presented::pruned_up_to(4)]) {
        nodes.present(sides);
        let ended = ran(nodes.net.synod(&nodes.arguments()));
        assert!(
            ended.stdout.starts_with("✗ the nodes diverge at block 2 or earlier"),
            "{sides:?}: {ended:?}"
        );
    }
}
