//! Finds what the user should know before consenting to a payment.
//!
//! None of these warnings stops the command, because a stop would break a documented use. Several machines may share a
//! key, and equal payments under different names are separate debts. A row that a gap filler releases is still owed.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::AccountView;
use synod_client::failure::Outcome;

use super::Payer;
use crate::payments::engine::Notice;
use crate::payments::error::describe_equal_payment;
use crate::payments::list::List;
use crate::payments::list::runs::Scope;
use crate::payments::record::{Call, PaymentKey, PaymentRef, Status};
use crate::tables::format_row_ranges;

/// The number of explained nonces that are worth a new record in the journal.
const CHECKPOINT_NONCES: u64 = 256;

impl Payer<'_> {
    /// Returns a warning if the account has used a nonce that the journal does not explain. The journal may then
    /// lack the names of payments, for example because the key was restored without it.
    pub fn unexplained_nonce_warning(&mut self, account: &AccountView) -> Outcome<Option<String>> {
        // Another command may have sent a payment since the journal was opened.
        self.store.read_appended_records()?;
        let checkpoint = self.journal().account.explained_below;
        let end = account.pending_nonce.max(account.nonce);
        let mut nonce = self.store.first_unexplained_nonce(checkpoint..end)?;
        if nonce < end && self.journal().slot(nonce).is_none() {
            let first = nonce.max(self.genesis_nonce().unwrap_or_default());
            nonce = self.store.first_unexplained_nonce(first..end)?;
        }
        // A pending payment can still lose its nonce to a transaction from elsewhere.
        let first_unsettled = self.journal().open_slots().find(|slot| !slot.has_settled_receipt());
        let explained = first_unsettled.map_or(nonce, |slot| slot.nonce.min(nonce));
        if explained.saturating_sub(checkpoint) >= CHECKPOINT_NONCES {
            self.store.update(|journal| journal.account.explained_below = explained)?;
        }
        Ok((nonce < end).then(|| {
            format!(
                "the account has sent transactions that this wallet has not recorded, starting with nonce {nonce}, \
                 so a reference or run that was paid from another machine, or before a restore, is paid again"
            )
        }))
    }

    /// Warns if the single request retries a payment, and an equal one has succeeded since that was recorded.
    pub(super) fn warn_of_equal_success(&mut self) -> Outcome<()> {
        let retried =
            self.engine.retried_records(0).into_iter().map(|payment| self.journal().record(payment));
        let Some(retried) = retried.min_by_key(|record| record.created_at).cloned() else { return Ok(()) };
        // A request such as "send all" equals payments with other calls, which the index cannot find.
        let later = match retried.purpose {
            Some(_) => self.store.payments_since(retried.created_at)?,
            None => self.store.equal_payments_since(&[retried.call.clone()].into(), retried.created_at)?,
        };
        let journal = self.journal();
        let is_equal = |key: &PaymentKey| {
            let other = journal.payment(*key);
            other.is_duplicate_of(&retried)
                && journal.status(*key).is_paid()
                && !retried.origin.as_ref().is_some_and(|own| other.is_in_run(&own.run))
        };
        if let Some(key) = later.into_iter().rfind(is_equal) {
            self.session.node.warn(self.duplicate_payment_warning("this payment", key));
        }
        Ok(())
    }

    fn duplicate_payment_warning(&self, subject: &str, key: PaymentKey) -> String {
        format!(
            "{subject} may be paid twice: {} has the same recipient and amount, and has succeeded in the \
             meantime: {}",
            describe_equal_payment(self.journal().payment(key)),
            self.journal().id(key)
        )
    }
}

impl List<'_> {
    /// Warns of the other payments that paying the list would release, and of owed or cancelled rows whose debts may
    /// have been paid in another way.
    pub fn warn_before_consent(&mut self, scope: Scope<'_>) -> Outcome<()> {
        if self.rows_with_status(is_unpaid_or_pending).is_empty() {
            return Ok(());
        }
        let own: BTreeSet<_> = self.entries.iter().filter_map(|entry| entry.payment).collect();
        let mut blocked = self.payer.engine.blocked_payments(self.payer.journal());
        blocked.retain(|key| !own.contains(key));
        if !blocked.is_empty() {
            self.payer.print_notices(vec![Notice::Releases(blocked)], false);
        }
        self.warn_of_equal_successes(scope)
    }

    fn warn_of_equal_successes(&mut self, scope: Scope<'_>) -> Outcome<()> {
        let mut due: BTreeMap<Call, Vec<usize>> = BTreeMap::new();
        for entry in self.rows_with_status(is_unpaid_or_pending) {
            due.entry(entry.transfer.into()).or_default().push(entry.row);
        }
        let journal = self.payer.journal();
        // Release 0.7.0 kept no record of a row that was cancelled without a nonce, so all rows of the run give the time.
        let is_continued = |payment: &PaymentRef| {
            let record = journal.record(*payment);
            let is_owed_row = record.is_row()
                && journal.is_wanted_and_retryable(*payment)
                && due.contains_key(&record.call);
            record.is_in_run(&self.origin.run) || is_owed_row && scope == Scope::All
        };
        let times = journal.all().filter(is_continued).map(|payment| journal.record(payment).created_at);
        let Some(since) = times.min() else { return Ok(()) };
        let mut successes = self.payer.store.equal_payments_since(&due.keys().cloned().collect(), since)?;
        successes.retain(|key| self.payer.journal().status(*key).is_paid());
        let mut rows = Vec::new();
        let mut example = None;
        for key in successes.into_iter().rev() {
            let other = self.payer.journal().payment(key);
            if !other.is_in_run(&self.origin.run)
                && let Some(equal) = due.remove(&other.call)
            {
                rows.extend(equal);
                example.get_or_insert(key);
            }
        }
        if let Some(key) = example {
            rows.sort_unstable();
            self.payer.session.node.warn(self.payer.duplicate_payment_warning(&format_row_ranges(rows), key));
        }
        Ok(())
    }
}

fn is_unpaid_or_pending(status: Status) -> bool {
    matches!(status, Status::Unpaid | Status::Pending)
}
