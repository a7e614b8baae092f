//! The payment journal of one account, as far as it is in memory: all open slots, and the finished ones that a command has loaded.
//!
//! This module does no I/O. Every change goes through [`Journal::edit`], so the journal knows which slots must be persisted.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;

use super::record::{Attempt, Ending, Payment, PaymentKey, Reporting, Slot, Status};

/// The slots of one account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Journal {
    slots: BTreeMap<u64, Slot>,
    /// The nonces of the slots that are [open](Slot::is_open).
    open: BTreeSet<u64>,
    /// The nonces of the slots that are not persisted yet.
    changed: BTreeSet<u64>,
    /// The used nonces whose transactions no node of this command shows. Other nodes may, so these are not persisted.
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
    /// The slot of a nonce, if it is in memory.
    pub fn slot(&self, nonce: u64) -> Option<&Slot> {
        self.slots.get(&nonce)
    }

    /// The slot of a payment.
    pub fn slot_of(&self, key: PaymentKey) -> &Slot {
        &self.slots[&key.nonce]
    }

    /// All slots in memory, by nonce.
    pub fn slots(&self) -> impl DoubleEndedIterator<Item = &Slot> {
        self.slots.values()
    }

    /// The open slots, by nonce.
    pub fn open_slots(&self) -> impl DoubleEndedIterator<Item = &Slot> {
        self.open.iter().map(|nonce| &self.slots[nonce])
    }

    /// The unresolved payments, by nonce.
    pub fn unresolved(&self) -> impl DoubleEndedIterator<Item = PaymentKey> {
        self.open_slots().flat_map(|slot| slot.keys().filter(|key| slot.is_unresolved(key.index)))
    }

    /// Whether a payment's slot is open.
    pub fn is_open(&self, key: PaymentKey) -> bool {
        self.open.contains(&key.nonce)
    }

    /// The record of a payment.
    pub fn payment(&self, key: PaymentKey) -> &Payment {
        &self.slot_of(key).payments[key.index]
    }

    /// The status of a payment.
    pub fn status(&self, key: PaymentKey) -> Status {
        let slot = self.slot_of(key);
        match slot.status(key.index) {
            Status::Pending if self.hidden.contains(&key.nonce) => Status::Unknown,
            status => status,
        }
    }

    /// As [`Slot::is_rejected`].
    pub fn is_rejected(&self, key: PaymentKey) -> bool {
        self.slot_of(key).is_rejected(key.index)
    }

    /// As [`Slot::latest_attempt`].
    pub fn latest_attempt(&self, key: PaymentKey) -> &Attempt {
        self.slot_of(key).latest_attempt(key.index)
    }

    /// The transaction by which the user knows a payment: the one in a block, or else the newest.
    pub fn id(&self, key: PaymentKey) -> TransactionId {
        self.status(key).inclusion().map_or_else(|| self.latest_attempt(key).id, |inclusion| inclusion.id)
    }

    /// Whether another transaction is in a block or on offer in the place of a pending payment.
    pub fn is_displaced(&self, key: PaymentKey) -> bool {
        let slot = self.slot_of(key);
        let has_rival =
            slot.inclusion.is_some() || slot.offer().is_some_and(|offer| offer.payment != key.index);
        self.status(key) == Status::Pending && has_rival
    }

    /// The payment in memory that owns a transaction.
    pub fn find(&self, id: TransactionId) -> Option<PaymentKey> {
        self.slots()
            .rev()
            .find_map(|slot| Some(PaymentKey { nonce: slot.nonce, index: slot.attempt_with_id(id)?.payment }))
    }

    /// Records that the user has seen a payment's result. From now on, an equal request makes a new payment.
    pub fn mark_reported(&mut self, key: PaymentKey) {
        if self.is_open(key) {
            self.edit_payment(key, |payment| payment.reporting = Reporting::Reported);
        }
    }

    /// Records the user's decision about an ambiguous or unknown outcome. Returns false if the payment has another status.
    pub fn resolve(&mut self, key: PaymentKey, decision: Decision) -> bool {
        match (self.status(key), decision) {
            (Status::Ambiguous(inclusion), Decision::Paid) => {
                let own = Attempt { id: inclusion.id, raw: None, ..self.latest_attempt(key).clone() };
                // The wallet lacks these bytes, so its own transaction stays on offer in case of a reorganisation.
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

    /// Adds a slot that was read from disk.
    pub(super) fn load(&mut self, slot: Slot) {
        let nonce = slot.nonce;
        self.slots.insert(nonce, slot);
        self.update_open(nonce);
    }

    /// Changes the slot of a nonce, and creates it if necessary.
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

    /// The slots that have changed since the last call. The caller must persist them before it acts on the change.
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
