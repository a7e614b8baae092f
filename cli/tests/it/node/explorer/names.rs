//! A name in the explorer never stands for the wrong one of two addresses.

use serde_json::json;

use super::fixture::{Fixture, abbreviate_hex};
use crate::support::net::Net;

fn new_account(net: &Net, name: &str) -> String {
    let password = net.0.path().join("password");
    std::fs::write(&password, "correct horse").unwrap();
    let created = net.json(&["wallet", "new", name, "--password-file", password.to_str().unwrap()]);
    created["address"].as_str().unwrap().to_owned()
}

#[test]
fn a_name_that_the_wallet_has_just_taken_is_rejected_for_an_address_and_for_an_abi() {
    let mut fixture = Fixture::new();
    let contract = fixture.deploy("STOP");
    fixture.assert_contract_tab_shows(&contract, "Functions", &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("summary", "Name this address");
    browser.fill(".naming input", "Carol");
    browser.click("summary", "Add an ABI");
    browser.fill(".paste input[name=name]", "carol");
    browser.fill("textarea", "function open()");

    // The new name must not erase what was typed.
    let carol = new_account(&fixture.net, "carol");
    browser.click("button", "Save the name");
    browser.until_text(&format!("“Carol” is already the name of {carol}"));
    browser.click("button", "Save the ABI");
    browser.until_text(&format!("“carol” is already the name of {carol}"));
}

#[test]
fn a_later_clash_makes_a_name_ambiguous_and_a_new_account_is_known_without_a_reload() {
    let mut fixture = Fixture::new();
    let other = format!("0x{}", "12".repeat(20));
    fixture.assert_explorer_shows("account", &other, &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("summary", "Name this address");
    browser.fill(".naming input", "carol");
    browser.click("button", "Save the name");
    browser.until("document.querySelector('h1')?.innerText === 'carol'");
    browser.click("nav a", "Send");
    browser.fill("input[name=to]", "carol");
    browser.click("form.form button", "Send");
    browser.until_text("✓ block 1");

    let carol = new_account(&fixture.net, "carol");
    browser.fill("input[name=amount]", "2");
    browser.click("form.form button", "Send");
    browser.until_text(&format!("“carol” is ambiguous, because it names {other} and {carol}"));
    browser.until_text(&format!("dev0 → carol ({})", abbreviate_hex(&other)));
    assert_eq!(fixture.net.head(0).0, 1);

    let dave = new_account(&fixture.net, "dave");
    browser.fill("input[name=to]", "dave");
    browser.click("form.form button", "Send");
    browser.until_text("✓ block 2");
    assert_eq!(fixture.rpc("synod_account", json!([dave]))["balance"], "2000000000000000000");
}
