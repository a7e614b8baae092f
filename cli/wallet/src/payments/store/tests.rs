//! The journal on disk: crashes, damage, the index, and the migration.

use std::fs;

use serde_json::json;
use synod_files::keyfile::AccountKey;
use synod_types::{B256, Gas, SecretKey, TransactionId, U256};
use tempfile::TempDir;

use super::*;
use crate::home::locks;
use crate::payments::draft::Unsigned;
use crate::payments::fees::Fees;
use crate::payments::record::{Attempt, Inclusion, Obligation, Origin, Payment, PaymentKey, Status};
use crate::payments::signing;
use crate::tokens::asset::Transfer;

pub(super) const NETWORK: Network = Network { chain_id: 7, genesis_hash: B256::ZERO, testnet: true };
pub(super) const SENDER: Address = Address::repeat_byte(9);

pub(super) struct Home(pub(super) TempDir);

impl Home {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn open(&self) -> Outcome<Store> {
        Store::open(self.0.path(), &NETWORK, SENDER, &locks::unshared_lock(self.0.path()))
    }

    pub(super) fn paths(&self) -> (PathBuf, LegacyMigration) {
        journal_paths(self.0.path(), &NETWORK, SENDER)
    }

    /// A home with 600 paid rows in two runs, and a pending one.
    fn with_history() -> Self {
        let home = Self::new();
        add_rows(&mut home.open().unwrap(), 0..300, "March", true);
        add_rows(&mut home.open().unwrap(), 600..601, "April", false);
        add_rows(&mut home.open().unwrap(), 300..600, "April", true);
        home
    }

    /// A home of release 0.4.0 with a paid row, a token row that 0.3.0 called failed, a pending payment and a rejected one.
    fn of_earlier_release() -> Self {
        let home = Self::new();
        let LegacyMigration { outbox, list } = home.paths().1;
        let row = |nonce: u64, token: Option<Address>| {
            let transfer = Transfer { token, ..transfer(nonce) };
            json!({"nonce": nonce, "id": id(nonce), "transfer": transfer, "note": "März", "gas": 1, "max_fee": "2", "max_tip": "1"})
        };
        let used = |nonce: u64| json!({"nonce": nonce, "id": id(nonce), "height": 1, "fee": "5", "succeeded": nonce == 0, "settled": true});
        let signed = json!({"signed": [row(0, None), row(1, Some(SENDER))]});
        let taken = json!({"taken": [used(0), used(1)]});
        fs::create_dir_all(list.parent().unwrap()).unwrap();
        fs::write(list, format!("{signed}\n{taken}\n{{\"signed\":[{{\"non")).unwrap();
        for (nonce, directory) in [(2, outbox.clone()), (3, outbox.join("refused"))] {
            let fees = Fees { max_fee: 2, max_tip: 1, gas_limit: Gas(21_000), ..Fees::default() };
            let key = AccountKey::Native(SecretKey::from_seed(&[1; 32]));
            let signed =
                signing::sign(Unsigned::new(SENDER, nonce, transfer(nonce).into(), &fees), &NETWORK, &key)
                    .unwrap();
            let record =
                json!({"version": 1, "id": signed.id, "created_at": 1, "raw": signed.raw, "reported": false});
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join("payment.json"), record.to_string()).unwrap();
        }
        home
    }
}

pub(super) fn id(nonce: u64) -> TransactionId {
    TransactionId(U256::from(nonce).into())
}

fn transfer(nonce: u64) -> Transfer {
    Transfer { token: None, to: Address::repeat_byte(2), amount: U256::from(nonce + 1) }
}

fn add_rows(store: &mut Store, nonces: std::ops::Range<u64>, run: &str, is_paid: bool) {
    let add_row = |slot: &mut Slot| {
        let origin = Some(Origin { run: run.to_owned(), ..Origin::default() });
        let id = id(slot.nonce);
        slot.add_payment(Payment { call: transfer(slot.nonce).into(), origin, ..Payment::default() });
        slot.add_attempt(Attempt { payment: 0, id, fees: Fees::default(), raw: None, is_rejected: false });
        slot.inclusion =
            is_paid.then(|| Inclusion { id, succeeded: true, settled: true, ..Inclusion::default() });
    };
    store.update(|journal| nonces.for_each(|nonce| journal.edit(nonce, add_row))).unwrap();
}

fn nonces(store: &Store) -> Vec<u64> {
    store.journal().slots().map(|slot| slot.nonce).collect()
}

#[test]
fn a_crash_in_the_last_line_loses_no_other_line() {
    let home = Home::new();
    let path = home.paths().0;
    add_rows(&mut home.open().unwrap(), 0..1, "run", false);
    let first = fs::read(&path).unwrap().len();
    add_rows(&mut home.open().unwrap(), 1..2, "run", false);
    let whole = fs::read(&path).unwrap();
    for length in [first - 1, first, first + 1, first + 100, whole.len() - 2, whole.len() - 1] {
        fs::write(&path, &whole[..length]).unwrap();
        length::replace(&path, first as u64).unwrap();
        add_rows(&mut home.open().unwrap(), 2..3, "run", false);
        let expected = if length == whole.len() - 1 { vec![0, 1, 2] } else { vec![0, 2] };
        assert_eq!(nonces(&home.open().unwrap()), expected, "{length}");
    }
}

