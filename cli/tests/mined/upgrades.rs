//! Decodes transactions that share a block with an upgrade. A miner on demand makes that block.

use alloy_primitives::keccak256;
use serde_json::json;
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::contracts::{assert_in_order, creation_request, selector};
use crate::support::net::Net;

#[test]
fn a_call_before_an_upgrade_in_the_same_block_is_named_after_the_code_that_it_ran() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"]);
    let slot = "0x360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc";
    let [first, second, proxy] = [0, 1, 2].map(|nonce| WELL_KNOWN[0].create(nonce));
    for (name, field) in [("V1", "price"), ("V2", "count")] {
        let source = format!("{} 0 MSTORE  {} 32 0 LOG1", &name[1..], keccak256("Opened(uint256)"));
        net.import(name, &["function open()", &format!("event Opened(uint256 {field})")], &source);
        net.submit(creation_request(&source));
    }
    // The proxy forwards each call to the address in its slot. Input of 32 bytes replaces that address afterwards.
    let forward = format!("CALLDATASIZE 0 0 CALLDATACOPY  0 0 CALLDATASIZE 0 {slot} SLOAD GAS DELEGATECALL");
    let target =
        format!("32 CALLDATASIZE EQ 0 CALLDATALOAD MUL  32 CALLDATASIZE EQ ISZERO {slot} SLOAD MUL  ADD");
    net.submit(creation_request(&format!("{forward}  {target} {slot} SSTORE")));
    net.submit(json!({ "to": proxy, "data": first.into_word() }));
    net.json(&["testnet", "mine"]);

    let open = || net.submit(json!({ "to": proxy, "data": selector("open()") }));
    let before = open();
    net.submit(json!({ "to": proxy, "data": second.into_word() }));
    let after = open();
    net.json(&["testnet", "mine"]);
    for (id, parts) in
        [(before, ["[proxy of V1]", "Opened(price: 1)"]), (after, ["[proxy of V2]", "Opened(count: 2)"])]
    {
        for command in ["chain tx", "contract trace"] {
            assert_in_order(&net.run(&format!("{command} {id}")).stdout, &parts);
        }
    }
    let events = net.run(&format!("contract events {proxy}")).stdout;
    assert_in_order(&events, &["[proxy of V1] Opened(price: 1)", "[proxy of V2] Opened(count: 2)"]);
}
