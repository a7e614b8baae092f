//! Tests the Ethereum methods: their parameters, their notifications during a reorganisation, and their
//! errors.

use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_pool::fixture::CHAIN;
use synod_types::TransactionId;
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest};
use synod_types::{Address, Bytes, Gas, U256};

use super::client::{Http, Socket, refusal};
use super::mock::{Mock, outcome};
use super::{serve, serve_with};
use crate::rpc::{Parameter, ethereum};

const WHO: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

fn number(height: u64) -> String {
    format!("{height:#x}")
}

async fn subscribe(socket: &mut Socket, params: Value) {
    let response = socket.call("eth_subscribe", params).await;
    assert!(response["result"].as_str().is_some_and(|id| id.starts_with("0x")), "{response}");
}

/// The number of an event's block, and whether a reorganisation removed the event.
fn height_and_removed(event: &Value) -> (String, bool) {
    (event["blockNumber"].as_str().unwrap().to_owned(), event["removed"].as_bool().unwrap())
}

/// Each method accepts all parameters of its row in the table, and refuses one more.
#[tokio::test]
async fn every_method_accepts_its_declared_parameters_and_rejects_one_more() {
    let (_server, _, address) = serve().await;
    let mut socket = Socket::connect(address).await;
    let name = socket.call("eth_newFilter", json!([{}])).await["result"].clone();
    let hash = format!("0x{}", "77".repeat(32));
    let example = |parameter: &Parameter| match parameter.name {
        "address" => json!(WHO),
        "block" => json!("latest"),
        "call" | "options" | "state_overrides" | "block_overrides" => json!({}),
        "count" | "index" | "slot" => json!("0x1"),
        "data" | "transaction" => json!("0x12"),
        "detail" => json!({ "address": WHO }),
        "filter" => name.clone(),
        "full" => json!(true),
        "percentiles" => json!([10, 50.5]),
        "simulation" => json!({ "blockStateCalls": [{}] }),
        "timeout" => json!(1),
        "slots" => json!([]),
        "topic" => json!("logs"),
        "trace_filter" => json!({}),
        "trace_types" => json!(["trace", "stateDiff"]),
        _ => json!(hash),
    };
    for method in ethereum::methods() {
        let is_refused = method.returns.starts_with("refused");
        let needs_keys = method.returns.starts_with("with an unlocked account");
        let mut params: Vec<Value> = method.parameters.iter().map(example).collect();
        if ["eth_getLogs", "eth_newFilter"].contains(&method.name) {
            params = vec![json!({ "fromBlock": "earliest", "topics": [null, hash] })];
        }
        let answer = socket.call(method.name, json!(params)).await;
        if method.name.starts_with("eth_sendRawTransaction") {
            assert!(answer["error"]["message"].as_str().unwrap().contains("type 18"), "{answer}");
            continue;
        }
        assert_ne!(answer["error"]["data"]["code"], "malformed", "{}: {answer}", method.name);
        assert_eq!(
            answer["error"]["data"]["code"] == "unavailable",
            is_refused || needs_keys,
            "{}: {answer}",
            method.name
        );
        if is_refused {
            continue;
        }
        params.push(json!(1));
        let answer = socket.call(method.name, json!(params)).await;
        // jsonrpsee answers an invalid unsubscription with `false`.
        let is_refused = answer["error"]["code"] == -32602 || answer["result"] == false;
        assert!(is_refused, "{}: {answer}", method.name);
    }
}

