//! The payment journal of one account on disk.
//!
//! ```text
//! wallet/payments/<genesis>/<address>.journal    every change of every slot
//! wallet/payments/<genesis>/<address>.index      derived from the journal
//! wallet/payments/<genesis>/<address>.length     how much of the journal was synced
//! ```
//!
//! Opening a store reads only the open slots and the lines after the index's checkpoint, so its cost does not grow with the
//! journal. Only the store loads finished slots: `steps` does so for the engine, and `queries`
//! for everything else. Several commands may use one journal at once: [`Store::update`] locks the file, and reads the lines of
//! the others before it changes anything.
//!
//! The journal is a checksummed log and not a database, because several processes write to it, and programs
//! that use this library should not have to link SQLite or sled.

mod index;
mod legacy;
mod length;
mod log;
mod lookups;
mod migration;
mod queries;
mod rebuild;
mod steps;
mod summary;
#[cfg(test)]
mod tests;
mod upgrade;
#[cfg(test)]
mod upgrade_tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::{Address, TransactionId};

use self::index::{IndexCheckpoint, IndexEntry, JournalIndex, Key};
use self::legacy::LegacyRecords;
use self::length::SyncedLength;
use self::log::JournalFile;
use self::migration::LegacyMigration;
pub use self::summary::{RunSummaries, RunSummary};
use self::upgrade::OldJournal;
use super::journal::{Journal, JournalRecord};
use super::record::{Obligation, PaymentRef, Slot, Status};
use crate::home::locks::NonceLock;
use crate::home::network::Network;
use crate::home::{create_private_directory, directory_entries};

/// The number of unindexed bytes at the end of the payment journal above which the index is rewritten.
const UNINDEXED_BYTES: u64 = 64 * 1024;

/// An account's payment journal, with its file and index on disk. `Store::default()` is an empty journal that
/// exists only in memory.
#[derive(Debug, Default)]
pub struct Store {
    journal: Journal,
    log: Option<JournalFile>,
    is_writable: bool,
    /// The byte offset up to which the journal file has been synced to disk.
    synced: u64,
    synced_length: Option<SyncedLength>,
    index: Option<JournalIndex>,
    index_path: PathBuf,
    /// Maps each loaded nonce to the byte offset of its newest record in the journal file.
    offsets: BTreeMap<u64, u64>,
    unsigned_offsets: UnsignedOffsets,
    /// If set, the journal's records for this nonce and all higher nonces are loaded in memory.
    loaded_from: Option<u64>,
}

/// The byte offsets of the records without a nonce.
#[derive(Debug, Default)]
struct UnsignedOffsets {
    /// The newest record of each owed payment, by serial number.
    owed: BTreeMap<u64, u64>,
    /// The index entries for the cancelled names after the index's checkpoint.
    cancelled: Vec<IndexEntry>,
}

impl Store {
    /// Returns the wallet's directories of payment records for `network`: the current one under `payments/`,
    /// and the legacy ones under `outbox/` and `lists/`.
    pub fn directories(wallet: &Path, network: &Network) -> [PathBuf; 3] {
        directories(wallet, &network.short_genesis_hash())
    }

    /// Returns the accounts for which the wallet has payment records on `network`.
    pub fn accounts(wallet: &Path, network: &Network) -> Outcome<BTreeSet<Address>> {
        Self::accounts_on(wallet, &network.short_genesis_hash())
    }

    /// Returns the accounts with payment records on the network that has this [short name](Network::short_genesis_hash).
    pub fn accounts_on(wallet: &Path, network: &str) -> Outcome<BTreeSet<Address>> {
        let mut accounts = BTreeSet::new();
        for directory in directories(wallet, network) {
            let account = |path: &PathBuf| path.file_stem()?.to_str()?.parse::<Address>().ok();
            accounts.extend(directory_entries(&directory)?.iter().filter_map(account));
        }
        Ok(accounts)
    }

    /// Opens an account's payment journal read-only. Changes to the returned store are kept in memory, and
    /// never written to disk.
    pub fn read(wallet: &Path, network: &Network, sender: Address) -> Outcome<Self> {
        let (path, migration) = journal_paths(wallet, network, sender);
        let legacy = if migration.is_finished(&path)? { None } else { Some(migration.read(network)?) };
        Self::read_file(&path, legacy, false)
    }

    /// Returns the first account whose payment journal satisfies the predicate `fits`. A damaged journal
    /// causes an error only if no other journal matches.
    pub fn find(
        wallet: &Path,
        network: &Network,
        fits: impl Fn(&Journal) -> bool,
    ) -> Outcome<Option<(Address, Self)>> {
        let mut result = Ok(None);
        for sender in Self::accounts(wallet, network)? {
            match Self::read(wallet, network, sender) {
                Ok(store) if fits(&store.journal) => return Ok(Some((sender, store))),
                Ok(_) => {}
                Err(failure) => result = Err(failure),
            }
        }
        result
    }

