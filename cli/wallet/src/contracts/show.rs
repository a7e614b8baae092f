//! Formats ABI values as text and as JSON.
//!
//! Text output adds names to known addresses, and a short form such as `12e18` to long numbers. JSON output
//! has numbers as decimal strings, bytes as `0x` hex, and structs as objects if their members have names.

use alloy_dyn_abi::DynSolValue;
use alloy_json_abi::Param;
use alloy_primitives::{Address, hex};
use serde_json::{Map, Value};
use synod_types::address::format_address;

use super::number;
use crate::text::escape_and_quote;

/// The label after a call, an event or an error that was decoded with an ABI from the node's catalogue.
pub const ABI_FROM_NODE: &str = " [node's ABI]";

/// Looks up the names of addresses.
pub trait Titles {
    /// Returns the name of an address, if it has one.
    fn title(&self, address: Address) -> Option<String>;
}

/// Formats an ABI value for display. `components` provides the member names if the value is a struct.
pub fn text(value: &DynSolValue, components: &[Param], titles: &dyn Titles) -> String {
    match value {
        DynSolValue::Bool(truth) => truth.to_string(),
        DynSolValue::Int(number, _) => number.to_string(),
        DynSolValue::Uint(number, _) => match number::abbreviate_with_exponent(*number) {
            Some(short) => format!("{number} ({short})"),
            None => number.to_string(),
        },
        DynSolValue::FixedBytes(word, length) => hex::encode_prefixed(&word[..*length]),
        DynSolValue::Address(address) => address_text(*address, titles),
        DynSolValue::Function(function) => hex::encode_prefixed(function),
        DynSolValue::Bytes(bytes) => hex::encode_prefixed(bytes),
        DynSolValue::String(text) => escape_and_quote(text),
        DynSolValue::Array(items) | DynSolValue::FixedArray(items) => {
            let items: Vec<String> = items.iter().map(|item| text(item, components, titles)).collect();
            format!("[{}]", items.join(", "))
        }
        DynSolValue::Tuple(members) | DynSolValue::CustomStruct { tuple: members, .. } => {
            format!("({})", format_named_values(components, members, titles).join(", "))
        }
    }
}

/// Formats an address with its name, if known, as in `alice (0x…)`.
pub fn address_text(address: Address, titles: &dyn Titles) -> String {
    match titles.title(address) {
        Some(name) => format!("{name} ({})", format_address(&address)),
        None => format_address(&address),
    }
}

/// Formats each value with its parameter name, as in `to: alice (0x…)` or `value: 5`.
pub fn format_named_values(params: &[Param], values: &[DynSolValue], titles: &dyn Titles) -> Vec<String> {
    let named = |(index, value): (usize, &DynSolValue)| match params.get(index) {
        None => text(value, &[], titles),
        Some(param) if param.name.is_empty() => text(value, &param.components, titles),
        Some(param) => format!("{}: {}", param.name, text(value, &param.components, titles)),
    };
    values.iter().enumerate().map(named).collect()
}

/// Converts an ABI value to JSON. `components` provides the member names if the value is a struct.
pub fn json(value: &DynSolValue, components: &[Param]) -> Value {
    match value {
        DynSolValue::Bool(yes) => Value::Bool(*yes),
        DynSolValue::Int(number, _) => Value::String(number.to_string()),
        DynSolValue::Uint(number, _) => Value::String(number.to_string()),
        DynSolValue::FixedBytes(word, length) => Value::String(hex::encode_prefixed(&word[..*length])),
        DynSolValue::Address(address) => Value::String(format_address(address)),
        DynSolValue::Function(function) => Value::String(hex::encode_prefixed(function)),
        DynSolValue::Bytes(bytes) => Value::String(hex::encode_prefixed(bytes)),
        DynSolValue::String(text) => Value::String(text.clone()),
        DynSolValue::Array(items) | DynSolValue::FixedArray(items) => {
            items.iter().map(|item| json(item, components)).collect()
        }
        DynSolValue::Tuple(members) | DynSolValue::CustomStruct { tuple: members, .. } => {
            to_json_by_name(components, members)
        }
    }
}

/// Converts values to a JSON object keyed by parameter name, or to an array if any name is missing or
/// repeated.
pub fn to_json_by_name(params: &[Param], values: &[DynSolValue]) -> Value {
    let named =
        params.iter().zip(values).map(|(param, value)| (param.name.as_str(), json(value, &param.components)));
    if params.len() != values.len() {
        return values.iter().map(|value| json(value, &[])).collect();
    }
    object_or_array(named.collect())
}

