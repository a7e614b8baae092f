//! Cancels listed payments, and reports what became of each.

use std::collections::BTreeSet;

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;

use super::Payer;
use crate::payments::engine::{Request, Settings, Wait};
use crate::payments::equality::EqualPayments;
use crate::payments::error::{PaymentError, Remedy};
use crate::payments::record::{PaymentRef, Status};
use crate::payments::unresolved::{Circumstance, UnresolvedPayment, describe};
use crate::text::count;

/// The result of cancelling payments.
#[derive(Debug, Default)]
pub struct Cancellation {
    /// The payments that can never execute.
    pub cancelled: Vec<UnresolvedPayment>,
    /// The payments whose cancellation has reached the requested stage, but is not final.
    pub provisional: Vec<UnresolvedPayment>,
    /// The payments that were executed anyway.
    pub executed: Vec<UnresolvedPayment>,
    /// The payments that may have been made, or still may be.
    pub undecided: Vec<UnresolvedPayment>,
}

impl Payer<'_> {
    /// Fails if cancelling `payments` could let other rows execute. The journal must be synchronised.
    pub fn require_no_unblocked_rows(&self, payments: &[PaymentRef]) -> Result<(), PaymentError> {
        let journal = self.journal();
        let released = self.engine.released_by_cancelling(journal, payments);
        if released.is_empty() {
            return Ok(());
        }
        let origins = payments.iter().flat_map(|payment| &journal.record(*payment).origin);
        let runs: BTreeSet<_> =
            origins.map(|origin| origin.run.clone()).chain(journal.runs_of(&released)).collect();
        let message = format!(
            "nothing was cancelled, because that would fill a nonce gap, and could pay {}",
            self.describe_payments(&released)
        );
        let failure = Failure::failed(codes::WOULD_RELEASE, message).details(json!({"runs": runs}));
        Err(PaymentError::new(failure, Remedy::CancelRuns(Vec::from_iter(runs))))
    }

    /// Gives up `payments`, and replaces those that can still execute. Without a key, nothing is replaced.
    pub fn cancel(
        &mut self,
        payments: &[PaymentRef],
        settings: Settings,
        key: Option<&AccountKey>,
    ) -> Result<Cancellation, PaymentError> {
        // Closing an outdated record would call a payment cancelled that goes on with another nonce.
        let is_outdated = |payment: &PaymentRef| {
            self.journal().record(*payment).is_superseded
                && self.journal().status_of(*payment).is_finally_unpaid()
        };
        if payments.iter().any(is_outdated) {
            return Err(PaymentError::not_owed());
        }
        let successes = EqualPayments::successes(self.journal());
        let is_ambiguous = |payment: &&PaymentRef| {
            self.journal().is_debt(**payment)
                && !successes.may_have_made(self.journal().record(**payment)).is_empty()
        };
        let may_be_paid: BTreeSet<_> = payments.iter().filter(is_ambiguous).copied().collect();
        let wait = settings.wait;
        let descriptions: Vec<_> =
            payments.iter().map(|payment| describe(self.journal(), *payment)).collect();
        let settings = Settings { is_persistent: true, raise_below: 0, ..settings };
        self.begin(settings, Request::cancellations(payments.iter().copied()));
        self.run(key)?;

        let journal = self.journal();
        let mut result = Cancellation::default();
        let mut newest_block = None;
        for (payment, description) in payments.iter().zip(descriptions) {
            let inclusion = match payment {
                PaymentRef::Signed(key) => journal.slot_of(*key).inclusion,
                _ => None,
            };
            let has_arrived = match wait {
                Wait::Submitted => true,
                Wait::Included => inclusion.is_some(),
                Wait::Final => inclusion.is_some_and(|inclusion| self.engine.counts_as_settled(inclusion)),
            };
            newest_block = newest_block.max(inclusion.map(|inclusion| inclusion.height));
            // A reorganisation or another machine may have made the payment with another record.
            let current = journal.is_loaded(*payment).then(|| journal.current_record(*payment));
            let made = current
                .filter(|_| description.circumstance != Some(Circumstance::Needless))
                .filter(|current| journal.status_of(*current).is_made());
            match journal.status_of(made.unwrap_or(*payment)) {
                _ if may_be_paid.contains(payment) => result.undecided.push(description),
                status if status.is_finally_unpaid() => result.cancelled.push(description),
                Status::Pending | Status::Failed(_) if has_arrived => result.provisional.push(description),
                Status::Pending | Status::Failed(_) | Status::Ambiguous(_) | Status::Unknown => {
                    result.undecided.push(description);
                }
                _ => result.executed.push(describe(journal, made.unwrap_or(*payment))),
            }
        }
        if newest_block.is_some() {
            self.session.warn_if_unconfirmed(newest_block);
        }
        Ok(result)
    }
}

impl Cancellation {
    /// Fails unless every payment is cancelled, as far as the command has waited.
    pub fn require_all_cancelled(&self) -> Outcome<()> {
        let payments = |all: &[UnresolvedPayment]| count(all.len() as u64, "payment");
        if !self.executed.is_empty() {
            let message = format!(
                "too late: the chain has executed {} before the cancellation",
                payments(&self.executed)
            );
            return Err(Failure::new(Exit::Refused, codes::TOO_LATE, message));
        }
        if !self.undecided.is_empty() {
            let message = format!(
                "{} may be paid anyway, because another transaction competes for the nonce, or may be the same debt",
                payments(&self.undecided)
            );
            return Err(Failure::new(Exit::Indeterminate, codes::NOT_CANCELLED, message));
        }
        Ok(())
    }
}
