//! Replaces a damaged journal with one that holds its intact records.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, sync_folder, write_private};
use synod_types::Address;

use super::log::{JournalFile, push_line};
use super::{Store, journal_paths, journal_paths_on, length, track_repeats, upgrade};
use crate::home::create_private_directory;
use crate::home::locks::NonceLock;
use crate::home::network::Network;
use crate::payments::journal::{Journal, JournalRecord};
use crate::payments::record::{Obligation, PaymentRef, Slot};

impl Store {
    /// Rebuilds the account's journal if it is damaged, and returns the path at which the original is kept.
    /// The new journal is marked as incomplete, so the process may be killed at any point.
    pub(crate) fn rebuild(
        wallet: &Path,
        network: &Network,
        sender: Address,
        _lock: &NonceLock,
    ) -> Outcome<Option<PathBuf>> {
        let (path, _) = journal_paths(wallet, network, sender);
        match Self::load(&path, false).and_then(|mut store| store.discard_index()) {
            Ok(()) => return Ok(None),
            Err(failure) if failure.code() != codes::JOURNAL_DAMAGED && path.exists() => return Err(failure),
            Err(_) => {}
        }
        let mut store = Self::of_intact_records(&path)?;
        let original = path
            .exists()
            .then(|| keep_copy(&path))
            .transpose()
            .map_err(|error| Failure::file(&path, &error))?;
        let Self { journal, repeating, .. } = &mut store;
        // The payments of a linked network may be among the lost records.
        journal.account.earlier_networks.retain(|_, is_linked| !*is_linked);

        let mut bytes = Vec::new();
        for record in journal
            .all_records()
            .iter()
            .chain([&JournalRecord::RepeatBegun(Vec::from_iter(repeating.iter().copied()))])
        {
            push_line(&mut bytes, record);
        }
        create_private_directory(path.parent().expect("the journal is in a directory"))?;
        write_private(&path, &bytes, Existing::Replace).map_err(|error| Failure::file(&path, &error))?;
        let index = path.with_extension("index");
        if index.exists() {
            fs::remove_file(&index).map_err(|error| Failure::file(&index, &error))?;
        }
        length::replace(&path, bytes.len() as u64)?;
        Ok(original)
    }

    /// Loads an account's whole journal of another network, or its intact records if it is damaged.
    pub(crate) fn read_whole_of_other_network(
        wallet: &Path,
        network: &str,
        sender: Address,
    ) -> Outcome<Self> {
        let whole = Self::read_other_network(wallet, network, sender)
            .and_then(|mut store| store.load_from(0).map(|()| store));
        match whole {
            Err(failure) if failure.code() == codes::JOURNAL_DAMAGED => {
                Self::of_intact_records(&journal_paths_on(wallet, network, sender).0)
            }
            whole => whole,
        }
    }

    /// Reads what is left of a damaged or missing journal into memory.
    fn of_intact_records(path: &Path) -> Outcome<Self> {
        let mut store = Self::default();
        let Self { journal, repeating, .. } = &mut store;
        if path.exists() {
            JournalFile::open(path, false)?.read_intact(|record| {
                track_repeats(repeating, &record);
                journal.load(record);
            })?;
        }
        if journal.has_old_format() {
            upgrade::mark_open_payments_owed(journal);
        }
        close_superseded_payments(journal);
        journal.account.is_incomplete = true;
        journal.account.accepted_missing = 0;
        journal.account.recorded_below = 0;
        // Among the lost records are names below the dismissed nonce, which the user still counts on.
        journal.account.dismissed_below = Some(0);
        journal.account.explained_below = 0;
        Ok(store)
    }
}

fn keep_copy(path: &Path) -> io::Result<PathBuf> {
    let mut names = (1..u32::MAX).map(|number| path.with_extension(format!("damaged-{number}")));
    let copy = names.find(|name| !name.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    fs::copy(path, &copy)?;
    File::open(&copy)?.sync_all()?;
    sync_folder(path.parent().expect("the journal is in a directory"))?;
    Ok(copy)
}

/// Closes each unpaid record that has a later, equal record of the same name. The line that closed it may be
/// lost, and the user would then be invited to pay it again.
fn close_superseded_payments(journal: &mut Journal) {
    let identity = |payment: PaymentRef| {
        let record = journal.record(payment);
        let name = record.origin.as_ref().map(|origin| (origin.run.to_lowercase(), origin.row));
        (name, record.call.digest())
    };
    let signed = journal
        .slots()
        .flat_map(Slot::keys)
        .filter(|key| journal.payment(*key).origin.is_some() || journal.payment(*key).is_plain_retry)
        .map(PaymentRef::Signed);
    let newest: BTreeMap<_, _> = signed.map(|payment| (identity(payment), payment)).collect();
    let is_continued = |payment: &PaymentRef| {
        let has_successor = newest
            .get(&identity(*payment))
            .is_some_and(|newest| newest > payment || matches!(payment, PaymentRef::Unsigned(_)));
        has_successor && !journal.status_of(*payment).is_paid()
    };
    let continued: Vec<_> = journal.needing_attention().filter(is_continued).collect();
    for payment in continued {
        journal.edit_record(payment, |record| record.obligation = Obligation::Untracked);
    }
}
