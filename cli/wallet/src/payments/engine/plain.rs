//! Finds the earlier payment that a plain request repeats. Implements rule 5 of the parent module.
//!
//! A repeated command resumes its payment until the outcome has been shown. The result is marked as shown only after it
//! is printed, so a crash in between prints the receipt again. `wallet resolve --paid` does not mark it, so a script that
//! is still retrying gets the receipt. Under proof of work, a shown failure stays resumable until its block is settled,
//! because a reorganisation can turn it into a success.
//!
//! If the payment succeeded more than a day ago, it is *stale*: the user may have learnt of it elsewhere and mean the next
//! one, so the request stops. The result of an equal `--again` names a stale payment, which then counts as shown too. A
//! payment of unknown outcome may be unpaid, so `--again` never closes one.

use super::{Engine, Notice, RequestKind, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Obligation, Payment, PaymentKey, PaymentRef, Reporting, Status};

/// The age of a block, in milliseconds, after which a plain request no longer resumes its payment.
const STALE_AFTER_MS: u64 = 24 * 60 * 60 * 1_000;
/// The maximum number of stale payments that one command names and closes. The others stay open.
const STALE_LIMIT: usize = 20;

impl Engine {
    /// Records that the user has seen the result of the payment `key`, and with it the stale payments that it names.
    pub(in crate::payments) fn mark_reported_with_warnings(&self, journal: &mut Journal, key: PaymentKey) {
        journal.mark_reported(key);
        // A command that fails, or cannot print, may show nothing of a stale payment. If that payment were closed
        // any earlier, repeating its command would pay it twice.
        for stale in self.stale_payments.iter().copied() {
            // Another command may have closed the payment meanwhile, and its record may be unloaded.
            if journal.is_open(stale) && self.is_stale(journal, stale) {
                journal.mark_reported(stale);
            }
        }
    }

    /// Lets the command's only request resume or retry its earlier payment, if it has one.
    pub(super) fn match_plain(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let earlier = self.find_earlier(journal)?;
        if let Some(key) = earlier.and_then(PaymentRef::key)
            && !journal.is_debt(PaymentRef::Signed(key))
        {
            self.resume(journal, 0, key);
            return Ok(());
        }
        self.jobs[0].debt = earlier;
        if self.jobs[0].request.kind != RequestKind::SendAgain {
            return self.compare_with_equal_payments(journal);
        }
        if has_key {
            self.announce_stale_payments(journal);
        }
        Ok(())
    }

    fn find_earlier(&self, journal: &Journal) -> Result<Option<PaymentRef>, Stop> {
        let job = &self.jobs[0];
        let found = match (&job.request.kind, job.debt) {
            (_, Some(debt)) => journal.current_record(debt),
            (RequestKind::Resume(id), _) => journal.locate_current(*id).ok_or(Stop::NotOwed)?,
            (RequestKind::SendAgain, _) => return Ok(None),
            _ => return self.find_awaited(journal),
        };
        // Another command may have paid or cancelled the payment while this command was waiting.
        let record = journal.record(found);
        let is_given_up = match journal.status_of(found) {
            status if status.is_finally_unpaid() => !record.is_wanted(),
            Status::Pending => record.obligation == Obligation::GivenUp || record.is_superseded,
            _ => false,
        };
        if is_given_up { Err(Stop::NotOwed) } else { Ok(Some(found)) }
    }

    /// Returns the equal plain payment whose result the user has not seen. A debt comes last.
    fn find_awaited(&self, journal: &Journal) -> Result<Option<PaymentRef>, Stop> {
        let wanted = &self.jobs[0].request.payment;
        let is_awaited = |payment: &PaymentRef| {
            let record = journal.record(*payment);
            // The user may know that a lost or old payment was made, and mean the next one.
            let may_be_known = payment
                .key()
                .is_some_and(|key| journal.was_reexecuted_after_rollback(key) || self.is_stale(journal, key));
            matches!(record.reporting, Reporting::Awaited | Reporting::AwaitedWhilePending)
                && record.origin.is_none()
                && !record.is_superseded
                && record.is_duplicate_of(wanted)
                && !may_be_known
        };
        let mut awaited: Vec<_> = journal.open_payments().filter(is_awaited).collect();
        awaited.sort_by_key(|payment| !journal.is_debt(*payment));

        let mut running = None;
        for payment in awaited.into_iter().rev() {
            // If two commands resumed one payment, both would report success although only one payment is made.
            match payment.key().filter(|key| self.settings.in_progress.contains(key)) {
                Some(key) => running = running.or(Some(key)),
                None => return Ok(Some(payment)),
            }
        }
        running.map_or(Ok(None), |key| Err(Stop::InProgress(key)))
    }

    /// Returns true if a plain payment succeeded more than a day ago, and the wallet has never shown that.
    fn is_stale(&self, journal: &Journal, key: PaymentKey) -> bool {
        let status = journal.status(key);
        let Payment { reporting, created_at, .. } = *journal.payment(key);
        // Without the block's time, the payment counts as old as it can be.
        let made_at = status.inclusion().and_then(|inclusion| inclusion.block_time).unwrap_or(created_at);
        reporting == Reporting::Awaited
            && status.is_made()
            && self.settings.now.0.saturating_sub(made_at.0) > STALE_AFTER_MS
    }

    /// Announces the stale payments that equal a deliberate second payment.
    /// [`Self::mark_reported_with_warnings`] closes them.
    fn announce_stale_payments(&mut self, journal: &mut Journal) {
        let wanted = &self.jobs[0].request.payment;
        let equal = journal.unresolved().filter(|key| journal.payment(*key).is_duplicate_of(wanted));
        for key in Vec::from_iter(equal) {
            if is_broken(Mutant::AgainClosesUnknownPayment) && journal.status(key) == Status::Unknown {
                journal.mark_reported(key);
            }
            // A command closes no stale payment if it has too many warnings. Without this limit, `--again` could
            // never clear a large number of stale payments.
            if self.stale_payments.len() >= STALE_LIMIT {
                return;
            }
            if self.is_stale(journal, key) && self.stale_payments.insert(key) {
                self.notices.push(Notice::MadeEarlier(key));
                if is_broken(Mutant::AgainClosesStalePaymentEarly) {
                    journal.mark_reported(key);
                }
            }
        }
    }
}
