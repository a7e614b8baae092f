//! Finds what the user should know before consenting to a payment.
//!
//! None of these warnings stops the command, because a stop would break a documented use. Several machines may share a
//! key, and equal payments under different names are separate debts. A row that a gap filler releases is still owed.

use std::collections::BTreeSet;

use synod_client::failure::Outcome;

use super::Payer;
use crate::payments::engine::Notice;
use crate::payments::error::describe_equal_payment;
use crate::payments::list::List;
use crate::payments::record::{PaymentKey, Status};

impl Payer<'_> {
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
    /// Warns of the other payments that paying the list would release.
    pub fn warn_before_consent(&mut self) {
        if self.rows_with_status(is_unpaid_or_pending).is_empty() {
            return;
        }
        let own: BTreeSet<_> = self.entries.iter().filter_map(|entry| entry.payment).collect();
        let mut blocked = self.payer.engine.blocked_payments(self.payer.journal());
        blocked.retain(|key| !own.contains(key));
        if !blocked.is_empty() {
            self.payer.print_notices(vec![Notice::Releases(blocked)], false);
        }
    }
}

fn is_unpaid_or_pending(status: Status) -> bool {
    matches!(status, Status::Unpaid | Status::Pending)
}