    /// Returns the account that has the payment `id`, which is open or has finished recently.
    pub fn find_payment(
        wallet: &Path,
        network: &Network,
        id: TransactionId,
    ) -> Outcome<Option<(Address, Self)>> {
        let open = Self::find(wallet, network, |journal| journal.locate(id).is_some());
        if matches!(open, Ok(Some(_))) {
            return open;
        }
        for sender in Self::accounts(wallet, network)? {
            let Ok(mut store) = Self::read(wallet, network, sender) else { continue };
            if store.locate_current(id)?.is_some() {
                return Ok(Some((sender, store)));
            }
        }
        open
    }

    /// Opens an account's payment journal read-only, like [`Self::read`]. If an earlier release has written it, its
    /// finished payments may be missing, because upgrading them can take seconds.
    pub fn read_open_payments(wallet: &Path, network: &Network, sender: Address) -> Outcome<Self> {
        let (path, migration) = journal_paths(wallet, network, sender);
        let is_migrated = migration.is_finished(&path)?;
        let legacy = (!is_migrated).then(|| migration.read_outbox(network, LegacyRecords::default()));
        Self::read_file(&path, legacy.transpose()?, true)
    }

    /// Opens an account's journal for writing, and migrates the records of earlier releases at the first use.
    pub fn open(wallet: &Path, network: &Network, sender: Address, _lock: &NonceLock) -> Outcome<Self> {
        let (path, migration) = journal_paths(wallet, network, sender);
        if !migration.is_finished(&path)? {
            migration.lock_out_earlier_releases()?;
            create_private_directory(path.parent().expect("the journal is in a directory"))?;
            upgrade::upgrade_file(&path, Some(migration.read(network)?))?;
            migration.finish()?;
        }
        Self::open_file(&path)
    }

    /// Opens an account's journal of another network, read-only. Of releases up to 0.4.0, only the named
    /// payments are read.
    pub(super) fn read_other_network(wallet: &Path, network: &str, sender: Address) -> Outcome<Self> {
        let (path, migration) = journal_paths_on(wallet, network, sender);
        let is_migrated = migration.is_finished(&path)?;
        let legacy = (!is_migrated).then(|| LegacyRecords::from_list_journal(&migration.list));
        Self::read_file(&path, legacy.transpose()?, false)
    }

    /// Records that the user is told that these transactions, given with their nonces, were dropped. This
    /// needs no account lock, so a reading command does not wait for a running list.
    pub(super) fn record_reported_drops(
        wallet: &Path,
        network: &Network,
        sender: Address,
        dropped: &[(u64, TransactionId)],
    ) -> Outcome<()> {
        let (path, migration) = journal_paths(wallet, network, sender);
        if dropped.is_empty() || !migration.is_finished(&path)? {
            return Ok(());
        }
        let mut store = Self::open_file(&path)?;
        for (nonce, _) in dropped {
            store.load_nonce(*nonce)?;
        }
        store.update(|journal| {
            let keys: Vec<_> =
                dropped.iter().filter_map(|(nonce, id)| journal.find_at(*nonce, *id)).collect();
            journal.mark_reported_as_dropped(keys);
        })
    }

    /// Returns the journal's open payments, and the finished ones that a query or the engine has returned. Other
    /// finished payments may be missing, so search for those with a query.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Applies `change` to the payment journal. A writable store first reads any records that other processes
    /// have appended, and syncs the result to disk before returning.
    pub fn update<T>(&mut self, change: impl FnOnce(&mut Journal) -> T) -> Outcome<T> {
        let lock = match &self.log {
            Some(log) if self.is_writable => Some(log.lock()?),
            _ => None,
        };
        // Another command may have recorded payments meanwhile. Without them, this change could overwrite
        // their slots, and the append would cut off their lines.
        if lock.is_some() {
            self.read_new_lines()?;
        }
        let result = change(&mut self.journal);
        let records = self.journal.take_changes();
        let log = match &mut self.log {
            Some(log) if lock.is_some() => log,
            _ => return Ok(result),
        };
        // After a failed write, memory is ahead of the disk. Without a path, no index is written from it.
        let index_path = std::mem::take(&mut self.index_path);
        let synced_length = match &mut self.synced_length {
            Some(length) => length,
            missing => missing.insert(SyncedLength::open(log.path())?),
        };
        if !records.is_empty() {
            for (record, offset) in records.iter().zip(log.append(&records)?) {
                if let JournalRecord::Slot(slot) = record {
                    self.offsets.insert(slot.nonce, offset);
                }
                self.unsigned_offsets.track(record, offset);
            }
        }
        // This also covers lines that a killed command wrote without syncing them.
        if self.synced < log.position {
            log.sync()?;
            self.synced = log.position;
            synced_length.record(log.position)?;
        }
        self.index_path = index_path;
        Ok(result)
    }

