//! The in-memory part of one account's payment journal.
//!
//! The journal has one record, called a slot, for each nonce. Slots with unfinished payments are always in
//! memory, and finished ones are loaded on demand.
//!
//! This module does no I/O. Every change goes through [`Journal::edit`], so the journal knows which slots
//! must be persisted.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;

use super::record::{Attempt, Ending, Payment, PaymentKey, Reporting, Slot, Status};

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
        let has_rival =
            slot.inclusion.is_some() || slot.offer().is_some_and(|offer| offer.payment != key.index);
        self.status(key) == Status::Pending && has_rival
    }

    /// Finds the payment for which the transaction `id` was signed. Only records in memory are searched.
    pub fn find(&self, id: TransactionId) -> Option<PaymentKey> {
        self.slots()
            .rev()
            .find_map(|slot| Some(PaymentKey { nonce: slot.nonce, index: slot.attempt_with_id(id)?.payment }))
    }

    /// Records that the user has seen a payment's result. From now on, repeating the request makes a new
    /// payment instead of resuming this one.
    pub fn mark_reported(&mut self, key: PaymentKey) {
        if self.is_open(key) {
            self.edit_payment(key, |payment| payment.reporting = Reporting::Reported);
        }
    }

    /// Records the user's decision on whether a payment with an ambiguous or unknown outcome was made.
    /// Returns false, and changes nothing, if the payment has any other status.
    pub fn resolve(&mut self, key: PaymentKey, decision: Decision) -> bool {
        match (self.status(key), decision) {
            (Status::Ambiguous(inclusion), Decision::Paid) => {
                let own = Attempt { id: inclusion.id, raw: None, ..self.latest_attempt(key).clone() };
                // Insert the other transaction as the oldest attempt. The wallet lacks its bytes, so after a
                // reorganisation it must resubmit its own.
                self.edit(key.nonce, |slot| slot.attempts.insert(0, own));
            }
            (Status::Ambiguous(inclusion), Decision::NotPaid) => {
                self.edit_payment(key, |payment| payment.disowned = Some(inclusion.id));
            }
            (Status::Unknown, Decision::Paid) => self.end(key, Ending::AssumedPaid),
            (Status::Unknown, Decision::NotPaid) => self.end(key, Ending::Withdrawn),
            _ => return false,
        }
        true
    }

    /// Adds a nonce's record that was read from disk, without marking it as changed.
    pub(super) fn load(&mut self, slot: Slot) {
        let nonce = slot.nonce;
        self.slots.insert(nonce, slot);
        self.update_open(nonce);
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

    pub(super) fn end(&mut self, key: PaymentKey, ending: Ending) {
        self.edit_payment(key, |payment| payment.ending = Some(ending));
    }

    /// Returns the per-nonce records that have changed since the last call. The caller must write them to
    /// disk before it acts on them, for example by submitting a transaction.
    pub(super) fn take_changes(&mut self) -> Vec<&Slot> {
        std::mem::take(&mut self.changed).iter().map(|nonce| &self.slots[nonce]).collect()
    }

    fn update_open(&mut self, nonce: u64) {
        if self.slots[&nonce].is_open() {
            self.open.insert(nonce);
        } else {
            self.open.remove(&nonce);
        }
    }
}
