//! Tests a real node as Ethereum tools use it: MetaMask's sequence of calls, and then a contract with events,
//! reverts and traces.

use jsonrpsee_core::client::{ClientT, Error};
use jsonrpsee_http_client::HttpClient;
use serde_json::{Value, json};
use synod_ledger::testing::deploying;
use synod_test_features::async_wait::{until, until_some};
use synod_types::amount::{GWEI, SYN};
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest};
use synod_types::{Address, B256, Bytes, Gas, Genesis, U256};

use crate::support::{self, RunningNode, folder_with, miner};

/// Without call data it reverts with one byte. Otherwise it stores the first word in slot 0, emits it with the topic 7,
/// and returns it.
pub(crate) const STORAGE_CODE: [u8; 26] = [
    0x36, 0x60, 8, 0x57, 0x60, 1, 0x5f, 0xfd, 0x5b, 0x5f, 0x35, 0x80, 0x5f, 0x55, 0x5f, 0x52, 0x60, 7, 0x60,
    0x20, 0x5f, 0xa1, 0x60, 0x20, 0x5f, 0xf3,
];
/// Returns the hash of the block below.
const HASH_BELOW: &str = "0x600143034060005260206000f3";

fn key() -> EthereumKey {
    EthereumKey::from_bytes(&[7; 32]).unwrap()
}

pub(crate) fn genesis() -> Genesis {
    let alloc = [(key().address(), U256::from(SYN))].into();
    Genesis { ethereum_transactions: true, alloc, ..support::genesis(0x1e0f_ffff) }
}

#[derive(Clone)]
pub(crate) struct Tool(pub(crate) HttpClient);

impl Tool {
    pub(crate) async fn request(&self, method: &str, parameters: Value) -> Value {
        self.try_request(method, parameters).await.unwrap_or_else(|error| panic!("{method}: {error:?}"))
    }

    pub(crate) async fn try_request(&self, method: &str, parameters: Value) -> Result<Value, Error> {
        self.0.request(method, parameters.as_array().unwrap().clone()).await
    }

    pub(crate) async fn expect_error_message(&self, method: &str, parameters: Value) -> String {
        match self.try_request(method, parameters).await {
            Err(Error::Call(error)) => error.message().to_owned(),
            other => panic!("{method}: {other:?}"),
        }
    }

    /// Signs, sends, and waits for the receipt, as a wallet does.
    async fn send(&self, to: Option<Address>, value: u64, data: Bytes) -> Value {
        let from = key().address();
        let request = json!({ "from": from, "to": to, "value": format!("{value:#x}"), "data": data });
        let gas = number(&self.request("eth_estimateGas", json!([request])).await);
        assert!(!data.is_empty() || gas == 21_000, "{gas}: wallets know a payment by this number");
        let nonce = number(&self.request("eth_getTransactionCount", json!([from, "pending"])).await);
        let request = EthereumRequest {
            kind: EthereumKind::DynamicFee,
            chain_id: Some(77),
            nonce,
            max_tip: GWEI,
            max_fee: 20 * GWEI,
            gas_limit: Gas(gas),
            to,
            value: U256::from(value),
            data,
            access_list: Vec::new(),
            authorizations: Vec::new(),
        };
        let raw = alloy_primitives::hex::encode_prefixed(request.sign(&key()).raw());
        let hash = self.request("eth_sendRawTransaction", json!([raw])).await;
        let receipt = self.receipt(&hash).await;
        assert_eq!(receipt["transactionHash"], hash);
        // ethers reuses a nonce for 250 ms, and so signs the same bytes for an equal payment.
        assert!(
            self.expect_error_message("eth_sendRawTransaction", json!([raw]))
                .await
                .starts_with("nonce too low")
        );
        receipt
    }

    /// Waits for the receipt of a transaction.
    pub(crate) async fn receipt(&self, hash: &Value) -> Value {
        until_some("a receipt", async || {
            let receipt = self.request("eth_getTransactionReceipt", json!([hash])).await;
            Some(receipt).filter(|receipt| !receipt.is_null())
        })
        .await
    }
}

