//! The table of Synod's RPC methods. Each row has a method's name, parameters, handler and description.
//!
//! The server registers these rows and `docs/rpc.md` is generated from them, so the two always agree. A
//! handler reads its parameters through [`Call`], which takes their names and formats from the row.

use std::pin::Pin;
use std::sync::Arc;

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::{RpcModule, StopHandle};

use super::arguments::Parameter;
use super::backend::Backend;
use super::context::{Answer, Call, Context};
use super::limits::RpcLimits;
use super::{
    catalogue, chain, committee, contracts, discover, ethereum, failed_calls, mining, subscriptions,
    test_controls,
};

/// The maximum number of headers that one call returns.
pub const HEADERS_LIMIT: u32 = 2_000;
/// The maximum number of account history items that one call returns.
pub const HISTORY_LIMIT: u32 = 1_000;

/// The declaration of an RPC method, used for registration and for the manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Method {
    /// The method's name.
    pub name: &'static str,
    /// The method's parameters, in order.
    pub parameters: &'static [Parameter],
    /// A description of the method's result or effect.
    pub returns: &'static str,
}

/// Returns Synod's own RPC methods, in the order in which the manual lists them.
pub fn all() -> impl Iterator<Item = &'static Method> {
    CALLS.iter().chain([&SUBSCRIBE, &UNSUBSCRIBE])
}

/// Builds the jsonrpsee module that serves all methods from `backend`.
pub(super) fn register(
    backend: Arc<dyn Backend>,
    limits: &RpcLimits,
    stop: StopHandle,
) -> Result<RpcModule<Context>, RegisterMethodError> {
    let mut module = RpcModule::new(Context::new(backend, limits, stop));
    register_calls(&mut module)?;
    subscriptions::register(&mut module)?;
    ethereum::register(&mut module)?;
    Ok(module)
}

/// A method handler. All handlers have this one type, so that the server code around them is compiled only
/// once.
type Answering = for<'a> fn(Call<'a>) -> Pin<Box<dyn Future<Output = Answer> + Send + 'a>>;

pub(super) fn register_call(
    module: &mut RpcModule<Context>,
    method: &'static Method,
    answer: Answering,
) -> Result<(), RegisterMethodError> {
    module.register_async_method(method.name, move |params, context, extensions| async move {
        answer(Call::new(method, &params, &context, &extensions)?)
            .await
            .map_err(|refusal| ethereum::to_json_rpc_error(method, refusal))
    })?;
    Ok(())
}

macro_rules! methods {
    ($($name:literal [$($parameter:expr),*] => $answer:path, $returns:literal;)*) => {
        pub(super) const CALLS: &[Method] =
            &[$(Method { name: $name, parameters: &[$($parameter),*], returns: $returns }),*];

        pub(super) fn register_calls(
            module: &mut RpcModule<Context>,
        ) -> Result<(), RegisterMethodError> {
            let mut rows = CALLS.iter();
            $(
                let method = rows.next().expect("each function has a row");
                $crate::rpc::methods::register_call(module, method, |call| Box::pin($answer(call)))?;
            )*
            Ok(())
        }
    };
}
pub(super) use methods;

