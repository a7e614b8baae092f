//! Tests that restarts inside the process do not add up in its memory.

use serde_json::json;
use synod_testnet::process::resident_memory;
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::contracts::ONE_NODE;
use crate::support::net::Net;

/// Enough blocks of new storage slots for the caches to outweigh the rest of the process.
const BLOCKS: usize = 40;
const RESTARTS: usize = 10;

fn fill_slots(net: &Net) {
    // Each slot's number is made of the block's height and a counter, which runs down from 4,096.
    let contract = net.deploy("4096 next: CALLER DUP2 NUMBER 32 SHL ADD SSTORE 1 SWAP1 SUB DUP1 @next JUMPI");
    for _ in 0..BLOCKS {
        let call = json!({ "from": WELL_KNOWN[0], "to": contract, "gas": format!("{:#x}", 99_000_000) });
        let id = call_rpc(&net.rpc(0), "eth_sendTransaction", json!([call])).unwrap();
        let receipt = || net.receipt(id.as_str().unwrap());
        net.until("the receipt", || !receipt().is_null());
        assert_eq!(receipt()["succeeded"], true);
    }
}

/// Waits until the node has filled its caches, and returns its memory in bytes.
fn idle_memory(net: &Net) -> u64 {
    net.until_probe_passes(0, "voting");
    net.until("the preload", || {
        call_rpc(&net.rpc(0), "synod_status", json!([])).unwrap()["cache"]["preloading"] == false
    });
    let pid = std::fs::read_to_string(net.folder(0).join("node.pid")).unwrap();
    resident_memory(pid.trim().parse().unwrap()).unwrap()
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn ten_pauses_for_a_full_disk_leave_the_memory_of_one_node() {
    let (net, _) = Net::up(&[&ONE_NODE[..], &["--faults"]].concat());
    fill_slots(&net);
    // On a slow machine, the deadline can interrupt the first stop's checkpoint. The next start then writes it.
    for _ in 0..2 {
        net.json(&["testnet", "stop", "0"]);
        net.json(&["testnet", "start", "0"]);
    }
    let first = idle_memory(&net);
    for restart in 1..=RESTARTS {
        net.pause_for_a_full_disk();
        net.json(&["testnet", "fault", "heal"]);
        // The node releases its temporary memory shortly after the preload.
        let awaited = format!("the memory after restart {restart} to fall to 1.2 times {first} bytes");
        net.until(&awaited, || idle_memory(&net) <= first + first / 5);
    }
}
