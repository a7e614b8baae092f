//! Computes the signing hash of typed data (EIP-712), for `eth_signTypedData_v4`.
//!
//! This module hashes structs itself, because `alloy_dyn_abi` supports neither recursive types nor a custom
//! domain type. The library is used only to parse atomic values.

use std::collections::{BTreeMap, BTreeSet};

use alloy_dyn_abi::DynSolType;
use alloy_primitives::{B256, keccak256};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use synod_api::types::{ApiError, ErrorCode};

/// The maximum size of the typed data's JSON, in bytes.
pub(super) const MOST_BYTES: usize = 128 * 1024;
/// The maximum number of struct types in EIP-712 typed data. Hashing takes time quadratic in this number,
/// because each type's hash may include all other types.
pub(super) const MOST_TYPES: usize = 256;
const DOMAIN: &str = "EIP712Domain";
/// The standard fields of `EIP712Domain`, used if the request does not define that type.
const USUAL_DOMAIN: [(&str, &str); 5] = [
    ("name", "string"),
    ("version", "string"),
    ("chainId", "uint256"),
    ("verifyingContract", "address"),
    ("salt", "bytes32"),
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TypedData {
    types: Types,
    primary_type: String,
    #[serde(default)]
    domain: serde_json::Map<String, Value>,
    #[serde(default)]
    message: Value,
}

type Types = BTreeMap<String, Vec<Member>>;

#[derive(Deserialize)]
struct Member {
    name: String,
    r#type: String,
}

/// Computes the EIP-712 signing hash. The data may be a JSON object or a string that contains JSON.
pub(super) fn signing_hash(data: &RawValue) -> Result<B256, ApiError> {
    let text = serde_json::from_str(data.get()).unwrap_or_else(|_| data.get().to_owned());
    if text.len() > MOST_BYTES {
        return Err(ApiError::new(
            ErrorCode::LimitExceeded,
            format!("typed data has at most {MOST_BYTES} bytes"),
        ));
    }
    let TypedData { mut types, primary_type, domain, message } =
        serde_json::from_str(&text).map_err(|_| malformed_error())?;
    if types.len() > MOST_TYPES {
        return Err(ApiError::new(
            ErrorCode::LimitExceeded,
            format!("typed data has at most {MOST_TYPES} types"),
        ));
    }
    let domain = Value::Object(domain);
    let usual = USUAL_DOMAIN.iter().filter(|(name, _)| !domain[name].is_null());
    let usual = usual.map(|(name, of)| Member { name: (*name).to_owned(), r#type: (*of).to_owned() });
    types.entry(DOMAIN.to_owned()).or_insert_with(|| usual.collect());
    let mut hasher = Hasher { types: &types, hashes: BTreeMap::new(), within: Vec::new() };
    let mut signed = vec![0x19, 1];
    signed.extend(hasher.hash_struct(DOMAIN, &domain).ok_or_else(malformed_error)?);
    if primary_type != DOMAIN {
        signed.extend(hasher.hash_struct(&primary_type, &message).ok_or_else(malformed_error)?);
    }
    Ok(keccak256(signed))
}

/// Hashes EIP-712 values. The work is bounded, because each value is visited at most once and the JSON parser
/// limits the nesting depth.
struct Hasher<'a> {
    types: &'a Types,
    /// The cached type hashes, keyed by type name.
    hashes: BTreeMap<&'a str, B256>,
    /// The types of the structs that enclose the current value.
    within: Vec<&'a str>,
}

impl<'a> Hasher<'a> {
    /// Computes EIP-712's `hashStruct`.
    fn hash_struct(&mut self, name: &'a str, value: &Value) -> Option<B256> {
        let object = value.as_object()?;
        let mut words = vec![self.type_hash(name)?];
        self.within.push(name);
        for member in &self.types[name] {
            words.push(self.encode_member(&member.r#type, object.get(&member.name)?)?);
        }
        self.within.pop();
        Some(hash_of(&words))
    }

    /// Encodes one struct member as a 32-byte word, as in EIP-712's `encodeData`.
    fn encode_member(&mut self, of: &'a str, value: &Value) -> Option<B256> {
        if let Some((item, length)) = of.strip_suffix(']').and_then(|of| of.rsplit_once('[')) {
            let items =
                value.as_array().filter(|items| length.is_empty() || length.parse() == Ok(items.len()))?;
            return Some(hash_of(
                &items.iter().map(|element| self.encode_member(item, element)).collect::<Option<Vec<_>>>()?,
            ));
        }
        if self.types.contains_key(of) {
            // As in MetaMask, `null` ends a recursive struct.
            return if value.is_null() && self.within.contains(&of) {
                Some(B256::ZERO)
            } else {
                self.hash_struct(of, value)
            };
        }
        let value = parse_atomic_type(of)?.coerce_json(value).ok()?;
        value.as_word().or_else(|| value.as_packed_seq().map(keccak256))
    }

    /// Computes the hash of EIP-712's `encodeType`. Returns `None` if a referenced type is unknown, has too
    /// long a name, or has duplicate members.
    fn type_hash(&mut self, name: &'a str) -> Option<B256> {
        if let Some(hash) = self.hashes.get(name) {
            return Some(*hash);
        }
        let mut used = BTreeMap::new();
        let mut next = vec![name];
        while let Some(name) = next.pop() {
            if used.contains_key(name)
                || (!self.types.contains_key(name) && parse_atomic_type(name).is_some())
            {
                continue;
            }
            let members = self.types.get(name)?;
            let mut names = BTreeSet::new();
            if !members.iter().all(|member| member.r#type.len() <= 128 && names.insert(&member.name)) {
                return None;
            }
            next.extend(members.iter().filter_map(|member| member.r#type.split('[').next()));
            let list =
                Vec::from_iter(members.iter().map(|member| format!("{} {}", member.r#type, member.name)));
            used.insert(name, format!("{name}({})", list.join(",")));
        }
        let hash = keccak256(used.remove(name)? + &String::from_iter(used.into_values()));
        self.hashes.insert(name, hash);
        Some(hash)
    }
}

fn parse_atomic_type(name: &str) -> Option<DynSolType> {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric()).then(|| DynSolType::parse(name).ok())?
}

fn hash_of(words: &[B256]) -> B256 {
    keccak256(Vec::from_iter(words.iter().flat_map(|word| word.0)))
}

/// Returns a generic error for invalid typed data. The parser's own messages are not used, because they echo
/// the values (rule RPC-6).
fn malformed_error() -> ApiError {
    let sentence =
        "typed data must have types, primaryType, domain and a message that fits its type (EIP-712)";
    ApiError::new(ErrorCode::Malformed, sentence)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn signing_hash(data: &Value) -> Result<B256, ApiError> {
        super::signing_hash(&serde_json::value::to_raw_value(data).unwrap())
    }

    fn of_types(types: &Value) -> Result<B256, ApiError> {
        signing_hash(&json!({ "types": types, "primaryType": "T0", "domain": {}, "message": { "a": [1] } }))
    }

    /// Checks the hash against the example in EIP-712.
    #[test]
    fn the_hash_matches_the_eip_712_example_as_an_object_and_as_a_string() {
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
    fn the_domain_is_hashed_by_its_declared_type_and_recursive_types_work() {
        let data = json!({
            "types": {
                "EIP712Domain": [{ "name": "chainId", "type": "uint8" }, { "name": "name", "type": "string" }],
                "Tree": [{ "name": "below", "type": "Tree[]" }],
            },
            "primaryType": "Tree",
            "domain": { "name": "Club", "version": "not signed", "chainId": 7 },
            "message": { "below": [{ "below": [] }] },
        });
        let domain = [
            keccak256("EIP712Domain(uint8 chainId,string name)"),
            B256::with_last_byte(7),
            keccak256("Club"),
        ];
        let tree = |below: &[B256]| hash_of(&[keccak256("Tree(Tree[] below)"), hash_of(below)]);
        let signed = [&[0x19, 1], &hash_of(&domain)[..], &tree(&[tree(&[])])[..]].concat();
        assert_eq!(signing_hash(&data).unwrap(), keccak256(signed));
    }

    #[test]
    fn the_hash_matches_alloys_for_the_types_that_alloy_supports() {
        for (of, value) in [
            ("int16[2][]", json!([[-1, "2"], [3, "0x4"]])),
            ("bytes3", json!("0x010203")),
            ("bytes[]", json!(["0x", "0x01"])),
            ("Z[]", json!([{ "b": { "c": true } }])),
        ] {
            let one = |name: &str, of: &str| json!([{ "name": name, "type": of }]);
            let data = json!({
                "types": { "M": one("a", of), "Z": one("b", "A"), "A": one("c", "bool") },
                "primaryType": "M", "domain": { "chainId": "0x7a69", "salt": B256::ZERO }, "message": { "a": value },
            });
            let theirs = alloy_dyn_abi::TypedData::deserialize(&data).unwrap().eip712_signing_hash().unwrap();
            assert_eq!(signing_hash(&data).unwrap(), theirs, "{of}");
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
            json!({ "T0": [{ "name": "a", "type": "uint8[]" }, { "name": "a", "type": "uint8[]" }] }),
            one("(uint8)"),
            one(&format!("uint8{}", "[]".repeat(50))),
        ] {
            assert_eq!(of_types(&types).unwrap_err().code, ErrorCode::Malformed);
        }
        for of in ["uint8[99999999999]", "Unknown", "bool", "[", ""] {
            assert_eq!(of_types(&one(of)).unwrap_err().code, ErrorCode::Malformed, "{of}");
        }
        assert!(of_types(&one("uint8[]")).is_ok());
    }
}
