//! Tests the chain's time on committees whose members' clocks jump.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::support::call_rpc;
use crate::support::net::Net;

const HOUR_MS: u64 = 3_600_000;

fn status(net: &Net, node: usize) -> Value {
    call_rpc(&net.rpc(node), "synod_status", json!([])).unwrap_or_default()
}

/// Returns the number of hours by which a time in a node's response is ahead of this machine's clock, rounded.
fn hours_ahead(time: &Value) -> u64 {
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    (time.as_u64().unwrap_or_default() + HOUR_MS / 2).saturating_sub(now_ms) / HOUR_MS
}

fn move_clock_a_day_ahead(net: &Net, node: usize) {
    net.json(&["testnet", "fault", "clock", "+24h", &node.to_string()]);
    net.until("the wrong clock", || hours_ahead(&status(net, node)["clock"]) == 24);
}

/// Makes a payment through a node, and returns the number of hours by which its block is ahead.
fn hours_ahead_of_new_block(net: &Net, node: usize) -> u64 {
    let height = net.pay(node)["height"].clone();
    hours_ahead(&call_rpc(&net.rpc(node), "synod_block", json!([height])).unwrap()["time"])
}

/// Each member has the fast clock in turn, so one of them leads.
fn assert_no_single_clock_moves_the_time(ordering: &str, nodes: usize) {
    let (net, _) = Net::up(&["--ordering", ordering, "--nodes", &nodes.to_string(), "--faults"]);
    for node in 0..nodes {
        move_clock_a_day_ahead(&net, node);
        assert_eq!(hours_ahead_of_new_block(&net, node), 0, "{ordering}: node{node}");
        net.json(&["testnet", "fault", "heal"]);
        net.until("the right clock", || hours_ahead(&status(&net, node)["clock"]) == 0);
    }
}

#[test]
fn one_fast_clock_does_not_move_the_chains_time() {
    assert_no_single_clock_moves_the_time("epaxos", 3);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn one_fast_clock_does_not_move_the_chains_time_under_the_other_orderings() {
    for (ordering, nodes) in [("paxos", 2), ("zab", 3), ("fast-paxos", 4), ("pbft", 4), ("bpcon", 4)] {
        assert_no_single_clock_moves_the_time(ordering, nodes);
    }
}

#[test]
fn the_chains_time_follows_when_all_clocks_jump() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--faults"]);
    net.pay(0);
    (0..3).for_each(|node| move_clock_a_day_ahead(&net, node));
    net.until("a block with the new time", || hours_ahead_of_new_block(&net, 0) == 24);
}
