//! Decodes EVM logs into the events that a contract's ABI declares, with the arguments in declaration order.

use alloy_dyn_abi::{DynSolType, DynSolValue};
use alloy_json_abi::{Event, EventParam, JsonAbi, Param};
use alloy_primitives::{B256, hex};
use serde_json::Value;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::brief;
use super::declaration::Declaration;
use super::decode::{self, Padding};
use super::show::{self, Titles};
use crate::text::suggest;

/// The length up to which the data of an undecoded log is never shortened: four words.
const MAX_WHOLE_BYTES: usize = 128;

/// An EVM log, decoded with a contract's ABI.
#[derive(Debug, Clone, PartialEq)]
pub struct DecodedEvent {
    /// The event's name.
    pub name: String,
    /// The event formatted for display, such as `Transfer(from: alice, to: bob, value: 5)`.
    pub text: String,
    /// The text, in which long values are shortened.
    pub brief: String,
    /// The event's arguments as JSON.
    pub arguments: Value,
}

/// Decodes a log, if any ABI in `interfaces` declares its event.
pub fn describe<'a>(
    topics: &[B256],
    data: &[u8],
    interfaces: impl IntoIterator<Item = &'a JsonAbi>,
    titles: &dyn Titles,
) -> Option<DecodedEvent> {
    interfaces
        .into_iter()
        .flat_map(JsonAbi::events)
        .find_map(|event| decode_as_event(event, topics, data, titles))
}

/// Formats the raw topics and data of a log that could not be decoded.
pub fn raw_text(topics: &[B256], data: &[u8]) -> String {
    format_topics_and_data(topics, &hex::encode_prefixed(data))
}

/// Formats a log like [`raw_text`], but shortens long data.
pub fn raw_brief(topics: &[B256], data: &[u8]) -> String {
    if data.len() <= MAX_WHOLE_BYTES {
        raw_text(topics, data)
    } else {
        format_topics_and_data(topics, &brief::format_bytes(data))
    }
}

fn format_topics_and_data(topics: &[B256], data: &str) -> String {
    let topics: Vec<String> = topics.iter().map(ToString::to_string).collect();
    format!("topics [{}], data {data}", topics.join(", "))
}

/// Returns the selector (first topic) of each event that matches `name`, which is a name or a signature.
///
/// # Errors
/// Fails if the ABI has no such event.
pub fn selectors(abi: &JsonAbi, name: &str) -> Outcome<Vec<B256>> {
    let declared = Declaration::parse(name);
    let name = name.trim();
    let plain = declared.as_ref().map_or(name, |declared| declared.name);
    let has_inputs =
        |event: &Event| declared.as_ref().is_none_or(|declared| declared.matches_event(&event.inputs));
    let is_meant = |event: &&Event| !event.anonymous && event.name == plain && has_inputs(event);
    let found: Vec<B256> = abi.events().filter(is_meant).map(Event::selector).collect();
    if !found.is_empty() {
        return Ok(found);
    }
    let failure = Failure::usage(codes::NO_EVENT, format!("the contract has no event called {name}"));
    let known: Vec<&str> = abi.events.keys().map(String::as_str).collect();
    Err(match suggest::nearest(plain, known.iter().copied()) {
        Some(meant) => failure.hint(format!("did you mean {meant}?")),
        None if known.is_empty() => failure.hint("its interface has no events"),
        None => failure.hint(format!("it has {}", known.join(", "))),
    })
}

fn decode_as_event(event: &Event, topics: &[B256], data: &[u8], titles: &dyn Titles) -> Option<DecodedEvent> {
    // An anonymous event matches any log of its shape, so a match would be a guess.
    let indexed = event.inputs.iter().filter(|param| param.indexed).count();
    if event.anonymous || topics.first() != Some(&event.selector()) || topics.len() != indexed + 1 {
        return None;
    }
    let in_data: Vec<Param> = event.inputs.iter().filter(|input| !input.indexed).map(to_param).collect();
    let mut data_values = decode::values(&in_data, data, Padding::Strict).ok()?.into_iter();
    let mut topics = topics[1..].iter();
    let mut values = Vec::new();
    for input in &event.inputs {
        values.push(if input.indexed { topic_value(input, *topics.next()?)? } else { data_values.next()? });
    }
    let parameters: Vec<Param> = event.inputs.iter().map(to_param).collect();
    Some(DecodedEvent {
        name: event.name.clone(),
        text: format!(
            "{}({})",
            event.name,
            show::format_named_values(&parameters, &values, titles).join(", ")
        ),
        brief: format!("{}({})", event.name, brief::list(&parameters, &values, titles)),
        arguments: show::to_json_by_name(&parameters, &values),
    })
}

