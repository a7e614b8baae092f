//! Tests `synod testnet up --test-controls`. `testnet/clients/controls.sh` does so with Hardhat itself.

mod browsers;
mod commands;
mod dialects;

use std::net::TcpListener;

use serde_json::{Value, json};
use synod_api::client::{self, Url, WebSocket, http};
use synod_node::test_network::controls::SECRET_FILE;
use synod_types::test_accounts::WELL_KNOWN;
use synod_types::{Address, U256};

use crate::support::deadline::request_timeout;
use crate::support::net::{Net, logs, testnet_up_arguments};
use crate::support::{call_rpc, port_flags};

const ONE_NODE: [&str; 4] = ["--ordering", "paxos", "--nodes", "1"];
/// Init code that logs an empty event.
const LOGGER: &str = "0x5f5fa0";
/// Init code that reverts with the byte 0x2a.
const REVERTER: &str = "0x602a5f5360015ffd";
const DAY: u64 = 86_400;

struct Controlled {
    net: Net,
    url: String,
}

impl Controlled {
    fn up(flags: &[&str]) -> Self {
        let (net, started) = Net::up(&[&["--test-controls"], flags].concat());
        Self { net, url: started["endpoints"]["gateway"].as_str().unwrap().to_owned() }
    }

    fn response(&self, method: &str, params: Value) -> Value {
        let request = client::encode_request(1, method, params);
        let body = http::post(&Url::parse(&self.url).unwrap(), &request, request_timeout()).unwrap();
        serde_json::from_slice(&body).unwrap()
    }

    #[track_caller]
    fn call(&self, method: &str, params: Value) -> Value {
        let mut response = self.response(method, params);
        assert!(response.get("result").is_some(), "{method}: {response}");
        response["result"].take()
    }

    #[track_caller]
    fn assert_fails(&self, method: &str, params: Value, words: &str) {
        let response = self.response(method, params);
        assert!(response["error"]["message"].as_str().is_some_and(|text| text.contains(words)), "{response}");
    }

    fn latest(&self) -> Value {
        self.call("eth_getBlockByNumber", json!(["latest", false]))
    }

    fn height(&self) -> u64 {
        number(&self.call("eth_blockNumber", json!([])))
    }

    fn balance(&self, address: Address) -> U256 {
        serde_json::from_value(self.call("eth_getBalance", json!([address, "latest"]))).unwrap()
    }

    /// Lists the blocks and the nodes' logs on a failure, because they show where an extra block came from.
    #[track_caller]
    fn assert_height(&self, expected: u64) {
        let height = number(&self.latest()["number"]);
        let describe = |height: u64| {
            let block = self.call("eth_getBlockByNumber", json!([format!("{height:#x}"), false]));
            format!(
                "{height}: at {} by {}: {}\n",
                number(&block["timestamp"]),
                block["miner"],
                block["transactions"]
            )
        };
        assert_eq!(
            height,
            expected,
            "\n{}{}",
            (0..=height).map(describe).collect::<String>(),
            logs(self.net.0.path())
        );
    }

    #[track_caller]
    fn log_event(&self) -> Value {
        self.call("eth_sendTransaction", json!([{ "from": WELL_KNOWN[0], "data": LOGGER }]))
    }
}

fn number(hex: &Value) -> u64 {
    u64::from_str_radix(hex.as_str().unwrap().trim_start_matches("0x"), 16).unwrap()
}

fn a_revert_restores_all_members_and_every_block_is_certified(ordering: &str) {
    let chain = Controlled::up(&["--ordering", ordering]);
    chain.log_event();
    chain.assert_height(1);
    let saved = chain.latest();
    let id = chain.call("evm_snapshot", json!([]));
    chain.call("evm_increaseTime", json!([365 * DAY]));
    let undone = chain.log_event();
    assert!(number(&chain.latest()["timestamp"]) >= number(&saved["timestamp"]) + 365 * DAY);

    assert_eq!(chain.call("evm_revert", json!([id])), true);
    assert_eq!(chain.call("evm_revert", json!([id])), false);
    assert_eq!(chain.latest(), saved);
    let pinned = number(&saved["timestamp"]) + DAY;
    chain.call("evm_setNextBlockTimestamp", json!([pinned]));
    chain.call("hardhat_mine", json!(["0xa", "0x3c"]));
    assert_eq!(chain.call("eth_getTransactionReceipt", json!([undone])), Value::Null);

    chain.assert_height(11);
    for height in 2..=11 {
        let block = chain.call("eth_getBlockByNumber", json!([format!("{height:#x}"), false]));
        assert_eq!(number(&block["timestamp"]), pinned + 60 * (height - 2));
        assert!(chain.call("synod_certificate", json!([height]))["height"].as_u64() >= Some(height));
    }
    chain.net.until_same_tip(&[0, 1, 2]);
    chain.net.json(&["chain", "audit", "0", "1", "2"]);
}

