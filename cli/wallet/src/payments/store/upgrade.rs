//! Upgrades a journal of the releases 0.5.0 to 0.9.0, which inferred from equal payments what names now guarantee.
//!
//! A reading command upgrades the records only in memory. A writing command replaces the file in these steps, and the
//! process may be killed after any of them:
//!
//! 1. Keep a copy of the file, as `ADDRESS.original-1`.
//! 2. Append the current header, at which a running command of an earlier release stops.
//! 3. Replace the file with the upgraded records. Upgrading these once more would change nothing.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;

use serde::Deserialize;
use serde::de::IgnoredAny;
use synod_client::failure::Outcome;
use synod_types::hash::sha256;
use synod_types::{TransactionId, UnixMillis};

use super::index::JournalIndex;
use super::legacy::{self, LegacyRecords};
use super::length;
use super::log::{self, JournalFile, Line};
use crate::payments::equality::EqualPayments;
use crate::payments::fees::Fees;
use crate::payments::journal::{AccountState, Journal, JournalRecord};
use crate::payments::name::{arrange_group, is_same_name};
use crate::payments::record::{
    Attempt, Ending, Inclusion, Obligation, Payment, PaymentKey, PaymentRef, Place, Reporting, Slot, Status,
};

/// The serial number under which earlier releases stored every row that was cancelled without a nonce.
const CANCELLED_SERIAL: u64 = u64::MAX;

/// A record of any release since 0.5.0. The names are those at which still earlier releases had to stop.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "nearly all records are slots or payments")]
pub(super) enum OldRecord {
    Slot(OldSlot),
    Unsigned(u64, OldPayment),
    UnsignedClosed(Vec<u64>),
    #[serde(alias = "this account needs synod 0.6 or later")]
    Account(OldAccount),
    #[serde(alias = "group, which needs synod 0.6 or later")]
    Group(usize),
    #[serde(alias = "repeat_finished")]
    RepeatBegun(IgnoredAny),
    #[serde(rename = "this account needs synod 0.7 or later")]
    EarlyRetries,
    #[serde(rename = "this account needs synod 0.10 or later")]
    Header,
}

#[derive(Deserialize)]
pub(super) struct OldSlot {
    nonce: u64,
    payments: Vec<OldPayment>,
    attempts: Vec<Attempt>,
    inclusion: Option<Inclusion>,
    #[serde(default)]
    is_carried_over: bool,
}

#[derive(Deserialize)]
pub(super) struct OldPayment {
    #[serde(flatten)]
    links: Links,
    #[serde(flatten)]
    payment: Payment,
}

/// The fields with which earlier releases linked a payment with others.
#[derive(Default, PartialEq, Deserialize)]
#[serde(default)]
struct Links {
    first_created_at: Option<UnixMillis>,
    /// True if the payment has joined the nonce of an equal one, at first with a placeholder instead of a transaction.
    shares_nonce: bool,
    /// The equal transaction that, according to the user, has made the payment.
    assigned: Option<TransactionId>,
    /// The nonces of the equal transactions that, according to the user, have not made the payment.
    ruled_out: Option<RangeInclusive<u64>>,
    is_plain_retry: bool,
    early_retry: Option<EarlyRetry>,
}

/// The first record of a payment that was retried before its block was settled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct EarlyRetry {
    first_nonce: u64,
    first_index: usize,
}

#[derive(Deserialize)]
pub(super) struct OldAccount {
    /// The nonce below which every transaction is either recorded or dismissed, according to release 0.8.0.
    #[serde(default)]
    explained_below: u64,
    dismissed_below: Option<u64>,
    #[serde(flatten)]
    account: AccountState,
}

/// The records of an earlier release, while they are being read.
#[derive(Default)]
pub(super) struct OldJournal {
    journal: Journal,
    links: BTreeMap<PaymentRef, Links>,
    /// The rows that were cancelled without a nonce, by their time, run and number.
    cancelled_rows: BTreeMap<(UnixMillis, String, Option<usize>), OldPayment>,
    /// False for a journal of release 0.5.0, in which a payment ended with its nonce.
    has_obligations: bool,
    has_header: bool,
}

