//! The explorer decodes values as the terminal does, with the code that a call really met.

use alloy_primitives::keccak256;
use serde_json::{Value, json};
use synod_types::test_accounts::WELL_KNOWN;

use super::fixture::{Fixture, abbreviate_hex, store_selector_assembly};

fn call_data(signature: &str, words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|word| format!("{word:0>64}")).collect();
    format!("{}{}", &keccak256(signature).to_string()[..10], words.concat())
}

#[test]
fn the_explorer_decodes_the_shared_test_vectors() {
    let mut fixture = Fixture::new();
    let Some(browser) = &mut fixture.browser else { return };
    let script = include_str!("vectors.js").trim_end().trim_end_matches(';');
    let text = include_str!("../../../../../node/api/src/catalogue/vectors.json");
    let results = browser.evaluate(&format!("({script})({text})"));
    let file: Value = serde_json::from_str(text).unwrap();
    let vectors = file["vectors"].as_array().unwrap();
    assert_eq!(results.as_array().unwrap().len(), vectors.len());
    for (index, vector) in vectors.iter().enumerate() {
        assert_eq!(results[index], vector["decoded"], "{}", vector["about"]);
    }
}

#[test]
fn decoded_arguments_are_shown_in_a_table_with_markup_escaped() {
    let mut fixture = Fixture::new();
    let contract = fixture.deploy("STOP");
    fixture.assert_contract_tab_shows(&contract, "Functions", &[]);
    let Some(browser) = &mut fixture.browser else { return };
    browser.click("summary", "Add an ABI");
    browser.click("textarea", "");
    browser.type_text("function post((uint24 fee, string note) order, bytes extra)");
    browser.click("button", "Save the ABI");
    browser.until_text("1 declaration");

    // The note is "<i>" and an escape character. The 64 extra bytes are zero.
    let note = format!("{:0<64}", "3c693e1b");
    let data =
        call_data("post((uint24,string),bytes)", &["40", "c0", "bb8", "40", "4", &note, "40", "0", "0"]);
    let hash = fixture.send(json!({ "to": contract, "data": data }));
    fixture.assert_explorer_shows("tx", &hash, &["extra 0x0000000000000000… (64 bytes)"]);
    let browser = fixture.browser.as_mut().unwrap();
    let cells = browser.evaluate(
        "[...document.querySelectorAll('.values tr')].map((row) => [...row.cells].map((cell) => cell.textContent))",
    );
    let extra = format!("0x{}", "00".repeat(64));
    let expected = json!([
        ["Name", "Type", "Value"],
        ["order", "tuple", ""],
        ["fee", "uint24", "3,000"],
        ["note", "string", "“<i>\\u{1b}”"],
        ["extra", "bytes", extra],
    ]);
    assert_eq!(cells, expected);
    browser.click("summary", "Show the call tree");
    browser.until_text("post(order (…), extra 0x00000000…)");
    browser.set_viewport_width(380);
    assert_eq!(browser.evaluate("document.documentElement.scrollWidth"), 380);
}

