//! Tests switching a running chain's consensus protocol, with real processes under load, while some members
//! and followers are down.
//!
//! `SYNOD_SWITCHES=60` runs every switch between two protocols, first with all members up, and then without
//! the member that is PBFT's first leader.

#![allow(clippy::print_stdout)]

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use synod_test_features::wait::poll;

use crate::support::majority;
use crate::support::net::Net;

/// Starting from PBFT, this sequence has every change from one ordering to another once.
#[rustfmt::skip]
const ROUND: [&str; 30] = [
    "zab", "fast-paxos", "pbft", "epaxos", "zab", "bpcon", "paxos", "bpcon", "zab", "paxos",
    "zab", "pbft", "bpcon", "epaxos", "pbft", "fast-paxos", "zab", "epaxos", "paxos", "epaxos",
    "fast-paxos", "epaxos", "bpcon", "fast-paxos", "paxos", "fast-paxos", "bpcon", "pbft", "paxos", "pbft",
];

fn switch_ordering(net: &Net, node: usize, ordering: &str) -> Value {
    let changed = net.json(&["validator", "order", ordering, "--rpc", &net.rpc(node)]);
    assert_eq!(changed["ordering"], ordering, "{changed}");
    changed
}

/// The error of a command that must fail with this exit code.
fn expect_error(net: &Net, arguments: &[&str], exit: i32) -> Value {
    let refused = net.synod(&[arguments, &["--json"]].concat());
    assert_eq!(refused.status.code(), Some(exit), "{refused:?}");
    serde_json::from_slice::<Value>(&refused.stderr).unwrap()["error"].take()
}

fn balance(net: &Net, node: usize) -> u128 {
    let balances = net.json(&["wallet", "balance", "dev5", "--rpc", &net.rpc(node)]);
    let wei = balances["accounts"][0]["spendable"].as_str().unwrap_or_else(|| panic!("{balances}"));
    wei.parse().unwrap()
}

/// Ends the clients, also when the test fails.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Changes to these orderings one after another while two clients pay. Returns how many payments became final, and
/// prints the longest pause between two payments around each change.
fn switch_under_load(net: &Net, orderings: &[&str], title: &str) -> u128 {
    let paid = Mutex::new(Vec::<Instant>::new());
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _end = SetOnDrop(&is_over);
        for (node, from) in [(1, "dev1"), (2, "dev2")] {
            let paid = &paid;
            let is_over = &is_over;
            let rpc = net.rpc(node);
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let pay = ["wallet", "send", "--from", from, "--to", "dev5", "1", "--yes", "--rpc", &rpc];
                    let receipt = net.json(&pay);
                    let outcome = (&receipt["status"], &receipt["succeeded"]);
                    assert_eq!(outcome, (&json!("settled"), &json!(true)), "{receipt}");
                    paid.lock().unwrap().push(Instant::now());
                }
            });
        }
        let count = || paid.lock().unwrap().len();
        let mut before = "pbft";
        for ordering in orderings {
            let begun = count();
            net.until("payments before the change", || count() > begun + 1);
            let first = count() - 1;
            switch_ordering(net, 3, ordering);
            let switched = count();
            net.until("payments after the change", || count() > switched + 1);
            let around = paid.lock().unwrap()[first..].to_vec();
            let pause = around
                .array_windows()
                .map(|[previous, next]| *next - *previous)
                .max()
                .unwrap_or(Duration::ZERO);
            println!("{title}: {before} to {ordering}: at most {} ms without a payment", pause.as_millis());
            before = ordering;
        }
    });
    paid.into_inner().unwrap().len() as u128
}