#[test]
fn a_pbft_committee_is_reverted_as_a_whole() {
    a_revert_restores_all_members_and_every_block_is_certified("pbft");
}

#[test]
fn a_committee_without_a_leader_makes_each_given_block_once() {
    a_revert_restores_all_members_and_every_block_is_certified("epaxos");
}

#[test]
fn only_one_member_proposes_a_given_block_in_a_fast_round() {
    a_revert_restores_all_members_and_every_block_is_certified("fast-paxos");
}

#[test]
fn another_member_proposes_the_given_blocks_when_the_leader_is_stopped() {
    let chain = Controlled::up(&[]);
    chain.net.json(&["testnet", "stop", "0", "--kill"]);
    let hash = chain.log_event();
    assert_eq!(chain.latest()["transactions"], json!([hash]));
}

#[test]
fn a_paused_node_does_not_stop_the_gateway() {
    let chain = Controlled::up(&["--faults"]);
    chain.log_event();
    chain.net.until_same_tip(&[0, 1, 2, 3]);
    chain.net.json(&["testnet", "fault", "pause", "0"]);
    assert_eq!(chain.call("eth_blockNumber", json!([])), "0x1");
    let hash = chain.log_event();
    assert_eq!(chain.latest()["transactions"], json!([hash]));
}

#[test]
fn a_signed_transaction_that_reverts_returns_its_hash_and_has_a_failed_receipt() {
    let chain = Controlled::up(&ONE_NODE);
    let call = json!([{ "from": WELL_KNOWN[0], "data": REVERTER, "gas": "0x186a0" }]);
    let raw = chain.call("eth_signTransaction", call);
    let hash = chain.call("eth_sendRawTransaction", json!([raw]));
    assert_eq!(chain.call("eth_getTransactionReceipt", json!([hash]))["status"], "0x0");
    assert_eq!(number(&chain.latest()["number"]), 1);
}

#[test]
fn a_held_call_has_gas_for_a_contract_that_is_still_held() {
    // This init code deploys a contract that writes two storage slots.
    const WRITER: &str = "0x6860015f5560016001555f5260096017f3";
    let chain = Controlled::up(&ONE_NODE);
    let from = WELL_KNOWN[0];
    chain.call("evm_setAutomine", json!([false]));
    chain.call("eth_sendTransaction", json!([{ "from": from, "data": WRITER }]));
    let call = json!([{ "from": from, "to": from.create(0) }]);
    assert_eq!(number(&chain.call("eth_estimateGas", call.clone())), 1_000_000);
    let hash = chain.call("eth_sendTransaction", call);
    chain.call("evm_mine", json!([]));
    assert_eq!(chain.call("eth_getTransactionReceipt", json!([hash]))["status"], "0x1");
    assert_eq!(number(&chain.call("eth_getStorageAt", json!([from.create(0), "0x1", "latest"]))), 1);
}

#[test]
fn a_held_call_has_gas_for_the_effects_of_an_earlier_held_call() {
    // One byte of data sets a flag. Other data writes three slots, but only if that flag is set.
    const GATED: &str = "0x602680600b6000396000f336600114601f57600054600e57005b600160015560016002556001600355005b600160005500";
    let chain = Controlled::up(&ONE_NODE);
    let from = WELL_KNOWN[0];
    chain.call("eth_sendTransaction", json!([{ "from": from, "data": GATED }]));
    chain.call("evm_setAutomine", json!([false]));
    for data in ["0x01", "0x0202"] {
        chain.call("eth_sendTransaction", json!([{ "from": from, "to": from.create(0), "data": data }]));
    }
    chain.call("evm_mine", json!([]));
    assert_eq!(number(&chain.call("eth_getStorageAt", json!([from.create(0), "0x3", "latest"]))), 1);
}

#[test]
fn a_reset_keeps_the_running_network_if_the_gateways_new_port_is_taken() {
    let chain = Controlled::up(&ONE_NODE);
    chain.log_event();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    chain.net.assert_fails_with(&["testnet", "reset", "--rpc-port", &port], "cannot listen on port");
    assert_eq!(chain.call("eth_blockNumber", json!([])), "0x1");
}

