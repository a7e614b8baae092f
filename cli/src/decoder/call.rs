//! Decodes a function call and its return values.

use alloy_json_abi::JsonAbi;
use alloy_primitives::{Address, B256, address};
use serde::Serialize;
use serde_json::Value;
use synod_types::genesis::CREATE2_DEPLOYER;
use synod_wallet::contracts::{brief, call, show};

use super::{AbiSource, Callee, Decoder};

/// The factories whose input is a salt and init code, and not a function call: the CREATE2 deployer, and Safe's
/// singleton factory.
const CREATE2_FACTORIES: [Address; 2] =
    [CREATE2_DEPLOYER, address!("914d7Fec6aaC8cd542e72Bca78B30650d45643d7")];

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
    /// The same two texts, in which long values are shortened.
    #[serde(skip)]
    pub(crate) brief: String,
    #[serde(skip)]
    pub(crate) brief_returned: String,
}

impl DecodedCall {
    /// Describes a contract creation.
    pub(crate) fn of_creation(init_code: &[u8]) -> Self {
        Self::undecoded(format!("{} bytes of init code", init_code.len()), &[])
    }

    fn undecoded(text: String, output: &[u8]) -> Self {
        let returned = abbreviate(output);
        Self { brief: text.clone(), text, brief_returned: returned.clone(), returned, ..Self::default() }
    }
}

impl Decoder<'_> {
    /// Decodes a call to `contract`. `output` is given only if the call is known to have succeeded.
    pub(crate) fn decode_call(&self, contract: &Callee, input: &[u8], output: Option<&[u8]>) -> DecodedCall {
        let raw_output = output.unwrap_or_default();
        if CREATE2_FACTORIES.contains(&contract.address)
            && let Some((salt, init_code)) = input.split_first_chunk::<32>()
        {
            let text = format!("{} bytes of init code, with the salt {}", init_code.len(), B256::from(*salt));
            return DecodedCall::undecoded(text, raw_output);
        }
        let mut decoded = DecodedCall::undecoded(abbreviate(input), raw_output);
        let Some((selector, data)) = input.split_first_chunk::<4>() else { return decoded };
        if self.is_precompile(contract.address) {
            return decoded;
        }
        let with_arguments = |abi: &JsonAbi| {
            call::decode_arguments(input, abi, &self.directory)
                .map(|(function, arguments)| (function, Some(arguments)))
        };
        let by_selector_alone = |abi: &JsonAbi| {
            abi.functions()
                .find(|function| function.selector() == selector)
                .map(|function| (function.clone(), None))
        };
        let found = self.decode_with_first_matching_abi(&[contract], selector, with_arguments);
        let found =
            found.or_else(|| self.decode_with_first_matching_abi(&[contract], selector, by_selector_alone));
        let Some(((function, arguments), source)) = found else { return decoded };
        decoded.function = Some(function.signature());
        decoded.text = match &arguments {
            Some(arguments) => format!("{}({})", function.name, arguments.text),
            None if data.is_empty() => format!("{} without its arguments", function.name),
            None => format!("{} with invalid arguments {}", function.name, abbreviate(data)),
        };
        decoded.brief = match &arguments {
            Some(arguments) => format!("{}({})", function.name, arguments.brief),
            None => decoded.text.clone(),
        };
        decoded.arguments = arguments.map(|arguments| arguments.json);
        if let Some(values) =
            output.and_then(|output| call::decode_values(&function.outputs, output, &self.directory))
        {
            decoded.returned = values.text;
            decoded.brief_returned = values.brief;
            decoded.values = Some(values.json);
        }
        if source == AbiSource::Node {
            decoded.abi_from_node = true;
            decoded.text.push_str(show::ABI_FROM_NODE);
            decoded.brief.push_str(show::ABI_FROM_NODE);
        }
        decoded
    }
}

/// Formats undecoded bytes. `--json` prints all of them.
fn abbreviate(bytes: &[u8]) -> String {
    if bytes.is_empty() { String::new() } else { brief::format_bytes(bytes) }
}
