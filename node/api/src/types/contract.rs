//! RPC types for contracts: simulated calls, code, storage, events and traces.
//!
//! A call that reverts or halts still has a normal result, with the revert data in `output` and a
//! human-readable `reason`. An RPC error means that the call could not be run at all.

use alloy_primitives::keccak256;
use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, BlockHash, Bytes, Height, TransactionId, U256, UnixMillis};

use super::effects::{ConsoleOutput, TraceEffects};
use super::text;
use super::transaction::{AccessView, LogView};

/// The first parameter of `synod_call` and `synod_estimate_gas`. All fields are optional.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CallRequest {
    /// The caller; the zero address by default.
    #[serde(with = "text::checksummed::option", skip_serializing_if = "Option::is_none")]
    pub from: Option<Address>,
    /// The account to call; `null` creates a contract.
    #[serde(with = "text::checksummed::option", skip_serializing_if = "Option::is_none")]
    pub to: Option<Address>,
    /// The call data, or the init code of a contract creation.
    pub data: Bytes,
    /// The amount to send with the call, in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The call's gas limit. Defaults to the maximum that the node allows.
    #[serde(with = "text::exact::option", skip_serializing_if = "Option::is_none")]
    pub gas_limit: Option<u64>,
    /// The maximum fee per unit of gas, in wei. Defaults to 0.
    #[serde(with = "text", skip_serializing_if = "is_zero")]
    pub max_fee: u128,
    /// The maximum priority fee (tip) per unit of gas, in wei.
    #[serde(with = "text", skip_serializing_if = "is_zero")]
    pub max_tip: u128,
    /// The nonce of the simulated transaction. The node applies the sender's pending transactions with lower
    /// nonces before the call. If no nonce is given, it applies all of the sender's pending transactions.
    #[serde(with = "text::exact::option", skip_serializing_if = "Option::is_none")]
    pub nonce: Option<u64>,
    /// The call's access list (EIP-2930).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub access_list: Vec<AccessView>,
}

fn is_zero(fee: &u128) -> bool {
    *fee == 0
}

/// The result of `synod_call`: the outcome of a simulated call on the state of a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallView {
    /// True if the call succeeded.
    pub succeeded: bool,
    /// The return data (the deployed code for a creation), or the revert data.
    pub output: Bytes,
    /// A human-readable reason for the failure, as far as it can be decoded without the contract's ABI.
    pub reason: Option<String>,
    /// The kind of exceptional halt, if the call itself ended with one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halt: Option<HaltKind>,
    /// The gas that the call would be charged for.
    #[serde(with = "text::exact")]
    pub gas_used: u64,
    /// The address of the contract that the call would create.
    #[serde(with = "text::checksummed::option")]
    pub created: Option<Address>,
    /// The events that the call would emit.
    pub logs: Vec<LogView>,
    /// The call's `console.log` messages.
    #[serde(flatten)]
    pub console: ConsoleOutput,
    /// The height of the block on whose state the call was simulated.
    pub height: Height,
    /// The hash of the block on whose state the call was simulated.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// The kinds of exceptional halt that clients treat differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HaltKind {
    /// The call ran out of gas.
    OutOfGas,
    /// The network's rules do not let the sender create contracts.
    MayNotDeploy,
    /// The sender has already paid under the payment name that the call claims.
    NameUsed,
    /// Any other halt.
    #[serde(other)]
    Other,
}

/// The result of `synod_estimate_gas`: the gas limit that a call needs on the state of a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EstimateView {
    /// A gas limit with which the call succeeds, at most 1/64 above the minimum. `null` if the call fails
    /// even with the highest limit that this node allows.
    #[serde(with = "text::exact::option")]
    pub gas: Option<u64>,
    /// The revert data, if the call fails.
    pub output: Bytes,
    /// A human-readable reason, if the call fails.
    pub reason: Option<String>,
    /// The kind of exceptional halt, if the call itself ended with one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halt: Option<HaltKind>,
    /// The call's `console.log` messages, if it fails.
    #[serde(flatten)]
    pub console: ConsoleOutput,
    /// The height of the block on whose state the call was simulated.
    pub height: Height,
    /// The hash of the block on whose state the call was simulated.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// The result of `synod_code`: an account's bytecode at a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeView {
    /// The account's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The account's bytecode. Empty if the account is not a contract.
    pub code: Bytes,
    /// The Keccak-256 hash of the bytecode, or `null` if the account is not a contract.
    pub code_hash: Option<B256>,
    /// The height of the block at which the code was read.
    pub height: Height,
    /// The hash of the block at which the code was read.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// The result of `synod_storage`: the value of a contract's storage slot at a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageView {
    /// The contract's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The key of the storage slot.
    pub slot: B256,
    /// The slot's value, which is zero if the slot is unset.
    pub value: B256,
    /// The height of the block at which the slot was read.
    pub height: Height,
    /// The hash of the block at which the slot was read.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// A filter for events.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogsFilter {
    /// The contracts whose events match. An empty list matches all contracts.
    #[serde(with = "text::checksummed::list")]
    pub addresses: Vec<Address>,
    /// The allowed values of each topic, in order. An empty list allows any value.
    pub topics: Vec<Vec<B256>>,
}

