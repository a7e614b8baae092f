//! Retries a payment before the block that has ended it is settled. This module extends [`Journal`], and does no I/O.
//!
//! An *early retry* gets a new nonce although a reorganisation could still revive the first transaction. The records
//! of such a payment form a *family*. Exactly one of them is *current*; the others are superseded, and are never
//! submitted, resumed or owed. The current record is the latest, unless only an earlier one has succeeded. The wallet
//! therefore never adds a second payment to a success that it knows of.
//!
//! Release 0.6.0 does not know families, so the journal gets a record that stops it together with the first family.

use std::collections::BTreeMap;

use synod_types::TransactionId;

use super::journal::Journal;
use super::mutants::{Mutant, is_broken};
use super::record::{
    EarlyRetry, Ending, Obligation, Payment, PaymentKey, PaymentRef, Reporting, Slot, Status,
};

impl Journal {
    /// Returns true if only a reorganisation can make the payment succeed: an unsettled block holds its failed
    /// transaction, or a different payment with its nonce.
    pub fn allows_early_retry(&self, key: PaymentKey) -> bool {
        let slot = self.slot_of(key);
        let payment = self.payment(key);
        if payment.is_superseded || payment.obligation == Obligation::Untracked {
            return false;
        }
        let Some(inclusion) = slot.inclusion else {
            return self.is_displaced(key) && is_broken(Mutant::PendingCancellationAllowsRetry);
        };
        match self.status(key) {
            Status::Failed(_) => !inclusion.settled,
            Status::Pending => {
                let mut calls = payment.earlier_calls.iter().chain([&payment.call]);
                let owner = slot.attempt_with_id(inclusion.id).map(|attempt| &slot.payments[attempt.payment]);
                // If an equal transaction has used the nonce, it may have made this payment, and a retry
                // would pay twice.
                !calls.any(|call| call.digest() == inclusion.call)
                    && !owner.is_some_and(|owner| owner.is_duplicate_of(payment))
            }
            _ => false,
        }
    }

    /// Returns true if a superseded record has succeeded in addition to its family's current record.
    pub fn is_duplicate(&self, key: PaymentKey) -> bool {
        self.payment(key).may_be_revived() && self.status(key).has_succeeded()
    }

    /// Finds the loaded payment `id`. A superseded record that has not succeeded leads to its family's current record.
    pub fn locate_current(&self, id: TransactionId) -> Option<PaymentRef> {
        let found = self.locate(id)?;
        let PaymentRef::Signed(key) = found else { return Some(found) };
        if !self.payment(key).may_be_revived() || self.is_duplicate(key) {
            return Some(found);
        }
        let family_of = |key: PaymentKey| {
            self.payment(key).early_retry.map(|retry| (retry.first_nonce, retry.first_index))
        };
        let mut keys = self.slots().flat_map(Slot::keys);
        let current =
            keys.rfind(|other| family_of(*other) == family_of(key) && !self.payment(*other).is_superseded);
        Some(current.map_or(found, PaymentRef::Signed))
    }

    /// Returns true if `key` belongs to a family, and no settled block has used the nonce of that family's first record.
    pub(super) fn has_unsettled_first_attempt(&self, key: PaymentKey) -> bool {
        let first = self.payment(key).early_retry.and_then(|retry| self.slot(retry.first_nonce));
        first.is_some_and(|slot| slot.inclusion.is_none_or(|inclusion| !inclusion.settled))
    }

    pub(super) fn has_open_family(&self) -> bool {
        self.open_slots().flat_map(|slot| &slot.payments).any(|payment| payment.early_retry.is_some())
    }

    /// Returns the loaded records of each family, in nonce order.
    pub(super) fn families(&self) -> Vec<Vec<PaymentKey>> {
        if !self.has_open_family() {
            return Vec::new();
        }
        let mut families: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for key in self.slots().filter(|slot| !slot.is_carried_over).flat_map(Slot::keys) {
            if let Some(retry) = self.payment(key).early_retry {
                families.entry((retry.first_nonce, retry.first_index)).or_default().push(key);
            }
        }
        families.into_values().collect()
    }

    /// Supersedes `key` if it has a family, or starts one because it can still succeed. Returns the membership for
    /// the record that continues the payment.
    pub(super) fn continue_family(&mut self, key: PaymentKey) -> Option<EarlyRetry> {
        let latest = match self.payment(key).early_retry {
            Some(retry) => EarlyRetry { is_latest: true, ..retry },
            None if self.status(key).allows_retry() => return None,
            None => EarlyRetry { first_nonce: key.nonce, first_index: key.index, is_latest: true },
        };
        self.edit_payment(key, |payment| {
            payment.early_retry = Some(EarlyRetry { is_latest: false, ..latest });
            payment.ending = Some(Ending::Withdrawn);
            supersede(payment);
        });
        Some(latest)
    }

    /// Chooses each family's current record again, after the chain has changed.
    pub(super) fn update_families(&mut self) {
        for family in self.families() {
            let find =
                |fits: &dyn Fn(&Payment) -> bool| family.iter().copied().find(|key| fits(self.payment(*key)));
            let latest = find(&|payment| payment.early_retry.is_some_and(|retry| retry.is_latest));
            let current = find(&|payment| !payment.is_superseded);
            // A journal that was rebuilt after damage may lack some of the family's records.
            let (Some(latest), Some(current)) = (latest, current) else { continue };
            let chosen = self.choose_current(&family, latest, current);
            if chosen != current {
                let has_succeeded = self.status(chosen).has_succeeded();
                let Payment { obligation, reporting, .. } = *self.payment(current);
                self.edit_payment(chosen, |payment| {
                    payment.is_superseded = false;
                    if has_succeeded {
                        payment.ending = None;
                    }
                    payment.obligation = obligation;
                    payment.reporting = reporting;
                    payment.mark_unreported();
                });
                // A mempool may hold this record's transaction, so it stays pending, and the user can cancel it.
                self.edit_payment(current, supersede);
            }
        }
    }

    fn choose_current(&self, family: &[PaymentKey], latest: PaymentKey, current: PaymentKey) -> PaymentKey {
        if is_broken(Mutant::RevivalIsIgnored) {
            return latest;
        }
        let mut candidates = [latest, current].into_iter().chain(family.iter().copied());
        match candidates.find(|key| self.status(*key).has_succeeded()) {
            Some(succeeded) => succeeded,
            // A node that has pruned the block does not undo a success.
            None if matches!(self.status(current), Status::Unknown | Status::AssumedPaid) => current,
            None => latest,
        }
    }
}

/// Gives up a record for good. It is listed while it is pending, and if it succeeds anyway.
fn supersede(payment: &mut Payment) {
    payment.is_superseded = true;
    payment.obligation = Obligation::GivenUp;
    payment.reporting = Reporting::OutcomeDue;
}
