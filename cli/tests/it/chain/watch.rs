//! Tests `synod chain watch` under a committee. `tests/mined/reorg.rs` tests it under proof of work.

use serde_json::{Value, json};
use synod_types::Address;
use synod_types::ethereum::{Authorization, EthereumKey};
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::contracts::{
    ONE_NODE, assert_in_order, console_log_assembly, emit_event_assembly, selector,
};
use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::{Net, PAY};
use crate::support::watch::Watcher;

#[test]
fn a_call_is_printed_like_chain_tx_and_decoded_with_an_abi_imported_while_watching() {
    let (net, _) = Net::up(&[&ONE_NODE[..], &["--heartbeat", "100ms"]].concat());
    let source =
        format!("{}  {}  7 0 MSTORE  32 0 RETURN", console_log_assembly(42), emit_event_assembly("Sold()"));
    let shop = net.deploy(&source);
    let watcher = Watcher::start(&net, &[]);
    let paid = net.json(&PAY);
    assert_in_order(&watcher.text_until(paid["id"].as_str().unwrap()), &["1 SYN", "(dev1)", "(dev5)"]);

    net.import("Shop", &["function buy() returns (uint256 left)", "event Sold()"], &source);
    let sent = net.json(&["contract", "send", &shop, "buy", "--from", "dev0"]);
    let id = sent["id"].as_str().unwrap();
    let printed = watcher.text_until(id);
    assert_in_order(
        &printed,
        &["[Shop]", "buy()", "returned (unverified) left: 7", "Sold()", "(unverified) 42"],
    );
    let (_, report) = printed.split_once('✓').unwrap();
    assert!(net.run(&format!("chain tx {id}")).stdout.contains(report), "{printed}");
    assert_eq!(watcher.interrupt(), 0);
}

#[test]
fn address_filters_match_inner_calls_inner_payments_and_addresses_in_events() {
    let (net, _) = Net::up(&ONE_NODE);
    let payee = Address::repeat_byte(0x12);
    let shop = net.deploy("STOP");
    let callers = [
        format!("0 0 0 0 0 {shop} GAS CALL"),
        format!("0 0 0 0 CALLVALUE {payee} GAS CALL"),
        format!("{payee} 1 0 0 LOG2"),
        format!("{payee} 32 MSTORE  1 64 0 LOG1"),
    ]
    .map(|source| net.deploy(&source));
    let unrelated = net.deploy(&emit_event_assembly("Other()"));
    let watcher = Watcher::start(&net, &["--json", "--contract", &shop, "--account", &payee.to_string()]);
    for to in callers.iter().chain([&shop]) {
        net.json(&PAY);
        net.transact(json!({ "to": unrelated }));
        let id = net.transact(json!({ "to": to, "value": "0x1" }));
        assert_eq!(watcher.next_chain_event("transaction")["id"], id);
    }
}

#[test]
fn an_account_filter_matches_the_delegation_of_that_account() {
    let (net, _) = Net::up(&ONE_NODE);
    let key = EthereumKey::from_bytes(&[8; 32]).unwrap();
    let watcher = Watcher::start(&net, &["--json", "--account", &key.address().to_string()]);
    let delegation = Authorization::signed(0, WELL_KNOWN[2], 0, &key);
    let id = net.transact(json!({ "to": WELL_KNOWN[1], "authorizationList": [delegation] }));
    assert_eq!(watcher.next_chain_event("transaction")["id"], id);
}

#[test]
fn failed_requests_are_shown_from_every_node_with_their_reason_and_console_log() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "2", "--no-sync"]);
    let source =
        format!("{}  {} 224 SHL 0 MSTORE  4 0 REVERT", console_log_assembly(42), selector("SoldOut()"));
    let shop = net.deploy(&source);
    net.import("Shop", &["function buy()", "error SoldOut()"], &source);
    net.until_same_tip(&[0, 1]);
    let watcher = Watcher::start(&net, &["--rpc", &net.rpc(0)]);
    let request = json!([{ "from": WELL_KNOWN[1], "to": shop, "data": selector("buy()") }]);
    for (node, method) in [(1, "eth_estimateGas"), (0, "eth_call"), (1, "eth_sendTransaction")] {
        call_rpc(&net.rpc(node), method, request.clone()).unwrap_err();
        let title = format!("{method} FAILED at node{node}; not on the chain");
        let expected = [&title, "SoldOut()", "(hardhat1)", "[Shop]", "buy()", "(unverified) 42\n"];
        assert_in_order(&watcher.text_until("console"), &expected);
    }
    let too_much =
        json!([{ "from": WELL_KNOWN[1], "to": WELL_KNOWN[2], "value": format!("{:#x}", u128::MAX) }]);
    call_rpc(&net.rpc(0), "eth_sendTransaction", too_much).unwrap_err();
    assert_in_order(&watcher.text_until("(hardhat2)"), &["not on the chain", "insufficient funds"]);
}