#[test]
fn a_changed_byte_or_a_missing_journal_stops_the_wallet() {
    let home = Home::new();
    let path = home.paths().0;
    add_rows(&mut home.open().unwrap(), 0..2, "run", false);
    let whole = fs::read(&path).unwrap();
    for position in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[position] ^= 1;
        fs::write(&path, damaged).unwrap();
        assert_eq!(home.open().unwrap_err().code(), "journal_damaged", "{position}");
    }
    fs::remove_file(path).unwrap();
    assert_eq!(home.open().unwrap_err().code(), "journal_damaged");
}

#[test]
fn two_commands_see_each_others_changes() {
    let home = Home::new();
    let mut first = home.open().unwrap();
    let mut second = home.open().unwrap();
    add_rows(&mut first, 0..1, "run", false);
    add_rows(&mut second, 1..2, "run", false);
    add_rows(&mut first, 2..3, "run", false);
    assert_eq!(nonces(&first), [0, 1, 2]);
    assert_eq!(first.journal(), home.open().unwrap().journal());
}

#[test]
fn a_command_loads_only_open_slots_and_queried_slots() {
    let home = Home::with_history();
    let mut store = home.open().unwrap();
    assert_eq!(nonces(&store), [600]);
    store.load_matching(Key::call(&transfer(17).into()), |_| false).unwrap();
    assert_eq!(store.run_named("MARCH").unwrap().as_deref(), Some("March"));
    assert_eq!(store.run_named("May").unwrap(), None);
    store.load_from(598).unwrap();
    assert_eq!(nonces(&store), [17, 299, 598, 599, 600]);
    let runs = store.run_summaries().unwrap();
    assert_eq!(runs["March"].paid, [(None, U256::from(300 * 301 / 2))]);
    assert_eq!(json!(runs["April"].results), json!({"paid": 300, "pending": 1}));
}

#[test]
fn a_damaged_index_changes_no_result() {
    let home = Home::with_history();
    let path = home.paths().0.with_extension("index");
    let results = || {
        let mut store = home.open().unwrap();
        let runs = store.run_summaries().unwrap();
        for run in runs.keys() {
            store.load_matching(Key::run(run), |_| false).unwrap();
        }
        (runs, nonces(&store))
    };
    let expected = results();
    assert_eq!(expected.1.len(), 601);
    let whole = fs::read(&path).unwrap();
    for position in (0..whole.len()).step_by(9_001).chain([1, 30, 150].map(|back| whole.len() - back)) {
        let mut damaged = whole.clone();
        damaged[position] ^= 1;
        fs::write(&path, damaged).unwrap();
        assert_eq!(results(), expected, "{position}");
    }
}

#[test]
fn a_journal_that_is_older_than_its_index_stops_the_wallet() {
    let home = Home::with_history();
    fs::write(home.paths().0, "").unwrap();
    assert_eq!(home.open().unwrap_err().code(), "journal_damaged");
}

#[test]
fn the_migration_keeps_every_record_whenever_it_is_killed() {
    let expected =
        Store::read(Home::of_earlier_release().0.path(), &NETWORK, SENDER).unwrap().journal().clone();
    let key = |nonce| PaymentKey { nonce, index: 0 };
    assert!(expected.status(key(0)).is_paid() && expected.payment(key(0)).is_in_run("before-runs"));
    assert_eq!(expected.payment(key(0)).note, "März");
    assert_eq!([1, 2, 3].map(|nonce| expected.status(key(nonce))), [Status::Pending; 3]);
    assert_eq!([2, 3].map(|nonce| expected.is_rejected(key(nonce))), [false, true]);

    let home = Home::of_earlier_release();
    let (journal_path, LegacyMigration { list: list_path, .. }) = home.paths();
    assert_eq!(*home.open().unwrap().journal(), expected);
    let journal = fs::read(&journal_path).unwrap();
    let list = fs::read(&list_path).unwrap();
    let marked = list.len() - legacy::MIGRATED_LINE.len() - 1;
    let unmarked = marked - legacy::MIGRATING_LINE.len() - 1;
    let while_marking = [unmarked - 1, unmarked, unmarked + 9, marked - 1].map(|length| (length, 0));
    let while_copying = (0..journal.len()).step_by(400).map(|length| (marked, length));
    let while_finishing = [marked, marked + 9, list.len() - 1].map(|length| (length, journal.len()));
    for (list_length, journal_length) in while_marking.into_iter().chain(while_copying).chain(while_finishing)
    {
        fs::write(&list_path, &list[..list_length]).unwrap();
        fs::write(&journal_path, &journal[..journal_length]).unwrap();
        length::replace(&journal_path, 0).unwrap();
        drop(home.open().unwrap());
        assert_eq!(*home.open().unwrap().journal(), expected, "{list_length} {journal_length}");
    }
}