    /// Reads the records that other commands have appended since the journal was last read.
    pub(super) fn read_appended_records(&mut self) -> Outcome<()> {
        self.update(|_| ())
    }

    /// Returns the row counts and paid amounts of each run (named execution of a payment list). The totals
    /// stored in the index are updated with the newer records in memory.
    pub fn run_summaries(&mut self) -> Outcome<RunSummaries> {
        let mut runs = self.summaries_of_slots()?;
        let unsigned = self.journal.unsigned().map(|payment| self.journal.record(payment));
        for record in unsigned.filter(|record| record.is_wanted()) {
            summary::add(&mut runs, record, Status::Unpaid);
        }
        Ok(runs)
    }

    fn summaries_of_slots(&mut self) -> Outcome<RunSummaries> {
        let indexed = self.index.as_ref().map(JournalIndex::summaries).transpose();
        if indexed.is_err() {
            self.discard_index()?;
        }
        let mut runs = indexed.ok().flatten().unwrap_or_default();
        let nonces: Vec<u64> = self.journal.slots().map(|slot| slot.nonce).collect();
        for nonce in nonces {
            let Some(offset) = self.value_before(Key::nonce(nonce), u64::MAX)? else { continue };
            let earlier = self.slot_at(offset)?;
            for (index, payment) in earlier.payments.iter().enumerate() {
                summary::subtract(&mut runs, payment, earlier.status(index));
            }
        }
        // A lookup may have found the index damaged. All slots are in memory then.
        if self.index.is_none() {
            runs.clear();
        }
        for key in self.journal.slots().flat_map(Slot::keys) {
            summary::add(&mut runs, self.journal.payment(key), self.journal.status(key));
        }
        Ok(runs)
    }

    /// Returns a store without a file, whose journal is wholly in memory.
    pub(super) fn in_memory(journal: Journal) -> Self {
        let mut store = Self::default();
        store.journal = journal;
        store
    }

    /// Opens a journal of any release for writing.
    fn open_file(path: &Path) -> Outcome<Self> {
        if !log::has_header(path) {
            upgrade::upgrade_file(path, None)?;
        }
        Self::load(path, true)
    }

    /// Reads a journal of any release, together with the `legacy` records that it lacks.
    fn read_file(path: &Path, legacy: Option<LegacyRecords>, skips_finished: bool) -> Outcome<Self> {
        if legacy.is_none() && log::has_header(path) {
            return Self::load(path, false);
        }
        let mut old = OldJournal::default();
        if path.exists() {
            old = OldJournal::read(&mut JournalFile::open(path, false)?, skips_finished)?;
        }
        Ok(Self::in_memory(old.upgrade(legacy)))
    }

    fn load(path: &Path, is_writable: bool) -> Outcome<Self> {
        let mut store = Self::default();
        store.index_path = path.with_extension("index");
        store.index = JournalIndex::open(&store.index_path).ok();
        // Read before the journal, because another command may extend both meanwhile.
        let expected_length = length::read(path);
        let log = store.log.insert(JournalFile::open(path, is_writable)?);
        if let Some(JournalIndex { checkpoint, .. }) = &store.index {
            checkpoint.require_same_journal(log)?;
            log.position = checkpoint.position;
            if let Some(account) = &checkpoint.account {
                store.journal.load(JournalRecord::Account(Cow::Borrowed(account)));
            }
            for offset in checkpoint.open.clone() {
                store.load_offset(offset)?;
            }
        }
        store.read_new_lines()?;
        expected_length.check(store.log.as_ref().expect("the journal is open"), path)?;
        store.is_writable = is_writable;
        Ok(store)
    }

    fn read_new_lines(&mut self) -> Outcome<()> {
        let Some(log) = &mut self.log else { return Ok(()) };
        log.read_new(|offset, record| match record {
            JournalRecord::Slot(slot) => {
                if self.offsets.get(&slot.nonce).is_none_or(|known| *known < offset) {
                    self.offsets.insert(slot.nonce, offset);
                    self.journal.load(JournalRecord::Slot(slot));
                }
            }
            record => {
                self.unsigned_offsets.track(&record, offset);
                self.journal.load(record);
            }
        })
    }

    fn load_offset(&mut self, offset: u64) -> Outcome<()> {
        let record = self.log.as_ref().expect("an index has a journal").record_at(offset)?;
        // A record that is in memory is at least as new.
        match &record {
            JournalRecord::Slot(slot) if self.journal.slot(slot.nonce).is_none() => {
                self.offsets.insert(slot.nonce, offset);
            }
            JournalRecord::Unsigned(serial, payment)
                if !self.journal.is_loaded(PaymentRef::Unsigned(*serial)) =>
            {
                if payment.obligation != Obligation::GivenUp {
                    self.unsigned_offsets.owed.insert(*serial, offset);
                }
            }
            _ => return Ok(()),
        }
        self.journal.load(record);
        Ok(())
    }