#[test]
fn payments_go_on_under_every_ordering_and_none_is_lost_or_doubled() {
    const SYN: u128 = 1_000_000_000_000_000_000;
    let switches = std::env::var("SYNOD_SWITCHES").ok().and_then(|text| text.parse().ok()).unwrap_or(3);
    let (net, _) = Net::up(&["--nodes", "4"]);
    let before = balance(&net, 0);
    let mut paid = switch_under_load(&net, &ROUND[..switches.min(30)], "all up");
    net.until_same_tip(&[0, 1, 2, 3]);
    assert_eq!(balance(&net, 3), before + paid * SYN);
    if switches > 30 {
        net.json(&["testnet", "stop", "0", "--kill"]);
        paid += switch_under_load(&net, &ROUND[..switches.min(60) - 30], "one down");
        net.json(&["testnet", "start", "0"]);
        net.until_fact(0, "epoch", &switches.min(60).to_string());
        net.until_same_tip(&[0, 1, 2, 3]);
        assert_eq!(balance(&net, 0), before + paid * SYN);
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn an_offline_member_and_follower_catch_up_across_one_and_two_protocol_switches() {
    let (net, _) = Net::up(&["--nodes", "4"]);
    net.join();
    net.pay(4);
    for (epoch, orderings) in [("1", &["zab"][..]), ("3", &["fast-paxos", "pbft"])] {
        net.json(&["testnet", "stop", "3", "--kill"]);
        net.json(&["testnet", "stop", "4"]);
        for ordering in orderings {
            switch_ordering(&net, 0, ordering);
            net.pay(0);
        }
        net.json(&["testnet", "start", "3"]);
        net.json(&["testnet", "start", "4"]);
        for node in [3, 4] {
            net.until_fact(node, "epoch", epoch);
        }
        net.until_fact(3, "votes", "true");
        net.until_same_tip(&[0, 1, 2, 3, 4]);
        let status = net.json(&["chain", "status", "--rpc", &net.rpc(4)]);
        assert_eq!(status["ordering"], *orderings.last().unwrap(), "{status}");
        net.pay(3);
    }
    assert_proofs_name_the_weakest_epoch(&net);
}

/// A proof still names its weakest epoch when PBFT orders again.
fn assert_proofs_name_the_weakest_epoch(net: &Net) {
    let paid = net.pay(0)["height"].as_u64().unwrap().to_string();
    let certificate = net.json(&["chain", "certificate", &paid]);
    let assumption = (&certificate["assumes"], &certificate["weakest"]["epoch"]);
    assert_eq!(assumption, (&json!(majority::ASSUMED), &json!(1)), "{certificate}");
    let first = net.json(&["chain", "certificate", "1"]);
    assert_eq!(first["assumes"], Value::Null, "it is older than the first change: {first}");
    let path = |name: &str| net.0.path().join(name).display().to_string();
    let proof = path("proof.json");
    let genesis = path("testnet/genesis.json");
    net.json(&["chain", "proof", "dev5", "--out", &proof]);
    let verified = net.json(&["chain", "verify", &proof, "--genesis", &genesis]);
    let assumption = (&verified["assumes"], &verified["epoch"]);
    assert_eq!(assumption, (&json!(majority::ASSUMED), &json!(3)), "{verified}");
    assert_eq!(verified["weakest"], json!({"epoch": 1, "ordering": "zab"}), "{verified}");
}

/// Under Paxos three of five members can decide. PBFT needs four, so the committee could not even change back.
#[test]
fn a_protocol_switch_that_leaves_no_live_quorum_is_rejected() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "5"]);
    net.pay(0);
    for node in ["3", "4"] {
        net.json(&["testnet", "stop", node, "--kill"]);
    }
    net.pay(0);
    // On a busy machine, a running member can also miss the deadline of the readiness check.
    let mut message = String::new();
    poll(|| {
        let error = expect_error(&net, &["validator", "order", "pbft"], 3);
        assert_eq!(error["code"], "not_ready", "{error}");
        error["message"].as_str().unwrap().clone_into(&mut message);
        message.contains("3 are ready").then_some(())
    });
    let expected =
        "4 of 5 members must vote, and 3 are ready: node3 does not respond; node4 does not respond";
    assert!(message.contains(expected), "{message}");
    net.pay(1);
    // Without one of the two stopped members, the other three are enough.
    let changed = net.json(&["validator", "order", "pbft", "--remove", "node4"]);
    assert_eq!((&changed["ordering"], &changed["quorum"]), (&json!("pbft"), &json!(3)), "{changed}");
    net.pay(0);
}

#[test]
fn after_a_switch_commands_name_the_present_ordering_and_not_that_of_the_genesis() {
    let (net, _) = Net::up(&["--ordering", "zab"]);
    net.join();
    let twice = expect_error(&net, &["validator", "order", "pbft", "--add", "node2"], 2);
    assert_eq!(twice["message"], "node2 is a member already");
    let unknown = expect_error(&net, &["validator", "order", "pbft", "--add", "paris"], 2);
    assert_eq!(unknown["hint"], "pass the node's validator public key as --add NAME=KEY");
    let changed = net.json(&["validator", "order", "PBFT", "--add", "node3"]);
    assert_eq!((&changed["ordering"], &changed["quorum"]), (&json!("pbft"), &json!(3)), "{changed}");
    net.until_fact(3, "votes", "true");
    net.pay(0);
    net.json(&["testnet", "down"]);

    let file = net.0.path().join("balances.txt").display().to_string();
    let next = net.synod(&["validator", "balances", "0", "--out", &file]);
    assert!(String::from_utf8_lossy(&next.stdout).contains("init NAME --ordering pbft "), "{next:?}");

    let states = || {
        let status = net.json(&["testnet", "status"]);
        status["nodes"].as_array().unwrap().iter().map(|node| node["state"].clone()).collect::<Vec<_>>()
    };
    let old = expect_error(&net, &["testnet", "up", "--ordering", "zab"], 1);
    assert_eq!(old["message"], "the existing network is ordered by pbft, not by zab");
    assert_eq!(states(), ["stopped"; 4]);
    assert_eq!(net.json(&["testnet", "up", "--ordering", "pbft"])["endpoints"]["ordering"], "pbft");
    net.json(&["testnet", "stop", "3"]);
    expect_error(&net, &["testnet", "up", "--ordering", "paxos"], 1);
    assert_eq!(states(), ["ready", "ready", "ready", "stopped"], "the refusal changes nothing");
}
