//! Open views of the explorer follow a reorganisation.

use crate::support::browser::Browser;
use crate::support::net::Net;

#[test]
fn no_open_view_keeps_a_payment_that_a_reorganisation_has_removed() {
    let (net, up) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"]);
    let url = up["endpoints"]["nodes"][0]["web"].as_str().unwrap();
    let Some(mut browser) = Browser::open(&format!("{url}/#/send")) else { return };
    // A block after a long pause lowers the difficulty.
    net.json(&["testnet", "time", "+1h"]);
    net.json(&["testnet", "mine"]);
    browser.click("form.form button", "Send");
    browser.until_text("pending");
    let links = browser.evaluate("[...document.querySelectorAll('.row a')].map((link) => link.hash)");
    let [recipient, payment] = [1, 2].map(|index| links[index].as_str().unwrap());
    net.json(&["testnet", "mine"]);
    let by_hash = format!("#/block/{}", net.head(0).1);

    // Each view, with what it shows before and after the reorganisation.
    let views = [
        (payment, "succeeded", "pending"),
        ("#/block/2", "1 transaction", "0 transactions"),
        (by_hash.as_str(), "1 block deep", "not on the best chain"),
        (recipient, "+12.5 SYN", "Pending in"),
        ("#/", "dev0 → dev1", "No transactions yet"),
        ("#/send", "✓ block 2", "pending"),
    ];
    let mut tabs = Vec::new();
    for (view, before, _) in views {
        tabs.push(browser.open_tab(&format!("{url}/{view}")));
        browser.until_text(before);
    }

    net.json(&["testnet", "reorg"]);
    // The last tab is still in front.
    for (tab, (_, before, after)) in tabs.iter().zip(views).rev() {
        browser.select(tab);
        browser.until_text(after);
        browser.until_text_is_gone(before);
    }

    browser.select(tabs.last().unwrap());
    net.json(&["testnet", "mine"]);
    browser.until_text("✓ block 4");
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}
