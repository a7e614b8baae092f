//! The in-memory part of one account's payment journal.
//!
//! The journal has one record, called a slot, for each nonce. Slots with unfinished payments are always in
//! memory, and finished ones are loaded on demand.
//!
//! This module does no I/O. The journal tracks its changes, and returns them as the records to persist.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use synod_types::{TransactionId, UnixMillis};

use super::record::{Attempt, Ending, Payment, PaymentKey, PaymentRef, Slot, Status};
use super::tag::TagKey;
use crate::tokens::asset::Transfer;

/// The serial number under which a row is stored that was cancelled before it got a nonce. The same write closes that
/// number, so release 0.7.0 does not take the row for an owed one.
pub(super) const CANCELLED_SERIAL: u64 = u64::MAX;

/// The in-memory record of one account's payments, with one `Slot` for each nonce.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Journal {
    slots: BTreeMap<u64, Slot>,
    /// The nonces whose records are still [open](Slot::is_open): a payment is unresolved, or its block is not
    /// yet irreversible.
    open: BTreeSet<u64>,
    /// The nonces whose records have changed since they were last written to disk.
    changed: BTreeSet<u64>,
    /// The nonces that are used on the chain, but whose transactions none of the queried nodes returns. This
    /// set is not persisted, because a later command may reach a node that has those transactions.
    pub(super) hidden: BTreeSet<u64>,
    /// The owed payments without a nonce, by serial number.
    unsigned: BTreeMap<u64, Payment>,
    changed_unsigned: BTreeSet<u64>,
    /// The rows that were cancelled before they got a nonce. Like finished slots, they are loaded on demand.
    cancelled_rows: BTreeMap<RowIdentity, Payment>,
    /// The cancelled rows that have not been written to disk yet.
    changed_cancelled_rows: BTreeSet<RowIdentity>,
    pub(super) account: AccountState,
    /// The account's state on disk, or `None` in a journal of release 0.5.0.
    stored_account: Option<AccountState>,
    /// True if [`JournalRecord::EarlyRetries`] is on disk.
    has_early_retry_marker: bool,
}

/// Tells a row's record from all others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct RowIdentity {
    created_at: UnixMillis,
    run_and_row: Option<(String, Option<usize>)>,
}

impl RowIdentity {
    fn of(row: &Payment) -> Self {
        let run_and_row = row.origin.as_ref().map(|origin| (origin.run.clone(), origin.row));
        Self { created_at: row.created_at, run_and_row }
    }
}

/// The state of the account as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct AccountState {
    /// The runs whose last command has not shown its results, each with the lowest nonce that it worked on.
    pub(super) stopped_runs: BTreeMap<String, u64>,
    /// The earlier networks about which the user has decided, and whether each was linked with this one.
    pub(super) earlier_networks: BTreeMap<String, bool>,
    /// True if even plain requests are compared with salvaged payments, because the user has asked for a salvage.
    pub(super) compares_salvaged: bool,
    /// True if the journal may lack payments that could not be salvaged.
    pub(super) is_incomplete: bool,
    /// The number of used nonces that the damaged journal of a linked network does not explain. Only release 0.8.0
    /// and earlier ones read this field, but they require it.
    pub(super) missing_linked: u64,
    /// The number of missing transactions whose risk the user has accepted with release 0.8.0 or an earlier one.
    pub(super) accepted_missing: u64,
    /// The nonce below which every transaction is either recorded or dismissed, according to `salvage --finish` or to
    /// release 0.8.0.
    #[serde(default)]
    pub(super) explained_below: u64,
    /// The nonce below which no transaction needs to be fetched. See [`Self::first_unchecked_nonce`].
    #[serde(default)]
    pub(super) recorded_below: u64,
    /// See [`Self::dismissed_below`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) dismissed_below: Option<u64>,
    /// A copy of the key that derives tags, so that a command can find a reference without the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) tag_key: Option<TagKey>,
    /// The files with an unfinished `--again`, each with the time from which payments count for that repeat.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) repeating_files: BTreeMap<String, UnixMillis>,
    /// A digest of the transfers of each of the `repeating_files`, which identifies it after a rename or in a pipe.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) repeating_contents: BTreeMap<String, String>,
}