pub(crate) fn number(quantity: &Value) -> u64 {
    let digits = quantity.as_str().unwrap().strip_prefix("0x").unwrap();
    assert!(digits == "0" || !digits.starts_with('0'), "{quantity} is not minimal");
    u64::from_str_radix(digits, 16).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn ethereum_tools_can_pay_simulate_calls_and_use_contracts_over_rpc() {
    let folder = folder_with(&genesis());
    let node = RunningNode::start(&miner(folder.path())).await;
    let tool = Tool(node.rpc.clone());
    pay_as_metamask_does(&tool).await;
    use_a_contract(&tool).await;
    call_with_money_that_was_spent_since(&tool).await;
    simulate_calls(&tool).await;
    node.stop().await;
}

async fn pay_as_metamask_does(tool: &Tool) {
    let from = key().address();
    let to = Address::repeat_byte(0x42);
    assert_eq!(tool.request("eth_chainId", json!([])).await, "0x4d");
    assert_eq!(tool.request("net_version", json!([])).await, "77");
    number(&tool.request("eth_blockNumber", json!([])).await);
    let block = tool.request("eth_getBlockByNumber", json!(["latest", false])).await;
    assert!(number(&block["baseFeePerGas"]) > 0 && block["transactions"].is_array(), "{block}");
    assert_eq!(tool.request("eth_getBalance", json!([from, "latest"])).await, format!("{SYN:#x}"));
    assert_eq!(tool.request("eth_getCode", json!([to, "latest"])).await, "0x");
    assert!(u128::from(number(&tool.request("eth_gasPrice", json!([])).await)) > GWEI);
    let history = tool.request("eth_feeHistory", json!(["0x5", "latest", [10, 20.5, 30]])).await;
    let blocks = history["gasUsedRatio"].as_array().unwrap().len();
    assert_eq!(history["baseFeePerGas"].as_array().unwrap().len(), blocks + 1);
    assert!(history["reward"].as_array().unwrap().iter().all(|tips| tips.as_array().unwrap().len() == 3));
    let receipt = tool.send(Some(to), 12_500, Bytes::new()).await;
    assert_eq!((&receipt["status"], &receipt["gasUsed"]), (&json!("0x1"), &json!("0x5208")));
    let sent = tool.request("eth_getTransactionByHash", json!([receipt["transactionHash"]])).await;
    assert_eq!(
        (&sent["from"], &sent["type"], &sent["value"]),
        (&json!(from), &json!("0x2"), &json!("0x30d4"))
    );
    assert_eq!(
        (&sent["blockHash"], &sent["gasPrice"]),
        (&receipt["blockHash"], &receipt["effectiveGasPrice"])
    );
    assert_eq!(tool.request("eth_getBalance", json!([to, "latest"])).await, "0x30d4");
    let block = tool.request("eth_getBlockByHash", json!([receipt["blockHash"], true])).await;
    assert_eq!(block["transactions"][0], sent);
    assert_eq!(sent["blockTimestamp"], block["timestamp"]);
    // The commands of synod take a hash in this byte order, too.
    let same = tool.request("synod_block", json!([receipt["blockHash"]])).await;
    assert_eq!(same["height"].as_u64(), Some(number(&block["number"])));
    let next = tool.request("eth_getBlockByNumber", json!(["pending", false])).await;
    assert!(next["hash"].is_null() && number(&next["number"]) > number(&block["number"]), "{next}");
    let code = json!({ to.to_string(): { "code": HASH_BELOW } });
    let above = json!([{ "to": to }, format!("{:#x}", number(&block["number"]) + 1), code]);
    until("the next block", async || tool.try_request("eth_call", above.clone()).await.is_ok()).await;
    assert_eq!(tool.request("eth_call", above).await, block["hash"], "contracts see the same hash");
    // A recent block's number is served from memory, and its hash by a reader thread.
    for (count, percentiles) in [("0x1", json!([0, 50, 100])), ("0x80", json!([20])), ("0x2", json!(null))] {
        let by_number = tool.request("eth_feeHistory", json!([count, block["number"], percentiles])).await;
        let by_hash = tool.request("eth_feeHistory", json!([count, block["hash"], percentiles])).await;
        assert_eq!(by_number, by_hash);
    }
}

/// At the genesis block the account had twice as much as now. Now it cannot pay for any transaction at this price.
async fn call_with_money_that_was_spent_since(tool: &Tool) {
    let heir = Address::repeat_byte(0x43);
    tool.send(Some(heir), SYN as u64 / 2, Bytes::new()).await;
    let price = format!("{:#x}", SYN / 30_000);
    let call = json!({ "from": key().address(), "to": heir, "gasPrice": price });
    assert_eq!(tool.request("eth_call", json!([call, "earliest"])).await, "0x");
    assert!(tool.try_request("eth_call", json!([call, "latest"])).await.is_err());
}

/// Each call is a creation, whose data is the code that runs.
async fn simulate_calls(tool: &Tool) {
    // Reverts with GASPRICE and BASEFEE.
    let fees = "0x3a5f524860205260405ffd";
    let seen = |output: &Value| {
        [2..66, 66..130].map(|word| u128::from_str_radix(&output.as_str().unwrap()[word], 16).unwrap())
    };
    let traced = tool.request("debug_traceCall", json!([{ "data": fees }])).await;
    assert_eq!(seen(&traced["returnValue"]), [0, 0], "as in geth");
    let [price, base_fee] = seen(&tool.request("synod_call", json!([{ "data": fees }])).await["output"]);
    assert!(
        price == base_fee && base_fee >= GWEI,
        "the wallet's simulation sees what a block could: {price}"
    );
    let payment = json!([{ "to": Address::repeat_byte(0x42), "gas": "0x0" }]);
    assert_eq!(tool.request("eth_estimateGas", payment).await, "0x5208");
    for (code, words) in [
        ("0xfe", "invalid opcode"),
        ("0x0c", "invalid opcode"),
        ("0x5f56", "invalid jump destination"),
        ("0x01", "stack underflow"),
        ("0x5b5f5f56", "stack limit reached"),
        ("0x5b5f56", "out of gas"),
    ] {
        let call = json!({ "data": code, "gas": "0x30d40" });
        assert!(tool.expect_error_message("eth_call", json!([call])).await.starts_with(words), "{code}");
        let tree = tool.request("debug_traceCall", json!([call, "latest", { "tracer": "callTracer" }])).await;
        assert!(tree["error"].as_str().unwrap().starts_with(words), "{code}");
    }
    let endless =
        tool.expect_error_message("eth_estimateGas", json!([{ "data": "0x5b5f56", "gas": "0x30d40" }])).await;
    assert!(endless.starts_with("gas required exceeds allowance (200000)"), "{endless}");
    let ahead = tool.expect_error_message("eth_getBalance", json!([Address::ZERO, "0xffffff"])).await;
    assert!(ahead.starts_with("header not found"), "{ahead}");
}

async fn use_a_contract(tool: &Tool) {
    let word = |last: u8| B256::with_last_byte(last).to_string();
    let created = tool.send(None, 0, deploying(&STORAGE_CODE)).await;
    let contract: Address = serde_json::from_value(created["contractAddress"].clone()).unwrap();
    let code = alloy_primitives::hex::encode_prefixed(STORAGE_CODE);
    assert_eq!(tool.request("eth_getCode", json!([contract, "latest"])).await, code);
    let creation = json!({ "hash": created["transactionHash"], "creator": key().address() });
    assert_eq!(tool.request("ots_getContractCreator", json!([contract])).await, creation);
    assert!(tool.request("ots_getContractCreator", json!([key().address()])).await.is_null());
    let question = json!({ "to": contract, "data": word(5) });
    assert_eq!(tool.request("eth_call", json!([question, "latest"])).await, word(5));
    let Err(Error::Call(error)) = tool.try_request("eth_call", json!([{ "to": contract }, "latest"])).await
    else {
        panic!("it reverts without call data");
    };
    assert_eq!((error.code(), error.data().map(|data| data.get())), (3, Some("\"0x00\"")));
    // Other code, for this call alone: it returns the block's number.
    let state = json!({ contract.to_string(): { "code": "0x435f5260205ff3" } });
    let block = json!({ "number": "0x2a" });
    assert_eq!(tool.request("eth_call", json!([question, "latest", state, block])).await, word(42));

    let receipt = tool.send(Some(contract), 0, B256::with_last_byte(9).to_vec().into()).await;
    assert_eq!(tool.request("eth_getStorageAt", json!([contract, "0x0", "latest"])).await, word(9));
    let filter = json!({ "address": contract, "topics": [word(7)], "fromBlock": "earliest" });
    let logs = tool.request("eth_getLogs", json!([filter])).await;
    assert_eq!((&logs, &logs[0]["data"]), (&receipt["logs"], &json!(word(9))));
    let other = json!({ "topics": [word(8)], "blockHash": receipt["blockHash"] });
    assert_eq!(tool.request("eth_getLogs", json!([other])).await, json!([]));

    let hash = &receipt["transactionHash"];
    let with_log = json!({ "tracer": "callTracer", "tracerConfig": { "withLog": true } });
    let tree = tool.request("debug_traceTransaction", json!([hash, with_log])).await;
    assert_eq!(
        (&tree["type"], &tree["gasUsed"], &tree["output"]),
        (&json!("CALL"), &receipt["gasUsed"], &json!(word(9)))
    );
    assert_eq!(tree["logs"][0]["data"], word(9));
    let steps = tool.request("debug_traceTransaction", json!([hash])).await;
    assert_eq!(steps["gas"].as_u64(), Some(number(&receipt["gasUsed"])));
    let ops: Vec<_> = steps["structLogs"].as_array().unwrap().iter().map(|step| &step["op"]).collect();
    assert_eq!((ops[0], ops.len()), (&json!("CALLDATASIZE"), 18));
    let tried =
        tool.request("debug_traceCall", json!([question, "latest", { "tracer": "callTracer" }])).await;
    assert_eq!(tried["output"], word(5));
}