#[test]
fn a_damaged_record_of_an_earlier_release_stops_the_migration() {
    let home = Home::of_earlier_release();
    let path = home.paths().1.outbox.join("payment.json");
    let text = fs::read_to_string(&path).unwrap();
    for damaged in [
        text.replace("\"version\":1", "\"version\":2"),
        text[..50].to_owned(),
        text.replace("0x00", "0x01"),
        String::new(),
    ] {
        fs::write(&path, damaged).unwrap();
        assert_eq!(home.open().unwrap_err().code(), "record_damaged");
    }
}

#[test]
fn a_journal_truncated_below_its_synced_length_is_detected() {
    let home = Home::new();
    let path = home.paths().0;
    add_rows(&mut home.open().unwrap(), 0..1, "run", true);
    let first = fs::read(&path).unwrap();
    add_rows(&mut home.open().unwrap(), 1..2, "run", true);
    let zeroed_tail = [&first[..], &[0; 100]].concat();
    for damaged in [&[][..], &first, &[0; 900], &zeroed_tail] {
        fs::write(&path, damaged).unwrap();
        assert_eq!(home.open().unwrap_err().code(), "journal_damaged");
    }
    // Release 0.5.0 did not record the length.
    fs::remove_file(path.with_extension("length")).unwrap();
    assert_eq!(home.open().unwrap_err().code(), "journal_damaged");
}

#[test]
fn a_rebuilt_journal_has_the_intact_records_and_keeps_the_original() {
    let home = Home::with_history();
    let path = home.paths().0;
    let rebuild =
        || Store::rebuild(home.0.path(), &NETWORK, SENDER, &locks::unshared_lock(home.0.path())).unwrap();
    assert_eq!(rebuild(), None);
    let mut damaged = fs::read(&path).unwrap();
    damaged[5_000] ^= 1;
    fs::write(&path, &damaged).unwrap();
    assert_eq!(fs::read(rebuild().unwrap()).unwrap(), damaged);
    let store = home.open().unwrap();
    assert_eq!(nonces(&store).len(), 600);
    assert!(store.journal().account.is_incomplete);
}

#[test]
fn unsigned_rows_and_stopped_runs_survive_the_index() {
    let home = Home::new();
    let mut store = home.open().unwrap();
    let origin = Origin { run: "May".to_owned(), ..Origin::default() };
    let row = Payment { origin: Some(origin.clone()), obligation: Obligation::Owed, ..Payment::default() };
    let [first, second] =
        store.update(|journal| [row.clone(), row].map(|row| journal.add_unsigned(row))).unwrap();
    store.update(|journal| journal.give_up(first)).unwrap();
    store.update(|journal| journal.begin_row(Some(&origin), 0)).unwrap();
    add_rows(&mut store, 0..300, "May", true);
    drop(store);

    let mut store = home.open().unwrap();
    assert_eq!(Vec::from_iter(store.journal().all()), [second]);
    store.load_unreported_equal_payments(&transfer(17).into()).unwrap();
    store.load_last_receipt(u64::MAX).unwrap();
    assert_eq!(nonces(&store), [17, 299]);
    assert_eq!(json!(store.run_summaries().unwrap()["May"].results), json!({"paid": 300, "unpaid": 1}));
}

#[test]
fn the_migration_does_not_reopen_a_rejected_payment_that_a_list_has_made() {
    let home = Home::of_earlier_release();
    let row =
        json!({"nonce": 3, "id": id(3), "transfer": transfer(3), "gas": 1, "max_fee": "2", "max_tip": "1"});
    let used = json!({"nonce": 3, "id": id(3), "height": 1, "fee": "5", "succeeded": true, "settled": true});
    fs::write(home.paths().1.list, format!("{}\n{}\n", json!({"signed": [row]}), json!({"taken": [used]})))
        .unwrap();
    assert!(!home.open().unwrap().journal().is_open(PaymentKey { nonce: 3, index: 0 }));
}

#[test]
fn a_cancelled_unsigned_row_is_found_through_the_index_but_not_loaded_on_opening() {
    let home = Home::new();
    let mut store = home.open().unwrap();
    let origin = Origin { run: "May".to_owned(), list: "file".to_owned(), row: Some(2), ..Origin::default() };
    let row = Payment {
        call: transfer(700).into(),
        origin: Some(origin),
        obligation: Obligation::Owed,
        ..Payment::default()
    };
    let row = store.update(|journal| journal.add_unsigned(row)).unwrap();
    let id = store.journal().id_of(row);
    store.update(|journal| journal.give_up(row)).unwrap();
    add_rows(&mut store, 0..300, "April", true);
    drop(store);

    assert_eq!(home.open().unwrap().locate_current(id).unwrap(), Some(row));
    for (run, count) in [("MAY", 1), ("June", 0)] {
        let mut store = home.open().unwrap();
        assert_eq!(store.journal().all().count(), 0);
        let rows = store.payments_of_run(run).unwrap();
        assert_eq!(rows.iter().filter(|row| store.journal().record(**row).is_cancelled()).count(), count);
    }
}
