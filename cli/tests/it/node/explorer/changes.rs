//! Open views of the explorer follow the chain through a restore, a committee change, and a node that stops or hangs.
//! Reorganisations need miners, so `mined::explorer` tests them.

use serde_json::json;
use synod_types::Address;

use super::fixture::{Fixture, abbreviate_hex};
use super::web_address;
use crate::support::browser::Browser;
use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::{call_rpc, ran};

#[test]
fn no_open_view_keeps_what_a_restore_has_erased() {
    let mut fixture = Fixture::new();
    fixture.net.json(&["testnet", "snapshot", "empty"]);
    let [token, creation] = fixture.deploy_example("Token", &["Gold", "GLD", "1000"]);
    let Some(mut browser) = fixture.browser.take() else { return };
    let net = &fixture.net;
    browser.click("nav a", "Send");
    browser.click("form.form button", "Send");
    browser.until_text("✓ block 2");
    let (_, dev0) = &synod_types::test_accounts::dev_accounts()[0];
    let short_id = abbreviate_hex(&creation);
    // Each view, with what it shows before and after the restore.
    let views = [
        (format!("tx/{creation}"), "succeeded", "does not know the transaction"),
        ("block/2".to_owned(), "final", "There is no block 2"),
        (format!("account/{dev0}"), "1,000 GLD", "7 SLV"),
        (format!("account/{token}"), "1,000 GLD", "“Silver”"),
        (String::new(), short_id.as_str(), "new contract"),
        ("ordering".to_owned(), "Last 2 blocks", "Last block"),
        ("send".to_owned(), "✓ block 2", "not in this node's chain or mempool"),
    ];
    let mut tabs = Vec::new();
    for (view, before, _) in &views {
        tabs.push(browser.open_tab(&format!("{}/#/{view}", web_address(net, 0))));
        browser.until_text(before);
    }

    net.json(&["testnet", "restore", "empty"]);
    // The same code at the same address is now another token.
    let [other_token, _] = fixture.deploy_example("Token", &["Silver", "SLV", "7"]);
    assert_eq!(other_token, token);
    for (tab, (_, before, after)) in tabs.iter().zip(&views).rev() {
        browser.select(tab);
        browser.until_text(after);
        browser.until_text_is_gone(before);
    }
}

#[test]
fn a_block_names_its_own_signers_after_one_of_them_is_removed() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "4", "--no-sync"]);
    net.pay(0);
    let certificate = || call_rpc(&net.rpc(0), "synod_certificate", json!([1])).unwrap();
    let indexes = certificate()["signers"].take();
    let signers: Vec<String> =
        indexes.as_array().unwrap().iter().map(|index| format!("node{index}")).collect();
    let url = web_address(&net, 0);
    let Some(mut browser) = Browser::open(&url) else { return };
    let block = browser.open_tab(&format!("{url}/#/block/1"));
    browser.until_text(&signers.join(", "));
    browser.until("!!document.querySelector('.arrow[aria-label^=Newer][aria-disabled]')");
    browser.open_tab(&format!("{url}/#/ordering"));
    browser.until_text("The committee has 4 members");

    // Every later member's index changes.
    let removed = signers.iter().find(|name| *name != "node0").unwrap();
    net.json(&["validator", "remove", removed, "--yes"]);
    net.pay(0);
    assert_eq!(certificate()["signer_names"], json!(signers));
    browser.until_text("The committee has 3 members");
    browser.until(&format!("!document.querySelector('tbody').innerText.includes('{removed}')"));

    browser.select(&block);
    browser.until_text(&signers.join(", "));
    browser.click(".arrow[href]", "→");
    browser.until_text("Block 2");
    browser.click(".arrow[href]", "←");
    browser.until_text("Block 1");
    browser.until_text(&signers.join(", "));
}

#[test]
fn the_list_of_leaders_names_a_leader_that_came_with_a_committee_change() {
    let (net, _) = Net::up(&["--ordering", "pbft", "--nodes", "5", "--no-sync"]);
    let Some(mut browser) = Browser::open(&format!("{}/#/ordering", web_address(&net, 1))) else { return };
    browser.until_text("The committee has 5 members");
    net.json(&["validator", "remove", "node0", "--yes"]);
    browser.until_text("The committee has 4 members");
    let text = browser.evaluate("document.querySelector('main').innerText");
    assert!(!text.as_str().unwrap().contains("The leader has not changed"), "{text}");
    // A busy machine may have caused an election.
    let history = "/node1 leads the current committee| in view [0-9]+, /";
    browser.until(&format!("{history}.test(document.querySelector('main').innerText)"));
}

