//! Lists the salvaged transactions that may have made an ambiguous payment, and records the user's decision about all
//! of them at once. This module does no I/O.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use synod_types::{Height, TransactionId, UnixMillis};

use super::journal::{Decision, Journal};
use super::record::{Call, Ending, Payment, PaymentKey, Slot, Status};
use crate::text::date;

/// The maximum number of transactions that one decision covers. Older ones are offered afterwards.
const MOST_LISTED: usize = 100;

/// An executed transaction that equals a payment, and whose name is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct EqualTransaction {
    pub id: TransactionId,
    pub height: Height,
    /// The time of the transaction's block.
    pub time: UnixMillis,
    #[serde(skip)]
    key: PaymentKey,
}

/// The loaded salvaged payments that have succeeded, in nonce order.
#[derive(Default)]
pub(super) struct SalvagedPayments<'a> {
    by_call: BTreeMap<&'a Call, Vec<PaymentKey>>,
    by_request: BTreeMap<&'a str, Vec<PaymentKey>>,
}

impl<'a> SalvagedPayments<'a> {
    pub(super) fn of(journal: &'a Journal) -> Self {
        let mut salvaged = Self::default();
        for key in journal.slots().flat_map(Slot::keys) {
            let payment = journal.payment(key);
            if payment.is_salvaged && journal.status(key).has_succeeded() {
                salvaged.by_call.entry(&payment.call).or_default().push(key);
                if let Some(purpose) = &payment.purpose {
                    salvaged.by_request.entry(&purpose.request).or_default().push(key);
                }
            }
        }
        salvaged
    }

    /// Returns the transactions that the user must compare with the ambiguous payment `key`, newest first.
    pub(super) fn equal_to(&self, journal: &Journal, key: PaymentKey) -> Vec<EqualTransaction> {
        let Some(twin) = journal.twin_that_executed(key) else { return Vec::new() };
        if !journal.payment(twin).is_salvaged {
            return Vec::new();
        }
        let payment = journal.payment(key);
        let by_request = payment.purpose.as_ref().and_then(|purpose| self.by_request.get(&*purpose.request));
        let equal = by_request.or_else(|| self.by_call.get(&payment.call)).into_iter().flatten().rev();
        let is_undecided = |other: &PaymentKey| {
            journal.may_have_made(*other, payment) && !journal.is_ruled_out(*other, payment)
        };
        let mut keys: Vec<_> = equal.copied().filter(is_undecided).take(MOST_LISTED).collect();
        if !keys.contains(&twin) {
            keys.push(twin);
        }
        let describe = |key: PaymentKey| {
            let inclusion = journal.status(key).inclusion()?;
            let time = journal.payment(key).created_at;
            Some(EqualTransaction { id: inclusion.id, height: inclusion.height, time, key })
        };
        keys.into_iter().filter_map(describe).collect()
    }
}

impl Journal {
    /// Records that none of the `listed` transactions has made the payment `key`.
    pub(super) fn rule_out(&mut self, key: PaymentKey, listed: &[EqualTransaction]) {
        self.rule_out_nonces(key, listed.iter().map(|transaction| transaction.key.nonce));
    }

    fn rule_out_nonces(&mut self, key: PaymentKey, nonces: impl Iterator<Item = u64> + Clone) {
        let (Some(oldest), Some(newest)) = (nonces.clone().min(), nonces.max()) else { return };
        self.edit_payment(key, |payment| {
            let listed = oldest..=newest;
            let earlier = payment.ruled_out.take().unwrap_or(listed.clone());
            payment.ruled_out = Some(*listed.start().min(earlier.start())..=*listed.end().max(earlier.end()));
        });
    }

    /// Returns the transactions from elsewhere that may have made the pending, named payment `key`, and that the user
    /// has not ruled out.
    pub(super) fn twins_of_pending(&self, key: PaymentKey) -> Vec<PaymentKey> {
        let payment = self.payment(key);
        if payment.origin.is_none() || self.status(key) != Status::Pending {
            return Vec::new();
        }
        let is_twin = |other: &PaymentKey| {
            other.nonce != key.nonce
                && self.payment(*other).call == payment.call
                && self.may_have_made(*other, payment)
                && !self.is_ruled_out(*other, payment)
        };
        self.slots().flat_map(Slot::keys).filter(is_twin).collect()
    }

