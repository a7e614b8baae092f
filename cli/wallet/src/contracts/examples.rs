//! Tests the CLI's input parsing against `examples.json`. The explorer's tests use the same examples, so that
//! both parse input alike.

use alloy_dyn_abi::{DynSolValue, Specifier};
use alloy_json_abi::Param;
use alloy_primitives::{Address, hex};
use serde_json::{Value, json};
use synod_types::address::{format_address, parse_address};
use synod_types::amount::parse_amount;

use super::argument::{Addresses, ambiguous_number_warnings, read};

fn examples() -> Value {
    serde_json::from_str(include_str!("../../../../node/src/web/page/examples.json")).unwrap()
}

/// The account names defined in `examples.json`, with their addresses.
struct Names(Value);

impl Addresses for Names {
    fn address(&self, text: &str) -> Result<Address, String> {
        parse_address(self.0[text].as_str().unwrap_or(text)).map_err(|error| error.to_string())
    }
}

/// Converts an ABI value to the JSON form used in `examples.json`.
fn to_example_json(value: &DynSolValue) -> Value {
    match value {
        DynSolValue::Bool(truth) => json!(truth),
        DynSolValue::Int(number, _) => json!(number.to_string()),
        DynSolValue::Uint(number, _) => json!(number.to_string()),
        DynSolValue::Address(address) => json!(format_address(address)),
        DynSolValue::Function(function) => json!(hex::encode_prefixed(function)),
        DynSolValue::FixedBytes(word, length) => json!(hex::encode_prefixed(&word[..*length])),
        DynSolValue::Bytes(bytes) => json!(hex::encode_prefixed(bytes)),
        DynSolValue::String(text) => json!(text),
        DynSolValue::Array(items)
        | DynSolValue::FixedArray(items)
        | DynSolValue::Tuple(items)
        | DynSolValue::CustomStruct { tuple: items, .. } => items.iter().map(to_example_json).collect(),
    }
}

#[test]
fn amounts_are_parsed_as_the_examples_file_specifies() {
    for example in examples()["amounts"].as_array().unwrap() {
        let wei = parse_amount(example["text"].as_str().unwrap()).ok().map(|wei| json!(wei.to_string()));
        assert_eq!(wei.as_ref(), example.get("wei"), "{example}");
        let warns = wei.is_some()
            && crate::text::amount::ambiguity_warning(example["text"].as_str().unwrap()).is_some();
        assert_eq!(warns, example.get("warns").is_some(), "{example}");
    }
}

#[test]
fn arguments_are_parsed_as_the_examples_file_specifies() {
    let examples = examples();
    let names = Names(examples["names"].clone());
    for example in examples["arguments"].as_array().unwrap() {
        let components = example.get("components").cloned().unwrap_or(json!([]));
        let param = json!({ "name": "", "type": example["type"], "components": components });
        let param: Param = serde_json::from_value(param).unwrap();
        let value =
            read(&param.resolve().unwrap(), &param.components, example["text"].as_str().unwrap(), &names);
        assert_eq!(
            value.as_ref().ok().map(to_example_json).as_ref(),
            example.get("value"),
            "{example}: {value:?}"
        );
        let doubts = ambiguous_number_warnings(
            &param.resolve().unwrap(),
            &param.components,
            example["text"].as_str().unwrap(),
            &names,
        );
        assert_eq!(!doubts.is_empty(), example.get("warns").is_some(), "{example}: {doubts:?}");
    }
}
