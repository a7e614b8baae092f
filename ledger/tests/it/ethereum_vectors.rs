//! Runs Ethereum's official transaction tests against this project's decoder and gas calculation.

use std::path::{Path, PathBuf};

use serde_json::Value;
use synod_ledger::execution::intrinsic_gas;
use synod_types::ethereum::{EthereumError, EthereumTransaction};
use synod_types::{Bytes, U256};
use synod_vm::fork::CANCUN;

fn vectors(folder: &str) -> PathBuf {
    let all = std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
    Path::new(&all).join("ethereum").join(folder)
}

fn cases(folder: &Path) -> Vec<(String, Value)> {
    let mut cases = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            cases.extend(self::cases(&path));
        } else {
            let read: Value = serde_json::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
            let name = |name: &String| format!("{}/{name}", path.file_stem().unwrap().display());
            cases.extend(read.as_object().unwrap().iter().map(|(key, case)| (name(key), case.clone())));
        }
    }
    cases
}

/// The fields that the vectors list for a valid transaction: its hash, its sender, and its intrinsic gas.
fn validate_transaction(raw: Bytes) -> Result<(String, String, u64), String> {
    let signed = EthereumTransaction::from_raw(raw).map_err(|error| match error {
        EthereumError::Malformed { field: "the fee", problem: "is too large" } => BEYOND_ALL_MONEY.to_owned(),
        error => error.to_string(),
    })?;
    let request = signed.request();
    let body = request.body();
    let gas = intrinsic_gas(&request.body()).0;
    let refusals = [
        (request.chain_id.is_some_and(|id| id != 1), "another chain"),
        (body.max_tip > body.max_fee, "the tip is above the fee"),
        (gas > body.gas_limit.0, "too little gas"),
        (body.to.is_none() && body.data.len() > CANCUN.init_code_limit_bytes, "too much init code"),
        (U256::from(body.max_fee).checked_mul(U256::from(body.gas_limit.0)).is_none(), "beyond 256 bits"),
    ];
    match refusals.iter().find(|(applies, _)| *applies) {
        Some((_, reason)) => Err((*reason).to_owned()),
        None => Ok((signed.hash().to_string(), format!("{:#x}", signed.sender()), gas)),
    }
}

/// A fee of 2^128 wei for a unit of gas is more than all money that a genesis can hold. The ledger cannot represent it.
const BEYOND_ALL_MONEY: &str = "a fee that nobody can pay";

#[test]
#[ignore = "needs SYNOD_VECTORS"]
fn transactions_are_judged_as_ethereum_judges_them_in_official_vectors() {
    let folder = vectors("TransactionTests");
    let mut valid = 0;
    let mut refused = 0;
    let mut beyond = 0;
    for (name, case) in cases(&folder) {
        let results = case["result"].as_object().unwrap();
        let newest = ["Cancun", "Shanghai", "London"].iter().find_map(|fork| results.get(*fork)).unwrap();
        let verdict = case["txbytes"].as_str().unwrap().parse::<Bytes>().map_err(|error| error.to_string());
        match (verdict.and_then(validate_transaction), newest.get("exception")) {
            (Ok((hash, sender, gas)), None) => {
                let expected = |field: &str| newest[field].as_str().unwrap().to_owned();
                assert_eq!((hash, sender), (expected("hash"), expected("sender")), "{name}");
                let expected = expected("intrinsicGas");
                assert_eq!(gas, u64::from_str_radix(&expected[2..], 16).unwrap(), "{name}");
                valid += 1;
            }
            (Err(reason), None) if reason == BEYOND_ALL_MONEY => beyond += 1,
            (Err(_), Some(_)) => refused += 1,
            (verdict, expected) => panic!("{name}: {verdict:?}, where Ethereum says {expected:?}"),
        }
    }
    println!("{valid} valid, {refused} refused, {beyond} with fees that nobody can pay");
    assert!(valid > 40 && refused > 100 && beyond < 10);
}

/// Reads a legacy transaction whose value and data are these RLP items. Any small r and s belong to some key.
fn decode_with_value_and_data(value: &[u8], data: &[u8]) -> Result<EthereumTransaction, EthereumError> {
    let fields = [&[1, 1, 1, 0x80], value, data, &[37, 1, 1]].concat();
    let head = match u16::try_from(fields.len()).unwrap().to_be_bytes() {
        [0, short @ ..56] => vec![0xc0 + short],
        [0, long] => vec![0xf8, long],
        [high, low] => vec![0xf9, high, low],
    };
    EthereumTransaction::from_raw([head, fields].concat().into())
}

/// A transaction has only numbers, byte strings and one fixed form of lists. So each vector stands in for its value or
/// its data, where lists and invalid items must be refused.
#[test]
#[ignore = "needs SYNOD_VECTORS"]
fn rlp_items_are_read_as_ethereum_reads_them_in_official_vectors() {
    let folder = vectors("RLPTests");
    let cases = cases(&folder);
    assert!(cases.len() > 50);
    for (name, case) in cases {
        let item: Bytes = case["out"].as_str().unwrap().parse().unwrap();
        let value = decode_with_value_and_data(&item, &[0x80]).map(|read| read.request().value).ok();
        let data = decode_with_value_and_data(&[0x80], &item).map(|read| read.request().data.to_vec()).ok();
        match &case["in"] {
            Value::Number(number) => assert_eq!(value, number.as_u64().map(U256::from), "{name}"),
            Value::String(text) if text.starts_with('#') => {
                assert_eq!(value, text[1..].parse().ok(), "{name}");
            }
            Value::String(text) if !text.ends_with("VALID") => {
                assert_eq!(data.as_deref(), Some(text.as_bytes()), "{name}");
            }
            _ => assert_eq!((value, data), (None, None), "{name}"),
        }
    }
}
