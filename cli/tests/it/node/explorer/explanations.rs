//! `chain tx`, `contract trace` and the explorer explain the same transactions and contracts alike.

use alloy_primitives::keccak256;
use serde_json::{Value, json};
use synod_types::claim::CLAIM_ADDRESS;
use synod_types::ethereum::{Authorization, EthereumKey};
use synod_types::{Address, U256};

use super::fixture::{CHAIN_ID, Fixture, abbreviate_hex};
use crate::support::call_rpc;

#[test]
fn a_failure_names_its_innermost_cause() {
    let mut fixture = Fixture::new();
    let endless = fixture.deploy("again: @again JUMP");
    let [proxy, _] = fixture.deploy_example("Proxy", &[&endless, "dev9"]);
    let hash = fixture.send(json!({ "to": proxy }));
    let printed = fixture.assert_cli_and_explorer_show(
        &hash,
        &["out of gas", "raise the gas limit", "used of a limit of 400"],
    );
    assert!(printed.starts_with("✗ FAILED"), "{printed}");
    assert!(printed.contains(&format!("in {endless} (for {proxy})")), "{printed}");
    let time = fixture.rpc("synod_transaction", json!([hash]))["block_time"].take();
    assert!(printed.contains(&synod_wallet::text::date::exact(serde_json::from_value(time).unwrap())));
    let trace = fixture.stdout(&["contract", "trace", &hash]);
    assert!(trace.contains(&format!("delegate call {endless}")), "{trace}");
    if let Some(browser) = &mut fixture.browser {
        assert_eq!(browser.evaluate("document.querySelector('.state').innerText"), "✗ failed");
        assert_eq!(browser.evaluate("document.querySelectorAll('.state.sure').length"), 0);
        browser.until("document.querySelector('main time')");
        browser.until_text(&format!("delegate call {}", abbreviate_hex(&endless)));
        assert_eq!(
            browser.evaluate("document.querySelector('.calls').innerText.trim().endsWith('reverted')"),
            true
        );
    }

    // This caller replaces the inner failure with a custom error of its own.
    let wrapper = fixture.deploy(&format!(
        "0 0 0 0 0 {proxy} GAS CALL  0xdeadbeef 224 SHL 0 MSTORE  7 68 MSTORE  100 0 REVERT"
    ));
    let hash = fixture.send(json!({ "to": wrapper }));
    fixture.assert_cli_and_explorer_show(&hash, &["0xdeadbeef", &format!("{:064x}", 7), "out of gas"]);

    let limiter = fixture.deploy(&format!("0 0 0 0 0 {proxy} 50000 CALL  0 0 REVERT"));
    let hash = fixture.send(json!({ "to": limiter }));
    fixture.assert_cli_and_explorer_show(&hash, &["out of gas: a calling contract limited the gas"]);

    let catcher =
        fixture.deploy(&format!("0 0 0 0 0 {endless} 999 CALL  0 0 0 0 0 CALLER 0 CALL  0 0 REVERT"));
    let hash = fixture.send(json!({ "to": catcher }));
    assert!(!fixture.assert_cli_and_explorer_show(&hash, &["no reason"]).contains("out of gas"));
}

#[test]
fn token_events_are_summarised() {
    let mut fixture = Fixture::new();
    let [token, creation] = fixture.deploy_example("Token", &["Gold", "GLD", "900"]);
    let printed = fixture.assert_cli_and_explorer_show(&creation, &["900 GLD", "minted to"]);
    assert!(printed.starts_with("✓ succeeded"), "{printed}");
    let maximum = U256::MAX.to_string();
    let calls: [(&[&str], &str); 3] = [
        (&["burn", "1.5e18"], "burnt from"),
        (&["approve", "dev1", &maximum], "unlimited"),
        (&["approve", "dev1", "3e18"], "3 GLD"),
    ];
    for (call, text) in calls {
        let sent = fixture.net.json(&[&["contract", "send", "token"], call, &["--from", "dev0"]].concat());
        fixture.assert_cli_and_explorer_show(sent["id"].as_str().unwrap(), &[text]);
    }

    let topic = keccak256("Transfer(address,address,uint256)");
    let recipient = Address::repeat_byte(0xab).to_checksum(None);
    let airdrop = fixture
        .deploy(&format!("27 again: {recipient} CALLER {topic} 32 0 LOG3  1 SWAP1 SUB DUP1 @again JUMPI"));
    let hash = fixture.send(json!({ "to": airdrop }));
    fixture
        .assert_cli_and_explorer_show(&hash, &["and 7 more transfers", &format!("to {}", &recipient[..6])]);
    fixture.assert_contract_tab_shows(&airdrop, "Events", &["Show older"]);
    if let Some(browser) = &mut fixture.browser {
        browser.click("button", "Show older");
        browser.until(&format!("document.querySelectorAll('.events a[href$=\"{hash}\"]').length === 27"));
    }

    let texts = ["“Gold” (claimed by the token)", "898.5 GLD", "1.5 GLD of token burnt from dev0"];
    fixture.assert_explorer_shows("account", &token, &texts);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("[role=tab]", "Functions");
    browser.click("summary", "totalSupply");
    browser.click(".function[open] button", "Read");
    browser.until_text("(898.5 GLD)");
    fixture.net.json(&["contract", "send", "token", "burn", "2e18", "--from", "dev0"]);
    browser.click("[role=tab]", "Transfers");
    browser.until_text("2 GLD of token burnt");
    browser.until_text("896.5 GLD");
}

