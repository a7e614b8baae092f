//! The table of methods: each row is a method's name, its parameters, what it returns, and the function that answers.
//!
//! The server registers the rows and `docs/rpc.md` lists them, so neither can have a method that the other lacks. The
//! function reads its parameters through [`Call`], which takes their names and forms from the row.

use std::pin::Pin;
use std::sync::Arc;

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::{RpcModule, StopHandle};

use super::arguments::Parameter;
use super::backend::Backend;
use super::context::{Answer, Call, Context};
use super::limits::RpcLimits;
use super::{chain, committee, contracts, discover, ethereum, mining, subscriptions};

/// The most headers that one call gives.
pub const HEADERS_LIMIT: u32 = 2_000;
/// The most history items that one call gives.
pub const HISTORY_LIMIT: u32 = 1_000;

/// A method, as the manual shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Method {
    /// Its name.
    pub name: &'static str,
    /// Its parameters, in order.
    pub parameters: &'static [Parameter],
    /// Its result or effect, in words.
    pub returns: &'static str,
}

/// All methods, in the order of the manual.
pub fn all() -> impl Iterator<Item = &'static Method> {
    CALLS.iter().chain([&SUBSCRIBE, &UNSUBSCRIBE])
}

/// A module with all methods over one backend.
pub(super) fn register<B: Backend>(
    backend: Arc<B>,
    limits: &RpcLimits,
    stop: StopHandle,
) -> Result<RpcModule<Context<B>>, RegisterMethodError> {
    let mut module = RpcModule::new(Context::new(backend, limits, stop));
    register_calls(&mut module)?;
    subscriptions::register(&mut module)?;
    ethereum::register(&mut module)?;
    Ok(module)
}

/// The function that answers a method. All have one type, so the server's code around them is compiled once.
type Answering<B> = for<'a> fn(Call<'a, B>) -> Pin<Box<dyn Future<Output = Answer> + Send + 'a>>;

pub(super) fn register_call<B: Backend>(
    module: &mut RpcModule<Context<B>>,
    method: &'static Method,
    answer: Answering<B>,
) -> Result<(), RegisterMethodError> {
    module.register_async_method(method.name, move |params, context, extensions| async move {
        answer(Call::new(method, &params, &context, &extensions)?)
            .await
            .map_err(|refusal| ethereum::numbered(method, refusal))
    })?;
    Ok(())
}