methods! {
    "synod_status" [] => chain::status,
        "the node's chain tip, peers, mempool, miner and consensus state; whether the node is ready, \
         and if not, why";
    "synod_genesis" [] => chain::genesis,
        "the genesis document";
    "synod_fees" [] => chain::fees,
        "the base fees of the latest and the next block, and a suggested priority fee (tip)";
    "synod_peers" [] => chain::peers,
        "the connected peers";
    "synod_account" [ADDRESS, BLOCK.optional()] => chain::account,
        "an account's balance, nonce and pending amounts";
    "synod_history" [ADDRESS, CURSOR.optional(), LIMIT, KINDS.optional()] => chain::history,
        "one page of the payments that an account sent and received, newest first";
    "synod_nonce_uses" [ADDRESS, NONCES, CURSOR.optional()] => chain::nonce_uses,
        "the executed transactions that have used these nonces of an account";
    "synod_transaction" [ID] => chain::transaction,
        "the status of a transaction, and its receipt";
    "synod_block" [BLOCK, FULL.optional()] => chain::block,
        "a block with its transaction ids, or with the full transactions if `full` is true";
    "synod_headers" [FROM_HEIGHT, COUNT] => chain::headers,
        "consecutive 80-byte block headers";
    "synod_active_blocks" [BLOCK_COUNT, BELOW.optional()] => chain::active_blocks,
        "the newest blocks that have transactions, however old";
    "synod_proof" [ADDRESS, EPOCHS.optional()] => chain::proof,
        "an account with its Merkle proof, for `synod chain verify`; if `epochs` is false, the \
         proofs of committee changes are omitted";
    "synod_inclusion" [BLOCK, INDEXES] => chain::inclusion,
        "the transactions at the given indexes of a block and their receipts, with Merkle proofs and \
         a certificate";
    "synod_pool" [ADDRESS.optional()] => chain::pool,
        "the transactions in the mempool, and why each is still pending";
    "synod_submit" [TRANSACTION] => chain::submit,
        "submits a signed transaction; submitting it again returns its status";
    "synod_call" [CALL, BLOCK.optional(), TIME.optional()] => contracts::call,
        "the result of a simulated call, which sees `time` as its block's time; no transaction is submitted";
    "synod_estimate_gas" [CALL, BLOCK.optional(), TIME.optional()] => contracts::estimate_gas,
        "the gas limit that a call needs";
    "synod_failed_calls" [CURSOR.optional()] => failed_calls::poll,
        "on a test network, the requests to `eth_call`, `eth_estimateGas` and `eth_sendTransaction` that have \
         failed since the cursor";
    "synod_code" [ADDRESS, BLOCK.optional()] => contracts::code,
        "the code of a contract";
    "synod_storage" [ADDRESS, SLOT, BLOCK.optional()] => contracts::storage,
        "the value of a storage slot";
    "synod_contract" [ADDRESS, BLOCK.optional(), IMPLEMENTATIONS.optional()] => catalogue::contract,
        "the proxies and the implementation behind an address, with the names and ABIs that match their code \
         in the node's catalogue";
    "synod_declarations" [SELECTOR] => catalogue::declarations,
        "the functions, errors or events with this selector in the node's catalogue, as an ABI";
    "synod_catalogue" [] => catalogue::status,
        "the size of the node's catalogue, and any problem with its file";
    "synod_logs" [LOGS] => contracts::logs,
        "one page of matching contract events";
    "synod_trace" [ID] => contracts::trace,
        "the call tree of an included transaction";
    "synod_authorizations" [ID] => contracts::authorizations,
        "the EIP-7702 authorisations of a transaction, with their signers";
    "synod_validators" [] => committee::validators,
        "the current committee and its members (validators)";
    "synod_rules" [ADDRESS.optional(), BLOCK.optional()] => committee::rules,
        "the chain rules after a block and the heights at which they took effect, the allowlisted \
         nodes and accounts, and the coin supply";
    "synod_certificate" [BLOCK.optional()] => committee::certificate,
        "the certificate (a quorum of signatures) that makes a block final";
    "synod_epochs" [FROM_EPOCH, EPOCH_COUNT] => committee::epochs,
        "the end-of-epoch proofs, each of which proves the next committee";
    "synod_evidence" [] => committee::evidence,
        "evidence against members that signed conflicting statements, including both statements";
    "synod_recent" [] => committee::recent,
        "recent leader changes with their reasons, and recently reverted blocks";
    "synod_readIndex" [] => committee::read_index,
        "the lowest height for a linearizable read, which sees everything that was final when the \
         request arrived";
    "synod_readiness" [] => committee::readiness,
        "each member's supported consensus protocols and rules, its followers and whether it votes; \
         also the members proven to be Byzantine";
    "synod_template" [REWARD_TO, WAIT_FOR_CHANGE_OF.optional()] => mining::template,
        "a block template to mine; with `wait_for_change_of`, waits until that template is outdated";
    "synod_solve" [TEMPLATE_ID, EXTRA_NONCE, TIME, NONCE] => mining::solve,
        "submits a proof-of-work solution for a template";
    "synod_test_clock" [SECRET, AHEAD_MS] => test_controls::set_clock,
        "only for the gateway of `--test-controls`: moves the node's clock forward";
    "synod_test_check" [SECRET, ADDRESS, TRANSACTION.optional()] => test_controls::check,
        "only for the gateway of `--test-controls`: checks a transaction, and returns the tip, the fees and a nonce";
    "synod_test_propose" [SECRET, GIVEN_BLOCKS] => test_controls::propose,
        "only for the gateway of `--test-controls`: proposes the given blocks, and returns the last when it is final";
    "rpc.discover" [] => discover::document,
        "an OpenRPC document that describes all methods, including the Ethereum methods";
}