/// Builds a JSON object from name and value pairs, or an array of the values if any name is empty or
/// repeated.
fn object_or_array(pairs: Vec<(&str, Value)>) -> Value {
    let mut object = Map::new();
    for (name, value) in &pairs {
        let is_new = !name.is_empty() && object.insert((*name).to_owned(), value.clone()).is_none();
        if !is_new {
            return pairs.into_iter().map(|(_, value)| value).collect();
        }
    }
    Value::Object(object)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use alloy_primitives::{B256, I256, U256};
    use serde_json::json;

    pub(crate) struct Alice;

    impl Titles for Alice {
        fn title(&self, address: Address) -> Option<String> {
            (address == Address::repeat_byte(0xa1)).then(|| "alice".to_owned())
        }
    }

    fn uint(number: u64) -> DynSolValue {
        DynSolValue::Uint(U256::from(number), 256)
    }

    #[test]
    fn text_output_shows_address_names_and_abbreviated_numbers() {
        let alice = Address::repeat_byte(0xa1);
        for (value, expected) in [
            (uint(5), "5".to_owned()),
            (uint(1_500_000_000_000_000_000), "1500000000000000000 (1.5e18)".to_owned()),
            (DynSolValue::Int(I256::MINUS_ONE, 8), "-1".to_owned()),
            (DynSolValue::Bool(true), "true".to_owned()),
            (DynSolValue::Address(alice), format!("alice ({})", format_address(&alice))),
            (DynSolValue::Address(Address::ZERO), format_address(&Address::ZERO)),
            (DynSolValue::Bytes(vec![1, 2]), "0x0102".to_owned()),
            (DynSolValue::FixedBytes(B256::repeat_byte(7), 2), "0x0707".to_owned()),
            (DynSolValue::String("हिन्दी น้ำ".to_owned()), "\"हिन्दी น้ำ\"".to_owned()),
            (DynSolValue::String("a\"\x1b[31m".to_owned()), "\"a\\\"\\u{1b}[31m\"".to_owned()),
            (
                DynSolValue::Tuple(vec![uint(1), DynSolValue::Array(vec![uint(2), uint(3)])]),
                "(1, [2, 3])".to_owned(),
            ),
        ] {
            assert_eq!(text(&value, &[], &Alice), expected);
        }
    }

    #[test]
    fn nested_structs_keep_their_member_names_and_escape_their_strings() {
        let notes = json!([{ "name": "notes", "type": "tuple[]", "components": [
            { "name": "key", "type": "tuple", "components": [{ "name": "id", "type": "uint256" }] },
            { "name": "text", "type": "string" },
        ] }]);
        let params: Vec<Param> = serde_json::from_value(notes).unwrap();
        let note = vec![DynSolValue::Tuple(vec![uint(1)]), DynSolValue::String("a\u{9b}\u{202e}".to_owned())];
        let values = [DynSolValue::Array(vec![DynSolValue::Tuple(note)])];
        assert_eq!(
            format_named_values(&params, &values, &Alice),
            [r#"notes: [(key: (id: 1), text: "a\u{9b}\u{202e}")]"#]
        );
    }

    #[test]
    fn json_output_uses_objects_only_if_all_members_are_named() {
        let output = |name: &str, ty: &str| json!({"name": name, "type": ty});
        let mut list = output("list", "tuple[]");
        list["components"] = json!([output("id", "uint256"), output("ok", "bool")]);
        let outputs = json!([list, output("", "uint256"), output("note", "string")]);
        let outputs: Vec<Param> = serde_json::from_value(outputs).unwrap();
        let item = DynSolValue::Tuple(vec![uint(1), DynSolValue::Bool(true)]);
        let values = [DynSolValue::Array(vec![item]), uint(7), DynSolValue::String("x".to_owned())];
        // One output has no name, so the whole is a list; its structs are still objects.
        assert_eq!(to_json_by_name(&outputs, &values), json!([[{"id": "1", "ok": true}], "7", "x"]));
        let named = [outputs[0].clone(), outputs[2].clone()];
        let values = [values[0].clone(), values[2].clone()];
        assert_eq!(to_json_by_name(&named, &values), json!({"list": [{"id": "1", "ok": true}], "note": "x"}));
    }
}