#[test]
fn a_call_before_an_upgrade_in_its_block_keeps_the_earlier_implementation() {
    let mut fixture = Fixture::new();
    let [first, second] = [(1, "price"), (2, "count")].map(|(version, field)| {
        let source = format!("{version} 0 MSTORE  {} 32 0 LOG1", keccak256("Opened(uint256)"));
        let function = format!("function open(uint256 {field})");
        let event = format!("event Opened(uint256 {field})");
        fixture.import_and_deploy(&format!("V{version}"), &[&function, &event], &source)
    });
    // The admin upgrades the proxy whose address it receives.
    let admin = fixture.deploy(&format!("{second} 0 MSTORE  0 0 32 0 0 0 CALLDATALOAD GAS CALL"));
    // The CLI would give the proxy a name, which the explorer shows instead of a label.
    let artifact: Value =
        serde_json::from_str(include_str!("../../../../../vm/contracts/out/Proxy.json")).unwrap();
    let init_code = artifact["bytecode"]["object"].as_str().unwrap();
    let data = format!("{init_code}{:0>64}{:0>64}", &first[2..], &admin[2..]);
    let creation = fixture.send(json!({ "data": data }));
    let created = fixture.rpc("synod_transaction", json!([creation]))["receipt"]["created"].take();
    let proxy = created.as_str().unwrap().to_owned();

    // The upgrade waits for the call's nonce, so that both enter one block.
    let nonce = fixture.rpc("eth_getTransactionCount", json!([WELL_KNOWN[0], "latest"]));
    let nonce = u64::from_str_radix(&nonce.as_str().unwrap()[2..], 16).unwrap();
    let request = json!({
        "from": WELL_KNOWN[0],
        "to": admin,
        "data": format!("0x{:0>64}", &proxy[2..]),
        "gas": "0x40000",
        "nonce": format!("{:#x}", nonce + 1),
    });
    let upgrade = fixture.rpc("eth_sendTransaction", json!([request]));
    let data = call_data("open(uint256)", &["5"]);
    let call = fixture.send(json!({ "to": proxy, "data": data, "nonce": format!("{nonce:#x}") }));
    let height = fixture.rpc("synod_transaction", json!([call]))["height"].take();
    assert_eq!(fixture.rpc("synod_transaction", json!([upgrade]))["height"], height);

    let labelled = format!("{} [proxy of V1]", abbreviate_hex(&proxy));
    fixture.assert_explorer_shows("tx", &call, &["open(price 5)", &format!("{labelled}: Opened(price 1)")]);
    if let Some(browser) = &mut fixture.browser {
        browser.click("summary", "Show the call tree");
        browser.until_text("event Opened(price 1)");
        assert_eq!(browser.evaluate("document.querySelector('main').innerText.includes('V2')"), false);
    }
    fixture.assert_explorer_shows("block", &height.to_string(), &[&labelled]);
    fixture.assert_contract_tab_shows(&proxy, "Events", &["proxy of V2", "Opened(price 1)"]);
}

#[test]
fn the_input_of_a_precompile_is_not_a_function_call() {
    let mut fixture = Fixture::new();
    let caller =
        fixture.deploy(&format!("{}  0 0 4 0 4 GAS STATICCALL", store_selector_assembly("decimals()")));
    let identity = format!("0x{:040x}", 4);
    for request in [json!({ "to": caller }), json!({ "to": identity, "data": call_data("decimals()", &[]) })]
    {
        let hash = fixture.send(request);
        fixture.assert_explorer_shows("tx", &hash, &[]);
        let Some(browser) = &mut fixture.browser else { return };
        browser.click("summary", "Show the call tree");
        browser.until_text("[precompile identity] 0x313ce567 returns 0x313ce567");
        assert_eq!(
            browser.evaluate("/decimals|add the ABI/.test(document.querySelector('main').innerText)"),
            false
        );
    }
}

#[test]
fn an_unrecognised_proxy_gets_a_hint_and_its_calls_are_decoded() {
    let mut fixture = Fixture::new();
    let facet = fixture.import_and_deploy("Facet", &["function cut(address facet)"], "1 POP");
    // The call's argument selects the code, so neither the code nor the storage names an implementation.
    let diamond =
        fixture.deploy("CALLDATASIZE 0 0 CALLDATACOPY  0 0 CALLDATASIZE 0 4 CALLDATALOAD GAS DELEGATECALL");
    let hash = fixture.send(json!({ "to": diamond, "data": call_data("cut(address)", &[&facet[2..]]) }));
    fixture.assert_explorer_shows("tx", &hash, &["[proxy of Facet]", "cut(facet"]);
    fixture.assert_contract_tab_shows(&diamond, "Functions", &["If it is a proxy or a diamond, add the ABI"]);

    // An implementation that the catalogue knows needs no hint, although it makes delegate calls.
    let safe =
        fixture.import_and_deploy("Safe", &["function run()"], "0 0 0 0 0 CALLDATALOAD GAS DELEGATECALL");
    let [proxy, _] = fixture.deploy_example("Proxy", &[&safe, "dev9"]);
    fixture.assert_contract_tab_shows(&proxy, "Functions", &["run()"]);
    let Some(browser) = &mut fixture.browser else { return };
    assert_eq!(browser.evaluate("document.querySelector('main').innerText.includes('diamond')"), false);
}
