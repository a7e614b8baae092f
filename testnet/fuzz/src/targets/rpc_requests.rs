//! Fuzzes what the node's servers parse: JSON-RPC messages over HTTP or WebSocket, their parameters and
//! headers, and miners' requests. The libraries hyper and soketto parse the HTTP and WebSocket framing.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use serde_json::{Value, json};
use synod_api::client::{encode_batch_request, encode_request};
use synod_api::types::{CallRequest, FeesView, LogsRequest, SubscribeOptions};
use synod_hostile::Decoder;
use synod_ledger::testing;
use synod_node::getwork::fuzzing::submitted_header;
use synod_node::getwork::layout;
use synod_node::rpc::fuzzing as rpc;
use synod_types::ethereum::{Authorization, EthereumTransaction};
use synod_types::{Address, B256, BlockHash, ForkName, Height, TransactionId};

use crate::chain;
use crate::oracles::{json_round_trip, parser, text_parser};

const ADDRESS: Address = Address::repeat_byte(0xab);
const HASH: B256 = B256::repeat_byte(0xcd);
const CHAIN_ID: u64 = 7;
/// The limit on the calls of a batch and on the values of a filter. It is low, so that the fuzzer reaches it.
const LIST_LIMIT: usize = 8;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let mut decoders = vec![message(), getwork(), ethereum_transaction(), typed_data()];
    decoders.extend(native_parameters());
    decoders.extend(ethereum_parameters());
    decoders.extend(headers());
    decoders
}

fn message() -> Decoder {
    let samples = vec![
        encode_request(1, "synod_status", json!([])),
        encode_batch_request("synod_block", [json!([1]), json!([{"a": ["\"]"]}])].into_iter()),
        br#"{"jsonrpc":"2.0","id":"a\u0041","method":"eth_chainId"}"#.to_vec(),
        br#"{"jsonrpc":"2.0","id":-1.5e3,"method":"eth_chainId"}"#.to_vec(),
    ];
    parser("JSON-RPC message", samples, |bytes| {
        if let Ok(value) = serde_json::from_slice::<Value>(bytes) {
            assert!(rpc::nesting_depth(bytes) >= depth_of(&value), "the nesting is deeper than measured");
        }
        let Some(responses) = rpc::responses(bytes, LIST_LIMIT) else { return false };
        assert!(responses.len() <= LIST_LIMIT);
        for response in &responses {
            let id = id_of(response.as_bytes()).expect("a response is a JSON object with an ID");
            if let Some(sent) = id_of(bytes) {
                assert!(id == sent || id == "null", "the response has the ID {id} instead of {sent}");
            }
        }
        true
    })
}

/// Returns the ID of a JSON-RPC object, as it is spelled.
fn id_of(json: &[u8]) -> Option<&str> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_slice(json).ok()?;
    members.get("id").copied().map(RawValue::get)
}

fn depth_of(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth_of).max().unwrap_or(0),
        Value::Object(members) => 1 + members.values().map(depth_of).max().unwrap_or(0),
        _ => 0,
    }
}

fn getwork() -> Decoder {
    let header = chain::blocks(&testing::genesis())[0].header.to_bytes();
    parser("getwork request", vec![encode_request(1, "getwork", json!([layout::data(&header)]))], |bytes| {
        let Some(header) = submitted_header(bytes) else { return false };
        assert_eq!(layout::header(&layout::data(&header)), Some(header));
        true
    })
}

fn native_parameters() -> [Decoder; 4] {
    let positional = json!([ADDRESS, TransactionId(HASH).to_string(), 5, "0x0102", "latest", 10]);
    let cursor = format!("12:{}", BlockHash(HASH));
    [
        text_parser("native parameters", &[positional], |json| rpc::native_parameters(json).is_ok()),
        json_round_trip::<CallRequest>(
            "native call",
            &[json!({"to": ADDRESS, "data": "0x01", "value": "5"})],
        ),
        json_round_trip::<LogsRequest>(
            "native log filter",
            &[json!({"filter": {"addresses": [ADDRESS], "topics": [[HASH]]}, "from_height": 1})],
        ),
        json_round_trip::<SubscribeOptions>(
            "subscription",
            &[json!({"cursor": cursor, "accounts": [ADDRESS]})],
        ),
    ]
}

