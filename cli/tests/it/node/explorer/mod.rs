//! Tests the explorer against a network of real nodes, both through its WebSocket feed and by clicking
//! through it in a browser.

mod catalogue;
mod changes;
mod decoding;
mod effects;
mod explanations;
mod fixture;
mod functions;
mod names;
mod overview;
mod sending;
mod tree;

use std::process::Output;

use serde_json::{Value, json};
use synod_test_features::wait::poll;
use synod_types::test_accounts;

use crate::support::browser::Browser;
use crate::support::net::Net;
use crate::support::socket::Socket;
use crate::support::token;

/// The web address of a node.
pub(crate) fn web_address(net: &Net, node: usize) -> String {
    let text = std::fs::read_to_string(net.0.path().join("testnet/endpoints.json")).unwrap();
    let endpoints: Value = serde_json::from_str(&text).unwrap();
    endpoints["nodes"][node]["web"].as_str().unwrap().to_owned()
}

#[test]
fn the_explorers_account_list_matches_the_funded_test_accounts() {
    let script = include_str!("../../../../../node/src/web/page/accounts.js");
    let listed: Vec<&str> = script.split('"').filter(|text| text.starts_with("0x")).collect();
    let dev = test_accounts::dev_accounts().into_iter().map(|(_, address)| address);
    let funded: Vec<String> =
        dev.chain(test_accounts::WELL_KNOWN).map(|address| address.to_checksum(None)).collect();
    assert_eq!(listed, funded);
}

#[test]
fn the_web_socket_rejects_foreign_origins_and_serves_only_the_explorers_methods() {
    let (net, _) = Net::up(&[]);
    let url = web_address(&net, 0);
    let host = url.strip_prefix("http://").unwrap();
    for (host, origin) in [
        (host, "http://attacker.example"),
        ("attacker.example", "http://attacker.example"),
        (host, "http://127.0.0.1:1"),
        (host, "null"),
    ] {
        let refused = Socket::connect_to_explorer(&url, host, origin).err().unwrap();
        assert!(refused.starts_with("HTTP/1.1 403"), "{host} {origin}: {refused}");
    }
    let mut page = Socket::connect_to_explorer(&url, host, &url).unwrap();
    let mut code = |method: &str| {
        page.send_request(&json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": [] })).unwrap();
        page.message().unwrap()["error"]["data"]["code"].clone()
    };
    assert_eq!(code("synod_status"), Value::Null);
    // This is a test network on loopback: only the transaction is missing.
    assert_eq!(code("synod_submit"), "malformed");
    for method in ["synod_template", "synod_solve", "eth_sendRawTransaction", "rpc.discover"] {
        assert_eq!(code(method), "method_not_found", "{method}");
    }
}

#[test]
fn a_tab_beyond_the_limit_names_the_limit_and_connects_when_another_closes() {
    let (net, _) = Net::up(&[]);
    let url = web_address(&net, 0);
    let host = url.strip_prefix("http://").unwrap();
    let sockets = (0..16).map(|_| Socket::connect_to_explorer(&url, host, &url).unwrap()).collect();
    let tabs = Socket::keep_open(sockets);
    let rejected = Socket::connect_to_explorer(&url, host, &url).err().unwrap();
    assert!(rejected.starts_with("HTTP/1.1 429"), "{rejected}");
    if let Some(mut browser) = Browser::open(&url) {
        browser.until("document.querySelector('#notices').innerText.includes('the node serves at most 16')");
        drop(tabs);
        browser.until_text("No blocks yet");
    }
}

#[test]
fn a_browser_user_can_follow_the_chain_pay_and_verify_a_proof() {
    let (net, _) = Net::up(&[]);
    let Some(mut browser) = Browser::open(&web_address(&net, 0)) else {
        return;
    };
    browser.until_text("No blocks yet");

    let script = include_str!("page.js").trim_end().trim_end_matches(';');
    let examples = include_str!("../../../../../node/src/web/page/examples.json");
    assert_eq!(browser.evaluate(&format!("({script})({examples})")), json!([]));

    browser.click("nav a", "Send");
    browser.fill("input[name=amount]", "0,001");
    browser.click("form.form button", "Send");
    browser.until_text("is not an amount");
    browser.fill("input[name=amount]", "1.000");
    browser.until_text("the point in 1.000 is read as a decimal point");
    browser.click("form.form button", "Send");
    browser.until_text("✓ block 1, final after");

    // As MetaMask and others announce themselves. The page passes what `testnet status` shows.
    browser.evaluate(
        "void dispatchEvent(new CustomEvent('eip6963:announceProvider', { detail: { \
         info: { uuid: '1', name: 'Fox<b>' }, provider: { request: async (asked) => void (window.asked = asked) } } }))",
    );
    browser.click("footer button", "Add to Fox<b>");
    let chain = &net.json(&["testnet", "status"])["ethereum_chain"];
    let asked = browser.until("window.asked");
    assert_eq!(asked, json!({ "method": "wallet_addEthereumChain", "params": [chain] }));
    net.json(&["chain", "status", "--rpc", chain["rpcUrls"][0].as_str().unwrap()]);

    // A block that comes while the reader looks.
    browser.click("nav a", "Chain");
    browser.until("document.querySelectorAll('.blocks li').length === 1");
    net.pay(1);
    browser.until("document.querySelectorAll('.blocks li').length === 2");
    browser.until("document.querySelector('.now').textContent.includes('4 of 4online')");
    assert_eq!(browser.evaluate("document.querySelectorAll('.seat.online').length"), 4);
    browser.click(".blocks a", "2");
    browser.until_text("Signed by");
    browser.until("document.querySelector('.state').innerText === 'final'");
    browser.press("ArrowLeft", 37, "");
    browser.until_text("Block 1");
    browser.evaluate("history.go(-2)");
    browser.until_text("Latest block");

    // By keyboard to an account, whose balance the page proves.
    browser.press("/", 191, "/");
    browser.type_text("dev1");
    browser.press("Enter", 13, "\r");
    browser.click("button", "Prove the balance");
    browser.until("document.querySelectorAll('.proved li').length === 4");
    assert_eq!(browser.evaluate("document.querySelectorAll('.proved li.holds').length"), 4);

    assert_markup_is_escaped(&net, &mut browser);
    assert_names_tokens_and_statements_are_shown(&net, &mut browser);

    browser.click("nav a", "Ordering");
    // A busy machine may have changed the leader.
    let shown = browser.until("document.querySelector('main').innerText.match(/leads view [0-9]+/)?.[0]");
    let history = browser.until(
        "document.querySelector('main').innerText.match(/The leader has not changed| in view [0-9]+, /)?.[0]",
    );
    if net.ordering_fact(0, "view") == "0" {
        assert_eq!([shown, history], ["leads view 0", "The leader has not changed"]);
    }
    browser.until("document.querySelectorAll('tbody .vote.signed').length >= 6");

    browser.set_viewport_width(360);
    for view in
        ["", "ordering", "waiting", "send", "block/1", "account/0xCae9A72D31695F0D84FD1080CfCc1E6FC71d9883"]
    {
        browser.evaluate(&format!("void (location.hash = '#/{view}')"));
        let name = view.split('/').next().filter(|name| !name.is_empty()).unwrap_or("chain");
        browser.until(&format!("document.querySelector('.page.{name}')"));
        if view == "send" {
            // The payment's real latency may be shorter, and would then hide an overflow.
            browser.until("document.querySelector('.when')");
            browser.evaluate("document.querySelector('.when').textContent = '✓ block 1, final after 888 ms'");
        }
        assert_eq!(
            browser.evaluate("document.documentElement.scrollWidth"),
            360,
            "{view} is wider than a phone"
        );
    }
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);

    assert_stopped_members_are_shown_as_down(&net, &mut browser);

    net.json(&["testnet", "down"]);
    browser.until("document.querySelector('#notices').innerText.includes('is not responding')");
    net.json(&["testnet", "up"]);
    browser.until("document.querySelector('#notices').innerText === ''");
}

