//! Tests that a repeated list pays a cancelled row only if no other payment may have replaced it.

use serde_json::{Value, json};

use crate::support::office::{Handling, Office, person};

fn by_hand(office: &Office, to: u8) -> String {
    format!("{} --reference by-hand-{to}", office.send(to))
}

/// Stops a list before any row is signed, because the nodes reject an earlier payment. Then cancels that payment.
fn record_unsigned_rows(office: &Office, list: &str) {
    office.handle(Handling::Loses);
    office.json(&format!(
        "wallet send --from dev1 --to {} 7wei --reference blocker --wait submitted",
        person(9)
    ));
    office.handle(Handling::Rejects(person(9)));
    office.stops(list, "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json("wallet cancel --run blocker");
    assert!(office.listed().iter().all(|row| row["nonce"].is_null()));
}

/// Writes a list of equal invoices to person 0, and returns its command.
fn invoices(office: &Office, notes: &[&str], flags: &str) -> String {
    let rows: String = notes.iter().map(|note| format!("{},1 wei,{note}\n", person(0))).collect();
    std::fs::write(office.home.folder().join("bills.csv"), format!("to,amount,note\n{rows}")).unwrap();
    format!("wallet pay bills.csv --from dev1 {flags}")
}

fn cancel_rows_of(office: &Office, to: u8) -> Value {
    let rows = office.listed();
    let row = rows.iter().find(|row| row["to"] == person(to).to_string()).unwrap();
    office.json(&format!("wallet cancel {} --release", row["id"].as_str().unwrap()))
}

#[test]
fn one_error_lists_all_cancelled_rows_that_were_paid_by_hand() {
    let office = Office::open(false);
    let march = office.pay("march", &[0, 1, 2]);
    office.handle(Handling::Loses);
    office.json(&format!("{march} --wait submitted"));
    office.handle(Handling::Forwards);
    let cancelled = office.json("wallet cancel --run march");
    assert!(cancelled["warnings"].to_string().contains("repeating a list pays its cancelled rows"));
    office.json(&by_hand(&office, 0));
    office.json(&office.send(2));

    for line in [&march, &format!("{march} --dry-run"), "wallet pay march.csv --from dev1"] {
        assert_eq!(office.stops(line, "equal_payment")["details"]["rows"], json!([2, 4]));
    }
    assert_eq!(office.json(&office.pay("march", &[1]))["rows"][0]["was_cancelled"], true);
    office.json(&office.pay("still-owed", &[2]));
    assert_eq!(office.received(), [1, 1, 2]);
}

#[test]
fn a_cancelled_unsigned_row_stops_its_list_and_an_added_row_does_not() {
    let office = Office::open(false);
    record_unsigned_rows(&office, &office.pay("march", &[0, 1]));
    cancel_rows_of(&office, 0);
    office.json(&by_hand(&office, 0));
    office.json(&by_hand(&office, 2));

    let stopped = office.stops(&office.pay("MARCH", &[2, 1, 0]), "equal_payment");
    assert_eq!(stopped["details"]["rows"], json!([4]));
    office.json(&office.pay("march", &[2, 1]));
    assert_eq!(office.received(), [1, 1, 2]);
    assert!(office.listed().is_empty());
}

#[test]
fn a_payment_by_hand_counts_even_if_the_row_was_retried_before_its_cancellation() {
    let office = Office::open(false);
    let march = office.pay("march", &[0]);
    record_unsigned_rows(&office, &march);
    office.json(&by_hand(&office, 0));
    office.handle(Handling::Rejects(person(0)));
    office.stops(&march, "insufficient_funds");
    office.handle(Handling::Forwards);
    cancel_rows_of(&office, 0);
    office.stops(&march, "equal_payment");
}

#[test]
fn a_pending_equal_payment_stops_a_row_whose_cancellation_is_not_settled() {
    let office = Office::open(true);
    let march = office.pay("march", &[0]);
    office.handle(Handling::Loses);
    office.json(&format!("{march} --wait submitted"));
    office.handle(Handling::Forwards);
    office.json("wallet cancel --run march");
    office.handle(Handling::Loses);
    office.json(&(by_hand(&office, 0) + " --wait submitted"));
    office.stops(&format!("{march} --retry-now"), "equal_payment");
    let resume = format!("wallet resume {} --retry-now", office.listed()[0]["id"].as_str().unwrap());
    office.stops(&resume, "equal_payment");
}

#[test]
fn an_older_equal_payment_does_not_stop_a_cancelled_row_and_the_summary_marks_the_row() {
    let office = Office::open(false);
    office.json(&office.pay("february", &[0]));
    let march = office.pay("march", &[0]);
    record_unsigned_rows(&office, &march);
    cancel_rows_of(&office, 0);
    let paid = office.run(&march);
    assert!(paid.stderr.contains("(cancelled earlier)"), "{paid:?}");
    assert_eq!(office.received(), [2, 0, 0]);
}

#[test]
fn a_rejected_row_that_was_executed_is_shown_without_repeating_its_list() {
    let office = Office::open(false);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&office.pay("march", &[0, 1]), "insufficient_funds");
    office.handle(Handling::Forwards);
    cancel_rows_of(&office, 0);
    office.received();
    let warning = office.json("wallet payments")["warnings"][0].take();
    office.follow(&json!({"hint": warning}), "wallet resume");
    assert_eq!(office.received(), [0, 1, 0]);
    assert!(office.listed().is_empty());
}

