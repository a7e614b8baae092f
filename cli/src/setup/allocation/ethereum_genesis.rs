//! Reads the `alloc` section of a geth or Besu genesis: balances in wei, code, storage and nonces.
//!
//! The rest of the file configures the other client's chain and is ignored. A file that contains only the
//! `alloc` object, as written by Foundry's `dumpState`, is also accepted.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::genesis::Contract;
use synod_types::{Address, B256, U256};

/// The accounts read from a geth or Besu genesis.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Accounts {
    /// The non-zero account balances, in wei.
    pub(super) balances: BTreeMap<Address, U256>,
    /// The accounts with code, storage or a nonce.
    pub(super) contracts: BTreeMap<Address, Contract>,
}

/// Returns true if an allocation file starts like a JSON object, rather than a list of accounts and amounts.
pub(super) fn is_json(text: &str) -> bool {
    text.trim_start().starts_with('{')
}

/// Parses the accounts of a geth or Besu genesis.
///
/// # Errors
/// Fails if the text is not such a genesis or has an invalid account, which the error identifies.
pub(super) fn read(text: &str) -> Outcome<Accounts> {
    let Members(all) = parse(text)?;
    let Members(alloc) = match all.iter().find(|(name, _)| name == "alloc") {
        Some((_, alloc)) => parse(alloc.get())?,
        None if all.iter().all(|(name, _)| name.parse::<Address>().is_ok()) => Members(all),
        None => return Err(bad_alloc_failure("the file has no \"alloc\" section")),
    };
    let mut accounts = Accounts::default();
    let mut seen = std::collections::BTreeSet::new();
    for (name, value) in alloc {
        let address: Address =
            name.parse().map_err(|_| bad_alloc_failure(format!("{name:?} is not an address")))?;
        if !seen.insert(address) {
            return Err(Failure::usage(codes::FUNDED_TWICE, format!("{address} is listed twice")));
        }
        let (balance, contract) =
            parse_account(value).map_err(|failure| failure.with_location(&address.to_string()))?;
        if !balance.is_zero() {
            accounts.balances.insert(address, balance);
        }
        if contract != Contract::default() {
            accounts.contracts.insert(address, contract);
        }
    }
    if seen.is_empty() { Err(bad_alloc_failure("the file lists no accounts")) } else { Ok(accounts) }
}

fn parse_account(json: &RawValue) -> Outcome<(U256, Contract)> {
    let mut balance = U256::ZERO;
    let mut contract = Contract::default();
    for (name, value) in
        parse::<Members<'_>>(json.get())?.0.into_iter().filter(|(_, value)| value.get() != "null")
    {
        match name.as_str() {
            "balance" => {
                balance = parse_number(value)
                    .ok_or_else(|| bad_alloc_failure("its balance is not a whole number of wei"))?;
            }
            "nonce" => {
                let nonce = parse_number(value).and_then(|nonce| nonce.try_into().ok());
                contract.nonce =
                    nonce.ok_or_else(|| bad_alloc_failure("its nonce is not a number below 2^64"))?;
            }
            "code" => {
                contract.code = parse(value.get()).map_err(|_| bad_alloc_failure("its code is not hex"))?;
            }
            "storage" => contract.storage = parse_storage(value)?,
            "comment" | "privateKey" | "secretKey" => {}
            _ => {
                return Err(bad_alloc_failure(format!(
                    "unknown field {name:?}; expected balance, nonce, code or storage"
                )));
            }
        }
    }
    if balance >> 128 != U256::ZERO {
        let failure = Failure::usage(
            codes::BAD_AMOUNT,
            "its balance is 2^128 wei or more, but the total supply must be below that",
        );
        return Err(failure.hint("lower it in the file; 0xd3c21bcecceda1000000 is a million SYN"));
    }
    Ok((balance, contract))
}

fn parse_storage(json: &RawValue) -> Outcome<BTreeMap<B256, B256>> {
    let mut slots = BTreeMap::new();
    for (name, value) in parse::<Members<'_>>(json.get())?.0 {
        let value = parse::<String>(value.get()).ok().and_then(|value| parse_word(&value));
        let (slot, value) = parse_word(&name).zip(value).ok_or_else(|| {
            bad_alloc_failure(format!("slot {name:?}: a slot and its value are at most 64 hex digits"))
        })?;
        if slots.insert(slot, value).is_some() {
            return Err(bad_alloc_failure(format!("slot {name:?} is listed twice")));
        }
    }
    slots.retain(|_, value| !value.is_zero());
    Ok(slots)
}

