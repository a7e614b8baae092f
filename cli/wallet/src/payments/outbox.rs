//! Keeps every signed transaction on disk, so that no payment is made twice by accident.
//!
//! A record is written and synced before the transaction is submitted. It stays until the transaction is settled and a
//! command has reported it, or until no block can include it any more. So after any crash or time-out the same command
//! resumes the payment instead of making a second one, even if it has become final meanwhile.
//!
//! ```text
//! wallet/outbox/<genesis>/<address>/<nonce>-<id>.json
//! ```
//!
//! Several records may share a nonce: a bumped payment and the one that it replaces. Only the newest is submitted
//! again. Once the chain includes any of them, the others are void.
//!
//! A node may refuse a transaction and keep its bytes. So that record moves to the account's folder `refused`, from which no release
//! submits it again.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_types::address::format_address;
use synod_types::transaction::Chain;
use synod_types::{Address, Bytes, Transaction, TransactionId, U256};

use crate::home::network::Network;
use crate::home::private_folder;
use crate::payments::draft::Unsigned;

/// The longest record that is read: the largest transaction in hex, and the other fields.
const LENGTH_LIMIT: u64 = 300 * 1024;

/// The signed transactions of one account on one network.
#[derive(Debug, Clone)]
pub struct Outbox {
    folder: PathBuf,
    network: Network,
}

/// A signed transaction on disk.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    /// Its id.
    pub id: TransactionId,
    /// The signed transaction.
    pub transaction: Unsigned,
    /// Its canonical bytes.
    pub raw: Bytes,
    /// When it was written, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Whether a command has reported its outcome. Earlier releases did not record that.
    pub reported: Option<bool>,
    /// The command's request, if the transaction alone cannot be compared with it.
    pub purpose: Option<Purpose>,
}

/// Identifies a command that cannot build the same transaction again once it has taken effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Purpose {
    /// The command's arguments, in a fixed form.
    pub request: String,
    /// A description of the transaction.
    pub action: String,
}

/// All records of one nonce, in the order in which they were written.
#[derive(Debug, Clone, PartialEq)]
pub struct Slot {
    /// The nonce.
    pub nonce: u64,
    /// At least one.
    pub records: Vec<Record>,
}

/// Earlier releases ignore the optional fields, so the version stays.
#[derive(Serialize, Deserialize)]
struct RecordFile {
    version: u32,
    id: String,
    created_at: u64,
    raw: Bytes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reported: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    purpose: Option<Purpose>,
}

impl Slot {
    /// The newest record, which is the one to submit.
    pub fn latest(&self) -> &Record {
        self.records.last().expect("a slot has a record")
    }

    /// The record with this id, else the newest.
    pub fn record(&self, id: TransactionId) -> &Record {
        self.records.iter().find(|record| record.id == id).unwrap_or(self.latest())
    }

    /// Whether a command has reported any of its records; `None` if an earlier release wrote all of them.
    pub fn reported(&self) -> Option<bool> {
        self.records.iter().filter_map(|record| record.reported).max()
    }
}

impl Record {
    /// A record of a signed transaction, dated now.
    ///
    /// # Errors
    /// When it is not signed for `network`.
    pub fn new(transaction: &Transaction, network: &Network) -> Outcome<Self> {
        let raw: Bytes = transaction.to_bytes().into();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self::read(raw, u64::try_from(now.as_millis()).unwrap_or(u64::MAX), network)
    }

    fn read(raw: Bytes, created_at: u64, network: &Network) -> Outcome<Self> {
        let invalid = |error: &dyn std::fmt::Display| Failure::failed("malformed", error.to_string());
        let transaction = Transaction::from_bytes(&raw).map_err(|error| invalid(&error))?;
        // A copy with a higher fee would lose them.
        if !transaction.body().authorizations.is_empty() {
            return Err(invalid(&"the wallet does not handle transactions with authorizations (EIP-7702)")
                .hint("send or replace it with the tool that signed it"));
        }
        let chain = Chain { takes_ethereum: true, ..Chain::native(network.chain_id, network.genesis_hash) };
        let verified = transaction.verify(&chain).map_err(|error| invalid(&error))?;
        Ok(Self {
            id: verified.id(),
            transaction: Unsigned::of(&verified),
            raw,
            created_at,
            reported: Some(false),
            purpose: None,
        })
    }

