//! Replaces a damaged journal with one that holds its intact records.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::Outcome;
use synod_types::Address;

use super::log::{self, JournalFile};
use super::upgrade::OldJournal;
use super::{Store, journal_paths, journal_paths_on};
use crate::home::create_private_directory;
use crate::home::locks::NonceLock;
use crate::home::network::Network;
use crate::payments::journal::{Journal, JournalRecord};
use crate::payments::record::{PaymentRef, Slot};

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
        match Self::read_file(&path, None, false).and_then(Self::check_every_line) {
            Ok(()) if path.exists() => return Ok(None),
            Err(failure) if failure.code() != codes::JOURNAL_DAMAGED => return Err(failure),
            _ => {}
        }
        let mut journal = intact_records(&path)?;
        let original = path.exists().then(|| log::keep_copy(&path, "damaged")).transpose()?;
        // The payments of a linked network may be among the lost records.
        journal.account.earlier_networks.retain(|_, is_linked| !*is_linked);
        create_private_directory(path.parent().expect("the journal is in a directory"))?;
        log::replace(&path, &journal)?;
        Ok(original)
    }

    /// Reads the file from its beginning, including the lines that the index lets other commands skip.
    fn check_every_line(mut self) -> Outcome<()> {
        let Some(log) = &mut self.log else { return Ok(()) };
        log.position = 0;
        log.read_new(|_, _: JournalRecord<'_>| ())
    }

    /// Loads an account's whole journal of another network, or its intact records if it is damaged.
    pub(crate) fn read_whole_of_other_network(
        wallet: &Path,
        network: &str,
        sender: Address,
    ) -> Outcome<Self> {
        let whole = Self::read_other_network(wallet, network, sender)
            .and_then(|mut store| store.discard_index().map(|()| store));
        match whole {
            Err(failure) if failure.code() == codes::JOURNAL_DAMAGED => {
                intact_records(&journal_paths_on(wallet, network, sender).0).map(Self::in_memory)
            }
            whole => whole,
        }
    }
}

/// Reads what is left of a damaged or missing journal. The damage may hide which release has written it.
fn intact_records(path: &Path) -> Outcome<Journal> {
    let mut old = OldJournal::default();
    if path.exists() {
        JournalFile::open(path, false)?.read_intact(|record| old.load(record))?;
    }
    let mut journal = old.upgrade(None);
    supersede_continued_records(&mut journal);
    journal.account.is_incomplete = true;
    journal.account.accepted_missing = 0;
    journal.account.recorded_below = 0;
    // Among the lost records are names below the dismissed nonce, which the user still counts on.
    journal.account.dismissed_below = 0;
    Ok(journal)
}

/// Supersedes each unpaid record that has a later, equal record of the same payment. The line that superseded it may be
/// lost, and the user would then be invited to pay it again.
fn supersede_continued_records(journal: &mut Journal) {
    let identity = |payment: PaymentRef| {
        let record = journal.record(payment);
        // The rows of an earlier release got their positions only now, so that one row may have two.
        let row =
            record.origin.as_ref().and_then(|origin| origin.row).filter(|_| record.place().covers_only_notes);
        let mut name = record.name();
        if row.is_some() {
            name.iter_mut().for_each(|name| name.row = None);
        }
        (name, row, record.call.digest())
    };
    let may_be_successor = |payment: &PaymentRef| {
        let record = journal.record(*payment);
        !record.is_superseded && (record.origin.is_some() || record.first_record.is_some())
    };
    let signed = journal.slots().flat_map(Slot::keys).map(PaymentRef::Signed).filter(may_be_successor);
    let newest: BTreeMap<_, _> = signed.map(|payment| (identity(payment), payment)).collect();
    let is_continued = |payment: &PaymentRef| {
        let has_successor =
            newest.get(&identity(*payment)).is_some_and(|newest| newest > payment || payment.key().is_none());
        has_successor && !journal.status_of(*payment).is_paid()
    };
    for payment in Vec::from_iter(journal.needing_attention().filter(is_continued)) {
        journal.supersede(payment);
    }
}
