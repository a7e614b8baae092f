//! The explorer's call tree: the order of its rows, return values, folding, and hidden static calls.

use alloy_primitives::keccak256;
use serde_json::json;
use synod_types::genesis::CREATE2_DEPLOYER;

use super::fixture::{Fixture, store_selector_assembly};
use crate::support::browser::Browser;
use crate::support::contracts::selector;

/// Asserts that the visible rows have these depths, and contain these texts.
#[track_caller]
fn assert_rows(browser: &mut Browser, expected: &[(u64, &str)]) {
    let rows = browser.evaluate(
        "[...document.querySelectorAll('.calls > li')].map((row) => [row.ariaLevel - 1, row.innerText])",
    );
    assert_eq!(rows.as_array().unwrap().len(), expected.len(), "{rows}");
    for (index, (depth, text)) in expected.iter().enumerate() {
        assert_eq!(rows[index][0], *depth, "{rows}");
        assert!(rows[index][1].as_str().unwrap().contains(*text), "{text}: {rows}");
    }
}

#[test]
fn the_tree_keeps_the_order_of_events_and_folds() {
    let mut fixture = Fixture::new();
    let emit = |name: &str| format!("{} 0 0 LOG1", keccak256(format!("{name}()")));
    let oracle = fixture.import_and_deploy(
        "Oracle",
        &["function price() returns (uint256 cents)"],
        "42 0 MSTORE 32 0 RETURN",
    );
    let broken = fixture.deploy("0 0 REVERT");
    let inner = fixture.deploy(&emit("Inner"));
    let source = format!(
        "{}  0 0 0 0 0 {inner} GAS CALL  {}  {}  0 0 4 0 {oracle} GAS STATICCALL  0 0 0 0 {broken} GAS STATICCALL  {}",
        emit("First"),
        emit("Second"),
        store_selector_assembly("price()"),
        emit("Last"),
    );
    let events = ["event First()", "event Inner()", "event Second()", "event Last()"];
    let outer = fixture.import_and_deploy("Outer", &events, &source);
    let hash = fixture.send(json!({ "to": outer }));
    fixture.assert_explorer_shows("tx", &hash, &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("summary", "Show the call tree");
    browser.until("!!document.querySelector('.calls')");
    browser.until_text("Unverified: no proof covers the node's trace.");
    let mut rows = vec![
        (0, "[Outer]"),
        (1, "event First()"),
        (1, "call"),
        (2, "event Inner()"),
        (1, "event Second()"),
        (1, "price() returns cents 42"),
        (1, "static call"),
        (2, "reverted"),
        (1, "event Last()"),
    ];
    assert_rows(browser, &rows);

    browser.click(".calls > li:nth-child(6) .more", "details");
    assert_eq!(
        browser.evaluate("document.querySelector('.calls tbody').innerText.trim()"),
        "cents\tuint256\t42"
    );

    // The static call that failed stays.
    browser.click(".option input", "");
    rows.remove(5);
    assert_rows(browser, &rows);

    browser.click(".calls > li:nth-child(3) .fold", "");
    rows.remove(3);
    assert_rows(browser, &rows);
    browser.click(".fold", "");
    assert_rows(browser, &rows[..1]);
    // The inner call is still folded.
    browser.click(".fold", "");
    assert_rows(browser, &rows);
}

#[test]
fn the_tree_of_a_failed_transaction_is_open_and_has_short_rows_without_undone_marks() {
    let mut fixture = Fixture::new();
    let vault = fixture.import_and_deploy("Vault", &["function open(bytes32 key)"], "0 0 REVERT");
    let key = "ab".repeat(32);
    let caller = fixture.deploy(&format!(
        "{}  0x{key} 4 MSTORE  0 0 36 0 0 {vault} GAS CALL  0 0 REVERT",
        store_selector_assembly("open(bytes32)")
    ));
    let hash = fixture.send(json!({ "to": caller }));
    assert!(!fixture.stdout(&["contract", "trace", &hash]).contains("undone"));
    fixture.assert_explorer_shows("tx", &hash, &["call [Vault] open(key 0xabababab…)"]);
    let Some(browser) = &mut fixture.browser else { return };
    assert_eq!(browser.evaluate("document.querySelector('main').innerText.includes('undone')"), false);
    browser.click(".calls > li:nth-child(2) .more", "details");
    browser.until_text(&key);
}

#[test]
fn a_salt_is_not_decoded_as_a_function_and_the_created_contract_is_named() {
    let mut fixture = Fixture::new();
    fixture.import_and_deploy("Other", &["function drain()"], "1 POP");
    let salt = format!("{:0<66}", selector("drain()"));
    let hash = fixture.send(json!({ "to": CREATE2_DEPLOYER, "data": format!("{salt}60015ff3") }));
    let created = fixture.net.json(&["chain", "tx", &hash])["inner_creations"][0]["address"].take();
    let printed = fixture.assert_cli_and_explorer_show(&hash, &["salt", "init code"]);
    assert!(printed.contains(&format!("created  {}", created.as_str().unwrap())), "{printed}");
    assert!(!printed.contains("drain"), "{printed}");
    let Some(browser) = &mut fixture.browser else { return };
    assert_eq!(browser.evaluate("document.querySelector('main').innerText.includes('drain')"), false);
}

#[test]
fn a_long_trace_is_shown_one_page_at_a_time() {
    let mut fixture = Fixture::new();
    let contract = fixture.deploy("600 again: 0 0 LOG0  1 SWAP1 SUB DUP1 @again JUMPI");
    let hash = fixture.send(json!({ "to": contract }));
    fixture.assert_explorer_shows("tx", &hash, &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("button", "Show more (500 events left)");
    assert_eq!(browser.evaluate("document.querySelectorAll('.events > li').length"), 200);
    browser.click("summary", "Show the call tree");
    browser.click("button", "Show more (101 rows left)");
    assert_eq!(browser.evaluate("document.querySelectorAll('.calls > li').length"), 601);
}