#[test]
fn deleting_a_cancelled_row_does_not_revive_it_in_place_of_an_equal_row() {
    for (flags, cancelled, kept) in [("--run bills", 1, "a"), ("--run bills", 0, "b"), ("", 1, "a")] {
        let office = Office::open(true);
        let unmined =
            |line: &str| office.run_unmined(&office.home, &format!("{line} --wait submitted --json")).json();
        let rows = unmined(&invoices(&office, &["a", "b"], flags))["rows"].take();
        let warnings =
            unmined(&format!("wallet cancel {}", rows[cancelled]["id"].as_str().unwrap()))["warnings"].take();
        assert!(warnings[0].as_str().unwrap().contains(&format!("the note {}", rows[cancelled]["note"])));

        let repeated = office.json(&invoices(&office, &[kept], flags));
        assert_eq!(repeated["rows"][0]["id"], rows[1 - cancelled]["id"]);
        office.settle();
        assert_eq!(office.received(), [1, 0, 0]);
        assert!(office.listed().is_empty());
    }
}

#[test]
fn a_row_that_was_paid_after_its_cancellation_does_not_stop_an_added_equal_row() {
    let office = Office::open(false);
    record_unsigned_rows(&office, &invoices(&office, &["january"], "--run year"));
    cancel_rows_of(&office, 0);
    office.json(&invoices(&office, &["january"], "--run year"));
    office.json(&by_hand(&office, 0));
    assert_eq!(office.json(&invoices(&office, &["january", "march"], "--run year"))["paid"], 1);
    assert_eq!(office.received(), [3, 0, 0]);
}

#[test]
fn the_notes_tell_which_of_equal_rows_were_paid() {
    for flags in ["", "--run bills"] {
        let office = Office::open(false);
        let first = office.json(&invoices(&office, &["17"], flags))["rows"][0]["id"].take();
        let rows = office.json(&invoices(&office, &["18", "17"], flags))["rows"].take();
        assert_eq!([&rows[0]["skipped"], &rows[1]["id"]], [&json!(false), &first]);
        let trimmed = office.json(&invoices(&office, &["17"], flags));
        assert_eq!([&trimmed["rows"][0]["id"], &trimmed["warnings"]], [&first, &json!([])]);
    }
}

#[test]
fn a_cancelled_row_stops_its_list_even_if_an_equal_owed_row_is_deleted() {
    let office = Office::open(false);
    record_unsigned_rows(&office, &invoices(&office, &["a", "b"], "--run bills"));
    cancel_rows_of(&office, 0);
    office.json(&by_hand(&office, 0));
    office.stops(&invoices(&office, &["a"], "--run bills"), "equal_payment");
    office.json(&invoices(&office, &["b"], "--run bills"));
    assert_eq!(office.received(), [2, 0, 0]);
}

