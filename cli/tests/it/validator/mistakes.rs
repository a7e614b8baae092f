//! Tests operator mistakes that could halt a committee permanently or fork its chain, with real processes.

use serde_json::{Value, json};

use crate::support::net::Net;
use crate::support::{Ran, ran};

/// A valid key that no node has.
const STRANGER: &str = "ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421eea691446d22c";

fn run(net: &Net, line: &[&str]) -> Ran {
    ran(net.synod(&[line, &["--json"]].concat()))
}

fn doctor(net: &Net) -> String {
    let Ran { stdout, stderr, .. } = ran(net.synod(&["doctor"]));
    stdout + &stderr
}

fn member_key(net: &Net, node: usize) -> Value {
    net.json(&["chain", "validators"])["members"][node]["key"].clone()
}

#[test]
fn a_change_that_leaves_no_live_quorum_is_rejected_and_a_running_new_member_counts_towards_it() {
    let (net, _) = Net::up(&[]);
    net.json(&["testnet", "stop", "3", "--kill"]);
    let add = ["validator", "add", "lyon", "--key", STRANGER];
    let error = run(&net, &add).error(3);
    let message = error["message"].as_str().unwrap();
    assert!(
        message.contains("4 of 5 members must vote") && message.contains("no node with its key"),
        "{error}"
    );

    // A file may be written early. It is checked when it is submitted.
    let file = net.0.path().join("change.json").display().to_string();
    net.json(&[&add[..], &["--out", &file]].concat());
    assert_eq!(run(&net, &["validator", "submit", &file]).error_code(3), "not_ready");

    net.join();
    net.json(&["validator", "add", "4"]);
    net.pay(0);
    assert_eq!(run(&net, &["validator", "replace", "1", "--key", STRANGER]).error_code(3), "not_ready");
}

#[test]
fn a_key_is_replaced_while_its_member_runs_and_while_it_is_down() {
    let (net, _) = Net::up(&[]);
    let before = [member_key(&net, 1), member_key(&net, 3)];
    net.json(&["testnet", "stop", "3", "--kill"]);

    // Every decision needs the member whose key changes.
    let changed = net.json(&["validator", "replace", "1"]);
    assert_eq!(changed["members"], json!(["node0", "node1", "node2", "node3"]));
    net.pay(0);

    let next = net.json(&["validator", "key", &net.folder(3).display().to_string(), "--next"]);
    net.json(&["validator", "replace", "3", "--key", next["key"].as_str().unwrap()]);
    net.json(&["testnet", "start", "3"]);
    net.until_same_tip(&[0, 1, 2, 3]);
    net.json(&["testnet", "stop", "1"]);
    net.pay(0);
    assert!(member_key(&net, 1) != before[0] && member_key(&net, 3) != before[1]);
    net.json(&["testnet", "start", "1"]);
    net.until_fact(1, "votes", "true");
}