#[tokio::test]
async fn pow_9_subscribers_get_removed_logs_after_a_reorganisation() {
    let (_server, mock, address) = serve().await;
    let mut events = Socket::connect(address).await;
    let mut heads = Socket::connect(address).await;
    subscribe(&mut events, json!(["logs", { "address": Address::repeat_byte(1) }])).await;
    subscribe(&mut heads, json!(["newHeads"])).await;
    mock.add_best_branch(0, 3, 1, &[outcome(1, 2), outcome(3, 4)]);
    for height in 1..=3 {
        assert_eq!(height_and_removed(&events.event().await), (number(height), false));
        assert_eq!(heads.event().await["number"], number(height));
    }
    mock.add_best_branch(1, 3, 2, &[outcome(1, 2)]);
    for (height, removed) in [(3, true), (2, true), (2, false), (3, false), (4, false)] {
        assert_eq!(height_and_removed(&events.event().await), (number(height), removed));
    }
    for height in 2..=4 {
        assert_eq!(heads.event().await["number"], number(height));
    }
    let refused = events.call("eth_subscribe", json!(["newHeads", true])).await;
    assert_eq!(refusal(&refused).code, ErrorCode::Malformed);
}

#[tokio::test]
async fn filters_and_subscriptions_end_if_reverted_events_are_unavailable() {
    let (_server, mock, address) = serve().await;
    mock.add_best_branch(0, 1, 1, &[outcome(1, 2)]);
    let mut http = Http::connect(address).await;
    let filter = http.result("eth_newFilter", json!([{}])).await;
    let mut socket = Socket::connect(address).await;
    subscribe(&mut socket, json!(["logs"])).await;
    mock.add_best_branch(0, 2, 2, &[]);

    let ended = refusal(&http.call("eth_getFilterChanges", json!([filter])).await);
    assert!(ended.message.contains("dropped block 1"), "{ended}");
    assert_eq!(http.result("eth_uninstallFilter", json!([filter])).await, false);
    assert_eq!(refusal(&socket.receive().await.unwrap()).code, ErrorCode::CursorTooOld);
}

#[tokio::test]
async fn filters_return_the_changes_since_the_last_poll() {
    let (_server, mock, address) = serve().await;
    let mut http = Http::connect(address).await;
    let events = http.result("eth_newFilter", json!([{ "address": [Address::repeat_byte(1)] }])).await;
    let some = http.result("eth_newFilter", json!([{ "fromBlock": "0x3", "toBlock": "0x5" }])).await;
    let blocks = http.result("eth_newBlockFilter", json!([])).await;
    let pending = http.result("eth_newPendingTransactionFilter", json!([])).await;
    mock.add_best_branch(0, 200, 1, &[outcome(1, 2), outcome(3, 4)]);
    let found = http.result("eth_getFilterChanges", json!([events])).await;
    assert_eq!(found.as_array().unwrap().len(), 200);
    let found = http.result("eth_getFilterChanges", json!([some])).await;
    let heights: Vec<_> = found.as_array().unwrap().iter().map(|event| height_and_removed(event).0).collect();
    assert_eq!(heights, [3, 3, 4, 4, 5, 5].map(number), "its range bounds it");
    mock.add_best_branch(198, 1, 2, &[outcome(1, 2)]);
    let found = http.result("eth_getFilterChanges", json!([events])).await;
    let found: Vec<_> = found.as_array().unwrap().iter().map(height_and_removed).collect();
    assert_eq!(found, [(200, true), (199, true), (199, false)].map(|(at, removed)| (number(at), removed)));
    let hashes = http.result("eth_getFilterChanges", json!([blocks])).await;
    let best: Vec<_> = mock.best()[1..].iter().map(|hash| json!(hash.0)).collect();
    assert_eq!(hashes, json!(best));
    let sent = http.result("eth_sendRawTransaction", json!([raw(0)])).await;
    for filter in [&events, &blocks] {
        assert_eq!(http.result("eth_getFilterChanges", json!([filter])).await, json!([]));
    }
    assert_eq!(http.result("eth_getFilterChanges", json!([pending])).await, json!([sent]));
    assert_eq!(http.result("eth_uninstallFilter", json!([pending])).await, true);
    assert_eq!(http.result("eth_uninstallFilter", json!([pending])).await, false);
    // viem creates a new filter when it gets this error number.
    let gone = http.call("eth_getFilterChanges", json!([pending])).await;
    assert_eq!((refusal(&gone).code, &gone["error"]["code"]), (ErrorCode::FilterNotFound, &json!(-32000)));
}

