//! Keeps the records of one payment together. This module extends [`Journal`], and does no I/O.
//!
//! A payment has one record for each nonce that it has had. At most one record is *current*. The others are
//! *superseded*, and are never submitted, resumed or owed. If a reorganisation lets a superseded record succeed, or
//! another machine pays the name, that success becomes the current record.

use std::collections::BTreeMap;

use synod_types::TransactionId;
use synod_types::claim::Claim;
use synod_types::committee::COMMITTEE_ADDRESS;

use super::journal::Journal;
use super::mutants::{Mutant, is_broken};
use super::name::{Content, Name, RunMac};
use super::record::{Payment, PaymentKey, PaymentRef, Status};

/// What the records of one payment have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity {
    Named(Name, Content),
    /// The first record of a plain payment.
    Plain(PaymentRef),
}

impl Journal {
    /// Returns true if the payment may get a new nonce without the risk of paying twice.
    pub fn allows_retry(&self, payment: PaymentRef) -> bool {
        let PaymentRef::Signed(key) = payment else { return true };
        match self.status(key) {
            status if status.is_finally_unpaid() => true,
            Status::Pending | Status::Failed(_) => {
                self.slot_of(key).inclusion.is_some() && self.is_guarded(key)
            }
            _ => false,
        }
    }

    /// Returns true if a success of any of the record's transactions makes the ledger fail all later ones of its name.
    pub(super) fn is_guarded(&self, key: PaymentKey) -> bool {
        let payment = self.payment(key);
        let mut attempts = self.slot_of(key).attempts_of(key.index);
        let has_rule = self.account.is_under_rule(key.nonce) || is_broken(Mutant::RuleIsAssumed);
        has_rule
            && payment.origin.is_some()
            && payment.call.to != Some(COMMITTEE_ADDRESS)
            && attempts.all(|attempt| attempt.fees.claim.is_some())
    }

    /// Returns the claim for the transactions of `payment`, if it has a name and the journal has the key.
    pub(super) fn claim_for(&self, payment: &Payment) -> Option<Claim> {
        Some(self.account.tag_key?.claim(&payment.name()?, payment.content()))
    }

    /// Returns true if this wallet or another machine has signed the payment `key` for the run or reference `run`.
    pub(super) fn belongs_to_run(&self, key: PaymentKey, run: &str) -> bool {
        let payment = self.payment(key);
        let (None, Some(tag_key)) = (&payment.origin, self.account.tag_key) else {
            return payment.is_in_run(run);
        };
        let slot = self.slot_of(key);
        slot.claim_of(key.index).is_some_and(|claim| RunMac::of(claim) == tag_key.run_mac(run))
            || slot.tag_of(key.index).is_some_and(|tag| tag.mac == tag_key.tag_mac(run))
    }

    pub(super) fn identity(&self, payment: PaymentRef) -> Identity {
        let record = self.record(payment);
        match record.name() {
            Some(name) => Identity::Named(name, record.content()),
            None => Identity::Plain(record.first_record.map_or(payment, PaymentRef::Signed)),
        }
    }

    /// Finds the loaded payment `id`. A superseded record that has not succeeded leads to the current one.
    pub fn locate_current(&self, id: TransactionId) -> Option<PaymentRef> {
        self.locate(id).map(|found| self.current_record(found))
    }

    /// Returns the loaded record that has superseded `payment`. Returns `payment` if there is none, or if it has succeeded.
    pub(super) fn current_record(&self, payment: PaymentRef) -> PaymentRef {
        if !self.record(payment).is_superseded || self.status_of(payment).has_succeeded() {
            return payment;
        }
        let identity = self.identity(payment);
        let mut current = self.all().filter(|other| !self.record(*other).is_superseded);
        current.rfind(|other| self.identity(*other) == identity).unwrap_or(payment)
    }

    /// Returns true if a superseded record has succeeded in addition to the payment's current record.
    pub fn is_duplicate(&self, key: PaymentKey) -> bool {
        self.payment(key).is_superseded && self.status(key).has_succeeded()
    }

    /// Returns the record with which `payment` continues under another nonce.
    pub(super) fn continuation_of(&self, payment: PaymentRef) -> Payment {
        let record = self.record(payment);
        let first_record = if record.origin.is_none() { record.first_record.or(payment.key()) } else { None };
        Payment {
            call: record.call.clone(),
            origin: record.origin.clone(),
            note: record.note.clone(),
            recipient_name: record.recipient_name.clone(),
            purpose: record.purpose.clone(),
            created_at: record.created_at,
            recorded_at_nonce: record.recorded_at_nonce,
            first_record,
            reporting: record.reporting,
            obligation: record.obligation,
            disowned: record.disowned,
            ..Payment::default()
        }
    }

    pub(super) fn supersede(&mut self, payment: PaymentRef) {
        self.edit_record(payment, |record| record.is_superseded = true);
    }

    /// Lets the record `key`, which is superseded or comes from another machine, stand for the payment `record`.
    pub(super) fn adopt(&mut self, key: PaymentKey, record: Payment) {
        self.edit_payment(key, |payment| {
            payment.origin = record.origin;
            payment.note = record.note;
            payment.recipient_name = record.recipient_name;
            payment.purpose = record.purpose;
            payment.recorded_at_nonce = record.recorded_at_nonce;
            payment.reporting = record.reporting;
            payment.obligation = record.obligation;
            payment.is_superseded = false;
            payment.is_salvaged = false;
        });
    }

    /// Makes each of the new `successes` the current record of its payment, unless that has succeeded, too.
    pub(super) fn promote(&mut self, mut successes: Vec<PaymentKey>) {
        let foreign_claim = |journal: &Self, key: PaymentKey| {
            journal.slot_of(key).claim_of(key.index).filter(|_| journal.payment(key).origin.is_none())
        };
        successes.retain(|key| self.payment(*key).is_superseded || foreign_claim(self, *key).is_some());
        if successes.is_empty() || is_broken(Mutant::RevivalIsIgnored) {
            return;
        }

        let mut by_identity = BTreeMap::new();
        let mut by_claim = BTreeMap::new();
        for payment in self.all() {
            let record = self.record(payment);
            if !record.is_superseded && !record.is_foreign() && !self.status_of(payment).has_succeeded() {
                by_identity.insert(self.identity(payment), payment);
                by_claim.extend(self.claim_for(record).map(|claim| (claim, self.identity(payment))));
            }
        }

        for key in successes {
            let identity = match foreign_claim(self, key) {
                Some(claim) => by_claim.remove(&claim),
                None => Some(self.identity(PaymentRef::Signed(key))),
            };
            let mut is_news = self.payment(key).is_superseded;
            if let Some(current) = identity.and_then(|identity| by_identity.remove(&identity)) {
                self.adopt(key, self.continuation_of(current));
                self.supersede(current);
                is_news = true;
            }
            if is_news {
                self.edit_payment(key, Payment::mark_unreported);
            }
        }
    }
}
