//! Tests that a cancelled name stays cancelled until `--reopen`, and that reopening it pays no debt twice.

use serde_json::{Value, json};

use super::groups::{expect_stop, pay};
use crate::support::wallet_fixture::{WalletFixture, person};

fn cancel_row_of(fixture: &WalletFixture, to: u8) -> Value {
    let rows = fixture.listed_payments();
    let row = rows.iter().find(|row| row["to"] == person(to).to_string()).unwrap();
    fixture.json(&format!("wallet cancel {} --release", row["id"].as_str().unwrap()))
}

/// Runs a list that must exit with 3, and returns the result of each row.
#[track_caller]
fn results_with_cancelled_rows(fixture: &WalletFixture, command: &str) -> Value {
    let ended = fixture.run(&format!("{command} --json"));
    assert_eq!(ended.code, 3);
    let result: Value = serde_json::from_str(&ended.stdout).unwrap();
    result["rows"].as_array().unwrap().iter().map(|row| row["result"].clone()).collect()
}

#[test]
fn a_list_pays_its_other_rows_until_the_cancelled_row_is_reopened() {
    let fixture = WalletFixture::open(false);
    // An equal payment from before the row does not stop it.
    fixture.json(&fixture.write_list_command("february", &[0]));
    fixture.run_rejected(&fixture.write_list_command("march", &[0]), 0);
    cancel_row_of(&fixture, 0);

    let march = fixture.write_list_command("march", &[0, 1]);
    let preview = results_with_cancelled_rows(&fixture, &format!("{march} --dry-run"));
    assert_eq!(preview, json!(["cancelled", "unpaid"]));
    assert_eq!(results_with_cancelled_rows(&fixture, &march), json!(["cancelled", "paid"]));
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);

    assert_eq!(fixture.json(&format!("{march} --reopen"))["rows"][0]["was_cancelled"], true);
    assert_eq!(fixture.json(&march)["skipped"], 2);
    assert_eq!(fixture.balances_once_executed(), [2, 1, 0]);
}

#[test]
fn a_payment_by_hand_goes_to_the_owed_one_of_two_equal_rows() {
    let fixture = WalletFixture::open(false);
    let march = fixture.write_list_command("march", &[0, 0]);
    fixture.run_rejected(&march, 0);
    cancel_row_of(&fixture, 0);
    fixture.json(&(fixture.send_command(0) + " --again"));

    fixture.json("wallet resolve --run march --paid");
    assert_eq!(results_with_cancelled_rows(&fixture, &march)[0], "cancelled");
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_cancelled_reference_needs_reopen_even_with_again() {
    let fixture = WalletFixture::open(false);
    let rent = fixture.send_command(0) + " --reference rent";
    fixture.run_lost(&rent);
    fixture.json("wallet cancel --run rent");
    for flag in ["", "--again"] {
        assert_eq!(fixture.run(&format!("{rent} {flag} --json")).error_code(3), "cancelled");
    }
    let paid = fixture.json(&format!("{rent} --reopen"));
    assert_eq!(fixture.json(&format!("{rent} --reopen --again"))["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn an_edited_group_with_a_cancelled_row_stays_wholly_cancelled() {
    let fixture = WalletFixture::open(false);
    fixture.run_rejected(&pay(&fixture, "march", &[(0, 30, "")]), 0);
    let edited = pay(&fixture, "march", &[(0, 33, ""), (0, 1, "")]);
    fixture.run_hinted_command(&expect_stop(&fixture, &edited, "reference_taken", &[2, 3]), "wallet cancel");
    assert_eq!(results_with_cancelled_rows(&fixture, &edited), json!(["cancelled", "cancelled"]));
    assert_eq!(fixture.json(&format!("{edited} --reopen"))["paid"], 2);
    assert_eq!(fixture.balances_once_executed(), [34, 0, 0]);
}

#[test]
fn reopened_rows_that_were_paid_by_hand_need_a_decision() {
    for (decision, balances) in [("--paid", [1, 1, 1]), ("--not-paid", [2, 1, 2])] {
        let fixture = WalletFixture::open(false);
        let march = fixture.write_list_command("march", &[0, 1, 2]);
        fixture.run_lost(&march);
        fixture.json("wallet cancel --run march");
        fixture.json(&(fixture.send_command(0) + " --reference by-hand"));
        fixture.json(&fixture.send_command(2));

        let reopen = format!("{march} --reopen");
        expect_stop(&fixture, &reopen, "outcome_ambiguous", &[2, 4]);
        fixture.json(&format!("wallet resolve --run march {decision}"));
        fixture.json(&reopen);
        assert_eq!(fixture.balances_once_executed(), balances);
    }
}

#[test]
fn a_pending_equal_payment_stops_a_reopened_row() {
    let fixture = WalletFixture::open(true);
    let march = fixture.write_list_command("march", &[0]);
    let id = fixture.run_lost(&march)["rows"][0]["id"].take();
    fixture.json("wallet cancel --run march");
    let by_hand = fixture.send_command(0) + " --reference by-hand";
    fixture.expect_error_code(&by_hand, "equal_payment");
    fixture.run_lost(&format!("{by_hand} --again"));
    fixture.expect_error_code(&format!("{march} --reopen"), "equal_payment");
    fixture.expect_error_code(&format!("wallet resume {} --reopen", id.as_str().unwrap()), "equal_payment");
}

#[test]
fn a_rejected_row_that_was_executed_is_shown_without_repeating_its_list() {
    let fixture = WalletFixture::open(false);
    fixture.run_rejected(&fixture.write_list_command("march", &[0, 1]), 0);
    cancel_row_of(&fixture, 0);
    fixture.balances_once_executed();
    let warning = fixture.json("wallet payments")["warnings"][0].take();
    fixture.run_hinted_command(&json!({"hint": warning}), "wallet resume");
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
    assert!(fixture.listed_payments().is_empty());
}

#[test]
fn a_cancellation_stays_with_its_note_when_equal_rows_are_reordered() {
    let fixture = WalletFixture::open(true);
    let unmined =
        |line: &str| fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json();
    let [first, second] = [(0, 1, "a"), (0, 1, "b")];
    let rows = unmined(&pay(&fixture, "bills", &[first, second]))["rows"].take();
    unmined(&format!("wallet cancel {}", rows[1]["id"].as_str().unwrap()));
    fixture.settle();

    let reordered = pay(&fixture, "bills", &[second, first]);
    assert_eq!(results_with_cancelled_rows(&fixture, &reordered), json!(["cancelled", "paid"]));
    fixture.expect_error_code(&pay(&fixture, "bills", &[second]), "reference_taken");
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}
