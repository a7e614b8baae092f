//! The terminal and the explorer recognise contracts by their code. `testnet/clients/projects.sh` repeats this with
//! real builds of Foundry and Hardhat.

use alloy_json_abi::JsonAbi;
use alloy_primitives::keccak256;
use serde_json::{Value, json};
use synod_types::test_accounts::WELL_KNOWN;
use synod_vm::bench::assembler::assemble;

use super::fixture::{Fixture, store_selector_assembly};
use crate::support::Home;

/// A contract that always reverts with `Closed(7)`, and has an immutable in its bytes 1 to 32.
fn vault_source(immutable: &str) -> String {
    format!(
        "0x{} POP  {}  7 4 MSTORE  36 0 REVERT",
        immutable.repeat(32),
        store_selector_assembly("Closed(uint256)")
    )
}

/// Writes the vault as a Foundry artifact with one function, and imports the project.
fn import(fixture: &Fixture, name: &str, function: &str, flags: &[&str]) -> Value {
    let project = fixture.net.0.path().join("project");
    let folder = project.join("out/Vault.sol");
    std::fs::create_dir_all(&folder).unwrap();
    let artifact = json!({
        "abi": JsonAbi::parse([&format!("function {function}()"), "error Closed(uint256 until)"]).unwrap(),
        "deployedBytecode": {
            "object": assemble(&vault_source("ff")),
            "immutableReferences": { "3": [{ "start": 1, "length": 32 }] },
        },
        "metadata": { "sources": { "src/Vault.sol": {} } },
    });
    std::fs::write(folder.join(format!("{name}.json")), artifact.to_string()).unwrap();
    fixture.net.json(&[&["contract", "import", project.to_str().unwrap()], flags].concat())
}

fn call_open(fixture: &Fixture, contract: &str) -> String {
    fixture.send(json!({ "to": contract, "data": &keccak256("open()").to_string()[..10] }))
}

#[test]
fn an_imported_contract_is_recognised_directly_and_behind_proxies() {
    let mut fixture = Fixture::new();
    let vault = fixture.deploy(&vault_source("11"));
    let [proxy, _] = fixture.deploy_example("Proxy", &[&vault, "dev9"]);
    let init_code =
        format!("0x602d8060095f395ff3363d3d373d3d3d363d73{}5af43d82803e903d91602b57fd5bf3", &vault[2..]);
    let creation = fixture.send(json!({ "data": init_code }));
    let clone =
        fixture.net.json(&["chain", "tx", &creation])["receipt"]["created"].as_str().unwrap().to_owned();
    assert_eq!(import(&fixture, "Vault", "open", &[])["added"], json!(["Vault"]));
    assert_eq!(import(&fixture, "Vault", "open", &[])["added"], json!([]));

    for (address, label) in [(&vault, "[Vault]"), (&proxy, "[proxy of Vault]"), (&clone, "[clone of Vault]")]
    {
        let hash = call_open(&fixture, address);
        fixture.assert_cli_and_explorer_show(&hash, &[address, label, "open()", "Closed(until"]);
        fixture.assert_contract_tab_shows(address, "Functions", &["Code matches", "open()"]);
        fixture.net.assert_fails_with(&["contract", "call", address, "open"], "Closed(until: 7)");
    }
    // A failed constructor leaves no code to recognise.
    let hash = fixture.send(json!({ "data": assemble(&vault_source("11")) }));
    fixture.assert_cli_and_explorer_show(&hash, &["Closed(until"]);

    assert_eq!(fixture.net.error(&["contract", "call", "Vault", "open"])["code"], "unknown_contract");
    assert!(!fixture.rpc("synod_contract", json!([vault])).to_string().contains(".sol"));
}

#[test]
fn a_proxys_events_are_decoded_with_the_implementation_that_emitted_them() {
    let mut fixture = Fixture::new();
    let [first, second] = [(1, "price"), (2, "count")].map(|(version, field)| {
        let source = format!("{version} 0 MSTORE  {} 32 0 LOG1", keccak256("Opened(uint256)"));
        let event = format!("event Opened(uint256 {field})");
        fixture.import_and_deploy(&format!("V{version}"), &["function open()", &event], &source)
    });
    let admin = WELL_KNOWN[0].to_string();
    let [proxy, _] = fixture.deploy_example("Proxy", &[&first, &admin]);
    let open = ["contract", "send", &proxy, "open", "--from", "dev0"];
    fixture.net.json(&open);
    // A call from the admin upgrades the proxy.
    fixture.send(json!({ "to": proxy, "data": format!("0x{:0>64}", &second[2..]) }));
    fixture.net.json(&open);

    let printed = fixture.stdout(&["contract", "events", &proxy]);
    for event in ["Opened(price: 1)", "Opened(count: 2)"] {
        assert!(printed.contains(event), "{event}: {printed}");
    }
    fixture.assert_contract_tab_shows(&proxy, "Events", &["Opened(price 1)", "Opened(count 2)"]);
}

