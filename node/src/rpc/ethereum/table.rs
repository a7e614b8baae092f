//! The table of Ethereum RPC methods, with each method's parameters, handler and description for the manual.

use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::RpcModule;

use super::{
    accounts, blocks, calls, creator, debug, fees, filters, logs, network, parity, pool, signing, simulate,
    simulators, submit,
};
use crate::rpc::arguments::Parameter;
use crate::rpc::context::Context;
use crate::rpc::methods::{Method, methods};

methods! {
    "eth_chainId" [] => network::chain_id, "the chain id";
    "eth_blockNumber" [] => blocks::number, "the number of the latest block";
    "eth_syncing" [] => network::syncing, "the sync progress, or `false` if the node is up to date";
    "eth_getBlockByNumber" [BLOCK, FULL.optional()] => blocks::by_number, "a block";
    "eth_getBlockByHash" [HASH, FULL.optional()] => blocks::by_hash, "a block";
    "eth_getBlockTransactionCountByNumber" [BLOCK] => blocks::transaction_count_by_number, "the number of transactions in a block";
    "eth_getBlockTransactionCountByHash" [HASH] => blocks::transaction_count_by_hash, "the number of transactions in a block";
    "eth_getBlockReceipts" [BLOCK] => blocks::receipts, "the receipts of all transactions in a block";
    "eth_getUncleCountByBlockNumber" [BLOCK] => blocks::uncle_count, "0";
    "eth_getUncleCountByBlockHash" [HASH] => blocks::uncle_count, "0";
    "eth_getTransactionByHash" [HASH] => blocks::transaction, "an included or pending transaction";
    "eth_getTransactionByBlockNumberAndIndex" [BLOCK, INDEX] => blocks::transaction_at, "a transaction";
    "eth_getTransactionByBlockHashAndIndex" [HASH, INDEX] => blocks::transaction_at, "a transaction";
    "eth_getRawTransactionByHash" [HASH] => blocks::raw_transaction, "a transaction's bytes";
    "eth_getRawTransactionByBlockNumberAndIndex" [BLOCK, INDEX] => blocks::raw_transaction_at, "the signed bytes of the transaction at an index of a block, by height";
    "eth_getRawTransactionByBlockHashAndIndex" [HASH, INDEX] => blocks::raw_transaction_at, "the signed bytes of the transaction at an index of a block, by block hash";
    "eth_getTransactionReceipt" [HASH] => blocks::receipt, "a transaction's receipt";
    "eth_getBalance" [ADDRESS, BLOCK.optional()] => accounts::balance, "the balance of an account, in wei";
    "eth_getTransactionCount" [ADDRESS, BLOCK.optional()] => accounts::nonce, "an account's next nonce; `pending` includes its transactions in the mempool";
    "eth_getCode" [ADDRESS, BLOCK.optional()] => accounts::code, "a contract's code";
    "eth_getStorageAt" [ADDRESS, SLOT, BLOCK.optional()] => accounts::storage, "the value of a storage slot";
    "eth_call" [CALL, BLOCK.optional(), ACCOUNTS.optional(), BLOCK_DATA.optional()] => calls::call,
        "the return data of a simulated call";
    "eth_estimateGas" [CALL, BLOCK.optional(), ACCOUNTS.optional(), BLOCK_DATA.optional()] => calls::estimate_gas,
        "the gas limit that a call needs";
    "eth_createAccessList" [CALL, BLOCK.optional(), ACCOUNTS.optional()] => calls::access_list,
        "the accounts and storage slots that a call accesses, and the gas used with that access list";
    "eth_simulateV1" [SIMULATION, BLOCK.optional()] => simulate::simulate, "the results of a simulated sequence of blocks, whose calls build on each other";
    "eth_getLogs" [FILTER] => logs::logs, "up to 10,000 matching logs from a block range of any length, or all those of a single block";
    "eth_newFilter" [FILTER] => filters::new_log_filter, "the id of a new filter for future logs";
    "eth_newBlockFilter" [] => filters::new_block_filter, "the id of a new filter for new blocks";
    "eth_newPendingTransactionFilter" [FULL.optional()] => filters::new_pending_transaction_filter, "the id of a new filter for transactions that enter the mempool; it returns their hashes, or with `full` the transactions";
    "eth_getFilterChanges" [NAME] => filters::changes, "a filter's results since the previous poll";
    "eth_getFilterLogs" [NAME] => filters::filter_logs, "all logs that match a filter";
    "eth_uninstallFilter" [NAME] => filters::remove, "removes a filter; filters also expire after 5 minutes without a poll";
    "eth_gasPrice" [] => fees::gas_price, "a gas price that is enough for the next block";
    "eth_maxPriorityFeePerGas" [] => fees::tip, "a priority fee (tip) that is enough for the next block";
    "eth_feeHistory" [COUNT, BLOCK, PERCENTILES.optional()] => fees::history, "base fees and tips of up to 128 blocks";
    "eth_sendRawTransaction" [TRANSACTION] => submit::raw_transaction, "submits a signed transaction that is not in a block yet, and returns its hash";
    "eth_sendRawTransactionSync" [TRANSACTION, TIMEOUT.optional()] => submit::raw_transaction_sync,
        "submits a signed transaction, waits until it is in a block, and returns its receipt";
    "eth_accounts" [] => signing::accounts, "the unlocked accounts of a test network; an empty list on other networks";
    "eth_sendTransaction" [CALL] => signing::send_transaction, "with an unlocked account: signs and submits a transaction, and returns its hash";
    "eth_signTransaction" [CALL] => signing::sign_transaction, "with an unlocked account: the bytes of the signed transaction";
    "eth_sign" [ADDRESS, DATA] => signing::sign, "with an unlocked account: a message's signature (EIP-191)";
    "personal_sign" [MESSAGE, ADDRESS, PASSWORD.optional()] => signing::personal_sign, "with an unlocked account: a message's signature, like `eth_sign` with the parameters swapped";
    "eth_signTypedData_v4" [ADDRESS, TYPED_DATA] => signing::sign_typed_data,
        "with an unlocked account: the signature of typed data (EIP-712)";
    "eth_signTypedData" [ADDRESS, TYPED_DATA] => signing::sign_typed_data, "with an unlocked account: an alias of `eth_signTypedData_v4`";
    "eth_getProof" [ADDRESS, SLOTS, BLOCK.optional()] => submit::reject_get_proof, "refused: use `synod_proof` to prove a balance";
    "eth_blobBaseFee" [] => submit::reject_blob_base_fee, "refused: this chain does not support blobs";
    "net_version" [] => network::network_id, "the chain id as a decimal string";
    "net_listening" [] => network::listening, "`true`";
    "net_peerCount" [] => network::peer_count, "the number of connected peers";
    "web3_clientVersion" [] => network::client_version, "the node's version";
    "web3_sha3" [DATA] => network::keccak, "the Keccak-256 hash of the given bytes";
    "txpool_status" [] => pool::status, "the number of pending transactions, and of queued transactions that wait for an earlier nonce";
    "txpool_content" [] => pool::content, "all pending and queued transactions; fails if there are more than 4,000";
    "txpool_contentFrom" [ADDRESS] => pool::content_from, "the pending and queued transactions of one account";
    "txpool_inspect" [] => pool::inspect, "a one-line summary of each pending and queued transaction";
    "debug_traceTransaction" [HASH, TRACE.optional()] => debug::transaction,
        "the trace of an included transaction: its instructions by default, its calls with \
         `callTracer`, or the accessed accounts with `prestateTracer`";
    "debug_traceCall" [CALL, BLOCK.optional(), TRACE.optional()] => debug::call, "the trace of a simulated call";
    "debug_traceBlockByNumber" [BLOCK, TRACE.optional()] => debug::block, "the trace of each transaction in a block";
    "debug_traceBlockByHash" [HASH, TRACE.optional()] => debug::block, "the trace of each transaction in a block";
    "trace_transaction" [HASH] => parity::transaction, "the calls, creations and self-destructs of a transaction, as a flat list";
    "trace_block" [BLOCK] => parity::block, "the flat traces of all transactions in a block";
    "trace_filter" [TRACE_FILTER] => parity::filter, "the flat traces in a range of blocks, selected by sender and recipient";
    "trace_replayBlockTransactions" [BLOCK, TRACE_TYPES] => parity::replay,
        "the output of each transaction in a block, with its `trace` and `stateDiff` if requested";
    "ots_getContractCreator" [ADDRESS] => creator::creator,
        "the `hash` of the transaction that created a contract, and the contract's `creator`; `null` \
         if no transaction created it";
    "ots_getApiLevel" [] => creator::api_level, "0, because `ots_getContractCreator` is the only other Otterscan method";
    "hardhat_metadata" [] => simulators::metadata, "on a test network: the node's version, the genesis hash as `instanceId`, and the latest block";
}

