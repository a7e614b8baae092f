//! The `eth`, `net`, `web3`, `txpool`, `debug` and `trace` namespaces, for MetaMask, cast, ethers, viem and other
//! Ethereum tools.
//!
//! - [`table`] lists all methods and their handlers.
//! - [`mod@reference`], [`request`] and [`overrides`] parse block references, calls, log filters and
//!   overrides.
//! - [`block`], [`transaction`] and [`receipt`] define the results, following the execution-apis schemas.
//! - [`accounts`], [`blocks`], [`calls`], [`fees`], [`logs`], [`network`], [`pool`], [`simulate`] and
//!   [`submit`] contain the handlers.
//! - [`signing`] and [`typed_data`] sign with the well-known accounts of test networks. [`simulators`] covers
//!   the methods specific to anvil and Hardhat Network.
//! - [`debug`] produces traces, in the formats of [`call_tree`], [`prestate`] and [`struct_logs`].
//!   [`creator`] finds a contract's creator.
//! - [`parity`] implements the Parity-style `trace_*` methods for indexers.
//! - [`subscribe`] sends new heads, logs and pending transactions over WebSocket, and [`filters`] offers them
//!   to clients that poll. Both read logs through [`events`].
//!
//! Quantities are hex without leading zeros. Block hashes use the byte order that contracts see from
//! `BLOCKHASH`, which is the reverse of the order in `synod_*` methods.

mod accounts;
mod block;
mod blocks;
mod call_tree;
mod calls;
mod creator;
mod debug;
mod events;
mod fees;
mod filters;
pub(super) mod fuzzing;
mod logs;
pub(super) mod network;
mod overrides;
mod parity;
pub mod pool;
mod prestate;
mod receipt;
mod reference;
mod request;
mod signing;
mod simulate;
mod simulators;
mod struct_logs;
mod submit;
mod subscribe;
mod table;
mod transaction;
mod typed_data;

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::RpcModule;
use jsonrpsee::types::ErrorObjectOwned;
use synod_api::types::{ApiError, ErrorCode};

use super::context::Context;
use super::limits::RpcLimits;
use super::methods::Method;
use super::{failed_calls, log_cache};
pub(super) use creator::CreatorTracer;
use events::RecentEvents;
use filters::Filters;
pub(super) use parity::FlatTracer;
pub use request::Unsigned;
pub(super) use signing::TestAccounts;
pub use signing::{WELL_KNOWN_KEYS, hardhat_keys};
pub(super) use simulators::no_method;
pub use submit::{as_submission_error, decode_raw_transaction};
pub use transaction::{Style, raw as encode_raw_transaction};

/// The state behind Ethereum subscriptions and polling filters: a cache of recent event logs, and the
/// installed filters.
#[derive(Debug)]
pub(super) struct Followers {
    events: RecentEvents,
    filters: Filters,
}

impl Followers {
    pub(super) fn new(limits: &RpcLimits) -> Self {
        Self { events: RecentEvents::default(), filters: Filters::new(limits) }
    }
}

/// Returns descriptions of the limits of individual methods, for the manual.
pub(super) fn limit_descriptions() -> Vec<(&'static str, String)> {
    let mib = |bytes: usize| bytes >> 20;
    let events = logs::MOST;
    let time = logs::TIME.as_secs();
    vec![
        (
            "`eth_getLogs`, `eth_getFilterChanges`",
            format!(
                "{events} events, {} MiB of event data, {time} s; a filter returns the rest at its \
                 next poll; `eth_getLogs` returns a single block up to `rpc.max_response_size`",
                mib(logs::MOST_BYTES)
            ),
        ),
        (
            "reverted events that can be reported as removed",
            format!("those of {} blocks, {} MiB", log_cache::MAX_BLOCKS, mib(log_cache::MAX_BYTES)),
        ),
        ("lifetime of a filter that is not polled", format!("{} s", filters::IDLE_TIMEOUT.as_secs())),
        (
            "requests kept for `synod_failed_calls`",
            format!(
                "{}, {} KiB; recorded for {} s after a poll",
                failed_calls::MAX_CALLS,
                failed_calls::MAX_BYTES >> 10,
                failed_calls::RECORDING_TIME.as_secs()
            ),
        ),
        ("`eth_feeHistory`", format!("{} blocks, {} percentiles", fees::MOST_BLOCKS, fees::MOST_PERCENTILES)),
        ("`txpool_content`", format!("{} transactions, {} MiB in total", pool::MOST, mib(pool::MOST_BYTES))),
        ("`eth_simulateV1`", format!("{} blocks", synod_ledger::simulated_blocks::MOST_BLOCKS)),
        (
            "`eth_signTypedData_v4`",
            format!("{} KiB, {} types", typed_data::MOST_BYTES >> 10, typed_data::MOST_TYPES),
        ),
        ("timeout of `eth_sendTransaction`", format!("{} s", signing::WAIT.as_secs())),
        (
            "timeout of `eth_sendRawTransactionSync`",
            format!(
                "{} s by default, or up to {} s on request",
                submit::USUAL_WAIT.as_secs(),
                submit::LONGEST_WAIT.as_secs()
            ),
        ),
        ("a trace of instructions", format!("{} steps", debug::STEPS)),
        (
            "`trace_filter`",
            format!("{} blocks, {} s", parity::FILTER_BLOCKS, parity::FILTER_TIMEOUT.as_secs()),
        ),
        (
            "the traces in one response",
            "`rpc.max_response_size`; a quarter of it for the data of a `callTracer`".to_owned(),
        ),
    ]
}