impl Line for OldRecord {
    fn group_size(&self) -> Option<usize> {
        if let Self::Group(size) = self { Some(*size) } else { None }
    }

    fn is_consistent(&self) -> bool {
        let Self::Slot(slot) = self else { return true };
        Slot::are_consistent(slot.payments.len(), &slot.attempts)
    }
}

/// Upgrades the journal at `path`, or creates it, and adds the `legacy` records of releases up to 0.4.0.
pub(super) fn upgrade_file(path: &Path, legacy: Option<LegacyRecords>) -> Outcome<()> {
    let _lock = JournalFile::open(path, true)?.lock()?;
    // Another command may have replaced the file while this one waited for the lock.
    if legacy.is_none() && log::has_header(path) {
        return Ok(());
    }
    let mut log = JournalFile::open(path, true)?;
    let old = OldJournal::read(&mut log, false)?;
    if log.position > 0 && !old.has_header {
        log::keep_copy(path, "original")?;
        log.append(&[JournalRecord::Header])?;
        log.sync()?;
    }
    log::replace(path, &old.upgrade(legacy))
}

impl OldJournal {
    /// Reads a journal. With `skips_finished`, the finished payments that its index covers are left out.
    pub(super) fn read(log: &mut JournalFile, skips_finished: bool) -> Outcome<Self> {
        let mut old = Self::default();
        let expected_length = length::read(log.path());
        if let Ok(JournalIndex { checkpoint, .. }) = JournalIndex::open(&log.path().with_extension("index")) {
            checkpoint.require_same_journal(log)?;
            if skips_finished {
                old.has_obligations = checkpoint.account.is_some();
                log.position = checkpoint.position;
                for offset in checkpoint.open {
                    old.load(log.record_at(offset)?);
                }
            }
        }
        log.read_new(|_, record| old.load(record))?;
        expected_length.check(log, log.path())?;
        Ok(old)
    }

    pub(super) fn load(&mut self, record: OldRecord) {
        match record {
            OldRecord::Slot(OldSlot { nonce, payments, attempts, inclusion, is_carried_over }) => {
                let mut slot = Slot { nonce, payments: Vec::new(), attempts, inclusion, is_carried_over };
                for OldPayment { links, payment } in payments {
                    let key = slot.add_payment(payment);
                    self.set_links(PaymentRef::Signed(key), links);
                }
                self.journal.load(JournalRecord::Slot(Cow::Owned(slot)));
            }
            OldRecord::Unsigned(CANCELLED_SERIAL, row) => {
                let origin = row.payment.origin.clone().unwrap_or_default();
                self.cancelled_rows.insert((row.payment.created_at, origin.run, origin.row), row);
            }
            OldRecord::Unsigned(serial, OldPayment { links, payment }) => {
                self.set_links(PaymentRef::Unsigned(serial), links);
                self.journal.load(JournalRecord::Unsigned(serial, Cow::Owned(payment)));
            }
            OldRecord::UnsignedClosed(serials) => self.journal.load(JournalRecord::UnsignedClosed(serials)),
            OldRecord::Account(OldAccount { explained_below, dismissed_below, mut account }) => {
                // Release 0.8.0 only recorded that it had stopped comparing.
                let dismissed_by_0_8 = if account.compares_salvaged { 0 } else { explained_below };
                account.dismissed_below = dismissed_below.unwrap_or(dismissed_by_0_8);
                // Damage may have erased records below the older mark.
                if !account.is_incomplete {
                    account.recorded_below = account.recorded_below.max(explained_below);
                }
                self.journal.account = account;
                self.has_obligations = true;
            }
            OldRecord::Header => self.has_header = true,
            OldRecord::Group(_) | OldRecord::RepeatBegun(_) | OldRecord::EarlyRetries => {}
        }
    }