#[test]
fn an_ambiguous_abi_match_is_flagged_and_not_used_to_encode_calls() {
    let mut fixture = Fixture::new();
    let vault = fixture.deploy(&vault_source("11"));
    import(&fixture, "Vault", "open", &[]);
    import(&fixture, "<i>\u{202e}", "close", &[]);
    let hash = call_open(&fixture, &vault);
    fixture.assert_cli_and_explorer_show(&hash, &["[ambiguous: <i>\\u{202e} or Vault]"]);
    fixture.net.assert_fails_with(&["contract", "call", &vault, "open"], "ambiguous");
}

#[test]
fn abis_from_a_nodes_catalogue_are_labelled_and_not_used_to_encode_calls() {
    let fixture = Fixture::new();
    let vault = fixture.deploy(&vault_source("11"));
    let hash = call_open(&fixture, &vault);
    let folder = fixture.net.folder(0);
    import(&fixture, "Vault", "open", &["--output", folder.join("team.json").to_str().unwrap()]);
    let config = std::fs::read_to_string(folder.join("node.toml")).unwrap();
    std::fs::write(folder.join("node.toml"), config.replace("[rpc]", "[rpc]\ncatalogue = \"team.json\""))
        .unwrap();
    fixture.net.json(&["testnet", "stop", "0"]);
    fixture.net.json(&["testnet", "start", "0"]);

    let colleague = Home::new();
    let run = |command: &[&str]| colleague.run(&[command, &["--rpc", &fixture.net.rpc(0)]].concat());
    for command in [["chain", "tx", &hash], ["contract", "trace", &hash]] {
        let printed = run(&command).stdout;
        for text in ["[node's catalogue: Vault]", "open() [node's ABI]", "Closed(until: 7) [node's ABI]"] {
            assert!(printed.contains(text), "{text}: {printed}");
        }
    }
    assert_eq!(run(&["chain", "tx", &hash, "--json"]).json()["failure"]["abi_from_node"], true);
    assert_eq!(
        run(&["contract", "send", &vault, "open", "--from", "dev0", "--json"]).error_code(2),
        "no_interface"
    );
}

#[test]
fn a_standard_token_error_needs_no_abi() {
    let mut fixture = Fixture::new();
    let token = fixture
        .deploy(&format!("{}  36 0 REVERT", store_selector_assembly("ERC1155InvalidReceiver(address)")));
    let hash = call_open(&fixture, &token);
    fixture.assert_cli_and_explorer_show(&hash, &["ERC1155InvalidReceiver(receiver"]);
}

#[test]
fn an_abi_in_the_browser_names_only_the_code_for_which_it_was_confirmed() {
    let mut fixture = Fixture::new();
    let contract = fixture.deploy("STOP");
    let hash = call_open(&fixture, &contract);
    // An older release stored no code hash.
    for code_hash in [Value::Null, json!(keccak256("other code"))] {
        let entries = json!([{ "kind": "function", "name": "open", "inputs": [], "outputs": [] }]);
        let stored = json!({ contract.to_lowercase(): { "name": "Treasury", "entries": entries, "codeHash": code_hash } });
        let Some(browser) = &mut fixture.browser else { return };
        browser.evaluate(&format!("localStorage.setItem('synod.interfaces', JSON.stringify({stored}))"));
        fixture.assert_explorer_shows("tx", &hash, &["open()"]);
        fixture.assert_contract_tab_shows(&contract, "Functions", &["Confirm the ABI"]);
        let browser = fixture.browser.as_mut().unwrap();
        assert_eq!(browser.evaluate("document.querySelector('h1').innerText"), "Contract");
        assert_eq!(browser.evaluate("document.querySelectorAll('.function').length"), 0);
        browser.click("button", "Confirm the ABI");
        browser.until(
            "document.querySelector('h1')?.innerText === 'Treasury' && !!document.querySelector('.function')",
        );
    }
}

#[test]
fn an_import_never_replaces_a_file_that_is_not_a_catalogue() {
    let home = Home::new();
    let build = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out");
    std::fs::write(home.folder().join("node.toml"), "[rpc]").unwrap();
    let import = home.run(&["contract", "import", build, "--output", "node.toml", "--replace", "--json"]);
    assert_eq!(import.error_code(1), "catalogue_damaged");
    assert_eq!(std::fs::read_to_string(home.folder().join("node.toml")).unwrap(), "[rpc]");
}
