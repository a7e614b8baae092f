//! Test tokens that imitate the quirks of deployed ERC-20 contracts. They report no decimals or symbol, and
//! their return data is too long.

use serde_json::json;
use synod_types::{Address, U256};
use synod_vm::bench::assembler::assemble;

use super::call_rpc;
use super::net::Net;

/// The call that gives its sender 100,000 tokens without an event, as wrapping a coin does.
pub const WRAP: &str = "0x11111111";

/// What `transfer` does.
#[derive(Clone, Copy)]
pub struct TransferBehaviour {
    /// How many tenths of the amount leave the sender, and how many arrive.
    pub tenths: (u8, u8),
    pub has_event: bool,
    pub returns: Option<bool>,
}

pub const RETURNS_FALSE: TransferBehaviour =
    TransferBehaviour { tenths: (10, 10), has_event: true, returns: Some(false) };
pub const KEEPS_A_FEE: TransferBehaviour =
    TransferBehaviour { tenths: (10, 9), has_event: true, returns: None };
pub const IGNORES: TransferBehaviour = TransferBehaviour { tenths: (0, 0), has_event: false, returns: None };
pub const SILENT: TransferBehaviour =
    TransferBehaviour { tenths: (10, 10), has_event: false, returns: Some(true) };
pub const SILENT_WITH_FEE: TransferBehaviour = TransferBehaviour { tenths: (10, 9), ..SILENT };

/// Deploys a token, of which `dev5` then holds some.
pub fn deploy(
    net: &Net,
    name: &str,
    TransferBehaviour { tenths: (leaving, arriving), has_event, returns }: TransferBehaviour,
) -> Address {
    let topic = alloy_primitives::keccak256("Transfer(address,address,uint256)");
    let event = if has_event { format!("4 CALLDATALOAD CALLER {topic} 32 0 LOG3") } else { String::new() };
    let end = returns.map_or("STOP".to_owned(), |word| format!("{} 0 MSTORE 32 0 RETURN", u8::from(word)));
    let code = assemble(&format!(
        "0 CALLDATALOAD 224 SHR
         DUP1 0x70a08231 EQ @balance JUMPI  DUP1 0xa9059cbb EQ @transfer JUMPI  {WRAP} EQ @wrap JUMPI  0 0 REVERT
         balance:  4 CALLDATALOAD SLOAD 0 MSTORE 96 0 RETURN
         wrap:     CALLER SLOAD 100000 ADD CALLER SSTORE STOP
         transfer: 10 36 CALLDATALOAD {leaving} MUL DIV  CALLER SLOAD SUB CALLER SSTORE
                   10 36 CALLDATALOAD {arriving} MUL DIV  DUP1 0 MSTORE
                   4 CALLDATALOAD SLOAD ADD 4 CALLDATALOAD SSTORE  {event} {end}"
    ));
    let creation = assemble(&format!("{} DUP1 9 0 CODECOPY 0 RETURN", code.len()));
    let bytes = format!("{creation}{}", &code.to_string()[2..]);
    let made = net.json(&["contract", "deploy", &bytes, "--name", name, "--from", "dev5"]);
    net.json(&["contract", "send", name, WRAP, "--from", "dev5"]);
    made["contract"].as_str().unwrap().parse().unwrap()
}

/// The ledger's balance in a token or the coin, at a height or now.
pub fn balance(net: &Net, token: Option<Address>, holder: Address, height: Option<u64>) -> u128 {
    let at = height.map_or(json!("latest"), |height| json!(height));
    let call = json!({"to": token, "data": format!("0x70a08231{:x}", holder.into_word())});
    let answer = match token {
        Some(_) => call_rpc(&net.rpc(0), "synod_call", json!([call, at])).unwrap()["output"].take(),
        None => call_rpc(&net.rpc(0), "synod_account", json!([holder, at])).unwrap()["balance"].take(),
    };
    let text = answer.as_str().unwrap();
    text[..text.len().min(66)].parse::<U256>().unwrap().to()
}
