//! Decodes a function call and its return values.

use alloy_dyn_abi::{DynSolValue, FunctionExt, JsonAbiExt};
use alloy_json_abi::{Function, Param};
use serde::Serialize;
use serde_json::Value;
use synod_types::Address;

use super::{AbiSource, Decoder};
use crate::contract::expansion::is_small;
use crate::contract::show;

/// The maximum number of undecoded bytes shown for a call's input or output. `--json` prints all bytes.
const SHOWN_BYTES: usize = 36;

/// A call, decoded for display where possible.
#[derive(Debug, Default, Serialize)]
pub(crate) struct DecodedCall {
    /// The signature of the called function, or `null` if no known ABI declares it.
    pub(crate) function: Option<String>,
    arguments: Option<Value>,
    values: Option<Value>,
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
    pub(crate) fn call(&self, contract: Address, input: &[u8], output: Option<&[u8]>) -> DecodedCall {
        let mut decoded = DecodedCall {
            text: abbreviate(input),
            returned: abbreviate(output.unwrap_or_default()),
            ..DecodedCall::default()
        };
        let Some((selector, data)) = input.split_first_chunk::<4>() else { return decoded };
        let has_selector = |function: &&Function| function.selector() == selector;
        let found = self.decode(Some(contract), selector, |abi| abi.functions().find(has_selector).cloned());
        let Some((function, source)) = found else { return decoded };
        decoded.function = Some(function.signature());
        if is_small(&function.inputs, data)
            && let Ok(arguments) = function.abi_decode_input(data)
        {
            decoded.text = format!("{}({})", function.name, self.named_values(&function.inputs, &arguments));
            decoded.arguments = Some(show::object(&function.inputs, &arguments));
        }
        if let Some(output) = output
            && is_small(&function.outputs, output)
            && let Ok(values) = function.abi_decode_output(output)
        {
            decoded.returned = self.named_values(&function.outputs, &values);
            decoded.values = Some(show::object(&function.outputs, &values));
        }
        if source == AbiSource::Node {
            decoded.abi_from_node = true;
            decoded.text.push_str(show::ABI_FROM_NODE);
        }
        decoded
    }

    fn named_values(&self, parameters: &[Param], values: &[DynSolValue]) -> String {
        let names = parameters.iter().map(|parameter| parameter.name.as_str());
        show::named_texts(names, values, &self.directory).join(", ")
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