/// The parameter of `synod_logs`. A page holds at most `limit` events and covers at most 1,000 blocks. The same request
/// with `cursor` set to the page's `next_cursor` returns the next page.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogsRequest {
    /// The filter for events.
    pub filter: LogsFilter,
    /// The first block to search. Defaults to the chain tip.
    pub from_height: Option<Height>,
    /// The last block to search. Defaults to the chain tip.
    pub to_height: Option<Height>,
    /// The `next_cursor` of the previous page. Used instead of `from_height`.
    pub cursor: Option<String>,
    /// The maximum number of events to return, up to 10,000. Defaults to 1,000.
    pub limit: Option<u32>,
}

/// A contract event and its position in the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogItem {
    /// The event's contract address, topics and data.
    #[serde(flatten)]
    pub log: LogView,
    /// The id of the transaction that emitted the event.
    #[serde(with = "text")]
    pub transaction: TransactionId,
    /// The zero-based index of the emitting transaction in its block.
    pub transaction_index: u32,
    /// The zero-based index of the event among all events of its block.
    pub index: u32,
    /// The block's height.
    pub height: Height,
    /// The hash of the event's block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The block's time.
    pub time: UnixMillis,
}

/// The result of `synod_logs`: one page of events, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogsPage {
    /// The matching events on this page.
    pub logs: Vec<LogItem>,
    /// The cursor of the next page, or `null` at the end of the block range.
    pub next_cursor: Option<String>,
    /// The chain height at which the page was read.
    pub height: Height,
}

/// One call or creation of a traced transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TracedCall {
    /// The index of the parent call in the trace, or `null` for the top-level call.
    pub parent: Option<u32>,
    /// The call depth, which is 0 for the top-level call.
    pub depth: u32,
    /// The kind of call: `call`, `call_code`, `delegate_call`, `static_call`, `create` or `create2`.
    pub kind: String,
    /// The caller as seen by the called code (`msg.sender`).
    #[serde(with = "text::checksummed")]
    pub caller: Address,
    /// The account whose storage the code used; the new contract for a creation.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The account whose code ran.
    #[serde(with = "text::checksummed")]
    pub code_address: Address,
    /// The amount sent with the call, in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The gas that was available to the call.
    #[serde(with = "text::exact")]
    pub gas: u64,
    /// The gas that the call used, including its subcalls.
    #[serde(with = "text::exact")]
    pub gas_used: u64,
    /// The call data, or the init code of a creation. Empty if the trace had reached its size limit.
    pub input: Bytes,
    /// The return data or the revert data. Empty if the trace had reached its size limit.
    pub output: Bytes,
    /// True if the call succeeded.
    pub succeeded: bool,
    /// A human-readable reason, if the call failed.
    pub reason: Option<String>,
    /// The events that this call emitted, excluding those of subcalls. They are discarded from the chain if
    /// the call is reverted.
    pub logs: Vec<LogView>,
    /// For each of `logs`, the number of direct subcalls that had started before it.
    pub log_positions: Vec<u32>,
    /// The account that received the contract's balance, if the contract self-destructed.
    #[serde(with = "text::checksummed::option")]
    pub self_destructed_to: Option<Address>,
    /// The balance in wei that the contract passed on, if it self-destructed.
    #[serde(with = "text::option")]
    pub self_destructed_value: Option<U256>,
    /// True if the call has no effect, because it or one of its callers failed.
    pub undone: bool,
    /// True for a function call to an address without code. Such a call succeeds without doing anything.
    pub no_code: bool,
    /// The name of the called precompile, whose input and output are not ABI-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub precompile: Option<String>,
    /// The contract whose code ran, if the account at `code_address` delegates its code (EIP-7702).
    #[serde(default, with = "text::checksummed::option", skip_serializing_if = "Option::is_none")]
    pub delegate: Option<Address>,
    /// The contracts to which the call was forwarded, outermost first: the `delegate`, and the targets of the
    /// delegate calls that passed the input on.
    #[serde(default, with = "text::checksummed::list", skip_serializing_if = "Vec::is_empty")]
    pub implementations: Vec<Address>,
}

