//! Tests that the terminal tells what really happened in a transaction or a simulation.

use serde_json::{Value, json};
use synod_node::rpc::ethereum::WELL_KNOWN_KEYS;
use synod_types::ethereum::{Authorization, EthereumKey};
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::contracts::{
    ONE_NODE, assert_in_order, console_log_assembly, emit_event_assembly, selector,
};
use crate::support::net::{Net, PAY};

fn revert_with(signature: &str) -> String {
    format!("{} 224 SHL 0 MSTORE  7 4 MSTORE  36 0 REVERT", selector(signature))
}

#[test]
fn a_trace_has_events_calls_and_the_failure_in_their_order() {
    let (net, _) = Net::up(&ONE_NODE);
    let events = ["event First()", "event Inner()", "event Last()", "error Overdrawn(uint256 missing)"];
    net.import("IShop", &events, "");
    let inner = net.deploy(&emit_event_assembly("Inner()"));
    let outer = net.deploy(&format!(
        "{}  0 0 0 0 0 {inner} GAS CALL  {}  {}  {}",
        emit_event_assembly("First()"),
        console_log_assembly(42),
        emit_event_assembly("Last()"),
        revert_with("Overdrawn(uint256)")
    ));
    let id = net.transact(json!({ "to": outer }));
    let parts =
        ["First()", &inner, "Inner()", "console.log (unverified): 42", "Last()", "Overdrawn(missing: 7)"];
    assert_in_order(&net.run(&format!("contract trace {id}")).stdout, &parts);
}

#[test]
fn a_precompiles_input_is_not_a_function_call() {
    let (net, _) = Net::up(&ONE_NODE);
    let identity = "0x0000000000000000000000000000000000000004";
    let id = net.transact(json!({ "to": identity, "data": selector("totalSupply()") }));
    for command in ["chain tx", "contract trace"] {
        let printed = net.run(&format!("{command} {id}")).stdout;
        assert!(printed.contains("[precompile identity]") && !printed.contains("totalSupply"), "{printed}");
    }
    assert_eq!(net.json(&["contract", "trace", &id])["calls"][0]["precompile"], "identity");
}

#[test]
fn simulations_and_receipts_show_their_console_log() {
    let (net, _) = Net::up(&ONE_NODE);
    let succeeding = net.deploy(&format!("{}  7 0 MSTORE  32 0 RETURN", console_log_assembly(42)));
    let failing = net.deploy(&format!("{}  0 0 REVERT", console_log_assembly(43)));

    let called = net.run(&format!("contract call {succeeding} total()(uint8)"));
    assert!(called.stdout == "7\n" && called.stderr.contains("console  (unverified) 42"), "{called:?}");
    let sent = net.run(&format!("contract send {succeeding} open() --from dev0"));
    assert_eq!((sent.stdout + &sent.stderr).matches("(unverified) 42").count(), 1);

    let message = json!([{ "call": 1, "message": "43", "undone": true, "verified": false }]);
    for command in ["call", "send"] {
        let line = format!("contract {command} {failing} open() --from dev0");
        assert_in_order(&net.run(&line).stderr, &["(unverified) 43\n", "error:"]);
        assert_eq!(net.error(&line.split(' ').collect::<Vec<_>>())["details"]["console_logs"], message);
    }
    let estimate = call_rpc(&net.rpc(0), "synod_estimate_gas", json!([{ "to": failing }])).unwrap();
    assert_eq!(estimate["console_logs"], message);
}

#[test]
fn the_hint_for_a_diamond_leads_to_its_facet() {
    let (net, _) = Net::up(&ONE_NODE);
    let facet_source = "7 0 MSTORE  32 0 RETURN";
    net.import("Stock", &["function stock(uint8 shelf) view returns (uint256 left)"], facet_source);
    let facet = net.deploy(facet_source);
    let source = format!(
        "0 CALLDATALOAD POP  CALLDATASIZE 0 0 CALLDATACOPY  32 0 CALLDATASIZE 0 {facet} GAS DELEGATECALL  32 0 RETURN"
    );
    let diamond = net.deploy(&source);
    let follow_hint = |contract: &str| {
        let error = net.assert_fails_with(&["contract", "call", contract, "stock", "1"], "--abi ARTIFACT");
        let declaration = error["hint"].as_str().unwrap().split('\'').nth(1).unwrap();
        assert_eq!(
            net.json(&["contract", "call", contract, declaration, "1"])["values"],
            json!({ "left": "7" })
        );
    };
    follow_hint(&diamond);
    net.import("Diamond", &["function owner()"], &source);
    follow_hint(&diamond);
    net.json(&["contract", "add", "gem", &diamond, net.0.path().join("Diamond.json").to_str().unwrap()]);
    follow_hint("gem");

    let id =
        net.transact(json!({ "to": diamond, "data": format!("{}{:064x}", selector("stock(uint8)"), 1) }));
    assert_in_order(&net.run(&format!("chain tx {id}")).stdout, &["[proxy of Stock]", "stock(shelf: 1)"]);
}