#[test]
fn a_history_grows_after_older_items_were_shown() {
    let mut fixture = Fixture::new();
    let shop = Address::repeat_byte(0x12);
    let pay = |fixture: &Fixture| fixture.send(json!({ "to": shop, "value": "0x1" }));
    let ids: Vec<String> = (0..27).map(|_| pay(&fixture)).collect();
    fixture.assert_explorer_shows("account", &shop.to_string(), &["Show older"]);
    let Some(mut browser) = fixture.browser.take() else { return };
    browser.click("button", "Show older");
    browser.until_text(&abbreviate_hex(&ids[0]));

    let newest = pay(&fixture);
    browser.until_text(&abbreviate_hex(&newest));
    let listed =
        browser.evaluate("[...document.querySelectorAll('.row a.code')].map((link) => link.title).reverse()");
    assert_eq!(listed, json!([ids, vec![newest]].concat()));
}

#[test]
fn a_node_that_hangs_is_reported_and_its_members_are_not_shown_as_online() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    browser.until_text("1 of 1");
    net.json(&["testnet", "fault", "pause", "0"]);
    browser.evaluate(
        "void import('/page/live.js').then(({ node }) => node.call('synod_fees')).catch((error) => (window.failure = error.message))",
    );
    browser.until("document.querySelector('#notices').innerText.includes('is not responding')");
    browser.until_text("? of 1");
    assert_eq!(browser.until("window.failure"), "the node did not respond within 30 seconds");

    net.json(&["testnet", "fault", "heal"]);
    browser.until_text("1 of 1");
    browser.until("document.querySelector('#notices').innerText === ''");
}

#[test]
fn a_late_explanation_of_one_outage_is_not_shown_for_the_next() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    browser.until_text("1 of 1");
    browser.evaluate(
        "{ const realFetch = fetch; window.held = []; window.fetch = (url, options) => \
         url.endsWith('/ready') ? new Promise((respond) => held.push(respond)) : realFetch(url, options); }",
    );
    net.json(&["testnet", "stop", "0"]);
    browser.until("held.length > 0");
    net.json(&["testnet", "start", "0"]);
    browser.until("document.querySelector('#notices').innerText === ''");
    browser
        .evaluate("held.forEach((respond) => respond(new Response('members are missing', { status: 503 })))");
    // The responses are processed while this payment is made.
    net.pay(0);
    browser.until_text("block 1");

    net.json(&["testnet", "fault", "pause", "0"]);
    let notice = browser.until("document.querySelector('#notices .lost summary')?.innerText");
    net.json(&["testnet", "fault", "heal"]);
    assert_eq!(notice, "The node is not responding.");
}

#[test]
fn a_view_that_is_opened_while_the_node_is_down_appears_after_the_restart() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    browser.until_text("No blocks yet");
    net.json(&["testnet", "stop", "0"]);
    browser.click("nav a", "Mempool");
    browser.until_text_is_gone("No blocks yet");
    net.json(&["testnet", "start", "0"]);
    browser.until_text("This node has no pending transactions");
}

#[test]
fn a_balance_is_proven_before_and_after_the_first_block_and_the_printed_command_works() {
    let Fixture { browser: Some(mut browser), net } = Fixture::new() else { return };
    let downloads = tempfile::tempdir().unwrap();
    browser.allow_downloads(downloads.path());
    let (_, dev1) = &synod_types::test_accounts::dev_accounts()[1];
    browser.evaluate(&format!("void (location.hash = '#/account/{dev1}')"));
    for height in [0, 1] {
        browser.click("button", "Prove the balance");
        browser.until_text(&format!("SYN at block {height}"));
        assert_eq!(browser.evaluate("document.querySelectorAll('.proved li.holds').length"), 4);
        browser.click("button", "Save the proof");
        let command = browser.evaluate("document.querySelector('.proved .copyable').innerText");
        let words: Vec<&str> = command.as_str().unwrap().split_whitespace().skip(1).collect();
        // Firefox creates an empty file first.
        net.until("the download", || {
            downloads.path().join(words[2]).metadata().is_ok_and(|file| file.len() > 0)
        });
        let verified = ran(net.command(&words).current_dir(downloads.path()).output_in_time());
        assert_eq!(verified.code, 0, "{verified:?}");
        net.pay(0);
    }
}
