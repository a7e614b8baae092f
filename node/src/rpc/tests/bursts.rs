//! Tests the traffic that ordinary clients send by default: large batches, hundreds of concurrent calls, many
//! subscriptions, and arbitrary ids.

use std::time::Duration;

use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_types::Address;

use super::client::{Http, Socket, refusal, request};
use super::mock::Mock;
use super::{serve, serve_limited, serve_with};
use crate::rpc::limits::Rate;

/// Calls with the ids 0, 1, 2 and so on.
fn numbered_calls(count: usize, method: &str, params: &Value) -> Vec<Value> {
    (0..count).map(|id| json!({ "jsonrpc": "2.0", "id": id, "method": method, "params": params })).collect()
}

fn batch(count: usize, method: &str, params: Value) -> Vec<u8> {
    json!(numbered_calls(count, method, &params)).to_string().into_bytes()
}

/// How many calls of a batch have a result. The others must follow them, refused under their ids for this reason.
fn count_successes(answers: &Value, count: usize, reason: &str) -> usize {
    let answers = answers.as_array().unwrap();
    assert!(answers.iter().map(|response| response["id"].as_u64().unwrap()).eq(0..count as u64));
    let results = answers.iter().take_while(|response| response.get("result").is_some()).count();
    for refused in answers[results..].iter().map(refusal) {
        assert_eq!((refused.code, refused.message.as_str()), (ErrorCode::LimitExceeded, reason));
    }
    results
}

#[tokio::test]
async fn rpc_1_a_batch_above_the_rate_is_slowed_and_not_refused() {
    let rate = Rate { per_second: 5_000, burst: 10 };
    let (_server, _, address) = serve_limited(|limits| limits.loopback_rate = rate).await;
    let thousand = batch(1_000, "eth_chainId", json!([]));
    let begun = std::time::Instant::now();
    let answers = Http::connect(address).await.post(&thousand).await.unwrap().json();
    assert_eq!(count_successes(&answers, 1_000, ""), 1_000);
    assert!(begun.elapsed() >= Duration::from_millis(190));
    let mut socket = Socket::connect(address).await;
    socket.send(&thousand).await.unwrap();
    assert_eq!(count_successes(&socket.receive().await.unwrap(), 1_000, ""), 1_000);
}

#[tokio::test]
async fn rpc_1_a_batch_is_cut_off_at_its_size_or_time_limit_and_keeps_earlier_responses() {
    let (_server, _, address) = serve_with(Mock::padded(100_000), |config| {
        // A batch's own answers are not those that its client failed to read.
        config.limits.response_bytes = 1_000_000;
        config.limits.output_of_one = 1_000;
    })
    .await;
    let reply =
        Http::connect(address).await.post(&batch(50, "synod_block", json!(["latest"]))).await.unwrap();
    assert!(reply.body.len() <= 1_000_000);
    assert_eq!(count_successes(&reply.json(), 50, "response too large"), 9);
    let (_server, _, address) = serve_limited(|limits| limits.batch_time = Duration::ZERO).await;
    let reply = Http::connect(address).await.post(&batch(5, "eth_chainId", json!([]))).await.unwrap();
    assert_eq!(count_successes(&reply.json(), 5, "the batch took too long"), 1);
}

#[tokio::test]
async fn rpc_1_a_small_request_is_accepted_when_the_memory_for_large_bodies_is_full() {
    let (_server, _, address) = serve_limited(|limits| limits.bodies_bytes = 0).await;
    let large = Http::connect(address).await.post(&batch(1_000, "eth_chainId", json!([]))).await.unwrap();
    assert_eq!(refusal(&large.json()).code, ErrorCode::Busy);
    Http::connect(address).await.result("eth_chainId", json!([])).await;
}