#[test]
fn a_failing_transaction_is_included_and_an_invalid_one_makes_no_block() {
    let chain = Controlled::up(&ONE_NODE);
    let from = WELL_KNOWN[0];
    let error = &chain.response("eth_sendTransaction", json!([{ "from": from, "data": REVERTER }]))["error"];
    assert_eq!((&error["code"], &error["data"]), (&json!(3), &json!("0x2a")));
    for (field, value, words) in [
        ("nonce", "0x0", "nonce too low"),
        ("nonce", "0x9", "nonce too high"),
        ("gas", "0x1", "intrinsic gas too low"),
        ("gas", "0xffffffff", "exceeds block gas limit"),
        ("gasPrice", "0x0", "less than block base fee"),
        ("gasPrice", "0x1", "less than block base fee"),
        ("value", "0xffffffffffffffffffffffff", "insufficient funds"),
    ] {
        chain.assert_fails("eth_sendTransaction", json!([{ "from": from, "to": from, field: value }]), words);
    }
    assert_eq!(number(&chain.latest()["number"]), 1);
}

#[test]
fn held_transactions_share_a_block_and_a_revert_holds_them_again() {
    let chain = Controlled::up(&ONE_NODE);
    chain.call("evm_setAutomine", json!([false]));
    let hashes = [(); 5].map(|()| chain.log_event());
    assert_eq!(chain.call("eth_getTransactionCount", json!([WELL_KNOWN[0], "pending"])), "0x5");
    assert_eq!(chain.call("eth_getTransactionByHash", json!([hashes[4]]))["nonce"], "0x4");
    let id = chain.call("evm_snapshot", json!([]));
    chain.call("evm_mine", json!([]));
    assert_eq!(chain.latest()["transactions"], json!(hashes));

    chain.call("evm_revert", json!([id]));
    assert_eq!(chain.call("hardhat_dropTransaction", json!([hashes[2]])), true);
    chain.call("anvil_mine", json!([]));
    assert_eq!(chain.latest()["transactions"], json!(hashes[..2]));
}

#[test]
fn a_filter_and_a_subscription_report_the_blocks_that_replace_reverted_ones() {
    let chain = Controlled::up(&ONE_NODE);
    let mut socket = WebSocket::open(&Url::parse(&chain.url).unwrap(), request_timeout()).unwrap();
    socket.send(&client::encode_request(1, "eth_subscribe", json!(["newHeads"]))).unwrap();
    let mut receive =
        || serde_json::from_slice::<Value>(&socket.receive(request_timeout()).unwrap()).unwrap();
    assert!(receive()["result"].is_string());
    let filter = chain.call("eth_newFilter", json!([{}]));
    for _ in 0..2 {
        let hash = chain.log_event();
        let logs = chain.call("eth_getFilterChanges", json!([filter]));
        assert_eq!((logs.as_array().unwrap().len(), &logs[0]["transactionHash"]), (1, &hash));
        assert_eq!(receive()["params"]["result"]["hash"], chain.latest()["hash"]);
        chain.call("hardhat_reset", json!([]));
        assert_eq!(number(&chain.latest()["number"]), 0);
    }
}

#[test]
fn a_balance_can_rise_but_whatever_would_bypass_consensus_is_refused() {
    let chain = Controlled::up(&ONE_NODE);
    // This contract reverts when it is paid.
    let address = synod_types::genesis::CREATE2_DEPLOYER;
    chain.call("hardhat_setBalance", json!([address, "0x7"]));
    assert_eq!(chain.call("eth_getBalance", json!([address, "latest"])), "0x7");
    for (method, params, reason) in [
        ("hardhat_setBalance", json!([address, "0x6"]), "lower its balance"),
        ("anvil_impersonateAccount", json!([address]), "signed"),
        ("hardhat_setCode", json!([address, "0x"]), "only transactions"),
        ("hardhat_setStorageAt", json!([address, "0x0", "0x0"]), "only transactions"),
        ("anvil_setNonce", json!([address, "0x9"]), "only transactions"),
        ("hardhat_reset", json!([{ "forking": { "jsonRpcUrl": "http://node.example" } }]), "cannot fork"),
    ] {
        for words in [method, reason, "anvil --fork-url"] {
            chain.assert_fails(method, params.clone(), words);
        }
    }
    chain.assert_fails(
        "hardhat_setBalance",
        json!([address, format!("0x{}", "f".repeat(32))]),
        "at most 2^127",
    );
    chain.assert_fails("hardhat_mine", json!(["0xffffffffffffffff"]), "at most");
    chain.assert_fails("evm_increaseTime", json!([u64::MAX]), "too late");
}

#[test]
fn the_gateway_does_not_use_a_node_of_another_network() {
    let chain = Controlled::up(&ONE_NODE);
    let (other, _) = Net::up(&ONE_NODE);
    let path = chain.net.0.path().join("testnet/endpoints.json");
    let endpoints = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, endpoints.replace(&chain.net.rpc(0), &other.rpc(0))).unwrap();
    chain.assert_fails("eth_blockNumber", json!([]), "another chain");
}

