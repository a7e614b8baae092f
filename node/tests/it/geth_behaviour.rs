//! Tests the RPC where clients depend on geth's behaviour: splitting block ranges, the ceiling of an estimate, and
//! optional forms of parameters.

use alloy_primitives::hex;
use serde_json::{Value, json};
use synod_node::config::Config;
use synod_test_features::async_wait::until_some;
use synod_types::amount::GWEI;
use synod_types::genesis::Contract;
use synod_types::{Address, B256, Gas, Genesis, U256};

use crate::ethereum::{Tool, number};
use crate::tools::{self, KEPT, ME, with_node};

/// Emits as many events as the first word of its input says, each with as many bytes as the second word says.
const EMITTER: Address = Address::with_last_byte(0xa1);
/// Loops until it runs out of gas.
const ENDLESS: Address = Address::with_last_byte(0xa2);
/// Makes calls with 512 bytes of data until it runs out of gas.
const CALLER: Address = Address::with_last_byte(0xa3);
/// The words after which an indexer splits its range.
const SPLIT: &str = "query returned more than 10000 results";

fn genesis() -> Genesis {
    let mut genesis = tools::genesis();
    for (address, code) in [
        (EMITTER, "5f35 5b 6020355fa0 60019003 80600257 00"),
        (ENDLESS, "5b 5f56"),
        (CALLER, "5b 5f5f6102005f335afa50 5f56"),
    ] {
        let code = hex::decode(code.replace(' ', "")).unwrap().into();
        genesis.contracts.insert(address, Contract { nonce: 1, code, ..Contract::default() });
    }
    genesis
}

fn mining(config: &mut Config) {
    config.mining.enabled = true;
}

fn quantity(number: u128) -> String {
    format!("{number:#x}")
}

/// Sends a transaction, and returns the number of its block. The receipt may be too large for a response.
async fn mine(tool: &Tool, to: Address, words: [u64; 2], gas: u128) -> Value {
    let data = words.map(|word| hex::encode(B256::from(U256::from(word)))).concat();
    let call = json!({ "from": ME, "to": to, "data": format!("0x{data}"), "gas": quantity(gas) });
    let hash = tool.request("eth_sendTransaction", json!([call])).await;
    until_some("the transaction's block", async || {
        let mut transaction = tool.request("eth_getTransactionByHash", json!([hash])).await;
        let head = number(&tool.request("eth_blockNumber", json!([])).await);
        Some(transaction["blockNumber"].take()).filter(|block| !block.is_null() && number(block) <= head)
    })
    .await
}

fn range(from: &Value, to: &Value) -> Value {
    json!([{ "fromBlock": from, "toBlock": to }])
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_range_of_several_blocks_is_limited_to_10_000_logs() {
    let story = async |tool: &Tool| {
        let block = mine(tool, EMITTER, [10_001, 0], 10_000_000).await;
        let hash = &tool.request("eth_getBlockByNumber", json!([block])).await["hash"];
        let filter = tool.request("eth_newFilter", range(&block, &block)).await;
        for (method, parameters) in [
            ("eth_getLogs", range(&block, &block)),
            ("eth_getLogs", json!([{ "blockHash": hash }])),
            ("eth_getFilterLogs", json!([filter])),
        ] {
            assert_eq!(tool.request(method, parameters).await.as_array().unwrap().len(), 10_001, "{method}");
        }
        assert_eq!(tool.expect_error_message("eth_getLogs", range(&json!("0x0"), &block)).await, SPLIT);
    };
    with_node(genesis(), mining, story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_asks_to_split_a_range_but_not_a_single_block() {
    let story = async |tool: &Tool| {
        let logs = mine(tool, EMITTER, [90, 100_000], 80_000_000).await;
        let calls = mine(tool, CALLER, [0, 0], 0x20_0000).await;
        for (method, block) in [("eth_getLogs", logs), ("trace_filter", calls)] {
            let before = json!(quantity(u128::from(number(&block)) - 1));
            let message = tool.expect_error_message(method, range(&before, &block)).await;
            assert!(message.starts_with(SPLIT), "{method}: {message}");
            let message = tool.expect_error_message(method, range(&block, &block)).await;
            assert!(message.starts_with("Response is too big"), "{method}: {message}");
        }
    };
    with_node(genesis(), mining, story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_estimate_searches_up_to_its_lowest_bound_and_names_it() {
    let mut genesis = genesis();
    genesis.limits.transaction_gas = Some(Gas(1 << 24));
    let payer = Address::repeat_byte(0x77);
    genesis.alloc.insert(payer, U256::from(500_000 * 10 * GWEI));
    let story = async |tool: &Tool| {
        let priced = |to: Address| json!({ "from": payer, "to": to, "gas": quantity(9_000_000), "gasPrice": quantity(10 * GWEI) });
        assert_eq!(tool.request("eth_estimateGas", json!([priced(ME)])).await, "0x5208");
        let message = tool.expect_error_message("eth_call", json!([priced(ME)])).await;
        assert!(message.starts_with("insufficient funds"), "{message}");
        for (call, allowance, advice) in [
            (priced(ENDLESS), 500_000, "fund the sender"),
            (json!({ "to": ENDLESS }), 1 << 24, "split the work"),
            (json!({ "to": ENDLESS, "gas": quantity(90_000_000) }), 1 << 24, "split the work"),
            (json!({ "to": ENDLESS, "gas": quantity(30_000) }), 30_000, "raise the gas limit"),
        ] {
            let message = tool.expect_error_message("eth_estimateGas", json!([call])).await;
            assert!(
                message.starts_with(&format!("gas required exceeds allowance ({allowance})")),
                "{message}"
            );
            assert!(message.contains(advice), "{message}");
        }
    };
    with_node(genesis, |_| (), story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tag_in_an_object_selects_the_same_block_as_the_bare_tag() {
    let story = async |tool: &Tool| {
        tool.request("eth_sendTransaction", json!([{ "from": ME, "to": KEPT, "data": B256::ZERO }])).await;
        for tag in ["latest", "pending", "earliest", "safe", "finalized"] {
            let bare = tool.request("eth_getTransactionCount", json!([ME, tag])).await;
            assert_eq!(
                tool.request("eth_getTransactionCount", json!([ME, { "blockNumber": tag }])).await,
                bare
            );
        }
    };
    with_node(genesis(), |_| (), story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_transaction_filter_returns_whole_transactions_on_request() {
    let story = async |tool: &Tool| {
        let of_hashes = tool.request("eth_newPendingTransactionFilter", json!([false])).await;
        let of_transactions = tool.request("eth_newPendingTransactionFilter", json!([true])).await;
        let hash = tool.request("eth_sendTransaction", json!([{ "from": ME, "to": ME }])).await;
        let transaction = tool.request("eth_getTransactionByHash", json!([hash])).await;
        assert_eq!(tool.request("eth_getFilterChanges", json!([of_hashes])).await, json!([hash]));
        assert_eq!(
            tool.request("eth_getFilterChanges", json!([of_transactions])).await,
            json!([transaction])
        );
        assert_eq!(tool.request("eth_getFilterChanges", json!([of_transactions])).await, json!([]));
    };
    with_node(genesis(), |_| (), story).await;
}