    /// Whether both make the same payment.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.does(other.transaction.to, other.transaction.value, &other.transaction.data)
    }

    /// Whether the transaction does exactly this: pays `value` to `to`, with this data.
    pub fn does(&self, to: Option<Address>, value: U256, data: &Bytes) -> bool {
        let transaction = &self.transaction;
        transaction.to == to && transaction.value == value && transaction.data == *data
    }
}

impl Outbox {
    /// The outbox of `sender` on `network`.
    pub fn new(wallet: &Path, network: &Network, sender: Address) -> Self {
        let folder = Self::folder(wallet, network).join(format_address(&sender));
        Self { folder, network: network.clone() }
    }

    /// The account's transactions that a node has refused.
    #[must_use]
    pub fn refused(&self) -> Self {
        Self { folder: self.folder.join("refused"), network: self.network.clone() }
    }

    /// Moves a record to the refused ones, if it is on disk.
    pub(crate) fn refuse(&self, record: &Record) -> Outcome<()> {
        if self.path(record).exists() {
            self.refused().write(record)?;
        }
        self.remove([record])
    }

    /// The records of one nonce.
    pub(crate) fn records_of(&self, nonce: u64) -> Outcome<Vec<Record>> {
        Ok(self
            .slots()?
            .into_iter()
            .filter(|slot| slot.nonce == nonce)
            .flat_map(|slot| slot.records)
            .collect())
    }

    /// The folder with the outboxes of all accounts on `network`.
    pub fn folder(wallet: &Path, network: &Network) -> PathBuf {
        wallet.join("outbox").join(network.short())
    }

    /// Every account that has an outbox on `network`.
    ///
    /// # Errors
    /// When the folder cannot be read.
    pub fn all(wallet: &Path, network: &Network) -> Outcome<Vec<Self>> {
        let folder = Self::folder(wallet, network);
        let entry = |path: PathBuf| Self { folder: path, network: network.clone() };
        Ok(entries(&folder)?.into_iter().map(entry).collect())
    }

    /// All records, by nonce.
    ///
    /// # Errors
    /// When a record cannot be read: the wallet must not choose a nonce without knowing all earlier ones.
    pub fn slots(&self) -> Outcome<Vec<Slot>> {
        let mut records = Vec::new();
        for path in entries(&self.folder)? {
            if path.extension().is_some_and(|extension| extension == "json") {
                match self.read(&path) {
                    // Another command has found it settled meanwhile.
                    Err(_) if path.symlink_metadata().is_err() => {}
                    record => records.push(record?),
                }
            }
        }
        records.sort_by_key(|record| (record.transaction.nonce, record.created_at));
        let mut slots: Vec<Slot> = Vec::new();
        for record in records {
            let nonce = record.transaction.nonce;
            match slots.last_mut().filter(|slot| slot.nonce == nonce) {
                Some(slot) => slot.records.push(record),
                None => slots.push(Slot { nonce, records: vec![record] }),
            }
        }
        Ok(slots)
    }

    /// Writes a record; it is durable when this returns.
    ///
    /// # Errors
    /// When the disk fails. Then the transaction must not be submitted.
    pub fn write(&self, record: &Record) -> Outcome<()> {
        private_folder(&self.folder)?;
        let file = RecordFile {
            version: 1,
            id: record.id.to_string(),
            created_at: record.created_at,
            raw: record.raw.clone(),
            reported: record.reported,
            purpose: record.purpose.clone(),
        };
        let path = self.path(record);
        let text = serde_json::to_string_pretty(&file).expect("a record always serializes") + "\n";
        write_private(&path, text.as_bytes(), Existing::Replace).map_err(|error| {
            Failure::file(&path, &error)
                .hint("nothing was sent: a payment is submitted only after it is on disk")
        })
    }

