//! Names and ABIs whose size is checked, because they may come from an untrusted file or node.

use std::ops::Deref;

use alloy_json_abi::JsonAbi;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::nesting::{self, DEEPEST};

const MAX_NAME_CHARS: usize = 64;
const MAX_ABI_BYTES: usize = 256 << 10;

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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Value")]
pub struct BoundedAbi(JsonAbi);

impl TryFrom<Value> for BoundedAbi {
    type Error = String;

    fn try_from(abi: Value) -> Result<Self, String> {
        if nesting::of_json(&abi) > DEEPEST {
            return Err(format!("a type has more than {DEEPEST} arrays and structs within each other"));
        }
        // The limits apply to the ABI as it is written again, without any unknown fields.
        let abi: JsonAbi = serde_json::from_value(abi).map_err(|error| error.to_string())?;
        let text = serde_json::to_string(&abi).map_err(|error| error.to_string())?;
        if text.len() > MAX_ABI_BYTES {
            return Err(format!("the ABI is larger than {} KiB", MAX_ABI_BYTES >> 10));
        }
        if text.bytes().any(|byte| byte == b'\\' || !(b' '..=b'~').contains(&byte)) {
            return Err("the ABI has a name that is not an identifier".to_owned());
        }
        Ok(Self(abi))
    }
}

impl Deref for BoundedAbi {
    type Target = JsonAbi;

    fn deref(&self) -> &JsonAbi {
        &self.0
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