    /// Converts the records that were read, together with the `legacy` records of releases up to 0.4.0.
    pub(super) fn upgrade(self, legacy: Option<LegacyRecords>) -> Journal {
        let Self { mut journal, mut links, cancelled_rows, has_obligations, .. } = self;
        let lacks_obligations = !has_obligations || legacy.is_some();
        for (nonce, old) in legacy.into_iter().flat_map(|legacy| legacy.slots) {
            journal.edit(nonce, |slot| legacy::merge(slot, old));
        }
        links.retain(|payment, _| journal.is_loaded(*payment));
        for row in cancelled_rows.into_values().filter(|row| !row.payment.is_superseded) {
            links.insert(journal.add_unsigned(row.payment), row.links);
        }

        convert_library_references(&mut journal);
        if lacks_obligations {
            mark_open_payments_owed(&mut journal);
        }
        date_names(&mut journal, &links);
        convert_decisions(&mut journal, &links);
        for (payment, links) in &links {
            if let PaymentRef::Signed(key) = payment {
                convert_links(&mut journal, *key, links);
            }
        }
        keep_one_record_of_each_reference(&mut journal);
        mark_unnamed_runs(&mut journal);
        name_rows(&mut journal, &links);
        journal.take_changes();
        journal
    }

    fn set_links(&mut self, payment: PaymentRef, links: Links) {
        if links == Links::default() {
            self.links.remove(&payment);
        } else {
            self.links.insert(payment, links);
        }
    }
}

/// The library stored its reference as the digest of a list, too.
fn convert_library_references(journal: &mut Journal) {
    let is_from_library = |payment: &PaymentRef| {
        let origin = journal.record(*payment).origin.as_ref();
        origin.is_some_and(|origin| origin.row == Some(1) && is_same_name(&origin.list, &origin.run))
    };
    for payment in Vec::from_iter(journal.all().filter(is_from_library)) {
        journal
            .edit_record(payment, |record| record.origin.iter_mut().for_each(|origin| origin.list.clear()));
    }
}

/// Marks the payments of releases up to 0.5.0 that can still succeed as owed. What they have closed stays closed.
fn mark_open_payments_owed(journal: &mut Journal) {
    let keys: Vec<_> = journal.open_slots().flat_map(Slot::keys).collect();
    for key in keys {
        let payment = journal.payment(key);
        let row = if payment.is_row() { payment.origin.clone() } else { None };
        // Unlike a cancellation, a gap filler has no time.
        let later = &journal.slot_of(key).payments[key.index + 1..];
        let is_cancelled = later.iter().any(|later| later.call.is_empty() && later.created_at.0 > 0);
        match journal.status(key) {
            _ if payment.obligation != Obligation::Untracked || payment.is_superseded => {}
            Status::Pending if is_cancelled => {
                journal.edit_payment(key, |payment| payment.obligation = Obligation::GivenUp);
            }
            Status::Pending => {
                journal.edit_payment(key, Payment::mark_owed);
                journal.begin_row(row.as_ref(), key.nonce);
            }
            // When 0.5.0 imported a row of 0.4.0, it could reopen the row for the next equal plain request.
            Status::Paid(receipt)
                if row.is_some() && receipt.gas_used.is_none() && payment.reporting == Reporting::Awaited =>
            {
                journal.edit_payment(key, |payment| payment.reporting = Reporting::OutcomeDue);
            }
            Status::Paid(_) => journal.edit_payment(key, Payment::mark_owed),
            Status::Ambiguous(_) if !payment.is_reported_one_off_payment() => {
                journal.edit_payment(key, Payment::mark_owed);
            }
            _ => {}
        }
    }
}

