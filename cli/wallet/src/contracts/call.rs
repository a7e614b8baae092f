//! Decodes the input and the output of a function call.

use alloy_json_abi::{Function, JsonAbi, Param};
use serde_json::Value;

use super::decode::{self, Padding};
use super::show::{self, Titles};

/// The decoded arguments or return values of a call.
#[derive(Debug, Clone, PartialEq)]
pub struct DecodedValues {
    /// The values formatted for display, such as `to: bob, value: 5`.
    pub text: String,
    /// The text, in which long values are shortened.
    pub brief: String,
    /// The values as JSON.
    pub json: Value,
}

/// Returns the function of `abi` whose selector and parameters fit `input`, with the arguments.
pub fn decode_arguments(
    input: &[u8],
    abi: &JsonAbi,
    titles: &dyn Titles,
) -> Option<(Function, DecodedValues)> {
    let (selector, data) = input.split_first_chunk::<4>()?;
    let mut candidates = abi.functions().filter(|function| function.selector() == selector);
    candidates.find_map(|function| Some((function.clone(), decode_values(&function.inputs, data, titles)?)))
}

/// Decodes one value for each parameter.
pub fn decode_values(parameters: &[Param], data: &[u8], titles: &dyn Titles) -> Option<DecodedValues> {
    let values = decode::values(parameters, data, Padding::Strict).ok()?;
    let text = show::format_named_values(parameters, &values, titles).join(", ");
    let brief = super::brief::list(parameters, &values, titles);
    Some(DecodedValues { text, brief, json: show::to_json_by_name(parameters, &values) })
}
