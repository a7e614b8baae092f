//! Tests that a caller that exhausts a shared limit does not block other callers, and that errors name the
//! limit.

use serde_json::json;
use synod_api::types::ErrorCode;
use synod_test_features::async_wait::until;
use synod_types::Address;

use super::client::{Http, Socket, refusal, request};
use super::mock::Mock;
use super::{serve_limited, serve_with};

#[tokio::test]
async fn small_responses_need_no_shared_capacity() {
    let (_server, _, address) =
        serve_with(Mock::padded(200_000), |config| config.limits.output_bytes = 0).await;
    let mut http = Http::connect(address).await;
    http.result("eth_chainId", json!([])).await;
    http.result("synod_account", json!([Address::ZERO])).await;
    assert_eq!(refusal(&http.call("synod_block", json!(["latest"])).await).code, ErrorCode::Busy);
    assert!(Socket::connect(address).await.is_answered().await);
}

#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
#[tokio::test]
async fn unread_responses_use_up_only_their_callers_share() {
    let (_server, _, address) = serve_with(Mock::padded(500_000), |config| {
        config.limits.output_bytes = 8_000_000;
        config.limits.output_of_one = usize::MAX;
    })
    .await;
    let mut frozen = Socket::connect(address).await;
    for _ in 0..100 {
        frozen.send(request("synod_block", json!(["latest"])).to_string().as_bytes()).await.unwrap();
    }
    let mut same_caller = Http::connect(address).await;
    until("the caller's share to be used up", async || {
        same_caller.call("synod_block", json!(["latest"])).await.get("error").is_some()
    })
    .await;
    let mut other_caller = Http::connect_from([127, 0, 0, 2].into(), address).await;
    other_caller.result("synod_block", json!(["latest"])).await;
}

#[tokio::test]
async fn without_long_poll_capacity_a_long_poll_is_rejected_but_a_plain_template_request_works() {
    let (_server, _, address) = serve_limited(|limits| limits.long_polls = 0).await;
    let mut miner = Http::connect(address).await;
    let rejected = miner.call("synod_template", json!([Address::ZERO, "earlier"])).await;
    assert_eq!(refusal(&rejected).code, ErrorCode::Busy);
    miner.result("synod_template", json!([Address::ZERO])).await;
}

#[tokio::test]
async fn a_websocket_beyond_the_limit_gets_an_error_that_names_it() {
    let (_server, _, address) = serve_limited(|limits| limits.websockets = 1).await;
    let _open = Socket::connect(address).await;
    let mut http = Http::connect(address).await;
    http.send(b"GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n\r\n").await.unwrap();
    let error = refusal(&http.reply().await.unwrap().json());
    assert_eq!(error.code, ErrorCode::Busy);
    assert!(error.message.contains("at most 1,"), "{}", error.message);
}

#[tokio::test]
async fn a_filter_without_shared_capacity_delivers_everything_in_small_pages() {
    let (_server, mock, address) = serve_limited(|limits| limits.output_bytes = 0).await;
    let mut http = Http::connect(address).await;
    let filter = http.result("eth_newBlockFilter", json!([])).await;
    mock.add_best_branch(0, 1_000, 0, &[]);
    let mut pages = Vec::new();
    for _ in 0..3 {
        pages.push(http.result("eth_getFilterChanges", json!([filter])).await.as_array().unwrap().len());
    }
    assert_eq!(pages, [936, 64, 0]);
}