/// Decodes an indexed argument. For a string, bytes, an array or a struct, the topic holds only a hash.
fn topic_value(input: &EventParam, topic: B256) -> Option<DynSolValue> {
    let parameter = to_param(input);
    let of = decode::resolve(&parameter).ok()?;
    if of.is_dynamic() || matches!(of, DynSolType::Tuple(_) | DynSolType::FixedArray(..)) {
        return Some(DynSolValue::FixedBytes(topic, 32));
    }
    decode::values(&[parameter], topic.as_slice(), Padding::Strict).ok()?.pop()
}

fn to_param(input: &EventParam) -> Param {
    let EventParam { ty, name, components, internal_type, .. } = input.clone();
    Param { ty, name, components, internal_type }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contracts::show::tests::Alice;
    use alloy_primitives::{Address, U256, keccak256};
    use serde_json::json;
    use synod_types::address::format_address;

    fn abi() -> JsonAbi {
        JsonAbi::parse([
            "event Transfer(address indexed from, uint256 value, address indexed to)",
            "event Note(string indexed title, string text)",
        ])
        .unwrap()
    }

    fn decode_test_log(topics: &[B256], data: &[u8]) -> Option<DecodedEvent> {
        describe(topics, data, [&abi()], &Alice)
    }

    #[test]
    fn an_event_is_decoded_with_its_arguments_in_declaration_order() {
        let alice = Address::repeat_byte(0xa1);
        let bob = Address::repeat_byte(0xb0);
        let topics = [abi().events["Transfer"][0].selector(), alice.into_word(), bob.into_word()];
        let decoded = decode_test_log(&topics, &U256::from(5).to_be_bytes::<32>()).unwrap();
        let alice = format_address(&alice);
        let bob = format_address(&bob);
        assert_eq!(decoded.text, format!("Transfer(from: alice ({alice}), value: 5, to: {bob})"));
        assert_eq!(decoded.arguments, json!({"from": alice, "value": "5", "to": bob}));
    }

    #[test]
    fn an_indexed_string_is_shown_as_its_hash() {
        let topics = [abi().events["Note"][0].selector(), keccak256("title")];
        let data = DynSolValue::Tuple(vec![DynSolValue::String("hello".to_owned())]).abi_encode_params();
        let decoded = decode_test_log(&topics, &data).unwrap();
        assert_eq!(decoded.text, format!("Note(title: {}, text: \"hello\")", keccak256("title")));
    }

    #[test]
    fn a_log_with_mismatched_topics_or_data_is_not_decoded() {
        let selector = abi().events["Transfer"][0].selector();
        let word = B256::repeat_byte(1);
        for (topics, length) in
            [(vec![], 0), (vec![word], 32), (vec![selector], 32), (vec![selector, word, word], 31)]
        {
            assert_eq!(decode_test_log(&topics, &vec![0; length]), None, "{topics:?} {length}");
        }
        assert!(raw_text(&[word], &[7]).ends_with("data 0x07"));
    }

    #[test]
    fn events_are_selected_by_name_or_signature() {
        let transfer = abi().events["Transfer"][0].selector();
        assert_eq!(selectors(&abi(), "Transfer").unwrap(), [transfer]);
        assert_eq!(selectors(&abi(), "Transfer(address, uint256, address)").unwrap(), [transfer]);
        assert_eq!(selectors(&abi(), "Trasnfer").unwrap_err().next_step(), Some("did you mean Transfer?"));
    }
}