/// Parses a decimal or `0x`-prefixed hex integer. JSON numbers are parsed from their digits, because
/// conversion to a float would round them.
fn parse_number(json: &RawValue) -> Option<U256> {
    let text = json.get().trim_matches('"');
    match text.strip_prefix("0x").or(text.strip_prefix("0X")) {
        Some(hex) => parse_digits(hex, 16),
        None if text.is_empty() => None,
        None => parse_digits(text, 10),
    }
}

/// Parses a 32-byte hex word, with or without `0x`. Shorter values are left-padded with zeros, as in geth.
fn parse_word(text: &str) -> Option<B256> {
    parse_digits(text.strip_prefix("0x").unwrap_or(text), 16).map(B256::from)
}

fn parse_digits(text: &str, radix: u32) -> Option<U256> {
    let is_plain = text.chars().all(|digit| digit.is_digit(radix));
    if is_plain { U256::from_str_radix(text, u64::from(radix)).ok() } else { None }
}

fn parse<'a, T: Deserialize<'a>>(json: &'a str) -> Outcome<T> {
    serde_json::from_str(json).map_err(|error| bad_alloc_failure(error.to_string()))
}

fn bad_alloc_failure(problem: impl Into<String>) -> Failure {
    Failure::usage(codes::BAD_ALLOC, problem.into())
        .hint(r#"a geth or Besu genesis has {"alloc": {"0x…": {"balance": "0x…", "code": "0x…"}}}"#)
}

/// The entries of a JSON object in source order, including duplicate keys.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Members(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some(member) = members.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "1111111111111111111111111111111111111111";
    const TWO: &str = "0x2222222222222222222222222222222222222222";

    #[test]
    fn accounts_are_read_as_geth_and_besu_write_them() {
        let alloc = format!(
            r#"{{"{ONE}": {{"balance": 90000000000000000000001, "comment": "a float would round it"}},
                "{TWO}": {{"balance": "0x0", "nonce": "0x1", "code": "0x5f", "storage": {{"0x01": "2a", "02": "0x00"}}}}}}"#
        );
        let accounts =
            read(&format!(r#"{{"config": {{"chainId": 5}}, "nonce": "0x0", "alloc": {alloc}}}"#)).unwrap();
        assert_eq!(
            accounts.balances,
            [(Address::repeat_byte(0x11), U256::from(90_000_000_000_000_000_000_001_u128))].into()
        );
        let storage = [(B256::with_last_byte(1), B256::with_last_byte(42))].into();
        let contract = Contract { nonce: 1, code: vec![0x5f].into(), storage };
        assert_eq!(accounts.contracts, [(Address::repeat_byte(0x22), contract)].into());
        assert_eq!(read(&alloc).unwrap(), accounts);
    }

    #[test]
    fn an_invalid_account_is_rejected_with_its_address_in_the_error() {
        for members in [
            r#""balance": "1.5""#,
            r#""balance": 1e21"#,
            r#""balance": """#,
            r#""balance": "0x100000000000000000000000000000000""#,
            r#""balanse": "1""#,
            r#""nonce": "0x10000000000000000""#,
            r#""code": "0x5""#,
            r#""storage": {"0x1": "0x1", "0x01": "0x2"}"#,
            r#""storage": {"0x1": 1}"#,
            &format!(r#"}}, "{}": {{"#, &TWO[2..]),
        ] {
            let refused = read(&format!(r#"{{"alloc": {{"{TWO}": {{{members}}}}}}}"#)).unwrap_err();
            assert!(refused.to_string().contains(TWO), "{members}: {refused}");
        }
        for text in ["{", "{}", r#"{"config": {}}"#, r#"{"alloc": []}"#, r#"{"alloc": {"alice": {}}}"#] {
            assert_eq!(read(text).unwrap_err().code(), "bad_alloc", "{text}");
        }
    }
}