#[tokio::test]
async fn blocks_that_the_node_lacks_are_refused_and_not_answered_as_empty() {
    let (_server, mock, address) = serve_with(Mock::from_snapshot_at(1), |_| {}).await;
    mock.add_best_branch(0, 3, 1, &[]);
    let mut http = Http::connect(address).await;
    let range = |from: &str, to: &str| json!([{ "fromBlock": from, "toBlock": to }]);
    let ahead = http.result("eth_newFilter", range("0x2", "0x9")).await;
    for (method, params, words) in [
        ("eth_getLogs", range("0x2", "0x4"), "beyond current head block"),
        ("eth_getLogs", range("0x4", "latest"), "beyond current head block"),
        ("eth_getLogs", range("0x3", "0x2"), "invalid block range"),
        ("eth_getLogs", range("latest", "0x2"), "invalid block range"),
        ("eth_newFilter", range("0x9", "0x8"), "invalid block range"),
        ("eth_getFilterLogs", json!([ahead]), "beyond current head block"),
        ("eth_feeHistory", json!(["0x1", "0x4"]), "request beyond head block"),
    ] {
        let error = &http.call(method, params.clone()).await["error"];
        assert_eq!(error["code"], -32602, "{method} {params}");
        assert!(error["message"].as_str().unwrap().contains(words), "{method} {params}: {error}");
    }
    assert_eq!(http.result("eth_getLogs", range("0x3", "pending")).await, json!([]));
    assert_eq!(http.result("eth_feeHistory", json!(["0x0", "latest"])).await["gasUsedRatio"], json!([]));
    assert_eq!(http.result("eth_feeHistory", json!(["0x9", "latest"])).await["oldestBlock"], "0x2");
    let earliest = http.result("eth_getBlockByNumber", json!(["earliest"])).await;
    let empty = json!("0x56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421");
    assert_eq!(earliest["number"], "0x2");
    assert_eq!((&earliest["transactionsRoot"], &earliest["receiptsRoot"]), (&empty, &empty));
}

#[tokio::test]
async fn a_search_from_earliest_fails_with_4444_on_a_node_that_lacks_early_blocks() {
    let (_server, mock, address) = serve_with(Mock::from_snapshot_at(1), |_| {}).await;
    mock.add_best_branch(0, 3, 1, &[]);
    let mut http = Http::connect(address).await;
    let range = |to: &str| json!([{ "fromBlock": "earliest", "toBlock": to }]);
    for (method, params) in [
        ("eth_getLogs", range("latest")),
        ("eth_getLogs", range("earliest")),
        ("eth_newFilter", range("latest")),
        ("eth_newFilter", json!([{ "fromBlock": "0x1" }])),
        ("trace_filter", range("latest")),
        ("trace_filter", json!([{}])),
    ] {
        let error = &http.call(method, params.clone()).await["error"];
        assert_eq!(error["code"], 4444, "{method} {params}: {error}");
        assert!(
            error["message"].as_str().unwrap().contains("from height 2 on"),
            "{method} {params}: {error}"
        );
    }
    assert_eq!(http.result("eth_getLogs", json!([{ "fromBlock": "0x2" }])).await, json!([]));
}

/// The bytes of a transaction as a tool signs it.
fn raw(nonce: u64) -> String {
    raw_with_tip(nonce, 10)
}

fn raw_with_tip(nonce: u64, max_tip: u128) -> String {
    raw_with(|request| (request.nonce, request.max_tip) = (nonce, max_tip))
}