#[test]
fn a_transfer_that_repeats_a_payment_name_is_shown_with_its_reason() {
    let mut fixture = Fixture::new();
    let claim = json!([{ "address": CLAIM_ADDRESS, "storageKeys": [keccak256("invoice-17")] }]);
    let payment = json!({ "to": Address::repeat_byte(0x77), "value": "0x1", "accessList": claim });
    fixture.send(payment.clone());
    let repeated = fixture.send(payment);
    let printed =
        fixture.assert_cli_and_explorer_show(&repeated, &["name_used: the sender has already paid"]);
    assert!(printed.starts_with("✗ FAILED"), "{printed}");
}

#[test]
fn a_dry_run_names_an_inner_halt_but_eth_call_reports_a_revert() {
    let fixture = Fixture::new();
    // The init code, 0x6170005ff3, returns 28 KiB of code.
    let factory = fixture.deploy("0x6170005ff3 216 SHL 0 MSTORE  5 0 0 CREATE  0 0 REVERT");
    let error = fixture.net.error(&["contract", "send", &factory, "make()", "--from", "dev0"]).to_string();
    assert!(error.contains("code_bytes"), "{error}");
    let response = format!("{:?}", call_rpc(&fixture.net.rpc(0), "eth_call", json!([{ "to": factory }])));
    assert!(response.contains("execution reverted"), "{response}");
}

#[test]
fn a_contract_that_lacks_funds_is_named_instead_of_its_payee() {
    let mut fixture = Fixture::new();
    let payer = fixture.deploy("0 0 0 0 1 CALLER 0 CALL  0 0 REVERT");
    let hash = fixture.send(json!({ "to": payer }));
    let printed = fixture.stdout(&["chain", "tx", &hash]);
    assert!(printed.contains(&format!(" in {payer}")), "{printed}");
    fixture.assert_explorer_shows("tx", &hash, &["insufficient balance", &abbreviate_hex(&payer)]);
}

#[test]
fn an_unknown_inner_error_is_shown_with_all_its_data() {
    let mut fixture = Fixture::new();
    let inner = fixture.deploy("0xdeadbeef 224 SHL 0 MSTORE  7 68 MSTORE  100 0 REVERT");
    let wrapper = fixture.deploy(&format!("0 0 0 0 0 {inner} GAS CALL  4 0 REVERT"));
    let hash = fixture.send(json!({ "to": wrapper }));
    fixture.assert_cli_and_explorer_show(&hash, &["0xdeadbeef", &format!("{:064x}", 7)]);
}

#[test]
fn approvals_of_nfts_are_summarised() {
    let mut fixture = Fixture::new();
    let single = keccak256("Approval(address,address,uint256)");
    let for_all = keccak256("ApprovalForAll(address,address,bool)");
    // The first and third events withdraw an approval.
    let collection = fixture.deploy(&format!(
        "6 0 CALLER {single} 0 0 LOG4  7 0xbeef CALLER {single} 0 0 LOG4  \
         0xbeef CALLER {for_all} 32 0 LOG3  1 0 MSTORE  0xbeef CALLER {for_all} 32 0 LOG3"
    ));
    let hash = fixture.send(json!({ "to": collection }));
    let printed = fixture.assert_cli_and_explorer_show(&hash, &["NFT #7", "unlimited"]);
    assert_eq!(printed.matches("  approval ").count(), 2, "{printed}");
}

#[test]
fn an_amount_without_decimals_is_not_shown_as_whole_tokens() {
    let mut fixture = Fixture::new();
    let topic = keccak256("Transfer(address,address,uint256)");
    let token = fixture.deploy(&format!("500 0 MSTORE  CALLER 0 {topic} 32 0 LOG3"));
    let hash = fixture.send(json!({ "to": token }));
    fixture.assert_cli_and_explorer_show(&hash, &["500 of the smallest unit"]);
}

#[test]
fn authorisations_are_listed_and_a_delegated_account_is_not_a_contract() {
    let mut fixture = Fixture::new();
    let delegate = fixture.deploy("STOP");
    let key = EthereumKey::from_bytes(&[8; 32]).unwrap();
    let account = key.address().to_checksum(None);
    let valid = Authorization::signed(CHAIN_ID, delegate.parse().unwrap(), 0, &key);
    let wrong_nonce = Authorization::signed(0, Address::ZERO, 9, &key);
    let unsigned = Authorization { r: U256::ZERO, ..valid };
    let hash = fixture.send(json!({ "to": account, "authorizationList": [valid, wrong_nonce, unsigned] }));

    let listed = fixture.rpc("synod_authorizations", json!([hash]));
    assert_eq!(listed[0]["authority"], account);
    assert_eq!([0, 1, 2].map(|index| listed[index]["in_effect"].clone()), [true, false, false]);
    let shown = fixture.net.json(&["chain", "tx", &hash]);
    assert_eq!(shown["authorizations"], listed);
    assert_eq!(shown["delegate"], delegate);
    let delegates = format!("delegates to {}", &delegate[..6]);
    fixture.assert_cli_and_explorer_show(
        &hash,
        &[&delegates, "nonce 9, any chain", "not in effect", "an invalid signature"],
    );
    fixture.assert_explorer_shows("account", &account, &["Account", "delegated (EIP-7702)", &delegate]);
}