/// The result of `synod_trace`: the call trace from re-executing a transaction on its original state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceView {
    /// The id of the traced transaction.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// The height of the transaction's block.
    pub height: Height,
    /// The hash of the transaction's block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The transaction's zero-based index in its block.
    pub index: u32,
    /// True if the transaction succeeded.
    pub succeeded: bool,
    /// A human-readable reason, if the transaction failed.
    pub reason: Option<String>,
    /// The gas that the transaction was charged for, including the intrinsic 21,000 and after the refund.
    #[serde(with = "text::exact")]
    pub gas_used: u64,
    /// The gas that was refunded to the sender.
    #[serde(with = "text::exact")]
    pub gas_refunded: u64,
    /// The transaction's calls in the order in which they started, so each call follows its parent.
    pub calls: Vec<TracedCall>,
    /// The number of calls that were omitted because the trace reached its limit.
    pub omitted: u32,
    /// The index in `calls` of the call in which the failure began, as [`Self::find_cause`] selects it.
    pub cause: Option<u32>,
    /// True if some inputs, outputs or events were omitted because the trace reached its size limit.
    pub lacks_data: bool,
    /// The inner payments and the `console.log` messages, which [`Self::derive_effects`] computes from `calls`.
    #[serde(flatten)]
    pub effects: TraceEffects,
}

/// The maximum length of a decoded revert reason, in characters.
const REASON_LIMIT: usize = 512;

/// Decodes Solidity revert data into a readable reason: the text of `Error(string)`, or the meaning of
/// `Panic(uint256)`. The text comes from an untrusted contract, so control characters are replaced with
/// spaces.
pub fn revert_reason(output: &[u8]) -> Option<String> {
    let (selector, rest) = output.split_first_chunk::<4>()?;
    let word = |index: usize| rest.get(index * 32..index * 32 + 32).map(U256::from_be_slice);
    if *selector == keccak256(b"Error(string)")[..4] {
        let length = usize::try_from(word(1)?).ok()?;
        let text = String::from_utf8_lossy(rest.get(64..)?.get(..length)?).into_owned();
        let readable = |letter: char| if letter.is_control() { ' ' } else { letter };
        return Some(text.chars().take(REASON_LIMIT).map(readable).collect());
    }
    if *selector == keccak256(b"Panic(uint256)")[..4] {
        return Some(describe_panic(word(0)?).to_owned());
    }
    None
}

/// Describes a Solidity panic code in the compiler's own terms, so that users can search for the text.
pub fn describe_panic(code: U256) -> &'static str {
    match u8::try_from(code) {
        Ok(0x00) => "generic compiler inserted panic",
        Ok(0x01) => "assertion failed",
        Ok(0x11) => "arithmetic underflow or overflow",
        Ok(0x12) => "division or modulo by zero",
        Ok(0x21) => "enum conversion error",
        Ok(0x22) => "invalid encoding in storage",
        Ok(0x31) => "empty array pop",
        Ok(0x32) => "array out of bounds access",
        Ok(0x41) => "too large allocation or too large array",
        Ok(0x51) => "calling invalid internal function",
        _ => "unknown panic code",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &[u8], length: u64) -> Vec<u8> {
        let words = [U256::from(32), U256::from(length)].map(|word| word.to_be_bytes::<32>());
        [&keccak256(b"Error(string)")[..4], &words[0], &words[1], text].concat()
    }

    #[test]
    fn revert_data_is_decoded_into_a_readable_reason() {
        assert_eq!(revert_reason(&error(b"too\x1b poor", 9)).unwrap(), "too  poor");
        assert_eq!(revert_reason(&error(b"cut off", 8)), None);
        assert_eq!(revert_reason(&error(b"", u64::MAX)), None);
        let panic = [&keccak256(b"Panic(uint256)")[..4], &U256::from(0x11).to_be_bytes::<32>()].concat();
        assert_eq!(revert_reason(&panic).unwrap(), "arithmetic underflow or overflow");
        assert_eq!(revert_reason(&panic[..30]), None);
        assert_eq!(revert_reason(b"\x01\x02\x03\x04"), None);
        assert_eq!(revert_reason(b""), None);
    }

    #[test]
    fn requests_may_be_empty_and_unknown_fields_are_rejected() {
        assert_eq!(serde_json::from_str::<CallRequest>("{}").unwrap(), CallRequest::default());
        assert_eq!(serde_json::from_str::<LogsRequest>("{}").unwrap(), LogsRequest::default());
        assert!(serde_json::from_str::<CallRequest>("{\"gas\": 1}").is_err());
        assert!(serde_json::from_str::<LogsRequest>("{\"filter\": {\"address\": []}}").is_err());
        let asked = CallRequest { gas_limit: Some(5), value: U256::from(7), ..CallRequest::default() };
        let text = serde_json::to_string(&asked).unwrap();
        assert_eq!(serde_json::from_str::<CallRequest>(&text).unwrap(), asked);
    }
}
