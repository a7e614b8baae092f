//! Records the user's decisions about payments whose outcome the wallet cannot determine.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::codes;
use synod_client::failure::Failure;
use synod_types::TransactionId;

use super::Payer;
use crate::payments::equality::{EqualPayments, EqualTransaction};
use crate::payments::error::PaymentError;
use crate::payments::journal::{Decision, Journal};
use crate::payments::record::{Ending, Payment, PaymentRef, Status};
use crate::payments::unresolved::{UnresolvedPayment, describe, not_found_error};
use crate::text::escape_and_quote;

/// A decision about one payment that is ready to be recorded.
#[derive(Debug, Clone)]
pub struct Verdict {
    /// The payment as it was listed. For [`Decision::Paid`], its `other` transaction has made it.
    pub payment: UnresolvedPayment,
    record: PaymentRef,
    decision: Decision,
    /// The equal transaction that has made the payment, or all those that have not.
    equal: Vec<EqualTransaction>,
}

impl Payer<'_> {
    /// Prepares the decision about the payment `id`. The `id` may also be that of an equal transaction. With
    /// [`Decision::Paid`], `transaction` chooses among several equal ones.
    pub fn prepare_decision(
        &mut self,
        id: TransactionId,
        transaction: Option<TransactionId>,
        decision: Decision,
    ) -> Result<Verdict, PaymentError> {
        // A cancelled name is not loaded yet, although its reopening may need the decision.
        self.store.locate_current(id)?;
        self.synchronise()?;
        let journal = self.journal();
        let successes = EqualPayments::successes(journal);
        let record = find_undecided(journal, &successes, id)?;
        let mut verdict = Verdict::new(journal, &successes, record, decision);
        let named = transaction.or(Some(id).filter(|id| verdict.equal.iter().any(|equal| equal.id == *id)));
        if decision == Decision::Paid
            && !verdict.choose(|equal| named.is_none_or(|named| named == equal.id))
            && let Some(named) = named
                .filter(|named| verdict.payment.other != Some(*named) || !verdict.payment.equal.is_empty())
        {
            let message =
                format!("{named} is not one of the equal transactions that may have made this payment");
            return Err(Failure::usage(codes::NOTHING_TO_RESOLVE, message).into());
        }
        Ok(verdict)
    }

    /// Prepares one decision for all rows of a run. With [`Decision::Paid`], each row gets its newest equal transaction.
    pub fn prepare_run_decision(
        &mut self,
        run: &str,
        decision: Decision,
    ) -> Result<Vec<Verdict>, PaymentError> {
        self.synchronise()?;
        let whole_run = self.store.payments_of_run(run)?;
        let mut rows = self.store.unfinished_rows(run)?;
        let journal = self.journal();
        // If an edited group has stopped, its earlier version must not take the equal transactions.
        let stopped = rows.iter().filter(|row| journal.is_unconfirmed(**row)).map(|row| journal.record(*row));
        let contents: BTreeMap<_, _> = stopped.map(|row| (row.group(), row.content())).collect();
        rows.retain(|row| {
            let row = journal.record(*row);
            contents.get(&row.group()).is_none_or(|content| *content == row.content())
        });
        let successes = EqualPayments::successes(journal);
        let mut verdicts: Vec<_> =
            rows.into_iter().map(|row| Verdict::new(journal, &successes, row, decision)).collect();
        if decision == Decision::NotPaid {
            return Ok(verdicts);
        }

        // If a cancelled row took the transaction that has paid an equal, owed row, the list would pay that row again.
        verdicts.sort_by_key(|verdict| (journal.record(verdict.record).is_cancelled(), verdict.payment.row));
        let mut nonces = BTreeSet::new();
        for verdict in &mut verdicts {
            verdict.choose(|equal| nonces.insert(equal.key.nonce));
        }
        if !is_one_execution(journal, &whole_run, &verdicts) {
            let message = "the rows must be decided one by one, because their equal transactions may come from different runs";
            return Err(Failure::failed(codes::MIXED_ROWS, message).into());
        }
        Ok(verdicts)
    }

    /// Records a prepared decision about one payment. Returns the id under which that payment is still listed, if it is.
    pub fn decide(&mut self, verdict: &Verdict) -> Result<Option<TransactionId>, PaymentError> {
        let unreachable = verdict.record.key().filter(|key| self.engine.is_nonce_too_far_ahead(*key));
        let decided = self.store.update(|journal| match unreachable {
            Some(key) if verdict.decision == Decision::NotPaid => {
                journal.give_up(verdict.record);
                journal.set_ending(key, Ending::Withdrawn);
                Some(verdict.record)
            }
            _ => verdict.apply(journal),
        })?;
        let Some(decided) = decided else {
            let status = self.journal().status_of(verdict.record).label();
            let message =
                format!("the payment needs no decision, because it is {status}: {}", verdict.payment.id);
            return Err(Failure::usage(codes::NOTHING_TO_RESOLVE, message).into());
        };
        // Once a plain payment is shown, its record no longer tells this decision from the wallet's own assumption.
        self.store.skip_recorded_nonces()?;
        let journal = self.journal();
        Ok(journal.needing_attention().any(|listed| listed == decided).then(|| journal.id_of(decided)))
    }

    /// Records the prepared decisions about the rows of `run`. Returns the ids of the rows that needed one.
    pub fn decide_run(
        &mut self,
        run: &str,
        verdicts: &[Verdict],
    ) -> Result<Vec<TransactionId>, PaymentError> {
        let ids = self.store.update(|journal| {
            let mut ids = Vec::new();
            for verdict in verdicts {
                if let PaymentRef::Signed(key) = verdict.record
                    && verdict.decision == Decision::Paid
                    && journal.is_in_stopped_run(key)
                    && journal.status(key).is_paid()
                {
                    journal.edit_payment(key, Payment::mark_unreported);
                }
                ids.extend(verdict.apply(journal).map(|_| verdict.payment.id));
            }
            ids
        })?;
        if ids.is_empty() {
            let message = format!("no row of run {} needs this decision", escape_and_quote(run));
            return Err(Failure::usage(codes::NOTHING_TO_RESOLVE, message).into());
        }
        Ok(ids)
    }
}

