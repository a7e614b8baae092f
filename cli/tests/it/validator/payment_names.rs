//! The chain rule `payment_names` on real nodes, with claims that an Ethereum tool would send.

use serde_json::{Value, json};
use synod_api::types::ReceiptView;
use synod_types::claim::{CLAIM_ADDRESS, CLAIM_GAS, Claim};
use synod_types::genesis::Ordering;
use synod_types::{Address, B256, Genesis};

use crate::support::net::Net;
use crate::support::{Home, call_rpc};

const PAYEE: Address = Address::repeat_byte(0x77);
const CLAIM: Claim = Claim(B256::repeat_byte(9));
const ENABLE: &str = "synod validator set payment_names=true";

#[track_caller]
fn call(net: &Net, method: &str, parameters: Value) -> Value {
    call_rpc(&net.rpc(0), method, parameters).unwrap()
}

/// An account for which the nodes sign.
fn payer(net: &Net) -> Address {
    serde_json::from_value(call(net, "eth_accounts", json!([]))[1].take()).unwrap()
}

/// A payment of 1 wei that claims the name.
fn named_payment(net: &Net) -> Value {
    let access_list = json!([{ "address": CLAIM_ADDRESS, "storageKeys": [CLAIM] }]);
    json!({ "from": payer(net), "to": PAYEE, "value": "0x1", "gas": "0x10000", "accessList": access_list })
}

/// Sends the named payment with the next nonce, and returns its id and its receipt.
fn pay(net: &Net) -> (Value, ReceiptView) {
    let id = call(net, "eth_sendTransaction", json!([named_payment(net)]));
    let receipt = || call(net, "synod_transaction", json!([id]))["receipt"].take();
    net.until("a receipt", || !receipt().is_null());
    let receipt = serde_json::from_value(receipt()).unwrap();
    (id, receipt)
}

fn doctor_names_the_command(net: &Net) -> bool {
    let output = net.synod(&["doctor"]);
    [output.stdout, output.stderr].iter().any(|text| String::from_utf8_lossy(text).contains(ENABLE))
}

fn read_genesis(home: &Home, folder: &str) -> Genesis {
    let text = std::fs::read_to_string(home.folder().join(folder).join("genesis.json")).unwrap();
    Genesis::from_json(&text).unwrap()
}

fn enable_on_a_running_chain(ordering: &str) {
    let (net, started) = Net::up(&["--ordering", ordering, "--no-sync", "--no-payment-names"]);
    assert!(pay(&net).1.succeeded && pay(&net).1.succeeded, "the ledger ignores claims without the rule");
    assert!(doctor_names_the_command(&net));

    net.json(&["validator", "set", "payment_names=true"]);
    assert!(!doctor_names_the_command(&net));
    assert!(pay(&net).1.succeeded, "the earlier payments have left no record");
    assert!(pay(&net).1.is_name_used());
    assert_eq!(call(&net, "eth_getBalance", json!([PAYEE])), "0x3");
    assert_eq!(net.error(&["validator", "set", "payment_names=false"])["code"], "bad_rules");

    let members = started["endpoints"]["nodes"].as_array().unwrap().len();
    net.until_same_tip(&Vec::from_iter(0..members));
}