fn raw_with(change: impl FnOnce(&mut EthereumRequest)) -> String {
    let mut request = EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(CHAIN.id),
        nonce: 0,
        max_tip: 10,
        max_fee: 100,
        gas_limit: Gas(21_000),
        to: Some(Address::repeat_byte(2)),
        value: U256::ZERO,
        data: Bytes::new(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    change(&mut request);
    let key = EthereumKey::from_bytes(&[1; 32]).unwrap();
    alloy_primitives::hex::encode_prefixed(request.sign(&key).raw())
}

#[tokio::test]
async fn pending_transaction_subscriptions_deliver_ids_or_full_transactions() {
    let (_server, _, address) = serve().await;
    let mut ids = Socket::connect(address).await;
    let mut whole = Socket::connect(address).await;
    subscribe(&mut ids, json!(["newPendingTransactions"])).await;
    subscribe(&mut whole, json!(["newPendingTransactions", true])).await;
    let sent = whole.call("eth_sendRawTransaction", json!([raw(0)])).await["result"].clone();
    let id: TransactionId = serde_json::from_value(sent).unwrap();
    assert_eq!(ids.event().await, json!(id));
    let transaction = whole.event().await;
    assert_eq!((&transaction["hash"], &transaction["type"]), (&json!(id), &json!("0x2")));
    assert_eq!((&transaction["blockHash"], &transaction["chainId"]), (&Value::Null, &json!("0x7")));
    let status = whole.call("txpool_status", json!([])).await;
    assert_eq!(status["result"], json!({ "pending": "0x1", "queued": "0x0" }));
    let content = whole.call("txpool_content", json!([])).await["result"]["pending"].clone();
    let own = content.as_object().unwrap().values().next().unwrap();
    assert_eq!(own["0"], transaction);
    let from = json!([transaction["from"]]);
    assert_eq!(whole.call("txpool_contentFrom", from).await["result"]["pending"], *own);
}

#[tokio::test]
async fn the_error_for_an_unsupported_feature_names_it() {
    let (_server, _, address) = serve().await;
    let mut http = Http::connect(address).await;
    let unprotected = raw_with(|request| {
        request.kind = EthereumKind::Legacy;
        request.chain_id = None;
        request.max_tip = 100;
    });
    for (method, params, word) in [
        ("eth_sendRawTransaction", json!([unprotected]), "only replay-protected"),
        (
            "eth_sendRawTransaction",
            json!([raw_with(|request| request.chain_id = Some(1))]),
            "invalid chain id",
        ),
        (
            "eth_sendRawTransaction",
            json!([raw_with(|request| request.gas_limit = Gas(1 << 40))]),
            "exceeds block gas limit",
        ),
        ("eth_sendRawTransaction", json!(["0x05c0"]), "transaction type not supported"),
        ("eth_sendTransaction", json!([{}]), "keys"),
        ("eth_sign", json!([WHO, "0x"]), "keys"),
        ("eth_getProof", json!([WHO, [], "latest"]), "eth_getProof"),
        ("eth_sendRawTransaction", json!(["0x03c0"]), "blob"),
        ("eth_sendRawTransaction", json!(["0x04c0"]), "not an Ethereum transaction"),
        (
            "eth_sendRawTransaction",
            json!([raw_with_tip(0, 101)]),
            "max priority fee per gas higher than max fee per gas",
        ),
        ("eth_call", json!([{ "authorizationList": [{}] }]), "the parameter call"),
        ("evm_snapshot", json!([]), "anvil --fork-url"),
        ("hardhat_setBalance", json!([]), "anvil --fork-url"),
        ("anvil_mine", json!([]), "anvil --fork-url"),
        ("eth_blobBaseFee", json!([]), "blobs"),
        ("debug_traceCall", json!([{}, "latest", { "tracer": "4byteTracer" }]), "callTracer"),
    ] {
        let answer = http.call(method, params).await;
        assert!(answer["error"]["message"].as_str().unwrap().contains(word), "{method}: {answer}");
    }
    assert_eq!(http.result("eth_accounts", json!([])).await, json!([]));
}
