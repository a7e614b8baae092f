//! Serde adapters for values that JSON cannot represent exactly, or that have a conventional text form.
//!
//! - [`text`](self) writes a value with `Display` and reads it with `FromStr`. Amounts in wei become decimal
//!   strings, and block hashes are byte-reversed as in Bitcoin.
//! - [`option`] and [`list`] apply that format to `Option` and `Vec`.
//! - [`checksummed`] writes addresses with their EIP-55 checksum, and rejects a wrong checksum.
//! - [`exact`] is for integers that a sender chooses freely. It writes JSON numbers up to 2^53 − 1 and
//!   decimal strings above, because many JSON parsers round larger numbers (RPC-6).
//!
//! The adapters are meant only for JSON.

use std::borrow::Cow;
use std::fmt::Display;
use std::str::FromStr;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serializer};

/// Serialises a value as its `Display` string.
pub fn serialize<T: Display, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

/// Deserialises a value from a string with `FromStr`.
pub fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
where
    T: FromStr<Err: Display>,
    D: Deserializer<'de>,
{
    parse(&Cow::<'de, str>::deserialize(deserializer)?)
}

/// Parses an amount or a hash. Rejects text without digits, which the number parser would otherwise read as
/// 0.
fn parse<T: FromStr<Err: Display>, E: Error>(text: &str) -> Result<T, E> {
    if !text.trim_start_matches("0x").bytes().any(|byte| byte.is_ascii_hexdigit()) {
        return Err(E::custom(format!("{text:?} has no digits")));
    }
    text.parse().map_err(E::custom)
}

/// A serde adapter that represents an `Option` as `null` or a string.
pub mod option {
    use super::*;

    /// Serialises `None` as `null`, and `Some` as the value's `Display` string.
    pub fn serialize<T: Display, S: Serializer>(value: &Option<T>, serializer: S) -> Result<S::Ok, S::Error> {
        match value {
            Some(value) => serializer.collect_str(value),
            None => serializer.serialize_none(),
        }
    }

    /// Deserialises `null` as `None`, and parses a string with `FromStr`.
    pub fn deserialize<'de, T, D>(deserializer: D) -> Result<Option<T>, D::Error>
    where
        T: FromStr<Err: Display>,
        D: Deserializer<'de>,
    {
        Option::<Cow<'de, str>>::deserialize(deserializer)?.map(|text| super::parse(&text)).transpose()
    }
}

/// A serde adapter that represents a `Vec` as an array of strings.
pub mod list {
    use super::*;

    /// Serialises the values as an array of their `Display` strings.
    pub fn serialize<T: Display, S: Serializer>(values: &[T], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(values.iter().map(ToString::to_string))
    }

    /// Deserialises an array of strings, and parses each with `FromStr`.
    pub fn deserialize<'de, T, D>(deserializer: D) -> Result<Vec<T>, D::Error>
    where
        T: FromStr<Err: Display>,
        D: Deserializer<'de>,
    {
        Vec::<Cow<'de, str>>::deserialize(deserializer)?.iter().map(|text| super::parse(text)).collect()
    }
}

/// A serde adapter for addresses with an EIP-55 checksum.
pub mod checksummed {
    use super::*;
    use synod_types::Address;
    use synod_types::address::{format_address, parse_address};

    /// Writes the address with its checksum.
    pub fn serialize<S: Serializer>(address: &Address, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format_address(address))
    }

    /// Reads an address; a mixed-case one must carry the right checksum.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Address, D::Error> {
        parse_address(&Cow::<'de, str>::deserialize(deserializer)?).map_err(D::Error::custom)
    }

    /// A serde adapter for an optional checksummed address.
    pub mod option {
        use super::*;

        /// Writes `null` or the address with its checksum.
        pub fn serialize<S: Serializer>(address: &Option<Address>, serializer: S) -> Result<S::Ok, S::Error> {
            match address {
                Some(address) => super::serialize(address, serializer),
                None => serializer.serialize_none(),
            }
        }

        /// Deserialises `null` or an address. A mixed-case address must have a valid EIP-55 checksum.
        pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Address>, D::Error> {
            let text = Option::<Cow<'de, str>>::deserialize(deserializer)?;
            text.map(|text| parse_address(&text).map_err(D::Error::custom)).transpose()
        }
    }

    /// A serde adapter for a list of checksummed addresses.
    pub mod list {
        use super::*;

        /// Writes each address with its checksum.
        pub fn serialize<S: Serializer>(addresses: &[Address], serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_seq(addresses.iter().map(format_address))
        }

        /// Deserialises an array of addresses. A mixed-case address must have a valid EIP-55 checksum.
        pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Address>, D::Error> {
            let texts = Vec::<Cow<'de, str>>::deserialize(deserializer)?;
            texts.iter().map(|text| parse_address(text).map_err(D::Error::custom)).collect()
        }
    }
}

