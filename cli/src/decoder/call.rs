//! Decodes a function call and its return values.

use alloy_json_abi::JsonAbi;
use serde::Serialize;
use serde_json::Value;

use super::{AbiSource, Callee, Decoder};
use crate::contract::{call, show};

/// The maximum number of undecoded bytes shown for a call's input or output. `--json` prints all bytes.
const SHOWN_BYTES: usize = 36;

/// A call, decoded for display where possible.
#[derive(Debug, Default, Serialize)]
pub(crate) struct DecodedCall {
    /// The signature of the called function, or `null` if no known ABI declares it.
    pub(crate) function: Option<String>,
    arguments: Option<Value>,
    pub(crate) values: Option<Value>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    abi_from_node: bool,
    /// The call as text, such as `transfer(to: bob, value: 5)`.
    #[serde(skip)]
    pub(crate) text: String,
    /// The return values as text.
    #[serde(skip)]
    pub(crate) returned: String,
}

impl DecodedCall {
    /// Describes a contract creation.
    pub(crate) fn of_creation(init_code: &[u8]) -> Self {
        Self { text: format!("{} bytes of init code", init_code.len()), ..Self::default() }
    }
}

impl Decoder<'_> {
    /// Decodes a call to `contract`. `output` is given only if the call is known to have succeeded.
    pub(crate) fn call(&self, contract: &Callee, input: &[u8], output: Option<&[u8]>) -> DecodedCall {
        let mut decoded = DecodedCall {
            text: abbreviate(input),
            returned: abbreviate(output.unwrap_or_default()),
            ..DecodedCall::default()
        };
        let Some((selector, data)) = input.split_first_chunk::<4>() else { return decoded };
        if self.is_precompile(contract.address) {
            return decoded;
        }
        let with_arguments = |abi: &JsonAbi| {
            call::arguments(input, abi, &self.directory)
                .map(|(function, arguments)| (function, Some(arguments)))
        };
        let by_selector_alone = |abi: &JsonAbi| {
            abi.functions()
                .find(|function| function.selector() == selector)
                .map(|function| (function.clone(), None))
        };
        let found = self.decode(&[contract], selector, with_arguments);
        let found = found.or_else(|| self.decode(&[contract], selector, by_selector_alone));
        let Some(((function, arguments), source)) = found else { return decoded };
        decoded.function = Some(function.signature());
        decoded.text = match &arguments {
            Some(arguments) => format!("{}({})", function.name, arguments.text),
            None if data.is_empty() => format!("{} without its arguments", function.name),
            None => format!("{} with invalid arguments {}", function.name, abbreviate(data)),
        };
        decoded.arguments = arguments.map(|arguments| arguments.json);
        if let Some(values) =
            output.and_then(|output| call::values(&function.outputs, output, &self.directory))
        {
            decoded.returned = values.text;
            decoded.values = Some(values.json);
        }
        if source == AbiSource::Node {
            decoded.abi_from_node = true;
            decoded.text.push_str(show::ABI_FROM_NODE);
        }
        decoded
    }
}

fn abbreviate(bytes: &[u8]) -> String {
    let shown = alloy_primitives::hex::encode_prefixed(&bytes[..bytes.len().min(SHOWN_BYTES)]);
    match bytes.len() {
        0 => String::new(),
        length if length > SHOWN_BYTES => format!("{shown}… ({length} bytes)"),
        _ => shown,
    }
}