    fn slot_at(&self, offset: u64) -> Outcome<Slot> {
        self.log.as_ref().expect("an index has a journal").slot_at(offset)
    }

    fn value_before(&mut self, key: Key, bound: u64) -> Outcome<Option<u64>> {
        Ok(self.entry_before((key, bound))?.filter(|(found, _)| *found == key).map(|(_, value)| value))
    }

    fn entry_before(&mut self, bound: IndexEntry) -> Outcome<Option<IndexEntry>> {
        match self.index.as_mut().map(|index| index.entry_before(bound)) {
            Some(Ok(entry)) => Ok(entry),
            Some(Err(_)) => self.discard_index().map(|()| None),
            None => Ok(None),
        }
    }

    /// Stops using a damaged index, and loads the whole payment journal into memory instead.
    fn discard_index(&mut self) -> Outcome<()> {
        self.index = None;
        if let Some(log) = &mut self.log {
            log.position = 0;
        }
        self.read_new_lines()
    }

    fn write_index(&mut self) -> Outcome<()> {
        let _lock = self.log.as_ref().map(JournalFile::lock).transpose()?;
        self.read_new_lines()?;
        self.journal.hidden.clear();
        let runs = self.summaries_of_slots()?;
        let Some(log) = &self.log else { return Ok(()) };
        log.sync()?;
        let mut entries = self.unsigned_offsets.cancelled.clone();
        for slot in self.journal.slots() {
            index::add_entries(&mut entries, slot, self.offsets[&slot.nonce]);
        }
        let checkpoint = IndexCheckpoint {
            position: log.position,
            fingerprint: log.fingerprint(log.position),
            open: self
                .journal
                .open_slots()
                .map(|slot| self.offsets[&slot.nonce])
                .chain(self.unsigned_offsets.owed.values().copied())
                .collect(),
            account: Some(self.journal.account.clone()),
            entry_count: 0,
        };
        let written = JournalIndex::write(&self.index_path, self.index.as_ref(), entries, &runs, checkpoint);
        if written.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::InvalidData) {
            // The old index is damaged, so the next command builds a new one.
            let _ = std::fs::remove_file(&self.index_path);
        }
        written.map_err(|error| Failure::file(&self.index_path, &error))
    }
}

#[cfg(test)]
impl Store {
    /// Writes `journal` and its index to a new file, and opens that read-only. Only the open payments are loaded.
    pub(super) fn create_indexed(path: &Path, journal: &Journal) -> Outcome<Self> {
        log::replace(path, journal)?;
        Self::load(path, false)?.write_index()?;
        Self::load(path, false)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        let indexed = self.index.as_ref().map_or(0, |index| index.checkpoint.position);
        let is_due =
            self.log.as_ref().is_some_and(|log| log.position.saturating_sub(indexed) > UNINDEXED_BYTES);
        let is_intact = !self.index_path.as_os_str().is_empty() && !std::thread::panicking();
        if self.is_writable && is_due && is_intact {
            // An outdated index only makes the next command read more lines.
            let _ = self.write_index();
        }
    }
}

/// Returns the path of an account's payment journal, and the paths of its legacy payment records.
fn journal_paths(wallet: &Path, network: &Network, sender: Address) -> (PathBuf, LegacyMigration) {
    journal_paths_on(wallet, &network.short_genesis_hash(), sender)
}

fn journal_paths_on(wallet: &Path, network: &str, sender: Address) -> (PathBuf, LegacyMigration) {
    let [payments, outbox, lists] =
        directories(wallet, network).map(|directory| directory.join(format_address(&sender)));
    (payments.with_extension("journal"), LegacyMigration { outbox, list: lists.with_extension("jsonl") })
}

fn directories(wallet: &Path, network: &str) -> [PathBuf; 3] {
    ["payments", "outbox", "lists"].map(|name| wallet.join(name).join(network))
}

impl UnsignedOffsets {
    fn track(&mut self, record: &JournalRecord<'_>, offset: u64) {
        match record {
            JournalRecord::Unsigned(serial, payment) if payment.obligation == Obligation::GivenUp => {
                self.owed.remove(serial);
                self.cancelled.extend(index::cancelled_entries(payment, offset));
            }
            JournalRecord::Unsigned(serial, _) => {
                self.owed.insert(*serial, offset);
            }
            JournalRecord::UnsignedClosed(serials) => {
                for serial in serials {
                    self.owed.remove(serial);
                }
            }
            _ => {}
        }
    }
}