/// A serde adapter for 64-bit integers that may be too large for JSON parsers to represent exactly.
pub mod exact {
    use super::*;

    /// The largest integer that every JSON parser represents exactly.
    pub const LARGEST_NUMBER: u64 = (1 << 53) - 1;

    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Either<'a> {
        Number(u64),
        #[serde(borrow)]
        Text(Cow<'a, str>),
    }

    /// Writes a number, or a decimal string beyond [`LARGEST_NUMBER`].
    pub fn serialize<S: Serializer>(value: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        if *value <= LARGEST_NUMBER {
            serializer.serialize_u64(*value)
        } else {
            serializer.collect_str(value)
        }
    }

    /// Reads a JSON number or a decimal string.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        match Either::deserialize(deserializer)? {
            Either::Number(value) => Ok(value),
            Either::Text(text) => text.parse().map_err(D::Error::custom),
        }
    }

    /// A serde adapter for an optional 64-bit integer, written as `null`, a number or a decimal string.
    pub mod option {
        use super::*;

        /// Serialises an optional integer as `null`, as a JSON number, or as a decimal string if it exceeds
        /// 2^53 − 1.
        pub fn serialize<S: Serializer>(value: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
            match value {
                Some(value) => super::serialize(value, serializer),
                None => serializer.serialize_none(),
            }
        }

        /// Deserialises an optional integer from `null`, a JSON number or a decimal string.
        pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
            match Option::<Either<'de>>::deserialize(deserializer)? {
                None => Ok(None),
                Some(Either::Number(value)) => Ok(Some(value)),
                Some(Either::Text(text)) => text.parse().map(Some).map_err(D::Error::custom),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Serialize;
    use synod_types::{Address, B256, BlockHash, U256};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        #[serde(with = "super")]
        wei: U256,
        #[serde(with = "super")]
        block: BlockHash,
        #[serde(with = "super::checksummed")]
        account: Address,
        #[serde(with = "super::exact")]
        nonce: u64,
        #[serde(with = "super::exact::option")]
        until: Option<u64>,
    }

    #[test]
    fn rpc_6_money_and_large_numbers_are_strings_and_block_hashes_reversed() {
        let mut hash = [0u8; 32];
        hash[0] = 0xab;
        let sample = Sample {
            wei: U256::from(1_u64) << 200usize,
            block: BlockHash(B256::new(hash)),
            account: Address::repeat_byte(0xab),
            nonce: exact::LARGEST_NUMBER,
            until: Some(u64::MAX),
        };
        let value = serde_json::to_value(&sample).unwrap();
        assert_eq!(value["wei"], (U256::from(1_u64) << 200usize).to_string());
        assert!(value["block"].as_str().unwrap().ends_with("ab"));
        assert_eq!(value["account"], synod_types::address::format_address(&sample.account));
        assert_eq!(value["nonce"], 9_007_199_254_740_991_u64);
        assert_eq!(value["until"], "18446744073709551615");
        let text = value.to_string();
        assert_eq!(serde_json::from_str::<Sample>(&text).unwrap(), sample);
    }

    #[test]
    fn an_amount_without_digits_is_rejected_instead_of_read_as_zero() {
        #[derive(Debug, Deserialize)]
        struct Payment {
            #[serde(with = "super::option")]
            value: Option<U256>,
        }
        let read = |value: &str| serde_json::from_value::<Payment>(serde_json::json!({ "value": value }));
        for nothing in ["", "0x", "_", " "] {
            assert!(read(nothing).unwrap_err().to_string().contains("no digits"), "{nothing:?}");
        }
        assert_eq!(read("0").unwrap().value, Some(U256::ZERO));
        assert_eq!(read("0xff").unwrap().value, Some(U256::from(255_u64)));
    }

    #[test]
    fn a_mistyped_checksum_is_refused() {
        let mut value = serde_json::json!({
            "wei": "1", "block": BlockHash::default().to_string(), "nonce": 0, "until": null,
            "account": "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",
        });
        assert!(serde_json::from_str::<Sample>(&value.to_string()).is_ok());
        value["account"] = "0x5AAeb6053F3E94C9b9A09f33669435E7Ef1BeAed".into();
        assert!(serde_json::from_str::<Sample>(&value.to_string()).is_err());
    }
}