/// One record of the payment journal, stored as one line of its file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "nearly all records are slots or payments")]
pub(super) enum JournalRecord<'a> {
    /// The complete new state of one nonce's payments, which replaces earlier lines for that nonce.
    Slot(Cow<'a, Slot>),
    /// An owed payment without a nonce and its serial number, or a cancelled row and [`CANCELLED_SERIAL`].
    Unsigned(u64, Cow<'a, Payment>),
    /// These unsigned payments have got a nonce, or were given up.
    UnsignedClosed(Vec<u64>),
    /// Release 0.5.0 stops at this record, and prints its name.
    #[serde(rename = "this account needs synod 0.6 or later")]
    Account(Cow<'a, AccountState>),
    /// The user has started to pay these transfers from a payment list again, with `--again`.
    RepeatBegun(Vec<Transfer>),
    /// The repeated payment of these transfers (`--again`) is complete, and the user has seen the result.
    RepeatFinished(Vec<Transfer>),
    /// The given number of following records count only if all of them were written.
    #[serde(rename = "group, which needs synod 0.6 or later")]
    Group(usize),
    /// Precedes the account's first early retry. Release 0.6.0 stops at this record, and prints its name. Otherwise,
    /// it would erase the link between a payment and its retry, and could pay both.
    #[serde(rename = "this account needs synod 0.7 or later")]
    EarlyRetries,
}

/// The user's decision about a payment whose outcome the wallet cannot determine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Decision {
    /// The transaction that used the nonce made this payment, for example as a fee bump from another machine.
    Paid,
    /// The transaction that used the nonce was a separate payment, so this one is still owed.
    NotPaid,
}

impl Journal {
    /// Returns the record of the payments that use `nonce`, if it is loaded in memory.
    pub fn slot(&self, nonce: u64) -> Option<&Slot> {
        self.slots.get(&nonce)
    }

    /// Returns the journal's record for the nonce of the payment `key`.
    pub fn slot_of(&self, key: PaymentKey) -> &Slot {
        &self.slots[&key.nonce]
    }

    /// Returns all per-nonce records that are loaded in memory, in nonce order.
    pub fn slots(&self) -> impl DoubleEndedIterator<Item = &Slot> {
        self.slots.values()
    }

    /// Returns the loaded records from `nonce` onwards.
    pub(super) fn slots_from(&self, nonce: u64) -> impl DoubleEndedIterator<Item = &Slot> {
        self.slots.range(nonce..).map(|(_, slot)| slot)
    }

    /// Returns the owed payments without a nonce.
    pub fn unsigned(&self) -> impl DoubleEndedIterator<Item = PaymentRef> {
        self.unsigned.keys().copied().map(PaymentRef::Unsigned)
    }

    /// Returns the loaded rows that were cancelled before they got a nonce.
    pub(super) fn cancelled_unsigned_rows(&self) -> impl Iterator<Item = &Payment> {
        self.cancelled_rows.values()
    }

    /// Returns true if even plain requests are compared with salvaged transactions.
    pub fn compares_salvaged(&self) -> bool {
        self.account.compares_salvaged
    }

    /// Returns the record of a payment with or without a nonce.
    pub fn record(&self, payment: PaymentRef) -> &Payment {
        match payment {
            PaymentRef::Signed(key) => self.payment(key),
            PaymentRef::Unsigned(serial) => &self.unsigned[&serial],
        }
    }

    /// Returns, in nonce order, the records that have an unresolved payment or whose block is not yet
    /// irreversible.
    pub fn open_slots(&self) -> impl DoubleEndedIterator<Item = &Slot> {
        self.open.iter().map(|nonce| &self.slots[nonce])
    }

    /// Returns, in nonce order, the payments whose outcome is undetermined or has not been shown to the user.
    pub fn unresolved(&self) -> impl DoubleEndedIterator<Item = PaymentKey> {
        self.open_slots().flat_map(|slot| slot.keys().filter(|key| slot.is_unresolved(key.index)))
    }

    /// Returns true if the wallet still tracks the payment's nonce, because a payment with that nonce is
    /// unresolved or its block is not yet irreversible.
    pub fn is_open(&self, key: PaymentKey) -> bool {
        self.open.contains(&key.nonce)
    }

    /// Returns the journal's record of the payment `key`.
    pub fn payment(&self, key: PaymentKey) -> &Payment {
        &self.slot_of(key).payments[key.index]
    }

    /// Returns the current status of the payment `key`, such as pending or paid.
    pub fn status(&self, key: PaymentKey) -> Status {
        let slot = self.slot_of(key);
        match slot.status(key.index) {
            Status::Pending if self.hidden.contains(&key.nonce) => Status::Unknown,
            status => status,
        }
    }

    /// Returns true if the last result that the user saw for the payment was a rejection by the nodes.
    pub fn is_rejected(&self, key: PaymentKey) -> bool {
        self.slot_of(key).is_rejected(key.index)
    }

    /// Returns the newest transaction signed for the payment, preferring one that the nodes have not
    /// rejected.
    pub fn latest_attempt(&self, key: PaymentKey) -> &Attempt {
        self.slot_of(key).latest_attempt(key.index)
    }

    /// Returns the transaction id to display for a payment. Fee bumps can give a payment several
    /// transactions; the executed one is chosen, or else the newest.
    pub fn id(&self, key: PaymentKey) -> TransactionId {
        self.status(key).inclusion().map_or_else(|| self.latest_attempt(key).id, |inclusion| inclusion.id)
    }

    /// Returns true if a pending payment is being replaced: a different transaction with its nonce is in a
    /// block, or is the one that the wallet now submits.
    pub fn is_displaced(&self, key: PaymentKey) -> bool {
        let slot = self.slot_of(key);
        let has_rival = slot.inclusion.is_some()
            || slot.current_attempt().is_some_and(|offer| offer.payment != key.index);
        self.status(key) == Status::Pending && has_rival
    }

    /// Finds the payment for which the transaction `id` was signed. Only records in memory are searched.
    pub fn find(&self, id: TransactionId) -> Option<PaymentKey> {
        self.slots.keys().rev().find_map(|nonce| self.find_at(*nonce, id))
    }

    /// Finds the payment for which the transaction `id` was signed with `nonce`.
    pub(super) fn find_at(&self, nonce: u64, id: TransactionId) -> Option<PaymentKey> {
        Some(PaymentKey { nonce, index: self.slot(nonce)?.attempt_with_id(id)?.payment })
    }

    /// Adds a record that was read from disk, without marking it as changed.
    pub(super) fn load(&mut self, record: JournalRecord<'_>) {
        match record {
            JournalRecord::Slot(slot) => {
                let nonce = slot.nonce;
                self.slots.insert(nonce, slot.into_owned());
                self.update_open(nonce);
            }
            JournalRecord::Unsigned(CANCELLED_SERIAL, row) => {
                // The index yields a row's records newest first. Later records only set these two flags.
                let known =
                    self.cancelled_rows.entry(RowIdentity::of(&row)).or_insert_with(|| row.as_ref().clone());
                known.is_superseded |= row.is_superseded;
                known.is_repeated |= row.is_repeated;
            }
            JournalRecord::Unsigned(serial, payment) => {
                self.unsigned.insert(serial, payment.into_owned());
            }
            JournalRecord::UnsignedClosed(serials) => {
                for serial in serials {
                    self.unsigned.remove(&serial);
                }
            }
            JournalRecord::Account(account) => {
                self.account = account.into_owned();
                self.stored_account = Some(self.account.clone());
            }
            JournalRecord::EarlyRetries => self.has_early_retry_marker = true,
            JournalRecord::RepeatBegun(_) | JournalRecord::RepeatFinished(_) | JournalRecord::Group(_) => {}
        }
    }

    /// Returns the records that restore everything that is loaded.
    pub(super) fn all_records(&mut self) -> Vec<JournalRecord<'_>> {
        self.stored_account = None;
        self.has_early_retry_marker = false;
        self.changed.extend(self.slots.keys());
        self.changed_unsigned.extend(self.unsigned.keys());
        self.changed_cancelled_rows.extend(self.cancelled_rows.keys().cloned());
        self.take_changes()
    }

    /// Returns true if no release after 0.5.0 has written to the journal.
    pub(super) fn has_old_format(&self) -> bool {
        self.stored_account.is_none()
    }

    pub(super) fn add_unsigned(&mut self, payment: Payment) -> PaymentRef {
        let serial = self.unsigned.last_key_value().map_or(0, |(last, _)| last.saturating_add(1));
        self.unsigned.insert(serial, payment);
        self.changed_unsigned.insert(serial);
        PaymentRef::Unsigned(serial)
    }

    /// Applies `change` to a payment. An unsigned payment is closed once it is no longer wanted.
    pub(super) fn edit_record(&mut self, payment: PaymentRef, change: impl FnOnce(&mut Payment)) {
        let serial = match payment {
            PaymentRef::Signed(key) => return self.edit_payment(key, change),
            PaymentRef::Unsigned(serial) => serial,
        };
        let Some(record) = self.unsigned.get_mut(&serial) else { return };
        change(record);
        // Without the record of a cancelled row, a repeated list could not tell that row from a new one.
        if !record.is_wanted()
            && let Some(closed) = self.unsigned.remove(&serial)
            && closed.is_cancelled_row()
        {
            self.store_cancelled_row(closed);
        }
        self.changed_unsigned.insert(serial);
    }

    /// Adds a row that was cancelled without a nonce, or replaces its record with a superseded or repeated one.
    pub(super) fn store_cancelled_row(&mut self, row: Payment) {
        self.changed_cancelled_rows.insert(RowIdentity::of(&row));
        self.cancelled_rows.insert(RowIdentity::of(&row), row);
    }

    /// Applies `change` to the record for `nonce`, creating the record if necessary. A modified record is
    /// marked for writing to disk.
    pub(super) fn edit<T>(&mut self, nonce: u64, change: impl FnOnce(&mut Slot) -> T) -> T {
        let slot = self.slots.entry(nonce).or_insert_with(|| Slot { nonce, ..Slot::default() });
        let before = slot.clone();
        let result = change(slot);
        if *slot != before {
            self.changed.insert(nonce);
            self.update_open(nonce);
        }
        result
    }

    pub(super) fn edit_payment(&mut self, key: PaymentKey, change: impl FnOnce(&mut Payment)) {
        self.edit(key.nonce, |slot| change(&mut slot.payments[key.index]));
    }

    pub(super) fn set_ending(&mut self, key: PaymentKey, ending: Ending) {
        self.edit_payment(key, |payment| payment.ending = Some(ending));
    }

    /// Returns the records that have changed since the last call. The caller must write them to
    /// disk before it acts on them, for example by submitting a transaction.
    pub(super) fn take_changes(&mut self) -> Vec<JournalRecord<'_>> {
        let mut records = Vec::new();
        if self.stored_account.as_ref() != Some(&self.account) {
            self.stored_account = Some(self.account.clone());
            records.push(JournalRecord::Account(Cow::Borrowed(&self.account)));
        }
        let mut changed_payments = self.changed.iter().flat_map(|nonce| &self.slots[nonce].payments);
        if !self.has_early_retry_marker && changed_payments.any(|payment| payment.early_retry.is_some()) {
            self.has_early_retry_marker = true;
            records.push(JournalRecord::EarlyRetries);
        }
        for nonce in std::mem::take(&mut self.changed) {
            records.push(JournalRecord::Slot(Cow::Borrowed(&self.slots[&nonce])));
        }
        let mut closed = Vec::new();
        if !self.changed_cancelled_rows.is_empty() {
            closed.push(CANCELLED_SERIAL);
        }
        for identity in std::mem::take(&mut self.changed_cancelled_rows) {
            records.push(JournalRecord::Unsigned(
                CANCELLED_SERIAL,
                Cow::Borrowed(&self.cancelled_rows[&identity]),
            ));
        }
        for serial in std::mem::take(&mut self.changed_unsigned) {
            match self.unsigned.get(&serial) {
                Some(payment) => records.push(JournalRecord::Unsigned(serial, Cow::Borrowed(payment))),
                None => closed.push(serial),
            }
        }
        if !closed.is_empty() {
            records.push(JournalRecord::UnsignedClosed(closed));
        }
        records
    }

    fn update_open(&mut self, nonce: u64) {
        if self.slots[&nonce].is_open() {
            self.open.insert(nonce);
        } else {
            self.open.remove(&nonce);
        }
    }
}