/// The executor is held, so the socket's calls pile up far beyond every queue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rpc_1_a_burst_over_websocket_waits_while_others_are_answered() {
    let (release, hold) = std::sync::mpsc::sync_channel(0);
    let (_server, _, address) = serve_with(Mock::blocking_calls_until(hold), |config| {
        config.limits.calls = 8;
        config.limits.executors = 1;
        config.limits.waiting_executions = 0;
    })
    .await;
    let mut socket = Socket::connect(address).await;
    let mut batching = Socket::connect(address).await;
    batching.send(&batch(1_000, "eth_call", json!([{}]))).await.unwrap();
    for call in numbered_calls(300, "eth_call", &json!([{}])) {
        socket.send(call.to_string().as_bytes()).await.unwrap();
    }
    socket.send(request("eth_chainId", json!([])).to_string().as_bytes()).await.unwrap();
    Http::connect(address).await.result("eth_getBalance", json!([Address::ZERO])).await;
    assert!(batching.is_answered().await, "a cheap call passes the batch on its own socket");
    drop(release);
    let mut results = Vec::new();
    for _ in 0..301 {
        results.push(socket.receive().await.unwrap()["result"].as_str().unwrap().to_owned());
    }
    let last = results.iter().position(|result| result == "0x7").unwrap();
    assert!(last >= 300 - 8, "the last message was read after only {last} answers");
    assert_eq!(count_successes(&batching.receive().await.unwrap(), 1_000, ""), 1_000);
}

#[tokio::test]
async fn rpc_1_a_socket_has_1024_subscriptions_whose_filters_are_bounded_together() {
    let (_server, mock, address) = serve_limited(|limits| limits.filter_bytes_of_one = 50_000).await;
    let mut socket = Socket::connect(address).await;
    let large = json!(["logs", { "address": vec![Address::repeat_byte(9); 1_000] }]);
    for is_granted in [true, true, false] {
        assert_eq!(socket.call("eth_subscribe", large.clone()).await.get("result").is_some(), is_granted);
    }
    for _ in 2..1_024 {
        assert!(socket.call("eth_subscribe", json!(["newHeads"])).await.get("result").is_some());
    }
    assert_eq!(
        refusal(&socket.call("eth_subscribe", json!(["newHeads"])).await).code,
        ErrorCode::LimitExceeded
    );
    mock.add_best_branch(0, 1, 1, &[]);
    for _ in 2..1_024 {
        assert_eq!(socket.event().await["number"], "0x1");
    }
}

#[tokio::test]
async fn every_call_is_answered_under_its_own_id() {
    let (_server, _, address) = serve().await;
    let mut http = Http::connect(address).await;
    let mut socket = Socket::connect(address).await;
    for id in ["7", "-1204", "1.5", "1.0", "1e3", "18446744073709551616", "null", r#""-1""#, r#""a\"\u00e4""#]
    {
        let call = |method: &str| {
            format!(r#"{{"jsonrpc":"2.0","id":{id},"method":"{method}","params":["newHeads"]}}"#)
        };
        let chain_id = format!(r#"{{"jsonrpc":"2.0", "id": {id} ,"method":"eth_chainId"}}"#);
        let expected = format!(r#"{{"jsonrpc":"2.0","id":{id},"result":"0x7"}}"#);
        assert_eq!(http.post(chain_id.as_bytes()).await.unwrap().body, expected.as_bytes());
        let both = format!("[{chain_id},{}]", call("eth_none"));
        let answers = String::from_utf8(http.post(both.as_bytes()).await.unwrap().body).unwrap();
        assert!(
            answers.starts_with(&format!(r#"[{expected},{{"jsonrpc":"2.0","id":{id},"error""#)),
            "{answers}"
        );
        for message in [chain_id, call("eth_subscribe"), call("synod_subscribe")] {
            socket.send(message.as_bytes()).await.unwrap();
            assert_eq!(socket.receive().await.unwrap()["id"], serde_json::from_str::<Value>(id).unwrap());
        }
    }
    for (body, id) in
        [(r#"{"jsonrpc":"2.0","id":[1],"method":"eth_chainId"}"#, json!(null)), (r#"{"id":-3}"#, json!(-3))]
    {
        let answer = http.post(body.as_bytes()).await.unwrap().json();
        assert_eq!((&answer["id"], &answer["error"]["code"]), (&id, &json!(-32600)));
    }
}
