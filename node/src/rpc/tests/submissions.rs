//! Tests on which threads, and in which order, submitted transactions reach the backend.

use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::task::{Context, Waker};
use std::time::Duration;

use alloy_primitives::hex::encode_prefixed;
use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_pool::fixture::CHAIN;
use synod_test_features::async_wait::until;
use synod_test_features::wait::DEADLINE;
use synod_types::ethereum::{EthereumKey, EthereumKind, EthereumRequest, EthereumTransaction};
use synod_types::{Address, Gas, Transaction, U256};

use super::client::{Http, Socket, refusal, request};
use super::mock::Mock;
use super::{serve, serve_limited};
use crate::rpc::large_messages::LARGE_BYTES;
use crate::rpc::submissions::{Preparation, RecoveryPool};
use crate::serving::client::Client;

fn signed(nonce: u64, data_bytes: usize) -> EthereumTransaction {
    let request = EthereumRequest {
        kind: EthereumKind::DynamicFee,
        chain_id: Some(CHAIN.id),
        nonce,
        max_tip: 10,
        max_fee: 100,
        gas_limit: Gas(21_000 + 10 * data_bytes as u64),
        to: Some(Address::repeat_byte(2)),
        value: U256::ZERO,
        data: vec![0; data_bytes].into(),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    request.sign(&EthereumKey::from_bytes(&[1; 32]).unwrap())
}

fn raw_call(nonce: u64, data_bytes: usize) -> Value {
    request("eth_sendRawTransaction", json!([signed(nonce, data_bytes).raw()]))
}

fn native_call(nonce: u64) -> Value {
    request("synod_submit", json!([encode_prefixed(Transaction::Ethereum(signed(nonce, 0)).to_bytes())]))
}

/// Returns submissions with consecutive nonces, which differ in their methods and sizes.
fn mixed_calls(count: u64) -> Vec<Value> {
    let call = |nonce| match nonce % 50 {
        0 => raw_call(nonce, LARGE_BYTES / 2),
        1 | 20 | 21 => native_call(nonce),
        _ => raw_call(nonce, 0),
    };
    (0..count).map(call).collect()
}

async fn assert_arrival_in_order(mock: &Mock, count: u64) {
    until("all submissions to arrive", async || mock.submitted().len() as u64 == count).await;
    let nonces: Vec<u64> = mock.submitted().into_iter().map(|(nonce, _)| nonce).collect();
    assert_eq!(nonces, Vec::from_iter(0..count));
}

/// The test's own thread is the runtime's only worker.
#[tokio::test]
async fn only_a_submission_that_needs_recovery_leaves_the_async_worker() {
    let (_server, mock, address) = serve().await;
    let sync_call = request("eth_sendRawTransactionSync", json!([signed(2, 0).raw(), 1]));
    let mut http = Http::connect(address).await;
    for call in [native_call(0), raw_call(1, 0), sync_call] {
        http.post(call.to_string().as_bytes()).await.unwrap();
    }
    let worker = std::thread::current().id();
    let on_worker: Vec<bool> = mock.submitted().into_iter().map(|(_, thread)| thread == worker).collect();
    assert_eq!(on_worker, [true, false, false]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_whole_batch_arrives_in_order_before_its_first_response() {
    let (_server, mock, address) = serve().await;
    let mut calls = mixed_calls(1_000);
    calls.insert(7, request("eth_sendRawTransaction", json!(["0x02"])));
    let body = json!(calls).to_string();
    let mut http = Http::connect(address).await;

    mock.holds_responses.send_replace(true);
    let (reply, ()) = tokio::join!(http.post(body.as_bytes()), async {
        assert_arrival_in_order(&mock, 1_000).await;
        mock.holds_responses.send_replace(false);
    });

    let responses = reply.unwrap().json();
    let failed: Vec<usize> = (0..calls.len()).filter(|&at| responses[at].get("result").is_none()).collect();
    assert_eq!(failed, [7]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pipelined_messages_arrive_in_order_before_their_first_response() {
    let (_server, mock, address) = serve().await;
    let mut socket = Socket::connect(address).await;

    mock.holds_responses.send_replace(true);
    for call in mixed_calls(100) {
        socket.send(call.to_string().as_bytes()).await.unwrap();
    }
    assert_arrival_in_order(&mock, 100).await;
    assert!(socket.is_answered().await, "other calls do not wait for submissions");
    mock.holds_responses.send_replace(false);

    for _ in 0..100 {
        let response = socket.receive().await.unwrap();
        assert!(response.get("result").is_some(), "{response}");
    }
}

#[tokio::test]
async fn the_memory_for_queued_transactions_is_bounded_and_released() {
    let (_server, _, address) = serve_limited(|limits| limits.recovery_bytes = 1_000).await;
    let mut http = Http::connect(address).await;
    for nonce in 0..2 {
        let batch = json!([raw_call(nonce, 0), raw_call(nonce + 1, 0)]);
        let responses = http.post(batch.to_string().as_bytes()).await.unwrap().json();
        assert!(responses[0].get("result").is_some(), "{responses}");
        assert_eq!(refusal(&responses[1]).code, ErrorCode::Busy);
    }
}

/// Returns a preparation that calls `work`, and then rejects its transaction as malformed.
fn rejecting_after(work: impl FnOnce() + Send + 'static) -> Preparation {
    Box::new(|| {
        work();
        Err(ApiError::new(ErrorCode::Malformed, "on purpose"))
    })
}

#[tokio::test]
async fn a_caller_waits_for_its_own_busy_thread_but_another_caller_does_not() {
    let pool = RecoveryPool::new(1, 1 << 20);
    let [flooder, other] = ["flooder", "other"].map(|name| Client::Named(name.into()));
    let queues: [Arc<_>; 3] = Default::default();
    let (release, held) = sync_channel::<()>(0);

    // The thread stays busy even though this call is cancelled after its first poll.
    let blocking = rejecting_after(move || held.recv().unwrap_or_default());
    let mut first = Box::pin(pool.submit(&flooder, &queues[0], 0, blocking));
    assert!(first.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    drop(first);

    let mut second = Box::pin(pool.submit(&flooder, &queues[1], 0, rejecting_after(|| {})));
    assert!(tokio::time::timeout(Duration::from_millis(200), &mut second).await.is_err());
    let response = pool.submit(&other, &queues[2], 0, rejecting_after(|| {})).await;
    assert_eq!(response.unwrap_err().code, ErrorCode::Malformed);
    drop(release);
    assert_eq!(second.await.unwrap_err().code, ErrorCode::Malformed);
}

#[tokio::test]
async fn a_queue_continues_after_a_panic() {
    let pool = RecoveryPool::new(1, 1 << 20);
    let client = Client::Named("one".into());
    let queue = Arc::default();
    let panicked = pool.submit(&client, &queue, 0, rejecting_after(|| panic!("on purpose"))).await;
    assert_eq!(panicked.unwrap_err().code, ErrorCode::Internal);
    let next = tokio::time::timeout(DEADLINE, pool.submit(&client, &queue, 0, rejecting_after(|| {}))).await;
    assert_eq!(next.unwrap().unwrap_err().code, ErrorCode::Malformed);
}