/// On a phone, while two of four members are stopped, and a payment that waits is replaced.
fn assert_stopped_members_are_shown_as_down(net: &Net, browser: &mut Browser) {
    for node in ["1", "2"] {
        net.json(&["testnet", "stop", node]);
    }
    browser.evaluate("void (location.hash = '#/ordering')");
    browser.until("document.querySelector('.assembly')?.textContent.endsWith('2 of 4can vote, 3 needed')");
    assert_eq!(browser.evaluate("document.querySelectorAll('.stuck .seat.away').length"), 2);
    let links = "[...document.querySelectorAll('tr.away')].map((row) => row.cells[3].textContent)";
    assert_eq!(browser.evaluate(links), json!(["", ""]));
    let lines = "((range) => (range.selectNodeContents(document.querySelector('th')), range.getClientRects().length))";
    assert_eq!(browser.evaluate(&format!("{lines}(new Range())")), 1, "a heading is not broken");
    browser.until("document.querySelector('#notices .notice')");
    assert!(browser.evaluate("document.querySelector('header').offsetHeight").as_u64().unwrap() < 80);

    let send = ["wallet", "send", "--from", "dev3", "--to", "dev4", "1", "--wait", "submitted", "--yes"];
    let id = net.json(&send)["id"].as_str().unwrap().to_owned();
    browser.evaluate(&format!("void (location.hash = '#/tx/{id}')"));
    browser.until("document.querySelector('.state')?.innerText === 'pending'");
    net.json(&["wallet", "bump", &id, "--wait", "submitted"]);
    browser.until("document.querySelector('.state')?.innerText === 'replaced'");
}