#[test]
fn gen_3_a_member_that_was_restored_from_a_copy_does_not_vote_until_it_rejoins() {
    assert_restored_member_rejoins("pbft", "3");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn gen_3_a_member_that_was_restored_from_a_copy_rejoins_under_zab() {
    assert_restored_member_rejoins("zab", "2");
}

/// Restores node1 from a copy. The member `other` is down while node1 signs the blocks that its copy lacks.
fn assert_restored_member_rejoins(ordering: &str, other: &str) {
    let (net, _) = Net::up(&["--ordering", ordering]);
    net.pay(0);
    net.json(&["testnet", "stop", "1"]);
    let night = net.back_up(1);
    net.json(&["testnet", "start", "1"]);
    // The restored member has signed each of these blocks.
    net.json(&["testnet", "stop", other]);
    (0..3).for_each(|_| drop(net.pay(0)));
    net.json(&["testnet", "start", other]);
    net.json(&["testnet", "stop", "1"]);
    net.restore(1, &night);
    net.synod(&["testnet", "start", "1"]);
    net.until("the advice to rejoin", || doctor(&net).contains("synod validator rejoin node1"));
    assert!(net.folder(1).join("votes.outdated").is_dir());
    net.json(&["validator", "rejoin", "1"]);
    net.until_fact(1, "votes", "true");
}

#[test]
fn gen_3_a_restored_next_key_gives_no_vote_and_a_former_member_returns_with_its_incarnation() {
    let (net, _) = Net::up(&["--ordering", "zab"]);
    let next = net.json(&["validator", "key", &net.folder(1).display().to_string(), "--next"]);
    net.json(&["testnet", "stop", "1"]);
    let night = net.back_up(1);
    net.json(&["testnet", "start", "1"]);
    net.json(&["validator", "replace", "1", "--key", next["key"].as_str().unwrap()]);
    net.json(&["testnet", "stop", "1"]);
    std::fs::remove_dir_all(night.join("votes")).unwrap();
    net.restore(1, &night);
    net.json(&["testnet", "start", "1"]);
    net.until_fact(1, "epoch", "1");
    assert_eq!([net.ordering_fact(1, "votes"), net.ordering_fact(1, "no_vote")], ["false", "missing"]);
    let other = net.folder(2).display().to_string();
    assert_eq!(run(&net, &["validator", "rejoin", "1", "--folder", &other]).error_code(3), "other_key");
    net.json(&["validator", "rejoin", "1"]);
    net.until_fact(1, "votes", "true");

    net.json(&["validator", "remove", "1"]);
    net.json(&["validator", "add", "lyon", "--key", next["key"].as_str().unwrap()]);
    net.until_fact(1, "epoch", "4");
    net.until_fact(1, "votes", "true");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_member_that_was_offline_keeps_its_blocks_when_it_syncs_from_a_snapshot() {
    let (net, _) = Net::up(&["--ordering", "paxos"]);
    let all =
        |what: &str, nodes: &[&str]| nodes.iter().for_each(|node| drop(net.json(&["testnet", what, node])));
    all("stop", &["0", "1", "2"]);
    (0..3).for_each(|node| crate::node::snapshots::use_short_snapshot_interval(&net, node));
    net.json(&["testnet", "up"]);
    let pay_up_to = |height| {
        while net.head(0).0 < height {
            net.pay(0);
        }
    };
    let has_snapshot = |height: u64| net.json(&["chain", "status"])["snapshot_height"] == json!(height);
    pay_up_to(1);
    net.until_same_tip(&[0, 1, 2]);
    all("stop", &["2"]);
    pay_up_to(9);
    net.until("a snapshot", || has_snapshot(8));
    all("start", &["2"]);
    net.until_same_tip(&[0, 1, 2]);
    assert_eq!(crate::node::snapshots::base_height(&net, 2), Some(0));

    // Its only peer has begun at a snapshot.
    all("stop", &["2"]);
    pay_up_to(17);
    net.until("a later snapshot", || has_snapshot(16));
    all("stop", &["1"]);
    for lost in ["blocks", "index", "certificates", "snapshots", "votes"] {
        std::fs::remove_dir_all(net.folder(1).join(lost)).unwrap();
    }
    crate::node::snapshots::enable_pruning(&net, 1);
    all("start", &["1"]);
    net.until("the peer's jump", || crate::node::snapshots::base_height(&net, 1) == Some(16));
    net.until_same_tip(&[0, 1]);
    all("stop", &["0"]);
    all("start", &["2"]);
    net.until("its own jump", || crate::node::snapshots::base_height(&net, 2) == Some(16));
    assert!(net.folder(2).join("history/blocks-1-9").is_dir());
    net.until("the doctor's warning", || doctor(&net).contains("the history from block 17 on"));
}

#[test]
fn after_a_fork_the_recovery_steps_from_doctor_bring_the_member_back() {
    let (net, _) = Net::up(&["--ordering", "paxos"]);
    let testnet = |line: &[&str]| drop(net.synod(&[&["testnet"], line].concat()));
    net.pay(0);
    net.until_same_tip(&[0, 1, 2]);
    testnet(&["down"]);
    let nights = [net.back_up(0), net.back_up(1)];
    testnet(&["up"]);
    net.pay(0);
    net.until_same_tip(&[0, 1, 2]);

    // A majority is restored from disk images while the only witness is down, so nobody can notice.
    testnet(&["down"]);
    for (node, night) in nights.into_iter().enumerate() {
        synod_node::driver::forget_journal_identity(&night).unwrap();
        net.restore(node, &night);
        testnet(&["start", &node.to_string()]);
    }
    for amount in ["2", "3"] {
        net.json(&["wallet", "send", "--from", "dev7", "--to", "dev8", amount, "--yes"]);
    }
    testnet(&["start", "2"]);
    net.until("the fork to be named", || doctor(&net).contains("the chain has forked"));
    assert!(!doctor(&net).contains("start it again"));

    net.until("the forked node to exit", || !synod_node::home::is_locked(&net.folder(2)));
    for aside in ["blocks", "certificates", "evidence", "index", "snapshots", "votes"] {
        std::fs::remove_dir_all(net.folder(2).join(aside)).unwrap();
    }
    net.json(&["testnet", "start", "2"]);
    net.json(&["validator", "rejoin", "2"]);
    net.until_fact(2, "votes", "true");
    net.until_same_tip(&[0, 1, 2]);
}

#[test]
fn gen_17_an_idle_chain_with_a_heartbeat_makes_empty_blocks() {
    let (net, _) = Net::up(&["--ordering", "epaxos", "--heartbeat", "200ms"]);
    net.until("three blocks", || net.head(1).0 >= 3);
    let time =
        |height: &str| net.json(&["chain", "block", height, "--rpc", &net.rpc(1)])["time"].as_u64().unwrap();
    assert!(time("3") > time("1"));
}