#[test]
fn a_proxy_shows_its_origin_and_uses_the_abi_of_its_implementation() {
    let mut fixture = Fixture::new();
    let implementation = fixture.deploy("42 0 MSTORE 32 0 RETURN");
    let [proxy, creation] = fixture.deploy_example("Proxy", &[&implementation, "dev9"]);
    fixture.assert_explorer_shows("account", &implementation, &["Contract", "hardhat0 in transaction"]);
    let Some(browser) = &mut fixture.browser else { return };
    assert_eq!(browser.evaluate("document.querySelectorAll('main details[open]').length"), 0);
    browser.click("[role=tab]", "Functions");
    browser.click("summary", "Add an ABI");
    browser.click("textarea", "");
    browser.type_text("function answer() view returns (uint256 result)");
    browser.click("button", "Save the ABI");
    browser.until_text("answer()");

    let origin = format!("dev0 in transaction {}", abbreviate_hex(&creation));
    fixture.assert_contract_tab_shows(&proxy, "Functions", &[&origin, &implementation]);
    let browser = fixture.browser.as_mut().unwrap();
    browser.click("summary", "answer");
    browser.click(".function button", "Read");
    browser.until_text("result 42");
}

#[test]
fn the_search_accepts_every_spelling_of_a_block() {
    let mut fixture = Fixture::new();
    fixture.deploy("STOP");
    let hash = fixture.rpc("synod_block", json!([1]))["hash"].take();
    let ethereum_hash = fixture.rpc("eth_getBlockByNumber", json!(["0x1", false]))["hash"].take();
    fixture.assert_explorer_shows(
        "block",
        ethereum_hash.as_str().unwrap(),
        &["Block 1", hash.as_str().unwrap()],
    );
    let Some(browser) = &mut fixture.browser else { return };
    let mut find = |text: &Value| {
        browser.evaluate(&format!("import('/page/search.js').then(({{ find }}) => find({text}))"))
    };
    for text in ["45", "#45", "0x2d", " 0X2D "] {
        assert_eq!(find(&json!(text)), "#/block/45");
    }
    for text in ["1,234,567", "1.234.567", "1 234 567"] {
        assert_eq!(find(&json!(text)), "#/block/1234567");
    }
    for text in [&hash, &ethereum_hash] {
        assert_eq!(find(text), format!("#/block/{}", hash.as_str().unwrap()));
    }
    for text in ["12.5", "12,5", "0.125", "1 2", "1,234.567"] {
        let search = format!("import('/page/search.js').then(({{ find }}) => find('{text}')).catch(String)");
        let result = browser.evaluate(&search);
        assert!(result.as_str().unwrap().contains("is not a block height"), "{text}: {result}");
    }
}

#[test]
fn the_search_does_not_read_the_start_of_a_hash_as_a_height() {
    let Fixture { browser: Some(mut browser), net: _net } = Fixture::new() else { return };
    let mut find = |text: &str| {
        browser.evaluate(&format!(
            "import('/page/search.js').then(({{ find }}) => find('{text}')).catch(String)"
        ))
    };
    for text in ["0x1a2b", "0x1a2b3c4d", "0x0000", "12345678", "1a2b3c4d", "0x1a2b…3c4d"] {
        let result = find(text);
        assert!(result.as_str().unwrap().contains("enter all 64 digits of a hash"), "{text}: {result}");
    }
    assert_eq!(find("#0x1a2b"), "#/block/6699");
}

#[test]
fn a_balance_of_nfts_is_a_number_of_tokens() {
    let mut fixture = Fixture::new();
    // `supportsInterface` returns true, `balanceOf` returns 2, and all other functions revert.
    let collection = fixture.deploy(
        "0 CALLDATALOAD 224 SHR  DUP1 0x01ffc9a7 EQ @supports JUMPI  0x70a08231 EQ @balance JUMPI  0 0 REVERT \
         supports: 1 0 MSTORE 32 0 RETURN  balance: 2 0 MSTORE 32 0 RETURN",
    );
    fixture.assert_explorer_shows("account", &collection, &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("summary", "Name this address");
    browser.fill(".naming input", "art");
    browser.click("button", "Save the name");
    browser.until("document.querySelector('h1')?.innerText === 'art'");

    browser.evaluate(&format!("void (location.hash = '#/account/0x{}')", "12".repeat(20)));
    assert_eq!(browser.until("document.querySelector('.tokens')?.innerText"), "2 tokens of art");
}
