//! Fuzzes the wallet's payment journal, its index, and the journals of earlier releases.

use std::hint::black_box;
use std::path::PathBuf;

use serde_json::{Value, json};
use synod_client::failure::Outcome;
use synod_hostile::Decoder;
use synod_types::address::format_address;
use synod_types::{Address, B256, TransactionId, U256, UnixMillis};
use synod_wallet::home::locks::unshared_lock;
use synod_wallet::home::network::Network;
use synod_wallet::payments::fees::Fees;
use synod_wallet::payments::record::{Attempt, Inclusion, Origin, Payment, Purpose, Reporting, Slot};
use synod_wallet::payments::store::Store;
use synod_wallet::tokens::asset::Transfer;
use synod_wallet::tokens::effect::Effect;
use tempfile::TempDir;

use crate::oracles::parser;
use crate::scratch_file;

const NETWORK: Network = Network { chain_id: 7, genesis_hash: B256::ZERO, testnet: true };
const SENDER: Address = Address::repeat_byte(9);
const RUN: &str = "March";
/// The first record of a journal. Without it, the wallet upgrades the journal.
const HEADER: &str = "this account needs synod 0.10 or later";
/// The wallet writes an index once the journal is longer than this.
const UNINDEXED_BYTES: usize = 64 * 1024;
const CHECKSUM_BYTES: usize = 4;
/// The length of the entries on one page of an index.
const PAGE_BYTES: usize = 256 * 16;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let earlier_records = lines(&earlier_records());
    let records = lines(&records());
    vec![
        journal("journal", with_checksums(&records), <[u8]>::to_vec),
        journal("journal with correct checksums", records, with_checksums),
        journal("journal of release 0.9.0", earlier_records, with_checksums),
        index(),
        legacy_journal(),
    ]
}

/// The slots that the wallet reads must not change when they are written and read again.
fn journal(name: &'static str, sample: Vec<u8>, prepare: fn(&[u8]) -> Vec<u8>) -> Decoder {
    let wallet = Wallet::migrated();
    parser(name, vec![sample], move |bytes| {
        scratch_file::write(&wallet.journal(), &prepare(bytes));
        let Ok(slots) = wallet.read() else { return false };
        assert_eq!(wallet.write_and_read_back(&slots), slots);
        true
    })
}

/// The input is an index without its checksums and offsets: a line of run summaries, a line with the
/// checkpoint, and the entries. The journal stays intact.
fn index() -> Decoder {
    let wallet = Wallet::migrated();
    let mut records = lines(&records());
    // JSON allows spaces after a record, and they are cheap to read.
    records.splice(records.len() - 1.., vec![b' '; UNINDEXED_BYTES]);
    scratch_file::write(&wallet.journal(), &with_checksums(&records));
    wallet.open_for_writing();
    let path = wallet.journal().with_extension("index");
    let written = std::fs::read(&path).expect("the wallet indexes a long journal");
    let sample = index_content(&written);
    assert_eq!(index_file(&sample), Some(written), "the index has another layout than this target assumes");

    parser("index", vec![sample], move |bytes| {
        let Some(index) = index_file(bytes) else { return false };
        scratch_file::write(&path, &index);
        wallet.read().is_ok()
    })
}

/// Whatever the wallet migrates must be readable in the current format.
fn legacy_journal() -> Decoder {
    let id = TransactionId(B256::repeat_byte(1)).to_string();
    let row = json!({
        "nonce": 0, "id": id, "transfer": transfer(None), "note": "rent", "gas": 21_000, "max_fee": "2",
        "max_tip": "1", "origin": origin(),
    });
    let used = json!({"nonce": 0, "id": id, "height": 1, "fee": "5", "succeeded": true, "settled": false});
    let events = [
        json!({"signed": [row]}),
        json!({"taken": [used]}),
        json!({"freed": [0]}),
        json!({"again": [transfer(None)]}),
        json!({"finished": [transfer(None)]}),
    ];
    let old = Wallet(scratch_file::directory());
    let current = Wallet::migrated();
    parser("journal of release 0.4.0", vec![lines(&events)], move |bytes| {
        scratch_file::write(&old.legacy_journal(), bytes);
        let Ok(slots) = old.read() else { return false };
        assert_eq!(current.write_and_read_back(&slots), slots);
        true
    })
}

/// A temporary wallet directory with the payments of one account.
struct Wallet(TempDir);

impl Wallet {
    fn migrated() -> Self {
        let wallet = Self(scratch_file::directory());
        wallet.open_for_writing();
        // The inputs replace the journal, and may be shorter.
        std::fs::remove_file(wallet.journal().with_extension("length"))
            .expect("the wallet records the length");
        wallet
    }

    /// Opens and closes the store, which migrates the account and writes an index if one is due.
    fn open_for_writing(&self) {
        let lock = unshared_lock(self.0.path());
        Store::open(self.0.path(), &NETWORK, SENDER, &lock).expect("the journal is intact");
    }

    fn journal(&self) -> PathBuf {
        let [payments, _, _] = Store::directories(self.0.path(), &NETWORK);
        payments.join(format_address(&SENDER)).with_extension("journal")
    }

    fn legacy_journal(&self) -> PathBuf {
        let [_, _, lists] = Store::directories(self.0.path(), &NETWORK);
        lists.join(format_address(&SENDER)).with_extension("jsonl")
    }