#[test]
fn a_contract_that_returns_its_own_result_is_no_proxy_of_its_plugin() {
    let (net, _) = Net::up(&ONE_NODE);
    let plugin = net.deploy("STOP");
    let hook = net.deploy(&format!(
        "0 CALLDATALOAD POP  CALLDATASIZE 0 0 CALLDATACOPY  0 0 CALLDATASIZE 0 {plugin} GAS DELEGATECALL  32 0 RETURN"
    ));
    let id = net.transact(json!({ "to": hook, "data": selector("open()") }));
    assert_eq!(net.json(&["contract", "trace", &id])["calls"][0]["implementations"], Value::Null);
}

#[test]
fn a_trace_names_the_delegate_that_an_account_ran() {
    let (net, _) = Net::up(&ONE_NODE);
    let wallet = net.deploy("STOP");
    let key = EthereumKey::from_bytes(&WELL_KNOWN_KEYS[1]).unwrap();
    let authorization = Authorization::signed(0, wallet.parse().unwrap(), 0, &key);
    let id = net.transact(json!({ "to": WELL_KNOWN[1], "authorizationList": [authorization] }));
    assert_eq!(net.json(&["contract", "trace", &id])["calls"][0]["implementations"], json!([wallet]));
}

#[test]
fn a_tip_needs_neither_a_fee_cap_nor_a_gas_limit() {
    let (net, _) = Net::up(&ONE_NODE);
    let request =
        json!([{ "from": WELL_KNOWN[0], "to": WELL_KNOWN[1], "maxPriorityFeePerGas": "0x77359400" }]);
    let results = ["eth_call", "eth_estimateGas", "eth_sendTransaction"]
        .map(|method| call_rpc(&net.rpc(0), method, request.clone()).unwrap());
    let sent = call_rpc(&net.rpc(0), "eth_getTransactionByHash", json!([results[2]])).unwrap();
    assert_eq!(sent["maxPriorityFeePerGas"], "0x77359400");
}

#[test]
fn active_blocks_are_found_behind_empty_blocks() {
    let (net, _) = Net::up(&[&ONE_NODE[..], &["--heartbeat", "100ms"]].concat());
    let heights = [0, 1].map(|_| {
        let height = net.json(&PAY)["height"].as_u64().unwrap();
        net.until("empty blocks", || net.head(0).0 > height + 2);
        height
    });
    let page = |below: &Value| call_rpc(&net.rpc(0), "synod_active_blocks", json!([1, below])).unwrap();
    let newer = page(&Value::Null);
    let older = page(&newer["next_below"]);
    assert_eq!(json!([older["blocks"][0]["height"], newer["blocks"][0]["height"]]), json!(heights));
    assert_eq!(older["next_below"], Value::Null);
}

#[test]
fn the_doctor_reports_a_catalogue_until_it_loads() {
    let (net, _) = Net::up(&ONE_NODE);
    let warnings = || net.json(&["doctor"])["warnings"].to_string();
    assert!(!warnings().contains("catalogue"));
    let file = net.0.path().join("catalogue.json");
    std::fs::write(&file, "{").unwrap();
    assert_in_order(&warnings(), &["failed to load at", "not a valid catalogue", "your own catalogue"]);
    std::fs::write(&file, r#"{"version":1,"contracts":[]}"#).unwrap();
    assert!(!warnings().contains("catalogue"));
}

#[test]
#[cfg(target_os = "linux")]
fn a_catalogue_takes_less_than_ten_times_its_size_even_during_reloads() {
    let (net, _) = Net::up(&ONE_NODE);
    let pid = net.json(&["testnet", "status"])["nodes"][0]["pid"].clone();
    let peak_bytes = || {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        let kibibytes = status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap();
        kibibytes.parse::<usize>().unwrap() << 10
    };
    let before = peak_bytes();
    let mut file_bytes = 0;
    for build in 0..3 {
        let contract = |contract| {
            let inputs = r#"[{"name":"amount","type":"uint256"},{"name":"to","type":"address"}]"#;
            let error = |number| {
                format!(r#"{{"type":"error","name":"E{build}_{contract}_{number}","inputs":{inputs}}}"#)
            };
            format!(r#"{{"name":"Shop","abi":[{}]}}"#, Vec::from_iter((0..40).map(error)).join(","))
        };
        let interfaces = Vec::from_iter((0..1_000).map(contract)).join(",");
        let text = format!(r#"{{"version":1,"contracts":[],"interfaces":[{interfaces}]}}"#);
        file_bytes = text.len();
        std::fs::write(net.0.path().join("catalogue.json"), text).unwrap();
        let wanted = selector(&format!("E{build}_7_7(uint256,address)"));
        net.until("the catalogue", || {
            call_rpc(&net.rpc(0), "synod_declarations", json!([wanted])).is_ok_and(|abi| abi != json!([]))
        });
    }
    let grown = peak_bytes() - before;
    assert!(grown < 10 * file_bytes, "{grown} bytes for a file of {file_bytes}");
}
