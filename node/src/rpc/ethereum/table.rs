//! The rows of Ethereum's methods.

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::RpcModule;

use super::{
    accounts, blocks, calls, creator, debug, fees, filters, logs, network, pool, signing, simulate,
    simulators, submit,
};
use crate::rpc::arguments::Parameter;
use crate::rpc::backend::Backend;
use crate::rpc::context::Context;
use crate::rpc::methods::{Method, methods};

methods! {
    "eth_chainId" [] => network::chain_id, "the chain's id";
    "eth_blockNumber" [] => blocks::number, "the latest block's number";
    "eth_syncing" [] => network::syncing, "`false`, or how far the node is";
    "eth_getBlockByNumber" [BLOCK, FULL.optional()] => blocks::by_number, "a block";
    "eth_getBlockByHash" [HASH, FULL.optional()] => blocks::by_hash, "a block";
    "eth_getBlockTransactionCountByNumber" [BLOCK] => blocks::transactions_by_number, "how many transactions it has";
    "eth_getBlockTransactionCountByHash" [HASH] => blocks::transactions_by_hash, "the same";
    "eth_getBlockReceipts" [BLOCK] => blocks::receipts, "the receipts of all its transactions";
    "eth_getUncleCountByBlockNumber" [BLOCK] => blocks::uncles, "0";
    "eth_getUncleCountByBlockHash" [HASH] => blocks::uncles, "0";
    "eth_getTransactionByHash" [HASH] => blocks::transaction, "a transaction, also while it is pending";
    "eth_getTransactionByBlockNumberAndIndex" [BLOCK, INDEX] => blocks::transaction_at, "a transaction";
    "eth_getTransactionByBlockHashAndIndex" [HASH, INDEX] => blocks::transaction_at, "a transaction";
    "eth_getRawTransactionByHash" [HASH] => blocks::raw_transaction, "a transaction's bytes";
    "eth_getRawTransactionByBlockNumberAndIndex" [BLOCK, INDEX] => blocks::raw_transaction_at, "the same";
    "eth_getRawTransactionByBlockHashAndIndex" [HASH, INDEX] => blocks::raw_transaction_at, "the same";
    "eth_getTransactionReceipt" [HASH] => blocks::receipt, "its receipt";
    "eth_getBalance" [ADDRESS, BLOCK.optional()] => accounts::balance, "wei";
    "eth_getTransactionCount" [ADDRESS, BLOCK.optional()] => accounts::nonce, "the next nonce; with `pending`, behind what waits";
    "eth_getCode" [ADDRESS, BLOCK.optional()] => accounts::code, "a contract's code";
    "eth_getStorageAt" [ADDRESS, SLOT, BLOCK.optional()] => accounts::storage, "a storage slot";
    "eth_call" [CALL, BLOCK.optional(), ACCOUNTS.optional(), BLOCK_DATA.optional()] => calls::call,
        "what a call would return";
    "eth_estimateGas" [CALL, BLOCK.optional(), ACCOUNTS.optional(), BLOCK_DATA.optional()] => calls::estimate_gas,
        "the gas that a call needs";
    "eth_createAccessList" [CALL, BLOCK.optional(), ACCOUNTS.optional()] => calls::access_list,
        "the accounts and slots that a call accesses, and its gas with that list";
    "eth_simulateV1" [SIMULATION, BLOCK.optional()] => simulate::simulate, "blocks of calls that build on each other";
    "eth_getLogs" [FILTER] => logs::logs, "events, at most 10,000, of any number of blocks";
    "eth_newFilter" [FILTER] => filters::of_events, "a filter of events from now on";
    "eth_newBlockFilter" [] => filters::of_blocks, "a filter of new blocks";
    "eth_newPendingTransactionFilter" [] => filters::of_arrivals, "a filter of transactions that enter the pool";
    "eth_getFilterChanges" [NAME] => filters::changes, "what a filter found since the last request";
    "eth_getFilterLogs" [NAME] => filters::all_events, "all events that a filter finds";
    "eth_uninstallFilter" [NAME] => filters::remove, "removes a filter; the node removes it after 5 minutes without a request";
    "eth_gasPrice" [] => fees::gas_price, "a gas price that is enough for the next block";
    "eth_maxPriorityFeePerGas" [] => fees::tip, "a tip that is enough for the next block";
    "eth_feeHistory" [COUNT, BLOCK, PERCENTILES.optional()] => fees::history, "base fees and tips of up to 128 blocks";
    "eth_sendRawTransaction" [TRANSACTION] => submit::raw_transaction, "submits a signed transaction that no block holds yet; its hash";
    "eth_sendRawTransactionSync" [TRANSACTION, TIMEOUT.optional()] => submit::raw_transaction_sync,
        "the same, and waits for a block; its receipt";
    "eth_accounts" [] => signing::accounts, "the unlocked accounts of a test network; elsewhere an empty list";
    "eth_sendTransaction" [CALL] => signing::send_transaction, "with an unlocked account: signs and submits; the hash";
    "eth_signTransaction" [CALL] => signing::sign_transaction, "with an unlocked account: the signed bytes";
    "eth_sign" [ADDRESS, DATA] => signing::sign, "with an unlocked account: a message's signature (EIP-191)";
    "personal_sign" [MESSAGE, ADDRESS, PASSWORD.optional()] => signing::personal_sign, "with an unlocked account: the same";
    "eth_signTypedData_v4" [ADDRESS, TYPED_DATA] => signing::sign_typed_data,
        "with an unlocked account: the signature of typed data (EIP-712)";
    "eth_signTypedData" [ADDRESS, TYPED_DATA] => signing::sign_typed_data, "with an unlocked account: the same";
    "eth_getProof" [ADDRESS, SLOTS, BLOCK.optional()] => submit::without_proofs, "refused: `synod_proof` proves a balance";
    "eth_blobBaseFee" [] => submit::without_blobs, "refused: this chain keeps no blobs";
    "net_version" [] => network::network_id, "the chain's id, in decimal digits";
    "net_listening" [] => network::listening, "`true`";
    "net_peerCount" [] => network::peer_count, "how many peers are connected";
    "web3_clientVersion" [] => network::client_version, "the node's version";
    "web3_sha3" [DATA] => network::keccak, "the Keccak-256 of bytes";
    "txpool_status" [] => pool::status, "how many transactions are pending, and how many wait for an earlier nonce";
    "txpool_content" [] => pool::content, "these transactions, if they are at most 4,000";
    "txpool_contentFrom" [ADDRESS] => pool::content_from, "those of one account";
    "txpool_inspect" [] => pool::inspect, "the same in one line each";
    "debug_traceTransaction" [HASH, TRACE.optional()] => debug::transaction,
        "the steps of a transaction in a block; with the `callTracer` its calls, with the `prestateTracer` its accounts";
    "debug_traceCall" [CALL, BLOCK.optional(), TRACE.optional()] => debug::call, "the same for a call that is not sent";
    "debug_traceBlockByNumber" [BLOCK, TRACE.optional()] => debug::block, "the same for each transaction of a block";
    "debug_traceBlockByHash" [HASH, TRACE.optional()] => debug::block, "the same";
    "ots_getContractCreator" [ADDRESS] => creator::creator,
        "the `hash` of the transaction that made a contract, and its `creator`; `null` if no transaction did";
    "ots_getApiLevel" [] => creator::api_level, "0: of Otterscan's methods there is only the one above";
    "hardhat_metadata" [] => simulators::metadata, "on a test network: the node's version, the genesis hash as `instanceId`, and the tip";
}