/// A token whose name is markup, and an interface with a function of such a name.
fn assert_markup_is_escaped(net: &Net, browser: &mut Browser) {
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    let deploy =
        ["contract", "deploy", token, "--args", "<img src=x>", "<b>G</b>", "1000", "--from", "dev0", "--yes"];
    let contract = net.json(&deploy)["contract"].as_str().unwrap().to_owned();
    browser.evaluate(&format!("void (location.hash = '#/account/{contract}')"));
    browser.until_text("<b>G</b>");
    browser.until_text("<img src=x>");

    browser.click("[role=tab]", "Functions");
    browser.click("summary", "Add an ABI");
    browser.click("textarea", "");
    browser.type_text("function balanceOf(address owner) view returns (uint256 balance)");
    browser.click("button", "Save the ABI");
    browser.until_text("1 declaration");
    browser.click("summary", "balanceOf");
    browser.click(".function input", "");
    browser.type_text("0xCae9A72D31695F0D84FD1080CfCc1E6FC71d9883");
    browser.click(".function button", "Read");
    browser.until("document.querySelector('.answer').innerText.startsWith('balance 1,000,000')");
    assert_eq!(browser.evaluate("document.querySelectorAll('main img').length"), 0);
}

/// The wallet's names in the search, a seller's tokens and statement, and a name that the reader gives.
fn assert_names_tokens_and_statements_are_shown(net: &Net, browser: &mut Browser) {
    let search = |browser: &mut Browser, name: &str| {
        browser.click("input[type=search]", "");
        browser.type_text(name);
        browser.press("Enter", 13, "\r");
        browser.until(&format!("document.querySelector('h1')?.innerText === {}", json!(name)));
    };
    let password = net.0.path().join("password");
    std::fs::write(&password, "correct horse").unwrap();
    let bob =
        net.json(&["wallet", "new", "bob", "--password-file", password.to_str().unwrap()])["address"].clone();
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    net.json(&[
        "contract", "deploy", token, "--args", "Gold", "GLD", "1000", "--from", "dev0", "--name", "gold",
    ]);
    let payer = format!("0x601d8060095f395ff35f5f5f5f4773{}5af100", &bob.as_str().unwrap()[2..]);
    net.json(&["contract", "deploy", &payer, "--value", "50", "--name", "payer", "--from", "dev0"]);
    search(browser, "gold");
    search(browser, "bob");
    net.json(&["wallet", "send", "--from", "dev0", "--to", "bob", "--token", "gold", "12"]);
    net.json(&["contract", "send", "payer", "0x00000000", "--from", "dev0"]);
    browser.until("document.querySelector('.tokens')?.innerText === '12 GLD of gold'");
    browser.until_text("payer → bob");
    browser.until_text("+50 SYN");
    browser.until_text("internal transfer (unverified)");

    // A token that changes balances without events, and a stranger's transfer of nothing.
    let send = |token, amount| {
        net.json(&["wallet", "send", "--from", "dev5", "--to", "bob", "--token", token, amount])
    };
    token::deploy(net, "odd", token::KEEPS_A_FEE);
    search(browser, "odd");
    let id = send("odd", "10")["id"].as_str().unwrap().to_owned();
    browser.evaluate(&format!("void (location.hash = '#/tx/{id}')"));
    browser.until_text("9 of 10 arrived");
    let halted = net.synod(&[
        "contract",
        "deploy",
        "0xfe",
        "--from",
        "dev8",
        "--gas-limit",
        "60000",
        "--force",
        "--json",
    ]);
    let halted: Value = serde_json::from_slice(&halted.stdout).unwrap();
    browser.evaluate(&format!("void (location.hash = '#/tx/' + {})", halted["id"]));
    browser.until_text("invalid opcode");
    search(browser, "bob");
    net.json(&[
        "contract",
        "send",
        "odd",
        token::WRAP,
        "--from",
        "bob",
        "--password-file",
        password.to_str().unwrap(),
    ]);
    send("odd", "0");
    browser.until_text("a third party caused this");

    // The token balances are read in one batch, which an overloaded node may not finish within the CLI's timeout.
    let is_busy = |output: &Output| String::from_utf8_lossy(&output.stderr).contains("is busy");
    let history =
        poll(|| Some(net.synod(&["wallet", "history", "bob", "--csv"])).filter(|output| !is_busy(output)))
            .expect("the node is not busy for ever");
    assert!(history.status.success(), "{history:?}");
    let printed = String::from_utf8(history.stdout).unwrap();
    assert!(printed.lines().count() == 7 && printed.contains(",adjustment,"), "{printed}");
    // Only the wallet knows the last column, `run`.
    let printed: String =
        printed.lines().map(|line| line.rsplit_once(',').unwrap().0.to_owned() + "\n").collect();
    assert_eq!(
        browser.evaluate(&format!("import('/page/statement.js').then((page) => page.statement({bob}))")),
        printed
    );

    browser.click("summary", "Name this address");
    browser.click(".naming input", "");
    browser.type_text("dev0");
    browser.click("button", "Save the name");
    browser.until_text("is already the name of 0x");
    browser.fill(".naming input", "=<b>Bob</b>");
    browser.click("button", "Save the name");
    browser.until_text("payer → =<b>Bob</b>");
    search(browser, "gold");
    search(browser, "=<b>Bob</b>");
    assert_eq!(
        browser.evaluate("import('/page/statement.js').then((page) => page.cell('=1;2'))"),
        "\"'=1;2\""
    );
}
