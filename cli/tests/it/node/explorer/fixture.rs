//! A test network whose transactions are viewed in the terminal and in the explorer.

use alloy_json_abi::JsonAbi;
use serde_json::{Value, json};
use synod_types::test_accounts::WELL_KNOWN;
use synod_vm::bench::assembler::assemble;

use crate::support::browser::Browser;
use crate::support::call_rpc;
use crate::support::net::Net;

pub(super) const CHAIN_ID: u64 = 31_337;

/// A network of one node, and its explorer if Chromium is installed.
pub(super) struct Fixture {
    pub(super) browser: Option<Browser>,
    pub(super) net: Net,
}

impl Fixture {
    pub(super) fn new() -> Self {
        Self::with_flags(&[])
    }

    /// Starts the network with more flags of `testnet up`.
    pub(super) fn with_flags(flags: &[&str]) -> Self {
        let chain_id = CHAIN_ID.to_string();
        let basics = ["--ordering", "paxos", "--nodes", "1", "--no-sync", "--chain-id", &chain_id];
        let (net, _) = Net::up(&[&basics[..], flags].concat());
        Self { browser: Browser::open(&super::web_address(&net, 0)), net }
    }

    pub(super) fn rpc(&self, method: &str, parameters: Value) -> Value {
        call_rpc(&self.net.rpc(0), method, parameters).unwrap()
    }

    /// Sends a transaction without a dry run, and returns its hash once it has a receipt.
    pub(super) fn send(&self, mut request: Value) -> String {
        request["from"] = json!(WELL_KNOWN[0]);
        request["gas"] = json!(format!("{:#x}", 400_000));
        let hash = self.rpc("eth_sendTransaction", json!([request]));
        self.net.until("the receipt", || !self.rpc("eth_getTransactionReceipt", json!([hash])).is_null());
        hash.as_str().unwrap().to_owned()
    }

    pub(super) fn deploy(&self, source: &str) -> String {
        let code = assemble(source);
        let constructor = assemble(&format!("{} DUP1 9 0 CODECOPY 0 RETURN", code.len()));
        let hash = self.send(json!({ "data": format!("{constructor}{}", &code.to_string()[2..]) }));
        self.rpc("synod_transaction", json!([hash]))["receipt"]["created"].as_str().unwrap().to_owned()
    }

    /// Deploys an example contract under its lowercase name. Returns its address and the creation's hash.
    pub(super) fn deploy_example(&self, name: &str, arguments: &[&str]) -> [String; 2] {
        let artifact = format!("{}/../vm/contracts/out/{name}.json", env!("CARGO_MANIFEST_DIR"));
        let command = ["contract", "deploy", &artifact, "--from", "dev0", "--args"];
        let deployed = self.net.json(&[&command[..], arguments].concat());
        ["contract", "id"].map(|field| deployed[field].as_str().unwrap().to_owned())
    }

    /// Imports a contract with this assembly and ABI into the catalogue, and deploys it.
    pub(super) fn import_and_deploy(&self, name: &str, declarations: &[&str], source: &str) -> String {
        let artifact = json!({
            "abi": JsonAbi::parse(declarations.iter().copied()).unwrap(),
            "deployedBytecode": { "object": assemble(source) },
        });
        let file = self.net.0.path().join(format!("{name}.json"));
        std::fs::write(&file, artifact.to_string()).unwrap();
        self.net.json(&["contract", "import", file.to_str().unwrap()]);
        self.deploy(source)
    }

    pub(super) fn stdout(&self, command: &[&str]) -> String {
        String::from_utf8(self.net.synod(command).stdout).unwrap()
    }

    /// Asserts that `chain tx` and the explorer both show each text, and returns the CLI's output.
    #[track_caller]
    pub(super) fn assert_cli_and_explorer_show(&mut self, hash: &str, texts: &[&str]) -> String {
        let printed = self.stdout(&["chain", "tx", hash]);
        for text in texts {
            assert!(printed.contains(text), "{text}: {printed}");
        }
        self.assert_explorer_shows("tx", hash, texts);
        printed
    }

    /// Opens a tab of a contract's page, and waits for each text.
    #[track_caller]
    pub(super) fn assert_contract_tab_shows(&mut self, address: &str, tab: &str, texts: &[&str]) {
        self.assert_explorer_shows("account", address, &[]);
        let Some(browser) = &mut self.browser else { return };
        browser.click("[role=tab]", tab);
        for text in texts {
            browser.until_text(text);
        }
    }

    #[track_caller]
    pub(super) fn assert_explorer_shows(&mut self, view: &str, subject: &str, texts: &[&str]) {
        let Some(browser) = &mut self.browser else { return };
        browser.evaluate(&format!(
            "document.querySelector('main').replaceChildren(); location.hash = '#/{view}/{subject}'"
        ));
        browser.until_text(subject);
        for text in texts {
            browser.until_text(text);
        }
        assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
    }
}

/// An address or hash as the explorer abbreviates it.
pub(super) fn abbreviate_hex(hex: &str) -> String {
    format!("{}…{}", &hex[..6], &hex[hex.len() - 4..])
}

/// The assembly that stores the selector of `signature` at the start of the memory.
pub(super) fn store_selector_assembly(signature: &str) -> String {
    format!("{:.10} 224 SHL 0 MSTORE", alloy_primitives::keccak256(signature).to_string())
}
