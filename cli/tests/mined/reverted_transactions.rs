//! The transactions that a reorganisation returns to the mempool survive a restart, although no peer has them.

use serde_json::json;
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::net::Net;

const ONE_IDLE_NODE: [&str; 7] = ["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"];

#[test]
fn a_reverted_transaction_survives_restarts_after_it_has_left_the_mempool_log() {
    let (net, _) = Net::up(&ONE_IDLE_NODE);
    let id = net.submit(json!({ "to": WELL_KNOWN[1], "value": "0x1" }));
    net.json(&["testnet", "mine"]);
    net.json(&["testnet", "stop", "0"]);
    // A compaction drops the mined transaction in the same way, but only after megabytes of submissions.
    std::fs::remove_file(net.folder(0).join("pool.log")).unwrap();
    net.json(&["testnet", "start", "0"]);

    net.json(&["testnet", "reorg"]);
    restart(&net);
    restart(&net);

    net.json(&["testnet", "mine"]);
    assert_eq!(net.receipt(&id)["succeeded"], true);
}

#[test]
fn a_pending_payment_survives_a_restart_although_its_funding_was_reverted() {
    let (net, _) = Net::up(&ONE_IDLE_NODE);
    let rpc = |method, parameters| call_rpc(&net.rpc(0), method, parameters).unwrap();
    let payer = WELL_KNOWN[5];
    let first_balance = rpc("eth_getBalance", json!([payer, "latest"]));
    net.submit(json!({ "to": payer, "value": "0xde0b6b3a7640000" }));
    net.json(&["testnet", "mine"]);
    // Without the mined transfer, the payer cannot afford the fee.
    let payment = json!({ "from": payer, "to": WELL_KNOWN[6], "value": first_balance, "gas": "0x5208" });
    let id = rpc("eth_sendTransaction", json!([payment]));

    net.json(&["testnet", "reorg"]);
    restart(&net);

    net.json(&["testnet", "mine", "2"]);
    assert_eq!(net.receipt(id.as_str().unwrap())["succeeded"], true);
}

fn restart(net: &Net) {
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "start", "0"]);
}
