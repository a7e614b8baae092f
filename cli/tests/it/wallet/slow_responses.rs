//! Tests that a slow response does not make a payment's timeout report something false.

use std::thread::sleep;
use std::time::Duration;

use serde_json::json;
use synod_test_features::wait::until;
use synod_types::B256;

use crate::support::call_rpc;
use crate::support::wallet_fixture::WalletFixture;

/// Longer than the commands' `--timeout`, but shorter than the timeout of a request.
const DELAY: Duration = Duration::from_secs(3);

#[test]
fn a_row_that_became_final_during_a_slow_submission_is_not_reported_as_pending() {
    let fixture = WalletFixture::open(false);
    let rpc = fixture.rpc.clone();
    fixture.proxy.respond_with(move |call| {
        let response = call.forward()?;
        if call.method == "synod_submit" {
            sleep(DELAY);
            until("the row to be final", || {
                call_rpc(&rpc, "synod_transaction", json!([response["id"]])).unwrap()["settled"] == true
            });
        }
        Ok(response)
    });
    fixture.json(&(fixture.write_list_command("march", &[0]) + " --timeout 1"));
    assert_eq!(fixture.balances(), [1, 0, 0]);
}

#[test]
fn a_slow_node_is_not_diagnosed_as_unreachable() {
    let fixture = WalletFixture::open(false);
    let mut is_slow = false;
    fixture.proxy.respond_with(move |call| {
        if call.method == "synod_submit" {
            is_slow = true;
            return Ok(json!({"id": B256::ZERO, "outcome": "pending"}));
        }
        if is_slow && call.method == "synod_status" {
            sleep(DELAY);
        }
        call.forward()
    });
    let error = fixture.expect_error_code(&(fixture.send_command(0) + " --timeout 1"), "still_pending");
    assert_eq!(error["details"]["reason"], "undecided", "{error}");
}