impl Verdict {
    pub(in crate::payments) fn new(
        journal: &Journal,
        successes: &EqualPayments<'_>,
        record: PaymentRef,
        decision: Decision,
    ) -> Self {
        let is_unpaid = journal.status_of(record).may_be_given_up() && !journal.record(record).is_superseded;
        let equal = if is_unpaid { successes.may_have_made(journal.record(record)) } else { Vec::new() };
        let payment = UnresolvedPayment { equal: equal.clone(), ..describe(journal, record) };
        Self { payment, record, decision, equal }
    }

    /// Keeps only the newest equal transaction that `fits`. Returns false if there is none.
    pub(in crate::payments) fn choose(&mut self, fits: impl FnMut(&EqualTransaction) -> bool) -> bool {
        let chosen = self.equal.iter().copied().find(fits);
        self.equal = Vec::from_iter(chosen);
        if let Some(chosen) = chosen {
            self.payment.set_other(chosen);
        }
        chosen.is_some()
    }

    /// Returns the payment's record after the decision, or `None` if the payment needed none.
    pub(in crate::payments) fn apply(&self, journal: &mut Journal) -> Option<PaymentRef> {
        if !journal.is_loaded(self.record) {
            return None;
        }
        match (self.decision, &self.equal[..]) {
            (decision, []) => journal.resolve(self.record.key()?, decision).then_some(self.record),
            (Decision::Paid, [other, ..]) => {
                Some(PaymentRef::Signed(journal.assign_transaction(self.record, other.key)))
            }
            (Decision::NotPaid, others) => {
                for other in others {
                    journal.dismiss(other.key, self.record);
                }
                let record = journal.record(self.record);
                let is_earlier_version = |other: PaymentRef| {
                    other != self.record
                        && record.origin.is_some()
                        && journal.record(other).name() == record.name()
                };
                if journal.is_unconfirmed(self.record)
                    && (record.is_row() || journal.all().any(is_earlier_version))
                {
                    // Only its own command can accept a whole file, or replace an earlier version of a name.
                    journal.supersede(self.record);
                } else if !record.is_cancelled() {
                    journal.edit_record(self.record, Payment::mark_owed);
                }
                Some(self.record)
            }
        }
    }
}

/// Returns true if the transactions that the verdicts have chosen look like one execution of `run`.
///
/// If a run was paid only in part, its other rows equal the transactions of an earlier month. Together with the paid
/// rows, those either leave a gap in the nonces, or are not in the order of the rows.
fn is_one_execution(journal: &Journal, run: &[PaymentRef], verdicts: &[Verdict]) -> bool {
    // An earlier month may have been paid late, so newer transactions can come from different runs, too.
    let signed_for = verdicts.iter().filter_map(|verdict| Some(journal.payment(verdict.equal.first()?.key)));
    let runs: BTreeSet<_> = signed_for
        .map(|payment| payment.origin.as_ref().filter(|_| payment.is_row()).map(|origin| &origin.run))
        .collect();
    if runs.len() > 1 {
        return false;
    }

    let mut by_nonce: BTreeMap<u64, &Payment> = verdicts
        .iter()
        .filter_map(|verdict| Some((verdict.equal.first()?.key.nonce, journal.record(verdict.record))))
        .collect();
    // Rows that were paid by hand after they were recorded may have been paid in any order.
    let are_all_newer = by_nonce
        .iter()
        .all(|(nonce, row)| row.recorded_at_nonce.is_some_and(|recorded| recorded > 0 && *nonce >= recorded));
    if !are_all_newer {
        let paid = run.iter().filter_map(|row| row.key()).filter(|key| journal.status(*key).is_made());
        by_nonce.extend(paid.map(|key| (key.nonce, journal.payment(key))));
    }
    let has_gap = by_nonce.keys().zip(by_nonce.keys().skip(1)).any(|(nonce, next)| next - nonce > 1);

    // Comparing the calls lets equal rows swap their transactions.
    let mut by_row: Vec<_> = by_nonce.values().collect();
    by_row.sort_by_key(|row| row.origin.as_ref().and_then(|origin| origin.row));
    let is_in_order = by_row.iter().map(|row| &row.call).eq(by_nonce.values().map(|row| &row.call));

    !has_gap && (are_all_newer || is_in_order)
}

/// Finds the payment that the equal transaction `id` has made ambiguous, or else the payment with that id.
fn find_undecided(
    journal: &Journal,
    successes: &EqualPayments<'_>,
    id: TransactionId,
) -> Result<PaymentRef, Failure> {
    let has_equal = |payment: &PaymentRef| match journal.status_of(*payment) {
        Status::Ambiguous(other) => other.id == id,
        status if status.may_be_given_up() => {
            successes.may_have_made(journal.record(*payment)).iter().any(|equal| equal.id == id)
        }
        _ => false,
    };
    match Vec::from_iter(journal.needing_attention().filter(has_equal))[..] {
        [payment] => Ok(payment),
        _ => journal.locate(id).ok_or_else(|| not_found_error(id)),
    }
}
