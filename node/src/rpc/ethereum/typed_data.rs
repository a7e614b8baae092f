//! The hash of typed data (EIP-712), for `eth_signTypedData_v4`.
//!
//! The library expands each type in full, by recursion. A few types that name each other twice would take all memory, so
//! their size is checked first.

use std::collections::BTreeMap;

use alloy_dyn_abi::TypedData;
use alloy_primitives::B256;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::rpc::types::{ErrorCode, Refusal};

/// The longest JSON, in bytes.
pub(super) const MOST_BYTES: usize = 128 * 1024;
/// The most members of a type, with those of the structs in it.
const MOST_MEMBERS: usize = 2_000;
/// How deep structs and arrays may be nested.
const MOST_DEPTH: usize = 32;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Outline {
    types: BTreeMap<String, Vec<Member>>,
    primary_type: String,
}

#[derive(Deserialize)]
struct Member {
    r#type: String,
}

/// The hash to sign. Tools send the data as an object, or as a string of JSON.
pub(super) fn signing_hash(data: &RawValue) -> Result<B256, Refusal> {
    let text = serde_json::from_str(data.get()).unwrap_or_else(|_| data.get().to_owned());
    if text.len() > MOST_BYTES {
        return Err(Refusal::new(
            ErrorCode::LimitExceeded,
            format!("typed data has at most {MOST_BYTES} bytes"),
        ));
    }
    let outline: Outline = serde_json::from_str(&text).map_err(|_| malformed())?;
    let mut members_left = MOST_MEMBERS;
    outline.walk(&outline.primary_type, 0, &mut members_left).ok_or_else(|| {
        let sentence = format!(
            "a type has at most {MOST_MEMBERS} members, is nested at most {MOST_DEPTH} deep, and has no tuple and no cycle"
        );
        Refusal::new(ErrorCode::LimitExceeded, sentence)
    })?;
    serde_json::from_str::<TypedData>(&text)
        .ok()
        .and_then(|data| data.eip712_signing_hash().ok())
        .ok_or_else(malformed)
}

impl Outline {
    /// Counts the members of a type. `None` if it exceeds a bound, or is no plain name with brackets.
    fn walk(&self, name: &str, depth: usize, members_left: &mut usize) -> Option<()> {
        let depth = depth + 1 + name.matches('[').count();
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_$:[]".contains(&byte));
        *members_left =
            members_left.checked_sub(1).filter(|_| is_plain && depth <= MOST_DEPTH && name.len() <= 128)?;
        let members = self.types.get(name.split('[').next()?);
        members.into_iter().flatten().try_for_each(|member| self.walk(&member.r#type, depth, members_left))
    }
}

/// The library's own sentences repeat the values (RPC-6).
fn malformed() -> Refusal {
    let sentence =
        "typed data must have types, primaryType, domain and a message that fits its type (EIP-712)";
    Refusal::new(ErrorCode::Malformed, sentence)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn signing_hash(data: &Value) -> Result<B256, Refusal> {
        super::signing_hash(&serde_json::value::to_raw_value(data).unwrap())
    }

    fn of_types(types: &Value) -> Result<B256, Refusal> {
        signing_hash(&json!({ "types": types, "primaryType": "T0", "domain": {}, "message": { "a": [1] } }))
    }

    /// The example of EIP-712.
    #[test]
    fn the_hash_is_the_eips_for_an_object_and_for_its_text() {
        let member = |name: &str, of: &str| json!({ "name": name, "type": of });
        let person = |name: &str, wallet: &str| json!({ "name": name, "wallet": wallet });
        let data = json!({
            "types": {
                "Person": [member("name", "string"), member("wallet", "address")],
                "Mail": [member("from", "Person"), member("to", "Person"), member("contents", "string")],
            },
            "primaryType": "Mail",
            "domain": { "name": "Ether Mail", "version": "1", "chainId": 1, "verifyingContract": "0x".to_owned() + &"c".repeat(40) },
            "message": {
                "from": person("Cow", "0xCD2a3d9F938E13CD947Ec05AbC7FE734Df8DD826"),
                "to": person("Bob", "0xbBbBBBBbbBBBbbbBbbBbbbbBBbBbbbbBbBbbBBbB"),
                "contents": "Hello, Bob!",
            },
        });
        for data in [json!(data.to_string()), data] {
            let hash = signing_hash(&data).unwrap().to_string();
            assert_eq!(hash, "0xbe609aee343fb3c4b28e1df9e632fca64fcfaede20f02e86244efddf30957bd2");
        }
    }

    #[test]
    fn types_that_would_take_all_memory_or_stack_are_refused() {
        let twice = |n: usize| {
            (
                format!("T{n}"),
                json!(["a", "b"].map(|name| json!({ "name": name, "type": format!("T{}", n + 1) }))),
            )
        };
        let one = |of: &str| json!({ "T0": [{ "name": "a", "type": of }] });
        for types in [
            Value::Object((0..30).map(twice).collect()),
            one("T0"),
            one("(uint8)"),
            one(&format!("uint8{}", "[]".repeat(50))),
        ] {
            assert_eq!(of_types(&types).unwrap_err().code, ErrorCode::LimitExceeded);
        }
        for of in ["uint8[99999999999]", "Unknown", "bool", "[", ""] {
            assert_eq!(of_types(&one(of)).unwrap_err().code, ErrorCode::Malformed, "{of}");
        }
        assert!(of_types(&one("uint8[]")).is_ok());
    }
}
