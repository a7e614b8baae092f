//! The terminal and the explorer tell what really happened inside a transaction.

use alloy_primitives::keccak256;
use serde_json::json;
use synod_api::types::CONSOLE_ADDRESS;
use synod_types::Address;

use super::fixture::{Fixture, store_selector_assembly};

/// Asserts how often the call trees of the terminal and the explorer show a text.
#[track_caller]
fn assert_call_trees_show(fixture: &mut Fixture, hash: &str, text: &str, times: usize) {
    let printed = fixture.stdout(&["contract", "trace", hash]);
    assert_eq!(printed.matches(text).count(), times, "{printed}");
    let Some(browser) = &mut fixture.browser else { return };
    browser.evaluate("[...document.querySelectorAll('summary')].find((one) => /call tree/.test(one.innerText)).parentNode.open = true");
    let tree = browser.until("document.querySelector('.calls')?.innerText");
    assert_eq!(tree.as_str().unwrap().matches(text).count(), times, "{tree}");
}

#[test]
fn reverted_inner_payments_are_not_listed() {
    let mut fixture = Fixture::new();
    let payee = Address::repeat_byte(0x12);
    let reverting = fixture.deploy(&format!("0 0 0 0 3 {payee} GAS CALL  0 0 REVERT"));
    let paying = fixture.deploy(&format!("0 0 0 0 2 {payee} GAS CALL"));
    let caller = fixture.deploy(&format!(
        "0 0 0 0 4 {reverting} GAS CALL  0 0 0 0 {paying} GAS DELEGATECALL  {payee} SELFDESTRUCT"
    ));
    let hash = fixture.send(json!({ "to": caller, "value": "0x9" }));
    let expected =
        ["2", "7"].map(|wei| json!({ "from": caller, "to": payee, "value": wei, "verified": false }));
    assert_eq!(fixture.net.json(&["chain", "tx", &hash])["inner_payments"], json!(expected));
    fixture.assert_cli_and_explorer_show(&hash, &["unverified"]);
    assert_call_trees_show(&mut fixture, &hash, "(undone)", 2);
}

#[test]
fn the_console_log_of_a_failed_transaction_is_shown_as_text() {
    let mut fixture = Fixture::new();
    // The message is "<b>" and an escape character.
    let logger = fixture.deploy(&format!(
        "{}  32 4 MSTORE  4 36 MSTORE  0x3c623e1b 224 SHL 68 MSTORE  0 0 100 0 {CONSOLE_ADDRESS} GAS STATICCALL  0 0 REVERT",
        store_selector_assembly("log(string)")
    ));
    let hash = fixture.send(json!({ "to": logger }));
    let expected = json!([{ "call": 1, "message": "<b>\x1b", "undone": true, "verified": false }]);
    assert_eq!(fixture.net.json(&["chain", "tx", &hash])["console_logs"], expected);
    fixture.assert_cli_and_explorer_show(&hash, &["<b>\\u{1b}", "unverified"]);
    assert_call_trees_show(&mut fixture, &hash, "console.log (unverified): <b>\\u{1b}", 1);
}

#[test]
fn a_function_call_to_an_address_without_code_is_marked() {
    let mut fixture = Fixture::new();
    let idle = fixture.deploy("STOP");
    // Neither a contract that uses no gas, nor a precompile, nor a plain payment is marked.
    let caller = fixture.deploy(&format!(
        "0 0 4 0 0xbeef GAS STATICCALL  0 0 4 0 {idle} GAS STATICCALL  0 0 4 0 4 GAS STATICCALL  0 0 0 0 0 0xbeef GAS CALL"
    ));
    let hash = fixture.send(json!({ "to": caller }));
    fixture.assert_explorer_shows("tx", &hash, &[]);
    assert_call_trees_show(&mut fixture, &hash, "has no code", 1);
}

#[test]
fn erc_1155_transfers_are_summarised() {
    let mut fixture = Fixture::new();
    let single = keccak256("TransferSingle(address,address,address,uint256,uint256)");
    let batch = keccak256("TransferBatch(address,address,address,uint256[],uint256[])");
    let words = [64, 160, 2, 7, 8, 2, 30, 40].iter().enumerate();
    let stores: Vec<_> = words.map(|(index, word)| format!("{word} {} MSTORE", 32 * index)).collect();
    let token = fixture.deploy(&format!(
        "{}  0xbeef 0 CALLER {single} 64 0 LOG4  0 0xbeef CALLER {batch} 256 0 LOG4",
        stores.join(" ")
    ));
    let hash = fixture.send(json!({ "to": token }));
    fixture.assert_cli_and_explorer_show(
        &hash,
        &["160 × token #64", "minted to", "30 × token #7", "40 × token #8", "burnt from"],
    );
}
