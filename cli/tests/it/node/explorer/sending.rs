//! The explorer's forms send a transaction once, and report what has become of it.

use serde_json::json;

use super::fixture::Fixture;
use super::web_address;
use crate::support::browser::Browser;
use crate::support::call_rpc;
use crate::support::net::Net;

const SEND_BUTTON: &str = "form.form button.main";
const SHOWS_SUCCESS: &str = "document.querySelector('main').innerText.includes('✓')";

/// The number of transactions that `dev0` has sent, including pending ones.
fn sent_by_dev0(net: &Net) -> u64 {
    let (_, address) = &synod_types::test_accounts::dev_accounts()[0];
    let account = call_rpc(&net.rpc(0), "synod_account", json!([address])).unwrap();
    account["pending_nonce"].to_string().trim_matches('"').parse().unwrap()
}

#[test]
fn a_double_click_pays_once_and_a_repetition_needs_its_own_button() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    browser.click("nav a", "Send");
    browser.double_click_until(SEND_BUTTON, SHOWS_SUCCESS);
    browser.until_text("You have already sent this payment");
    assert_eq!(sent_by_dev0(&net), 1);

    browser.double_click_until(".repeat button", "document.querySelectorAll('.row').length === 2");
    browser.until_text("✓ block 2, final");

    // Another amount is another payment, which needs no confirmation.
    browser.fill("input[name=amount]", "3");
    browser.click(SEND_BUTTON, "Send");
    browser.until("document.querySelector('.row').innerText.match(/^dev0 → dev1\\s+3 SYN[^]*✓ block 3/)");
    assert_eq!(sent_by_dev0(&net), 3);
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

#[test]
fn a_double_click_calls_a_contract_once() {
    let mut fixture = Fixture::new();
    let contract = fixture.import_and_deploy("Counter", &["function add()"], "0 SLOAD 1 ADD 0 SSTORE");
    fixture.assert_contract_tab_shows(&contract, "Functions", &["add()"]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click(".function summary", "add");
    browser.double_click_until(".function button.main", SHOWS_SUCCESS);
    browser.until_text("You have already sent this call");
    assert_eq!(sent_by_dev0(&fixture.net), 1);
}

#[test]
fn a_pending_payment_survives_a_reload_and_is_updated_after_a_visit_to_another_view() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "2", "--no-sync"]);
    let Some(mut browser) = Browser::open(&format!("{}/#/send", web_address(&net, 0))) else { return };
    net.json(&["testnet", "stop", "1"]);
    browser.until("!!document.querySelector('select[name=from]')");
    // The payer is changed before the payment is signed.
    browser.evaluate(
        "{ const form = document.querySelector('form.form'); form.requestSubmit(); form.from.value = 4; }",
    );
    browser.until("document.querySelector('.row')?.innerText.match(/^dev0 → dev1[^]*pending/)");

    browser.reload();
    browser.until_text("pending");
    browser.click(SEND_BUTTON, "Send");
    browser.until_text("You have already sent this payment");
    assert_eq!(sent_by_dev0(&net), 1);

    browser.click(".row a", "dev1");
    browser.until("document.querySelector('main').innerText.match(/Pending in\\s+12.5 SYN/)");
    net.json(&["wallet", "send", "--from", "dev2", "--to", "dev1", "1", "--wait", "submitted", "--yes"]);
    browser.until("document.querySelector('main').innerText.match(/Pending in\\s+13.5 SYN/)");

    browser.click("nav a", "Send");
    browser.until("document.querySelector('.send .row')?.innerText.includes('pending')");
    net.json(&["testnet", "start", "1"]);
    browser.until_text("✓ block");
}

#[test]
fn insufficient_funds_are_stated_in_syn() {
    let mut fixture = Fixture::new();
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("nav a", "Send");
    // The second amount fits the balance, but leaves nothing for the fee.
    for (amount, needed) in [("2000000", "needs 2,000,000 SYN"), ("1000000", "needs 1,000,000.0000")] {
        browser.fill("input[name=amount]", amount);
        browser.click(SEND_BUTTON, "Send");
        browser.until_text(&format!("dev0 has 1,000,000 SYN, but this transaction {needed}"));
    }
    browser.until("document.querySelectorAll('.row').length === 0");
}

#[test]
fn a_payment_that_a_restore_has_erased_is_sent_again_without_a_question() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    net.json(&["testnet", "snapshot", "empty"]);
    browser.click("nav a", "Send");
    browser.click(SEND_BUTTON, "Send");
    browser.until(SHOWS_SUCCESS);
    net.json(&["testnet", "restore", "empty"]);
    browser.until_text("not in this node's chain or mempool");
    browser.click(SEND_BUTTON, "Send");
    browser.until(SHOWS_SUCCESS);
    assert_eq!(sent_by_dev0(&net), 1);
}

#[test]
fn the_payer_survives_a_reload_so_that_a_retyped_payment_is_recognised() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    let payer = "document.querySelector('select[name=from]')";
    browser.click("nav a", "Send");
    browser.until(&format!("!!{payer}"));
    browser.evaluate(&format!("{payer}.value = 3; {payer}.dispatchEvent(new Event('change'))"));
    browser.reload();
    assert_eq!(browser.until(&format!("{payer}?.value")), "3");

    browser.click(SEND_BUTTON, "Send");
    browser.until(SHOWS_SUCCESS);
    browser.open_tab(&format!("{}/#/send", web_address(&net, 0)));
    browser.click(SEND_BUTTON, "Send");
    browser.until_text("You have already sent this payment");
    assert_eq!(sent_by_dev0(&net), 0);
}

#[test]
fn a_payment_that_waits_for_a_quorum_says_so() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "2", "--no-sync"]);
    let Some(mut browser) = Browser::open(&format!("{}/#/send", web_address(&net, 0))) else { return };
    net.json(&["testnet", "stop", "1"]);
    browser.click(SEND_BUTTON, "Send");
    browser.click(".row a.code", "");
    browser.until(
        "document.querySelector('main').innerText.match(/Pending because\\s+the committee has no quorum/)",
    );
    browser.click("nav a", "Mempool");
    browser.until_text("The committee has no quorum");
}

#[test]
fn a_list_marks_an_amount_whose_digits_it_omits() {
    let Fixture { browser: Some(mut browser), net: _net } = Fixture::new() else { return };
    browser.click("nav a", "Send");
    for (amount, listed) in
        [("19.99999", "19.9999… SYN"), ("20.00001", "20.0000… SYN"), ("1.2345", "1.2345 SYN")]
    {
        browser.fill("input[name=amount]", amount);
        browser.click(SEND_BUTTON, "Send");
        browser.until_text(listed);
    }
}
