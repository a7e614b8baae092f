//! The upgrade of the journals of the releases 0.5.0 to 0.9.0.

use std::fs;

use serde_json::{Value, json};
use synod_types::U256;

use super::tests::{Home, NETWORK, SENDER, id};
use super::*;
use crate::payments::fees::Fees;
use crate::payments::list::name_rows;
use crate::payments::record::{Call, Inclusion, Origin, PaymentKey};
use crate::payments::unresolved::PaymentState;
use crate::tables::Row;

const ANNA: Address = Address::repeat_byte(2);

fn call(amount: u64) -> Call {
    Call { value: U256::from(amount), ..Call::empty(ANNA) }
}

fn key(nonce: u64) -> PaymentKey {
    PaymentKey { nonce, index: 0 }
}

/// An owed payment to Anna, with `further` fields.
fn payment(amount: u64, further: &Value) -> Value {
    let mut payment = json!({"call": call(amount), "created_at": 1, "obligation": "owed"});
    payment.as_object_mut().unwrap().extend(further.as_object().unwrap().clone());
    payment
}

fn origin(run: &str, row: usize) -> Value {
    json!({"run": run, "list": "0123456789ab", "row": row, "time": 1})
}

/// A slot whose first payment has the transaction `id(nonce)`. That transaction has succeeded or failed in a block, or
/// is pending.
fn slot(nonce: u64, payments: &[Value], succeeded: Option<bool>, settled: bool) -> Value {
    let attempt = |index: usize| json!({"payment": index, "id": id(nonce + 100 * index as u64), "fees": Fees::default()});
    let attempts: Vec<_> = (0..payments.len()).map(attempt).collect();
    let inclusion =
        succeeded.map(|succeeded| Inclusion { id: id(nonce), succeeded, settled, ..Inclusion::default() });
    json!({"slot": {"nonce": nonce, "payments": payments, "attempts": attempts, "inclusion": inclusion}})
}

fn paid(nonce: u64, payment: Value) -> Value {
    slot(nonce, &[payment], Some(true), true)
}

/// Returns a home whose journal has these records of release 0.9.0.
fn home_with(records: &[Value]) -> Home {
    home_of_any_release(&[&[json!({"this account needs synod 0.6 or later": {}})], records].concat())
}

fn home_of_any_release(records: &[Value]) -> Home {
    let home = Home::new();
    drop(home.open().unwrap());
    let line = |record: &Value| format!("{:08x} {record}\n", crc32fast::hash(record.to_string().as_bytes()));
    let path = home.paths().0;
    fs::write(&path, records.iter().map(line).collect::<String>()).unwrap();
    fs::remove_file(path.with_extension("length")).unwrap();
    home
}

fn file_row(amount: u64, note: &str) -> Row {
    Row {
        number: 1,
        to: ANNA,
        token: None,
        amount: U256::from(amount),
        note: note.to_owned(),
        name: String::new(),
        cells: vec![note.to_owned(), "invoice 17".to_owned()],
    }
}

fn states(home: &Home) -> Vec<PaymentState> {
    home.open().unwrap().unresolved_payments().unwrap().iter().map(|payment| payment.state).collect()
}

#[test]
fn reading_changes_nothing_and_the_upgrade_keeps_a_copy_whenever_it_is_killed() {
    let home = home_with(&[
        paid(0, payment(1, &json!({"origin": origin("March", 1), "note": "rent"}))),
        json!({"unsigned": [0, payment(2, &json!({"origin": origin("March", 2)}))]}),
    ]);
    let path = home.paths().0;
    let original = fs::read(&path).unwrap();
    let expected = Store::read(home.0.path(), &NETWORK, SENDER).unwrap().journal().clone();
    assert_eq!(fs::read(&path).unwrap(), original);
    assert_eq!(expected.payment(key(0)).note, "rent");

    let mut marked = original.clone();
    log::push_line(&mut marked, &JournalRecord::Header);
    for length in [original.len(), original.len() + 9, marked.len()] {
        fs::write(&path, &marked[..length]).unwrap();
        length::replace(&path, 0).unwrap();
        assert_eq!(*home.open().unwrap().journal(), expected, "{length}");
        assert_eq!(fs::read(path.with_extension("original-1")).unwrap(), original);
        assert!(log::has_header(&path));
    }
    assert_eq!(states(&home), [PaymentState::Unpaid]);
}

#[test]
fn of_release_0_5_only_the_open_payments_are_owed() {
    let row = || [payment(1, &json!({"origin": origin("March", 1), "obligation": "untracked"}))];
    let home = home_of_any_release(&[slot(0, &row(), Some(false), true), slot(1, &row(), None, false)]);
    let store = home.open().unwrap();
    assert_eq!([0, 1].map(|nonce| store.journal().payment(key(nonce)).is_wanted()), [false, true]);
}

