//! Decodes the revert data of a failed call into a readable reason.
//!
//! `revert("text")` and a failed `require` return `Error(string)`. The compiler's own checks return
//! `Panic(uint256)`. Anything else is a custom error that a contract declares.

use std::fmt;

use alloy_dyn_abi::{DynSolType, DynSolValue};
use alloy_json_abi::JsonAbi;
use alloy_primitives::hex;
use serde::Serialize;
use serde_json::{Value, json};
use synod_api::catalogue::standard_abi;
use synod_api::types::describe_panic;

use super::call;
use super::show::{self, Titles};
use crate::text::{escape_and_quote, escape_line};

/// The selector of Solidity's `Error(string)`.
const ERROR: [u8; 4] = [0x08, 0xc3, 0x79, 0xa0];
/// The selector of Solidity's `Panic(uint256)`.
const PANIC: [u8; 4] = [0x4e, 0x48, 0x7b, 0x71];
/// The maximum number of bytes of undecodable revert data shown in a message.
const SHOWN_BYTES: usize = 68;

/// The reason why a call failed, for text and JSON output.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Reason {
    /// The error's name, such as `ERC20InsufficientBalance`, `Error` or `Panic`. `None` if the revert data is
    /// empty or cannot be decoded.
    name: Option<String>,
    /// The error's arguments, or the bytes that could not be decoded.
    arguments: Value,
    #[serde(rename = "message")]
    text: String,
    /// True if the error was decoded with an ABI from the node's catalogue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    abi_from_node: bool,
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

impl Reason {
    /// Creates the reason for a call that the virtual machine halted, for example because it ran out of gas.
    /// Such a call has no revert data.
    pub fn halted(why: &str) -> Self {
        Self {
            name: None,
            arguments: Value::Null,
            text: format!("it was stopped: {}", escape_line(why)),
            abi_from_node: false,
        }
    }

    /// Creates an "unknown" reason for a failed transaction that has no revert data, and that the node cannot
    /// re-execute.
    pub fn untraced(why: &str) -> Self {
        Self {
            name: None,
            arguments: Value::Null,
            text: format!("unknown: {}", escape_line(why)),
            abi_from_node: false,
        }
    }

    /// Returns the revert data as hex if it could not be decoded and the message shows only its beginning.
    pub fn truncated_data(&self) -> Option<&str> {
        self.arguments.as_str().filter(|data| data.len() > "0x".len() + 2 * SHOWN_BYTES)
    }

    /// Returns true if there is revert data that could not be decoded.
    pub fn is_undecoded(&self) -> bool {
        self.arguments.is_string()
    }

    /// Labels the reason as decoded with an ABI from the node's catalogue.
    #[must_use]
    pub fn with_abi_from_node(self) -> Self {
        Self { text: self.text + show::ABI_FROM_NODE, abi_from_node: true, ..self }
    }

    /// Decodes the revert data of a transaction that the node executes natively instead of in a contract,
    /// such as a committee change.
    pub fn of_native_revert(output: &[u8]) -> Self {
        decode_built_in(output).unwrap_or_else(|| unknown(output))
    }

    /// Decodes the output of a reverted call. The ABIs are searched in order. Pass the called contract's ABI
    /// first and other known ABIs after it, because errors from nested calls are propagated. The standard
    /// token errors are always known.
    pub fn decode<'a>(
        output: &[u8],
        interfaces: impl IntoIterator<Item = &'a JsonAbi>,
        titles: &dyn Titles,
    ) -> Self {
        if output.is_empty() {
            let text = "the contract gives no reason".to_owned();
            return Self { name: None, arguments: Value::Null, text, abi_from_node: false };
        }
        decode_built_in(output)
            .or_else(|| interfaces.into_iter().find_map(|abi| decode_custom_error(output, abi, titles)))
            .or_else(|| decode_custom_error(output, standard_abi(), titles))
            .unwrap_or_else(|| unknown(output))
    }
}

fn decode_built_in(output: &[u8]) -> Option<Reason> {
    let (selector, data) = output.split_first_chunk::<4>()?;
    match *selector {
        ERROR => {
            let DynSolValue::String(text) = DynSolType::String.abi_decode(data).ok()? else { return None };
            let arguments = json!([text]);
            Some(Reason {
                name: Some("Error".to_owned()),
                arguments,
                text: escape_and_quote(&text),
                abi_from_node: false,
            })
        }
        PANIC => {
            let (code, _) = DynSolType::Uint(256).abi_decode(data).ok()?.as_uint()?;
            let text = format!("panic 0x{code:02x}: {}", describe_panic(code));
            Some(Reason {
                name: Some("Panic".to_owned()),
                arguments: json!([code.to_string()]),
                text,
                abi_from_node: false,
            })
        }
        _ => None,
    }
}

