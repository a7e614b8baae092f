//! Parses the state and block overrides of `eth_call`. An unsupported field is rejected with an error that
//! names it, because ignoring it would give a wrong result.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U64, U256};
use serde::Deserialize;
use serde_json::Value;
use synod_api::types::{ApiError, ErrorCode};
use synod_ledger::overrides::{AccountOverride, BlockOverride, Overrides};

/// The state overrides of a simulated call, keyed by account address.
pub(super) type StateObject = BTreeMap<Address, AccountObject>;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct AccountObject {
    balance: Option<U256>,
    nonce: Option<U64>,
    code: Option<Bytes>,
    /// Replaces the account's entire storage.
    state: Option<BTreeMap<B256, B256>>,
    /// Replaces individual storage slots of the account.
    state_diff: Option<BTreeMap<B256, B256>>,
    #[serde(flatten)]
    others: UnsupportedFields,
}

/// The block overrides of a simulated call.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct BlockObject {
    number: Option<U64>,
    time: Option<U64>,
    gas_limit: Option<U64>,
    #[serde(alias = "coinbase")]
    fee_recipient: Option<Address>,
    #[serde(alias = "random")]
    prev_randao: Option<B256>,
    #[serde(alias = "baseFee")]
    base_fee_per_gas: Option<U256>,
    blob_base_fee: Option<U256>,
    #[serde(flatten)]
    others: UnsupportedFields,
}

/// The override fields that this node does not support, such as `withdrawals` and `movePrecompileToAddress`.
#[derive(Debug, Default, Deserialize)]
struct UnsupportedFields(BTreeMap<String, Value>);

impl UnsupportedFields {
    /// Fails if an unsupported field has a value other than `null` or an empty list. The error echoes the key
    /// only if it looks like a field name, since other text might be a secret (rule RPC-6).
    fn reject_if_set(&self) -> Result<(), ApiError> {
        let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        let Some((name, _)) = self.0.iter().find(|(_, value)| !is_empty(value)) else { return Ok(()) };
        let is_plain = name.len() <= 32 && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        let name = if is_plain { name } else { "of this name" };
        Err(ApiError::new(ErrorCode::Malformed, format!("the override {name} is not supported"))
            .hint("leave it out"))
    }
}

/// Combines state and block overrides. Returns `None` if neither is given.
///
/// # Errors
/// Fails if an account has both `state` and `stateDiff`, or if a field is unsupported.
pub(super) fn overrides(
    state: Option<StateObject>,
    block: Option<BlockObject>,
) -> Result<Option<Overrides>, ApiError> {
    if state.is_none() && block.is_none() {
        return Ok(None);
    }
    let accounts = state.unwrap_or_default().into_iter();
    let accounts = accounts.map(|(address, object)| Ok((address, object.into_override()?)));
    let block = block.unwrap_or_default();
    block.others.reject_if_set()?;
    let block = block.into_override();
    Ok(Some(Overrides { accounts: accounts.collect::<Result<_, ApiError>>()?, block }))
}

impl AccountObject {
    fn into_override(self) -> Result<AccountOverride, ApiError> {
        self.others.reject_if_set()?;
        if self.state.is_some() && self.state_diff.is_some() {
            let sentence = "an account is overridden with state or with stateDiff, not with both";
            return Err(ApiError::new(ErrorCode::Malformed, sentence));
        }
        let has_no_other_slots = self.state.is_some();
        let slots = self.state.or(self.state_diff).unwrap_or_default();
        Ok(AccountOverride {
            balance: self.balance,
            nonce: self.nonce.map(|nonce| nonce.to()),
            code: self.code,
            slots: slots.into_iter().map(|(slot, value)| (slot.into(), value.into())).collect(),
            has_no_other_slots,
        })
    }
}

impl BlockObject {
    fn into_override(self) -> BlockOverride {
        let number = |number: Option<U64>| number.map(|number| number.to());
        BlockOverride {
            number: number(self.number),
            time_seconds: number(self.time),
            gas_limit: number(self.gas_limit),
            coinbase: self.fee_recipient,
            prev_randao: self.prev_randao,
            base_fee: self.base_fee_per_gas,
            blob_base_fee: self.blob_base_fee,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(state: &str, block: &str) -> Result<Option<Overrides>, String> {
        let state = serde_json::from_str(state).map_err(|error| error.to_string())?;
        let block = serde_json::from_str(block).map_err(|error| error.to_string())?;
        overrides(state, block).map_err(|refusal| refusal.message)
    }

    #[test]
    fn state_and_block_overrides_are_parsed_and_unsupported_ones_are_rejected() {
        let who = Address::repeat_byte(1);
        let slot = B256::with_last_byte(2);
        let all = format!(
            r#"{{"{who}": {{"balance": "0x5", "nonce": "0x1", "code": "0x00", "state": {{"{slot}": "{slot}"}}}}}}"#
        );
        let found = read(&all, r#"{"number": "0x7", "coinbase": null, "baseFee": "0x1"}"#).unwrap().unwrap();
        let account = &found.accounts[&who];
        assert_eq!((account.balance, account.nonce), (Some(U256::from(5)), Some(1)));
        assert!(account.has_no_other_slots && account.slots[&U256::from(2)] == U256::from(2));
        assert_eq!((found.block.number, found.block.base_fee), (Some(7), Some(U256::from(1))));
        assert_eq!(read("null", "null"), Ok(None));
        let partly = read(&all.replace("state", "stateDiff"), "null").unwrap().unwrap();
        assert!(!partly.accounts[&who].has_no_other_slots);
        let both = format!(r#"{{"{who}": {{"state": {{}}, "stateDiff": {{}}}}}}"#);
        for state in [both, format!(r#"{{"{who}": {{"movePrecompileToAddress": "{who}"}}}}"#)] {
            assert!(read(&state, "null").is_err(), "{state}");
        }
        assert!(read("null", r#"{"difficulty": "0x1"}"#).is_err());
    }
}