#[test]
fn an_equal_invoice_with_another_note_does_not_erase_a_cancellation() {
    let office = Office::open(false);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&invoices(&office, &["17"], "--run bills"), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json("wallet cancel --run bills");
    office.json(&invoices(&office, &["18"], "--run bills"));
    office.json(&by_hand(&office, 0));
    let stopped = office.stops(&invoices(&office, &["18", "17"], "--run bills"), "equal_payment");
    assert_eq!(stopped["details"]["rows"], json!([3]));
}

#[test]
fn the_revival_of_a_row_by_an_edited_list_does_not_stop_an_added_equal_row() {
    let office = Office::open(false);
    let unnamed = |people: &[u8]| office.pay("bills", people).replace(" --run bills", "");
    record_unsigned_rows(&office, &unnamed(&[0]));
    cancel_rows_of(&office, 0);
    office.json(&unnamed(&[0, 1]));
    office.json(&unnamed(&[0, 1, 0]));
    assert_eq!(office.received(), [2, 1, 0]);
}

/// Returns an office in which a repeat has recorded rows for persons 1 and 0. The second row was cancelled, or all were.
fn with_cancelled_repeat(cancels_all: bool) -> Office {
    let office = Office::open(false);
    if cancels_all {
        record_unsigned_rows(&office, &again(&office, &[1, 0]));
        cancel_rows_of(&office, 1);
    } else {
        office.handle(Handling::Rejects(person(0)));
        office.stops(&again(&office, &[1, 0]), "insufficient_funds");
        office.handle(Handling::Forwards);
    }
    cancel_rows_of(&office, 0);
    office
}

fn again(office: &Office, people: &[u8]) -> String {
    office.pay("rent", people).replace("--run rent", "--again")
}

#[test]
fn a_cancelled_row_stops_an_unfinished_repeat_but_not_the_next_one() {
    for (cancels_all, is_owed_too) in [(false, false), (false, true), (true, false)] {
        let office = with_cancelled_repeat(cancels_all);
        office.json(&by_hand(&office, 0));
        office.json(&office.pay("unrelated", &[2]));
        office.stops(&again(&office, &[1, 0]), "equal_payment");
        if is_owed_too {
            office.json(&office.pay("own", &[0]));
        }
        office.json(&again(&office, &[1]));
        for month in [2, 3] {
            office.json(&again(&office, &[1, 0]));
            assert_eq!(office.received(), [month + usize::from(is_owed_too), month, 1]);
        }
    }
}

#[test]
fn a_cancelled_row_that_another_run_has_paid_is_skipped_while_its_repeat_is_unfinished() {
    for cancels_all in [false, true] {
        let office = with_cancelled_repeat(cancels_all);
        office.json(&office.pay("urgent", &[0]));
        office.json(&again(&office, &[1, 0]));
        assert_eq!(office.received(), [1, 1, 0]);
    }
}

#[test]
fn finishing_a_repeat_keeps_open_the_interrupted_repeat_that_covers_its_cancelled_row() {
    for is_paid_by_a_third_run in [true, false] {
        let office = with_cancelled_repeat(false);
        if is_paid_by_a_third_run {
            office.json(&office.pay("urgent", &[0]));
        }
        let moved = office.pay("moved", &[0, 2]).replace("--run moved", "--again");
        office.handle(Handling::Rejects(person(2)));
        office.stops(&moved, "insufficient_funds");
        office.handle(Handling::Forwards);
        office.json(&again(&office, &[1]));
        office.json(&moved);
        assert_eq!(office.received(), [1, 1, 1]);
    }
}

#[test]
fn finishing_a_repeat_keeps_open_an_interrupted_repeat_that_has_only_its_cancelled_rows() {
    let office = Office::open(false);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&again(&office, &[1, 0, 2]), "insufficient_funds");
    office.handle(Handling::Forwards);
    let run = office.listed()[0]["reference"].as_str().unwrap().to_owned();
    office.json(&format!("wallet cancel --run {run}"));
    let moved = |name: &str| office.pay(name, &[0, 2]).replace(&format!("--run {name}"), "--again");
    office.handle(Handling::Rejects(person(2)));
    office.stops(&moved("moved"), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json(&again(&office, &[1]));
    office.json(&moved("renamed"));
    assert_eq!(office.received(), [1, 1, 1]);
}