macro_rules! methods {
    ($($name:literal [$($parameter:expr),*] => $answer:path, $returns:literal;)*) => {
        pub(super) const CALLS: &[Method] =
            &[$(Method { name: $name, parameters: &[$($parameter),*], returns: $returns }),*];

        pub(super) fn register_calls<B: Backend>(
            module: &mut RpcModule<Context<B>>,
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
        "the node, its tip, peers, pool, miner and ordering; whether it is ready, and why not";
    "synod_genesis" [] => chain::genesis,
        "the genesis document";
    "synod_fees" [] => chain::fees,
        "the base fee of the tip and of a block now, and a sensible tip";
    "synod_peers" [] => chain::peers,
        "the connected peers";
    "synod_account" [ADDRESS, BLOCK.optional()] => chain::account,
        "balance, nonce, and pending payments";
    "synod_history" [ADDRESS, CURSOR.optional(), LIMIT, KINDS.optional()] => chain::history,
        "what an account paid and received, newest first";
    "synod_transaction" [ID] => chain::transaction,
        "the status of a transaction, and its receipt";
    "synod_block" [BLOCK, FULL.optional()] => chain::block,
        "a block with the ids of its transactions, or with whole transactions if `full`";
    "synod_headers" [FROM_HEIGHT, COUNT] => chain::headers,
        "80-byte headers";
    "synod_proof" [ADDRESS, EPOCHS.optional()] => chain::proof,
        "a balance with its proof, for `synod chain verify`; without the ends of the epochs if `epochs` is false";
    "synod_inclusion" [BLOCK, INDEXES] => chain::inclusion,
        "the transactions at these places of a block and their receipts, with Merkle proofs and a certificate";
    "synod_pool" [ADDRESS.optional()] => chain::pool,
        "pending transactions, and why each is still pending";
    "synod_submit" [TRANSACTION] => chain::submit,
        "submits a signed transaction; submitting it again returns its status";
    "synod_call" [CALL, BLOCK.optional()] => contracts::call,
        "what a call would return; nothing is sent";
    "synod_estimate_gas" [CALL, BLOCK.optional()] => contracts::estimate_gas,
        "the gas limit that a call needs";
    "synod_code" [ADDRESS, BLOCK.optional()] => contracts::code,
        "the code of a contract";
    "synod_storage" [ADDRESS, SLOT, BLOCK.optional()] => contracts::storage,
        "one storage slot";
    "synod_logs" [LOGS] => contracts::logs,
        "events of contracts";
    "synod_trace" [ID] => contracts::trace,
        "the calls of a transaction, as a tree";
    "synod_validators" [] => committee::validators,
        "the committee and its members";
    "synod_rules" [ADDRESS.optional(), BLOCK.optional()] => committee::rules,
        "the rules after a block and since when they hold, the listed nodes and accounts, and the supply";
    "synod_certificate" [BLOCK.optional()] => committee::certificate,
        "the signatures that make a block final";
    "synod_epochs" [FROM_EPOCH, EPOCH_COUNT] => committee::epochs,
        "the ends of epochs, each with the proof of the next committee";
    "synod_evidence" [] => committee::evidence,
        "members that contradicted themselves, with both statements";
    "synod_recent" [] => committee::recent,
        "the last changes of leader with their reasons, and the last blocks that left the chain";
    "synod_readIndex" [] => committee::read_index,
        "the height from which on a read misses nothing that was final when you asked";
    "synod_readiness" [] => committee::readiness,
        "asks each member which orderings and rules it knows, who follows it, whether it votes, and whom it caught in a lie";
    "synod_template" [REWARD_TO, WAIT_FOR_CHANGE_OF.optional()] => mining::template,
        "work for a miner; the second parameter waits until there is newer work";
    "synod_solve" [TEMPLATE_ID, EXTRA_NONCE, TIME, NONCE] => mining::solve,
        "submits a solution";
    "rpc.discover" [] => discover::document,
        "all methods as an OpenRPC document, also those of Ethereum's tools";
}

/// Registered by [`subscriptions`], together with [`UNSUBSCRIBE`].
pub(super) const SUBSCRIBE: Method = Method {
    name: "synod_subscribe",
    parameters: &[TOPIC, OPTIONS.optional()],
    returns: "events over WebSocket, see below",
};
/// jsonrpsee answers it.
pub(super) const UNSUBSCRIBE: Method =
    Method { name: "synod_unsubscribe", parameters: &[SUBSCRIPTION], returns: "ends a subscription" };

const ADDRESS: Parameter = Parameter::new("address", AN_ADDRESS);
const AN_ADDRESS: &str =
    "an address: 0x and 40 hex digits, whose letters' case is a checksum when it is mixed";
const BLOCK: Parameter = Parameter::new(
    "block",
    "latest, safe, settled, genesis, a height, or 0x and the 64 hex digits of a block's hash",
);
const CALL: Parameter = Parameter::new(
    "call",
    "an object of from, to, data, value, gas_limit, max_fee, max_tip and nonce, all of them optional",
);
const COUNT: Parameter = Parameter::count("count", HEADERS_LIMIT, None);
const CURSOR: Parameter = Parameter::new("cursor", "a former page's next_cursor");
const EPOCH_COUNT: Parameter = Parameter::count("count", 500, None);
const EPOCHS: Parameter = Parameter::new("epochs", "true or false");
const EXTRA_NONCE: Parameter = Parameter::new("extra_nonce", "a number, or a decimal string");
const FROM_EPOCH: Parameter = Parameter::new("from_epoch", "the number of an epoch");
const FROM_HEIGHT: Parameter = Parameter::new("from_height", "a height");
const FULL: Parameter = Parameter::new("full", "true or false");
const ID: Parameter = Parameter::new("id", "a transaction's id: 0x and 64 hex digits");
const INDEXES: Parameter = Parameter::new("indexes", "a list of places in the block, from 0");
const KINDS: Parameter = Parameter::new("kinds", "transactions, balance, tokens or all");
const LIMIT: Parameter = Parameter::count("limit", HISTORY_LIMIT, Some(50));
const LOGS: Parameter = Parameter::new(
    "logs",
    "an object of filter (addresses, topics), from_height, to_height, cursor and limit",
);
const NONCE: Parameter = Parameter::new("nonce", "a number below 2^32");
const OPTIONS: Parameter = Parameter::new(
    "options",
    "an object with a cursor of an event, for transactions a list of accounts, for logs a filter",
);
const REWARD_TO: Parameter = Parameter::new("reward_to", AN_ADDRESS);
const SLOT: Parameter = Parameter::new("slot", "0x and 64 hex digits");
const SUBSCRIPTION: Parameter = Parameter::new("subscription", "what synod_subscribe returned");
const TEMPLATE_ID: Parameter = Parameter::new("template_id", "a template_id");
const TIME: Parameter = Parameter::new("time", "seconds since the Unix epoch");
const TOPIC: Parameter = Parameter::new("topic", "blocks, transactions, logs or settled");
const TRANSACTION: Parameter =
    Parameter::new("transaction", "a signed transaction's bytes: 0x and hex digits");
const WAIT_FOR_CHANGE_OF: Parameter = Parameter::new("wait_for_change_of", "a template_id");
