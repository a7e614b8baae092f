//! Tests that slow calls do not delay fast calls.

use serde_json::json;
use synod_api::types::ErrorCode;
use synod_types::B256;

use super::client::{Http, refusal};
use super::mock::Mock;
use super::serve_with;

const WHO: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

/// So many read histories that the next one is refused; balances and payments are answered all the same (RPC-3).
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rpc_3_history_queries_do_not_block_balance_queries() {
    let (release, hold) = std::sync::mpsc::sync_channel(1);
    let (_server, _, address) = serve_with(Mock::blocking_calls_until(hold), |config| {
        config.limits.readers = 1;
        config.limits.waiting_reads = 2;
    })
    .await;
    let mut histories = tokio::task::JoinSet::new();
    for _ in 0..4 {
        histories
            .spawn(async move { Http::connect(address).await.call("synod_history", json!([WHO])).await });
    }
    let beyond = histories.join_next().await.unwrap().unwrap();
    assert_eq!(refusal(&beyond).code, ErrorCode::Busy, "one is read, two wait");
    let mut http = Http::connect(address).await;
    http.result("synod_account", json!([WHO])).await;
    http.result("synod_transaction", json!([B256::ZERO])).await;
    http.result("synod_code", json!([WHO])).await;
    http.result("synod_storage", json!([WHO, B256::ZERO])).await;
    drop(release);
    let answered = histories.join_all().await;
    assert!(answered.iter().all(|answer| answer.get("result").is_some()), "{answered:?}");
}
