//! Names and ABIs whose size is checked, because they may come from an untrusted file or node.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use alloy_json_abi::{AbiItem, JsonAbi};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;

use super::nesting::{self, DEEPEST};

const MAX_NAME_CHARS: usize = 64;
const MAX_ABI_BYTES: usize = 256 << 10;
/// The maximum size of an ABI or a code pattern in a file, without white space. Unknown fields count too.
const MAX_UNPARSED_BYTES: usize = 2 * MAX_ABI_BYTES;

/// A contract's name of at most 64 characters. It may contain any text, so escape it before displaying it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String")]
pub struct ContractName(String);

impl From<String> for ContractName {
    fn from(name: String) -> Self {
        if name.chars().count() <= MAX_NAME_CHARS {
            return Self(name);
        }
        Self(name.chars().take(MAX_NAME_CHARS - 1).chain(['…']).collect())
    }
}

impl Deref for ContractName {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

/// An ABI of limited size and depth, whose names are printable ASCII.
///
/// A parsed ABI takes several times the memory of its text, so only the text is kept until the first
/// dereference. A clone shares the text and starts unparsed.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Value")]
pub struct BoundedAbi {
    text: Arc<str>,
    parsed: OnceLock<Box<JsonAbi>>,
}

/// The reason why an ABI is rejected.
#[derive(Debug, thiserror::Error)]
pub enum AbiError {
    /// The JSON is not an ABI.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// The ABI exceeds the size limit.
    #[error("the ABI is larger than {} KiB", MAX_ABI_BYTES >> 10)]
    TooLarge,
    /// A type is nested too deeply.
    #[error("a type has more than {DEEPEST} arrays and structs within each other")]
    TooDeep,
    /// A name contains an escape, or a character that is not printable ASCII.
    #[error("the ABI has a name that is not an identifier")]
    InvalidName,
}

impl BoundedAbi {
    /// Checks an ABI from a file. At most one of its items is a tree of JSON values at a time.
    pub(super) fn from_json(abi: &RawValue) -> Result<Self, AbiError> {
        if !is_small_enough_to_parse(abi) {
            return Err(AbiError::TooLarge);
        }
        let mut items = Vec::new();
        for item in serde_json::from_str::<Vec<&RawValue>>(abi.get())? {
            let item = item.get();
            if may_be_too_deep(item) {
                check_depth(&serde_json::from_str(item)?)?;
            }
            items.push(serde_json::from_str::<AbiItem<'_>>(item)?);
        }
        Self::new(&items.into_iter().collect())
    }

    /// The limits apply to the ABI as it is written again, without any unknown fields.
    fn new(abi: &JsonAbi) -> Result<Self, AbiError> {
        let text = serde_json::to_string(abi)?;
        if text.len() > MAX_ABI_BYTES {
            return Err(AbiError::TooLarge);
        }
        if text.bytes().any(|byte| !matches!(byte, b' '..=b'~') || byte == b'\\') {
            return Err(AbiError::InvalidName);
        }
        Ok(Self { text: text.into(), parsed: OnceLock::new() })
    }

    /// Parses the ABI without keeping the result.
    pub(super) fn parse(&self) -> JsonAbi {
        // The text was written from a valid ABI. It can only exceed the JSON parser's own limit on depth.
        serde_json::from_str(&self.text).unwrap_or_default()
    }
}

/// Returns true if parsing `json` takes a bounded amount of memory.
pub(super) fn is_small_enough_to_parse(json: &RawValue) -> bool {
    let text = json.get();
    text.len() <= MAX_UNPARSED_BYTES || minified_length(text) <= MAX_UNPARSED_BYTES
}

/// Returns the length of a JSON text without the white space between its values.
fn minified_length(json: &str) -> usize {
    let mut count = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for byte in json.bytes() {
        if byte == b'"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = byte == b'\\' && !is_escaped;
        count += usize::from(is_in_string || !byte.is_ascii_whitespace());
    }
    count
}

/// Each level of a type needs a bracket, which an escape could hide. Most items have few, and need no exact check.
fn may_be_too_deep(item: &str) -> bool {
    item.contains('\\') || item.matches('[').count() + item.matches('(').count() > DEEPEST / 2
}

fn check_depth(abi: &Value) -> Result<(), AbiError> {
    if nesting::of_json(abi) > DEEPEST {
        return Err(AbiError::TooDeep);
    }
    Ok(())
}

impl TryFrom<Value> for BoundedAbi {
    type Error = AbiError;

    fn try_from(abi: Value) -> Result<Self, AbiError> {
        check_depth(&abi)?;
        Self::new(&serde_json::from_value(abi)?)
    }
}

impl Deref for BoundedAbi {
    type Target = JsonAbi;

    fn deref(&self) -> &JsonAbi {
        self.parsed.get_or_init(|| Box::new(self.parse()))
    }
}

impl Clone for BoundedAbi {
    fn clone(&self) -> Self {
        Self { text: Arc::clone(&self.text), parsed: OnceLock::new() }
    }
}

impl PartialEq for BoundedAbi {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Serialize for BoundedAbi {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.parse().serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn large_deep_and_unprintable_abis_are_rejected() {
        let is_accepted = |name: &str, type_name: &str| {
            let abi =
                json!([{ "type": "error", "name": name, "inputs": [{ "name": "", "type": type_name }] }]);
            BoundedAbi::try_from(abi).is_ok()
        };
        assert!(is_accepted("Closed", "bool[]"));
        assert!(!is_accepted("Closed\x1b[2J", "bool"));
        assert!(!is_accepted(&"a".repeat(MAX_ABI_BYTES), "bool"));
        assert!(!is_accepted("Closed", &format!("bool{}", "[]".repeat(DEEPEST + 1))));
    }
}
