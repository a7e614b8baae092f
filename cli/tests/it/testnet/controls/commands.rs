//! Tests that the CLI obeys the test controls, and keeps working after a revert.

use std::process::Stdio;

use alloy_primitives::{hex, keccak256};
use serde_json::json;
use synod_api::types::CONSOLE_ADDRESS;
use synod_test_features::wait::until;
use synod_types::amount::SYN;
use synod_types::test_accounts::WELL_KNOWN;
use synod_types::{Address, U256};

use super::{Controlled, DAY, ONE_NODE, number};
use crate::support::process::Node;
use crate::support::watch::Watcher;

const PAYEE: Address = Address::repeat_byte(0xa1);

#[test]
fn the_clis_payments_follow_the_time_and_wait_for_a_block_without_automine() {
    let chain = Controlled::up(&ONE_NODE);
    let payee = PAYEE.to_string();
    let before = number(&chain.latest()["timestamp"]);
    chain.call("evm_increaseTime", json!([7 * DAY]));
    chain.net.json(&["testnet", "faucet", &payee, "1"]);
    assert!(number(&chain.latest()["timestamp"]) >= before + 7 * DAY);

    chain.call("evm_setAutomine", json!([false]));
    let sent =
        chain.net.json(&["wallet", "send", "--from", "dev1", "--to", &payee, "2", "--wait", "submitted"]);
    let shown = chain.net.json(&["chain", "tx", sent["id"].as_str().unwrap()]);
    assert_eq!(shown["status"], "pending");
    assert!(shown["reason"].as_str().unwrap().contains("automine is off"), "{shown}");
    assert_eq!(chain.net.json(&["testnet", "mine"])["height"], 2);
    assert_eq!(chain.balance(PAYEE), U256::from(3 * SYN));
}

#[test]
fn every_printed_rpc_url_is_that_of_the_gateway() {
    let chain = Controlled::up(&ONE_NODE);
    for command in ["up", "status"] {
        let text = String::from_utf8(chain.net.synod(&["testnet", command]).stdout).unwrap();
        assert!(text.contains(&chain.url) && !text.contains(&chain.net.rpc(0)), "{text}");
    }
}

#[test]
fn the_wallet_forgets_exactly_the_payments_that_a_revert_or_a_reset_has_undone() {
    let chain = Controlled::up(&ONE_NODE);
    let payee = PAYEE.to_string();
    let pay = |reference: &str, amount: &str| {
        chain.net.json(&[
            "wallet",
            "send",
            "--from",
            "dev0",
            "--to",
            &payee,
            amount,
            "--reference",
            reference,
        ]);
    };
    pay("kept", "1");
    for _ in 0..2 {
        let id = chain.call("evm_snapshot", json!([]));
        pay("kept", "1");
        pay("undone", "2");
        chain.net.json(&["testnet", "faucet", &payee, "4"]);
        assert_eq!(chain.balance(PAYEE), U256::from(7 * SYN));
        chain.call("evm_revert", json!([id]));
    }

    chain.call("hardhat_reset", json!([]));
    pay("kept", "1");
    assert_eq!(chain.balance(PAYEE), U256::from(SYN));
}

#[test]
fn a_revert_under_a_waiting_payment_does_not_make_its_repetition_pay_twice() {
    let chain = Controlled::up(&ONE_NODE);
    let payee = PAYEE.to_string();
    let send = ["wallet", "send", "--from", "dev0", "--to", &payee, "5"];
    let is_held = || chain.call("txpool_status", json!([]))["pending"] == "0x1";
    let id = chain.call("evm_snapshot", json!([]));
    chain.call("evm_setAutomine", json!([false]));
    let waiting = Node(chain.net.command(&send).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    until("the payment", is_held);
    chain.call("evm_revert", json!([id]));
    until("the payment's resubmission", is_held);
    drop(waiting);

    chain.call("anvil_setAutomine", json!([true]));
    chain.net.json(&send);
    assert_eq!(chain.balance(PAYEE), U256::from(5 * SYN));
}

#[test]
fn the_clis_simulations_see_a_jump_until_it_is_reverted() {
    let chain = Controlled::up(&ONE_NODE);
    // This init code returns the block's time.
    let simulated_time =
        || number(&chain.call("synod_call", json!([{ "data": "0x425f5260086018f3" }]))["output"]);
    let id = chain.call("evm_snapshot", json!([]));
    let before = simulated_time();
    chain.call("evm_increaseTime", json!([7 * DAY]));
    assert!(simulated_time() >= before + 7 * DAY - 1);
    chain.call("evm_revert", json!([id]));
    assert!(simulated_time() < before + DAY);
}

#[test]
fn a_list_is_paid_although_it_exceeds_the_transactions_of_a_block() {
    let chain = Controlled::up(&ONE_NODE);
    chain.net.json(&["validator", "set", "block_transactions=100", "--yes"]);
    let rows: String = (1..=150).map(|amount| format!("{PAYEE},{amount}\n")).collect();
    let list = chain.net.0.path().join("list.csv");
    std::fs::write(&list, format!("to,amount\n{rows}")).unwrap();
    chain.net.json(&["wallet", "pay", list.to_str().unwrap(), "--from", "dev0", "--run", "may", "--yes"]);
    assert_eq!(chain.balance(PAYEE), U256::from((1..=150).sum::<u128>() * SYN));
}

#[test]
fn watch_shows_each_console_message_once_although_every_test_reverts_at_once() {
    let chain = Controlled::up(&ONE_NODE);
    let watcher = Watcher::start(&chain.net, &[]);
    let log = |method: &str, letter: u8, ending: &str| {
        // This init code calls log(bytes1) with the letter, and then runs `ending`.
        let selector = hex::encode(&keccak256("log(bytes1)")[..4]);
        let console = hex::encode(CONSOLE_ADDRESS);
        let code = format!("0x64{selector}{letter:02x}60d81b5f525f5f60245f73{console}5afa{ending}");
        chain.response(method, json!([{ "from": WELL_KNOWN[0], "data": code }]));
    };
    for test in 0..3 {
        let id = chain.call("evm_snapshot", json!([]));
        log("eth_sendTransaction", 0xa0 + test, "00");
        log("eth_estimateGas", 0xb0 + test, "5f5ffd");
        chain.call("evm_revert", json!([id]));
    }
    log("eth_estimateGas", 0xff, "5f5ffd");

    let text = watcher.text_until("(unverified) 0xff");
    for message in ["0xa0", "0xa1", "0xa2", "0xb0", "0xb1", "0xb2"] {
        assert_eq!(text.matches(&format!("(unverified) {message}")).count(), 1, "{message} in {text}");
    }
}
