//! Tests the requests that Ethereum development tools make, against a committee of real processes.

use std::collections::BTreeSet;
use std::time::Instant;

use serde_json::{Value, json};
use synod_types::Address;
use synod_types::ethereum::{Authorization, EthereumKey};
use synod_types::genesis::CREATE2_DEPLOYER;
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::net::Net;

#[test]
fn the_first_receipt_request_waits_for_the_pending_block() {
    let (net, _) = Net::up(&[]);
    let rpc = net.rpc(1);
    let result = |method: &str, parameter: Value| call_rpc(&rpc, method, json!([parameter])).unwrap();
    for _ in 0..20 {
        let signed = result("eth_signTransaction", json!({ "from": WELL_KNOWN[0], "to": WELL_KNOWN[1] }));
        let sent = Instant::now();
        let hash = result("eth_sendRawTransaction", signed.get("raw").unwrap_or(&signed).clone());
        let has_receipt = || result("eth_getTransactionReceipt", hash.clone())["status"] == "0x1";
        // A busy machine may need longer for the block than the node waits. But no empty answer comes sooner.
        assert!(has_receipt() || sent.elapsed().as_millis() >= 100, "the node did not wait");
        net.until("the receipt", has_receipt);
    }
}

#[test]
fn unlocked_accounts_send_concurrently_and_their_results_are_readable_immediately() {
    let (net, started) = Net::up(&["--chain-id", "31337", "--no-sync", "--native-as-type-2"]);
    let rpc = net.rpc(1);
    let result = |method: &str, parameters: Value| call_rpc(&rpc, method, parameters).unwrap();
    assert_eq!(
        (&started["endpoints"]["chain_id"], result("eth_chainId", json!([]))),
        (&json!(31_337), json!("0x7a69"))
    );
    assert_eq!(result("eth_accounts", json!([])), json!(WELL_KNOWN));
    // Equal payments: with equal nonces they would be one transaction.
    let pay = || {
        let hash = result(
            "eth_sendTransaction",
            json!([{ "from": WELL_KNOWN[0], "to": WELL_KNOWN[1], "value": "0x1" }]),
        );
        result("eth_getTransactionByHash", json!([hash]))["nonce"].as_str().unwrap().to_owned()
    };
    let nonces: BTreeSet<_> =
        std::thread::scope(|scope| [(); 16].map(|()| scope.spawn(pay)).map(|paid| paid.join().unwrap()))
            .into();
    assert_eq!(nonces, (0..16).map(|nonce| format!("{nonce:#x}")).collect());

    // The deployer makes a contract that adds 1 to its slot 0. Another account then delegates to it.
    let data = format!("0x{}665f546001015f555f5260076019f3", "00".repeat(32));
    let deploying = json!({ "from": WELL_KNOWN[2], "to": CREATE2_DEPLOYER, "data": data });
    let counter: Address = serde_json::from_value(result("eth_call", json!([deploying]))).unwrap();
    let send = |parameters: Value| {
        let sent = Instant::now();
        let hash = result("eth_sendTransaction", parameters);
        let has_receipt = || result("eth_getTransactionReceipt", json!([hash]))["status"] == "0x1";
        // The node waits for the block, but only for four seconds.
        assert!(has_receipt() || sent.elapsed().as_secs() >= 4, "the node did not wait");
        net.until("the receipt", has_receipt);
    };
    send(json!([deploying]));
    let key = EthereumKey::from_bytes(&[8; 32]).unwrap();
    let list = [Authorization::signed(31_337, counter, 0, &key)];
    send(json!([{ "from": WELL_KNOWN[2], "to": key.address(), "authorizationList": list }]));
    // The wallet finds out that a payment to this account runs code, and needs more than 21,000 gas.
    let paid = net.pay_with_command(
        1,
        &["wallet", "send", "--from", "dev1", "--to", &key.address().to_string(), "1", "--yes"],
    );
    assert_eq!(result("eth_getStorageAt", json!([key.address(), "0x0"])), format!("{:#066x}", 2));
    assert_eq!(result("eth_getTransactionByHash", json!([paid["id"]]))["type"], "0x2");

    // A new network would take over its money, as that of any account with a key.
    net.json(&["testnet", "stop", "1"]);
    let file = net.0.path().join("balances.txt");
    let kept = net.json(&["validator", "balances", "1", "--out", file.to_str().unwrap()]);
    assert_eq!(kept["contracts"], json!([]));
    assert!(std::fs::read_to_string(file).unwrap().contains(&key.address().to_string()));
}
