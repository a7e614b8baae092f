//! The chain rule `code_bytes` on real nodes.

use serde_json::{Value, json};

use super::payment_names::genesis_from_state_of;
use crate::support::call_rpc;
use crate::support::net::Net;

/// Init code that deploys 65,536 zero bytes.
const LARGEST: &str = "0x620100005ff3";
/// Init code that deploys one byte more.
const TOO_LARGE: &str = "0x620100015ff3";

fn one_node(code_bytes: &str) -> Net {
    Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync", "--code-bytes", code_bytes]).0
}

fn deploy_arguments(code: &str) -> [&str; 5] {
    ["contract", "deploy", code, "--from", "dev0"]
}

#[test]
fn a_committee_can_raise_the_code_size_limit_but_not_lower_it() {
    let net = one_node("32KiB");
    let forced = [&deploy_arguments(LARGEST)[..], &["--gas-limit", "100000", "--force", "--json"]].concat();
    let failed: Value = serde_json::from_slice(&net.synod(&forced).stdout).unwrap();
    assert_eq!(net.error(&["testnet", "up", "--code-bytes", "64KiB"])["code"], "other_options");

    net.json(&["validator", "set", "code_bytes=64KiB"]);
    net.json(&["testnet", "up", "--code-bytes", "64KiB"]);
    // The padding takes the init code above the earlier limit, which the mempool must have raised too.
    let padded = net.folder(0).join("padded.bin");
    std::fs::write(&padded, format!("{LARGEST}{}", "00".repeat(100_000))).unwrap();
    net.json(&deploy_arguments(padded.to_str().unwrap()));
    let error = net.error(&deploy_arguments(TOO_LARGE)).to_string();
    assert!(error.contains("the limit is 65536") && error.contains("code_bytes"), "{error}");
    assert_eq!(net.error(&["validator", "set", "code_bytes=48KiB"])["code"], "bad_rules");

    let trace = call_rpc(&net.rpc(0), "synod_trace", json!([failed["id"]])).unwrap();
    assert!(trace["reason"].as_str().unwrap().contains("the limit is 32768"), "{trace}");
}

#[test]
fn the_largest_contract_survives_a_restart_and_moves_to_a_new_network() {
    let net = one_node("24KiB");
    net.json(&["validator", "set", "code_bytes=64KiB"]);
    let contract = net.json(&deploy_arguments(LARGEST))["contract"].clone();
    net.json(&["testnet", "down"]);
    net.json(&["testnet", "up"]);
    let code = call_rpc(&net.rpc(0), "eth_getCode", json!([contract])).unwrap();
    assert_eq!(code.as_str().unwrap().len(), 2 + 2 * 65_536);

    let genesis = genesis_from_state_of(&net);
    assert_eq!(genesis.limits.code_bytes, Some(65_536));
    assert!(genesis.contracts.values().any(|contract| contract.code.len() == 65_536));
}
