//! Serde adapters for the genesis fields whose JSON form differs from their canonical binary encoding.

/// Serialisers for optional genesis fields. The canonical encoding prefixes each value with its field name,
/// so that different sets of fields never produce the same bytes.
pub(super) mod named {
    use serde::{Serialize, Serializer};

    macro_rules! named {
        ($($name:ident)*) => {$(
            pub(in crate::genesis) fn $name<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
                if serializer.is_human_readable() {
                    return value.serialize(serializer);
                }
                (stringify!($name), value).serialize(serializer)
            }
        )*};
    }

    named!(fork unprotected_transactions contracts transaction_gas code_bytes consortium forgive_pauses payment_names);
}

/// A serde adapter that writes a `u128` as a decimal string in JSON.
pub(super) mod decimal {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in crate::genesis) fn serialize<S: Serializer>(
        value: &u128,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return serializer.collect_str(value);
        }
        value.serialize(serializer)
    }

    pub(in crate::genesis) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<u128, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            let refuse = |_| D::Error::custom(format!("{text:?} is not a decimal number of wei"));
            return text.parse().map_err(refuse);
        }
        u128::deserialize(deserializer)
    }
}

/// A serde adapter for the genesis balances. JSON uses checksummed addresses and decimal strings of wei, and
/// the canonical encoding uses raw bytes.
pub(super) mod allocation {
    use std::collections::BTreeMap;

    use alloy_primitives::{Address, U256};
    use serde::de::{Error, MapAccess, Visitor};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::address::{format_address, parse_address};
    use crate::codec::fixed;

    #[derive(Serialize, Deserialize)]
    struct Entry {
        #[serde(with = "fixed")]
        address: Address,
        #[serde(with = "fixed")]
        balance: U256,
    }

    pub(in crate::genesis) fn serialize<S: Serializer>(
        alloc: &BTreeMap<Address, U256>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            let entries =
                alloc.iter().map(|(address, balance)| (format_address(address), balance.to_string()));
            return serializer.collect_map(entries);
        }
        serializer.collect_seq(alloc.iter().map(|(&address, &balance)| Entry { address, balance }))
    }

    pub(in crate::genesis) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<BTreeMap<Address, U256>, D::Error> {
        if !deserializer.is_human_readable() {
            let entries = Vec::<Entry>::deserialize(deserializer)?;
            return Ok(entries.into_iter().map(|entry| (entry.address, entry.balance)).collect());
        }
        deserializer.deserialize_map(Balances)
    }

    /// A serde visitor for the genesis balances that rejects duplicate addresses, which a plain map would
    /// silently overwrite.
    struct Balances;

    impl<'de> Visitor<'de> for Balances {
        type Value = BTreeMap<Address, U256>;

        fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            formatter.write_str(
                "an object of addresses, each with its balance: a string of decimal digits, in wei",
            )
        }

        fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
            let mut alloc = BTreeMap::new();
            while let Some(written) = entries.next_key::<String>()? {
                let refuse = |problem: String| A::Error::custom(format!("alloc: {written}: {problem}"));
                let address = parse_address(&written).map_err(|error| refuse(error.to_string()))?;
                let balance = entries.next_value::<String>().map_err(|error| refuse(error.to_string()))?;
                let balance = wei(&balance).ok_or_else(|| {
                    refuse(format!("its balance {balance:?} is not a decimal number of wei"))
                })?;
                if alloc.insert(address, balance).is_some() {
                    return Err(refuse(
                        "the account is listed twice: list it once, with the whole balance".to_owned(),
                    ));
                }
            }
            Ok(alloc)
        }
    }

    /// Parses a decimal amount of wei. At least one digit is required, because the underlying parser reads an
    /// empty string as 0.
    fn wei(text: &str) -> Option<U256> {
        let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
        if !has_digit {
            return None;
        }
        U256::from_str_radix(text, 10).ok()
    }
}