#[test]
fn the_oldest_snapshots_are_dropped_at_the_limit() {
    let chain = Controlled::up(&ONE_NODE);
    let ids: Vec<Value> = (0..=1_000).map(|_| chain.call("evm_snapshot", json!([]))).collect();
    chain.assert_fails("evm_revert", json!([ids[0]]), "too old");
    assert_eq!(chain.call("evm_revert", json!([ids[1]])), true);
}

#[test]
fn a_node_needs_its_secret_for_every_operation() {
    let chain = Controlled::up(&ONE_NODE);
    let secret = std::fs::read_to_string(chain.net.folder(0).join(SECRET_FILE)).unwrap();
    let wrong = format!("0x{}", "0".repeat(64));
    for (method, argument) in operations() {
        let refusal = call_rpc(&chain.net.rpc(0), method, json!([wrong, argument])).unwrap_err();
        assert!(refusal.message.contains("secret"), "{refusal}");
        call_rpc(&chain.net.rpc(0), method, json!([secret, argument])).unwrap();
    }
}

/// Returns the operations of the test controls, each with a valid argument.
pub(crate) fn operations() -> [(&'static str, Value); 3] {
    let blocks =
        json!({ "height": 1, "count": 1, "time": 0, "interval_ms": 1, "transactions": [], "standby": false });
    [
        ("synod_test_clock", json!(1_000)),
        ("synod_test_check", json!(WELL_KNOWN[0])),
        ("synod_test_propose", blocks),
    ]
}

#[test]
fn down_ends_the_gateway_and_removes_its_snapshots_and_up_continues_the_chain() {
    let chain = Controlled::up(&ONE_NODE);
    chain.call("evm_increaseTime", json!([DAY]));
    chain.log_event();
    chain.call("evm_snapshot", json!([]));
    let before = chain.latest();
    chain.net.json(&["testnet", "down"]);
    assert!(!chain.net.0.path().join("testnet/gateway").exists());

    let taken = TcpListener::bind(chain.url.trim_start_matches("http://")).unwrap();
    chain.net.assert_fails_with(&["testnet", "up"], "cannot listen on port");
    drop(taken);
    chain.net.assert_fails_with(&["testnet", "up", "--listen", "0.0.0.0"], "--listen conflicts");
    chain.net.assert_fails_with(&["testnet", "reset", "--heartbeat", "1s"], "--heartbeat conflicts");
    chain.net.json(&["testnet", "up", "--test-controls"]);
    assert_eq!(chain.latest(), before);
    chain.log_event();
    assert!(number(&chain.latest()["timestamp"]) > number(&before["timestamp"]));
}

#[test]
fn the_next_command_completes_a_revert_that_the_gateway_began() {
    let chain = Controlled::up(&ONE_NODE);
    chain.log_event();
    // Image 0 holds the chain without blocks.
    std::fs::write(chain.net.0.path().join("testnet/gateway/reverting"), "0").unwrap();
    chain.net.json(&["testnet", "up"]);
    assert_eq!(chain.net.head(0).0, 0);
}

#[test]
fn no_network_is_created_if_the_gateways_port_is_taken_or_a_flag_conflicts() {
    let net = Net::new();
    let ports = port_flags();
    for flags in [["--ordering", "pow"], ["--heartbeat", "1s"], ["--listen", "0.0.0.0"]] {
        let arguments = testnet_up_arguments(&["--test-controls", flags[0], flags[1]], &ports);
        assert_eq!(net.assert_fails_with(&arguments, "--test-controls")["exit"], 2);
    }
    let _taken = TcpListener::bind(format!("127.0.0.1:{}", ports[1])).unwrap();
    net.assert_fails_with(&testnet_up_arguments(&["--test-controls"], &ports), "cannot listen on port");
    assert!(!net.0.path().join("testnet/network.json").exists());
}

#[test]
fn the_gateway_takes_the_flag_for_whole_transactions_and_a_tag_inside_an_object() {
    let chain = Controlled::up(&ONE_NODE);
    let filter = chain.call("eth_newPendingTransactionFilter", json!([true]));
    let mined = chain.log_event();
    chain.call("evm_setAutomine", json!([false]));
    let held = chain.log_event();
    let changes = chain.call("eth_getFilterChanges", json!([filter]));
    assert_eq!([&changes[0]["hash"], &changes[1]["hash"]], [&mined, &held]);
    let pending = json!({ "blockNumber": "pending" });
    assert_eq!(chain.call("eth_getTransactionCount", json!([WELL_KNOWN[0], pending])), "0x2");
}