/// Returns all Ethereum methods, in the order in which the manual lists them.
pub fn methods() -> impl Iterator<Item = &'static Method> {
    table::CALLS.iter().chain([&table::SUBSCRIBE, &table::UNSUBSCRIBE])
}

pub(super) fn register(module: &mut RpcModule<Context>) -> Result<(), RegisterMethodError> {
    table::register_calls(module)?;
    subscribe::register(module)
}

/// Converts a `not_found` error into `None`, because Ethereum methods return `null` in that case.
fn none_if_not_found<T>(found: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match found {
        Err(refusal) if refusal.code == ErrorCode::NotFound => Ok(None),
        found => found.map(Some),
    }
}

/// Prefixes an error's message with geth's wording, by which Ethereum tools recognise the error.
fn with_geth_wording(refusal: ApiError) -> ApiError {
    let has = |detail: &str| refusal.details.as_ref().is_some_and(|details| details.get(detail).is_some());
    let words = match refusal.code {
        ErrorCode::WrongChain if has("signed_for") => "invalid chain id for signer",
        ErrorCode::WrongChain => "only replay-protected (EIP-155) transactions allowed over RPC",
        ErrorCode::BadSignature => "invalid sender",
        ErrorCode::TooLarge if has("block_gas") => "exceeds block gas limit",
        ErrorCode::TooLarge if has("transaction_gas") => "transaction gas limit too high",
        ErrorCode::TooLarge => "oversized data",
        ErrorCode::InsufficientFunds => "insufficient funds for gas * price + value",
        ErrorCode::ReplacementUnderpriced => "replacement transaction underpriced",
        ErrorCode::FeeTooLow => "max fee per gas less than block base fee",
        ErrorCode::GasTooLow => "intrinsic gas too low",
        ErrorCode::PoolFull => "txpool is full",
        _ => return refusal,
    };
    with_prefix(words, refusal)
}

/// Prefixes the error of a state query with the text that geth uses for the same problem, so that Ethereum
/// tools recognise it. For example, an unknown block gives "header not found".
fn with_geth_state_wording(refusal: ApiError) -> ApiError {
    match refusal.code {
        ErrorCode::NotFound => with_prefix("header not found", refusal),
        ErrorCode::Pruned => with_prefix("historical state is not available", refusal),
        _ => with_geth_wording(refusal),
    }
}

/// Converts an RPC method's error into a JSON-RPC error.
///
/// If an Ethereum method fails because a block was pruned, the error gets geth's code 4444, which tells tools
/// to try another node. An error about pruned state keeps its usual code.
pub(super) fn to_json_rpc_error(method: &Method, refusal: ApiError) -> ErrorObjectOwned {
    let is_block = refusal.code == ErrorCode::Pruned
        && refusal.details.as_ref().is_some_and(|details| details.get("first_height").is_some());
    if !is_block || method.name.starts_with("synod_") {
        return refusal.into();
    }
    let message = refusal.message.replacen(ErrorCode::Pruned.as_str(), "pruned history unavailable", 1);
    ErrorObjectOwned::owned(4444, message, Some(refusal.to_data()))
}

fn with_prefix(words: &str, refusal: ApiError) -> ApiError {
    ApiError { message: format!("{words}: {}", refusal.message), ..refusal }
}
