//! Builds decoders for the kinds of format that several targets share.

use std::fmt::Display;
use std::str::FromStr;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_hostile::Decoder;
use synod_types::codec::{self, BLOCK_LIMIT};

/// Wraps a parser whose format promises no round trip. `parse` returns true if it accepts the input, and
/// asserts any other properties itself.
pub(crate) fn parser(
    name: &'static str,
    samples: Vec<Vec<u8>>,
    parse: impl Fn(&[u8]) -> bool + 'static,
) -> Decoder {
    Decoder::bytes(name, samples, move |bytes| parse(bytes).then(|| bytes.to_vec()))
}

/// Like [`parser`], for a parser that takes UTF-8.
pub(crate) fn text_parser(
    name: &'static str,
    samples: &[impl Display],
    parse: impl Fn(&str) -> bool + 'static,
) -> Decoder {
    let samples = samples.iter().map(|sample| sample.to_string().into_bytes()).collect();
    parser(name, samples, move |bytes| str::from_utf8(bytes).is_ok_and(&parse))
}

/// Wraps a text format that is read through `FromStr` and written through `Display`.
pub(crate) fn text_round_trip<T: FromStr + Display>(name: &'static str, samples: &[&str]) -> Decoder {
    Decoder::text(name, samples, |text| text.parse::<T>().ok().map(|value| value.to_string()))
}

/// Decodes a structured input that a target completes with hashes or signatures before it tests it.
pub(crate) fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    codec::decode::<T, BLOCK_LIMIT>(bytes).ok()
}

/// Returns the canonical encoding of each value.
pub(crate) fn encode_each<T: Serialize>(values: &[T]) -> Vec<Vec<u8>> {
    values.iter().map(codec::encode).collect()
}

/// Returns a value's JSON.
pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("the project's types serialise")
}

/// Wraps a type whose JSON must not change when it is read and written a second time.
pub(crate) fn json_round_trip<T: Serialize + DeserializeOwned>(
    name: &'static str,
    samples: &[Value],
) -> Decoder {
    let samples: Vec<String> = samples.iter().map(Value::to_string).collect();
    let samples: Vec<&str> = samples.iter().map(String::as_str).collect();
    Decoder::text(name, &samples, |text| serde_json::from_str::<T>(text).ok().map(|value| to_json(&value)))
}