/// Derives from the times of the blocks at which nonce each unpaid name was recorded.
fn date_names(journal: &mut Journal, links: &BTreeMap<PaymentRef, Links>) {
    let mut executed = Vec::new();
    let mut latest = UnixMillis::default();
    for slot in journal.slots() {
        let Some(inclusion) = slot.inclusion else { continue };
        let recorded = slot.payments.iter().map(|payment| payment.created_at);
        latest = recorded.chain(inclusion.block_time).fold(latest, UnixMillis::max);
        executed.push((latest, slot.nonce));
    }

    let is_undated = |payment: &PaymentRef| {
        let record = journal.record(*payment);
        record.origin.is_some()
            && record.recorded_at_nonce.is_none()
            && !journal.status_of(*payment).is_made()
    };
    for payment in Vec::from_iter(journal.all().filter(is_undated)) {
        let first_time = links.get(&payment).and_then(|links| links.first_created_at);
        let time = first_time.unwrap_or(journal.record(payment).created_at);
        let earlier = &executed[..executed.partition_point(|(latest, _)| *latest < time)];
        let next = earlier.last().map_or(0, |(_, nonce)| nonce.saturating_add(1));
        let nonce = payment.key().map_or(next, |key| next.min(key.nonce));
        journal.edit_record(payment, |record| record.recorded_at_nonce = Some(nonce));
    }
}

/// Moves each decision that equal transactions have not made a payment to those transactions.
fn convert_decisions(journal: &mut Journal, links: &BTreeMap<PaymentRef, Links>) {
    let successes = EqualPayments::successes(journal);
    let mut dismissed = Vec::new();
    for (payment, links) in links {
        let Some(nonces) = &links.ruled_out else { continue };
        let equal = successes.equal_to(journal.record(*payment)).filter_map(PaymentRef::key);
        let ruled_out = equal.filter(|key| nonces.contains(&key.nonce) && journal.payment(*key).is_salvaged);
        dismissed.extend(ruled_out.map(|other| (other, *payment)));
    }
    for (other, payment) in dismissed {
        journal.dismiss(other, payment);
    }
}

/// Converts an early retry into a payment with several records, and separates a payment from the nonce that it shares.
fn convert_links(journal: &mut Journal, key: PaymentKey, links: &Links) {
    let placeholder = placeholder_id(journal, key);
    journal.edit(key.nonce, |slot| {
        let is_final = slot.is_carried_over || slot.inclusion.is_some_and(|inclusion| inclusion.settled);
        let fees = slot.latest_attempt(key.index).fees;
        let payment = &mut slot.payments[key.index];
        if payment.origin.is_none() {
            let first = links
                .early_retry
                .map(|retry| PaymentKey { nonce: retry.first_nonce, index: retry.first_index });
            payment.first_record = first.or(links.is_plain_retry.then_some(key));
        }
        if links.early_retry.is_some() && payment.is_superseded && !is_final {
            payment.ending = None;
        }
        if links.shares_nonce {
            for twin in slot.payments.iter_mut().filter(|twin| twin.is_wanted()) {
                twin.recorded_at_nonce.get_or_insert(key.nonce);
            }
        }
        if let Some(id) = links.assigned {
            slot.attempts.retain(|attempt| attempt.id != placeholder);
            let fees = Fees { valid_until: None, ..fees };
            slot.attempts.insert(0, Attempt { payment: key.index, id, fees, raw: None, is_rejected: false });
        }
    });

    if journal.slot_of(key).attempts_of(key.index).all(|attempt| attempt.id == placeholder) {
        let record = journal.payment(key);
        if record.is_wanted() || record.is_cancelled() && record.origin.is_some() {
            journal.add_unsigned(journal.continuation_of(PaymentRef::Signed(key)));
        }
        journal.set_ending(key, Ending::Withdrawn);
        journal.supersede(PaymentRef::Signed(key));
    }
}