fn ethereum_parameters() -> [Decoder; 2] {
    let state = json!({ADDRESS.to_string(): {"balance": "0x1", "code": "0x00", "stateDiff": {HASH.to_string(): HASH}}});
    let calls = [
        json!([ethereum_call(), "latest", state, {"number": "0x5", "time": "0x6", "baseFeePerGas": "0x7"}]),
        json!([{"to": ADDRESS, "gasPrice": "0x1"}, {"blockHash": HASH}]),
    ];
    let filters = [
        json!([{"fromBlock": "0x1", "toBlock": "safe", "address": ADDRESS, "topics": [HASH, null, [HASH]]}]),
        json!([{"blockHash": HASH, "address": [ADDRESS]}]),
    ];
    [
        text_parser("eth_call parameters", &calls, |json| rpc::call_parameters(json).is_ok()),
        text_parser("eth_getLogs parameters", &filters, |json| {
            rpc::filter_parameter(json, LIST_LIMIT).is_ok()
        }),
    ]
}

/// A test network signs these transactions itself, and must not decode other content than it has signed.
fn ethereum_transaction() -> Decoder {
    let fees = FeesView {
        base_fee: 7,
        next_base_fee: 7,
        suggested_tip: 1,
        gas_target_per_second: 1,
        fork: ForkName::NEWEST,
        transaction_gas: None,
        height: Height(1),
    };
    let key = chain::ethereum_key();
    let samples = [json!([ethereum_call()]), json!([{"type": "0x0", "gasPrice": "0x9", "data": "0x00"}])];
    text_parser("eth_sendTransaction parameters", &samples, move |json| {
        let Ok(request) = rpc::transaction_parameter(json, CHAIN_ID, &fees) else { return false };
        let signed = request.sign(&key);
        if let Ok(read) = EthereumTransaction::from_raw(signed.raw().clone()) {
            assert_eq!(read.request().signing_hash(), signed.request().signing_hash());
        }
        true
    })
}

fn ethereum_call() -> Value {
    json!({
        "from": ADDRESS, "to": ADDRESS, "chainId": "0x7", "nonce": "0x1", "value": "0x2", "input": "0x03",
        "gas": "0x5208", "maxFeePerGas": "0x9", "maxPriorityFeePerGas": "0x1",
        "accessList": [{"address": ADDRESS, "storageKeys": [HASH]}],
        "authorizationList": [Authorization::signed(CHAIN_ID, ADDRESS, 1, &chain::ethereum_key())],
    })
}

fn typed_data() -> Decoder {
    let member = |name: &str, kind: &str| json!({"name": name, "type": kind});
    let sample = json!({
        "types": {
            "Order": [member("items", "Item[]"), member("note", "string"), member("paid", "bool[1]")],
            "Item": [member("seller", "address"), member("price", "int64"), member("code", "bytes2")],
        },
        "primaryType": "Order",
        "domain": {"name": "shop", "chainId": CHAIN_ID},
        "message": {"items": [{"seller": ADDRESS, "price": 5, "code": "0x0102"}], "note": "a", "paid": [true]},
    });
    text_parser("typed data", &[sample], |json| {
        serde_json::from_str::<&RawValue>(json).is_ok_and(|data| rpc::typed_data_hash(data).is_ok())
    })
}

fn headers() -> [Decoder; 2] {
    let credentials = vec![b"Bearer token".to_vec(), b"Basic dXNlcjp0b2tlbg==".to_vec()];
    [
        parser("Authorization header", credentials, |header| rpc::access_token(header).is_some()),
        Decoder::text("origin", &["http://localhost:3000/", "https://[::1]:443"], rpc::origin),
    ]
}
