//! Tests `wallet bump` of a payment that competes for its nonce with a gap filler, a cancellation or another payment.

use std::sync::mpsc;

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::support::{Home, call_rpc};

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

/// Runs a command until its transaction is submitted, and mines no block.
fn submit(fixture: &WalletFixture, home: &Home, line: &str) -> Value {
    fixture.run_unmined(home, &format!("{line} --wait submitted --json")).json()
}

/// Stops a list at its first row, and repeats it without that row. The first row's nonce then gets a gap filler.
/// Returns the first row.
fn fill_nonce_of_rejected_row(fixture: &WalletFixture) -> Value {
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&fixture.write_list_command("march", &[0, 1]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let row = fixture.listed_payments().remove(0);
    let paid = submit(fixture, &fixture.home, &fixture.write_list_command("march", &[1]));
    assert!(paid["warnings"].to_string().contains("filled with empty transactions"), "{paid}");
    row
}

/// Returns the mempool's transaction with nonce 0.
fn first_pending(fixture: &WalletFixture) -> Value {
    let mempool = call_rpc(&fixture.rpc, "synod_pool", json!([])).unwrap();
    mempool["entries"].as_array().unwrap().iter().find(|entry| entry["nonce"] == 0).unwrap().clone()
}

/// Makes the proxy give this `response` to every submission, and hand the transaction to the test instead of the node.
fn keep_submissions(fixture: &WalletFixture, response: Result<Value, ApiError>) -> mpsc::Receiver<Value> {
    let (keep, kept) = mpsc::sync_channel(16);
    fixture.proxy.respond_with(move |call| {
        if call.method != "synod_submit" {
            return call.forward();
        }
        keep.send(call.params[0].clone()).unwrap();
        response.clone()
    });
    kept
}

/// Checks that the wallet refuses to bump a payment that the user has cancelled.
#[track_caller]
fn assert_bump_is_refused(fixture: &WalletFixture, payment: &Value, code: &str) {
    let line = format!("wallet bump {} --wait submitted --json", id(payment));
    assert_eq!(fixture.run_unmined(&fixture.home, &line).error_code(3), code);
}

#[test]
fn a_bump_does_not_cancel_an_owed_row_whose_gap_filler_is_pending() {
    let fixture = WalletFixture::open(true);
    let row = fill_nonce_of_rejected_row(&fixture);
    submit(&fixture, &fixture.home, &format!("wallet bump {}", id(&row)));
    fixture.settle();
    assert_eq!(fixture.balances(), [1, 1, 0]);
}

#[test]
fn a_bump_does_not_cancel_an_owed_row_whose_gap_filler_was_rolled_back() {
    let mut fixture = WalletFixture::open(false);
    fixture.back_up();
    let row = fill_nonce_of_rejected_row(&fixture);
    fixture.settle();
    fixture.json(&fixture.send_command(2));
    fixture.roll_back();
    fixture.json("wallet reconcile");
    submit(&fixture, &fixture.home, &format!("wallet bump {}", id(&row)));
    assert_eq!(fixture.balances_once_executed()[0], 1);
}

#[test]
fn a_bump_of_a_gap_filler_claims_no_cancellation() {
    let fixture = WalletFixture::open(true);
    let row = fill_nonce_of_rejected_row(&fixture);
    let shown = fixture.run_replacement(&format!("wallet bump {}", id(&first_pending(&fixture))));
    assert!(shown.stdout.starts_with("✓ an empty transaction with nonce 0"), "{shown:?}");
    assert_eq!(fixture.listed_payments()[0]["id"], row["id"]);
}

#[test]
fn a_bump_does_not_cancel_a_payment_that_was_requested_again_after_its_cancellation() {
    let fixture = WalletFixture::open(true);
    let rent = fixture.send_command(0) + " --reference rent";
    let payment = submit(&fixture, &fixture.home, &rent);
    submit(&fixture, &fixture.home, &format!("wallet cancel {}", id(&payment)));
    assert_eq!(fixture.run_unmined(&fixture.home, &format!("{rent} --reopen --timeout 1")).code, 5);
    submit(&fixture, &fixture.home, &format!("wallet bump {}", id(&payment)));
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_bump_does_not_cancel_the_payment_of_another_machine() {
    let fixture = WalletFixture::open(true);
    fixture.set_proxy_mode(ProxyMode::Loses);
    let lost = submit(&fixture, &fixture.home, &fixture.send_command(0));
    submit(&fixture, &fixture.home, &format!("wallet cancel {}", id(&lost)));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let other = submit(&fixture, &Home::new(), &fixture.send_command(1));
    submit(&fixture, &fixture.home, &format!("wallet bump {}", id(&other)));
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
}

#[test]
fn a_bump_does_not_undo_a_cancellation_that_another_machine_has_outbid() {
    let fixture = WalletFixture::open(true);
    let payment = submit(&fixture, &fixture.home, &fixture.send_command(0));
    let bumped_elsewhere = submit(&fixture, &Home::new(), &format!("wallet bump {}", id(&payment)));
    fixture.set_proxy_mode(ProxyMode::Loses);
    submit(&fixture, &fixture.home, &format!("wallet cancel {}", id(&payment)));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_bump_is_refused(&fixture, &bumped_elsewhere, "not_owed");
}

#[test]
fn a_bump_does_not_outbid_a_rejected_cancellation_that_a_node_holds() {
    let fixture = WalletFixture::open(true);
    let payment = submit(&fixture, &fixture.home, &fixture.send_command(0));
    let kept = keep_submissions(&fixture, Err(ApiError::new(ErrorCode::InsufficientFunds, "no funds")));
    fixture.run_unmined(&fixture.home, &format!("wallet cancel {} --json", id(&payment))).error(3);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    call_rpc(&fixture.rpc, "synod_submit", json!([kept.try_recv().unwrap()])).unwrap();
    assert_bump_is_refused(&fixture, &payment, "not_owed");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn a_bump_does_not_revive_a_cancelled_row() {
    let fixture = WalletFixture::open(true);
    let march = fixture.write_list_command("march", &[0]);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&march, "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let row = fixture.listed_payments().remove(0);
    fixture.json(&format!("wallet cancel {}", id(&row)));
    assert_bump_is_refused(&fixture, &row, "cancelled");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn a_bump_of_a_rejected_bump_does_not_undo_a_cheaper_cancellation() {
    let fixture = WalletFixture::open(true);
    let payment = submit(&fixture, &fixture.home, &fixture.send_command(0));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    let bump = format!("wallet bump {} --max-fee 50gwei --json", id(&payment));
    let rejected = fixture.run_unmined(&fixture.home, &bump).error(3)["details"]["refused"].take();
    fixture.set_proxy_mode(ProxyMode::Forwards);
    submit(&fixture, &fixture.home, &format!("wallet cancel {}", id(&payment)));
    assert_bump_is_refused(&fixture, &json!({"id": rejected}), "not_owed");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn a_bump_of_the_equal_reference_of_another_machine_leaves_an_own_reference_owed() {
    let fixture = WalletFixture::open(true);
    let own = fixture.send_command(0) + " --reference own";
    fixture.set_proxy_mode(ProxyMode::Loses);
    submit(&fixture, &fixture.home, &own);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let other = submit(&fixture, &Home::new(), &(fixture.send_command(0) + " --reference other"));
    submit(&fixture, &fixture.home, &format!("wallet bump {}", id(&other)));
    fixture.settle();
    fixture.run_hinted_command(&fixture.expect_error_code(&own, "outcome_ambiguous"), "--not-paid");
    fixture.json(&own);
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}