/// Decodes revert data as one of the custom errors of `abi`.
pub fn decode_custom_error(output: &[u8], abi: &JsonAbi, titles: &dyn Titles) -> Option<Reason> {
    let (selector, data) = output.split_first_chunk::<4>()?;
    let mut candidates = abi.errors().filter(|error| error.selector() == selector);
    let (error, values) =
        candidates.find_map(|error| Some((error, call::decode_values(&error.inputs, data, titles)?)))?;
    Some(Reason {
        name: Some(error.name.clone()),
        arguments: values.json,
        text: format!("{}({})", error.name, values.text),
        abi_from_node: false,
    })
}

fn unknown(output: &[u8]) -> Reason {
    let more = if output.len() > SHOWN_BYTES { "…" } else { "" };
    let shown = hex::encode_prefixed(&output[..output.len().min(SHOWN_BYTES)]);
    let text = format!("an error that no known interface declares: {shown}{more}");
    Reason { name: None, arguments: Value::String(hex::encode_prefixed(output)), text, abi_from_node: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_dyn_abi::JsonAbiExt;
    use alloy_primitives::{Address, U256};

    struct NoTitles;

    impl Titles for NoTitles {
        fn title(&self, _address: Address) -> Option<String> {
            None
        }
    }

    fn abi() -> JsonAbi {
        JsonAbi::parse(["error TooLittle(uint256 received, uint256 least)", "error Closed()"]).unwrap()
    }

    fn read(output: &[u8]) -> Reason {
        let other = JsonAbi::parse(["error Other(bool)"]).unwrap();
        Reason::decode(output, [&other, &abi()], &NoTitles)
    }

    fn with(selector: [u8; 4], value: &DynSolValue) -> Vec<u8> {
        [&selector[..], &value.abi_encode()].concat()
    }

    fn uint(number: u64) -> DynSolValue {
        DynSolValue::Uint(U256::from(number), 256)
    }

    #[test]
    fn error_strings_panics_and_custom_errors_are_decoded() {
        let text = DynSolValue::String("nothing to \"burn\"".to_owned());
        assert_eq!(read(&with(ERROR, &text)).to_string(), "\"nothing to \\\"burn\\\"\"");
        assert_eq!(
            read(&with(PANIC, &uint(0x11))).to_string(),
            "panic 0x11: arithmetic underflow or overflow"
        );
        let declared = abi().errors["TooLittle"][0].abi_encode_input(&[uint(4), uint(5)]).unwrap();
        let reason = read(&declared);
        assert_eq!(reason.to_string(), "TooLittle(received: 4, least: 5)");
        let expected = json!({"name": "TooLittle", "arguments": {"received": "4", "least": "5"},
            "message": "TooLittle(received: 4, least: 5)"});
        assert_eq!(serde_json::to_value(reason).unwrap(), expected);
        assert_eq!(read(&abi().errors["Closed"][0].selector()[..]).to_string(), "Closed()");
    }

    #[test]
    fn every_solidity_panic_code_has_a_description() {
        for code in [0x00, 0x01, 0x11, 0x12, 0x21, 0x22, 0x31, 0x32, 0x41, 0x51] {
            let message = read(&with(PANIC, &uint(code))).to_string();
            assert!(
                message.starts_with(&format!("panic 0x{code:02x}: ")) && !message.contains("unknown"),
                "{message}"
            );
        }
        assert!(read(&with(PANIC, &uint(0x99))).to_string().contains("unknown panic code"));
    }

    #[test]
    fn unknown_revert_data_is_shown_as_hex() {
        assert_eq!(read(&[]).to_string(), "the contract gives no reason");
        let selector = abi().errors["TooLittle"][0].selector();
        for odd in [&[1][..], &[1, 2, 3, 4, 5], &ERROR, &[ERROR, [9; 4]].concat(), &PANIC, &selector[..]] {
            let message = read(odd).to_string();
            assert!(message.ends_with(&hex::encode_prefixed(odd)), "{message}");
        }
        assert!(read(&[7; 4_000]).to_string().len() < 250);
    }
}
