//! Tests what a stopped node leaves in sled, and that the node responds as before when it starts again.

use std::process::Command;

use serde_json::{Value, json};
use synod_types::address::address_of;
use synod_types::test_accounts::dev_key;
use synod_types::{Address, Genesis, Height, U256};

use crate::support::call_rpc;
use crate::support::contracts::{ONE_NODE, emit_event_assembly};
use crate::support::deadline::RunInTime;
use crate::support::net::Net;

fn payee() -> Address {
    address_of(&dev_key(5).public())
}

fn call(net: &Net, method: &str, parameters: Value) -> Value {
    call_rpc(&net.rpc(0), method, parameters).unwrap_or_else(|error| panic!("{method}: {error:?}"))
}

fn balance_at(net: &Net, height: u64) -> U256 {
    let balance = call(net, "eth_getBalance", json!([payee(), format!("{height:#x}")]));
    serde_json::from_value(balance).unwrap()
}

/// Returns the checkpoint's height and the payee's balance, from a copy of sled's directory and nothing else.
fn read_sled_checkpoint(net: &Net) -> (u64, U256) {
    let genesis = std::fs::read_to_string(net.folder(0).join("genesis.json")).unwrap();
    let genesis = Genesis::from_json(&genesis).unwrap().hash();
    let scratch = tempfile::tempdir().unwrap();
    let copy = scratch.path().join("accounts");
    let accounts = net.folder(0).join("index/accounts");
    assert!(Command::new("cp").arg("-R").arg(accounts).arg(&copy).output_in_time().status.success());
    let (Height(height), account) = synod_ledger::stored_account(&copy, genesis, &payee()).unwrap().unwrap();
    (height, account.balance)
}

fn pay(net: &Net) -> u64 {
    net.pay(0)["height"].as_u64().unwrap()
}

fn stop(net: &Net) {
    net.json(&["testnet", "stop", "0"]);
}

fn start(net: &Net) {
    net.json(&["testnet", "start", "0"]);
    net.until_probe_passes(0, "voting");
}

#[test]
fn a_stopped_member_has_the_payees_balance_in_sled() {
    let (net, _) = Net::up(&ONE_NODE);
    let height = pay(&net);
    let balance = balance_at(&net, height);
    assert!(balance > balance_at(&net, 0));
    stop(&net);
    assert_eq!(read_sled_checkpoint(&net), (height, balance));
}

#[test]
fn a_stopped_proof_of_work_node_keeps_its_window_out_of_sled() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--no-sync"]);
    net.json(&["testnet", "mine", "2"]);
    stop(&net);
    assert_eq!(read_sled_checkpoint(&net).0, 0);
}

#[test]
fn responses_about_the_head_are_the_same_after_a_restart() {
    let (net, _) = Net::up(&ONE_NODE);
    let contract = net.deploy(&format!("NUMBER 0 SSTORE {}", emit_event_assembly("Called()")));
    let id = net.transact(json!({ "to": contract, "value": "0x7" }));
    let (height, hash) = net.head(0);
    net.until("the certificate", || call(&net, "synod_status", json!([]))["settled_height"] == height);
    let block = call(&net, "eth_getBlockByNumber", json!(["latest", true]));
    let transaction = &block["transactions"][0];
    let parent = format!("{:#x}", height - 1);
    let requests = [
        ("synod_block", json!([hash, true])),
        ("synod_transaction", json!([id])),
        ("synod_active_blocks", json!([])),
        ("synod_history", json!([transaction["from"]])),
        ("synod_nonce_uses", json!([transaction["from"], [0, 1]])),
        ("synod_proof", json!([contract])),
        ("eth_getBlockByNumber", json!(["finalized", true])),
        ("eth_getBlockTransactionCountByNumber", json!(["latest"])),
        ("eth_getBlockReceipts", json!(["latest"])),
        ("eth_getTransactionReceipt", json!([transaction["hash"]])),
        ("eth_getLogs", json!([{ "fromBlock": "0x0" }])),
        ("eth_getLogs", json!([{ "blockHash": block["hash"] }])),
        ("eth_getStorageAt", json!([contract, "0x0", "latest"])),
        ("eth_getStorageAt", json!([contract, "0x0", parent])),
        ("eth_feeHistory", json!(["0x2", "latest", [50]])),
        ("debug_traceTransaction", json!([transaction["hash"], { "tracer": "callTracer" }])),
    ];
    let responses = || {
        let mut responses = vec![call(&net, "synod_status", json!([]))["head"].take()];
        responses.extend(requests.iter().map(|(method, parameters)| call(&net, method, parameters.clone())));
        responses
    };
    let before = responses();
    assert_eq!(before[0]["transactions"], 1);

    stop(&net);
    assert_eq!(read_sled_checkpoint(&net).0, height);
    start(&net);
    for (after, before) in responses().iter().zip(&before) {
        assert_eq!(after, before);
    }
}

#[test]
fn historical_reads_reach_as_deep_as_keep_state_after_a_restart() {
    let (net, _) = Net::up(&ONE_NODE);
    let heights = [(); 4].map(|()| pay(&net));
    let kept = &heights[1..];
    let balances = || kept.iter().map(|height| balance_at(&net, *height)).collect::<Vec<_>>();
    let before = balances();
    stop(&net);
    let path = net.folder(0).join("node.toml");
    let settings = std::fs::read_to_string(&path).unwrap();
    let keep_state = format!("[storage]\nkeep_state = \"{} blocks\"\n", heights[3] - kept[0]);
    std::fs::write(path, settings.replace("[storage]\n", &keep_state)).unwrap();
    start(&net);
    net.until("the pruning", || call(&net, "synod_status", json!([]))["state_height"] == kept[0]);
    assert_eq!(balances(), before);
}

#[test]
fn a_stop_after_a_failure_adds_no_checkpoint() {
    let (net, _) = Net::up(&[&ONE_NODE[..], &["--faults"]].concat());
    pay(&net);
    net.pause_for_a_full_disk();
    stop(&net);
    assert_eq!(read_sled_checkpoint(&net).0, 0);
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_member_whose_index_hangs_stops_at_the_deadline_and_loses_nothing() {
    let (net, _) = Net::up(&ONE_NODE);
    // The exit waits only briefly for the log, so a busy machine can lose the warning.
    net.until("a stop that logs its deadline", || {
        let disk = crate::support::disk::FaultyDisk::attach(&net, 0);
        let height = pay(&net);
        let balance = balance_at(&net, height);
        disk.hang("/index/");
        stop(&net);
        let log = std::fs::read_to_string(net.folder(0).join("logs/node.log")).unwrap();

        disk.recover();
        start(&net);
        assert_eq!((net.head(0).0, balance_at(&net, height)), (height, balance));
        log.contains("the shutdown takes too long")
    });
}
