//! Tests a single in-process node: it mines, accepts a transfer over RPC, and still has the transfer after a
//! restart. It also survives hostile contract calls, and sends events to subscribers.

use std::net::SocketAddr;

use jsonrpsee_core::client::ClientT;
use serde_json::{Value, json};
use synod_api::client::{self, Url, WebSocket};
use synod_types::address::{address_of, format_address};
use synod_types::{Address, B256, Bytes, Gas, NativeTransaction, U256};
use tokio::task::spawn_blocking;

use crate::support::{
    RunningNode, folder_with, follower, genesis, key, miner, request_timeout, signed, transfer,
};

/// About 4,000 hashes for a block.
const BITS: u32 = 0x1f0f_ffff;

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_is_mined_and_survives_a_restart() {
    let genesis = genesis(BITS);
    let folder = folder_with(&genesis);
    let first = miner(folder.path());
    let node = RunningNode::start(&first).await;

    let to = Address::repeat_byte(0x42);
    let raw = signed(&genesis, transfer(0, to));
    let submitted = node.call("synod_submit", vec![raw.clone()]).await;
    assert_eq!(submitted["outcome"], "pending");
    let id = submitted["id"].clone();
    let included =
        node.until("synod_transaction", vec![id.clone()], |view| view["status"] == "included").await;
    assert_eq!(included["receipt"]["succeeded"], true);
    // A new block's work is recorded a moment after readers see the block.
    let is_deeper = |view: &Value| view["depth"].as_u64() > Some(1) && view["work_on_top"].is_string();
    let deeper = node.until("synod_transaction", vec![id.clone()], is_deeper).await;
    assert!(deeper["work_on_top"].as_str().is_some_and(|work| work.len() > 2 && work != "0x0"), "{deeper}");
    let again = node.call("synod_submit", vec![raw]).await;
    assert_eq!((&again["outcome"], &again["id"]), (&json!("included"), &id));
    let height = included["height"].as_u64().unwrap();
    node.until("synod_status", vec![], |view| view["head"]["height"].as_u64() > Some(height + 1)).await;

    node.stop().await;

    let second = miner(folder.path());
    let node = RunningNode::start(&second).await;
    let account = node.call("synod_account", vec![format_address(&to).into()]).await;
    assert_eq!(account["balance"], "12500");
    let known = node.call("synod_transaction", vec![id]).await;
    assert_eq!(known["height"].as_u64(), Some(height));
    node.stop().await;
}

/// The result of a query, or its error's text.
async fn query(node: &RunningNode, method: &str, question: Value) -> Result<Value, String> {
    let answer = node.rpc.request::<Value, _>(method, vec![question]).await;
    answer.map_err(|error| error.to_string())
}

/// The result of a long call. It is asked again if a stall of the machine has used up the node's time for it.
async fn query_with_retries(node: &RunningNode, method: &str, question: Value) -> Value {
    for _ in 0..5 {
        match query(node, method, question.clone()).await {
            Ok(answer) => return answer,
            Err(error) => assert!(error.contains("more time"), "{method}: {error}"),
        }
    }
    panic!("{method} never ends in time");
}

/// RPC-3, EVM-1, EVM-3: calls of hostile code end with an answer or an error, and the node keeps running.
#[tokio::test(flavor = "multi_thread")]
async fn calls_of_resource_exhausting_code_terminate_and_the_node_keeps_running() {
    let genesis = genesis(BITS);
    let folder = folder_with(&genesis);
    let config = follower(folder.path());
    let node = RunningNode::start(&config).await;
    let bombs = [
        ("an endless loop", "0x5b5f56"),
        ("a loop over memory that grows by a word", "0x5f5b602001808052600156"),
        ("all memory at once", "0x637fffffff51"),
        ("memory at the end of all numbers", "0x5f195f5260205f1951"),
        ("code that creates itself, and that one itself", "0x385f5f39385f5ff0"),
        ("the same again and again", "0x5b385f5f39385f5ff0505f56"),
        ("hashes of a megabyte, for ever", "0x5b620fffff5f20505f56"),
        ("an undefined instruction", "0x0c"),
        ("a jump into nothing", "0x60ff56"),
        ("an empty stack", "0x01"),
        ("code that begins with 0xef", "0x60ef5f5360015ff3"),
        ("too much to return", "0x5f195ff3"),
    ];
    for (what, code) in bombs {
        let answer = query(&node, "synod_call", json!({ "data": code })).await;
        // If only an inner frame fails, the outer one continues.
        let nested = what.starts_with("code that creates");
        match answer {
            Ok(view) if nested => assert!(view["succeeded"].is_boolean(), "{what}: {view}"),
            Ok(view) => {
                assert_eq!(view["succeeded"], false, "{what}: {view}");
                assert!(view["reason"].as_str().is_some_and(|reason| !reason.is_empty()), "{what}: {view}");
            }
            Err(error) => assert!(error.contains("memory") || error.contains("time"), "{what}: {error}"),
        }
        let estimate = query(&node, "synod_estimate_gas", json!({ "data": code })).await;
        assert!(nested || estimate.is_err() || estimate.is_ok_and(|view| view["gas"].is_null()), "{what}");
    }
    // No call gets more gas than a block has.
    let greedy = json!({ "data": "0x5b5f56", "gas_limit": 30_000_000_000_u64 });
    let answer = query_with_retries(&node, "synod_call", greedy.clone()).await;
    assert_eq!(
        (&answer["succeeded"], &answer["gas_used"]),
        (&json!(false), &json!(genesis.limits.block_gas)),
        "{answer}"
    );
    assert!(query_with_retries(&node, "synod_estimate_gas", greedy).await["gas"].is_null());
    // Call data that fits into a request is accepted. 10 MB are refused before they are read.
    let data = |bytes: usize| json!({ "to": Address::repeat_byte(0x42), "data": format!("0x{}", "ff".repeat(bytes)) });
    let answer = query(&node, "synod_call", data(400_000)).await.unwrap();
    assert_eq!(answer["succeeded"], true, "an account without code takes anything: {answer}");
    let refused = query(&node, "synod_call", data(10_000_000)).await.unwrap_err();
    assert!(refused.contains("413"), "{refused}");
    let refused = query(&node, "synod_call", json!({ "data": format!("0x{}", "5b".repeat(49_153)) })).await;
    assert!(refused.as_ref().is_err_and(|error| error.contains("49152")), "{refused:?}");
    node.call("synod_status", vec![]).await;
    node.stop().await;
}

