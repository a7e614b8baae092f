//! The in-memory part of one account's payment journal.
//!
//! The journal has one record, called a slot, for each nonce. Slots with unfinished payments are always in
//! memory, and finished ones are loaded on demand.
//!
//! This module does no I/O. The journal tracks its changes, and returns them as the records to persist.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use synod_types::TransactionId;

use super::name::TagKey;
use super::record::{Attempt, Ending, Obligation, Payment, PaymentKey, PaymentRef, Slot, Status};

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
    /// The payments without a nonce, by serial number. Like finished slots, cancelled names are loaded on demand.
    unsigned: BTreeMap<u64, Payment>,
    changed_unsigned: BTreeSet<u64>,
    pub(super) account: AccountState,
    /// The account's state on disk.
    stored_account: AccountState,
}

/// The state of the account as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct AccountState {
    /// The runs whose last command has not shown its results, each with the lowest nonce that it worked on.
    pub(super) stopped_runs: BTreeMap<String, u64>,
    /// The earlier networks about which the user has decided, and whether each was linked with this one.
    pub(super) earlier_networks: BTreeMap<String, bool>,
    /// True if even plain requests are compared with salvaged payments, because the user has asked for a salvage.
    pub(super) compares_salvaged: bool,
    /// True if the journal may lack payments that could not be salvaged.
    pub(super) is_incomplete: bool,
    /// The number of missing transactions whose risk the user has accepted with release 0.8.0 or an earlier one.
    pub(super) accepted_missing: u64,
    /// The nonce below which no transaction needs to be fetched.
    pub(super) recorded_below: u64,
    /// True if the journal lacks transactions that it no longer fetches, so that names must be looked up in the ledger.
    pub(super) lacks_transactions: bool,
    /// The nonce below which the user has dismissed all equal transactions.
    pub(super) dismissed_below: u64,
    /// The nonce from which the account's transactions are known to run under the rule `payment_names`.
    pub(super) under_rule_from: Option<u64>,
    /// True once the genesis has been checked for that rule.
    pub(super) has_read_genesis: bool,
    /// A copy of the key that derives claims, so that a command can find a name without the password.
    pub(super) tag_key: Option<TagKey>,
    /// The serial number of the next payment without a nonce.
    pub(super) next_serial: u64,
}

/// One record of the payment journal, stored as one line of its file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "nearly all records are slots or payments")]
pub(super) enum JournalRecord<'a> {
    /// The first record of the file. Release 0.9.0 stops at it, and prints its name.
    #[serde(rename = "this account needs synod 0.10 or later")]
    Header,
    /// The complete new state of one nonce's payments, which replaces earlier lines for that nonce.
    Slot(Cow<'a, Slot>),
    /// The new state of a payment without a nonce, and its serial number.
    Unsigned(u64, Cow<'a, Payment>),
    /// These unsigned payments have got a nonce, or were replaced or given up.
    UnsignedClosed(Vec<u64>),
    Account(Cow<'a, AccountState>),
    /// The given number of following records count only if all of them were written.
    Group(usize),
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

    /// Returns the loaded payments without a nonce, including the cancelled names.
    pub(super) fn unsigned(&self) -> impl DoubleEndedIterator<Item = PaymentRef> {
        self.unsigned.keys().copied().map(PaymentRef::Unsigned)
    }

    /// Returns true if the record `payment` is in memory.
    pub(super) fn is_loaded(&self, payment: PaymentRef) -> bool {
        match payment {
            PaymentRef::Signed(key) => {
                self.slot(key.nonce).is_some_and(|slot| key.index < slot.payments.len())
            }
            PaymentRef::Unsigned(serial) => self.unsigned.contains_key(&serial),
        }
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
                self.stored_account = self.account.clone();
            }
            JournalRecord::Header | JournalRecord::Group(_) => {}
        }
    }

    /// Returns the records that restore everything that is loaded.
    pub(super) fn all_records(&self) -> impl Iterator<Item = JournalRecord<'_>> {
        let slots = self.slots().map(|slot| JournalRecord::Slot(Cow::Borrowed(slot)));
        let unsigned = self.unsigned.iter();
        let unsigned =
            unsigned.map(|(serial, payment)| JournalRecord::Unsigned(*serial, Cow::Borrowed(payment)));
        [JournalRecord::Header, JournalRecord::Account(Cow::Borrowed(&self.account))]
            .into_iter()
            .chain(slots)
            .chain(unsigned)
    }

    pub(super) fn add_unsigned(&mut self, payment: Payment) -> PaymentRef {
        let after_loaded = self.unsigned.last_key_value().map_or(0, |(last, _)| last.saturating_add(1));
        let serial = self.account.next_serial.max(after_loaded);
        self.account.next_serial = serial.saturating_add(1);
        self.unsigned.insert(serial, payment);
        self.changed_unsigned.insert(serial);
        PaymentRef::Unsigned(serial)
    }

    /// Applies `change` to a payment. An unsigned payment is removed once it is superseded or given up, unless it is
    /// a cancelled name.
    pub(super) fn edit_record(&mut self, payment: PaymentRef, change: impl FnOnce(&mut Payment)) {
        let serial = match payment {
            PaymentRef::Signed(key) => return self.edit_payment(key, change),
            PaymentRef::Unsigned(serial) => serial,
        };
        let Some(record) = self.unsigned.get_mut(&serial) else { return };
        change(record);
        let is_closed = match record.obligation {
            Obligation::GivenUp => record.origin.is_none(),
            Obligation::Owed | Obligation::Untracked => record.is_superseded,
        };
        if is_closed {
            self.unsigned.remove(&serial);
        }
        self.changed_unsigned.insert(serial);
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
        if self.stored_account != self.account {
            self.stored_account = self.account.clone();
            records.push(JournalRecord::Account(Cow::Borrowed(&self.account)));
        }
        for nonce in std::mem::take(&mut self.changed) {
            records.push(JournalRecord::Slot(Cow::Borrowed(&self.slots[&nonce])));
        }
        let mut closed = Vec::new();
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
