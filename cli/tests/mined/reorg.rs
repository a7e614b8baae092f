//! `testnet reorg` causes a real reorganisation, and clients that follow events learn of it.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::{Value, json};
use synod_test_features::wait::DEADLINE;
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::net::Net;
use crate::support::watch::Watcher;

/// Init code that emits one event.
const EMITTER: &str = "0x5f5fa0";

#[test]
fn dropped_transactions_stay_pending_and_their_events_are_reported_as_removed() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "2", "--mine", "0", "--no-sync"]);
    let rpc = |method, parameter: &Value| call_rpc(&net.rpc(0), method, json!([parameter])).unwrap();
    let removed_flags = |filter| -> Value {
        rpc("eth_getFilterChanges", filter)
            .as_array()
            .unwrap()
            .iter()
            .map(|log| log["removed"].clone())
            .collect()
    };
    assert_eq!(net.error(&["testnet", "reorg"])["code"], "too_deep");
    // A block after a long pause lowers the difficulty.
    net.json(&["testnet", "time", "+1h"]);
    net.json(&["testnet", "mine"]);

    let earlier_filter = rpc("eth_newFilter", &json!({}));
    let id = rpc("eth_sendTransaction", &json!({ "from": WELL_KNOWN[0], "data": EMITTER }));
    net.json(&["testnet", "mine", "2"]);
    let later_filter = rpc("eth_newFilter", &json!({}));
    let contract = WELL_KNOWN[0].create(0).to_string();
    let mut command = net.command(&["contract", "events", &contract, "--follow", "--json"]);
    let mut follower = command.stdout(Stdio::piped()).spawn().unwrap();
    let output = BufReader::new(follower.stdout.take().unwrap());
    let (sender, lines) = std::sync::mpsc::sync_channel(8);
    std::thread::spawn(move || output.lines().try_for_each(|line| sender.send(line.unwrap())));
    let next_printed = || serde_json::from_str::<Value>(&lines.recv_timeout(DEADLINE).unwrap()).unwrap();
    assert_eq!(next_printed()["removed"], false);

    let report = net.json(&["testnet", "reorg", "--depth", "2"]);
    assert_eq!(report["dropped_blocks"][0]["transactions"], json!([{ "id": id, "status": "pending" }]));
    for node in [0, 1] {
        assert_eq!(net.head(node), (4, report["hash"].as_str().unwrap().to_owned()));
    }
    assert_eq!(removed_flags(&later_filter), json!([true]));
    // This filter never polled the abandoned branch, but its client may have read it with `eth_getLogs`.
    assert_eq!(removed_flags(&earlier_filter), json!([false, true]));
    assert_eq!(next_printed()["removed"], true);

    net.json(&["testnet", "mine"]);
    assert_eq!(rpc("eth_getTransactionReceipt", &id)["blockNumber"], "0x5");
    assert_eq!(removed_flags(&earlier_filter), json!([false]));
    assert_eq!(next_printed()["height"], 5);
    follower.kill().unwrap();
    follower.wait().unwrap();
}

#[test]
fn a_node_that_missed_the_reorganisation_does_not_lose_the_dropped_transaction() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "2", "--mine", "0", "--no-sync"]);
    let rpc = |method, parameter: &Value| call_rpc(&net.rpc(0), method, json!([parameter])).unwrap();
    let id = rpc("eth_sendTransaction", &json!({ "from": WELL_KNOWN[0], "data": EMITTER }));
    net.json(&["testnet", "mine"]);
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "reorg"]);
    net.json(&["testnet", "start", "0"]);

    net.json(&["testnet", "mine"]);
    assert_eq!(rpc("eth_getTransactionReceipt", &id)["blockNumber"], "0x3");
}

#[test]
fn a_network_that_cannot_reorganise_on_demand_is_refused() {
    for (ordering, code) in [("paxos", "no_mining"), ("pow", "still_mining")] {
        let (net, _) = Net::up(&["--ordering", ordering, "--nodes", "1", "--no-sync"]);
        assert_eq!(net.error(&["testnet", "reorg"])["code"], code);
        assert!(
            call_rpc(&net.rpc(0), "anvil_reorg", json!([1, []]))
                .unwrap_err()
                .message
                .contains("synod testnet reorg")
        );
    }
}

#[test]
fn a_single_node_is_healthy_after_testnet_reorg_removes_its_temporary_peer() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"]);
    net.json(&["testnet", "mine"]);
    net.json(&["testnet", "reorg"]);
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "start", "0"]);
    net.json(&["doctor"]);
}

#[test]
fn chain_watch_reports_what_a_reorganisation_dropped_even_from_before_its_start() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"]);
    let mined = || {
        let id = net.submit(json!({ "to": WELL_KNOWN[1], "value": "0x1" }));
        net.json(&["testnet", "mine"]);
        id
    };
    let earlier = mined();
    let watcher = Watcher::start(&net, &["--json"]);
    let later = mined();
    assert_eq!(watcher.next_chain_event("transaction")["id"], later);

    watcher.while_suspended(|| net.json(&["testnet", "reorg", "--depth", "2"]));
    let reorganisation = watcher.next_chain_event("reorganisation");
    let dropped = reorganisation["dropped_transactions"].as_array().unwrap();
    assert_eq!(
        dropped.iter().map(|transaction| &transaction["id"]).collect::<Vec<_>>(),
        [&json!(earlier), &json!(later)]
    );
    assert_eq!((&reorganisation["fork_height"], &reorganisation["complete"]), (&json!(0), &json!(true)));

    net.json(&["testnet", "mine"]);
    for id in [earlier, later] {
        assert_eq!(watcher.next_chain_event("transaction")["id"], id);
    }
}