/// A subscriber receives the events that pass its filter, and no others. `synod_logs` returns past events in pages of
/// at most 10,000, with a cursor (RPC-3).
#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_receives_contract_events() {
    let genesis = genesis(BITS);
    let folder = folder_with(&genesis);
    let config = miner(folder.path());
    let node = RunningNode::start(&config).await;
    let wanted = synod_vm::create_address(&address_of(&key().public()), 1);
    let socket = subscribed(config.rpc.listen, &format_address(&wanted)).await;
    // Two contracts that emit an event during their creation: one with topic 1, one with topic 2.
    for (nonce, code) in [(0, [0x60, 1, 0x5f, 0x5f, 0xa1]), (1, [0x60, 2, 0x5f, 0x5f, 0xa1])] {
        let data = Bytes::copy_from_slice(&code);
        let creation = NativeTransaction {
            gas_limit: Gas(100_000),
            data,
            to: None,
            value: U256::ZERO,
            ..transfer(nonce, wanted)
        };
        node.call("synod_submit", vec![signed(&genesis, creation)]).await;
    }
    let event = message(socket).await["params"]["result"].clone();
    let tip = node
        .until("synod_account", vec![format_address(&address_of(&key().public())).into()], |view| {
            view["nonce"] == 2
        })
        .await;
    // Both events, first with one per page, then in one page.
    let question = |limit: u32, cursor: &Value| json!({ "from_height": 0, "limit": limit, "cursor": cursor });
    let mut found = Vec::new();
    let mut cursor = Value::Null;
    for _ in 0..2 {
        let page = query(&node, "synod_logs", question(1, &cursor)).await.unwrap();
        found.extend(page["logs"].as_array().unwrap().clone());
        cursor = page["next_cursor"].clone();
    }
    let rest = query(&node, "synod_logs", question(10_000, &Value::Null)).await.unwrap();
    assert_eq!((found.len(), rest["logs"].as_array()), (2, Some(&found)), "{tip}");
    let refused = query(&node, "synod_logs", question(10_001, &Value::Null)).await.unwrap_err();
    assert!(refused.contains("10000"), "{refused}");
    let logs = event["logs"].as_array().unwrap();
    assert_eq!((&event["kind"], logs.len()), (&json!("block"), 1), "{event}");
    assert_eq!(logs[0]["topics"][0], B256::with_last_byte(2).to_string());
    assert_eq!(logs[0]["block_hash"], event["block"]["hash"]);
    node.stop().await;
}

/// A WebSocket that is subscribed to a contract's events.
async fn subscribed(address: SocketAddr, contract: &str) -> WebSocket {
    let call = client::encode_request(
        1,
        "synod_subscribe",
        json!(["logs", { "filter": { "addresses": [contract] } }]),
    );
    let subscribe = move || {
        let mut socket = WebSocket::open(&Url::at(address, "/"), request_timeout()).unwrap();
        socket.send(&call).unwrap();
        client::decode_response::<Value>(&socket.receive(request_timeout()).unwrap()).unwrap().unwrap();
        socket
    };
    spawn_blocking(subscribe).await.unwrap()
}

/// The next text message.
async fn message(mut socket: WebSocket) -> Value {
    let text = spawn_blocking(move || socket.receive(request_timeout())).await.unwrap();
    serde_json::from_slice(&text.unwrap()).unwrap()
}