/// The declaration of `eth_subscribe`, which [`super::subscribe`] registers together with [`UNSUBSCRIBE`].
pub(super) const SUBSCRIBE: Method = Method {
    name: "eth_subscribe",
    parameters: &[TOPIC, DETAIL.optional()],
    returns: "subscribes to new heads, logs or pending transactions over WebSocket",
};
/// The declaration of `eth_unsubscribe`, which jsonrpsee handles itself.
pub(super) const UNSUBSCRIBE: Method =
    Method { name: "eth_unsubscribe", parameters: &[SUBSCRIPTION], returns: "ends a subscription" };

const ACCOUNTS: Parameter = Parameter::new(
    "state_overrides",
    "an object that maps addresses to overrides of balance, nonce, code, state or stateDiff",
);
const ADDRESS: Parameter = Parameter::new("address", "an address: 0x and 40 hex digits");
const BLOCK: Parameter = Parameter::new(
    "block",
    "latest, pending, safe, finalized, earliest, a number in hex, or a hash: 0x and 64 hex digits",
);
const BLOCK_DATA: Parameter = Parameter::new(
    "block_overrides",
    "an object with number, time, gasLimit, feeRecipient, prevRandao, baseFeePerGas and blobBaseFee",
);
const CALL: Parameter =
    Parameter::new("call", "an object with from, to, data, value and a transaction's other fields");
