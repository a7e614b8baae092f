//! The explorer's home view on a chain that consists mostly of empty blocks, and on a phone.

use serde_json::json;
use synod_types::Address;

use super::fixture::{Fixture, abbreviate_hex};

/// More blocks than the explorer keeps from its subscription.
const IDLE_BLOCKS: u64 = 210;

#[test]
fn old_transactions_stay_listed_and_empty_blocks_are_folded() {
    let mut fixture = Fixture::with_flags(&["--heartbeat", "100ms"]);
    let hash = fixture.send(json!({ "to": Address::repeat_byte(0x12), "value": "0x1" }));
    let height = fixture.rpc("synod_transaction", json!([hash]))["height"].as_u64().unwrap();
    let Some(browser) = &mut fixture.browser else { return };
    // Each wait has its own deadline, which a busy machine could miss if one wait covered all blocks.
    for idle in (10..=IDLE_BLOCKS).step_by(10) {
        let tip = "Number(document.querySelector('.headline a')?.innerText.replaceAll(',', ''))";
        browser.until(&format!("{tip} > {}", height + idle));
    }

    // The view is built again, so it cannot have kept the transaction.
    browser.click("nav a", "Mempool");
    browser.until("!!document.querySelector('.page.waiting')");
    browser.click("nav a", "Chain");
    browser.until("!!document.querySelector('.page.chain')");
    browser.until_text(&abbreviate_hex(&hash));
    let rows = browser.evaluate("[...document.querySelectorAll('.blocks li')].map((row) => row.textContent)");
    let run = rows[1].as_str().unwrap();
    let (count, range) = run.split_once(" empty blocks: ").unwrap();
    assert!(count.replace(',', "").parse::<u64>().unwrap() >= IDLE_BLOCKS - 10, "{rows}");
    assert!(range.starts_with(&format!("{} to ", height + 1)), "{rows}");
    assert!(rows[2].as_str().unwrap().starts_with(&format!("{height}1 transaction")), "{rows}");
}

#[test]
fn large_text_on_a_phone_breaks_no_word_of_the_menu_and_fits_the_screen() {
    let mut fixture = Fixture::new();
    let hash = fixture.send(json!({ "to": Address::repeat_byte(0x12), "value": "0x1" }));
    let Some(browser) = &mut fixture.browser else { return };
    browser.until_text(&abbreviate_hex(&hash));
    browser.set_viewport_width(360);
    browser.evaluate("document.body.style.fontSize = '28px'");
    let line_counts = browser.evaluate(
        "[...document.querySelectorAll('nav a')].map((link) => { \
         const range = new Range(); range.selectNodeContents(link); return range.getClientRects().length; })",
    );
    assert_eq!(line_counts, json!([1, 1, 1, 1]));
    assert_eq!(browser.evaluate("document.documentElement.scrollWidth"), 360);
}
