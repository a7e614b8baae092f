//! The namespaces `eth`, `net`, `web3`, `txpool` and `debug`, for MetaMask, cast, ethers, viem and other Ethereum tools.
//!
//! - [`table`]: all methods and their functions.
//! - [`mod@reference`]: references to blocks. [`request`], [`overrides`]: calls and event filters.
//! - [`block`], [`transaction`], [`receipt`]: the answers, in the form of the public execution-apis schemas.
//! - [`accounts`], [`blocks`], [`calls`], [`fees`], [`logs`], [`network`], [`pool`], [`simulate`], [`submit`]: the methods.
//! - [`signing`], [`typed_data`]: the well-known accounts of test networks. [`simulators`]: what only anvil and Hardhat
//!   Network have.
//! - [`debug`]: traces, written by [`call_tree`], [`prestate`] and [`struct_logs`]. [`creator`]: who made a contract.
//! - [`subscribe`]: new heads, events and pending transactions over WebSocket. [`filters`]: the same for clients that
//!   poll. Both read events through [`events`].
//!
//! Quantities are hex without leading zeros. Block hashes are in the byte order that contracts see from `BLOCKHASH`,
//! the reverse of `synod_*`.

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
mod logs;
mod network;
mod overrides;
mod pool;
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

use super::backend::Backend;
use super::context::Context;
use super::limits::RpcLimits;
use super::methods::Method;
use super::types::{ErrorCode, Refusal};
use events::RecentEvents;
use filters::Filters;
pub(super) use signing::TestAccounts;
pub(super) use simulators::no_method;

/// The state that subscriptions and filters share.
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

/// The bounds of single methods, in words.
pub(super) fn limits() -> Vec<(&'static str, String)> {
    let mib = |bytes: usize| bytes >> 20;
    let events = logs::MOST;
    let time = logs::TIME.as_secs();
    vec![
        (
            "`eth_getLogs`, `eth_getFilterChanges`",
            format!(
                "{events} events, {} MiB of them, {time} s; a filter gives the rest at its next poll",
                mib(logs::MOST_BYTES)
            ),
        ),
        ("a filter that nobody polls", format!("{} s", filters::KEPT.as_secs())),
        ("`eth_feeHistory`", format!("{} blocks, {} percentiles", fees::MOST_BLOCKS, fees::MOST_PERCENTILES)),
        ("`txpool_content`", format!("{} transactions, {} MiB of them", pool::MOST, mib(pool::MOST_BYTES))),
        ("`eth_simulateV1`", format!("{} blocks", synod_ledger::simulation::MOST_BLOCKS)),
        (
            "`eth_signTypedData_v4`",
            format!("{} KiB, {} types", typed_data::MOST_BYTES >> 10, typed_data::MOST_TYPES),
        ),
        ("the wait of `eth_sendTransaction`", format!("{} s", signing::WAIT.as_secs())),
        (
            "the wait of `eth_sendRawTransactionSync`",
            format!(
                "{} s, or as asked up to {} s",
                submit::USUAL_WAIT.as_secs(),
                submit::LONGEST_WAIT.as_secs()
            ),
        ),
        (
            "a trace",
            format!(
                "{} steps; {} calls, {} MiB of their data",
                debug::STEPS,
                call_tree::CALLS,
                mib(call_tree::BYTES)
            ),
        ),
    ]
}

/// All methods, in the order of the manual.
pub fn methods() -> impl Iterator<Item = &'static Method> {
    table::CALLS.iter().chain([&table::SUBSCRIBE, &table::UNSUBSCRIBE])
}

pub(super) fn register<B: Backend>(module: &mut RpcModule<Context<B>>) -> Result<(), RegisterMethodError> {
    table::register_calls(module)?;
    subscribe::register(module)
}

/// Turns the refusal `not_found` into `None`, because Ethereum's methods answer `null` then.
fn if_found<T>(found: Result<T, Refusal>) -> Result<Option<T>, Refusal> {
    match found {
        Err(refusal) if refusal.code == ErrorCode::NotFound => Ok(None),
        found => found.map(Some),
    }
}

/// Puts geth's words in front of a refusal's message. Tools recognise refusals by these words.
fn as_tools_know_it(refusal: Refusal) -> Refusal {
    let has = |detail: &str| refusal.details.as_ref().is_some_and(|details| details.get(detail).is_some());
    let words = match refusal.code {
        ErrorCode::NonceTooLow | ErrorCode::NonceTooHigh if refusal.message.starts_with("nonce too") => {
            return refusal;
        }
        ErrorCode::WrongChain if has("signed_for") => "invalid chain id for signer",
        ErrorCode::WrongChain => "only replay-protected (EIP-155) transactions allowed over RPC",
        ErrorCode::BadSignature => "invalid sender",
        ErrorCode::TooLarge if has("block_gas") => "exceeds block gas limit",
        ErrorCode::TooLarge if has("transaction_gas") => "transaction gas limit too high",
        ErrorCode::TooLarge => "oversized data",
        ErrorCode::NonceTooLow => "nonce too low",
        ErrorCode::NonceTooHigh => "nonce too high",
        ErrorCode::InsufficientFunds => "insufficient funds for gas * price + value",
        ErrorCode::ReplacementUnderpriced => "replacement transaction underpriced",
        ErrorCode::FeeTooLow => "max fee per gas less than block base fee",
        ErrorCode::GasTooLow => "intrinsic gas too low",
        ErrorCode::PoolFull => "txpool is full",
        _ => return refusal,
    };
    beginning_with(words, refusal)
}

/// The same for a request about the state at a block.
fn at_block(refusal: Refusal) -> Refusal {
    match refusal.code {
        ErrorCode::NotFound => beginning_with("header not found", refusal),
        ErrorCode::Pruned => beginning_with("historical state is not available", refusal),
        _ => as_tools_know_it(refusal),
    }
}

/// The error for a method's refusal. In Ethereum's methods, geth's number for a pruned block tells a tool to ask another node.
/// Pruned state does not have it.
pub(super) fn numbered(method: &Method, refusal: Refusal) -> ErrorObjectOwned {
    let is_block = refusal.code == ErrorCode::Pruned
        && refusal.details.as_ref().is_some_and(|details| details.get("first_height").is_some());
    if !is_block || method.name.starts_with("synod_") {
        return refusal.into();
    }
    let message = refusal.message.replacen("pruned", "pruned history unavailable", 1);
    ErrorObjectOwned::owned(4444, message, Some(refusal.to_data()))
}

fn beginning_with(words: &str, refusal: Refusal) -> Refusal {
    Refusal { message: format!("{words}: {}", refusal.message), ..refusal }
}