    /// Reads all slots, and derives from them what the wallet's commands derive.
    fn read(&self) -> Outcome<Vec<Slot>> {
        let mut store = Store::read(self.0.path(), &NETWORK, SENDER)?;
        store.run_named(RUN)?;
        store.run_summaries()?;
        let journal = store.whole_journal()?;
        for key in journal.slots().flat_map(Slot::keys) {
            black_box((journal.id(key), journal.is_displaced(key), journal.is_rejected(key)));
            black_box(journal.payment(key).call.committee_change());
        }
        Ok(journal.slots().cloned().collect())
    }

    /// Replaces the journal with `slots`, and reads it.
    fn write_and_read_back(&self, slots: &[Slot]) -> Vec<Slot> {
        let mut records = vec![json!(HEADER)];
        records.extend(slots.iter().map(|slot| json!({"slot": slot})));
        scratch_file::write(&self.journal(), &with_checksums(&lines(&records)));
        self.read().expect("the wallet reads the slots that it has accepted")
    }
}

/// Returns the records of a paid row, a pending payment with a fee bump, and a payment without a nonce.
fn records() -> Vec<Value> {
    let attempt = |number: u8| Attempt {
        payment: 0,
        id: TransactionId(B256::repeat_byte(number)),
        fees: Fees::default(),
        raw: Some(vec![number].into()),
        is_rejected: number == 2,
    };
    let row = Payment { call: transfer(Some(SENDER)).into(), origin: Some(origin()), ..Payment::default() };
    let inclusion = Inclusion {
        id: attempt(1).id,
        succeeded: true,
        settled: true,
        effect: Some(Effect::Arrived(U256::from(5))),
        ..Inclusion::default()
    };
    let paid = Slot {
        nonce: 0,
        payments: vec![row],
        attempts: vec![attempt(1)],
        inclusion: Some(inclusion),
        ..Slot::default()
    };
    let single = Payment {
        call: transfer(None).into(),
        purpose: Some(Purpose { request: "all".to_owned(), action: "send".to_owned() }),
        reporting: Reporting::Awaited,
        ..Payment::default()
    };
    let pending =
        Slot { nonce: 1, payments: vec![single], attempts: vec![attempt(2), attempt(3)], ..Slot::default() };
    vec![
        json!(HEADER),
        json!({"slot": paid}),
        json!({"group": 2}),
        json!({"unsigned": [0, pending.payments[0]]}),
        json!({"slot": pending}),
        json!({"unsigned_closed": [1]}),
    ]
}

/// Returns the records as release 0.9.0 has written them, with the links that the upgrade converts.
fn earlier_records() -> Vec<Value> {
    let mut records = records().split_off(1);
    let linked = &mut records[3]["slot"]["payments"][0];
    linked["shares_nonce"] = json!(true);
    linked["ruled_out"] = json!({"start": 0, "end": 1});
    linked["early_retry"] = json!({"first_nonce": 0, "first_index": 0, "is_latest": true});
    records.push(json!({"repeat_begun": [transfer(None)]}));
    records
}

fn transfer(token: Option<Address>) -> Transfer {
    Transfer { token, to: Address::repeat_byte(2), amount: U256::from(5) }
}

fn origin() -> Origin {
    Origin {
        run: RUN.to_owned(),
        list: "digest".to_owned(),
        row: Some(2),
        time: Some(UnixMillis(1)),
        place: None,
    }
}

fn lines(values: &[Value]) -> Vec<u8> {
    values.iter().flat_map(|value| format!("{value}\n").into_bytes()).collect()
}

/// Puts the correct checksum before each line.
fn with_checksums(lines: &[u8]) -> Vec<u8> {
    let mut journal = Vec::new();
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        let record = line.strip_suffix(b"\n").unwrap_or(line);
        journal.extend_from_slice(format!("{:08x} ", crc32fast::hash(record)).as_bytes());
        journal.extend_from_slice(line);
    }
    journal
}

/// Extracts the content of an index that has one page.
fn index_content(file: &[u8]) -> Vec<u8> {
    let footer_start = file.len() - 2 * size_of::<u64>() - CHECKSUM_BYTES;
    let (offsets, _) = file[footer_start..].as_chunks();
    let summaries_start = u64::from_be_bytes(offsets[0]) as usize;
    let checkpoint_start = u64::from_be_bytes(offsets[1]) as usize;
    let entries = &file[..summaries_start - CHECKSUM_BYTES];
    let summaries = &file[summaries_start..checkpoint_start - CHECKSUM_BYTES];
    let checkpoint = &file[checkpoint_start..footer_start - CHECKSUM_BYTES];
    [summaries, checkpoint, entries].join(&b'\n')
}

/// Builds an index from its content, with correct checksums and offsets.
fn index_file(content: &[u8]) -> Option<Vec<u8>> {
    let mut parts = content.splitn(3, |byte| *byte == b'\n');
    let summaries = parts.next()?;
    let checkpoint = parts.next()?;
    let entries = parts.next()?;

    let mut file = Vec::new();
    let mut append = |part: &[u8]| {
        let start = file.len() as u64;
        file.extend_from_slice(part);
        file.extend_from_slice(&crc32fast::hash(part).to_be_bytes());
        start.to_be_bytes()
    };
    for page in entries.chunks(PAGE_BYTES) {
        append(page);
    }
    let offsets = [append(summaries), append(checkpoint)];
    append(offsets.as_flattened());
    Some(file)
}
