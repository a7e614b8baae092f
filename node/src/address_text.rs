//! Serialises an optional account address in a configuration file as text.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serializer};
use synod_types::Address;
use synod_types::address::{format_address, parse_address};

pub(crate) fn serialize<S: Serializer>(value: &Option<Address>, serializer: S) -> Result<S::Ok, S::Error> {
    match value {
        Some(address) => serializer.serialize_str(&format_address(address)),
        None => serializer.serialize_str(""),
    }
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Address>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    parse_address(text).map(Some).map_err(D::Error::custom)
}