#[test]
fn a_running_pbft_committee_enables_the_rule_for_good() {
    enable_on_a_running_chain("pbft");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_other_running_committee_enables_the_rule_for_good() {
    for ordering in Ordering::ALL {
        if ordering.has_committee() && ordering != Ordering::Pbft {
            enable_on_a_running_chain(ordering.name());
        }
    }
}

#[test]
fn simulations_and_traces_agree_with_the_blocks() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let payment = named_payment(&net);
    let gas = 21_000 + CLAIM_GAS.0;
    assert_eq!(call(&net, "eth_estimateGas", json!([payment])), format!("{gas:#x}"));
    let repeated =
        call(&net, "eth_simulateV1", json!([{ "blockStateCalls": [{ "calls": [payment, payment] }] }]));
    assert_eq!([&repeated[0]["calls"][0]["status"], &repeated[0]["calls"][1]["status"]], ["0x1", "0x0"]);

    // The list gains no record, and keeps its claim before a lower key.
    let mut two_keys = payment.clone();
    two_keys["accessList"][0]["storageKeys"] = json!([CLAIM, B256::ZERO]);
    let listed = call(&net, "eth_createAccessList", json!([two_keys]));
    assert_eq!(listed["accessList"], two_keys["accessList"]);

    let (paid, _) = pay(&net);
    let (failed, receipt) = pay(&net);
    assert!(receipt.is_name_used() && receipt.gas_used.0 == gas, "{receipt:?}");
    let reason = receipt.reason.unwrap();
    assert!(reason.starts_with(synod_api::codes::NAME_USED), "{reason}");

    for method in ["eth_call", "eth_estimateGas"] {
        assert_eq!(call_rpc(&net.rpc(0), method, json!([payment])).unwrap_err().message, reason);
    }
    assert_eq!(call(&net, "eth_createAccessList", json!([payment]))["error"], reason);
    let access_list = json!([{ "address": CLAIM_ADDRESS, "slots": [CLAIM] }]);
    let native = json!({ "from": payer(&net), "to": PAYEE, "access_list": access_list });
    for method in ["synod_call", "synod_estimate_gas"] {
        assert_eq!(call(&net, method, json!([native]))["halt"], "name_used");
    }

    assert_eq!(call(&net, "synod_trace", json!([paid]))["succeeded"], true);
    let trace = call(&net, "synod_trace", json!([failed]));
    assert_eq!((&trace["succeeded"], &trace["reason"]), (&json!(false), &json!(reason)));
    assert_eq!(call(&net, "debug_traceTransaction", json!([failed]))["failed"], true);
    let tree = call(&net, "debug_traceTransaction", json!([failed, { "tracer": "callTracer" }]));
    assert_eq!(tree["error"], reason);
    assert_eq!(call(&net, "trace_transaction", json!([failed]))[0]["error"], "Payment name used");
    let shown = net.synod(&["chain", "tx", failed.as_str().unwrap()]);
    assert!(String::from_utf8_lossy(&shown.stdout).contains(&reason), "{shown:?}");
}

#[test]
fn a_used_name_survives_a_restart_and_moves_to_a_new_network() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let record = CLAIM.name().record_address(payer(&net));
    assert!(pay(&net).1.succeeded);
    net.json(&["testnet", "down"]);
    net.json(&["testnet", "up"]);
    assert!(pay(&net).1.is_name_used());

    let genesis = genesis_from_state_of(&net);
    assert!(genesis.has_payment_names());
    assert_eq!(genesis.contracts[&record].nonce, 1);
}

#[test]
fn a_new_network_has_the_rule_even_if_its_state_comes_from_a_network_without_it() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync", "--no-payment-names"]);
    assert!(pay(&net).1.succeeded);
    assert!(genesis_from_state_of(&net).has_payment_names());
}

/// Stops the network, and returns the genesis that `synod init --state` makes from its state.
pub(super) fn genesis_from_state_of(net: &Net) -> Genesis {
    net.json(&["testnet", "down"]);
    let home = Home::new();
    let state = home.folder().join("state.json");
    net.json(&["validator", "state", "0", "--out", state.to_str().unwrap()]);
    let members = ["--node=a=127.0.0.1:30300", "--node=b=127.0.0.1:30301", "--node=c=127.0.0.1:30302"];
    home.run(&[&["init", "next", "--state", "state.json", "--json"], &members[..]].concat()).json();
    read_genesis(&home, "next")
}

#[test]
fn a_mined_network_has_the_rule_unless_it_is_made_for_older_releases() {
    let home = Home::new();
    let has_rule = |folder: &str, flags: &[&str]| {
        home.run(&[&["init", folder, "--difficulty", "1000", "--json"], flags].concat()).json();
        read_genesis(&home, folder).has_payment_names()
    };
    assert!(has_rule("default", &[]));
    assert!(!has_rule("without", &["--no-payment-names"]));
    assert!(!has_rule("cancun", &["--fork", "cancun"]));
}
