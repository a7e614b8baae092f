//! Tests that a repeated list pays a cancelled row only if no other payment may have replaced it.

use serde_json::{Value, json};

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

fn manual_payment_command(fixture: &WalletFixture, to: u8) -> String {
    format!("{} --reference by-hand-{to}", fixture.send_command(to))
}

/// Stops a list before any row is signed, because the nodes reject an earlier payment. Then cancels that payment.
fn record_unsigned_rows(fixture: &WalletFixture, list: &str) {
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&format!(
        "wallet send --from dev1 --to {} 7wei --reference blocker --wait submitted",
        person(9)
    ));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(9)));
    fixture.expect_error_code(list, "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run blocker");
    assert!(fixture.listed_payments().iter().all(|row| row["nonce"].is_null()));
}

/// Writes a list of equal invoices to person 0, and returns its command.
fn write_invoice_list(fixture: &WalletFixture, notes: &[&str], flags: &str) -> String {
    let rows: String = notes.iter().map(|note| format!("{},1 wei,{note}\n", person(0))).collect();
    std::fs::write(fixture.home.folder().join("bills.csv"), format!("to,amount,note\n{rows}")).unwrap();
    format!("wallet pay bills.csv --from dev1 {flags}")
}

fn cancel_rows_of(fixture: &WalletFixture, to: u8) -> Value {
    let rows = fixture.listed_payments();
    let row = rows.iter().find(|row| row["to"] == person(to).to_string()).unwrap();
    fixture.json(&format!("wallet cancel {} --release", row["id"].as_str().unwrap()))
}

