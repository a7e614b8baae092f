//! Deploys and imports small contracts that are written in assembly.

use alloy_json_abi::JsonAbi;
use alloy_primitives::keccak256;
use serde_json::{Value, json};
use synod_api::types::CONSOLE_ADDRESS;
use synod_types::test_accounts::WELL_KNOWN;
use synod_vm::bench::assembler::assemble;

use super::net::Net;
use super::{Ran, call_rpc, ran};

/// The arguments of `testnet up` for the smallest network.
pub const ONE_NODE: [&str; 5] = ["--ordering", "paxos", "--nodes", "1", "--no-sync"];

impl Net {
    /// Runs a command whose arguments have no spaces.
    pub fn run(&self, line: &str) -> Ran {
        ran(self.synod(&line.split(' ').collect::<Vec<_>>()))
    }

    /// Sends a transaction from the first Ethereum account without a simulation, and returns its id.
    pub fn submit(&self, mut request: Value) -> String {
        request["from"] = json!(WELL_KNOWN[0]);
        request["gas"] = json!(format!("{:#x}", 400_000));
        call_rpc(&self.rpc(0), "eth_sendTransaction", json!([request])).unwrap().as_str().unwrap().to_owned()
    }

    /// Submits a transaction, and waits for its receipt.
    pub fn transact(&self, request: Value) -> String {
        let id = self.submit(request);
        self.until("the receipt", || !self.receipt(&id).is_null());
        id
    }

    pub fn receipt(&self, id: &str) -> Value {
        call_rpc(&self.rpc(0), "synod_transaction", json!([id])).unwrap()["receipt"].take()
    }

    /// Deploys a contract, and returns its address.
    pub fn deploy(&self, source: &str) -> String {
        self.receipt(&self.transact(creation_request(source)))["created"].as_str().unwrap().to_owned()
    }

    /// Imports an artifact. Without `source`, it is the artifact of an interface.
    pub fn import(&self, name: &str, declarations: &[&str], source: &str) {
        let abi = JsonAbi::parse(declarations.iter().copied()).unwrap();
        let file = self.0.path().join(format!("{name}.json"));
        std::fs::write(&file, json!({ "abi": abi, "deployedBytecode": assemble(source) }).to_string())
            .unwrap();
        self.json(&["contract", "import", file.to_str().unwrap()]);
    }
}

/// The transaction that deploys `source`.
pub fn creation_request(source: &str) -> Value {
    let code = assemble(source);
    let constructor = assemble(&format!("{} DUP1 9 0 CODECOPY 0 RETURN", code.len()));
    json!({ "data": format!("{constructor}{}", &code.to_string()[2..]) })
}

pub fn selector(signature: &str) -> String {
    keccak256(signature).to_string()[..10].to_owned()
}

/// The assembly of `console.log(number)`.
pub fn console_log_assembly(number: u64) -> String {
    let selector = selector("log(uint256)");
    format!("{selector} 224 SHL 0 MSTORE  {number} 4 MSTORE  0 0 36 0 {CONSOLE_ADDRESS} GAS STATICCALL POP")
}

/// The assembly that emits an event without arguments.
pub fn emit_event_assembly(signature: &str) -> String {
    format!("{} 0 0 LOG1", keccak256(signature))
}

/// Asserts that `text` has the parts in this order.
#[track_caller]
pub fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest =
            rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing or misplaced in:\n{text}")).1;
    }
}