const COUNT: Parameter = Parameter::new("count", "a number in hex");
const DATA: Parameter = Parameter::new("data", "bytes: 0x and hex digits");
const DETAIL: Parameter = Parameter::new(
    "detail",
    "an object with address and topics (for logs), or true to get full transactions (for \
     newPendingTransactions)",
);
const FILTER: Parameter = Parameter::new(
    "filter",
    "an object with the optional fields address, topics, fromBlock, toBlock and blockHash",
);
const FULL: Parameter = Parameter::new("full", "true or false");
const HASH: Parameter = Parameter::new("hash", "0x and 64 hex digits");
const INDEX: Parameter = Parameter::new("index", "a number in hex");
const MESSAGE: Parameter = Parameter::new("message", "0x and hex digits, or plain text");
const NAME: Parameter = Parameter::new("filter", "a filter's id");
const PASSWORD: Parameter = Parameter::new("password", "anything; it is ignored");
const PERCENTILES: Parameter = Parameter::new("percentiles", "a list of numbers from 0 to 100");
const SIMULATION: Parameter = Parameter::new(
    "simulation",
    "an object with blockStateCalls (each with calls, stateOverrides and blockOverrides as in \
     eth_call), validation, traceTransfers and returnFullTransactions",
);
const SLOT: Parameter = Parameter::new("slot", "a number in hex");
const SLOTS: Parameter = Parameter::new("slots", "a list of numbers in hex");
const SUBSCRIPTION: Parameter = Parameter::new("subscription", "the id that eth_subscribe returned");
const TIMEOUT: Parameter = Parameter::new("timeout", "a number of milliseconds");
const TOPIC: Parameter = Parameter::new("topic", "newHeads, logs or newPendingTransactions");
const TRACE: Parameter = Parameter::new(
    "options",
    "an object with tracer, tracerConfig, enableMemory, enableReturnData, disableStack, \
     disableStorage and limit",
);
const TRACE_FILTER: Parameter = Parameter::new(
    "trace_filter",
    "an object with fromBlock, toBlock, fromAddress, toAddress, mode, after and count, all of them optional",
);
const TRACE_TYPES: Parameter = Parameter::new("trace_types", "a list with trace, stateDiff or both");
const TRANSACTION: Parameter =
    Parameter::new("transaction", "a signed transaction's bytes: 0x and hex digits");
const TYPED_DATA: Parameter = Parameter::new(
    "typed_data",
    "an object with types, primaryType, domain and message, or that object as a JSON string",
);