#[test]
fn one_error_lists_all_cancelled_rows_that_were_paid_by_hand() {
    let fixture = WalletFixture::open(false);
    let march = fixture.write_list_command("march", &[0, 1, 2]);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&format!("{march} --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let cancelled = fixture.json("wallet cancel --run march");
    assert!(cancelled["warnings"].to_string().contains("repeating a list pays its cancelled rows"));
    fixture.json(&manual_payment_command(&fixture, 0));
    fixture.json(&fixture.send_command(2));

    for line in [&march, &format!("{march} --dry-run"), "wallet pay march.csv --from dev1"] {
        assert_eq!(fixture.expect_error_code(line, "equal_payment")["details"]["rows"], json!([2, 4]));
    }
    assert_eq!(fixture.json(&fixture.write_list_command("march", &[1]))["rows"][0]["was_cancelled"], true);
    fixture.json(&fixture.write_list_command("still-owed", &[2]));
    assert_eq!(fixture.balances_once_executed(), [1, 1, 2]);
}

#[test]
fn a_manual_payment_stops_a_list_at_an_equal_cancelled_row_but_not_at_a_new_row() {
    let fixture = WalletFixture::open(false);
    record_unsigned_rows(&fixture, &fixture.write_list_command("march", &[0, 1]));
    cancel_rows_of(&fixture, 0);
    fixture.json(&manual_payment_command(&fixture, 0));
    fixture.json(&manual_payment_command(&fixture, 2));

    let stopped =
        fixture.expect_error_code(&fixture.write_list_command("MARCH", &[2, 1, 0]), "equal_payment");
    assert_eq!(stopped["details"]["rows"], json!([4]));
    fixture.json(&fixture.write_list_command("march", &[2, 1]));
    assert_eq!(fixture.balances_once_executed(), [1, 1, 2]);
    assert!(fixture.listed_payments().is_empty());
}

#[test]
fn a_payment_by_hand_counts_even_if_the_row_was_retried_before_its_cancellation() {
    let fixture = WalletFixture::open(false);
    let march = fixture.write_list_command("march", &[0]);
    record_unsigned_rows(&fixture, &march);
    fixture.json(&manual_payment_command(&fixture, 0));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    let id = fixture.listed_payments()[0]["id"].take();
    fixture.expect_error_code(&format!("wallet resume {}", id.as_str().unwrap()), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    cancel_rows_of(&fixture, 0);
    fixture.expect_error_code(&march, "equal_payment");
}

#[test]
fn a_pending_equal_payment_stops_a_row_whose_cancellation_is_not_settled() {
    let fixture = WalletFixture::open(true);
    let march = fixture.write_list_command("march", &[0]);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&format!("{march} --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run march");
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(manual_payment_command(&fixture, 0) + " --wait submitted"));
    fixture.expect_error_code(&format!("{march} --retry-now"), "equal_payment");
    let resume =
        format!("wallet resume {} --retry-now", fixture.listed_payments()[0]["id"].as_str().unwrap());
    fixture.expect_error_code(&resume, "equal_payment");
}

#[test]
fn an_older_equal_payment_does_not_stop_a_cancelled_row_and_the_summary_marks_the_row() {
    let fixture = WalletFixture::open(false);
    fixture.json(&fixture.write_list_command("february", &[0]));
    let march = fixture.write_list_command("march", &[0]);
    record_unsigned_rows(&fixture, &march);
    cancel_rows_of(&fixture, 0);
    let paid = fixture.run(&march);
    assert!(paid.stderr.contains("(cancelled earlier)"), "{paid:?}");
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}

#[test]
fn a_rejected_row_that_was_executed_is_shown_without_repeating_its_list() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&fixture.write_list_command("march", &[0, 1]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    cancel_rows_of(&fixture, 0);
    fixture.balances_once_executed();
    let warning = fixture.json("wallet payments")["warnings"][0].take();
    fixture.run_hinted_command(&json!({"hint": warning}), "wallet resume");
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
    assert!(fixture.listed_payments().is_empty());
}

#[test]
fn deleting_a_cancelled_row_does_not_revive_it_in_place_of_an_equal_row() {
    for (flags, cancelled, kept) in [("--run bills", 1, "a"), ("--run bills", 0, "b"), ("", 1, "a")] {
        let fixture = WalletFixture::open(true);
        let unmined = |line: &str| {
            fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json()
        };
        let rows = unmined(&write_invoice_list(&fixture, &["a", "b"], flags))["rows"].take();
        let warnings =
            unmined(&format!("wallet cancel {}", rows[cancelled]["id"].as_str().unwrap()))["warnings"].take();
        assert!(warnings[0].as_str().unwrap().contains(&format!("the note {}", rows[cancelled]["note"])));

        let repeated = fixture.json(&write_invoice_list(&fixture, &[kept], flags));
        assert_eq!(repeated["rows"][0]["id"], rows[1 - cancelled]["id"]);
        fixture.settle();
        assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn a_row_that_was_paid_after_its_cancellation_does_not_stop_an_added_equal_row() {
    let fixture = WalletFixture::open(false);
    record_unsigned_rows(&fixture, &write_invoice_list(&fixture, &["january"], "--run year"));
    cancel_rows_of(&fixture, 0);
    fixture.json(&write_invoice_list(&fixture, &["january"], "--run year"));
    fixture.json(&manual_payment_command(&fixture, 0));
    assert_eq!(fixture.json(&write_invoice_list(&fixture, &["january", "march"], "--run year"))["paid"], 1);
    assert_eq!(fixture.balances_once_executed(), [3, 0, 0]);
}

#[test]
fn the_notes_tell_which_of_equal_rows_were_paid() {
    for flags in ["", "--run bills"] {
        let fixture = WalletFixture::open(false);
        let first = fixture.json(&write_invoice_list(&fixture, &["17"], flags))["rows"][0]["id"].take();
        let rows = fixture.json(&write_invoice_list(&fixture, &["18", "17"], flags))["rows"].take();
        assert_eq!([&rows[0]["skipped"], &rows[1]["id"]], [&json!(false), &first]);
        let trimmed = fixture.json(&write_invoice_list(&fixture, &["17"], flags));
        assert_eq!([&trimmed["rows"][0]["id"], &trimmed["warnings"]], [&first, &json!([])]);
    }
}

#[test]
fn a_cancelled_row_stops_its_list_even_if_an_equal_owed_row_is_deleted() {
    let fixture = WalletFixture::open(false);
    record_unsigned_rows(&fixture, &write_invoice_list(&fixture, &["a", "b"], "--run bills"));
    cancel_rows_of(&fixture, 0);
    fixture.json(&manual_payment_command(&fixture, 0));
    fixture.expect_error_code(&write_invoice_list(&fixture, &["a"], "--run bills"), "equal_payment");
    let owed =
        fixture.expect_error_code(&write_invoice_list(&fixture, &["b"], "--run bills"), "equal_payment");
    fixture.run_hinted_command(&owed, "wallet resume");
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}

#[test]
fn an_equal_invoice_with_another_note_does_not_erase_a_cancellation() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&write_invoice_list(&fixture, &["17"], "--run bills"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run bills");
    fixture.json(&write_invoice_list(&fixture, &["18"], "--run bills"));
    fixture.json(&manual_payment_command(&fixture, 0));
    let stopped = fixture
        .expect_error_code(&write_invoice_list(&fixture, &["18", "17"], "--run bills"), "equal_payment");
    assert_eq!(stopped["details"]["rows"], json!([3]));
}

#[test]
fn the_revival_of_a_row_by_an_edited_list_does_not_stop_an_added_equal_row() {
    let fixture = WalletFixture::open(false);
    let unnamed = |people: &[u8]| fixture.write_list_command("bills", people).replace(" --run bills", "");
    record_unsigned_rows(&fixture, &unnamed(&[0]));
    cancel_rows_of(&fixture, 0);
    fixture.json(&unnamed(&[0, 1]));
    fixture.json(&unnamed(&[0, 1, 0]));
    assert_eq!(fixture.balances_once_executed(), [2, 1, 0]);
}

/// Returns a fixture in which a repeat has recorded rows for persons 1 and 0. The second row was cancelled, or all were.
fn with_cancelled_repeat(cancels_all: bool) -> WalletFixture {
    let fixture = WalletFixture::open(false);
    if cancels_all {
        record_unsigned_rows(&fixture, &repeat_list_command(&fixture, &[1, 0]));
        cancel_rows_of(&fixture, 1);
    } else {
        fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
        fixture.expect_error_code(&repeat_list_command(&fixture, &[1, 0]), "insufficient_funds");
        fixture.set_proxy_mode(ProxyMode::Forwards);
    }
    cancel_rows_of(&fixture, 0);
    fixture
}

fn repeat_list_command(fixture: &WalletFixture, people: &[u8]) -> String {
    fixture.write_list_command("rent", people).replace("--run rent", "--again")
}

#[test]
fn a_cancelled_row_stops_an_unfinished_repeat_but_not_the_next_one() {
    for (cancels_all, is_owed_too) in [(false, false), (false, true), (true, false)] {
        let fixture = with_cancelled_repeat(cancels_all);
        fixture.json(&manual_payment_command(&fixture, 0));
        fixture.json(&fixture.write_list_command("unrelated", &[2]));
        fixture.expect_error_code(&repeat_list_command(&fixture, &[1, 0]), "equal_payment");
        if is_owed_too {
            fixture.json(&fixture.write_list_command("own", &[0]));
        }
        fixture.json(&repeat_list_command(&fixture, &[1]));
        for month in [2, 3] {
            fixture.json(&repeat_list_command(&fixture, &[1, 0]));
            assert_eq!(fixture.balances_once_executed(), [month + usize::from(is_owed_too), month, 1]);
        }
    }
}

#[test]
fn a_cancelled_row_that_another_run_has_paid_is_skipped_while_its_repeat_is_unfinished() {
    for cancels_all in [false, true] {
        let fixture = with_cancelled_repeat(cancels_all);
        fixture.json(&fixture.write_list_command("urgent", &[0]));
        fixture.json(&repeat_list_command(&fixture, &[1, 0]));
        assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    }
}

#[test]
fn finishing_a_repeat_keeps_open_the_interrupted_repeat_that_covers_its_cancelled_row() {
    for is_paid_by_a_third_run in [true, false] {
        let fixture = with_cancelled_repeat(false);
        if is_paid_by_a_third_run {
            fixture.json(&fixture.write_list_command("urgent", &[0]));
        }
        let moved = fixture.write_list_command("moved", &[0, 2]).replace("--run moved", "--again");
        fixture.set_proxy_mode(ProxyMode::Rejects(person(2)));
        fixture.expect_error_code(&moved, "insufficient_funds");
        fixture.set_proxy_mode(ProxyMode::Forwards);
        fixture.json(&repeat_list_command(&fixture, &[1]));
        fixture.json(&moved);
        assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
    }
}

#[test]
fn finishing_a_repeat_keeps_open_an_interrupted_repeat_that_has_only_its_cancelled_rows() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&repeat_list_command(&fixture, &[1, 0, 2]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    // While the first row is pending, the cancellation would race with it.
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
    let run = fixture.listed_payments()[0]["reference"].as_str().unwrap().to_owned();
    fixture.json(&format!("wallet cancel --run {run}"));
    let moved =
        |name: &str| fixture.write_list_command(name, &[0, 2]).replace(&format!("--run {name}"), "--again");
    fixture.set_proxy_mode(ProxyMode::Rejects(person(2)));
    fixture.expect_error_code(&moved("moved"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&repeat_list_command(&fixture, &[1]));
    fixture.json(&moved("renamed"));
    assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
}