#[test]
fn json_lists_failed_requests_only_on_request_and_without_the_clis_own_or_filtered_ones() {
    let (net, _) = Net::up(&ONE_NODE);
    let inner = net.deploy("STOP");
    let caller = net.deploy(&format!("0 0 0 0 0 {inner} GAS CALL  0 0 REVERT"));
    let unrelated = net.deploy("0 0 REVERT");
    let fail = |to: &str| call_rpc(&net.rpc(0), "eth_call", json!([{ "to": to }])).unwrap_err();
    fail(&caller);
    let kept = call_rpc(&net.rpc(0), "synod_failed_calls", json!(["from the start"])).unwrap();
    assert_eq!((&kept["calls"], &kept["omitted"]), (&json!([]), &json!(0)), "nobody was watching");

    let plain = Watcher::start(&net, &["--json"]);
    let filtered = Watcher::start(&net, &["--json", "--failed-calls", "--contract", &inner]);
    net.error(&["contract", "send", &caller, "--from", "dev0"]);
    fail(&unrelated);
    fail(&caller);
    let line = filtered.next_chain_event("failed_call");
    assert_eq!(
        [&line["method"], &line["to"], &line["verified"]],
        [&json!("eth_call"), &json!(caller), &json!(false)]
    );
    let paid = net.json(&PAY);
    assert_eq!(plain.next_chain_event("transaction")["id"], paid["id"]);
}

#[test]
fn the_blocks_of_testnet_mine_take_one_line() {
    let (net, _) = Net::up(&ONE_NODE);
    let watcher = Watcher::start(&net, &[]);
    let paid = watcher.while_suspended(|| {
        net.json(&["testnet", "mine", "5"]);
        net.json(&PAY)
    });
    let printed = watcher.text_until(paid["id"].as_str().unwrap());
    assert_in_order(&printed, &["5 empty payments in blocks 1 to 5", "succeeded in block 6"]);
}

#[test]
fn no_transaction_is_lost_or_repeated_across_a_restart_a_restore_and_a_reset() {
    let (net, _) = Net::up(&ONE_NODE);
    let watcher = Watcher::start(&net, &["--json"]);
    let shows = |paid: &Value| {
        let line = watcher.next_chain_event("transaction");
        assert_eq!((&line["id"], &line["checked"]), (&paid["id"], &json!(true)));
    };
    shows(&net.json(&PAY));

    net.json(&["testnet", "stop", "0"]);
    watcher.text_until("disconnected");
    shows(&watcher.while_suspended(|| {
        net.json(&["testnet", "start", "0"]);
        net.json(&PAY)
    }));

    net.json(&["testnet", "snapshot", "saved"]);
    let undone = net.transact(json!({ "to": WELL_KNOWN[1], "value": "0x1" }));
    assert_eq!(watcher.next_chain_event("transaction")["id"], undone);
    net.json(&["testnet", "restore", "saved"]);
    let paid = net.json(&PAY);
    assert_eq!(watcher.next_chain_event("reorganisation")["dropped_transactions"][0]["id"], undone);
    shows(&paid);

    let paid = watcher.while_suspended(|| {
        net.json(&["testnet", "reset", "--yes"]);
        net.json(&PAY)
    });
    watcher.next_chain_event("reset");
    shows(&paid);
}

#[test]
fn a_full_block_is_summarised_and_pruned_blocks_are_reported() {
    let (net, _) = Net::up(&ONE_NODE);
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    let watcher = Watcher::start(&net, &["--json", "--rpc", &proxy.url]);
    proxy.respond_with(|call| match call.method {
        "synod_block" if call.params[0] == 1 => {
            let id = call.forward()?["transactions"][0].clone();
            call.forward_with_field("/transactions", json!(vec![id; 501]))
        }
        _ => call.forward(),
    });
    net.json(&PAY);
    let summary = watcher.next_chain_event("summary");
    assert_eq!((&summary["transactions"], &summary["to_height"]), (&json!(501), &json!(1)));

    let paid = watcher.while_suspended(|| {
        net.json(&PAY);
        proxy.respond_with(|call| match call.method {
            "synod_status" => call.forward_with_field("/base_height", json!(2)),
            _ => call.forward(),
        });
        net.json(&PAY)
    });
    assert_eq!(watcher.next_chain_event("gap"), json!({ "kind": "gap", "from_height": 2, "to_height": 2 }));
    assert_eq!(watcher.next_chain_event("transaction")["id"], paid["id"]);
}

#[test]
fn a_disconnected_node_is_reported_and_the_watch_switches_to_another() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync", "--faults"]);
    let watcher = Watcher::start(&net, &[]);
    net.json(&["testnet", "fault", "partition", "0", "1,2"]);
    let paid = net.pay(1);
    assert_in_order(
        &watcher.text_until(paid["id"].as_str().unwrap()),
        &["not ready", "connected to", "ready again"],
    );
}

#[test]
#[ignore = "long tier"]
fn payments_are_shown_and_verified_under_every_committee_ordering() {
    for ordering in ["pbft", "bpcon", "paxos", "zab", "fast-paxos", "epaxos"] {
        let (net, _) = Net::up(&["--ordering", ordering, "--nodes", "4", "--no-sync"]);
        let watcher = Watcher::start(&net, &["--json", "--checked"]);
        for node in 0..4 {
            let paid = net.pay(node);
            assert_eq!(watcher.next_chain_event("transaction")["id"], paid["id"], "{ordering}");
        }
    }
}