/// The declaration of `synod_subscribe`, which [`subscriptions`] registers together with [`UNSUBSCRIBE`].
pub(super) const SUBSCRIBE: Method = Method {
    name: "synod_subscribe",
    parameters: &[TOPIC, OPTIONS.optional()],
    returns: "subscribes to blocks, transactions or contract events over WebSocket",
};
/// The declaration of `synod_unsubscribe`, which jsonrpsee handles itself.
pub(super) const UNSUBSCRIBE: Method =
    Method { name: "synod_unsubscribe", parameters: &[SUBSCRIPTION], returns: "ends a subscription" };

const ADDRESS: Parameter = Parameter::new("address", AN_ADDRESS);
const AHEAD_MS: Parameter = Parameter::new("ahead_ms", "a number of milliseconds");
const AN_ADDRESS: &str =
    "an address: 0x and 40 hex digits, with a valid EIP-55 checksum if the case is mixed";
const BELOW: Parameter = Parameter::new("below", "a height");
const BLOCK: Parameter = Parameter::new(
    "block",
    "latest, safe, settled, genesis, a height, or 0x and the 64 hex digits of a block's hash",
);
const BLOCK_COUNT: Parameter = Parameter::count("count", 50, Some(10));
const CALL: Parameter = Parameter::new(
    "call",
    "an object with the optional fields from, to, data, value, gas_limit, max_fee, max_tip and nonce",
);
const COUNT: Parameter = Parameter::count("count", HEADERS_LIMIT, None);
const CURSOR: Parameter = Parameter::new("cursor", "the next_cursor of the previous page");
const EPOCH_COUNT: Parameter = Parameter::count("count", 500, None);
const EPOCHS: Parameter = Parameter::new("epochs", "true or false");
const EXTRA_NONCE: Parameter = Parameter::new("extra_nonce", "a number, or a decimal string");
const FROM_EPOCH: Parameter = Parameter::new("from_epoch", "the number of an epoch");
const FROM_HEIGHT: Parameter = Parameter::new("from_height", "a height");
const FULL: Parameter = Parameter::new("full", "true or false");
const GIVEN_BLOCKS: Parameter =
    Parameter::new("blocks", "an object with height, count, time, interval_ms, transactions and standby");
const ID: Parameter = Parameter::new("id", "a transaction's id: 0x and 64 hex digits");
const IMPLEMENTATIONS: Parameter = Parameter::new("implementations", "the implementations of a traced call");
const INDEXES: Parameter = Parameter::new("indexes", "a list of zero-based transaction indexes in the block");
const KINDS: Parameter = Parameter::new("kinds", "transactions, balance, tokens, distinct_tokens or all");
const LIMIT: Parameter = Parameter::count("limit", HISTORY_LIMIT, Some(50));
const LOGS: Parameter = Parameter::new(
    "logs",
    "an object with filter (addresses, topics), from_height, to_height, cursor and limit",
);
const NONCE: Parameter = Parameter::new("nonce", "a number below 2^32");
const NONCES: Parameter = Parameter::new("nonces", "a list of an account's nonces");
const OPTIONS: Parameter = Parameter::new(
    "options",
    "an object with the optional fields cursor (from an event), accounts (for transactions) and \
     filter (for logs)",
);
const REWARD_TO: Parameter = Parameter::new("reward_to", AN_ADDRESS);
const SECRET: Parameter = Parameter::new("secret", "0x and 64 hex digits");
const SELECTOR: Parameter =
    Parameter::new("selector", "0x and 8 hex digits, or the 64 hex digits of an event's topic");
const SLOT: Parameter = Parameter::new("slot", "0x and 64 hex digits");
const SUBSCRIPTION: Parameter = Parameter::new("subscription", "the id that synod_subscribe returned");
const TEMPLATE_ID: Parameter = Parameter::new("template_id", "a template_id");
const TIME: Parameter = Parameter::new("time", "seconds since the Unix epoch");
const TOPIC: Parameter = Parameter::new("topic", "blocks, transactions, logs or settled");
const TRANSACTION: Parameter =
    Parameter::new("transaction", "a signed transaction's bytes: 0x and hex digits");
const WAIT_FOR_CHANGE_OF: Parameter = Parameter::new("wait_for_change_of", "a template_id");