#[test]
fn an_early_retry_becomes_one_payment_with_several_transactions() {
    let retry = |is_superseded: bool| {
        let link = json!({"first_nonce": 0, "first_index": 0, "is_latest": !is_superseded});
        [payment(1, &json!({"early_retry": link, "is_superseded": is_superseded}))]
    };
    let home = home_with(&[slot(0, &retry(true), Some(false), false), slot(1, &retry(false), None, false)]);
    let store = home.open().unwrap();
    assert_eq!(store.journal().locate_current(id(0)), Some(PaymentRef::Signed(key(1))));
}

#[test]
fn a_payment_that_shared_a_nonce_is_ambiguous_once_its_twin_has_succeeded() {
    let twins = [
        payment(1, &json!({"origin": origin("March", 1)})),
        payment(1, &json!({"origin": origin("April", 1), "shares_nonce": true})),
    ];
    assert_eq!(states(&home_with(&[slot(0, &twins, Some(true), true)])), [PaymentState::Ambiguous]);
    assert_eq!(states(&home_with(&[slot(0, &twins, Some(false), true)])), [PaymentState::Unpaid; 2]);

    let mut plain_first = slot(0, &[payment(1, &json!({})), twins[1].clone()], Some(true), true);
    plain_first["slot"]["inclusion"]["id"] = json!(id(100));
    assert_eq!(states(&home_with(&[plain_first])), [PaymentState::Ambiguous]);
}

#[test]
fn a_decision_about_an_equal_transaction_is_kept() {
    let foreign =
        json!({"is_salvaged": true, "is_fetched": true, "obligation": "untracked", "reporting": "reported"});
    let home = |mut row: Value| {
        row["origin"] = origin("March", 1);
        home_with(&[paid(0, payment(1, &foreign)), json!({"unsigned": [0, payment(1, &row)]})])
    };
    assert_eq!(states(&home(json!({}))), [PaymentState::Ambiguous]);
    assert_eq!(states(&home(json!({"ruled_out": {"start": 0, "end": 0}}))), [PaymentState::Unpaid]);

    let assigned = json!({"origin": origin("March", 1), "assigned": id(0)});
    let home = home_with(&[slot(0, &[payment(1, &foreign), payment(1, &assigned)], Some(true), true)]);
    assert!(home.open().unwrap().journal().status(PaymentKey { nonce: 0, index: 1 }).is_paid());
}

#[test]
fn old_rows_are_compared_by_amounts_and_notes_without_the_cancelled_ones() {
    let cancelled = json!({"origin": origin("March", 2), "obligation": "given_up"});
    let home = home_with(&[
        paid(0, payment(1, &json!({"origin": origin("March", 1), "note": "rent"}))),
        json!({"unsigned": [u64::MAX, payment(2, &cancelled)]}),
    ]);
    let store = home.open().unwrap();
    let matches = |amount: u64, note: &str| {
        let origin = Origin { run: "March".to_owned(), ..Origin::default() };
        name_rows(store.journal(), &origin, vec![file_row(amount, note)])[0].place()
            == store.journal().payment(key(0)).place()
    };
    assert_eq!([matches(1, "rent"), matches(2, "rent"), matches(1, "bonus")], [true, false, false]);
}

#[test]
fn only_rows_that_were_paid_without_a_run_name_count_as_nameless() {
    let runs = ["salaries-012345", "salaries-012345-2", "2026-03"];
    let rows =
        (0..).zip(runs).map(|(nonce, run)| paid(nonce, payment(1, &json!({"origin": origin(run, 1)}))));
    let home = home_with(&Vec::from_iter(rows));
    let store = home.open().unwrap();
    assert_eq!([0, 1, 2].map(|nonce| store.journal().payment(key(nonce)).is_salvaged), [true, true, false]);
}

#[test]
fn a_row_that_a_list_without_a_run_name_may_have_skipped_is_ambiguous() {
    let home = home_with(&[
        paid(0, payment(1, &json!({"origin": origin("January", 1)}))),
        paid(1, payment(2, &json!({"origin": origin("salaries-012345", 2)}))),
        json!({"unsigned": [0, payment(2, &json!({"origin": origin("Renamed", 2)}))]}),
    ]);
    let mut store = home.open().unwrap();
    store.update(|journal| journal.assign_transaction(PaymentRef::Unsigned(0), key(1))).unwrap();
    let is_ambiguous = |run: &str| {
        let origin = Origin { run: run.to_owned(), ..Origin::default() };
        store.journal().may_have_made(key(0), &name_rows(store.journal(), &origin, vec![file_row(1, "")])[0])
    };
    assert_eq!(["salaries-012345", "Renamed", "February"].map(is_ambiguous), [true, true, false]);
}