    /// Records that the pending payment `key` is owed in addition to [`Self::twins_of_pending`]. Returns false if it has
    /// no such twin.
    pub(super) fn rule_out_twins_of_pending(&mut self, key: PaymentKey) -> bool {
        let twins = self.twins_of_pending(key);
        self.rule_out_nonces(key, twins.iter().map(|twin| twin.nonce));
        !twins.is_empty()
    }

    /// Records that `transaction` has made the ambiguous payment `key`, which moves to that transaction's nonce.
    pub(super) fn assign_transaction(&mut self, mut key: PaymentKey, transaction: &EqualTransaction) {
        let twin = transaction.key;
        if twin.nonce != key.nonce {
            let moved = Payment { call: self.payment(twin).call.clone(), ..self.payment(key).clone() };
            let gas_limit = self.latest_attempt(key).fees.gas_limit;
            self.edit_payment(key, |payment| {
                payment.is_superseded = true;
                payment.ending = Some(Ending::Withdrawn);
            });
            key = self.edit(twin.nonce, |slot| slot.add_shared_payment(moved, gas_limit));
        }
        self.resolve(key, Decision::Paid);
    }

    /// Returns true if the salvaged transactions that a run's undecided rows equal follow each other as those rows do.
    /// If the run was paid only in part, its other rows equal the transactions of an earlier month.
    pub(super) fn undecided_rows_match_consecutive_nonces(&self, run: &str) -> bool {
        self.rows_have_consecutive_nonces(run, |key| self.has_salvaged_twin(key))
    }

    /// Returns the newest transaction that equals any undecided row of `run`, and that row's number. Returns `None`
    /// unless several rows are undecided, and all of them because of salvaged transactions.
    pub(super) fn newest_equal_in_run(&self, run: &str) -> Option<(usize, EqualTransaction)> {
        let is_undecided = |key: &PaymentKey| {
            self.payment(*key).is_in_run(run)
                && matches!(self.status(*key), Status::Ambiguous(_) | Status::Unknown)
        };
        let rows: Vec<_> = self.unresolved().filter(is_undecided).collect();
        if rows.len() < 2 || !rows.iter().all(|key| self.has_salvaged_twin(*key)) {
            return None;
        }
        let salvaged = SalvagedPayments::of(self);
        let newest_of = |key: PaymentKey| {
            let row = self.payment(key).origin.as_ref()?.row?;
            Some((row, *salvaged.equal_to(self, key).first()?))
        };
        rows.into_iter().filter_map(newest_of).max_by_key(|(_, transaction)| transaction.key)
    }

    /// Returns true if the rows that the user has declared paid show that the run's undecided rows equal the
    /// transactions of another month.
    pub(super) fn has_mismatched_undecided_rows(&self, run: &str) -> bool {
        let is_undecided = |key| self.payment(key).is_in_run(run) && self.has_salvaged_twin(key);
        self.unresolved().any(is_undecided)
            && !self.rows_have_consecutive_nonces(run, |key| {
                self.has_salvaged_twin(key) || self.payment(key).assigned.is_some()
            })
    }

    fn rows_have_consecutive_nonces(&self, run: &str, fits: impl Fn(PaymentKey) -> bool) -> bool {
        let rows: Vec<_> =
            self.unresolved().filter(|key| self.payment(*key).is_in_run(run) && fits(*key)).collect();
        let number = |key: PaymentKey| self.payment(key).origin.as_ref().and_then(|origin| origin.row);
        rows.windows(2).all(|pair| pair[0].nonce + 1 == pair[1].nonce && number(pair[0]) < number(pair[1]))
    }

    /// Returns true if the payment `key` is ambiguous because of a transaction that `salvage --finish` would dismiss.
    pub fn has_dismissible_twin(&self, key: PaymentKey) -> bool {
        self.has_salvaged_twin(key) && key.nonce >= self.account.dismissed_below()
    }

    pub(super) fn has_salvaged_twin(&self, key: PaymentKey) -> bool {
        self.twin_that_executed(key).is_some_and(|twin| self.payment(twin).is_salvaged)
    }
}

impl fmt::Display for EqualTransaction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, in block {}, {} UTC", self.id, self.height, date::format_to_minute(self.time))
    }
}