    /// Records whether a command has reported a slot. Records that are not on disk stay away.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn mark(&self, slot: &Slot, reported: bool) -> Outcome<()> {
        match slot.records.iter().find(|record| self.path(record).exists()) {
            Some(record) => self.write(&Record { reported: Some(reported), ..record.clone() }),
            None => Ok(()),
        }
    }

    /// Removes records of transactions that are settled or void.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn remove<'a>(&self, records: impl IntoIterator<Item = &'a Record>) -> Outcome<()> {
        for record in records {
            let path = self.path(record);
            match std::fs::remove_file(&path) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(Failure::file(&path, &error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn path(&self, record: &Record) -> PathBuf {
        let id = &record.id.to_string()[2..18];
        self.folder.join(format!("{:020}-{id}.json", record.transaction.nonce))
    }

    fn read(&self, path: &Path) -> Outcome<Record> {
        let damaged = |problem: &dyn std::fmt::Display| {
            Failure::failed("record_damaged", format!("{}: {problem}", path.display())).hint(
                "the file holds a payment that may be in flight; remove it only if you know that the payment is settled",
            )
        };
        let length = std::fs::metadata(path).map_err(|error| Failure::file(path, &error))?.len();
        if length > LENGTH_LIMIT {
            return Err(damaged(&"too long for a transaction"));
        }
        let text = std::fs::read_to_string(path).map_err(|error| Failure::file(path, &error))?;
        let file: RecordFile = serde_json::from_str(&text).map_err(|error| damaged(&error))?;
        if file.version != 1 {
            return Err(damaged(&format!(
                "it has version {}, but this synod reads only version 1",
                file.version
            )));
        }
        let record =
            Record::read(file.raw, file.created_at, &self.network).map_err(|error| damaged(&error))?;
        if record.id.to_string() != file.id {
            Err(damaged(&"its id does not match its transaction"))
        } else {
            Ok(Record { reported: file.reported, purpose: file.purpose, ..record })
        }
    }
}

/// The paths in a folder; none if it does not exist.
pub(super) fn entries(folder: &Path) -> Outcome<Vec<PathBuf>> {
    let failed = |error: &std::io::Error| Failure::file(folder, error);
    match std::fs::read_dir(folder) {
        Ok(entries) => {
            entries.map(|entry| entry.map(|entry| entry.path()).map_err(|error| failed(&error))).collect()
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(failed(&error)),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use synod_types::{B256, Gas, NativeTransaction, SecretKey};

    fn network() -> Network {
        Network { chain_id: 7, genesis_hash: B256::repeat_byte(1), testnet: true }
    }

    fn record(nonce: u64, value: u64) -> Record {
        let key = SecretKey::from_seed(&[1; 32]);
        let transaction = NativeTransaction {
            chain_id: 7,
            sender: key.public(),
            nonce,
            max_fee: 2,
            max_tip: 1,
            gas_limit: Gas(21_000),
            to: Some(Address::repeat_byte(2)),
            value: U256::from(value),
            data: Bytes::new(),
            access_list: Vec::new(),
            valid_until: None,
        };
        let signed = Transaction::Native(transaction.sign(network().genesis_hash, &key));
        Record::new(&signed, &network()).unwrap()
    }

    fn outbox(folder: &Path) -> Outbox {
        Outbox::new(folder, &network(), Address::repeat_byte(9))
    }

    #[test]
    fn records_survive_the_process_in_the_order_of_nonces() {
        let folder = tempfile::tempdir().unwrap();
        for nonce in [10, 2, 9] {
            outbox(folder.path()).write(&record(nonce, 5)).unwrap();
        }
        let mut bumped = record(9, 6);
        bumped.created_at += 1;
        outbox(folder.path()).write(&bumped).unwrap();
        let slots = outbox(folder.path()).slots().unwrap();
        assert_eq!(slots.iter().map(|slot| slot.nonce).collect::<Vec<_>>(), [2, 9, 10]);
        assert_eq!(slots[1].records.len(), 2);
        assert_eq!(slots[1].latest(), &bumped);
        let (to, data) = (Some(Address::repeat_byte(2)), Bytes::from_static(&[1]));
        assert!(slots[0].latest().does(to, U256::from(5), &Bytes::new()));
        for (to, value, data) in [(to, 6, &Bytes::new()), (to, 5, &data), (None, 5, &Bytes::new())] {
            assert!(!slots[0].latest().does(to, U256::from(value), data));
        }
        outbox(folder.path()).remove(&slots[1].records).unwrap();
        assert_eq!(outbox(folder.path()).slots().unwrap().len(), 2);
    }

    #[test]
    fn a_damaged_record_stops_the_wallet_instead_of_being_skipped() {
        let folder = tempfile::tempdir().unwrap();
        let outbox = outbox(folder.path());
        outbox.write(&record(1, 5)).unwrap();
        let path = outbox.path(&record(1, 5));
        let text = std::fs::read_to_string(&path).unwrap();
        for spoilt in [
            text.replace("\"version\": 1", "\"version\": 2"),
            text[..50].to_owned(),
            text.replace("0x00", "0x01"),
            String::new(),
        ] {
            std::fs::write(&path, spoilt).unwrap();
            assert_eq!(outbox.slots().unwrap_err().code(), "record_damaged");
        }
    }
}