/// Returns the id that stood for a payment that had joined a nonce without a transaction.
fn placeholder_id(journal: &Journal, key: PaymentKey) -> TransactionId {
    let payment = journal.payment(key);
    let place = [key.nonce, key.index as u64, payment.created_at.0].map(u64::to_be_bytes);
    TransactionId(sha256(&[b"placeholder", place.as_flattened(), payment.call.digest().as_slice()]))
}

/// Supersedes the unpaid records of each reference, except the most advanced one.
fn keep_one_record_of_each_reference(journal: &mut Journal) {
    let mut references: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for payment in journal.all() {
        let record = journal.record(payment);
        if let Some(name) = record.name().filter(|name| name.row.is_none() && !record.is_superseded) {
            let is_made = journal.status_of(payment).is_made();
            references.entry(name).or_default().push((
                is_made,
                record.is_wanted(),
                record.created_at,
                payment,
            ));
        }
    }
    for mut records in references.into_values() {
        records.sort_unstable();
        records.pop();
        for (.., payment) in records.into_iter().filter(|(is_made, ..)| !is_made) {
            journal.supersede(payment);
        }
    }
}

/// Counts the rows of lists without `--run` as transactions without a name. A script that relied on skipping them now
/// passes a new run name, which would otherwise pay them again.
fn mark_unnamed_runs(journal: &mut Journal) {
    let origins = journal.all().flat_map(|payment| &journal.record(payment).origin);
    let unnamed = origins.filter(|origin| origin.place.is_none() && origin.is_in_unnamed_run());
    let unnamed: BTreeSet<_> = unnamed.map(|origin| origin.run.clone()).collect();
    let is_unnamed = |key: &PaymentKey| {
        journal.payment(*key).origin.as_ref().is_some_and(|origin| unnamed.contains(&origin.run))
    };
    for key in Vec::from_iter(journal.slots().flat_map(Slot::keys).filter(is_unnamed)) {
        journal.edit_payment(key, |row| row.is_salvaged = true);
    }
}

/// Gives each row its position, and the content of its group.
fn name_rows(journal: &mut Journal, links: &BTreeMap<PaymentRef, Links>) {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for payment in journal.all() {
        let record = journal.record(payment);
        let has_place = record.origin.as_ref().is_some_and(|origin| origin.place.is_some());
        if record.is_row() && !record.is_superseded && !has_place {
            groups.entry(record.name()).or_default().push(payment);
        }
    }

    for rows in groups.into_values() {
        // Earlier releases asked the user to delete a cancelled row from the file.
        let is_cancelled =
            |row: &PaymentRef| journal.record(*row).is_cancelled() && !journal.status_of(*row).is_made();
        let (mut left_out, mut members): (Vec<_>, Vec<_>) = rows.into_iter().partition(is_cancelled);
        if members.is_empty() {
            std::mem::swap(&mut members, &mut left_out);
        }
        let records = members.iter().map(|row| journal.record(*row));
        let (content, positions) = arrange_group(
            records.map(|record| (record.call.amount_sent().amount, vec![record.note.as_str()])).collect(),
        );
        for (position, row) in (members.len() as u32..).zip(left_out) {
            set_place(journal, row, Place { position, ..Place::default() });
        }
        for (position, row) in positions.into_iter().zip(members) {
            set_place(journal, row, Place { position, content, covers_only_notes: true });
        }
    }

    let retried = || links.iter().filter_map(|(payment, links)| Some((*payment, links.early_retry?)));
    let current =
        retried().filter(|(row, _)| journal.record(*row).is_row() && !journal.record(*row).is_superseded);
    let places: BTreeMap<_, _> = current.map(|(row, first)| (first, journal.record(row).place())).collect();
    for (row, first) in retried() {
        if let Some(place) = places.get(&first) {
            set_place(journal, row, *place);
        }
    }
}

fn set_place(journal: &mut Journal, row: PaymentRef, place: Place) {
    journal.edit_record(row, |record| record.origin.iter_mut().for_each(|origin| origin.place = Some(place)));
}