/// Registered by [`super::subscribe`], together with [`UNSUBSCRIBE`].
pub(super) const SUBSCRIBE: Method = Method {
    name: "eth_subscribe",
    parameters: &[TOPIC, DETAIL.optional()],
    returns: "new heads, events or pending transactions over WebSocket",
};
/// jsonrpsee answers it.
pub(super) const UNSUBSCRIBE: Method =
    Method { name: "eth_unsubscribe", parameters: &[SUBSCRIPTION], returns: "ends a subscription" };

const ACCOUNTS: Parameter = Parameter::new(
    "state_overrides",
    "an object of accounts with other balance, nonce, code, state or stateDiff",
);
const ADDRESS: Parameter = Parameter::new("address", "an address: 0x and 40 hex digits");
const BLOCK: Parameter = Parameter::new(
    "block",
    "latest, pending, safe, finalized, earliest, a number in hex, or a hash: 0x and 64 hex digits",
);
const BLOCK_DATA: Parameter = Parameter::new(
    "block_overrides",
    "an object of number, time, gasLimit, feeRecipient, prevRandao, baseFeePerGas and blobBaseFee",
);
const CALL: Parameter =
    Parameter::new("call", "an object of from, to, data, value and a transaction's other fields");
const COUNT: Parameter = Parameter::new("count", "a number in hex");
const DATA: Parameter = Parameter::new("data", "bytes: 0x and hex digits");
const DETAIL: Parameter = Parameter::new(
    "detail",
    "for logs an object of address and topics; for newPendingTransactions true, to get whole transactions",
);
const FILTER: Parameter = Parameter::new(
    "filter",
    "an object of address, topics, fromBlock, toBlock and blockHash, all of them optional",
);
const FULL: Parameter = Parameter::new("full", "true or false");
const HASH: Parameter = Parameter::new("hash", "0x and 64 hex digits");
const INDEX: Parameter = Parameter::new("index", "a number in hex");
const MESSAGE: Parameter = Parameter::new("message", "0x and hex digits, or a text");
const NAME: Parameter = Parameter::new("filter", "a filter's id");
const PASSWORD: Parameter = Parameter::new("password", "anything; it is ignored");
const PERCENTILES: Parameter = Parameter::new("percentiles", "a list of numbers from 0 to 100");
const SIMULATION: Parameter = Parameter::new(
    "simulation",
    "an object of blockStateCalls (each with calls, stateOverrides and blockOverrides as in eth_call), validation, \
     traceTransfers and returnFullTransactions",
);
const SLOT: Parameter = Parameter::new("slot", "a number in hex");
const SLOTS: Parameter = Parameter::new("slots", "a list of numbers in hex");
const SUBSCRIPTION: Parameter = Parameter::new("subscription", "what eth_subscribe returned");
const TIMEOUT: Parameter = Parameter::new("timeout", "a number of milliseconds");
const TOPIC: Parameter = Parameter::new("topic", "newHeads, logs or newPendingTransactions");
const TRACE: Parameter = Parameter::new(
    "options",
    "an object of tracer, tracerConfig, enableMemory, enableReturnData, disableStack, disableStorage and limit",
);
const TRANSACTION: Parameter =
    Parameter::new("transaction", "a signed transaction's bytes: 0x and hex digits");
const TYPED_DATA: Parameter = Parameter::new(
    "typed_data",
    "an object of types, primaryType, domain and message, or its JSON as a text",
);
